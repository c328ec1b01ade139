"""What a program can pass as on_lost= of a lock or an election."""

import _thread
import enum
import inspect
import os
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final, TypeAlias

# Not raftkvctl's status 4: if a worker exits with 3 or 4, gunicorn stops the whole server.
EXIT_STATUS = os.EX_TEMPFAIL


class Reaction(enum.Enum):
    """The predefined values for on_lost=, which Client.lock() describes."""

    END_PROCESS = enum.auto()
    FINISH_BLOCK = enum.auto()
    CANCEL_BLOCK = enum.auto()

    def __repr__(self) -> str:
        return f"raftkv.{self.name}"


END_PROCESS: Final = Reaction.END_PROCESS
FINISH_BLOCK: Final = Reaction.FINISH_BLOCK
CANCEL_BLOCK: Final = Reaction.CANCEL_BLOCK
OnLost: TypeAlias = Reaction | Callable[[], object]
# The default of on_lost=. Python's own error for a missing argument would not list the choices.
REQUIRED: Any = None


def check_choice(on_lost: OnLost, reactions: list[Reaction]) -> None:
    if on_lost not in reactions and (not callable(on_lost) or inspect.iscoroutinefunction(on_lost)):
        raise TypeError(
            f"on_lost= must say what happens if the lock is lost: {', '.join(map(repr, reactions))}, "
            "or a function that is not async"
        )


def exit_after(seconds: float) -> None:
    time.sleep(seconds)
    os._exit(EXIT_STATUS)


def end_process(reason: str, seconds: float) -> None:
    """Prints the reason and exits, within `seconds` even if standard error is a full pipe. It uses neither
    logging nor sys.stderr, because another thread may hold their mutexes."""
    try:
        with suppress(RuntimeError):  # no thread is available
            _thread.start_new_thread(exit_after, (seconds,))
        os.write(2, f"raftkv: {reason} Ending the process.\n".encode())
    finally:
        os._exit(EXIT_STATUS)
