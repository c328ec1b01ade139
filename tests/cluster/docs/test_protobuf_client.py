"""examples/python/raftkv_client.py as a module. tests/clients/test_example_events.py has failing nodes."""

import threading
from concurrent.futures import ThreadPoolExecutor
from runpy import run_path

import pytest

from documents import REPOSITORY
from lib.protocol import raftkv
from lib.proxy import Proxy
from lib.waiting import LIMIT, wait_until

MODULE = run_path(str(REPOSITORY / "examples/python/raftkv_client.py"))
Client, Error = MODULE["Client"], MODULE["Error"]


@pytest.fixture
def proxy(cluster):
    with Proxy(cluster.nodes[0].client_port) as made:
        yield made


@pytest.fixture
def store(proxy, tmp_path):
    (tmp_path / "client.conf").write_text(f"[Client]\nEndpoints={proxy.address}\nTLS=no\n")
    with Client(tmp_path, timeout=LIMIT) as client:
        yield client


def test_threads_get_their_own_values(store):
    def read(key):
        store.put(key, key)
        return {store.get(key) for _ in range(50)}

    with ThreadPoolExecutor(4) as threads:
        assert list(threads.map(read, "abcd")) == [{key} for key in "abcd"]


def test_a_forked_process_opens_its_own_connection(store, proxy, monkeypatch):
    store.get("a")
    before = proxy.connections
    monkeypatch.setattr("os.getpid", lambda: 1)
    store.get("a")
    store.close()
    assert proxy.connections > before


def test_a_write_succeeds_after_an_idle_connection_has_broken(store, proxy):
    store.get("a")
    proxy.cut()
    assert store.put("a", "1")


def test_a_repeated_swap_that_fails_has_an_unknown_outcome(store, proxy):
    swap = {"key": b"count", "value": b"1", "only_if": {"modify_revision": store.put("count", "0")}}
    proxy.allow(4 + raftkv.Request(id=1, timeout_ms=4000, put=swap).ByteSize())
    with ThreadPoolExecutor(1) as thread:
        result = thread.submit(store.call, "put", repeatable=True, **swap)
        wait_until("the response is held back", lambda: not proxy.passes.is_set())
        proxy.cut()
        proxy.allow()
    assert result.exception().code == raftkv.ERROR_CODE_UNAVAILABLE and result.exception().outcome_unknown
    with pytest.raises(Error) as refusal:
        store.call("put", **swap)
    assert not refusal.value.outcome_unknown


def test_a_lease_reports_its_loss_but_not_its_release(store):
    released, lost = threading.Event(), threading.Event()
    with store.lease(released.set) as lease:
        store.call("put", key=b"leased", lease=lease)
    assert store.get("leased") is None
    with store.lease(lost.set, ttl=6) as lease:
        store.call("revoke_lease", lease=lease)
        assert lost.wait(LIMIT) and not released.is_set()


def test_a_forked_process_does_not_release_the_lock_of_its_parent(store, monkeypatch):
    with store.lock("forked", print, ttl=LIMIT) as token:
        monkeypatch.setattr("os.getpid", lambda: 1)
    assert [item.create_revision for item in store.call("list", prefix=b"locks/forked/").items] == [token]
    store.close()


def test_a_lock_does_not_wait_for_a_lock_with_a_nested_name(store, monkeypatch):
    monkeypatch.setattr(store, "watch", lambda *_: pytest.fail("The lock waits."))
    with store.lock("user/1", print, ttl=LIMIT) as first, store.lock("user", print, ttl=LIMIT) as second:
        assert first < second


@pytest.mark.parametrize("endpoint", ["127.0.0.1", "127.0.0.1:", "[::1]"])
def test_an_endpoint_without_a_port_is_explained(endpoint):
    with pytest.raises(ValueError, match="expected HOST:PORT"):
        Client(endpoints=endpoint).get("a")


def test_a_connection_ignores_white_space_after_the_port(cluster):
    """An endpoint that a program has read from a file may end with a newline."""
    node = cluster.nodes[0]
    with MODULE["Connection"](f"{node.client_address}\n", None, LIMIT).socket as connected:
        assert connected.getpeername()[1] == node.client_port
