"""Stand-ins for a node's client port that misbehave, to see what clients make of it."""

import socket
import struct
import threading
import time

from lib.client import Client
from lib.protocol import raftkv


def asks_for_modes(request):
    """Whether it is the read with which raftkvctl finds out if a delete must include modes of files."""
    return any(each.list.prefix.startswith(b".file-modes/") for each in request.transaction.operations)


class FakeNode:
    """Takes requests and reacts to each by `behaviour`:

    silent      never answers
    stalls      answers only the question with which a client opens a connection
    close       closes the connection
    garbage     answers what is no Response
    huge        announces an answer of 4 GiB
    no-leader   answers NoLeader
    busy-once   answers Busy, and from the second time on success
    no-leases   answers Busy to each request for a lease, and success to a put
    redirect    answers NotLeader, naming `leader_address`

    It knows no leases, so what raftkvctl writes belongs to no session.
    """

    def __init__(self, behaviour, leader_address=""):
        self.behaviour = behaviour
        self.leader_address = leader_address
        self.requests = []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.connections = []
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        for opened in [self.listener, *self.connections]:
            opened.close()

    def _accept(self):
        try:
            while True:
                connection, _ = self.listener.accept()
                self.connections.append(connection)
                threading.Thread(target=self._serve, args=[connection], daemon=True).start()
        except OSError:
            pass  # closed

    def _serve(self, connection):
        stream = connection.makefile("rb")
        try:
            while head := stream.read(4):
                request = raftkv.Request.FromString(stream.read(*struct.unpack(">I", head)))
                if request.WhichOneof("body") == "grant_lease":
                    code = raftkv.ERROR_CODE_BUSY if self.behaviour == "no-leases" else raftkv.ERROR_CODE_UNSUPPORTED
                    connection.sendall(self._frame(raftkv.Response(id=request.id, error=raftkv.Error(code=code))))
                    continue
                if request.members.stale:  # libraftkv asks that by itself
                    if self.behaviour != "silent":
                        connection.sendall(self._frame(raftkv.Response(id=request.id, members={})))
                    continue
                if asks_for_modes(request):
                    none = raftkv.Response(id=request.id, transaction={"results": [{"list": {}}]})
                    connection.sendall(self._frame(none))
                    continue
                self.requests.append(request)
                if self.behaviour == "close":
                    connection.shutdown(socket.SHUT_RDWR)
                elif self.behaviour not in ("silent", "stalls"):
                    connection.sendall(self._reaction(request))
        except (OSError, ValueError):
            pass  # the client, or close(), closed the connection

    def _reaction(self, request):
        if self.behaviour == "huge":
            return b"\xff\xff\xff\xff"
        if self.behaviour == "garbage":
            return struct.pack(">I", 9) + b"\xff" * 9
        return self._frame(self._answer(request))

    @staticmethod
    def _frame(response):
        answer = response.SerializeToString()
        return struct.pack(">I", len(answer)) + answer

    def _answer(self, request):
        response = raftkv.Response(id=request.id)
        if self.behaviour == "no-leader":
            response.error.code = raftkv.ERROR_CODE_NO_LEADER
        elif self.behaviour == "redirect":
            response.error.code = raftkv.ERROR_CODE_NOT_LEADER
            response.error.leader_address = self.leader_address
        elif self.behaviour == "busy-once" and len(self.requests) == 1:
            response.error.code = raftkv.ERROR_CODE_BUSY
        else:
            response.put.revision = 1
        return response


class BusyNode(FakeNode):
    """Answers ten requests a second, in order."""

    def __init__(self):
        super().__init__("busy")

    def _answer(self, request):
        time.sleep(0.1)
        return raftkv.Response(id=request.id, **{request.WhichOneof("body"): {}})


class ForgetfulNode(FakeNode):
    """Hands each request on to a real node, and loses the first answer to each kind of write."""

    def __init__(self, port):
        self.port = port
        super().__init__("forgetful")

    def _serve(self, connection):
        stream = connection.makefile("rb")
        try:
            with Client(self.port) as real:
                while head := stream.read(4):
                    frame = stream.read(*struct.unpack(">I", head))
                    request = raftkv.Request.FromString(frame)
                    kind = "list" if asks_for_modes(request) else request.WhichOneof("body")
                    real.send_frame(frame)
                    answer = real.receive_frame()
                    self.requests.append(kind)
                    if kind in ("put", "delete", "transaction") and self.requests.count(kind) == 1:
                        connection.shutdown(socket.SHUT_RDWR)
                        return
                    connection.sendall(struct.pack(">I", len(answer)) + answer)
        except (OSError, ValueError, EOFError):
            pass  # the client, or close(), closed the connection
