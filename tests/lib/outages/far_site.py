"""A Site whose clients are behind a line, with or without a non-voter on their side.

Each side has its own hosts file, in which the names of the other side lead to the proxies of the line."""

from lib.certificates import HOSTS, client_context
from lib.cluster import free_port
from lib.lines import Line
from lib.machines import write
from lib.outages.site import NAMES, Site
from lib.waiting import LIMIT, wait_until

LINE_ADDRESS = "127.0.0.2"
NON_VOTER = "far"


class FarSite(Site):
    call_seconds = LIMIT

    def __init__(self, directory):
        super().__init__(directory)
        self.line = Line()

    def open(self):
        super().open()
        self.exits = {proxy.target: self._cross(self.line.leading_out, proxy) for proxy in self.proxies}
        self.machine.write_hosts(*(f"{LINE_ADDRESS} {name}.example" for name in NAMES))
        self.archive_route = []

    def _cross(self, leading, proxy):
        port = proxy.listener.getsockname()[1]
        return self.enter_context(leading(proxy.target, listen=(LINE_ADDRESS, port)))

    def launch(self, *nodes):
        hosts = write(self.directory / "hosts-of-voters", f"{LINE_ADDRESS} {NON_VOTER}.example")
        near = ["unshare", "--mount", "sh", "-ec", 'mount --no-mtab --bind "$0" /etc/hosts; exec "$@"', hosts]
        for node in nodes:
            node.launch([*self.machine.enter, *(near if node.name in NAMES else [])])
        for node in nodes:
            node.wait_until_it_answers()

    def add_non_voter(self):
        """Adds a non-voter on the far side, and makes it the node that the clients use first."""
        node = self.cluster.make_node(NON_VOTER, data=self.node_disk / NON_VOTER)
        self.callback(lambda: node.is_running() and node.kill())
        peer_address = self._behind_proxy(node.name, node.peer_port)
        self._cross(self.line.leading_in, self.proxies[-1])
        node.advertised = f"{node.name}.example:{node.client_port}"
        node.etcd_address = node.advertised_etcd = f"127.0.0.1:{free_port()}"
        node.settings = [
            f"AdvertiseClients={node.advertised}", f"AdvertisePeers={peer_address}", "ReserveBytes=32M",
        ]  # fmt: skip
        node.write_configuration()
        hosts = f"{HOSTS},DNS:{node.name}.example"
        self.authority.sign(self.cluster.directory / node.name, node.name, hosts=hosts)
        node.tls = client_context(self.path(self.tls))
        self.launch(node)
        self.cluster.change("add_nonvoter", name=node.name, peer_address=peer_address)
        wait_until("it serves", lambda: self.call("list", node, prefix=b"events/"))
        self.node, self.endpoints = node, f"{node.advertised},{self.endpoints}"
        self.variables["RAFTKV_ENDPOINTS"] = self.endpoints
        self.archive_route = ["--bus=system", f"--node={node.name}"]
        return node
