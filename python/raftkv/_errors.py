"""The exceptions."""

from typing import Any

from ._library import lib

CERTIFICATE_ADVICE = (
    " Pass config= with the client.conf of a certificate. On a node from init or join, root gets a "
    'certificate that needs no config= with "raftkvctl invite --user=admin | raftkvctl join -".'
)


class Error(Exception):
    """The base class. If `outcome_unknown` is true, the write may have taken effect, or may still do so."""

    code = 0  # of enum raftkv_error; 0 for the package's own errors

    def __init__(self, message: str, outcome_unknown: bool = False) -> None:
        super().__init__(message)
        self.outcome_unknown = outcome_unknown

    def __str__(self) -> str:
        return super().__str__() + (" The outcome of the write is unknown." if self.outcome_unknown else "")

    @property
    def temporary(self) -> bool:
        """Whether a later attempt may succeed."""
        return bool(lib.raftkv_error_is_temporary(self.code))


class InvalidArgument(Error):
    """The message says what is allowed."""

    code = 1


class NotFound(Error):
    """A lease, or the key of a lock, does not exist."""

    code = 2


class CompareFailed(Error):
    """A condition did not hold, and nothing was written."""

    code = 4


class NoLeader(Error):
    """The cluster had no leader until the timeout."""

    code = 5


class Timeout(Error):
    """A request or a wait has timed out."""

    code = 7


class LockTaken(Timeout):
    """The wait for a lock or an election has timed out, and the cluster reports another holder."""


class TooLarge(Error):
    """A key, value, request or response exceeds its limit."""

    code = 8


class Busy(Error):
    """A limit on concurrent work was reached."""

    code = 9


class NoSpace(Error):
    """The disks are full, or the quota is reached."""

    code = 10


class Compacted(Error):
    """The revision is no longer in the history."""

    code = 11


class Unavailable(Error):
    """No node could be reached, or none can serve now."""

    code = 12


class Unauthenticated(Error):
    """The certificate or password was refused."""

    code = 13


class PermissionDenied(Error):
    """The user's roles do not allow the request."""

    code = 14


class Unsupported(Error):
    """The node is too old for the request."""

    code = 17


class SessionEnded(Error):
    """A lease of the client has expired or was revoked."""

    code = 19


class Closed(Error):
    """The client or object was closed, or the object belongs to the parent process."""


class LockLost(Error):
    """Another program may have held the lock during part of the with block."""


CLASSES = {kind.code: kind for kind in Error.__subclasses__() if kind.code}


def error_of(pointer: Any) -> Error:
    """Copies a struct raftkv_failure."""
    failure = pointer[0]
    kind = CLASSES.get(failure.code, Error)
    message = failure.message.decode(errors="replace")
    if kind is Unauthenticated and "this port requires TLS" in message:
        message += CERTIFICATE_ADVICE
    error = kind(message, bool(failure.outcome_unknown))
    error.code = failure.code
    return error
