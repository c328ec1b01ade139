"""The scripts in examples/, run where they are."""

import os
import re

import pytest

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, free_port, run
from lib.documented import raftkvd
from lib.locks import Program
from lib.machines import files_of, refusal, write
from lib.python_package import OF_SOURCE
from lib.waiting import SANITIZED

STORE = REPOSITORY / "examples/store-with-token"


@pytest.mark.parametrize("token", ["", "x", "20x", " 20", "-1", "0", "9" * 20])
def test_the_store_refuses_a_malformed_token(tmp_path, token):
    result, highest = tmp_path / "result", tmp_path / "result.token"
    assert run(STORE, result, "19", input="kept").returncode == 0
    assert run(STORE, result, token, input="lost").returncode == 2
    assert highest.read_text() == "19\n"
    highest.write_text(token)
    assert run(STORE, result, "8", input="lost").returncode == 2
    assert result.read_text() == "kept"


@pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")
def test_peers_uses_any_of_its_endpoints(cluster, tmp_path):
    words = [REPOSITORY / "examples/peers.py", f"127.0.0.1:{free_port()},{cluster.nodes[0].client_address}"]
    with Program(tmp_path, "first", *words, "me", **OF_SOURCE) as peers:
        assert peers.lines(1)[0] == "me"
        with Program(tmp_path, "second", *words, "you", **OF_SOURCE):
            assert peers.lines(2)[1] == "me you"
        assert peers.lines(3)[2] == "me"


def with_programs(cluster, directory, **scripts):
    """Writes stand-ins for programs. Returns variables that put them first in PATH, and name the cluster's
    endpoint."""
    for name, script in scripts.items():
        (directory / name).write_text(f"#!/bin/bash\n{script}\n")
        (directory / name).chmod(0o755)
    return {
        "PATH": f"{directory}:{RAFTKVCTL.parent}:{os.environ['PATH']}",
        "RAFTKV_ENDPOINTS": cluster.nodes[0].client_address,
    }


def send_backup(cluster, directory, place, node=None):
    """Runs examples/send-backup with KEEP=1. tests/system/test_recipes.py uses the real age and ssh."""
    unprivileged = "setpriv --bounding-set=-all --inh-caps=-all" if os.geteuid() == 0 else ""
    variables = with_programs(
        cluster, directory, age="cat", ssh=f'{unprivileged} sh -c "${{@: -1}}"',
        tar='[[ $* = *authority ]] || command -p tar "$@"',
        date='command -p date "${@//%3N/%N}"',  # Ubuntu 26.04's date ignores the width in %3N
    )  # fmt: skip
    node = node or cluster.nodes[0]
    variables.update(KEEP="1", TMPDIR=str(directory), XDG_STATE_HOME=str(directory / node.name))
    words = [f"--endpoints={node.client_address}", "backup", "last", "--"]
    send = [REPOSITORY / "examples/send-backup", "recipients", "vault", place]
    return run(RAFTKVCTL, *words, *send, cwd=directory, variables=variables)


@pytest.mark.parametrize("place", ["~/copies", "unlisted/copies"])
def test_send_backup_stores_and_expires_copies(cluster, tmp_path, place):
    (tmp_path / "unlisted").mkdir(mode=0o311)
    for _ in range(2):
        refusal(send_backup(cluster, tmp_path, place), 0)
    (tmp_path / "unlisted").chmod(0o700)
    copy, latest = sorted((tmp_path / place.removeprefix("~/")).iterdir())
    assert latest.samefile(copy)


@pytest.mark.parametrize("failing", ["backup.age", ".."])
def test_send_backup_expires_nothing_after_a_failed_sync(cluster, tmp_path, failing):
    """Like sync(1) of uutils, the fake sync here reports a disk error only with certain options."""
    refusal(send_backup(cluster, tmp_path, "copies"), 0)
    older = (tmp_path / "copies/latest").resolve()
    with_programs(cluster, tmp_path, sync=f'[[ $* != --@(data|file-system)*" {failing}"* ]]')
    refusal(send_backup(cluster, tmp_path, "copies"), 1)
    assert (older / "backup.age").exists()


def test_send_backup_accepts_another_cluster_only_as_a_replacement(cluster, tmp_path, make_node):
    vault = tmp_path / "copies"
    unlabelled = write(vault / "20200101T000000.000Z/backup.age", "sent by release 0.8.0")
    (vault / "latest").symlink_to(unlabelled.parent.name)

    def accept(node):
        result = send_backup(cluster, tmp_path, "copies", node)
        assert result.returncode == 0, result.stderr
        assert (vault / "latest/backup.age").read_bytes() == (tmp_path / "last").read_bytes()
        return result.stdout

    def refuse(node):
        before = files_of(vault), (vault / "latest").resolve()
        assert 'remove the link "latest"' in refusal(send_backup(cluster, tmp_path, "copies", node), 1)
        assert (files_of(vault), (vault / "latest").resolve()) == before

    def restore(name, replaces):
        node = make_node(name)
        said = raftkvd(node, f"--restore={of_original}", f"--replaces={replaces}")
        assert original in said and taken in said
        node.start()
        return node

    original, taken = re.search(r"of cluster (\w+).* taken (.*)", accept(cluster.nodes[0])).groups()
    of_original = (vault / "latest/backup.age").resolve()
    staging, first, again = restore("staging", "none"), restore("first", original), restore("again", original)
    refuse(staging)
    for node in first, again, again:
        accept(node)
    for node in cluster.nodes[0], first, staging:
        refuse(node)
    (vault / "latest").unlink()
    accept(staging)
    assert unlabelled.exists() and of_original.exists() and len(list(vault.glob("2*"))) == 5
