"""A revoked user stays out, while root and a joining node always have a way in."""

import re
import shutil

import pytest

from lib.cluster import RAFTKVCTL, run, with_wrong_clock
from lib.machines import add_user, form_cluster, refusal, set_up, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts


def clock(machine, seconds):
    return with_wrong_clock(write(machine.directory / "clock", seconds))


def revoke(member, user, ahead=0):
    message = refusal(member.ctl("certificate", "revoke", "user", user, wrapper=clock(member, ahead)), 0)
    member.stop(member.name)
    member.launch(member.name)
    return message


def replace_certificate(member, defect):
    """Checks that root can work without its certificate, and gets a new one with the command that the
    messages suggest."""
    messages = refusal(member.ctl("user", "list"), 0), refusal(member.ctl("certificate", "renew"), 1)
    assert all(f"Root's certificate {defect}" in message for message in messages)
    [command] = set(re.findall('"(raftkvctl invite .*?)"', "".join(messages)))
    variables = member.variables | {"PATH": f"{RAFTKVCTL.parent}:{member.variables['PATH']}"}
    refusal(run(*member.enter, "sh", "-c", command, variables=variables), 0)
    assert refusal(member.ctl("user", "list", RAFTKV_TLS=str(member.home / ".config/raftkv")), 0) == ""


def test_a_revocation_holds_if_the_clock_is_behind(network):
    [member] = form_cluster(network, 1)
    user = add_user(network, member, "alice")
    message = revoke(member, "alice", ahead=-600)
    assert "Revoked all" in message and "warning" not in message
    assert "revoked" in refusal(user.ctl("whoami"), 1)
    add_user(network, member, "alice").ok("whoami")
    member.ok("invite", "db-9")
    assert "Revoked the open invitation" in refusal(member.ctl("certificate", "revoke", "node", "db-9"), 0)
    member.stop(member.name)
    for name in "alice", "admin":
        assert "not in force yet" in refusal(member.ctl("certificate", "revoke", "user", name), 7)


@pytest.mark.parametrize("with_bus", [True, False])
def test_root_outlasts_the_revocation_of_admin(network, with_bus):
    [member] = form_cluster(network, 1, with_bus=with_bus)
    for _ in "from init", "from join, with a client.conf":
        revoke(member, "admin", ahead=600)
        replace_certificate(member, "has been revoked")


def test_root_outlasts_a_rotation_with_a_revoked_certificate(network):
    [member] = form_cluster(network, 1)
    revoke(member, "admin")
    member.ok("certificate", "rotate", "--yes", "--stolen")
    replace_certificate(member, "has been revoked")


def test_another_revoked_user_in_roots_home_does_not_become_admin(network):
    [member] = form_cluster(network, 1)
    member.ok("join", "--force", member.ok("invite", "--user=shop", "--role=app")["token"])
    revoke(member, "shop")
    assert "revoked" in refusal(member.ctl("whoami"), 1)


def test_root_outlasts_a_certificate_from_a_clock_that_was_ahead(network):
    [member] = form_cluster(network, 1)
    backup = member.directory / "backup"
    member.ok("backup", backup)
    member.stop(member.name)
    enter, member.enter = member.enter, [*member.enter, *clock(member, 2 * 86400)]
    set_up(member, "init", "--replace", f"--restore={backup}", "--force")
    member.stop(member.name)
    member.enter = enter
    member.launch(member.name)
    obstacle = member.home / ".config/raftkv/tls.crt.spare"
    obstacle.mkdir()  # so that raftkvctl cannot renew the certificate by itself
    replace_certificate(member, "is not valid yet")


def test_a_token_from_before_a_rotation_is_explained(network):
    [member], new = form_cluster(network, 1), network.add()
    token = member.ok("invite", new.name)["token"]
    new.ok("join", token)
    member.ok("certificate", "rotate", "--yes", "--stolen")
    message = refusal(new.ctl("join", token), 1)
    assert "or the CA was replaced" in message and "you need a new invitation" in message


def test_join_continues_if_its_node_was_added_but_has_stored_nothing(network):
    [member], new = form_cluster(network, 1), network.add()
    token = member.ok("invite", new.name)["token"]
    new.ok("join", token)
    new.launch(new.name)
    data = new.data / new.name
    # Copy the data while the node runs, and do not restart it, because that would make the copy outdated.
    empty = shutil.copytree(data, new.directory / "empty", ignore=shutil.ignore_patterns("*.new"))
    member.ok("member", "add", new.name, "192.0.2.12:4712", "--nonvoter")
    wait_until("it has met the leader", lambda: new.ctl("status").returncode == 0)
    new.stop(new.name)
    shutil.rmtree(data)
    empty.rename(data)
    set_up(new, "join", token)
