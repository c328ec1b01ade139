"""The memory of a node with many agents that have a client certificate, a role and ten watches each."""

import resource
import ssl
from contextlib import ExitStack

import hpack
import pytest
from hyperframe.frame import DataFrame, Frame, HeadersFrame, SettingsFrame

from etcd_client import METHODS
from lib.client import Client
from lib.http_clients import GRPC, framed
from lib.tokens import fast_password
from lib.waiting import SANITIZED

KEYS = [b"state/%d" % number for number in range(10)]
TOKEN = fast_password()
VALUE = b"v" * 200
WATCH = METHODS["Watch"]


class NativeAgent(Client):
    def __init__(self, node, tls):
        super().__init__(node.client_port, tls=tls)
        for key in KEYS:
            self.send("watch", keys=[key])
        assert not any(self.receive().HasField("error") for _ in KEYS)

    def next_events(self):
        response = self.receive()
        assert not response.HasField("error")
        return response.watch.events


def grpc_requests(streams):
    """All that an agent sends, with its watches spread over this many streams."""
    headers = {":method": "POST", ":scheme": "https", ":path": WATCH.path, ":authority": "node.example:2379"}
    headers |= {"content-type": GRPC, "user-agent": "grpc-go/1.59.0", "te": "trailers"}
    headers |= {"client-api-version": "3.5"}
    encoder, ids = hpack.Encoder(), range(1, 2 * streams, 2)
    frames = [SettingsFrame(), SettingsFrame(flags=["ACK"])]
    frames += [HeadersFrame(stream, encoder.encode(headers), flags=["END_HEADERS"]) for stream in ids]
    for number, key in enumerate(KEYS):
        request = WATCH.request(create_request=dict(key=key))
        frames.append(DataFrame(ids[number % streams], framed(request.SerializeToString())))
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"".join(frame.serialize() for frame in frames)


class GrpcAgent(Client):
    """An agent that speaks gRPC directly, because a library would take many times longer than the node."""

    requests = grpc_requests(streams=1)

    def __init__(self, node, tls):
        super().__init__(int(node.etcd_address.split(":")[1]), tls=tls)
        self.unread = b""
        self.send_bytes(self.requests)
        assert all(self.receive().created for _ in KEYS)

    def receive(self):
        while not self.unread:
            frame, size = Frame.parse_frame_header(self.receive_exactly(9))
            payload = self.receive_exactly(size)
            assert "END_STREAM" not in frame.flags
            self.unread = payload if isinstance(frame, DataFrame) else b""
        end = 5 + int.from_bytes(self.unread[1:5], "big")
        response, self.unread = WATCH.response.FromString(self.unread[5:end]), self.unread[end:]
        assert not response.canceled, response.cancel_reason
        return response

    def next_events(self):
        return self.receive().events


class GrpcAgentWithTenStreams(GrpcAgent):
    requests = grpc_requests(streams=10)


class Fleet(ExitStack):
    def __init__(self, secured):
        super().__init__()
        secured.start(1)
        self.node = secured.cluster.leader()
        self.tls = secured.authority.user(secured.cluster.directory, "agent")
        self.agents = []
        self.admin = self.enter_context(self.node.client())
        read = dict(range=dict(prefix=b"state/"), read=True)
        self.admin.call("set_user", user=dict(name="alice", roles=["all"]), password=TOKEN)
        self.admin.call("set_role", role=dict(name="all", administer=True))
        self.admin.call("set_role", role=dict(name="reader", permissions=[read]))
        self.admin.call("set_user", user=dict(name="agent", roles=["reader"]))

    def grow(self, kind, count):
        """Adds `count` agents. Returns the node's memory once each watch has received an event."""
        self.agents += [self.enter_context(kind(self.node, self.tls)) for _ in range(count)]
        for key in KEYS:
            self.admin.put(key, VALUE)
        for agent in self.agents:
            missing = len(KEYS)
            while missing:
                missing -= len(agent.next_events())
        return self.node.memory()


@pytest.fixture
def fleet(secured):
    with Fleet(secured) as fleet:
        yield fleet


# The memory allowed for each agent, in KiB. A Python agent costs the node about 9 KiB more than one in Go,
# because of its key exchange and the CA certificate that it sends.
BUDGETS = [(NativeAgent, 39), (GrpcAgent, 63), (GrpcAgentWithTenStreams, 87)]
# OpenSSL 3.5 adds ML-KEM to the key exchange, and keeps the client's expanded key with the connection.
ML_KEM_KEY = 7 if ssl.OPENSSL_VERSION_INFO >= (3, 5) else 0


@pytest.mark.skipif(SANITIZED, reason="sanitizers need much memory")
@pytest.mark.parametrize("kind, budget", BUDGETS)
@pytest.mark.parametrize("count", [200, pytest.param(9900, marks=pytest.mark.long)])
def test_the_memory_for_each_agent(fleet, kind, budget, count):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < count * 5 // 4 + 1000:
        pytest.skip("needs a higher limit of open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    before = fleet.grow(kind, 100)
    assert (fleet.grow(kind, count) - before) / count / 1024 < budget + ML_KEM_KEY
