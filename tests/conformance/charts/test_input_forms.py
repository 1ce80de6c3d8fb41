"""Manifests as people and tools write them: each object is read, refused with its line, or named as not read."""

import json
import shutil
from pathlib import Path

import pytest
import yaml

from chaosblink.conformance.charts import documents
from chaosblink.conformance.charts.input_limits import MOST_OBJECTS
from chaosblink.instances import PlatformError

SOUND = Path(__file__).with_name("sound.yaml").read_text()
TWO_VOTERS = SOUND.replace("3 # Vault", "2")
POD = "apiVersion: v1\nkind: Pod\nmetadata: {name: a}\n"
NOTE = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}, "data": {"a": "\U0001f680 \\ud83d"}}


def objects_of(text: str) -> list[dict]:
    return [one.data for one in documents.parse(text, "given").objects]


def write(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def unread(answer) -> str:
    assert (answer.code, answer.stored["verdict"]) == (2, "INCONCLUSIVE")
    return next(rule["why"] for rule in answer.stored["rules"] if rule["rule"] == "chart-input")


@pytest.mark.parametrize(
    ("indent", "between", "lines"), [(2, "\n", [1, 11]), (None, "\n\n", [1, 3]), (None, "", [1, 2])]
)
def test_a_stream_of_json_keeps_its_lines_and_its_emoji(indent: int | None, between: str, lines: list[int]) -> None:
    read = documents.parse(between.join([json.dumps(NOTE, indent=indent)] * 2), "given").objects
    assert [(one.data, one.line) for one in read] == [(NOTE, line) for line in lines]


def test_an_alias_means_the_latest_anchor_of_its_name() -> None:
    assert objects_of(POD + "spec: [&x one, *x, &x two, *x]")[0]["spec"] == ["one", "one", "two", "two"]


def test_the_items_of_a_typed_list_get_its_kind() -> None:
    typed = {"apiVersion": "apps/v1", "kind": "StatefulSetList", "items": [{"metadata": {"name": "a"}}]}
    read = objects_of(yaml.dump({"apiVersion": "v1", "kind": "List", "items": [typed]}))
    assert read == [{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "a"}}]


def test_a_kind_that_only_ends_in_list_is_an_object() -> None:
    assert [one["kind"] for one in objects_of("{apiVersion: example.com/v1, kind: AllowList}")] == ["AllowList"]


def test_utf_16_may_be_piped(ask) -> None:
    assert list(ask("--manifests", "-", given=TWO_VOTERS.encode("utf-16")).broken) == ["vault-quorum"]


@pytest.mark.parametrize(
    ("second", "error"),
    [
        ("---\nkind: Pod", "line 5: an object has no `apiVersion`; add that"),
        ("---\napiVersion: v1\nmetadata: {}", "line 5: an object has no `kind`; add that"),
        ("---\n{apiVersion: v1, kind: List, items: [text]}", "line 5: an object has no `kind`; add that"),
        (
            "---\n{apiVersion: apps/v1, kind: Statefulset}",
            "line 5: Kubernetes has no such kind, did you mean StatefulSet?",
        ),
        (
            "---\n# Source: a/templates/b.yaml\nkind: Pod",
            "line 6 (from a/templates/b.yaml): an object has no `apiVersion`",
        ),
        (POD, "line 5: a second object begins in the same document; put `---` before it"),
    ],
)
def test_a_malformed_object_is_refused_with_its_line(second: str, error: str) -> None:
    with pytest.raises(PlatformError) as raised:
        objects_of(POD + second)
    assert str(raised.value).startswith(f"given, {error}")


def test_a_document_that_is_no_object_is_named(ask) -> None:
    answer = ask("--manifests", "-", given=f"Pulled: example.test/shop\n---\n{SOUND}")
    assert (answer.code, answer.stored["not_examined"]) == (
        0,
        ["standard input, line 1, which is no Kubernetes object"],
    )


@pytest.mark.parametrize(
    "text",
    [
        f"{POD}---\n" * (MOST_OBJECTS + 1),
        "kind: List\nitems:\n" + "  - kind: Pod\n" * (MOST_OBJECTS + 1),
        json.dumps({"kind": "List", "items": [NOTE] * (MOST_OBJECTS + 1)}),
        json.dumps(NOTE) * (MOST_OBJECTS + 1),
    ],
    ids=["documents", "a list", "a list in JSON", "a stream of JSON"],
)
def test_too_many_objects_are_refused_before_yaml_is_parsed(text: str, monkeypatch) -> None:
    monkeypatch.delattr(documents, "kubernetes_documents")
    with pytest.raises(PlatformError, match="more than 5,000 objects"):
        objects_of(text)


def test_a_folders_links_and_capital_suffixes_are_read_once(ask, tmp_path: Path) -> None:
    write(tmp_path, {"elsewhere/ALL.YAML": TWO_VOTERS, "all/pod.yaml": POD})
    (tmp_path / "all/first").symlink_to(tmp_path / "elsewhere")
    (tmp_path / "all/second").symlink_to(tmp_path / "elsewhere")
    (tmp_path / "all/loop").symlink_to(tmp_path / "all")
    answer = ask("--manifests", tmp_path / "all")
    assert list(answer.broken) == ["vault-quorum"]
    assert answer.stored["servers"].count("StatefulSet vault") == 1


@pytest.mark.parametrize(
    ("file", "why"),
    [
        ("db/Chart.yaml", "db was not read, because it is a chart: name it with --chart"),
        ("prod/kustomization.yaml", "prod was not read, because it is a kustomization: name it with --manifests"),
        ("db.yaml.j2", "db.yaml.j2 was not read, because another tool must render it first"),
    ],
)
def test_what_a_folder_holds_besides_plain_manifests_is_no_pass(ask, tmp_path: Path, file: str, why: str) -> None:
    folder = write(tmp_path / "all", {"sound.yaml": SOUND, file: ""})
    assert unread(ask("--manifests", folder)) == f"{folder}/{why}"


def test_a_link_that_leads_nowhere_is_no_pass(ask, tmp_path: Path) -> None:
    folder = write(tmp_path / "all", {"sound.yaml": SOUND})
    (folder / "db").symlink_to("gone")
    assert unread(ask("--manifests", folder)).endswith("db was not read, because it is a link that leads nowhere")


@pytest.mark.skipif(not shutil.which("kubectl"), reason="kubectl is not installed")
def test_kubectl_renders_a_kustomization(ask, tmp_path: Path) -> None:
    kustomization = "resources: [sound.yaml]\nreplicas: [{name: vault, count: 2}]"
    folder = write(tmp_path / "prod", {"sound.yaml": SOUND, "kustomization.yaml": kustomization})
    for source in (folder, folder / "kustomization.yaml"):
        answer = ask("--manifests", source)
        assert answer.broken["vault-quorum"]["why"] == "StatefulSet vault has two voters, and one is no majority"
    (folder / "kustomization.yaml").write_text("resources: [sound.yaml, gone.yaml]")
    answer = ask("--manifests", folder)
    assert (answer.code, f"was not read, because `kubectl kustomize {folder}` fails" in answer.text) == (2, True)


def test_a_kustomization_is_no_pass_without_kubectl(ask, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("CHAOSBLINK_CACHE", str(tmp_path))
    answer = ask("--manifests", write(tmp_path / "prod", {"sound.yaml": SOUND, "kustomization.yaml": ""}))
    assert (answer.code, "was not read, because kubectl is not installed" in answer.text) == (2, True)


def test_a_piped_kustomization_is_no_pass(ask) -> None:
    given = f"{SOUND}---\n{{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}}"
    why = "the Kustomization in standard input was not read: name its folder instead"
    assert unread(ask("--manifests", "-", given=given)) == why
