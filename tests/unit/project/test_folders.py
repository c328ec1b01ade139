#!/usr/bin/python3
"""The folders of src include each other exactly as the architecture page says, and only downwards.

Usage: test_folders.py REPOSITORY
"""

import re
import sys
from pathlib import Path

PAGE = "docs/internals/architecture.md"
COMMON = {"proto", "cluster", "base"}  # the folders above these do not list them
ROW = re.compile(r"^\|[^|]*\| `(\w+)` \|[^|]*\|([\w, ]*)\|$", re.MULTILINE)


def included_by(folder):
    text = "".join(file.read_text() for file in folder.rglob("*.[ch]"))
    return set(re.findall(r'#include "(\w+)/', text)) - {folder.name}


def faults_of_client(client):
    """The first comment of raftkvctl.c lists the client's folders, one layer a line."""
    layers = re.findall(r"^ \*   (\w[\w, ]*)$", (client / "raftkvctl.c").read_text(), re.MULTILINE)
    depth = {name: number for number, layer in enumerate(layers) for name in layer.split(", ")}
    for file in sorted(client.glob("*/*.[ch]")):
        for used in set(re.findall(r'#include "raftkvctl/(\w+)/', file.read_text())) - {file.parent.name}:
            if depth[used] <= depth[file.parent.name]:
                yield f"{file} includes raftkvctl/{used}, which is not below its folder"


def faults_of_libraft(sources):
    private = re.compile(
        r"(?<!d)raft(\.|->)(\w+_state|trail|snapshot|election_timer_start|last_stored|[\w.]+ = )"
    )
    for file in sources.rglob("*.[ch]"):
        if file.name != "libraft.h" and private.search(file.read_text()):
            yield f"{file} uses libraft's internals, which only src/raft/libraft.h may"


def faults_of(repository):
    yield from faults_of_libraft(repository / "src")
    yield from faults_of_client(repository / "src/raftkvctl")
    rows = ROW.findall((repository / PAGE).read_text())
    order = [name for name, _ in rows]
    folders = sorted(path.name for path in (repository / "src").iterdir() if path.is_dir())
    if sorted(order) != folders:
        yield f"src has {folders}, but {PAGE} lists {sorted(order)}"
    for number, (name, cell) in enumerate(rows):
        listed = set(re.findall(r"\w+", cell))
        found = included_by(repository / "src" / name) - (set() if name in COMMON else COMMON)
        if found != listed:
            yield f"src/{name} includes {sorted(found)}, but {PAGE} lists {sorted(listed)}"
        if above := found.intersection(order[:number]):
            yield f"src/{name} includes folders above it: {sorted(above)}"
    for file in (repository / "src/raftkvctl").rglob("*.[ch]"):
        if re.search(r'#include "library/(?!raftkv\.h|internal\.h)', file.read_text()):
            yield f"{file} may include only raftkv.h and internal.h of the library"


if __name__ == "__main__":
    sys.exit("\n".join(faults_of(Path(sys.argv[1]))) or 0)
