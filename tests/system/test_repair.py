"""Members from init and join, with TLS and roles, repair themselves while an application writes."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from hosts import Failed, Host, wait_until

SHOP = "/etc/shop/raftkv"
AS_SHOP = ["raftkvctl", f"--config={SHOP}/client.conf", "--timeout=60"]
FINISHED = "The repair has finished"
# Commands that destroy a node's files. The log is removed while the node runs. For the state's files the node
# is stopped, because a merge might replace a missing file.
LOSSES = [
    "systemctl stop {unit} && rm {data}/state/*/*.keys && systemctl start {unit}",
    "rm {data}/log/log.*",
    "systemctl kill --signal=STOP {unit} && rm -r {data} && systemctl kill --signal=KILL {unit}",
]


def ctl(host, *words):
    return json.loads(host.run("raftkvctl", "--output=json", *words))


@pytest.fixture
def members(work, installed_root):
    hosts = {f"db-{number}": Host(work, installed_root, 40 + number) for number in (1, 2, 3)}

    def prepare(name, host):
        host.run("hostname", name)
        host.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {name}\n")
        host.write(f"/etc/raftkv/{name}.conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")

    for host in hosts.values():
        host.boot()
    with ThreadPoolExecutor() as pool:
        list(pool.map(prepare, hosts, hosts.values()))
    first = hosts["db-1"]
    ctl(first, "init")
    for name in "db-2", "db-3":
        ctl(hosts[name], "join", ctl(first, "invite", name)["token"])
    ctl(first, "role", "set", "app", "read-write:app/")
    first.run("install", "-d", "-m", "700", SHOP)
    ctl(first, "join", f"--directory={SHOP}", ctl(first, "invite", "--user=shop", "--role=app")["token"])
    yield hosts
    for name, host in hosts.items():
        print(host.journal(f"--unit=raftkv@{name}", "--lines=40"))
        host.scrap()


def write_until(ended, host, acknowledged):
    """Writes keys until `ended` is set, and records the acknowledged ones. A failed write is ignored, because
    its outcome is unknown if its node was killed."""
    number = 0
    while not ended.wait(0.02):
        number += 1
        try:
            host.run(*AS_SHOP, "put", f"app/{number}", number)
            acknowledged.append(f"app/{number}")
        except Failed as failure:
            print(failure)


def lose_and_wait(name, host, loss, acknowledged):
    unit = f"raftkv@{name}"
    repairs, written = host.journal(f"--unit={unit}").count(FINISHED), len(acknowledged)
    wait_until("the application writes", lambda: len(acknowledged) > written + 5)
    host.run("sh", "-c", loss.format(unit=unit, data=f"/var/lib/raftkv/{name}"))
    wait_until(f"{name} is repaired", lambda: host.journal(f"--unit={unit}").count(FINISHED) > repairs)
    wait_until("a failure is tolerated", lambda: ctl(host, "status")["health"]["tolerated_failures"] == 1)


@pytest.mark.long
def test_each_member_in_turn_loses_a_state_file_its_log_and_its_directory(members):
    first, acknowledged, ended = members["db-1"], [], threading.Event()
    load = threading.Thread(target=write_until, args=(ended, first, acknowledged))
    load.start()
    try:
        for loss in LOSSES:
            for name, host in members.items():
                lose_and_wait(name, host, loss, acknowledged)
    finally:
        ended.set()
        load.join()

    assert set(acknowledged) <= set(first.run(*AS_SHOP, "list", "app/", "--keys-only").split())
    assert first.run("raftkvctl", "verify").count("agrees") == 3
    status = ctl(first, "status")
    assert {each["name"]: each["role"] for each in status["members"]} == dict.fromkeys(members, "voter")
    assert status["health"]["state"] == "healthy" and len(status["health"]["warnings"]) == 3
    for host in members.values():
        with pytest.raises(Failed, match="PermissionDenied"):
            first.run(*AS_SHOP, f"--endpoints={host.address}:4711", "get", "--stale", "secret")
