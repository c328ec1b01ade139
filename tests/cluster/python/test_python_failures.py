"""The Python package with lost locks, signals and failing nodes."""

import asyncio
import os
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from lib.ctl import over_tcp
from lib.proxy import Proxy
from lib.python_package import endpoints, output_of, program
from lib.relay import IGNORE, LOSE_REQUEST, PASS, Relay
from lib.waiting import LIMIT, wait_until

# ---- lost locks ----


def test_a_function_is_told_of_the_loss(raftkv, store):
    lost = threading.Event()
    with pytest.raises(raftkv.LockLost), store.lock("callback", ttl=LIMIT, on_lost=lost.set) as lock:
        store.delete_prefix("locks/callback/")
        seen = [lost.wait(LIMIT), lock.held]
    assert seen == [True, False]


def test_a_function_that_fails_ends_the_process(address):
    text = """
        store = raftkv.Client()
        with store.lock("failing", ttl=600, on_lost=lambda: 1 / 0):
            store.delete_prefix("locks/failing/")
            input()
    """
    with program(text, address) as holder:
        assert holder.wait(LIMIT) == os.EX_TEMPFAIL
        assert "ZeroDivisionError" in holder.stdout.read()


def test_a_loss_may_coincide_with_the_end_of_the_block(address):
    text = """
        import logging, random, sys, time
        from concurrent.futures import ThreadPoolExecutor
        logging.disable()
        sys.setswitchinterval(1e-5)
        store = raftkv.Client(timeout=600)
        def hold(number):
            try:
                with store.lock(f"race-{number}", ttl=600, on_lost=lambda: None):
                    store.delete_prefix(f"locks/race-{number}/")
                    time.sleep(random.Random(number).random() / 100)
            except raftkv.LockLost:
                pass
        list(ThreadPoolExecutor(20).map(hold, range(400)))
    """
    assert output_of(text, address) == []


def test_a_lost_lock_cancels_its_block_but_not_the_task(raftkv, address):
    cancel = {"on_lost": raftkv.CANCEL_BLOCK}

    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as store:
            with pytest.raises(raftkv.LockLost, match="deleted"):
                async with store.lock("task", ttl=LIMIT, **cancel):
                    await store.delete_prefix("locks/task/")
                    await asyncio.Event().wait()
            with pytest.raises(raftkv.LockLost, match="renewed"):
                async with store.lock("task", ttl=1, **cancel):
                    time.sleep(1)  # blocks the loop
            assert asyncio.current_task().cancelling() == 0
            async with store.lock("task", ttl=LIMIT, **cancel):
                with pytest.raises(TimeoutError):
                    await asyncio.wait_for(store.lock("task", ttl=3600, **cancel).__aenter__(), 0.2)
            async with store.lock("task", ttl=LIMIT, timeout=LIMIT, **cancel):
                pass  # the cancelled waiter has left the queue

    asyncio.run(main())


def test_an_outage_stops_the_holder_while_the_waiter_and_the_registration_return(raftkv, make_cluster):
    [node] = make_cluster(1).nodes
    held = threading.Event()

    def hold():
        with store.lock("job", ttl=3, on_lost=raftkv.FINISH_BLOCK) as lock:
            held.set()
            lock.wait_lost()

    with ThreadPoolExecutor() as pool, raftkv.Client(node.client_address, timeout=LIMIT) as store:
        registration = store.register("here", "yes", ttl=3)
        holder = pool.submit(hold)
        assert held.wait(LIMIT)
        text = "with raftkv.Client().lock('job', ttl=3, on_lost=raftkv.END_PROCESS): print('held')"
        with program(text, node.client_address) as waiter:
            wait_until("there is a waiter", lambda: len(store.list("locks/")) == 2 or holder.done())
            node.kill()
            assert isinstance(holder.exception(LIMIT), raftkv.LockLost)
            wait_until("the registration is in doubt", lambda: not registration.active)
            node.start()
            assert waiter.stdout.readline() == "held\n"
        wait_until("the registration is back", lambda: registration.active and store.get("here") == "yes")


def test_a_program_continues_after_all_its_leases_have_ended(raftkv, cluster, store, address):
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
        with store.lock("paused", ttl=3600, on_lost=raftkv.FINISH_BLOCK):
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


def test_ctrl_c_interrupts_every_wait(raftkv, store, address):
    text = """
        import signal, socket, threading
        signal.signal(signal.SIGINT, signal.default_int_handler)
        listener = socket.create_server(("127.0.0.1", 0))
        silent = raftkv.Client("127.0.0.1:%d" % listener.getsockname()[1], timeout=3600)
        store = raftkv.Client()
        for wait in [
            store.watch("quiet").get, store.mirror("quiet").wait,
            store.lock("taken", ttl=3600, on_lost=raftkv.FINISH_BLOCK).__enter__,
            lambda: silent.get("a"), lambda: silent.put("a", ""), lambda: silent.watch("a"),
            lambda: silent.mirror("a"), lambda: silent.register("a", ""),
            silent.lock("a", on_lost=raftkv.FINISH_BLOCK).__enter__,
        ]:
            try:
                threading.Timer(0.1, signal.pthread_kill, [threading.get_ident(), signal.SIGINT]).start()
                wait()
            except KeyboardInterrupt:
                print(store.get("quiet"))
        input()
    """
    with store.lock("taken", ttl=3600, on_lost=raftkv.FINISH_BLOCK), program(text, address) as process:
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
