"""A private network namespace, in which a node can be cut off without touching the machine's firewall."""

import ctypes
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager

CLONE_NEWNET = 0x40000000
# Runs a command with its process ID as its group ID, because nftables can match the group that owns a socket,
# but not the process.
LAUNCHER = ["sh", "-c", 'exec setpriv --regid=$$ --keep-groups "$@"', "sh"]
RULES = """
table ip bench {
    set ports { type inet_service; flags dynamic; }
    chain sent { type filter hook output priority 0; meta skgid %d add @ports { tcp sport }; }
    chain received { type filter hook input priority 0; tcp sport @ports drop; tcp dport @ports drop; }
}
"""

is_private = False


def make_private() -> None:
    """Moves this thread into a new network namespace, or does nothing if that is not permitted. Other threads
    that already run stay in the old namespace."""
    global is_private
    is_private = ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0
    if is_private:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


@contextmanager
def cut_off(pid: int) -> Iterator[None]:
    """Drops the TCP packets of a process that LAUNCHER has started. Once the process has sent from a port,
    all packets from and to that port are dropped."""
    if not is_private:
        raise PermissionError("cutting off a node needs a private network namespace")
    subprocess.run(["nft", "-f", "-"], input=RULES % pid, text=True, check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", "delete", "table", "ip", "bench"], check=True)
