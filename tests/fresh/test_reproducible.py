"""Two builds of the same sources give the same files, when compared as the installation guide says."""

import os
import shutil
import subprocess

import pytest

from documents import REPOSITORY, blocks, section
from lib.cluster import make_directory
from lib.other_systems import why_not

pytestmark = [pytest.mark.long, pytest.mark.skipif(bool(why_not()), reason=why_not() or "")]

[RECIPE] = blocks(section("docs/guide/upgrades.md#what-the-packages-do", "## Verify a build"), "sh")
# Runs a command with a clock that is a day ahead. It cannot be behind, because the files keep their real
# times. It cannot be far ahead either, because apt would refuse its lists as expired.
TOMORROW = ["env", "NO_FAKE_STAT=1", "faketime", "-f", "+25h"]


@pytest.fixture
def directory():
    path = make_directory()
    yield path
    shutil.rmtree(path)


def copy_sources(clone):
    subprocess.run([REPOSITORY / "scripts/copy-sources", clone], check=True)
    return clone


def build_first(directory):
    """Builds the packages and the archives, and returns the directory that holds them."""
    clone, given = copy_sources(directory / "first"), directory / "raftkv-given"
    for script in "package", "tarball":
        subprocess.run([clone / "scripts" / script, given], check=True)
    for record in [given / "build.log", *given.glob("*.buildinfo")]:
        record.unlink()
    return given


def run_elsewhere(directory, script):
    """Runs the script in a clone with old files, other permissions, another locale and time zone, on another
    day, and without the compiler's cache."""
    clone, temporary = directory / "the second clone", directory / "another-temporary-directory"
    if not clone.exists():
        temporary.mkdir()
        aging = "chmod -R go-rwx .; find . -exec touch --date=2001-01-01 {} +"
        subprocess.run(aging, shell=True, cwd=copy_sources(clone), check=True)
    variables = os.environ | {"CCACHE_DISABLE": "1", "TMPDIR": str(temporary), "TZ": "NZST-12", "LC_ALL": "C"}
    command = [*TOMORROW, "bash", "-ec", script.replace("/tmp/", f"{directory}/")]
    return subprocess.run(command, cwd=clone, env=variables, umask=0o077, stdout=subprocess.PIPE, text=True)


def test_a_second_build_is_identical_and_a_changed_file_is_reported(directory):
    given = build_first(directory)
    assert [len(list(given.glob(pattern))) for pattern in ("raftkv_*.deb", "*.tar.gz", "*.whl")] == [1, 1, 1]
    result = run_elsewhere(directory, RECIPE)
    assert result.returncode == 0, result.stdout
    assert result.stdout.count(": OK\n") == len(list(given.iterdir()))

    wheel = next(given.glob("*.whl"))
    wheel.write_bytes(wheel.read_bytes() + b"\0")
    result = run_elsewhere(directory, RECIPE.splitlines()[-1])
    assert result.returncode != 0 and f"{wheel.name}: FAILED" in result.stdout
