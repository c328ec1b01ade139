"""Users, roles and passwords: real nodes, and raftkvctl as its manual describes it."""

import json
import os
import re
from pathlib import Path
from typing import Any

import pytest

from documents import blocks, commands, section
from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, Cluster, Node, run
from lib.ctl import Ctl
from lib.locks import Program
from lib.protocol import raftkv
from lib.scraping import metrics_of
from lib.terminal import Terminal
from lib.tokens import fast_password
from lib.waiting import wait_until
from lib.watching import Ended, Watch

PASSWORD = "correct horse"
TOKEN = fast_password()


class Person:
    """Types the manual's commands, and the password at each prompt."""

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


def test_a_prompt_cannot_reach_the_terminal_of_the_person_who_runs_the_tests() -> None:
    with Terminal("cat") as terminal:
        assert os.getsid(terminal.process.pid) != os.getsid(0)


def test_the_first_steps_of_the_manual_make_users_whom_a_backup_keeps(
    make_node: Any, directory: Path
) -> None:
    node = make_node(bootstrap=True)
    node.start()
    (directory / "raftkv.password").write_text("of the shop\n")
    person = Person(node, directory)
    first, second = blocks(
        section("docs/guide/users.md#access-control", "## Enable access control"), "console"
    )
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
    # stats does not wait for a slow login.
    wait_until("it has the user's quota", lambda: "users.deploy.requests" in run(*login, "stats").stdout)

    # A watch logs in again on the node where it resumes.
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


def enable_roles(node: Node) -> Client:
    """Returns the administrator's connection."""
    admin = node.client()
    admin.call("set_user", user={"name": "admin", "roles": ["admin"]}, password=TOKEN)
    admin.call("authenticate", user="admin", password=TOKEN)
    set_role(admin, "admin")
    return admin


@pytest.mark.parametrize("was_member", [False, True])
def test_a_node_that_catches_up_reveals_no_protected_key(make_cluster: Any, was_member: bool) -> None:
    cluster: Cluster = make_cluster(1)
    leader, node = cluster.leader(), cluster.make_node()
    newcomer = {"name": node.name, "peer_address": node.peer_address}
    if was_member:
        node.start()
        cluster.change("add_nonvoter", **newcomer)
        wait_until("the node is a member", lambda: node.status().role)
        node.stop()
    with leader.client() as client:
        for _ in range(4):  # more than a node applies at once
            client.put(b"secret", bytes(300_000))
    with enable_roles(leader) as admin:
        leader.pause()
        node.start()
        with node.client() as anonymous:
            request = raftkv.Request(id=1, watch={"keys": [b"secret"], "from_revision": 1})
            anonymous.send_frame(request.SerializeToString())
            leader.resume()
            if not was_member:
                admin.call("add_nonvoter", **newcomer)
            while not (response := raftkv.Response.FromString(anonymous.receive_frame())).HasField("error"):
                assert len(response.watch.events) == 0
            assert response.error.code in (raftkv.ERROR_CODE_UNAUTHENTICATED, raftkv.ERROR_CODE_UNAVAILABLE)
            wait_until(
                "the node knows the roles",
                lambda: refusal(anonymous, "get", key=b"secret", stale=True) == "UNAUTHENTICATED",
            )


def test_a_lease_lists_only_readable_keys(make_cluster: Any) -> None:
    node = make_cluster(1).leader()
    with enable_roles(node) as admin, node.client() as worker:
        set_role(admin, "work", b"work/")
        admin.call("set_user", user={"name": "worker", "roles": ["work"]}, password=TOKEN)
        worker.call("authenticate", user="worker", password=TOKEN)
        lease = worker.call("grant_lease", ttl_ms=3_600_000).lease
        keys = [b"secret", b"work/1", b"zone"]
        for key in keys:
            admin.call("put", key=key, lease=lease)
        assert admin.call("leases", lease=lease).leases[0].keys == keys
        assert worker.call("leases", lease=lease).leases[0].keys == [b"work/1"]


def test_a_lease_is_not_renewed_while_it_has_a_key_of_others(make_cluster: Any) -> None:
    node = make_cluster(1).leader()
    with enable_roles(node) as admin, node.client() as worker:
        set_role(admin, "work", b"work/")
        admin.call("set_user", user={"name": "worker", "roles": ["work"]}, password=TOKEN)
        worker.call("authenticate", user="worker", password=TOKEN)
        leases = [worker.call("grant_lease", ttl_ms=3_600_000).lease for _ in range(2)]

        def ended() -> list[int]:
            return list(worker.call("renew_leases", leases=leases).ended)

        with pytest.raises(Refused, match="NOT_FOUND.*another user"):
            worker.call("revoke_lease", lease=admin.call("grant_lease", ttl_ms=3_600_000).lease)
        admin.put(b"work/1", b"", lease=leases[0])
        assert ended() == []
        admin.put(b"secret", b"", lease=leases[0])
        assert ended() == leases[:1]
        admin.delete(b"secret")
        assert ended() == []
        puts = [{"put": {"key": b"secret/%d" % lease, "lease": lease}} for lease in leases]
        admin.call("transaction", operations=puts)
        wait_until("both leases are unrenewable", lambda: ended() == leases)
        assert worker.call("renew_leases", leases=leases).refused == leases


def test_each_refused_use_of_a_lease_is_logged(make_cluster: Any) -> None:
    node = make_cluster(1).leader()
    with enable_roles(node) as admin, node.client() as owner, node.client() as other:
        users = {"owner": owner, "other": other}
        set_role(admin, "work", b"work/")
        for name, client in users.items():
            admin.call("set_user", user={"name": name, "roles": ["work"]}, password=TOKEN)
            client.call("authenticate", user=name, password=TOKEN)
        lease = owner.call("grant_lease", ttl_ms=3_600_000).lease
        assert admin.call("renew_leases", leases=[lease, lease + 1000]).ended == [lease + 1000]
        admin.put(b"secret", b"", lease=lease)
        for client in users.values():
            assert client.call("renew_leases", leases=[lease]).refused == [lease]
            refusal(client, "revoke_lease", lease=lease)
        refusal(other, "leases", lease=lease)
        refusal(other, "put", key=b"work/1", lease=lease)
    wait_until("the last refusal is logged", lambda: "Refused request put" in node.said())
    assert re.findall(r"Refused request (\S+ by \w+) from 127.0.0.1: PermissionDenied", node.said()) == [
        "renew-leases by owner",
        "revoke-lease by owner",
        "renew-leases by other",
        "revoke-lease by other",
        "leases by other",
        "put by other",
    ]


def test_a_lock_that_is_lost_with_a_permission_names_that_cause(make_cluster: Any, directory: Path) -> None:
    node = make_cluster(1).leader()
    (directory / "password").write_text(TOKEN)
    login = [RAFTKVCTL, f"--endpoints={node.client_address}", "--user=worker", "--password-file=password"]
    command = ["sh", "-c", "echo running; exec sleep infinity"]
    with enable_roles(node) as admin:
        set_role(admin, "work", b"locks/")
        admin.call("set_user", user={"name": "worker", "roles": ["work"]}, password=TOKEN)
        with Program(directory, "holder", *login, "lock", "job", "--ttl=30", "--", *command) as holder:
            wait_until("it has the lock", lambda: "running" in holder.said())
            read_only = [{"range": {"prefix": b"locks/"}, "read": True}]
            admin.call("set_role", role={"name": "work", "permissions": read_only})
            assert holder.wait() == 4
    assert "a key that you may not write" in holder.said()


def test_a_lock_is_kept_and_released_after_access_control_is_turned_on(make_cluster, directory):
    node = make_cluster(1).leader()
    (directory / "password").write_text(TOKEN)
    with node.client() as client:
        client.call("set_user", user={"name": "worker", "roles": ["work"]}, password=TOKEN)
        client.call("set_user", user={"name": "admin", "roles": ["admin"]}, password=TOKEN)
    login = [RAFTKVCTL, f"--endpoints={node.client_address}", "--user=worker", "--password-file=password"]
    command = ["sh", "-c", "echo running; until test -e done; do sleep 0.1; done"]
    with Program(directory, "holder", *login, "lock", "job", "--ttl=6", "--", *command) as holder:
        wait_until("it has the lock", lambda: "running" in holder.said())
        with node.client() as admin:
            admin.call("edit_access", edit="ACCESS_EDIT_ADD_ROLE", role="work")
            set_role(admin, "work", b"locks/")
            admin.call("authenticate", user="admin", password=TOKEN)
            admin.call("edit_access", edit="ACCESS_EDIT_ADD_ROLE", role="admin")
            set_role(admin, "admin")
            admin.call("edit_access", edit="ACCESS_EDIT_ENABLE")
            assert admin.call("access", only_named=True).enforced
            renewed = metrics_of(node)["lease_renewals_total"]
            wait_until("it renews", lambda: metrics_of(node)["lease_renewals_total"] > renewed + 1)
            (directory / "done").touch()
            assert holder.wait() == 0, holder.said()
            assert not admin.call("list", prefix=b"locks/").items


def test_health_needs_no_user_and_a_failed_login_is_logged_with_its_address(make_cluster: Any) -> None:
    node = make_cluster(1).leader()
    enable_roles(node).close()
    command = [RAFTKVCTL, f"--endpoints={node.client_address}"]
    run(*command, "health", check=True)
    assert run(*command, "--user=admin", "--password-file=-", "whoami", input="wrong").returncode == 23
    wait_until("the login is logged", lambda: "authenticate by admin from 127.0.0.1" in node.said())
    assert "authenticate by nobody" not in node.said()  # the client's probe is not logged


def test_without_a_leader_a_user_gets_the_status_and_the_cause(make_cluster: Any) -> None:
    cluster: Cluster = make_cluster(2)
    leader = cluster.leader()
    enable_roles(leader).close()
    leader.kill()
    [node] = cluster.running()
    login = [RAFTKVCTL, f"--endpoints={node.client_address}", "--user=admin", "--password-file=-"]
    assert node.name in run(*login, "status", input=TOKEN).stdout
    get = [*login, "--timeout=1", "get", "key"]
    wait_until("a get fails as NoLeader", lambda: run(*get, input=TOKEN).returncode == 15)
    backup = [*login, "--timeout=2", "backup", "-"]  # longer than the shortest login, to get its error
    wait_until("a backup says why", lambda: "A login needs a leader" in run(*backup, input=TOKEN).stderr)


def test_a_list_of_named_users_and_roles_has_no_others(make_cluster: Any) -> None:
    with enable_roles(make_cluster(1).leader()) as admin:

        def listed(**names: str) -> list[str]:
            access = admin.call("access", only_named=True, **names)
            assert access.enforced and access.revision == revision
            return [each.name for each in [*access.users, *access.roles]]

        for name in "own", "other":
            admin.call("set_role", role={"name": name})
        revision = admin.call("set_user", user={"name": "shop", "roles": ["own", "missing", "own"]}).revision
        assert listed() == listed(user="unknown", role="missing") == []
        assert listed(user="shop") == listed(user="shop", role="own") == ["shop", "own"]
        assert listed(user="shop", role="other") == ["shop", "other", "own"]
        assert refusal(admin, "access", user="shop") == "INVALID_ARGUMENT"
        admin.call("edit_access", edit="ACCESS_EDIT_DISABLE")
        assert not admin.call("access", only_named=True).enforced


def test_a_role_that_inspects_reads_everything_and_changes_nothing(make_cluster, directory):
    node = make_cluster(3).followers()[0]
    (password := directory / "password").write_text(PASSWORD)
    password.chmod(0o600)
    anyone = Ctl(f"--endpoints={node.client_address}")
    admin, vault, team = (
        Ctl(*anyone.where, f"--user={name}", f"--password-file={password}")
        for name in ("admin", "vault", "team")
    )
    anyone("put", "shop/eu/colour", "blue", "--ttl=1h")
    for name in "admin", "vault", "team":
        anyone("user", "set", name, name)
        anyone("user", "password", name, f"--file={password}")
    anyone("role", "set", "admin", "administer")
    admin("role", "set", "vault", "inspect")
    admin("role", "set", "team", "read:shop/")
    assert re.search(r"vault\s+inspect", admin("role", "list").stdout)
    reads = [["backup", directory / "copy"], ["clients"], ["usage"], ["verify"], ["lease", "list"], ["list"]]
    lists = [[kind, "list", "--output=json"] for kind in ("user", "role", "certificate", "invitation")]
    for words in reads + lists:
        vault(*words)
        assert "PermissionDenied" in run(RAFTKVCTL, *team.where, *map(str, words)).stderr
    users = json.loads(vault(*lists[0]).stdout)["users"]
    assert dict(name="team", roles=["team"], account=0, has_password=True) in users
    assert "lacks the permission inspect" in run(RAFTKVCTL, *team.where, "backup", directory / "no").stderr
    assert "shop/eu/" in team("usage", "shop/").stdout
    for words in ["put", "a", "b"], ["delete", "shop/eu/colour"], ["role", "set", "vault", "administer"]:
        assert "PermissionDenied" in run(RAFTKVCTL, *vault.where, *words).stderr
