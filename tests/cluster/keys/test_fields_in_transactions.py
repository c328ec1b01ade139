"""A transaction contains the messages of single requests, but takes another path through the node. So it must
be shown for each of their fields that a transaction either honours it or refuses it."""

import pytest
from google.protobuf.json_format import MessageToDict

from lib.client import Refused
from lib.protocol import raftkv

HOUR_MS = 3600 * 1000
KEY, ALL = dict(key=b"a"), dict(range={})
GET = dict(get=KEY)
# Samples stand for values that exist only once the node runs.
LEASE, EARLIER, LATER, CONTINUATION = object(), object(), object(), object()
REFUSED = "refused"  # the sample of a field that has no visible effect on one node, and so must be refused

# For each field: a value, and the other fields of a request whose outcome that value changes.
SAMPLES = {
    "put": {
        "key": (b"b", KEY),
        "value": (b"new", KEY),
        "only_if": (dict(exists=False), KEY),
        "previous": (True, KEY),
        "lease": (LEASE, KEY),
        "ignore_value": (True, KEY),
        "ignore_lease": (True, KEY),
        "ttl_ms": (2 * HOUR_MS, KEY),
    },
    "get": {
        "key": (b"b", KEY),
        "stale": (True, REFUSED),
        "min_revision": (EARLIER, REFUSED),
        "revision": (EARLIER, KEY),
        "allow_missing": (True, dict(key=b"missing")),
    },
    "delete": {
        "key": (b"b", KEY),
        "range": (dict(prefix=b"b"), ALL),
        "only_if": (dict(exists=False), KEY),
        "previous": (True, KEY),
    },
    "list": {
        "prefix": (b"b", {}),
        "from": (b"b", {}),
        "to": (b"b", {}),
        "limit": (1, {}),
        "max_bytes": (1, {}),
        "stale": (True, REFUSED),
        "keys_only": (True, {}),
        "continuation": (CONTINUATION, {}),
        "reverse": (True, {}),
        "count_only": (True, {}),
        "min_revision": (EARLIER, REFUSED),
        "revision": (EARLIER, {}),
        "sort": ("SORT_TARGET_VALUE", {}),
        "min_create_revision": (LATER, {}),
        "max_create_revision": (EARLIER, {}),
        "min_modify_revision": (LATER, {}),
        "max_modify_revision": (EARLIER, {}),
        "with_total": (True, {}),
        "with_sizes": (True, dict(keys_only=True)),
    },
    "transaction": {
        "compares": ([dict(key=b"a", exists=False)], dict(operations=[GET], always_respond=True)),
        "operations": ([GET], dict(always_respond=True)),
        "otherwise": ([GET], dict(compares=[dict(key=b"a", exists=False)])),
        "always_respond": (True, dict(compares=[dict(key=b"a", exists=False)])),
        "stale": (True, REFUSED),
        "long_lists": (True, dict(operations=[GET] * 129)),
    },
}
OPERATIONS = raftkv.TransactionOperation.DESCRIPTOR.fields
FIELDS = [(kind.name, field.name) for kind in OPERATIONS for field in kind.message_type.fields]
# A transaction that only reads is not written to the log, and one with a single operation is special too.
COMPANIONS = [], [GET], [dict(delete=dict(key=b"unused"))]


def comparable(value):
    """Leaves out what differs between two runs."""
    if isinstance(value, list):
        return [comparable(element) for element in value]
    if not isinstance(value, dict):
        return value
    return {name: comparable(value[name]) for name in value if not name.lower().endswith("revision")}


class Store:
    def __init__(self, client):
        self.client = client
        self.held, self.spare = (client.call("grant_lease", ttl_ms=HOUR_MS).lease for _ in range(2))

    def reset(self):
        """Returns the values of the samples that stand for one."""
        self.client.call("delete", **ALL)
        earlier = self.client.put(b"a", b"3").revision
        self.client.put(b"b", b"2")
        later = self.client.put(b"a", b"4", lease=self.held).revision
        self.client.put(b"c", b"1")
        page = self.client.list(b"", limit=1)
        return {LEASE: self.spare, EARLIER: earlier, LATER: later, CONTINUATION: page.continuation}

    def outcome(self, kind, fields, companions=None):
        """The response and the keys after a single request, or a transaction with these other operations."""
        values = self.reset()
        fields = {name: values[value] if type(value) is object else value for name, value in fields.items()}
        try:
            if companions is None:
                response = self.client.call(kind, **fields)
            else:
                results = self.client.call("transaction", operations=[{kind: fields}, *companions]).results
                response = getattr(results[0], kind)
        except Refused as error:
            return error.code
        return comparable([MessageToDict(response), MessageToDict(self.client.list(b""))])


@pytest.fixture
def store(cluster):
    with cluster.leader().client() as client:
        yield Store(client)


@pytest.mark.parametrize("kind, field", FIELDS)
def test_a_transaction_honours_or_refuses_each_field(store, kind, field):
    assert field in SAMPLES.get(kind, {}), "Make a transaction honour or refuse the field, and add a sample."
    value, others = SAMPLES[kind][field]
    valid = {"get": KEY, "transaction": dict(operations=[GET])}.get(kind, {})
    fields = {**(valid if others is REFUSED else others), field: value}
    alone = store.outcome(kind, fields)
    assert alone != "INVALID_ARGUMENT", "the sample is invalid"
    assert others is REFUSED or alone != store.outcome(kind, others), "the sample has no effect"
    allowed = ["INVALID_ARGUMENT"] if others is REFUSED else ["INVALID_ARGUMENT", alone]
    for companions in COMPANIONS:
        assert store.outcome(kind, fields, companions) in allowed
