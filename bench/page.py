"""The tables and the plot of docs/reference/performance.md, from what bench/compare has recorded."""

import json
from collections import defaultdict
from pathlib import Path

import chart
import connections
import extremes
import failover
import objects
import rates
import storage
from measuring import cell, print_head, print_row

Figures = dict[str, dict[str, float]]  # row -> side -> figure

# Heading -> operation of bench/compare -> the rows that the page shows.
TABLES = {
    "Values of 256 B": {"small": [*rates.LOADS]},
    "Ten minutes of puts": {
        "latency": [
            "steady puts/s",
            *(f"put latency, {name}, ms" for name in ("p50", "p99", "p99.9", "max")),
            "failed puts",
            "snapshots of one node",
        ],
    },
    "Like an API server": {
        "kubernetes": [f"Kubernetes: {row}" for row in ("updates/s", "write to event, p99 ms", "memory, MiB")]
    },
    "CPU seconds": {"objects": [*objects.ALL.values()]},
    "A get on a new connection, CPU ms": {name: [title] for name, (title, _) in connections.ALL.items()},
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
WITHOUT_RATIO = ("steady puts/s", "failed puts", "snapshots of one node", extremes.LEASE)


def read(record: Path) -> tuple[dict[str, str], Figures]:
    facts: dict[str, str] = {}
    figures: Figures = defaultdict(dict)
    for entry in map(json.loads, record.read_text().splitlines()):
        if "row" in entry:
            figures[entry["row"]] |= entry["figures"]
        else:
            facts |= entry
    return facts, figures


def rows_of(heading: str) -> list[str]:
    return [title for titles in TABLES[heading].values() for title in titles]


def compared(figures: Figures, title: str) -> tuple[float | None, float | None, float | None]:
    """etcd, raftkv through its etcd port, and their ratio. Only `small` uses raftkv's own protocol."""
    row = figures[title]
    etcd = row.get("etcd")
    raftkv = row.get("raftkv-grpc", None if title in rates.LOADS else row.get("raftkv"))
    return etcd, raftkv, raftkv / etcd if etcd and raftkv and title not in WITHOUT_RATIO else None


def missing(figures: Figures, operations: list[str]) -> list[str]:
    titles = [title for table in TABLES.values() for name in operations for title in table.get(name, [])]
    return [title for title in titles if None in compared(figures, title)[:2]]


def print_tables(facts: dict[str, str], figures: Figures) -> None:
    versions = ", ".join(f"{name} {version}" for name, version in facts.items() if name != "machine")
    print(f"{versions}; {facts.get('machine', 'nothing was measured')}.")
    for heading, table in TABLES.items():
        others = OTHER_SIDES if "small" in table else {}
        print_head(heading, "etcd", "raftkv", "raftkv : etcd", *others.values())
        for title in rows_of(heading):
            print_row(title, *map(cell, [*compared(figures, title), *map(figures[title].get, others)]))
    print_copies(figures)


def print_copies(figures: Figures) -> None:
    print_head("CPU seconds for each GB", *(f"at {size}" for size in extremes.AMOUNTS), "ratio")
    for copy in extremes.COPIES:
        small, large = (figures[extremes.copy_title(copy, size)].get("raftkv") for size in extremes.AMOUNTS)
        print_row(copy, *map(cell, [small, large, large / small if small and large else None]))


def advantages(figures: Figures, heading: str) -> dict[str, float]:
    """Above 1 if raftkv is better: rates should be high, and everything else low."""
    ratios = {title: compared(figures, title)[2] for title in rows_of(heading)}
    return {title: ratio if "/s" in title else 1 / ratio for title, ratio in ratios.items() if ratio}


def plot(figures: Figures, path: Path) -> None:
    groups = {heading: factors for heading in TABLES if (factors := advantages(figures, heading))}
    path.write_text(chart.draw("raftkv's advantage over etcd, as a factor", groups))
