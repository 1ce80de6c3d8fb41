"""What a run by sudo leaves in a checkout belongs to the checkout's owner, and nothing outside of it changes hands."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from chaosblink.system.ownership import give_back

PERSON = 54321

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root leaves files to others")


def test_files_created_by_root_are_given_to_the_user(tmp_path: Path) -> None:
    outside, checkout = tmp_path / "outside", tmp_path / "checkout"
    outside.write_text("root's")
    run = checkout / "reports" / "runs" / "1"
    run.mkdir(parents=True)
    (run / "page").write_text("")
    (run / "link").symlink_to(outside)
    (run / "of-a-server").write_text("")
    os.chown(run / "of-a-server", 101, 101)
    os.chown(checkout, PERSON, PERSON)
    give_back(checkout, PERSON, PERSON)
    owners = {path.name: path.lstat().st_uid for path in checkout.rglob("*")}
    assert owners == {
        "reports": PERSON,
        "runs": PERSON,
        "1": PERSON,
        "page": PERSON,
        "link": PERSON,
        "of-a-server": 101,
    }
    assert outside.stat().st_uid == 0


def test_outside_a_checkout_only_the_reports_change_owner(tmp_path: Path) -> None:
    (tmp_path / "reports" / "runs").mkdir(parents=True)
    (tmp_path / "certificate").write_text("root's")
    os.chown(tmp_path, PERSON, PERSON)
    give_back(tmp_path, PERSON, PERSON, "reports")
    owners = {path.name: path.stat().st_uid for path in tmp_path.rglob("*")}
    assert owners == {"reports": PERSON, "runs": PERSON, "certificate": 0}


def test_a_link_in_place_of_the_reports_gives_nothing_away(tmp_path: Path) -> None:
    mine, elsewhere = tmp_path / "mine", tmp_path / "elsewhere"
    mine.mkdir()
    elsewhere.mkdir()
    (mine / "reports").symlink_to(elsewhere)
    os.chown(mine, PERSON, PERSON)
    give_back(mine, PERSON, PERSON, "reports")
    assert elsewhere.stat().st_uid == 0


def test_a_checkout_owned_by_root_keeps_its_owner(tmp_path: Path) -> None:
    (tmp_path / "report").write_text("")
    give_back(tmp_path, PERSON, PERSON)
    assert (tmp_path / "report").stat().st_uid == 0
