"""What the packages do to hosts on which nodes run."""

import json
import re
import shutil
import subprocess

import pytest
import shipped

from cluster import Cluster, Load, Node
from hosts import Host, after_upgrade, wait_until
from lib.releases import LATEST, build_release
from packages import REPOSITORY, Packages, in_directory
from roots import libraft_package, pristine_root, suites

HTTPS = "ETCD_LISTEN_CLIENT_URLS=https://127.0.0.1:2379\nETCD_ADVERTISE_CLIENT_URLS=https://127.0.0.1:2379\n"


@pytest.fixture
def make_host(work, bare_hosts):
    """Boots hosts of the test's own, with the given packages."""
    hosts = []

    def make(packages, suite=None):
        host = Host(work, pristine_root(suite), 21 + len(hosts))
        host.boot()
        hosts.append(host)
        packages.install(host)
        return host

    yield make
    for host in hosts:
        host.scrap()


@pytest.fixture
def host(make_host, packages):
    return make_host(packages)


@pytest.fixture
def released():
    """The packages of the latest release."""
    return Packages([*in_directory(build_release(LATEST, "packages")).files, libraft_package()])


@pytest.mark.skipif(not shutil.which("lintian"), reason="needs lintian, which scripts/deps system installs")
def test_lintian_finds_no_error_in_the_packages(packages):
    result = subprocess.run(
        ["lintian", "--fail-on=error", "--allow-root", *packages.files, packages.etcd],
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300,
    )  # fmt: skip
    assert result.returncode == 0, result.stdout


def test_the_packaged_programs_have_the_overrides_and_flags_of_the_build(packages, tmp_path):
    compiler = subprocess.check_output([REPOSITORY / "scripts/compiler", "gcc"], text=True).split()
    version = shipped.output(*compiler, "-dumpfullversion").strip()
    for file in [*packages.files, packages.etcd, *packages.for_python().files]:
        subprocess.run(["dpkg-deb", "--extract", file, tmp_path], check=True)
        assert version in shipped.output("dpkg-deb", "--field", file, "Built-With")
    assert shipped.check_all(tmp_path) >= {"libraftkv", "raftkv-etcd", "raftkvctl", "raftkvd"}
    for program in tmp_path / "usr/sbin/raftkvd", tmp_path / "usr/bin/raftkv-etcd":
        bindings = shipped.output("LD_BIND_NOW=1", "LD_DEBUG=bindings", program, "--version")
        assert set(re.findall(r"/libdb-.* to (\S+) .*`__ham_func4'", bindings)) == {str(program)}


def installed_version(node):
    return node.host.run("raftkvd", "--version").split()[1]


def versions(asked):
    """What a node's status says that each member runs."""
    members = json.loads(asked.ctl("--output=json", "status"))["members"]
    return {member["name"]: member["version"] for member in members}


def wait_for_versions(cluster):
    """Every node's status shows that each node runs what is installed on its host."""
    installed = {node.name: installed_version(node) for node in cluster.nodes}
    wait_until(f"the nodes show {installed}", lambda: all(versions(node) == installed for node in cluster.nodes))
    return installed


def assert_has_all(node, load):
    assert node.ctl("--output=json", "list", "--limit=100000", "load-").count('"key"') == load.written


def test_an_upgrade_node_by_node_loses_no_request(make_host, released, packages):
    cluster = Cluster([make_host(released) for _ in range(3)])
    cluster.begin()
    cluster.heal()
    old_version = installed_version(cluster.nodes[0])
    seen = []
    with Load(cluster, cluster.nodes[0].host) as load:
        for node in [*cluster.followers(), cluster.leader()]:
            process = node.show("MainPID")
            load.wait_for(10)
            packages.install(node.host)
            wait_until("it runs as another process", lambda: node.answers() and node.show("MainPID") != process)
            cluster.leader()
            cluster.wait_until_equal()
            seen.append(len(set(wait_for_versions(cluster).values())))
            load.wait_for(10)
    load.assert_whole()
    assert seen == [2, 2, 1], "versions that ran together"
    for node in cluster.nodes:
        assert installed_version(node) != old_version
        assert_has_all(node, load)


def test_an_installation_starts_and_enables_nothing(host):
    host.run("systemctl", "preset-all")
    assert host.run("systemctl", "list-units", "--all", "--no-legend", "raftkv@*").strip() == ""
    assert host.run("systemctl", "list-unit-files", "--state=enabled", "--no-legend", "raftkv*", ok=(0, 1)).strip() == ""
    assert host.run("getent", "passwd", "raftkv").split(":")[6].strip() == "/usr/sbin/nologin"


def test_an_upgrade_restarts_the_running_nodes_of_a_host_one_after_the_other(make_host, released, packages):
    host = make_host(released)
    stopped = Node("stopped", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    stopped.configure()
    stopped.systemctl("start")
    stopped.systemctl("stop")
    cluster = Cluster([host] * 3)
    cluster.begin()
    processes = [node.show("MainPID") for node in cluster.nodes]

    host.write("/usr/sbin/policy-rc.d", "#!/bin/sh\nexit 101\n")
    host.run("chmod", "+x", "/usr/sbin/policy-rc.d")
    assert "ERROR" not in host.complete("dpkg-reconfigure", "raftkv").stderr
    assert [node.show("MainPID") for node in cluster.nodes] == processes
    host.run("rm", "/usr/sbin/policy-rc.d")

    with Load(cluster, host) as load:
        load.wait_for(10)
        packages.install(host, limit=300)
        wait_until("all are restarted", lambda: not host.run("systemctl", "list-units", "--no-legend", "raftkv-restart@*"))
        load.wait_for(10)
    load.assert_whole()
    wait_for_versions(cluster)
    cluster.wait_until_equal()
    for node in cluster.nodes:
        assert_has_all(node, load)
    stamps = ("ActiveExitTimestampMonotonic", "ActiveEnterTimestampMonotonic")
    pauses = sorted([int(node.show(stamp)) for stamp in stamps] for node in cluster.nodes)
    for (_, up), (down, _) in zip(pauses, pauses[1:]):
        assert up < down, "two nodes were down at the same time"

    assert not stopped.is_active()
    stopped.systemctl("start")
    wait_until("it leads", stopped.leads)


def needrestart_restarts(host, unit):
    """Treats the unit as needrestart does one that it wants to restart."""
    rules = """sub restart_cmd { qw(systemctl restart), @_ }
        do $_ for glob '/etc/needrestart/conf.d/raftkv*.conf';
        system restart_cmd(@ARGV) unless grep { $ARGV[0] =~ $_ && !$nrconf{override_rc}{$_} } keys %{$nrconf{override_rc}}"""
    before = host.show(unit, "MainPID")
    host.run("perl", "-e", rules, unit)
    return host.show(unit, "MainPID") != before


def assert_is_left_running(host, package, unit, reason):
    process = host.show(unit, "MainPID")
    said = host.complete(*after_upgrade(package)).stderr
    assert host.show(unit, "MainPID") == process != "0", said
    assert f"{unit} was not restarted" in said and reason in said, said
    return said


def test_an_upgrade_leaves_a_node_running_that_would_not_start_again(make_host, released, packages):
    host = make_host(released)
    valid, invalid = Node("valid", host, clients=5711, peers=5712), Node("invalid", host, clients=6711, peers=443)
    capability = "[Service]\nAmbientCapabilities=CAP_NET_BIND_SERVICE\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE\n"
    host.write(f"/etc/systemd/system/{invalid.unit}.d/port.conf", capability)
    for node in valid, invalid:
        node.configure("Bootstrap=yes")
        node.systemctl("start")
    drop_in = "/etc/raftkv/invalid.conf.d/new.conf"
    host.write(drop_in, "[Node]\nListenMetrics=192.0.2.1:4713\n")
    before = [valid.show("MainPID"), invalid.show("MainPID")]
    said = packages.install(host)
    assert valid.show("MainPID") not in (before[0], "0") and invalid.show("MainPID") == before[1], said
    assert f"{invalid.unit} was not restarted" in said and "Cannot listen on 192.0.2.1:4713" in said
    wait_until("the journal has it", lambda: "was not restarted" in host.journal("--priority=err", "-t", "raftkv"))
    assert needrestart_restarts(host, valid.unit) and not needrestart_restarts(host, invalid.unit)
    host.write(drop_in, "[Node]\nListenMetrics=192.0.2.1:4713\nMaxConnections=77\n")
    invalid.systemctl("reload")
    wait_until("it has the setting", lambda: "MaxConnections=77 is now in effect" in invalid.journal())

    host.write("/etc/raftkv/valid.conf.d/new.conf", "[Node]\nListenMetrics=127.0.0.1:444\n")
    assert_is_left_running(host, "raftkv", valid.unit, "127.0.0.1:444 (ListenMetrics=): Permission denied")
    host.write(drop_in, "[Raft]\nHistorySec=one week\n")
    assert_is_left_running(host, "raftkv", invalid.unit, "new.conf:2: HistorySec=one week is invalid")
    host.write(drop_in, "[Raft]\nHistorySec=7d\n")
    host.run("chmod", "600", drop_in)
    assert_is_left_running(host, "raftkv", invalid.unit, "Permission denied")
    host.run("rm", drop_in, "/etc/raftkv/valid.conf.d/new.conf")
    check_with_errors_in_the_unit(host, valid)
    check_in_other_sandboxes(host, valid)


@pytest.mark.parametrize("upgraded", [0, 1], ids=["server", "client"])
def test_needrestart_leaves_such_a_node_running_if_only_one_package_is_upgraded(make_host, released, packages, upgraded):
    host = make_host(released)
    node = Node("alone", host, settings=["Bootstrap=yes"])
    node.configure()
    node.systemctl("start")
    assert needrestart_restarts(host, node.unit)
    node.configure("ListenMetrics=192.0.2.1:4713")
    Packages([packages.files[upgraded]]).install(host)
    assert not needrestart_restarts(host, node.unit)


def check_with_errors_in_the_unit(host, node):
    drop_in = f"/etc/systemd/system/{node.unit}.d/errors.conf"
    host.write(drop_in, "[Service]\nUser=unknown\n")
    host.run("systemctl", "daemon-reload")
    assert_is_left_running(host, "raftkv", node.unit, "User= has changed")

    files = "EnvironmentFile=-/etc/optional.env\nEnvironmentFile=/etc/a required.env"
    host.write(drop_in, f"[Service]\n{files}\n")
    host.run("systemctl", "daemon-reload")
    assert_is_left_running(host, "raftkv", node.unit, "Failed to load environment files")
    host.write("/etc/a required.env", "A=1\n")
    assert needrestart_restarts(host, node.unit)

    host.write(drop_in, "[Service]\nWorkingDirectory=/missing\n")
    host.run("systemctl", "daemon-reload")
    assert_is_left_running(host, "raftkv", node.unit, "status=200/CHDIR")
    host.run("rm", drop_in)


def check_in_other_sandboxes(host, node):
    drop_in = f"/etc/raftkv/{node.name}.conf.d/new.conf"
    sandboxes = [
        "PrivateUsers=yes",
        "Environment=PRICE=5$\nExecStart=\nExecStart=nice /usr/sbin/raftkvd %i",
        "AmbientCapabilities=CAP_NET_BIND_SERVICE",  # has no effect, because the unit's bounding set is empty
        "User=root\nSecureBits=noroot",
    ]
    for sandbox in sandboxes:
        host.write(f"/etc/systemd/system/{node.unit}.d/sandbox.conf", f"[Service]\n{sandbox}\n")
        host.run("systemctl", "daemon-reload")
        node.systemctl("restart")
        assert needrestart_restarts(host, node.unit), sandbox
        host.write(drop_in, "[Node]\nListenMetrics=127.0.0.1:444\n")
        assert not needrestart_restarts(host, node.unit), sandbox
        host.run("rm", drop_in)


def test_a_unit_after_the_target_waits_for_the_nodes_at_boot(host):
    """One node starts slowly, and another one fails at each attempt."""
    units = "/etc/systemd/system"
    slow, failing = Node("slow", host, settings=["Bootstrap=yes"]), Node("failing", host, clients=6711, peers=6712)
    for node, command in (slow, "sleep 2"), (failing, "false"):
        node.configure()
        host.write(f"{units}/{node.unit}.d/start.conf", f"[Service]\nExecStartPre={command}\n")
        node.systemctl("enable")
    service = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=busctl status org.raftkv1.slow\n"
    dependents = {"ordered": "", "wanting": "Wants=raftkv.target\n"}
    for name, wants in dependents.items():
        text = f"[Unit]\n{wants}After=raftkv.target\n{service}[Install]\nWantedBy=multi-user.target\n"
        host.write(f"{units}/{name}.service", text)

    for name in dependents:
        host.run("systemctl", "enable", name)
        host.shut_down()
        host.boot()
        wait_until("the boot has ended", lambda: host.show("multi-user.target", "ActiveState") == "active")
        assert host.show(name, "ActiveState") == "active", host.journal("--boot", f"--unit={name}")
    slow.configure("MaxConnections=77")
    host.run("systemctl", "reload", "raftkv.target")
    wait_until("it has the setting", lambda: "MaxConnections=77 is now in effect" in slow.journal())


def test_removing_stops_the_nodes_and_keeps_their_data_and_purging_does_not(host):
    node = Node("alone", host, settings=["Bootstrap=yes"])
    node.configure()
    node.systemctl("enable", "--now")
    node.ctl("put", "key", "value")
    host.run("apt-get", "-y", "remove", "raftkv", limit=120)
    assert host.show(node.unit, "ActiveState") == "inactive"
    assert not host.run("sh", "-c", "pgrep raftkvd || true").strip()
    host.run("test", "-e", "/var/lib/raftkv/alone/identity")
    host.run("test", "-e", "/etc/raftkv/alone.conf")
    host.run("apt-get", "-y", "purge", "raftkv", limit=120)
    left = host.run("sh", "-c", "ls -d /var/lib/raftkv /etc/raftkv /etc/systemd/system/*/raftkv* 2> /dev/null || true")
    assert left == ""


def test_what_was_removed_can_be_installed_again_with_its_data(host, packages):
    node = Node("alone", host, settings=["Bootstrap=yes"])
    node.configure()
    node.systemctl("start")
    node.ctl("put", "key", "value")
    host.run("apt-get", "-y", "remove", "raftkv", limit=120)
    packages.install(host)
    node.systemctl("start")
    wait_until("it leads", node.leads)
    assert node.ctl("get", "key").strip() == "value"


def test_enabled_units_run_again_after_a_reinstallation(host, packages):
    units = ("raftkv-renew@root-.config-raftkv.service", "raftkv-backup@alone.timer", "raftkv@alone.service")
    host.run("env", "HOME=/root", "raftkvctl", "init", "--name=alone")
    host.run("systemctl", "enable", "--now", units[1])
    host.run("apt-get", "-y", "remove", "raftkv", "raftkv-client", limit=120)
    assert [host.show(unit, "ActiveState") for unit in units] == ["inactive"] * 3
    packages.install(host)
    assert [host.show(unit, "ActiveState") for unit in units] == ["active"] * 3

    host.run("systemctl", "stop", units[2])
    host.run("dpkg", "--install", f"/tmp/{packages.files[0].name}")
    assert host.show(units[2], "ActiveState") == "inactive", "an upgrade has started it"


def test_a_removal_frees_the_unit_of_a_singleton_until_the_next_installation(host, packages):
    singleton = "raftkv-singleton@report.service"
    host.write("/etc/systemd/system/report.service", "[Service]\nExecStart=sleep infinity\n")
    host.run("systemctl", "enable", "--now", singleton)
    host.run("dpkg", "--remove", "raftkv", "raftkv-client")
    host.run("systemctl", "start", "report")
    packages.install(host)
    wait_until("the singleton has stopped it", lambda: host.show("report", "ActiveState") == "inactive")

    host.run("systemctl", "stop", singleton)
    host.run("dpkg", "--install", f"/tmp/{packages.files[1].name}")
    assert host.show(singleton, "ActiveState") == "inactive"
    assert "Assertion failed" in host.fails("systemctl", "start", "report").output


@pytest.mark.parametrize(
    "suite", [*(pytest.param(suite, marks=pytest.mark.long) for suite in suites()[:-1]), suites()[-1]]
)
def test_raftkv_etcd_runs_as_a_service_with_its_environment_file(make_host, packages, suite):
    host = make_host(packages, suite)
    unit, client = "raftkv-etcd.service", ("raftkvctl", "--endpoints=127.0.0.1:2379")
    Packages([packages.etcd]).install(host)
    host.run("systemctl", "preset-all")
    assert [host.show(unit, name) for name in ("ActiveState", "UnitFileState")] == ["inactive", "disabled"]
    host.write("/etc/default/raftkv-etcd", 'ETCD_NAME="etcd-1"\nETCD_MAX_WALS=5\n')
    host.run("systemctl", "enable", "--now", unit)
    host.run(*client, "put", "key", "value")
    wait_until("it has logged", lambda: "ETCD_MAX_WALS has no effect" in host.journal(f"--unit={unit}"))

    process = host.show(unit, "MainPID")
    host.run("systemctl", "preset-all")
    host.run("dpkg-reconfigure", "raftkv-etcd")
    assert host.show(unit, "MainPID") not in (process, "0")
    assert host.run(*client, "get", "key").strip() == "value"

    assert needrestart_restarts(host, unit)
    for settings, reason in [
        ("ETCD_HEARTBEAT_INTERVAL=soon", "soon"),
        ("ETCD_DATA_DIR=/srv/other", "/srv/other/raftkv is not the data directory"),
        ("ETCD_LOG_OUTPUTS=/var/log/etcd.log", "cannot open /var/log/etcd.log"),
        (HTTPS + "ETCD_CERT_FILE=/etc/lost.crt\nETCD_KEY_FILE=/etc/lost.key", "Cannot read /etc/lost."),
    ]:
        host.write("/etc/default/raftkv-etcd", f'ETCD_NAME="etcd-1"\n{settings}\n')
        assert_is_left_running(host, "raftkv-etcd", unit, reason)
    assert not needrestart_restarts(host, unit)

    # The unit's check says nothing about another command line.
    drop_in = f"/etc/systemd/system/{unit}.d/file.conf"
    host.write("/etc/etcd.yaml", "name: etcd-1\ndata-dir: /var/lib/raftkv-etcd\n")
    command = "ExecStart=\nExecStart=/usr/bin/raftkv-etcd --config-file=${CREDENTIALS_DIRECTORY}/settings"
    host.write(drop_in, f"[Service]\nLoadCredential=settings:/etc/etcd.yaml\n{command}\n")
    host.run("systemctl", "daemon-reload")
    host.run("systemctl", "restart", unit)
    process = host.show(unit, "MainPID")
    assert "is not checked" in host.complete("dpkg-reconfigure", "raftkv-etcd").stderr
    assert host.show(unit, "MainPID") not in (process, "0")
    host.run("rm", drop_in)
    host.write("/etc/default/raftkv-etcd", 'ETCD_NAME="etcd-1"\n')

    host.run("apt-get", "-y", "remove", "raftkv-etcd", limit=120)
    assert host.show(unit, "ActiveState") == "inactive"
    host.run("test", "-e", "/var/lib/raftkv-etcd/raftkv/identity")
    Packages([packages.etcd]).install(host)
    assert host.show(unit, "ActiveState") == "active"
    host.run("apt-get", "-y", "purge", "raftkv-etcd", limit=120)
    host.run("test", "!", "-e", "/var/lib/raftkv-etcd")

    Packages([packages.etcd]).install(host)
    host.run("mount", "--mkdir", "--types=tmpfs", "data", "/var/lib/raftkv-etcd")
    host.run("systemctl", "start", unit)
    host.run("apt-get", "-y", "purge", "raftkv-etcd", limit=120)
    assert host.run("ls", "-A", "/var/lib/raftkv-etcd") == ""
