"""Experiments as people write and name them: by name, by file, in three formats; a broken one is named."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import pytest

from chaosblink.experiments import experiment, experiment_file, selection
from chaosblink.experiments.options import Options
from chaosblink.platforms import PlatformError

VAULT = experiment_file.find("vault-leader-kill")
OWN = {  # as `chaos init` writes it: no tags, no controls, no runtime
    "title": "Redis without a master",
    "description": "N/A",
    "tags": [],
    "method": [
        {
            "type": "action",
            "name": "kill",
            "provider": {
                "type": "python",
                "module": "chaosblink.actions",
                "func": "kill",
                "arguments": {"victim": "redis/master@1"},
            },
        }
    ],
}


@pytest.mark.parametrize(
    "said",
    ["vault-leader-kill", "vault-leader-kill.yaml", "experiments/vault-leader-kill.yaml", str(VAULT.file)],
)
def test_an_experiment_is_named_in_any_way_from_any_folder(
    said: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert experiment_file.find(said) == VAULT


@pytest.mark.parametrize(("said", "hint"), [("vault-leader-kil", "vault-leader-kill"), ("x", "--list")])
def test_an_unknown_name_suggests_the_nearest(said: str, hint: str) -> None:
    with pytest.raises(PlatformError, match=hint):
        experiment_file.find(said)


@pytest.mark.parametrize("name", ["mine.json", "mine.yaml", "mine.yml"])
def test_a_custom_file_is_run_as_the_toolkit_expects(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / name).write_text(json.dumps(OWN, indent=4), encoding="utf-8-sig")
    monkeypatch.chdir(tmp_path)
    mine = experiment_file.find(name)
    assert (mine.name, mine.component, mine.faults) == ("mine", "redis", {"kill"})
    assert mine.command_line_name == str(tmp_path / name)
    told = json.loads(mine.write(tmp_path / "told.json").read_text())
    assert told["controls"][0]["provider"]["module"] == "chaosblink.controls"
    assert told["steady-state-hypothesis"]["probes"] == []  # none was written, so the control must add none


def test_a_shipped_experiment_is_run_as_it_is_written(tmp_path: Path) -> None:
    assert json.loads(VAULT.write(tmp_path / "told.json").read_text()) == VAULT.content


def test_custom_rollbacks_always_run(tmp_path: Path) -> None:
    (tmp_path / "mine.json").write_text(json.dumps(OWN | {"rollbacks": OWN["method"]}))
    told = json.loads(experiment_file.find(str(tmp_path / "mine.json")).write(tmp_path / "told.json").read_text())
    assert told["runtime"]["rollbacks"]["strategy"] == "always"


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"title: x\nmethod: []\n",
        b"title: x\n\tmethod: []\n",
        "title: Störung\nmethod: []\n".encode("cp1252"),
        b"- a\n",
        b"title: x\nmethod: [a]\n",
    ],
    ids=["empty", "no tags", "a tab", "cp1252", "a list", "a step that is a word"],
)
def test_a_broken_file_is_named_and_the_others_still_run(
    content: bytes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """If promises refer to it, it is run and judged unknown: a gate must not vanish with its file."""
    monkeypatch.setattr(experiment, "EXPERIMENTS_FOLDER", tmp_path)
    (tmp_path / "broken.yaml").write_bytes(content)
    (tmp_path / "good.yaml").write_bytes(VAULT.file.read_bytes())
    (tmp_path / ".#good.yaml").symlink_to("somebody@somewhere.1234")  # Emacs, while the file is open
    said: list[str] = []
    assert [one.name for one in selection.choose_installed(Options(), said.append)] == ["good"]
    assert "good" in selection.table(print)
    [line] = said
    assert "broken.yaml" in line
    assert "\n" not in line
    (tmp_path / "broken.yaml").rename(tmp_path / "edge-kill.yaml")
    assert [one.name for one in selection.choose_installed(Options(), said.append)] == ["edge-kill", "good"]


def test_a_misspelt_function_is_found_before_anything_starts(tmp_path: Path) -> None:
    (tmp_path / "mine.json").write_text(json.dumps(OWN).replace('"func": "kill"', '"func": "kil"'))
    with pytest.raises(PlatformError, match=r"mine\.json cannot be run: .*kil"):
        experiment_file.find(str(tmp_path / "mine.json"))


def test_two_files_of_one_name_are_refused(tmp_path: Path) -> None:
    for folder in ("a", "b"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "mine.json").write_text(json.dumps(OWN))
    with pytest.raises(PlatformError, match="called mine"):
        selection.choose_installed(Options((f"{tmp_path}/a/mine.json", f"{tmp_path}/b/mine.json")), pytest.fail)


@pytest.mark.long
def test_the_command_line_takes_names_without_an_option() -> None:
    chaosblink = Path(sys.executable).parent / "chaosblink"
    done = subprocess.run([chaosblink, "run", "--all", "edge-kill"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr.count("\n")) == (2, 1)
    assert "--all" in done.stderr
