"""All releases, whose data must open, and the few whose programs the tests run."""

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
    "00a60164": 10,
}
OLDEST, LAST_0_1, *_, LATEST = RELEASES
COMPATIBLE = [commit for commit, protocol in RELEASES.items() if protocol >= 10]  # they link with ours
TOO_OLD = "ea18798a"  # the newest release whose nodes are refused
WITH_KNOWN_FAULTS = ["8426d4df", "fbf9cda7"]  # long tests show that they find the faults of 0.5.0 and 0.6.0
EXIT_STATUS_NO_HISTORY = 77


def releases_to_build():
    """Tests of stored data need none of them; see lib.recordings."""
    return [*WITH_KNOWN_FAULTS, TOO_OLD, *COMPATIBLE] if os.environ.get("RAFTKV_FULL") else [LATEST]


def build_command(commit, what="programs"):
    flags = "" if commit == LATEST else "-g0"  # only abidiff reads debug information
    return ["env", f"DEB_CFLAGS_APPEND={flags}", REPOSITORY / "scripts/build-release", commit, what, CACHE]


@cache
def build_any_release(commit, what="programs"):
    """The directory with the programs or packages of a release. Skips the test in a shallow clone."""
    result = subprocess.run(build_command(commit, what), capture_output=True, text=True)
    if result.returncode == EXIT_STATUS_NO_HISTORY:
        pytest.skip(f"needs the Git history: {result.stderr.strip()}")
    assert result.returncode == 0, result.stderr[-4000:]
    return Path(result.stdout.strip())


def build_release(commit, what="programs"):
    """Like build_any_release(), but also skips the test if this run does not build the release."""
    if commit not in releases_to_build():
        assert not os.environ.get("RAFTKV_FULL"), f"no run builds {commit}"
        pytest.skip("left out: their release is built only with RAFTKV_FULL=yes")
    return build_any_release(commit, what)
