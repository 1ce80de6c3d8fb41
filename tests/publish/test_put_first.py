"""An upgrade's run joins that of the faults after it, and each keeps its own promises."""

from dataclasses import replace

from chaosblink.judgement import run_promises
from chaosblink.publish.joining import put_first
from chaosblink.recording import run_facts
from tests.support.synthetic_run import build


def test_the_joined_run_has_the_later_versions_and_both_bounds(tmp_path):
    first = build(tmp_path / "first", ["vault-leader-kill"], 1)
    run = build(tmp_path / "run", ["redis-master-kill"], 1)
    run_facts.update(first, {"versions": {"redis": "6"}})
    run_facts.update(run, {"versions": {"redis": "7"}})
    one, other = (replace(each, experiments=["redis-master-kill"]) for each in run_promises.promises_in_force(run)[:2])
    run_promises.store_promises(run, [one, other])
    changed = [replace(one, sentence="In other words"), replace(other, bound=7)]
    run_promises.store_promises(first, [replace(each, experiments=["vault-leader-kill"]) for each in changed])

    put_first(first, run)

    assert list(tmp_path.iterdir()) == [run]
    assert run_facts.read(run)["versions"] == {"redis": "7"}
    assert [
        (each.id, each.sentence, each.bound, len(each.experiments)) for each in run_promises.promises_in_force(run)
    ] == [
        (one.id, one.sentence, one.bound, 2),
        (f"{other.id}-in-vault-leader-kill", other.sentence, 7, 1),
        (other.id, other.sentence, other.bound, 1),
    ]
