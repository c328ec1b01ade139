"""Selects the tests that a change can affect, for "scripts/test changed"; see docs/internals/testing.md."""

import ast
import configparser
import os
import re
import subprocess
import sys
from collections.abc import Iterable
from fnmatch import fnmatchcase
from functools import cache
from pathlib import Path
from typing import NamedTuple

import unrun
from unrun import REPOSITORY

TABLE = Path(__file__).with_name("affected.ini")
# These take seconds, and read nearly every file.
ALWAYS = {"unit/project", "unit/references"}
PYTEST_FOLDERS = ["cluster", "etcd", "clients", "vm", "system"]
COMPILED = (".c", ".h", ".proto")
DOCUMENTS = (".md", ".scd")


def git(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Names the Git directory, for the same reason as scripts/list-sources."""
    command = ["git", "--git-dir=.git", *arguments]
    return subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True)


@cache
def changed_files() -> list[str]:
    """The files that are new, changed or deleted since the base, whether or not that is committed."""
    base = os.environ.get("RAFTKV_SINCE") or git("merge-base", "HEAD", "@{upstream}").stdout.strip() or "HEAD"
    differing = git("diff", "-z", "--name-only", "--no-renames", "--end-of-options", base, "--")
    if differing.returncode:
        sys.exit(f"test: cannot compare the files with {base!r}: {differing.stderr.splitlines()[0]}")
    untracked = git("ls-files", "-z", "--others", "--exclude-standard")
    files = sorted({*differing.stdout.split("\0"), *untracked.stdout.split("\0")} - {""})
    if not files:
        sys.exit(f"test: nothing has changed since {base}. To name an earlier commit, set RAFTKV_SINCE.")
    return files


def name_of(path: Path) -> str:
    """The name by which the table knows a file in tests, such as cluster/keys/reads."""
    return str(path.relative_to(REPOSITORY / "tests").parent / re.sub("^(test|fuzz)_", "", path.stem))


def selects(patterns: Iterable[str], name: str) -> bool:
    return any(fnmatchcase(name, pattern) or name.startswith(f"{pattern}/") for pattern in patterns)


@cache
def table() -> dict[str, list[str]]:
    """Maps each path of the table to its patterns, with the groups expanded."""
    parser = configparser.ConfigParser(interpolation=configparser.ExtendedInterpolation())
    parser.optionxform = str  # type: ignore[assignment, method-assign]
    parser.read_string(TABLE.read_text())
    return {path: patterns.split() for paths, patterns in parser["paths"].items() for path in paths.split()}


def row_of(file: str) -> list[str]:
    """The row of the file, or of the closest folder above it."""
    return next((table()[str(path)] for path in (file, *Path(file).parents) if str(path) in table()), [])


@cache
def python_files() -> dict[Path, str]:
    return {path: path.read_text() for path in sorted((REPOSITORY / "tests").rglob("*.py"))}


def is_test(path: Path) -> bool:
    return path.name.startswith(("test_", "fuzz_")) or path.parent.name == "scenarios"


@cache
def imported_words(path: Path) -> set[str]:
    lines = re.findall(r"^ *(?:from|import|pytest_plugins) .*", python_files()[path], re.MULTILINE)
    return set(re.findall(r"\w+", " ".join(lines)))


def users_of(helper: Path) -> list[Path]:
    """The Python files that import a helper, or load it as a plugin. A conftest.py serves its folder."""
    if helper.name in ("conftest.py", "__init__.py"):
        return [path for path in python_files() if path.is_relative_to(helper.parent)]
    return [path for path in python_files() if helper.stem in imported_words(path)]


def tests_that_use(files: Iterable[Path]) -> set[str]:
    """The tests among these files, and those that use the others, directly or not."""
    found, waiting = set(), list(files)
    while waiting:
        if (path := waiting.pop()) not in found:
            found.add(path)
            waiting += users_of(path) if path.suffix == ".py" else []
    return {name_of(path) for path in found if is_test(path)}


class Statement(NamedTuple):
    """A statement at the top level of a Python file."""

    defines: set[str]
    uses: set[str]  # variables, attributes and fixtures
    strings: set[str]  # without docstrings


def summarize(statement: ast.stmt) -> Statement:
    nodes = list(ast.walk(statement))
    uses = {getattr(node, field, "") for node in nodes for field in ("id", "attr", "arg")} - {"", None}
    assigned = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    constants = [node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings]
    defines = {statement.name} if isinstance(statement, (ast.FunctionDef, ast.ClassDef)) else assigned
    return Statement(defines, uses, {value for value in constants if isinstance(value, str)})


@cache
def statements_of(path: Path) -> list[Statement]:
    return [summarize(statement) for statement in ast.parse(python_files()[path]).body]


def tests_that_reach(path: Path, names: set[str]) -> set[str]:
    """The tests that use one of these names, which a file defines or imports. They may do so through other
    definitions of that file, and of the files that import it."""
    reached: set[str] = set()
    while True:
        using = [each for each in statements_of(path) if each.uses & (names | reached)]
        if not (more := {name for each in using for name in each.defines} - reached):
            break
        reached |= more
    if is_test(path):
        return {name_of(path)} if reached else set()
    exported = reached | {name for each in statements_of(path) for name in each.defines & names}
    users = [user for user in users_of(path) if user != path] if exported else []
    return set().union(*(tests_that_reach(user, exported) for user in users))


def spellings(page: str) -> dict[Path, set[str]]:
    """The strings by which each file may name a page: its path, and the rest of its path if the file or a
    helper of it has the beginning, such as "docs/guide/"."""
    found = {path: {page} for path in python_files()}
    for folder in Path(page).parents:
        start = f"{folder}/"
        rest = page.removeprefix(start)
        for path in [path for path, text in python_files().items() if f"{start}{{" in text]:
            for user in [path, *users_of(path)]:
                found[user] |= {rest, rest.removesuffix(".md")}
    return found


def pages_in(statement: Statement) -> set[str]:
    return {string.partition("#")[0] for string in statement.strings}


def tests_that_read(page: str) -> set[str]:
    tests = set()
    for path, strings in spellings(page).items():
        if Path(page).stem in python_files()[path]:  # parsing all files would take seconds
            readers = [statement for statement in statements_of(path) if pages_in(statement) & strings]
            if readers and is_test(path):
                tests.add(name_of(path))
            elif readers:
                tests |= tests_that_reach(path, {name for reader in readers for name in reader.defines})
    return tests


def patterns_for(file: str) -> set[str]:
    path = REPOSITORY / file
    if file.endswith(DOCUMENTS):
        return tests_that_read(file) | set(row_of(file) if file.startswith(("docs/", "man/")) else [])
    if file.startswith("tests/") and (is_test(path) or path.suffix == ".py"):
        return tests_that_use([path]) | set(table().get(file, []))
    return set(row_of(file))


@cache
def patterns() -> set[str]:
    return ALWAYS.union(*map(patterns_for, changed_files()))


def has_only_documents() -> bool:
    return all(file.endswith(DOCUMENTS) for file in changed_files())


def has_compiled_files() -> bool:
    return any(file.endswith(COMPILED) for file in changed_files())


def pytest_files(folder: str) -> list[str]:
    """The selected files below a folder of tests."""
    paths = sorted((REPOSITORY / "tests" / folder).rglob("test_*.py"))
    return [str(path.relative_to(REPOSITORY)) for path in paths if selects(patterns(), name_of(path))]


def names_of_meson_tests(build: Path, suite: str) -> dict[str, set[str]]:
    """Maps each test of a meson suite to its names: those of its files, and SUITE/TEST."""
    return {
        test["name"]: {f"{suite}/{test['name']}"}
        | {name_of(path) for path in files if path.is_relative_to(REPOSITORY / "tests") and is_test(path)}
        for test, files in unrun.meson_tests_with_files(build)
        if f"raftkv:{suite}" in test["suite"]
    }


def meson_tests(build: Path, suite: str) -> list[str]:
    """The selected tests of a meson suite."""
    named = names_of_meson_tests(build, suite)
    return [test for test, names in named.items() if any(selects(patterns(), name) for name in names)]
