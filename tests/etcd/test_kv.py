"""KV and Lease calls that the comparison with etcd cannot cover: large ones, and raftkv's own limits."""

import pytest

from etcd_client import error_of, fill, prefix
from lib.values import MIB
from lib.waiting import wait_until


def keys_of(items):
    return [item.key for item in items]


def test_both_interfaces_show_the_same_keys_revisions_and_leases(cluster, etcd):
    lease = etcd.call("LeaseGrant", TTL=3600).ID
    revision = etcd.call("Put", key=b"shared", value=b"v", lease=lease).header.revision
    with cluster.leader().client() as client:
        item = client.call("get", key=b"shared").item
        assert (item.value, item.modify_revision, item.lease) == (b"v", revision, lease)
        client.call("revoke_lease", lease=lease)
    assert etcd.call("Range", key=b"shared").count == 0


def test_ranges_and_deletes_span_pages(cluster, etcd, connect, transport):
    keys = fill(etcd, b"wide/", 24, b"v" * 300_000)
    client = connect(cluster.followers()[0], transport)
    for fields, expected in [
        ({}, keys),
        (dict(limit=23, sort_order="DESCEND"), keys[:0:-1]),
        (dict(limit=24, sort_target="MOD"), keys),
    ]:
        response = client.call("Range", **prefix(b"wide/"), **fields)
        assert (keys_of(response.kvs), response.count, response.more) == (expected, 24, len(expected) < 24)
        assert {len(kv.value) for kv in response.kvs} == {300_000}
    deleted = client.call("DeleteRange", **prefix(b"wide/"), prev_kv=True)
    assert deleted.deleted == 24 and deleted.prev_kvs == response.kvs


def test_a_transaction_returns_large_ranges_as_it_saw_them(etcd):
    keys = fill(etcd, b"many/", 10_100)
    read = dict(request_range=prefix(b"many/"))
    put, other_put = (dict(request_put=dict(key=key)) for key in (b"many/y", b"many/z"))
    operations = [read, put, dict(request_txn=dict(success=[read]))]
    before, _, nested = etcd.call("Txn", success=operations).responses
    assert keys_of(before.response_range.kvs) == keys and not before.response_range.more
    assert keys_of(nested.response_txn.responses[0].response_range.kvs) == keys + [b"many/y"]

    code, text = error_of(etcd.call, "Txn", success=[put, read, other_put])
    assert code == 2 and text.startswith("The write took effect")
    assert etcd.call("DeleteRange", **prefix(b"many/")).deleted == len(keys) + 2


def test_large_ranges_in_nested_transactions_equal_plain_ones(cluster, etcd, connect, transport):
    fill(etcd, b"nest/", 24, b"v" * 300_000)
    client, whole = connect(cluster.followers()[0], transport), prefix(b"nest/")
    backwards = dict(whole, limit=23, sort_order="DESCEND")
    ranges = [whole, backwards, dict(key=b"k"), dict(whole, limit=9, sort_target="MOD")]
    first, *inner, last = (dict(request_range=fields) for fields in ranges)
    nested = [dict(request_txn=dict(success=inner)), dict(request_txn={})]
    first, nested, empty, last = client.call("Txn", success=[first, *nested, last]).responses
    assert empty.response_txn.succeeded and nested.response_txn.succeeded
    for got, fields in zip([first, *nested.response_txn.responses, last], ranges, strict=True):
        got, wanted = got.response_range, etcd.call("Range", **fields)
        assert (got.kvs == wanted.kvs, got.count, got.more) == (True, wanted.count, wanted.more)
    etcd.call("DeleteRange", **whole)


def test_a_transaction_returns_many_ranges_of_large_values(etcd):
    keys = fill(etcd, b"heavy/", 8, b"v" * MIB)
    whole = prefix(b"heavy/")
    ranges = [dict(whole, key=key, limit=1) for key in keys] + [dict(whole, key=keys[6]), prefix(b"none/")]
    reads = [dict(request_range=fields) for fields in ranges]
    expected = [etcd.call("Range", **fields) for fields in ranges]
    for writes in [], [dict(request_delete_range=whole)]:
        responses = etcd.call("Txn", success=reads + writes).responses
        for got, wanted in zip((response.response_range for response in responses), expected):
            assert (got.kvs == wanted.kvs, got.count, got.more) == (True, wanted.count, wanted.more)
    assert responses[-1].response_delete_range.deleted == len(keys)


@pytest.mark.parametrize("last_byte", [b"a", b"\xff"])
def test_a_list_continues_after_the_longest_key(etcd, last_byte):
    key = b"long/".ljust(4096, last_byte)
    etcd.call("Put", key=key)
    assert etcd.call("Range", key=key, count_only=True).count == 1
    assert etcd.call("Range", key=key + b"\0").count == 0
    assert etcd.call("Range", key=key + b"\0", range_end=b"long0").count == 0
    assert etcd.call("DeleteRange", key=b"long/", range_end=key + b"\0").deleted == 1


def test_what_cannot_be_honoured_is_refused(etcd):
    too_large = (3, "etcdserver: request is too large")
    assert error_of(etcd.call, "Put", key=b"k", value=bytes(4 * MIB + 1)) == too_large
    assert error_of(etcd.call, "Put", key=bytes(4097)) == too_large
    for field in ("sort_order", "sort_target"):
        assert error_of(etcd.call, "Range", key=b"k", **{field: 9}) == (3, "etcdserver: invalid sort option")
    for field in ("result", "target"):
        assert f"unknown {field}" in error_of(etcd.call, "Txn", compare=[{"key": b"k", field: -1}])[1]
    nested = {}
    for _ in range(16):
        nested = dict(success=[dict(request_txn=nested)])
    assert error_of(etcd.call, "Txn", **nested) == (3, "etcdserver: too many operations in txn request")


def test_a_lease_lists_all_its_keys(etcd):
    lease = etcd.call("LeaseGrant", TTL=3600).ID
    keys = fill(etcd, b"leased/", 2100, lease=lease)
    assert sorted(etcd.call("LeaseTimeToLive", ID=lease, keys=True).keys) == keys


def test_pipelined_keep_alives_are_answered_in_order(etcd):
    ttls = {etcd.call("LeaseGrant", TTL=ttl).ID: ttl for ttl in (3600, 7200)} | {987654321: 0}
    requested = list(ttls.items()) * 400 + [(0, 0)]
    stream = etcd.stream("LeaseKeepAlive", *(dict(ID=lease) for lease, _ in requested))
    stream.half_close()
    assert [(response.ID, response.TTL) for response in iter(stream.receive, None)] == requested


def test_a_lease_expires(etcd):
    lease = etcd.call("LeaseGrant", TTL=1).ID
    wait_until("it is gone", lambda: etcd.call("LeaseTimeToLive", ID=lease).TTL == -1, interval=0.2)


def test_a_follower_has_applied_a_compaction_when_it_responds(cluster, connect):
    """A follower can get the leader's response before its own disk has the entry."""
    client = connect(cluster.followers()[0])
    for _ in range(100):
        old = client.call("Put", key=b"compacted").header.revision
        new = client.call("Put", key=b"compacted").header.revision
        watch = client.stream("Watch")
        client.call("Compact", revision=new)
        watch.send(create_request=dict(key=b"compacted", start_revision=old))
        assert watch.receive().created and watch.receive().compact_revision == new
        watch.close()
