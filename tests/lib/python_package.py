"""The Python package of this source with the library of the build, in the tests' process or in a program.

With RAFTKV_INSTALLED_PACKAGE=yes, the tests use the package that is installed for their Python instead."""

import ctypes
import os
import subprocess
import sys
import textwrap
from contextlib import contextmanager

import pytest
from documents import REPOSITORY, blocks

from lib.cluster import environment
from lib.processes import start_child
from lib.waiting import BUILD, SANITIZED

GUIDE = "docs/guide/python.md#use-the-package"
IS_INSTALLED = bool(os.environ.get("RAFTKV_INSTALLED_PACKAGE"))
OF_SOURCE = {"PYTHONPATH": str(REPOSITORY / "python"), "LD_LIBRARY_PATH": str(BUILD / "src/library")}
VARIABLES = {} if IS_INSTALLED else OF_SOURCE
# The warning filter for a fork beside threads in Python 3.12 and later.
ALLOW_FORK = "ignore:This process"


def load():
    if SANITIZED:
        pytest.skip("python3 lacks the sanitizer's runtime")
    if "raftkv" not in sys.modules and not IS_INSTALLED:
        ctypes.CDLL(BUILD / "src/library/libraftkv.so.0")  # the package then finds the library by its name
        sys.path.insert(0, VARIABLES["PYTHONPATH"])
    import raftkv

    return raftkv


def endpoints(cluster):
    return ",".join(node.client_address for node in cluster.nodes)


def examples_of(guide):
    """The examples of the guide that need no server, as one program."""
    first, *others = blocks(guide.partition("## Web servers")[0], "python")
    return "\n".join([first, "store = raftkv.Client()", *others])


@contextmanager
def program(text, address, **changes):
    """A running program that has imported raftkv. Its errors are part of its output."""
    command = [sys.executable, "-u", "-Wdefault", f"-W{ALLOW_FORK}"]
    command += ["-c", "import raftkv\n" + textwrap.dedent(text)]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    variables = environment(**VARIABLES | changes, RAFTKV_ENDPOINTS=address)
    with start_child(command, variables, text=True, **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


def output_of(text, address, **changes):
    with program(text, address, **changes) as process:
        output = process.stdout.read()
        assert process.wait() == 0, output
        return output.splitlines()
