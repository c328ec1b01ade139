"""Programs that use etcd's Go client, built with Debian's Go and Debian's sources."""

import os
import signal
from pathlib import Path

from lib.cache import CACHE
from lib.releases import REPOSITORY
from lib.waiting import BUILD, LIMIT
from programs import kill_leader

GOPATH = Path("/usr/share/gocode")


def build(programs, file):
    source = file.read_text()
    if not (GOPATH / "src/go.etcd.io/etcd/client/v3").exists():  # etcd 3.4, in Debian 12
        source = source.replace("etcd/client/v3", "etcd/clientv3")
    (programs.directory / file.name).write_text(source)
    variables = {"GO111MODULE": "off", "GOPATH": str(GOPATH), "GOCACHE": str(CACHE / "go")}
    # Without optimization the first build is quicker. The standard library may come precompiled.
    quick = [f"-gcflags={host}/...=-N -l -dwarf=false" for host in os.listdir(GOPATH / "src")]
    programs.run("go", "build", *sorted(quick), "-ldflags=-s -w", file.name, limit=5 * LIMIT, **variables)
    return programs.directory / file.stem


def test_mutex_election_stm_leasing_and_mirror_survive_the_leader(programs, make_cluster):
    program, cluster = build(programs, Path(__file__).with_name("recipes.go")), make_cluster()
    recipes = programs.start("recipes", program, *(node.etcd_address for node in cluster.nodes))
    recipes.wait_for_output("running\n")
    kill_leader(cluster)
    recipes.process.send_signal(signal.SIGUSR1)
    recipes.wait_for_output("passed\n")
    assert recipes.process.wait(LIMIT) == 0


def test_the_comparison_prints_its_rows_on_objects_and_storage(programs):
    """go-bench checks each response. The test's directory is no control group, so one part is skipped."""
    output = programs.run(
        REPOSITORY / "bench/compare", f"--build={BUILD}", "--sides=raftkv",
        "--operations=objects,connections,rsa-connections,reading,slow-disk,queue,uncached-gets,quiet-events",
        f"--go-bench={build(programs, REPOSITORY / 'bench/go-bench.go')}", f"--cgroup={programs.directory}",
        "--objects=200", "--rounds=1", "--seconds=0.1", "--idle=0.05", PYTHONDONTWRITEBYTECODE="1",
        limit=3 * LIMIT,
    )  # fmt: skip
    for row in ("list in pages of 500", "delete all objects", "bytes of a backup", "slow disk", "of a queue"):
        assert row in output
    assert "count all keys after a write" in output and "put to event" in output
    assert "ECDSA P-256" in output and "RSA 2048" in output
    assert "with little memory" not in output
