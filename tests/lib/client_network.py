"""What lies between a client and the nodes: host names, and a proxy for each address."""

import itertools
import queue
import socket
import threading
import time
from contextlib import suppress

from lib.cluster import free_port


def _spawn(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def _shut(one):
    with suppress(OSError):
        one.shutdown(socket.SHUT_RDWR)


def _pieces(source):
    with suppress(OSError):
        while piece := source.recv(8192):
            yield piece


class Link:
    """One connection. Like a tunnel, it takes the client's data at once, however slowly it passes it on."""

    def __init__(self, network, near, node):
        self.network, self.near, self.node = network, near, node
        self.is_open = True
        self.admitted = threading.Event()
        self.uplink = queue.SimpleQueue()
        _spawn(self._take)
        _spawn(self._pass_on)

    def cut(self):
        self.is_open = False
        _shut(self.near)
        self.admitted.set()

    def _take(self):
        for piece in _pieces(self.near):
            self.uplink.put(piece)
        self.cut()
        self.uplink.put(b"")

    def _pass_on(self):
        self.admitted.wait()
        with suppress(OSError), socket.create_connection(("127.0.0.1", self.node.client_port)) as far:
            _spawn(self._answer, far)
            while (piece := self.uplink.get()) and self.is_open:
                if rate := self.network.rate:
                    time.sleep(len(piece) / rate)
                far.sendall(piece)
            _shut(far)
        self.cut()

    def _answer(self, far):
        with suppress(OSError):
            for piece in _pieces(far):
                self.near.sendall(piece)
        self.cut()


class ClientNetwork:
    def __init__(self, hosts_file):
        self.hosts_file = hosts_file
        self.port = free_port()  # of all addresses
        self.addresses = (f"127.0.0.{number}" for number in itertools.count(2))
        self.listeners = {}
        self.links = []
        self.rate = None  # bytes a second from the client, on each link
        self.admits = True  # otherwise new links wait, as in a node's queue of handshakes

    def close(self):
        for address in list(self.listeners):
            self.remove_proxy(address)
        self.cut()

    def add_proxy(self, choose_node):
        """Starts a proxy on a new address, and returns that address."""
        address = next(self.addresses)
        self.listeners[address] = socket.create_server((address, self.port))
        _spawn(self._accept, self.listeners[address], choose_node)
        return address

    def remove_proxy(self, address):
        _shut(self.listeners[address])
        self.listeners.pop(address).close()

    def open_links(self):
        return [link for link in self.links if link.is_open]

    def cut(self):
        for link in self.open_links():
            link.cut()

    def admit_all(self):
        self.admits = True
        for link in self.links:
            link.admitted.set()

    def publish(self, records):
        """Makes the name server answer with `records`, which are pairs of a name and an address."""
        draft = self.hosts_file.with_suffix(".new")
        draft.write_text("".join(f"{name} {address}\n" for name, address in records))
        draft.rename(self.hosts_file)

    def silence_name_server(self):
        self.hosts_file.unlink()

    def _accept(self, listener, choose_node):
        with suppress(OSError):
            while True:
                link = Link(self, listener.accept()[0], choose_node())
                self.links.append(link)
                if self.admits:
                    link.admitted.set()
