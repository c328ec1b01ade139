"""Large responses take bounded memory, and none is dropped."""

import random
from contextlib import ExitStack

import pytest

from lib.certificates import Authority
from lib.figures import Peak
from lib.protocol import raftkv
from lib.secured import Secured
from lib.values import MIB
from lib.waiting import LIMIT, PATIENT, SANITIZED, wait_until
from lib.watching import Watch

OPERATIONS = [
    raftkv.TransactionOperation(get=raftkv.GetRequest(key=b"large")),
    raftkv.TransactionOperation(put=raftkv.PutRequest(key=b"small")),
]


@pytest.mark.parametrize("tls", [False, True])
def test_a_large_value_is_shared_among_its_watchers(make_cluster, directory, tls):
    cluster = make_cluster(0 if tls else 1)
    if tls:
        Secured(cluster, Authority(directory)).start(1)
    node, value = cluster.nodes[0], random.randbytes(4 * MIB)
    with ExitStack() as stack, node.client() as writer:
        watches = [stack.enter_context(Watch(node.client(), keys=[b"large"])) for _ in range(50)]
        memory = Peak(node)
        revision = writer.put(b"large", value).revision
        for watch in watches:
            assert watch.until(revision).pop().item.value == value
    assert SANITIZED or memory.growth() < 100 * MIB


def test_pipelined_requests_for_large_values_are_all_answered(make_cluster):
    cluster, value = make_cluster(2, PATIENT), random.randbytes(4 * MIB)
    requests = {"transaction": {"operations": OPERATIONS}, "get": {"key": b"large"}, "list": {"prefix": b"l"}}
    cluster.put(cluster.leader(), b"large", value)
    peaks = [Peak(node) for node in cluster.nodes]
    for node in cluster.nodes:
        with node.client() as client:
            kinds = ["transaction"] * 24 + ["get", "list"] * 6
            waiting = {client.send(kind, LIMIT * 1000, **requests[kind]) for kind in kinds}
            while waiting:
                frame = client.receive_frame()
                assert len(frame) > len(value)
                waiting.remove(raftkv.Response.FromString(frame).id)
    assert SANITIZED or max(peak.growth() for peak in peaks) < 200 * MIB

    # A new member applies all of these transactions in one batch.
    newcomer = cluster.make_node()
    newcomer.start()
    memory = Peak(newcomer)
    applied = cluster.leader().status().applied_index
    cluster.add(newcomer)
    wait_until("it has caught up", lambda: newcomer.status().applied_index >= applied)
    assert SANITIZED or memory.growth() < 100 * MIB
