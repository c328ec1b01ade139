"""Drives libraftkv through a C program (library_console.c), so that the sanitizers see its calls."""

import subprocess
import threading
from collections import defaultdict, deque

from lib.cluster import environment
from lib.processes import start_child
from lib.waiting import BUILD, LIMIT, wait_until


class Console:
    """A context manager. Without `endpoints`, the client uses its defaults."""

    def __init__(self, *endpoints, **variables):
        command = [BUILD / "tests/lib/programs/library-console", *endpoints]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self.process = start_child(command, environment(**variables), text=True, **pipes)
        self.unread = defaultdict(deque)  # the lines of output, by their first word
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        self.process.stdin.close()
        if failure:
            self.process.kill()
        status = self.process.wait(LIMIT)
        self.reader.join()
        self.process.stdout.close()
        assert failure or status == 0

    def _read(self):
        for line in self.process.stdout:
            subject, _, rest = line.rstrip("\n").partition(" ")
            self.unread[subject].append(rest)

    def send(self, *commands):
        print(*commands, sep="\n", file=self.process.stdin, flush=True)

    def next(self, subject):
        """Waits for the next line that begins with the word `subject`, and returns the rest of it."""
        what = f"the program reports {subject}"
        wait_until(what, lambda: self.unread[subject] or not self.reader.is_alive())
        return self.unread[subject].popleft()

    def put(self, key):
        self.send(f"put {key}")
        return self.next(key)
