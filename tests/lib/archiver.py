"""raftkvctl archive as a process."""

import calendar
import re
import signal
import time
from contextlib import suppress
from pathlib import Path

from lib.cluster import RAFTKVCTL, assert_no_complaint, environment
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until


class Archiver:
    """Runs raftkvctl archive. As a context manager, it kills the process at the end."""

    def __init__(self, directory, *options):
        self.place, self.log, self.options = directory / "archive", directory / "archive.log", options
        self.process = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process:
            self.kill()

    def start(self, *options, program=RAFTKVCTL, wrapper=(), **variables):
        command = [*wrapper, program, "archive", *self.options, *options, self.place]
        with self.log.open("w") as log:
            self.process = start_child(command, stdout=log, stderr=log, env=environment(**variables))

    def said(self):
        return self.log.read_text()

    def wait_until_it_says(self, text):
        def says():
            assert self.process.poll() is None, self.said()
            return text in self.said()

        wait_until(f"the archiver says {text!r}", says)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(LIMIT) == 0, self.said()
        assert_no_complaint(self.said())

    def kill(self):
        self.process.kill()
        self.process.wait(LIMIT)
        assert_no_complaint(self.said())

    def files(self, kind):
        """The archive's files of the kind "base", "changes" or "gap", oldest first."""
        return sorted(self.place.glob(f"*.{kind}"), key=lambda file: numbers_in(file.name))

    def files_with(self, revision):
        """The files that hold this revision's change. Once the minute of the change is over, a combined file
        is among them."""
        spans = {file: numbers_in(file.name) for file in self.files("changes")}
        return [file for file, numbers in spans.items() if numbers[3] < revision <= numbers[6]]

    def wait_until_it_has(self, revision):
        """Waits until the last file of changes, or the last base, has reached the revision."""

        def has():
            assert self.process.poll() is None, self.said()
            bases = self.files("base")
            last = bases[-1:] + self.files("changes")[-1:]
            return bases and any(numbers_in(file.name)[-1] >= revision for file in last)

        wait_until(f"the archive has revision {revision}", has)

    def last_time(self):
        """The time at which the newest file of changes ends, or the idle time after it."""
        files = []
        with suppress(FileNotFoundError):
            files += [Path(name) for name in (self.place / "latest.idle").read_text().split()[:1]]
        return max((end_of(file)[0] for file in files + self.files("changes")), default=0)

    def wait_until_it_has_time(self, second):
        """Waits until the archive can restore the state at that time."""

        def has():
            assert self.process.poll() is None, self.said()
            return self.last_time() >= second

        wait_until(f"the archive has the time {second}", has)


def end_of(file):
    """The time and the revision of a file's last position."""
    moment, revision = file.stem.split("-")[-2:]
    return calendar.timegm(time.strptime(moment, "%Y%m%dT%H%M%SZ")), int(revision)


def numbers_in(name):
    """The numbers in a file's name: the timeline, and then the date, time and revision of each position."""
    timeline, _, positions = name.split("-", 2)
    return [int(number) for number in (timeline, *re.findall(r"\d+", positions))]
