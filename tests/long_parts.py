"""Reads the parts of the long set from long.ini. As a pytest plugin, it selects the tests of $RAFTKV_PART."""

import os
from configparser import ConfigParser
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path


@dataclass
class Part:
    name: str
    kind: str
    patterns: list[str]
    workers: int
    needs: list[str]
    suites: list[str]

    def folders(self) -> list[str]:
        return list(dict.fromkeys(pattern.partition("/")[0] for pattern in self.patterns))


def read_parts() -> dict[str, Part]:
    table = ConfigParser({"kind": "long", "tests": "", "workers": "1", "needs": "", "suites": ""})
    table.read(Path(__file__).with_name("long.ini"))
    rows = {name: table[name] for name in table.sections()}
    return {
        name: Part(
            name, row["kind"], row["tests"].split(), int(row["workers"]), row["needs"].split(),
            row["suites"].split(),
        )
        for name, row in rows.items()
    }  # fmt: skip


PARTS = read_parts()


def part_of(kind: str, test: str) -> str | None:
    """The name of the first part of this kind that has the test, which is named as pytest prints it."""
    for part in PARTS.values():
        if part.kind == kind and any(fnmatchcase(test, f"tests/{pattern}*") for pattern in part.patterns):
            return part.name
    return None


def pytest_collection_modifyitems(items):
    if name := os.environ.get("RAFTKV_PART"):
        items[:] = [item for item in items if part_of(PARTS[name].kind, item.nodeid) == name]
