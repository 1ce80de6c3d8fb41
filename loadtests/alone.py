"""Runs Locust with only the given options, without `~/.locust.conf`, files in the current folder and LOCUST_*."""

from __future__ import annotations

import os
import sys
from typing import Any

import locust.main
from locust import argument_parser


class Options(argument_parser.LocustArgumentParser):
    """Locust's options; reads a configuration file only if `--config` names it."""

    def __init__(self, **settings: Any) -> None:
        super().__init__(**{**settings, "default_config_files": ()})

    def parse_known_args(self, *given: Any, **more: Any) -> Any:
        """Drop Locust's variables each time, because a locustfile may set some when it is imported."""
        for name in [name for name in os.environ if name.startswith("LOCUST_")]:
            del os.environ[name]
        return super().parse_known_args(*given, **more)


def main() -> int:
    """Run Locust with this process's arguments."""
    argument_parser.LocustArgumentParser = Options  # type: ignore[misc]
    return locust.main.main() or 0


if __name__ == "__main__":
    sys.exit(main())
