"""Upgrades of what releases from 0.3.0 on can set up: archives, clusters from init, and raftkv-etcd."""

import time
from contextlib import closing

import pytest

from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.machines import Network, add_user, form_cluster
from lib.releases import FROM_0_3, RELEASES, build_release
from lib.small_disks import needs_mounts
from lib.waiting import PATIENT, wait_until
from lib.writers import Writers, assert_nothing_is_lost


@pytest.fixture(params=FROM_0_3)
def release(request):
    return request.param


@pytest.fixture
def released(release):
    return build_release(release) / "src"


def test_a_released_archive_is_continued_and_restores_every_point(make_cluster, directory, released):
    cluster = make_cluster(0, PATIENT)
    cluster.program = released / "daemon/raftkvd"
    (node,) = cluster.start(1).nodes
    points = {}

    def archive_a_change(value, program):
        archiver.start(program=program)
        archiver.wait_until_it_has(0)
        revision = cluster.put(node, b"key", value).revision
        second = int(time.time()) + 1
        archiver.wait_until_it_has_time(second + 1)
        archiver.stop()
        points[str(revision)] = points[time.strftime("%FT%TZ", time.gmtime(second))] = value

    with Archiver(directory, f"--endpoints={node.client_address}") as archiver:
        archive_a_change(b"released", released / "client/raftkvctl")
        node.stop()
        node.program = RAFTKVD
        node.start()
        archive_a_change(b"upgraded node", released / "client/raftkvctl")
        archive_a_change(b"upgraded archiver", RAFTKVCTL)
    assert len(archiver.files("base")) == 1 and not archiver.files("gap")
    run(RAFTKVCTL, "check", archiver.place, check=True)
    for point, value in points.items():
        node.stop()
        node.wipe()
        run(*node.command(), f"--restore={archiver.place}", f"--until={point}", check=True)
        node.start()
        with node.client() as client:
            assert client.get(b"key") == value, point


def shape(value):
    """The members of a JSON object, and their types."""
    return {(name, type(member)) for name, member in value.items()}


def set_up(machine, *command):
    begun = machine.ok(*command)
    machine.launch(begun["name"])
    finished = machine.ok(*command)
    assert finished["finished"]
    return shape(begun) | shape(finished)


@needs_mounts
def test_a_cluster_from_a_released_init_keeps_its_certificates_and_invitations(network, release, released):
    first, second, third, application = [network.add() for _ in range(4)]
    for machine in first, second:
        machine.raftkvctl, machine.raftkvd = released / "client/raftkvctl", released / "daemon/raftkvd"
    initialized = set_up(first, "init")
    used = first.ok("invite", "db-2")
    joined = set_up(second, "join", used["token"])
    first.ok("role", "set", "app", "read:app/")
    first.ok("put", "app/key", "value")
    for_node, for_user = first.ok("invite", "db-3"), first.ok("invite", "--user=shop", "--role=app")
    invitations = first.ok("invitation", "list")["invitations"]

    for machine in second, first:
        machine.stop(machine.name)
        machine.raftkvctl, machine.raftkvd = RAFTKVCTL, RAFTKVD
        machine.launch(machine.name)
        wait_until("it accepts writes", lambda: first.ctl("put", "by", machine.name).returncode == 0)
        if machine is second and RELEASES[release] < 8:
            assert "db-1 runs a release before 0.5.0" in second.ctl("certificate", "rotate", "--yes").stderr
    kept = first.ok("invitation", "list")["invitations"]
    assert all(old.items() <= new.items() for old, new in zip(invitations, kept, strict=True))
    assert initialized <= shape(first.ok("init")) | {("start", str)}
    assert shape(used) <= shape(first.ok("invite", "db-9"))

    assert second.ok("--endpoints=192.0.2.11:4711", "whoami")["user"] == "admin"

    assert third.ctl("join", used["token"]).returncode != 0
    assert joined <= set_up(third, "join", for_node["token"])
    assert [member["role"] for member in first.ok("members")["members"]] == ["voter"] * 3
    application.ok("join", for_user["token"])
    assert application.ok("get", "app/key")["value"] == "value"
    application.ok("certificate", "renew")


def test_members_of_a_released_raftkv_etcd_are_upgraded_under_load(make_cluster, released):
    cluster = make_cluster(0)
    cluster.nodes += [Member(cluster.directory, f"etcd{number}") for number in (1, 2, 3)]
    for member in cluster.nodes:
        member.program = released / "etcd_command/raftkv-etcd"
        member.settings["initial-cluster"] = initial_cluster(cluster.nodes)
    cluster.start_all()
    cluster.put(cluster.leader(), b"key", b"value")
    cluster.wait_until_all_have_met()
    identities = [member.status().id for member in cluster.nodes]
    writers = Writers(cluster.nodes, count=3, writes=10**9).start()
    try:
        for member in cluster.nodes:
            member.stop()
            member.program = RAFTKV_ETCD
            member.start()
            goal = len(writers.acknowledged) + 50
            wait_until("more writes are acknowledged", lambda: len(writers.acknowledged) >= goal)
    finally:
        writers.stop()
    assert [member.status().id for member in cluster.nodes] == identities
    assert_nothing_is_lost(cluster, writers)
    assert all(member.contents()[b"key"][0] == b"value" for member in cluster.nodes)


@needs_mounts
def test_a_rotation_says_when_an_older_member_may_hide_that_a_machine_has_moved(directory):
    rotate = "certificate", "rotate", "--yes"
    with closing(Network(directory)) as network:
        first, second = form_cluster(network, 2)
        application = add_user(network, first, "shop")
        assert application.ok("--endpoints=192.0.2.11:4711", "whoami")["user"] == "shop"

        def restart(raftkvd):
            second.stop(second.name)
            second.raftkvd = raftkvd
            second.launch(second.name)
            wait_until("it accepts writes", lambda: second.ctl("put", "key", "value").returncode == 0)

        restart(build_release("8426d4df") / "src/daemon/raftkvd")
        assert first.ctl(*rotate, "--timeout=3").returncode != 0
        application.ok("--endpoints=192.0.2.12:4711", "certificate", "renew")
        application.ok("--endpoints=192.0.2.12:4711", "whoami")
        waiting = first.ctl(*rotate, "--timeout=3")
        assert "[users-behind]" in waiting.stderr and "upgrade all members" in waiting.stderr

        restart(RAFTKVD)
        application.ok("--endpoints=192.0.2.12:4711", "whoami")
        assert first.ok(*rotate)["finished"]
        assert application.ok("whoami")["user"] == "shop"
