"""The Python package with what services do: forks, finalizers, backlogs and bursts of requests."""

import asyncio
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import pairwise

import pytest

from lib.python_package import output_of, program
from lib.waiting import LIMIT, wait_until

# ---- forks ----


def test_a_child_uses_the_client_of_its_parent_without_harm(address):
    text = """
        import os, sys
        store, options = raftkv.Client(), dict(ttl=600, timeout=0, on_lost=raftkv.END_PROCESS)
        own, mirror = store.lock("own", **options), store.mirror("fork")
        with store, store.lock("fork", **options) as lock, store.register("parent", "p", ttl=600) as here:
            store.put("fork", ""), store.get("fork")
            watch = store.watch("fork")
            if os.fork() == 0:
                again = store.lock("fork", **options)
                for use in watch.get, mirror.copy, lambda: here.set(""), again.__enter__:
                    try:
                        use()
                    except raftkv.Error as error:
                        print(type(error).__name__)
                with own:
                    print(store.list("locks/own/")[0].value.split()[1] == str(os.getpid()))
                store.put("fork", f"child: {lock.held} {lock.wait_lost()}")
                sys.exit()
            print(os.wait()[1], store.update("fork", str), watch.get().key)
            print(lock.held, bool(store.put("fork", "", only_if=lock.condition)), store.get("parent"))
    """
    in_child = ["Closed"] * 3 + ["LockTaken", "True"]
    assert output_of(text, address) == [*in_child, "0 child: False True fork", "True True p"]


def test_a_child_does_not_renew_the_leases_of_its_dead_parent(address):
    text = """
        import os
        store = raftkv.Client()
        store.register("orphan", "", ttl=5)
        if os.fork() != 0:
            os._exit(0)
        with store.mirror("orphan") as mirror:
            while mirror:
                assert mirror.wait(150)
        print("expired")
    """
    assert output_of(text, address) == ["expired"]


def test_workers_keep_the_settings_and_can_be_forked_while_threads_use_the_client(address):
    text = """
        import asyncio, os, threading
        from concurrent.futures import ThreadPoolExecutor
        store, tasks = raftkv.Client(timeout=600), raftkv.AsyncClient(timeout=600)
        print(threading.active_count())
        os.environ.update(RAFTKV_ENDPOINTS="invalid", RAFTKV_CONFIG="/missing")
        def add(old): return str(int(old or 0) + 1)
        def count(_): store.update("workers", add), store.get("workers")
        asyncio.run(tasks.get("workers"))
        with ThreadPoolExecutor(4) as pool:
            for _ in range(5):
                pool.map(count, range(10))
                if os.fork() == 0:
                    list(ThreadPoolExecutor(4).map(count, range(4)))
                    asyncio.run(tasks.update("workers", add))
                    os._exit(0)
                assert os.wait()[1] == 0
        print(store.get("workers"))
    """
    assert output_of(text, address) == ["1", "75"]


@pytest.mark.parametrize("on_lost", ["raftkv.END_PROCESS", "print"])
def test_a_job_that_exits_without_closing_its_client_has_left_the_queue_of_its_lock(address, on_lost):
    text = f"""
        import asyncio, os, sys
        raftkv._lock.CONFIRM_SECONDS = raftkv._calls.REVOKE_SECONDS = 600
        store, options = raftkv.Client(timeout=600), dict(ttl=600, on_lost={on_lost})
        async def blocking(timeout):
            with store.lock("job", timeout=timeout, **options):
                sys.exit()
        async def asynchronous(timeout):
            async with raftkv.AsyncClient(timeout=600).lock("job", timeout=timeout, **options):
                sys.exit()
        async def child(job):
            try:
                await job
            except BaseException as error:
                print(type(error).__name__, end=" ")
                os._exit(0)  # as multiprocessing does
        def run(job, timeout):
            if os.fork() == 0:
                asyncio.run(child(job(timeout)))
            os.wait()
            print(len(store.list("locks/job/")))
        for job in blocking, asynchronous:
            with store.lock("job", **options):
                run(job, 0), run(job, 0.01)
            run(job, 0)
            store.delete_prefix("locks/job/")
    """
    assert output_of(text, address) == ["LockTaken 1", "LockTaken 1", "SystemExit 0"] * 2


# ---- finalizers ----


def lines_without_a_hang(text, address):
    with program(text, address) as process:
        output = process.communicate(timeout=LIMIT)[0]
        assert process.returncode == 0, output
        return output.splitlines()


def test_a_finalizer_works_or_raises_wherever_the_collector_runs(address):
    text = """
        import gc, random
        store, outcomes, choices = raftkv.Client(timeout=600), set(), random.Random(1)
        raftkv._update.STALL_SECONDS = 0.001
        def hold():
            with store.lock("del", ttl=600, on_lost=raftkv.FINISH_BLOCK):
                pass
        uses = [hold, lambda: store.get("del"), lambda: store.update("del", str), lambda: store.watch("del")]
        class Cycle:
            def __init__(self):
                self.cycle = self
            def __del__(self):
                try:
                    choices.choice(uses)()
                    outcomes.add("worked")
                except raftkv.Error as error:
                    outcomes.add("refused" if "finalizer" in str(error) else error)
        store.transaction(then=[raftkv.Put(f"del/{number}", "") for number in range(100)])
        gc.freeze()
        for threshold in range(1, 60):
            for use in store.get, store.list, lambda key: store.update(key, str):
                gc.collect(); gc.set_threshold(threshold); Cycle(); use("del")
        gc.collect(); gc.disable(); Cycle(); store._driver.query(gc.collect)
        print(*sorted(outcomes))
        outcomes.clear()
        while not outcomes:
            Cycle(); store._driver.lend(lambda: gc.collect() and None)
        print(*outcomes)
    """
    assert lines_without_a_hang(text, address) == ["refused worked", "refused"]


def test_a_finalizer_in_the_thread_of_the_client_can_close_a_registration(store):
    store._driver.query(store.register("finalized", "", ttl=3600).close)
    wait_until("the key is gone", lambda: store.get("finalized") is None)


def test_a_call_during_the_exit_works_or_raises(address):
    text = """
        import atexit, os
        def use(client, write=os.write):
            try:
                client.put("exit", "")
                write(1, b"worked\\n")
            except Exception as error:
                write(1, type(error).__name__.encode() + b"\\n")
        class Last:
            def __del__(self, use=use, new=raftkv.Client):
                use(self.late), use(new()), self.late.close()
        def after_the_package():
            global last
            last = Last()
            last.late = raftkv.Client()
            use(store), use(last.late)
        atexit.register(after_the_package)
        store = raftkv.Client()
        atexit.register(use, store)
    """
    lines = lines_without_a_hang(text, address)
    assert lines == ["worked", "Closed", "worked", "Closed", "Closed"]


@pytest.mark.parametrize("version", [(3, 12, 0), (3, 12, 2)])
def test_the_first_call_can_come_when_python_starts_no_more_threads(raftkv, address, monkeypatch, version):
    with monkeypatch.context() as patch:
        patch.setattr("sys.version_info", version)
        store = raftkv.Client(address, timeout=LIMIT)
        patch.delattr("threading.Thread.start")
        with store:
            assert store.put("first", "")


# ---- the event loop ----


def test_a_backlog_in_the_socket_is_taken_in_small_parts(raftkv, store, address):
    count, value = 2000, bytes(1000)
    puts = [raftkv.Put(f"backlog/{number}", value) for number in range(10)]
    first = min(store.transaction(then=puts).revision for _ in range(count // len(puts)))

    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as tasks:
            watches = await asyncio.gather(*(tasks.watch("backlog/", from_revision=first) for _ in range(4)))
            totals = []
            while not totals or totals[-1] < count * len(watches):
                totals.append(sum(len(watch._handle.events) for watch in watches))
                time.sleep(0.005)  # the program's work
                await asyncio.sleep(0)
            return max(after - before for before, after in pairwise(totals))

    assert asyncio.run(asyncio.wait_for(main(), LIMIT)) < 400  # an answer has up to 256 events


@pytest.mark.parametrize("name", ["iterate", "get", "poll", "mirror", "lock"])
def test_a_task_that_need_not_wait_lets_other_tasks_run(raftkv, address, name):
    async def main(store):
        watch, quiet, mirror = await store.watch(name), await store.watch("quiet"), await store.mirror(name)
        await store.transaction(then=[raftkv.Put(f"{name}/{number}", "") for number in range(10)])
        await watch.get()
        async with store.lock(name, ttl=LIMIT, on_lost=raftkv.CANCEL_BLOCK) as lock:
            pass
        step = {
            "iterate": watch.__anext__, "get": watch.get, "poll": lambda: quiet.get(0),
            "mirror": lambda: mirror.wait(0), "lock": lock.wait_lost,
        }[name]  # fmt: skip
        for _ in range(5):
            other = asyncio.Event()
            asyncio.get_running_loop().call_soon(other.set)
            time.sleep(0.002)  # the program's work
            with suppress(raftkv.Timeout):
                await step()
            assert other.is_set()
        await store.close()

    asyncio.run(main(raftkv.AsyncClient(address, timeout=LIMIT)))


# ---- concurrent updates ----


class Counter:
    def __init__(self):
        self.attempts = []

    def __call__(self, old):
        self.attempts.append(old)
        return str(int(old or 0) + 1)


def test_the_updates_of_one_client_need_one_attempt_each(raftkv, store, address, monkeypatch):
    monkeypatch.setattr(raftkv._update, "STALL_SECONDS", LIMIT)
    add = Counter()

    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as tasks:
            cancelled = asyncio.create_task(tasks.update("burst", add))
            asyncio.get_running_loop().call_soon(cancelled.cancel)
            updates = [tasks.update("burst", function) for function in [lambda _: 1 / 0] + [add] * 100]
            await asyncio.gather(*updates, return_exceptions=True)

    asyncio.run(main())
    with ThreadPoolExecutor(50) as pool:
        list(pool.map(store.update, ["burst", b"burst"] * 25, [add] * 50))
    assert store.get("burst") == "150" and len(add.attempts) == 150
    assert b"burst" not in [key for _, key in list(raftkv._update.queues)]


def test_the_updates_of_several_clients_back_off(raftkv, store, address, monkeypatch):
    monkeypatch.setattr(raftkv._update, "BACKOFF_SECONDS_MAX", 10)  # on a slow machine, attempts take long
    add, clients = Counter(), [raftkv.AsyncClient(address, timeout=LIMIT) for _ in range(40)]

    async def main():
        await asyncio.gather(*(client.put("connected", "") for client in clients))
        await asyncio.gather(*(client.update("rivals", add) for client in clients))
        await asyncio.gather(*(client.close() for client in clients))

    asyncio.run(main())
    assert store.get("rivals") == "40" and len(add.attempts) < 400  # 820 attempts without a backoff


def test_the_function_of_an_update_may_wait_for_another_update_of_its_key(store):
    def outer(old):
        return f"{old} outer" if old else store.update("nested", lambda _: "inner")

    assert store.update("nested", outer) == "inner outer"
