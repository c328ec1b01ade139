"""What a program can pass as on_lost= of a lock or an election."""

import _thread
import enum
import os
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Final, TypeAlias

# Not raftkvctl's status 4: if a worker exits with 3 or 4, gunicorn stops the whole server.
EXIT_STATUS = os.EX_TEMPFAIL


class Reaction(enum.Enum):
    """The predefined values for on_lost=, which Client.lock() describes."""

    END_PROCESS = enum.auto()
    FINISH_BLOCK = enum.auto()

    def __repr__(self) -> str:
        return f"raftkv.{self.name}"


END_PROCESS: Final = Reaction.END_PROCESS
FINISH_BLOCK: Final = Reaction.FINISH_BLOCK
OnLost: TypeAlias = Reaction | Callable[[], object] | None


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
