"""A hangup ends a backup or an archiver, unless it runs under nohup(1)."""

from signal import SIGHUP
from subprocess import DEVNULL

import pytest

from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, environment
from lib.ctl import ctl
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until


@pytest.mark.parametrize("wrapper, status", [("env", -SIGHUP), ("nohup", 0)])
def test_a_backup(cluster, tmp_path, wrapper, status):
    words = [wrapper, RAFTKVCTL, f"--endpoints={cluster.nodes[0].client_address}", "backup", "file", "--"]
    command = ["sh", "-c", "touch started; until [ -e proceed ]; do sleep 0.05; done"]
    with start_child(words + command, cwd=tmp_path, env=environment(), stdout=DEVNULL) as backup:
        wait_until("the command runs", (tmp_path / "started").exists)
        backup.send_signal(SIGHUP)
        (tmp_path / "proceed").touch()
        assert backup.wait(LIMIT) == status


def test_an_archiver(cluster, tmp_path):
    node = cluster.nodes[0]
    with Archiver(tmp_path, f"--endpoints={node.client_address}") as archiver:
        archiver.start(wrapper=["nohup"])
        archiver.wait_until_it_says("Saved a base")
        archiver.process.send_signal(SIGHUP)
        for value in "first", "second":  # an archiver that is stopping may still store the first put
            archiver.wait_until_it_has(int(ctl(node, "put", "hangup", value).stdout.split()[-1]))
        archiver.stop()

        archiver.start()
        archiver.wait_until_it_says("Archiving")
        archiver.process.send_signal(SIGHUP)
        assert archiver.process.wait(LIMIT) == 0
