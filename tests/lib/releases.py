"""The releases whose programs, data and interfaces must keep working."""

import os
import subprocess
from functools import cache
from pathlib import Path

import pytest

from .cache import CACHE

REPOSITORY = Path(__file__).resolve().parents[2]

# The commit of each release, oldest first, and the protocol version that it speaks.
RELEASES = {
    "ab75a3c": 1,
    "b138947": 3,
    "25ad945d": 5,
    "09b409b0": 6,
    "d694d49f": 7,
    "8426d4df": 8,
    "fbf9cda7": 8,
    "16e22f13": 8,
    "32cdb90d": 8,
    "21ec84d5": 8,
    "c808d954": 8,
    "7d466792": 9,
    "ea18798a": 9,
}
OLDEST, LAST_0_1, RELEASE_0_2, *FROM_0_3 = RELEASES
LATEST = FROM_0_3[-1]
WITH_REPAIRS = FROM_0_3[1:]
EXIT_STATUS_NO_HISTORY = 77


def releases_to_build():
    """All releases in a full run, and otherwise three. The migration tests start from LAST_0_1."""
    return list(RELEASES) if os.environ.get("RAFTKV_FULL") else [OLDEST, LAST_0_1, LATEST]


def build_command(commit, what="programs"):
    flags = "" if commit == LATEST else "-g0"  # only abidiff reads debug information
    return ["env", f"DEB_CFLAGS_APPEND={flags}", REPOSITORY / "scripts/build-release", commit, what, CACHE]


@cache
def build_release(commit, what="programs"):
    """The directory with the programs or packages of a release. Skips the test in a shallow clone, and if
    this run does not build the release."""
    if commit not in releases_to_build():
        pytest.skip("left out: their release is built only with RAFTKV_FULL=yes")
    result = subprocess.run(build_command(commit, what), capture_output=True, text=True)
    if result.returncode == EXIT_STATUS_NO_HISTORY:
        pytest.skip(f"needs the Git history: {result.stderr.strip()}")
    assert result.returncode == 0, result.stderr[-4000:]
    return Path(result.stdout.strip())
