"""The first page and the terminal say all that the recordings show: every outage, restarts, stages and lost writes."""

from __future__ import annotations

import io
import json
from dataclasses import replace
from pathlib import Path

import pytest
from rich.console import Console

from chaosblink.history import Event, Operation
from chaosblink.judgement.checkers.logins import LoginCounts
from chaosblink.judgement.checkers.rounds import Round
from chaosblink.judgement.impact.downtime import OUTAGE_CHECKERS, covers_a_writer, downtimes_worst_first
from chaosblink.judgement.promises import load
from chaosblink.publish.outputs import judge_and_report
from chaosblink.recording.files import SUMMARY
from chaosblink.recording.recorded_run import Run, read_run
from chaosblink.report import conditions
from chaosblink.report.diagnosis.explanation import explain_outage
from chaosblink.report.markdown import summary_markdown
from chaosblink.report.outcome_words import count_verdicts
from chaosblink.report.overview import summary, view
from chaosblink.report.overview.strip import LIMIT_AT_PERCENT, lay_out_strip
from chaosblink.report.rounds.figures import round_figures
from chaosblink.report.terminal import print_summary
from chaosblink.report.verdict_view import promise_folds
from tests.support.answers import logins, writes
from tests.support.rendered_page import read
from tests.support.synthetic_evidence import EVIDENCE, build
from tests.support.synthetic_scenarios import MS, SECOND
from tests.support.verdicts import a_verdict

PROMISES = {promise.id: promise for promise in load()}
T0 = 100 * SECOND


def round_without_writes(*spans, number=1, store="postgresql", reverted=None):
    """Return the figures of a round of 60 s whose writes fail in these spans of seconds after the fault."""
    path = f"{store}/fresh"
    operations = [
        Operation(path, "write", str(at), at, at, at + MS, "fail" if down else "ok")
        for at in range(T0 - SECOND + 1, T0 + 60 * SECOND, 50 * MS)
        for down in [any(start <= (at - T0) / SECOND < end for start, end in spans)]
    ]
    events = [Event(T0, "fault", {"event": "bitten"})]
    events += [Event(T0 + reverted * SECOND, "fault", {"event": "reverted"})] if reverted else []
    return round_figures(Round("any", number, Path("round-01"), {"component": store.split("-")[0]}, operations, events))


def judged(promise, word="pass", worst=None, **more):
    about = PROMISES[promise]
    return a_verdict({"verdict": word, "bound": about.bound, "measured": {"max": worst}, **more}, about)


@pytest.mark.parametrize(
    ("rounds", "measured", "details"),
    [
        ([[(0, 10.4)]], "10.5 s", []),
        ([[(0, 2)], [(0, 3)], [(0, 9)]], "up to 9.1 s", ["median 3.1 s"]),
        ([[]], "none", []),
        ([[(5, 45)]], "40.1 s", ["starting 5 s after the fault"]),
        ([[(0, 2), (10, 15)]], "7.1 s", ["back after 2.1 s, then failed again"]),
        ([[(0, 2)], [(0, 99)]], "over 60 s", ["down until the end in 1 of 2 rounds"]),
        (
            [[(0, 2), (50, 99)]],
            "over 12 s",
            ["down until the end in the only round", "back after 2.1 s, then failed again"],
        ),
    ],
)
def test_the_whole_time_without_writes_is_shown(rounds, measured, details):
    found = writes([judged("postgresql-writes-back")], [round_without_writes(*spans) for spans in rounds])
    assert (found.measured, found.details, found.promised) == (measured, details, "12 s")


def test_a_bound_after_the_end_of_the_fault_does_not_hide_the_time_before():
    about = [judged("redis-writes-back-after-the-fault", worst=400)]
    rounds = [round_without_writes((0, 25.4), store="redis-1", reverted=25)]
    found = writes(about, rounds)
    assert (found.measured, found.details) == ("25.5 s", ["back 0.4 s after the fault ended"])
    drawn = lay_out_strip(downtimes_worst_first(about, rounds)[0])
    assert (drawn.start, drawn.fault_end, drawn.bound.at) == ("fault for 25 s", 52.5, LIMIT_AT_PERCENT)


def test_a_bound_on_each_interruption_does_not_hide_their_sum():
    about, rounds = [judged("every-switchover-is-short")], [round_without_writes((0, 1), (3, 6), (8, 9))]
    found = writes(about, rounds)
    assert (found.measured, found.details) == ("5.1 s", ["3 interruptions of up to 3.1 s"])
    assert lay_out_strip(downtimes_worst_first(about, rounds)[0]).outages == [(0, LIMIT_AT_PERCENT / 2)]


@pytest.mark.parametrize("about", [[], [judged("bystanders-keep-writing", worst=0)]])
def test_an_outage_that_no_promise_limits_is_shown(about):
    found = writes(about, [round_without_writes((0, 30))])
    assert found.measured == "30.1 s"
    assert found.promised in ("nothing", "other stores keep writing")


def test_failed_writes_to_other_stores_are_shown_beside_the_outage():
    about = [judged("postgresql-writes-back"), judged("bystanders-keep-writing", "fail", 3)]
    found = writes(about, [round_without_writes((0, 1))])
    assert (found.measured, found.remarks, found.verdict) == ("1.1 s", ["3 writes to other stores failed"], "fail")


def test_a_longer_round_that_did_not_count_keeps_its_figure():
    rounds = [round_without_writes((0, 40)), round_without_writes((0, 4), number=2)]
    found = writes([judged("postgresql-writes-back", not_counted={"1": "late clients"})], rounds)
    assert (found.measured, found.details) == ("4.1 s", ["40.1 s in a round that did not count"])


def test_the_bar_shows_which_share_of_the_bound_was_used():
    def drawn(*spans):
        return lay_out_strip(
            downtimes_worst_first([judged("postgresql-writes-back")], [round_without_writes(*spans)])[0]
        )

    assert (drawn((0, 6)).outages, drawn((0, 6)).bound.at) == ([(0, LIMIT_AT_PERCENT / 2)], LIMIT_AT_PERCENT)
    for end, crosses in ((39, False), (41, True)):
        twice = drawn((0, 2), (30, end))
        [_, (start, width)] = twice.outages
        assert (start + width > twice.bound.at) is crosses, "the bar crosses the bound only if their sum does"
        assert start + width <= 100
    early = drawn((0, 24), (45, 50))
    assert early.bound.at == pytest.approx(early.outages[0][1] / 2, abs=0.2)


def test_a_later_interruption_keeps_its_time():
    [downtime] = downtimes_worst_first([judged("postgresql-writes-back")], [round_without_writes((0, 4), (26, 43))])
    later = explain_outage(downtime)[1][-1]
    assert (later.start_ms, later.end_ms) == pytest.approx((26_000, 43_000), abs=100)


def test_failed_writes_are_counted_over_all_rounds():
    about = judged("bystanders-keep-writing", "fail", measured={"max": 3, "rounds": [3, None, 2]})
    assert writes([about], [round_without_writes()]).remarks == ["5 writes to other stores failed"]


def test_a_kept_row_says_why_a_failed_login_does_not_count():
    one = replace(
        round_without_writes(), logins=LoginCounts(9, [], [Operation("login", "read", "1", T0, T0, T0, "fail")])
    )
    found = logins([judged("no-login-fails-without-vault", worst=0)], [one])
    assert found.remarks == ["1 of 9 logins failed in flight, as the fault hit"]


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    folder = build(tmp_path_factory.mktemp("evidence"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("chaosblink.report.experiment_view._round_in_full", lambda _: None)
        judge_and_report(folder)
    return folder


@pytest.mark.parametrize(
    "said",
    [
        "Nothing failed over in 1 of 2 rounds: the leader only restarted. A restart took up to",
        "The fault ended while a candidate was being promoted, in 1 of 2 rounds.",
        "13.1 s",
        "plain writes: 1 of",
        "with WAIT: not tested",
        "failover scripts: those of BlinkChaos, not yours",
    ],
)
def test_page_terminal_and_job_page_say_the_same(run, said, monkeypatch):
    monkeypatch.setenv("CHAOSBLINK_VERBOSE", "1")
    page = read(run / "index.html").text
    terminal = io.StringIO()
    print_summary(summary.read_summary(run), Console(file=terminal, width=200))
    for text in (page, terminal.getvalue(), " ".join(summary_markdown(summary.read_summary(run))).replace("\\", "")):
        assert said in " ".join(text.split())


def test_each_fault_has_a_strip_with_its_outage_its_leader_and_its_bound(run):
    strips = [one["aria-label"] for _, one in read(run / "index.html").elements if one.get("class") == "strip"]
    assert len(strips) == 3
    assert [one for one in strips if one.startswith("13.1 s without writes, limit 12 s, new leader ")]


def test_the_details_have_the_stage_of_each_round_and_its_evidence_as_text(run):
    page = read(run / "index.html")
    row = f"round 02 while a candidate was being promoted 1,500 the fault ended (vault-0) 3.10 vault-2 {EVIDENCE}"
    assert row in page.text
    assert "round 01 no stage was reached" in page.text
    assert "chosen stage" in page.text
    assert page.count("script") == 0


def test_a_long_run_shows_the_faults_that_came_closest_and_sums_up_the_rest(run):
    told = summary.read_summary(run)
    kept = replace(told.faults[-1], verdict="pass", broken=[], caveat="", data=replace(told.faults[0].data, figures={}))
    kept = replace(kept, two_leaders="")
    faults = [replace(kept, writes=replace(kept.writes, figures={"judged": ms, "promised": 128})) for ms in range(100)]
    faults[0] = replace(faults[0], data=replace(kept.data, figures={"lost": 1}))
    shown = view.first_page_values(replace(told, faults=faults), None, None, None)
    assert shown["faults"][:3] == [faults[0], faults[99], faults[98]]
    assert len(shown["faults"]) + len(shown["others"]) == 100
    assert shown["about_others"].startswith("None of them broke a promise or lost data. The closest used ")


def test_an_identity_node_that_restarts_is_not_called_a_leader():
    proof = {"victims": [{"instance": "identity-0", "gone_at": T0}]}
    said = [(-1, "active"), (1, ""), (2, "active")]
    roles = [{"component": "identity", "instance": "identity-0", "role": role} for _, role in said]
    events = [Event(T0 + at * SECOND, "role", role) for (at, _), role in zip(said, roles, strict=True)]
    events.insert(1, Event(T0, "fault", {"event": "bitten", "proof": proof}))
    found = round_figures(Round("identity-node-kill", 1, Path("round-01"), {"component": "identity"}, [], events))
    assert (found.only_restarted, found.recovery.stage("new leader").ms) == (False, None)


def test_a_platform_that_others_installed_is_not_said_to_run_our_scripts(tmp_path):
    assert conditions.stand_ins(Run(tmp_path, {"described": True, "stand_ins": {}})) == []


def test_faults_that_were_left_out_are_counted_once_and_are_not_called_unknown():
    left_out = [a_verdict({"experiment": "redis-master-kill", "component": "unknown", "verdict": "not run"})] * 8
    verdicts = [
        *left_out,
        *(a_verdict({"experiment": "kill", "verdict": word}) for word in ("pass", "not run", "not run")),
    ]
    said = count_verdicts(verdicts, left_out=["redis-master-kill"])
    assert said == "1 of 1 promises kept, 1 fault and 2 promises not run"
    assert [fold.name for fold in promise_folds(left_out, {})] == ["Faults that were not run"]


def test_a_summary_of_an_earlier_release_still_opens(run, tmp_path):
    old = json.loads((run / SUMMARY).read_text(encoding="utf-8"))
    del old["stand_ins"]
    for fault in old["faults"]:
        del fault["stages"], fault["caveat"], fault["writes"]["details"]
    (tmp_path / SUMMARY).write_text(json.dumps(old), encoding="utf-8")
    assert [fault.writes.measured for fault in summary.read_summary(tmp_path).faults] == [
        fault.writes.measured for fault in summary.read_summary(run).faults
    ]


def test_a_platform_names_itself_and_its_stand_ins_in_its_own_words(tmp_path):
    facts = {"platform": "shop", "stand_ins": {"Payments": "a mock"}, "words": {"load": "customers ordered"}}
    (tmp_path / "run.json").write_text(json.dumps(facts))
    run = read_run(tmp_path)
    assert conditions.stand_ins(run) == [("Payments", "a mock")]
    assert conditions.platform_phrases(run) == {"platform": "shop", "load": "customers ordered"}


def test_an_earlier_run_with_stand_ins_gets_the_words_that_its_report_had(tmp_path):
    (tmp_path / "run.json").write_text(json.dumps({"platform": "second", "stand_ins": {"KMS": "a key"}}))
    run = read_run(tmp_path)
    assert [real for real, _ in conditions.stand_ins(run)] == ["KMS", "Failover scripts"]
    assert conditions.platform_phrases(run)["platform"] == "BlinkChamber"


@pytest.mark.parametrize(
    ("stand_ins", "version", "named"),
    [
        ({"ZITADEL": "ours"}, "not told", "a stand-in, not ZITADEL"),
        ({}, "ZITADEL stand-in, bcrypt cost 4", "a stand-in, not ZITADEL"),
        ({}, "ZITADEL v4.19.2", "ZITADEL v4.19.2"),
        ({}, "not told", "ZITADEL, version not told"),
    ],
)
def test_a_run_of_blinkchamber_names_its_identity_server(tmp_path, stand_ins, version, named):
    facts = {"stand_ins": {"KMS": "a key", **stand_ins}, "versions": {"identity": version}}
    (tmp_path / "run.json").write_text(json.dumps(facts))
    said = conditions.platform_phrases(read_run(tmp_path))["tested"]
    assert said == f"Identity server: {named}. Helm chart and failover scripts: those of BlinkChaos, not yours."


def test_products_that_were_left_out_are_named(tmp_path):
    facts = {"stand_ins": {"KMS": "a key"}, "products_left_out": "traefik, mailu"}
    (tmp_path / "run.json").write_text(json.dumps(facts))
    assert conditions.platform_phrases(read_run(tmp_path))["tested"].endswith("not yours. Left out: traefik, mailu.")


def test_the_identity_server_is_named_once_among_what_was_tested(run, capsys):
    said = "Identity server: a stand-in, not ZITADEL"
    page = (run / "index.html").read_text().partition("<main>")[0]
    assert said in page.partition("What was tested?")[2].partition("</section>")[0]
    job = (run / "summary.md").read_text().replace("\\", "")
    assert job.partition("What was tested?")[2].lstrip().startswith(f"**{said}")
    assert page.count("ZITADEL") == job.count("ZITADEL") == 1
    print_summary(summary.read_summary(run))
    assert said in "".join(capsys.readouterr().out.splitlines()[:3])


def test_a_round_of_a_store_that_is_not_installed_has_figures_and_a_heading():
    events = [Event(T0, "fault", {"event": "bitten"})]
    assert round_figures(Round("x", 1, Path("round-01"), {"component": "abacus"}, [], events)).kinds_of_writes == {}
    broken = a_verdict({"component": "abacus", "experiment": "x", "verdict": "fail"})
    assert promise_folds([broken], {"x": "It dies"})[0].name == "Abacus"


@pytest.mark.parametrize("word", ["fail", "unknown", "not timed"])
def test_no_cell_is_better_than_a_promise_that_it_rests_on(word):
    rounds = [round_without_writes((0, 0.5))]
    timed = [each for each in PROMISES.values() if each.checker in OUTAGE_CHECKERS]
    for promise in (each for each in timed if covers_a_writer(each.arguments.get("paths", ()))):
        assert writes([judged(promise.id, word, 500)], rounds).verdict == word, promise.id
