"""Wrong wall clocks for the programs under test. The machine's own clock is never changed."""

import time

from lib.cluster import BUILD, with_wrong_clock

HOUR, DAY, YEAR = 3600, 24 * 3600, 365 * 24 * 3600


def back_to_1970():
    """The error of a clock that has just started at zero."""
    return 60 - int(time.time())


class Clock:
    """The wall clock of the programs that get its variables, or are started behind its wrapper."""

    def __init__(self, file, error=0):
        self.file = file
        self.variables = dict(LD_PRELOAD=BUILD / "tests/lib/programs/wrong-clock.so", WRONG_CLOCK=file)
        self.wrapper = with_wrong_clock(file)
        self.set(error)

    def set(self, error):
        self.file.with_suffix(".new").write_text(str(error))
        self.file.with_suffix(".new").rename(self.file)
