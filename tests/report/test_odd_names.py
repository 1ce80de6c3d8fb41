"""A name that is not UTF-8, or that XML cannot hold, spoils no file of the answer."""

import datetime
import os
from xml.etree import ElementTree

import pytest

from chaosblink.report.clusters import ClusterReports
from chaosblink.report.readiness import ConformanceReport


@pytest.mark.parametrize("name", [os.fsdecode(b"caf\xe9.yaml"), "caf\uffff.yaml", "caf\ufffe.yaml"])
def test_the_page_and_the_junit_file_stay_readable(tmp_path, name):
    began = datetime.datetime.now(datetime.UTC)
    unread = ConformanceReport(
        [], [], f"--platform {name}", began, 0, cluster=name, source=name, error=f"{name} is empty"
    )
    page = ClusterReports([unread, unread]).write(tmp_path)
    assert "caf" in page.read_text(encoding="utf-8")
    cases = ElementTree.parse(tmp_path / "junit.xml").iter("error")
    assert [each.get("message")[:3] for each in cases] == ["caf", "caf"]
