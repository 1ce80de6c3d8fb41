"""Tables for the terminal line up, and keep their cells as they are."""

import click

from chaosblink.system.terminal import align_columns


def test_colours_and_wide_characters_do_not_shift_a_column():
    lines = align_columns([("name", "state", "s"), ("東京", click.style("ok", fg="green"), "10.5")], right=[2])
    assert [click.unstyle(line) for line in lines] == ["name  state     s", "東京  ok     10.5"]
    assert click.style("ok", fg="green") in lines[1]


def test_a_cell_is_neither_wrapped_nor_read_as_markup():
    text = "[bold]:smile: " * 200 + "end"
    assert align_columns([("a", text), ("bb", "c")]) == [f"a   {text}", "bb  c"]


def test_no_rows_give_no_lines():
    assert align_columns([]) == []
