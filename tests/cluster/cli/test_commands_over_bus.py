"""Each command of raftkvctl over D-Bus: it does and shows what it does and shows over TCP."""

import json
import re

import pytest

from lib.bus import on_both_buses  # noqa: F401
from lib.cluster import RAFTKVCTL, run

LOCAL = {"backup-etcd", "certificate", "check", "help"}  # they ask no raftkv node
# test_admin_requests.py and test_watch_command.py have them, over each door, and test_locks.py those that work over TCP only.
ELSEWHERE = {"accept", "reject", "watch", "lock", "elect"}
ELSEWHERE |= {"metrics", "clients"}  # test_metrics.py
ELSEWHERE |= {"bug-report"}  # test_bug_report.py
ELSEWHERE |= {"singleton"}  # test_lock_reports.py
ELSEWHERE |= {"edit"}  # test_edit.py
ELSEWHERE |= {"proxy"}  # test_proxy.py: it works over TCP only
ELSEWHERE |= {"rollout"}  # test_rollout.py
ELSEWHERE |= {"recover"}  # test_emergencies.py
ELSEWHERE |= {"archive"}  # test_archiver.py
ELSEWHERE |= {"push", "pull"}  # test_push.py: they work over TCP only
ELSEWHERE |= {"init", "join", "leave", "invite", "invitation"}  # test_setup.py, test_leave.py


class Door:
    def __init__(self, where):
        self.where = where

    def run(self, *words):
        return run(RAFTKVCTL, *self.where, *words)

    def ask(self, *words):
        result = self.run("--output=json", *words)
        assert result.returncode == 0, f"{words}: {result.stderr}"
        return json.loads(result.stdout)


@pytest.fixture(params=["tcp", "bus"])
def door(cluster, request):
    return make_door(cluster, request.param)


def make_door(cluster, kind):
    node = cluster.leader()
    if kind == "tcp":
        return Door([f"--endpoints={node.client_address}"])
    return Door([f"--bus={cluster.bus.address}", f"--node={node.name}"])


def known_commands():
    listed = run(RAFTKVCTL, "--help").stdout.partition("\nOptions:\n")[0]
    listed += run(RAFTKVCTL, "help", "more").stdout
    return {line.split()[0] for line in listed.splitlines() if line.startswith("  ")}


def shape(value):
    """What a program that reads the output relies on: which members there are, and of what type."""
    if isinstance(value, dict):
        return {name: shape(member) for name, member in value.items()}
    if isinstance(value, list):
        return [shape(element) for element in value[:1]]
    return type(value).__name__


def last_token(door):
    return door.ask("operations")["operations"][-1]["token"]


def ask_everything(cluster, door, newcomer, directory):
    """Runs each command. Returns its answers by command."""
    transaction, listed = directory / "transaction", directory / "listed"
    transaction.write_text("put commands/a 2\nlist commands/")
    follower = cluster.followers()[0]
    added = ["newcomer", newcomer.peer_address]
    answers = {}

    def ask(*words):
        answers[words[0]] = door.ask(*words)
        return answers[words[0]]

    assert ask("put", "commands/a", "1")["revision"]
    assert ask("get", "commands/a")["value"] == "1"
    assert [item["key"] for item in ask("list", "commands/")["items"]] == ["commands/a"]
    for command in (["get", "commands/a"], ["list", "commands/"], ["members"]):
        assert shape(door.ask(*command, "--stale")) == shape(answers.get(command[0]) or ask(*command))
    assert ask("txn", f"--file={transaction}")["succeeded"]
    listed.write_text(json.dumps(answers["list"]))
    assert ask("import", listed)["imported"] == 1
    assert ask("delete", "commands/a")["existed"]
    assert ask("history", "commands/a")["events"][0]["event"] == "delete"
    deleted = answers["delete"]["revision"]
    assert ask("diff", "commands/a", f"--from={deleted}")["differences"] == []
    assert ask("revert", "commands/a", f"--to={deleted - 1}", "--yes")["restored"] == 1
    assert ask("compact", str(answers["delete"]["revision"]))["compacted_revision"]
    assert max(member.get("compacted_revision", 0) for member in ask("status")["members"]) > 1
    assert ask("lease", "grant", "60")["lease"]
    assert len(ask("status")["members"]) == len(cluster.nodes)
    assert len(ask("members")["members"]) == len(cluster.nodes)
    assert len(ask("member", "list")["members"]) == len(cluster.nodes)
    door.ask("user", "set", "ada", "admin", "--account=4711")
    assert [user["name"] for user in ask("user", "list")["users"]] == ["ada"]
    door.ask("user", "remove", "ada")
    assert ask("role", "list")["roles"] == []
    ask("auth", "status")
    ask("usage", "commands/")
    ask("verify")
    assert ask("whoami")["administers"]
    assert ask("health")["healthy"]
    assert ask("stats")["raft.term"]
    assert ask("barrier")["index"]
    assert ask("verify-leader")["leader"] == cluster.leader().name
    assert ask("snapshot")["index"]
    ask("backup", directory / "backup")
    operations = ask("operations")["operations"]
    assert [o["request"] for o in operations[-2:]] == ["snapshot", "backup"]
    assert ask("await", last_token(door)) == {"last": True}
    assert ask("cancel", last_token(door))["operations"][0]["state"] == "done"
    ask("add-nonvoter", *added)
    assert cluster.member_roles()["newcomer"] == "nonvoter"
    ask("add-voter", *added)
    assert cluster.member_roles()["newcomer"] == "voter"
    ask("demote-voter", "newcomer")
    assert cluster.member_roles()["newcomer"] == "nonvoter"
    ask("remove-server", "newcomer")
    assert "newcomer" not in cluster.member_roles()
    assert ask("transfer-leadership", follower.name)["leader"] == follower.name
    return answers


@pytest.fixture
def newcomers(cluster):
    """Nodes that wait to be added, one after the other under one name."""
    made = []

    def make():
        node = cluster.make_node("newcomer")
        node.start()
        made.append(node)
        return node

    def drop():
        node = made.pop()
        cluster.outsiders.remove(node)
        node.kill()
        node.remove_data()

    yield make, drop
    if "newcomer" in cluster.member_roles():
        cluster.change("remove_server", name="newcomer")
    while made:
        drop()


def test_each_command_answers_the_same_over_either_door(cluster, newcomers, tmp_path):
    make, drop = newcomers
    answers = []
    for kind in ("tcp", "bus"):
        answers.append(ask_everything(cluster, make_door(cluster, kind), make(), tmp_path))
        drop()
    over_tcp, over_the_bus = answers
    assert set(over_tcp) == known_commands() - LOCAL - ELSEWHERE
    over_tcp.pop("stats")  # which there are depends on what has happened
    for command, answer in over_tcp.items():
        assert shape(over_the_bus[command]) == shape(answer), command


def test_awaiting_says_what_the_command_said(door):
    for command in (["snapshot"], ["remove-server", "nobody"]):
        said = door.run(*command)
        awaited = door.run("await", last_token(door))
        assert awaited.returncode == said.returncode
        assert (awaited.stdout, awaited.stderr) == (said.stdout, said.stderr)


def test_an_unknown_token_is_not_found(door):
    for command in ("await", "cancel"):
        result = door.run(command, "123")
        assert result.returncode == 12
        assert "Operation 0000000000000123 does not exist on this node." in result.stderr


def test_a_token_is_taken_in_the_form_of_the_other_door(door):
    assert door.run("snapshot").returncode == 0
    token = int(last_token(door), 16)
    for form in (f"/org/raftkv1/operation/{token}", f"{token:016x}", f"{token:x}"):
        assert door.run("await", form).returncode == 0, form


def test_a_terminal_shows_how_it_comes_on(cluster, door, newcomers):
    words = [RAFTKVCTL, *door.where, "add-voter", "newcomer", newcomers[0]().peer_address]
    result = run("script", "-qec", " ".join(f"'{word}'" for word in words), "/dev/null")
    assert result.returncode == 0, result.stdout
    assert "\033[Kstarted" in result.stdout
    assert re.search("configuration index", result.stdout.rsplit("\033[K", 1)[1])


def test_the_status_of_other_members_is_complete(cluster, door):
    door.ask("put", "complete", "old")
    door.ask("put", "complete", "new")
    cluster.wait_until_all_are_equal()
    assert all(member["history_bytes"] > 0 for member in door.ask("status")["members"])
