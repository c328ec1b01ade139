"""A node frees the disk space of old values by itself."""

import contextlib

from lib.waiting import wait_until

KEYS, SIZE = 300, 20000


def state_files(node):
    found = {}
    for path in node.data.glob("state/state-*/*"):
        with contextlib.suppress(FileNotFoundError):
            found[path.name] = path.stat().st_size
    return found


def test_scattered_overwrites_are_collected_after_writes_have_stopped(make_cluster):
    (node,) = make_cluster(1).nodes
    with node.client() as client:
        for number in range(KEYS):
            client.put(b"key-%d" % number, b"%0*d" % (SIZE, number))
        wait_until("the values are in files", lambda: sum(state_files(node).values()) > KEYS * SIZE)
        for number in range(0, KEYS, 2):
            revision = client.put(b"key-%d" % number, b"").revision
        client.call("compact", revision=revision)
    wait_until("the space is back", lambda: sum(state_files(node).values()) < 0.6 * KEYS * SIZE)
    node.kill()
    node.start()
    with node.client() as client:
        assert client.get(b"key-7") == b"%0*d" % (SIZE, 7)
