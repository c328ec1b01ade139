"""The alert of docs/guide/configuration.md#rollouts, from a stuck machine to Prometheus' verdict."""

import json
import os

from documents import blocks, section
from lib.cluster import RAFTKVCTL, run
from lib.rollouts import INCOMPLETE, Fleet

RECIPE = section("docs/guide/configuration.md#rollouts", "## Alert on a stuck machine")


def test_the_alert_fires_for_a_stuck_machine_and_without_a_cluster(make_cluster, directory):
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    job = blocks(RECIPE, "crontab")[0].partition("* * * * * root ")[2]
    variables = {"PATH": f"{RAFTKVCTL.parent}:{os.environ['PATH']}", "RAFTKV_ENDPOINTS": node.client_address}
    (directory / "rules.yml").write_text(*blocks(RECIPE, "yaml"))

    def expect_alerts(count):
        command = job.replace("/var/lib/prometheus/node-exporter", str(directory))
        result = run("sh", "-c", command, variables=variables, check=True)
        assert not result.stdout + result.stderr, "cron would send mail"
        name, value = (directory / "rollout.prom").read_text().split()
        query = {"expr": 'count(ALERTS{alertstate="firing"}) or vector(0)', "eval_time": "20m"}
        test = {
            "interval": "1m",
            "input_series": [{"series": name, "values": f"{value}+0x30"}],
            "promql_expr_test": [{**query, "exp_samples": [{"labels": "{}", "value": count}]}],
        }
        (directory / "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [test]}))
        result = run("promtool", "test", "rules", directory / "test.yml")
        assert result.returncode == 0, result.stdout + result.stderr

    with Fleet(cluster, directory) as fleet:
        fleet.start("a")
        expect_alerts(0)
        fleet.deploy("typo", "--wait", status=INCOMPLETE)
        expect_alerts(1)
        fleet.deploy("first", "--wait")
        node.stop()
        expect_alerts(1)
