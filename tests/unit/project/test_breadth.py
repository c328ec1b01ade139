#!/usr/bin/python3
"""The tests of changed code always run again under sanitizers.

Usage: test_breadth.py REPOSITORY
"""

import importlib
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

REPOSITORY = Path(sys.argv[1]).resolve()
sys.path.insert(0, str(REPOSITORY / "scripts"))
breadth = importlib.import_module("breadth")

EXAMPLES = {
    "src/client/pull/target.c": "test_pull.py",
    "src/client/certificates/certificate_revoke.c": "test_ended_access.py",
    "src/library/replaced.c": "test_replaced_clusters.py",
    "src/config/shared_options.c": "test_shared_settings.py",
    "tests/etcd/test_kv.py": "test_kv.py",
}


def paths(folder, pattern):
    return sorted(str(path.relative_to(REPOSITORY)) for path in (REPOSITORY / folder).rglob(pattern))


TESTS = {path: path for path in paths("tests", "test_*")}


def check_table():
    sources = paths("src", "*.c") + paths("proto", "*.c")
    for folder, prefixes in breadth.TESTS_OF.items():
        assert any(source.startswith(folder) for source in sources), f"{folder} does not exist"
        for prefix in prefixes:
            assert any(test.startswith(f"tests/{prefix}") for test in TESTS), f"no test matches {prefix}"
    for source in sources:
        assert source.startswith(tuple(breadth.TESTS_OF)), f"TESTS_OF names no tests for {source}"


def choose(clone, rotation):
    breadth.REPOSITORY, os.environ["RAFTKV_ROTATION"] = clone, str(rotation)
    breadth.changed_files.cache_clear()
    breadth.digest_of.cache_clear()
    return breadth.under_sanitizers("tests", TESTS)


def in_every_rotation(clone):
    turns = [set(choose(clone, rotation)) for rotation in range(breadth.SHARES)]
    assert set.union(*turns) == set(TESTS)
    return {Path(test).name for test in set.intersection(*turns)} & set(EXAMPLES.values())


def check_choices(directory):
    clone, shallow = directory / "clone", directory / "shallow"

    def git(*words):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        return subprocess.check_output(["git", *identity, *words], cwd=clone, text=True).strip()

    def commit(name, text):
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        (clone / name).write_text(text)
        git("add", ".")
        git("commit", "-m", name)

    (clone / "scripts").mkdir(parents=True)
    shutil.copy(REPOSITORY / "scripts/list-sources", clone / "scripts")
    git("init", "--quiet")
    commit("README.md", "")
    commit("debian/changelog", f"Released at commit {git('rev-parse', 'HEAD')}.")
    assert in_every_rotation(clone) == set()

    for name in [*EXAMPLES, "README.md"]:
        commit(name, "changed")
    git("clone", "--quiet", "--depth=1", clone.as_uri(), shallow)
    assert in_every_rotation(clone) == in_every_rotation(shallow) == set(EXAMPLES.values())

    for check in choose(clone, 0).values():
        check.remember_pass()
    assert in_every_rotation(clone) == set()
    (clone / "src/client/pull/target.c").write_text("not committed")
    assert in_every_rotation(clone) == {"test_pull.py"}


def main():
    check_table()
    if not shutil.which("git"):
        print("skipped: needs git")
        return
    with tempfile.TemporaryDirectory() as directory:
        os.environ.update(RAFTKV_LEDGER=os.devnull, RAFTKV_BASE="")
        breadth.CACHE = Path(directory)
        check_choices(Path(directory))


if __name__ == "__main__":
    main()
