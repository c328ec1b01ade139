"""The Python package with lost locks, signals and failing nodes."""

import asyncio
import os
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from lib.ctl import over_tcp
from lib.proxy import Proxy
from lib.python_package import ALLOW_INTERRUPTION, endpoints, output_of, program
from lib.relay import IGNORE, LOSE_REQUEST, PASS, Relay
from lib.waiting import LIMIT, wait_until

pytestmark = pytest.mark.filterwarnings(ALLOW_INTERRUPTION)

# ---- lost locks ----

HOLDER = """
    import subprocess, sys, threading, time
    def hold():
        try:
            with store.lock("{name}", ttl=600):
                try:
                    print("held")
                    while True:
                        try:
                            {work}
                        except Exception:
                            pass
                finally:
                    print("cleaned up")
        except raftkv.LockLost as error:
            print("LockLost:", error)
    store = raftkv.Client()
    {start}
"""
IN_THREAD = "thread = threading.Thread(target=hold); thread.start(); thread.join()"
WORK = {
    "computing": ("sum(range(100))", "hold()"),
    "sleeping": ("time.sleep(3600)", "hold()"),
    "reading": ("sys.stdin.read()", "hold()"),
    "thread-computing": ("sum(range(100))", IN_THREAD),
    "thread-watching": ("store.watch('quiet').get()", IN_THREAD),
}


@pytest.mark.parametrize("name", WORK)
def test_a_lost_lock_interrupts_its_block(store, address, name):
    work, start = WORK[name]
    with program(HOLDER.format(name=name, work=work, start=start), address) as holder:
        assert holder.stdout.readline() == "held\n"
        store.delete_prefix(f"locks/{name}/")
        assert holder.wait(LIMIT) == 0
        output = holder.stdout.read()
    assert "cleaned up" in output and "LockLost:" in output and f"locks/{name} is lost. The key" in output


def test_handling_the_loss_of_an_inner_lock_does_not_hide_that_of_the_outer(address):
    text = """
        import contextlib, time
        store = raftkv.Client()
        for prefix in ["locks/nested", "locks/nested-outer"] * 5:
            try:
                with store.lock("nested-outer", ttl=600):
                    with contextlib.suppress(raftkv.LockLost), store.lock("nested-inner", ttl=600):
                        store.delete_prefix(prefix)
                        time.sleep(3600)
                    time.sleep(3600)
            except raftkv.LockLost as error:
                print(str(error).split()[0])
    """
    assert output_of(text, address) == ["locks/nested-outer"] * 10


def test_a_callback_replaces_the_interruption_unless_it_fails(raftkv, store):
    lost, finished = threading.Event(), []
    with pytest.raises(raftkv.LockLost), store.lock("callback", ttl=LIMIT, on_lost=lost.set) as lock:
        store.delete_prefix("locks/callback/")
        finished += [lost.wait(LIMIT), lock.held]
    with pytest.raises(raftkv.LockLost), store.lock("callback", ttl=LIMIT, on_lost=lambda: 1 / 0):
        store.delete_prefix("locks/callback/")
        store.watch("quiet").get()
    assert finished == [True, False]


def test_a_block_that_ignores_its_interruption_is_logged(raftkv, store, caplog):
    with pytest.raises(raftkv.LockLost), ExitStack() as stack:
        stack.enter_context(store.lock("ignored", ttl=LIMIT))
        with suppress(BaseException):
            store.delete_prefix("locks/ignored/")
            store.watch("quiet").get()
        wait_until("it is logged", lambda: "locks/ignored is lost" in caplog.text)


def test_a_loss_may_coincide_with_the_end_of_the_block(address):
    text = """
        import logging, random, sys, time
        from concurrent.futures import ThreadPoolExecutor
        logging.disable()
        sys.setswitchinterval(1e-5)
        store = raftkv.Client(timeout=600)
        def hold(number):
            try:
                with store.lock(f"race-{number}", ttl=600):
                    store.delete_prefix(f"locks/race-{number}/")
                    time.sleep(random.Random(number).random() / 100)
            except raftkv.LockLost:
                pass
        list(ThreadPoolExecutor(20).map(hold, range(400)))
    """
    assert output_of(text, address) == []


def test_an_interruption_that_is_under_way_does_not_hit_the_code_after_the_block(address):
    """Without the GIL, the block can end at any point between the decision and the interruption."""
    text = """
        import ctypes, threading
        store, decided, left, finished = raftkv.Client(), *(threading.Event() for _ in range(3))
        set_exception = ctypes.pythonapi.PyThreadState_SetAsyncExc
        def delayed(*arguments):
            decided.set()
            left.wait(1)
            set_exception(*arguments)
            finished.set()
        ctypes.pythonapi.PyThreadState_SetAsyncExc = delayed
        def hold():
            try:
                with store.lock("under-way", ttl=600):
                    store.delete_prefix("locks/under-way/")
                    decided.wait()
            except raftkv.LockLost:
                left.set()
            finished.wait()
            print(left.is_set())
        thread = threading.Thread(target=hold)
        thread.start()
        thread.join()
    """
    assert output_of(text, address) == ["True"]


def test_an_interruption_does_not_skip_the_release_of_a_lock(raftkv, store):
    reader, writer = os.pipe()
    outer = store.lock("loop-outer", ttl=3600)

    def hold():
        with open(reader, "rb") as lines, outer, store.lock("loop-inner", ttl=3600):
            for _ in filter(bytes.isdigit, lines):
                pass

    with ThreadPoolExecutor() as pool, open(writer, "w") as pipe:
        holder = pool.submit(hold)
        pipe.write("." * 1_000_000)  # returns only when the thread reads
        store.delete_prefix("locks/loop-outer/")
        wait_until("it is interrupted", lambda: outer._block.raised)
    assert isinstance(holder.exception(), raftkv.LockLost)
    wait_until("both are released", lambda: not store.list("locks/loop-"))


def test_a_lost_lock_cancels_its_block_but_not_the_task(raftkv, address):
    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as store:
            with pytest.raises(raftkv.LockLost, match="deleted"):
                async with store.lock("task", ttl=LIMIT):
                    await store.delete_prefix("locks/task/")
                    await asyncio.Event().wait()
            with pytest.raises(raftkv.LockLost, match="renewed"):
                async with store.lock("task", ttl=1):
                    time.sleep(1)  # blocks the loop
            assert asyncio.current_task().cancelling() == 0
            async with store.lock("task", ttl=LIMIT):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(store.lock("task", ttl=3600).__aenter__(), 0.2)
            async with store.lock("task", ttl=LIMIT, timeout=LIMIT):
                pass  # the cancelled waiter has left the queue

    asyncio.run(main())


def test_an_outage_stops_the_holder_while_the_waiter_and_the_registration_return(raftkv, make_cluster):
    [node] = make_cluster(1).nodes
    held = threading.Event()

    def hold():
        with store.lock("job", ttl=3):
            held.set()
            quiet.get()

    with ThreadPoolExecutor() as pool, raftkv.Client(node.client_address, timeout=LIMIT) as store:
        registration, quiet = store.register("here", "yes", ttl=3), store.watch("quiet")
        holder = pool.submit(hold)
        assert held.wait(LIMIT)
        with program("with raftkv.Client().lock('job', ttl=3): print('held')", node.client_address) as waiter:
            wait_until("there is a waiter", lambda: len(store.list("locks/")) == 2 or holder.done())
            node.kill()
            assert isinstance(holder.exception(LIMIT), raftkv.LockLost)
            wait_until("the registration is in doubt", lambda: not registration.active)
            node.start()
            assert waiter.stdout.readline() == "held\n"
        wait_until("the registration is back", lambda: registration.active and store.get("here") == "yes")


def test_a_program_continues_after_all_its_leases_have_ended(cluster, store, address):
    text = """
        store = raftkv.Client(timeout=600)
        store.register("paused/here", "yes", ttl=3)
        store.put("paused/count", "1")
        print(raftkv._library.lib.raftkv_session_lease(store._driver.write_session))
        with store.lock("paused", ttl=3, on_lost=lambda: None):
            print(store.update("paused/count", lambda old: old + "1"))
            input()
    """
    with ExitStack() as stack:
        with store.lock("paused", ttl=3600):
            waiter = stack.enter_context(program(text, address))
            over_tcp(*cluster.nodes)("lease", "revoke", waiter.stdout.readline().strip())
            wait_until("it waits", lambda: len(store.list("locks/paused/")) == 2)
            waiter.send_signal(signal.SIGSTOP)
            wait_until("its place expires", lambda: len(store.list("locks/paused/")) == 1)
            wait_until("its registration expires", lambda: not store.get("paused/here"))
        waiter.send_signal(signal.SIGCONT)
        assert waiter.stdout.readline() == "11\n"
        wait_until("the registration is back", lambda: store.get("paused/here"))


# ---- signals ----


def test_ctrl_c_interrupts_every_wait(store, address):
    text = """
        import signal, socket, threading
        signal.signal(signal.SIGINT, signal.default_int_handler)
        listener = socket.create_server(("127.0.0.1", 0))
        silent = raftkv.Client("127.0.0.1:%d" % listener.getsockname()[1], timeout=3600)
        store = raftkv.Client()
        for wait in [
            store.watch("quiet").get, store.mirror("quiet").wait, store.lock("taken", ttl=3600).__enter__,
            lambda: silent.get("a"), lambda: silent.put("a", ""), lambda: silent.watch("a"),
            lambda: silent.mirror("a"), lambda: silent.register("a", ""), silent.lock("a").__enter__,
        ]:
            try:
                threading.Timer(0.1, signal.pthread_kill, [threading.get_ident(), signal.SIGINT]).start()
                wait()
            except KeyboardInterrupt:
                print(store.get("quiet"))
        input()
    """
    with store.lock("taken", ttl=3600), program(text, address) as process:
        assert [process.stdout.readline() for _ in range(9)] == ["None\n"] * 9
        wait_until("the waiter has left", lambda: len(store.list("locks/taken/")) == 1)


def test_an_interruption_at_any_moment_leaves_the_client_usable(address):
    """The loop is in a function, because Python 3.14 can skip a try statement that contains it directly."""
    text = """
        import random, signal, warnings
        warnings.filterwarnings("ignore", "coroutine .* was never awaited")
        store = raftkv.Client()
        store.put("a", "a"), store.put("b", "b")
        def interrupt(*_):
            assert store.get("b") == "b"
            raise KeyboardInterrupt
        def keep_reading():
            while True:
                assert store.get("a") == "a"
        signal.signal(signal.SIGALRM, interrupt)
        random.seed(1)
        for _ in range(300):
            try:
                signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-6, 5e-4))
                keep_reading()
            except KeyboardInterrupt:
                pass
        print(store.get("a"))
    """
    assert output_of(text, address) == ["a"]


def test_an_interruption_within_a_callback_reaches_the_event_loop(raftkv, address, monkeypatch):
    def interrupt(*_):
        raise SystemExit

    monkeypatch.setattr(raftkv.Put, "_read", interrupt)
    with pytest.raises(SystemExit):
        asyncio.run(raftkv.AsyncClient(address).put("key", ""))


# ---- requests ----


def test_a_get_in_the_calling_thread_fails_over(raftkv, cluster, monkeypatch):
    monkeypatch.setattr(raftkv._direct, "QUICK_SECONDS", LIMIT)
    with Proxy(cluster.leader().client_port) as proxy, raftkv.Client(proxy.address, timeout=LIMIT) as store:
        store.put("direct", "value")
        item = store.get_item("direct")
        wait_until("it finds a key", lambda: store._getter.attempt(b"direct") == (True, item))
        wait_until("it misses a key", lambda: store._getter.attempt(b"missing") == (True, None))
        proxy.passes.clear()
        assert store.get("direct") == "value"
    with pytest.raises(raftkv.Closed):
        store.get("direct")


class LosingProxy(Proxy):
    """Holds back the response to the first request that contains LOSE."""

    state = "waiting"

    def _count(self, data):
        if self.state == "waiting" and b"LOSE" in data:
            self.state = "sent"
        elif self.state == "sent":
            self.state = "lost"
            self.passes.clear()


def test_a_swap_whose_response_is_lost_succeeds_once(raftkv, cluster, store):
    with LosingProxy(cluster.leader().client_port) as proxy:
        with raftkv.Client(proxy.address, timeout=LIMIT) as client:
            assert client.update("swap", lambda old: (old or "") + "LOSE") == "LOSE"
        assert proxy.state == "lost" and store.get_item("swap").version == 1


def is_revoke(request):
    return request.HasField("revoke_lease")


@pytest.mark.parametrize("block", ["lock('job', on_lost=raftkv.FINISH_BLOCK)", "register('key', '')"])
@pytest.mark.parametrize("body", ["pass", "raise SystemExit"])
def test_a_program_that_exits_waits_for_a_release_that_is_lost(raftkv, make_cluster, block, body):
    [node] = make_cluster(1).nodes
    text = f"raftkv._calls.REVOKE_SECONDS = %s\nwith raftkv.Client().{block}: {body}"

    def output_with(seconds, *fates):
        with Relay(node.client_port, *fates, disturbs=is_revoke) as relay:
            return output_of(text % seconds, relay.address)

    assert output_with(LIMIT, *[LOSE_REQUEST] * 4, PASS) == [] and not node.contents()
    assert "has not confirmed the release" in output_with(0.1, IGNORE)[0]


def test_an_unanswered_write_has_an_unknown_outcome(raftkv, make_cluster):
    [node] = make_cluster(1).nodes
    with raftkv.Client(node.client_address, timeout=3) as store, ThreadPoolExecutor() as pool:
        wait_until("a write succeeds", lambda: not pool.submit(store.put, "key", "1").exception())
        node.pause()
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOWAIT)
        write, read = pool.submit(store.put, "key", "2"), pool.submit(store.get, "key")
        assert write.exception().outcome_unknown and "unknown" in str(write.exception())
        assert not read.exception().outcome_unknown
        write = pool.submit(store.put, "key", "3")
        wait_until("it is in flight", lambda: any(each.pointer for each in list(store._driver.handles)))
        store.close()
        assert isinstance(write.exception(), raftkv.Closed) and write.exception().outcome_unknown


@pytest.mark.parametrize("total, failures", [(400, 3), pytest.param(10_000, 19, marks=pytest.mark.long)])
def test_four_threads_count_exactly_through_leader_failures(raftkv, make_cluster, total, failures):
    cluster, values, permits = make_cluster(), [], threading.Semaphore(0)

    def count():
        for _ in range(total // 4):
            assert permits.acquire(timeout=LIMIT)
            values.append(int(store.update("count", lambda old: str(int(old or 0) + 1))))

    with ThreadPoolExecutor(4) as pool, raftkv.Client(endpoints(cluster), timeout=LIMIT) as store:
        threads, share = [pool.submit(count) for _ in range(4)], total // (failures + 1)
        for number in range(failures):
            leader = cluster.leader()
            fail, recover = (leader.pause, leader.resume) if number % 3 == 2 else (leader.kill, leader.start)
            permits.release(share)
            wait_until("the threads count", lambda: len(values) > number * share + 10, interval=0.001)
            fail()
            wait_until("they continue", lambda: len(values) == (number + 1) * share)
            recover()
        permits.release(share)
        assert [thread.exception() for thread in threads] == [None] * 4
        assert sorted(values) == list(range(1, total + 1))
        assert store.get("count") == str(total) and store.get_item("count").version == total


def test_a_watch_and_a_mirror_are_stale_during_an_outage_and_miss_nothing(raftkv, make_cluster):
    [node] = make_cluster(1).nodes
    with raftkv.Client(node.client_address, timeout=LIMIT) as store:
        watch, mirror = store.watch("key"), store.mirror("key")
        store.put("key", "before")
        node.kill()
        wait_until("both are stale", lambda: watch.stale and mirror.stale)
        node.start()
        store.put("key", "after")
        assert [watch.get(LIMIT).value for _ in range(2)] == ["before", "after"]
        wait_until("both are current", lambda: mirror == {"key": "after"} and not watch.stale | mirror.stale)


def test_queued_updates_do_not_time_out_one_after_another(raftkv):
    async def main(store):
        updates = [asyncio.create_task(store.update("key", str)) for _ in range(LIMIT * 2)]
        await asyncio.wait(updates, timeout=LIMIT)
        assert all(each.exception().temporary and not each.exception().outcome_unknown for each in updates)

    with socket.create_server(("127.0.0.1", 0)) as silent:
        asyncio.run(main(raftkv.AsyncClient("%s:%d" % silent.getsockname(), timeout=1)))


def test_a_registered_key_stays_while_its_new_value_is_refused(raftkv, make_cluster):
    address = endpoints(make_cluster(1, ["[Raft]", "QuotaBytes=100000"]))
    with raftkv.Client(address, timeout=LIMIT) as store, store.register("here", "old", ttl=3600) as here:
        store.put("filler", bytes(60_000))
        before = store.get_item("here")
        store._driver.timeout_ms = 1000  # shortens only the wait of set()
        with pytest.raises(raftkv.Timeout, match="keeps trying"):
            here.set("new" * 20_000)
        assert here.active and store.get_item("here") == before
        store.delete("filler")
        wait_until("the value is written", lambda: store.get("here") == "new" * 20_000)
        assert store.get_item("here").lease == before.lease
