"""Loads the fixture `chaos`, and the options and fixtures of BlinkChamber's suites."""

pytest_plugins = ["chaosblink.pytest_plugin", "suites.plugin"]
