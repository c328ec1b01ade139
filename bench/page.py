"""The tables and the plot of docs/reference/performance.md, from what bench/compare has recorded."""

import json
from collections import defaultdict
from pathlib import Path

import chart
import connections
import extremes
import failover
import mutual_tls
import objects
import rates
import slow_syncs
import storage
from contenders import is_rate, ratio
from measuring import cell, print_head, print_row

Figures = dict[str, dict[str, float]]  # row -> side -> figure

# Heading -> operation of bench/compare -> the rows that the page shows.
TABLES = {
    "Values of 256 B": {"small": [*rates.LOADS], "patterns": [*rates.PATTERNS]},
    "Puts at a steady rate": {
        "latency": [
            "duration, s",
            "steady puts/s",
            *(f"put latency, {name}, ms" for name in ("p50", "p99", "p99.9", "max")),
            "failed puts",
            "snapshots of one node",
        ],
    },
    "The median put on slower disks": {
        "slow-syncs": [*slow_syncs.PUTS, slow_syncs.SCRIPT],
        "slow-leader": [slow_syncs.HEALTHY, slow_syncs.SLOW_LEADER],
    },
    "Like an API server": {
        "kubernetes": [f"Kubernetes: {row}" for row in ("updates/s", "write to event, p99 ms", "memory, MiB")]
    },
    "CPU seconds": {"objects": [*objects.ALL.values()]},
    "A get on a new connection, CPU ms": {name: [row.title] for name, row in connections.ALL.items()},
    "With mutual TLS": {"mutual-tls": mutual_tls.COMPARED},
    "Limited by the disk": {
        "large-values": ["puts/s, 16 KiB"],
        "queue": ["bytes written for an item of a queue", "the same without the read"],
        "uncached-gets": [f"gets with little memory, {unit}" for unit in storage.UNCACHED_UNITS],
    },
    "Quiet clusters and rare requests": {
        "quiet-events": [extremes.EVENT],
        "quiet-writes": [extremes.LEASE, extremes.TRICKLE],
        "sorted-range": [extremes.SORTED],
        "logins": [extremes.LOGIN],
    },
    "Time without writes": {"failover": [f"{title}, s" for title in failover.FAULTS]},
}
OTHER_SIDES = {"raftkv": "own protocol", "zookeeper": "ZooKeeper", "redis": "Redis", "floor": "floor"}
WITHOUT_RATIO = ("duration, s", "steady puts/s", "failed puts", "snapshots of one node", extremes.LEASE)


class Record:
    """The latest figure of each row and side."""

    def __init__(self, path: Path):
        self.machine = "nothing was measured"
        self.programs: list[str] = []
        self.figures: Figures = defaultdict(dict)
        for entry in map(json.loads, path.read_text().splitlines()):
            if "row" in entry:
                self.figures[entry["row"]] |= entry["figures"]
            else:
                self.machine = entry["machine"]
                self.programs += [name for name in entry["programs"] if name not in self.programs]
        self.etcds = [name for name in self.programs if name.startswith("etcd ")] or ["etcd"]

    def compared(self, title: str) -> list[float | None]:
        """Returns the row's figure for each etcd, and then for raftkv through its etcd port. The side
        "raftkv" can stand in for the latter, except in the rates, where it uses raftkv's own protocol."""
        row = self.figures[title]
        raftkv = row.get("raftkv-grpc", None if title in rates.LOADS | rates.PATTERNS else row.get("raftkv"))
        return [*map(row.get, self.etcds), raftkv]

    def ratio(self, title: str) -> float | None:
        *etcds, raftkv = self.compared(title)
        return None if title in WITHOUT_RATIO else ratio(title, raftkv, etcds)


def rows_of(heading: str) -> list[str]:
    return [title for titles in TABLES[heading].values() for title in titles]


def missing(record: Record, operations: list[str]) -> list[str]:
    titles = [title for table in TABLES.values() for name in operations for title in table.get(name, [])]
    return [title for title in titles if None in record.compared(title)]


def print_tables(record: Record) -> None:
    print(f"{', '.join(record.programs)}; {record.machine}.")
    reference = "best etcd" if len(record.etcds) > 1 else "etcd"
    for heading, table in TABLES.items():
        others = OTHER_SIDES if "small" in table else {}
        print_head(heading, *record.etcds, "raftkv", f"raftkv : {reference}", *others.values())
        for title in rows_of(heading):
            figures = [*record.compared(title), record.ratio(title), *map(record.figures[title].get, others)]
            print_row(title, *map(cell, figures))
    print_copies(record.figures)


def print_copies(figures: Figures) -> None:
    print_head("CPU seconds for each GB", *(f"at {size}" for size in extremes.AMOUNTS), "ratio")
    for copy in extremes.COPIES:
        small, large = (figures[extremes.copy_title(copy, size)].get("raftkv") for size in extremes.AMOUNTS)
        print_row(copy, *map(cell, [small, large, large / small if small and large else None]))


def advantages(record: Record, heading: str) -> dict[str, list[float]]:
    """For each row and etcd, a factor that is above 1 if raftkv is better."""
    factors = {}
    for title in filter(record.ratio, rows_of(heading)):
        *etcds, raftkv = filter(None, record.compared(title))
        factors[title] = [raftkv / etcd if is_rate(title) else etcd / raftkv for etcd in etcds]
    return factors


def plot(record: Record, path: Path) -> None:
    groups = {heading: factors for heading in TABLES if (factors := advantages(record, heading))}
    rival = "the best etcd in each row" if len(record.etcds) > 1 else "etcd"
    path.write_text(chart.draw(f"raftkv's advantage over {rival}", record.etcds, groups))
