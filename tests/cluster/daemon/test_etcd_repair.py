"""raftkv-etcd repairs damaged files, and etcd's tools see the same members afterwards."""

import json
import shutil
import urllib.error
import urllib.request

import pytest

from lib.cluster import free_port
from lib.damage import FINISHED, flip
from lib.etcd_command import Member, initial_cluster
from lib.secured import says
from lib.waiting import LIMIT, wait_until


def fetch(url, body=None):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, LIMIT) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def member_list(member):
    return json.loads(fetch(f"http://{member.client_address}/v3/cluster/member/list", b"{}")[1])


@pytest.fixture
def three(make_cluster):
    cluster = make_cluster(0)
    cluster.nodes += [Member(cluster.directory, name) for name in ("a", "b", "c")]
    for member in cluster.nodes:
        member.settings["initial-cluster"] = initial_cluster(cluster.nodes)
        member.launch()
    for member in cluster.nodes:
        wait_until("it is ready", member.is_ready)
    cluster.put(member, b"key", b"value")
    cluster.wait_until_all_are_equal()
    cluster.wait_until_all_have_met()
    return cluster


@pytest.mark.parametrize("file", ["state/current", "log/floor", "identity"])
def test_a_member_is_repaired_under_its_id_whatever_its_initial_settings_say(three, file):
    def listed():
        return {each["ID"]: (each["name"], each["clientURLs"]) for each in member_list(other)["members"]}

    other, _, member = three.nodes
    expected, own_id = listed(), member_list(member)["header"]["member_id"]
    member.stop()
    flip(member.data / "raftkv" / file, 3)
    member.settings |= {"name": "renamed", "initial-cluster": None, "initial-cluster-state": "existing"}
    member.settings["initial-advertise-peer-urls"] = None
    expected[own_id] = "renamed", expected[own_id][1]
    member.launch_until_it_says(FINISHED)
    wait_until("it is ready", member.is_ready)
    assert member.contents()[b"key"][0] == b"value"
    assert member_list(member)["header"]["member_id"] == own_id
    wait_until("the members are the same", lambda: listed() == expected)
    assert sorted(path.name for path in member.data.iterdir()) == ["proxy", "raftkv"]


def test_a_member_that_waits_for_its_repair_is_live_but_not_ready(three):
    *others, member = three.nodes
    three.kill_all_at_once()
    shutil.rmtree(member.data / "raftkv/log")
    probes = member.settings["listen-metrics-urls"] = f"http://127.0.0.1:{free_port()}"
    member.launch_until_it_says("has started")
    assert (fetch(f"{probes}/livez")[0], fetch(f"{probes}/readyz")[0]) == (200, 503)
    for other in others:
        other.launch()
    says(member, FINISHED)
    wait_until("it is ready", lambda: fetch(f"{probes}/readyz")[0] == 200)


def test_the_repair_can_be_turned_off(three):
    member = three.nodes[-1]
    member.stop()
    flip(member.data / "raftkv/log/floor", 3)
    member.settings["raftkv-repair"] = "false"
    status, said = member.fails_to_start()
    assert status == 1 and "is damaged" in said
