"""A TCP proxy on loopback in front of a node's port, whose connections a test can cut, or make silent."""

import _thread
import math
import socket
import threading


class Proxy:
    def __init__(self, target=None, diallers=None, listen=("127.0.0.1", 0)):
        self.target = target  # a port
        self.diallers = diallers or {}  # an event as `passes` for each name that a connection may begin with
        self.passes = threading.Event()  # cleared: nothing comes through any more, and nothing is closed
        self.passes.set()
        self.allowance = math.inf  # bytes after which `passes` is cleared
        self.swallows = 0  # further connections that lead nowhere, as to the hung backends of a load balancer
        self.connections = 0  # accepted so far
        self.on_passed = lambda data: None  # called for what has been passed on, in either direction
        self.listener = socket.create_server(listen)
        self.address = "%s:%d" % self.listener.getsockname()
        self.lock = threading.Lock()
        self.sockets = []
        self.stranded = set()  # of those
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.cut()
        self.passes.set()

    def cut(self):
        """Breaks all connections; new ones are taken."""
        with self.lock:
            sockets, self.sockets = self.sockets, []
        for one in sockets:
            try:
                one.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass  # the other side was faster

    def strand(self):
        """The current connections stay open, but pass nothing on any more, not even their end."""
        with self.lock:
            self.stranded.update(self.sockets)

    def allow(self, allowance=math.inf):
        """Passes that many more bytes, and then stalls."""
        with self.lock:
            self.allowance = allowance
            self.passes.set()

    def _count(self, data):
        with self.lock:
            self.allowance -= len(data)
            if self.allowance < 0:
                self.passes.clear()

    def _connect(self):
        return socket.create_connection(("127.0.0.1", self.target))

    def _reject(self, near):
        near.close()

    def _accept(self):
        while True:
            try:
                near, _ = self.listener.accept()
            except OSError:
                return
            if self.swallows > 0:
                with self.lock:
                    self.swallows -= 1
                    self.sockets.append(near)
                continue
            try:
                far = self._connect()
            except OSError:
                self._reject(near)
                continue
            with self.lock:
                self.connections += 1
                self.sockets += [near, far]
            events = [self.passes]
            for source, sink in ((near, far), (far, near)):
                # Thread.start() waits for the thread, so on a busy machine connections would queue up.
                _thread.start_new_thread(self._pump, (source, sink, events))

    def _pump(self, source, sink, events):
        try:
            while data := source.recv(1 << 16):
                if len(events) == 1:
                    events += [event for name, event in self.diallers.items() if name.encode() in data]
                self._count(data)
                for event in events:
                    event.wait()
                if source in self.stranded:
                    continue
                sink.sendall(data)
                self.on_passed(data)
        except OSError:
            pass
        self._end(source, sink)

    def _end(self, source, sink):
        if source in self.stranded:
            return
        for one in (source, sink):
            try:
                one.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass
        with self.lock:
            if source in self.sockets:
                self.sockets.remove(source)  # the last reference but for the other direction's
