"""Running members whose disk fails or hangs (programs/failing_disk.c), or whose data differs."""

from contextlib import contextmanager

import pytest

from lib.ctl import ctl
from lib.damage import damage_unnoticed, wait_until_flushed
from lib.processes import AS_UNITS
from lib.proxy import Proxy
from lib.values import MIB, random_value
from lib.waiting import BUILD, LIMIT, SANITIZED, wait_until

FAILING_DISK = BUILD / "tests/lib/programs/failing-disk.so"

needs_preload = pytest.mark.skipif(AS_UNITS or SANITIZED, reason="no library can be preloaded")


def start_on_hanging_disk(node):
    """Starts the node, and returns the path of a file. The node's log hangs while that file exists."""
    switch = node.configuration.with_suffix(".hangs")
    node.start(LD_PRELOAD=FAILING_DISK, HANGING_DISK=switch)
    return switch


def restart_with_fault(cluster, node, fault):
    """Restarts the node with a disk that can fail. Returns the file that turns the fault on; see
    failing_disk.c."""
    switch = node.configuration.with_suffix(".fault")
    node.stop()
    node.start(LD_PRELOAD=FAILING_DISK, **{fault: switch})
    cluster.wait_until_all_are_equal()
    return switch


def damage(cluster, node):
    cluster.wait_until_all_are_equal()
    node.stop()
    damage_unnoticed(node)
    node.start()
    make_leader(cluster, node)
    cluster.change("verify")
    wait_until("it has the alarm", lambda: alarms(node) == ["data-differs"])


@contextmanager
def damaged_member_behind_proxy(cluster, harm):
    """Yields a new, damaged non-voter, and the stalled proxy in front of its peer port. Its repair has to
    transfer at least 16 MiB."""
    node = cluster.make_node()
    with Proxy(node.peer_port) as proxy:
        node.settings = (f"AdvertisePeers={proxy.address}", *node.settings)
        node.write_configuration()
        node.start()
        cluster.change("add_nonvoter", name=node.name, peer_address=proxy.address)
        try:
            pairs = ((b"repaired/%d" % number, random_value(MIB)) for number in range(16))
            cluster.put_each(cluster.leader(), pairs)
            wait_until("it has the data", lambda: len(node.contents(b"repaired/")) == 16)
            wait_until_flushed(node)
            node.stop()
            harm(node)
            proxy.allow(0)
            node.start()
            yield node, proxy
        finally:
            node.kill()
            cluster.change("remove_server", name=node.name)


def make_leader(cluster, node):
    cluster.wait_until_all_have_met()
    cluster.change("transfer_leadership", name=node.name)
    assert cluster.leader() is node


def ctl_patiently(node, *words):
    return ctl(node, f"--timeout={LIMIT}", *words)


def alarms(node):
    return [alarm.name for alarm in node.status().alarms]
