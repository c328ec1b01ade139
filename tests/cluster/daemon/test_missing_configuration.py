"""A node that has run with a configuration does not fall back to the defaults when the configuration is
missing."""

import shutil
import signal

import pytest

from lib.cluster import RAFTKVD, run
from lib.machines import Machine, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

EX_CONFIG = 78
GONE = "/etc/raftkv/n1.conf does not exist, but node n1 has run with a configuration"


@pytest.fixture
def machine(directory):
    made = Machine(directory, with_bus=False)
    yield made
    made.close()


def daemon(machine, *options):
    return run(*machine.enter, "timeout", "20", RAFTKVD, "--bus=none", *options, "n1")


def assert_refused(machine, *options):
    result = daemon(machine, *options)
    assert result.returncode == EX_CONFIG and GONE in result.stderr, result.stderr
    assert "is valid" not in result.stdout


def reload(machine, expected):
    machine.nodes["n1"].send_signal(signal.SIGHUP)
    wait_until(expected, lambda: expected in (machine.directory / "n1.journal").read_text())


@pytest.mark.parametrize("place", ["n1.conf", "n1.conf.d/own.conf"])
@pytest.mark.parametrize("setting", ["", "DataDirectory=/var/lib/elsewhere"])
def test_no_start_reload_or_recovery_without_the_file(machine, place, setting):
    file = write(machine.etc / place, "[Node]", "Bootstrap=yes", setting)
    machine.launch("n1")
    machine.ok("put", "key", "value")
    kept = file.rename(machine.directory / "kept")
    reload(machine, GONE)
    machine.stop("n1")
    for options in [], ["--check-config"], ["--recover", "--yes"]:
        assert_refused(machine, *options)

    kept.rename(file)
    machine.launch("n1")
    assert machine.ok("get", "key")["value"] == "value"


def test_drop_ins_do_not_replace_the_file_but_may_be_removed(machine):
    file = write(machine.etc / "n1.conf", "[Node]", "Bootstrap=yes")
    drop_in = write(machine.etc / "n1.conf.d/own.conf", "[Node]", "MaxConnections=50")
    machine.launch("n1")
    machine.stop("n1")
    file.unlink()
    assert_refused(machine)
    assert daemon(machine, "--verify").returncode == 0
    write(file)
    drop_in.unlink()
    machine.launch("n1")


def test_a_node_that_never_had_a_file_needs_none(machine):
    unknown = daemon(machine, "--check-config")
    assert unknown.returncode == EX_CONFIG and "no such file" in unknown.stderr
    machine.launch("n1")
    machine.stop("n1")
    machine.launch("n1")
    checked = daemon(machine, "--check-config")
    assert checked.returncode == 0 and checked.stdout.endswith("does not exist; n1 uses the defaults\n")
    reload(machine, "0 changes applied")

    file = write(machine.etc / "n1.conf", "[Node]", "SlowRequestSec=7s")
    reload(machine, "1 changes applied")
    file.unlink()
    wait_until("the file is needed", lambda: GONE in daemon(machine, "--check-config").stderr)


@pytest.mark.parametrize("setting", ["ListenPeers=127.0.0.1:5712", "ListenClients=127.0.0.1:5711", ""])
def test_data_of_an_earlier_release_shows_by_its_addresses_that_it_had_a_file(machine, setting):
    file = write(machine.etc / "n1.conf", "[Node]", "Bootstrap=yes", setting)
    machine.launch("n1")
    machine.ok("put", "key", "value")
    machine.stop("n1")
    file.unlink()
    (machine.data / "n1/configured").unlink(missing_ok=True)
    if not setting:
        renewed = write(machine.data / "n1/tls.crt")
        assert_refused(machine)
        renewed.unlink()
        machine.launch("n1")
        assert machine.ok("get", "key")["value"] == "value"
        return
    assert_refused(machine)
    assert_refused(machine)
    shutil.rmtree(machine.data / "n1")
    machine.launch("n1")


def test_a_node_from_init_needs_its_file_even_on_loopback_and_without_a_record(machine):
    machine.ok("init", "--name=n1", "--address=127.0.0.1")
    (machine.etc / "n1.conf").unlink()
    assert_refused(machine)
