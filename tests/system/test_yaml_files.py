"""Every YAML text has limits on its depth and on what its aliases expand to."""

import re
from pathlib import Path

import pytest
import yaml

import chaosblink
from chaosblink.system import yaml_files
from chaosblink.system.text_files import FileError


def nested(levels: int, form: str = "[{}]") -> str:
    """Return a text in which each level has nine aliases of the one before."""
    rows = (f"a{n}: &a{n} " + form.format(", ".join([f"*a{n - 1}"] * 9)) for n in range(1, levels + 1))
    return "a0: &a0 {k: v}\n" + "\n".join(rows) + "\n"


BEYOND = {
    "lists": (nested(10), "aliases repeat more than 100,000 values"),
    "merged mappings": (nested(10, "{{<<: [{}]}}"), "aliases repeat more than 100,000 values"),
    "a long text": (f"a: &a {'x' * 100_000}\nb: [{'*a, ' * 200}]", "aliases repeat more than 100,000 values"),
    "a loop": ("a: &a [*a]", "an alias is inside the value that it stands for"),
    "brackets": ("[" * 101 + "]" * 101, "more than 100 levels deep"),
    "dashes": ("- " * 200_000, "more than 100 levels deep"),
    "a chain": ("a0: &a0 []\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(200)), "100 levels deep"),
}


@pytest.mark.parametrize("case", BEYOND)
def test_a_text_beyond_a_limit_is_refused_by_every_reader(case):
    text, cause = BEYOND[case]
    for written in (False, True):
        with pytest.raises(FileError, match=rf"^mine.yaml, line \d+: .*{cause}"):
            yaml_files.parse_yaml(text, Path("mine.yaml"), written)
    with pytest.raises(yaml.YAMLError, match=cause):
        yaml_files.load(text)
    with pytest.raises(yaml.YAMLError, match=cause):
        list(yaml_files.load_all(f"first: 1\n---\n{text}"))


def test_the_documents_of_a_stream_share_one_allowance():
    assert list(yaml_files.load_all(nested(4))) == [yaml.safe_load(nested(4))]
    with pytest.raises(yaml.YAMLError, match="aliases repeat"):
        list(yaml_files.load_all("---\n".join([nested(4)] * 10)))


def test_a_large_text_without_aliases_and_one_of_100_levels_are_read():
    assert len(yaml_files.load("- x\n" * 110_000)) == 110_000
    assert str(yaml_files.load("[" * 100 + "]" * 100)) == "[" * 100 + "]" * 100


def test_the_engine_reads_yaml_only_through_these_limits():
    direct = re.compile(r"\byaml\.(\w+_)?(load|compose)")
    files = Path(chaosblink.__file__).parent.rglob("*.py")
    assert [file.name for file in files if direct.search(file.read_text(encoding="utf-8"))] == ["yaml_files.py"]
