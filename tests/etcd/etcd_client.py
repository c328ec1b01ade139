"""Thin clients of etcd's protocol, with the same interface over gRPC and JSON.

    client.call("Put", key=b"k", value=b"v").header.revision
    stream = client.stream("Watch", dict(create_request=dict(key=b"k"))); stream.receive()
"""

import http.client
import json
import queue
import subprocess
from collections import namedtuple

import grpc
from google.protobuf import descriptor_pb2, json_format, message_factory

from lib.protocol import SCHEMAS
from lib.waiting import LIMIT


def _load_messages():
    """Loads etcd's messages into a separate pool, because etcd's libraries define the same file names."""
    folder = SCHEMAS / "etcd"
    command = ["protoc", f"-I{folder}", "--descriptor_set_out=/dev/stdout", *folder.glob("*.proto")]
    files = descriptor_pb2.FileDescriptorSet.FromString(subprocess.check_output(command)).file
    return {name.removeprefix("etcd."): kind for name, kind in message_factory.GetMessages(files).items()}


MESSAGES = _load_messages()
Method = namedtuple("Method", "path json_path request response")
METHODS = {}


def define(service, name, json_path, stem=None):
    """Defines a method. Its messages are STEMRequest and STEMResponse, where STEM is `stem` or `name`. If
    those do not exist, they are Empty and HeaderResponse."""
    assert name not in METHODS, f"{name} is already defined, and all test modules share METHODS"
    request = MESSAGES.get(f"{stem or name}Request", MESSAGES["Empty"])
    response = MESSAGES.get(f"{stem or name}Response", MESSAGES["HeaderResponse"])
    METHODS[name] = Method(f"/{service}/{name}", f"/v3/{json_path}", request, response)


for _name in ("Range", "Put", "DeleteRange", "Txn"):
    define("etcdserverpb.KV", _name, f"kv/{_name.lower()}")
for _name in ("Grant", "Revoke", "KeepAlive", "TimeToLive", "Leases"):
    define("etcdserverpb.Lease", f"Lease{_name}", f"lease/{_name.lower()}")
for _name in ("Lock", "Unlock"):
    define("v3lockpb.Lock", _name, f"lock/{_name.lower()}")
for _name in ("Campaign", "Proclaim", "Leader", "Resign"):
    define("v3electionpb.Election", _name, f"election/{_name.lower()}")
define("v3electionpb.Election", "Observe", "election/observe", "Leader")
define("etcdserverpb.KV", "Compact", "kv/compaction", "Compaction")
define("etcdserverpb.KV", "RangeStream", "")
METHODS["RangeStream"] = METHODS["RangeStream"]._replace(request=MESSAGES["RangeRequest"])
define("etcdserverpb.Watch", "Watch", "watch")


def prefix(start):
    """The fields that select all keys with this prefix."""
    return dict(key=start, range_end=start[:-1] + bytes([start[-1] + 1]))


def fill(client, start, count, value=b"", **fields):
    """Puts keys with this prefix in ascending order, and returns them."""
    keys = [b"%s%07d" % (start, number) for number in range(count)]
    batch = min(128, 1 + 2**20 // (len(value) + 1))
    for first in range(0, count, batch):
        puts = [dict(request_put=dict(key=key, value=value, **fields)) for key in keys[first:first + batch]]
        client.call("Txn", success=puts)
    return keys


def state_bytes(node):
    with node.client() as native:
        return next(s.number for s in native.call("stats").statistics if s.name == "state.bytes")


def as_json(message):
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


class EtcdError(Exception):
    """`args` is the gRPC status code and the text."""


def error_of(function, *arguments, **fields):
    try:
        result = function(*arguments, **fields)
    except EtcdError as error:
        return error.args
    raise AssertionError(f"expected an error, got {result}")


class GrpcStream:
    def __init__(self, client, method):
        self.method = method
        self.requests = queue.SimpleQueue()
        start = client.channel.stream_stream(method.path, None, method.response.FromString)
        # gRPC's timeout covers the stream's whole life, which can include thousands of other calls.
        self.responses = start(iter(self.requests.get, None), timeout=5 * LIMIT, metadata=client.metadata)

    def send(self, **fields):
        self.requests.put(self.method.request(**fields).SerializeToString())

    def half_close(self):
        self.requests.put(None)

    def receive(self):
        """Returns None at the end of the stream."""
        try:
            return next(self.responses, None)
        except grpc.RpcError as error:
            raise EtcdError(error.code().value[0], error.details()) from None

    def receive_json(self):
        return as_json(self.receive())

    def close(self):
        self.responses.cancel()
        self.half_close()


class Grpc:
    OPTIONS = (
        ("grpc.max_receive_message_length", -1),
        ("grpc.enable_http_proxy", 0),
        ("grpc.use_local_subchannel_pool", 1),
    )

    def __init__(self, address, credentials=None, **metadata):
        if credentials:
            self.channel = grpc.secure_channel(address, credentials, self.OPTIONS)
        else:
            self.channel = grpc.insecure_channel(address, self.OPTIONS)
        self.metadata = tuple(metadata.items())
        self.streams = []

    def call(self, name, /, **fields):
        method = METHODS[name]
        send = self.channel.unary_unary(method.path, None, method.response.FromString)
        try:
            return send(method.request(**fields).SerializeToString(), timeout=LIMIT, metadata=self.metadata)
        except grpc.RpcError as error:
            raise EtcdError(error.code().value[0], error.details()) from None

    def call_json(self, name, /, **fields):
        return as_json(self.call(name, **fields))

    def stream(self, name, *requests):
        """Starts any kind of call without waiting for it."""
        stream = GrpcStream(self, METHODS[name])
        self.streams.append(stream)
        for request in requests:
            stream.send(**request)
        if name not in ("Watch", "LeaseKeepAlive"):
            stream.half_close()
        return stream

    def close(self):
        for stream in self.streams:
            stream.close()
        self.channel.close()


def _raise_json_error(document):
    error = document["error"] if isinstance(document.get("error"), dict) else document
    raise EtcdError(error.get("code", error.get("grpc_code")), error["message"])


class JsonStream:
    def __init__(self, connection, method):
        self.connection, self.method, self.response = connection, method, None

    def receive_json(self):
        self.response = self.response or self.connection.getresponse()
        document = json.loads(self.response.readline())
        return document["result"] if "result" in document else _raise_json_error(document)

    def receive(self):
        return json_format.ParseDict(self.receive_json(), self.method.response())

    def close(self):
        self.connection.close()


class Json:
    def __init__(self, address, **metadata):
        self.address = address
        self.headers = {f"Grpc-Metadata-{name}": value for name, value in metadata.items()}
        self.connection = http.client.HTTPConnection(address, timeout=LIMIT)
        self.streams = []

    def _post(self, connection, method, requests):
        body = "".join(json.dumps(as_json(method.request(**fields))) for fields in requests)
        connection.request("POST", method.json_path, body, self.headers)

    def call_json(self, name, /, **fields):
        """Returns the document as the server has sent it."""
        self._post(self.connection, METHODS[name], [fields])
        response = self.connection.getresponse()
        document = json.load(response)
        return document if response.status == 200 else _raise_json_error(document)

    def call(self, name, /, **fields):
        return json_format.ParseDict(self.call_json(name, **fields), METHODS[name].response())

    def stream(self, name, *requests):
        """All requests are sent at the start."""
        connection = http.client.HTTPConnection(self.address, timeout=LIMIT)
        self._post(connection, METHODS[name], requests)
        self.streams.append(JsonStream(connection, METHODS[name]))
        return self.streams[-1]

    def close(self):
        for stream in self.streams:
            stream.close()
        self.connection.close()
