"""A Debian machine below a directory, with the real apt and dpkg and a repository of empty packages."""

from __future__ import annotations

import hashlib
import os
import signal
import subprocess
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGES = {
    **dict.fromkeys(("util-linux", "mount", "procps", "curl", "python3-venv", "haproxy", "nftables", "iproute2"), ""),
    **dict.fromkeys(("aardvark-dns", "docker-registry", "iptables", "mmdebstrap", "netavark", "crun", "runc"), ""),
    **dict.fromkeys(("pgbackrest", "prometheus", "prometheus-alertmanager", "prometheus-blackbox-exporter"), ""),
    **dict.fromkeys(("prometheus-node-exporter", "prometheus-postgres-exporter", "prometheus-redis-exporter"), ""),
    "python3": "",
    "strace": "",
    **dict.fromkeys(("nbdkit", "qemu-system-common", "qemu-utils", "e2fsprogs", "ffmpeg"), ""),
    "pgpool2": "Depends: libpgpool2",
    "libpgpool2": "",
    "postgresql": "Depends: postgresql-17",
    "postgresql-17": "",
    "postgresql-17-repmgr": "Depends: postgresql-17",
    "redis-server": "Depends: redis-tools",
    "redis-tools": "",
    "jq": "Depends: libjq1 (<= 2.0)",
    "libjq1": "",
    "podman": "Depends: crun | runc (>= 1.1)",
    # as Docker declares them
    "containerd.io": "Provides: containerd, runc\nConflicts: containerd, runc\nReplaces: containerd, runc",
    "docker-ce": "Depends: containerd.io (>= 1.0)\nConflicts: docker.io",
    "my-ingress": "Conflicts: haproxy",
    "my-firewall": "Recommends: nftables",
    "my-search": "Depends: libjq1",
}
UNIT = "[Install]\nWantedBy=sockets.target\n"
FILES = {
    "haproxy": {"etc/haproxy.cfg": "as packaged\n"},
    "redis-tools": {"usr/bin/redis-server": ""},
    "redis-server": {"lib/systemd/system/redis-server.service": UNIT},
    "podman": {"usr/lib/systemd/user/podman.socket": UNIT},
    "postgresql-17-repmgr": {"usr/lib/postgresql/17/bin/repmgr": ""},
}
ENABLE = "! deb-systemd-helper {0} --quiet was-enabled {1} || deb-systemd-helper {0} enable {1} >/dev/null"
SCRIPTS = {  # as Debian's packages have them
    "redis-server": f"""
        [ ! -e "$DPKG_ROOT/signal" ] || kill -"$(cat "$DPKG_ROOT/signal")" "$(cat "$DPKG_ROOT/installer")"
        [ ! -e "$DPKG_ROOT/fail" ]
        {ENABLE.format("", "redis-server.service")}
        invoke-rc.d redis-server start""",
    "podman": ENABLE.format("--user", "podman.socket"),
    "postgresql-17": "pg_createcluster 17 main",
}
APT = """
Dir "{root}";
Dir::State::status "{root}/var/lib/dpkg/status";
Dir::Log "{root}/var/log/apt";
APT::Sandbox::User "";
APT::Architecture "amd64";
Acquire::Languages "none";
DPkg::Path "{root}/bin:/usr/sbin:/usr/bin:/sbin:/bin";
DPkg::Options {{ "--force-not-root"; "--force-script-chrootless"; "--log={root}/var/log/dpkg.log"; }};
"""


def build(folder: Path, name: str, version: str = "2.0", relations: str = "") -> Path:
    """Build one package."""
    tree = folder / name
    (tree / "DEBIAN").mkdir(parents=True)
    for file, text in FILES.get(name, {}).items():
        (tree / file).parent.mkdir(parents=True, exist_ok=True)
        (tree / file).write_text(text)
    conffiles = [f"/{file}\n" for file in FILES.get(name, {}) if file.startswith("etc/")]
    (tree / "DEBIAN/conffiles").write_text("".join(conffiles))
    (tree / "DEBIAN/postinst").write_text(f"#!/bin/sh\nset -e\n{SCRIPTS.get(name, '')}\n")
    (tree / "DEBIAN/postinst").chmod(0o755)
    fields = f"Package: {name}\nVersion: {version}\nArchitecture: amd64\nMaintainer: a test <a@test>\n{relations}"
    (tree / "DEBIAN/control").write_text(f"{fields.strip()}\nDescription: empty\n")
    package = folder / f"{name}.deb"
    command = ["dpkg-deb", "-Znone", "--build", "--root-owner-group"]
    subprocess.run([*command, tree, package], check=True, stdout=subprocess.DEVNULL)
    return package


def make_repository(folder: Path) -> None:
    """Write all packages and their index."""
    index = []
    for name, relations in PACKAGES.items():
        package = build(folder, name, relations=relations)
        control = (folder / name / "DEBIAN/control").read_text()
        digest = hashlib.sha256(package.read_bytes()).hexdigest()
        index.append(f"{control}Filename: ./{name}.deb\nSize: {package.stat().st_size}\nSHA256: {digest}\n")
    (folder / "Packages").write_text("\n".join(index))


class Machine:
    """A user's view of the machine below `root`."""

    def __init__(self, root: Path, repository: Path) -> None:
        self.root = root
        folders = (
            "var/lib/dpkg/info",
            "var/lib/dpkg/updates",
            "var/lib/apt/lists/partial",
            "var/cache/apt/archives/partial",
        )
        for folder in (*folders, "etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/log/apt", "usr/sbin", "bin"):
            (root / folder).mkdir(parents=True)
        (root / "var/lib/dpkg/status").touch()
        (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{repository} ./\n")
        (root / "apt.conf").write_text(APT.format(root=root))
        self.program("bin/id", "#!/bin/sh\necho 0\n")  # the tests need no root
        self.program("bin/docker", "#!/bin/sh\nexit 1\n")
        self.program("bin/invoke-rc.d", '#!/bin/sh\necho "$*" >>"$DPKG_ROOT/etc/started"\n')
        self.program("bin/pg_createcluster", '#!/bin/sh\nmkdir -p "$DPKG_ROOT/etc/postgresql/$1/$2"\n')
        self.environment = {
            "PATH": f"{root}/bin:{os.environ['PATH']}:/usr/sbin:/sbin",
            "APT_CONFIG": str(root / "apt.conf"),
            "DPKG_ROOT": str(root),
            "HOME": str(root),
        }

    def program(self, name: str, text: str) -> None:
        """Put a program on the machine."""
        (self.root / name).write_text(text)
        (self.root / name).chmod(0o755)

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        """Run a command on the machine, where Ctrl-C works: jobs of a shell ignore it, and their children would too."""
        with_ctrl_c = partial(signal.signal, signal.SIGINT, signal.SIG_DFL)
        return subprocess.run(
            command, env=self.environment, capture_output=True, text=True, check=False, preexec_fn=with_ctrl_c
        )

    def apt(self, *arguments: str) -> None:
        """Do something with apt as its owner would."""
        done = self.run("apt-get", "--yes", "--quiet", *arguments)
        assert done.returncode == 0, done.stdout + done.stderr

    def install(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run the project's installer."""
        noted = 'echo $$ >"$HOME/installer"; exec "$@"'
        return self.run("sh", "-c", noted, "sh", str(ROOT / "scripts/install-packages.sh"), *arguments)

    def packages(self) -> set[str]:
        """Return the packages that are installed."""
        listed = self.run("dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package}\\n").stdout.splitlines()
        return {line.split()[1] for line in listed if line.startswith("installed")}

    def etc(self) -> dict[str, str]:
        """Return what a person may have written, what starts with the machine, and what was started."""
        found = {path.relative_to(self.root): path for path in (self.root / "etc").rglob("*")}
        return {
            str(name): str(path.readlink()) if path.is_symlink() else path.read_text() if path.is_file() else ""
            for name, path in found.items()
        }
