"""Scores how likely a user wrote one key of a values file when they meant another.

A key is the path of a value, such as `("db", "replicaCount")`. The score only orders the candidates for a suggestion.
`values.py` then renders the chart to prove that the suggested key has an effect.
"""

from __future__ import annotations

from difflib import SequenceMatcher, get_close_matches

from chaosblink.conformance.charts.probing import Key

_ALIKE = 0.8
"""The least ratio of difflib at which one name counts as a misspelling of another."""
_MOST_OTHER_PARENTS = 2
"""A candidate with more parents that the written key lacks belongs to another part of the chart."""


def up_to_mapping(key: Key, mapping: Key) -> Key:
    """Return the beginning of a key that ends in about the name of a mapping, or else the whole key."""
    near = get_close_matches(mapping[-1], key[:-1], n=1, cutoff=0.9)
    return key[: key.index(near[0]) + 1] if near else key


def likeness(written: Key, candidate: Key, is_open: bool) -> float:
    """Return a higher number for a likelier candidate, and 0 for one that is out of the question.

    A candidate `is_open` if it is a mapping without defaults, such as `resources`.
    """
    name = written[-1].lower()
    other_name = candidate[-1].lower()
    is_below = candidate[: len(written) - 1] == written[:-1]  # it lies below the written key's parent
    are_long = min(len(name), len(other_name)) > 5
    # One name contains the other, as with `replicas` and `replicaCount`.
    overlaps = is_below and are_long and (name.endswith(other_name) or name[:-1] in other_name)
    spelling = SequenceMatcher(None, name, other_name)
    if not overlaps and (spelling.real_quick_ratio() < _ALIKE or spelling.ratio() < _ALIKE):
        return 0

    # A short name such as `enabled` or `size` occurs everywhere, so it must also be in about the same place.
    is_common = len(name) < 8 and not is_open and name != "env"
    has_same_parent = SequenceMatcher(None, "".join(written[-2:-1]), "".join(candidate[-2:-1])).ratio() >= _ALIKE
    if is_common and not has_same_parent and not is_below:
        return 0

    shared_parents = set(written[:-1]) & set(candidate[:-1])
    other_parents = set(candidate[:-1]) - set(written[:-1])
    if len(other_parents) > _MOST_OTHER_PARENTS:
        return 0
    # The 3 keeps the score above 0. A wrong parent weighs slightly more than a right one.
    return 3 + 2 * spelling.ratio() + len(shared_parents) - 1.1 * len(other_parents)
