"""What holds for any product: Helm's errors, labels, workloads, what was not read, and values that work together."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from chaosblink.cli import conformance_command
from chaosblink.cli.conformance_command import conformance
from chaosblink.conformance.charts.helm_program import find_or_fetch_helm

SOUND = Path(__file__).with_name("sound.yaml").read_text()
SHOP = Path(__file__).with_name("shop")
SPREAD = "topologySpreadConstraints: [{labelSelector: {}, topologyKey: db}]"
OBJECT = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\n"
CLUSTER = """
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata: {name: pg}
spec: {instances: 3, managed: {services: {additional: [{serviceTemplate: {metadata: {name: pg-extra}}}]}}}
---
apiVersion: v1
kind: Pod
metadata: {name: app}
spec: {containers: [{name: app, image: app, env: [{name: DB, value: "%s"}]}]}
"""
needs_helm = pytest.mark.usefixtures("has_helm")


def chart(folder: Path, template: str, values: str = "") -> Path:
    (folder / "app/templates").mkdir(parents=True)
    (folder / "app/Chart.yaml").write_text("apiVersion: v2\nname: app\nversion: 1.0.0\n")
    (folder / "app/templates/a.yaml").write_text(template)
    (folder / "app/values.yaml").write_text(values)
    return folder / "app"


def changed(old: str, new: str) -> str:
    assert old in SOUND
    return SOUND.replace(old, new)


@needs_helm
@pytest.mark.parametrize(
    ("template", "value", "cause"),
    [
        ("a: {{ .Values.x }}", "*canary", "yaml: unknown anchor [left out] referenced"),
        ("a: {{ .Values.x }}", "{{canary}}", "invalid map key: "),
        ("{{ range .Values.x }}{{ end }}", "admin:canary", "range can't iterate over [left out]"),
        ('{{ fail (print "too weak: " (trunc 5 .Values.x)) }}', "canary", "too weak: [left out]"),
        ("{{ fail (b64enc .Values.x) }}", "canary", "a.yaml:1: [left out]"),
        ("{{ fail .Values.x }} # canary", "canary", "a.yaml:1: [left out]"),
        ("{{ fail .Values.x }}", "!#% 4711 canary\ncanary", "a.yaml:1: [left out]"),
        ("a: {{ .Values.my-key }}", "canary", "a key with a dash cannot follow a dot"),
        ("a: {{ tpl .Values.x . }}", "{{canary}}", "x goes through `tpl`"),
    ],
)
def test_a_render_error_repeats_no_part_of_a_value(ask, tmp_path: Path, template: str, value: str, cause: str) -> None:
    (file := tmp_path / "mine.yaml").write_text(f'x: "{value}"'.replace("\n", r"\n"))
    answer = ask("--chart", chart(tmp_path, template), "-f", file)
    assert cause in answer.broken["chart-render"]["why"]
    for text in (answer.text, *(file.read_text() for file in answer.folder.iterdir())):
        assert [part for part in ("canar", "Y2FuYXJ5", "!#%", " 4711 ") if part in text] == []


@needs_helm
def test_values_that_helm_cannot_read_are_named_but_not_quoted(ask, tmp_path: Path) -> None:
    (file := tmp_path / "mine.yaml").write_text("null: canary")
    for answer, name in (
        (ask("--chart", SHOP, "-f", file), file),
        (ask("--chart", chart(tmp_path, "", "password: *canary")), tmp_path / "app"),
    ):
        assert (answer.code, answer.text.partition(": ")[0]) == (2, f"Helm cannot read {name}")
        assert "canary" not in answer.text


@needs_helm
def test_values_that_back_each_other_up_are_not_dead(ask, tmp_path: Path) -> None:
    template = OBJECT % "a" + "{{ if or .Values.a .Values.b .Values.c }}data: {}{{ end }}{{ if .Values.d }} {{ end }}"
    answer = ask("--chart", chart(tmp_path, template + "#", "a: false"), "--set", "a=true,b=true,c=on,d=set,e=1")
    assert answer.broken["values-unread"]["findings"] == ["--set: e has no effect"]


@needs_helm
def test_no_nearest_key_is_a_choice_between_equals_or_another_parts_switch(ask, tmp_path: Path) -> None:
    values = "{pool: {replicaCount: 1}, db: {replicaCount: 3}, disk: {enabled: false}, auth: {pin: 1111}}"
    template = OBJECT % "a" + "# {{ .Values.pool.replicaCount }} {{ .Values.db.replicaCount }}"
    template += " {{ .Values.disk.enabled }} {{ .Values.auth.pin }}"
    settings = "readers.replicaCount=2,sync.enabled=true,disks.enabled=true,auth.pinn=4711"
    assert sorted(
        ask("--chart", chart(tmp_path, template, values), "--set", settings).broken["values-unread"]["findings"]
    ) == [
        "--set: auth.pinn has no effect; the nearest key that is read is auth.pin",
        "--set: disks.enabled has no effect; the nearest key that is read is disk.enabled, which is false and not true",
        "--set: readers.replicaCount has no effect",
        "--set: sync.enabled has no effect",
    ]


@needs_helm
def test_the_report_stays_out_of_a_chart_that_is_the_current_folder(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(folder := chart(tmp_path, OBJECT % "a"))
    monkeypatch.setattr(conformance_command, "RUNS_FOLDER", Path("reports/runs"))  # as in an installed package
    monkeypatch.setenv("PATH", str(Path(find_or_fetch_helm()).parent), prepend=":")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    before = set(folder.rglob("*"))
    result = CliRunner().invoke(conformance_command.conformance, ["--chart", "."])
    assert (result.exit_code, set(folder.rglob("*"))) == (2, before)  # it has no server
    assert Path(result.output.rpartition("report: ")[2].strip()).is_file()


@needs_helm
def test_a_snippet_says_which_text_it_replaces(ask) -> None:
    snippet = ask("--chart", SHOP, "--set", "sessions.enabled=true").broken["redis-lone-master"]["snippet"]
    assert snippet.startswith("# If you already set sessions.replica.configuration, merge the two")


@pytest.mark.parametrize(
    ("selector", "selects"),
    [
        ("statefulset.kubernetes.io/pod-name: watchers-1", True),
        ("app: watchers, apps.kubernetes.io/pod-index: '1'", True),
        ("app: watchers, controller-revision-hash: watchers-5d4f", True),
        ("statefulset.kubernetes.io/pod-name: watcher-1", False),
        ("app: watchers, pod-template-hash: 5d4f", False),
    ],
)
def test_a_service_may_select_the_labels_that_kubernetes_adds(ask, selector: str, selects: bool) -> None:
    answer = ask("--manifests", "-", given=changed("selector: {app: watchers}", f"selector: {{{selector}}}"))
    assert list(answer.broken) == ([] if selects else ["chart-services"])


@pytest.mark.parametrize(
    ("old", "new", "rule", "words"),
    [
        ("3 # Vault", "3\n  selector: {matchLabels: {app: x}}", "chart-workloads", "does not match its own pods"),
        ("3 # Vault", "0", "chart-workloads", "StatefulSet vault has zero replicas"),
        ("2 # ZITADEL", "0", "chart-workloads", "Deployment login has zero replicas"),
        ("{}, topologyKey: db", "{matchLabels: {app: x}}, topologyKey: db", "chart-placement", "StatefulSet db"),
        ("labelSelector: {}, topologyKey: login", "topologyKey: login", "identity-replicas", "apart"),
        ("labelSelector: {}, topologyKey: db", "topologyKey: db", "chart-placement", "StatefulSet db"),
        (
            SPREAD,
            "affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: "
            "[{podAffinityTerm: {labelSelector: {matchLabels: {app: vault}}}}]}}",
            "chart-placement",
            "StatefulSet db",
        ),
    ],
)
def test_a_workload_that_cannot_work_is_named(ask, old: str, new: str, rule: str, words: str) -> None:
    assert words in ask("--manifests", "-", given=changed(old, new)).broken[rule]["why"]


def test_servers_must_not_share_a_claim(ask) -> None:
    shared = changed("  volumeClaimTemplates: [{metadata: {name: pgdata}}]\n", "")
    shared = shared.replace(
        "{name: patroni}}]", "{name: patroni}}, {name: pgdata, persistentVolumeClaim: {claimName: one}}]"
    )
    assert "on the one claim one" in ask("--manifests", "-", given=shared).broken["chart-workloads"]["why"]
    apart = shared.replace("{name: pgdata, mountPath", "{name: pgdata, subPathExpr: $(POD), mountPath")
    assert ask("--manifests", "-", given=apart).broken == {}


@pytest.mark.parametrize(
    ("address", "works"),
    [
        ("host=pg-primary.default.svc password=x port=5432", False),
        ("dbname=app host='pg-primary'", False),
        ("Host=pg-primary;Port=5432", False),
        ("host=pg-rw port=5433 dbname=app", False),
        ("host=pg-rw port=5432", True),
        ("host=pg-extra port=5432", True),
    ],
)
def test_a_connection_string_must_name_one_of_the_operators_services(ask, address: str, works: bool) -> None:
    assert ("chart-services" not in ask("--manifests", "-", given=CLUSTER % address).broken) == works


def test_a_missing_service_is_not_also_expected(ask) -> None:
    given = CLUSTER % "postgres://gone:5432/a redis://gone.default.svc"
    assert ask("--manifests", "-", given=given).stored["expected"] == []


@pytest.mark.parametrize(
    ("group", "kind", "code"),
    [
        ("acid.zalan.do", "postgresql", 2),
        ("postgres-operator.crunchydata.com", "PostgresCluster", 2),
        ("stackgres.io", "SGCluster", 2),
        ("databases.spotahome.com", "RedisFailover", 2),
        ("argoproj.io", "Application", 2),
        ("example.com", "Ledger", 2),
        ("secrets.hashicorp.com", "VaultStaticSecret", 0),
        ("cert-manager.io", "Certificate", 0),
    ],
)
def test_an_unknown_operators_database_is_named_as_not_read(ask, group: str, kind: str, code: int) -> None:
    answer = ask(
        "--manifests",
        "-",
        given=f"{SOUND}---\n{{apiVersion: {group}/v1, kind: {kind}, metadata: {{name: x}}}}",
    )
    assert answer.code == code
    assert (f"the {kind} x was not read" in answer.text) == ("no obstacle" not in answer.text) == bool(code)


@pytest.mark.parametrize(("options", "code"), [((), 2), (("--strict",), 2)])
def test_settings_from_outside_are_named_and_are_no_pass(ask, options: tuple[str], code: int) -> None:
    given = changed("metadata: {name: settings}", "metadata: {name: unrelated}")
    answer = ask(*options, "--manifests", "-", given=given)
    assert (answer.code, answer.stored["verdict"], answer.broken) == (code, "INCONCLUSIVE", {})
    assert "no obstacle" not in answer.text
    assert ("<failure" in (answer.folder / "junit.xml").read_text()) == bool(code)


@pytest.mark.parametrize(
    ("given", "why"),
    [
        ("{apiVersion: v1, kind: ConfigMap, metadata: {name: hello}}", "no server that BlinkChaos knows"),
        ("{apiVersion: acid.zalan.do/v1, kind: postgresql, metadata: {name: db}}", "does not know the operator"),
        (
            f"{SOUND}---\n{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: db}}, "
            "spec: {template: {spec: {containers: [{name: db, image: mariadb}]}}}}",
            "runs a database that BlinkChaos does not know",
        ),
    ],
    ids=["no server", "an operator", "another database"],
)
def test_unknown_servers_are_no_pass_and_the_answer_names_the_run(ask, given: str, why: str) -> None:
    answer = ask("--manifests", "-", given=given)
    assert (answer.code, answer.stored["verdict"]) == (2, "INCONCLUSIVE")
    assert why in " ".join(answer.text.split())
    assert "`chaosblink run " in answer.stored["answer"]
    assert "<failure" in (answer.folder / "junit.xml").read_text()


@pytest.mark.parametrize(
    ("kind", "container", "code"),
    [
        ("StatefulSet", "image: 'pgvector/pgvector:pg16'", 2),
        ("StatefulSet", "image: 'registry.test:5000/mssql/server@sha256:0a'", 2),
        ("Deployment", "image: 'mysql:8'", 2),
        ("Deployment", "image: 'mysql:8', command: [sleep, infinity]", 0),
        ("Deployment", "image: prom/mysqld-exporter", 0),
    ],
)
def test_a_database_that_no_rule_judges_is_no_pass(ask, kind, container, code):
    pods = f"{{replicas: 1, template: {{spec: {{containers: [{{name: db, {container}}}]}}}}}}"
    given = f"{SOUND}---\n{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: db}}, spec: {pods}}}"
    assert ask("--manifests", "-", given=given).code == code


@pytest.mark.parametrize("option", ["--chart", "--manifests"])
def test_a_second_source_is_refused_and_not_dropped(option):
    answer = CliRunner().invoke(conformance, [option, "broken.yaml", option, "-"], input=SOUND)
    assert (answer.exit_code, "is given 2 times" in answer.output) == (2, True)


def test_sound_manifests_are_clean_in_every_output(ask) -> None:
    answer = ask("--manifests", "-", given=SOUND)
    assert (answer.code, answer.stored["verdict"], answer.stored["exit_code"]) == (0, "CLEAN", 0)
    assert "\nCLEAN " in answer.text
    assert '<p class="word">CLEAN</p>' in (answer.folder / "index.html").read_text()
    assert "<failure" not in (answer.folder / "junit.xml").read_text()


def test_a_rule_that_bad_hcl_leaves_unchecked_says_so(ask) -> None:
    rules = ask("--manifests", "-", given=changed('path = "/data/raft"', 'path = "/data/raft" {')).stored["rules"]
    assert next(one["why"] for one in rules if one["rule"] == "vault-join").endswith("a file that is no valid HCL")


def test_an_unknown_server_is_named_as_not_examined(ask) -> None:
    other = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: queue}}"
    answer = ask("--manifests", "-", given=f"{SOUND}---\n{other}")
    assert "no obstacle in the parts that it examined" in answer.text
    assert "the failover of StatefulSet queue" in answer.text


def test_a_placeholder_is_not_taken_for_one_replica(ask) -> None:
    answer = ask("--manifests", "-", given=changed("3 # Vault", '"${N}"'))
    assert (answer.code, answer.text.partition(";")[0]) == (2, "`replicas` of StatefulSet vault is no whole number")


def test_identity_may_leave_its_placement_to_the_scheduler(ask) -> None:
    given = changed("login\n      topologySpreadConstraints", "login\n      x")
    assert ask("--manifests", "-", given=given).broken == {}


@needs_helm
def test_an_emoji_does_not_keep_the_values_from_being_tried(ask, tmp_path: Path) -> None:
    (file := tmp_path / "mine.yaml").write_text('note: "\U0001f680 \\x85\\x7f"\nnot: 1', encoding="utf-8")
    answer = ask("--chart", chart(tmp_path, OBJECT % "a" + "# {{ b64enc .Values.note }}"), "-f", file)
    assert answer.broken["values-unread"]["findings"] == [f"{file}:2: not has no effect"]


@needs_helm
@pytest.mark.parametrize(
    ("template", "settings", "why"),
    [
        (
            "{{ if .Values.ha }}ha{{ else if .Values.x }}single{{ end }}",
            "ha=true,x=false",
            "which turns off what is off already",
        ),
        (
            '{{ if lookup "v1" "Secret" "a" "b" }}{{ .Values.x }}{{ end }}',
            "x=kept",
            "whose template asks the cluster or makes random text",
        ),
        ("{{ randAlphaNum (int .Values.x) }}", "x=32", "whose template asks the cluster or makes random text"),
    ],
)
def test_a_value_whose_wish_may_be_met_is_only_mentioned(ask, tmp_path: Path, template, settings, why) -> None:
    answer = ask("--chart", chart(tmp_path, f"{OBJECT % 'a'}# {template}", "x: true"), "--set", f"{settings},z=false")
    assert answer.broken["values-unread"]["findings"] == ["--set: z has no effect"]
    assert answer.stored["not_examined"] == [f"the value x, {why}"]


@needs_helm
@pytest.mark.parametrize(
    ("api", "expected"), [("policy/v1/PodDisruptionBudget", []), ("cert-manager.io/v1", ["the API cert-manager.io/v1"])]
)
def test_a_chart_may_insist_on_an_api(ask, tmp_path: Path, api: str, expected: list[str]) -> None:
    template = '{{ if not (.Capabilities.APIVersions.Has "%s") }}{{ fail "install it" }}{{ end }}' % api  # noqa: UP031
    answer = ask("--chart", chart(tmp_path, OBJECT % "a" + template))
    assert (answer.broken, answer.stored["expected"]) == ({}, expected)


@needs_helm
def test_a_value_may_have_its_effect_with_or_without_an_add_on(ask, tmp_path: Path) -> None:
    template = '# {{ if .Capabilities.APIVersions.Has "monitoring.coreos.com/v1" }}'
    template += "{{ .Values.monitor }}{{ else }}{{ .Values.annotation }}{{ end }}"
    answer = ask("--chart", chart(tmp_path, OBJECT % "a" + template), "--set", "monitor=a,annotation=b,neither=c")
    assert answer.broken["values-unread"]["findings"] == ["--set: neither has no effect"]


def test_a_rule_can_be_turned_off_for_one_object(ask, tmp_path: Path) -> None:
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: %s}, spec: {containers: [{volumeMounts: [{name: x}]}]}}"
    (file := tmp_path / "off.yaml").write_text("rules_off: {chart-volumes/web: A webhook adds it}")
    answer = ask("--manifests", "-", "--rules-off", file, given=f"{SOUND}---\n{pod % 'web'}\n---\n{pod % 'web-2'}")
    assert answer.broken["chart-volumes"]["findings"] == ["Pod web-2 mounts the volume x, which it does not define"]
    answer = ask("--manifests", "-", "--rules-off", file, given=f"{SOUND}---\n{pod % 'web'}")
    assert answer.code == 0
    assert answer.stored["not_examined"] == ["chart-volumes/web, which is turned off (A webhook adds it)"]


@needs_helm
def test_one_value_without_an_effect_can_be_accepted(ask, tmp_path: Path) -> None:
    (file := tmp_path / "off.yaml").write_text("rules_off: {values-unread/team.name: A script reads it}")
    answer = ask("--chart", chart(tmp_path, OBJECT % "a"), "--set", "team.name=a,typo=b", "--rules-off", file)
    assert answer.broken["values-unread"]["findings"] == ["--set: typo has no effect"]
