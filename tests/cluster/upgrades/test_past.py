"""Uses features one after another. What one feature leaves in a directory or a cluster must not break the
next."""

import pytest

from lib.cluster import RAFTKVCTL, RAFTKVD, assert_only_known_files, run
from lib.damage import lose_keys, lose_log
from lib.faults import damaged_member_behind_proxy
from lib.machines import Network, write
from lib.releases import WITH_REPAIRS, build_release
from lib.secured import says
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, PATIENT, wait_until

SECRET = "the-password-of-the-shop"


@pytest.mark.parametrize("phase", ["waits for the leader", "receives the data"])
@pytest.mark.parametrize("harm", [lose_keys, lose_log])
@pytest.mark.parametrize("release", WITH_REPAIRS)
def test_a_repair_that_a_release_has_begun_is_finished(make_cluster, release, harm, phase):
    cluster = make_cluster(0, PATIENT)
    cluster.program = build_release(release) / "src/daemon/raftkvd"
    with damaged_member_behind_proxy(cluster.start(1), harm) as (node, proxy):
        if phase == "receives the data":
            proxy.allow(4 << 20)
            wait_until("a part has arrived", lambda: not proxy.passes.is_set())
        node.kill()
        assert (node.data / ("damaged" if phase == "receives the data" else "stand-in")).exists()
        assert "The repair has finished" not in node.said()
        proxy.allow()
        node.program = RAFTKVD
        node.launch()
        says(node, "The repair has finished")
        assert node.contents() == cluster.leader().contents()


def test_0_4_0_refuses_a_state_that_has_used_protocol_8(make_cluster):
    [node] = make_cluster(1).nodes
    with node.client() as client:
        client.call("grant_lease", ttl_ms=60_000)
    node.stop()
    node.program = build_release(WITH_REPAIRS[0]) / "src/daemon/raftkvd"
    assert "has format 7" in node.fails_to_start()[1]


@pytest.fixture
def machines(directory):
    network = Network(directory)
    yield [network.add() for _ in range(4)]
    network.close()


def set_up(machine, *command):
    machine.launch(machine.ok(*command)["name"])
    assert machine.ok(*command)["finished"]


def join(machine, member):
    set_up(machine, "join", member.ok("invite", machine.name)["token"])


def offline(machine, *words):
    result = run(*machine.enter, machine.raftkvd, machine.name, *words, variables=machine.variables)
    assert result.returncode == 0, result.stdout + result.stderr


def restart(machine, change):
    machine.nodes[machine.name].terminate()
    machine.nodes[machine.name].wait(LIMIT)
    machine.stop(machine.name)
    change(machine.data / machine.name)
    machine.launch(machine.name)


def wait_until_healthy(machine):
    wait_until("all members are well", lambda: machine.ctl("health", "--strict").returncode == 0)


def repair(machine, lost):
    restart(machine, lambda data: next(data.glob(lost)).unlink())
    journal = machine.directory / f"{machine.name}.journal"
    wait_until("it is repaired", lambda: "The repair has finished" in journal.read_text())
    wait_until_healthy(machine)


def give_a_past(first, second, third):
    def restore(data):
        data.rename(data.parents[1] / "before-the-restore")
        offline(first, "--restore=/var/lib/backup")

    def move(_):
        write(third.etc / "db-3.conf.d/moved.conf", "[Node]", "ListenPeers=192.0.2.13:4812",
              "AdvertisePeers=192.0.2.13:4812")  # fmt: skip

    released = build_release(WITH_REPAIRS[0]) / "src"
    for machine in first, second, third:
        machine.raftkvctl, machine.raftkvd = released / "client/raftkvctl", released / "daemon/raftkvd"
    set_up(first, "init")
    first.ok("put", "shop/password", SECRET)
    first.ok("backup", "/var/lib/backup")
    restart(first, restore)
    for machine in second, third:
        join(machine, first)
    wait_until_healthy(first)
    repair(second, "log/floor")
    for machine in third, second, first:
        machine.raftkvctl, machine.raftkvd = RAFTKVCTL, RAFTKVD
        restart(machine, lambda _: None)
        wait_until_healthy(machine)
    restart(third, move)
    wait_until("it has moved", lambda: "192.0.2.13:4812" in first.ctl("members").stdout)
    wait_until_healthy(first)
    repair(third, "state/*/manifest")


@needs_mounts
def test_a_restored_repaired_upgraded_and_moved_cluster_can_be_administered(machines):
    *members, application = machines
    first, second, third = members
    give_a_past(*members)
    for machine in members:
        machine.ok("transfer-leadership", machine.name)
        revision = machine.ok("put", "shop/leader", machine.name)["revision"]
        machine.ok("delete", "shop/leader")
        assert machine.ok("revert", "shop/leader", f"--to={revision}", "--yes")["restored"] == 1
        for words in "status", "verify", "usage", "snapshot", "backup /var/lib/new", "check /var/lib/new":
            machine.ok(*words.split())
        assert_only_known_files(machine.data / machine.name)
    third.ok("compact", str(revision))
    third.ok("demote-voter", "db-2")
    third.ok("member", "add", "db-2", "192.0.2.12:4712")
    third.ok("role", "set", "shop", "read:shop/")
    application.ok("join", second.ok("invite", "--user=shop", "--role=shop")["token"])
    application.ok("certificate", "renew")

    second.ok("leave", "--yes")
    assert list(second.data.iterdir()) == []
    join(second, third)
    wait_until_healthy(second)

    for machine in members:
        machine.stop(machine.name)
        offline(machine, "--verify")
    offline(third, "--salvage=/var/lib/salvaged")
    offline(third, "--recover", "--yes")
    third.launch(third.name)
    (first.data / "db-1/identity").unlink()
    first.ok("leave", "--yes", "--force")
    assert list(first.data.iterdir()) == []
    join(first, third)
    assert application.ok("get", "shop/password")["value"] == SECRET
    first.ok("verify")
