"""Follows docs/tutorial.md under Podman, and writes a copy with today's output to reports/tutorial.md."""

import os
import re
import shutil
import subprocess

import pytest
import yaml

from chaosblink.system.locations import ROOT
from tests.support.hosts.podman import EXAMPLE
from tests.support.hosts.podman import podman as podman
from tests.support.user_commands import CHAOSBLINK, call

PAGE = (ROOT / "docs/tutorial.md").read_text(encoding="utf-8")
INSTALL, UP, ASK, LOSE, CHANGE, KEEP, DOWN = re.findall(r"(?s)```sh\n(.*?)```", PAGE)  # INSTALL is not run
OUTPUT = re.compile(r"(?s)(?<=<!-- output -->\n)(.*?)<!-- /output -->")
HAS_PROGRAMS = all(map(shutil.which, ("podman", "runc", "mmdebstrap", "nft")))
HAS_COMPOSE = any(map(shutil.which, ("docker-compose", "podman-compose")))


def with_output(*outputs):
    """Return the page with each run's output from its verdict on."""
    ends = (
        re.search(r"(?ms)^(If \S+ dies|(NOT )?[A-Z]{4,}   ).*", each)[0].replace(f"{ROOT}/", "") for each in outputs
    )
    return OUTPUT.sub(
        lambda _: "\n".join(["```", *map(str.rstrip, next(ends).splitlines()), "```", "<!-- /output -->"]), PAGE
    )


def assert_brief(red):
    lines = red.strip("`\n").splitlines()
    assert len(lines) <= 33  # 25 about the fault, and 8 about the broken rule
    assert " acknowledged writes were lost" in red
    assert any(line.startswith("  Fix: Turn on Patroni's synchronous_mode") for line in lines[:12])


def test_the_red_run_fits_on_a_screen_and_begins_with_its_remedy():
    assert_brief(OUTPUT.findall(PAGE)[1])


def test_the_page_quotes_the_examples_file():
    [quoted] = re.findall(r"(?s)```yaml\n(.*?)```", PAGE)
    assert yaml.safe_load(quoted)["postgresql"] == yaml.safe_load((EXAMPLE / "platform.yaml").read_text())["postgresql"]


def test_the_page_has_a_place_for_each_runs_output():
    page = with_output("NOT READY   z\n", "seed 1\nBROKEN   a \n", f"KEPT   b\nreport: {ROOT}/c\n")
    assert OUTPUT.findall(page) == [
        "```\nNOT READY   z\n```\n",
        "```\nBROKEN   a\n```\n",
        "```\nKEPT   b\nreport: c\n```\n",
    ]


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0 or not (HAS_PROGRAMS and HAS_COMPOSE), reason="needs root, Podman and Compose")
def test_writes_are_lost_until_the_setting_is_changed(podman, tmp_path):
    (tmp_path / "docker").symlink_to("/bin/false")  # keeps the commands away from this machine's Docker
    path = f"{tmp_path}:{CHAOSBLINK.parent}:{os.environ['PATH']}"
    environment = os.environ | podman | {"ENGINE": "podman", "DOCKER_HOST": "", "PATH": path}

    def typed(block, within_s=600):
        words = ["timeout", str(within_s), "sh", "-ec", block.replace("docker ", "podman ")]
        done = subprocess.run(words, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True, check=False)
        print(f"$ {block}{done.stdout}")
        return done

    assert typed(UP).returncode == 0
    try:
        assert typed(UP).returncode == 2  # and leaves the servers alone
        asked = typed(ASK)
        lost = typed(LOSE)
        assert lost.returncode == 1
        assert typed(CHANGE, within_s=90).returncode == 0
        kept = typed(KEEP)
    finally:
        typed(DOWN)
    (ROOT / "reports/tutorial.md").write_text(with_output(asked.stdout, lost.stdout, kept.stdout), encoding="utf-8")
    assert (asked.returncode, "postgresql-primary-isolate" in asked.stdout) == (1, True)
    assert "takes over and may lose writes" in asked.stdout  # so it has found etcd
    assert_brief(lost.stdout[lost.stdout.index("BROKEN   ") :])
    report = ROOT / lost.stdout.rpartition("report: ")[2].splitlines()[0]
    assert "synchronous_mode" in report.read_text(encoding="utf-8")
    assert list(report.parent.glob("*/*/lost-writes.csv"))
    assert kept.returncode == 0
    assert "\nKEPT   " in kept.stdout
    assert not call("podman", "ps", "--all", "--quiet", "--filter=name=patroni-", env=environment)
