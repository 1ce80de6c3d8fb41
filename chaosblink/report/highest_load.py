"""Words, stores and compares the result of `run --find-load`: the highest load at which a fault is survived.

A search runs one experiment at several loads. Each of these runs is a `Step`, and has its own folder and report.
"""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path

import msgspec

from chaosblink.history import OWN_PATH
from chaosblink.instances import PlatformError
from chaosblink.judgement import attempts
from chaosblink.judgement.checkers.coverage import LOGIN
from chaosblink.judgement.checkers.outage import outage_of
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.deciding.outcome import decide
from chaosblink.judgement.not_timed import about_data
from chaosblink.judgement.verdicts import verdicts_of
from chaosblink.recording.files import HIGHEST_LOAD
from chaosblink.recording.recorded_run import read_run
from chaosblink.recording.verdicts import FAIL, NOT_RUN, NOT_TIMED, ORDER, PASS, UNKNOWN, Verdict
from chaosblink.report.graphs.canvas import Canvas, Figure, Look, Scale, chart, round_step
from chaosblink.report.page import write_page
from chaosblink.report.wording import WORDS
from chaosblink.signoff.comparison import COLLAPSED
from chaosblink.system import text_files

KEPT = PASS
_LOOKS = {
    PASS: Look("ok", shape="square"),
    FAIL: Look("fail", shape="cross"),
    NOT_TIMED: Look("unknown", shape="diamond"),
    UNKNOWN: Look("unknown", shape="ring"),
}
_NEVER, _PROMISE = Look("fail", shape="triangle"), Look("ink", "4 3")


@dataclass(frozen=True, slots=True)
class Step:
    """One run at `load` requests a second, with its worst verdict and the reason for it."""

    load: float
    verdict: str
    recovery_s: float | None
    """The longest time without logins or without a path; None if one did not recover, or no fault was injected."""
    promised_s: float | None = None
    why: str = ""
    injected: bool = True
    lost_data: bool = False
    unwell: str = ""
    """What was still wrong long after the load had ended."""
    let_pass: list[str] = field(default_factory=list)
    """Each `experiment/promise` that was not kept, but that `--known` or `--slow-machine` lets pass."""

    @property
    def failure(self) -> str:
        """What happened at a load that did not keep every promise."""
        if not self.injected:
            return "service was not normal even before the fault"
        if self.lost_data:
            return "it broke a promise about its data"
        if self.verdict == NOT_TIMED:
            return "this machine was too slow to time the recovery"
        if self.verdict == UNKNOWN:
            return "a promise could not be judged"
        if self.recovery_s is None:
            return "it did not recover" + ("" if self.unwell else " until the load was taken away")
        return f"it recovered in {self.recovery_s:g} s, but broke a promise"


@dataclass(frozen=True, slots=True)
class Search:
    """A search. `shares_cores` is None if it is unknown whether the servers ran on the generator's `cores`."""

    experiment: str
    title: str
    capacity: float
    cores: float
    shares_cores: bool | None
    steps: list[Step] = field(default_factory=list)
    finished: bool = False

    @property
    def highest(self) -> float:
        """The highest load at which every promise was kept; 0 if there was none."""
        return max((each.load for each in self.steps if each.verdict == KEPT), default=0)

    @property
    def breaks_at(self) -> float:
        """The lowest load that failed for another reason than a slow machine."""
        return min((each.load for each in self.steps if each.verdict in (FAIL, UNKNOWN)), default=math.inf)

    @property
    def succeeded(self) -> bool:
        """Whether it found a figure, no load harmed data, and the platform is healthy again."""
        return self.finished and bool(self.highest) and not any(each.lost_data or each.unwell for each in self.steps)

    def sentences(self) -> Iterator[str]:
        """Yield the answer."""
        yield f"The platform serves {self.capacity:.0f} requests a second."
        if self.highest:
            longest = max(each.recovery_s or 0 for each in self.steps if each.verdict == KEPT)
            how = f"recovers within {longest:g} s" if longest else "keeps every promise"
            yield f"In {self.experiment}, it {how} at up to {self.highest:g}."
        else:
            yield f"In {self.experiment}, no load was seen to keep every promise."
        loads: dict[str, list[str]] = {}
        for each in sorted((each for each in self.steps if each.verdict != KEPT), key=lambda each: each.load):
            loads.setdefault(each.failure, []).append(f"{each.load:g}")
        yield from (f"At {' and '.join(at)}, {failure}." for failure, at in loads.items())
        yield from (f"The platform is still unwell: {each.unwell}." for each in self.steps if each.unwell)
        if let_pass := sorted({name for each in self.steps for name in each.let_pass}):
            yield f"That leaves out the failures that --known or --slow-machine lets pass: {', '.join(let_pass)}."
        if not self.finished:
            yield "The search was cut short."


def folder_of(load: float) -> str:
    """Return the name of a step's run folder."""
    return f"load-{load:g}"


def step_of(folder: Path, load: float, unwell: str) -> Step:
    """Return what a judged run shows about its load."""
    run, verdicts = read_run(folder), verdicts_of(folder, [])
    outcome = decide(folder, verdicts)
    let_pass = outcome.let_pass
    counting = [each for each in outcome.verdicts if each.key not in let_pass and each.verdict != NOT_RUN]
    nothing = Verdict.without_figures("", "", "No promise was judged", UNKNOWN, "see the run's report")
    worst = min(counting, key=lambda each: ORDER.index(each.verdict), default=nothing)
    about_load = [each for each in verdicts if each.checker == "outage" and any(map(_is_loaded, each.terms.paths))]
    bounds = [each.bound / 1000 for each in about_load if each.bound]
    times = []
    for each in run.experiments:
        left_out = attempts.left_out([one for one in about_load if one.experiment == each.name], each.rounds)
        times += [_recovery_s(one) for one in each.rounds if one.t0 is not None and one.number not in left_out]
    longest = max(times, default=math.inf)
    return Step(
        load,
        worst.verdict,
        None if math.isinf(longest) else round(longest, 1),
        max(bounds, default=None),
        "" if worst.verdict == PASS else f"{worst.sentence}: {worst.why}",
        bool(times),
        any(each.verdict == FAIL and about_data(each.checker) for each in counting if each.checker),
        unwell,
        list(let_pass),
    )


def _is_loaded(path: str) -> bool:
    return path == LOGIN or path.startswith(OWN_PATH)


def _recovery_s(recorded: Round) -> float:
    users = [each for path in filter(_is_loaded, recorded.clients) for each in recorded.users_of(path)]
    outages = [outage_of(each, recorded.hit_at) for each in users]
    return max((each.ms / 1000 if each.ended else math.inf for each in outages), default=math.inf)


def is_in(folder: Path) -> bool:
    """Return whether a folder is that of a search."""
    return (folder / HIGHEST_LOAD).exists()


def read(folder: Path) -> Search:
    """Return the search in a folder; PlatformError if it has none."""
    try:
        return msgspec.json.decode((folder / HIGHEST_LOAD).read_bytes(), type=Search)
    except (OSError, msgspec.DecodeError):
        raise PlatformError(
            f"{folder} has no usable {HIGHEST_LOAD}: name a folder of `chaosblink run --find-load`"
        ) from None


def write(folder: Path, search: Search) -> Path:
    """Write the figures and the page, and return the page."""
    content = {"format": text_files.FORMAT, "highest": search.highest, **asdict(search)}
    text_files.write_text(folder / HIGHEST_LOAD, json.dumps(content, indent=1))
    return write_page(folder, "highest_load.html.j2", search=search, figure=_chart(search), folder_of=folder_of)


def compared(old: Search, new: Search) -> tuple[list[str], bool]:
    """Return lines on two searches, and whether the new one is worse."""
    if (old.experiment, old.cores) != (new.experiment, new.cores):
        ran = " and ".join(f"{each.experiment} on {each.cores:g} cores" for each in (old, new))
        raise PlatformError(f"the searches ran {ran}: compare searches of one experiment on equal machines")
    worse, verdict = list(_regressions(old, new)), "No difference is proven."
    if worse:
        verdict = f"Worse: {'; '.join(worse)}."
    elif old.breaks_at <= new.highest:
        verdict = f"Better: it survives {new.highest:g} requests a second, and failed at {old.breaks_at:g} before."
    return [f"Before: {' '.join(old.sentences())}", f"Now: {' '.join(new.sentences())}", verdict], bool(worse)


def _regressions(old: Search, new: Search) -> Iterator[str]:
    before, now = (min((each.load for each in one.steps if each.lost_data), default=math.inf) for one in (old, new))
    if now < before and (math.isinf(before) or any(each.injected and now <= each.load < before for each in old.steps)):
        yield f"it broke a promise about its data at {now:g} requests a second, which is new"
    if new.capacity <= COLLAPSED * old.capacity:
        yield f"its capacity fell from {old.capacity:.0f} to {new.capacity:.0f} requests a second"
    if new.breaks_at <= old.highest:
        yield f"it fails at {new.breaks_at:g} requests a second, and survived {old.highest:g} before"
    if any(each.unwell for each in new.steps) and not any(each.unwell for each in old.steps):
        yield "it now stays unwell after the load has ended"


def _chart(search: Search) -> Figure:
    steps = sorted((each for each in search.steps if each.injected), key=lambda each: each.load)
    timed = [(each.load, each.recovery_s, each.verdict) for each in steps if each.recovery_s is not None]
    never = [each.load for each in steps if each.recovery_s is None]
    promised = max((each.promised_s or 0 for each in search.steps), default=0)
    longest = 1.2 * max(1, promised, *(seconds for _, seconds, _ in timed))
    looks = {WORDS[verdict]: _LOOKS[verdict] for _, _, verdict in timed}
    looks |= {"did not recover": _NEVER} if never else {}
    looks |= {f"promised: {promised:g} s": _PROMISE} if promised else {}

    def draw(canvas: Canvas) -> None:
        canvas.legend(looks)
        (top, bottom), tick = canvas.take(220), round_step(longest, 4)
        x, y = Scale(0, search.capacity, 44, canvas.right), Scale(0, tick * math.ceil(longest / tick), bottom, top)
        canvas.y_axis(y, x.start)
        canvas.x_axis(x, "requests a second, up to the capacity")
        if promised:
            canvas.line([(x.start, y(promised)), (x.end, y(promised))], _PROMISE, 1.5)
        canvas.line([(x(load), y(seconds)) for load, seconds, _ in timed], Look("muted"))
        for load, seconds, verdict in timed:
            canvas.marks([(x(load), y(seconds))], _LOOKS[verdict])
        canvas.marks([(x(load), top) for load in never], _NEVER)

    note = "Seconds without logins or without a path of your application, in the worst round."
    return chart("Recovery time against the load", " ".join(search.sentences()), draw, note)
