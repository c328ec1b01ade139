"""A cluster of the latest release goes up, down and up again by installing packages, while it is in use."""

import json

import pytest

from application import SHOP, Load
from documents import blocks, section
from hosts import Host, wait_until
from lib.releases import LATEST, build_release
from packages import in_directory
from singletons import UNITS, Singleton, each, form_cluster

TTL = 30  # seconds; no restart of a node takes that long
STOLEN = "/root/stolen"


@pytest.fixture
def machines(work, root, bare_hosts):
    hosts = [Host(work, root, number) for number in range(75, 79)]
    for host in hosts:
        host.boot()
        host.write(f"{UNITS}/raftkv-singleton@.service.d/test.conf", f"[Service]\nEnvironment=TTL={TTL}\n")
    yield hosts
    for host in hosts:
        print(host.journal("--lines=60", "--output=short-precise"))
        host.scrap()


def change_release(unit, packages):
    """Installs the packages on each host, which must not move the unit. After each host, restarts the unit's
    singleton, so that singletons of both releases meet."""
    version = packages.files[0].name.split("_")[1]
    for host in unit.hosts:
        active, run = unit.settled(), unit.running()
        packages.install(host)
        wait_until("the cluster is healthy", lambda: host.run("raftkvctl", "health", "--strict"))
        assert unit.running().token == run.token
        if host != active:
            assert "Assertion failed" in host.fails("systemctl", "start", unit.unit).output
        for restarted in dict.fromkeys([active, host]):
            restarted.run("systemctl", "restart", unit.supervisor)
            assert unit.running(after=run)
    members = json.loads(host.run("raftkvctl", "--output=json", "status"))["members"]
    assert [member["version"] for member in members] == [version] * 3


def rotate(host):
    before = host.run("cat", "/etc/raftkv/authority/ca.crt")
    host.run("raftkvctl", "certificate", "rotate", "--yes", limit=300)
    assert host.run("cat", "/etc/raftkv/authority/ca.crt") != before


def change_settings(members):
    change, check = blocks(section("docs/guide/members.md#run-a-node", "## Change a setting"), "sh")
    [quota] = blocks(section("docs/guide/disk-space.md#disk-space", "## Limit the size of the data"), "sh")
    log_writes = blocks(
        section("docs/guide/monitoring.md#three-questions-on-call", "## Who changed this key?"), "sh"
    )[0]
    for host in members:
        host.run("sh", "-ec", log_writes + quota + change)
        wait_until("it is in effect", lambda: "HistorySec=1d is now" in host.run("sh", "-ec", check))


def assert_is_unchanged(members, web):
    for host in members:
        settings = host.run("raftkvd", "--check-config", host.name)
        assert "HistorySec=1d " in settings and "QuotaBytes=2G " in settings
        stolen = ["raftkvctl", f"--config={STOLEN}/client.conf", f"--endpoints={host.address}:4711"]
        assert "revoked" in web.fails(*stolen, "list", "app/").output


@pytest.mark.long
def test_an_upgrade_is_undone_and_repeated_under_writes_with_a_lock_and_a_singleton(machines, packages):
    *members, web = machines
    first, released = members[0], in_directory(build_release(LATEST, "packages"))
    each(released.install, machines)
    form_cluster(members)
    first.run("raftkvctl", "role", "set", "shop", "read-write:app/", "read-write:locks/job/")
    token = first.run("raftkvctl", "invite", "--user=shop", "--role=shop")
    web.run("install", "-d", "-o", "www-data", "-g", "www-data", "-m", "700", SHOP)
    web.run("raftkvctl", "join", f"--directory={SHOP}", "-", input=token)
    web.run("systemd-run", "--unit=job", "--uid=www-data", "raftkvctl", f"--config={SHOP}/client.conf",
            "lock", f"--ttl={TTL}", "job", "--", "sleep", "infinity")  # fmt: skip
    holder = wait_until("it is locked", lambda: first.run("raftkvctl", "list", "--keys-only", "locks/job/"))
    unit = Singleton(members, "report")
    unit.install(f"ExecStart={unit.program}")
    each(lambda host: host.run("systemctl", "enable", "--now", unit.supervisor), members)

    with Load(web) as load:
        change_release(unit, packages)
        rotate(first)
        first.run("raftkvctl", "backup", "/root/new.backup")
        change_settings(members)
        token = first.run("raftkvctl", "invite", "--user=alice", "--role=shop")
        web.run("raftkvctl", "join", f"--directory={STOLEN}", "-", input=token)
        members[1].run("raftkvctl", "certificate", "revoke", "user", "alice")
        change_release(unit, released)
        assert_is_unchanged(members, web)
        first.run("raftkvctl", "check", "/root/new.backup")
        change_release(unit, packages)
        assert_is_unchanged(members, web)
        first.run("raftkvctl", "put", "app/upgraded", "again")
        wait_until("it is logged", lambda: any(h.journal("RAFTKV_KEY=app/upgraded") for h in members))
        first.run("raftkvctl", "user", "remove", "alice")
        rotate(first)

    assert load.written > 0 and not load.failures
    count = json.loads(first.run("raftkvctl", "--output=json", "list", "app/count"))["items"][0]
    assert int(count["value"]) == load.written <= count["version"]
    assert first.run("raftkvctl", "list", "--keys-only", "locks/job/") == holder
    assert web.show("job", "ActiveState") == "active"
    first.run("raftkvctl", "verify")
    unit.check()
