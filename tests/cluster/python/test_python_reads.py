"""The Python package's options for reads, its leases, its limits, and a start during an outage."""

import asyncio
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from documents import REPOSITORY

from lib.python_package import output_of, program
from lib.waiting import LIMIT, wait_until


def test_reads_in_pages_and_at_a_revision(raftkv, store, address):
    keys = [f"paged/{number:04}" for number in range(2500)]
    for start in range(0, len(keys), 100):
        puts = [raftkv.Put(key, "old") for key in keys[start : start + 100]]
        revision = store.transaction(then=puts).revision
    scan = store.scan("paged/")
    first = next(scan)
    store.delete_prefix("paged/2")
    store.put(keys[0], "new")
    assert [item.key for item in (first, *scan)] == keys
    assert (store.count("paged/"), store.count("paged/", revision=revision)) == (2000, 2500)
    assert (store.get(keys[0]), store.get(keys[0], revision=revision)) == ("new", "old")
    assert [(item.key, item.data) for item in store.list("paged/", keys_only=True, revision=revision)] == [
        (key, b"") for key in keys
    ]

    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as tasks:
            assert [item.key async for item in tasks.scan("paged/", revision=revision)] == keys
            assert await tasks.count("paged/") == 2000
            assert await tasks.get_bytes(keys[0], revision=revision) == b"old"

    asyncio.run(main())


def test_a_lease_holds_its_keys_until_it_is_closed(raftkv, store):
    with store.lease(ttl=LIMIT) as lease:
        store.put("leased/a", "", lease=lease.id)
        store.transaction(then=[raftkv.Put("leased/b", "", lease=lease.id)])
        assert lease.alive and {item.lease for item in store.list("leased/")} == {lease.id}
    assert not lease.alive and store.count("leased/") == 0
    with pytest.raises(raftkv.NotFound):
        store.put("leased/a", "", lease=lease.id)


def test_async_with_needs_no_await(raftkv, address):
    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as store:
            async with store.watch("opened/") as watch, store.register(
                "opened/a", "1"
            ), store.lease() as lease:
                await store.put("opened/b", "2", lease=lease.id)
                async with store.mirror("opened/") as mirror:
                    assert mirror.copy() == {"opened/a": "1", "opened/b": "2"}
                assert (await watch.get(LIMIT)).key == "opened/a"
            async with await asyncio.create_task(store.mirror("opened/")) as mirror:
                assert mirror.copy() == {}

    asyncio.run(main())


def test_the_work_queue_outlasts_a_worker_and_takes_few_writes(store, address):
    text = f"import sys; sys.path.insert(0, '{REPOSITORY}/examples/python'); import work_queue; work_queue."
    jobs = [str(number) for number in range(200)]
    output_of(f"{text}main({['add', *jobs]})", address, PYTHONDONTWRITEBYTECODE="1")
    before = store.list("queue/").revision
    with program(f"{text}work(raftkv.Client(), lambda job: (print(job), input()))", address) as doomed:
        assert doomed.stdout.readline() == "0\n"
    with ThreadPoolExecutor() as pool:
        done = pool.map(lambda _: output_of(f"{text}main(['work'])", address), range(2))
        assert sorted(job for lines in done for job in lines) == sorted(jobs)
    left = store.list("queue/")
    assert not left and left.revision - before < 3.2 * len(jobs)


def test_a_service_starts_during_an_outage(raftkv, make_cluster):
    cluster = make_cluster(3)
    node, others = cluster.leader(), cluster.followers()
    cluster.put(node, b"app/colour", b"blue")
    cluster.wait_until_all_are_equal()
    for each in *others, node:  # the leader is last, so all its entries stay committed
        each.stop()
    with raftkv.Client(node.client_address, timeout=1, wait_for_nodes=True) as store, ExitStack() as stack:
        pool = ThreadPoolExecutor()
        stack.callback(pool.shutdown, wait=False)
        mirror = pool.submit(store.mirror, "app/", stale=True)
        lock = store.lock("job", on_lost=raftkv.FINISH_BLOCK)
        starts = lock.__enter__, store.lease, lambda: store.register("here", ""), lambda: store.watch("app/")
        waiting = [pool.submit(start) for start in starts]
        with pytest.raises(raftkv.Error):
            store.get("app/colour", stale=True)
        node.start()
        assert mirror.result(LIMIT).copy() == {"app/colour": "blue"}
        assert store.get("app/colour", stale=True) == "blue" and store.count("app/", stale=True) == 1
        with pytest.raises(raftkv.Error):
            store.get("app/colour")
        for other in others:
            other.start()
        assert all(each.result(LIMIT) for each in waiting)
        cluster.put(node, b"app/colour", b"red")
        wait_until("the mirror follows", lambda: mirror.result()["app/colour"] == "red")


def test_a_mirror_keeps_a_later_revision(raftkv, make_cluster):
    cluster = make_cluster()
    behind = cluster.followers()[0]
    others = [node for node in cluster.nodes if node is not behind]
    cluster.put(behind, b"app/colour", b"blue")
    cluster.wait_until_all_are_equal()
    behind.stop()
    revision = cluster.put(cluster.leader(), b"app/colour", b"red").revision
    cluster.wait_until_all_are_equal()
    endpoints = ",".join(node.client_address for node in cluster.nodes)
    with raftkv.Client(endpoints) as store, store.mirror("app/", stale=True) as mirror:
        cluster.kill_all_at_once()
        behind.start()
        assert behind.contents()[b"app/colour"][0] == b"blue"
        wait_until("the mirror notices the outage", lambda: mirror.stale)
        assert mirror.copy() == {"app/colour": "red"} and mirror.revision >= revision
        for node in others:
            node.start()
        cluster.put(behind, b"app/size", b"large")
        wait_until("it follows", lambda: mirror.copy() == {"app/colour": "red", "app/size": "large"})


@pytest.mark.parametrize(
    "call", ["get('failing')", "list('failing')", "watch('failing', from_revision=1).get()"]
)
def test_an_exception_in_a_callback_fails_the_call(store, address, call):
    revision = store.put("failing", "")
    text = f"""
        def fail(*_):
            raise MemoryError
        raftkv._requests.item_of = raftkv._watch.event_of = fail
        try:
            raftkv.Client().{call.replace("=1", f"={revision}")}
        except raftkv.Error as error:
            print(error)
    """
    [line] = output_of(text, address)
    assert "MemoryError" in line


def test_an_oversized_request_is_refused_before_it_is_copied(address):
    text = """
        import resource
        store, large = raftkv.Client(), bytes(150 << 20)
        store.put("small", "")
        resource.setrlimit(resource.RLIMIT_DATA, (256 << 20, 256 << 20))
        puts = [raftkv.Put("key", large[: 4 << 20])] * 100
        for call in (
            lambda: store.put("key", large),
            lambda: store.get(large),
            lambda: store.transaction(then=puts),
        ):
            try:
                call()
            except raftkv.TooLarge as error:
                print("refused")
    """
    assert output_of(text, address) == ["refused"] * 3


def test_endless_conditions_and_operations_are_refused(address):
    text = """
        import itertools, resource
        store = raftkv.Client()
        store.put("small", "")
        resource.setrlimit(resource.RLIMIT_DATA, (256 << 20, 256 << 20))
        for call in (
            lambda: store.transaction(then=[raftkv.Put("key", "")] * 3000000),
            lambda: store.transaction(otherwise=itertools.repeat(raftkv.Get("key"))),
            lambda: store.update("key", str, only_if=itertools.repeat(raftkv.Exists("key"))),
            lambda: store.transaction(then=(raftkv.Put("key", bytes(4 << 20)) for _ in range(128))),
        ):
            try:
                call()
            except raftkv.Error as error:
                print(type(error).__name__, str(error).split()[-1])
    """
    assert output_of(text, address) == ["InvalidArgument 128."] * 3 + ["TooLarge MiB."]


def test_a_blocking_program_does_not_import_asyncio(address):
    text = """
        import sys
        with raftkv.Client() as store, store.lock("name", on_lost=raftkv.FINISH_BLOCK):
            print("asyncio" in sys.modules)
    """
    assert output_of(text, address) == ["False"]


def test_an_event_that_has_arrived_takes_few_calls_of_python_functions(raftkv, store):
    revision = store.transaction(then=[raftkv.Put(f"counted/{number}", "") for number in range(101)]).revision
    events = []
    with store.watch("counted/", from_revision=revision) as watch:
        next(watch)
        sys.setprofile(lambda frame, event, _: events.append(event))
        try:
            for _ in range(100):
                next(watch)
        finally:
            sys.setprofile(None)
    assert events.count("call") <= 100 * 10
