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
        wait_for_nodes: bool
    ) -> None:
        self.model, self.process_id = ctypes.c_void_p(), os.getpid()
        self.timeout_ms = milliseconds(timeout, "timeout", 0.001, TIMEOUT_MAX)
        self.waits_for_nodes = bool(wait_for_nodes)
        if (user is None) != (password is None):
            raise ValueError("user and password must be given together")
        if endpoints is not None and not isinstance(endpoints, str):
            endpoints = ",".join(endpoints)
        path = None if config is None else os.fspath(config)
        given = {"endpoints": endpoints, "config": path, "user": user, "password": password}.items()
        addresses, file, *login = [None if text is None else c_string(text, name) for name, text in given]
        result = lib.raftkv_client_new(ctypes.byref(self.model), addresses)
        if result == -errno.EINVAL:
            source = "endpoints" if addresses else "$RAFTKV_ENDPOINTS"
            raise ValueError(f"{source} must be a list of HOST:PORT, such as db1:4711,db2:4711")
        check_errno(result)
        lib.raftkv_client_set_user(self.model, *login)
        if lib.raftkv_client_configure(self.model, file) != 0:
            raise error_of(lib.raftkv_client_failure(self.model))
        lib.raftkv_client_set_timeout(self.model, self.timeout_ms)
        lib.raftkv_client_set_wait_for_nodes(self.model, self.waits_for_nodes)
        lib.raftkv_client_set_fail_if_refused(self.model, True)

    def new_client(self) -> int | None:
        client = ctypes.c_void_p()
        check_errno(lib.raftkv_client_new_like(ctypes.byref(client), self.model))
        return client.value

    def __del__(
        self, free: Callable[..., object] = lib.raftkv_client_free, getpid: Callable[[], int] = os.getpid
    ) -> None:
        if self.process_id == getpid():  # a child may have closed the descriptors, and reused their numbers
            free(self.model)
