"""Poor lines: proxies on loopback with a round trip, a rate and gaps. Like a tunnel, a line loses no byte and
closes nothing by itself.

    line = Line(MOBILE)
    with line.leading_out(node.client_port) as proxy:  # for a client on the far side
        ...
        line.set(GOOD)
"""

import math
import queue
import socket
import threading
import time
from contextlib import suppress
from typing import NamedTuple

from lib.proxy import Proxy

MBIT = 125_000  # bytes a second
QUEUE = 0.05  # seconds of data that each connection may have waiting for the line


class Quality(NamedTuple):
    round_trip: float = 0  # seconds
    rate: float = math.inf  # bytes a second in each direction, for all connections together
    gap: float = 0  # nothing is sent for this many seconds at the end of each period
    period: float = 15

    def seconds_for(self, size):
        """The average time that `size` bytes need."""
        return size / self.rate * self.period / (self.period - self.gap)


GOOD = Quality()
CONTINENT = Quality(0.3, 10 * MBIT)
MOBILE = Quality(0.2, 1 * MBIT, gap=4)
SATELLITE = Quality(1.7, 2 * MBIT)
LINES = {"another continent": CONTINENT, "a mobile link": MOBILE, "a full uplink or a satellite": SATELLITE}


class Line:
    """Connects a far side, such as one member or one client, to the rest."""

    def __init__(self, quality=GOOD):
        self.lock = threading.Lock()
        self.free_at = {"in": 0, "out": 0}  # "in" is the direction towards the far side
        self.carried = {"in": 0, "out": 0}  # bytes
        self.set(quality)

    def set(self, quality, first_gap=None):
        """Changes the line, also for open connections. `first_gap` is the seconds until its first gap."""
        usable = quality.period - quality.gap
        with self.lock:
            self.quality = quality
            self.began = time.monotonic() - (0 if first_gap is None else usable - first_gap)

    def leading_in(self, port, **options):
        """A proxy for a port on the far side."""
        return LineProxy(port, self, "in", "out", **options)

    def leading_out(self, port, **options):
        """A proxy through which the far side reaches a port."""
        return LineProxy(port, self, "out", "in", **options)

    def book(self, direction, size):
        """Reserves the line for `size` bytes. Returns when they have left, and when they arrive."""
        with self.lock:
            quality, start = self.quality, max(time.monotonic(), self.free_at[direction])
            if (left := quality.period - (start - self.began) % quality.period) < quality.gap:
                start += left
            self.free_at[direction] = end = start + size / quality.rate
            self.carried[direction] += size
        return end, end + quality.round_trip / 2


def _sleep_until(moment):
    if (left := moment - time.monotonic()) > 0:
        time.sleep(left)


def _narrow(one):
    """With loopback's segments of 64 KiB, the kernel would buffer megabytes in front of the line."""
    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32768)
    return one


class LineProxy(Proxy):
    """The kernel accepts a connection at once, so its first bytes wait for the round trip of a handshake.
    Of the faults of a Proxy, it has `cut`, `strand`, `swallows` and `passes`."""

    def __init__(self, target, line, forth, back, **options):
        self.line, self.forth, self.back = line, forth, back
        super().__init__(target, **options)
        _narrow(self.listener)

    def _connect(self):
        far = _narrow(socket.socket())
        try:
            far.connect(("127.0.0.1", self.target))
        except OSError:
            far.close()
            raise
        return far

    def _pump(self, source, sink, events):
        in_flight = queue.SimpleQueue()
        threading.Thread(target=self._deliver, args=[in_flight, source, sink], daemon=True).start()
        with suppress(OSError):
            direction = self.back
            if source.getsockname() == self.listener.getsockname():
                direction = self.forth
                time.sleep(self.line.quality.round_trip)
            while data := source.recv(int(min(self.line.quality.rate * QUEUE / 2, 1 << 16))):
                left, arrives = self.line.book(direction, len(data))
                in_flight.put((arrives, data))
                _sleep_until(left - QUEUE)
        in_flight.put((time.monotonic() + self.line.quality.round_trip / 2, b""))

    def _deliver(self, in_flight, source, sink):
        with suppress(OSError):
            while True:
                arrives, data = in_flight.get()
                _sleep_until(arrives)
                self.passes.wait()
                if not data:
                    break
                if source not in self.stranded:
                    sink.sendall(data)
                    self.on_passed(data)
        self._end(source, sink)
