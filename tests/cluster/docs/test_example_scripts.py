"""The scripts in examples/, run where they are."""

import pytest

from documents import REPOSITORY
from lib.cluster import run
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
