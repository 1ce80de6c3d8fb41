"""ZITADEL's own program in place of the stand-in: how it is found, and what it is never allowed to do."""

from __future__ import annotations

import hashlib
import os
import runpy
import shutil
import subprocess
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pytest
import yaml

from blinkchamber.chart import zitadel_program
from blinkchamber.local import zitadel
from blinkchamber.local.environment import start_script_variables
from blinkchamber.local.layout import Layout, load_values
from blinkchamber.locations import CHART
from chaosblink.platforms import PlatformError
from chaosblink.system.environment import server_environment
from chaosblink.system.locations import PLATFORM_FOLDER
from chaosblink.system.processes import start_tick
from chaosblink.waiting import until

SECRETS = {f"{name}_FILE": name for name in ("MASTERKEY", "DATABASE_PASSWORD", "REDIS_PASSWORD")}
CALLING_OUT = ("MACHINE_IDENTIFICATION_WEBHOOK", "SERVICEPING", "TELEMETRY")


def program(folder: Path, says: str = "zitadel version v4.19.2") -> Path:
    made = folder / "zitadel"
    made.write_text(f"#!/bin/sh\necho '{says}'\n")
    made.chmod(0o755)
    return made


def given(folder: Path, *overrides: str) -> dict[str, str]:
    """Return the variables of the first identity node."""
    layout = Layout("try", load_values(overrides), "198.18.0", namespaces=True)
    return start_script_variables(layout, folder, layout.instances("identity")[0])


def zitadels_variables(folder: Path, *overrides: str) -> dict[str, str]:
    for name in SECRETS.values():
        (folder / name).write_text(f'{name}: "$x\n')
    files = {variable: str(folder / name) for variable, name in SECRETS.items()}
    variables = runpy.run_path(str(CHART / "files/identity/zitadel.py"))["variables"]
    return dict(variables(given(folder, "zitadel.program=zitadel", *overrides) | files))


def test_the_stand_in_runs_unless_a_program_is_named(tmp_path: Path) -> None:
    made = program(tmp_path)
    assert zitadel_program.choose(load_values()) is None
    assert "IDENTITY_PRODUCT" not in given(tmp_path)
    assert zitadel_program.choose(load_values((f"zitadel.program={made}",))) == made
    assert given(tmp_path, f"zitadel.program={made}")["IDENTITY_PRODUCT"] == "zitadel"


def test_login_v2_runs_beside_each_node_only_if_its_folder_is_named(tmp_path: Path) -> None:
    (tmp_path / "apps/login").mkdir(parents=True)
    (tmp_path / zitadel_program.LOGIN_SERVER).touch()
    for folder, servers in (("", None), (str(tmp_path), "identity-0=198.18.0.20 identity-1=198.18.0.21")):
        named = "zitadel.program=zitadel", f"zitadel.login={folder}"
        layout = Layout("try", load_values(named), "198.18.0", namespaces=True)
        assert zitadel_program.checked_login_folder(layout.values) == folder
        assert given(tmp_path, *named).get("LOGIN_FOLDER", "") == folder
        assert start_script_variables(layout, tmp_path, layout.edges[0]).get("ZITADEL_LOGIN") == servers


@pytest.mark.parametrize(
    ("more", "says"),
    [
        ("zitadel.program=", "needs zitadel.program"),
        ("zitadel.program=zitadel,tls.everywhere=true", "needs tls.everywhere=false"),
        ("zitadel.program=zitadel", "has no apps/login/server.js"),
    ],
)
def test_a_login_v2_that_cannot_work_is_refused(tmp_path: Path, more: str, says: str) -> None:
    values = load_values((f"zitadel.login={tmp_path}", more))
    with pytest.raises(PlatformError, match=says):
        zitadel_program.checked_login_folder(values)
    with pytest.raises(PlatformError, match=r"needs upstream\.enabled=true"):
        zitadel_program.for_image(values)


def test_login_v2_starts_without_telemetry_and_ends_with_its_node(tmp_path: Path) -> None:
    seen = tmp_path / "seen"
    (tmp_path / "node").write_text(f'#!/bin/sh\necho "$$ $OTEL_SDK_DISABLED" >{seen}\nexec sleep 60\n')
    (tmp_path / "node").chmod(0o755)
    (tmp_path / "login.env").write_text("A=b")
    variables = given(tmp_path, "zitadel.program=zitadel", "zitadel.login=/login", "zitadel.env.OTEL_SDK_DISABLED=no")
    variables |= {"DATA": str(tmp_path), "PATH": f"{tmp_path}:/usr/bin:/bin"}
    script = subprocess.Popen([CHART / "files/identity/login.sh"], env=variables)
    try:
        pid, is_disabled = until(lambda: seen.read_text().split(), 30, "Login v2 starts")
    finally:
        script.kill()
        script.wait()
    assert is_disabled == "true"
    until(lambda: start_tick(int(pid)) is None, 30, "Login v2 ends")


@pytest.mark.parametrize(("pool", "updates"), [(4, 1), (5, 2), (10, 3)])
def test_the_pool_has_room_for_each_update_of_a_projection(tmp_path: Path, pool: int, updates: int) -> None:
    variables = zitadels_variables(tmp_path, f"zitadel.env.DATABASE_MAX_OPEN_CONNS={pool}")
    assert variables["ZITADEL_DATABASE_POSTGRES_MAXOPENCONNS"] == str(pool)
    assert variables["ZITADEL_PROJECTIONS_MAXPARALLELTRIGGERS"] == str(updates)


def test_a_missing_or_other_program_is_refused(tmp_path: Path) -> None:
    for path in (tmp_path / "zitadel", tmp_path):
        with pytest.raises(PlatformError, match=r"is not at .* download"):
            zitadel_program.find(str(path))
    with pytest.raises(PlatformError, match="does not name ZITADEL"):
        zitadel_program.find(str(program(tmp_path, "OpenBao v2.7.2")))


def test_fixed_client_ids_are_refused(tmp_path: Path) -> None:
    with pytest.raises(PlatformError, match=r"needs zitadel\.generatedIds=true"):
        zitadel_program.choose(load_values((f"zitadel.program={program(tmp_path)}", "zitadel.generatedIds=false")))


def test_zitadel_is_refused_without_network_namespaces(tmp_path: Path) -> None:
    assert zitadel.program(load_values(), namespaces=False) is None
    with pytest.raises(PlatformError, match="need network namespaces"):
        zitadel.program(load_values((f"zitadel.program={program(tmp_path)}",)), namespaces=False)


def test_no_value_makes_zitadel_ask_a_metadata_address_or_ping_its_makers(tmp_path: Path) -> None:
    names = [f"ZITADEL_{name}_ENABLED" for name in CALLING_OUT]
    for overrides in ((), [f"zitadel.env.{name}=true" for name in names]):
        found = zitadels_variables(tmp_path, *overrides)
        assert [found[name] for name in names] == ["false"] * len(names)


def test_the_values_of_zitadels_own_chart_turn_them_off_too() -> None:
    config = yaml.safe_load((PLATFORM_FOLDER / "upstream/zitadel.yaml").read_text())["zitadel"]["configmapConfig"]
    switches = config["Machine"]["Identification"]["Webhook"], config["ServicePing"], config["Telemetry"]
    assert [switch["Enabled"] for switch in switches] == [False] * len(switches)


def test_secrets_arrive_unchanged_in_private_files_and_not_in_the_environment(tmp_path: Path) -> None:
    found = zitadels_variables(tmp_path) | {"DATA": str(tmp_path)}
    runpy.run_path(str(CHART / "files/identity/zitadel.py"))["write_secrets"](found)
    files = [tmp_path / "secret-settings.yaml", tmp_path / "masterkey"]
    settings = yaml.safe_load(files[0].read_text())
    assert settings["Database"]["postgres"]["User"]["Password"] == 'DATABASE_PASSWORD: "$x'
    assert settings["Caches"]["Connectors"]["Redis"]["Password"] == 'REDIS_PASSWORD: "$x'
    assert files[1].read_text() == 'MASTERKEY: "$x'
    assert [file.stat().st_mode & 0o777 for file in files] == [0o600, 0o600]
    assert [name for name, text in found.items() if '"$x' in text or name.endswith("_PASSWORD")] == []


def test_zitadels_own_variables_replace_our_settings(tmp_path: Path) -> None:
    found = zitadels_variables(tmp_path, "zitadel.env.ZITADEL_DATABASE_POSTGRES_MAXCONNLIFETIME=5m")
    assert found["ZITADEL_DATABASE_POSTGRES_MAXCONNLIFETIME"] == "5m"
    assert found["POD_IP"] == "198.18.0.20"


def test_the_installer_takes_only_a_release_with_its_checksum(tmp_path: Path) -> None:
    version = yaml.safe_load((PLATFORM_FOLDER / "upstream/zitadel.yaml").read_text())["image"]["tag"]
    name = f"zitadel-linux-{'arm64' if os.uname().machine == 'aarch64' else 'amd64'}"
    (tmp_path / name).mkdir()
    program(tmp_path / name)
    archive = Path(shutil.make_archive(str(tmp_path / version / name), "gztar", tmp_path, name))
    installed = tmp_path / "opt" / "zitadel"

    def install(checksum: str) -> int:
        variables = server_environment(RELEASES=tmp_path.as_uri(), CHAOSBLINK_ZITADEL_CHECKSUM=checksum)
        command = [PLATFORM_FOLDER.parent / ".ci/install-zitadel.sh", installed.parent]
        return subprocess.run(command, env=variables, check=False).returncode

    assert (install("0" * 64), installed.exists()) == (2, False)
    assert install(hashlib.sha256(archive.read_bytes()).hexdigest()) == 0
    assert zitadel_program.find(str(installed)) == installed


def test_the_start_gives_up_on_a_database_that_never_answers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("DATA", str(tmp_path))
    main = runpy.run_path(str(CHART / "files/identity/zitadel.py"))["main"]

    def refuse(*_: object) -> None:
        raise psycopg.OperationalError("refused")

    main.__globals__.update(variables=dict, write_secrets=len, set_up=refuse, WITHIN_S=0.05, EVERY_S=0.01)
    with pytest.raises(SystemExit, match="the database is still unavailable after"):
        main()


def test_the_start_gives_up_on_a_node_that_never_frees_the_lock() -> None:
    set_up = runpy.run_path(str(CHART / "files/identity/zitadel.py"))["set_up"]
    set_up.__globals__.update(PROGRAM="true", _connect=nullcontext, _value=lambda *_: False)
    with pytest.raises(SystemExit, match="another node has not finished"):
        set_up({"PATH": os.defpath}, deadline=0)


def test_the_set_up_creates_the_index_that_the_event_relay_asks_for() -> None:
    set_up, statements = runpy.run_path(str(CHART / "files/identity/zitadel.py"))["set_up"], []
    database = nullcontext(SimpleNamespace(execute=statements.append))
    set_up.__globals__.update(PROGRAM="true", _connect=lambda _: database, _value=lambda *_: True)
    set_up({"PATH": os.defpath}, deadline=0)
    [index] = [each.partition("IF NOT EXISTS ")[2] for each in statements if "CREATE INDEX" in str(each)]
    assert f"CREATE INDEX CONCURRENTLY {index}\n" in (PLATFORM_FOLDER / "eventrelay/README.md").read_text()


def test_with_tls_zitadel_verifies_its_stores_and_presents_its_certificate(tmp_path: Path) -> None:
    variables = runpy.run_path(str(CHART / "files/identity/zitadel.py"))["variables"]
    node = given(tmp_path, "zitadel.program=zitadel", "tls.everywhere=true")
    found = variables(node | {"CERTIFICATE_FILE": "tls.crt", "KEY_FILE": "tls.key"})
    assert (found["ZITADEL_TLS_CERTPATH"], found["ZITADEL_TLS_KEYPATH"]) == ("tls.crt", "tls.key")
    assert found["ZITADEL_DATABASE_POSTGRES_USER_SSL_MODE"] == "verify-full"
    assert found["ZITADEL_CACHES_CONNECTORS_REDIS_ENABLETLS"] == "true"
    assert found["ZITADEL_DATABASE_POSTGRES_USER_SSL_ROOTCERT"] == found["SSL_CERT_FILE"] == node["TRUSTED_CA"]
