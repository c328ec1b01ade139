"""The predefined values of on_lost=, and why a lock of the Python package was not acquired."""

import asyncio
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from itertools import product

import pytest

from lib.ctl import ctl
from lib.python_package import output_of, program
from lib.waiting import LIMIT, wait_until

# ---- END_PROCESS ----

HOLDER = """
    import asyncio, logging, os, threading, time
    options = dict(ttl={ttl}, on_lost=raftkv.END_PROCESS)
    def work():
        print("held")
        while True:
            try:
                time.sleep(3600)
            except BaseException:
                print("interrupted")
    def in_thread():
        with raftkv.Client().lock("end", **options):
            work()
    async def in_task():
        async with raftkv.AsyncClient().lock("end", **options):
            work()
    {start}
"""


def holder_of(address, ttl=600, start="in_thread()"):
    return program(HOLDER.format(ttl=ttl, start=start), address)


def test_a_loss_ends_the_process_with_one_line(store, address):
    start = "logging.lastResort.acquire(); threading.Thread(target=in_thread).start(); input()"
    with holder_of(address, start=start) as holder:
        assert holder.stdout.readline() == "held\n"
        [item] = store.list("locks/end/")
        store.delete(item.key)
        assert holder.wait(LIMIT) == os.EX_TEMPFAIL
        line = f"raftkv: locks/end is lost. The key {item.key} was deleted. Ending the process.\n"
        assert holder.stdout.read() == line


def test_a_full_pipe_does_not_keep_the_process_alive(store, address):
    start = "pipe = os.pipe2(os.O_NONBLOCK); os.dup2(pipe[1], 2); os.write(2, bytes(1 << 22))"
    with holder_of(address, start=start + "; os.set_blocking(2, True); in_thread()") as holder:
        assert holder.stdout.readline() == "held\n"
        store.delete_prefix("locks/end/")
        assert holder.wait(LIMIT) == os.EX_TEMPFAIL


def test_the_process_ends_before_the_next_holder_even_if_its_loop_is_blocked(raftkv, store, address):
    with holder_of(address, ttl=12, start="asyncio.run(in_task())") as holder:
        assert holder.stdout.readline() == "held\n"
        with store.lock("end", ttl=LIMIT, timeout=LIMIT, on_lost=raftkv.FINISH_BLOCK):
            assert holder.poll() == os.EX_TEMPFAIL
        assert "could not be renewed" in holder.stdout.read()


def test_a_release_by_another_thread_and_a_normal_exit_are_no_loss(store, address):
    text = """
        from concurrent.futures import ThreadPoolExecutor
        store = raftkv.Client()
        lock = store.lock("exit", ttl=3600, on_lost=raftkv.END_PROCESS)
        ThreadPoolExecutor().submit(lock.__enter__).result().__exit__(None, None, None)
        print(lock.__enter__().token)
    """
    assert output_of(text, address) == [str(item.create_revision) for item in store.list("locks/exit/")]


def test_a_released_lock_leaves_no_thread_behind(raftkv, store, monkeypatch):
    monkeypatch.setattr(raftkv._lock.Claim, "step_seconds", 3600)
    with store.lock("brief", ttl=3600, on_lost=raftkv.END_PROCESS):
        [thread] = [each for each in threading.enumerate() if each.name == "raftkv-lock"]
    wait_until("the thread has ended", lambda: not thread.is_alive())


# ---- FINISH_BLOCK ----


def test_a_block_finishes_without_a_signal_or_exception_and_another_thread_can_leave_it(raftkv, store):
    handlers = list(map(signal.getsignal, signal.valid_signals()))
    lock = store.lock("finish", ttl=LIMIT, on_lost=raftkv.FINISH_BLOCK).__enter__()
    assert not lock.wait_lost(0.01) and lock.held
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(lock.wait_lost)
        wait_until("the thread waits", lambda: lock._handle.waiters)
        store.delete_prefix("locks/finish/")
        assert waiter.result(LIMIT) and lock.wait_lost() and not lock.held
        with pytest.raises(raftkv.CompareFailed):
            store.update("finish", str, only_if=lock.condition)
        assert isinstance(pool.submit(lock.__exit__, None, None, None).exception(), raftkv.LockLost)
    assert list(map(signal.getsignal, signal.valid_signals())) == handlers
    with lock:
        assert not lock.wait_lost(0)
    assert lock.wait_lost()


def test_a_refused_write_shows_a_loss_that_the_library_has_not_reported_yet(raftkv, store):
    lock = store.lock("refused", ttl=LIMIT, on_lost=raftkv.FINISH_BLOCK)
    with pytest.raises(raftkv.CompareFailed), lock:
        store.put("refused", "", only_if=[lock.condition, raftkv.Exists("refused")])
    with pytest.raises(raftkv.LockLost), lock:
        lock._handle.key += b"-deleted"  # the library watches only the real key
        store.put("refused", "", only_if=lock.condition)


def test_an_asynchronous_block_can_finish_too(raftkv, address):
    async def main():
        async with raftkv.AsyncClient(address, timeout=LIMIT) as store:
            with pytest.raises(raftkv.LockLost):
                async with store.elect("finish", "me", ttl=LIMIT, on_lost=raftkv.FINISH_BLOCK) as lock:
                    seen = [await lock.wait_lost(0.01), await store.delete_prefix("elections/finish/")]
                    seen += [await lock.wait_lost(LIMIT), await store.leader("finish")]
            assert seen == [False, 1, True, None]

    asyncio.run(main())


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize(
    "exception, after_loss",
    [(SystemExit(), "SystemExit(75)"), (SystemExit(0), "SystemExit(75)"), (SystemExit(3), "SystemExit(3)"),
     (KeyboardInterrupt(), "KeyboardInterrupt()"), (GeneratorExit(), "GeneratorExit()")],
)
def test_an_exit_does_not_hide_a_loss(raftkv, store, address, caplog, is_lost, exception, after_loss):
    async def main():
        options = {"ttl": LIMIT, "on_lost": raftkv.FINISH_BLOCK}
        with pytest.raises(type(exception)) as blocking, store.lock("left", **options) as lock:
            if is_lost:
                store.delete_prefix("locks/left/"), lock.wait_lost(LIMIT)
            raise exception
        with pytest.raises(type(exception)) as asynchronous:
            async with raftkv.AsyncClient(address, timeout=LIMIT) as tasks:
                async with tasks.lock("left", **options) as lock:
                    if is_lost:
                        store.delete_prefix("locks/left/"), await lock.wait_lost(LIMIT)
                    raise exception
        return {repr(blocking.value), repr(asynchronous.value)}

    assert asyncio.run(main()) == {after_loss if is_lost else repr(exception)}
    assert caplog.text.count("locks/left is lost.") == 2 * is_lost


@pytest.mark.parametrize("is_unknown", [False, True])
def test_a_loss_does_not_hide_that_the_outcome_of_a_write_is_unknown(raftkv, store, address, is_unknown):
    error = raftkv.Timeout("No answer.", outcome_unknown=is_unknown)

    async def blocking(on_lost):
        with store.lock("doubt", ttl=LIMIT, on_lost=on_lost) as lock:
            store.delete_prefix("locks/doubt/"), lock.wait_lost(LIMIT)
            raise error

    async def asynchronous(on_lost):
        async with raftkv.AsyncClient(address, timeout=LIMIT) as tasks:
            async with tasks.lock("doubt", ttl=LIMIT, on_lost=on_lost) as lock:
                store.delete_prefix("locks/doubt/"), await lock.wait_lost(LIMIT)
                raise error

    for block, on_lost in product([blocking, asynchronous], [raftkv.FINISH_BLOCK, lambda: None]):
        with pytest.raises(raftkv.LockLost) as caught:
            asyncio.run(block(on_lost))
        assert caught.value.outcome_unknown == is_unknown and caught.value.__cause__ is error


def test_a_lock_needs_a_choice_of_what_happens_at_its_loss(raftkv, store, address):
    tasks = raftkv.AsyncClient(address)
    for client, choices in (store, "END_PROCESS, raftkv.FINISH_BLOCK, or"), (
        tasks,
        "CANCEL_BLOCK, raftkv.END",
    ):
        for options in {}, {"on_lost": None}, {"on_lost": asyncio.sleep}:
            with pytest.raises(TypeError, match=choices):
                client.lock("name", **options)
            with pytest.raises(TypeError, match=choices):
                client.elect("name", "me", **options)
    with pytest.raises(TypeError):
        store.lock("name", on_lost=raftkv.CANCEL_BLOCK)


def test_a_name_with_a_slash_is_the_same_lock_in_raftkvctl(raftkv, cluster, store):
    attempt = "--nonblock", "--", "true"
    with store.lock("app/report", on_lost=raftkv.FINISH_BLOCK):
        assert ctl(cluster.nodes[0], "lock", "app/report", *attempt).returncode == 5
        assert ctl(cluster.nodes[0], "lock", "app", *attempt).returncode == 0


# ---- timeouts ----


def error_of_attempt(raftkv, store, timeout):
    with pytest.raises(raftkv.Error) as caught:
        store.lock("taken", ttl=3600, timeout=timeout, on_lost=raftkv.FINISH_BLOCK).__enter__()
    return type(caught.value)


def test_each_waiter_learns_that_there_is_another_holder(raftkv, store, monkeypatch):
    monkeypatch.setattr(raftkv._lock, "CONFIRM_SECONDS", LIMIT)
    with store.lock("taken", ttl=3600, on_lost=raftkv.FINISH_BLOCK), ThreadPoolExecutor(12) as pool:
        errors = pool.map(lambda timeout: error_of_attempt(raftkv, store, timeout), [0, 0.001, 0.2] * 4)
        assert set(errors) == {raftkv.LockTaken} and issubclass(raftkv.LockTaken, raftkv.Timeout)
        wait_until("the waiters have left", lambda: len(store.list("locks/taken/")) == 1)


def test_an_outage_is_not_taken_for_another_holder(raftkv, make_cluster, monkeypatch):
    [node] = make_cluster(1).nodes
    wait_to_enter = raftkv._lock.LockHandle.wait_to_enter

    def freeze_during_the_wait(handle, *arguments, **options):
        wait_until("it has seen the holder", lambda: handle.driver.query(handle.is_contended))
        node.pause()
        os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOWAIT)
        return wait_to_enter(handle, *arguments, **options)

    with raftkv.Client(node.client_address, timeout=LIMIT) as store, monkeypatch.context() as patch:
        store.put("locks/taken/other", "")
        patch.setattr(raftkv._lock.LockHandle, "wait_to_enter", freeze_during_the_wait)
        assert error_of_attempt(raftkv, store, 0.1) is raftkv.Timeout
    with raftkv.Client(node.client_address, timeout=1) as store:
        assert raftkv.LockTaken not in [error_of_attempt(raftkv, store, timeout) for timeout in (0, 0.1)]
