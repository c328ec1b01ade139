"""The build directories that the test suites share. Each is built by the first suite that needs it."""

import fcntl
import hashlib
import math
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path

import unrun

REPOSITORY = Path(__file__).resolve().parent.parent
BUILD_ROOT = Path(os.environ.get("RAFTKV_BUILD_ROOT", REPOSITORY)).resolve()
LOGS = BUILD_ROOT / "build-logs"

sys.path.insert(0, str(REPOSITORY / "tests"))

from lib.cache import CACHE  # noqa: E402

# -g1 is enough for stack traces, and quicker to build.
CHECKED = "-Ddebug=false -Doptimization=1 -Db_sanitize=address,undefined -Db_lundef=false -Dfuzz=true".split()
# With %c, the counters are in a mapped file, so those of a killed node count too. All processes of a program
# share that file (%m).
PROFILES = BUILD_ROOT / "build-coverage/profiles"
PROFILING = shlex.quote(f"-fprofile-instr-generate={PROFILES}/%m%c.profraw")
COUNTING = f"{PROFILING} -fcoverage-mapping -fprofile-update=atomic -mllvm -runtime-counter-relocation"
# Short fuzz runs do not use compared values, and tracing them would slow down all other tests. So would the
# stack frames on the heap with which ASan finds a use after a return. build-fuzz has both.
QUICKER = "-fno-sanitize-coverage=trace-cmp,indirect-calls -fsanitize-address-use-after-return=never"
OPTIONS = {
    "build-long": ["--buildtype=release"],
    "build-sanitize": [*CHECKED, f"-Dc_args=-g1 {QUICKER}"],
    "build-fuzz": [*CHECKED, "-Dc_args=-g1"],
    "build-coverage": ["--buildtype=plain", f"-Dc_args=-O1 {COUNTING}", f"-Dc_link_args={PROFILING}"],
    "build-threads": ["-Ddebug=false", "-Doptimization=0", "-Db_sanitize=thread", "-Dc_args=-g1"],
}
CLANG = "clang-22"
WITH_FUZZER = ("build-sanitize", "build-fuzz")
WITH_CLANG = (*WITH_FUZZER, "build-coverage")

# Variants of libraft, and the settings with which scripts/libraft-asserts builds them.
LIBRAFTS: dict[str, dict[str, str]] = {
    "libraft-asserts": {},
    "libraft-fuzz": {"LIBRAFT_SANITIZE": "address,fuzzer-no-link", "CC": CLANG},
}
EXIT_STATUS_NO_SOURCE = 77


def cores() -> int:
    """The number of usable processors. It respects the cgroup's CPU quota, because a container sees all
    processors of its machine even if it may use only some."""
    count = len(os.sched_getaffinity(0))
    with suppress(OSError, ValueError):
        quota, period = map(int, Path("/sys/fs/cgroup/cpu.max").read_text().split())
        count = min(count, math.ceil(quota / period))
    return count


def test_flags() -> str:
    """The compiler flags of build-test. A whole run builds the packages with the same flags, so that ccache
    has their objects."""
    return "-O2 -g" + ("" if "RAFTKV_WARNINGS_PASS" in os.environ else " -Werror")


def options_of(name: str) -> list[str]:
    if name == "build-test":
        return ["--buildtype=plain", f"-Dc_args={test_flags()}"]
    return ["-Dwerror=true", *OPTIONS[name]]


def use_compiler_cache() -> None:
    """Configures ccache for all builds of this process and its children. Clones in different directories
    share their cached objects."""
    os.environ.setdefault("CCACHE_DIR", str(CACHE / "ccache"))
    os.environ.setdefault("CCACHE_BASEDIR", os.path.commonpath([REPOSITORY, BUILD_ROOT]))
    os.environ.setdefault("CCACHE_NOHASHDIR", "1")
    os.environ.setdefault("CCACHE_DEPEND", "1")  # a miss then costs no run of the preprocessor


@contextmanager
def locked(path: Path) -> Iterator[None]:
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{path}.lock", "w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


def cached_library(
    script: Path, prefix: Path, settings: dict[str, str], skip: tuple[str, str]
) -> Path | None:
    """Lets the script fill `prefix` unless it has done so already, and returns the directory of the library.
    If the script finds no source, records `skip` (what is skipped, and why), and returns None."""
    with locked(prefix):
        if not (prefix / "complete").exists():
            result = subprocess.run([script, prefix], env={**os.environ, **settings})
            if result.returncode == EXIT_STATUS_NO_SOURCE:
                unrun.record_skip(*skip)
                return None
            result.check_returncode()
            (prefix / "complete").touch()
    return prefix / "lib"


@cache
def build_libraft(name: str) -> Path | None:
    """Builds a variant of libraft unless the cache has it, and returns the directory of the library.
    Returns None if this system does not offer the source."""
    script, settings = REPOSITORY / "scripts/libraft-asserts", LIBRAFTS[name]
    versions = subprocess.check_output(["pkg-config", "--modversion", "raft"])
    versions += subprocess.check_output([settings.get("CC", "gcc"), "--version"])
    recipe = hashlib.sha256(script.read_bytes() + repr(settings).encode() + versions).hexdigest()
    prefix = CACHE / f"{name}-{recipe[:12]}"
    skip = ("libraft's assertions", "needs the source package of libraft")
    return cached_library(script, prefix, settings, skip)


@cache
def fetch_llhttp() -> Path | None:
    """Provides llhttp on a system that lacks it, and returns the directory of the library. Returns None if
    the system has llhttp, or if it cannot be fetched."""
    if subprocess.run(["pkg-config", "--exists", "libllhttp"]).returncode == 0:
        return None
    skip = ("the tests with llhttp", "needs Debian 13's package of llhttp")
    return cached_library(REPOSITORY / "scripts/fetch-llhttp", CACHE / "llhttp", {}, skip)


def settings_of(name: str) -> dict[str, str]:
    """The environment in which meson sets a build directory up."""
    settings = {"CC_LD": os.environ.get("CC_LD", "mold")} if shutil.which("mold") else {}
    if name in WITH_CLANG:
        settings["CC"] = f"ccache {CLANG}" if shutil.which("ccache") else CLANG
    else:
        settings["CC"] = subprocess.check_output([REPOSITORY / "scripts/compiler"], text=True).strip()
    libraries = [build_libraft("libraft-fuzz"), fetch_llhttp()] if name in WITH_FUZZER else []
    if any(libraries):
        settings["PKG_CONFIG_PATH"] = ":".join(str(path / "pkgconfig") for path in libraries if path)
    return settings


def build(name: str, *targets: str) -> Path:
    """Sets a build directory up, builds the targets or everything, and returns its path."""
    directory = BUILD_ROOT / name
    record = directory / "options"
    settings, options = settings_of(name), options_of(name)
    wanted = repr([options, settings])
    with locked(LOGS / name):
        if not record.exists() or record.read_text() != wanted:
            shutil.rmtree(directory, ignore_errors=True)  # meson cannot change the compiler of a directory
            command = ["meson", "setup", str(directory), str(REPOSITORY), *options]
            subprocess.run(command, env={**os.environ, **settings}, check=True)
            record.write_text(wanted)
        # Use the locale in which the packages are built, because ccache shares no results between locales.
        command = ["env", "LC_ALL=C.UTF-8", "ninja", "-C", str(directory), f"-j{cores()}", *targets]
        status = subprocess.run(command).returncode
    if status:
        raise subprocess.CalledProcessError(status, f"ninja -C {name}")
    return directory


def build_selected(name: str, is_needed: Callable[[dict], bool]) -> Path:
    """Builds the product, and the targets that `is_needed` selects from meson's descriptions."""
    directory = build(name, "build.ninja")
    targets = [
        each for each in unrun.introspect(directory, "targets") if each["installed"] or is_needed(each)
    ]
    return build(name, *(os.path.relpath(target["filename"][0], directory) for target in targets))


def build_for_tests(suite: str, names: Sequence[str] = (), name: str = "build-test") -> Path:
    """Builds the product, and the targets on which the named tests of a meson suite depend. Without names,
    builds the targets for all tests of the suite."""
    directory = build(name, "build.ninja")
    tests = [test for test in unrun.introspect(directory, "tests") if f"raftkv:{suite}" in test["suite"]]
    needed = {target for test in tests if not names or test["name"] in names for target in test["depends"]}
    return build_selected(name, lambda target: target["id"] in needed)


def build_for_pytest(name: str) -> Path:
    """Builds the product, and the programs that the tests of real nodes run."""
    folders = {REPOSITORY / folder for folder in ("bench", "examples/c", "tests/lib/programs")}
    return build_selected(name, lambda target: Path(target["defined_in"]).parent in folders)
