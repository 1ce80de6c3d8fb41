"""The promises that a platform file gives an experiment."""

from chaosblink.experiments import file_choice, file_promises
from chaosblink.experiments.methods import FileSettings
from chaosblink.experiments.options import Options
from chaosblink.judgement import run_promises
from chaosblink.platforms.file import platform_file
from tests.support.described.shop_file import written


def promised(folder, text, *names, copies=5, **options):
    """Return the promises of a run by their ids, as they are read from its folder."""
    parts = platform_file.read(written(folder, text))
    chosen = file_choice.choose_experiments(parts, Options(names, **options))
    found = file_promises.promises_for(chosen, FileSettings(parts.content), {"postgresql": copies})
    run_promises.store_promises(folder, found)
    return {each.id: each for each in run_promises.promises_in_force(folder)}
