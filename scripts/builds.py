"""The build directories that the test suites share. Each is built by the first suite that needs it."""

import fcntl
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent
BUILD_ROOT = Path(os.environ.get("RAFTKV_BUILD_ROOT", REPOSITORY))
LOGS = BUILD_ROOT / "build-logs"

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


@contextmanager
def locked(name: str) -> Iterator[None]:
    LOGS.mkdir(parents=True, exist_ok=True)
    with open(LOGS / f"{name}.lock", "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def build_libraft(name: str) -> Path:
    """Builds a variant of libraft unless it exists, and returns the directory of the library."""
    prefix = BUILD_ROOT / name
    with locked(name):
        if not (prefix / "lib").exists():
            command = [REPOSITORY / "scripts/libraft-asserts", prefix]
            subprocess.run(command, env={**os.environ, **LIBRAFTS[name]}, check=True)
    return prefix / "lib"


def set_up(name: str, directory: Path) -> None:
    environment = dict(os.environ)
    if shutil.which("mold"):
        environment.setdefault("CC_LD", "mold")
    if name in WITH_CLANG:
        environment["CC"] = "clang"
        environment["PKG_CONFIG_PATH"] = str(build_libraft("libraft-fuzz") / "pkgconfig")
    command = ["meson", "setup", str(directory), str(REPOSITORY), *OPTIONS[name]]
    shutil.rmtree(directory, ignore_errors=True)  # meson cannot change the compiler of a directory
    subprocess.run(command, env=environment, check=True)


def build(name: str, *targets: str) -> Path:
    """Sets a build directory up, builds the targets or everything, and returns its path."""
    directory = BUILD_ROOT / name
    record = directory / "options"
    with locked(name):
        if not record.exists() or record.read_text() != repr(OPTIONS[name]):
            set_up(name, directory)
            record.write_text(repr(OPTIONS[name]))
        subprocess.run(["ninja", "-C", str(directory), f"-j{os.cpu_count()}", *targets], check=True)
    return directory
