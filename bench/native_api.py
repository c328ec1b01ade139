"""A minimal client of raftkv's own protocol, for requests that raftkv-bench does not make."""

import importlib
import itertools
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

SCHEMAS = Path(__file__).resolve().parent.parent / "proto"
IN_FLIGHT = 50
Fields = dict[str, Any]


@cache
def schema() -> Any:
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["protoc", f"--python_out={directory}", "raftkv.proto"], cwd=SCHEMAS, check=True)
        sys.path.append(directory)
        return importlib.import_module("raftkv_pb2")


class NativeApi:
    def __init__(self, endpoint: str):
        host, port = endpoint.split(":")
        self.socket = socket.create_connection((host, int(port)), timeout=300)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.last_id = 0

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def frame(self, kind: str, fields: Fields) -> bytes:
        self.last_id += 1
        request = schema().Request(id=self.last_id, timeout_ms=240000, **{kind: fields})
        getattr(request, kind).SetInParent()
        encoded: bytes = request.SerializeToString()
        return len(encoded).to_bytes(4, "big") + encoded

    def receive(self) -> Any:
        response = schema().Response.FromString(self.input.read(int.from_bytes(self.input.read(4), "big")))
        if not response.WhichOneof("body"):
            sys.exit(f"bench: {response.error.message or 'a node has closed the connection'}")
        return response

    def call_all(self, kind: str, requests: Iterable[Fields]) -> list[Any]:
        """Pipelines the requests, and returns the body of the first response to each."""
        results, rest = [], iter(requests)
        while batch := list(itertools.islice(rest, IN_FLIGHT)):
            first_id = self.last_id + 1
            bodies: dict[int, Any] = {}
            self.socket.sendall(b"".join(self.frame(kind, fields) for fields in batch))
            while len(bodies) < len(batch):
                response = self.receive()
                if response.id >= first_id:
                    bodies.setdefault(response.id, getattr(response, response.WhichOneof("body")))
            results += [bodies[number] for number in sorted(bodies)]
        return results

    def call(self, kind: str, /, **fields: Any) -> Any:
        return self.call_all(kind, [fields])[0]

    def receive_events(self, count: int) -> None:
        while count > 0:
            count -= len(self.receive().watch.events)

    def catch_up(self, watches: list[Fields], events: int) -> None:
        self.socket.sendall(b"".join(self.frame("watch", fields) for fields in watches))
        self.receive_events(events)
