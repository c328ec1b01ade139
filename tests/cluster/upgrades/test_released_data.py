"""The current programs open the data that each release has stored, and lose none of it."""

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.protocol import raftkv
from lib.released_data import ENDINGS, unpack
from lib.releases import RELEASES

pytestmark = pytest.mark.parametrize("release", RELEASES)


def assert_restores(node, backup, data):
    run(RAFTKVCTL, "check", backup, check=True)
    node.wipe()
    run(*node.command(), f"--restore={backup}", check=True)
    node.start()
    data.assert_is_on(node)
    with data.log_in(node) as client:
        client.call("delete", range=raftkv.KeyRange(prefix=b"key/"))
        assert data.ctl(RAFTKVCTL, node, "import", "--prefix=key/", backup) == "imported 199 keys\n"
        saved = {item.key: item.value for item in data.items if item.key.startswith(b"key/")}
        assert {item.key: item.value for item in client.list_all(b"key/")} == saved


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_released_data_directory_opens_whole(make_node, directory, release, ending):
    data = unpack(release, ending, directory)
    node = make_node(settings=["[Raft]", "HistorySec=infinity"])  # keeps the history, however old
    node.start()
    data.assert_is_on(node)
    if data.has_leases_and_users:
        data.assert_history_is_on(node)
    node.stop()
    run(*node.command(), "--verify", check=True)


def test_a_released_backup_restores_whole(make_node, directory, release):
    assert_restores(make_node(), directory / "backup", unpack(release, "stop", directory))
