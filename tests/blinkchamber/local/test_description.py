"""`chaosblink describe` prints a local platform in the format that users write."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from blinkchamber.chart.as_platform_file import platform_file_of
from blinkchamber.components import COMPONENT_CLASSES
from blinkchamber.local.layout import Layout, load_values
from blinkchamber.local.state_folder import write_platform_record
from blinkchamber.local.target import LocalTarget
from chaosblink.components.tls import TRUSTED_CA_VARIABLE
from chaosblink.platforms.file import platform_file

SECRET = "never-printed"


def test_the_description_is_a_valid_platform_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBLINK_STATE", str(tmp_path))
    monkeypatch.setenv(TRUSTED_CA_VARIABLE, "")
    (tmp_path / "own").mkdir()
    write_platform_record(tmp_path / "own", Layout("own", load_values(), "127.18.9", False), "up")

    def secret_file(_target: LocalTarget, name: str) -> Path:
        (tmp_path / name).write_text(SECRET)
        return tmp_path / name

    monkeypatch.setattr(LocalTarget, "secret_file", secret_file)
    text = platform_file_of(LocalTarget("own"))
    (tmp_path / "own.yaml").write_text(text)
    parts = platform_file.read(tmp_path / "own.yaml")
    assert set(parts) >= {"postgresql", "redis", "sentinel", "vault", "identity"}
    assert list(parts["postgresql"].servers) == ["postgresql-0", "postgresql-1", "postgresql-2"]
    assert f"password: file:{tmp_path}/chaos-password" in text
    assert "# edge: edge-0 at 127.18.9." in text
    assert SECRET not in text


def test_a_run_records_the_version_of_every_component_and_the_stand_ins(monkeypatch: pytest.MonkeyPatch) -> None:
    def server_class(name: str, _replacements: object) -> object:
        return lambda _target: SimpleNamespace(version=lambda: f"{name} 1")

    monkeypatch.setattr("chaosblink.components.target.registry", SimpleNamespace(server_class=server_class))
    target = LocalTarget.__new__(LocalTarget)
    target.layout = Layout("own", load_values(), "127.18.9", False)
    target.settings = target.layout.values
    facts = target.facts()
    assert facts["versions"] == {name: f"{name} 1" for name in COMPONENT_CLASSES}
    assert "Kubernetes" in facts["stand_ins"]
