"""Checks new files with clang-format, clang-tidy, shellcheck, flake8, mypy and eslint: the suite "lint".

Files that scripts/lint-exempt lists are left alone: those of the first release. The list is part of the
repository, so a shallow clone checks the same files.
"""

import re
import shutil
import subprocess
from collections.abc import Container
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import sets
from builds import REPOSITORY, cores

# Other versions format the same code differently, and have other checks.
FORMAT, TIDY = "clang-format-22", "clang-tidy-22"
ONLY_IN_GCC = "-fzero-init-padding-bits=all"
MYPY = ["--disallow-untyped-defs", "--ignore-missing-imports", "--follow-imports=silent"]
MYPY += ["--scripts-are-modules"]  # otherwise all programs without a suffix have the same module name
# A Node.js that is not Debian's does not search Debian's modules by itself.
ESLINT = ["env", "NODE_PATH=/usr/share/nodejs", "/usr/bin/eslint", "--format=unix"]


def language(path: Path) -> str:
    """Returns "c", "h", "sh", "py" or "js", according to the file's suffix or first line, or else ""."""
    if path.suffix in (".c", ".h", ".sh", ".py", ".js"):
        return path.suffix[1:]
    if path.suffix or not path.is_file() or path.is_symlink():
        return ""
    with path.open("rb") as file:
        first = file.readline(100)
    interpreter = re.match(rb"#!.*\b(bash|sh|python3)\b", first)
    return {b"python3": "py"}.get(interpreter[1], "sh") if interpreter else ""


def new_files() -> dict[str, list[str]]:
    """The files to check, by language. They include files that Git does not track yet."""
    exempt = set((REPOSITORY / "scripts/lint-exempt").read_text().split("\n"))
    found: dict[str, list[str]] = {"c": [], "h": [], "sh": [], "py": [], "js": []}
    listed = subprocess.check_output([REPOSITORY / "scripts/list-sources"], text=True).split("\0")
    for name in sorted(set(listed) - exempt - {""}):
        if kind := language(REPOSITORY / name):
            found[kind].append(name)
    return found


def code_of(source: str) -> list[str]:
    """The words of a C source, without its comments and includes."""
    literal_or_comment = r"""("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')|/\*(?! NOLINT).*?\*/"""
    source = re.sub(r"^#include .*", "", source, flags=re.MULTILINE)
    return re.sub(literal_or_comment, lambda match: match[1] or " ", source, flags=re.DOTALL).split()


def has_other_code(name: str, released_as: str) -> bool:
    command = ["git", "--git-dir=.git", "show", released_as]
    released = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True).stdout
    return code_of(released) != code_of((REPOSITORY / name).read_text())


def sources_to_analyze(sources: list[str]) -> list[str]:
    """Selects the sources for clang-tidy, which is slow: only those whose code differs from the latest
    release. Selects all in the test run for a release, and if the Git history is missing."""
    release = re.findall(r"Released at commit (\w+)", (REPOSITORY / "debian/changelog").read_text())[0]
    git = "git --git-dir=.git"
    command = f"{git} diff --name-status --find-renames -l0 {release} --"
    command += f" && {git} ls-files --others --exclude-standard"
    changed = subprocess.run(command, shell=True, cwd=REPOSITORY, capture_output=True, text=True)
    if sets.is_full() or changed.returncode:
        return sources
    rows = [line.split("\t") for line in changed.stdout.splitlines()]
    former_names = {row[-1]: row[1] if len(row) == 3 else row[-1] for row in rows}
    candidates = sorted(set(sources) & set(former_names))
    return [name for name in candidates if has_other_code(name, f"{release}:{former_names[name]}")]


def run(command: list[str]) -> str:
    """Runs a linter. Returns its output if it fails, and otherwise an empty string."""
    result = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True)
    if result.returncode == 0:
        return ""
    return f"{result.stdout}{result.stderr}{command[0]} ended with status {result.returncode}\n"


def clang_tidy(sources: list[str], headers: list[str], build: Path) -> str:
    """Runs clang-tidy. Headers are checked in the sources that include them. For a source that this build
    leaves out, such as a fuzz target, clang-tidy takes the compiler options of a similar one."""
    pattern = "|".join(re.escape(name) for name in headers) or "none"
    database = build / "lint/compile_commands.json"
    database.parent.mkdir(exist_ok=True)
    database.write_text((build / database.name).read_text().replace(ONLY_IN_GCC, ""))
    command = [TIDY, "-p", str(database.parent), "--quiet", f"--header-filter=({pattern})$"]
    folders = (REPOSITORY, REPOSITORY / "src", build / "proto", build / "proto/etcd")
    command += [f"--extra-arg=-I{folder}" for folder in folders]
    with ThreadPoolExecutor(cores()) as pool:
        return "".join(pool.map(run, ([*command, name] for name in sources)))


def lint(build: Path, only: Container[str] | None = None) -> dict[str, str | None]:
    """Runs the linters on all files, or only on the given ones. Maps each tool that has a file to check to
    its complaints, or to None if the tool is missing. `build` says how each C file is compiled.
    """

    every = new_files()
    files = {kind: [name for name in names if only is None or name in only] for kind, names in every.items()}
    programs = [name for name in files["py"] if not name.startswith(("tests/", "python/"))]
    has_package = any(name.startswith("python/") for name in files["py"])
    commands = {
        "shellcheck": (["shellcheck"], files["sh"]),
        "flake8": (["/usr/bin/flake8"], files["py"]),
        "mypy": (["/usr/bin/mypy", *MYPY], programs),
        "mypy --strict": (["/usr/bin/mypy", "--strict"], ["python/raftkv"] if has_package else []),
        "eslint": (ESLINT, files["js"]),
    }
    results: dict[str, str | None] = {}
    if code := files["c"] + files["h"]:
        results[FORMAT] = run([FORMAT, "--dry-run", "--Werror", *code]) if shutil.which(FORMAT) else None
        sources = sources_to_analyze(files["c"])
        results[TIDY] = clang_tidy(sources, every["h"], build) if shutil.which(TIDY) else None
    return results | {tool: run([*words, *names]) for tool, (words, names) in commands.items() if names}
