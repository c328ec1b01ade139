"""Sorts, totals, revisions, nested transactions and chosen lease IDs, through a follower."""

import json
import random
import subprocess

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL
from lib.waiting import wait_until


def refusal(client, kind, **fields):
    """The code and reason of the error, or None."""
    try:
        client.call(kind, **fields)
    except Refused as error:
        return error.code, error.reason
    return None


@pytest.fixture
def client(cluster):
    with cluster.followers()[0].client() as client:
        probe = {"operations": [put(b"met")], "always_respond": True}
        wait_until("the members have met", lambda: not refusal(client, "transaction", **probe))
        yield client


def put(key, value=b"", **options):
    return {"put": {"key": key, "value": value, **options}}


def nested(*operations, **fields):
    return {"transaction": {"operations": operations, **fields}}


def write_all(client, operations):
    for start in range(0, len(operations), 128):
        client.call("transaction", operations=operations[start:start + 128])


def pages(client, **options):
    page = client.call("list", **options)
    yield page
    while page.continuation:
        page = client.call("list", continuation=page.continuation, revision=page.revision, **options)
        yield page


@pytest.mark.parametrize("target", ["key", "version", "create_revision", "modify_revision", "value"])
def test_sorted_and_filtered_pages_add_up_to_the_sorted_list(client, target):
    draw = random.Random(target)
    for _ in range(8):
        keys = [b"sort/%d" % number for number in draw.sample(range(60), 20)]
        write_all(client, [put(key, draw.randbytes(1) * draw.randrange(90)) for key in keys])
    items = list(client.list(b"sort/").items)
    middle = sorted(item.modify_revision for item in items)[len(items) // 2]
    options = {"prefix": b"sort/", "sort": "SORT_TARGET_" + target.upper(), "limit": 7, "max_bytes": 300}
    for reverse in (False, True):
        expected = sorted(items, key=lambda item: getattr(item, target), reverse=reverse)
        assert [item for page in pages(client, reverse=reverse, **options) for item in page.items] == expected
        headers = {"keys_only": True, "with_sizes": True, "with_total": True, "max_modify_revision": middle}
        found = list(pages(client, reverse=reverse, **headers, **options))
        assert found[0].total == len(items)
        assert [(item.key, item.value, item.value_size) for page in found for item in page.items] == [
            (item.key, b"", len(item.value)) for item in expected if item.modify_revision <= middle
        ]


def test_each_page_has_the_total_of_its_own_range(client):
    write_all(client, [put(b"total/%02d" % number) for number in range(50)])
    options = {"prefix": b"total/", "limit": 20, "with_total": True}
    found = list(pages(client, **options))
    assert [page.total for page in found] == [50, 30, 10]
    options["revision"] = found[0].revision
    ranges = [(b"19\0", b"", 30), (b"19", b"", 31), (b"21", b"", 29), (b"20", b"total/45", 25)]
    for start, end, total in ranges:
        assert client.call("list", from_=b"total/" + start, to=end, **options).total == total


def test_nested_conditions_see_the_state_before_the_transaction(client):
    absent = [{"range": {"prefix": b"nested/"}, "version": 0}]
    operations = [put(b"nested/a", b"new"), nested({"get": {"key": b"nested/a"}}, compares=absent)]
    inner = client.call("transaction", operations=operations).results[1].transaction
    assert inner.succeeded and inner.results[0].get.item.value == b"new"
    inner = client.call("transaction", operations=operations).results[1].transaction
    assert not inner.succeeded and not inner.results


def test_limits_and_duplicate_keys_cover_all_levels(client):
    def reason(*operations):
        error = refusal(client, "transaction", operations=operations)
        return error and error[1]

    delete = {"delete": {"range": {"prefix": b"twice"}}}
    assert not reason(delete, nested(delete))
    assert not reason(nested(put(b"twice"), otherwise=[put(b"twice")]))
    assert reason(nested(put(b"twice")), nested(otherwise=[nested(delete)])) == "DUPLICATE_KEY"
    assert reason(nested(put(b"twice"), put(b"twice"))) == "DUPLICATE_KEY"
    deep = put(b"deep", previous=True)
    for _ in range(15):
        deep = nested(deep)
    assert not reason(deep) and not reason(deep)
    assert reason(nested(deep)) == "TOO_MANY_OPERATIONS"
    assert reason(*[nested(*[delete] * 128)] * 16) == "TOO_MANY_OPERATIONS"


def test_requests_without_a_result_can_still_report_the_revision(client):
    revision = client.put(b"reported", b"").revision
    false = [{"key": b"reported", "exists": False}]
    assert client.call("transaction", always_respond=True).revision >= revision
    failed = client.call("transaction", compares=false, always_respond=True, stale=True)
    assert not failed.succeeded and failed.revision >= revision
    missing = client.call("get", key=b"missing", allow_missing=True)
    assert not missing.HasField("item") and missing.revision >= revision


def test_a_put_can_keep_the_value_or_the_lease(client):
    lease = client.call("grant_lease", ttl_ms=9 * 10**12).lease
    assert refusal(client, "put", key=b"kept", ignore_value=True) == ("NOT_FOUND", "KEY_NOT_FOUND")
    assert refusal(client, "put", key=b"kept", lease=2**60) == ("NOT_FOUND", "LEASE_NOT_FOUND")
    client.put(b"kept", b"first")
    client.put(b"kept", b"", ignore_value=True, lease=lease)
    assert client.put(b"kept", b"second", ignore_lease=True, previous=True).previous.value == b"first"
    client.put(b"kept", b"third", only_if={"lease": lease})
    client.call("revoke_lease", lease=lease)


def test_a_lease_with_a_chosen_id_lists_all_its_keys(client):
    lease = 2**64 - 1
    assert client.call("grant_lease", ttl_ms=600_000, lease=lease).lease == lease
    assert refusal(client, "grant_lease", ttl_ms=1000, lease=lease)[0] == "ALREADY_EXISTS"
    assert client.call("renew_leases", leases=[2**60, lease], with_ttl=True).ttl_ms == [0, 600_000]
    keys = [b"leased/%05d" % number for number in range(12_000)]
    write_all(client, [put(key, lease=lease) for key in keys])
    listed, start = [], b""
    while start or not listed:
        page = client.call("leases", lease=lease, keys_from=start)
        listed += page.leases[0].keys
        start = page.next_key
    assert listed == keys
    assert client.call("revoke_lease", lease=lease).deleted == len(keys)
    client.call("grant_lease", ttl_ms=1000, lease=lease)
    wait_until("the reused ID has expired", lambda: refusal(client, "leases", lease=lease))


def test_pages_show_one_revision_only_on_request(client):
    write_all(client, [put(b"paged/%04d" % number, bytes(1000)) for number in range(3000)])
    first = client.list(b"paged/", limit=1)
    rest = {"continuation": first.continuation, "limit": 10_000, "max_bytes": 4 << 20}
    deleted = client.call("delete", range={"prefix": b"paged/1"}).revision
    old = client.list(b"paged/", revision=first.revision, **rest)
    assert len(old.items) == 2999 and old.revision == first.revision and old.current_revision >= deleted
    client.call("compact", revision=deleted)
    assert len(client.list(b"paged/", revision=deleted, **rest).items) == 1999
    assert len(client.list(b"paged/", **rest).items) == 1999
    for revision, error in [(deleted - 1, "COMPACTED"), (2**60, "INVALID_ARGUMENT")]:
        read = {"prefix": b"paged/", "revision": revision}
        assert refusal(client, "list", **read)[0] == error
        assert refusal(client, "transaction", operations=[{"list": read}])[0] == error
        assert refusal(client, "transaction", operations=[put(b"undone"), {"list": read}])[0] == error
    assert refusal(client, "get", key=b"undone") == ("NOT_FOUND", "KEY_NOT_FOUND")


def test_a_consistent_list_ignores_writes_between_its_pages(cluster, client):
    write_all(client, [put(b"export/%04d" % number, b"x" * 500) for number in range(2500)])
    command = [RAFTKVCTL, f"--endpoints={cluster.leader().client_address}", "list", "export/", "--consistent"]
    with subprocess.Popen([*command, "--output=json"], stdout=subprocess.PIPE) as process:
        start = process.stdout.read(1)  # the first page does not fit into the pipe
        client.delete(b"export/2499")
        assert len(json.loads(start + process.stdout.read())["items"]) == 2500


def test_a_small_transaction_cannot_make_every_member_do_unbounded_work(make_cluster):
    """The test uses one node, as under sanitizers the comparisons are slow enough to move leadership."""
    compares = [{"range": {"prefix": b"heavy/"}, "value": b"", "relation": "RELATION_GREATER"}] * 43
    copies = [put(b"heavy/a", ignore_value=True), put(b"heavy/b", ignore_value=True)]
    too_large = ("TOO_LARGE", "RESULT_TOO_LARGE")
    with make_cluster(1).leader().client() as client:
        for key in (b"heavy/a", b"heavy/b"):
            client.put(key, bytes(3 << 20))
        heavy = {"compares": compares, "timeout_ms": 60_000}
        assert client.call("transaction", **heavy).succeeded
        assert refusal(client, "transaction", **heavy, operations=[put(b"light")]) == too_large
        assert refusal(client, "transaction", operations=copies) == too_large
