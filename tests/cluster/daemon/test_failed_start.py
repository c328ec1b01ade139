"""A start that fails changes nothing, because systemd repeats it without end."""

import itertools
import os
import socket
from types import SimpleNamespace

import pytest

from lib.cluster import free_port
from lib.damage import flip
from lib.processes import AS_UNITS
from lib.waiting import SANITIZED


def files_of(node):
    """A replaced file differs even if its content is the same."""
    files = [node.data, *node.data.rglob("*")]
    return {file: (file.stat().st_ino, file.stat().st_mtime_ns) for file in files}


def assert_refused(node, reason):
    before = files_of(node)
    status, said = node.fails_to_start()
    assert status == 1 and reason in said, said
    assert files_of(node) == before, reason


def configure(node, *settings):
    node.settings = [*settings, "[TLS]", "AllowPlain=yes"]
    node.write_configuration()


@pytest.fixture
def node(make_node):
    """A stopped node with data."""
    node = make_node(bootstrap=True)
    node.start()
    with node.client() as client:
        client.put(b"key", b"value")
    node.stop()
    return node


def test_an_address_that_cannot_be_used_changes_nothing(node):
    with socket.create_server(("127.0.0.1", free_port())) as other:
        taken = f"127.0.0.1:{other.getsockname()[1]}"
        advertised = [f"Advertise{what}=node.invalid:{i}" for i, what in enumerate(["Peers", "Clients"], 1)]
        for key in "ListenPeers", "ListenClients", "ListenEtcd", "ListenMetrics":
            of_another_setting = f"0.0.0.0:{node.client_port if key == 'ListenPeers' else node.peer_port}"
            for address in taken, "192.0.2.1:4711", "x" * 64 + ".invalid:4711", of_another_setting:
                configure(node, f"{key}={address}", *advertised)
                assert_refused(node, "Cannot listen on")
    configure(node)
    node.start()
    assert node.contents()[b"key"][0] == b"value"


def test_a_first_start_that_fails_creates_no_cluster(make_node):
    node = make_node(bootstrap=True, settings=["ListenPeers=192.0.2.1:4712", "[TLS]", "AllowPlain=yes"])
    assert "Cannot listen on" in node.fails_to_start()[1]
    assert not node.data.exists()


def test_a_bus_that_cannot_be_used_changes_nothing(node, make_cluster):
    node.bus = SimpleNamespace(address="unix:path=/nowhere/bus")
    assert_refused(node, "Cannot connect to the bus")
    [namesake] = make_cluster(1).nodes
    assert namesake.name == node.name
    node.bus = namesake.bus
    assert_refused(node, "is taken")


@pytest.mark.parametrize("file", ["state/current", "log/floor", "log/log.0000000001"])
def test_damage_that_cannot_be_repaired_changes_nothing(node, file):
    flip(node.data / file, 5 if "0001" not in file else 100)
    assert_refused(node, "damaged")


def test_a_second_start_names_the_directory_and_not_the_port(node, make_node, directory):
    node.start()
    second = make_node(place=directory / "second")
    second.configuration = node.configuration
    assert "is in use by another process" in second.fails_to_start()[1]


@pytest.mark.skipif(AS_UNITS or SANITIZED or os.getuid() != 0, reason="needs root, and no other threads")
def test_a_limit_on_threads_is_named(make_node, directory):
    user = 1_000_000 + os.getpid()  # the limit counts all threads of a user
    node = make_node(bootstrap=True, place=directory / "own")
    os.chown(node.data.parent, user, user)
    reader = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]
    for limit in itertools.count(1):
        node.launch(["setpriv", f"--reuid={user}", *reader, "prlimit", f"--nproc={limit}"])
        if f"at least {limit}," in node.said():
            break
        assert node.wait_for_exit() == 1 and "TasksMax=" in node.said().splitlines()[-1]
        assert not node.data.exists()
    node.wait_until_it_answers()
    with node.client() as client:
        client.put(b"key", b"value")
        assert client.get(b"key") == b"value"
