#!/usr/bin/python3
"""scripts/deps on imitations of other systems, and the list of sources without Git.

Usage: test_scripts.py REPOSITORY
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(sys.argv.pop())
SCRIPTS = REPOSITORY / "scripts"
TOOLS = "awk bash cat chmod dirname flock grep rm sed sort xargs".split()
LIBRARIES = "case $2 in raft) echo 0.22.1 ;; *) echo 999 ;; esac"
OLD_LIBRARIES = "case $2 in raft) echo 0.11.3 ;; libsystemd) echo 249 ;; libuv) exit 1 ;; *) echo 99 ;; esac"
OLD_PACKAGES = r"""[ $# != 1 ] || echo "release o=Ubuntu,c=$COMPONENT"
shift; for name; do
    case $name in libsystemd-dev) version=249.11-0ubuntu3 ;; libuv1-dev) continue ;; *) version=1:99-1 ;; esac
    printf '%s:\n  Installed: (none)\n  Candidate: %s\n' $name $version
done"""
BUSY_APT = """case $* in
    *Lock::Timeout*) echo installed nginx >> $PATH/status ;;
    *install*) [ -e $PATH/status ] && echo installed meson >> $PATH/status ;;
    *) exit 100 ;;
esac"""
# Stands for a compiler that defines these macros.
COMPILER = 'case $1 in --version) echo {0} ;; *) exec %s -undef {1} "$@" ;; esac' % shutil.which("cc")
GCC_16, GCC_15 = (COMPILER.format(f"gcc {n}", f"-D__GNUC__={n}") for n in (16, 15))
CLANG_22, CLANG_21 = (COMPILER.format(f"clang {n}", f"-D__GNUC__=4 -D__clang_major__={n}") for n in (22, 21))
INSTALLED = 'if [ $1 = -L ]; then echo looked for the services of $2 >&2; else grep -s . $PATH/status; fi'


class Scripts(unittest.TestCase):
    def setUp(self):
        self.place = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.place)

    def deps(self, programs, user=0, release="VERSION_CODENAME=jammy", job="build", **variables):
        """Runs scripts/deps on a system that has only these shell scripts, a compiler and a few tools."""
        self.setUp()
        for name in TOOLS:
            (self.place / name).symlink_to(shutil.which(name))
        for name, script in {"cc": GCC_16, **programs}.items():
            (self.place / name).write_text(f"#!/bin/sh\n{script}\n")
            (self.place / name).chmod(0o755)
        (self.place / "apt").mkdir()
        (self.place / "os-release").write_text(f"{release}\n")
        script = (REPOSITORY / "scripts/deps").read_text().replace("$EUID", str(user))
        script = re.sub("/etc|/usr/sbin", str(self.place), script)
        command, variables = ["bash", "-c", script, "deps", job], {"PATH": str(self.place), **variables}
        return subprocess.run(command, cwd=SCRIPTS, env=variables, capture_output=True, text=True)

    def assert_names(self, result, packages):
        self.assertEqual(result.returncode, 1, result.stderr)
        self.assertCountEqual(re.findall(r"^  (\S+):", result.stderr, re.MULTILINE), packages.split())

    def test_without_apt_it_goes_on_if_all_is_there(self):
        programs = {"ninja": "", "protoc-c": "", "meson": "echo 1.10.0", "pkg-config": LIBRARIES}
        result = self.deps(programs)
        self.assertEqual((result.returncode, result.stderr), (0, ""))

    def test_without_apt_it_names_all_that_is_missing_or_too_old(self):
        result = self.deps({"protoc-c": "", "meson": "echo 0.61.2", "pkg-config": OLD_LIBRARIES})
        self.assert_names(result, "libraft-dev libsystemd-dev libuv1-dev meson ninja-build")

    def test_apt_installs_nothing_unless_it_offers_all(self):
        result = self.deps({"apt-get": 'echo "called $*" >&2', "dpkg-query": "", "apt-cache": OLD_PACKAGES})
        self.assert_names(result, "libraft-dev libsystemd-dev libuv1-dev")
        self.assertEqual(re.findall("called .*", result.stderr), ["called -qq update"])

    def test_an_old_compiler_gets_one_sentence_and_nothing_is_installed(self):
        programs = {"apt-get": "echo called apt", "dpkg-query": "", "sudo": "echo called sudo"}
        for compiler, release, options, words in [
            (GCC_15, "noble", {}, "needs GCC 16 or clang 22, or later, but found gcc 15"),
            (CLANG_21, "trixie", {"CC": "cc"}, "needs GCC 16 or clang 22, or later, but found clang 21"),
            (CLANG_22, "bookworm", {"job": "package"}, "need GCC 16, or later, but found clang 22"),
            (GCC_15, "trixie", {"job": "tarball", "user": 1000}, "need GCC 16, or later, but found gcc 15"),
        ]:
            result = self.deps({**programs, "cc": compiler}, release=f"VERSION_CODENAME={release}", **options)
            self.assertEqual((result.returncode, result.stdout, result.stderr.count("\n")), (1, "", 1))
            self.assertIn(words, result.stderr)

    def test_it_wants_the_compiler_that_the_release_has_only_if_there_is_none(self):
        for compilers, release, job, wanted in [
            ({"cc": GCC_15}, "bookworm", "build", ["clang-22"]),
            ({"cc": GCC_15}, "resolute", "package", ["gcc-16"]),
            ({"cc": GCC_15, "clang-22": CLANG_22}, "trixie", "build", []),
            ({"cc": GCC_15, "gcc-16": GCC_16}, "bookworm", "package", []),
        ]:
            programs = {"apt-get": "", "dpkg-query": "", "sudo": "", **compilers}
            result = self.deps(programs, 1000, f"VERSION_CODENAME={release}", job)
            found = re.findall(r"(?:gcc|clang)-\d+", result.stdout)
            self.assertEqual((result.returncode, found), (0, wanted), release)

    def test_only_the_known_versions_of_libraft_are_accepted(self):
        programs = {"ninja": "", "protoc-c": "", "meson": "echo 1.3.2"}
        for version, status in {"0.22.0": 0, "0.22.1": 0, "0.22.2": 1, "0.22.10": 1, "0.21.0": 1}.items():
            result = self.deps({**programs, "pkg-config": LIBRARIES.replace("0.22.1", version)})
            self.assertEqual(result.returncode, status, version)

    def test_a_refusal_gives_the_guides_way_to_a_running_node(self):
        guide = (REPOSITORY / "docs/guide/install.md").read_text()
        for component in "main", "universe":
            programs = {"apt-get": "", "dpkg-query": "", "apt-cache": OLD_PACKAGES}
            refusal = self.deps(programs, COMPONENT=component).stderr
            install, start = re.findall("^    (.*)", refusal, re.MULTILINE)
            self.assertIn(f"{install}\n{start}\n", guide)
            self.assertEqual("add-apt-repository universe" in refusal, component == "main")

    def test_it_installs_despite_a_broken_source_and_after_another_installation(self):
        programs = {"apt-get": BUSY_APT, "dpkg-query": INSTALLED, "pkg-config": LIBRARIES, "systemctl": ""}
        result = self.deps({**programs, "apt-cache": r"shift; printf '%s:\n  Candidate: 999\n' $*"})
        self.assertEqual((result.returncode, result.stderr), (0, "looked for the services of meson\n"))

    def test_a_refusal_after_a_failed_update_says_so(self):
        for status in 0, 100:
            result = self.deps({"apt-get": f"exit {status}", "dpkg-query": "", "apt-cache": OLD_PACKAGES})
            self.assertEqual("lists may be incomplete" in result.stderr, status != 0)

    def test_it_says_why_it_calls_sudo_and_keeps_the_proxy(self):
        programs = {"apt-get": "", "dpkg-query": "", "sudo": 'echo "sudo $*"'}
        said, call = self.deps(programs, user=1000, http_proxy="http://me:secret@proxy").stdout.splitlines()
        self.assertIn(" meson ", said)
        self.assertRegex(call, r"^sudo --preserve-env=\S*,http_proxy deps build$")

    def test_it_wants_the_http_parser_that_the_release_has(self):
        for release, parser in {
            "VERSION_CODENAME=bookworm": "libhttp-parser-dev",
            "VERSION_CODENAME=noble": "libhttp-parser-dev",
            "VERSION_CODENAME=wilma UBUNTU_CODENAME=noble": "libhttp-parser-dev",
            "VERSION_CODENAME=trixie": "libllhttp-dev",
            "VERSION_CODENAME=resolute": "libllhttp-dev",
        }.items():
            said = self.deps({"apt-get": "", "dpkg-query": "", "sudo": ""}, 1000, release).stdout
            self.assertEqual(re.findall(r"lib(?:ll)?http\S+", said), [parser], release)

    def test_the_first_commands_install_no_other_system_bus(self):
        command = [REPOSITORY / "scripts/deps", "--list", "quickstart", "demo", "short"]
        listed = subprocess.check_output(command, text=True)
        self.assertEqual(re.findall(r"^dbus.*", listed, re.MULTILINE), ["dbus-daemon"])

    def test_a_wrong_suite_is_refused_before_anything_is_installed(self):
        for word in "bogus", "demo", "-k", "long-bogus":
            result = subprocess.run(["sh", REPOSITORY / "scripts/test", word], capture_output=True, text=True)
            self.assertEqual((result.returncode, result.stdout), (2, ""))
            self.assertIn(f"unknown suite '{word}'", result.stderr)

    def test_it_wants_the_versions_that_the_build_wants(self):
        table = re.search(r"oldest=\((.*?)\)", (REPOSITORY / "scripts/deps").read_text(), re.DOTALL)[1]
        wanted = re.findall(r"version: '>= ([\d.]+)'", (REPOSITORY / "meson.build").read_text())
        self.assertCountEqual(re.findall(r"=([\d.]+)", table), wanted)

    def test_the_directory_for_packages_is_relative_to_the_caller(self):
        scripts = self.place / "clone/scripts"
        scripts.mkdir(parents=True)
        shutil.copy(REPOSITORY / "scripts/package", scripts)
        fakes = {"copy-sources": 'mkdir "$1"', "dpkg-buildpackage": "touch ../a.deb ../a.buildinfo"}
        fakes["compiler"] = ""
        for name, script in fakes.items():
            (scripts / name).write_text(f"#!/bin/sh\n{script}\n")
            (scripts / name).chmod(0o755)
        variables = {**os.environ, "PATH": f"{scripts}:{os.environ['PATH']}"}
        subprocess.check_output(["clone/scripts/package", "out"], cwd=self.place, env=variables)
        self.assertTrue((self.place / "out/a.deb").exists())

    def test_the_help_works_from_another_directory(self):
        for name in "demo", "deps", "package", "quickstart", "test":
            text = subprocess.check_output([f"./{name}", "--help"], cwd=REPOSITORY / "scripts", text=True)
            self.assertIn(f"scripts/{name}", text)

    def test_a_download_is_copied_without_what_a_build_leaves(self):
        download, copy = self.place / "a download", self.place / "a copy"
        sources = [".gitignore", "scripts/copy-sources", "scripts/list-sources", "scripts/build-release"]
        for name in [*sources, "build-test/build.ninja", "scripts/__pycache__/lint.pyc"]:
            (download / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(REPOSITORY / name if name in sources else os.devnull, download / name)
        subprocess.run([download / "scripts/copy-sources", copy], check=True)
        files = [str(path.relative_to(copy)) for path in copy.rglob("*") if path.is_file()]
        self.assertCountEqual(files, sources)


if __name__ == "__main__":
    unittest.main()
