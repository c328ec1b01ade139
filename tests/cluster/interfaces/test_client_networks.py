"""A client keeps its lock, watch and mirror through random faults of name servers, proxies and nodes.

A fault lasts until the client has overcome it, so no test depends on how quickly that happens."""

import itertools
import random
import subprocess
from contextlib import ExitStack, closing

import pytest

from lib.certificates import HOSTS
from lib.client_network import ClientNetwork
from lib.cluster import BUILD, assert_no_complaint, environment
from lib.processes import start_child
from lib.tokens import fast_password
from lib.waiting import wait_until

RESIDENT = BUILD / "tests/lib/programs/library-resident"
PASSWORD = fast_password()
# How the client reaches the nodes. With the last two, it cannot resolve the names of the members.
LAYOUTS = ["a name for each member", "one name for all", "a load balancer"]


class World:
    def __init__(self, secured, stack, seed, size=3, ttl_ms=120000):
        self.secured, self.cluster = secured, secured.cluster
        self.random, self.layout = random.Random(seed), LAYOUTS[seed % len(LAYOUTS)]
        self.network = stack.enter_context(closing(ClientNetwork(self.cluster.directory / "hosts")))
        self.numbers, self.turns = itertools.count(), itertools.count()
        self.addresses, self.puts = {}, 0
        self.balancer = self.network.add_proxy(self.next_backend)
        for _ in range(size):
            self.add_node()
        self.cluster.wait_until_all_have_met()
        self.administer("set_user", user=dict(name="alice", roles=["all"]))
        self.set_password(PASSWORD)
        self.administer("set_role", role=dict(name="all", administer=True))
        self.output = self.cluster.directory / "resident"
        endpoint = f"{self.records()[0][0]}:{self.network.port}"
        with self.output.open("w") as output:
            self.process = start_child(
                [RESIDENT, endpoint, str(ttl_ms), self.network.hosts_file, "shop", PASSWORD],
                stdin=subprocess.PIPE, stdout=output, stderr=output, text=True,
                env=environment(RAFTKV_TLS=str(secured.user)),
            )  # fmt: skip
        stack.callback(stack.enter_context(self.process).kill)
        self.expect(lock="held", watch="current")
        self.works()

    def next_backend(self):
        nodes = list(self.addresses)
        return nodes[next(self.turns) % len(nodes)]

    def records(self):
        if self.layout == "a load balancer":
            return [("all.raftkv.test", self.balancer)]
        shared = self.layout == "one name for all"
        return [(f"{'all' if shared else node.name}.raftkv.test", at) for node, at in self.addresses.items()]

    def add_proxy(self, node):
        self.addresses[node] = self.network.add_proxy(lambda: node)

    def add_node(self):
        node = self.secured.make_node(f"n{next(self.numbers)}", bootstrap=not self.addresses)
        self.secured.authority.sign(self.secured.files(node), node.name, hosts=f"{HOSTS},DNS:*.raftkv.test")
        node.settings = (f"AdvertiseClients={node.name}.raftkv.test:{self.network.port}",)
        node.write_configuration()
        node.start()
        self.add_proxy(node)
        self.network.publish(self.records())
        if node.bootstrap:
            self.cluster.nodes.append(self.cluster.outsiders.pop())
        else:
            self.cluster.add(node)
        self.cluster.leader()

    def administer(self, kind, **fields):
        def attempt():
            with self.cluster.running()[0].client() as client:
                return [client.call(kind, **fields)]

        return wait_until(f"{kind} succeeds", attempt)[0]

    def set_password(self, password):
        self.administer("set_user", user=dict(name="shop", roles=["all"]), password=password)

    def said(self, subject):
        text = self.output.read_text()
        assert_no_complaint(text)
        return [line.partition(" ")[2] for line in text.split("\n")[:-1] if line.startswith(f"{subject} ")]

    def expect(self, **states):
        for subject, state in states.items():
            wait_until(f"the {subject} reports: {state}", lambda: self.said(subject)[-1:] == [state])

    def start_put(self, size):
        self.puts += 1
        print(size, file=self.process.stdin, flush=True)

    def works(self, size=1):
        self.start_put(size)
        wait_until("the put ends", lambda: len(self.said("put")) == self.puts)
        assert self.said("put")[-1] == "ok"
        self.expect(event=str(self.puts), mirror=str(self.puts), watch="current")
        assert self.said("event") == [str(number + 1) for number in range(self.puts)]
        assert self.said("lock") == ["held"]

    def node_in_use(self):
        def only_node():
            links = self.network.open_links()
            return len(links) == 1 and links[0].node

        return wait_until("one connection is left", only_node)

    def knows_a_majority(self):
        wanted = {address for _, address in self.records()}
        return 2 * len(wanted & set(self.said("resolved"))) > len(wanted)


def a_node_hangs_and_the_name_server_fails(world):
    wait_until("names are resolved", world.knows_a_majority)
    node = world.node_in_use()
    if world.random.random() < 0.7:
        world.network.silence_name_server()
    else:
        world.network.publish([])
    node.pause()
    world.works(world.random.choice([1, 600000]))
    node.resume()
    world.network.publish(world.records())


def handshakes_are_slow(world):
    """Holds back all new connections until the client reports that it has no node. Then admits only the first
    of them."""
    world.node_in_use()
    before = len(world.network.links)
    world.network.admits = False
    world.network.cut()
    world.expect(watch="delayed", mirror="delayed")
    first, *_ = wait_until("it dials", lambda: world.network.links[before:])
    assert first.is_open
    first.admitted.set()
    world.expect(watch="current")
    world.network.admit_all()


def the_uplink_is_slow(world):
    world.network.rate = world.random.randrange(50000, 200000)
    world.works(3 * world.network.rate)
    world.network.rate = None


def a_node_is_replaced(world):
    old = world.node_in_use()
    world.add_node()
    world.cluster.change("remove_server", through=world.cluster.nodes[-1], name=old.name)
    old.wait_until_it_has_left()
    world.network.remove_proxy(world.addresses.pop(old))
    world.network.publish(world.records())


def all_addresses_change(world):
    """A search skips the names that the client has looked up within the last second. Their old addresses
    would then stay for minutes, so the client must search again."""

    def searches_again():
        world.network.cut()
        world.works()
        return world.knows_a_majority()

    for address in list(world.network.listeners):
        world.network.remove_proxy(address)
    for node in world.addresses:
        world.add_proxy(node)
    world.balancer = world.network.add_proxy(world.next_backend)
    world.network.publish(world.records())
    wait_until("it has the new addresses", searches_again, interval=1)


def the_password_is_set_again(world):
    world.set_password(PASSWORD)


FAULTS = [
    a_node_hangs_and_the_name_server_fails,
    handshakes_are_slow,
    the_uplink_is_slow,
    a_node_is_replaced,
    all_addresses_change,
    the_password_is_set_again,
]


@pytest.fixture
def make_world(secured):
    with ExitStack() as stack:
        yield lambda *arguments, **options: World(secured, stack, *arguments, **options)


@pytest.mark.parametrize("seed", [0, 1, 2, *(pytest.param(n, marks=pytest.mark.long) for n in range(3, 24))])
def test_a_client_survives_its_network(make_world, seed):
    world = make_world(seed)
    for fault in world.random.sample(FAULTS, len(FAULTS)):
        print(f"{world.layout}: {fault.__name__}")
        fault(world)
        world.works()
    world.set_password(fast_password(6))
    world.expect(watch="failed: Invalid user name or password.", lock="lost")


def test_a_renewal_does_not_wait_behind_a_slow_upload(make_world):
    world = make_world(0, size=1, ttl_ms=21000)
    world.network.rate = 30000
    world.start_put(3900000)
    seen = []

    def is_renewed():
        (lease,) = world.administer("leases").leases
        seen.append(lease.remaining_ms)
        return seen[-1] > min(seen)

    wait_until("the lease is renewed", is_renewed, interval=0.5)


def test_a_node_that_was_only_busy_needs_no_new_connection(make_world):
    world = make_world(0, size=1)
    node, before = world.node_in_use(), len(world.network.links)
    world.network.admits = False
    node.pause()
    wait_until("it looks for another node", lambda: world.network.links[before:])
    node.resume()
    world.works()
