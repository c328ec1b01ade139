"""After a machine gets another cluster, root must not fail over to the old one, which may still run."""

import shutil

import pytest

from lib.machines import form_cluster, purge, stop, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

NOT_FOUND = 12


def purge_and_configure_another_node(machine):
    purge(machine)
    write(machine.etc / "another.conf", "[Node]", "ListenPeer=127.0.0.1:5712", "ListenClient=127.0.0.1:5711")


def init(machine, network, prepare=purge):
    prepare(machine)
    machine.ok("init", "--force", f"--name={machine.name}")


def init_beside_another_node(machine, network):
    init(machine, network, purge_and_configure_another_node)


def restore(machine, network):
    machine.ok("init", f"--restore={machine.directory}/backup", "--force")


def restore_after_purge(machine, network):
    saved = shutil.copytree(machine.etc / "authority", machine.directory / "authority")
    purge(machine)
    machine.ok("init", f"--restore={machine.directory}/backup", f"--authority={saved}")


def recover(machine, network):
    machine.ok("recover", "--yes", "--force")
    machine.launch(machine.name)
    assert machine.ok("recover", "--yes", "--force")["finished"]
    stop(machine)


def join(machine, network, prepare=purge):
    [other] = form_cluster(network, 1)
    prepare(machine)
    machine.ok("join", "--force", other.ok("invite", machine.name)["token"])


def join_beside_another_node(machine, network):
    join(machine, network, purge_and_configure_another_node)


@pytest.mark.parametrize(
    "change, index",
    [
        (init, 0),
        (init_beside_another_node, 0),
        (restore, 0),
        (restore, 2),
        (restore_after_purge, 0),
        (recover, 0),
        (recover, 2),
        (join, 0),
        (join_beside_another_node, 0),
    ],
)
def test_root_does_not_write_to_the_old_cluster_while_the_new_node_is_down(network, change, index):
    """Root has a certificate on the first machine, and none on the others."""
    old = form_cluster(network, 3)
    machine = old.pop(index)
    machine.ok("put", "key", "value")
    machine.ok("backup", machine.directory / "backup")
    stop(machine, *old)
    change(machine, network)
    for each in old:
        each.launch(each.name)
    wait_until("the old cluster serves", lambda: old[0].ctl("get", "key").returncode == 0)

    put = machine.ctl("put", "stray", "value")
    assert old[0].ctl("get", "stray").returncode == NOT_FOUND
    assert put.returncode != 0
    assert not [each.name for each in old if f"192.0.2.1{each.name[-1]}:" in put.stderr]
