"""Some cluster tests once more, on a booted host, with each node run as the unit that ships: whatever the
unit takes away from the daemon, it has to do without it."""

import re
import subprocess
from pathlib import Path

import pytest

from hosts import Host
from lib import rotation
from packages import REPOSITORY

PLACE = Path("/srv/raftkv")
LIMIT = 1800  # seconds
# The tests in which the daemon does something that a sandbox could forbid: with files, sockets or the bus.
SELECTED = [
    "daemon/test_start.py", "interfaces/test_bus.py", "keys/test_consistency.py",
    "members/test_joining.py", "members/test_moving.py", "members/test_snapshots.py", "recovery/test_backup.py",
    "recovery/test_crashes.py", "recovery/test_disaster.py", "security/test_passwords.py", "security/test_tls.py",
]  # fmt: skip


@pytest.fixture
def host(work, root, bare_hosts, packages):
    host = Host(work, root, 7)
    host.boot()
    packages.install(host)
    tracked = subprocess.run(["git", "-C", REPOSITORY, "ls-files", "-z"], capture_output=True, check=True).stdout
    with subprocess.Popen(
        ["tar", "-C", REPOSITORY, "--null", "--files-from=-", "-cf", "-"], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as tar:
        tar.stdin.write(tracked)
        tar.stdin.close()
        host.run("mkdir", "-p", PLACE)
        subprocess.run(host.enter("tar", "-C", PLACE, "-xf", "-"), stdin=tar.stdout, check=True)
    host.run(
        "sh", "-ec",
        f"""
        mkdir -p {PLACE}/built/src/daemon {PLACE}/built/src/client {PLACE}/built/bench {PLACE}/tmp
        ln -s /usr/sbin/raftkvd {PLACE}/built/src/daemon
        ln -s /usr/bin/raftkvctl {PLACE}/built/src/client
        ln -s /usr/bin/raftkv-bench {PLACE}/built/bench
        """,
    )  # fmt: skip
    yield host
    host.scrap()


@pytest.mark.rotating
def test_the_cluster_tests_pass_with_nodes_that_are_units(host, capsys):
    files = [f"tests/cluster/{name}" for name in rotation.share(SELECTED)]
    with capsys.disabled():
        print(f"\nRotation: {len(files)} of {len(SELECTED)} files with nodes as units:", *files)
    said = host.run(
        "env", "--chdir", PLACE, f"TMPDIR={PLACE}/tmp", f"RAFTKV_BUILD={PLACE}/built", "RAFTKV_AS_UNITS=yes",
        "/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-n", "3", "--dist", "loadfile",
        "--rootdir=.", "-rpfE", *files, limit=LIMIT,
    )  # fmt: skip
    assert set(re.findall(r"^PASSED ([^:]+)::", said, re.MULTILINE)) == set(files), said
