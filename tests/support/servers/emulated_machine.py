"""A machine with Debian's kernel, which has netem. QEMU emulates it, and its only link leads to the test's bridge."""

import platform
import re
import shutil
import subprocess

from chaosblink.waiting import until
from tests.support.servers.redis_servers import NAMES, Machines
from tests.support.user_commands import call

QEMU, EMULATED = "qemu-system-x86_64", "r1"
MISSING = [name for name in (QEMU, "busybox", "apt-get", "tc", "podman") if not shutil.which(name)]
MISSING += [] if platform.machine() == "x86_64" else ["x86-64"]
MODULES = (
    "net/sched/sch_* net/netfilter/* */nf_defrag_* */nft_fib_* */nf_socket_* net/9p/* *failover.* drivers/virtio/* "
    "*/ip*_tables.* */virtio_net.* */macvlan.* fs/9p/* fs/netfs/* fs/fscache/* *crc32c[._]*"
)
INIT = """#!/busybox sh
/busybox mount -t proc none /proc
mount -t sysfs none /sys; mount -t devtmpfs none /dev; mount -t cgroup2 none /sys/fs/cgroup
mkdir -p /dev/shm /run/sshd /var/tmp /tmp /etc/containers /etc/alternatives /usr {folder}
ln -s busybox /modprobe; echo /modprobe >/proc/sys/kernel/modprobe
for each in virtio_pci virtio_net 9pnet_virtio 9p crc32c_generic; do modprobe $each; done
mount -t 9p -o ro,cache=loose,msize=512000 usr /usr; mount -t 9p folder {folder}
ln -s usr/bin usr/sbin usr/lib64 /; ln -s /usr/lib/x86_64-linux-gnu /lib; ln -s /usr/bin/mawk /etc/alternatives/awk
for each in iptables iptables-restore ip6tables ip6tables-restore; do
  ln -s /usr/sbin/xtables-nft-multi /etc/alternatives/$each
done
printf '%s\\n' root:*:0:0::/:/bin/sh tester:*:0:0::/:/bin/sh sshd:*:1:1::/:/bin/false >/etc/passwd
printf '%s\\n' 'tcp 6' 'udp 17' >/etc/protocols; touch /etc/hosts /etc/resolv.conf
cd /etc/containers
printf '[engine]\\nno_pivot_root=true\\ncgroup_manager="cgroupfs"\\nevents_logger="none"\\n' >containers.conf
printf '[storage]\\ndriver="vfs"\\nrunroot="/run/boxes"\\ngraphroot="/var/boxes"\\n' >storage.conf
printf '#!/bin/sh\\nshift; exec "$@"\\n' >/sudo; chmod +x /sudo; mount --bind /sudo /usr/bin/sudo
echo fq_codel >/proc/sys/net/core/default_qdisc
ip link set lo up; ip link set eth0 up; ip address add {address}/24 dev eth0
/usr/bin/redis-server {folder}/{name}/redis.conf --daemonize yes
/usr/bin/redis-server {folder}/{name}/sentinel.conf --sentinel --daemonize yes
/usr/sbin/sshd -D -e -f {folder}/sshd_config
"""
"""The machine borrows this one's /usr, read-only. Its user is root under another name."""


def kernel(folder):
    """Unpack Debian's kernel and a few modules into a folder, unless they are there. Nothing is installed."""
    if not [*folder.glob("root/lib/modules/*/modules.dep*")]:
        package = re.search(r"Depends: (\S+)", call("apt-cache", "depends", "linux-image-amd64"))[1]
        call("apt-get", "download", package, cwd=folder)
        wanted = ["./boot/vmlinuz*", *(f"*/kernel/{each}" for each in MODULES.split())]
        unpack = 'dpkg-deb --fsys-tarfile ./*.deb | tar -x --wildcards "$@"; rm ./*.deb'
        call("sh", "-ec", unpack, "sh", *wanted, cwd=folder)
        for name in ("proc", "sys", "dev"):
            (folder / "root" / name).mkdir(parents=True, exist_ok=True)
        next(folder.glob("**/lib/modules")).parent.rename(folder / "root" / "lib")
        call("busybox", "depmod", "-b", folder / "root", package.removeprefix("linux-image-"))
    return folder


class WithEmulated(Machines):
    """The usual three machines, of which those named are emulated. `run` enters the first."""

    def __init__(self, folder, unpacked, emulated=(EMULATED,)):
        super().__init__(folder)
        self.unpacked, self.emulated = unpacked, emulated
        login = ["-F", folder / "ssh_config", "-oControlMaster=auto", "-oControlPersist=600", "-S", folder / "login"]
        self.ssh = ["ssh", *login, EMULATED]
        for file in folder.glob("*/sentinel.conf"):  # an emulated server may stall for seconds
            file.write_text(file.read_text().replace("mymaster 2000", "mymaster 15000"))

    def run(self, commands):
        return call(*self.ssh, "sh", "-e", input=commands)

    def _boot(self, name, stack):
        if name not in self.emulated:
            super()._boot(name, stack)
            return
        tap, console = f"{self.bridge}-{name}", self.folder / name / "console"
        call("ip", "tuntap", "add", tap, "mode", "tap")
        stack.callback(call, "ip", "link", "delete", tap)
        call("ip", "link", "set", tap, "up", "master", self.bridge)
        options = f"""-accel tcg -m 768 -nodefaults -display none -no-reboot -serial file:{console}
            -nic tap,ifname={tap},script=no,downscript=no,model=virtio-net-pci,mac=52:54:00:00:00:0{NAMES.index(name)}
            -initrd {self._first_files(name)}
            -virtfs local,path=/usr,mount_tag=usr,security_model=none,readonly=on
            -virtfs local,path={self.folder},mount_tag=folder,security_model=none"""
        booted = ["-kernel", *self.unpacked.glob("boot/*"), "-append", "console=ttyS0 quiet panic=-1 mitigations=off"]
        console.touch()
        machine = stack.enter_context(subprocess.Popen([QEMU, *options.split(), *booted]))
        stack.callback(machine.kill)
        stack.callback(subprocess.run, [*self.ssh, "-O", "exit"], capture_output=True, check=False)
        until(lambda: machine.poll() is not None or "Server listening" in console.read_text(), 300, "it boots", every=1)
        assert machine.poll() is None, console.read_text()

    def _first_files(self, name):
        root = shutil.copytree(self.unpacked / "root", self.folder / name / "root")
        shutil.copy(shutil.which("busybox"), root)
        (root / "init").write_text(INIT.format(folder=self.folder, name=name, address=self.addresses[name]))
        (root / "init").chmod(0o755)
        call("sh", "-ec", "find . | busybox cpio -o -H newc >../initrd", cwd=root)
        return root.with_name("initrd")
