"""Runs tox for `make kind`, and gives each of the user's options to the step that needs it.

    split_kind_options.py TOX ARGUMENT... -- OPTION...

The chart's values go to the deployment, the name to every step, and all other options to `chaosblink run`.
`--upstream` is short for a value.
"""

from __future__ import annotations

import argparse
import os
import shlex
import sys

VALUES = (("--values", "-f"), ("--set",), ("--set-string",))


def main(words: list[str]) -> None:
    """Replace this process with tox."""
    parser = argparse.ArgumentParser("make kind", usage=argparse.SUPPRESS, add_help=False, allow_abbrev=False)
    for flags in VALUES:
        parser.add_argument(*flags, dest=flags[0], action="append", default=[])
    parser.add_argument("--name")
    parser.add_argument("--keep", action="store_true")
    parser.add_argument("--upstream", action="append_const", dest="--set", const="upstream.enabled=true")
    start = words.index("--") + 1
    own, others = parser.parse_known_args(words[start:])
    values = [f"{flag}={each}" for flag, *_ in VALUES for each in getattr(own, flag)]
    os.environ["KIND_VALUES"] = f"{os.environ.get('KIND_VALUES', '')} {shlex.join(values)}"
    if own.name:
        os.environ["CHAOSBLINK_PLATFORM"] = own.name
    if own.keep:
        os.environ["KIND_LAST_COMMAND"] = ""
    os.execvp(words[0], [*words[:start], *others])


if __name__ == "__main__":
    main(sys.argv[1:])
