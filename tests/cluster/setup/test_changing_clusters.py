"""After a machine has changed to another cluster, neither root nor the node goes back to the old cluster,
even if that is running."""

import re
import shutil

import pytest

from lib.cluster import run
from lib.machines import form_cluster, purge, refusal, set_up, stop, write
from lib.residents import REFUSAL
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

NOT_FOUND = 12
CLIENT_CONF = ".config/raftkv/client.conf"


def purge_and_configure_another_node(machine):
    purge(machine)
    listeners = "ListenPeers=127.0.0.1:5712", "ListenClients=127.0.0.1:5711"
    write(machine.etc / "another.conf", "[Node]", *listeners)


def init(machine, network, prepare=purge):
    prepare(machine)
    machine.ok("init", "--force", f"--name={machine.name}")


def init_beside_another_node(machine, network):
    init(machine, network, purge_and_configure_another_node)


def restore(machine, network):
    machine.ok("init", "--replace", f"--restore={machine.directory}/backup", "--force")


def restore_after_purge(machine, network):
    saved = shutil.copytree(machine.etc / "authority", machine.directory / "authority")
    purge(machine)
    machine.ok("init", "--replace", f"--restore={machine.directory}/backup", f"--authority={saved}")


def begin_to_recover(machine, network):
    machine.ok("recover", "--yes", "--force")


def recover(machine, network):
    begin_to_recover(machine, network)
    machine.launch(machine.name)
    assert machine.ok("recover", "--yes", "--force")["finished"]
    stop(machine)


def join(machine, network, prepare=purge):
    [other] = form_cluster(network, 1)
    prepare(machine)
    machine.ok("join", "--force", other.ok("invite", machine.name)["token"])


def join_beside_another_node(machine, network):
    join(machine, network, purge_and_configure_another_node)


def restart(*machines):
    for machine in machines:
        machine.launch(machine.name)
    wait_until("the old cluster serves", lambda: machines[0].ctl("get", "key").returncode == 0)


def restore_elsewhere(network, machine, purpose="--replace"):
    new, authority = network.add(), machine.etc / "authority"
    command = [
        "init",
        purpose,
        f"--restore={machine.directory}/backup",
        f"--authority={authority}",
        "--force",
    ]
    new.ok(*command)
    new.launch(new.name)
    new.ok(*command)
    return new


def form_and_stop(network, index, has_client_conf=False):
    """Forms and stops a cluster. Returns the machine at `index`, which has a backup, and the others."""
    old = form_cluster(network, 3)
    machine = old.pop(index)
    if has_client_conf:
        machine.ok("join", machine.ok("invite", "--user=admin")["token"])
    machine.ok("put", "key", "value")
    machine.ok("backup", machine.directory / "backup")
    stop(machine, *old)
    return machine, old


@pytest.mark.parametrize(
    "change, index, has_client_conf",
    [
        (init, 0, False),
        (init_beside_another_node, 0, False),
        (restore, 0, False),
        (restore, 2, False),
        (restore, 2, True),
        (restore_after_purge, 0, False),
        (begin_to_recover, 0, False),
        (recover, 2, False),
        (recover, 2, True),
        (join, 2, True),
        (join_beside_another_node, 0, False),
    ],
)
def test_root_does_not_write_to_the_old_cluster_while_the_new_node_is_down(
    network, change, index, has_client_conf
):
    """On the first machine, root always has a certificate. On the others, root has a certificate and a
    client.conf only with `has_client_conf`."""
    machine, old = form_and_stop(network, index, has_client_conf)
    change(machine, network)
    restart(*old)

    put = machine.ctl("put", "stray", "value")
    assert old[0].ctl("get", "stray").returncode == NOT_FOUND
    # The put succeeds only after a join, because the joined cluster has another member to serve it.
    assert (put.returncode == 0) == (change in (join, join_beside_another_node))
    if change in (begin_to_recover, recover):
        assert REFUSAL in put.stderr
    else:
        assert not [each.name for each in old if f"192.0.2.1{each.name[-1]}:" in put.stderr]


def test_the_old_cluster_does_not_repair_a_node_that_is_joining_another(network):
    """Both clusters have the same CA, and the old one still counts the node as a member."""
    machine, old = form_and_stop(network, 2)
    restart(*old)
    new = restore_elsewhere(network, machine, "--copy")
    token = new.ok("invite", machine.name)["token"]
    machine.ok("join", "--force", token)
    machine.launch(machine.name)
    journal = machine.directory / f"{machine.name}.journal"
    wait_until("it is called", lambda: re.search("does not return|needs a repair", journal.read_text()))

    assert machine.ok("join", "--force", token)["finished"]
    assert "needs a repair" not in journal.read_text()
    machine.ok("put", "new", "value")
    assert new.ok("get", "new")["value"] == "value"

    stop(machine)
    old[0].ok("member", "remove", machine.name)
    set_up(machine, "join", "--force", old[0].ok("invite", machine.name)["token"])
    refusal(machine.ctl("get", "new"), NOT_FOUND)


def test_a_first_join_leaves_the_client_conf_of_another_cluster_alone(network):
    [first] = form_cluster(network, 1)
    first.ok("backup", first.directory / "backup")
    copy, machine = restore_elsewhere(network, first), network.add()
    machine.ok("join", copy.ok("invite", "--user=admin")["token"])
    before = (machine.home / CLIENT_CONF).read_text()
    set_up(machine, "join", first.ok("invite", machine.name)["token"])
    assert (machine.home / CLIENT_CONF).read_text() == before


def test_a_home_directory_that_cannot_be_written_does_not_stop_a_recovery(network):
    machine, _ = form_and_stop(network, 2, has_client_conf=True)
    run(*machine.enter, "mount", "--bind", "--read-only", machine.home, machine.home).check_returncode()
    assert "may reach the old cluster" in refusal(machine.ctl("recover", "--yes", "--force"), 0)
