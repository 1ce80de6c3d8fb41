"""Sorting finds exactly the histories of a register that no order explains, as trying every order does."""

from __future__ import annotations

import random
from collections.abc import Sequence
from itertools import count
from math import inf

import pytest

from chaosblink.judgement.checkers import register
from chaosblink.judgement.checkers.register import Access, Undecided, find_contradiction


def wrote(value: str, start: float, end: float = inf, key: str = "a") -> Access:
    return Access(key, value, True, start, end)


def found(value: str, start: float, end: float, key: str = "a") -> Access:
    return Access(key, value, False, start, end)


def has_an_order(accesses: Sequence[Access], value: str = "") -> bool:
    """Try every order in which one key's accesses can have happened, the first to end never being overtaken."""
    if all(access.end == inf for access in accesses):
        return True
    first_end = min(access.end for access in accesses)
    return any(
        has_an_order([*accesses[:place], *accesses[place + 1 :]], access.value)
        for place, access in enumerate(accesses)
        if access.start <= first_end and (access.writes or access.value == value)
    )


def without(accesses: Sequence[Access], gone: Access) -> list[Access]:
    """Leave out an access; a write takes the reads of its value with it."""
    return [each for each in accesses if each != gone and not (gone.writes and each.value == gone.value)]


def history(chance: random.Random) -> list[Access]:
    """Up to ten accesses that overlap and happened in this order, except that up to three reads may be wrong."""
    accesses, values, longest = [], [""], chance.choice((5, 15, 40))
    for moment in range(0, 10 * chance.randint(1, 10), 10):
        start, end = moment - chance.randrange(longest), moment + chance.randrange(longest)
        if chance.random() < 0.6:
            accesses.append(found(values[-1], start, end))
        elif chance.random() < 0.8:
            values.append(str(moment))
            accesses.append(wrote(values[-1], start, end))
        else:  # not acknowledged: it happens now, or never
            accesses.append(wrote(str(moment), start))
            values += [str(moment)] * chance.randrange(2)
    for _ in range(chance.randrange(4)):
        place = chance.randrange(len(accesses))
        if not accesses[place].writes:
            accesses[place] = accesses[place]._replace(value=chance.choice(values))
    chance.shuffle(accesses)
    return accesses


def test_it_agrees_with_trying_every_order_and_names_only_what_is_needed() -> None:
    chance, sizes = random.Random(28), set()
    for _ in range(3000):
        accesses = history(chance)
        part = find_contradiction(accesses)
        assert has_an_order(accesses) == (not part)
        assert {*part} <= {*accesses}
        assert not part or not has_an_order(part)
        assert all(has_an_order(without(part, access)) for access in part)
        sizes.add(len(part))
    assert sizes == {0, 2, 3, 4, 5}


@pytest.mark.parametrize(
    "accesses",
    [
        [found("", 0, 1), wrote("x", 2, 3), found("x", 4, 5)],
        [wrote("x", 0, 9), found("x", 1, 2), found("", 1, 2)],
        [wrote("x", 0), found("", 5, 6), found("x", 7, 8)],  # a write without an answer takes effect late,
        [wrote("x", 0), wrote("y", 1, 2), found("y", 9, 10)],  # or never
        [wrote("x", 0, 1), wrote("y", 1, 2), found("x", 2, 3)],  # what touches may have been in either order
        [wrote("x", 0, 1, "a"), found("", 2, 3, "b")],
    ],
)
def test_what_an_order_explains_is_no_contradiction(accesses: list[Access]) -> None:
    assert find_contradiction(accesses) == []


@pytest.mark.parametrize(
    "part",
    [
        [found("no client's", 0, 1)],
        [found("x", 0, 1), wrote("x", 2, 3)],
        [wrote("x", 0, 1), found("", 2, 3)],
        [wrote("x", 0, 1), wrote("y", 2, 3), found("x", 4, 5)],
        [wrote("x", 0), found("x", 1, 2), found("", 3, 4)],  # once seen, it has taken effect
        [wrote("x", 0, 9), wrote("y", 0, 9), found("x", 1, 2), found("y", 3, 4), found("x", 5, 6)],
    ],
)
def test_the_contradiction_is_found_among_much_else(part: list[Access]) -> None:
    later = [wrote(str(at), at, at + 5) for at in range(100, 1000, 10)]
    other = [wrote("x", 0, 1, "b"), found("x", 2, 3, "b")]
    assert sorted(find_contradiction([*other, *later, *part])) == sorted(part)


def test_a_value_that_was_written_twice_is_undecided() -> None:
    with pytest.raises(Undecided, match="a value was written twice"):
        find_contradiction([wrote("x", 0, 1), wrote("x", 2, 3)])


def test_an_undecided_key_does_not_hide_the_contradiction_of_another() -> None:
    stale = [wrote("x", 0, 1, "b"), found("", 2, 3, "b")]
    assert sorted(find_contradiction([wrote("x", 0, 1), wrote("x", 2, 3), *stale])) == sorted(stale)


def test_a_history_that_is_too_long_is_undecided(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(register, "MAX_ACCESSES", 3)
    accesses = [wrote(str(at), at, at + 1) for at in range(4)]
    assert find_contradiction(accesses[:3]) == []
    with pytest.raises(Undecided, match="more than 3 reads and writes"):
        find_contradiction(accesses)
    with pytest.raises(Undecided):  # it stops reading at the limit
        find_contradiction(wrote(str(at), at, at + 1) for at in count())
