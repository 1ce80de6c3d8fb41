"""How disk faults reach PostgreSQL."""

from pathlib import Path

from chaosblink.components.disk import Disk


class PostgresqlDisk(Disk):
    """Every commit writes to the WAL, so the script is all that it needs."""

    script = Path(__file__).with_name("disk.sh").read_text(encoding="utf-8")
