"""A node records a backup as its last one, unless the delivery of the backup has failed."""

from lib.cluster import RAFTKVCTL, run
from lib.processes import start_child
from lib.scraping import metrics_of
from lib.terminal import Terminal
from lib.waiting import LIMIT, wait_until

NO_LEADER = 15
# The arguments of backup, the exit status, and whether the file "copy" is written and the node records a
# backup.
WAYS = [
    ("- > copy", 0, True),
    ("-- copy", 0, True),
    ("file -- sh -c 'cat > copy'", 0, True),
    ("file -- cp file copy", 0, True),
    ("--keep=1 kept -- dd of=copy", 0, True),
    ("- > /dev/null", 0, False),
    ("- > /dev/full", 1, False),
    ("- | cat > copy", 0, True),
    ("- | sh -c 'sleep 1.5; cat > copy'", 0, True),
    ("- | sh -c 'sleep 1.5; exit 255'", 255, False),
    ("- | head -c 1 > part", 0, False),
    ("- | cat > /dev/full", 1, False),
    ("file -- sh -c 'cat > /dev/null; exit 255'", 1, False),
    ("file -- sh -c 'kill -KILL $$'", 1, False),
    ("file -- no-such-command", 1, False),
    ("--keep=1 kept -- false", 1, False),
    ("--stale file -- true", 0, False),
    ("missing/file -- touch copy", 1, False),
    ("- -- touch copy", 2, False),
    ("file touch copy", 2, False),
    ("-- touch copy", 2, False),
]


def backup(node, directory, words):
    command = f"'{RAFTKVCTL}' --endpoints={node.client_address} backup {words}"
    return ["bash", "-c", f"cd '{directory}' && {command}"]


def counted(node):
    return metrics_of(node)["last_backup_revision"]


def test_a_backup_counts_if_it_has_arrived(make_cluster, directory):
    cluster = make_cluster(1)
    node, copy = cluster.nodes[0], directory / "copy"
    for words, status, arrives in WAYS:
        before = counted(node)
        copy.unlink(missing_ok=True)
        cluster.put(node, b"key", b"value")
        result = run(*backup(node, directory, words))
        assert (result.returncode, copy.exists(), counted(node) > before) == (status, arrives, arrives), words
        assert not arrives or run(RAFTKVCTL, "check", copy).returncode == 0
    with Terminal(*backup(node, directory, "- | cat > copy")) as terminal:
        assert "even if it is lost" in terminal.wait()


def test_a_backup_counts_although_the_node_restarts_while_it_is_sent(make_cluster, directory):
    node = make_cluster(1).nodes[0]
    words = "file -- sh -c 'touch busy; while [ -e busy ]; do sleep 0.1; done'"
    sender = start_child(backup(node, directory, words))
    wait_until("the command runs", (directory / "busy").exists)
    assert counted(node) == 0
    node.kill()
    node.start()
    (directory / "busy").unlink()
    assert sender.wait(LIMIT) == 0 and counted(node) > 0


def test_the_command_does_not_run_without_a_leader(make_cluster, directory):
    node, other = make_cluster(2).nodes
    other.kill()
    assert run(*backup(node, directory, "--timeout=1 file -- touch copy")).returncode == NO_LEADER
    assert not (directory / "copy").exists()
