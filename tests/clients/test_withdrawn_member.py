"""Clients whose only endpoint, or first one, is a member with a hanging disk or data that differs."""

import pytest

from lib.cluster import RAFTKVCTL
from lib.damage import FRAGILE
from lib.faults import ctl_patiently, damage, make_leader, needs_preload, restart_with_fault
from lib.waiting import PATIENT, wait_until


def queue_length(node, prefix):
    with node.client() as client:
        return len(client.call("list", prefix=prefix).items)


def start_in_queue(programs, healthy, prefix, *command):
    before = queue_length(healthy, prefix)
    program = programs.start("contender", *command)
    program.wait_until("it is queued", lambda: queue_length(healthy, prefix) > before)
    return program


def queue_up(programs, healthy, sick):
    """Returns the holder of a lock, and a waiter that knows only the sick member."""
    commands = [(RAFTKVCTL, f"--endpoints={node.client_address}", "lock", "door") for node in (healthy, sick)]
    holder = start_in_queue(programs, healthy, b"locks/", *commands[0], "--", "sleep", "3600")
    return holder, start_in_queue(programs, healthy, b"locks/", *commands[1], "--", "echo", "acquired")


@pytest.fixture
def differing(programs, make_cluster):
    """A healthy member, and one whose data differs."""
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    sick, healthy, _ = cluster.nodes
    cluster.put(sick, b"key", FRAGILE)
    damage(cluster, sick)
    wait_until("another member leads", lambda: cluster.leader() is not sick)
    return healthy, sick


@needs_preload
def test_a_waiter_gets_the_lock_although_the_disk_of_its_member_starts_to_hang(programs, make_cluster):
    cluster = make_cluster(3)
    sick, healthy, _ = cluster.nodes
    switch = restart_with_fault(cluster, sick, "HANGING_DISK")
    make_leader(cluster, healthy)
    holder, waiter = queue_up(programs, healthy, sick)
    switch.touch()
    try:
        cluster.put(healthy, b"key", b"value")
        wait_until(
            "it is stalled", lambda: "not responding" in ctl_patiently(sick, "get", "--stale", "key").stderr
        )
        holder.process.terminate()
        waiter.wait_for_output("acquired")
    finally:
        switch.unlink()


def test_waiters_on_a_member_that_differs_get_the_lock_or_leave_the_queue(programs, differing):
    healthy, sick = differing
    hold = ["etcdctl", f"--endpoints={healthy.etcd_address}", "lock", "gate"]
    start_in_queue(programs, healthy, b"gate/", *hold)
    go_waiter = programs.start("etcdctl", "etcdctl", f"--endpoints={sick.etcd_address}", "lock", "gate")
    holder, waiter = queue_up(programs, healthy, sick)
    holder.process.terminate()
    waiter.wait_for_output("acquired")
    go_waiter.wait_for_output("differs")
    assert queue_length(healthy, b"gate/") == 1


def test_a_backup_of_a_member_that_differs_fails_or_uses_the_next_endpoint(programs, differing):
    healthy, sick = differing
    save = ("etcdctl", f"--endpoints={sick.etcd_address}", "snapshot", "save", "refused")
    errors = programs.run(*save, succeeds=False)
    assert "differs" in errors and "retrying" not in errors
    programs.run(RAFTKVCTL, f"--endpoints={sick.client_address},{healthy.client_address}", "backup", "saved")
    assert FRAGILE in (programs.directory / "saved").read_bytes()
