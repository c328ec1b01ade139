#!/usr/bin/python3
"""No global function is defined twice, even in different programs: grep would find the wrong one.

Usage: test_function_names.py REPOSITORY
"""

import re
import sys
from collections import defaultdict
from pathlib import Path

# A definition starts in the first column. Its return type may be on a line of its own.
DEFINITION = re.compile(r"^(?=\w)([^;{}#=]*?)(\w+)\((?:[^;{}()]|\([^;{}()]*\))*\) \{", re.MULTILINE)
COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""", re.DOTALL)


def global_functions(source):
    definitions = DEFINITION.findall(COMMENT_OR_LITERAL.sub("", source))
    return {name for head, name in definitions if not re.search(r"\bstatic\b", head)}


def main():
    sample = "static int\na(void) {\n}\nint b(void);\nchar *c(int (*d)(int),\n int e) {\n}"
    assert global_functions(sample) == {"c"}
    repository = Path(sys.argv[1])
    files = defaultdict(list)
    for file in sorted(repository.glob("src/**/*.c")):
        for name in global_functions(file.read_text()):
            files[name].append(str(file.relative_to(repository)))
    assert files.pop("main", None), "no definitions were found"
    faults = [f"{name}() is in {' and '.join(paths)}" for name, paths in files.items() if len(paths) > 1]
    return "\n".join(faults) or 0


if __name__ == "__main__":
    sys.exit(main())
