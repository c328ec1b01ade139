"""libraftkv's registrations, called from C so that the sanitizers check them."""

import pytest

from lib.console import Console
from lib.ctl import over_tcp
from lib.proxy import Proxy
from lib.relay import LOSE_REQUEST, PASS, Relay
from lib.waiting import wait_until


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).nodes[0]


def lease_when_active(program):
    state, lease = program.next("registration").split()
    assert state == "active"
    return int(lease)


def leases_of_keys(node):
    with node.client() as client:
        return {item.key: item.lease for item in client.list_all()}


@pytest.mark.parametrize("removal", ["delete service", "lease revoke {lease}"])
def test_the_key_returns_with_a_new_lease_until_the_registration_is_freed(node, removal):
    with Console(node.client_address) as program:
        program.send("register service")
        first = lease_when_active(program)
        assert leases_of_keys(node) == {b"service": first}
        over_tcp(node)(*removal.format(lease=first).split())
        assert program.next("registration") == "inactive 0"
        second = lease_when_active(program)
        assert leases_of_keys(node) == {b"service": second} and second != first
        program.send("unregister")
        wait_until("the key is gone", lambda: not leases_of_keys(node))


def test_a_registration_outlasts_an_outage_that_its_lease_does_not(node):
    with Proxy(node.client_port) as proxy, Console(proxy.address) as program:
        program.send("follow-members no", "ttl 3000", "register service")
        lease_when_active(program)
        proxy.passes.clear()
        assert program.next("registration").startswith("inactive")
        wait_until("the key expires", lambda: not leases_of_keys(node))
        proxy.cut()
        proxy.passes.set()
        wait_until("the key is back", lambda: leases_of_keys(node))


def test_the_revoke_of_a_freed_registration_is_repeated_beyond_the_timeout(node):
    fates = [*[LOSE_REQUEST] * 8, PASS]
    with Relay(node.client_port, *fates, disturbs=lambda request: request.HasField("revoke_lease")) as relay:
        with Console(relay.address) as program:
            program.send("register service")
            lease_when_active(program)
            program.send("timeout 100", "unregister")
            wait_until("the key is gone", lambda: not leases_of_keys(node))
        assert len(relay.requests) == len(fates)


@pytest.mark.parametrize("freed", ["registration", "client"])
@pytest.mark.parametrize("state", ["active", "inactive"])
def test_the_callback_may_free_a_working_registration(node, freed, state):
    with Console(node.client_address) as program:
        program.send(f"free-{freed}-when {state}", "register service")
        lease_when_active(program)
        if state == "inactive":
            over_tcp(node)("delete", "service")
            assert program.next("registration") == "inactive 0"
        with node.client() as client:
            wait_until("its lease is revoked", lambda: not client.call("leases").leases)
    assert not program.unread["registration"] and not leases_of_keys(node)


@pytest.mark.parametrize("freed", ["registration", "client", None])
def test_the_callback_may_free_a_registration_whose_grant_or_put_has_failed(node, freed):
    for commands in ["ttl 1", "register service"], ["register"]:
        with Console(node.client_address) as program:
            program.send(*[f"free-{freed}-when failed"] * bool(freed), *commands)
            assert program.next("registration").startswith("failed InvalidArgument lasting")
        assert not program.unread["registration"]


def test_a_registration_may_be_freed_before_it_has_started(node):
    with Console(node.client_address) as program:
        program.send("register service", "unregister")
        assert program.put("other") == "ok"
        wait_until("only the other key exists", lambda: leases_of_keys(node) == {b"other": 0})
