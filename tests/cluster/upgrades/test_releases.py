"""Upgrades from earlier releases, whose real programs are built from the Git history."""

import re
import shutil
import subprocess

import pytest
from google.protobuf.descriptor_pb2 import FileDescriptorSet

from lib.cluster import BUILD, RAFTKVCTL, RAFTKVD, free_port, run
from lib.ctl import ctl
from lib.protocol import raftkv
from lib.releases import COMPATIBLE, LATEST, RELEASES, REPOSITORY, build_release
from lib.waiting import SANITIZED, wait_until
from lib.writers import Writers, assert_nothing_is_lost

SHORT_LOG = ("[Raft]", "SnapshotEntries=100", "TrailingEntries=20")


def daemon_of(release):
    return build_release(release) / "src/daemon/raftkvd"


def client_of(release):
    return build_release(release) / "src/raftkvctl/raftkvctl"


# ---- stored data ----


@pytest.mark.parametrize("release", COMPATIBLE)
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


def make_leader(cluster, node):
    if cluster.leader() is not node:
        cluster.wait_until_all_have_met()
        cluster.change("transfer_leadership", name=node.name)
    assert cluster.leader() is node


@pytest.mark.parametrize("release", COMPATIBLE)
def test_a_rolling_upgrade_under_load_loses_nothing(released_cluster, release):
    cluster = released_cluster(release)
    writers = Writers(cluster.nodes, count=6, writes=10**9).start()
    try:
        for node in [*cluster.followers(), cluster.leader()]:
            writers.wait_for_more()
            node.restart_as(RAFTKVD)
            writers.wait_for_more()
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
@pytest.mark.parametrize("release", COMPATIBLE)
def test_released_and_current_nodes_send_each_other_snapshots(make_cluster, release, sender):
    programs = [daemon_of(release), RAFTKVD]
    cluster = make_cluster(0, SHORT_LOG)
    cluster.program = programs.pop(sender == "current")
    (first,) = cluster.start(1).nodes
    cluster.program = programs.pop()
    second = cluster.make_node()
    second.start()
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


@pytest.mark.parametrize("release", COMPATIBLE)
def test_the_options_that_a_release_knows_are_sent_to_it(released_cluster, release):
    (node,) = released_cluster(release, 1).nodes
    statuses = [ctl(node, "put", "owner", "alice", "--if-absent").returncode for _ in range(2)]
    assert statuses == [0, 10 + raftkv.ERROR_CODE_COMPARE_FAILED]
    assert ctl(node, "list", "--count").stdout.strip() == "1"
    assert ctl(node, "lock", "job", "--", "echo", "held").stdout.strip() == "held"
    revision = node.status().applied_index
    assert ctl(node, "get", "owner", f"--revision={revision}").stdout.strip() == "alice"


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


def request_messages(messages):
    """The names of the messages that a request can contain."""
    names = ["Request"]
    for name in names:
        inner = {field.type_name.rpartition(".")[2] for field in messages[name].values()}
        names += (inner & messages.keys()) - set(names)
    return names


def added_fields(sources, released):
    """The message and number of each request field that a release lacks, although it has the message."""
    current = messages_of(sources)
    names = request_messages(released)
    return {(name, number) for name in names for number in current[name].keys() - released[name].keys()}


def test_each_new_request_field_has_a_protocol_version(tmp_path):
    """An older node would silently ignore a field that has no row in src/proto/additions.c."""
    table = (REPOSITORY / "src/proto/additions.c").read_text().partition("[] = {")[2]
    rows = re.findall(r"\{&raftkv__v1__(\w+)__descriptor,\s+(\d+),\s+\.protocol = PROTOCOL_V\d+", table)
    assert len(rows) == table.count("&raftkv"), "a row needs a literal number and a fixed version"
    listed = {(name.title().replace("_", ""), int(number)) for name, number in rows}
    assert listed == added_fields(REPOSITORY, released_messages(COMPATIBLE[0], tmp_path))


@pytest.mark.parametrize("message", ["DeleteRequest", "KeyRange", "Request", "VerifyLeaderRequest"])
@pytest.mark.parametrize("kind", ["bool", "KeyRange"])
def test_a_new_field_in_the_schema_is_noticed(message, kind, tmp_path):
    schema = shutil.copytree(REPOSITORY / "proto", tmp_path / "proto") / "raftkv.proto"
    start = f"message {message} {{"
    schema.write_text(schema.read_text().replace(start, f"{start} {kind} an_option = 999;"))
    assert added_fields(tmp_path, messages_of(REPOSITORY)) == {(message, 999)}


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
