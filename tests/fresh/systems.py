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
