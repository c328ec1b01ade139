"""One member of the real etcd on loopback. RAFTKV_ETCD names a program other than Debian's."""

import os
import re
import subprocess
from pathlib import Path

from lib.cluster import free_port, run
from lib.etcd_command import initial_cluster
from lib.processes import start_process
from lib.waiting import LIMIT, wait_until

PROGRAM = os.environ.get("RAFTKV_ETCD", "/usr/bin/etcd")
# etcd 3.4 has no etcdutl; its etcdctl has the same commands.
ETCDUTL = Path(PROGRAM).with_name("etcdutl" if Path(PROGRAM).with_name("etcdutl").exists() else "etcdctl")


def restore_member(member, file, members, *options, tool=ETCDUTL):
    """Restores a snapshot with etcd's own tool, for a member of raftkv-etcd. Returns its messages."""
    flags = ["--name", member.name, "--data-dir", member.data, "--initial-cluster", initial_cluster(members)]
    flags += ["--initial-advertise-peer-urls", member.peer_url]
    result = run(tool, "snapshot", "restore", file, *flags, *options)
    assert result.returncode == 0, result.stderr
    return result.stderr


class RealEtcd:
    def __init__(self, directory, *options, scheme="http"):
        self.etcd_address = f"127.0.0.1:{free_port()}"
        self.url = f"{scheme}://{self.etcd_address}"
        self.data = directory / "etcd"
        self.journal = directory / "etcd.journal"
        banner = subprocess.check_output([PROGRAM, "--version"], text=True)
        self.version = tuple(map(int, re.search(r"(\d+)\.(\d+)\.(\d+)", banner).groups()))
        peer = f"http://127.0.0.1:{free_port()}"
        self.command = [
            PROGRAM,
            f"--data-dir={self.data}",
            f"--listen-client-urls={self.url}",
            f"--advertise-client-urls={self.url}",
            f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}",
            f"--initial-cluster=default={peer}",
            *options,
        ]

    def __enter__(self):
        self.is_new = not self.data.exists()
        self.process = start_process(self.command, self.journal, {"ETCD_UNSUPPORTED_ARCH": "arm64"})
        wait_until("etcd serves", self._serves)
        return self

    def _serves(self):
        said = self.journal.read_text()
        assert self.process.poll() is None, said[-2000:]
        if self.is_new and self.version >= (3, 6) and "updated storage version" not in said:
            return False  # until etcd updates its storage version, its files look like those of 3.5
        return re.search("serving (insecure )?client", said) and "enabled capabilities" in said

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait(LIMIT)
