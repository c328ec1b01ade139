"""Debian's kernels for the virtual machines. They are downloaded once into the cache, and never installed."""

import fcntl
import hashlib
import lzma
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from lib.cache import CACHE

FIND_MIRROR = Path(__file__).resolve().parents[2] / "scripts/debian-mirror"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"
RELEASES = {"6.1": "bookworm", "6.12": "trixie"}  # the version of Linux, and the release that has it
MODULES = ["virtio_pci", "virtio_blk", "virtio_console", "crc32c_generic", "xfs", "btrfs", "dm-thin-pool"]
MODULES += ["tcp_diag"]  # tells a node without TLS who owns a connection


def _download(release, directory):
    """Returns the kernel's package. apt gets its own sources and lists, so this machine's do not change."""
    mirror = subprocess.check_output([FIND_MIRROR], text=True).strip()
    (directory / "sources.list").write_text(f"deb [arch=amd64 signed-by={KEYRING}] {mirror} {release} main\n")
    (directory / "lists/partial").mkdir(parents=True)
    settings = {
        "Dir::Etc::SourceList": directory / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State::Lists": directory / "lists",
        "Dir::State::Status": "/dev/null",
        "Dir::Cache": directory,
        "Acquire::Languages": "none",
        "APT::Sandbox::User": "root",  # apt's own user cannot write to the directory
    }
    options = [f"--option={name}={value}" for name, value in settings.items()]
    subprocess.run(["apt-get", *options, "-qq", "--error-on=any", "update"], check=True)
    latest = subprocess.check_output(["apt-cache", *options, "show", "linux-image-cloud-amd64"], text=True)
    package = re.search(r"^Depends: .*?(linux-image-[^ ,\n]+)", latest, re.MULTILINE)[1]
    subprocess.run(["apt-get", *options, "-qq", "download", package], cwd=directory, check=True)
    return next(directory.glob("*.deb"))


def _copy_module(name, files, directory):
    """Copies a kernel module and the modules that it depends on. Returns all their names, in the order for
    loading them."""
    if name not in files:  # it is built into the kernel
        return []
    code = files[name].read_bytes()
    if files[name].suffix == ".xz":
        code = lzma.decompress(code)
    (directory / f"{name}.ko").write_bytes(code)
    needed = re.search(rb"\0depends=([^\0]*)", code)[1].decode().split(",")
    return [*(each for other in needed for each in _copy_module(other, files, directory)), name]


def _create(release, directory):
    """Fills the directory with vmlinuz and the folder "modules". In that folder, NAME.list names the files to
    load for the module NAME."""
    with tempfile.TemporaryDirectory(prefix="raftkv-kernel-", dir="/var/tmp") as temporary:
        unpacked = Path(temporary) / "unpacked"
        subprocess.run(["dpkg-deb", "--extract", _download(release, Path(temporary)), unpacked], check=True)
        modules = directory / "modules"
        modules.mkdir(parents=True)
        shutil.copy(next(unpacked.glob("boot/vmlinuz-*")), directory / "vmlinuz")
        files = {path.name.partition(".")[0]: path for path in unpacked.rglob("*.ko*")}
        for name in MODULES:
            (modules / f"{name}.list").write_text(" ".join(_copy_module(name, files, modules)))


def kernel_directory(version):
    """Returns the cached directory with this kernel. The first call for a version needs the network."""
    recipe = hashlib.sha256(Path(__file__).read_bytes()).hexdigest()
    directory = CACHE / f"linux-{version}-{recipe[:12]}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{directory}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "complete").exists():
            shutil.rmtree(directory, ignore_errors=True)
            _create(RELEASES[version], directory)
            (directory / "complete").touch()
    return directory
