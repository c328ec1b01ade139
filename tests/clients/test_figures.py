"""bench/figures at tiny sizes, and the page that it makes of given figures."""

import json
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from lib.real_etcd import PROGRAM as ETCD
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


def page_of(programs, entries):
    (programs.directory / "figures.jsonl").write_text("".join(f"{json.dumps(each)}\n" for each in entries))
    result = figures(programs, "--parts=none")
    plot = ElementTree.parse(programs.directory / "performance.svg")
    return result, [text.text for text in plot.iterfind("{*}text")]


def recorded(file):
    return [entry["figures"] for entry in map(json.loads, file.read_text().splitlines()) if "row" in entry]


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


def noting_starts(path, version, program):
    """Writes a wrapper for `program` that reports another version, and adds a line to PATH.starts whenever it
    is started."""
    banner = f'[ "$1" != --version ] || exec echo {version}'
    return script(path, f'{banner}\necho >> "$0.starts"\nETCD_UNSUPPORTED_ARCH=arm64 exec "{program}" "$@"')


@pytest.mark.long
def test_rates_and_latencies_reach_their_tables(programs):
    parts = "--parts=floor,small,patterns,latency,kubernetes,large-values"
    result = figures(programs, parts, "--sides=raftkv-grpc", "--runs=1", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    without_etcd = re.findall(r"no figure for (.*)", result.stderr)
    assert result.returncode == 1 and "put latency, p99.9, ms" in without_etcd
    assert [*column(result, 2)] == without_etcd
    assert [*column(result, 7)] == ["puts/s, 1 client", "gets/s, 1 client"]


@pytest.mark.long
def test_quiet_clusters_and_rare_requests_reach_their_table(programs):
    parts = "--parts=quiet-writes,sorted-range,logins,large-copies"
    result = figures(programs, parts, "--sides=raftkv", "--objects=200", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    assert len(column(result, 2)) == 7


@pytest.mark.long
def test_every_row_of_the_search_for_growing_costs_runs(programs):
    """At this size the ratios are noise, so the exit status says nothing."""
    command = [REPOSITORY / "bench/cost-growth", f"--build={BUILD}", "--scale=0.01", "--idle=0.05"]
    variables = {**programs.environment, "PYTHONDONTWRITEBYTECODE": "1"}
    result = subprocess.run(command, capture_output=True, text=True, timeout=5 * LIMIT, env=variables)
    assert re.fullmatch(r"(cost-growth: failed: .*\n)?", result.stderr), result.stderr
    assert {"etcd: pages", "remove the roles"} < column(result, 4).keys()


# What bench/cost-growth does not run: the row that does the same work, or another reason.
WITHOUT_ROW = {
    "help": "prints a fixed text",
    "members": "member list",
    "add-voter": "member add",
    "add-nonvoter": "the first half of join",
    "accept": "member add",
    "remove-server": "member remove",
    "reject": "changes a list of at most 32 nodes in the leader's memory",
    "cancel": "changes one operation in the node's memory",
    "proxy": "relays bytes, whatever the cluster stores",
    "raftkv_compact": "raftkvctl compact",
    "raftkv_encoded_request": "any of the other requests",
    "raftkv_mirror_new_stale": "raftkv_mirror_new",
    "store.close": "the end of every job",
    "store.get": "get_bytes",
    "store.get_item": "get_bytes",
    "store.update_bytes": "update",
}
PRINT_MEASURED_COMMANDS = r"""
import cost_growth_clients as clients, cost_growth_rows as rows, cost_growth_setup as setup
print(*(job.words for job in clients.JOBS if job.client in clients.COMMAND_LINES), sep="\n")
print(*(step.words for step in setup.STEPS), sep="\n")
for _, dimension in rows.DIMENSIONS.values():
    print(*(row.title.partition("raftkvctl ")[2] for row in dimension), sep="\n")
"""


def listed_in_help(*topic):
    text = subprocess.check_output([BUILD / "src/raftkvctl/raftkvctl", "help", *topic], text=True)
    return re.findall(r"\n  ([a-z][a-z-]+)( ACTION)?", re.split("\nOptions:|\nExamples:", text)[0])


def names_in(path, pattern):
    return set(re.findall(pattern, (REPOSITORY / path).read_text()))


def test_every_command_and_call_has_a_row_of_its_cost_or_a_reason():
    known = names_in("src/library/raftkv.h", r"\nstruct raftkv_request \*(raftkv_(?!request)\w+)")
    known |= names_in("src/library/raftkv.h", r"\b(raftkv_(?!client)\w+_new\w*)\(")
    known |= {f"store.{name}" for name in names_in("python/raftkv/_client.py", r"\n    def ([a-z]\w+)")}
    for name, has_actions in listed_in_help() + listed_in_help("more"):
        known |= {f"{name} {action}" for action, _ in listed_in_help(name)} if has_actions else {name}

    python = [sys.executable, "-Bc", PRINT_MEASURED_COMMANDS]
    lines = subprocess.check_output(python, cwd=REPOSITORY / "bench", text=True).splitlines()
    measured = {" ".join(line.split()[:words]) for line in lines for words in (1, 2)}
    measured |= names_in("bench/library-jobs.c", r"(raftkv_\w+)\(")
    jobs = (REPOSITORY / "bench/cost_growth_python.py").read_text()
    blocking, concurrent, _ = re.split(r"def concurrent|def of_etcd", jobs)
    measured |= set(re.findall(r"store\.\w+", blocking)) & set(re.findall(r"store\.\w+", concurrent))
    assert known - measured == set(WITHOUT_ROW)


def test_calls_and_watches_over_both_buses_are_timed(programs):
    """With so few calls the ratios are noise, so the exit status says nothing."""
    command = [REPOSITORY / "bench/bus", f"--build={BUILD}", f"--baseline={BUILD}"]
    command += ["--calls=20", "--keys=50", "--rounds=1"]
    variables = {**programs.environment, "PYTHONDONTWRITEBYTECODE": "1"}
    result = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT, env=variables)
    buses = ["dbus-daemon", "dbus-broker"]
    calls = [f"{call}, {bus}" for bus in buses for call in ("Get", "Put")]
    assert [*column(result, 3)] == [*calls, *(f"Watch, {bus}" for bus in buses)], result.stderr


@pytest.mark.parametrize(
    "words, missing",
    [
        (["bus"], "dbus-daemon, dbus-broker-launch"),
        (["bus", "--bus=dbus-broker"], "dbus-broker-launch"),
        (["budget"], "perf"),
        (["compare", "--sides=raftkv,zookeeper", "--operations=put,pages"], "strace, go, java"),
        (["cost-growth"], "protoc"),
        (["figures", "--parts=floor,rsa-connections", "--output=."], "go, openssl"),
        (["fleet"], "ip"),
        (["scale"], "go, etcdctl"),
    ],
)
def test_a_script_names_its_missing_programs_before_it_measures(tmp_path, words, missing):
    command = [REPOSITORY / "bench" / words[0], f"--build={BUILD}", *words[1:]]
    variables = {"PATH": str(tmp_path), "PYTHONDONTWRITEBYTECODE": "1"}
    result = subprocess.run(command, capture_output=True, text=True, env=variables, cwd=tmp_path)
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr == f'bench: not in PATH: {missing}. Run "scripts/deps bench".\n'


def test_faults_interrupt_writes(programs):
    result = figures(programs, "--parts=failover", "--sides=raftkv", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    seconds = column(result, 2)
    assert len(seconds) == 5 - result.stderr.count("skipping leader cut off")
    for silent in seconds.keys() & {"leader paused, s", "leader cut off, s"}:
        assert seconds[silent] > 0.5  # the followers wait for their election timeout


@pytest.mark.long
def test_slower_syncs_delay_puts(programs):
    result = figures(programs, "--parts=slow-syncs,slow-leader", "--sides=raftkv", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    milliseconds = [*column(result, 2).values()]
    assert len(milliseconds) == 6 and min(milliseconds[:4]) > 5 and min(milliseconds) > 2


def test_a_side_that_fails_does_not_end_the_run(programs):
    result = figures(programs, "--parts=latency,floor", "--etcd=/bin/false", *TINY)
    assert result.returncode == 1 and "latency has failed" in result.stderr
    assert "put latency, max, ms" in column(result, 2) and column(result, 7)


def test_a_part_is_stopped_at_the_time_limit(programs):
    result = figures(programs, "--parts=floor", "--seconds=3600", "--minutes=0.35")
    assert result.returncode == 1 and "floor has failed" in result.stderr


def test_the_page_is_made_again_from_the_latest_figures(programs):
    entries = [
        {"machine": "2 CPUs", "programs": ["etcd 3.5.30"]},
        {"row": "puts/s, 1 client", "figures": {"etcd 3.5.30": 1000, "raftkv-grpc": 1, "raftkv": 4000}},
        {"row": "puts/s, 1 client", "figures": {"raftkv-grpc": 3000}},
        {"row": "leases", "figures": {"etcd 3.5.30": 1, "raftkv": 4}},
    ]
    result, texts = page_of(programs, entries)
    output = result.stdout
    assert output.startswith("etcd 3.5.30; 2 CPUs.\n")
    assert "| puts/s, 1 client | 1,000 | 3,000 | 3 | 4,000 |" in output and "| leases | 1 | 4 | 4 |" in output
    assert texts[-5:] == ["puts/s, 1 client", "3.0×", "CPU seconds", "leases", "0.25×"]


def test_each_row_is_compared_with_its_best_etcd(programs):
    old, new = "etcd 3.5.30", "etcd 3.7.1"
    entries = [
        {"machine": "2 CPUs", "programs": [old, new]},
        {"row": "puts/s, 1 client", "figures": {old: 10, new: 20, "raftkv-grpc": 60}},
        {"row": "gets/s, 1 client", "figures": {old: 30, new: 20, "raftkv-grpc": 60}},
        {"row": "random gets", "figures": {old: 4, new: 8, "raftkv": 1}},
        {"row": "leases", "figures": {old: 4, new: 1, "raftkv": 2}},
        {"machine": "2 CPUs", "programs": [new]},
        {"row": "a mutex", "figures": {new: 8, "raftkv": 1}},
    ]
    result, texts = page_of(programs, entries)
    assert f"| CPU seconds | {old} | {new} | raftkv | raftkv : best etcd |" in result.stdout
    assert [*column(result, 4).values()] == [3, 2, 0.25, 2]
    assert "| a mutex |  | 8 | 1 |  |" in result.stdout and "no figure for a mutex" in result.stderr
    assert [text for text in texts if text.endswith("×")] == ["3.0×", "2.0×", "4.0×", "0.50×"]
    assert {f"over {old}", f"over {new}"} < {*texts}


@pytest.mark.skipif(not Path(ETCD).exists(), reason="needs etcd")
def test_each_etcd_and_the_baseline_are_measured(programs):
    place = programs.directory
    etcds = [noting_starts(place / f"etcd{minor}", f"3.{minor}.0", ETCD) for minor in (5, 7)]
    baseline = noting_starts(place / "src/daemon/raftkvd", "0.5.0", BUILD / "src/daemon/raftkvd")
    sides = ["--sides=etcd,baseline", f"--baseline={place}", *(f"--etcd={etcd}" for etcd in etcds)]
    result = figures(programs, "--parts=sorted-range", "--objects=200", *sides, *TINY)
    assert "has failed" not in result.stderr, result.stderr
    assert [program.with_suffix(".starts").read_text() for program in [*etcds, baseline]] == ["\n"] * 3
    (row,) = recorded(place / "figures.jsonl")
    assert f"| {row['baseline'] / min(row['etcd 3.5.0'], row['etcd 3.7.0']):.3g} |\n" in result.stderr


def test_a_part_that_varies_gets_the_median_of_three_runs(programs):
    client = script(programs.directory / "client", 'head -n 1 "$0.results"; sed -i 1d "$0.results"')
    client.with_suffix(".results").write_text("".join(f'{{"median": {each}}}\n' for each in (9, 2, 1)))
    result = figures(programs, "--parts=quiet-events", "--sides=raftkv", f"--go-bench={client}", *TINY)
    assert [*column(result, 2).values()] == [2000], result.stderr
    assert len(recorded(programs.directory / "quiet-events.jsonl")) == 3


@pytest.mark.long
@pytest.mark.skipif(not Path("/usr/share/java/zookeeper.jar").exists(), reason="needs scripts/deps bench")
def test_zookeeper_syncs_and_is_measured(programs):
    result = figures(programs, "--parts=small", "--sides=zookeeper", *TINY)
    assert "has failed" not in result.stderr, result.stderr
    assert [*column(result, 5)] == ["puts/s, 1 client"]
