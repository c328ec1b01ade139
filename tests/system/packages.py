"""The packages under test: built from this repository, installed on hosts as an administrator does."""

import fcntl
import os
import subprocess
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
NAMES = ("raftkv", "raftkv-client")


class Packages:
    def __init__(self, files, etcd=None):
        self.files = files  # one of each of NAMES
        self.etcd = etcd  # raftkv-etcd, which releases before 0.3.0 lack

    def for_python(self):
        directory = self.files[0].parent
        return Packages([next(directory.glob(f"{name}_*.deb")) for name in ("libraftkv0", "python3-raftkv")])

    def install(self, host, **options):
        """apt finds the dependencies in its cache. Returns all that it has printed."""
        for file in self.files:
            host.copy_in(file, f"/tmp/{file.name}")
        paths = [f"/tmp/{file.name}" for file in self.files]
        return host.run("sh", "-c", 'apt-get -y --allow-downgrades install "$@" 2>&1', "sh", *paths, **options)


def in_directory(directory):
    """What scripts/package has put there."""
    files = [file for name in NAMES for file in directory.glob(f"{name}_*.deb")]
    assert len(files) == len(NAMES), f"{directory} is not from scripts/package: {files}"
    return Packages(files, next(directory.glob("raftkv-etcd_*.deb"), None))


def quick_build(script, *words):
    """With the flags for which ccache has all objects, if scripts/test names them. Otherwise with Debian's flags, but
    without debug information, which is faster. Both kinds of build have _FORTIFY_SOURCE."""
    variables = {**os.environ, "DEB_BUILD_OPTIONS": "noautodbgsym"}
    variables["DPKG_DEB_COMPRESSOR_TYPE"] = "gzip"  # dozens of hosts unpack them
    if flags := os.environ.get("RAFTKV_PACKAGE_CFLAGS"):
        variables |= {"DEB_CFLAGS_SET": flags, "DEB_CPPFLAGS_SET": "", "DEB_LDFLAGS_APPEND": "-Wl,--strip-debug"}
    else:
        variables["DEB_CFLAGS_APPEND"] = "-g0"
    subprocess.run([REPOSITORY / script, *words], env=variables, check=True, stdout=subprocess.DEVNULL)


def build(directory):
    quick_build("scripts/package", directory)
    return in_directory(directory)


def build_once(directory):
    """Suites that run side by side share the directory. The first one fills it."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        return in_directory(directory) if any(directory.glob("*.deb")) else build(directory)
    finally:
        os.close(descriptor)
