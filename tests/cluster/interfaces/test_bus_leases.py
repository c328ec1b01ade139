"""Leases and sessions over D-Bus, through each node."""

import pytest

from lib.bus import BusError, on_both_buses  # noqa: F401


def results(bus, node, method, *arguments):
    """The dictionary of results that a method returns."""
    (answer,) = bus.call(node, f"KV.{method}", *arguments)
    return {name: value["data"] for name, value in answer.items()}


TTL_MS = 3600 * 1000  # longer than the tests take on any machine


def grant(bus):
    return results(bus, "nodeA", "GrantLease", "ta{sv}", TTL_MS, 0)["lease"]


def put(bus, node, key, **options):
    pairs = [word for name, value in options.items() for word in (name, "t", value)]
    return results(bus, node, "PutWithOptions", "vva{sv}", "s", key, "s", "x", len(options), *pairs)


def test_a_lease_is_granted_renewed_listed_and_revoked(bus):
    lease = grant(bus)
    put(bus, "nodeB", "leased", lease=lease)
    item = results(bus, "nodeC", "GetWithOptions", "va{sv}", "s", "leased", 0)
    assert item["item_lease"] == lease
    renewed = results(bus, "nodeB", "RenewLeases", "ata{sv}", 2, lease, 1000000, 0)
    assert renewed.pop("revision") > 0 and renewed == {"ended": [1000000], "ttl_ms": [], "refused": []}
    shown = results(bus, "nodeC", "ListLeases", "a{sv}", 1, "lease", "t", lease)["leases"][0]
    assert shown["ttl_ms"]["data"] == TTL_MS and shown["key_count"]["data"] == 1
    assert [bytes(key) for key in shown["keys"]["data"]] == [b"leased"]
    assert results(bus, "nodeB", "RevokeLease", "ta{sv}", lease, 0)["deleted"] == 1
    with pytest.raises(BusError, match="no lease"):
        put(bus, "nodeC", "leased", lease=lease)


def test_a_write_of_a_session_takes_effect_once_through_whichever_node(bus):
    session = grant(bus)
    first = put(bus, "nodeA", "once", session=session, number=1)
    for node in ("nodeA", "nodeB", "nodeC"):
        assert put(bus, node, "once", session=session, number=1) == first
    assert put(bus, "nodeB", "once", session=session, number=2, answered=1) != first
    with pytest.raises(BusError, match="number"):
        put(bus, "nodeA", "once", session=session, number=1)


def test_the_reply_to_the_deepest_transaction_is_valid_on_the_bus(bus):
    def transact(levels):
        nesting = ["transaction", 1, "operations", "a(sa{sv})", 1] * (levels - 1)
        return results(bus, "nodeA", "Transact", "aa{sv}a(sa{sv})a{sv}", 0, 1, *nesting, "list", 0, 0)

    put(bus, "nodeA", "deep")
    assert transact(10)["succeeded"]
    with pytest.raises(BusError, match="nested too deeply"):
        transact(11)
