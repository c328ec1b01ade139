"""The few single calls of etcd's gRPC protocol that the scenarios make, to etcd and raftkv alike."""

import importlib
import subprocess
import sys
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

import grpc

from sides import wait_until

SCHEMAS = Path(__file__).resolve().parent.parent / "proto/etcd"
ALL_KEYS = {"key": b"key-", "range_end": b"key."}


@cache
def messages() -> dict[str, Any]:
    with tempfile.TemporaryDirectory() as directory:
        names = ("kv", "cluster", "auth", "lease", "watch")
        command = ["protoc", f"--python_out={directory}", *(f"{name}.proto" for name in names)]
        subprocess.run(command, cwd=SCHEMAS, check=True)
        sys.path.append(directory)
        modules = [importlib.import_module(f"{name}_pb2") for name in names]
        return {name: value for module in modules for name, value in vars(module).items()}


class EtcdApi:
    def __init__(self, endpoint: str, certificates: Path | None = None):
        options = {"max_receive_message_length": -1, "use_local_subchannel_pool": 1, "enable_http_proxy": 0}
        named = [(f"grpc.{name}", n) for name, n in options.items()]
        if certificates:
            files = [(certificates / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")]
            self.channel = grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(*files), named)
        else:
            self.channel = grpc.insecure_channel(endpoint, named)
        self.types = messages()

    def call(self, method: str, request: str, timeout: float = 60, **fields: Any) -> bytes:
        encoded = self.types[request](**fields).SerializeToString()
        return bytes(self.channel.unary_unary(f"/etcdserverpb.{method}")(encoded, timeout=timeout))

    def range(self, **fields: Any) -> Any:
        return self.types["RangeResponse"].FromString(self.call("KV/Range", "RangeRequest", **fields))

    def can_read(self) -> bool:
        try:
            self.range(timeout=1, key=b"probe")
        except grpc.RpcError:
            return False
        return True

    def start_put(self, timeout: float) -> grpc.Future:
        encoded = self.types["PutRequest"](key=b"probe").SerializeToString()
        return self.channel.unary_unary("/etcdserverpb.KV/Put").future(encoded, timeout=timeout)

    def revision(self) -> int:
        return int(self.range(key=b"probe").header.revision)

    def compact(self, physical: bool = True) -> None:
        self.call("KV/Compact", "CompactionRequest", revision=self.revision(), physical=physical)

    def backup_bytes(self) -> int:
        """Receives a snapshot and discards it, as if it were saved on another machine."""
        return sum(map(len, self.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", 900)))

    def is_leader(self) -> bool:
        status = self.types["StatusResponse"].FromString(self.call("Maintenance/Status", "Empty"))
        return bool(status.leader == status.header.member_id)


def find_leader(endpoints: list[str], certificates: Path | None = None) -> int:
    apis = [EtcdApi(endpoint, certificates) for endpoint in endpoints]
    return wait_until("an election", lambda: [i for i, api in enumerate(apis) if api.is_leader()])[0]
