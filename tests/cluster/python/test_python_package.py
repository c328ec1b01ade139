"""The operations of the Python package, on a healthy cluster."""

import asyncio
import inspect
import os
import pickle
import re
import threading
import typing
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from documents import document

from lib.cluster import free_port
from lib.ctl import over_tcp
from lib.python_package import GUIDE, examples_of, output_of
from lib.waiting import LIMIT, wait_until

STATUS_HELD = 5  # the exit status of raftkvctl --nonblock if the lock is held


def test_the_examples_of_the_guide_work(address):
    strict = "import warnings; warnings.simplefilter('error')\n"
    lines = output_of(strict + examples_of(document(GUIDE)), address)
    assert [re.sub(r"[1-9]\d*", "N", line) for line in lines] == [
        "blue N",
        "True [N, True]",
        "N app/colour green",
        "red {'app/colour': 'red', 'app/state': 'done', 'app/visits': 'N'}",
        "True",
        "white",
    ]


def test_the_error_for_a_value_that_is_not_text_names_its_key(store):
    revision = store.put("binary/logo", b"\xff")
    with store.mirror("binary/") as mirror, store.watch("binary/", from_revision=revision) as watch:
        for read in mirror.copy, lambda: watch.get().value, lambda: store.get("binary/logo"):
            with pytest.raises(UnicodeDecodeError, match="binary/logo"):
                read()


def test_keys_and_values_are_text_or_bytes(store):
    revision = store.put("data/ä", "größe")
    assert store.get_item("data/ä") == ("data/ä", "größe".encode(), revision, revision, 1, 0)
    for value in b"", b"\0\xff\0", os.urandom(4 << 20):
        store.put(b"data/\0\xff", value)
        assert store.get_bytes(store.list("data/")[0].key) == value
    with pytest.raises(UnicodeDecodeError):
        store.get(b"data/\0\xff")
    assert store.update_bytes("data/new", lambda old: (old or b"") + b"\xff") == b"\xff"
    assert store.delete("data/ä") is True and store.delete("data/ä") is False and store.get("data/ä") is None
    assert store.delete_prefix("data/") == 2 and store.list("data/") == []


def test_a_list_has_all_pages(raftkv, store):
    keys = [f"pages/{number:04}" for number in range(1100)]
    for start in range(0, len(keys), 100):
        written = store.transaction(then=[raftkv.Put(key, "") for key in keys[start : start + 100]])
    items = store.list("pages/")
    assert [item.key for item in items] == keys and items.revision >= written.revision
    for limit in 1, 1000, 1001, 1 << 40:
        assert store.list("pages/", limit=limit) == items[:limit]


def test_a_key_with_a_ttl_outlives_its_client_and_then_expires(raftkv, cluster, address, store):
    with store.watch("ttl/short") as watch:
        with raftkv.Client(address, timeout=LIMIT) as other:
            other.put("ttl/long", "first", ttl=77_777, only_if=raftkv.Missing("ttl/long"))
            with pytest.raises(raftkv.CompareFailed):
                other.put("ttl/long", "second", ttl=77_777, only_if=raftkv.Missing("ttl/long"))
            other.put("ttl/short", "brief", ttl=1)
        assert [watch.get(LIMIT).value for _ in range(2)] == ["brief", None]
    assert store.update("ttl/long", str.upper) == "FIRST"
    with cluster.leader().client() as client:
        [lease] = client.call("leases", lease=store.get_item("ttl/long").lease).leases
    assert lease.ttl_ms == 77_777_000


def test_an_update_is_refused_if_its_condition_fails_before_the_write(raftkv, store):
    def interfere(old):
        store.put("guarded", "other") if old is None else store.delete("guard")
        return "wrong"

    store.put("guard", "")
    with pytest.raises(raftkv.CompareFailed):
        store.update("guarded", interfere, only_if=iter([raftkv.Exists("guard")]))
    assert store.update_bytes("guarded", bytes.upper, only_if=raftkv.Missing("guard")) == b"OTHER"


def test_conditions_choose_the_branch(raftkv, store):
    created, modified = store.put("if", "a"), store.put("if", "b")
    for holds, fails in [
        (raftkv.Exists("if"), raftkv.Missing("if")),
        (raftkv.Value("if", ">", "a"), raftkv.Value("if", "<", b"a")),
        (raftkv.Version("if", "==", 2), raftkv.Version("if", "!=", 2)),
        (raftkv.CreateRevision("if", "==", created), raftkv.CreateRevision("if", "==", modified)),
        (raftkv.ModifyRevision("if", "==", modified), raftkv.ModifyRevision("if", "==", created)),
    ]:
        assert store.put("then", "x", only_if=holds) == store.get_item("then").modify_revision
        with pytest.raises(raftkv.CompareFailed):
            store.delete("then", only_if=[holds, fails])
        assert not store.transaction(only_if=fails, then=[raftkv.Delete("then")])
        result = store.transaction(only_if=fails, otherwise=[raftkv.Get("then"), raftkv.Get("none")])
        assert not result and result.results == [store.get_item("then"), None]


def test_conditions_and_operations_can_be_pickled_for_another_process(raftkv, store):
    with store.lock("pickled", ttl=LIMIT, on_lost=raftkv.FINISH_BLOCK) as lock:
        conditions = [lock.condition, raftkv.Missing("pickled/a"), raftkv.Exists(store.list("locks/")[0].key)]
        operations = [raftkv.Put("pickled/a", "1"), raftkv.Get("pickled/a"), raftkv.Delete("pickled/b")]
        sent = pickle.dumps([conditions, operations, raftkv.Value("pickled/a", "==", "1")])
        conditions, operations, value = pickle.loads(sent)
        assert store.transaction(only_if=conditions, then=operations)
    assert store.transaction(only_if=value) and not store.transaction(only_if=conditions[0])


def test_a_transaction_may_return_more_than_a_session_can_store(raftkv, store):
    store.put("large", bytes(100_000))
    item, existed = store.transaction(then=[raftkv.Get("large"), raftkv.Delete("large")]).results
    assert len(item.data) == 100_000 and existed


def test_wrong_arguments_are_explained(raftkv, store):
    for kind, message, mistake in [
        (TypeError, "value must be str or bytes, not int", lambda: store.put("key", 1)),
        (TypeError, "the result of the function", lambda: store.update("key", lambda old: None)),
        (TypeError, "raftkv.Condition, not bool", lambda: store.put("key", "", only_if=False)),
        (TypeError, "not async", lambda: store.lock("name", on_lost=asyncio.sleep)),
        (ValueError, "all keys", lambda: store.delete_prefix("")),
        (TypeError, "raftkv.END_PROCESS", lambda: store.lock("name", on_lost="exit")),
        (ValueError, "ttl must be from 1", lambda: store.put("key", "", ttl=0)),
        (ValueError, "limit must be from 1", lambda: store.list("key", limit=0)),
        (ValueError, "NUL", lambda: store.lock("a\0b", on_lost=raftkv.FINISH_BLOCK)),
        (ValueError, "ttl must be from 1", lambda: store.lock("name", ttl=0.5, on_lost=raftkv.FINISH_BLOCK)),
        (
            ValueError,
            "timeout must be from",
            lambda: store.lock("name", timeout=float("nan"), on_lost=raftkv.FINISH_BLOCK),
        ),
        (ValueError, "from_revision must be from 0", lambda: store.watch("key", from_revision=-1)),
        (ValueError, "one of ==", lambda: raftkv.Version("key", ">=", 1)),
        (ValueError, "HOST:PORT", lambda: raftkv.Client("/etc/shop")),
        (RuntimeError, "with statement", lambda: store.lock("name", on_lost=raftkv.FINISH_BLOCK).token),
        (raftkv.InvalidArgument, "key", lambda: store.get("")),
        (raftkv.InvalidArgument, "key", lambda: store.register("", "")),
        (raftkv.TooLarge, "bytes", lambda: store.put("key", bytes(5 << 20))),
    ]:
        with pytest.raises(kind, match=message):
            mistake()
    assert store.get("key") is None


def test_every_operation_reports_a_cluster_that_was_never_reached(raftkv):
    address = f"127.0.0.1:{free_port()}"
    for name, *arguments in ["get"], ["put", ""], ["watch"], ["mirror"], ["register", ""], ["lock"]:
        with raftkv.Client(address, timeout=3600) as store, pytest.raises(raftkv.Unavailable) as caught:
            options = {"on_lost": raftkv.FINISH_BLOCK} if name == "lock" else {}
            getattr(store, name)("key", *arguments, **options).__enter__()
        error = pickle.loads(pickle.dumps(caught.value))
        assert address in str(error) and error.temporary and not error.outcome_unknown


def test_a_refusal_counts_as_an_answer_after_which_requests_wait_for_the_node(raftkv, make_cluster):
    def refuse_a_condition(store):
        assert not store.transaction(only_if=raftkv.Exists("missing"), then=[raftkv.Get("missing")])

    [node] = make_cluster(1).nodes
    with ExitStack() as stack, ThreadPoolExecutor() as pool:
        stores = [stack.enter_context(raftkv.Client(node.client_address, timeout=LIMIT)) for _ in range(3)]
        assert stores[0].get("missing") is None
        refuse_a_condition(stores[1])
        node.stop()
        *waiting, never_answered = [pool.submit(store.get, "missing") for store in stores]
        assert isinstance(never_answered.exception(LIMIT), raftkv.Unavailable)
        node.start()
        assert [get.result(LIMIT) for get in waiting] == [None, None]


def test_the_type_of_on_lost_is_exported(raftkv):
    assert "OnLost" in raftkv.__all__
    assert typing.get_type_hints(raftkv.Client.lock)["on_lost"] == raftkv.OnLost


def test_threads_get_their_own_values(store):
    def work(number):
        store.put(f"thread/{number}", str(number))
        return {store.get(f"thread/{number}") for _ in range(200)}

    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(work, range(8))) == [{str(number)} for number in range(8)]


def test_a_watch_starts_when_it_is_created_and_can_be_cancelled(raftkv, store):
    before = store.put("watched", "old")
    watch = store.watch("watched", exact=True, previous=True)
    store.put("watched-not", "")
    revision = store.put("watched", "new")
    store.delete("watched")
    put, delete = next(watch), watch.get(LIMIT)
    assert (put.key, put.value, put.revision, put.previous.value) == ("watched", "new", revision, "old")
    assert delete.deleted and before <= watch.start_revision < revision < delete.revision
    earlier = store.watch("watched", from_revision=before)
    assert earlier.start_revision == before - 1 and earlier.get().value == "old"
    with pytest.raises(raftkv.Timeout):
        watch.get(0.01)
    with ThreadPoolExecutor() as pool:
        rest = pool.submit(list, watch)
        wait_until("the thread waits", lambda: watch._handle.waiters)
        watch.cancel()
        assert rest.result(LIMIT) == []


def test_a_watch_that_is_not_read_has_a_bounded_backlog_and_loses_nothing(raftkv, store, monkeypatch):
    monkeypatch.setattr(raftkv._watch, "BACKLOG_BYTES_MAX", 1000)
    watch = store.watch("slow")
    revisions = [store.put("slow", bytes(1000))]
    wait_until("the watch is paused", lambda: watch._handle.paused)
    revisions += [store.put("slow", bytes(1000)) for _ in range(20)]
    assert len(watch._handle.events) == 1
    assert [watch.get(LIMIT).revision for _ in revisions] == revisions


def test_a_mirror_follows_its_prefix(raftkv, store):
    store.put("mirror/a", "1")
    with store.mirror("mirror/") as mirror:
        assert mirror == {"mirror/a": "1"} and not mirror.wait(0)
        written = store.transaction(then=[raftkv.Delete("mirror/a"), raftkv.Put("mirror/b", "2")])
        assert mirror.wait(LIMIT) and dict(mirror) == {"mirror/b": "2"} and "mirror/a" not in mirror
        assert mirror.revision >= written.revision and len(mirror) == 1
    with pytest.raises(raftkv.Closed):
        mirror.get("mirror/b")


def test_a_mirror_knows_its_size_without_copying_its_keys(raftkv, store, monkeypatch):
    monkeypatch.delattr(raftkv._mirror, "item_of")
    store.put("size/a", "")
    with store.mirror("size/") as mirror:
        store.transaction(then=[raftkv.Put("size/a", "changed"), raftkv.Put("size/b", "")])
        assert mirror.wait(LIMIT) and mirror and len(mirror) == 2
        store.delete_prefix("size/")
        wait_until("it is empty", lambda: not mirror)


def test_a_changed_registration_keeps_its_lease_and_returns_with_the_new_value(raftkv, store):
    with store.register("changed", "starting", ttl=3600) as registration:
        before = store.get_item("changed")
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(registration.set, "abcdefgh"))
        registration.set("ready")
        with pytest.raises(raftkv.TooLarge):
            registration.set(bytes(5 << 20))
        after = store.get_item("changed")
        assert (after.value, after.lease) == ("ready", before.lease)
        store.delete("changed")
        assert wait_until("the key is back", lambda: store.get("changed")) == "ready"
    with pytest.raises(raftkv.Closed):
        registration.set("late")
    wait_until("the key is gone", lambda: store.get("changed") is None)


def test_a_registration_returns_after_a_delete_and_ends_with_its_block(store):
    with store.register("registered", "here", ttl=LIMIT) as registration:
        store.update("registered", str.upper)
        assert store.get_item("registered").lease and store.delete("registered")
        wait_until("the key is back", lambda: store.get("registered") == "here" and registration.active)
    assert not registration.active
    wait_until("the key is gone", lambda: store.get("registered") is None, LIMIT / 2)


def test_locks_and_elections_exclude_raftkvctl_and_other_threads(raftkv, cluster, store):
    ctl = over_tcp(*cluster.nodes)
    with store.lock("job", ttl=LIMIT, timeout=0, on_lost=raftkv.FINISH_BLOCK) as lock, store.elect(
        "chief", "me", ttl=LIMIT, on_lost=raftkv.FINISH_BLOCK
    ) as elected:
        ctl("lock", "job", "--nonblock", "--", "true", status=STATUS_HELD)
        ctl("elect", "chief", "--value=you", "--nonblock", "--", "true", status=STATUS_HELD)
        assert store.leader("chief").value == "me" and store.leader("chief").create_revision == elected.token
        for timeout in 0, 0.05:
            with pytest.raises(raftkv.Timeout), store.lock(
                "job", timeout=timeout, on_lost=raftkv.FINISH_BLOCK
            ):
                pytest.fail("two holders")
        assert lock.held and store.put("fenced", "", only_if=lock.condition)
    ctl("lock", "job", "--", "true")
    with pytest.raises(raftkv.CompareFailed):
        store.put("fenced", "", only_if=lock.condition)
    assert not lock.held and store.leader("nobody") is None


def test_a_client_leaves_nothing_behind(address):
    text = """
        import os, threading
        def usage(): return len(os.listdir("/proc/self/fd")), threading.active_count()
        before = usage()
        raftkv.Client().get("key")
        with raftkv.Client() as store:
            store.watch("key"), store.mirror("key"), store.leader("key")
            store.get("key")
            print(store._driver.handles)
        print(usage() == before)
    """
    assert output_of(text, address) == ["set()", "True"]


def test_both_clients_have_the_same_methods(raftkv):
    def methods(kind):
        functions = [each for name, each in vars(kind).items() if name[0] != "_" or name == "__init__"]
        return {each.__name__: inspect.signature(each).parameters for each in functions}

    assert methods(raftkv.AsyncClient) == methods(raftkv.Client)


def test_the_operations_work_with_asyncio_and_without_a_thread(raftkv, address):
    store, threads = raftkv.AsyncClient(address, timeout=LIMIT), set(threading.enumerate())

    async def increment():
        await store.update("aio/updated", lambda old: str(int(old or 0) + 1))
        async with store.lock("aio", ttl=LIMIT, on_lost=raftkv.CANCEL_BLOCK):
            await store.put("aio/locked", str(int(await store.get("aio/locked") or 0) + 1))

    async def main():
        async with store, await store.mirror("aio/") as mirror, await store.watch("aio/locked") as watch:
            await asyncio.gather(*(increment() for _ in range(5)))
            assert [(await anext(watch)).value for _ in range(5)] == list("12345")
            while mirror != {"aio/locked": "5", "aio/updated": "5"}:
                assert await mirror.wait(LIMIT)
            async with await store.register("aio-here", "x", ttl=LIMIT), store.elect(
                "aio", "me", ttl=LIMIT, on_lost=raftkv.CANCEL_BLOCK
            ):
                assert await store.get_bytes("aio-here") == b"x" and (await store.leader("aio")).value == "me"
            async with await store.register("aio-set", "x", ttl=LIMIT) as registration:
                await registration.set("y")
                await store.put("aio-set-too", "", ttl=3600, only_if=raftkv.Value("aio-set", "==", "y"))
                assert len(await store.list("aio-set", limit=1)) == 1
            with pytest.raises(raftkv.Timeout):
                await watch.get(0.01)
            asyncio.get_running_loop().call_soon(watch.cancel)
            assert [event async for event in watch] == []
            assert await store.update_bytes("aio/locked", lambda old: old * 2) == b"55"
            assert await store.transaction(then=[raftkv.Put("aio/x", "")]) and await store.delete("aio/x")
            assert len(await store.list("aio/")) == await store.delete_prefix("aio/") == 2
            assert set(threading.enumerate()) <= threads
        with pytest.raises(raftkv.Closed):
            await store.get("key")

    asyncio.run(main())
