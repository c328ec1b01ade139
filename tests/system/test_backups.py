"""The units for backups and for the archive on a fresh host, and restores from their files."""

import json
import re

import pytest
from documents import blocks, commands, document, form, section

from cluster import Node
from hosts import Host, wait_until
from roots import pristine_root, suites
from singletons import form_cluster, type_command

GUIDE = section("docs/guide/backups.md#take-backups", "## Scheduled backups").replace("db-1", "nodeA")
SERVICE, TIMER = "raftkv-backup@nodeA.service", "raftkv-backup@nodeA.timer"
PLACE = "/var/backups/raftkv/nodeA"
ARCHIVE_GUIDE = document("docs/guide/backups.md#continuous-archive").replace("db-1", "nodeA")
ARCHIVER, ARCHIVE = "raftkv-archive@nodeA.service", f"{PLACE}.archive"


@pytest.fixture
def host(work, root, bare_hosts, packages, secure):
    """A host with one node. With `secure`, it has TLS and runs the latest Debian release."""
    host = Host(work, pristine_root(suites()[-1]) if secure else root, 15 if secure else 14)
    host.boot()
    packages.install(host)
    host.write("/etc/raftkv/nodeA.conf", "[Node]\nBootstrap=yes\n")
    if secure:
        for words in ["authority"], ["node", "nodeA"], ["user", "admin"]:
            host.run("raftkvctl", "certificate", *words)
    start(host)
    if secure:
        for command in "user set admin all", "user token admin", "role set all administer":
            host.run("raftkvctl", *command.split())
    yield host
    host.scrap()


def start(host):
    Node("nodeA", host).systemctl("start")
    wait_until("the node serves", lambda: host.run("raftkvctl", "health"))


def backups(host, place=PLACE):
    return host.run("ls", place).split()


def drop_in(host, unit, text):
    """Writes a drop-in that also lifts the start limit, which the test would otherwise exceed."""
    host.write(f"/etc/systemd/system/{unit}.d/override.conf", "[Unit]\nStartLimitIntervalSec=0\n" + text)
    host.run("systemctl", "daemon-reload")


def let_the_timer_fire(host):
    before = set(backups(host))
    drop_in(host, TIMER, "[Timer]\nOnCalendar=\nOnActiveSec=1\nRandomizedDelaySec=0\nAccuracySec=1ms\n")
    host.run("systemctl", "restart", TIMER)
    wait_until("there is a new backup", lambda: set(backups(host)) - before)
    host.run("systemctl", "stop", TIMER)
    wait_until("the unit has succeeded", lambda: host.show(SERVICE, "ActiveState") == "inactive")


def wait_until_archived(host):
    revision = json.loads(host.run("raftkvctl", "-ojson", "put", "archived", "yes"))["revision"]

    def is_archived():
        found = re.match(r"Complete through revision (\d+)", host.show(ARCHIVER, "StatusText"))
        return found and int(found[1]) >= revision

    wait_until("the archive has the put", is_archived)


def restore(host, path):
    Node("nodeA", host).systemctl("stop")
    host.run("find", "/var/lib/raftkv/nodeA", "-mindepth", "1", "-delete")
    host.run("raftkvd", f"--restore={path}", "nodeA")
    start(host)


def check_the_archive(host):
    """The archiver outlives a restore from its own files, and takes a base of the new cluster."""
    for _, command, _ in commands(blocks(ARCHIVE_GUIDE, "console")[0]):
        type_command(host, command)
    wait_until_archived(host)
    host.fails("ls", ARCHIVE, user="nobody")
    restore(host, ARCHIVE)
    assert host.run("raftkvctl", "get", "archived") == "yes\n"
    wait_until("there is a second base", lambda: host.run("ls", ARCHIVE).count(".base") == 2)
    assert host.show(ARCHIVER, "NRestarts") == "0"
    gap = "MESSAGE_ID=a64e19f7c3d5482b9f08e57b2c61d4a9"
    wait_until("the gap is logged", lambda: "restored" in host.run("journalctl", "-u", ARCHIVER, gap))


@pytest.mark.parametrize("secure", [False, True], ids=["open", "tls-and-roles"])
def test_a_node_is_restored_from_a_scheduled_backup(host, secure):
    for _, command, shown in commands(blocks(GUIDE, "console")[0]):
        assert set(map(form, type_command(host, command).splitlines())) == set(map(form, shown))
    first = backups(host)[0]
    drop_in(host, SERVICE, "[Service]\nEnvironment=KEEP=2\n")
    host.run("systemctl", "start", SERVICE)
    host.run("raftkvctl", "put", "key", "saved")
    let_the_timer_fire(host)
    kept = backups(host)
    assert len(kept) == 2 and first not in kept
    host.fails("cat", f"{PLACE}/{kept[-1]}", user="nobody")

    host.run("raftkvctl", "put", "key", "lost")
    Node("nodeA", host).systemctl("stop")
    host.fails("systemctl", "start", SERVICE)
    wait_until("the unit waits to try again", lambda: host.show(SERVICE, "SubState") == "auto-restart")
    host.run("systemctl", "stop", SERVICE)
    assert backups(host) == kept

    restore(host, f"{PLACE}/{kept[-1]}")
    assert host.run("raftkvctl", "get", "key") == "saved\n"
    assert ("administer" in host.run("raftkvctl", "role", "list")) == secure

    host.run("install", "-d", "-o", "raftkv", "/srv/backups")
    drop_in(host, SERVICE, blocks(GUIDE, "ini")[0])
    host.run("systemctl", "start", SERVICE)
    assert len(backups(host, "/srv/backups/nodeA")) == 1

    drop_in(host, SERVICE, blocks(GUIDE, "ini")[0] + "\nRestartSec=1\n")
    Node("nodeA", host).systemctl("stop")
    host.fails("systemctl", "start", SERVICE)
    start(host)
    wait_until("a later attempt succeeds", lambda: len(backups(host, "/srv/backups/nodeA")) == 2)

    check_the_archive(host)
    host.run("apt-get", "-y", "purge", "raftkv")
    assert host.show(ARCHIVER, "ActiveState") == "inactive" and backups(host, ARCHIVE)
    assert backups(host) == kept
    assert host.run("find", "/etc/systemd/system", "-type", "l", "-name", "raftkv*") == ""


@pytest.fixture
def machines(work, installed_root):
    hosts = [Host(work, installed_root, number) for number in (16, 17)]
    for host in hosts:
        host.boot()
    yield hosts
    for host in hosts:
        print(host.journal("--lines=30", "--unit=raftkv*"))
        host.scrap()


def place_of(host):
    return f"/var/backups/raftkv/{host.name}"


def wait_for_backup(host, place=None):
    unit = f"raftkv-backup@{host.name}"
    assert host.run("systemctl", "is-enabled", f"{unit}.timer") == "enabled\n"
    wait_until("the first backup is taken", lambda: host.show(unit, "ActiveState") == "inactive")
    assert backups(host, place or place_of(host)) and host.show(unit, "NRestarts") == "0"


def erase_a_secret(host):
    text = section("docs/guide/keys.md#history", "## Erase a secret").replace("db-1", host.name)
    search = "grep", "-rl", "hunter2", "/var/backups/raftkv"
    host.run("raftkvctl", "put", "database/password", "hunter2")
    host.run("systemctl", "start", f"raftkv-backup@{host.name}")
    host.run(*search)
    type_command(host, blocks(text, "sh")[0])
    type_command(host, blocks(text, "console")[0].partition("# ")[2])
    host.run(*search, ok=(1,))


def test_init_and_join_schedule_backups_which_leave_deletes_unless_they_may_be_wanted(machines):
    first, second = machines
    form_cluster(machines)
    for host in machines:
        wait_for_backup(host)
    erase_a_secret(first)

    def join():
        return second.run("raftkvctl", "join", "-", input=first.run("raftkvctl", "invite", second.name))

    def leave():
        return second.run("raftkvctl", "leave", "--yes")

    assert f"scheduled backups in {place_of(second)}." in leave()
    assert backups(second, "/var/backups/raftkv") == [] and second.name not in backups(second, "/etc/raftkv")

    second.run("install", "-d", "-o", "raftkv", "/srv/backups")
    drop_in(second, "raftkv-backup@.service", blocks(GUIDE, "ini")[0])
    assert "for daily backups" in join()
    wait_for_backup(second, "/srv/backups/nodeA")
    assert "Kept the backups in /srv/backups/nodeA." in leave() and backups(second, "/srv/backups/nodeA")

    second.run("systemctl", "mask", f"raftkv-backup@{second.name}.timer")
    assert "backup" not in join() and "Deleted the data" in leave()

    [saved] = backups(first, place_of(first))
    rehearsal = "--rehearse", "--name=test", f"--restore={place_of(first)}/{saved}"
    assert "daily backups" not in first.run("raftkvctl", "init", *rehearsal)
    first.run("raftkvctl", "leave", "--name=test", "--yes", "--force")
    assert "may be the last copy" in first.run("raftkvctl", "leave", "--yes", "--force")
    assert backups(first, place_of(first)) == [saved]
