"""Many conditional updates on one connection, as Kubernetes sends them."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_client import Grpc


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_updates_with_unexpectedly_large_responses_take_effect_once(cluster, connect, role):
    client = connect(cluster.leader() if role == "leader" else cluster.followers()[0], Grpc)

    def update_twice(number):
        key, value = f"{role}/{number}".encode(), bytes(4096 if number % 20 else 300_000)
        revision = client.call("Put", key=key, value=value).header.revision
        update = {
            "compare": [{"key": key, "target": "MOD", "mod_revision": revision}],
            "success": [{"request_put": {"key": key, "value": value, "prev_kv": True}}],
            "failure": [{"request_range": {"key": key}}],
        }
        assert client.call("Txn", **update).responses[0].response_put.prev_kv.value == value
        [item] = client.call("Txn", **update).responses[0].response_range.kvs
        assert item.version == 2 and item.value == value

    with ThreadPoolExecutor(100) as pool:
        list(pool.map(update_twice, range(200)))
