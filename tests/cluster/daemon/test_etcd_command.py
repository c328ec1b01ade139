"""raftkv-etcd: clusters from etcd's flags, variables and file, their restarts, and etcd's own data."""

import json
import re
import socket
import ssl
import urllib.request
from signal import SIGHUP

import pytest

from lib.client import Client
from lib.cluster import RAFTKVCTL, RAFTKVD, free_port, run
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.waiting import LIMIT, wait_until


class FromVariables(Member):
    def command(self):
        return [self.program]

    def launch(self, wrapper=(), **variables):
        given = {"ETCD_" + name.upper().replace("-", "_"): value for name, value in self.given().items()}
        super().launch(wrapper, **given, **variables, ETCD_PROXY="off", ETCD_WAL_DIR="")


class FromFile(Member):
    def command(self):
        self.configuration.write_text("".join(f"{name}: {value}\n" for name, value in self.given().items()))
        return [self.program, "-config-file", self.configuration]


@pytest.fixture
def empty(make_cluster):
    return make_cluster(0)


def add(cluster, kind=Member, name="default", **options):
    cluster.nodes.append(kind(cluster.directory, name, **options))
    return cluster.nodes[-1]


def post(member, path, scheme="http", context=None, **body):
    url = f"{scheme}://{member.client_address}/v3/{path}"
    opener = urllib.request.build_opener(
        urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    )
    with opener.open(url, json.dumps(body).encode(), LIMIT) as response:
        return json.load(response)


def peer_urls(member, **options):
    listed = post(member, "cluster/member/list", **options)["members"]
    return {entry.get("name"): entry["peerURLs"] for entry in listed}


def test_flags_variables_and_a_file_form_one_cluster_that_outlives_its_initial_settings(empty):
    kinds = {"default": Member, "etcd-2": FromVariables, "db3.example": FromFile}
    first, second, third = members = [add(empty, kind, name) for name, kind in kinds.items()]
    for member in members:
        member.settings |= {"initial-cluster": initial_cluster(members), "max-wals": 5}
        member.settings["advertise-client-urls"] = "http://shared.example:2379"
    second.program = empty.directory / "etcd"
    second.program.symlink_to(RAFTKV_ETCD)
    (second.data / "lost+found").mkdir(parents=True)
    (second.data / ".profile").touch()
    second.data.chmod(0o755)

    second.settings["initial-cluster-token"] = "another"
    first.launch()
    second.launch_until_it_says("has started")
    wait_until("the tokens differ", lambda: "the same InitialClusterToken=" in first.said())
    second.stop()
    second.settings["initial-cluster-token"] = "etcd-cluster"
    second.launch()
    third.start()
    for member in members:
        member.wait_until_it_answers()
    empty.put(third, b"key", b"value")
    expected = {member.name: [member.peer_url] for member in members}
    wait_until("all are members", lambda: peer_urls(first) == expected)
    assert run(RAFTKVCTL, f"--endpoints={second.client_address}", "get", "key").stdout.strip() == "value"
    assert first.said().count("--max-wals has no effect") == 1
    assert (second.data / "raftkv").stat().st_mode & 0o777 == 0o700
    assert not (second.data / "member").exists()

    empty.kill_all_at_once()
    first.settings |= {"initial-cluster": f"gone={third.peer_url}", "initial-cluster-token": "changed"}
    second.settings["initial-cluster-state"] = "existing"
    third.settings |= {"initial-cluster": None, "initial-advertise-peer-urls": None}
    third.settings["listen-peer-urls"] = f"http://localhost:{third.peer_port}"
    empty.start_all()
    empty.put(third, b"later", b"value")
    assert third.status().peer_address == third.peer_address
    assert peer_urls(first) == expected

    empty.wait_until_all_are_equal()
    empty.kill_all_at_once()
    first.settings["force-new-cluster"] = "true"
    first.start()
    empty.put(first, b"alone", b"value")
    assert peer_urls(first) == {"default": [first.peer_url]}
    assert run(RAFTKVCTL, f"--endpoints={first.client_address}", "get", "later").stdout.strip() == "value"


def test_an_added_member_joins_with_the_state_existing_and_generated_certificates(empty):
    first, second = members = [add(empty, name=name, scheme="https") for name in ("a", "b")]
    unverified = ssl.create_default_context()
    unverified.check_hostname, unverified.verify_mode = False, ssl.CERT_NONE
    secure = {"scheme": "https", "context": unverified}
    for member in members:
        member.settings |= {"auto-tls": "true", "peer-auto-tls": "true"}
        member.tls = unverified
    first.start()
    empty.put(first, b"key", b"value")
    added = post(first, "cluster/member/add", **secure, peerURLs=[second.peer_url])["member"]
    second.settings |= {"initial-cluster": initial_cluster(members), "initial-cluster-state": "existing"}
    second.settings["initial-advertise-peer-urls"] = f"https://127.0.0.2:{second.peer_port}"
    second.launch_until_it_says(f"One was added with {second.peer_address}")
    second.stop()
    second.settings["initial-advertise-peer-urls"] = second.peer_url
    second.start()
    wait_until("it has joined", lambda: peer_urls(first, **secure).get("b") == [second.peer_url])
    empty.put(second, b"key", b"later")
    wait_until("it votes", lambda: empty.member_roles().get("b") == "voter")
    post(first, "cluster/member/remove", **secure, ID=added["ID"])
    second.wait_until_it_has_left()
    assert "run etcdctl member add" in second.said()


def test_a_member_runs_with_port_0_any_name_and_settings_that_do_not_apply(empty):
    member = add(empty)
    member.settings |= {"name": "a node: 1", "peer-trusted-ca-file": "/missing", "log-level": "INFO"}
    for name in ("listen-peer-urls", "initial-advertise-peer-urls"):
        member.settings[name] = "http://localhost:0"
    member.settings["listen-client-urls"] += ",http://127.0.0.1:0"
    for value in (b"first", b"second"):
        member.start()
        port = re.findall(r"listens on .*,http://127.0.0.1:(\d+)", member.journal.read_text())[-1]
        with Client(int(port)) as client:
            client.put(b"key", value)
        member.stop()


def test_the_printed_configuration_runs_the_same_node(empty):
    member = add(empty)
    member.settings["max-wals"] = 5
    printed = run(*member.command(), "--print-config")
    assert printed.returncode == 0 and printed.stdout.startswith("# --max-wals has no effect"), printed
    assert "--bus=none" in printed.stdout
    assert not member.data.exists()
    member.start()
    empty.put(member, b"key", b"value")
    member.stop()
    member.configuration.write_text(printed.stdout)
    member.command = lambda: [RAFTKVD, f"--config={member.configuration}", "--bus=none"]
    member.start()
    empty.put(member, b"later", b"value")
    assert run(RAFTKVCTL, f"--endpoints={member.client_address}", "get", "key").stdout.strip() == "value"


def test_the_process_is_the_node_for_signals_notifications_and_the_log(empty):
    member, log = add(empty), empty.directory / "etcd.log"
    member.settings |= {"log-outputs": f"stderr,{log}", "log-level": "warn", "max-wals": 5}
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(empty.directory / "notify"))
        manager.settimeout(LIMIT)
        member.launch(NOTIFY_SOCKET=manager.getsockname())
        while b"READY=1" not in manager.recv(65536):
            pass
        member.send_signal(SIGHUP)
        while b"RELOADING=1" not in manager.recv(65536):
            pass
    member.stop()
    assert member.said() == ""
    assert "warning: --log-outputs: raftkv has one log" in log.read_text()
    assert not re.search(" (info|notice|error): ", log.read_text())


@pytest.mark.parametrize("old", ["member.old", "backup/member"])
def test_no_empty_cluster_is_created_next_to_renamed_data(empty, old):
    member = add(empty)
    (member.data / old / "snap").mkdir(parents=True)
    (member.data / old / "snap/db").touch()
    status, said = member.fails_to_start()
    assert status == 78 and "would create an empty cluster" in said
    assert not (member.data / "raftkv").exists()
    member.settings["initial-cluster"] = f"other=http://127.0.0.1:{free_port()}"
    member.settings["initial-cluster-state"] = "existing"
    member.launch_until_it_says("has started")


@pytest.mark.parametrize(
    "file", ["data/member/snap/db", "data/member/wal/0-0.wal", "data/snap/db", "wal/0-0.wal"]
)
def test_the_data_of_etcd_stays_unchanged(empty, file):
    member, top = add(empty), empty.directory / "etcd"
    member.settings |= {"data-dir": top / "data", "wal-dir": top / "wal", "log-outputs": top / "log"}
    (top / file).parent.mkdir(parents=True)
    (top / file).touch()
    before = sorted(top.rglob("*"))
    status, said = member.fails_to_start()
    assert status == 78 and "of etcd; nothing was changed" in said
    assert "raftkv-etcd snapshot restore" in said or file.startswith("wal")
    assert sorted(top.rglob("*")) == before


def test_the_data_directory_of_a_node_does_not_get_a_second_cluster(empty):
    member = add(empty)
    member.start()
    member.stop()
    member.settings["data-dir"] = member.data / "raftkv"
    status, said = member.fails_to_start()
    assert status == 78 and "is the data directory of a raftkv node" in said
    assert not (member.data / "raftkv/raftkv").exists()

    member.settings["data-dir"] = member.data
    (member.data / "raftkv").rename(member.data / "raftkv.old")
    assert "would create an empty cluster" in member.fails_to_start()[1]


def test_only_a_successful_start_changes_the_remembered_address(empty):
    member, other = add(empty), empty.directory / "other"
    moved = f"http://localhost:{member.peer_port}"
    member.start()
    empty.leader()
    second_start = [*member.command(), f"--initial-advertise-peer-urls={moved}"]
    assert "in use by another process" in run(*second_start).stderr
    member.stop()
    with socket.create_server(("127.0.0.1", member.peer_port)):
        assert "Cannot listen" in run(*second_start).stderr
    member.settings["initial-advertise-peer-urls"] = None
    assert f"AdvertisePeers={member.peer_address}\n" in run(*member.command(), "--print-config").stdout

    other.write_text("unchanged")
    (member.data / "raftkv/peer-address.new").symlink_to(other)
    member.settings["initial-advertise-peer-urls"] = moved
    member.start()
    assert "Cannot record the peer address" in member.said() and other.read_text() == "unchanged"


def test_wrong_settings_are_refused_and_the_version_is_that_of_the_api(empty):
    member = add(empty)
    for flag, status, words in [
        ("--client-cert-aut", 2, "did you mean --client-cert-auth?"),
        ("--host-whitelist=a", 78, "not supported"),
        (f"--listen-metrics-urls={member.peer_url}", 78, "they must differ"),
    ]:
        result = run(*member.command(), flag)
        assert result.returncode == status and words in result.stderr, result
    assert not member.data.exists()
    member.start()
    empty.leader()
    version = post(member, "maintenance/status")["version"]
    assert run(RAFTKV_ETCD, "--version").stdout.startswith(f"etcd Version: {version}\n")


def test_the_metrics_port_leaves_descriptors_for_clients_under_a_containers_limit(empty):
    member = add(empty)
    member.settings["listen-metrics-urls"] = f"http://127.0.0.1:{free_port()}"
    member.start(wrapper=["prlimit", "--nofile=1024"])
    assert "client connections are limited to 392" in member.said()
    with member.client() as first, member.client() as second:
        assert first.call("status") and second.call("status")
