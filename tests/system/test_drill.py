"""A site that uses everything loses all its members, and is restored on machines with other addresses.
Only the commands of the guides are typed, so a step that this test lacks is missing there too."""

import json
import re
import shutil

import pytest
from documents import document, entering, section

from application import AS_SHOP, SHOP
from hosts import Host, wait_until
from singletons import UNITS, each, follow_text, guide_section, on_disk, overview, type_command

SINGLETON = "raftkv-singleton@report.service"
PROGRAM = """#!/bin/sh
systemd-notify --ready
[ ! -e /run/broken ] || { sleep "$(cat /run/broken)"; exit 1; }
exec sleep infinity
"""
RESTORE = "docs/guide/recovery.md#restore-a-backup"


@pytest.fixture
def boot(work, installed_root):
    """Boots machines that have the packages, and the program of the singleton."""
    booted = []

    def boot(*numbers):
        hosts = [Host(work, installed_root, number) for number in numbers]
        booted.extend(hosts)
        for host in hosts:
            host.boot()
            host.write(f"/etc/raftkv/{host.name}.conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")
            host.write("/usr/local/bin/report", PROGRAM)
            host.run("chmod", "+x", "/usr/local/bin/report")
        return hosts

    yield boot
    for host in booted:
        if host.is_on():
            print(host.name, host.journal("--lines=40", "--unit=raftkv*"), sep="\n")
        host.scrap()


def type_all(host, text, prompt):
    """Types the commands that have this prompt on the host, with its name in place of db-1."""
    commands = re.findall(rf"^{prompt}# (.*)", "".join(re.findall(r"(?s)```console\n(.*?)```", text)), re.M)
    assert commands
    return [type_command(host, command.replace("db-1", host.name)) for command in commands]


def add_members(first, others):
    text = section("docs/guide/members.md#add-or-move-a-member", "## Add a node")
    for host in others:
        [token] = type_all(first, text.replace("invite db-4", f"invite {host.name}"), "db-1")
        type_all(host, entering(text, token.strip()), "db-4")
    wait_until("the cluster is healthy", lambda: first.run("raftkvctl", "health", "--strict"))


def keep_copies(host):
    type_all(host, document("docs/guide/backups.md#continuous-archive"), "")


def run_report(hosts, pushes):
    """Sets up the pull and the singleton. `pushes` is the member that pushes the first files, or None."""
    service = re.search(r"(?s)```ini\n.*?```\n", guide_section("## A service"))[0]
    files = guide_section("## Variables and secrets for an unchanged service").replace("seq 10", "seq 1")
    prompts = {"all": hosts, "db-1": [pushes] if pushes else [], "db-3": hosts}
    # The singleton's command replaces the one that would start the service on each machine.
    command = re.search(r"^COMMAND=.*", guide_section("## Roll out a singleton's files"), re.M)[0]
    follow_text(service + re.sub(r"(?m)^COMMAND=.*", lambda _: command, files), hosts, prompts)
    each(lambda host: type_command(host, f"systemctl enable --quiet --now {SINGLETON}"), hosts)


def set_up_application(member, web):
    text = document("docs/guide/install.md#add-an-application-or-a-person")
    token = type_all(member, text, "db-1")[-1].strip()
    type_all(web, entering(text, token), "web")
    rights = "read-write:locks/report.service/ read:report/ read-write:.rollouts/report/"
    text = guide_section("## Machines without a node").replace("read-write:locks/report.service/", rights)
    token = type_all(member, text, "db-1")[-1].strip()
    type_command(web, f"raftkvctl join {token}")


def push(member, level):
    member.write("/root/report/environment", f"LEVEL={level}\n")
    member.write("/root/report/password", "hunter2\n")
    member.run("raftkvctl", "push", "/root/report", "report/", "--yes", "--wait")


def wait_for_files(hosts, level):
    for host in hosts:
        wait_until(f"{host.name} has {level}", lambda: level in host.run("cat", "/etc/report/environment"))


def wait_for_singleton(member, hosts):
    """Waits until one of the hosts runs the service and all others stand by. Returns that host."""

    def settled():
        shown = overview(member).get("report.service", {})
        names = sorted([shown.get("host", ""), *shown.get("standby", [])])
        return shown.get("state") == "active" and names == sorted(h.name for h in hosts) and shown["host"]

    name = wait_until("the singleton has settled", settled)
    assert [host.name for host in hosts if host.show("report", "ActiveState") == "active"] == [name]
    return next(host for host in hosts if host.name == name)


def write_and_archive(web, member, value):
    """The application writes, and the member's archive gets that write."""
    wait_until("it writes", lambda: web.run(*AS_SHOP, "put", "app/order", value, user="www-data"))
    source = f"--source=/var/backups/raftkv/{member.name}.archive"
    wait_until("it is archived", lambda: member.complete("raftkvctl", "diff", "app/order", source))


def carry(source, target, paths):
    for path, new_path in paths.items():
        shutil.copytree(on_disk(source, path), on_disk(target, new_path))


@pytest.mark.long
def test_all_members_are_lost_and_the_site_comes_back_at_other_addresses(boot):
    *old, web = boot(221, 222, 223, 224)
    type_command(old[0], "raftkvctl init")
    add_members(old[0], old[1:])
    type_all(old[0], section("docs/guide/backups.md#take-backups", "## Save the CA"), "")
    set_up_application(old[0], web)
    keep_copies(old[0])
    run_report([*old, web], pushes=old[0])
    wait_for_singleton(old[0], [*old, web])
    write_and_archive(web, old[0], "before")
    old[0].run("systemctl", "stop", f"raftkv-archive@{old[0].name}")
    push(old[0], "unsaved")
    for host in old:
        host.power_off()

    first, *others = new = boot(225, 226, 227)
    archive = f"/var/backups/raftkv/{old[0].name}.archive"
    carry(old[0], first, {"/srv/authority": "/srv/authority", archive: "/srv/raftkv.backup"})
    type_all(first, document(RESTORE), "db-1")
    assert first.run("raftkvctl", "get", "app/order") == "before\n"
    add_members(first, others)
    keep_copies(first)
    run_report(new, pushes=None)
    type_all(web, section(RESTORE, "## After the restore").replace("192.0.2.21", first.address), "web")

    wait_for_files([*new, web], "info")
    wait_for_singleton(first, [*new, web])
    write_and_archive(web, first, "after")
    for host in new:
        wait_until("the application knows it", lambda: host.address in web.run("cat", f"{SHOP}/client.conf"))
    web.run("raftkvctl", "certificate", "renew", f"--directory={SHOP}", user="www-data")
    for host in old:
        wait_until("its report is gone", lambda: first.run("raftkvctl", "rollout", f"--forget={host.name}"))
    push(first, "later")
    wait_for_files([*new, web], "later")
    [backup] = on_disk(first, f"/var/backups/raftkv/{first.name}").glob("*.backup")
    assert json.loads(others[1].run("raftkvctl", "-o", "json", "status"))["last_backup"] > 0
    first.run("raftkvctl", "check", f"/var/backups/raftkv/{first.name}/{backup.name}")


@pytest.mark.long
@pytest.mark.parametrize("interval, uptime", [(3600, 0), (0, 0), (0, 6)])
def test_a_singleton_with_pulled_files_outlasts_many_pushes_and_moves_if_it_keeps_crashing(
    boot, interval, uptime
):
    hosts = boot(228, 229)
    type_command(hosts[0], "raftkvctl init")
    hosts[1].run("raftkvctl", "join", "-", input=hosts[0].run("raftkvctl", "invite", hosts[1].name))
    for host in hosts:
        host.write(f"{UNITS}/report.service.d/limit.conf", f"[Unit]\nStartLimitIntervalSec={interval}\n")
    run_report(hosts, pushes=hosts[0])
    active = wait_for_singleton(hosts[0], hosts)
    for number in range(6 if interval else 0):  # more than StartLimitBurst=
        push(hosts[0], number)
    assert wait_for_singleton(hosts[0], hosts) is active
    active.run("sh", "-c", f"echo {uptime} > /run/broken && systemctl kill --signal=KILL report")
    [standby] = set(hosts) - {active}
    wait_until("the standby takes over", lambda: standby.show("report", "ActiveState") == "active")
    assert ("has kept crashing" in active.journal(f"--unit={SINGLETON}")) == (interval == 0)
