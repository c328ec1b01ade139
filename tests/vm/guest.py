"""A virtual machine with a kernel of Debian, busybox and the programs under test. It has no network device.

qemu emulates the processor, so the tests need neither KVM nor root. agent.c executes their requests."""

import re
import shutil
import socket
import struct
import subprocess
import sysconfig
from pathlib import Path

from disk import Disk
from kernels import kernel_directory
from lib.client import Client
from lib.cluster import RAFTKVCTL, RAFTKVD, make_directory
from lib.crashes import STATUSES as CRASH_STATUSES
from lib.etcd_command import RAFTKV_ETCD
from lib.processes import start_child
from lib.waiting import LIMIT

HERE = Path(__file__).resolve().parent
TOOLS = ["dmsetup", "mkfs.btrfs", "mkfs.ext4", "mkfs.xfs"]
# With this library preloaded, a program's syncs do nothing.
NO_SYNCS = Path("/usr/lib", sysconfig.get_config_var("MULTIARCH"), "libeatmydata.so")
DIRECTORIES = "bin dev etc/raftkv mnt proc root run sys tmp usr/bin var/lib/raftkv var/tmp".split()
FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\n",
    "etc/hosts": "127.0.0.1 localhost\n",
    "bin/load-modules": """#!/bin/sh -e
cd /modules
for name; do
    for module in $(cat $name.list); do [ -e /sys/module/${module//-/_} ] || insmod $module.ko; done
done
""",
}
# While the guest is busy, its clock counts instructions. So a loaded host rarely causes timeouts in it.
PROCESSOR = ["-accel", "tcg", "-icount", "shift=1", "-cpu", "qemu64"]
# With fixed addresses, qemu translates the code of a program only once.
KERNEL_OPTIONS = "console=ttyS0 panic=-1 oops=panic norandmaps nokaslr mitigations=off init_on_alloc=0"
KERNEL_OPTIONS += " cryptomgr.notests no_timer_check loglevel=5"
HEADER = struct.Struct("<II")


class CommandFailed(AssertionError):
    def __init__(self, command, status, output):
        super().__init__(f"{command}: status {status}: {output}")
        self.status = status


def _copy_libraries(programs, root):
    listed = subprocess.run(["ldd", *programs], capture_output=True, text=True).stdout
    for library in {NO_SYNCS, *map(Path, re.findall(r"(/\S+) \(0x", listed))}:
        (root / library.parent.relative_to("/")).mkdir(parents=True, exist_ok=True)
        shutil.copy(library, root / library.relative_to("/"))


def _create_initrd(kernel, directory):
    root = directory / "root"
    for name in DIRECTORIES:
        (root / name).mkdir(parents=True)
    for name, text in FILES.items():
        (root / name).write_text(text)
        (root / name).chmod(0o755)
    shutil.copy(HERE / "init.sh", root / "init")
    shutil.copy("/etc/mke2fs.conf", root / "etc")
    shutil.copy(shutil.which("busybox"), root / "bin")
    shutil.copytree(kernel / "modules", root / "modules")
    for program in [RAFTKVD, RAFTKVCTL, RAFTKV_ETCD, *(Path("/sbin", name) for name in TOOLS)]:
        subprocess.run(["strip", "-o", root / "usr/bin" / program.name, program], check=True)
    subprocess.run(["cc", "-O2", "-o", root / "usr/bin/agent", HERE / "agent.c"], check=True)
    _copy_libraries([root / "bin/busybox", *(root / "usr/bin").iterdir()], root)
    pack = "find . | busybox cpio -o -H newc -R 0:0 > ../initrd"
    subprocess.run(pack, shell=True, cwd=root, check=True, capture_output=True)
    shutil.rmtree(root)
    return directory / "initrd"


class Guest:
    """A virtual machine. `version` is its version of Linux. Its disk is /dev/vda."""

    def __init__(self, version):
        self.version, self.directory, self.disk = version, make_directory(), Disk()
        self.console = self.directory / "console"
        self.socket, agent = socket.socketpair()
        self.socket.settimeout(3 * LIMIT)  # a boot alone takes ten seconds of CPU time
        self.responses = self.socket.makefile("rb")
        kernel = kernel_directory(version)
        with agent, self.disk.socket_for_qemu as disk:
            command = [
                "qemu-system-x86_64", "-nodefaults", "-nic", "none", "-display", "none", "-no-reboot",
                *PROCESSOR, "-m", "1G", "-serial", f"file:{self.console}",
                "-kernel", kernel / "vmlinuz", "-append", KERNEL_OPTIONS,
                "-initrd", _create_initrd(kernel, self.directory),
                "-chardev", f"socket,id=agent,fd={agent.fileno()}",
                "-device", "virtio-serial-pci,max_ports=2", "-device", "virtserialport,chardev=agent",
                "-blockdev", f"nbd,node-name=disk,server.type=fd,server.str={disk.fileno()}",
                "-device", "virtio-blk-pci,drive=disk,werror=report,discard=off,write-zeroes=off",
            ]  # fmt: skip
            sockets = [agent.fileno(), disk.fileno()]
            self.qemu = start_child(command, stdin=subprocess.DEVNULL, pass_fds=sockets)
        assert self.run("uname -r").startswith(f"{version}.")

    def is_running(self):
        return self.qemu.poll() is None

    def close(self):
        self.qemu.kill()
        self.qemu.wait()
        self.responses.close()
        self.socket.close()

    def kernel_messages(self):
        return self.console.read_text(errors="replace")

    def exchange(self, number, data):
        """One request to the agent. Returns the status and the data of the response."""
        try:
            self.socket.sendall(HEADER.pack(number, len(data)) + data)
            status, size = HEADER.unpack(self.responses.read(HEADER.size))
            return status, self.responses.read(size)
        except (OSError, struct.error) as error:
            self.close()
            problem = f"the virtual machine does not answer {data[:200]}: {error}"
            raise AssertionError(f"{problem}\n{self.kernel_messages()[-4000:]}") from None

    def run(self, command):
        """Runs a shell command, which must succeed. Returns all that it has printed."""
        status, output = self.exchange(0, f"exec < /dev/null > /tmp/output 2>&1\n{command}".encode())
        output = output.decode(errors="replace")
        assert status not in CRASH_STATUSES, f"{command} has crashed with status {status}: {output}"
        if status != 0:
            raise CommandFailed(command, status, output)
        return output

    def succeeds(self, command):
        try:
            self.run(command)
        except CommandFailed:
            return False
        return True


class GuestClient(Client):
    """A client of a node in the virtual machine. Each request has a new connection."""

    def __init__(self, guest, port):
        self.guest, self.port, self.last_id, self.response = guest, port, 0, None

    def send_bytes(self, data):
        status, self.response = self.guest.exchange(self.port, data)
        if status != 0:
            raise EOFError(f"no node answers at port {self.port}")

    def receive_frame(self):
        return self.response
