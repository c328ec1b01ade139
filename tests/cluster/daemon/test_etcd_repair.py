"""raftkv-etcd repairs damaged files, and etcd's tools see the same members afterwards."""

import json
import re
import shutil
import urllib.error
import urllib.request

import pytest

from lib.cluster import RAFTKVD, free_port, run
from lib.damage import FINISHED, flip, wait_until_flushed
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.faults import ctl_patiently
from lib.secured import says
from lib.waiting import LIMIT, wait_until


def fetch(url, body=None):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, body, LIMIT) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def call(member, path, **fields):
    return json.loads(fetch(f"http://{member.client_address}/v3/{path}", json.dumps(fields).encode())[1])


def member_list(member):
    return call(member, "cluster/member/list")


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


def test_a_damaged_only_member_fails_etcds_checks_and_is_salvaged_as_advised(make_cluster):
    def status_of(page):
        return fetch(f"http://{member.client_address}/{page}")[0]

    cluster = make_cluster(0)
    member, saved = Member(cluster.directory, "only"), cluster.directory / "saved"
    cluster.nodes.append(member)
    member.start()
    cluster.put(member, b"kept", b"value")
    cluster.put(member, b"report", b"x" * 30000 + b"UNLUCKY" + b"x" * 30000)
    wait_until_flushed(member)
    member.stop()
    [file] = member.data.glob("raftkv/state/*/*.values")
    flip(file, file.read_bytes().index(b"UNLUCKY"))
    member.start()
    refusal = ctl_patiently(member, "backup", saved).stderr

    wait_until("it is not ready", lambda: status_of("readyz") == 503)
    assert status_of("health") == status_of("readyz/data_corruption") == 503
    assert status_of("livez") == status_of("health?serializable=true") == 200
    assert "alarm:CORRUPT" in call(member, "maintenance/status")["errors"][0]
    assert [each["alarm"] for each in call(member, "maintenance/alarm")["alarms"]] == ["CORRUPT"]
    assert "while a file is damaged" in call(member, "maintenance/alarm", action="DEACTIVATE")["message"]
    assert ctl_patiently(member, "get", "kept").stdout.strip() == "value"

    hint = " ".join(ctl_patiently(member, "status").stderr.split())
    [advice] = re.findall('"raftkvd (.*?)"', hint)
    assert "remove" not in hint and advice in refusal and advice in member.said()
    member.stop()
    assert f"{file.name} is damaged" in run(RAFTKVD, "--verify", member.data / "raftkv").stderr
    words = advice.replace("FILE", saved.name).replace("DATA-DIR", f"./{member.data.name}").split()
    assert run(RAFTKVD, *words, cwd=saved.parent).returncode == 0
    member.wipe()
    flags = "--name=only", f"--data-dir={member.data}", f"--initial-advertise-peer-urls={member.peer_url}"
    assert run(RAFTKV_ETCD, "snapshot", "restore", saved, *flags).returncode == 0
    member.start()
    wait_until("it is healthy", lambda: status_of("health") == 200)
    assert member.contents()[b"kept"][0] == b"value"


def test_the_tools_say_what_to_do_instead_of_naming_the_member(tmp_path):
    assert "its --data-dir" in run(RAFTKVD, f"--salvage={tmp_path}/saved", "no-such-member").stderr
    assert "--force-new-cluster" in run(RAFTKVD, "--recover", "--yes", "no-such-member").stderr
