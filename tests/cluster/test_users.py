"""Users, roles and passwords: real nodes, and raftkvctl as its manual says."""

import os
from pathlib import Path
from typing import Any

import pytest
from client import Client, Refused
from cluster import RAFTKVCTL, RAFTKVD, Cluster, Node, run
from documents import blocks, commands, section
from terminal import Terminal
from waiting import wait_until
from watching import Ended, Watch

PASSWORD = "correct horse"


class Person:
    """Who types what the manual shows, and the password whenever raftkvctl asks for it."""

    def __init__(self, node: Node, directory: Path) -> None:
        self.node, self.directory = node, directory

    def follow(self, command: str) -> str:
        words = command.replace("/etc/shop", str(self.directory)).split()
        assert words.pop(0) == "raftkvctl"
        with Terminal(RAFTKVCTL, f"--endpoints={self.node.client_address}", *words) as terminal:
            for question in ["Password of alice:"] * ("alice" in command and "set alice" not in command) + [
                "The same again:"
            ] * ("password alice" in command):
                wait_until(f"{question} is asked", lambda question=question: question in terminal.read())
                os.write(terminal.ours, f"{PASSWORD}\n".encode())
            said = terminal.wait()
        assert PASSWORD not in said
        return said


def refusal(client: Client, kind: str, **fields: Any) -> str:
    with pytest.raises(Refused) as refused:
        client.call(kind, **fields)
    return refused.value.code


def assert_nowhere(password: str, *places: Path) -> None:
    files = [file for place in places for file in [place, *place.rglob("*")] if file.is_file()]
    assert len(files) >= len(places)
    for file in files:
        assert password.encode() not in file.read_bytes(), file


def test_the_first_steps_of_the_manual_make_users_whom_a_backup_keeps(
    make_node: Any, directory: Path
) -> None:
    node = make_node(bootstrap=True)
    node.start()
    (directory / "raftkv.password").write_text("of the shop\n")
    person = Person(node, directory)
    first, second = blocks(section("docs/guide/users.md", "## Begin"), "console")
    for _, command, _ in commands(first) + commands(second):
        said = person.follow(command)
    assert "shop  app    no" in said
    with node.client() as client:
        assert refusal(client, "put", key=b"app/x", value=b"1") == "UNAUTHENTICATED"
        assert refusal(client, "authenticate", user="shop", password="of a shop") == "UNAUTHENTICATED"
        client.call("authenticate", user="shop", password="of the shop")
        client.put(b"app/x", b"1")
        assert refusal(client, "get", key=b"x") == "PERMISSION_DENIED"
    backup = directory / "backup"
    person.follow(f"raftkvctl --user=alice backup {backup}")
    node.stop()
    assert_nowhere(PASSWORD, node.data, node.journal, backup)

    other = make_node("nodeB")
    result = run(RAFTKVD, "nodeB", f"--config={other.configuration}", f"--restore={backup}")
    assert result.returncode == 0, result.stderr
    other.start()
    with other.client() as client:
        assert refusal(client, "get", key=b"app/x") == "UNAUTHENTICATED"
        client.call("authenticate", user="shop", password="of the shop")
        assert client.get(b"app/x") == b"1"


def set_role(client: Client, name: str, *prefixes: bytes) -> None:
    permissions = [{"range": {"prefix": prefix}, "read": True, "write": True} for prefix in prefixes]
    client.call("set_role", role={"name": name, "permissions": permissions, "administer": not prefixes})


def test_a_right_that_is_taken_away_is_gone_on_every_node(make_cluster: Any, directory: Path) -> None:
    cluster: Cluster = make_cluster()
    endpoints = ",".join(node.client_address for node in cluster.nodes)
    password = directory / "password"
    password.write_text("worker's\n")
    admin = cluster.leader().client()
    admin.call("set_user", user={"name": "admin", "roles": ["admin"]}, password="admin's")
    admin.call("set_user", user={"name": "worker", "roles": ["work"]}, password="worker's")
    set_role(admin, "admin")
    admin.call("authenticate", user="admin", password="admin's")
    set_role(admin, "work", b"work/", b"locks/")

    workers = [node.client() for node in cluster.nodes]
    for number, worker in enumerate(workers):
        worker.call("authenticate", user="worker", password="worker's")
        worker.put(b"work/%d" % number, b"1")
    watch = Watch(workers.pop(), keys=[b"work/x"])

    login = [f"--endpoints={endpoints}", "--user=worker", f"--password-file={password}"]
    command = ["sh", "-c", "echo begun; exec sleep 1000"]
    with Terminal(RAFTKVCTL, *login, "lock", "l", "--ttl=5", "--", *command) as lock:
        wait_until("the lock is held", lambda: "begun" in lock.read())
        set_role(admin, "work", b"work/")
        wait_until("the lock is lost", lambda: lock.process.poll() is not None)
        assert lock.process.returncode == 4, lock.read()
    set_role(admin, "work", b"other/")
    for worker in workers:
        assert refusal(worker, "put", key=b"work/0", value=b"2") == "PERMISSION_DENIED"
        assert refusal(worker, "get", key=b"work/0") == "PERMISSION_DENIED"
    with pytest.raises(Ended) as ended:
        while True:
            watch.receive()
    assert ended.value.code == "PERMISSION_DENIED"
    admin.call("set_user", user={"name": "worker"}, password="another")
    assert refusal(workers[0], "barrier") == "UNAUTHENTICATED"
    for client in [admin, watch.client, *workers]:
        client.close()


def test_a_program_logs_in_with_a_token_until_there_is_a_new_one(make_cluster: Any, directory: Path) -> None:
    cluster: Cluster = make_cluster()
    token = directory / "token"
    endpoints = "--endpoints=" + ",".join(node.client_address for node in cluster.nodes)
    login = [RAFTKVCTL, endpoints, "--user=deploy", f"--password-file={token}"]
    run(RAFTKVCTL, endpoints, "user", "set", "deploy", "admin", check=True)
    secret = run(RAFTKVCTL, endpoints, "user", "token", "deploy", check=True).stdout.strip()
    token.write_bytes(secret.encode() + b"\r\n")
    run(RAFTKVCTL, endpoints, "role", "set", "admin", "administer", check=True)
    assert run(RAFTKVCTL, endpoints, "get", "key").returncode == 23
    assert "users.deploy.requests" in run(*login, "stats").stdout

    # A watch logs in again where it goes on.
    with Terminal(*login, "watch", "--from-revision=1", "key") as watch:
        run(*login, "put", "key", "first", check=True)
        wait_until("the watch has begun", lambda: "first" in watch.read())
        cluster.nodes[0].kill()
        run(*login, "put", "key", "second", check=True)
        wait_until("the watch has gone on", lambda: "second" in watch.read())
        assert run(*login, "user", "token", "deploy", check=True).stdout.strip() != secret
        wait_until("the watch has ended", lambda: watch.process.poll() is not None)
        assert watch.process.returncode == 23, watch.read()
    result = run(*login, "put", "key", "third")
    assert result.returncode == 23 and "Invalid user name or password" in result.stderr
    assert_nowhere(secret, *(node.journal for node in cluster.nodes), cluster.nodes[0].data)
