"""A small client for raftkv, to copy into your project.

It needs the package python3-protobuf, and raftkv_pb2.py from "protoc --python_out=. raftkv.proto".
Keys and values are text here; the protocol allows any bytes. Use one Client for each thread.
"""

import configparser
import socket
import ssl
import threading
import time
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Callable, Iterator, Optional, Union

import raftkv_pb2 as raftkv

# In seconds.
ATTEMPT_TIMEOUT = 5
PAUSE = 0.2
WATCH_SILENCE = 30  # a node that hangs looks like one without changes

TEMPORARY_ERRORS = {
    raftkv.ERROR_CODE_BUSY,
    raftkv.ERROR_CODE_NO_LEADER,
    raftkv.ERROR_CODE_NOT_LEADER,
    raftkv.ERROR_CODE_TIMEOUT,
    raftkv.ERROR_CODE_UNAVAILABLE,
}


class Error(Exception):
    """`code` is an ErrorCode of raftkv.proto. With `outcome_unknown`, a write may have taken effect."""

    def __init__(
        self, message: str, code: int = raftkv.ERROR_CODE_UNAVAILABLE, outcome_unknown: bool = False
    ) -> None:
        super().__init__(message)
        self.code, self.outcome_unknown = code, outcome_unknown


class Connection:
    """A TLS connection to one node. Each message is preceded by its length."""

    def __init__(self, endpoint: str, directory: Path) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(directory / "ca.crt")
        context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
        host, _, port = endpoint.rpartition(":")
        host = host.strip("[]")
        try:
            plain = socket.create_connection((host, int(port)), ATTEMPT_TIMEOUT)
            self.socket = context.wrap_socket(plain, server_hostname=host)
        except OSError as error:
            raise Error(f"{endpoint}: {error}") from error
        self.endpoint, self.reader = endpoint, self.socket.makefile("rb")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def _read(self, size: int) -> bytes:
        data = self.reader.read(size)
        if len(data) < size:
            raise ConnectionError("the node has closed the connection")
        return data

    def request(self, kind: str, fields: dict, timeout: float = ATTEMPT_TIMEOUT) -> Iterator[Any]:
        """Sends a request, and yields its responses. Only a watch has more than one."""
        # The node gives up first, so that its reason arrives.
        request = raftkv.Request(id=1, timeout_ms=(ATTEMPT_TIMEOUT - 1) * 1000, **{kind: fields})
        try:
            self.socket.settimeout(timeout)
            self.socket.sendall(request.ByteSize().to_bytes(4, "big") + request.SerializeToString())
            while True:
                size = int.from_bytes(self._read(4), "big")
                response = raftkv.Response.FromString(self._read(size))
                if response.HasField("error"):
                    raise Error(response.error.message, response.error.code, response.error.outcome_unknown)
                yield getattr(response, kind)
        except OSError as error:
            raise Error(f"{self.endpoint}: {error}", outcome_unknown=True) from error


class Client:
    """`directory` has the files from "raftkvctl join". Calls try one node after another for `timeout` s."""

    def __init__(self, directory: Union[str, Path], timeout: float = 20) -> None:
        self.directory, self.timeout = Path(directory), timeout
        self._connection: Optional[Connection] = None
        self._failures = 0

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None

    def _connect(self) -> Connection:
        """Reads the files each time, because certificates are renewed and members are replaced."""
        settings = configparser.ConfigParser(strict=False, interpolation=None)
        settings.read_string((self.directory / "client.conf").read_text())
        endpoints = settings["Client"]["Endpoints"].replace(",", " ").split()
        return Connection(endpoints[self._failures % len(endpoints)], self.directory)

    def _leave_node(self) -> None:
        self.close()
        self._failures += 1
        time.sleep(PAUSE)

    def call(self, kind: str, *, repeatable: bool = False, **fields: Any) -> Any:
        """Sends any request of raftkv.proto. `repeatable`: it does no harm if it takes effect twice."""
        deadline = time.monotonic() + self.timeout
        while True:
            try:
                self._connection = self._connection or self._connect()
                return next(self._connection.request(kind, fields))
            except Error as error:
                if error.code not in TEMPORARY_ERRORS:
                    raise
                self._leave_node()
                if (error.outcome_unknown and not repeatable) or time.monotonic() > deadline:
                    raise
            except BaseException:
                self.close()  # or the next call would receive this call's response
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
            events = []
            try:
                with closing(self._connect()) as connection:
                    for response in connection.request("watch", fields, WATCH_SILENCE):
                        events.extend(response.events)
                        if response.more:
                            continue  # a watch can resume only between two revisions
                        for event in events:
                            exists = event.kind == raftkv.EVENT_KIND_PUT
                            yield event.item.key.decode(), event.item.value.decode() if exists else None
                        events, from_revision = [], max(from_revision, response.revision + 1)
                        if response.no_leader:
                            break
            except Error as error:
                if error.code not in TEMPORARY_ERRORS:
                    raise
            self._leave_node()

    @contextmanager
    def lease(self, on_lost: Callable[[], None], ttl: float = 30) -> Iterator[int]:
        """Keeps a lease alive. If that fails, another thread calls `on_lost`, which must stop the work."""
        released = threading.Event()

        def start_timer(sent_at: float) -> threading.Timer:
            timer = threading.Timer(sent_at + ttl * 5 / 6 - time.monotonic(), on_lost)
            timer.start()
            return timer

        def renew(timer: threading.Timer) -> None:
            with Client(self.directory) as client:
                while not released.wait(ttl / 6) and timer.is_alive():
                    sent_at = time.monotonic()
                    with suppress(Error):  # the timer decides when it is too late
                        ended = client.call("renew_leases", leases=[lease], repeatable=True).ended
                        timer.cancel()
                        if ended:
                            return on_lost()
                        timer = start_timer(sent_at)
            timer.cancel()

        requested_at = time.monotonic()
        lease = self.call("grant_lease", ttl_ms=int(ttl * 1000), repeatable=True).lease
        renewer = threading.Thread(target=renew, args=[start_timer(requested_at)])
        renewer.start()
        try:
            yield lease
        finally:
            released.set()
            renewer.join()
            with suppress(Error):  # it then expires by itself
                self.call("revoke_lease", lease=lease, repeatable=True)

    @contextmanager
    def lock(self, name: str, on_lost: Callable[[], None], ttl: float = 30) -> Iterator[int]:
        """Waits for the lock of "raftkvctl lock NAME", and yields the fencing token."""
        prefix = f"locks/{name}/"
        with self.lease(on_lost, ttl) as lease:
            key = f"{prefix}{lease}".encode()
            self.call("put", key=key, value=socket.gethostname().encode(), lease=lease, repeatable=True)
            while True:
                queue = self.call("list", prefix=prefix.encode(), repeatable=True)
                if queue.continuation or key not in (item.key for item in queue.items):
                    raise Error(f"The queue of lock {name} is too long, or this program was removed from it.")
                holder = min(queue.items, key=lambda item: item.create_revision)
                if holder.key == key:
                    break
                next(self.watch(prefix, queue.revision + 1))
            yield holder.create_revision
