"""`chaosblink run` on BlinkChamber: here or in a cluster, on a platform that is up or is brought up for the run."""

from __future__ import annotations

from dataclasses import replace

from blinkchamber.cluster import cluster_life
from blinkchamber.runs.platform_life import at_hand
from chaosblink.platforms import PlatformError
from chaosblink.platforms.kubernetes import names
from chaosblink.report.earlier import Earlier
from chaosblink.runs import resolver
from chaosblink.runs.experiment import Experiment
from chaosblink.runs.options import Options
from chaosblink.runs.run import Progress, brought_back, check_options, on
from chaosblink.terminal import is_verbose


def run(
    name: str,
    options: Options,
    keep: bool,
    overrides: tuple[str, ...],
    progress: Progress,
    earlier: Earlier | None = None,
) -> int:
    """Run the chosen experiments on a platform that is up, or is brought up for them; the exit code is `on`'s."""
    options, earlier = options.settled(), earlier or Earlier()
    check_options(options, earlier)
    chosen = resolver.choose(options, complain=progress).experiments
    if cluster := cluster_life.of(name):
        if options.storm and (why := resolver.in_place("kubernetes", chosen).get(chosen[0].name)):
            raise PlatformError(f"{why}: use --target local")
        return brought_back(*cluster.run(_command(chosen, options), overrides, keep, progress), earlier)
    if options.experiments and not names.in_pod() and (refused := resolver.in_place("local", chosen)):
        first, why = next(iter(refused.items()))
        raise PlatformError(f"{first} {why}: --target kind, or --context NAME")
    with at_hand(name, overrides, keep, progress) as target:
        return on(target, chosen, options, progress, earlier)


def _command(chosen: list[Experiment], options: Options) -> list[str]:
    """Return the command for the same run in a pod, whose image has only the shipped experiments."""
    if absent := [each.argument for each in chosen if each.argument != each.name]:
        raise PlatformError(f"{absent[0]} is not in the suite's image: put it into experiments/ and deploy again")
    named = tuple(each.name for each in chosen) if options.experiments else ()
    return ["run", *replace(options, experiments=named).arguments(), *(["--verbose"] if is_verbose() else [])]
