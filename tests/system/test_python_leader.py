"""The unit that docs/guide/python.md gives for a leader with END_PROCESS."""

import time

import pytest
from documents import blocks, section

from hosts import Host, wait_until

pytestmark = pytest.mark.long

RECIPE = section("docs/guide/python.md#use-the-package", "### End the process")
OUTAGE_SECONDS = 60


@pytest.fixture
def host(work, root, bare_hosts, packages):
    host = Host(work, root, 62)
    host.boot()
    packages.install(host)
    packages.for_python().install(host)
    yield host
    host.scrap()


def test_the_leader_returns_after_an_outage_of_a_minute(host):
    [program], [unit] = blocks(RECIPE, "python"), blocks(RECIPE, "ini")
    program = f"import signal, raftkv\nstore = raftkv.Client()\n{program.rstrip()}\n    signal.pause()\n"
    host.write("/usr/local/lib/scheduler.py", program)
    host.write("/etc/systemd/system/scheduler.service", unit)
    host.run("raftkvctl", "init", "--name=first")
    host.run("systemctl", "start", "scheduler")
    wait_until("it leads", lambda: host.run("raftkvctl", "get", "app/plan"))
    host.run("raftkvctl", "delete", "app/plan")

    host.run("systemctl", "stop", "raftkv@first")
    time.sleep(OUTAGE_SECONDS)
    said = host.journal("--unit=scheduler")
    assert "Ending the process" in said and said.count("raftkv.Unavailable") > 5
    host.run("systemctl", "start", "raftkv@first")
    wait_until("it leads again", lambda: host.run("raftkvctl", "get", "app/plan"))
