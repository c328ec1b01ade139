"""What the set-up commands do with the units that depend on a machine's cluster."""

import re

import pytest

from hosts import Host, wait_until
from singletons import UNITS, overview

USUAL, APART = "raftkv-singleton@usual.service", "raftkv-singleton@apart.service"
SLEEP = "[Service]\nExecStart=sleep infinity\n"


@pytest.fixture
def machines(work, installed_root):
    hosts = [Host(work, installed_root, number) for number in (125, 126)]
    for host in hosts:
        host.boot()
    yield hosts
    for host in hosts:
        print(host.journal("--lines=40", "--output=short-precise"))
        host.scrap()


def ctl(host, *words, **options):
    return host.run("sh", "-c", 'raftkvctl "$@" 2>&1', "sh", *words, **options)


def wait_for_lock(member, unit):
    wait_until(f"{member.name} has the lock of {unit}", lambda: overview(member).get(unit, {}).get("host"))


def wait_for_status(host, instance, pattern):
    unit = f"raftkv-singleton@{instance}.service"
    wait_until(f"{unit} says {pattern}", lambda: re.fullmatch(pattern, host.show(unit, "StatusText")))


def test_units_follow_their_machine_unless_they_have_a_cluster_of_their_own(machines):
    host, other = machines
    other.run("raftkvctl", "init")

    def invite(*words):
        return other.run("raftkvctl", "invite", *words).strip()

    ctl(host, "join", "--directory=/etc/apart", invite("--user=apart", "--role=admin"))
    host.write("/etc/apart/variables", 'RAFTKV_CONFIG = "/etc/apart/client.conf"\n')
    host.write(f"{UNITS}/{APART}.d/cluster.conf", "[Service]\nEnvironmentFile=/etc/apart/variables\n")
    host.write(f"{UNITS}/apart.service", SLEEP)
    host.write(f"{UNITS}/usual.service", SLEEP)
    host.write(f"{UNITS}/multi-user.target.d/usual.conf", "[Unit]\nWants=usual.service\n")
    host.run("systemctl", "enable", "--now", USUAL, APART)
    host.run("systemd-run", "--unit=watcher", "raftkvctl", "--config=/etc/apart/client.conf", "watch", "key")
    wait_for_lock(other, "apart.service")
    process = host.show(APART, "MainPID")

    # A singleton may be enabled before its machine has a cluster.
    assert f"now use this cluster: {USUAL}." in ctl(host, "init")
    wait_for_lock(host, "usual.service")

    token = invite(host.name)
    assert f"into another cluster: {USUAL}." in host.fails("raftkvctl", "join", token).output
    ctl(host, "join", "--force", token)
    wait_for_lock(other, "usual.service")

    text = ctl(host, "leave", "--yes")
    assert f"Disabled and stopped {USUAL}." in text and f"as they are: watcher.service, {APART}." in text
    assert "usual.service can now be started without its lock, by multi-user.target" in text
    assert list(overview(other)) == ["apart.service"]

    # A rehearsal on a client's machine leaves its singleton in the real cluster.
    ctl(host, "join", invite("--user=web", "--role=admin"))
    host.run("systemctl", "start", USUAL)
    before = host.show(USUAL, "MainPID")
    ctl(host, "backup", "/root/backup")
    ctl(host, "init", "--rehearse", "--name=test", "--restore=/root/backup")
    ctl(host, "leave", "--name=test", "--force", "--yes")
    assert host.show(USUAL, "MainPID") == before

    # That machine becomes a member of the same cluster, and is then its only survivor.
    assert USUAL not in ctl(host, "join", invite(host.name))
    other.run("systemctl", "stop", f"raftkv@{other.name}")
    assert f"now use this cluster: {USUAL}." in ctl(host, "recover", "--yes")

    assert host.show(APART, "MainPID") == process
    assert f"Disabled and stopped {APART}." in ctl(host, "leave", "--yes", "--directory=/etc/apart", ok=(7,))
    wait_until("only the other one is left", lambda: host.show("usual", "ActiveState") == "active")
    assert host.show("apart", "ActiveState") == "inactive"


def test_a_singleton_enters_neither_a_rehearsal_nor_a_cluster_after_a_purge(machines, packages):
    host, other = machines
    ctl(other, "init")
    for machine in machines:
        machine.write(f"{UNITS}/usual.service", SLEEP)
    other.run("systemctl", "enable", "--now", USUAL)
    wait_for_lock(other, "usual.service")

    token = other.run("raftkvctl", "invite", "--user=apart", "--role=admin").strip()
    host.run("systemctl", "enable", USUAL)
    assert USUAL not in ctl(host, "join", "--directory=/etc/apart", token)
    ctl(host, "--config=/etc/apart/client.conf", "backup", "/root/backup")
    for name in "ca.crt", "ca.key":
        host.write(f"/root/authority/{name}", other.run("cat", f"/etc/raftkv/authority/{name}"))
    host.run("chmod", "-R", "go=", "/root/authority")
    ctl(host, "init", "--rehearse", "--name=test", "--restore=/root/backup", "--authority=/root/authority")
    host.run("systemctl", "start", USUAL)
    wait_for_status(host, "usual", "standby; waiting for the cluster.*")
    token = other.run("raftkvctl", "invite", host.name).strip()
    assert f"now use this cluster: {USUAL}." in ctl(host, "join", token)
    assert USUAL not in ctl(host, "leave", "--name=test", "--force", "--yes")
    wait_for_status(host, "usual", f"standby; active on {other.name}.*")

    ctl(other, "member", "remove", host.name)
    wait_until("the node has left", lambda: host.show(f"raftkv@{host.name}", "ActiveState") == "inactive")
    assert f"into another cluster: {USUAL}." in host.fails("raftkvctl", "init").output
    host.run("apt-get", "-y", "purge", "raftkv")
    host.run("systemctl", "restart", USUAL)  # it forgets its cluster, as in a reboot
    packages.install(host)
    assert f"into another cluster: {USUAL}." in host.fails("raftkvctl", "init").output
    assert host.show("usual", "ActiveState") == "inactive"

    # If a second timer already has a singleton, the status must not advise giving it one.
    timer = "[Timer]\nOnActiveSec=1d\nUnit=job.service\n"
    other.write(f"{UNITS}/job.service", SLEEP)
    other.write(f"{UNITS}/a.timer", f"[Unit]\nAfter=b.timer\n{timer}")
    other.write(f"{UNITS}/b.timer", timer)
    other.run("systemctl", "enable", "raftkv-singleton@a.timer.service", "raftkv-singleton@b.timer.service")
    other.run("systemctl", "start", "raftkv-singleton@a.timer.service")
    wait_for_status(other, "a.timer", ".*b.timer has a singleton too.*")


def test_a_running_singleton_has_its_lock_again_after_a_restore(machines):
    member, host = machines
    member.run("raftkvctl", "init")
    ctl(host, "join", member.run("raftkvctl", "invite", "--user=web", "--role=admin").strip())
    host.write(f"{UNITS}/usual.service", SLEEP)
    host.run("systemctl", "start", USUAL)
    wait_for_status(host, "usual", "active here")
    ctl(member, "backup", "/root/backup")
    host.run("systemctl", "restart", USUAL)  # the backup now has a key that nobody holds
    wait_for_status(host, "usual", "active here")
    before = host.show("usual", "MainPID")

    member.run("systemctl", "stop", "raftkv.target")
    ctl(member, "init", "--replace", "--restore=/root/backup", "--force")
    wait_until("the unit is started again", lambda: host.show("usual", "MainPID") not in (before, "0"))
    assert overview(member)["usual.service"]["host"] == host.name


def test_a_second_node_does_not_get_the_ports_of_one_that_is_stopped_but_enabled(machines):
    host = machines[0]
    ctl(host, "init", "--name=mistake")
    host.run("systemctl", "stop", "raftkv@mistake")
    host.run("mv", "/etc/raftkv/authority", "/root/")
    refused = host.complete("raftkvctl", "init", "--name=nodeA", ok=(13,))
    assert '"raftkvctl leave --name=mistake --force"' in refused.stderr
    host.run("systemctl", "disable", "raftkv@mistake")
    ctl(host, "init", "--name=nodeA")


@pytest.mark.long
def test_a_renewal_continues_as_the_new_owner_of_its_directory(machines):
    host, other = machines
    other.run("raftkvctl", "init", "--lifetime=1min")
    token = other.run("raftkvctl", "invite", "--user=shop", "--role=admin").strip()
    ctl(host, "join", "--directory=/etc/shop", token)
    for owner in "www-data", "nobody":
        host.run("chown", "-R", owner, "/etc/shop")
        wait_until(f"it runs as {owner}", lambda: host.run("pgrep", "--euid", owner, "raftkvctl"))
    first = host.run("cat", "/etc/shop/tls.crt")
    wait_until("the certificate is renewed", lambda: host.run("cat", "/etc/shop/tls.crt") != first)


@pytest.mark.long
def test_a_leave_that_fails_starts_the_singleton_again(machines):
    host, other = machines
    ctl(host, "init")
    ctl(other, "join", host.run("raftkvctl", "invite", other.name).strip())
    host.run("rm", "/etc/raftkv/authority/ca.key")  # or leave would refuse at once, to keep that key
    host.write(f"{UNITS}/usual.service", SLEEP)
    host.run("systemctl", "enable", "--now", USUAL)
    wait_for_lock(host, "usual.service")
    before = host.show(USUAL, "MainPID")
    other.run("systemctl", "stop", f"raftkv@{other.name}")
    assert "member remove" in host.fails("raftkvctl", "leave", "--yes").output
    other.run("systemctl", "start", f"raftkv@{other.name}")
    wait_until("it is started again", lambda: host.show(USUAL, "MainPID") not in ("0", before))
    wait_until("the unit runs", lambda: host.show("usual", "ActiveState") == "active")
