"""Switches, numbers and durations mean what was typed, in options and in files."""

import pytest
from click.testing import CliRunner

from blinkchamber.cli import deploy
from chaosblink.cli import main
from chaosblink.platforms.file import platform_file
from chaosblink.system import scalars, yaml_files


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        *[(text, 90) for text in (90, "90", " 90 ", "090", "90s", "1m30s", "1m 30s", "1.5m", "1 min 30 sec", "90S")],
        *[("2m", 120), ("2 minutes", 120), ("250ms", 0.25), (".5s", 0.5), ("1h", 3600), ("1d", 86400), ("-5m", -300)],
        ("1e3", 1000),
    ],
)
def test_a_duration_is_read_as_people_write_it(text, seconds):
    assert scalars.parse_duration(text) == seconds


@pytest.mark.parametrize(
    "text", ["", "s", "1m30", "1:30", "1,5s", "2 months", "nan", "inf", "1e999", True, None, "--5s"]
)
def test_a_doubtful_duration_is_refused(text):
    with pytest.raises(ValueError, match="a duration, as in 30, 90s"):
        scalars.parse_duration(text)


def test_a_bare_number_has_the_unit_that_is_asked_for():
    assert [scalars.parse_whole_duration(text, "ms") for text in ("100", "100ms", "0.1s", "1.250s")] == [
        100,
        100,
        100,
        1250,
    ]
    with pytest.raises(ValueError, match="whole seconds"):
        scalars.parse_whole_duration("1500ms")


@pytest.mark.parametrize("text", ["8.000", "8,000", "2.5", "0x10", "ten", True, "\N{ARABIC-INDIC DIGIT THREE}"])
def test_a_doubtful_whole_number_is_refused(text):
    with pytest.raises(ValueError, match="a whole number"):
        scalars.parse_whole_number(text)


def test_yaml_has_no_octal_and_no_base_60(tmp_path):
    assert yaml_files.parse_yaml("[010, 12:30, '010', 8_000, no]", tmp_path) == [10, "12:30", "010", 8000, False]


def test_yaml_can_keep_what_was_written(tmp_path):
    found = yaml_files.parse_yaml("base: &base {on: [no, 1.10, 010, ~]}\nmine: {<<: *base}", tmp_path, written=True)
    assert scalars.with_written_text(found["mine"]) == {"on": ["no", "1.10", "010", None]}
    assert scalars.with_yaml_meanings(found["mine"]) == {"on": [False, 1.1, 8, None]}


@pytest.mark.parametrize("port", ["5432", "'5432'", "05432"])
def test_a_platform_file_gives_each_key_its_type(tmp_path, port):
    file = tmp_path / "shop.yaml"
    keys = f"namespace: no, secret: 010, port: {port}, back_within: 30, redundant_within: 1m30s"
    file.write_text(f"redis: {{selector: a=b, {keys}}}")
    part = platform_file.read(file)["redis"]
    assert (part.namespace, part.secret, part.port) == ("no", "010", 5432)
    assert (part.back_within, part.redundant_within) == ("30s", "90s")


@pytest.mark.parametrize(
    ("group", "command", "flag"),
    [
        (main, "status", "--within"),
        (main, "watch", "--seconds"),
        (main, "load", "--step-s"),
        (main, "run", "--storm"),
        (deploy.main, "install", "--within"),
    ],
)
def test_an_option_takes_a_duration(group, command, flag, monkeypatch):
    monkeypatch.setattr("blinkchamber.lifecycle.cluster_life.kind_cluster_owner", lambda _: "none")
    with group.commands[command].make_context(command, [flag, "1m30s"]) as context:
        assert context.params[flag.strip("-").replace("-", "_")] == 90
    for wrong in ("soon", "nan", "-1"):
        result = CliRunner().invoke(group.commands[command], [flag, wrong])
        assert result.exit_code == 2
        assert f"'{flag}': it takes" in result.output
