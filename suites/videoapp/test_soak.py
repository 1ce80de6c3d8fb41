"""Many films during a series of kills: `chaosblink soak --films 1000`."""

from __future__ import annotations

import pytest

from blinkchamber.conformance.soak_clients import ClientSoakResult
from chaosblink.judgement.checkers.server_copies import compare_with_final_reads


@pytest.mark.soak
class TestSoak:
    """The application, its file service, the volume and the stores die while films are uploaded."""

    sent_are = "films"

    def test_what_was_acknowledged_is_there_once_and_unchanged(self, sent: ClientSoakResult) -> None:
        """Every accepted video is stored once and unchanged, despite the kills."""
        assert [read.why for read in sent.reads if not read.complete] == []
        copies = compare_with_final_reads(sent.operations, sent.reads, sent.reads[0].store)
        assert copies
        assert all(copy.acknowledged for copy in copies)
        assert [str(copy) for copy in copies if copy.wrong] == []
