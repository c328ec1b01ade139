"""README's first commands in new root file systems, from a download, with a container's rights."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

import ubuntu
from documents import REPOSITORY, assert_demo_is_complete, blocks, commands, section
from lib.cluster import free_port, make_directory
from lib.other_systems import bootstrap
from lib.rights import needs_namespaces

pytestmark = [pytest.mark.long, needs_namespaces]

# Debian's release, and who runs the commands there.
SYSTEMS = {
    "bookworm": ("bookworm", "root"),
    "trixie": ("trixie", "newcomer"),
    "testing": ("testing", "root"),
    "ubuntu-24.04": ("trixie", "newcomer"),
    "ubuntu-26.04": ("testing", "newcomer"),
}
IMITATIONS = {"ubuntu-24.04": ubuntu.imitate_24_04, "ubuntu-26.04": ubuntu.imitate_26_04}
# They depend on where CPython switches threads and delivers signals, so they run with each system's version.
PYTHON_TESTS = "tests/cluster/python/test_python_{failures,locks,package,services}.py"
DOWNLOAD = "/srv/my downloads"
PACKAGES_MAX = 230


class System:
    def __init__(self, root, name):
        self.root, self.name, (suite, self.user) = root, name, SYSTEMS[name]
        self.umask, self.allowed_calls, self.python = "022", [], "python3"
        bootstrap(suite, root, [] if self.user == "root" else ["passwd", "sudo"], "--variant=minbase")
        shutil.copy("/etc/hosts", root / "etc")
        subprocess.run([REPOSITORY / "scripts/copy-sources", f"{root}{DOWNLOAD}"], check=True)
        if self.user != "root":
            (root / "etc/sudoers.d/newcomer").write_text(f"{self.user} ALL=(ALL) NOPASSWD: ALL\n")
            self.run(f"/usr/sbin/useradd --create-home {self.user}; chown -R {self.user}: .", "root")
        if name in IMITATIONS:
            IMITATIONS[name](self)

    def run(self, script, user):
        """Shows the output as it comes, and returns it."""
        path = "/usr/sbin:/usr/bin:/sbin:/bin" if user == "root" else "/usr/local/bin:/usr/bin:/bin"
        script = f"umask {self.umask}; {script}"
        container = Path(__file__).with_name("container.py")
        command = [sys.executable, container, self.root, ",".join(self.allowed_calls)]
        command += ["runuser", "-u", user, "--", "env", f"--chdir={DOWNLOAD}", f"PATH={path}"]
        kept = {name: value for name, value in os.environ.items() if re.search("^PATH$|_proxy$", name)}
        lines = []
        with subprocess.Popen(
            [*command, "bash", "-ec", script], env=kept, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
        ) as process:
            try:
                for line in process.stdout:
                    lines.append(line.decode(errors="replace").rstrip())
                    print(lines[-1], flush=True)
                assert process.wait() == 0
            finally:
                process.kill()
        return lines

    def packages(self):
        return (self.root / "var/lib/dpkg/status").read_text().count("\nStatus: install ok installed")

    def measure(self, what, script):
        began, before = time.monotonic(), self.packages()
        lines = self.run(script, self.user)
        added, minutes = self.packages() - before, (time.monotonic() - began) / 60
        print(f"Fresh: {what} on {self.name} as {self.user}: {minutes:.1f} minutes, {added} packages")
        assert added <= PACKAGES_MAX
        return lines


@pytest.fixture(params=SYSTEMS)
def system(request):
    directory = make_directory()
    yield System(directory / "root", request.param)
    shutil.rmtree(directory)


def first_command(number):
    [(_, command, _)] = commands(blocks(section("README.md", "## Try it"), "console")[number])
    return command


def test_the_quick_start_serves_and_the_demo_reuses_its_build(system):
    """The ports are others, because the network is the machine's."""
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


def test_the_short_run_and_the_tests_of_the_python_package_pass(system):
    *_, left_out, totals = system.measure("the short run", first_command(2))
    assert left_out.endswith("scripts/test all")
    assert re.fullmatch(r"\d{3,} passed, 0 failed, \d skipped", totals)
    [version] = system.run(f"{system.python} --version", system.user)
    tests = f"RAFTKV_BUILD=$PWD/build-test {system.python} -m pytest -q {PYTHON_TESTS}"
    assert re.match(r"\d{2,} passed", system.measure(f"the tests with {version}", tests)[-1])


@pytest.mark.parametrize("system", IMITATIONS, indirect=True)
def test_the_packages_build_and_install(system):
    build, install = blocks(section("docs/guide/install.md", "## Install the packages"), "console")[:2]
    script = "\n".join(command for _, command, _ in [*commands(build), *commands(install)])
    lines = system.measure("the packages", f"{script} --yes\n/usr/sbin/raftkvd --version")
    assert any(line.startswith("raftkvd ") for line in lines)
