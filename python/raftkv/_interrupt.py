"""Raises an exception in the with block of a lost lock.

The main thread gets a signal, which also ends a sleep or another system call. Python cannot do that for other
threads, so they get the exception before their next bytecode.
"""

import ctypes
import os
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import Any, TypeVar, cast

from ._thread_driver import CALL, waiting_threads

Method = TypeVar("Method", bound=Callable[..., None])

RETRY_SECONDS = 0.01


class Interrupted(BaseException):
    """A lock was lost. "except Exception" does not catch this, and the with statement turns it into
    LockLost."""


blocks: list["Block"] = []  # the with blocks that threads are currently in
shielded: dict[int, bool] = {}  # the threads that must not be interrupted now
interrupting = threading.RLock()  # held from the decision to interrupt a thread until its exception is set


def reset_after_fork() -> None:
    global interrupting
    blocks.clear()
    shielded.clear()
    interrupting = threading.RLock()


os.register_at_fork(after_in_child=reset_after_fork)


def shield(thread: int) -> None:
    """Prevents interruptions of the calling thread. Raises Interrupted if one was decided on already."""
    shielded[thread] = True
    list(map(CALL, [interrupting.acquire, interrupting.release]))  # no exception can come between these


def blocks_of(thread: int) -> list["Block"]:
    return [block for block in blocks[:] if block.thread == thread]


def on_signal(*_: object) -> None:
    for block in blocks_of(threading.get_ident()):
        if block.is_due() and block.thread not in shielded:
            block.raised = True
            raise Interrupted


def reserve_signal() -> int | None:
    """Takes a real-time signal that the program does not use. Valgrind and QEMU reserve the highest ones."""
    if threading.current_thread() is not threading.main_thread():
        return None
    blocked = signal.pthread_sigmask(signal.SIG_BLOCK, [])
    for number in range(signal.SIGRTMAX - 4, signal.SIGRTMIN, -1):
        if number not in blocked and signal.getsignal(number) in (signal.SIG_DFL, on_signal):
            signal.signal(number, on_signal)
            return number
    return None


class Block:
    """A with block of the current thread."""

    def __init__(self) -> None:
        self.thread, self.signal = threading.get_ident(), reserve_signal()
        self.entered = self.wanted = self.raised = False
        blocks.append(self)

    def is_due(self) -> bool:
        """Whether to interrupt the block now. False while the thread is still unwinding from an earlier
        interruption, because a second exception would interrupt the clean-up."""
        return self.entered and self.wanted and not any(block.raised for block in blocks_of(self.thread))

    def interrupt(self) -> None:
        """Interrupts the block from another thread. Returns when it has been interrupted or left."""
        self.wanted = True
        while self in blocks and not self.raised:
            if self.signal:
                signal.pthread_kill(self.thread, self.signal)
            else:
                self.set_exception_if_due()
            time.sleep(RETRY_SECONDS)

    def set_exception_if_due(self) -> None:
        thread, exception = ctypes.c_ulong(self.thread), ctypes.py_object(Interrupted)
        with interrupting:
            # In this order, because a thread leaves its block while it is shielded.
            if self.thread not in shielded and self.is_due():
                self.raised = True
                ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, exception)
                waiting_threads.get(self.thread, lambda: None)()

    def is_left_within(self, seconds: float) -> bool:
        end = time.monotonic() + seconds
        while self.entered and time.monotonic() < end:
            time.sleep(RETRY_SECONDS)
        return not self.entered

    def leave(self) -> None:
        self.entered = False
        with suppress(ValueError):  # two threads may call this
            blocks.remove(self)

    def check_outer_blocks(self) -> None:
        """Raises Interrupted again if the lock of an enclosing block is lost too."""
        for block in blocks_of(self.thread):
            if block.wanted:
                block.raised = True
                raise Interrupted


class CallNext(chain[Any]):
    """An iterator of functions. Calling it calls its next element, without running any bytecode of its
    own."""

    __call__ = property(next)


class Shield:
    """Protects __exit__() from being interrupted. An exception at the very start of that method would skip
    it, and no try statement can cover that point. But a generator can resume inside a try statement, so the
    with statement first resumes the generator begin()."""

    def __init__(self, method: Callable[..., None]) -> None:
        self.method = method

    def __get__(self, owner: object, kind: object = None) -> object:
        if owner is None:  # looked up on the class, as ExitStack does
            return self.run
        generator = self.begin(owner, threading.get_ident())
        next(generator)
        return CallNext(generator)

    def begin(self, owner: object, thread: int) -> Iterator[object]:
        try:
            yield None
            shield(thread)
        except Interrupted:
            shielded[thread] = True  # __exit__() finds the loss by itself
        yield partial(self.run, owner)

    def run(self, *arguments: object) -> None:
        thread = threading.get_ident()
        try:
            shield(thread)
            self.method(*arguments)
        finally:
            shielded.pop(thread, None)


def uninterrupted(method: Method) -> Method:
    return cast(Method, Shield(method))
