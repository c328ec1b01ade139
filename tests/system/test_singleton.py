"""raftkv-singleton@.service on three hosts from init and join. The second runs the latest Debian release."""

import json
import os
import random
import re
import signal
import statistics
import time
from collections import defaultdict

import pytest
from documents import blocks, section

from hosts import NETWORK, Host, wait_until
from roots import pristine_root, suites
from singletons import TTL, UNITS, Singleton, cut, each, mend, on_disk, overlaps

GUIDE = "docs/guide/singleton.md"
ADDRESS = f"{NETWORK}.200"
DROP_INS = {
    "raftkv-singleton@.service": f"[Service]\nEnvironment=TTL={TTL}\nRestartSec=1\n",
    "report.service": "[Service]\nNotifyAccess=all\n",
    "cleanup.timer": "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n",
}


def set_up(host, packages):
    packages.install(host)
    for unit, text in DROP_INS.items():
        host.write(f"{UNITS}/{unit}.d/test.conf", text)


@pytest.fixture(scope="module")
def all_machines(work, root, bare_hosts, packages):
    roots = [root, pristine_root(suites()[-1]), root, root]
    hosts = [Host(work, path, number) for number, path in enumerate(roots, 61)]
    for host in hosts:
        host.boot()
    each(lambda host: set_up(host, packages), hosts)
    hosts[0].run("raftkvctl", "init")
    for host in hosts[1:3]:
        host.run("raftkvctl", "join", "-", input=hosts[0].run("raftkvctl", "invite", host.name))
    yield hosts
    for host in hosts:
        host.scrap()


@pytest.fixture
def machines(all_machines):
    """Those with a node. The singletons of a test are gone afterwards."""

    def clean(host):
        print(host.journal("--lines=40", "--output=short-precise", "--unit=raftkv-[sg]*"))
        host.run("sh", "-c", f"rm -f /var/lib/runs/*.lingers {UNITS}/*.wants/raftkv-singleton@*")
        host.run("systemctl", "stop", "raftkv-singleton@*")

    yield all_machines[:3]
    each(clean, all_machines)


def start(*singletons):
    """They become active on the first host."""
    for host in singletons[0].hosts:
        host.run("systemctl", "start", *(singleton.supervisor for singleton in singletons))


def service(hosts, name, *settings):
    singleton = Singleton(hosts, name)
    return singleton.install(f"ExecStart={singleton.program}", "Restart=always", *settings)


def follow(heading, hosts):
    """Saves the files of a section of the guide, and runs its commands."""
    text = section(GUIDE, heading).replace("192.0.2.100", ADDRESS).replace("eth0", "host0")
    text = re.sub(r"db-(\d)", lambda found: hosts[int(found[1]) - 1].name, text)
    prompts = {"all": hosts[:3], "web": hosts[3:], **{host.name: [host] for host in hosts}}
    for file, path in re.findall(r"^```\w+\n((?:#!\S+\n)?# (/\S+)\n.*?)^```", text, re.M | re.S):
        each(lambda host: host.write(path, file), hosts)
    token = ""
    for prompt, command, shown in re.findall(
        r"^(\w+)# (.*)\n((?:(?!\w+# ).*\n)*)", "".join(blocks(text, "console")), re.M
    ):
        for host in prompts[prompt]:
            if shown == "TOKEN\n":
                token = host.run("bash", "-c", command).strip()
            elif shown:
                wait_until(
                    f"{command} shows {shown}",
                    lambda: host.run("bash", "-c", command).split() == shown.split(),
                )
            else:
                assert host.run("bash", "-c", command.replace("TOKEN", token)) == ""


def has_address(host):
    return ADDRESS in host.run("ip", "address")


def wait_for_address(new_hosts, old):
    wait_until("the address has moved", lambda: any(map(has_address, new_hosts)))
    assert not has_address(old)


def test_the_units_of_the_guide_leave_a_machine_that_is_cut_off(machines, all_machines):
    first, *others = machines
    web = all_machines[3]
    report, cleanup = Singleton(all_machines, "report"), Singleton(machines, "cleanup.timer")
    for heading in (
        "A service",
        "A timer",
        "A floating address",
        "A generated configuration file",
        "Machines without a node",
    ):
        follow(f"## {heading}", all_machines)
    each(lambda host: host.run("systemctl", "disable", "--now", "backends"), machines)
    assert "reloaded" in first.journal("--identifier=report")
    assert report.settled() != web
    assert "Assertion failed" in web.fails("systemctl", "start", "report").output
    assert "Assertion failed" in others[0].fails("systemctl", "start", "cleanup.service").output
    web.run("systemctl", "start", cleanup.supervisor, ok=(0, 1))
    wait_until(
        "it is refused", lambda: re.match("PermissionDenied: .*locks/cleanup.timer/", cleanup.status(web))
    )

    job = cleanup.running()
    cleanup.set(first, "lingers")
    cut(first, others)
    try:
        wait_for_address(others, first)
        assert cleanup.running(after=job).host != first
        wait_until(
            "it says why", lambda: cleanup.status(first).startswith("standby; waiting for the cluster")
        )
        assert (
            first.run("systemctl", "list-units", "--failed", "--no-legend", "raftkv*", "cleanup*", "address*")
            == ""
        )
    finally:
        mend(machines)
    report.check()
    cleanup.check()


def test_the_unit_is_dead_in_time_whatever_happens_to_its_supervisor(machines):
    host, *others = machines
    killed, frozen, both, stopping = units = [
        service(machines, name) for name in ("killed", "frozen", "both", "stopping")
    ]
    units += [
        leaky := service(machines, "leaky", "KillMode=none"),
        unguarded := service(machines, "unguarded"),
    ]
    change = f"ip address %s {ADDRESS}/24 dev host0"
    address = Singleton(machines, "floating").install(
        "Type=oneshot", "RemainAfterExit=yes", f"ExecStart={change % 'add'}", f"ExecStop={change % 'delete'}"
    )
    start(address, *units)
    before = [unit.running() for unit in units]
    for unit in units:
        unit.set(host, "lingers")
    # An ordinary stop of the address would wait for this unit.
    order = ["-pRequires=floating.service", "-pAfter=floating.service", "-pKillSignal=CONT"]
    host.run("systemd-run", "--unit=dependent", "--collect", *order, "sleep", "infinity")
    host.run("systemctl", "stop", "--no-block", stopping.supervisor, leaky.supervisor)
    wait_until("it is stopping", lambda: stopping.status(host) == "stopping here")

    stopped = [both.supervisor, stopping.supervisor, address.supervisor]
    host.run("systemctl", "kill", "--signal=STOP", both.guard, *stopped)
    host.run("systemctl", "kill", "--signal=KILL", killed.supervisor, killed.guard)
    # The deliberate overlap: a guard that is gone, and cannot be started again.
    host.write(f"/run/systemd/system/{unguarded.guard}.d/defect.conf", "[Service]\nRestart=no\n")
    host.freeze(frozen.supervisor)
    host.freeze(unguarded.supervisor)
    host.run("systemctl", "daemon-reload")
    host.run("systemctl", "kill", "--signal=KILL", unguarded.guard)
    try:
        wait_for_address(others, host)
        for unit, run in zip(units, before):
            assert unit.running(after=run).host != host
        wait_until("the record shows the deliberate overlap", lambda: overlaps(unguarded.runs()))
    finally:
        host.freeze(frozen.supervisor, False)
        host.freeze(unguarded.supervisor, False)
        host.run("systemctl", "kill", "--signal=KILL", "dependent", *stopped, ok=(0, 1))
    for unit in units[:-1]:
        unit.check()


def test_the_unit_is_killed_in_time_while_systemd_hangs(machines):
    host, *others = machines
    unit = service(machines, "unmanaged")
    start(unit)
    run = unit.running()
    assert unit.settled() == host
    os.kill(host.pid, signal.SIGSTOP)
    try:
        cut(host, others)
        assert unit.running(after=run).host != host
    finally:
        os.kill(host.pid, signal.SIGCONT)
        mend(machines)
    unit.settled()
    unit.check()


def test_a_slow_stop_keeps_the_lock_and_maintenance_does_not_move_a_unit(machines, packages):
    host = machines[0]
    slow, steady = service(machines, "slow"), service(machines, "steady")
    start(slow, steady)
    before, token = slow.running(), steady.running().token
    slow.set(host, "lingers")
    host.run("systemctl", "stop", "--no-block", slow.supervisor)
    stopped_at = time.time()
    host.run("systemctl", "daemon-reexec")
    host.run("systemctl", "restart", steady.unit)
    host.run("dpkg", "--install", f"/tmp/{packages.files[1].name}")
    wait_until("the stop has outlasted a lease", lambda: slow.running().end > stopped_at + TTL + 1)
    assert slow.running().token == before.token
    slow.set(host, "lingers", False)
    assert slow.running(after=before).host != host
    slow.check()
    assert [run.token for run in steady.runs()] == [token, token]

    # A unit that fails for good hands over, and so does one whose lock is broken.
    run = steady.running()
    steady.set(host, "fails")
    run = steady.running(after=run)
    assert host.show(steady.supervisor, "ActiveState") == "active"
    steady.check()
    steady.set(host, "fails", False)
    steady.set(run.host, "lingers")
    key = re.search("KEY='(.*)'", run.host.run("cat", "/run/raftkv-singleton/steady.service.env"))[1]
    host.run("raftkvctl", "delete", key)
    assert steady.running(after=run).host != run.host
    wait_until("it is dead", lambda: run.host.show(steady.unit, "ActiveState") == "inactive", limit=30)


def test_a_unit_that_cannot_be_a_singleton_is_refused_with_the_reason(machines):
    host = machines[1]
    enabled = service([host], "enabled", "[Install]", "WantedBy=multi-user.target", "Alias=other.service")
    Singleton([host], "once").install("Type=oneshot", "ExecStart=true")
    host.run("systemctl", "enable", enabled.unit)
    for instance, reason in {
        "missing": "missing.service does not exist",
        "enabled": 'Run "systemctl disable enabled.service"',
        "other": "Use the name enabled.service",
        "once": "Set RemainAfterExit=yes",
        "some.target": "Use a service, timer",
    }.items():
        host.fails("systemctl", "start", f"raftkv-singleton@{instance}.service")
        assert reason in host.journal(f"--unit=raftkv-singleton@{instance}.service")
        assert reason in host.show(f"raftkv-singleton@{instance}.service", "StatusText")
    host.run("systemctl", "disable", enabled.unit)
    host.run("systemctl", "reset-failed")


def test_a_running_unit_is_taken_over_and_given_back(machines):
    host = machines[1]
    unit = Singleton([host], "adopted").install("ExecStart=sleep infinity")
    host.run("systemctl", "start", unit.unit)
    host.run("systemctl", "enable", "--now", unit.supervisor)
    unit.settled()
    wait_until(
        "it has a token",
        lambda: "RAFTKV_LOCK_TOKEN=" in host.run("cat", f"/proc/{host.show(unit.unit, 'MainPID')}/environ"),
    )
    host.run("systemctl", "stop", unit.supervisor)
    assert "Assertion failed" in host.fails("systemctl", "start", unit.unit).output
    host.run("systemctl", "start", unit.supervisor)
    host.run("systemctl", "disable", "--now", unit.supervisor)
    wait_until("the guard has ended", lambda: host.show(unit.guard, "ActiveState") == "inactive")
    host.run("systemctl", "start", unit.unit)
    host.run("systemctl", "stop", unit.unit)


def test_the_example_unit_works_unchanged_on_each_machine(machines):
    example = on_disk(machines[0], "/usr/share/doc/raftkv-client/examples/report.service").read_text()
    unit, run = Singleton(machines, "report"), None
    for host in machines:
        host.write(f"{UNITS}/example.service", example)
        host.run("systemctl", "start", "example")
    for _ in machines:
        run = unit.running(after=run)
        run.host.run("systemctl", "stop", "example")
        assert run.host.show("example", "ActiveState") == "inactive"
    unit.check()


class Faults:
    """Each fault strikes the active host. It yields while the unit moves, and is then undone."""

    CLEAN = ["stop", "reboot"]
    ALL = [*CLEAN, "power_loss", "partition", "freeze", "kill", "partition_and_freeze", "blackout"]

    def __init__(self, unit, seed):
        self.unit, self.hosts, self.random = unit, unit.hosts, random.Random(seed)

    def stop(self, host):
        host.run("systemctl", "stop", self.unit.supervisor)
        yield
        host.run("systemctl", "start", self.unit.supervisor)

    def reboot(self, host):
        host.shut_down()
        yield
        host.boot()

    def power_loss(self, host):
        host.power_off()
        yield
        host.boot()

    def partition(self, host):
        cut(host, [other for other in self.hosts if other != host])
        yield
        mend(self.hosts)

    def freeze(self, host):
        host.freeze(self.unit.supervisor)
        yield
        host.freeze(self.unit.supervisor, False)

    def kill(self, host):
        host.run("systemctl", "kill", "--signal=KILL", self.unit.supervisor)
        yield

    def partition_and_freeze(self, host):
        host.run("systemctl", "kill", "--signal=STOP", self.unit.guard)
        for _ in self.freeze(host):
            yield from self.partition(host)

    def blackout(self, _):
        *majority, last = self.random.sample(self.hosts, len(self.hosts))
        each(Host.power_off, self.hosts)
        for host in majority:
            host.boot()
        yield
        last.boot()

    def strike(self, name):
        """Returns a label, and the seconds from a failure or the end of a clean stop to the next start."""
        host, old = self.unit.settled(), self.unit.running()
        self.unit.set(host, "lingers", name not in self.CLEAN and self.random.random() < 0.7)
        members = json.loads(host.run("raftkvctl", "--output=json", "members"))["members"]
        leads = any(member["leader"] and member["name"] == host.name for member in members)
        time.sleep(self.random.uniform(0, TTL / 3))  # any moment between two renewals
        since = time.time()
        for _ in getattr(self, name)(host):
            new = self.unit.running(after=old)
        if name in self.CLEAN:
            since = max(run.end for run in self.unit.runs() if run.token == old.token)
        self.unit.check()
        if leads and name.startswith(("power", "partition", "reboot")):
            name += " of the leader"
        return name, new.start - since


def hand_over(machines, name, faults):
    rotation = os.environ.get("RAFTKV_ROTATION", "all")
    seed = int(os.environ.get("RAFTKV_SINGLETON_SEED") or (1 if rotation == "all" else rotation))
    print(f"RAFTKV_SINGLETON_SEED={seed}")
    unit, times = service(machines, name), defaultdict(list)
    each(lambda host: host.run("systemctl", "enable", "--now", unit.supervisor), machines)
    source = Faults(unit, seed)
    for fault in source.random.sample(faults, len(faults)):
        label, seconds = source.strike(fault)
        times[label].append(seconds)
        print(f"{label}: {seconds:.2f} s", flush=True)
    unit.settled()
    unit.check()
    print(f"{len(faults)} handovers, {len(overlaps(unit.runs()))} overlaps, TTL {TTL} s")
    for label, seconds in sorted(times.items()):
        median = statistics.median(seconds)
        print(f"{label}: {len(seconds)} times, median {median:.2f} s, longest {max(seconds):.2f} s")
    return times


def test_faults_in_random_order_never_make_two_runs_overlap(machines):
    hand_over(machines, "moving", ["reboot", "power_loss", "partition_and_freeze", "blackout"])


@pytest.mark.long
def test_200_handovers(machines):
    for label, seconds in hand_over(machines, "measured", Faults.ALL * 25).items():
        if label != "blackout":  # its time includes booting
            assert statistics.median(seconds) < (1 if label.split()[0] in Faults.CLEAN else TTL + 2), label


@pytest.mark.long
def test_a_shutdown_gives_a_slow_stop_its_time(machines):
    host = machines[0]
    unit = service(machines, "late")
    start(unit)
    run = unit.running()
    unit.set(host, "lingers")
    host.run("systemctl", "--no-block", "start", "poweroff.target", "--job-mode=replace-irreversibly")
    until = time.time() + TTL + 1
    wait_until("the stop has outlasted a lease", lambda: unit.running().end > until)
    token = unit.running().token
    unit.set(host, "lingers", False)
    wait_until("the host is off", lambda: not host.is_on())
    host.boot()
    assert token == run.token and unit.running(after=run).host != host
    unit.check()
