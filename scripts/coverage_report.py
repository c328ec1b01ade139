"""Sums llvm-cov's counts of lines and branches for each folder: the report of the suite "coverage"."""

import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

import unrun
from builds import PROFILES, REPOSITORY

ASSERTION = re.compile(r"^ *check\(.*?\);", re.MULTILINE | re.DOTALL)
LISTED_SUBFOLDERS = ["src/service/auth"]
LINE, BRANCH = "DA", "BRDA"  # the records of lcov's format


def llvm_cov(build: Path, *words: str) -> str:
    """Runs llvm-cov on the installed programs. A function's counts add up over all programs that have it."""
    targets = unrun.introspect(build, "targets")
    kinds = ("executable", "shared library")
    first, *others = (each["filename"][0] for each in targets if each["installed"] and each["type"] in kinds)
    command = ["llvm-cov-22", *words, f"-instr-profile={build}/merged.profdata", first]
    command += [*(f"-object={other}" for other in others), r"-ignore-filename-regex=\.pb-c\."]
    return subprocess.check_output(command, text=True)


def lines_of_assertions(text: str) -> Iterator[int]:
    for found in ASSERTION.finditer(text):
        yield from range(text.count("\n", 0, found.start()) + 1, text.count("\n", 0, found.end()) + 2)


def folders_of(source: Path) -> list[str]:
    name = Path(os.path.relpath(source.resolve(), REPOSITORY))
    if name.parts[0] != "src":
        return []
    top = "/".join(name.parts[:2])
    return [top, *filter(name.is_relative_to, LISTED_SUBFOLDERS), "total"]


def share(reached: list[bool]) -> str:
    return f"{sum(reached) / (len(reached) or 1):8.1%} of {len(reached):6}"


def print_report(build: Path) -> None:
    subprocess.run(["llvm-profdata-22", "merge", "-o", build / "merged.profdata", PROFILES], check=True)
    reached: dict[str, dict[str, list[bool]]] = defaultdict(lambda: {LINE: [], BRANCH: []})
    for section in llvm_cov(build, "export", "-format=lcov").split("SF:")[1:]:
        source = Path(section.partition("\n")[0])
        assertions, folders = set(lines_of_assertions(source.read_text())), folders_of(source)
        for kind, line, count in re.findall(rf"^({LINE}|{BRANCH}):(\d+),(?:.*,)?(.+)", section, re.MULTILINE):
            if int(line) not in assertions:
                for folder in folders:
                    reached[folder][kind].append(count not in ("0", "-"))
    print(f"{'FOLDER':18}{'LINES':>18}{'BRANCHES':>18}")
    for folder, kinds in sorted(reached.items()):
        print(f"{folder:18}{share(kinds[LINE])}{share(kinds[BRANCH])}")
    llvm_cov(build, "show", "-format=html", "-show-branches=count", f"-output-dir={build}/html")
    print(f"The annotated sources are in {build}/html/index.html")
