"""Runs both commands in each row of docs/reference/etcd-api.md#from-etcdctl-to-raftkvctl, and compares
what they show and change."""

import json
import re

import pytest

from documents import blocks, document, form, section
from lib.cluster import RAFTKVCTL, Node, run
from lib.locks import Program, queue, waits_for
from lib.waiting import LIMIT, PATIENT, wait_until

PAGE = "docs/reference/etcd-api.md#from-etcdctl-to-raftkvctl"
KEYS = ["app", "app/a", "app/b", "app/c", *(f"app/d{number}" for number in range(9)), "once", "ttl"]
ROWS = re.findall(r"^\| `([^`]+)` \| `(raftkvctl [^`]+)` \|", document(PAGE), re.MULTILINE)
# "snapshot restore" needs its own machine, and etcdctl writes a directory for etcd: see tests/etcd.
untested = {theirs for theirs, _ in ROWS} - {"snapshot restore FILE"}


def rows(pattern):
    """The pairs of an etcdctl and a raftkvctl command in which the etcdctl command matches the pattern."""
    found = [(theirs, ours) for theirs, ours in ROWS if re.match(pattern, theirs)]
    assert found, pattern
    untested.difference_update(theirs for theirs, _ in found)
    return [(f"etcdctl {theirs}", ours) for theirs, ours in found]


def each_row(pattern):
    return pytest.mark.parametrize("row", rows(pattern), ids=lambda row: row[0])


class Tools:
    """Runs commands at the leader. `words` maps placeholders to their values. A value may be a pair, with one
    form for each tool."""

    def __init__(self, cluster, directory):
        self.cluster, self.directory, self.words = cluster, directory, {}
        (directory / "FILE").write_text("two\nlines")
        (directory / "report").write_text("#!/bin/sh\necho runs; until rm done 2>&-; do sleep 0.1; done\n")
        (directory / "report").chmod(0o755)
        self.lease = self.call("grant_lease", ttl_ms=3600_000).lease
        self.words["ID"] = (f"{self.lease:x}", str(self.lease))
        self.reset()

    def call(self, kind, **fields):
        with self.cluster.leader().client() as client:
            return client.call(kind, **fields)

    def write_all(self, age):
        puts = [{"put": {"key": key.encode(), "value": f"{age}-{n}".encode()}} for n, key in enumerate(KEYS)]
        return self.call("transaction", operations=puts).revision

    def reset(self):
        self.words["REVISION"] = (str(self.write_all("old")),) * 2
        self.write_all("new")

    def state(self):
        return [(item.key, item.value, item.lease) for item in self.call("list").items]

    def choose_member(self, node):
        members = json.loads(self.run("etcdctl member list -w json"))["members"]
        [number] = [member["ID"] for member in members if member.get("name") == node.name]
        self.words["MEMBER"] = (f"{number:x}", node.name)

    def prepare(self, command):
        for word, forms in self.words.items():
            command = re.sub(rf"\b{word}\b", forms[command.startswith("raftkvctl")], command)
        leader = self.cluster.leader()
        return ["bash", "-c", f"exec {command}"], {
            "PATH": f"{RAFTKVCTL.parent}:/usr/bin", "RAFTKV_ENDPOINTS": leader.client_address,
            "ETCDCTL_ENDPOINTS": leader.etcd_address, "ETCDCTL_DIAL_TIMEOUT": f"{LIMIT}s",
            "ETCDCTL_COMMAND_TIMEOUT": f"{LIMIT}s", "no_proxy": "*",
        }  # fmt: skip

    def run(self, command, input="", statuses=(0,)):
        words, variables = self.prepare(command)
        result = run(*words, variables=variables, cwd=self.directory, input=input)
        assert result.returncode in statuses, f"{command}: {result.stderr}"
        return result.stdout + result.stderr

    def start(self, command):
        words, variables = self.prepare(command)
        return Program(self.directory, command.split()[0], *words, **variables)


@pytest.fixture(scope="module", autouse=True)
def with_etcd_ports():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Node, "serves_etcd", True)
        yield


@pytest.fixture
def tools(cluster, tmp_path):
    return Tools(cluster, tmp_path)


def data_in(output):
    """Returns the values in a command's output, and the keys that range commands list, in order of
    appearance."""
    return re.findall(r"\b(?:(?:old|new|last)-\d+|app/\w+)", output)


@each_row("put|del")
def test_a_write_has_the_same_effect(tools, row):
    results = []
    for command in row:
        tools.reset()
        before = tools.state()
        results.append((data_in(tools.run(command)), tools.state()))
        assert tools.state() != before
    assert results[0] == results[1]


@each_row("get (?!.*--count-only)")
def test_a_read_shows_the_same_data(tools, row):
    theirs, ours = (data_in(tools.run(command)) for command in row)
    assert theirs == ours != []


@each_row("get .*--count-only")
def test_a_count_is_the_same(tools, row):
    theirs, ours = row
    if "--count-only" not in tools.run("etcdctl get --help"):  # etcdctl 3.4 always prints the count
        theirs = theirs.replace("--count-only", "")
    assert f'"Count" : {tools.run(ours)}' in tools.run(f"{theirs} -w fields")


def test_a_comparison_selects_the_same_branch(tools):
    text = section(PAGE, "## txn")
    comparisons = re.findall(r"^\| `(.*)` \| `(if .*)` \|", text, re.MULTILINE)
    assert comparisons
    for change in ("delete ttl", "put ttl 29", "put ttl 30"):
        tools.run(f"raftkvctl {change}")
        for theirs, ours in comparisons:
            expected = tools.run("etcdctl txn", f"{theirs}\n\nget app\n\nget once\n\n")
            shown = tools.run("raftkvctl txn", f"{ours}\nget app\notherwise\nget once\n", statuses=(0, 3))
            assert data_in(shown) == data_in(expected) != [], (change, ours)
    *typed, shown = blocks(text, "console")[0].splitlines()
    assert form(tools.run("\n".join(line[2:] for line in typed))) == form(shown)


@each_row("watch")
def test_a_watch_reports_the_same_changes(tools, row):
    with tools.start(row[0]) as theirs, tools.start(row[1]) as ours:
        for watch in theirs, ours:
            wait_until("it has started", lambda: tools.write_all("ready") and "ready" in watch.said())
        for age in ("last", "ready", "end"):
            tools.write_all(age)
        wait_until("both have caught up", lambda: "end-" in theirs.said() and "end-" in ours.said())
        values = [re.findall(r"\b(?:old|last)-\d+", watch.said()) for watch in (theirs, ours)]
        if " -- " in row[0]:  # etcdctl also prints the change for which it runs a command
            values[0] = values[0][::2]
        assert values[0] == values[1] != []


LEASE_ROWS = rows("lease")


@pytest.mark.parametrize("tool", [0, 1], ids=["etcdctl", "raftkvctl"])
def test_a_tool_manages_a_lease_that_the_other_has_granted(tools, tool):
    grant, revoke, show, listing, renew = LEASE_ROWS
    granted = tools.run(grant[1 - tool]).split()
    lease = int(granted[1], 16) if tool else int(granted[0])
    tools.words["ID"] = (f"{lease:x}", str(lease))
    tools.call("put", key=b"app/a", lease=lease)
    assert data_in(tools.run(show[tool])) == ["app/a"]
    assert tools.words["ID"][tool] in tools.run(listing[tool])
    assert re.search(r"TTL\(60\)|^renewed", tools.run(renew[tool]))
    tools.run(revoke[tool])
    assert b"app/a" not in [key for key, _, _ in tools.state()]


@each_row("lock|elect (?!--listen)")
@pytest.mark.parametrize("order", [1, -1], ids=["etcdctl first", "raftkvctl first"])
def test_a_holder_excludes_the_other_tool(tools, row, order):
    def release(program):
        if is_lock:
            (tools.directory / "done").touch()
        assert (program.wait() if is_lock else program.end()) == 0

    is_lock, (first, second) = " lock " in row[0], row[::order]
    folder = "locks/report/" if is_lock else "elections/primary/"
    with tools.start(first) as holder:
        holder.lines(1)
        with tools.start(second) as waiter:
            wait_until("it waits or runs", lambda: len(queue(tools.cluster, folder)) == 2 or waiter.said())
            assert not waiter.said()
            release(holder)
            waiter.lines(1)
            release(waiter)
    waits_for(tools.cluster, folder, 0)


@each_row("elect --listen")
def test_both_follow_the_same_election(tools, row):
    with tools.start(row[0]) as theirs, tools.start(row[1]) as ours:
        for value in ("web1", "web2"):
            tools.call("put", key=b"elections/primary/1", value=value.encode())
            wait_until(f"both print {value}", lambda: value in theirs.said() and value in ours.said())
    tools.call("delete", key=b"elections/primary/1")


@each_row("endpoint|member list|alarm")
def test_both_report_a_healthy_cluster(tools, row):
    for output in map(tools.run, row):
        assert "alarm:" not in output and "unhealthy" not in output
        assert "member" not in row[0] or all(node.peer_address in output for node in tools.cluster.nodes)


@each_row("move-leader")
def test_both_move_the_leadership(tools, row):
    for command in row:
        successor = tools.cluster.followers()[0]
        tools.choose_member(successor)
        tools.run(command)
        assert tools.cluster.leader() is successor


@each_row("compaction")
def test_both_compact_up_to_the_same_revision(tools, row):
    for command in row:
        tools.reset()
        tools.run(command)
        tools.run("raftkvctl list --revision=REVISION")
        tools.run("raftkvctl list --revision=$((REVISION - 1))", statuses=(21,))


SNAPSHOT_ROWS = rows("snapshot (save|status)")


def test_both_save_the_same_keys_in_a_file_that_only_raftkvctl_can_check(tools):
    before = tools.state()
    saves, (their_check, our_check) = SNAPSHOT_ROWS
    for save in saves:
        (tools.directory / "FILE").unlink()
        tools.run(save)
        tools.run(our_check)
        assert "invalid database" in tools.run(their_check, statuses=(1,))
        tools.write_all("last")
        tools.run("raftkvctl import FILE")
        assert tools.state() == before


MEMBER_ROWS = rows("member (add|promote|remove)")


@pytest.mark.parametrize("tool", [0, 1], ids=["etcdctl", "raftkvctl"])
def test_both_change_the_members(make_cluster, tmp_path, tool):
    def wait_for_role(role):
        wait_until(f"its role is {role}", lambda: cluster.member_roles().get(node.name) == role)

    def is_promoted():
        """Tries the promotion. etcdctl fails until the member has caught up, whereas raftkvctl waits."""
        refusal = "learner member which is in sync with leader"
        output = tools.run(promote, statuses=(0, 1) if promote.startswith("etcdctl") else (0,))
        assert refusal in output or "Error" not in output, output
        return refusal not in output

    add, add_learner, promote, remove = (row[tool].replace("https:", "http:") for row in MEMBER_ROWS)
    cluster = make_cluster(1, PATIENT)
    tools = Tools(cluster, tmp_path)
    for command, role in (add, "voter"), (add_learner, "nonvoter"):
        node = cluster.make_node()
        node.settings = [f"Join={cluster.nodes[0].peer_address}", *node.settings]
        node.write_configuration()
        tools.words |= {"NAME": (node.name,) * 2, "ADDRESS": (node.peer_address,) * 2}
        if command.startswith("etcdctl"):
            tools.run(command)
            node.start()
        else:
            node.start()
            tools.run(command)
        wait_for_role(role)
    tools.choose_member(node)
    wait_until("the promotion is accepted", is_promoted)
    wait_for_role("voter")
    tools.run(remove)
    wait_for_role(None)
    node.wait_until_it_has_left()


def test_every_row_has_a_test():
    assert not untested
