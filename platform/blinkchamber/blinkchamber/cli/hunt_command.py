"""The command `hunt`."""

from __future__ import annotations

import sys

import click

from blinkchamber.cli.options import name_option, values_options
from chaosblink.cli.options import Duration, clear_errors, progress


@click.command()
@name_option
@click.argument("store")
@click.option("--budget", "budget_s", default="15m", type=Duration(60), show_default=True, help="Time for the hunt.")
@click.option("--sweep", "sweeping", is_flag=True, help="Read no logs: vary only how long the leader is frozen.")
@click.option("--seed", type=int, help="Seed for all random choices [default: a new one, printed].")
@click.option("--keep", is_flag=True, help="Leave the platform up afterwards.")
@clear_errors
@values_options
def hunt(
    name: str, store: str, budget_s: float, sweeping: bool, seed: int | None, keep: bool, overrides: tuple[str, ...]
) -> None:
    """Search the failover of STORE (postgresql, redis or vault) for races.

    Each attempt is one round that ends a fault, or starts a second one, at a stage of the failover. Every find gets a
    report and the command that replays it. With --sweep, the hunt narrows in on the moment at which the old leader no
    longer comes back as leader.

    Uses the running platform if there is one; otherwise starts one and removes it at the end.
    Exit code 0 when nothing was found, 1 when a promise was broken or could not be judged, 2 when no hunt was possible.
    """
    from blinkchamber.runs import hunt as hunting

    sys.exit(hunting.hunt(name, store, budget_s, seed, sweeping, keep, overrides, progress()))
