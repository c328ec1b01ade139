#!/usr/bin/python3
"""The tests that run again under sanitizers include those of what a commit changed.

Usage: test_breadth.py REPOSITORY
"""

import importlib
import sys
from pathlib import Path


def main():
    repository = Path(sys.argv[1])
    sys.path.insert(0, str(repository / "scripts"))
    breadth = importlib.import_module("breadth")

    def paths(folder, pattern):
        return sorted(str(path.relative_to(repository)) for path in (repository / folder).rglob(pattern))

    tests = {path: path for path in paths("tests", "test_*")}
    sources = paths("src", "*.c") + paths("proto", "*.c")
    for folder, prefixes in breadth.TESTS_OF.items():
        assert any(source.startswith(folder) for source in sources), f"{folder} does not exist"
        for prefix in prefixes:
            assert any(test.startswith(f"tests/{prefix}") for test in tests), f"no test matches {prefix}"
    for source in sources:
        assert source.startswith(tuple(breadth.TESTS_OF)), f"TESTS_OF names no tests for {source}"

    turns = [breadth.choose(tests, rotation, []) for rotation in range(100, 100 + breadth.SHARES)]
    assert sorted(sum(turns, [])) == list(tests)
    changed = ["src/offline/migrate/new_file.c", "tests/etcd/test_kv.py", "README.md"]
    expected = {"tests/cluster/upgrades/test_migration.py", "tests/etcd/test_kv.py"}
    expected |= {"tests/cluster/recovery/test_disaster.py", "tests/cluster/recovery/test_salvage.py"}
    for rotation, turn in enumerate(turns, 100):
        assert set(breadth.choose(tests, rotation, changed)) == expected | set(turn)
        assert 0 < len(breadth.choose(tests, rotation, sources)) - len(turn) <= breadth.CONCERNED_MAX


if __name__ == "__main__":
    main()
