"""Reads a node's metrics and probes."""

import http.client
from contextlib import closing

from lib.cluster import free_port
from lib.waiting import LIMIT, wait_until


def listen(node, key="ListenMetrics"):
    """Configures a port for the node's next start, and returns it."""
    port = free_port()
    node.settings = (f"{key}=127.0.0.1:{port}", *node.settings)
    node.write_configuration()
    return port


def fetch(port, path):
    """Returns the status and the text."""
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def parse(text):
    """Maps each series, without the common prefix, to its value."""
    pairs = (line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#"))
    return {name.removeprefix("raftkv_"): float(value) for name, value in pairs}


def scrape(port):
    status, text = fetch(port, "/metrics")
    assert status == 200, text
    return parse(text)


def metrics_of(node):
    """Reads the node's metrics through its client port."""
    with node.client() as client:
        return parse(client.call("metrics").text)


def wait_until_ready(port):
    wait_until("the node is ready", lambda: fetch(port, "/readyz") == (200, "ok\n"))


def numbers(node):
    """What a node has counted, by name."""
    with node.client() as client:
        return {s.name: s.number for s in client.call("stats").statistics}
