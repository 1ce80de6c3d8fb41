import tarfile
from pathlib import Path

import pytest


@pytest.fixture
def released(tmp_path):
    """A folder of small files, each written by an early release.

    Release f354ccf signed a run: `baseline/` has its three files, and `trend.jsonl` its line. The night of 0.5.0 and
    the fault's journal of ebb8547 were written by those releases' code, with made-up steps and a made-up victim.
    """
    with tarfile.open(Path(__file__).parents[1] / "data/released-files.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)  # Debian 12's Python 3.11.2 has no filters
        archive.extractall(tmp_path / "released")
    return tmp_path / "released"
