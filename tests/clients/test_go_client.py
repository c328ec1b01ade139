"""Programs that use etcd's Go client, built with Debian's Go and Debian's sources."""

import re
import signal
from pathlib import Path

import pytest

from lib.releases import REPOSITORY
from lib.waiting import BUILD, LIMIT
from programs import build_go, kill_leader


def test_mutex_election_stm_leasing_and_mirror_survive_the_leader(programs, make_cluster):
    program, cluster = build_go(programs, Path(__file__).with_name("recipes.go")), make_cluster()
    recipes = programs.start("recipes", program, *(node.etcd_address for node in cluster.nodes))
    recipes.wait_for_output("running\n")
    kill_leader(cluster)
    recipes.process.send_signal(signal.SIGUSR1)
    recipes.wait_for_output("passed\n")
    assert recipes.process.wait(LIMIT) == 0


@pytest.mark.long
def test_the_comparison_prints_its_rows_on_objects_and_storage(programs):
    """go-bench checks each response. The test's directory is no control group, so one part is skipped."""
    output = programs.run(
        REPOSITORY / "bench/compare", f"--build={BUILD}", "--sides=raftkv",
        "--operations=objects,connections,json-connections,rsa-connections,reading,slow-disk,queue,"
        "uncached-gets,quiet-events",
        f"--go-bench={build_go(programs, REPOSITORY / 'bench/go-bench.go')}",
        f"--cgroup={programs.directory}",
        "--objects=200", "--rounds=1", "--seconds=0.1", "--idle=0.05", PYTHONDONTWRITEBYTECODE="1",
        limit=3 * LIMIT,
    )  # fmt: skip
    for row in ("list in pages of 500", "delete all objects", "bytes of a backup", "slow disk", "of a queue"):
        assert row in output
    assert "count all keys after a write" in output and "put to event" in output
    assert "a large delete has left" in output
    assert "| ECDSA P-256 |" in output and "as JSON" in output and "RSA 2048" in output
    assert "with little memory" not in output


@pytest.mark.long
def test_the_comparison_prints_its_rows_with_mutual_tls(programs):
    client = build_go(programs, REPOSITORY / "bench/go-bench.go", REPOSITORY / "bench/go-bench-crowds.go")
    output = programs.run(
        REPOSITORY / "bench/compare", f"--build={BUILD}", "--sides=raftkv", "--operations=mutual-tls",
        f"--go-bench={client}", "--objects=2000", "--rounds=1", "--idle=0.05", PYTHONDONTWRITEBYTECODE="1",
        limit=3 * LIMIT,
    )  # fmt: skip
    assert len(re.findall(r"(?m)^\| .* \| [\d.,e-]+ \|$", output)) == 7, output


@pytest.mark.long
def test_the_load_of_a_kubernetes_cluster_prints_all_its_rows(programs):
    client = build_go(programs, REPOSITORY / "bench/go-bench.go", REPOSITORY / "bench/go-bench-scale.go")
    output = programs.run(
        REPOSITORY / "bench/scale", f"--build={BUILD}", f"--go-bench={client}", "--nodes=50", "--idle=0.2",
        PYTHONDONTWRITEBYTECODE="1", limit=3 * LIMIT,
    )  # fmt: skip
    rows = [line for line in output.splitlines() if line.startswith("| ")]
    assert len(rows) == 19 and not any(row.endswith("|  |") for row in rows)
