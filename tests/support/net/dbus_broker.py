#!/usr/bin/python3 -IS
"""Usage: dbus_broker.py [CONFIGURATION SOCKET]

Runs a private dbus-broker on the socket, and prints its address. Exits with 77 if this machine cannot.
Without arguments, it only checks that.

The broker's launcher insists on the journal's socket in /run, so it gets a mount namespace with a dummy.
This process becomes the launcher, and the broker is its only child."""

import ctypes
import os
import socket
import struct
import sys

LAUNCHER = "/usr/bin/dbus-broker-launch"
CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
MS_REC, MS_PRIVATE = 0x4000, 0x40000
SO_ATTACH_FILTER, BPF_RET = 26, 6
CANNOT = 77


def enter_mount_namespace(libc):
    """Without root's rights, this also enters a user namespace in which the user keeps their IDs."""
    user, group = os.geteuid(), os.getegid()
    if libc.unshare(CLONE_NEWNS) == 0:
        return True
    if libc.unshare(CLONE_NEWNS | CLONE_NEWUSER) != 0:
        return False
    maps = {"setgroups": "deny", "uid_map": f"{user} {user} 1", "gid_map": f"{group} {group} 1"}
    try:
        for name, text in maps.items():
            with open(f"/proc/self/{name}", "w") as file:
                file.write(text)
    except OSError:
        return False
    return True


def hide_journal():
    libc = ctypes.CDLL(None)
    return (
        enter_mount_namespace(libc)
        and libc.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None) == 0
        and libc.mount(b"tmpfs", b"/run", b"tmpfs", ctypes.c_ulong(0), None) == 0
    )


def open_dummy_journal():
    """Creates a dummy socket for the journal. A filter discards every datagram, because the broker would
    block once the socket is full."""
    os.makedirs("/run/systemd/journal")
    journal = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    journal.bind("/run/systemd/journal/socket")
    discard = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RET, 0, 0, 0))
    journal.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(discard)))
    os.set_inheritable(journal.detach(), True)


def launch(configuration, path):
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    os.chmod(path, 0o666)
    listener.listen(socket.SOMAXCONN)
    os.dup2(listener.fileno(), 3)
    os.set_inheritable(3, True)
    open_dummy_journal()
    address = f"unix:path={path}"
    print(address, flush=True)
    variables = {"LISTEN_PID": str(os.getpid()), "LISTEN_FDS": "1", "DBUS_SYSTEM_BUS_ADDRESS": address}
    os.execve(LAUNCHER, [LAUNCHER, "--scope=system", f"--config-file={configuration}"], variables)


def give_up(reason):
    print(f"Cannot run a private dbus-broker: {reason}.", file=sys.stderr)
    sys.exit(CANNOT)


if __name__ == "__main__":
    if not os.path.exists(LAUNCHER):
        give_up(f"{LAUNCHER} is missing")
    if not hide_journal():
        give_up("it needs the right to create a mount namespace")
    if sys.argv[1:]:
        launch(*sys.argv[1:])
