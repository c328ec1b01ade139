"""Uses features one after another. What one feature leaves in a directory or a cluster must not break the
next."""

from lib.cluster import assert_only_known_files
from lib.machines import write
from lib.recordings.machines import SECRET, join, offline, repair, restart, wait_until_healthy
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

FIRST_WITH_REPAIRS = "d694d49f"


def move_and_repair(first, third):
    def move(_):
        write(third.etc / "db-3.conf.d/moved.conf", "[Node]", "ListenPeers=192.0.2.13:4812",
              "AdvertisePeers=192.0.2.13:4812")  # fmt: skip

    restart(third, move)
    wait_until("it has moved", lambda: "192.0.2.13:4812" in first.ctl("members").stdout)
    wait_until_healthy(first)
    repair(third, "state/*/manifest")


@needs_mounts
def test_a_restored_repaired_upgraded_and_moved_cluster_can_be_administered(unpack_recording, network):
    recording = unpack_recording("past", FIRST_WITH_REPAIRS)
    *members, application = [recording.add_machine(network) for _ in range(4)]
    first, second, third = members
    for machine in members:
        machine.launch(machine.name)
    wait_until_healthy(first)
    move_and_repair(first, third)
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
