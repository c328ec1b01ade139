"""RangeStream, whose messages add up to the response of Range."""

import pytest

from etcd_client import METHODS, Grpc, error_of, fill, prefix
from lib.values import MIB

BIG = prefix(b"big/")


@pytest.fixture(scope="module")
def revisions(_shared_cluster):
    """The revisions before and after the large values were put."""
    client = Grpc(_shared_cluster.leader().etcd_address)
    fill(client, b"big/small/", 10)
    before = client.call("Range", key=b"k").header.revision
    fill(client, b"big/", 50, b"v" * 100_000)
    after = client.call("Range", key=b"k").header.revision
    client.close()
    return before, after


def receive_all(stream):
    return [message.range_response for message in iter(stream.receive, None)]


def test_the_messages_add_up_to_a_range(etcd, revisions):
    before, after = revisions
    for fields in (
        BIG,
        dict(BIG, limit=25),
        dict(BIG, limit=60),
        dict(BIG, revision=before),
        dict(BIG, revision=after, serializable=True),
        dict(BIG, keys_only=True),
        dict(BIG, count_only=True),
        dict(BIG, min_mod_revision=before + 1),
        dict(BIG, sort_order="DESCEND"),
        dict(BIG, sort_order="DESCEND", sort_target="MOD"),
        dict(key=b"big/0000001"),
        dict(key=b"missing"),
        prefix(b"missing/"),
    ):
        *first, last = receive_all(etcd.stream("RangeStream", fields))
        assert all(part.kvs and not (part.HasField("header") or part.count or part.more) for part in first)
        assert last.header.revision >= after
        merged, expected = METHODS["Range"].response(), etcd.call("Range", **fields)
        for part in *first, last:
            merged.MergeFrom(part)
        assert (merged.count, merged.more) == (expected.count, expected.more), fields
        assert merged.kvs == expected.kvs, fields


def test_all_messages_are_small_and_show_one_revision(etcd, revisions):
    stream = etcd.stream("RangeStream", BIG)
    first = stream.receive().range_response
    later = etcd.call("Put", key=b"big/small/0000009", value=b"later").header.revision
    parts = [first, *receive_all(stream)]
    assert len(parts) >= 5 and all(part.ByteSize() < 1.2 * MIB for part in parts)
    assert parts[-1].kvs[-1].value == b"" and parts[-1].header.revision < later


def test_errors_are_those_of_range(etcd, revisions):
    etcd.call("Compact", revision=revisions[0])
    for fields in dict(key=b""), dict(BIG, revision=revisions[0] - 1), dict(BIG, revision=10**9):
        assert error_of(etcd.stream("RangeStream", fields).receive) == error_of(etcd.call, "Range", **fields)
