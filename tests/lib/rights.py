"""What this machine lets a test do. Being root is not enough: a container withholds most of root's rights."""

import subprocess

import pytest


def refusal_of(*wrapper):
    """The error with which a command prefix fails here, or an empty string."""
    try:
        tried = subprocess.run([*wrapper, "true"], capture_output=True, text=True)
    except FileNotFoundError as error:
        return str(error)
    return (tried.stderr.strip() or f"status {tried.returncode}") if tried.returncode else ""


_REFUSAL = refusal_of("unshare", "--net", "--mount", "--uts", "sh", "-c", "ip link set lo up")
_REASON = f"needs to create namespaces: {_REFUSAL}"
needs_namespaces = pytest.mark.skipif(bool(_REFUSAL), reason=_REASON)


def require_namespaces():
    """Skips the test if namespaces are unavailable. This is for fixtures, which cannot be marked."""
    if _REFUSAL:
        pytest.skip(_REASON)
