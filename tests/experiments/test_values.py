"""An experiment's values mean what was typed, wherever they come from; a doubtful one is refused before any fault."""

import codecs
import inspect
from types import SimpleNamespace

import pytest
from chaoslib import substitute
from chaoslib.configuration import load_configuration
from chaoslib.exceptions import ActivityFailed, InterruptExecution
from chaoslib.secret import load_secrets

from blinkchamber.components import COMPONENT_CLASSES
from chaosblink import actions, controls, probes
from chaosblink.experiments import experiment_file, selection, variables
from chaosblink.experiments.options import Options
from chaosblink.injection import arguments
from chaosblink.injection.stages import check_successor
from chaosblink.instances import PlatformError, Service
from chaosblink.system import environment
from tests.support.fake_target import fake_target

HEAD = "title: Mine\ndescription: N/A\ntags: [vault]\n"
LEADER = "victim: vault/leader"


@pytest.fixture(autouse=True)
def callers(monkeypatch):
    """Undo what .env files add to the caller's environment."""
    before = dict(environment.CALLERS_ENVIRONMENT)
    monkeypatch.setitem(environment.CALLERS_ENVIRONMENT, "HOST", "db")
    yield environment.CALLERS_ENVIRONMENT
    environment.CALLERS_ENVIRONMENT.clear()
    environment.CALLERS_ENVIRONMENT.update(before | {"HOST": "db"})


def step(func, given=LEADER, more="", module="chaosblink.actions"):
    provider = f"{{type: python, module: {module}, func: {func}, arguments: {{{given}}}}}"
    return f"- {{type: action, name: {func}, provider: {provider}, {more}}}\n"


def found(folder, method, before="", pairs=(), files=(), complain=pytest.fail):
    (folder / "mine.yaml").write_text(f"{HEAD}{before}\nmethod:\n{method}")
    options = Options((str(folder / "mine.yaml"),), variables=pairs, var_files=tuple(map(str, files)))
    return selection.choose_installed(options, complain)[0].content


def passed(content, number=0):
    """Return the arguments as the toolkit passes them."""
    configuration = load_configuration(content.get("configuration", {}))
    return substitute(content["method"][number]["provider"]["arguments"], configuration, {})


KILL = step("kill", LEADER + ', ttl: "${ttl}", stays_down: "${down}"', 'pauses: {after: "${wait}"}')
USUAL = "configuration: {ttl: 90, down: true, wait: 1}"


@pytest.mark.parametrize("pairs", [("ttl=120", "down=false", "wait=2"), ("ttl=2m", "down:bool=Off", "wait=2s")])
def test_a_variable_means_what_it_means_in_the_file(tmp_path, pairs):
    content = found(tmp_path, KILL, USUAL, pairs)
    assert passed(content) == {"victim": "vault/leader", "ttl": 120, "stays_down": False}
    assert content["method"][0]["pauses"] == {"after": 2}


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("v.yaml", "configuration: {ttl: 0120, down: 'no'}\nsecrets:\n  # none yet\n"),
        ("V.JSON", '{"configuration": {"ttl": "2m", "down": "no"}}'),
        ("v.env", "ttl=120\ndown=no\n"),
    ],
)
def test_so_does_one_from_a_file(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    content = found(tmp_path, KILL, USUAL, files=[tmp_path / name])
    assert passed(content) == {"victim": "vault/leader", "ttl": 120, "stays_down": False}


@pytest.mark.parametrize("kind", ["", ", env_var_type: bool"])
def test_so_does_one_from_the_environment(tmp_path, callers, kind):
    callers.update(TTL="1m", DOWN="off")
    before = f"configuration: {{ttl: {{type: env, key: TTL}}, down: {{type: env, key: DOWN{kind}}}, wait: 1}}"
    assert passed(found(tmp_path, KILL, before)) == {"victim": "vault/leader", "ttl": 60, "stays_down": False}


def test_a_command_and_a_secret_get_the_text_and_a_function_of_others_gets_yamls_meaning(tmp_path):
    command = "{type: process, path: echo, arguments: [no, 010, 12:30, '${version}', '${quiet}']}"
    others = step("isclose", "a: '${version}', b: '${quiet}', rel_tol: 0644, abs_tol: 'v${version}'", module="math")
    before = "configuration: {version: 1.9, quiet: off, password: 010}\nsecrets: {db: {pin: 1.10, word: no}}"
    method = f"{step('kill')}- {{type: probe, name: 1.10, provider: {command}}}\n{others}"
    content = found(tmp_path, method, before, ("version=1.10",))
    assert passed(content, 1) == ["no", "010", "12:30", "1.10", "off"]
    assert passed(content, 2) == {"a": 1.1, "b": False, "rel_tol": 0o644, "abs_tol": "v1.10"}
    assert load_secrets(content["secrets"])["db"] == {"pin": "1.10", "word": "no"}
    assert load_configuration(content["configuration"])["password"] == "010"


@pytest.mark.parametrize(
    ("method", "pair", "said"),
    [
        (KILL, "down=maybe", "--var down takes true or false, not 'maybe'"),
        (KILL, "ttl=soon", "step 'kill': ttl takes a duration, as in 30, 90s, 2m or 1m30s, not 'soon'"),
        (KILL, "ttl=0", "ttl takes more than 0"),
        (KILL, "wait=-1", "the pause after it takes 0 or more"),
        (KILL, "tll=40", "did you mean ttl?"),
        (step("kill", LEADER + ", ttl: 1:30"), "", "not '1:30'"),
        (step("kill", LEADER + ", ttl: '${other}'"), "", "other has no value"),
        (step("kill", "victim: null"), "", "victim takes text, not None"),
        (step("kill", "victim: vault/leader@2"), "", "vault has no sets"),
        (step("kill", "victim: vault/leader:2"), "", "there is only one leader"),
        (step("kill") + step("delay", LEADER + ", ms: 3s"), "", "ms takes a whole number from 1 to 2000"),
        (step("isolate", LEADER + ", inbound: 'no', outbound: off"), "", "cannot both be false"),
        (step("switchover", LEADER + ", times: 0"), "", "times takes more than 0"),
        (step("switchover", "victim: vault/standby"), "", "vault/standby cannot hand over"),
        (step("kill") + step("healthy", "component: postgres", module="chaosblink.probes"), "", "mean postgresql?"),
    ],
)
def test_what_cannot_succeed_is_refused_when_the_file_is_read(tmp_path, method, pair, said):
    with pytest.raises(PlatformError) as refusal:
        found(tmp_path, method, USUAL, (pair,) if pair else ())
    assert said in str(refusal.value)
    assert "\n" not in str(refusal.value)


def test_a_timeout_is_a_number_wherever_it_stands(tmp_path):
    probe = "{type: probe, name: ls, timeout: 5, provider: {type: process, path: ls, timeout: %s}}"
    content = found(tmp_path, f"{step('kill')}- {probe % '1m'}", f"configuration: {{files: {probe % '7'}}}")
    assert (content["method"][1]["timeout"], content["method"][1]["provider"]["timeout"]) == (5, 60)
    assert content["configuration"]["files"]["provider"]["timeout"] == 7


def test_a_variable_that_no_experiment_uses_is_named(tmp_path):
    said = []
    found(tmp_path, KILL, USUAL, ("region=eu",), complain=said.append)
    assert said == ["--var region may have no effect: no experiment uses ${region}"]


@pytest.mark.parametrize("text", ["", "# later\n", "---\n", "{}"])
def test_an_empty_experiment_is_named(tmp_path, text):
    (tmp_path / "mine.yaml").write_text(text)
    with pytest.raises(PlatformError, match=r"mine\.yaml is empty"):
        experiment_file.find(str(tmp_path / "mine.yaml"))


@pytest.mark.parametrize(
    ("line", "value"),
    [
        ('WHO="a b" # why', "a b"),
        ("export WHO = a # why", "a"),
        ("WHO=a#b$c=d", "a#b$c=d"),
        ("WHO= # none", ""),
        ("WHO='${HOST} # a'", "${HOST} # a"),
        ("WHO=${HOST}:${NOT_SET:-1}", "db:1"),
        ('WHO="a\r\nb"', "a\nb"),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_dotenv_file_is_read_as_people_write_it(tmp_path, callers, line, value, encoding):
    (tmp_path / ".env").write_bytes(codecs.encode(f"{line}\r\n\r\n# end\r\n", encoding))
    variables.read_var_file(tmp_path / ".env", {})
    assert callers["WHO"] == value


@pytest.mark.parametrize("line", ["hunter2", "A='hunter2", 'A="hunter"2', "A=${hunter2}", "A=\u201chunter2\u201d"])
def test_a_doubtful_line_is_refused_by_its_number_and_not_shown(tmp_path, line):
    (tmp_path / ".env").write_text(f"B=1\n\n{line}\n", encoding="utf-8")
    with pytest.raises(PlatformError, match=r"\.env, line 3: ") as refusal:
        variables.read_var_file(tmp_path / ".env", {})
    assert "hunter" not in str(refusal.value).partition("line 3")[2]


@pytest.mark.parametrize("module", [actions, probes], ids=["actions", "probes"])
def test_every_switch_and_number_of_every_function_is_checked_at_the_call(module):
    functions = {name: each for name, each in inspect.getmembers(module, inspect.isfunction) if name[0] != "_"}
    for name, function in functions.items():
        if function.__module__ != module.__name__:
            continue
        assert hasattr(function, "__wrapped__"), f"{name} belongs in __all__, above convert_calls"
        for key, parameter in inspect.signature(function).parameters.items():
            if parameter.annotation.partition(" ")[0] in ("bool", "int", "float"):
                assert not isinstance(arguments.convert_arguments(function, {key: "1"})[key], str), (name, key)


def test_an_action_converts_text_without_a_run_or_the_control(monkeypatch):
    monkeypatch.setattr(actions, "inject_fault", lambda *given, **named: (given[:3], named["stays_down"]))
    assert actions.kill("vault/leader", "40", stays_down="false") == (("kill", "vault/leader", 40), False)
    with pytest.raises(ActivityFailed, match="kill: stays_down takes true or false, not 'maybe'"):
        actions.kill("vault/leader", stays_down="maybe")


def test_the_control_refuses_a_late_step_before_the_first(monkeypatch):
    monkeypatch.setattr(controls, "_remember_sigterm", lambda: None)
    monkeypatch.setattr(controls, "open_target", lambda: pytest.fail("it went on"))
    given = {"component": "vault", "within": "${within}"}
    late = {"name": "late", "provider": {"module": "chaosblink.probes", "func": "redundant", "arguments": given}}
    with pytest.raises(InterruptExecution, match="step 'late': within takes a duration"):
        controls.before_experiment_control({"title": "Mine", "method": [late]}, {"within": "soon"})


@pytest.mark.parametrize(
    ("down", "said"),
    [
        ({"redis-replica-1"}, ""),
        ({"redis-replica-0"}, "no healthy server among redis-replica-0"),
        ({"sentinel-0", "sentinel-1"}, "a majority of the Sentinels"),
    ],
)
def test_a_switchover_needs_a_server_that_can_take_over(monkeypatch, down, said):
    names = {"redis": ("redis-master", "redis-replica"), "sentinel": ("sentinel",)}

    def instances(component):
        stems = names[component]
        return [SimpleNamespace(name=f"{s}-{n}", component=component, ordinal=n) for s in stems for n in range(3)]

    for name in names:
        monkeypatch.setattr(COMPONENT_CLASSES[name], "healthy", lambda _, each: each.name not in down)
    monkeypatch.setattr(COMPONENT_CLASSES["redis"], "role", lambda _, each: each.name.split("-")[1])
    if not said:
        services = {"redis": Service(settings={"hand_over": "SIGUSR1"})}
        check_successor(
            fake_target(component_classes=COMPONENT_CLASSES, instances=instances, services=lambda: services),
            "redis/master@1",
        )
        with pytest.raises(PlatformError, match=r"add redis\.hand_over"):  # no server gets a signal that may end it
            check_successor(
                fake_target(component_classes=COMPONENT_CLASSES, instances=instances, services=dict), "redis/master@1"
            )
        return
    with pytest.raises(PlatformError, match=f"no server can take over from redis-master-0: {said}"):
        check_successor(fake_target(component_classes=COMPONENT_CLASSES, instances=instances), "redis/master@1")


FROM_VICTIM = "configuration: {who: {type: env, key: VICTIM, default: vault/leader}}  # ${region}"


def test_the_name_of_a_settings_variable_is_refused(tmp_path):
    (tmp_path / "staging.json").write_text('{"configuration": {"VICTIM": "vault/standby"}}')
    for given in ({"pairs": ("VICTIM=vault/standby",)}, {"files": [tmp_path / "staging.json"]}):
        with pytest.raises(PlatformError, match=r"VICTIM names a variable of the environment; .* is who"):
            found(tmp_path, step("kill", "victim: '${who}'"), FROM_VICTIM, **given)


@pytest.mark.parametrize(
    ("name", "text", "unread"),
    [
        ("a.yaml", "configuration: {who: vault/standby, region: eu}", "region"),
        ("a.yaml", "secrets: {cloud: {token: hidden}}", "cloud"),
        (".env", "who=vault/standby\nROLE=leader\nVICTIM=vault/${ROLE}", "who"),
    ],
)
def test_a_value_of_a_file_that_nothing_reads_is_named(tmp_path, name, text, unread):
    (tmp_path / name).write_text(text)
    said = []
    found(tmp_path, step("kill", "victim: '${who}'"), FROM_VICTIM, files=[tmp_path / name], complain=said.append)
    assert [line.partition(" may have no effect")[0] for line in said] == [f"{tmp_path / name}: {unread}"]
