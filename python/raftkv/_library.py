"""Loads libraftkv, and declares the parts of raftkv.h that the package uses. A test compares the two."""

import ctypes
import os
from ctypes import CFUNCTYPE, POINTER, c_char_p, c_int, c_size_t, c_uint, c_uint32, c_uint64, c_void_p
from ctypes import py_object
from typing import Any

SONAME = "libraftkv.so.0"
LIBRARY_ADVICE = (
    "raftkv needs the C library libraftkv 0.13.0 or later. Install the package libraftkv0; or install "
    "raftkv's wheel, which contains the library and is built by scripts/tarball; or build the library with "
    f'"meson setup -Dlibrary_only=true", and add the directory of {SONAME} to LD_LIBRARY_PATH.'
)
WHEEL_ADVICE = (
    "The library in raftkv's wheel needs glibc 2.34 or later, and OpenSSL 3. Install the system's package "
    "libssl3 or openssl-libs. On a system without these versions, install raftkv from its source, and build "
    'the library with "meson setup -Dlibrary_only=true".'
)

STALE, PREVIOUS, KEYS_ONLY, COUNT_ONLY = 1, 2, 4, 8
SESSION_ALIVE = 1
EQUAL, NOT_EQUAL, LESS, GREATER = range(4)
CREATE_REVISION, MODIFY_REVISION, KEY_VERSION = range(3)
LOCK_HELD, LOCK_UNSURE = 1, 2


class Bytes(ctypes.Structure):
    _fields_ = [("data", POINTER(ctypes.c_char)), ("size", c_size_t)]

    def read(self) -> bytes:
        data: bytes = self.data[: self.size]
        return data


class BytesArgument(ctypes.Structure):
    """A struct raftkv_bytes, in a form that points into a bytes object and keeps it alive."""

    _fields_ = [("data", c_char_p), ("size", c_size_t)]


class Range(ctypes.Structure):
    _fields_ = [("prefix", BytesArgument), ("from", BytesArgument), ("to", BytesArgument)]


class Failure(ctypes.Structure):
    _fields_ = [("code", c_int), ("outcome_unknown", c_int), ("message", c_char_p)]


class Item(ctypes.Structure):
    _fields_ = [
        ("key", Bytes),
        ("value", Bytes),
        ("create_revision", c_uint64),
        ("modify_revision", c_uint64),
        ("version", c_uint64),
        ("lease", c_uint64),
    ]


class Event(ctypes.Structure):
    _fields_ = [
        ("deleted", c_int),
        ("item", POINTER(Item)),
        ("previous", POINTER(Item)),
        ("previous_lost", c_int),
        ("ended_lease", c_uint64),
    ]


Callback = CFUNCTYPE(None, py_object, c_void_p)
StateCallback = CFUNCTYPE(None, py_object, c_void_p, c_int)
MirrorCallback = CFUNCTYPE(None, py_object, c_void_p, c_void_p)
NO_CALLBACK = StateCallback(0)

# For each function: the type of its result, followed by the types of its arguments.
FUNCTIONS: dict[str, list[Any]] = {
    "raftkv_error_is_temporary": [c_int, c_int],
    "raftkv_client_new": [c_int, POINTER(c_void_p), c_char_p],
    "raftkv_client_new_like": [c_int, POINTER(c_void_p), c_void_p],
    "raftkv_client_free": [c_void_p, c_void_p],
    "raftkv_client_configure": [c_int, c_void_p, c_char_p],
    "raftkv_client_configure_cluster": [c_int, c_void_p, c_char_p],
    "raftkv_client_failure": [POINTER(Failure), c_void_p],
    "raftkv_client_set_timeout": [None, c_void_p, c_uint32],
    "raftkv_client_set_user": [None, c_void_p, c_char_p, c_char_p],
    "raftkv_client_set_wait_for_nodes": [None, c_void_p, c_int],
    "raftkv_client_set_fail_if_refused": [None, c_void_p, c_int],
    "raftkv_client_descriptor": [c_int, c_void_p],
    "raftkv_client_process": [c_int, c_void_p],
    "raftkv_get": [c_void_p, BytesArgument],
    "raftkv_put": [c_void_p, BytesArgument, BytesArgument],
    "raftkv_delete": [c_void_p, BytesArgument],
    "raftkv_delete_range": [c_void_p, Range],
    "raftkv_list": [c_void_p, Range],
    "raftkv_transaction": [c_void_p],
    "raftkv_watch_keys": [c_void_p],
    "raftkv_revoke_lease": [c_void_p, c_uint64],
    "raftkv_request_set_flags": [None, c_void_p, c_uint],
    "raftkv_request_set_timeout": [None, c_void_p, c_uint32],
    "raftkv_request_set_revision": [None, c_void_p, c_uint64],
    "raftkv_request_set_from_revision": [None, c_void_p, c_uint64],
    "raftkv_request_set_lease": [None, c_void_p, c_uint64],
    "raftkv_request_set_ttl": [None, c_void_p, c_uint64],
    "raftkv_request_keep_lease": [None, c_void_p],
    "raftkv_request_set_limit": [None, c_void_p, c_uint32],
    "raftkv_request_set_continuation": [None, c_void_p, BytesArgument],
    "raftkv_request_set_session": [None, c_void_p, c_void_p],
    "raftkv_request_add_key": [None, c_void_p, BytesArgument],
    "raftkv_request_add_range": [None, c_void_p, Range],
    "raftkv_request_if_exists": [None, c_void_p, BytesArgument, c_int],
    "raftkv_request_if_value": [None, c_void_p, BytesArgument, c_int, BytesArgument],
    "raftkv_request_if_number": [None, c_void_p, BytesArgument, c_int, c_int, c_uint64],
    "raftkv_request_then": [None, c_void_p, c_void_p],
    "raftkv_request_otherwise": [None, c_void_p, c_void_p],
    "raftkv_request_free": [c_void_p, c_void_p],
    "raftkv_call": [c_int, c_void_p, c_void_p, POINTER(c_void_p)],
    "raftkv_call_async": [c_void_p, c_void_p, c_void_p, Callback, py_object],
    "raftkv_pending_cancel": [c_void_p, c_void_p],
    "raftkv_answer_free": [c_void_p, c_void_p],
    "raftkv_answer_failure": [POINTER(Failure), c_void_p],
    "raftkv_answer_revision": [c_uint64, c_void_p],
    "raftkv_answer_has_more": [c_int, c_void_p],
    "raftkv_answer_no_leader": [c_int, c_void_p],
    "raftkv_answer_item": [POINTER(Item), c_void_p, c_size_t],
    "raftkv_answer_event": [POINTER(Event), c_void_p, c_size_t],
    "raftkv_answer_result": [c_void_p, c_void_p, c_size_t],
    "raftkv_answer_existed": [c_int, c_void_p],
    "raftkv_answer_conditions_held": [c_int, c_void_p],
    "raftkv_answer_count": [c_uint64, c_void_p],
    "raftkv_answer_continuation": [Bytes, c_void_p],
    "raftkv_session_new": [c_void_p, c_void_p, c_uint64, StateCallback, py_object],
    "raftkv_session_free": [c_void_p, c_void_p],
    "raftkv_session_failure": [POINTER(Failure), c_void_p],
    "raftkv_session_get_state": [c_int, c_void_p],
    "raftkv_session_lease": [c_uint64, c_void_p],
    "raftkv_registration_new": [
        c_void_p, c_void_p, BytesArgument, BytesArgument, c_uint64, Callback, py_object
    ],
    "raftkv_registration_free": [c_void_p, c_void_p],
    "raftkv_registration_is_active": [c_int, c_void_p],
    "raftkv_registration_set_value": [c_int, c_void_p, BytesArgument],
    "raftkv_registration_is_current": [c_int, c_void_p],
    "raftkv_registration_lease": [c_uint64, c_void_p],
    "raftkv_registration_failure": [POINTER(Failure), c_void_p],
    "raftkv_lock_new": [c_void_p, c_void_p, c_char_p, BytesArgument, StateCallback, py_object],
    "raftkv_lock_free": [c_void_p, c_void_p],
    "raftkv_lock_get_state": [c_int, c_void_p],
    "raftkv_lock_is_contended": [c_int, c_void_p],
    "raftkv_lock_key": [c_char_p, c_void_p],
    "raftkv_lock_token": [c_uint64, c_void_p],
    "raftkv_lock_failure": [POINTER(Failure), c_void_p],
    "raftkv_mirror_new": [c_void_p, c_void_p, Range, MirrorCallback, py_object],
    "raftkv_mirror_new_stale": [c_void_p, c_void_p, Range, MirrorCallback, py_object],
    "raftkv_mirror_free": [c_void_p, c_void_p],
    "raftkv_mirror_revision": [c_uint64, c_void_p],
    "raftkv_mirror_get": [POINTER(Item), c_void_p, BytesArgument],
    "raftkv_mirror_next": [POINTER(Item), c_void_p, BytesArgument],
    "raftkv_mirror_oldest": [POINTER(Item), c_void_p],
    "raftkv_mirror_failure": [POINTER(Failure), c_void_p],
    "raftkv_mirror_no_leader": [c_int, c_void_p],
}


def load() -> ctypes.PyDLL:
    """Loads libraftkv: the copy in this package if a wheel has installed one, or else the system's. With
    PyDLL, calls keep the GIL, which is faster than releasing and reacquiring it."""
    carried = os.path.join(os.path.dirname(__file__), SONAME)
    is_wheel = os.path.exists(carried)
    try:
        library = ctypes.PyDLL(carried if is_wheel else SONAME)
        for name, (result, *arguments) in FUNCTIONS.items():
            function = getattr(library, name)
            function.restype, function.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        advice = WHEEL_ADVICE if is_wheel else LIBRARY_ADVICE
        raise ImportError(f"{advice} ({error})", name="raftkv") from None
    return library


lib = load()
# raftkv_call() is the only function that blocks. This wrapper releases the GIL during the call.
blocking_call = ctypes.cast(lib.raftkv_call, CFUNCTYPE(*FUNCTIONS["raftkv_call"]))


def argument(data: bytes) -> BytesArgument:
    return BytesArgument(data, len(data))


def check_errno(result: int) -> None:
    if result < 0:
        raise OSError(-result, os.strerror(-result))
