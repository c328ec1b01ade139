"""A cluster whose members reach each other only through TCP proxies."""

import socket
import threading
from collections import Counter
from contextlib import ExitStack, suppress

from lib.proxy import Proxy
from lib.waiting import wait_until


class LosingProxy(Proxy):
    """Can lose connections, as if their other side had vanished: they stay open, and carry nothing."""

    gives_up_after = 0  # seconds until the proxy closes a new connection whose target is down

    def __init__(self, target):
        self.hellos, self.lost = {}, set()  # by the dialler's socket
        self.replies = Counter()  # the same: welcomes and receipts
        super().__init__(target)

    def count_hellos(self, name):
        return sum(name.encode() in hello for hello in dict(self.hellos).values())

    def lose(self, name=""):
        """Silences the open connections whose hello has this name as its sender or its receiver."""
        self.lost |= {near for near, hello in dict(self.hellos).items() if name.encode() in hello}

    def _reject(self, near):
        timer = threading.Timer(self.gives_up_after, near.close)
        timer.daemon = True
        timer.start()

    def _pump(self, source, sink, events):
        with suppress(OSError):
            while data := source.recv(1 << 16):
                if sink in self.hellos:
                    self.replies[sink] += 1
                else:
                    self.hellos.setdefault(source, data)
                if not self.lost & {source, sink}:
                    sink.sendall(data)
        if not self.lost & {source, sink}:
            with suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)


class Proxied(ExitStack):
    """Forms a cluster of the nodes that `cluster` has made."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.proxies = cluster, []
        cluster.nodes, cluster.outsiders = cluster.outsiders, []
        members = " ".join(f"{node.name}={self.put_behind_proxy(node)}" for node in cluster.nodes)
        for node in cluster.nodes:
            node.settings += (f"InitialCluster={members}",)
            node.write_configuration()
        cluster.start_all()
        wait_until("all are voters", lambda: set(cluster.member_roles().values()) == {"voter"})
        cluster.wait_until_all_have_met()
        cluster.wait_until_all_are_equal()

    def put_behind_proxy(self, node):
        """Gives the node a new proxy, and returns its address."""
        proxy = self.enter_context(LosingProxy(node.peer_port))
        self.proxies.append(proxy)
        node.settings = (f"AdvertisePeers={proxy.address}",)
        node.write_configuration()
        return proxy.address

    def proxy_of(self, node):
        """The proxy at the node's first address."""
        return self.proxies[self.cluster.nodes.index(node)]

    def pause_until_probes_time_out(self, node):
        """Pauses the node, and waits until each other member has opened three probes: the first one and,
        after its timeout, the long probe and the next probe."""
        node.pause()
        proxy = self.proxy_of(node)
        before = {each.name: proxy.count_hellos(each.name) for each in self.cluster.nodes if each is not node}
        wait_until("all probe again", lambda: all(proxy.count_hellos(n) >= before[n] + 3 for n in before))

    def wait_for_receipts(self, nodes, count):
        """Waits until each of the nodes has sent `count` more receipts on one link."""
        counters = [self.proxy_of(node).replies for node in nodes]
        for counter in counters:
            counter.clear()
        for counter in counters:
            wait_until("receipts pass", lambda each=counter: max(dict(each).values(), default=0) >= count)

    def lose_connections(self, name=""):
        for proxy in self.proxies:
            proxy.lose(name)

    def cut_power(self, node):
        node.pause()
        self.lose_connections(node.name)
        node.kill()
        node.paused = False

    def cut_power_with_proxy(self, node):
        """Cuts the node's power as if its proxy ran on the same machine: new connections to the proxy get no
        reaction at all."""
        proxy = self.proxy_of(node)
        address = proxy.listener.getsockname()
        proxy.listener.shutdown(socket.SHUT_RDWR)
        proxy.listener.close()
        proxy.listener = socket.create_server(address, backlog=0)
        filler = self.enter_context(socket.socket())  # the kernel ignores connections beyond the backlog
        filler.setblocking(False)
        filler.connect_ex(address)
        self.cut_power(node)
        proxy.cut()

    def wait_until_it_works(self):
        """Waits until each member gets an answer from every other member."""
        self.cluster.wait_until_all_have_met()
        for node in self.cluster.nodes:
            with node.client() as client:
                wait_until(f"{node.name} takes a write", lambda client=client: client.put(b"key", b"value"))
