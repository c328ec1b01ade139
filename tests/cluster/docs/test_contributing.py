"""Follows "Add a request" of CONTRIBUTING.md in a copy of the source tree."""

import json
import re
import shlex
import subprocess

import pytest

from documents import REPOSITORY, blocks, commands, section
from lib.shell import Shell
from lib.waiting import BUILD

EXAMPLE = section("CONTRIBUTING.md", "## Add a request")
STEP = re.compile(r"^### \d+\. [^\n]*`([^`\n]+)`\n(.*?)(?=^### )", re.MULTILINE | re.DOTALL)


def apply_block(file, block):
    lines = block.splitlines()
    assert all(line.startswith((" ", "+")) for line in lines), block
    old = "\n" + "".join(f"{line[1:]}\n" for line in lines if line[0] == " ")
    new = "\n" + "".join(f"{line[1:]}\n" for line in lines)
    text = file.read_text()
    if old == "\n":
        file.write_text(text + new)
        return
    assert text.count(old) == 1, f"CONTRIBUTING.md expects this once in {file.name}:{old}"
    file.write_text(text.replace(old, new))


def apply_steps(tree):
    """Applies the example's diffs. Returns the paths of the changed files, relative to the tree."""
    steps = STEP.findall(EXAMPLE)
    assert sum(len(blocks(text, "diff")) for _, text in steps) == len(blocks(EXAMPLE, "diff"))
    for path, text in steps:
        for block in blocks(text, "diff"):
            apply_block(tree / path, block)
    return [path for path, _ in steps]


def execute(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, **options)
    assert result.returncode == 0, result.stdout[-4000:] + result.stderr[-4000:]


@pytest.fixture
def tree(directory):
    execute(REPOSITORY / "scripts/copy-sources", directory / "tree")
    return directory / "tree"


def compile_copy(tree, path):
    """Uses the command with which the build compiles the original, but prefers the headers of the copy."""
    entries = json.loads((BUILD / "compile_commands.json").read_text())
    entry = next(entry for entry in entries if (BUILD / entry["file"]).resolve() == REPOSITORY / path)
    words = shlex.split(entry["command"].partition(" -MD ")[0])  # the rest names the input and the outputs
    first = next(index for index, word in enumerate(words) if word.startswith("-"))
    words[first:first] = [f"-I{tree / folder}" for folder in ("proto", "src", ".")]
    execute(*words, "-c", tree / path, "-o", tree / "copy.o", cwd=BUILD)


def test_the_example_compiles(tree):
    changed = apply_steps(tree)
    schemas = tree / "proto"
    execute("protoc-c", f"--proto_path={schemas}", f"--c_out={schemas}", *schemas.glob("*.proto"))
    for path in changed:
        if path.endswith(".c"):
            compile_copy(tree, path)


def test_the_example_uses_the_newest_protocol_version():
    limits = (REPOSITORY / "src/base/limits.h").read_text()
    assert re.findall(r"PROTOCOL_V(\d+)", EXAMPLE) == [re.search(r"PROTOCOL_MAX = \D*(\d+)", limits)[1]]


@pytest.mark.long
def test_the_example_builds_and_prints_what_is_shown(tree, make_cluster):
    apply_steps(tree)
    building, using = map(commands, blocks(EXAMPLE, "console"))
    options = ["-Dwerror=true", "-Doptimization=0", "-Ddebug=false", "-Dtests=false"]
    execute("meson", "setup", "build", *options, cwd=tree)
    for _, command, _ in building:
        execute("sh", "-c", command, cwd=tree)

    cluster = make_cluster(0)
    cluster.program = tree / "build/src/daemon/raftkvd"
    cluster.start(3)
    variables = {
        "RAFTKV_ENDPOINTS": cluster.followers()[0].client_address,
        "DBUS_SYSTEM_BUS_ADDRESS": cluster.bus.address,
    }
    with Shell(tree, "PATH=$PWD/build/src/raftkvctl:$PATH", **variables) as shell:
        for _, command, shown in using:
            assert shell.run(command) == shown, command
