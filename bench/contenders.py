"""Which sides a run of bench/compare measures, what they are called, and what its ratios refer to."""

import re
import subprocess
from argparse import Namespace
from collections.abc import Container, Iterable, Mapping
from pathlib import Path
from typing import NamedTuple

from measuring import attempt, cell
from sides import JAVA, SIDES, Side


class Contender(NamedTuple):
    """One system to measure. Each entry of --sides yields one, but an etcd entry yields one per --etcd."""

    kind: str  # a key of SIDES
    entry: str  # the kind, with a letter if --sides repeats it
    title: str  # unique
    etcd: str = ""

    def side(self, options: Namespace, kinds: Mapping[str, type[Side]] = SIDES, nodes: int = 3) -> Side:
        return kinds[self.kind](self.title, Namespace(**vars(options) | {"etcd": self.etcd}), nodes=nodes)


def version(*command: str | Path) -> str:
    with attempt(f"the version of {command[0]}"):
        return str(re.findall(r"\d+\.\d+\.\d+", subprocess.check_output(command, text=True))[0])
    return "unknown"


def distinct(names: list[str]) -> list[str]:
    return [name if names.count(name) == 1 else f"{name} {chr(i)}" for i, name in enumerate(names, ord("A"))]


def find_etcds(options: Namespace) -> dict[str, str]:
    """Maps the version of each etcd to its program."""
    if not any(kind.startswith("etcd") for kind in options.sides):
        return {}
    get_etcd = [Path(__file__).with_name("get-etcd"), options.build / "etcd"]
    programs = options.etcd or [subprocess.check_output(get_etcd, text=True).strip()]
    return dict(zip(distinct([version(program, "--version") for program in programs]), programs))


def expand(kinds: list[str], etcds: dict[str, str]) -> list[Contender]:
    found = []
    for kind, entry in zip(kinds, distinct(kinds)):
        if kind.startswith("etcd"):
            found += [Contender(kind, entry, f"{entry} {name}", program) for name, program in etcds.items()]
        else:
            found.append(Contender(kind, entry, entry))
    return found


def programs(options: Namespace, etcds: dict[str, str]) -> list[str]:
    """The name and version of each program that is measured."""
    commands = {
        "raftkv": [f"{options.build}/src/daemon/raftkvd", "--version"],
        "baseline": [f"{options.baseline}/src/daemon/raftkvd", "--version"],
        "ZooKeeper": [*JAVA, "org.apache.zookeeper.version.VersionInfoMain"],
        "Redis": ["redis-server", "--version"],
    }
    used = [name for name in commands if any(kind.startswith(name.lower()) for kind in options.sides)]
    return [f"etcd {name}" for name in etcds] + [f"{name} {version(*commands[name])}" for name in used]


def of_kinds(options: Namespace, kinds: Container[str]) -> list[Contender]:
    return [each for each in options.contenders if each.kind in kinds]


def is_rate(row: str) -> bool:
    """Rates should be high, and all other figures low."""
    return "/s" in row


def ratio(row: str, figure: float | None, references: Iterable[float | None]) -> float | None:
    """The figure's ratio to the best reference. None if a reference is missing, as it might be the best."""
    known = [reference or 0 for reference in references]
    if figure is None or not known or not all(known):
        return None
    return figure / (max(known) if is_rate(row) else min(known))


class Columns:
    """A figure for each contender, and then the ratios to the first entry of --sides."""

    def __init__(self, contenders: list[Contender]):
        first = contenders[0].entry
        self.references = [each.title for each in contenders if each.entry == first]
        self.others = [each.title for each in contenders if each.entry != first]
        self.reference = f"best {first}" if len(self.references) > 1 else first

    def headings(self, prefix: str = "") -> list[str]:
        first, *rest = self.references + self.others
        return [prefix + first, *rest, *(f"{title} : {self.reference}" for title in self.others)]

    def cells(self, row: str, figures: dict[str, float]) -> list[str]:
        ratios = [ratio(row, figures.get(title), map(figures.get, self.references)) for title in self.others]
        return [*map(cell, [*map(figures.get, self.references + self.others), *ratios])]
