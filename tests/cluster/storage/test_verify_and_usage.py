"""raftkvctl verify and usage."""

import json
from functools import partial

import pytest

from documents import blocks, commands, section
from lib.cluster import RAFTKVCTL
from lib.ctl import ctl
from lib.damage import FRAGILE, damage_unnoticed
from lib.secured import reload, says
from lib.terminal import Terminal
from lib.waiting import LIMIT, PATIENT, wait_until
from lib.writers import Writers

DIFFERS, UNCHECKED = 6, 7


def verify(node, status=0, **options):
    result = ctl(node, "verify", "-ojson", **options)
    assert result.returncode == status, result.stdout + result.stderr
    return {member["name"]: member for member in json.loads(result.stdout)["members"]}


def verdicts(node, status=0, **options):
    return [member["verdict"] for _, member in sorted(verify(node, status, **options).items())]


def usage(node, *words, **options):
    result = ctl(node, "usage", "-ojson", *words, **options)
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


def sizes(result):
    return [(g["prefix"], g["keys"], g["bytes"], g["history_versions"]) for g in result["groups"]]


def fill(client, pattern, count):
    for first in range(0, count, 100):
        puts = [{"put": {"key": pattern % number, "value": b"v"}} for number in range(first, first + 100)]
        client.call("transaction", operations=puts)


def wait_for_alarms(cluster, names):
    for node in cluster.running():
        wait_until(f"{node.name} knows of {names}", lambda node=node: node.status().differing == names)
        assert node.status().alarm == ("data-differs" if node.name in names else "")


@pytest.mark.parametrize("bus", [False, True])
def test_members_agree_while_they_are_written_to(cluster, bus):
    writers = Writers(cluster.nodes, 2, 10**6).start()
    try:
        for node in cluster.nodes:
            assert verdicts(node, bus=bus) == ["agrees"] * 3
    finally:
        writers.stop()


def test_usage_adds_up_keys_and_history_by_prefix(cluster):
    node = cluster.followers()[0]
    with node.client() as client:
        for key, size in [(b"u/a/x/1", 100), (b"u/a/y", 10), (b"u/b/1", 5000), (b"u/b/1", 1), (b"u/c", 7)]:
            client.put(key, b"v" * size)
        client.put(b"u/gone/1", b"v" * 2000)
        client.delete(b"u/gone/1")
    expected = [("u/b/", 1, 6, 1), ("u/gone/", 0, 0, 1), ("u/a/", 2, 122, 0), ("u/c", 1, 10, 0)]
    assert sizes(usage(node, "u/")) == sizes(usage(node, "u", "--stale", bus=True)) == expected
    assert ("u/a/x/", 1, 107, 0) in sizes(usage(node, "u/", "--depth=2"))
    assert ("u/a", 2, 122, 0) in sizes(usage(node, "u", "--separator=a"))
    lines = [line.split() for line in ctl(node, "usage", "u/", "--limit=2").stdout.splitlines()]
    assert lines[3:] == [["3", "132", "0", "0", "(2", "more)"], ["4", "138", "2", lines[4][3], "(total)"]]
    assert ctl(node, "compact", str(usage(node)["revision"])).returncode == 0
    assert ("u/b/", 1, 6, 0) in sizes(usage(node, "u/"))
    assert "at most 1000" in ctl(node, "usage", "--limit=1001").stderr
    assert "one byte" in ctl(node, "usage", "--separator=::").stderr


def test_many_prefixes_are_read_in_slices_and_a_range_delete_raises_no_alarm(cluster):
    with cluster.leader().client() as client, cluster.leader().client() as deleter:
        fill(client, b"many/%05d/k", 20_000)
        scan = partial(client.call, timeout_ms=int(LIMIT * 1000))
        result = scan("usage", prefix=b"many/")
        assert (len(result.groups), result.omitted, result.total.keys) == (50, 19_950, 20_000)
        before = scan("hash")
        deleter.send("delete", range={"prefix": b"many/"})
        wait_until("the range is deleted", lambda: not client.list(b"many/", limit=1).items, interval=0)
        members = scan("verify").members
        assert {(member.keys, member.detail) for member in members} == {(before.keys - 20_000, "")}
        assert scan("hash", revision=before.revision).hash == before.hash
        total = scan("usage", prefix=b"many/").total
        assert (total.keys, total.history_versions) == (0, 20_000)
        deleter.receive()


def test_the_commands_of_the_guides_work(cluster):
    for page, title in [
        ("disk-space.md#verify-the-data", "Compare the members"),
        ("disk-space.md#disk-space", "Find what takes the space"),
    ]:
        for _, command, _ in commands(blocks(section(f"docs/guide/{page}", f"## {title}"), "console")[0]):
            assert ctl(cluster.nodes[0], *command.split()[1:]).returncode == 0


def test_the_periodic_comparison_names_the_member_that_differs(make_cluster):
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    leader, damaged = cluster.leader(), cluster.followers()[1]
    cluster.put(leader, b"key", FRAGILE)
    cluster.wait_until_all_are_equal()
    damaged.stop()
    wait_until("it is unreachable", lambda: "no link" in ctl(leader, "status").stdout)
    assert verify(leader, UNCHECKED)[damaged.name]["verdict"] == "unchecked"
    wait_for_alarms(cluster, [])

    damage_unnoticed(damaged)
    damaged.start()
    assert damaged.contents()[b"key"][0] != FRAGILE
    leader.settings = (*PATIENT, "[Raft]", "VerifySec=100ms")
    leader.write_configuration()
    reload(leader)
    says(leader, f"Member {damaged.name} failed the comparison")
    wait_for_alarms(cluster, [damaged.name])
    assert verify(damaged, DIFFERS)[damaged.name]["detail"] == "Its keys differ."
    status = ctl(leader, "status")
    assert "yes: data-differs" in status.stdout and 'Run "raftkvctl verify"' in status.stderr
    with Terminal(RAFTKVCTL, f"--endpoints={leader.client_address}", "status") as terminal:
        assert f"{damaged.name} has the alarm data-differs" in terminal.wait()
    health = ctl(leader, "health", "--strict")
    assert health.returncode != 0 and damaged.name in health.stdout + health.stderr
    assert 'raftkv_alarm{alarm="data-differs"} 1' in ctl(damaged, "metrics").stdout
    metrics = ctl(damaged, "metrics").stdout.splitlines()
    assert "raftkv_ready 0" in metrics

    damaged.stop()
    damaged.start()
    wait_for_alarms(cluster, [damaged.name])
    cluster.put(leader, b"key", b"the same again")
    cluster.wait_until_all_have_met()
    assert verdicts(leader) == ["agrees"] * 3
    wait_for_alarms(cluster, [])


def test_a_leader_with_other_roles_is_found_and_its_removal_ends_the_alarm(make_cluster):
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    damaged, other = cluster.followers()
    for command in ["user set admin admin --account=7", "role set admin administer", "auth disable"]:
        assert ctl(other, *command.split(), bus=True).returncode == 0
    assert "auth enable" in ctl(other, "role", "set", "app", "read:app/").stderr
    cluster.change("set_role", role=dict(name="r", permissions=[dict(read=True, range={"to": FRAGILE})]))
    assert ctl(other, "auth", "status").stdout == "disabled\n"
    cluster.wait_until_all_are_equal()
    damaged.stop()
    damage_unnoticed(damaged)
    damaged.start()
    cluster.wait_until_all_have_met()
    cluster.change("transfer_leadership", name=damaged.name)
    assert verify(other, DIFFERS)[damaged.name]["detail"] == "Its users or roles differ."
    wait_for_alarms(cluster, [damaged.name])
    cluster.change("remove_server", through=other, name=damaged.name)
    damaged.wait_until_it_has_left()
    wait_for_alarms(cluster, [])
