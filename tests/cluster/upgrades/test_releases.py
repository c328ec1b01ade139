"""Upgrades from earlier releases, whose real programs are built from the Git history."""

import json
import re
import shutil
import subprocess
from contextlib import closing
from http.client import HTTPConnection

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet

from lib.archiver import Archiver
from lib.client import Refused
from lib.cluster import BUILD, RAFTKVCTL, RAFTKVD, free_port, run
from lib.ctl import ctl
from lib.protocol import raftkv
from lib.real_etcd import RealEtcd
from lib.releases import FROM_0_3, LAST_0_1, LATEST, OLDEST, RELEASE_0_2, RELEASES, REPOSITORY, build_release
from lib.waiting import PATIENT, SANITIZED, wait_until
from lib.watching import Watch
from lib.writers import Writers, assert_nothing_is_lost

SHORT_LOG = ("[Raft]", "SnapshotEntries=100", "TrailingEntries=20")
HOUR_MS = 3600 * 1000


def daemon_of(release):
    return build_release(release) / "src/daemon/raftkvd"


def client_of(release):
    return build_release(release) / "src/client/raftkvctl"


def restart_as(node, program):
    node.stop()
    node.program = program
    node.start()


@pytest.fixture
def released_cluster(make_cluster):
    def make(release, size=3, settings=PATIENT):
        cluster = make_cluster(0, settings)
        cluster.program = daemon_of(release)
        return cluster.start(size)

    return make


def test_lease_ids_become_unique_as_far_as_older_members_allow(released_cluster):
    cluster = released_cluster("d694d49f", 2)
    new, old = cluster.nodes
    address = f"127.0.0.1:{free_port()}"
    new.settings = (f"ListenEtcd={address}", *PATIENT)
    new.write_configuration()
    restart_as(new, RAFTKVD)
    cluster.change("transfer_leadership", name=new.name)

    def grant():
        with new.client() as client:
            return client.call("grant_lease", ttl_ms=HOUR_MS)

    early = grant()
    assert early.lease == early.revision
    with closing(HTTPConnection(address)) as connection:
        connection.request("POST", "/v3/lease/grant", '{"TTL": 3600}')
        of_etcd = int(json.load(connection.getresponse())["ID"])
    assert of_etcd >= 2**52
    restart_as(old, RAFTKVD)
    wait_until("all IDs are generated", lambda: grant().lease >= 2**52)
    cluster.change("transfer_leadership", name=old.name)
    with old.client() as client:
        assert not client.call("renew_leases", leases=[early.lease, of_etcd]).ended


# ---- stored data ----


@pytest.mark.parametrize("release", RELEASES)
def test_a_released_client_backs_up_a_cluster_that_has_compacted_its_history(make_node, directory, release):
    node, backup = make_node(bootstrap=True), directory / "backup"
    node.start()
    with node.client() as client:
        client.put(b"key", b"old")
        client.call("compact", revision=client.put(b"key", b"new").revision)
    for writer in (client_of(release), RAFTKVCTL):
        taken = ctl(node, "backup", backup, program=writer)
        assert taken.returncode == 0, taken.stderr
        for reader in (client_of(release), RAFTKVCTL):
            run(reader, "check", backup, check=True)


# ---- mixed versions ----


def wait_for_more_writes(writers):
    goal = len(writers.acknowledged) + 200
    wait_until("more writes are acknowledged", lambda: len(writers.acknowledged) >= goal)


def make_leader(cluster, node):
    if cluster.leader() is not node:
        cluster.wait_until_all_have_met()
        cluster.change("transfer_leadership", name=node.name)
    assert cluster.leader() is node


@pytest.mark.parametrize("release", RELEASES)
def test_a_rolling_upgrade_under_load_loses_nothing(released_cluster, release):
    cluster = released_cluster(release)
    writers = Writers(cluster.nodes, count=6, writes=10**9).start()
    try:
        for node in [*cluster.followers(), cluster.leader()]:
            wait_for_more_writes(writers)
            restart_as(node, RAFTKVD)
            wait_for_more_writes(writers)
            make_leader(cluster, node)
            for asked in cluster.nodes:
                for program in (RAFTKVCTL, client_of(release)):
                    put = ctl(asked, "put", "by", "raftkvctl", program=program)
                    assert put.returncode == 0, put.stderr
    finally:
        writers.stop()
    assert_nothing_is_lost(cluster, writers)
    cluster.wait_until_all_have_met()
    assert ctl(cluster.nodes[0], "put", "conditional", "put", "--if-absent").returncode == 0


@pytest.mark.parametrize("sender", ["released", "current"])
@pytest.mark.parametrize("release", RELEASES)
def test_released_and_current_nodes_send_each_other_snapshots(make_cluster, release, sender):
    programs = [daemon_of(release), RAFTKVD]
    cluster = make_cluster(0, SHORT_LOG)
    cluster.program = programs.pop(sender == "current")
    (first,) = cluster.start(1).nodes
    cluster.program = programs.pop()
    second = cluster.make_node()
    second.start()
    # Add the older release now, because it cannot join after a write that only current members have seen.
    cluster.change("add_nonvoter", name=second.name, peer_address=second.peer_address)
    second.stop()
    joined = first.status().applied_index
    Writers([first], count=4, writes=100, repeat=4000).start().join()  # several log files

    def is_compacted():
        cluster.put(first, b"more", bytes(50_000))
        return first.status().first_index > joined + 1

    wait_until("the log is compacted", is_compacted)
    second.start()
    cluster.add(second)
    cluster.wait_until_all_are_equal()
    assert second.contents() == first.contents() != {}


def test_a_node_goes_back_to_0_3_while_another_member_still_runs_it(released_cluster):
    release = FROM_0_3[0]
    cluster = released_cluster(release)
    node = cluster.nodes[0]
    writers = Writers(cluster.nodes, count=2, writes=10**9).start()
    try:
        for program in RAFTKVD, daemon_of(release), RAFTKVD:
            restart_as(node, program)
            make_leader(cluster, node)
            wait_for_more_writes(writers)
    finally:
        writers.stop()
    assert_nothing_is_lost(cluster, writers)
    assert "repair" not in node.said()


def test_times_are_recorded_only_after_the_last_upgrade_which_makes_it_final(released_cluster):
    cluster = released_cluster(RELEASE_0_2, 2)
    first, last = cluster.nodes
    numbers = iter(range(4))

    def restart_and_write(node, program):
        node.stop()
        node.program = program
        node.start()
        cluster.wait_until_all_have_met()
        cluster.put(cluster.leader(), b"large/%d/" % next(numbers) + b"k" * 50, bytes(1000))
        cluster.wait_until_all_are_equal()
        assert first.contents() == last.contents()

    for program in RAFTKVD, daemon_of(RELEASE_0_2), RAFTKVD:
        restart_and_write(first, program)
    restart_and_write(last, RAFTKVD)
    first.stop()
    first.program = daemon_of(RELEASE_0_2)
    assert "has format 6" in first.fails_to_start()[1]


def test_a_revert_works_and_an_archiver_waits_during_an_upgrade(released_cluster, directory):
    cluster = released_cluster(RELEASE_0_2, 2)
    old, new = cluster.nodes
    point = cluster.put(cluster.leader(), b"key", b"value").revision
    restart_as(new, RAFTKVD)
    with Archiver(directory, f"--endpoints={old.client_address}") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Cannot archive changes")
        for leader in old, new:
            make_leader(cluster, leader)
            for node in old, new:
                bus = [f"--bus={node.bus.address}", f"--node={node.name}"]
                for where in [f"--endpoints={node.client_address}"], bus:
                    assert ctl(node, "delete", "key").returncode == 0
                    result = run(RAFTKVCTL, *where, "revert", "key", f"--to={point}", "--yes")
                    assert result.returncode == 0 and "runs an older version" in result.stderr, result
        restart_as(old, RAFTKVD)
        archiver.wait_until_it_says("Saved a base")


def test_a_migrated_node_sends_its_history_with_its_state(released_cluster):
    cluster = released_cluster(LAST_0_1, 1, SHORT_LOG)
    (first,) = cluster.nodes
    values = [b"watchable", b"readable", b"current"]
    revisions = [cluster.put(first, b"key", value).revision for value in values[:2]]
    with first.client() as client:
        client.call("snapshot")
    restart_as(first, RAFTKVD)
    revisions.append(cluster.put(first, b"key", values[2]).revision)
    Writers([first], count=4, writes=100, repeat=4000).start().join()
    wait_until("the log is compacted", lambda: first.status().first_index > revisions[2])
    cluster.program = RAFTKVD
    second = cluster.make_node()
    second.start()
    cluster.add(second)
    cluster.wait_until_all_are_equal()
    assert second.status().history_bytes == first.status().history_bytes
    with Watch(second.client(), [b"key"], from_revision=revisions[0]) as watch:
        assert [event.item.value for event in watch.until(revisions[2])] == values
    with second.client() as client:
        assert client.get(b"key", revision=revisions[1], stale=True) == values[1]
        with pytest.raises(Refused, match="COMPACTED"):
            client.get(b"key", revision=revisions[0], stale=True)


def test_no_option_reaches_a_node_that_would_ignore_it(released_cluster):
    cluster = released_cluster(OLDEST)
    leader = cluster.leader()
    current, latest = cluster.followers()
    cluster.put(leader, b"owner", b"alice")
    restart_as(current, RAFTKVD)
    restart_as(latest, daemon_of(LAST_0_1))
    make_leader(cluster, leader)
    cluster.assert_serves()
    before = leader.contents()
    for node in (current, leader, latest):
        for option, command in [
            ("only_if", "put owner bob --if-absent"),
            ("only_if", "delete owner --if-revision=1"),
            ("lease", "put owner bob --lease=7"),
            ("range", "delete --prefix=own"),
            ("count_only", "list --count"),
            ("reverse", "list --reverse"),
            ("min_revision", "get owner --min-revision=1"),
        ]:
            result = ctl(node, *command.split())
            assert result.returncode == 10 + raftkv.ERROR_CODE_UNSUPPORTED, (node.name, command, result)
            assert f'"{option}"' in result.stderr
        assert ctl(node, "get", "owner").stdout.strip() == "alice"
        assert "owner" in ctl(node, "list").stdout
    assert leader.contents() == before


@pytest.mark.parametrize("release", [LAST_0_1, RELEASE_0_2, LATEST])
def test_the_options_that_a_release_knows_are_sent_to_it(released_cluster, release):
    (node,) = released_cluster(release, 1).nodes
    statuses = [ctl(node, "put", "owner", "alice", "--if-absent").returncode for _ in range(2)]
    assert statuses == [0, 10 + raftkv.ERROR_CODE_COMPARE_FAILED]
    assert ctl(node, "list", "--count").stdout.strip() == "1"
    assert ctl(node, "lock", "job", "--", "echo", "held").stdout.strip() == "held"
    if RELEASES[release] >= 5:
        revision = node.status().applied_index
        assert ctl(node, "get", "owner", f"--revision={revision}").stdout.strip() == "alice"


def test_the_status_of_a_released_node_is_read_over_the_bus(released_cluster):
    (node,) = released_cluster("8426d4df", 1).nodes
    bus = [RAFTKVCTL, f"--bus={node.bus.address}", f"--node={node.name}", "--output=json"]
    for value in "old", "new":
        wait_until("it is on the bus", lambda: run(*bus, "put", "key", value).returncode == 0)
    status = json.loads(run(*bus, "status").stdout)
    assert status["health"]["state"] == "healthy" and status["members"][0]["history_bytes"] > 0


@pytest.mark.parametrize("release", [RELEASE_0_2, "fbf9cda7"])
def test_commands_on_one_user_work_with_a_node_that_can_only_list_all(released_cluster, release):
    (node,) = released_cluster(release, 1).nodes
    bus = [RAFTKVCTL, f"--bus={node.bus.address}", f"--node={node.name}"]
    assert "role admin does not exist" in ctl(node, "user", "set", "alice", "admin", "--account=4711").stderr
    assert ctl(node, "auth", "status").stdout == "disabled\n"
    wait_until("it is on the bus", lambda: run(*bus, "role", "set", "admin", "administer").returncode == 0)
    warnings = run(*bus, "user", "set", "bob", "admin", "typo", check=True).stderr
    assert "role typo does not exist" in warnings and "role admin" not in warnings
    assert run(*bus, "auth", "status").stdout == "enabled\n"


def test_a_request_that_a_release_does_not_know_asks_for_an_upgrade(released_cluster):
    cluster = released_cluster(LAST_0_1)
    leader, current = cluster.leader(), cluster.followers()[0]
    restart_as(current, RAFTKVD)
    make_leader(cluster, leader)
    forwarded = ["verify", "compact 1", "auth disable"]
    local = ["usage", "clients", "metrics", "history key"]
    for node, commands in (leader, forwarded + local), (current, forwarded):
        for command in commands:
            result = ctl(node, *command.split())
            assert result.returncode == 10 + raftkv.ERROR_CODE_UNSUPPORTED, (command, result)
            assert "too old" in result.stderr and "Upgrade" in result.stderr, command


def test_a_released_node_without_a_leader_still_gets_stale_reads_with_options(released_cluster):
    cluster = released_cluster(LAST_0_1, 2)
    leader, (follower,) = cluster.leader(), cluster.followers()
    cluster.put(leader, b"owner", b"alice")
    cluster.wait_until_all_are_equal()
    leader.kill()
    assert ctl(follower, "list", "--count", "--stale").stdout.strip() == "1"
    assert ctl(follower, "--timeout=5", "list", "--count").returncode == 10 + raftkv.ERROR_CODE_NO_LEADER


# ---- interfaces ----


def messages_of(sources):
    """The fields of all schemas, by message name and then by field number."""
    command = ["protoc", f"--proto_path={sources}/proto", "-o/dev/stdout", *sources.glob("proto/*.proto")]
    files = FileDescriptorSet.FromString(subprocess.check_output(command)).file
    return {m.name: {field.number: field for field in m.field} for file in files for m in file.message_type}


def released_messages(release, directory):
    archive = run("git", f"--git-dir={REPOSITORY}/.git", "archive", release, "proto", text=False)
    if archive.returncode:
        pytest.skip("needs the Git history")
    run("tar", "-xC", directory, input=archive.stdout, text=False, check=True)
    return messages_of(directory)


@pytest.mark.parametrize("release", RELEASES)
def test_released_protobuf_fields_are_unchanged(release, tmp_path):
    current = messages_of(REPOSITORY)
    for name, fields in released_messages(release, tmp_path).items():
        assert {number: current[name].get(number) for number in fields} == fields


def request_fields(messages):
    """The message and number of each field that a request can contain, except for the bodies of Request."""
    names = ["Request"]
    for name in names:
        inner = {field.type_name.rpartition(".")[2] for field in messages[name].values()}
        names += (inner & messages.keys()) - set(names)
    bodies = {("Request", number) for number, field in messages["Request"].items() if is_body(field)}
    return {(name, number) for name in names for number in messages[name]} - bodies


def is_body(field):
    return field.HasField("oneof_index")


def fields_with_a_row(table, protocol):
    """The fields that this text of proto/versions.c permits for a node that speaks the protocol."""
    return {
        (name.title().replace("_", ""), number)
        for name, last, needed in re.findall(r"\{&raftkv__v1__(\w+)__descriptor, (\d+), (\d+)\}", table)
        for number in range(1, int(last) + 1)
        if int(needed) <= protocol
    }


@pytest.mark.parametrize("release", RELEASES)
def test_the_table_of_option_versions_matches_the_released_schema(release, tmp_path):
    successors = {"16e22f13": "0.8.0", "32cdb90d": "0.9.0", "21ec84d5": "0.10.0", "c808d954": "0.11.0",
                  "7d466792": "0.12.0", "ea18798a": "0.13.0"}
    first_unknown = successors.get(release, "0.7.0")
    table = (REPOSITORY / "proto/versions.c").read_text().partition(f"/* Since {first_unknown}.")[0]
    assert fields_with_a_row(table, RELEASES[release]) == request_fields(released_messages(release, tmp_path))


def unguarded_fields(sources, protocol_max):
    """The request fields that a release could silently ignore. A field without a row in proto/versions.c
    needs PROTOCOL_MAX, which protects it only if no release speaks that version."""
    if protocol_max > max(RELEASES.values()):
        return set()
    table = (sources / "proto/versions.c").read_text()
    return request_fields(messages_of(sources)) - fields_with_a_row(table, protocol_max)


def test_the_schema_has_no_option_that_a_release_would_ignore_by_accident():
    limits = (REPOSITORY / "src/base/limits.h").read_text()
    protocol_max = int(re.search(r"PROTOCOL_MAX = PROTOCOL_V(\d+)", limits)[1])
    advice = "Raise PROTOCOL_MAX, or add a row to proto/versions.c if older nodes may ignore the field."
    assert not unguarded_fields(REPOSITORY, protocol_max), advice


@pytest.mark.parametrize("message", ["DeleteRequest", "KeyRange", "Request"])
@pytest.mark.parametrize("kind", ["bool", "KeyRange"])
def test_a_new_field_in_the_schema_needs_a_new_protocol_version(message, kind, tmp_path):
    schema = shutil.copytree(REPOSITORY / "proto", tmp_path / "proto") / "raftkv.proto"
    start, released = f"message {message} {{", max(RELEASES.values())
    schema.write_text(schema.read_text().replace(start, f"{start} {kind} an_option = 999;"))
    assert (message, 999) in unguarded_fields(tmp_path, released)
    assert not unguarded_fields(tmp_path, released + 1)


@pytest.mark.skipif(SANITIZED, reason="sanitizers add symbols")
def test_abidiff_finds_only_additions_to_the_library(directory):
    released = build_release(LATEST)
    command = ["abidiff", "--no-added-syms", "--fail-no-debug-info", "--drop-private-types"]
    # Put raftkv.h into a directory for --headers-dir. abidiff treats a type as public if a file of that name
    # declares it. With --header-file, abidiff 2.2 finds no public types.
    shutil.copy(REPOSITORY / "src/library/raftkv.h", directory)
    command += ["--headers-dir1", directory, "--headers-dir2", directory]
    result = run(*command, *(build / "src/library/libraftkv.so" for build in (released, BUILD)))
    assert result.returncode == 0, result.stdout + result.stderr


def test_a_mixed_cluster_bounds_its_history_and_reports_the_same_events(released_cluster):
    cluster = released_cluster(LAST_0_1, size=2)
    old, new = cluster.nodes
    new.settings = (*new.settings, "[Raft]", "HistoryBytes=1M")
    new.write_configuration()
    restart_as(new, RAFTKVD)
    make_leader(cluster, new)
    everything, events = raftkv.KeyRange(), []
    with new.client() as client:
        first = [client.put(b"%03d" % i, b"value").revision for i in range(250)][0]
        client.delete(b"", range=everything)
        last = client.put(b"large", b"").revision
        for node in cluster.nodes:
            with Watch(node.client_port, ranges=[everything], from_revision=first, previous=True) as watch:
                events.append(watch.until(last))
        assert events[0] == events[1] and len(events[0]) == 501
        with pytest.raises(Refused, match="UNAVAILABLE"):
            client.call("compact", revision=first)
        last = [client.put(b"large", bytes(1 << 19)).revision for _ in range(4)][-1]
        wait_until("the new node trims its history", lambda: new.status().history_bytes <= 1 << 20)
        assert new.status().compacted_revision > first and new.status().last_index == last


def test_a_host_name_is_added_only_when_all_members_are_upgraded(released_cluster):
    cluster = released_cluster(RELEASE_0_2, size=2)
    old, new = cluster.nodes
    restart_as(new, RAFTKVD)
    cluster.program = RAFTKVD
    named = cluster.make_node("db-1")
    named.start()
    addition = ("add-nonvoter", named.name, named.peer_address)
    for leader, words in (old, "does not accept names with"), (new, "Cannot use member names with"):
        make_leader(cluster, leader)
        assert words in ctl(new, "--timeout=1", *addition).stderr
    restart_as(old, RAFTKVD)
    wait_until("the name is accepted", lambda: ctl(new, *addition).returncode == 0)

    # Nothing was written, so only the member's name in the log keeps out a node of the old release.
    cluster.change("remove_server", name=named.name)
    named.kill()
    cluster.kill_all_at_once()
    cluster.start_all()
    cluster.program = daemon_of(RELEASE_0_2)
    late = cluster.make_node("late")
    late.start()
    assert "runs an older raftkv" in ctl(cluster.leader(), "add-voter", late.name, late.peer_address).stderr


def test_a_place_is_reserved_only_when_all_members_are_upgraded(released_cluster):
    cluster = released_cluster(RELEASE_0_2, size=2)
    old, new = cluster.nodes
    restart_as(new, RAFTKVD)
    reservation = dict(action="MEMBER_ACTION_RESERVE_VOTER", peer_address=cluster.make_node().peer_address)
    for leader, words in (old, "UNSUPPORTED"), (new, "until every member"):
        make_leader(cluster, leader)
        with new.client() as client, pytest.raises(Refused, match=words):
            client.call("change_member", timeout_ms=1000, **reservation)
    cluster.change("change_member", new, action="MEMBER_ACTION_REMOVE", id=old.status().id)
    assert [member.name for member in cluster.members(new).members] == [new.name]


def test_a_node_with_a_host_name_and_an_old_one_explain_why_they_do_not_link(make_cluster):
    cluster = make_cluster(0, PATIENT)
    named = cluster.make_node("db-1", bootstrap=True)
    cluster.program, cluster.settings = daemon_of(RELEASE_0_2), [f"Join={named.peer_address}"]
    old = cluster.make_node("old")
    named.start()
    old.start()
    reason = "runs an older raftkv that does not accept the node name db-1"
    assert reason in ctl(named, "add-voter", old.name, old.peer_address).stderr
    wait_until("the old node logs the reason", lambda: reason in old.said())


def test_the_latest_release_restores_a_snapshot_in_etcds_format(make_cluster, directory):
    snapshot, port = directory / "etcd.db", f"127.0.0.1:{free_port()}"
    cluster = make_cluster(1, [f"ListenEtcd={port}", "EtcdSnapshotFormat=etcd"])
    new = cluster.leader()
    with new.client() as client:
        client.put(b"key", b"value", lease=client.call("grant_lease", ttl_ms=900500).lease)
    run("etcdctl", f"--endpoints={port}", "--dial-timeout=3m", "snapshot", "save", snapshot, check=True)
    assert not snapshot.read_bytes().startswith(b"RAFTKVBK")
    cluster.program, cluster.settings = daemon_of(LATEST), []
    old = cluster.make_node("old")
    run(*old.command(), f"--restore={snapshot}", check=True)
    old.start()
    assert old.contents() == new.contents() != {}


def test_a_release_without_bcrypt_is_kept_from_the_passwords_of_etcd(make_cluster, directory):
    snapshot, backup = directory / "etcd.db", directory / "backup"
    with RealEtcd(directory, "--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4") as etcd:
        for words in (["user", "add", "alice:secret"], ["snapshot", "save", snapshot]):
            run("etcdctl", f"--endpoints={etcd.url}", *words, check=True)
    cluster = make_cluster(0, PATIENT)
    new = cluster.make_node("new")
    run(*new.command(), f"--restore={snapshot}", check=True)
    new.start()
    cluster.program = daemon_of(RELEASE_0_2)
    old = cluster.make_node("old")
    old.start()
    assert "runs an older raftkv" in ctl(new, "add-voter", old.name, old.peer_address).stderr
    assert ctl(new, "backup", backup).returncode == 0
    assert "formats up to 5" in run(client_of(RELEASE_0_2), "check", backup).stderr
    assert ctl(new, "user", "remove", "alice").returncode == 0
    assert ctl(new, "backup", backup).returncode == 0
    run(client_of(RELEASE_0_2), "check", backup, check=True)
