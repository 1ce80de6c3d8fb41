"""Writes the tables of docs/results.md from run folders: `python -m measurements.results FOLDER...`."""

from __future__ import annotations

import re
import shlex
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import click

from chaosblink import text_files, yaml_files
from chaosblink.cli.options import clear_errors_of
from chaosblink.instances import PlatformError
from chaosblink.judgement import kinds
from chaosblink.judgement.recorded_run import PLAN, Run, check_folder, read_run
from chaosblink.judgement.verdicts import judge, read_verdicts
from chaosblink.locations import EXPERIMENTS, ROOT
from chaosblink.report import answers
from chaosblink.report.answers import seconds
from chaosblink.report.conditions import text
from chaosblink.report.downtime import Judged, downtimes
from chaosblink.report.figures import ExperimentFigures, measure_run
from chaosblink.report.summary import with_promises
from chaosblink.report.terminal import plain
from chaosblink.report.verdict_view import FAIL, NOT_TIMED, UNKNOWN, Row, amount, word_of
from measurements import outcomes
from measurements.outcomes import INTERRUPTED, OUTCOMES, Entry, besides, tally

PAGE = ROOT / "docs" / "results.md"
INCIDENTAL = ("--seed", "--name", "--context", "--baseline", "--history", "--experiment")
"""Options whose values do not change what is measured, or stand in the table's rows."""


@dataclass(frozen=True, slots=True)
class Result:
    """One experiment in one run."""

    run: Run
    figures: ExperimentFigures
    judged: list[Judged]
    outcome: str
    run_outcome: str

    @property
    def target(self) -> str:
        """The column of its target."""
        return "local" if self.run.target == "local" else "kind"

    @property
    def entry(self) -> Entry:
        """Its row in the record of outcomes."""
        return Entry(_name(self), self.target, self.outcome, self.commit, plain(text(self.run.facts.get("wall"))))

    @property
    def commit(self) -> str:
        return plain(text(self.run.facts.get("commit")))


Results = Sequence[Result]


def read(folder: Path) -> list[Result]:
    """Return a run's experiments with the verdicts that it gave; a run that ended without any is judged now."""
    recorded = read_run(folder)
    verdicts = read_verdicts(folder) if (folder / "verdicts.json").exists() else judge(folder, recorded=recorded)
    rows = [asdict(verdict) for verdict in verdicts]
    run, experiments = measure_run(recorded)
    promised, whole = with_promises(run, rows), _outcome(rows, experiments)
    return [
        Result(run, each, promised.get(each.name, []), _outcome(mine, [each]), whole)
        for each in experiments
        for mine in [[row for row in rows if row["experiment"] == each.name]]
    ]


def _outcome(verdicts: list[Row], experiments: Iterable[ExperimentFigures]) -> str:
    words = {word_of(verdict) for verdict in verdicts}
    applies = (FAIL in words, any(map(_interrupted, experiments)), UNKNOWN in words, NOT_TIMED in words, True)
    return OUTCOMES[applies.index(True)]


def _interrupted(figures: ExperimentFigures) -> bool:
    """Return whether rounds are missing although none ended with an error, after which the rest is skipped."""
    settings = [one.recorded.settings for one in figures.rounds]
    errors = {each["ended_early"] for each in settings if each.get("ended_early")}
    return INTERRUPTED in errors if errors else not all(settings)


def tagged(tag: str) -> set[str]:
    """Return the names of the shipped experiments with a tag."""
    return {
        file.stem for file in kinds.files_in(EXPERIMENTS).values() if tag in yaml_files.read_yaml(file).get("tags", ())
    }


def blocks(results: Results, earlier: list[Entry]) -> dict[str, str]:
    """Return the Markdown for each pair of markers that has results."""
    default = tagged("default")
    staged = tagged("staged") | {each.figures.name for each in results if any(one.hits for one in each.figures.rounds)}

    def block_of(result: Result) -> str:
        whole = {each.name for each in result.run.experiments} | {*result.run.plan.get("not_run", ())} == default
        return "staged" if result.figures.name in staged else "default" if whole else ""

    return {
        name: "\n\n".join(
            _table(name, alike, earlier)
            for alike in _grouped(mine, lambda each, n=name: f"{_setup(each, n)} {each.commit}").values()
        )
        for name, mine in _grouped(results, block_of).items()
        if name
    }


def entries(results: Results) -> list[Entry]:
    """Return how each experiment of these runs ended, or why it was not run, oldest first."""
    left_out = [
        each.entry._replace(experiment=name, outcome=f"not run: {plain(why).replace('|', '/')}")
        for each in results
        for name, why in each.run.plan.get("not_run", {}).items()
    ]
    return sorted(dict.fromkeys([*left_out, *(each.entry for each in results)]), key=lambda each: each.started)


def _name(result: Result) -> str:
    return re.sub(r"[^\w.-]", "-", result.figures.name)


def _grouped(results: Results, key: Callable[..., str]) -> dict[str, list[Result]]:
    groups: dict[str, list[Result]] = {}
    for result in results:
        groups.setdefault(key(result), []).append(result)
    return dict(sorted(groups.items()))


def _setup(result: Result, block: str) -> str:
    """Return what all runs of one table share: target, machine and Vault's product, for default runs the command."""
    facts = result.run.facts
    machine, vault = facts.get("machine") or {}, str((facts.get("versions") or {}).get("vault", ""))
    size = f"{text(machine.get('cores'))} cores, {text(machine.get('memory_gib'))} GiB"
    told = plain(", ".join(filter(None, [f"Target {result.run.target}", size, machine.get("system"), vault])))
    return f"{told}: {_command(result.run, block)}" if block == "default" else told


def _command(run: Run, block: str) -> str:
    """Return the run's command without what is incidental; earlier releases recorded only some of its options."""
    options = run.facts.get("options") or {}
    rebuilt = ["chaosblink", "run", *(["--strict"] if options.get("strict") else [])]
    rebuilt += ["--rounds", str(options["rounds"])] if options.get("rounds") else []
    words = iter(shlex.split(run.facts["command"]) if run.facts.get("command") else rebuilt)
    names, kept = {each.name for each in run.experiments}, []
    for word in words:
        if word in INCIDENTAL:
            next(words, None)
        elif word.partition("=")[0] not in INCIDENTAL and Path(word).stem not in names:
            kept.append(re.sub(r"(^|=)/\S*/", r"\1", word))
    named = "" if block == "default" or "--all" in kept else " NAME"
    return f"`{' '.join(shlex.join(kept).replace('`', '').split())}{named}`"


def _table(block: str, results: Results, earlier: list[Entry]) -> str:
    columns = COLUMNS[block]
    rows = [
        [f"`{name}`", *(CELLS[column](mine) for column in columns), _runs(mine, earlier)]
        for name, mine in _grouped(results, _name).items()
    ]
    runs = {each.run.folder: each.run_outcome for each in results}
    commands = sorted({_command(each.run, block) for each in results})
    caption = _setup(results[0], block)
    if block != "default":
        caption += f": {', '.join(commands)}"
    caption += f" at commit {results[0].commit}. Runs: {tally(runs.values())}."
    lines = [f"| {' | '.join(row)} |" for row in [["experiment", *columns, "runs"], *rows]]
    return "\n".join([caption, "", lines[0], "|---" * (len(columns) + 2) + "|", *lines[1:]])


def _runs(results: Results, earlier: list[Entry]) -> str:
    return tally(each.outcome for each in results) + besides(earlier, _name(results[0]), results[0].target)


def _rounds(results: Results) -> str:
    return str(sum(one.recorded.t0 is not None for each in results for one in each.figures.rounds))


def _without_writes(results: Results) -> str:
    """Return the shortest and the longest round, those that did not count included, and the bound."""
    found = [downtimes(each.judged, each.figures.rounds)[0] for each in results]
    rounds = [away for each in found for away in (*each.rounds, *each.aside)]
    if not rounds:
        return answers.NOT_MEASURED
    low, high = (seconds(pick(away.ms for away in rounds)) for pick in (min, max))
    if not all(away.complete for away in rounds):
        high = f"over {high}"
    bounds = (seconds(each.bound) + answers.AFTER.get(each.checker, "") for each in found if each.bound)
    limit = ", ".join(dict.fromkeys(bounds))
    said = high if high.endswith(f" {low}") or high == low else f"{low.removesuffix(' s')} to {high}"
    return f"{said} ({limit})" if limit else said


def _answer(question: Callable[..., answers.Answer], results: Results) -> answers.Answer:
    hit = [each for each in results if _rounds([each]) != "0"]
    return question(
        [pair for each in hit for pair in each.judged], [one for each in hit for one in each.figures.rounds]
    )


def _logins(results: Results) -> str:
    found = _answer(answers.logins, results)
    return ", ".join([found.measured, *found.details])


def _lost(results: Results) -> str:
    found = _answer(answers.data, results)
    kinds = [line for line in found.details if not line.endswith("not tested")]
    if kinds and not (found.figures.get("phantom") or found.figures.get("duplicate")) and _only_redis(results):
        return "; ".join(kinds)
    return found.measured


def _only_redis(results: Results) -> bool:
    rounds = [one for each in results for one in each.figures.rounds]
    return not any(store.lost for one in rounds for store in one.stores if store.store != one.recorded.store)


def _stages(results: Results) -> str:
    rounds = [one.hits for each in results for one in each.figures.rounds if one.recorded.t0 is not None]
    seen = Counter(stage for hits in rounds for stage in dict.fromkeys(hit.stage for hit in hits))
    return ", ".join(f"{plain(stage)} {count}/{len(rounds)}" for stage, count in seen.items()) or f"0/{len(rounds)}"


def _reaction(results: Results) -> str:
    hits = [hit for each in results for one in each.figures.rounds for hit in one.hits]
    known = [hit.reaction_ms for hit in hits if hit.reaction_ms is not None]
    return amount(max(known), "ms") if known else answers.NOT_MEASURED


WRITES = "without writes (promised)"
CELLS: dict[str, Callable[[Results], str]] = {
    "rounds": _rounds,
    WRITES: _without_writes,
    "failed logins": _logins,
    "writes lost": _lost,
    "stage, rounds that hit it": _stages,
    "worst reaction": _reaction,
}
COLUMNS = {
    "default": ("rounds", WRITES, "failed logins", "writes lost"),
    "staged": ("stage, rounds that hit it", "worst reaction", WRITES, "writes lost"),
}


def filled(page: str, tables: dict[str, str]) -> str:
    """Return the page with these tables between their markers; PlatformError if a pair of markers is missing."""
    for name, table in tables.items():
        start, end = f"<!-- results: {name} -->", "<!-- /results -->"
        before, _, rest = page.partition(start)
        old, closed, after = rest.partition(end)
        if not closed or "<!-- results:" in old or start in after:
            raise PlatformError(f"the page needs the lines `{start}` and `{end}` once, in this order: add them")
        page = f"{before}{start}\n{table}\n\n{end}{after}"
    return page


def runs_in(folders: Iterable[Path]) -> Iterator[Path]:
    """Yield each chaos run in or below the folders once."""
    seen = set()
    for folder in folders:
        found = sorted(file.parent.resolve() for file in folder.rglob(PLAN))
        if not found:
            raise PlatformError(f"{folder} holds no chaos run: name a folder with a {PLAN}, or one above it")
        for run in found:
            check_folder(run)
            if run not in seen:
                seen.add(run)
                yield run


@click.command()
@click.argument("folders", nargs=-1, required=True, type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--page",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    default=PAGE,
    help="The page with the markers  [default: docs/results.md]",
)
@clear_errors_of("results", "the page is unchanged")
def main(folders: tuple[Path, ...], page: Path) -> None:
    """Rewrite each table for which FOLDERS hold runs, from all those runs and no others.

    The page of all experiments is generated again, from these runs and the record of earlier ones.
    """
    runs, old = list(runs_in(folders)), text_files.read_text(page)
    results = [result for run in runs for result in read(run)]
    new, record = entries(results), page.parent / "reference" / "outcomes.csv"
    earlier = outcomes.remaining(outcomes.read(record), new)
    text_files.write_text(page, filled(old, blocks(results, earlier)))
    record.parent.mkdir(exist_ok=True)
    outcomes.write(record, [*earlier, *new])
    reference = record.with_name("results-by-experiment.md")
    text_files.write_text(
        reference, outcomes.page([*earlier, *new], {file.stem for file in kinds.files_in(EXPERIMENTS).values()})
    )
    click.echo(f"wrote {page} and {reference}")


if __name__ == "__main__":
    main()
