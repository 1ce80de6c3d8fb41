"""Opens a platform file's target on the fake API."""

from chaosblink.platforms.file import platform_file
from chaosblink.platforms.kubernetes.api import api_for_context
from chaosblink.platforms.kubernetes.described import DescribedTarget
from tests.support.kubernetes.fake_api import CONTEXT


def target_of(shop, tmp_path):
    """Return the platform of the last command, with the same volume."""
    return DescribedTarget(api_for_context(CONTEXT), "shop", platform_file.read(shop.file), tmp_path / "described")
