"""The build directories that the test suites share. Each is built by the first suite that needs it."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent
BUILD_ROOT = Path(os.environ.get("RAFTKV_BUILD_ROOT", REPOSITORY))
LOGS = BUILD_ROOT / "build-logs"

sys.path.insert(0, str(REPOSITORY / "tests"))

from lib.cache import CACHE  # noqa: E402

# -g1 is enough for stack traces, and quicker to build.
CHECKED = "-Ddebug=false -Doptimization=1 -Db_sanitize=address,undefined -Db_lundef=false -Dfuzz=true".split()
OPTIONS = {
    "build-test": ["--buildtype=debugoptimized"],
    "build-long": ["--buildtype=release"],
    # Short fuzz runs do not use compared values, and tracing them would slow down all other tests.
    "build-sanitize": [*CHECKED, "-Dc_args=-g1 -fno-sanitize-coverage=trace-cmp,indirect-calls"],
    "build-fuzz": [*CHECKED, "-Dc_args=-g1"],
    "build-threads": ["-Ddebug=false", "-Doptimization=0", "-Db_sanitize=thread", "-Dc_args=-g1"],
}
WITH_CLANG = ("build-sanitize", "build-fuzz")

# Variants of libraft, and the settings with which scripts/libraft-asserts builds them.
LIBRAFTS: dict[str, dict[str, str]] = {
    "libraft-asserts": {},
    "libraft-fuzz": {"LIBRAFT_SANITIZE": "address,fuzzer-no-link", "CC": "clang"},
}


def use_compiler_cache() -> None:
    """For all builds of this process and its children. Clones in different places share their results."""
    os.environ.setdefault("CCACHE_DIR", str(CACHE / "ccache"))
    os.environ.setdefault("CCACHE_BASEDIR", os.path.commonpath([REPOSITORY, BUILD_ROOT.resolve()]))
    os.environ.setdefault("CCACHE_NOHASHDIR", "1")
    os.environ.setdefault("CCACHE_DEPEND", "1")  # a miss then costs no run of the preprocessor


@contextmanager
def locked(path: Path) -> Iterator[None]:
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{path}.lock", "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def build_libraft(name: str) -> Path:
    """Builds a variant of libraft unless the cache has it, and returns the directory of the library."""
    script, settings = REPOSITORY / "scripts/libraft-asserts", LIBRAFTS[name]
    versions = subprocess.check_output(["dpkg-query", "-W", "libraft-dev"])
    versions += subprocess.check_output([settings.get("CC", "gcc"), "--version"])
    recipe = hashlib.sha256(script.read_bytes() + repr(settings).encode() + versions).hexdigest()
    prefix = CACHE / f"{name}-{recipe[:12]}"
    with locked(prefix):
        if not (prefix / "complete").exists():
            subprocess.run([script, prefix], env={**os.environ, **settings}, check=True)
            (prefix / "complete").touch()
    return prefix / "lib"


def settings_of(name: str) -> dict[str, str]:
    """The environment in which meson sets a build directory up."""
    settings = {"CC_LD": os.environ.get("CC_LD", "mold")}
    if name in WITH_CLANG:
        settings["CC"] = "ccache clang"
        settings["PKG_CONFIG_PATH"] = str(build_libraft("libraft-fuzz") / "pkgconfig")
    return settings


def build(name: str, *targets: str) -> Path:
    """Sets a build directory up, builds the targets or everything, and returns its path."""
    directory = BUILD_ROOT / name
    record = directory / "options"
    settings = settings_of(name)
    options = ["-Dwerror=true", *OPTIONS[name]]
    wanted = repr([options, settings])
    with locked(LOGS / name):
        if not record.exists() or record.read_text() != wanted:
            shutil.rmtree(directory, ignore_errors=True)  # meson cannot change the compiler of a directory
            command = ["meson", "setup", str(directory), str(REPOSITORY), *options]
            subprocess.run(command, env={**os.environ, **settings}, check=True)
            record.write_text(wanted)
        subprocess.run(["ninja", "-C", str(directory), f"-j{os.cpu_count()}", *targets], check=True)
    return directory
