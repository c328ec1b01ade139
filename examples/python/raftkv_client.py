"""A small protobuf client for raftkv, to copy into your project. Threads can share a Client.

It needs the package python3-protobuf, and raftkv_pb2.py from "protoc --python_out=. raftkv.proto".
Keys and values are text here; the protocol allows any bytes.
"""

import configparser
import os
import socket
import ssl
import threading
import time
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Callable, Iterator, Optional, Union

import raftkv_pb2 as raftkv

# In seconds.
ATTEMPT_TIMEOUT = 5
PAUSE = 0.2
WATCH_SILENCE = 5  # seconds without a response, after which a watch checks that its node is alive

TEMPORARY_ERRORS = {
    raftkv.ERROR_CODE_BUSY,
    raftkv.ERROR_CODE_NO_LEADER,
    raftkv.ERROR_CODE_NOT_LEADER,
    raftkv.ERROR_CODE_TIMEOUT,
    raftkv.ERROR_CODE_UNAVAILABLE,
}
# The requests that change nothing. After a retry of any other request, an earlier attempt may have taken
# effect.
READS = {"get", "list", "history", "revision_time", "leases", "status", "members", "access", "who_am_i"}


class Error(Exception):
    """`code` is an ErrorCode of raftkv.proto. With `outcome_unknown`, a write may have taken effect."""

    def __init__(
        self, message: str, code: int = raftkv.ERROR_CODE_UNAVAILABLE, outcome_unknown: bool = False
    ) -> None:
        super().__init__(message)
        self.code, self.outcome_unknown = code, outcome_unknown


def _error_of(response: Any) -> Error:
    error = response.error
    # A response with ID 0 ends the connection. The node may already have accepted the request.
    is_refusal = error.code in (raftkv.ERROR_CODE_UNAVAILABLE, raftkv.ERROR_CODE_BUSY)
    if response.id == 0 and not is_refusal and not error.nothing_happened:
        return Error(error.message, outcome_unknown=True)
    return Error(error.message, error.code, error.outcome_unknown)


class Connection:
    """A connection to one node, with TLS if there is a directory. Each message is preceded by its length."""

    def __init__(self, endpoint: str, directory: Optional[Path], timeout: float = ATTEMPT_TIMEOUT) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if directory:
            context.load_verify_locations(directory / "ca.crt")
            context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
        host, _, port = endpoint.rpartition(":")
        if not port.strip().isdigit():
            raise ValueError(f'Invalid endpoint "{endpoint}": expected HOST:PORT.')
        self.endpoint, host = endpoint, host.strip("[]")
        try:
            plain = socket.create_connection((host, int(port)), timeout)
            self.socket = context.wrap_socket(plain, server_hostname=host) if directory else plain
        except OSError as error:
            raise Error(f"{endpoint}: {error}") from error

    def close(self) -> None:
        self.socket.close()

    def _send(self, **fields: Any) -> None:
        message = raftkv.Request(**fields).SerializeToString()
        self.socket.sendall(len(message).to_bytes(4, "big") + message)

    def _read(self, size: int, is_watch: bool = False) -> bytes:
        data = bytearray()
        while len(data) < size:
            try:
                part = self.socket.recv(size - len(data))
            except socket.timeout:
                if not is_watch:
                    raise
                self._send(id=2, watch_progress={"watch": 1})
                part = self.socket.recv(size - len(data))
            if not part:
                raise ConnectionError("the node has closed the connection")
            data += part
        return bytes(data)

    def request(self, kind: str, fields: dict, timeout: float = ATTEMPT_TIMEOUT) -> Iterator[Any]:
        """Sends a request, and yields its responses. Only a watch has more than one."""
        try:
            self.socket.settimeout(timeout)
            self._send(id=1, timeout_ms=int(timeout * 800), **{kind: fields})  # the node gives up first
            while True:
                size = int.from_bytes(self._read(4, kind == "watch"), "big")
                response = raftkv.Response.FromString(self._read(size))
                if response.HasField("error"):
                    raise _error_of(response)
                if response.id == 1:
                    yield getattr(response, kind)
        except OSError as error:
            raise Error(f"{self.endpoint}: {error}", outcome_unknown=True) from error


class Client(AbstractContextManager["Client"]):
    """`directory` has the files from "raftkvctl join". Without TLS, pass only endpoints="HOST:PORT,...".
    Calls try one node after another for `timeout` seconds."""

    def __init__(self, directory: Union[str, Path, None] = None, timeout: float = 20, endpoints: str = ""):
        self.directory = None if directory is None else Path(directory)
        self.timeout, self.endpoints = timeout, endpoints
        self._idle: dict[int, Connection] = {}  # by process ID, so that a fork shares no connection
        self._node, self._node_count = 0, 1
        self._tls_failures: set[int] = set()  # nodes whose TLS has failed since the last response

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if connection := self._idle.pop(os.getpid(), None):
            connection.close()

    def _connect(self, timeout: float = ATTEMPT_TIMEOUT) -> Connection:
        """Connects to the current node. Reads client.conf each time, because members get replaced."""
        settings = configparser.ConfigParser(strict=False, interpolation=None)
        if self.directory and not self.endpoints:
            settings.read_string((self.directory / "client.conf").read_text())
        text = self.endpoints or settings.get("Client", "Endpoints", fallback="127.0.0.1:4711")
        directory = None if settings.get("Client", "TLS", fallback="") == "no" else self.directory
        endpoints = text.replace(",", " ").split()
        self._node_count = len(endpoints)
        return Connection(endpoints[self._node % len(endpoints)], directory, timeout)

    def _leave_node(self, node: int, error: Error, is_in_doubt: bool = False) -> None:
        """Moves on to the next node, or raises `error` if no retry can help. A TLS error is raised only once
        most nodes have had one, because a single node may have a bad certificate of its own."""
        if error.code not in TEMPORARY_ERRORS:
            raise error
        self._node = node + 1
        if type(error.__cause__) in (ssl.SSLError, ssl.SSLCertVerificationError):
            self._tls_failures.add(node % self._node_count)
            if len(self._tls_failures) > self._node_count / 2:
                code = raftkv.ERROR_CODE_UNAVAILABLE if is_in_doubt else raftkv.ERROR_CODE_UNAUTHENTICATED
                raise Error(str(error), code, error.outcome_unknown) from None
        time.sleep(PAUSE)

    def _attempt(self, kind: str, fields: dict, timeout: float = ATTEMPT_TIMEOUT) -> Any:
        connection = self._idle.pop(os.getpid(), None) or self._connect(timeout)
        is_reusable = False  # or the next call could receive this call's response
        try:
            response = next(connection.request(kind, fields, timeout))
            is_reusable, self._tls_failures = True, set()
            return response
        except Error as error:
            is_reusable = error.code not in TEMPORARY_ERRORS | {raftkv.ERROR_CODE_UNAUTHENTICATED}
            raise
        finally:
            if not is_reusable or self._idle.setdefault(os.getpid(), connection) is not connection:
                connection.close()

    def call(self, kind: str, *, repeatable: bool = False, **fields: Any) -> Any:
        """Sends any request of raftkv.proto. Set `repeatable` if the request can safely take effect twice."""
        deadline, outcome_unknown = time.monotonic() + self.timeout, False
        while True:
            node, is_sent = self._node, False
            try:
                if kind in ("put", "delete", "transaction") and not repeatable:
                    self._attempt("members", {})  # send it only to a node that serves
                is_sent = True
                return self._attempt(kind, fields)
            except Error as error:
                is_last = error.code not in TEMPORARY_ERRORS or time.monotonic() + PAUSE > deadline
                # Even a condition may fail just because an earlier attempt took effect.
                if is_last and outcome_unknown and not error.outcome_unknown and kind not in READS:
                    message = f"The write may have taken effect; its retry failed with code {error.code}."
                    raise Error(message, outcome_unknown=True) from None
                outcome_unknown |= is_sent and error.outcome_unknown
                error.outcome_unknown = outcome_unknown
                self._leave_node(node, error, is_in_doubt=outcome_unknown and kind not in READS)
                if is_last or (outcome_unknown and not repeatable):
                    raise

    def get(self, key: str) -> Optional[str]:
        """Returns None if the key does not exist."""
        try:
            return self.call("get", key=key.encode(), repeatable=True).item.value.decode()
        except Error as error:
            if error.code != raftkv.ERROR_CODE_NOT_FOUND:
                raise
            return None

    def put(self, key: str, value: str) -> int:
        """Returns the revision of the write."""
        return self.call("put", key=key.encode(), value=value.encode()).revision

    def watch(self, prefix: str, from_revision: int = 0) -> Iterator[tuple[str, Optional[str]]]:
        """Yields each changed key with its value, or with None if it was deleted. Outlasts any outage."""
        while True:
            fields = {"ranges": [{"prefix": prefix.encode()}], "from_revision": from_revision}
            node, events = self._node, []
            try:
                with closing(self._connect()) as connection:
                    for response in connection.request("watch", fields, WATCH_SILENCE):
                        self._tls_failures.clear()
                        events.extend(response.events)
                        if response.more:
                            continue  # a watch can resume only between two revisions
                        for event in events:
                            exists = event.kind == raftkv.EVENT_KIND_PUT
                            yield event.item.key.decode(), event.item.value.decode() if exists else None
                        events, from_revision = [], max(from_revision, response.revision + 1)
                        if response.no_leader:
                            raise Error("The node has no leader.")
            except Error as error:
                self._leave_node(node, error)

    @contextmanager
    def lease(self, on_lost: Callable[[], None], ttl: float = 30) -> Iterator[int]:
        """Keeps a lease alive. If that fails, another thread calls `on_lost`, which must stop the work."""
        with closing(_Lease(self, ttl)) as lease:
            if not lease.guard(on_lost):
                raise Error("The lease has expired.")
            yield lease.id

    @contextmanager
    def lock(self, name: str, on_lost: Callable[[], None], ttl: float = 30) -> Iterator[int]:
        """Waits for the lock of "raftkvctl lock NAME", also through outages. Yields the fencing token."""
        while True:  # a waiter whose lease has expired joins the queue again
            with closing(_Lease(self, ttl)) as lease:
                token = self._wait_in_queue(f"locks/{name}/".encode(), lease)
                if token and lease.guard(on_lost):
                    yield token
                    return

    def _wait_in_queue(self, prefix: bytes, lease: "_Lease") -> Optional[int]:
        """Returns the token once this lease has the oldest key, or None if it has lost its place."""
        key = b"%s%d" % (prefix, lease.id)
        self.call("put", key=key, value=socket.gethostname().encode(), lease=lease.id, repeatable=True)
        while lease.is_alive():
            try:
                queue = self.call("list", prefix=prefix, repeatable=True)
                if queue.continuation:
                    raise Error(f"The queue {prefix!r} is too long.", raftkv.ERROR_CODE_TOO_LARGE)
                tokens = {  # a key locks/NAME/OTHER/LEASE belongs to another lock
                    item.key: item.create_revision for item in queue.items
                    if not item.key.endswith(b"/%d" % item.lease, len(prefix))
                }
                if key not in tokens or tokens[key] == min(tokens.values()):
                    return tokens.get(key)
                next(self.watch(prefix.decode(), queue.revision + 1))
            except Error as error:
                if error.code not in TEMPORARY_ERRORS | {raftkv.ERROR_CODE_COMPACTED}:
                    raise
        return None


class _Lease(threading.Thread):
    """Renews a new lease until it is closed or lost."""

    def __init__(self, client: Client, ttl: float) -> None:
        super().__init__(daemon=True)
        self.client, self.ttl, self.done = client, ttl, threading.Event()
        self.process_id = os.getpid()
        self.renewed_at = time.monotonic()  # when the last successful request was sent
        self.id = client.call("grant_lease", ttl_ms=int(ttl * 1000), repeatable=True).lease
        self.start()

    def run(self) -> None:
        """Renews the lease periodically. A permanent error ends this thread, and Python then prints it."""
        timeout = min(self.ttl / 6, ATTEMPT_TIMEOUT)
        with Client(self.client.directory, endpoints=self.client.endpoints) as client:
            while not self.done.wait(self.renewed_at + self.ttl / 6 - time.monotonic()):
                node, sent_at = client._node, time.monotonic()
                try:
                    if client._attempt("renew_leases", {"leases": [self.id]}, timeout).ended:
                        return
                    self.renewed_at = sent_at
                except Error as error:
                    client._leave_node(node, error)

    def guard(self, on_lost: Callable[[], None]) -> bool:
        """Waits until the lease is freshly renewed, and starts a thread that calls `on_lost` before the lease
        can expire. Returns False if the lease ends first."""
        while self.is_alive():
            if time.monotonic() < self.renewed_at + self.ttl / 3:
                threading.Thread(target=self._report_loss, args=[on_lost], daemon=True).start()
                return True
            self.join(self.ttl / 30)
        return False

    def _report_loss(self, on_lost: Callable[[], None]) -> None:
        while self.is_alive() and (left := self.renewed_at + self.ttl * 5 / 6 - time.monotonic()) > 0:
            self.join(left)
        if not self.done.is_set():
            self.done.set()
            on_lost()

    def close(self) -> None:
        if self.process_id != os.getpid():
            return  # a forked child is leaving the block, but its parent still uses the lease
        self.done.set()
        with suppress(Error):  # it then expires by itself
            self.client.call("revoke_lease", lease=self.id, repeatable=True)
