"""The settings of a client.

They are read once, when the client is created, because a forked worker may later have another user, working
directory or environment.
"""

import ctypes
import errno
import os
from collections.abc import Callable, Iterable

from ._errors import error_of
from ._library import check_errno, lib
from ._values import TIMEOUT_MAX, c_string, milliseconds

Endpoints = str | Iterable[str] | None
Path = str | os.PathLike[str] | None


class Settings:
    """Keeps the settings in a struct raftkv_client that never connects, and is freed with this object."""

    def __init__(
        self, endpoints: Endpoints, config: Path, user: str | None, password: str | None, timeout: float,
        wait_for_nodes: bool, cluster: str | None
    ) -> None:
        self.model, self.process_id = ctypes.c_void_p(), os.getpid()
        self.timeout_ms = milliseconds(timeout, "timeout", 0.001, TIMEOUT_MAX)
        self.waits_for_nodes = bool(wait_for_nodes)
        if (user is None) != (password is None):
            raise ValueError("user and password must be given together")
        if cluster is not None and (endpoints is not None or config is not None):
            raise ValueError("cluster cannot be used with endpoints or config")
        if endpoints is not None and not isinstance(endpoints, str):
            endpoints = ",".join(endpoints)
        path = None if config is None else os.fspath(config)
        given = {"endpoints": endpoints, "config": path, "user": user, "password": password}.items()
        addresses, file, *login = [None if text is None else c_string(text, name) for name, text in given]
        if cluster is None:
            self._create(addresses)
            lib.raftkv_client_set_user(self.model, *login)
            self._check(lib.raftkv_client_configure(self.model, file))
        else:
            self._create_for_cluster(c_string(cluster, "cluster"), login)
        lib.raftkv_client_set_timeout(self.model, self.timeout_ms)
        lib.raftkv_client_set_wait_for_nodes(self.model, self.waits_for_nodes)
        lib.raftkv_client_set_fail_if_refused(self.model, True)

    def _check(self, result: int) -> None:
        if result != 0:
            raise error_of(lib.raftkv_client_failure(self.model))

    def _create(self, addresses: bytes | None) -> None:
        result = lib.raftkv_client_new(ctypes.byref(self.model), addresses)
        if result in (-errno.EINVAL, -errno.ENOENT) and addresses is None and "RAFTKV_CLUSTER" in os.environ:
            self._create_for_cluster(None, [None, None])  # raises an error that gives the reason
        if result == -errno.EINVAL:
            source = "endpoints" if addresses else "$RAFTKV_ENDPOINTS"
            raise ValueError(f"{source} must be a list of HOST:PORT, such as db1:4711,db2:4711")
        check_errno(result)

    def _create_for_cluster(self, name: bytes | None, login: list[bytes | None]) -> None:
        # The cluster's endpoints replace this one. It only keeps the library from reading the variables.
        check_errno(lib.raftkv_client_new(ctypes.byref(self.model), b"cluster.invalid:4711"))
        lib.raftkv_client_set_user(self.model, *login)
        self._check(lib.raftkv_client_configure_cluster(self.model, name))

    def new_client(self) -> int | None:
        client = ctypes.c_void_p()
        check_errno(lib.raftkv_client_new_like(ctypes.byref(client), self.model))
        return client.value

    def __del__(
        self, free: Callable[..., object] = lib.raftkv_client_free, getpid: Callable[[], int] = os.getpid
    ) -> None:
        if self.process_id == getpid():  # a child may have closed the descriptors, and reused their numbers
            free(self.model)
