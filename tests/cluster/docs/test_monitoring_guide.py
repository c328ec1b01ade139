"""Follows docs/guide/monitoring.md with a cluster from init, Prometheus and the alert rules that ship."""

import json
import re

from documents import REPOSITORY, blocks, document, form, section
from lib.cluster import environment, run
from lib.guide_reader import GuideReader, steps
from lib.machines import form_cluster, write
from lib.processes import start_process
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, poll_until, wait_until

GUIDE = "docs/guide/monitoring.md#metrics-and-alerts"
ALERT_SECONDS = 60
# Other programs use this disk and these processors too. One slow moment makes these alerts pending, rightly,
# and for minutes.
OF_THE_MACHINE = ["RaftkvDiskFillingUp", "RaftkvSlowDisk", "RaftkvSlowRequests", "RaftkvLeaderChangesOften"]


def start_prometheus(machine, settings):
    file = write(machine.directory / "prometheus.yml", settings.replace("/usr/share/raftkv", str(REPOSITORY)))
    command = ["prometheus", f"--config.file={file}", f"--storage.tsdb.path={machine.directory}/prometheus"]
    return start_process(command, machine.directory / "prometheus.log", environment(), machine.enter)


def await_output(reader, name, command, shown):
    def is_shown():
        printed = reader.shell(name, f"{command} 2>&1").stdout.splitlines()
        assert list(map(form, printed)) == list(map(form, shown))
        return True

    poll_until(command, is_shown, LIMIT + ALERT_SECONDS, AssertionError, 2, 2)


def assert_dashboard_has_data(reader, host):
    """Grafana would replace the two variables."""
    panels = json.loads((REPOSITORY / "prometheus/dashboard.json").read_text())["panels"]
    for target in (target for panel in panels for target in panel["targets"]):
        query = target["expr"].replace("$job", "raftkv").replace("$__rate_interval", "1m")
        command = f"raftkvctl put app/load 1 && promtool query instant http://127.0.0.1:9090 '{query}'"
        wait_until(query, lambda: re.search(r"=> \d", reader.shell(host, command).stdout), interval=1)


@needs_mounts
def test_the_guide_leads_to_a_firing_alert(network):
    reader = GuideReader(form_cluster(network, 3))
    assert reader.follow_on_each_member(section(GUIDE, "## Open the metrics port")) == ["ok"] * 3
    alerts = section(GUIDE, "## Alerts")
    (host, restart, _), *rest = steps(alerts)
    assert restart == "systemctl restart prometheus"
    prometheus = start_prometheus(reader.machines[host], *blocks(alerts, "yaml"))
    try:
        for name, command, shown in rest:
            if shown:
                await_output(reader, name, command, shown)
            else:
                reader.type(name, command)
        assert_dashboard_has_data(reader, host)
        others = f'ALERTS{{alertname!~"{"|".join(OF_THE_MACHINE)}"}}'
        await_output(reader, host, f"promtool query instant http://127.0.0.1:9090 '{others}'", [""])
    finally:
        prometheus.kill()
        prometheus.wait(LIMIT)


def test_the_rules_fire_as_intended():
    result = run("promtool", "test", "rules", *REPOSITORY.glob("tests/cluster/docs/alerts/*.yml"))
    assert result.returncode == 0, result.stdout + result.stderr


def test_the_documents_match_the_registry_and_the_rules():
    def found(pattern, *paths):
        return set(re.findall(pattern, "".join(map(document, paths))))

    registered = found(r"raftkv_(\w+)", "src/metrics/registry.c")
    assert found(r"\| `raftkv_(\w+)", "docs/reference/alarms.md#metrics") == registered
    assert found(r"raftkv_(\w+?)(?:_bucket)?\b", "prometheus/alerts.yml") < registered
    assert found(r'alarm="(.*?)"', "prometheus/alerts.yml") == found(r'= "(.*)"', "src/cluster/alarm.c")
    alerts = found(r"Raftkv\w+", "prometheus/alerts.yml")
    assert found(r"Raftkv\w+", "docs/reference/alarms.md#health-and-alarms") <= alerts
    assert found(r"Raftkv\w+", *REPOSITORY.glob("tests/cluster/docs/alerts/*.yml")) == alerts
