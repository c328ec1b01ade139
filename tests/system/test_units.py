"""One node as a unit, under the systemd of each supported Debian release."""

import json
import re

import pytest
from documents import blocks, section
from hosts import Host, wait_until
from roots import codename, pristine_root, suites

EXPOSURE_MAX = 15  # tenths
WITHOUT_BUS = "ExecStart=/usr/sbin/raftkvd --bus=none %i"


@pytest.fixture(scope="module", params=suites())
def host(request, work, hosts, packages):
    if request.param == codename():
        yield hosts[0]
        return
    host = Host(work, pristine_root(request.param), 150)
    host.boot()
    packages.install(host)
    yield host
    host.scrap()


def test_the_unit_is_closed_in_and_nothing_of_it_is_ignored(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    node.host.run("systemd-analyze", "security", f"--threshold={EXPOSURE_MAX}", node.unit)
    assert "raftkv@" not in node.host.journal("_PID=1", "--grep=ignor")
    assert node.host.run("stat", "-c", "%U %a", "/var/lib/raftkv/alone").split() == ["raftkv", "700"]


def test_a_wrong_configuration_is_said_and_not_tried_again(host, make_node):
    node = make_node("wrong", host)
    node.configure("MaxConnections=many")
    node.host.fails("systemctl", "start", node.unit)
    # journald cannot name the unit of a process that exits at once.
    wait_until("it says so", lambda: "wrong.conf:4: MaxConnections=many is invalid" in node.host.journal())
    assert node.show("ExecMainStatus") == "78"
    assert node.restarts() == 0 and node.show("ActiveState") == "failed"


def test_the_status_says_what_the_node_is(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    wait_until("it leads", node.leads)
    wait_until("its status says so", lambda: node.show("StatusText").startswith("leader, term"))


def test_a_reload_takes_over_what_it_can_and_refuses_what_is_wrong(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    process = node.show("MainPID")

    node.configure("MaxConnections=100", "StateCacheBytes=32M")
    node.systemctl("reload")
    wait_until("it has read it again", lambda: "was read again" in node.journal())
    assert "MaxConnections=100 is now in effect" in node.journal()
    assert "StateCacheBytes=32M takes effect when the node is restarted" in node.journal()

    node.configure("MaxConnections=many")
    node.host.fails("systemctl", "reload", node.unit)
    wait_until("it says so", lambda: re.search(r"alone.conf:\d+: MaxConnections=many is invalid", node.host.journal()))
    wait_until("it is active", node.is_active)
    assert node.show("MainPID") == process


def test_the_log_level_is_changed_while_the_node_runs(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    assert node.host.run("systemctl", "service-log-level", node.unit).strip() == "info"
    node.host.run("systemctl", "service-log-level", node.unit, "debug")
    assert node.host.run("systemctl", "service-log-level", node.unit).strip() == "debug"


def test_a_node_starts_and_serves_without_a_bus(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.host.write(f"/run/systemd/system/{node.unit}.d/bus.conf", f"[Service]\nExecStart=\n{WITHOUT_BUS}\n")
    node.host.run("systemctl", "daemon-reload")
    try:
        node.systemctl("start")
        wait_until("it leads", node.leads)
        node.ctl("put", "key", "value")
    finally:
        node.host.run("rm", "-r", f"/run/systemd/system/{node.unit}.d")
        node.host.run("systemctl", "daemon-reload")


def test_a_node_is_handed_a_key_that_its_user_can_not_read(host, make_node):
    """As long as it has no certificate it has no use for it; then it speaks TLS."""
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    for words in ("authority", f"node alone --address={node.host.address}"):
        node.host.run("raftkvctl", "certificate", *words.split())
    node.host.run("mv", "/etc/raftkv/alone/tls.key", "/etc/raftkv/alone.key")
    node.host.run("chown", "root:root", "/etc/raftkv/alone.key")
    node.host.run("chmod", "600", "/etc/raftkv/alone.key")
    node.host.run("mv", "/etc/raftkv/alone", "/etc/raftkv/later")
    drop_in = f"/run/systemd/system/{node.unit}.d/credentials.conf"
    node.host.run("install", "-D", "-m", "644", "/usr/share/doc/raftkv/credentials.conf", drop_in)
    node.host.run("systemctl", "daemon-reload")
    try:
        node.systemctl("start")
        wait_until("it leads", node.leads)
        node.ctl("put", "key", "value")
        node.host.run("mv", "/etc/raftkv/later", "/etc/raftkv/alone")
        node.host.run("raftkvctl", "certificate", "user", "admin")
        node.configure(has_tls=True)
        node.systemctl("restart")
        wait_until("it leads", node.leads)
        node.systemctl("reload")
        assert node.ctl("get", "key") == "value\n"
        node.configure("MaxConnections=77", has_tls=True)
        host.run("systemctl", "reload", "raftkv.target")
        wait_until("it has the setting", lambda: "MaxConnections=77 is now in effect" in node.journal())
    finally:
        made = [f"/etc/raftkv/{name}" for name in ("authority", "alone", "later", "alone.key")]
        node.host.run("rm", "-rf", *made, "/root/.config/raftkv", f"/run/systemd/system/{node.unit}.d")
        node.host.run("systemctl", "daemon-reload")


def test_two_nodes_run_on_one_host(host, make_node):
    first = make_node("first", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    second = make_node("second", host, clients=6711, peers=6712)
    for node in (first, second):
        node.configure()
        node.systemctl("start")
    wait_until("the first leads", first.leads)
    first.ctl("add-voter", "second", second.peer_address)
    second.ctl("put", "key", "value")
    assert first.call("KV.Get", "s", "key").startswith('st "value" ')
    assert second.call("KV.Get", "s", "key").startswith('st "value" ')
    first.host.run("systemctl", "start", "raftkv.target")
    first.host.run("systemctl", "stop", "raftkv.target")
    wait_until("both have stopped", lambda: not first.is_active() and not second.is_active())


def test_the_target_starts_the_nodes_that_are_enabled(host, make_node):
    enabled = make_node("enabled", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    other = make_node("other", host, clients=6711, peers=6712)
    enabled.configure()
    other.configure()
    enabled.systemctl("enable")
    enabled.host.run("systemctl", "start", "raftkv.target")
    wait_until("the enabled one is active", enabled.is_active)
    assert not other.is_active()
    enabled.systemctl("disable")
    enabled.host.run("systemctl", "stop", "raftkv.target")


def test_cleaning_an_instance_leaves_what_the_others_use(host, make_node):
    trial = make_node("trial", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    trial.configure()
    trial.systemctl("start")
    trial.systemctl("stop")
    shared = ["/etc/raftkv", "/var/lib/raftkv", "/var/backups/raftkv", "/run/raftkv-singleton"]
    files = [f"{directory}/of-another-instance" for directory in shared]
    for file in files:
        host.write(file, "")
    units = host.run("systemctl", "list-unit-files", "--no-legend", "raftkv*").splitlines()
    units = [line.split()[0].replace("@", "@trial") for line in units]
    assert {trial.unit, "raftkv-singleton@trial.service"} < set(units)
    for unit in units:
        host.run("systemctl", "clean", "--what=all", unit, ok=(0, 1))
    host.run("rm", *files)
    host.run("test", "!", "-e", "/var/lib/raftkv/trial")


def test_one_file_and_one_command_change_all_running_nodes(host, make_node):
    file = "/etc/raftkv/conf.d/history.conf"
    change, _ = blocks(section("docs/guide/members.md#run-a-node", "## Change a setting"), "sh")
    *running, stopped = [
        make_node(name, host, settings=["Bootstrap=yes"], clients=port, peers=port + 1)
        for name, port in (("left", 5711), ("right", 6711), ("resting", 7711))
    ]
    stopped.configure()
    stopped.systemctl("enable")
    try:
        for node in running:
            node.configure()
            node.systemctl("start")
        host.run("sh", "-ec", change)
        for node in running:
            wait_until("it has the value", lambda: "HistorySec=1d is now" in host.run("journalctl", "-u", node.unit))
        assert not stopped.is_active()
        host.run("sh", "-c", f"echo QuotaBytes=much >> {file}")
        host.fails("systemctl", "reload", "raftkv@*")
        assert all(node.is_active() for node in running)
    finally:
        host.run("rm", "-f", file)
        stopped.systemctl("disable")


def test_the_journal_has_fields_and_a_catalog(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    wait_until("it leads", node.leads)
    of_the_event = ["RAFTKV_NODE=alone", "RAFTKV_STATE=leader", "--output=json"]
    lines = wait_until("the journal has it", lambda: node.host.journal(*of_the_event).splitlines())
    event = json.loads(lines[-1])
    assert event["MESSAGE"] == f"This node is now the leader, in term {event['RAFTKV_TERM']}."
    explained = node.host.run("journalctl", "--list-catalog", event["MESSAGE_ID"])
    assert "is now" in explained
    assert "Each term has at most one leader" in node.journal("--catalog", "--output=short")


def test_a_pull_follows_its_keys(host, make_node):
    node = make_node("alone", host, settings=["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    node.ctl("put", "site/file", "first")
    settings = ["PREFIX=site/", "DIRECTORY=/srv/site", "PREPARE=test -s /srv/site/file", "COMMAND=cp /srv/site/file /srv/used"]
    host.write("/etc/raftkv/pull/site.conf", "\n".join([*settings, f"RAFTKV_ENDPOINTS={node.client_address}\n"]))
    try:
        host.run("systemctl", "start", "raftkv-pull@site")
        assert host.run("cat", "/srv/site/file") == "first"
        node.ctl("put", "site/file", "second")
        wait_until("the command has run", lambda: host.run("cat", "/srv/used") == "second")
    finally:
        host.run("systemctl", "stop", "raftkv-pull@site")
        host.run("rm", "-r", "/etc/raftkv/pull/site.conf")
