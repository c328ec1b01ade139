"""raftkvctl proxy, and a client of etcd's JSON gateway."""

import base64
import http.client
import json
import re
import socket
from contextlib import closing, suppress

from lib.cluster import RAFTKVCTL
from lib.locks import Program
from lib.waiting import LIMIT, wait_until


def encoded(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


class Gateway(http.client.HTTPConnection):
    """One connection on an open socket. Unlike its base class, it never reconnects."""

    auto_open = False

    def __init__(self, connection):
        super().__init__("localhost")
        self.sock = self.socket = connection

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def send_call(self, name, **fields):
        self.request("POST", f"/v3/{name}", json.dumps(fields))

    def call(self, name, **fields):
        self.send_call(name, **fields)
        return json.load(self.getresponse())

    def put(self, key, value=""):
        answer = self.call("kv/put", key=encoded(key), value=encoded(value))
        assert "header" in answer, answer
        return int(answer["header"]["revision"])

    def status_of(self, page):
        self.request("GET", page)
        with closing(self.getresponse()) as response:
            response.read()
            return response.status

    def watch(self, key, revision=0):
        self.start_watch(key, revision)
        return self.changes()

    def start_watch(self, key, revision=0):
        self.send_call("watch", create_request={"key": encoded(key), "start_revision": revision})

    def changes(self):
        """Waits until the watch is created. Returns an iterator over the new values, which ends with it."""
        response = self.getresponse()
        assert json.loads(response.readline())["result"]["created"]

        def values():
            try:
                for line in response:
                    for event in json.loads(line).get("result", {}).get("events", []):
                        yield base64.b64decode(event["kv"].get("value", ""))
            except (http.client.IncompleteRead, ConnectionResetError):
                return

        return values()


class LocalProxy(Program):
    def __init__(self, directory, *words, listen="127.0.0.1:0", wrapper=(), **variables):
        command = *wrapper, RAFTKVCTL, "proxy", f"--listen={listen}", *words
        super().__init__(directory, "proxy", *command, **variables)
        self.url = self.wait_for("ETCD_ENDPOINTS=(.*)\n")[1]

    def __exit__(self, *failure):
        """Stops the proxy in good order, so that a sanitizer can look for leaks."""
        print(self.said())
        if failure[0] is None and self.process.poll() is None:
            assert self.end() == 0
        super().__exit__()

    def wait_for(self, pattern):
        def found():
            has_exited, match = self.process.poll() is not None, re.search(pattern, self.said())
            assert match or not has_exited, self.said()
            return match

        return wait_until(f"the proxy says {pattern}", found)

    def open_socket(self):
        scheme, _, address = self.url.partition("://")
        if scheme == "unix":
            connection = socket.socket(socket.AF_UNIX)
            connection.settimeout(LIMIT)
            connection.connect(address)
            return connection
        host, _, port = address.rpartition(":")
        return socket.create_connection((host, int(port)), LIMIT)

    def connect(self):
        return Gateway(self.open_socket())

    def put(self, key, value=""):
        """Repeats the put, as a program would, while members or leaders change."""

        def attempt():
            with suppress(http.client.HTTPException), self.connect() as gateway:
                answer = gateway.call("kv/put", key=encoded(key), value=encoded(value))
                return int(answer.get("header", {}).get("revision", 0))

        return wait_until("a put through the proxy succeeds", attempt)

    def member(self):
        """The address of the member that the proxy has last begun to use."""
        self.wait_for("Using the member at")
        return re.findall(r"Using the member at (.*)\.\n", self.said())[-1]
