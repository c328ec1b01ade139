"""The recipes of etcd's Go client, in recipes.go, built with Debian's Go and Debian's sources."""

import os
import signal
from pathlib import Path

from kubernetes_programs import cache
from lib.waiting import LIMIT
from programs import kill_leader

GOPATH = Path("/usr/share/gocode")


def build(programs):
    source = Path(__file__).with_name("recipes.go").read_text()
    if not (GOPATH / "src/go.etcd.io/etcd/client/v3").exists():  # etcd 3.4, in Debian 12
        source = source.replace("etcd/client/v3", "etcd/clientv3")
    (programs.directory / "recipes.go").write_text(source)
    variables = {"GO111MODULE": "off", "GOPATH": str(GOPATH), "GOCACHE": str(cache() / "go")}
    # Without optimization the first build is quicker. The standard library may come precompiled.
    quick = [f"-gcflags={host}/...=-N -l -dwarf=false" for host in os.listdir(GOPATH / "src")]
    programs.run("go", "build", *sorted(quick), "-ldflags=-s -w", "recipes.go", limit=5 * LIMIT, **variables)
    return programs.directory / "recipes"


def test_mutex_election_stm_leasing_and_mirror_survive_the_leader(programs, make_cluster):
    program, cluster = build(programs), make_cluster()
    recipes = programs.start("recipes", program, *(node.etcd_address for node in cluster.nodes))
    recipes.wait_for_output("running\n")
    kill_leader(cluster)
    recipes.process.send_signal(signal.SIGUSR1)
    recipes.wait_for_output("passed\n")
    assert recipes.process.wait(LIMIT) == 0
