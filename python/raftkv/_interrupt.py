"""Raises an exception in the with block of a lost lock.

The main thread gets a signal, which also ends a sleep or another system call. Python cannot do that for other
threads, so they get the exception before their next bytecode.
"""

import ctypes
import os
import signal
import sys
import threading
import time
from types import CodeType, FrameType

from ._thread_driver import waiting_threads

RETRY_SECONDS = 0.01


class Interrupted(BaseException):
    """A lock was lost. "except Exception" lets this pass, and the with statement turns it into LockLost."""


blocks: list["Block"] = []  # that threads are in
os.register_at_fork(after_in_child=blocks.clear)


def blocks_of(thread: int) -> list["Block"]:
    return [block for block in blocks[:] if block.thread == thread]


def on_signal(number: int, frame: FrameType | None) -> None:
    if any(block.claim(frame) for block in blocks_of(threading.get_ident())):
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
    """A with block of the current thread. `exit_code`, its __exit__(), is never interrupted."""

    def __init__(self, exit_code: CodeType) -> None:
        self.thread, self.exit_code, self.signal = threading.get_ident(), exit_code, reserve_signal()
        self.entered = self.wanted = self.raised = False
        blocks.append(self)

    def claim(self, frame: FrameType | None) -> bool:
        """Whether to raise now. While one exception unwinds, a second would interrupt its clean-up."""
        if not self.entered or not self.wanted or any(block.raised for block in blocks_of(self.thread)):
            return False
        while frame:
            if frame.f_code is self.exit_code:
                return False
            frame = frame.f_back
        self.raised = True
        return True

    def interrupt(self) -> None:
        """For another thread. Returns when the block has been interrupted or left."""
        self.wanted = True
        while self in blocks and not self.raised:
            if self.signal:
                signal.pthread_kill(self.thread, self.signal)
            elif self.claim(sys._current_frames().get(self.thread)):
                thread, exception = ctypes.c_ulong(self.thread), ctypes.py_object(Interrupted)
                ctypes.pythonapi.PyThreadState_SetAsyncExc(thread, exception)
                waiting_threads.get(self.thread, lambda: None)()
            time.sleep(RETRY_SECONDS)

    def leave(self) -> None:
        if self in blocks:
            blocks.remove(self)

    def check_outer_blocks(self) -> None:
        """Continues to unwind if an enclosing lock is lost too."""
        for block in blocks_of(self.thread):
            if block.wanted and not block.raised:
                block.raised = True
                raise Interrupted
