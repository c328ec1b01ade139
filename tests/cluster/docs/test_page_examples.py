"""The examples of the manual pages and of docs/ about keys, with a real cluster behind them."""

import os
import subprocess

import pytest

from advice import check_advice
from documents import REPOSITORY, examples, form
from lib.cluster import RAFTKV_BENCH, RAFTKVCTL, environment
from lib.waiting import LIMIT, wait_until

PAGES = [
    "man/raftkvctl.1.scd", "man/raftkv-bench.1.scd", "man/dbus_page.py", "docs/guide/keys.md#leases",
    "docs/guide/locks.md", "docs/guide/keys.md#transactions", "docs/guide/keys.md#watches",
]  # fmt: skip


def shell(command, node, directory):
    programs = [RAFTKVCTL.parent, RAFTKV_BENCH.parent, REPOSITORY / "examples", os.environ["PATH"]]
    variables = environment(
        PATH=":".join(map(str, programs)),
        RAFTKV_ENDPOINTS=node.client_address,
        BUS=node.bus.address,
        NODE=node.name,
    )
    return subprocess.run(
        ["bash", "-c", command.replace("127.0.0.1:4711", node.client_address)],
        cwd=directory,
        env=variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=LIMIT,
        text=True,
    )


@pytest.mark.parametrize("page", PAGES)
def test_the_examples_of_a_page_give_what_it_shows(make_cluster, tmp_path, page):
    cluster = make_cluster(3)
    # Until each member has met the others, conditions are Unavailable.
    met = "raftkvctl put met yes --previous"
    wait_until("conditions are understood", lambda: shell(met, cluster.nodes[0], tmp_path).returncode == 0)
    shell("raftkvctl delete met", cluster.nodes[0], tmp_path)
    for command, shown in examples(page):
        result = shell(command, cluster.nodes[0], tmp_path)
        assert result.returncode == 0, f"{command}: {result.stdout}"
        if page.startswith("docs/"):
            check_advice(command, result.stdout)
        assert [form(line) for line in result.stdout.splitlines()] == [form(line) for line in shown], command
