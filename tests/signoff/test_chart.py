"""A signature names the chart that was tested, and `verify` compares that with the chart at hand."""

import hashlib
import json
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaosblink.cli import main
from chaosblink.conformance.charts import identity, renderer
from chaosblink.conformance.charts.helm_program import find_or_fetch_helm
from chaosblink.publish.outputs import judge_and_report
from tests.support.rendered_page import read
from tests.support.synthetic_run import build

pytestmark = pytest.mark.usefixtures("has_helm")

DIGEST = "sha256:" + "ab" * 32
PODS = """kind: Deployment
apiVersion: apps/v1
metadata: {name: NAME}
spec: {template: {spec: {containers: [{name: main, image: "{{ .Values.image }}"}]}}}
"""
FILES = {
    "shop/Chart.yaml": "apiVersion: v2\nname: shop\nversion: 1.2.0\n",
    "shop/values.yaml": "image: web:1\n",
    "shop/.helmignore": "*.md\n",
    "shop/templates/web.yaml": PODS.replace("NAME", "web"),
    "shop/charts/cache/Chart.yaml": "apiVersion: v2\nname: cache\nversion: 0.1.0\n",
    "shop/charts/cache/values.yaml": "image: cache:1\n",
    "shop/charts/cache/start.sh": "serve\n",
    "shop/charts/cache/templates/cache.yaml": PODS.replace("NAME", "cache") + '# {{ .Files.Get "start.sh" | trim }}\n',
    "values.yaml": "password: s3cret-of-the-shop\nsize: 3\n",
}
DIGESTS_OF_0_7_0 = {
    "files": "sha256:98df127d582f3e4baf752c50c751a0aa9302ea105583369227a5f34cc3571b6a",
    "values": "sha256:51ad2a4a41f69082e3e0462d07096ac321877bbcfbefd2847fe07b9bb6a4281b",
}


def call(code, *arguments):
    done = CliRunner().invoke(main, [*map(str, arguments)])
    assert done.exit_code == code, done.output
    return " ".join(done.output.split())


def write(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)


def pod(image, image_id):
    status = {"containerStatuses": [{"name": "main", "imageID": image_id}]}
    return {"spec": {"containers": [{"name": "main", "image": image}]}, "status": status}


def signed(folder, pods, **digests):
    write(folder, FILES)
    run = build(folder / "run", ["vault-leader-kill"], 1)
    chart = renderer.Chart(str(folder / "shop"), (str(folder / "values.yaml"),), release="shop")
    identity.record(run, replace(identity.identify(chart), **digests), identity.images_of(pods))
    judge_and_report(run)
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "me", "-f", folder / "key"], check=True)
    call(0, "sign", run, "--key", folder / "key")
    return run


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    return signed(tmp_path_factory.mktemp("signed"), [pod("web:1", f"web@{DIGEST}"), pod("cache:1", DIGEST[:-1] + "0")])


@pytest.fixture
def at_hand(tmp_path, monkeypatch):
    write(tmp_path, FILES)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_the_report_and_the_signature_name_the_chart_but_no_value(run):
    page = read(run / "index.html").text
    assert all(each in page for each in ("Chart: shop 1.2.0, with the values scrypt:", "web:1", DIGEST))
    assert f"image: web:1 ({DIGEST})" in call(0, "verify", run, "--any-signer", "--verbose")
    assert not [file for file in run.iterdir() if file.is_file() and b"s3cret" in file.read_bytes()]


def test_only_a_run_with_the_image_of_a_stand_in_says_so(run, tmp_path):
    other = signed(tmp_path, [pod("blinkchamber.test/zitadel-stand-in:local", DIGEST)])
    assert ["identity server is a stand-in" in read(one / "index.html").text for one in (run, other)] == [False, True]


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"shop/README.md": "Our shop.\n", "values.yaml": "# why\nsize: 3\npassword: s3cret-of-the-shop\n"}, ""),
        ({"shop/Chart.yaml": FILES["shop/Chart.yaml"].replace("1.2", "1.3")}, "shop 1.3.0 is required"),
        ({"shop/templates/more.yaml": "# nothing yet\n"}, "OTHER CHART"),
        ({"shop/crds/kind.yaml": "kind: CustomResourceDefinition\n"}, "OTHER CHART"),
        ({"shop/charts/cache/start.sh": "serve --fast\n"}, "OTHER CHART"),
        ({"shop/charts/cache/values.yaml": "image: cache:2\n"}, "cache:2, which did not run"),
        ({"values.yaml": FILES["values.yaml"].replace(": 3", ': "3"')}, "OTHER VALUES"),
        ({"values.yaml": FILES["values.yaml"] + "cache: {extra: null}\n"}, "OTHER VALUES"),
    ],
)
def test_verify_objects_to_any_change_that_can_reach_the_cluster(run, at_hand, change, said):
    write(at_hand, change)
    assert said in call(int(bool(said)), "verify", run, "--any-signer", "--chart", "shop", "-f", "values.yaml")


@pytest.mark.usefixtures("at_hand")
def test_a_packaged_chart_matches_its_folder(run):
    subprocess.run([find_or_fetch_helm(), "package", "shop/charts/cache", "-d", "shop/charts"], check=True)
    shutil.rmtree("shop/charts/cache")
    subprocess.run([find_or_fetch_helm(), "package", "shop"], check=True)
    for chart in ("shop", "shop-1.2.0.tgz"):
        call(0, "verify", run, "--any-signer", "--chart", chart, "-f", "values.yaml")
    assert "OTHER VALUES" in call(1, "verify", run, "--chart", "shop")


@pytest.mark.usefixtures("at_hand")
def test_a_sub_chart_beside_its_own_archive_counts():
    subprocess.run([find_or_fetch_helm(), "package", "shop/charts/cache", "-d", "shop/charts"], check=True)
    before = identity.identify(renderer.Chart("shop"))
    write(Path(), {"shop/charts/cache/start.sh": "serve --fast\n"})
    assert identity.identify(renderer.Chart("shop")).files != before.files


@pytest.mark.parametrize(("one", "other"), [('"089"', "089"), ('"y"', "y"), ("1:30", "90"), ("{}", "[]")])
def test_values_count_as_helm_reads_them(at_hand, one, other):
    write(at_hand, {"one.yaml": f"tag: {one}\n", "other.yaml": f"tag: {other}\n"})
    assert len({identity.identify(renderer.Chart("shop", (file,))).values for file in ("one.yaml", "other.yaml")}) == 2


@pytest.mark.usefixtures("at_hand")
def test_the_digests_are_salted_and_slow_and_the_same_in_every_shard():
    chart = renderer.Chart("shop", ("values.yaml",))
    first = identity.identify(chart)
    values = b'[[["password"], "s3cret-of-the-shop"], [["size"], 3]]'
    slow = hashlib.scrypt(values, salt=first.files.encode(), n=2**17, r=8, p=1, maxmem=2**28, dklen=32)
    assert (first.values, first.files[:7]) == (f"scrypt:{slow.hex()}", "scrypt:")
    assert identity.identify(chart) == first


def test_other_files_do_not_make_the_same_values_differ(run, at_hand):
    write(at_hand, {"shop/templates/more.yaml": "# nothing yet\n"})
    assert "OTHER VALUES" not in call(1, "verify", run, "--chart", "shop", "-f", "values.yaml")


def test_a_signature_of_0_7_0_still_matches_only_its_chart(at_hand):
    run = signed(at_hand, [pod("web:1", DIGEST), pod("cache:1", DIGEST)], **DIGESTS_OF_0_7_0)
    call(0, "verify", run, "--any-signer", "--chart", "shop", "-f", "values.yaml")
    assert "OTHER VALUES" in call(1, "verify", run, "--chart", "shop")


def test_an_image_is_required_by_its_digest(run):
    call(0, "verify", run, "--any-signer", "--image", DIGEST, "--image", f"web@{DIGEST}", "--image", f"web:1@{DIGEST}")
    for other in ("web:2", "cache:1"):
        assert "did not run" in call(1, "verify", run, "--image", f"{other}@{DIGEST}")
    assert "did not run" in call(1, "verify", run, "--image", f"web:1@{DIGEST[:-1]}1")
    assert "has no digest" in call(2, "verify", run, "--image", "web:1")


def test_a_container_that_never_started_has_not_run(at_hand):
    run = signed(at_hand, [pod("web:1", DIGEST), pod("cache:1", "")])
    assert json.loads((run / "run.json").read_text())["images"] == {"web:1": [DIGEST]}
    assert "cache:1, which did not run" in call(1, "verify", run, "--chart", "shop", "-f", "values.yaml")


def test_a_run_without_a_chart_matches_none(run, at_hand):
    plain = build(at_hand / "plain", ["vault-leader-kill"], 1)
    call(0, "sign", plain, "--key", run.parent / "key")
    assert "the signature names none" in call(1, "verify", plain, "--chart", "shop")
    assert "--chart" in call(2, "verify", plain, "-f", "values.yaml")


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--set", "size=3", "--set-string", "password=s3cret-of-the-shop"], "VERIFIED"),
        (["-f", "values.yaml", "--set", "size=4"], "OTHER VALUES: changed: size;"),
        (["-f", "values.yaml", "--set", "cache.size=4"], "OTHER VALUES: not tested: cache.size;"),
        (["--set", "size=3"], "OTHER VALUES: tested, but not given: password;"),
        (["-f", "values.yaml", "--set", "password=0ther-s3cret"], "one of these, which may be secrets: password;"),
    ],
)
@pytest.mark.usefixtures("at_hand")
def test_verify_takes_set_and_names_the_value_that_differs(run, words, said):
    output = call(int(said != "VERIFIED"), "verify", run, "--any-signer", "--chart", "shop", *words)
    assert said in output
    assert "s3cret" not in output


def test_a_value_that_may_be_a_secret_gets_no_mark(at_hand):
    secret = "{kind: Secret, apiVersion: v1, metadata: {name: a}, data: {a: {{ b64enc .Values.plain }} }}"
    values = """
        plain: in-a-secret
        pin: {password: 1234}
        url: postgres://app:word@db/app
        env: [{name: DB_PASSWORD, value: word}]
        hosts: [one, two]
        auth: {usePassword: true}
    """
    write(at_hand, {"shop/templates/secret.yaml": secret, "own.yaml": values})
    marks = identity.identify(renderer.Chart("shop", ("own.yaml",))).value_marks
    assert {key for key, mark in marks.items() if mark} == {"hosts", "auth.usePassword"}
    assert len(marks) == 6


@pytest.mark.parametrize(("files", "said"), [(("values.yaml",), "they differ from those"), ((), "not tested: size")])
@pytest.mark.usefixtures("at_hand")
def test_keys_are_named_only_if_the_signature_knows_them(files, said):
    """A signature without marks is from an earlier release, or from a run without values."""
    tested = identity.identify(renderer.Chart("shop", files))
    other = identity.identify(renderer.Chart("shop", settings=("size=4",)))
    [line] = identity.differences(other, vars(tested), tested.images, {})
    assert said in line
