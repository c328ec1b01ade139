"""The scripts in examples/, run where they are."""

import os

import pytest

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, run
from lib.locks import Program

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


def test_peers_runs_without_preparation(cluster, tmp_path):
    words = [REPOSITORY / "examples/peers.py", cluster.nodes[0].client_address, "me"]
    with Program(tmp_path, "peers", *words, PYTHONPATH="") as peers:
        assert peers.lines(1)[0] == "me"


def with_programs(cluster, directory, **scripts):
    """Returns the variables with which a script finds the cluster, and these programs first."""
    for name, script in scripts.items():
        (directory / name).write_text(f"#!/bin/bash\n{script}\n")
        (directory / name).chmod(0o755)
    return {
        "PATH": f"{directory}:{RAFTKVCTL.parent}:{os.environ['PATH']}",
        "RAFTKV_ENDPOINTS": cluster.nodes[0].client_address,
    }


@pytest.mark.parametrize("place", ["~/copies", "unlisted/copies"])
def test_send_backup_stores_and_expires_copies(cluster, tmp_path, place):
    """tests/system/test_recipes.py has the real age and ssh."""
    unprivileged = "setpriv --bounding-set=-all --inh-caps=-all" if os.geteuid() == 0 else ""
    variables = with_programs(
        cluster, tmp_path, age="cat", ssh=f'{unprivileged} sh -c "${{@: -1}}"',
        tar='[[ $* = *authority ]] || command -p tar "$@"',
    )  # fmt: skip
    variables.update(KEEP="1", TMPDIR=str(tmp_path))
    (tmp_path / "unlisted").mkdir(mode=0o311)
    send = [REPOSITORY / "examples/send-backup", "recipients", "vault", place]
    for _ in range(2):
        result = run(RAFTKVCTL, "backup", "last", "--", *send, cwd=tmp_path, variables=variables)
        assert result.returncode == 0, result.stderr
    (tmp_path / "unlisted").chmod(0o700)
    copy, latest = sorted((tmp_path / place.removeprefix("~/")).iterdir())
    assert latest.samefile(copy)
