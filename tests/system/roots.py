"""The root file systems that hosts are booted from: created once with mmdebstrap, and kept in a cache.

Each is a small server with Debian's main archive as its only source. Hosts cannot reach a mirror, so the packages that
tests install from that archive are downloaded into apt's cache beforehand."""

import fcntl
import hashlib
import os
import re
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

CACHE = Path(os.environ.get("RAFTKV_CACHE", "/var/cache/raftkv-tests"))
FIND_MIRROR = Path(__file__).resolve().parents[2] / "scripts/debian-mirror"
DEBIAN_RELEASES = ["bookworm", "trixie"]
# What a small server has.
INCLUDED = ["systemd-sysv", "dbus", "iproute2", "polkitd", "procps"]
# What the cluster tests need, which run on a host too (test_cluster_suite.py).
FOR_TESTS = [
    "openssl", "protobuf-compiler", "python3-protobuf", "python3-pytest", "python3-pytest-xdist",
]  # fmt: skip
# What raftkv and raftkv-client depend on, except libraft; Debian 13's longer names provide these.
DEPENDENCIES = [
    "libdb5.3", "libhttp-parser2.9", "libjson-c5", "libnghttp2-14", "libprotobuf-c1", "libssl3", "libuv1",
    "libyaml-0-2", "zlib1g",
]  # fmt: skip
# Packages that start a service, a socket or a timer, for test_deps.py.
SERVERS = ["cockpit-ws", "man-db", "postgresql", "redis-server"]
# What the tests of singletons install beside PostgreSQL and Redis.
FOR_SINGLETONS = ["needrestart", "nginx"]
FOR_UPGRADES = ["unattended-upgrades"]
FOR_COCKPIT = ["cockpit-bridge", "cockpit-system"]
# Programs that read pulled directories, and those that copy backups to another host.
FOR_RECIPES = ["age", "cron", "curl", "logrotate", "openssh-server", "sudo"]
# With this file, apt knows only the packages that are installed or in its cache. Without it, each call spends
# seconds on the index of the whole archive.
SHORT_INDEX = "/etc/apt/apt.conf.d/short-index"


def codename():
    """The Debian release of this machine, on which the packages are built."""
    for line in Path("/etc/os-release").read_text().splitlines():
        if line.startswith("VERSION_CODENAME="):
            return line.split("=")[1]
    raise RuntimeError("/etc/os-release names no VERSION_CODENAME")


def suites():
    """The releases on which packages from this machine can be installed: its own, and later ones."""
    own = codename()
    return DEBIAN_RELEASES[DEBIAN_RELEASES.index(own):] if own in DEBIAN_RELEASES else [own]


def _run(*command, **options):
    """What it prints is of interest only when it fails."""
    result = subprocess.run(
        command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", **options
    )
    if result.returncode != 0:
        print(result.stdout[-4000:], file=sys.stderr)
        raise subprocess.CalledProcessError(result.returncode, command)


def _shorten_index(root):
    names = set(re.findall(r"^Package: (.*)", (root / "var/lib/dpkg/status").read_text(), re.MULTILINE))
    names |= {file.name.partition("_")[0] for file in (root / "var/cache/apt/archives").glob("*.deb")}
    lists = shutil.copytree(root / "var/lib/apt/lists", root / "var/lib/apt/short-lists")
    for index in lists.glob("*_Packages"):
        entries = index.read_text().strip().split("\n\n")
        index.write_text("".join(f"{entry}\n\n" for entry in entries if entry.split(maxsplit=2)[1] in names))
    settings = 'Dir::State::Lists "short-lists";\nDir::Cache { pkgcache ""; srcpkgcache ""; };\n'
    Path(f"{root}{SHORT_INDEX}").write_text(settings)


def _create_root(suite, root):
    """Hosts of a later release only follow the guide, and need nothing for other tests."""
    included, downloaded = INCLUDED, DEPENDENCIES
    if suite == codename():
        included = INCLUDED + FOR_TESTS
        downloaded = DEPENDENCIES + SERVERS + FOR_SINGLETONS + FOR_UPGRADES + FOR_RECIPES + FOR_COCKPIT
    if suite != "bookworm":
        downloaded = [*downloaded, "libllhttp9.2", "libraft0", "needrestart"]
    download = "APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -qq --download-only --no-install-recommends install"
    _run(
        "unshare", "--mount", "mmdebstrap", "--mode=root", "--variant=minbase", f"--include={','.join(included)}",
        *(["--hook-dir=/usr/share/mmdebstrap/hooks/merged-usr"] if suite == "bookworm" else []),
        '--customize-hook=rm -f "$1"/var/cache/apt/archives/*.deb',
        f"--customize-hook={download} {shlex.join(downloaded)}",
        "--skip=cleanup/apt", suite, root, subprocess.check_output([FIND_MIRROR], text=True).strip(),
    )  # fmt: skip
    (root / "etc/apt/apt.conf.d/no-retries").write_text('Acquire::Retries "0";\n')
    _run("chroot", root, "apt-cache", "gencaches")  # or each host spends a second on that
    _shorten_index(root)
    for name in ("resolv.conf", "hosts", "hostname", "machine-id"):
        (root / "etc" / name).write_text("")


def _create(directory):
    directory.mkdir()
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda suite: _create_root(suite, directory / suite), suites()))
    backports = ["-t", "bookworm-backports"] if codename() == "bookworm" else []
    _run("apt-get", *backports, "download", "libraft0", cwd=directory)


def _cached():
    recipe = Path(__file__).read_bytes() + codename().encode()
    directory = CACHE / f"roots-{hashlib.sha256(recipe).hexdigest()[:12]}"
    if directory.exists():
        return directory
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            unfinished = CACHE / "unfinished"
            shutil.rmtree(unfinished, ignore_errors=True)
            print(f"system: creating root file systems in {directory}", flush=True)
            _create(unfinished)
            unfinished.rename(directory)
    return directory


def pristine_root(suite=None):
    """The path of a root file system that is never written to, by default of this machine's release. The first call
    creates all of them, and needs the network."""
    return _cached() / (suite or codename())


def libraft_package():
    """Releases before 0.4.0 depend on a libraft0 that Debian 12's main archive lacks."""
    return next(_cached().glob("libraft0_*.deb"))


if __name__ == "__main__":
    print(pristine_root())
