"""The series that etcd's alerts and dashboards use, and /health on the metrics port."""

import json
import re

import grpc
import pytest

from documents import REPOSITORY, section
from etcd_client import METHODS, Json, error_of
from lib.client import Refused
from lib.cluster import environment, free_port
from lib.processes import start_process
from lib.scraping import fetch, listen, scrape, wait_until_ready
from lib.waiting import LIMIT, PATIENT, wait_until

PUT = 'grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put"'
WATCH = 'grpc_type="bidi_stream",grpc_service="etcdserverpb.Watch",grpc_method="Watch"'
HEALTHY = (200, '{"health":"true","reason":""}')


def series_of(node):
    return scrape(int(node.etcd_address.rpartition(":")[2]))


def test_versions_have_the_labels_of_etcd(cluster):
    series = series_of(cluster.leader())
    assert series['etcd_server_version{server_version="3.7.1"}'] == 1
    assert series['etcd_cluster_version{cluster_version="3.7"}'] == 1


def test_calls_are_counted_by_method_and_code(cluster, connect):
    def growth(name, labels):
        key = f"grpc_server_{name}{{{labels}}}"
        return series_of(node).get(key, 0) - before.get(key, 0)

    node = cluster.followers()[0]
    etcd, before = connect(node), series_of(node)
    etcd.call("Put", key=b"counted")
    connect(node, Json).call("Put", key=b"counted")
    error_of(etcd.call, "Put", key=b"")
    assert growth("started_total", PUT) == growth("handling_seconds_count", PUT) == 3
    assert growth("handled_total", f'{PUT},grpc_code="OK"') == 2
    assert growth("handled_total", f'{PUT},grpc_code="InvalidArgument"') == 1

    etcd.stream("Watch", dict(create_request=dict(key=b"counted"))).receive()
    assert growth("started_total", WATCH) == 1
    assert series_of(node)[f'grpc_server_handled_total{{{WATCH},grpc_code="OK"}}'] == 0
    etcd.close()
    wait_until("the stream has ended", lambda: growth("handled_total", f'{WATCH},grpc_code="Canceled"') == 1)


def test_a_call_that_the_client_cancels_at_its_deadline_counts_as_failed(make_cluster, connect):
    cluster = make_cluster(2, PATIENT)
    leader, (follower,) = cluster.leader(), cluster.followers()
    etcd = connect(leader)
    etcd.call("Put", key=b"connected")
    follower.kill()
    put = METHODS["Put"]
    with pytest.raises(grpc.RpcError):
        etcd.channel.unary_unary(put.path)(put.request(key=b"waits").SerializeToString(), timeout=3)
    late = f'grpc_server_handled_total{{{PUT},grpc_code="DeadlineExceeded"}}'
    series = wait_until("it is counted", lambda: (found := series_of(leader)).get(late) and found)
    assert series[late] == 1 and series["etcd_server_proposals_failed_total"] == 1
    assert [count for name, count in series.items() if 'outcome="Cancelled"' in name] == [1]


def test_the_leader_has_every_documented_series(cluster, connect):
    leader = cluster.leader()
    header = connect(leader).call("Put", key=b"counted").header
    trips = f'etcd_network_peer_round_trip_time_seconds_count{{To="{cluster.followers()[0].name}"}}'
    wait_until("a round trip is measured", lambda: series_of(leader).get(trips))
    series = wait_until("the state is measured", lambda: "keys" in (found := series_of(leader)) and found)

    table = section("docs/reference/alarms.md#metrics", "## etcd's names").partition("\n### ")[0]
    documented = set(re.findall(r"^\| `(\w+)", table, re.MULTILINE))
    registered = re.findall(r'{"(\w+)", STATISTIC', (REPOSITORY / "src/metrics/registry.c").read_text())
    assert documented == set(registered)
    assert documented <= {re.sub(r"(_count)?({.*)?$", "", name) for name in series}

    assert series[f'etcd_server_id{{server_id="{header.member_id:x}"}}'] == 1
    assert (series["etcd_server_is_leader"], series["etcd_server_is_learner"]) == (1, 0)
    assert series["etcd_debugging_mvcc_current_revision"] >= header.revision
    room = series["etcd_server_quota_backend_bytes"] - series["etcd_mvcc_db_total_size_in_bytes"]
    assert room == series["disk_free_bytes"] - (64 << 20)


def test_a_node_without_an_etcd_port_has_health_but_only_its_own_metrics(make_node, monkeypatch):
    monkeypatch.setattr("lib.cluster.Node.serves_etcd", False)
    node = make_node(bootstrap=True)
    port = listen(node)
    node.start()
    wait_until_ready(port)
    assert fetch(port, "/health") == HEALTHY
    assert not re.search(r"^(?!#|raftkv_).", fetch(port, "/metrics")[1], re.MULTILINE)


def start_prometheus(directory, target, port):
    rule = {"alert": "NoLeader", "expr": 'etcd_server_has_leader{job="etcd"} == 0'}
    (directory / "rules.yml").write_text(json.dumps({"groups": [{"name": "etcd", "rules": [rule]}]}))
    configuration = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "250ms"},
        "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "etcd", "static_configs": [{"targets": [target]}]}],
    }
    (directory / "prometheus.yml").write_text(json.dumps(configuration))
    command = ["prometheus", f"--config.file={directory}/prometheus.yml"]
    command += [f"--storage.tsdb.path={directory}/prometheus", f"--web.listen-address=127.0.0.1:{port}"]
    return start_process(command, directory / "prometheus.log", environment())


def test_an_alert_on_has_leader_fires_in_prometheus(make_cluster):
    def query(expression):
        status, text = fetch(web, f"/api/v1/query?query={expression}")
        return json.loads(text)["data"]["result"] if status == 200 else []

    cluster = make_cluster(2)
    node, other = cluster.nodes
    port, web = listen(node), free_port()
    prometheus = start_prometheus(cluster.directory, f"127.0.0.1:{port}", web)
    try:
        node.stop()
        node.start()
        wait_until("it is healthy", lambda: fetch(port, "/health?serializable=false") == HEALTHY)
        wait_until("a leader is seen", lambda: query("etcd_server_has_leader==1") and not query("ALERTS"))
        other.kill()
        [alert] = wait_until("the alert fires", lambda: query("ALERTS"))
        assert (alert["metric"]["alertname"], alert["metric"]["alertstate"]) == ("NoLeader", "firing")
    finally:
        prometheus.kill()
        prometheus.wait(LIMIT)

    # The probes of kubeadm 1.30 and older: the node is alive, but not ready.
    assert fetch(port, "/health?exclude=NOSPACE&serializable=true") == HEALTHY
    assert fetch(port, "/health?serializable=false") == (503, '{"health":"false","reason":"RAFT NO LEADER"}')
    assert scrape(port)["etcd_server_proposals_failed_total"] == 0
    with node.client() as client, pytest.raises(Refused):
        client.call("put", key=b"lost", timeout_ms=100)
    after = scrape(port)
    assert after["etcd_server_proposals_failed_total"] == 1
    assert after[f'etcd_network_peer_sent_failures_total{{To="{other.name}"}}'] > 0
