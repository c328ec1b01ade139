"""README's first commands in new root file systems, from a download, with a container's rights."""

import re
import shutil

import pytest

from documents import assert_demo_is_complete, blocks, commands, section
from lib.cluster import free_port, make_directory
from lib.rights import needs_namespaces
from systems import IMITATIONS, PYTHON_TESTS, SYSTEMS, System

pytestmark = [pytest.mark.long, needs_namespaces]


@pytest.fixture(params=SYSTEMS)
def system(request):
    directory = make_directory()
    yield System(directory / "root", request.param)
    shutil.rmtree(directory)


def first_command(number):
    [(_, command, _)] = commands(blocks(section("README.md", "## Try it"), "console")[number])
    return command


def test_the_quick_start_serves_and_the_demo_reuses_its_build(system):
    """Uses free ports instead of the default ones, because the container shares the machine's network."""
    start = f"{first_command(0)} --ports={free_port()},{free_port()},{free_port()}"
    follow = "sed -n '/^raftkv is running/,$s/^    //p' /tmp/printed | bash -e"
    for what in "the quick start", "its second run":
        lines = system.measure(what, f"{start} | tee /tmp/printed | tail; {follow}")
        *_, put, get, python, busctl, stop = lines
        assert put.startswith("revision ") and get == python == "hello"
        assert busctl.startswith('st "hello" ') and stop.startswith("raftkv has stopped")
    demo = system.measure("the demo", first_command(1))
    assert "ninja: no work to do." in demo
    assert_demo_is_complete("\n".join(demo))


@pytest.mark.parametrize("system", [name for name in SYSTEMS if name != "container"], indirect=True)
def test_the_short_run_and_the_tests_of_the_python_package_pass(system):
    *_, left_out, totals = lines = system.measure("the short run", first_command(2))
    assert left_out.endswith("scripts/test all")
    [skipped] = re.findall(r"^\d{3,} passed, 0 failed, (\d+) skipped$", totals)
    assert int(skipped) < 10 and "needs dbus-broker" not in "\n".join(lines)
    [version] = system.run(f"{system.python} --version", system.user)
    tests = f"RAFTKV_BUILD=$PWD/build-test {system.python} -m pytest -q {PYTHON_TESTS}"
    assert re.match(r"\d{2,} passed", system.measure(f"the tests with {version}", tests)[-1])


@pytest.mark.parametrize("system", IMITATIONS, indirect=True)
def test_the_packages_build_and_install(system):
    build, install = blocks(
        section("docs/guide/install.md#debian-and-ubuntu", "## Install the packages"), "console"
    )[:2]
    script = "\n".join(command for _, command, _ in [*commands(build), *commands(install)])
    lines = system.measure("the packages", f"{script} --yes\n/usr/sbin/raftkvd --version")
    assert any(line.startswith("raftkvd ") for line in lines)
