"""What the long tests of other systems need from the network. scripts/test calls prepare() before it takes
the network away. Everything is made anew each time."""

import os
import platform
import shutil
import subprocess
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
LIBRARIES = {
    "oldest": ["sysroot_linux-64=2.34", "libsystemd0=249", "python=3.11"],
    "newest": ["openssl>=4"],
    "nghttp2": ["libnghttp2=1.68"],
    "free-threaded": ["python-freethreading=3.14"],
    "pyinstaller": ["python=3.12", "pyinstaller"],
    "rclone": ["rclone>=1.65"],  # as an S3 server
}


def why_not():
    release = platform.freedesktop_os_release().get("VERSION_CODENAME")
    if os.geteuid() != 0 or (release, platform.machine()) != ("bookworm", "x86_64"):
        return "needs root on Debian 12 for amd64"
    return None


def place(build):
    return build / "other-systems"


def _script(name, *words, **options):
    return subprocess.check_output([REPOSITORY / "scripts" / name, *words], text=True, **options).split()


def bootstrap(suite, root, packages, *options):
    """Creates a Debian root file system from this machine's mirror. Passes on apt's setting
    Check-Valid-Until, which mmdebstrap does not read by itself."""
    rule = subprocess.check_output(["apt-config", "dump", "Acquire::Check-Valid-Until"], text=True)
    command = ["unshare", "--mount", "mmdebstrap", "--quiet", "--mode=root", *options]
    command += [f"--aptopt={line}" for line in rule.splitlines()]
    command += [*(f"--include={package}" for package in packages), suite, root, *_script("debian-mirror")]
    subprocess.run(command, check=True)


def from_conda_forge(prefix, packages):
    command = ["micromamba", "create", "--quiet", "--yes", "--prefix", prefix]
    subprocess.run([*command, "--override-channels", "-c", "conda-forge", *packages], check=True)


def build_archive(directory):
    [archive] = _script("tarball", directory)
    subprocess.run(["tar", "--extract", "--file", archive], cwd=directory, check=True)


def fetch_libraries(directory):
    headers = ["libc6-dev", "libgcc-12-dev", "libssl-dev", "libcmocka-dev"]
    bootstrap("bookworm", directory / "i386", headers, "--variant=extract", "--architectures=i386")
    if not shutil.which("micromamba"):
        return
    for name, packages in LIBRARIES.items():
        from_conda_forge(directory / name, packages)


def prepare(build):
    if why_not():
        return
    shutil.rmtree(place(build), ignore_errors=True)
    for step in build_archive, fetch_libraries:
        step(place(build))
