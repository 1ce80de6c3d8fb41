"""Calls `--from`, and returns its answer or its refusal."""

import json

import yaml
from click.testing import CliRunner

from chaosblink.cli import main


def command(*words):
    done = CliRunner().invoke(main, [*map(str, words)], catch_exceptions=False)
    print(done.output)
    return done


def described(address):
    done = command("describe", "--from", address)
    assert done.exit_code == 0
    return yaml.safe_load(done.output)


def refusal(address):
    done = command("describe", "--from", address)
    assert (done.exit_code, done.output.count("\n")) == (2, 1)
    return done.output


def answer(folder, *words):
    done = command("conformance", "--output", folder / "out", *words)
    stored = json.loads((folder / "out/conformance.json").read_text())
    assert stored["exit_code"] == done.exit_code
    return stored | {"said": done.output, "rules": {each["rule"]: each for each in stored.get("rules", ())}}
