"""Reads the descriptions of the deliberate defects. README.md explains their fields."""

import re
from dataclasses import dataclass, field
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
HOOK_FIELDS = ("File", "Original", "Replacement")
OTHER_FIELDS = ("Defect", "Found-By", "Seed", "Symptom", "Options", "Variant")


class TableError(Exception):
    pass


@dataclass
class Hook:
    file: str
    original: str
    replacement: str
    table: Path
    line: int  # of the replacement in its table


@dataclass
class Defect:
    name: str
    fields: dict
    hooks: list = field(default_factory=list)

    @property
    def found_by(self):
        return self.fields["Found-By"].split()

    @property
    def variable(self):
        """The C variable that turns this defect on."""
        return "defect_" + self.name.replace("-", "_")


def parse(paragraph, place, first_line):
    lines = [line for line in paragraph.splitlines() if not line.startswith("#")]
    rows = [row.partition(": ")[::2] for row in re.split(r"\n(?! )", "\n".join(lines))]
    rows = [(key, re.sub(r"\n +", " ", value)) for key, value in rows]
    fields = {key: value for key, value in rows if key in OTHER_FIELDS}
    hooks = [row for row in rows if row[0] not in OTHER_FIELDS]
    keys, values = [key for key, _ in hooks], [value for _, value in hooks]
    if "Defect" not in fields or "Found-By" not in fields:
        raise TableError(f"{place}: this paragraph lacks Defect or Found-By:\n{paragraph}")
    if not keys or keys != list(HOOK_FIELDS) * (len(keys) // 3):
        raise TableError(f"{place}: {fields['Defect']} needs groups of {HOOK_FIELDS}, not {keys}")
    numbered = enumerate(paragraph.splitlines(), first_line)
    numbers = [number for number, line in numbered if line.startswith("Replacement:")]
    hooks = [Hook(*values[3 * i:3 * i + 3], Path(place), number) for i, number in enumerate(numbers)]
    return Defect(fields["Defect"], fields, hooks)


def read(tables=None):
    defects = {}
    for table in tables or sorted(FOLDER.glob("*.txt")):
        line = 1
        for paragraph in Path(table).read_text().rstrip().split("\n\n"):
            defect = parse(paragraph, table, line)
            line += paragraph.count("\n") + 2
            if defects.setdefault(defect.name, defect) is not defect:
                raise TableError(f"{table}: the defect {defect.name} is described twice")
    return list(defects.values())


def found_by(program):
    return [defect for defect in read() if program in defect.found_by]
