#!/usr/bin/python3
"""raftkv.h and the examples compile with the distribution's own compilers, such as Debian 12's GCC 12.

Usage: test_library_header.py REPOSITORY
"""

import shutil
import subprocess
import sys
from pathlib import Path

repository = Path(sys.argv[1])
FLAGS = ["-fsyntax-only", "-Wall", "-Wextra", "-Werror", f"-I{repository}/src/library"]


def compile_with(name, *arguments):
    compiler = shutil.which(name, path="/usr/bin") or name
    subprocess.run([compiler, *FLAGS, *arguments], input="#include <raftkv.h>\n", text=True, check=True)


compile_with("cc", "-std=c99", "-pedantic", "-xc", "-")
compile_with("c++", "-std=c++11", "-pedantic", "-xc++", "-")
compile_with("cc", "-std=gnu99", *repository.glob("examples/c/*.c"))
