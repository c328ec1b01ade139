"""A program on a terminal of its own, as an administrator sees it."""

import os
import pty
import re

from lib.cluster import assert_no_complaint, environment
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until


class Terminal:
    """Runs a program, which has to end well; as a context."""

    def __init__(self, *command, controlling=False, **variables):
        """Only a controlling terminal turns Ctrl-C into a signal."""
        self.controlling = controlling
        self.command = [str(word) for word in command]
        self.variables = variables
        self.text = ""

    def __enter__(self):
        self.ours, theirs = pty.openpty()
        # In the session of the tests, /dev/tty would be the terminal of the person who runs them.
        command = ["setsid", "--ctty", *self.command] if self.controlling else self.command
        self.process = start_child(
            command, stdin=theirs, stdout=theirs, stderr=theirs, env=environment(**self.variables),
            start_new_session=not self.controlling,
        )  # fmt: skip
        os.close(theirs)
        os.set_blocking(self.ours, False)
        return self

    def read(self):
        """What it has shown so far, with what steers the terminal."""
        try:
            while part := os.read(self.ours, 65536):
                self.text += part.decode(errors="replace")
        except OSError:
            pass  # no more for now, or it has ended
        return self.text

    def type(self, keys):
        os.write(self.ours, keys.encode())

    def wait(self, status=0):
        """Waits until the program has ended, and returns all that it has shown."""
        wait_until(f"{self.command[0]} has ended", lambda: self.read() and self.process.poll() is not None, LIMIT)
        assert_no_complaint(self.read())
        assert self.process.returncode == status, self.text
        return self.text

    def wait_for(self, pattern):
        wait_until(f"the terminal shows {pattern}", lambda: re.search(pattern, self.read()))

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait(LIMIT)
        os.close(self.ours)
