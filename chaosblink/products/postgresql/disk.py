"""How disk faults reach PostgreSQL."""

from pathlib import Path

from chaosblink.components.disk import Disk


class PostgresqlDisk(Disk):
    """Names the script that finds and fills the disk. Every commit writes WAL, so the fault shows at once."""

    script = Path(__file__).with_name("disk.sh").read_text(encoding="utf-8")
