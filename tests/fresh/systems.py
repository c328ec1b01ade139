"""New root file systems with a download of the sources, in which commands run with a container's rights."""

import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import ubuntu
from documents import REPOSITORY
from lib.other_systems import bootstrap

# Debian's release, and who runs the commands there.
SYSTEMS = {
    "container": ("bookworm", "root"),
    "bookworm": ("bookworm", "root"),
    "trixie": ("trixie", "newcomer"),
    "testing": ("testing", "root"),
    "ubuntu-24.04": ("trixie", "newcomer"),
    "ubuntu-26.04": ("testing", "newcomer"),
}
IMITATIONS = {"ubuntu-24.04": ubuntu.imitate_24_04, "ubuntu-26.04": ubuntu.imitate_26_04}
# These tests run with each system's Python, because they depend on where CPython switches threads and
# delivers signals.
PYTHON_TESTS = "tests/cluster/python/test_python_{failures,locks,package,services}.py"
DOWNLOAD = "/srv/my downloads"
PACKAGES_MAX = 230


def copy_compiler(root):
    """Makes this machine's GCC 16 the root's cc. One from the distribution is left to the root's own apt."""
    command = subprocess.check_output([REPOSITORY / "scripts/compiler", "gcc"], text=True).split()
    said = subprocess.check_output([*command, "-v"], stderr=subprocess.STDOUT, text=True)
    driver = Path(shutil.which(re.search("^COLLECT_GCC=(.*)", said, re.MULTILINE)[1])).resolve()
    if driver.parent == Path("/usr/bin"):
        return
    subprocess.run(["cp", "--archive", "--parents", driver.parents[1], root], check=True)
    wrapper = root / "usr/local/bin/gcc-16"
    wrapper.write_text(f'#!/bin/sh\nexec {driver} --sysroot=/ "$@"\n')
    wrapper.chmod(0o755)
    wrapper.with_name("cc").symlink_to(wrapper.name)


def add_security_updates(root):
    """Debian's image for containers has this source, from which Debian 12 gets clang 22."""
    sources = root / "etc/apt/sources.list"
    _, mirror, suite, *_ = sources.read_text().split()
    mirror = os.environ.get("DEBIAN_SECURITY_MIRROR", f"{mirror}-security")
    sources.write_text(f"{sources.read_text()}deb {mirror} {suite}-security main\n")


class System:
    def __init__(self, root, name):
        self.root, self.name, (suite, self.user) = root, name, SYSTEMS[name]
        self.umask, self.allowed_calls, self.python = "022", [], "python3"
        bootstrap(suite, root, [] if self.user == "root" else ["passwd", "sudo"], "--variant=minbase")
        shutil.copy("/etc/hosts", root / "etc")
        if name == "container":  # as in the installation guide: scripts/deps has to install a compiler
            add_security_updates(root)
        else:
            copy_compiler(root)
        subprocess.run([REPOSITORY / "scripts/copy-sources", f"{root}{DOWNLOAD}"], check=True)
        if self.user != "root":
            (root / "etc/sudoers.d/newcomer").write_text(f"{self.user} ALL=(ALL) NOPASSWD: ALL\n")
            self.run(f"/usr/sbin/useradd --create-home {self.user}; chown -R {self.user}: .", "root")
        if name in IMITATIONS:
            IMITATIONS[name](self)

    def run(self, script, user):
        """Shows the output as it comes, and returns it."""
        path = "/usr/local/bin:/usr/bin:/bin" + (":/usr/sbin:/sbin" if user == "root" else "")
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
