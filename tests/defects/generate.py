#!/usr/bin/python3
"""Inserts the deliberate defects into copies of the product's sources.

    generate.py list TABLE...                   prints the defects for meson.build, one on each line
    generate.py write SRC DIRECTORY TABLE...    writes the copies and defect_list.c

A hook only adds text around the original code. So with all defects off, a copy does what its source does.
"""

import os
import re
import sys
from pathlib import Path

import table

LISTED_FIELDS = ("Found-By", "Seed", "Symptom", "Options")


def copy_name(file):
    return "defective_" + file.replace("/", "_")


def pattern_of(code):
    """Returns a regular expression for `code`. It ignores white space, so that a hook survives
    clang-format."""
    return r"\s*".join(map(re.escape, re.findall(r"\w+|\S", code)))


def locate(source, defect, hook):
    """The start and the end of the code that the hook replaces."""
    parts = hook.original.split("@") if "@" in hook.original else ["", hook.original, ""]
    if len(parts) != 3:
        raise table.TableError(f"the defect {defect.name} needs two marks or none in: {hook.original}")
    before, code, after = map(pattern_of, parts)
    start = r"(?<!\w)" if re.match(r"@*\w", hook.original) else ""
    end = r"(?!\w)" if re.search(r"\w@*$", hook.original) else ""
    before, after = before and before + r"\s*", after and r"\s*" + after
    matches = list(re.finditer(f"{start}{before}({code}){after}{end}", source))
    if len(matches) != 1:
        raise table.TableError(
            f"the defect {defect.name} no longer applies: src/{hook.file} has this code {len(matches)} times "
            f"instead of once:\n    {hook.original}\nUpdate its description in tests/defects."
        )
    return matches[0].span(1)


def line_directive(number, path):
    return f'\n#line {number} "{os.path.relpath(path)}"\n'


def insertions(path, source, defect, hook):
    """The hook's insertions. Each has a position, its order among those at that position, and a text. The
    compiler reports an error in the replacement at its place in the table."""
    start, end = locate(source, defect, hook)
    back = line_directive(source.count("\n", 0, start) + 1, path)
    replacement = line_directive(hook.line, hook.table) + hook.replacement + back
    if not hook.replacement.endswith((";", "}")):
        opening, closing = f"({defect.variable} ? ({replacement}) : (", "))"
    elif start < end:
        opening, closing = f"{{ if ({defect.variable}) {{ {replacement} }} else {{ ", " } }"
    else:
        return [(start, (1, 0), f"if ({defect.variable}) {{ {replacement} }} ")]
    return [(start, (2, -end), opening), (end, (0, -start), closing)]


def with_hooks(path, hooks):
    """Returns the source file's text with the hooks inserted. Keeps the line numbers, so that messages and
    debuggers point to the real source."""
    source = text = path.read_text()
    found = [insertion for defect, hook in hooks for insertion in insertions(path, source, defect, hook)]
    for position, _, insertion in sorted(found, reverse=True):
        text = text[:position] + insertion + text[position:]
    variables = ", ".join(sorted({defect.variable for defect, _ in hooks}))
    return f"extern _Bool {variables};{line_directive(1, path)}{text}"


def defect_list(defects):
    variables = "".join(f"bool {defect.variable};\n" for defect in defects)
    rows = "".join(
        f'    {{"{defect.name}", "{defect.fields.get("Variant", "")}", &{defect.variable}}},\n'
        for defect in defects
    )
    rows = f"const struct defect defect_list[] = {{\n{rows}    {{0}},\n}};\n"
    return f'#include "tests/defects/defects.h"\n\n{variables}\n{rows}'


def write_if_changed(path, text):
    """Writes the file only if its text differs, so that an unchanged copy is not compiled again."""
    if not path.exists() or path.read_text() != text:
        path.write_text(text)


def write(sources, directory, defects):
    by_file = {}
    for defect in defects:
        for hook in defect.hooks:
            by_file.setdefault(hook.file, []).append((defect, hook))
    for file, hooks in by_file.items():
        write_if_changed(directory / copy_name(file), with_hooks(sources / file, hooks))
    write_if_changed(directory / "defect_list.c", defect_list(defects))


def print_list(defects):
    for defect in defects:
        files = sorted({hook.file for hook in defect.hooks})
        for file in files:
            if not (table.FOLDER.parents[1] / "src" / file).exists():
                raise table.TableError(f"the defect {defect.name} no longer applies: src/{file} is gone")
        values = [defect.fields.get(key, "") for key in LISTED_FIELDS]
        print(defect.name, " ".join(files), *values, "end", sep="\t")


if __name__ == "__main__":
    try:
        if sys.argv[1] == "list":
            print_list(table.read(sys.argv[2:]))
        else:
            write(Path(sys.argv[2]), Path(sys.argv[3]), table.read(sys.argv[4:]))
    except table.TableError as error:
        sys.exit(f"generate.py: {error}")
