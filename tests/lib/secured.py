"""Clusters with TLS."""

import ssl
from signal import SIGHUP

import pytest

from lib.certificates import client_context
from lib.client import Client
from lib.cluster import RAFTKVCTL, run
from lib.waiting import wait_until


def introduce_alice(node, authority, directory):
    """A node with the CA's key and no roles lets only admin, and the users that it knows, administer."""
    admin = authority.sign(directory / "first-admin", "admin", "clientAuth")
    with Client(node.client_port, tls=client_context(admin)) as client:
        client.call("set_user", user={"name": "alice"})


class Secured:
    """Makes nodes whose certificates are in the default location."""

    def __init__(self, cluster, authority):
        self.cluster = cluster
        self.authority = authority
        self.user = authority.sign(cluster.directory / "alice", "alice", "clientAuth")

    def make_node(self, name=None, **options):
        name = name or "node" + chr(ord("A") + len(self.cluster.nodes) + len(self.cluster.outsiders))
        data = self.cluster.directory / "data"
        data.mkdir(exist_ok=True)
        node = self.cluster.make_node(name, data=data / name, **options)
        self.authority.sign(self.files(node), name)
        node.tls = client_context(self.user)
        return node

    def files(self, node):
        return node.configuration.parent / node.name

    def start(self, size):
        first = self.make_node(bootstrap=True)
        first.start()
        self.cluster.outsiders.remove(first)
        self.cluster.nodes.append(first)
        self.cluster.leader()
        if "SigningDirectory=" in first.configuration.read_text():
            introduce_alice(first, self.authority, self.cluster.directory)
        for _ in range(size - 1):
            node = self.make_node()
            node.start()
            self.cluster.add(node)
        self.cluster.wait_until_all_have_met()


def ask(node, files, *words):
    """Runs raftkvctl against the node, with the TLS files in the directory `files`."""
    return run(RAFTKVCTL, f"--endpoints={node.client_address}", *words, variables={"RAFTKV_TLS": str(files)})


def says(node, sentence):
    return wait_until(f"{node.name} says: {sentence}", lambda: sentence in node.said())


def serial_number(node):
    """The serial number of the certificate that the node presents to a new connection."""
    with node.client() as client:
        return client.socket.getpeercert()["serialNumber"]


def reload(node):
    """Sends SIGHUP. Returns what the node logs until it has accepted or refused the files."""
    before = len(node.said())
    node.send_signal(SIGHUP)
    ends = ("The configuration was read again", "The node keeps its current")
    wait_until("it has reloaded", lambda: any(end in node.said()[before:] for end in ends))
    return node.said()[before:]


def client_hello(context):
    sent = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="127.0.0.1").do_handshake()
    return sent.read()
