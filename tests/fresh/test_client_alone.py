"""The wheel, and libraftkv by itself, on a Debian 13 that has none of the server's dependencies."""

import re
import shutil
import subprocess

import pytest

from documents import REPOSITORY, blocks, document, section
from lib.cluster import make_directory
from lib.other_systems import why_not
from lib.python_package import GUIDE
from lib.rights import needs_namespaces
from systems import DOWNLOAD, PYTHON_TESTS, System

pytestmark = [pytest.mark.long, needs_namespaces, pytest.mark.skipif(bool(why_not()), reason=why_not() or "")]

INSTALL = "apt-get -qq update; DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends"
FOR_TESTS = "dbus-daemon libsystemd0 openssl protobuf-compiler python3-protobuf python3-pytest-timeout"
# Links the archive's programs to the paths where the tests expect those of a build. An empty file stands for
# raftkv-bench, which these tests do not run.
LINK_PROGRAMS = """
tar --extract --file raftkv-*.tar.gz
mkdir -p build/src/daemon build/src/raftkvctl build/src/bench
ln -sr raftkv-*/files/usr/local/sbin/raftkvd build/src/daemon
ln -sr raftkv-*/files/usr/local/bin/raftkvctl build/src/raftkvctl
touch build/src/bench/raftkv-bench
"""


@pytest.fixture
def system():
    directory = make_directory()
    yield System(directory / "root", "trixie")
    shutil.rmtree(directory)


def test_the_wheel_passes_the_tests_of_the_package_in_a_virtual_environment(system):
    download = f"{system.root}{DOWNLOAD}"
    subprocess.run([REPOSITORY / "scripts/tarball", "--no-sources", download], check=True)
    shutil.rmtree(f"{download}/python")
    system.run(f"{INSTALL} python3-venv > /dev/null", "root")
    assert not [*system.root.glob("usr/lib/*/libraftkv*"), *system.root.glob("usr/lib/*/libprotobuf-c*")]
    install = re.search(r"`(pip install raftkv-.*?)`", document(GUIDE))[1]
    create = "python3 -m venv --system-site-packages venv; . venv/bin/activate"
    locate = "python -c 'import raftkv; print(raftkv.__file__)'"
    assert system.run(f"{create}; {install}; {locate}", system.user)[-1].startswith(f"{DOWNLOAD}/venv/")

    system.run(f"{INSTALL} {FOR_TESTS} > /dev/null", "root")
    tests = f"RAFTKV_BUILD=build RAFTKV_INSTALLED_PACKAGE=yes venv/bin/python -m pytest -q {PYTHON_TESTS}"
    assert re.match(r"\d{2,} passed", system.run(LINK_PROGRAMS + tests, system.user)[-1])


def test_the_library_builds_and_installs_by_itself(system):
    [recipe] = blocks(section("docs/guide/install.md#other-linux-systems", "## Build only libraftkv"), "sh")
    system.run("apt-get -qq update", "root")
    system.run(recipe, system.user)
    assert not any((system.root / "usr/include" / name).exists() for name in ("db.h", "uv.h", "systemd"))
    program = "#include <raftkv.h>\n#include <stdio.h>\nint main(void) { puts(raftkv_error_name(2)); }"
    build = f"cc -xc - $(pkg-config --cflags --libs libraftkv) <<< '{program}'"
    assert system.run(f"{build}; ./a.out; PYTHONPATH=python python3 -c 'import raftkv'", system.user) == [
        "NotFound"
    ]
