"""The client that writes to a user's application and reads back."""

from chaosblink.clients import workload
from chaosblink.clients.spec import Spec
from chaosblink.platforms.file import path_service, platform_file
from tests.support.described.shop_file import written

SERVERS = "postgresql: {containers: [db], service: 'db:5432'}\n"
TOKEN = "open-sesame"


def client_of(folder, text, token=TOKEN):
    [(name, told)] = platform_file.read(written(folder, SERVERS + text)).paths.items()
    services = {f"http-{name}": path_service.service_of_path(name, told, lambda *_: token, folder)}
    spec = Spec("run", str(folder), [], [], services=services)
    spec.paths.extend(workload.application_paths(spec))
    return spec, spec.paths[0]
