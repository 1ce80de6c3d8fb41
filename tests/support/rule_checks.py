"""What the tests of the conformance rules share: applying them, and seeing one object and fall silent again."""

import json
from contextlib import contextmanager

from click.testing import CliRunner

from chaosblink.cli import conformance_reading, main
from chaosblink.conformance.live import apply_rules
from chaosblink.waiting import until
from tests.support.user_commands import written


class Rules:
    """The rules of a platform file, whose `content` a test may change."""

    def __init__(self, folder, content):
        self.folder, self.content = folder, {key: dict(entry) for key, entry in content.items()}

    @property
    def file(self):
        return written(self.folder, self.content)

    def results(self, before=()):
        with conformance_reading._open_read_only(
            "test", self.file, conformance_reading._entries_with_rules(self.file)
        ) as (target, _):
            return {each.rule: each for each in apply_rules(target, before=before)}

    def until(self, rule, status):
        """Return a rule's result once it has this status; None stands for a rule that does not apply."""
        seen = []

        def has_it():
            seen[:] = [self.results().get(rule)]
            return getattr(seen[0], "status", None) == status

        try:
            until(has_it, 60, f"{rule} is {status}", every=0.3)
        finally:
            print(seen)
        return seen[0]

    @contextmanager
    def until_fixed(self, rule, cause, then="pass"):
        """Demand that a rule objects now, and that it is silent after the block, which always runs."""
        try:
            assert cause in self.until(rule, "fail").why
        finally:
            yield
        self.until(rule, then)

    def command(self, code, *options):
        """Return the command's output, and each rule in its JSON."""
        stored = self.folder / "out" / "conformance.json"
        words = ["conformance", "--platform", str(self.file), "--output", str(stored.parent), *options]
        done = CliRunner().invoke(main, words, catch_exceptions=False)
        print(done.output)
        assert done.exit_code == code
        rules = json.loads(stored.read_text())["rules"] if stored.exists() else []
        return " ".join(done.output.split()), {each["rule"]: each for each in rules}
