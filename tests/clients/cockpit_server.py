"""Debian's Cockpit with only its shell and our page, on a private bus that stands in for the system bus."""

import json
import os
import pwd
import shutil
import socket
from contextlib import ExitStack, contextmanager
from pathlib import Path

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, free_port, make_directory
from lib.processes import start_process
from lib.waiting import LIMIT, wait_until

INSTALLED = Path("/usr/share/cockpit")
USER = pwd.getpwnam("nobody")


def can_run():
    """The server asks for no login, so it may only listen in a network namespace without routes."""
    return os.geteuid() == 0 and len(Path("/proc/net/route").read_text().splitlines()) <= 1


def admit_all_users(bus):
    path = bus.directory / "bus.conf"
    path.write_text(path.read_text().replace("</policy>", '<allow user="*"/></policy>'))
    bus.busctl("call", "org.freedesktop.DBus", "/", "org.freedesktop.DBus", "ReloadConfig", check=True)


def install_packages(packages, root_socket):
    """Copies our page and Cockpit's shell into `packages`. The shell reaches its privileged bridge through a
    socket, so that the test needs no sudo rule."""
    shutil.copytree(REPOSITORY / "cockpit/page", packages / "raftkv")
    for name in ("base1", "shell"):
        shutil.copytree(INSTALLED / name, packages / name)
    manifest = packages / "shell/manifest.json"
    bridge = {"privileged": True, "spawn": ["socat", "-", f"UNIX-CONNECT:{root_socket}"]}
    manifest.write_text(json.dumps({**json.loads(manifest.read_text()), "bridges": [bridge]}))


@contextmanager
def serve(bus):
    """Yields the URL of an unprivileged user's session, in which administrative access can be turned on."""
    home, port = make_directory(), free_port()
    root_socket = home / "root-bridge"
    admit_all_users(bus)
    install_packages(home / "cockpit", root_socket)
    shutil.copy(RAFTKVCTL, home)
    home.chmod(0o700)
    os.chown(home, USER.pw_uid, USER.pw_gid)
    variables = {
        "PATH": f"{home}:/usr/bin:/bin",
        "RAFTKV_CONFIG": "none",
        "SSH_AUTH_SOCK": str(home / "no-agent"),
        **dict.fromkeys(["HOME", "XDG_DATA_DIRS", "XDG_CONFIG_DIRS", "XDG_RUNTIME_DIR"], str(home)),
        **dict.fromkeys(["DBUS_SYSTEM_BUS_ADDRESS", "DBUS_SESSION_BUS_ADDRESS"], bus.address),
    }
    root_bridge = ["socat", f"UNIX-LISTEN:{root_socket},fork,mode=600,user={USER.pw_name}"]
    root_bridge += ["EXEC:cockpit-bridge"]
    server = ["setpriv", f"--reuid={USER.pw_uid}", f"--regid={USER.pw_gid}", "--clear-groups"]
    server += ["--pdeathsig=KILL", "/usr/lib/cockpit/cockpit-ws", "--address=127.0.0.1", f"--port={port}"]
    server += ["--local-session=cockpit-bridge"]

    def listens():
        socket.create_connection(("127.0.0.1", port)).close()
        return root_socket.exists()

    with ExitStack() as stack:
        stack.callback(lambda: print((home / "log").read_text()))
        for command in (root_bridge, server):
            process = start_process(command, home / "log", variables)
            stack.callback(process.wait, LIMIT)
            stack.callback(process.terminate)
        wait_until("Cockpit listens", listens)
        yield f"http://127.0.0.1:{port}"
