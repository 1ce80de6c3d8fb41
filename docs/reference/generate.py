"""Writes the reference from the code's own texts: `make reference`.

A page is written by hand, except between `<!-- generated: BLOCK ARGUMENTS -->` and `<!-- end -->`. `BLOCKS` has the
function that writes each block.
"""

from __future__ import annotations

import inspect
import re
import shlex
from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator
from functools import cache
from pathlib import Path

import click

from chaosblink import components
from chaosblink.cli import TASKS, main
from chaosblink.components.entry import CA_CERT_KEY, CONNECTION_BUDGET
from chaosblink.conformance.charts.reading import every_rule
from chaosblink.conformance.rule_catalog import rules_of
from chaosblink.experiments.method_files import shared_methods
from chaosblink.instances import LIBRARIES_SETTING, MANAGED_ENDPOINT, SERVICE_GUARANTEES
from chaosblink.platforms.file import file_schema, method_settings, server_keys
from chaosblink.platforms.file.place_keys import CLUSTER, CONTAINERS, MACHINES, PLACES, PROCESSES, SSH_KEYS
from chaosblink.system.schemas import Schema
from chaosblink.testing import scenario

FOLDER = Path(__file__).parent
ROOT = FOLDER.parents[1]
GENERATED = re.compile(r"(?ms)^<!-- generated: (?P<call>[^\n]*) -->\n.*?^<!-- end -->$")
Row = tuple[str, ...]
ENGINE = {command.name: command for lines in TASKS.values() for command in lines}
SHARED = ("--name", "--context", "--target", "--keep", "--values", "--set", "--set-string")
"""These are explained once, in the words of `run`. So is any other option that two commands word alike."""
GUIDES = {
    "conformance": "guides/conformance.md",
    "check": "safety.md#what-check-refuses",
    "run": "report.md#verdicts-and-exit-codes",
    "watch": "guides/maintenance.md",
    "report": "guides/sign-off.md#sign",
    "combine": "guides/ci.md#shards",
    "compare": "guides/ci.md#compare-two-runs",
    "sign": "guides/sign-off.md#sign",
    "verify": "guides/sign-off.md#verify",
    "allow": "safety.md#in-a-cluster",
    "hunt": "reference/experiments.md#a-hunt-on-a-local-blinkchamber",
}
"""The pages that say what these commands' help says after its first paragraph."""


def markdown(text: str) -> str:
    """Return a text on one line, with its options as code."""
    text = re.sub(r"`[^`]*`|\*", lambda found: r"\*" if found[0] == "*" else found[0], text)
    text = re.sub(r"\bx>=", "at least ", text)
    literal = r"`[^`]*`|(?<![\w-])--[a-z][a-z-]*|[\w-]*<\w+>"
    return re.sub(literal, lambda found: f"`{found[0].strip('`')}`", " ".join(text.split()))


def table(heads: Row, rows: Iterable[Row]) -> str:
    lines = [
        f"| {' | '.join(cells)} |" for cells in (heads, *([cell.replace("|", r"\|") for cell in row] for row in rows))
    ]
    return "\n".join([lines[0], "|---" * len(heads) + "|", *lines[1:]])


def as_code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


# Commands


def options(name: str) -> dict[str, tuple[str, str]]:
    """Return the row of each visible option of a command, by its long flag."""
    command = main.commands[name]
    in_engine = {flag for each in ENGINE.get(name, command).params for flag in each.opts}
    return {
        max(each.opts, key=len): (f"`{record[0]}`{'' if each.opts[0] in in_engine else ' †'}", markdown(record[1]))
        for each in command.params
        if isinstance(each, click.Option) and (record := each.get_help_record(click.Context(command)))
    }


@cache
def shared() -> dict[str, tuple[str, str]]:
    """Return the rows of the options that are explained once."""
    rows = Counter(each for name in main.commands for each in options(name).items())
    return dict(each for each, count in rows.items() if count > 1) | {flag: options("run")[flag] for flag in SHARED}


def section(name: str) -> Iterator[str]:
    """Yield the blocks about one command."""
    command = main.commands[name]
    context = click.Context(command, **main.context_settings)  # a command keeps the help option of its first context
    yield f"### {name}"
    if arguments := command.collect_usage_pieces(context)[1:]:
        yield f"`chaosblink {name} [OPTIONS] {' '.join(arguments)}`"
    purpose = inspect.cleandoc(command.help or "").partition("\n\n")[0]
    yield markdown(f"{purpose} [Details](../{GUIDES[name]})." if name in GUIDES else purpose)
    common = [flag for flag, row in options(name).items() if flag in SHARED or shared().get(flag) == row]
    if own := [row for flag, row in options(name).items() if flag not in common]:
        yield table(("option", "meaning"), own)
    if common:
        yield f"[Shared options](#shared-options): {as_code(common)}."
    if command.epilog:
        yield markdown(command.epilog)


def commands() -> str:
    tasks = main.lines()
    links = {name: f"[`{name}`](#{name}){'' if name in ENGINE else '†'}" for name in main.commands}
    overview = [f"- {markdown(task)}: {', '.join(links[name] for name in lines)}" for task, lines in tasks.items()]
    blocks = ["\n".join(overview), "## Shared options", table(("option", "meaning"), sorted(shared().values()))]
    for task, lines in tasks.items():
        blocks += [f"## {markdown(task)}", *(block for name in lines for block in section(name))]
    return "\n\n".join(blocks)


# Keys of the platform file


def key_table(schemas: dict[str, Schema]) -> str:
    """Return a row for each key. Keys with the same texts share one."""
    names_by_texts: dict[Row, list[str]] = {}
    for name, schema in schemas.items():
        if not schema.get("title"):
            raise SystemExit(f"the key {name} has no meaning: give it one with `explained`, or in its `Setting`")
        names_by_texts.setdefault((schema["title"], schema.get("description", "")), []).append(name)
    rows = [(as_code(names), *map(markdown, texts)) for texts, names in names_by_texts.items()]
    return table(("key", "meaning", "takes"), rows)


def without(schemas: dict[str, Schema], names: Container[str]) -> dict[str, Schema]:
    return {name: schema for name, schema in schemas.items() if name not in names}


def keys(group: str) -> str:
    def entry(place: str) -> dict[str, Schema]:
        return dict(file_schema.schema({"vault": {place: []}})["properties"]["vault"]["properties"])

    path = file_schema.PATH_KEYS
    request = path["login"]["properties"]
    other_server = server_keys.schemas({"servers": {"any": {MACHINES: []}}})["servers"]["properties"]["any"]
    groups = {
        "top": file_schema.NON_SERVER_SCHEMAS | server_keys.schemas({}),
        "containers": without(PLACES[CONTAINERS].keys, SSH_KEYS),
        "machines": without(PLACES[MACHINES].keys | PLACES[PROCESSES].keys, SSH_KEYS),
        "hosts": SSH_KEYS,
        "pods": PLACES[CLUSTER].keys,
        "endpoint": PLACES[MANAGED_ENDPOINT].keys,
        "common": without(file_schema.ENTRY_KEYS, (*SERVICE_GUARANTEES, server_keys.CLIENT))
        | {LIBRARIES_SETTING: file_schema.KEY_SCHEMAS[LIBRARIES_SETTING]},
        "secrets": {"account": entry(MACHINES)["account"], "keys": entry(CLUSTER)["keys"]},
        "facts": {name: file_schema.ENTRY_KEYS[name] for name in SERVICE_GUARANTEES},
        "request": {name: path[name] for name in request},
        "path": without(path, request),
        "read_back": without(path["read_back"]["properties"], request),
        "servers": without(other_server["properties"], PLACES[MACHINES].keys),
        "experiments": method_settings.SETTING_SCHEMAS,
        "probe": method_settings.PROBE["properties"],
        "rates": file_schema.RATE_KEYS,
    }
    return key_table(groups[group])


def product(kind: str) -> str:
    """Return the usual port, the settings and the secrets of a kind of server."""
    entry = components.entry_class(kind)
    settings = {}
    for name, setting in entry.settings.items():
        default = entry.usual_budget if name == CONNECTION_BUDGET else setting.default
        remarks = [f"The default is `{default}`."] if default else []
        remarks += [] if setting.in_cluster else ["Only outside a cluster."]
        meaning = setting.meaning and " ".join([setting.meaning, *remarks])
        settings[name] = {"title": meaning, "description": setting.description}
    explained = {CA_CERT_KEY, *entry.settings, *" ".join(entry.account_meanings).split()}
    if missing := {*entry.account, *entry.optional_account} - explained:
        raise SystemExit(f"{kind}'s `account_meanings` lacks {', '.join(missing)}")
    secrets = [(as_code(names.split()), markdown(meaning)) for names, meaning in entry.account_meanings.items()]
    port = f"The usual port of `{kind}` is {components.SERVER_CLASSES[kind].port}."
    return "\n\n".join([port, key_table(settings), table(("secret", "meaning"), secrets)])


# Rules


def first_paragraph(check: Callable[..., object]) -> str:
    return markdown((inspect.getdoc(check) or "").partition("\n\n")[0])


def rules(question: str) -> str:
    kinds = [components.SERVER_CLASSES[kind] for kind in components.platform_file_kinds()]
    rows = [
        (f"`{rule.name}`", f"**{rule.title}.** {first_paragraph(rule.check)}", f"`{rule.experiment}`")
        for kind in kinds
        for rule in rules_of(kind)
        if rule.question == question
    ]
    return table(("rule", "what it demands", "proven by"), rows)


def chart_rules(question: str) -> str:
    asked = [rule for rule in every_rule() if rule.question == question]
    rows = [(f"`{rule.name}`", f"**{rule.title}.** {first_paragraph(rule.check)}") for rule in asked]
    return table(("rule", "what it demands"), rows)


# Experiments


def methods() -> str:
    rows = []
    for name, method in sorted(shared_methods().items()):
        hits = ", ".join(method.only_for or method.hits)
        settings = as_code(f"{key}={str(value).lower()}" for key, value in method.configuration.items())
        rows.append((f"`{name}`{' ‡' if method.only_if_named else ''}", markdown(method.description), hits, settings))
    return table(("method", "what happens", "hits", "`--var`"), rows)


def steps() -> str:
    rows = []
    for name in (name for name in scenario.__all__ if name.islower()):
        function = getattr(scenario, name)
        parameters = [each for each in inspect.signature(function).parameters.values() if each.name != "ttl"]
        words = ", ".join(str(each.replace(annotation=each.empty)) for each in parameters)
        rows.append((f"`{name}({words})`", markdown(function.__doc__)))
    return table(("step", "what it does"), rows)


# Environment variables

SOURCES = (".ci", ".github", "chaosblink", "experiments", "loadtests", "nightly", "platform", "scripts", "suites")
EXPLAINED_VARIABLE = re.compile(r"(?m)^ *# (CHAOSBLINK_[A-Z_]+): (.*(?:\n *#   .*)*)")
"""A comment that makes a variable public. Its further lines are indented."""
VARIABLE_GROUPS = {"tests": ("tests", ".ci"), "round": ("chaosblink/runs/round_toolkit.py",)}
"""Where the variables are explained that are no settings."""


@cache
def source_texts() -> dict[str, str]:
    files = [file for folder in (*SOURCES, "tests/support") for file in (ROOT / folder).rglob("*")]
    kinds = (".py", ".sh", ".yaml", ".yml", ".j2")
    return {str(file.relative_to(ROOT)): file.read_text("utf-8") for file in files if file.suffix in kinds}


def variables(group: str) -> str:
    rows = []
    for path, text in source_texts().items():
        if group == next((name for name, paths in VARIABLE_GROUPS.items() if path.startswith(paths)), "settings"):
            for name, meaning in EXPLAINED_VARIABLE.findall(text):
                rows.append((f"`{name}`", markdown(re.sub(r"\n *#", "", meaning))))
    return table(("variable", "meaning"), sorted(rows))


def internal_variables() -> str:
    used = " ".join(text for path, text in source_texts().items() if path.startswith(SOURCES))
    public = dict(EXPLAINED_VARIABLE.findall("\n".join(source_texts().values())))
    return as_code(sorted(set(re.findall(r"\bCHAOSBLINK_[A-Z_]+", used)) - set(public)))


BLOCKS: dict[str, Callable[..., str]] = {
    block.__name__: block
    for block in (
        commands,
        keys,
        product,
        rules,
        chart_rules,
        steps,
        methods,
        variables,
        internal_variables,
    )
}


def up_to_date(page: str) -> str:
    """Return a page with its blocks written anew."""

    def block(found: re.Match[str]) -> str:
        name, *arguments = shlex.split(found["call"])
        return f"<!-- generated: {found['call']} -->\n{BLOCKS[name](*arguments)}\n\n<!-- end -->"

    return GENERATED.sub(block, page)


if __name__ == "__main__":
    for file in FOLDER.glob("*.md"):
        file.write_text(up_to_date(file.read_text("utf-8")), encoding="utf-8")
