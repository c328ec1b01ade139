"""bench/figures at tiny sizes, and the page that it makes of given figures."""

import json
import re
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

from lib.releases import REPOSITORY
from lib.waiting import BUILD, LIMIT

TINY = ["--rounds=1", "--seconds=0.3", "--idle=0.05", "--keys=200", "--latency-seconds=0.6", "--rate=100"]


def figures(programs, *words):
    command = [REPOSITORY / "bench/figures", f"--build={BUILD}", f"--output={programs.directory}", *words]
    variables = {**programs.environment, "PYTHONDONTWRITEBYTECODE": "1"}
    variables["PATH"] += ":/usr/sbin"
    return subprocess.run(command, capture_output=True, text=True, timeout=3 * LIMIT, env=variables)


def column(result, number):
    rows = [line.split("|")[1:] for line in result.stdout.splitlines() if line.startswith("| ")]
    cells = {row[0].strip(): row[number].replace(",", "") for row in rows if len(row) > number}
    return {title: float(cell) for title, cell in cells.items() if re.match(r" \d", cell)}


def test_rates_and_latencies_reach_their_tables(programs):
    parts = "--parts=floor,small,latency,kubernetes,large-values"
    result = figures(programs, parts, "--sides=raftkv-grpc", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    without_etcd = re.findall(r"no figure for (.*)", result.stderr)
    assert result.returncode == 1 and "put latency, p99.9, ms" in without_etcd
    assert [*column(result, 2)] == without_etcd
    assert [*column(result, 7)] == ["puts/s, 1 client", "gets/s, 1 client"]


def test_quiet_clusters_and_rare_requests_reach_their_table(programs):
    parts = "--parts=quiet-writes,sorted-range,logins,large-copies"
    result = figures(programs, parts, "--sides=raftkv", "--objects=200", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    assert len(column(result, 2)) == 7


def test_faults_interrupt_writes(programs):
    result = figures(programs, "--parts=failover", "--sides=raftkv", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    seconds = column(result, 2)
    assert len(seconds) == 5 - result.stderr.count("skipping leader cut off")
    for silent in seconds.keys() & {"leader paused, s", "leader cut off, s"}:
        assert seconds[silent] > 0.5  # the followers wait for their election timeout


def test_a_side_that_fails_does_not_end_the_run(programs):
    result = figures(programs, "--parts=latency,floor", "--etcd=/bin/false", *TINY)
    assert result.returncode == 1 and "latency has failed" in result.stderr
    assert "put latency, max, ms" in column(result, 2) and column(result, 7)


def test_a_part_is_stopped_at_the_time_limit(programs):
    result = figures(programs, "--parts=floor", "--seconds=3600", "--minutes=0.35")
    assert result.returncode == 1 and "floor has failed" in result.stderr


def test_the_page_is_made_again_from_the_latest_figures(programs):
    entries = [
        {"machine": "2 CPUs", "etcd": "3.5.30"},
        {"row": "puts/s, 1 client", "figures": {"etcd": 1000, "raftkv-grpc": 1, "raftkv": 4000}},
        {"row": "puts/s, 1 client", "figures": {"raftkv-grpc": 3000}},
        {"row": "leases", "figures": {"etcd": 1, "raftkv": 4}},
    ]
    (programs.directory / "figures.jsonl").write_text("".join(f"{json.dumps(each)}\n" for each in entries))
    output = figures(programs, "--parts=none").stdout
    assert output.startswith("etcd 3.5.30; 2 CPUs.\n")
    assert "| puts/s, 1 client | 1,000 | 3,000 | 3 | 4,000 |" in output and "| leases | 1 | 4 | 4 |" in output
    plot = ElementTree.parse(programs.directory / "performance.svg")
    texts = [text.text for text in plot.iterfind("{*}text")]
    assert texts[-5:] == ["puts/s, 1 client", "3.0×", "CPU seconds", "leases", "0.25×"]


@pytest.mark.long
@pytest.mark.skipif(not Path("/usr/share/java/zookeeper.jar").exists(), reason="needs scripts/deps bench")
def test_zookeeper_syncs_and_is_measured(programs):
    result = figures(programs, "--parts=small", "--sides=zookeeper", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    assert [*column(result, 5)] == ["puts/s, 1 client"]
