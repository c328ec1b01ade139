"""Upgrades that nobody watches restart the members in turn, and never cost a cluster its majority."""

import json
import os
import re
import shlex
import subprocess
import threading

import pytest
from documents import blocks, document, section

from hosts import Host, wait_until
from lib.releases import LATEST, build_release
from packages import in_directory
from roots import pristine_root, suites
from singletons import UNITS, each, follow_text, form_cluster

on_each_release = pytest.mark.parametrize("suite", suites())
INSTALL, AWAIT_VERSION = blocks(document("docs/guide/upgrades.md#upgrades"), "sh")[:2]
REBOOTS = "docs/guide/upgrades.md#reboots"
TURN = "reboot/turn"
TCP = 6  # the hosts have no /etc/protocols
ROLLOUT = 400  # seconds; only a test that fails waits that long
NOT_FOUND = 12


class Site:
    """Boots members, which have the new packages in /root."""

    def __init__(self, work, packages):
        self.work, self.packages, self.hosts = work, packages, []

    def form(self, suite=None, count=3, released=False):
        """Without a suite, the Debian releases alternate."""
        installed = in_directory(build_release(LATEST, "packages")) if released else self.packages
        for index in range(count):
            root = pristine_root(suite or suites()[index % len(suites())])
            self.hosts.append(Host(self.work, root, 212 + index))
            self.hosts[-1].boot()

        def prepare(host):
            installed.install(host)
            host.write("/etc/raftkv/conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")
            for file in self.packages.files:
                host.copy_in(file, f"/root/{file.name}")

        each(prepare, self.hosts)
        form_cluster(self.hosts)
        if count >= 3:
            wait_until_healthy(self.hosts[0])
        return self.hosts


@pytest.fixture
def site(work, bare_hosts, packages):
    site = Site(work, packages)
    yield site
    for host in site.hosts:
        if host.is_on():
            print(host.journal("--lines=40", "--output=short-precise", "--unit=raftkv*", "--unit=reboot*"))
        host.scrap()


def unit(host):
    return f"raftkv@{host.name}.service"


def job(host):
    return f"raftkv-restart@{host.name}.service"


def process(host):
    return host.show(unit(host), "MainPID")


def errors(host):
    return host.journal("--identifier=raftkv", "--priority=err")


def wait_until_healthy(host):
    wait_until("the cluster is healthy", lambda: host.run("raftkvctl", "health", "--strict"))


def before_each_start(hosts, command):
    for host in hosts:
        host.write(f"{UNITS}/{unit(host)}.d/local.conf", f"[Service]\nExecStartPre={command}\n")
    each(lambda host: host.run("systemctl", "daemon-reload"), hosts)


def upgrade(host):
    """Returns the output. Installing a package over itself also runs the scripts of an upgrade."""
    return host.run("sh", "-c", "dpkg --install /root/raftkv_*.deb 2>&1", limit=ROLLOUT)


def upgrade_a_library(host):
    """apt then calls needrestart, here in the automatic mode that is Ubuntu's default."""
    host.run("sh", "-ec", "cd /usr/lib/*-linux-gnu*/; old=$(readlink libuv.so.1); cp $old new; mv new $old")
    return host.run("sh", "-c", "needrestart -l -r a 2>&1", limit=ROLLOUT)


def install(host, package):
    command = f"NEEDRESTART_SUSPEND=1 apt-get -y --no-install-recommends install {package}"
    host.run("sh", "-c", command, limit=ROLLOUT)


def request_restart(host):
    host.run("systemctl", "start", "--no-block", job(host))


def waits_for(host, reason):
    wait_until(f"it waits for {reason}", lambda: re.search(reason, host.show(job(host), "StatusText")))


def runs_old_files(host):
    pid = process(host)
    return pid == "0" or re.search(r"/usr/.*\(deleted\)", host.run("cat", f"/proc/{pid}/maps"))


def wait_for_the_rollout(hosts):
    for host in hosts:
        wait_until("it is done", lambda: host.show(job(host), "ActiveState") == "inactive", ROLLOUT)
        assert not runs_old_files(host)
    wait_until_healthy(hosts[0])


def assert_took_turns(hosts):
    """Each node was stopped some seconds after the one before it was ready. All hosts have one clock."""
    stamps = ("ActiveExitTimestampMonotonic", "ActiveEnterTimestampMonotonic")
    pauses = sorted([int(host.show(unit(host), stamp)) / 1e6 for stamp in stamps] for host in hosts)
    assert pauses[0][0] > 0, "a node was not restarted"
    for (_, up), (down, _) in zip(pauses, pauses[1:]):
        assert up + 5 < down, pauses


def assert_holds_back(hosts, patch, reason):
    """The patch leaves these nodes running, and they still form a majority."""
    before = each(process, hosts)
    for host, said in zip(hosts, each(patch, hosts)):
        assert f"{job(host)} goes on waiting" in said, said
        waits_for(host, reason)
    assert each(process, hosts) == before
    hosts[0].run("raftkvctl", "--timeout=60", "put", "app/colour", "red")


def break_and_repair(hosts, patch):
    """A start command needs a file that is missing on all machines. It stands for any fault that shows only
    at the next start. The other machines are patched while the first node is down."""
    first, *others = hosts
    before_each_start(hosts, "test -e /srv/mounted")
    said = []
    patching = threading.Thread(target=lambda: said.append(patch(first)))
    patching.start()
    wait_until("the first node is down", lambda: process(first) == "0", ROLLOUT)
    assert_holds_back(others, patch, f"{first.name} does not answer")
    patching.join()
    assert f"{job(first)} goes on waiting" in said[0]
    wait_until("the failure is logged", lambda: f"{unit(first)} is not back" in errors(first))
    wait_until("the reason is logged", lambda: f"{first.name} does not answer" in errors(others[0]))
    each(lambda host: host.write("/srv/mounted", ""), hosts)
    wait_for_the_rollout(hosts)
    assert_took_turns(hosts)


def test_a_fault_that_all_machines_share_costs_one_node_until_it_is_repaired(site):
    break_and_repair(site.form(), upgrade)


def test_the_latest_release_is_upgraded_on_all_machines_at_once(site):
    hosts = site.form(released=True)
    waiting = subprocess.Popen(hosts[0].enter("timeout", ROLLOUT, "sh", "-c", AWAIT_VERSION))
    command = "cd /root; " + INSTALL.replace("install", "-y install")
    each(lambda host: host.run("sh", "-c", command, limit=ROLLOUT), hosts)
    assert waiting.wait() == 0
    assert not any(map(runs_old_files, hosts))
    assert_took_turns(hosts)


def await_no_reboot(host):
    wait_until("the unit has ended", lambda: host.show("raftkv-reboot", "ActiveState") == "inactive", 20)
    assert "System is rebooting" not in host.journal()


def test_a_reboot_that_is_cancelled_while_the_node_is_slow_to_answer_does_not_happen(site):
    """The only voter answers after the cancellation, and that answer would allow the reboot. With Debian 12's
    libsystemd, the signal would interrupt this first call."""
    [host] = site.form(suites()[-1], count=1)
    host.freeze(unit(host))
    host.run("sh", "-ec", "systemctl start raftkv-reboot; sleep 1; systemctl stop --no-block raftkv-reboot")
    wait_until("it is cancelled", lambda: host.show("raftkv-reboot", "ActiveState") != "active")
    host.freeze(unit(host), False)
    await_no_reboot(host)


def test_an_upgrade_and_a_downgrade_keep_waiting_and_automatic_reboots(site):
    [host] = site.form(count=1)
    host.run("systemd-run", "systemd-inhibit", "--what=shutdown", "sleep", "infinity")
    wait_until("reboots are inhibited", lambda: "sleep" in host.run("systemd-inhibit", "--list"))
    follow_text(section(REBOOTS, "## Set it up"), [], {"all": [host]})
    host.write("/run/reboot-required", "")
    wait_until("the reboot waits", lambda: "inhibited" in host.show("raftkv-reboot", "StatusText"))
    upgrade(host)
    assert host.show("raftkv-reboot", "ActiveState") == "active"
    in_directory(build_release(LATEST, "packages")).install(host)
    assert host.show("raftkv-reboot", "ActiveState") == "active"
    host.run("systemctl", "is-enabled", "raftkv-reboot.path")
    host.run("systemctl", "stop", "raftkv-reboot")
    await_no_reboot(host)


@pytest.mark.long
@on_each_release
def test_needrestart_stops_at_a_shared_fault_too(site, suite):
    hosts = site.form(suite)
    each(lambda host: install(host, "needrestart"), hosts)
    break_and_repair(hosts, upgrade_a_library)


@pytest.mark.long
@on_each_release
def test_needrestart_takes_turns_with_an_edited_rule_of_the_latest_release(site, suite):
    hosts = site.form(suite, released=True)

    def edit_and_upgrade(host):
        install(host, "needrestart")
        host.run("sh", "-c", "echo '# reviewed' >> /etc/needrestart/conf.d/raftkv-turns.conf")
        command = INSTALL.replace("install", "-y -o Dpkg::Options::=--force-confold install")
        host.run("sh", "-c", f"cd /root; {command}", limit=ROLLOUT)

    each(edit_and_upgrade, hosts)
    wait_for_the_rollout(hosts)

    def patch(host):
        said = upgrade_a_library(host)
        host.run("sh", "-ec", "cd /usr/lib/*-linux-gnu*/; cp libc.so.6 new; mv new libc.so.6")
        listed = host.run("sh", "-c", "needrestart -l -r l 2>&1")
        assert f"restart {job(host)}" not in listed
        return said

    break_and_repair(hosts, patch)


@pytest.mark.long
def test_a_shared_fault_costs_only_one_of_five_voters(site):
    break_and_repair(site.form(count=5), upgrade)


@pytest.mark.long
@on_each_release
def test_slow_starts_do_not_overlap_and_apt_does_not_wait_for_them(site, suite):
    """apt calls needrestart after the package's script, which must not wait a second time."""
    hosts = site.form(suite)
    each(lambda host: install(host, "needrestart"), hosts)
    before_each_start(hosts, "sleep 40")

    def patch(host):
        assert "goes on waiting" in upgrade(host)
        began = host.show(job(host), "InvocationID")
        host.run("needrestart", "-l", "-r", "a")
        assert host.show(job(host), "InvocationID") == began

    each(patch, hosts)
    wait_for_the_rollout(hosts)
    assert_took_turns(hosts)


@pytest.mark.long
@on_each_release
def test_a_machine_that_is_off_holds_up_the_rollout_unless_it_is_a_non_voter(site, suite):
    off, *others = site.form(suite, count=4)
    others[-1].run("dpkg", "--remove", "raftkv-client")  # turns do not need it
    off.shut_down()
    assert_holds_back(others, upgrade, f"{off.name} does not answer")
    others[0].run("timeout", "10", "sh", "-c", AWAIT_VERSION, ok=(124,))  # its version is unknown
    others[0].run("raftkvctl", "demote-voter", off.name)
    for host in others:
        wait_until("it is restarted", lambda: host.show(job(host), "ActiveState") == "inactive", ROLLOUT)
    assert_took_turns(others)


def refuse_new_connections(host):
    """As a new firewall that lacks a rule for the peer port, and lets established connections go on."""
    rule = ("ip", "rule", "add", "ipproto", TCP, "dport", 4712)
    for line in host.run("ss", "-Htn", "state", "established", "dport", "=", ":4712").splitlines():
        host.run(*rule, "sport", line.split()[2].rpartition(":")[2], "priority", 100, "lookup", "main")
    host.run(*rule, "priority", 200, "prohibit")


@pytest.mark.long
@on_each_release
def test_a_node_that_cannot_rejoin_stops_the_rollout_but_does_not_wait_for_itself(site, suite):
    first, *others = hosts = site.form(suite)
    each(refuse_new_connections, hosts)
    said = upgrade(first)
    assert f"{job(first)} goes on waiting" in said
    waits_for(first, "is not back after its restart: it has no leader")
    assert_holds_back(others, upgrade, f"{first.name} does not answer")
    upgrade(first)
    wait_until("it is restarted without a turn", lambda: not runs_old_files(first))
    each(lambda host: host.run("ip", "rule", "del", "priority", 200), hosts)
    wait_for_the_rollout(hosts)


@pytest.mark.long
def test_a_node_that_is_the_only_ill_one_is_restarted(site):
    """Its disk is full. The other nodes wait for it."""
    ill, other, _ = site.form()
    data = f"/var/lib/raftkv/{ill.name}"
    ill.run("systemctl", "stop", unit(ill))
    ill.run("sh", "-ec", f"cd {data}; mount -t tmpfs -o size=200m none {data}; cp -a . {data}")
    ill.run("systemctl", "start", unit(ill))
    ill.run("sh", "-c", f"cat /dev/zero > {data}/filler", ok=(1,))
    status = "raftkvctl put a b; raftkvctl status"
    wait_until("it has the alarm", lambda: "no-space" in other.run("sh", "-c", status))
    before = process(other), process(ill)
    each(request_restart, [other, ill])
    wait_until("it is restarted", lambda: process(ill) != before[1], ROLLOUT)
    waits_for(other, f"not all voters are well.*{ill.name}")
    assert process(other) == before[0]


@pytest.mark.long
def test_nodes_that_a_fault_holds_back_outlast_an_outage_and_a_replacement(site):
    lost, waiting, third = site.form()

    def keeps_waiting(reason):
        waits_for(waiting, reason)
        waiting.run("sleep", "65", limit=ROLLOUT)  # longer than its patience
        assert process(waiting) == before

    before = process(waiting)
    lost.shut_down()
    third.run("raftkvctl", "--timeout=60", "put", "app/colour", "red")
    request_restart(waiting)
    keeps_waiting(f"{lost.name} does not answer")
    third.run("systemctl", "stop", unit(third))
    keeps_waiting("it has no leader")
    third.run("systemctl", "start", unit(third))
    wait_until("it is removed", lambda: third.run("raftkvctl", "member", "remove", lost.name) or True)
    keeps_waiting("fewer than three voters")


@pytest.mark.long
@pytest.mark.parametrize("lost", ["state/current", "log/log.*"])
def test_no_voter_that_a_repair_needs_is_restarted(site, lost):
    """With a damaged state, a node votes but knows no members. Without its log, a non-voter replaces it."""
    damaged, other, leader = site.form()
    leader.run("raftkvctl", "transfer-leadership", leader.name)
    damaged.run("systemctl", "stop", unit(damaged))
    damaged.run("sh", "-c", f"rm /var/lib/raftkv/{damaged.name}/{lost}")
    if lost.startswith("state"):
        other.power_off()
        restarting, reason = damaged, "it is being repaired"
    else:
        leader.run("sh", "-ec", "for n in $(seq 40); do head -c 1M /dev/urandom | raftkvctl put $n -; done")
        slow = f"tc qdisc add dev vb-{damaged.name} root tbf rate 2mbit burst 32k latency 200ms"
        subprocess.run(slow.split(), check=True)
        restarting, reason = other, "fewer than three voters"
    damaged.run("systemctl", "start", unit(damaged))
    wait_until("it needs a repair", lambda: re.search("repair|non-voter", leader.run("raftkvctl", "status")))
    before = process(restarting)
    request_restart(restarting)
    waits_for(restarting, reason)
    restarting.run("sleep", "65", limit=ROLLOUT)  # longer than its patience
    assert process(restarting) == before


@pytest.mark.long
def test_the_check_runs_in_the_turn_and_a_node_that_fails_it_gives_the_turn_up(site):
    first, second, _ = site.form()
    first.run("raftkvctl", "put", TURN, "lost-machine 1 1")
    before = process(first)
    request_restart(first)
    waits_for(first, "lost-machine has the turn")
    first.write("/etc/raftkv/conf.d/new.conf", "[Node]\nListenMetrics=192.0.2.1:4713\n")
    first.run("raftkvctl", "delete", TURN)
    wait_until("it has given up", lambda: first.show(job(first), "ActiveState") == "inactive")
    assert "Cannot listen on 192.0.2.1:4713" in errors(first) and process(first) == before
    first.run("raftkvctl", "get", TURN, ok=(NOT_FOUND,))
    before = process(second)
    second.run("systemctl", "start", job(second))
    assert process(second) != before


@pytest.mark.long
def test_a_node_that_has_lost_the_bus_for_a_moment_still_waits_for_its_turn(site):
    first, second, _ = site.form()
    second.run("raftkvctl", "put", TURN, "lost-machine 1 1")
    before = process(first)
    first.run("systemctl", "kill", "--signal=STOP", unit(first))
    first.run("systemctl", "restart", "dbus")
    request_restart(first)
    waits_for(first, "does not answer on the bus")
    first.run("systemctl", "kill", "--signal=CONT", unit(first))
    waits_for(first, "lost-machine has the turn")
    assert process(first) == before


@pytest.mark.long
def test_the_restart_of_a_node_that_cannot_use_the_bus_ends(site):
    [host] = site.form(count=1)
    host.write(f"{UNITS}/{unit(host)}.d/local.conf", "[Service]\nInaccessiblePaths=/run/dbus\n")
    host.run("sh", "-ec", f"systemctl daemon-reload; systemctl restart {unit(host)}")
    before = process(host)
    request_restart(host)
    wait_until("it is restarted", lambda: process(host) != before)
    wait_until("the unit has ended", lambda: host.show(job(host), "ActiveState") == "inactive")


@pytest.mark.long
def test_one_of_two_voters_is_restarted_at_once_and_the_upgrade_says_that_it_has_no_leader(site):
    off, host = site.form(count=2)
    off.shut_down()
    said = upgrade(host)
    assert not runs_old_files(host) and "is not back after its restart: it has no leader" in said, said


@pytest.mark.long
def test_a_reboot_and_a_restart_wait_for_each_other(site):
    restarting, rebooting, third = site.form()
    before_each_start([restarting], "sh -c 'until test -e /srv/go; do sleep 1; done'")
    request_restart(restarting)
    wait_until("the node is down", lambda: process(restarting) == "0")
    rebooting.run("systemctl", "start", "raftkv-reboot")
    reason = f"{restarting.name} (has the turn|does not answer)"
    wait_until("the reboot waits", lambda: re.search(reason, rebooting.show("raftkv-reboot", "StatusText")))
    restarting.write("/srv/go", "")
    wait_until("the reboot has the turn", lambda: rebooting.name in third.run("raftkvctl", "get", TURN))
    before = process(third)
    request_restart(third)
    wait_until("the machine is down", lambda: not rebooting.is_on())
    waits_for(third, f"{rebooting.name} does not answer")
    assert process(third) == before
    rebooting.boot()
    wait_until("the node is restarted", lambda: process(third) != before)
    assert rebooting.show("raftkv-reboot", "ActiveState") == "inactive"


@pytest.mark.long
@on_each_release
@pytest.mark.parametrize("command", ["apt-get -y --reinstall install", "dpkg -i"], ids=["apt", "dpkg"])
def test_a_reboot_waits_for_apt_and_dpkg(site, suite, command):
    first, second, _ = site.form(suite)
    status = "systemctl show --value --property=StatusText raftkv-reboot"
    added = f"1a systemctl start raftkv-reboot; sleep 15; {status} >> /root/said"
    first.run("sed", "-i", added, "/var/lib/dpkg/info/raftkv.prerm")
    first.run("sh", "-c", f"{command} /root/raftkv_*.deb", limit=ROLLOUT)
    wait_until("the machine is down", lambda: not first.is_on())
    first.boot()
    assert first.run("dpkg", "--audit") == ""
    assert "packages are being installed" in first.run("cat", "/root/said")
    wait_until("the turn is free", lambda: second.run("raftkvctl", "get", TURN, ok=(NOT_FOUND,)) == "")


def request_delayed_restart(host):
    """The check waits for a service that stops once /run/stopped exists. Returns the node's process."""
    stop = "ExecStop=sh -c 'until test -e /run/stopped; do sleep 1; done'\nTimeoutStopSec=infinity"
    service = f"[Unit]\nAfter={unit(host)}\n[Service]\nExecStart=sleep infinity\n{stop}\n"
    host.write(f"{UNITS}/app.service", service)
    host.run("sh", "-ec", "systemctl start app; systemctl --no-block stop app")
    before = process(host)
    request_restart(host)
    wait_until("the check is queued", lambda: host.show(unit(host), "Job"))
    return before


@pytest.mark.long
def test_a_node_that_loses_its_leader_during_a_delayed_check_keeps_waiting(site):
    first, *others = site.form()
    before = request_delayed_restart(first)
    each(lambda host: host.run("systemctl", "stop", unit(host)), others)
    first.run("sh", "-c", "sleep 60; touch /run/stopped", limit=ROLLOUT)  # its patience has run out
    wait_until("it has no leader", lambda: "no leader" in first.show(job(first), "StatusText"))
    assert process(first) == before


@pytest.mark.long
def test_a_node_whose_check_outlasts_its_turn_waits_again(site):
    """Meanwhile the next member meets a shared fault."""
    first, second, third = hosts = site.form()
    before_each_start(hosts, "test -e /run/mounted")
    before = request_delayed_restart(first)
    wait_until("it has the turn", lambda: first.name in third.run("raftkvctl", "get", TURN))
    request_restart(second)
    wait_until("the next node is down", lambda: process(second) == "0", limit=ROLLOUT)
    first.write("/run/stopped", "")
    wait_until("it waits", lambda: "not all voters are well" in first.show(job(first), "StatusText"))
    assert process(first) == before
    for host in hosts:
        host.write("/run/mounted", "")
    wait_until("it has restarted", lambda: process(first) not in (before, "0"), limit=ROLLOUT)


@pytest.mark.long
def test_a_machine_that_reboots_during_its_restart_does_not_keep_the_turn(site):
    first, second, _ = site.form()
    before_each_start([first], "test ! -e /run/broken")
    first.write("/run/broken", "")
    request_restart(first)
    wait_until("the node is down", lambda: process(first) == "0")
    first.power_off()
    first.boot()
    before = process(second)
    second.run("systemctl", "start", job(second), limit=ROLLOUT)
    assert process(second) != before


@pytest.mark.long
@on_each_release
def test_a_machine_gives_the_turn_back_although_it_has_its_own_unit_and_returns_ill(site, suite):
    """Its restart may be the remedy, and needs the turn. The other members wait for its health."""
    ill, other, _ = site.form(suite)
    service = "[Service]\nType=notify\nUser=raftkv\nExecStart=/usr/sbin/raftkvd %i\n"
    ill.write(f"{UNITS}/raftkv@.service", f"[Unit]\nAfter=network-online.target dbus.service\n{service}")
    ill.write("/etc/raftkv/conf.d/reserve.conf", "[Node]\nReserveBytes=16G\n")
    ill.run("systemctl", "start", "raftkv-reboot")
    wait_until("the machine is down", lambda: not ill.is_on())
    before = process(other)
    request_restart(other)
    ill.boot()
    wait_until("the turn is free", lambda: other.run("raftkvctl", "get", TURN, ok=(NOT_FOUND,)) == "")
    waits_for(other, f"{ill.name} has the alarm no-space")
    assert process(other) == before
    ill.run("rm", "/etc/raftkv/conf.d/reserve.conf")
    ill.run("systemctl", "start", job(ill))
    wait_until("the next node is restarted", lambda: process(other) != before)


REPOSITORY = """mkdir /srv/packages; cd /srv/packages; cp /root/raftkv*.deb .
for file in *.deb; do
    dpkg-deb --field $file
    printf 'Filename: ./%s\\nSize: %s\\n' $file $(stat -c %s $file)
    printf 'SHA256: %.64s\\n\\n' "$(sha256sum $file)"
done > Packages
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] copy:/srv/packages ./' > /etc/apt/sources.list
echo 'Unattended-Upgrade::Origins-Pattern { "site=*"; };' > /etc/apt/apt.conf.d/51all
apt-get update"""


@pytest.mark.long
def test_unattended_upgrades_installs_everywhere_at_once_and_a_reboot_follows(site):
    hosts = site.form(suites()[0], released=True)
    first = hosts[0]
    for package in "unattended-upgrades", "needrestart":
        each(lambda host: install(host, package), hosts)
    each(lambda host: host.run("sh", "-ec", REPOSITORY), hosts)
    each(lambda host: host.write("/etc/needrestart/conf.d/auto.conf", "$nrconf{restart} = 'a';\n"), hosts)
    each(lambda host: host.run("unattended-upgrade", limit=ROLLOUT), hosts)
    first.run("sh", "-c", AWAIT_VERSION, limit=ROLLOUT)
    wait_for_the_rollout(hosts)
    assert_took_turns(hosts)
    follow_text(section(REBOOTS, "## Set it up"), [first], {"all": [first]})
    first.write("/run/reboot-required", "")
    wait_until("it reboots", lambda: not first.is_on())


@pytest.mark.long
def test_the_ansible_play_ends_when_all_members_run_the_new_version(site, tmp_path):
    hosts = site.form(suites()[0], released=True)
    [play] = blocks(section("docs/guide/install.md#ansible", "## Upgrade"), "yaml")
    assert AWAIT_VERSION in play
    lines = ["[raftkv]"]
    for host in hosts:
        python = tmp_path / host.name
        python.write_text(f'#!/bin/sh\nexec {shlex.join(host.enter("python3"))} "$@"\n')
        python.chmod(0o755)
        lines.append(f"{host.name} ansible_python_interpreter={python}")
    (tmp_path / "inventory").write_text("\n".join(lines))
    (tmp_path / "play.yml").write_text(play)
    variables = {**os.environ, "ANSIBLE_PIPELINING": "1", "HOME": str(tmp_path), "LC_ALL": "C.UTF-8"}
    command = ["ansible-playbook", "--connection=local", "--inventory=inventory", "play.yml"]
    result = subprocess.run(command, cwd=tmp_path, env=variables, input="", capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    assert not any(map(runs_old_files, hosts))
    assert_took_turns(hosts)


@pytest.mark.long
def test_a_node_keeps_its_turn_while_a_service_that_requires_it_stops(site):
    def remaining():
        lease = json.loads(other.run("raftkvctl", "--output=json", "get", TURN))["lease"]
        return float(other.run("raftkvctl", "lease", "show", str(lease)).splitlines()[1].split()[2])

    host, other, _ = site.form()
    order = f"[Unit]\nRequires={unit(host)}\nAfter={unit(host)}\n"
    stop = "ExecStop=sh -c 'until test -e /run/may-stop; do sleep 1; done'\nTimeoutStopSec=infinity\n"
    host.write(f"{UNITS}/app.service", f"{order}[Service]\nExecStart=sleep infinity\n{stop}")
    host.run("systemctl", "start", "app")
    request_restart(host)
    wait_until("the service stops", lambda: host.show("app", "ActiveState") == "deactivating", ROLLOUT)
    seen = [remaining()]
    wait_until("the turn is renewed", lambda: seen.append(remaining()) or seen[-1] > seen[-2])
    host.run("systemctl", "stop", job(host))  # as an upgrade does
    assert host.name in other.run("raftkvctl", "get", TURN) and "Terminated" not in errors(host)
    host.write("/run/may-stop", "")
    wait_until("the node is restarted", lambda: not host.show(unit(host), "Job"), ROLLOUT)
    wait_for_the_rollout([host])


@pytest.mark.long
def test_a_waiting_restart_outlasts_the_reexecution_of_systemd(site):
    hosts = site.form()
    hosts[0].run("raftkvctl", "put", TURN, "another")
    before = each(process, hosts)
    each(request_restart, hosts)
    each(lambda host: waits_for(host, "has the turn"), hosts)
    repeat = "for _ in $(seq 20); do systemctl daemon-reexec; sleep 0.3; done"
    each(lambda host: host.run("sh", "-c", repeat, limit=ROLLOUT), hosts)
    hosts[0].run("raftkvctl", "delete", TURN)
    wait_for_the_rollout(hosts)
    assert all(process(host) != old for host, old in zip(hosts, before))
