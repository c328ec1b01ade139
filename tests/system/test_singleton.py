"""raftkv-singleton@.service on three hosts from init and join. The second runs the latest Debian release.

The units record the time 50 times a second, and those of two hosts must never run at the same time. As a
control, one test removes the guard and freezes the supervisor, and expects the records to overlap."""

import contextlib
import os
import re
import signal
import time
from pathlib import Path

import pytest
from documents import blocks

from hosts import NETWORK, Host, wait_until
from roots import pristine_root, suites
from singletons import ADDRESS, TTL, UNITS, Singleton, cut, each, follow, form_cluster, mend
from singletons import addresses, guide_section, on_disk, overlaps, overview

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
    form_cluster(hosts[:3])
    yield hosts
    for host in hosts:
        host.scrap()


@pytest.fixture
def machines(all_machines):
    """Yields the three machines that have a node. After the test, it stops and disables all singletons."""

    def clean(host):
        print(host.journal("--lines=40", "--output=short-precise", "--unit=raftkv-[sg]*"))
        host.run("sh", "-c", f"rm -f /var/lib/runs/*.lingers {UNITS}/*.wants/raftkv-singleton@*")
        host.run("systemctl", "stop", "raftkv-singleton@*")

    yield all_machines[:3]
    each(clean, all_machines)


def start(*singletons):
    """Starts the singletons on one host after another, so that they become active on the first."""
    for host in singletons[0].hosts:
        host.run("systemctl", "start", *(singleton.supervisor for singleton in singletons))


def service(hosts, name, *settings):
    singleton = Singleton(hosts, name)
    return singleton.install(f"ExecStart={singleton.program}", "Restart=always", *settings)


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
        "See where they run",
        "An alert",
        "A timer",
        "A floating address",
        "Machines without a node",
    ):
        follow(f"## {heading}", all_machines)
    first.run("ip", "address", "delete", f"{ADDRESS}/24", "dev", "host0")
    wait_until("the address is back", lambda: has_address(first))
    assert "reloaded" in first.journal("--identifier=report")
    assert report.settled() != web
    assert "Assertion failed" in web.fails("systemctl", "start", "report").output
    assert "Assertion failed" in others[0].fails("systemctl", "start", "cleanup.service").output
    web.run("systemctl", "start", cleanup.supervisor, ok=(0, 1))
    wait_until(
        "it is refused", lambda: re.match("PermissionDenied: .*locks/cleanup.timer/", cleanup.status(web))
    )

    web.run("systemctl", "stop", report.supervisor)
    follow("## Keep two units together", machines)
    job = cleanup.running()
    cleanup.set(first, "lingers")
    cut(first, others)
    try:
        wait_for_address(others, first)
        assert cleanup.running(after=job).host != first
        wait_until("the service is with the address", lambda: has_address(report.running().host))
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
    story = "Starting.*acquired its lock.*is active here.*Stopping.*lock is lost.*Stopped"
    assert re.search(story, first.journal(f"--unit={cleanup.supervisor}"), re.S)


def test_the_floating_address_leaves_a_link_without_a_carrier(machines):
    """The cluster uses another link, so losing the carrier does not by itself cost the machine its lock."""
    first, second = pair = machines[:2]
    singleton = "raftkv-singleton@front"
    for host in pair:
        host.run("ip", "link", "add", "eth0", "up", "type", "veth", "peer", "name", "cable")
        host.run("ip", "link", "set", "cable", "up")
        host.write(f"{UNITS}/front.service", blocks(guide_section("## A floating address"), "ini")[0])
        host.run("systemctl", "start", singleton)
        wait_until("the first has the address", lambda: "192.0.2.100" in addresses(first))
    wait_until("the second waits", lambda: second.show(singleton, "StatusText").startswith("standby"))
    first.run("ip", "link", "set", "cable", "down")
    wait_until("the address has moved", lambda: "192.0.2.100" in addresses(second))
    assert "192.0.2.100" not in addresses(first) and first.show(singleton, "StatusText") != "active here"
    for host in pair:
        host.run("systemctl", "stop", singleton)
        host.run("ip", "link", "delete", "eth0")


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
    # Cause one overlap on purpose: kill a guard, and keep systemd from restarting it.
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

    # A unit that fails permanently moves to another host, and so does one whose lock is broken.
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
        "getty@": "is a template",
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
    assert "Removed" in host.run("sh", "-c", f"systemctl revert {unit.unit} 2>&1")
    wait_until("it keeps its token", lambda: ".env" in host.show(unit.unit, "EnvironmentFiles"))
    host.run("systemctl", "stop", unit.supervisor)
    assert "Assertion failed" in host.fails("systemctl", "start", unit.unit).output
    host.run("systemctl", "start", unit.supervisor)
    host.run("systemctl", "disable", "--now", unit.supervisor)
    wait_until("the guard has ended", lambda: host.show(unit.guard, "ActiveState") == "inactive")
    host.run("systemctl", "start", unit.unit)
    host.run("systemctl", "enable", "--now", unit.supervisor)
    host.run("systemctl", "stop", unit.supervisor)
    assert overview(host)[unit.unit] == {"unit": unit.unit, "state": "stopped", "standby": []}
    host.run("systemctl", "disable", unit.supervisor)
    host.run("systemctl", "start", unit.unit)
    host.run("systemctl", "stop", unit.unit)


def status(host, name):
    return host.show(f"raftkv-singleton@{name}.service", "StatusText")


def wait_for_status(host, name, pattern):
    wait_until(f"the status of {name} is {pattern}", lambda: re.fullmatch(pattern, status(host, name)))


def start_services(host, services):
    """Writes and starts singleton services. `services` maps each name to the lines of its [Service]."""
    for name, settings in services.items():
        host.write(f"{UNITS}/{name}.service", f"[Service]\n{settings}\n")
    host.run("systemctl", "start", *(f"raftkv-singleton@{name}.service" for name in services))


def make_patient(host, name):
    """Lets a singleton that has not run yet keep its lock through any stall."""
    settings = "[Service]\nEnvironment=TTL=600\nWatchdogSec=0\n"
    host.write(f"{UNITS}/raftkv-singleton@{name}.service.d/zz-patient.conf", settings)


def test_an_enabled_singleton_keeps_its_unit_from_starting_before_it_has_ever_run(machines):
    host = machines[1]
    for name in "early", "chore@":
        host.write(f"{UNITS}/{name}.service", "[Service]\nExecStart=sleep infinity\n")
    host.write(f"{UNITS}/nightly@.timer", "[Timer]\nOnCalendar=daily\nUnit=chore@%i.service")
    host.write(f"{UNITS}/nightly@.timer.d/ignored.conf", "[Timer]\nUnit=other.service\n")
    singletons = ["raftkv-singleton@early.service", r"raftkv-singleton@nightly@a\x2db.timer.service"]
    units = ["early", r"nightly@a\x2db.timer", r"chore@a\x2db"]
    host.run("systemctl", "enable", *singletons)
    for unit in units:
        assert "Assertion failed" in host.fails("systemctl", "start", unit).output
    host.run("systemctl", "disable", *singletons)
    host.run("systemctl", "start", *units)
    host.run("systemctl", "stop", *units)


def test_the_start_of_an_enabled_unit_is_skipped_unless_another_unit_requires_it(machines):
    host, sleep = machines[1], "[Service]\nExecStart=sleep infinity\n"
    host.write(f"{UNITS}/packaged.service", f"{sleep}[Install]\nWantedBy=multi-user.target\n")
    host.run("systemctl", "enable", "packaged", "raftkv-singleton@packaged")
    host.run("systemctl", "start", "packaged")
    assert host.show("packaged", "ActiveState") == "inactive"
    host.write(f"{UNITS}/needy.service", f"{sleep}[Unit]\nRequires=packaged.service\nAfter=packaged.service")
    host.run("systemctl", "daemon-reload")
    host.fails("systemctl", "start", "needy")
    host.run("systemctl", "disable", "packaged")


@pytest.mark.parametrize(
    "number, first, second, how",
    [
        (0, "a.timer", "b.timer", "enable --now"),
        (1, "b.timer", "a.timer", "enable --now"),
        (1, "a.timer", "shared.service", "start"),
        (0, "shared.service", "a.timer", "enable --now"),
    ],
)
def test_a_service_keeps_its_first_singleton_until_that_is_disabled(machines, number, first, second, how):
    host = machines[number]
    host.write(f"{UNITS}/shared.service", "[Service]\nExecStart=sleep infinity\n")
    for name in "ab":
        host.write(f"{UNITS}/{name}.timer", "[Timer]\nOnActiveSec=1d\nUnit=shared.service\n")

    def assert_runs_under(unit):
        wait_for_status(host, unit, "active here.*")
        host.run("systemctl", "restart", "shared")
        assert f"/{unit}.env " in host.show("shared", "EnvironmentFiles")

    host.run("systemctl", *how.split(), f"raftkv-singleton@{first}.service")
    host.run("systemctl", *how.split(), f"raftkv-singleton@{second}.service", ok=(0, 1))
    assert status(host, second).startswith("shared.service can have only one lock")
    assert_runs_under(first)
    host.run("systemctl", "disable", "--now", f"raftkv-singleton@{first}.service")
    host.run("systemctl", "start", f"raftkv-singleton@{second}.service")
    assert_runs_under(second)


def test_a_timer_that_gets_another_service_says_how_to_cover_it(machines):
    host, singleton = machines[0], "raftkv-singleton@changing.timer.service"
    for name in "before", "after":
        host.write(f"{UNITS}/{name}.service", "[Service]\nExecStart=sleep infinity\n")
        host.write(f"{UNITS}/changing.timer", f"[Timer]\nOnActiveSec=1d\nUnit={name}.service\n")
        host.run("systemctl", "enable", "--now", singleton)
    wait_for_status(host, "changing.timer", ".*now starts after.service, which is not covered.*")
    host.run("systemctl", "stop", singleton)
    host.run("systemctl", "start", singleton)
    wait_for_status(host, "changing.timer", "active here")


@pytest.mark.parametrize("number", [0, 1], ids=["this release", "latest release"])
def test_the_kill_spares_what_undoes_something_and_nothing_else(machines, number):
    """Each cleanup command continues only when its worker is dead. The D-Bus daemon may hang meanwhile."""
    host = machines[number]
    host.write("/run/undo", "while pgrep -x $1-worker; do sleep 0.2; done; sleep 0.5; touch /run/$1.undone")
    work, undo = "sh -c '(trap \"\" TERM; exec %%N-worker 999) & %s'", "sh /run/undo %N"
    services = {
        "orphan": f"ExecStart={work % 'wait'}\nExecStopPost={undo}",
        "stuck": f"ExecStart=env -i /bin/%N-worker 999\nExecStop=sleep 999\nExecStopPost=env -i {undo}",
        "script": f"Type=oneshot\nRemainAfterExit=yes\nExecStart={work % 'exit'}\nExecStop={undo}",
    }
    for name in services:
        host.run("cp", "/bin/sleep", f"/bin/{name}-worker")
        once = "[Service]\nRestart=no\nWatchdogSec=0\n"
        host.write(f"{UNITS}/raftkv-singleton@{name}.service.d/once.conf", once)
    start_services(host, services)
    for name in services:
        wait_for_status(host, name, "active here")
    frozen = [f"raftkv-singleton@{name}.service" for name in services] + ["dbus.service"] * number
    each(host.freeze, frozen)
    try:
        wait_until("all is undone", lambda: host.run("ls", *(f"/run/{n}.undone" for n in services)), limit=60)
    finally:
        host.freeze("dbus.service", False)
        for unit in frozen[:3]:
            # End the singleton before thawing it. Otherwise it would start its unit again.
            os.kill(host.main_process(unit), signal.SIGTERM)
            host.freeze(unit, False)


def test_what_the_lock_does_not_cover_is_named_with_a_remedy_that_works(machines):
    host, sleep = machines[0], "ExecStart=sleep infinity"
    activation = "/usr/share/dbus-1/system-services/org.example.Bus.service"
    host.run("systemctl", "mask", "user@.service")
    host.run("cp", "/bin/sleep", "/usr/local/bin/escaped")
    host.write(f"{UNITS}/inner.service", f"[Unit]\nPartOf=wrapper.service\n[Service]\n{sleep}\n")
    host.write(f"{UNITS}/srv.mount", "[Mount]\nWhat=tmpfs\nWhere=/srv\nType=tmpfs\n")
    host.write(f"{UNITS}/listener.socket", "[Socket]\nListenStream=/run/listener\n")
    host.write(activation, "[D-BUS Service]\nName=org.example.Bus\nExec=/bin/true\nUser=root\n")
    gaps = {
        "wrapper": ("ExecStart=true\nRemainAfterExit=yes\n[Unit]\nWants=inner.service", "singleton@inner"),
        "pam": ("User=nobody\nPAMName=login\nExecStart=sh -c 'escaped 999 & wait'", "empty PAMName="),
        "su": ("ExecStart=sh -c 'su -s /bin/sh -c \"escaped 999\" nobody & wait'", "setpriv"),
        "login": ("Type=forking\nRemainAfterExit=yes\nExecStart=su -l -c 'sleep 999 &'", "setpriv"),
        "mounting": (f"{sleep}\n[Unit]\nRequiresMountsFor=/srv", "srv.mount"),
        "listener": (f"{sleep}\n[Unit]\nWants=listener.socket", "listener.socket"),
        "bus": (f"Type=simple\nBusName=org.example.Bus\n{sleep}", "SystemdService=bus.service"),
    }
    for name, (settings, word) in sorted(gaps.items(), key=lambda gap: gap[0] != "login"):
        singleton = f"raftkv-singleton@{name}.service"
        if name in ("su", "login", "listener"):
            make_patient(host, name)  # after losing its lock, it would refuse to start the unit again
            start_services(host, {name: settings})
            wait_for_status(host, name, f"active here; warning: .*{word}.*")
            assert word in host.journal(f"--unit={singleton}", "--priority=warning")
        else:
            host.write(f"{UNITS}/{name}.service", f"[Service]\n{settings}\n")
            host.fails("systemctl", "start", singleton)
            wait_for_status(host, name, f".* is not started. .*{word}.*")
            assert host.show(singleton, "ExecMainStatus") == "2"
            assert host.show(f"{name}.service", "ExecMainPID") == "0"
    wait_until("it has left its unit", lambda: host.run("pgrep", "-c", "escaped") == "1\n")
    host.run("systemctl", "stop", *(f"raftkv-singleton@{name}" for name in gaps))
    host.run("systemctl", "stop", "srv.mount", "listener.socket")
    host.fails("pgrep", "--runstates=R,S,D", "escaped")

    host.run("sh", "-c", f"rm {UNITS}/srv.mount; echo SystemdService=bus.service >> {activation}")
    remedied = {
        "inner": f"{sleep}\nPrivateTmp=yes\n[Unit]\nPartOf=wrapper.service\nWants=dbus.service",
        "pam": f"{gaps['pam'][0]}\nPAMName=",
        "su": "ExecStart=setpriv --reuid=nobody escaped 999",
        "mounting": "ExecStartPre=+mount -t tmpfs x /srv\nExecStopPost=+umount /srv\n" + gaps["mounting"][0],
        "listener": sleep,
        "bus": gaps["bus"][0],
    }
    start_services(host, remedied)
    host.run("systemctl", "daemon-reload")
    for name in remedied:
        wait_for_status(host, name, "active here")
    host.run("findmnt", "/srv")
    host.run("systemctl", "stop", "raftkv-singleton@mounting")
    host.fails("findmnt", "/srv")


def test_a_unit_that_is_down_is_not_called_active(machines):
    host = machines[1]
    script = "Type=forking\nGuessMainPID=no\nRemainAfterExit=yes\nExecStart=sh -c 'sleep infinity &'"
    loop = "ExecStart=sh -c 'test ! -e /run/broken && exec sleep infinity'\nRestart=always\nRestartSec=3"
    services = {"exited": script, "restarting": loop, "remedied": f"{script}\nRemainAfterExit=no"}
    start_services(host, services)
    for name in services:
        wait_for_status(host, name, "active here")
    # systemd's signals must still reach the singletons after a re-execution and a reload.
    host.run("systemctl", "daemon-reexec")
    host.run("systemctl", "daemon-reload")
    host.run("sh", "-c", f"touch /run/broken; systemctl kill {' '.join(services)}")
    for state in "exited", "restarting":
        wait_for_status(host, state, f"{state} here.*")
        wait_until("the overview agrees", lambda: overview(machines[0])[f"{state}.service"]["state"] == state)
    wait_until("it moves", lambda: "takes over" in host.journal("--unit=raftkv-singleton@remedied"))
    host.run("sh", "-c", "rm /run/broken; systemctl restart exited")
    wait_until("all are up", lambda: [s["state"] for s in overview(host).values()] == ["active"] * 3)


def test_a_unit_is_not_called_active_before_its_standby_has_noticed_its_turn(machines):
    unit = service(machines[:2], "unnoticed")
    each(lambda host: make_patient(host, unit.name), unit.hosts)
    start(unit)
    old = unit.settled()
    [new] = set(unit.hosts) - {old}
    new.freeze(unit.supervisor)
    try:
        old.run("systemctl", "stop", unit.supervisor)
        shown = overview(old)[unit.unit]
    finally:
        new.freeze(unit.supervisor, False)
    assert (shown["host"], shown["state"]) == (new.name, "starting")
    wait_until("it is active", lambda: overview(old)[unit.unit]["state"] == "active")
    assert new.show(unit.unit, "ActiveState") == "active"


def test_a_unit_that_stops_for_lack_of_room_in_run_says_so_and_comes_back(machines):
    host, directory = machines[0], "/run/raftkv-singleton"
    host.run("mount", "--mkdir", "--types=tmpfs", "--options=size=1m", "tmpfs", directory)
    try:
        start_services(host, {"cramped": "ExecStart=sleep infinity"})

        def is_reported():
            host.run("rm", "--force", f"{directory}/filler")
            wait_for_status(host, "cramped", "active here")
            wait_until("it stops", lambda: fill() and status(host, "cramped") != "active here")
            return re.search("new deadlines.*No space left", host.journal("--unit=raftkv-singleton@cramped"))

        def fill():
            """Fills the file system. A renewal that was in progress may have freed its previous file's
            space."""
            return host.fails("sh", "-c", f"cat /dev/zero >> {directory}/filler")

        # The lease may also be lost for another reason.
        wait_until("the journal gives the reason", is_reported)
        host.run("rm", f"{directory}/filler")
        wait_for_status(host, "cramped", "active here")
    finally:
        host.run("systemctl", "stop", "raftkv-singleton@cramped")
        host.run("umount", "--lazy", directory)


def cost(host):
    """Returns the CPU seconds of the supervisors, the guards and systemd, and the memory of the supervisors
    and the guards in megabytes."""
    pids = host.run("pgrep", "-f", "raftkvctl singleton").split()
    lines = host.run("cat", *(f"/proc/{pid}/schedstat" for pid in [1, *pids])).splitlines()
    memory = re.findall(r"\nPss: +(\d+)", host.run("cat", *(f"/proc/{pid}/smaps_rollup" for pid in pids)))
    return sum(int(line.split()[0]) for line in lines) / 1e9, sum(map(int, memory)) / 1000


@pytest.mark.parametrize("count, ttl", [(5, 12), pytest.param(50, 10, marks=pytest.mark.long)])
def test_many_addresses_leave_a_machine_that_is_cut_off_before_their_leases_end(machines, count, ttl):
    host, others = machines[1], machines[::2]
    floating = {f"{NETWORK}.{100 + number}" for number in range(count)}
    unit = blocks(guide_section("## A floating address"), "ini")[0]
    host.write(f"{UNITS}/vip@.service", unit.replace("192.0.2.100", "%i").replace("eth0", "host0"))
    singletons = [f"raftkv-singleton@vip@{address}.service" for address in floating]
    for name in singletons:
        host.write(f"{UNITS}/{name}.d/ttl.conf", f"[Service]\nEnvironment=TTL={ttl}\n")
    host.run("systemctl", "start", *singletons)
    wait_until("all are up", lambda: [s["state"] for s in overview(host).values()] == ["active"] * count)
    wait_until("none is connected to systemd", lambda: "/run/systemd/private" not in host.run("ss", "-x"))
    before, since = cost(host)[0], time.monotonic()
    time.sleep(count / 10)  # the period over which CPU time is measured
    seconds, memory = cost(host)
    share = (seconds - before) / (time.monotonic() - since)
    print(f"{count} singletons: {memory:.0f} MB, {share:.1%} of a core")

    def remaining():
        now, margins = time.clock_gettime(time.CLOCK_BOOTTIME), {}
        for address in floating & addresses(host):
            with contextlib.suppress(FileNotFoundError):
                lease = Path(f"/proc/{host.pid}/root/run/raftkv-singleton/vip@{address}.service.lease")
                ends[address] = int(lease.read_text().split()[1]) / 1000 + ttl / 6
            margins[address] = ends[address] - now
        last.update(margins)
        return margins

    ends, last = {}, {}
    remaining()
    cut(host, others)
    try:
        wait_until("the addresses are gone", lambda: not remaining())
        host.run("systemctl", "stop", "--no-block", *singletons)
    finally:
        mend(machines)
    print(f"each was last seen at least {min(last.values()):.1f} s before the end of its lease")
    assert len(last) == count and min(last.values()) > 0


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
