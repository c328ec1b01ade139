"""A relay in front of a real node's client port, which disturbs the attempts of writes as a test tells it."""

import socket
import struct
import threading
from contextlib import suppress

from lib.fake_node import FakeNode
from lib.protocol import raftkv

PASS = "pass"
IGNORE = "ignore"  # neither passes the write on nor answers it
LOSE_REQUEST = "lose the request"  # closes the connection before the node has the write
LOSE_ANSWER = "lose the answer"  # closes the connection after the node has answered
DOUBT = "doubt"  # replaces the node's answer with Unavailable and an unknown outcome
OLD_DOUBT = "old doubt"  # replaces the answer with an error whose code and text deny the doubt
LAST_WORD = "last word"  # replaces the answer with an error of the whole connection

REPLACEMENTS = {
    DOUBT: {"code": raftkv.ERROR_CODE_UNAVAILABLE, "outcome_unknown": True, "message": "No answer."},
    OLD_DOUBT: {
        "code": raftkv.ERROR_CODE_NO_LEADER,
        "outcome_unknown": True,
        "message": "It may have taken effect. The retry failed: No leader is reachable; nothing happened.",
    },
    LAST_WORD: {"code": raftkv.ERROR_CODE_TOO_LARGE, "message": "Another frame is too large."},
}


def messages(connection, kind):
    with connection.makefile("rb") as stream:
        while head := stream.read(4):
            yield kind.FromString(stream.read(*struct.unpack(">I", head)))


def changes_keys(request):
    """Whether a request, or an operation of a transaction, puts or deletes keys."""
    nested = *request.transaction.operations, *request.transaction.otherwise
    return request.WhichOneof("body") in ("put", "delete") or any(map(changes_keys, nested))


class Relay(FakeNode):
    """A context manager. `fates` says what happens to each attempt of a write, in order; the last fate also
    applies to all later attempts. A fate is a constant of this module, or an error code with which the relay
    refuses the attempt. The member list is hidden, so that clients cannot bypass the relay. `disturbs`
    selects the requests that count as writes."""

    def __init__(self, port, *fates, disturbs=changes_keys):
        self.port, self.fates, self.disturbs = port, list(fates), disturbs
        self.before_loss = lambda: None  # runs before the client notices that an attempt is in doubt
        super().__init__("relay")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.close()

    def _fate_of(self, request):
        if not self.disturbs(request):
            return PASS
        self.requests.append(request)
        return self.fates.pop(0) if len(self.fates) > 1 else self.fates[0]

    def _serve(self, client):
        fates = {}  # by request ID
        with suppress(OSError, ValueError), socket.create_connection(("127.0.0.1", self.port)) as node:
            threading.Thread(target=self._pass_responses, args=[node, client, fates], daemon=True).start()
            for request in messages(client, raftkv.Request):
                fate = fates[request.id] = self._fate_of(request)
                if fate == LOSE_REQUEST:
                    self.before_loss()
                    break
                if isinstance(fate, int):
                    error = {"code": fate, "message": "The write was refused; nothing happened."}
                    client.sendall(self._frame(raftkv.Response(id=request.id, error=error)))
                elif fate != IGNORE:
                    node.sendall(self._frame(request))
            node.shutdown(socket.SHUT_RDWR)
        with suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)

    def _pass_responses(self, node, client, fates):
        with suppress(OSError, ValueError):
            for response in messages(node, raftkv.Response):
                fate = fates.get(response.id, PASS)
                if fate != PASS:
                    self.before_loss()
                if fate == LOSE_ANSWER:
                    break
                if fate != PASS:
                    number = 0 if fate == LAST_WORD else response.id
                    response = raftkv.Response(id=number, error=REPLACEMENTS[fate])
                if response.HasField("members"):
                    del response.members.members[:]
                if response.HasField("error"):
                    response.error.leader_address = ""
                client.sendall(self._frame(response))
        with suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)
