"""Layers of a root file system with packages installed, so that many hosts share the cost of installing."""

import fcntl
import os
import subprocess
import tempfile

from hosts import Host

# The files that must differ between the hosts that share a layer.
IDENTITY = "etc/machine-id var/lib/dbus/machine-id var/log/journal etc/systemd/system/{,*/}host0.service"


def root_with_layer(work, root, layer, install):
    """Returns the lower directories for a host. If `layer` is missing, it is created from what install(host)
    changes on a host that boots from `root`."""
    with open(f"{layer}.lock", "w") as lock:  # suites run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not layer.exists():
            host = Host(work, root, 70)
            host.boot()
            install(host)
            host.shut_down()
            with tempfile.TemporaryDirectory(dir=layer.parent) as copy:
                subprocess.run(["cp", "-a", host.directory / "upper", copy], check=True)
                subprocess.run(["bash", "-c", f"rm -rf {IDENTITY}"], cwd=f"{copy}/upper", check=True)
                os.rename(f"{copy}/upper", layer)
            host.scrap()
    return f"{layer}:{root}"
