"""The recipes that restart or watch a service, with services that die, start slowly or hang.
The long variants wait as long as the guides say, and the others a fraction of that."""

import re

import pytest
from documents import blocks, document, section

from hosts import Host, wait_until
from singletons import UNITS, follow_text, form_cluster, guide_section

INCOMPLETE = 6
PROGRAM = """#!/bin/sh
case $LEVEL in
dies) sleep 1; exit 1 ;;
slow) sleep $SLOW_SECONDS ;;
hangs) exec sleep infinity ;;
esac
touch /run/report/ready
exec sleep infinity
"""
CHECK = "#!/bin/sh\ntest -e /run/report/ready\n"
# The unit never reaches this start limit. Without any, its singleton would not leave it to the watch.
UNIT = """[Unit]
StartLimitBurst=10000
[Service]
ExecStart=/usr/local/bin/report
RuntimeDirectory=report
Restart=always
"""
SHORTER = {
    "seq 10": "seq 3",
    "sleep 5": "sleep 0.5",
    "grace=60": "grace=12",
    "ONE_AT_A_TIME=yes": "ONE_AT_A_TIME=yes\nCOMMAND_TIMEOUT=20",
}
at_both_speeds = pytest.mark.parametrize("real_time", [False, pytest.param(True, marks=pytest.mark.long)])


@pytest.fixture
def host(work, root, bare_hosts, packages, real_time):
    host = Host(work, root, 147)
    host.boot()
    packages.install(host)
    host.run("raftkvctl", "init")
    for name, text in (("report", PROGRAM), ("check-report", CHECK)):
        host.write(f"/usr/local/bin/{name}", text)
        host.run("chmod", "+x", f"/usr/local/bin/{name}")
    host.write(f"{UNITS}/report.service", f"{UNIT}Environment=SLOW_SECONDS={20 if real_time else 4}\n")
    yield host
    print(host.journal("--lines=60"))
    host.scrap()


def follow_alone(host, heading, real_time):
    text = re.sub(r"db-\d#", "all#", guide_section(heading))
    for slow, fast in {} if real_time else SHORTER.items():
        text = text.replace(slow, fast)
    follow_text(text, [host], {"all": [host]})


def wait_for_answer(host):
    wait_until("the service answers", lambda: host.complete("check-report", ok=(0, 1)).returncode == 0)


@at_both_speeds
def test_a_restart_succeeds_only_if_the_service_works(host, real_time):
    def push(level, status):
        host.write("/root/report/environment", f"LEVEL={level}\n")
        shown = host.run("raftkvctl", "push", "/root/report", "report/", "--yes", "--wait", ok=(status,))
        host.run("check-report")
        return shown

    follow_alone(host, "## Variables and secrets for an unchanged service", real_time)
    push("info", 0)
    assert "report has ended after its start" in push("dies", INCOMPLETE)
    push("info", 0)
    host.run("sed", "-i", "s/-check report/& check-report/", "/etc/raftkv/pull/report.conf")
    host.run("systemctl", "restart", "raftkv-pull@report")
    wait_until("it reports", lambda: "current" in host.run("raftkvctl", "rollout", ok=(0, INCOMPLETE, 12)))
    assert "did not finish within" in push("hangs", INCOMPLETE)
    push("slow", 0)


@at_both_speeds
def test_the_watch_waits_for_a_slow_start_and_gives_up_on_other_services(host, real_time):
    def set_level(level):
        host.write(f"{UNITS}/report.service.d/level.conf", f"[Service]\nEnvironment=LEVEL={level}\n")
        host.run("systemctl", "daemon-reload")

    def times_given_up():
        return host.journal("--unit=report-check").count("status=1/FAILURE")

    set_level("slow")
    follow_alone(host, "## Move a service that hangs", real_time)
    wait_for_answer(host)
    host.write("/usr/local/bin/check-report", CHECK.strip() + " && touch /run/checked\n")
    wait_until("the watch has an answer", lambda: "checked" in host.run("ls", "/run").split())
    host.run("systemctl", "restart", "report")
    wait_for_answer(host)
    assert times_given_up() == 0
    for level in ("dies", "hangs"):
        host.run("systemctl", "stop", "raftkv-singleton@report")
        before = times_given_up()
        set_level(level)
        host.run("systemctl", "start", "raftkv-singleton@report")
        wait_until(f"the watch gives up on a service that {level}", lambda: times_given_up() > before)


@pytest.mark.parametrize("real_time", [False])
def test_a_failed_fix_stays_stopped_when_the_broken_machine_restarts_or_stops(host):
    def push(version, *words, status=0):
        host.write("/root/shop/version", version)
        host.run("raftkvctl", "push", "/root/shop", "shop/", "--yes", *words, ok=(status,))

    def trial():
        return host.run("raftkvctl", "get", ".rollouts/shop//trial/version", ok=(0, 12))

    def wait_for_pull():
        wait_until("it sees the stop", lambda: "has stopped at" in host.show(unit, "StatusText"))

    unit = "raftkv-pull@shop"
    settings = "PREFIX=shop/\nDIRECTORY=/etc/shop\nCOMMAND='test ! -e /root/broken'\nONE_AT_A_TIME=yes\n"
    host.write("/etc/raftkv/pull/shop.conf", settings)
    # The node must still answer when a shutdown stops the pull.
    (node,) = host.run("systemctl", "show", "-P", "Id", "raftkv@*.service").split()
    host.write(f"{UNITS}/{unit}.service.d/order.conf", f"[Unit]\nAfter={node}\n")
    push("first")
    host.run("systemctl", "enable", "--now", unit)
    push("second", "--wait")
    host.write("/root/broken", "")
    for version in ("fatal", "fix"):
        push(version, "--wait", status=INCOMPLETE)
    stop = trial()
    assert '"failed"' in stop
    for verb in ("restart", "try-restart"):
        host.run("systemctl", verb, unit)
        wait_for_pull()
        assert trial() == stop
    host.shut_down()
    host.boot()
    wait_for_pull()
    assert trial() == stop
    host.run("systemctl", "stop", unit)
    assert trial() == stop


# A job whose first run fails, whose second run hangs, and whose later runs are slow.
JOB = """#!/bin/sh
echo run >> /run/job.runs
case $(wc -l < /run/job.runs) in
1) sleep 1; exit 1 ;;
2) exec sleep infinity ;;
esac
sleep 20
touch /run/job.finished
"""


@pytest.mark.long
@pytest.mark.parametrize("real_time", [True])
@pytest.mark.parametrize("scheduler", ["timer", "cron"])
def test_a_job_that_dies_or_hangs_does_not_prevent_later_runs(host, scheduler):
    host.write("/usr/local/bin/report", JOB)
    if scheduler == "timer":
        host.run("ln", "-s", "report", "/usr/local/bin/cleanup")
        text = guide_section("## A timer").replace("hourly", "*:*:0/5\nAccuracySec=1ms")
        follow_text(text.replace("50min", "30"), [host], {"all": [host], "db-1": [host]})
    else:
        [line] = blocks(document("docs/guide/locks.md"), "cron")
        command = line.replace("50m", "35").split(maxsplit=6)[-1].strip()
        host.run("systemd-run", "sh", "-c", f"while true; do {command} & sleep 5; done")
    wait_until("a slow run has finished", lambda: host.run("ls", "/run/job.finished"))
    host.run("pgrep", "--full", "sleep infinity", ok=(1,))


@pytest.fixture
def members(work, installed_root):
    hosts = [Host(work, installed_root, number) for number in (144, 145, 146)]
    for host in hosts:
        host.boot()
    form_cluster(hosts)
    yield hosts
    for host in hosts:
        host.scrap()


@pytest.mark.long
def test_no_member_reboots_while_another_node_hangs_keeps_dying_or_is_starting(members):
    first, _, sick = members
    guide, unit = "docs/guide/upgrades.md#reboots", f"raftkv@{sick.name}.service"

    def configure(*settings):
        sick.write(f"{UNITS}/{unit}.d/sick.conf", "\n".join(["[Service]", *settings, ""]))
        sick.run("systemctl", "daemon-reload")

    def restarts():
        assert first.is_on(), "a member has rebooted"
        return int(sick.show(unit, "NRestarts"))

    sick.freeze(unit)
    follow_text(section(guide, "## Reboot"), [], {"all": [first]})
    wait_until("it waits", lambda: "not all voters are well" in first.show("raftkv-reboot", "StatusText"))
    configure("RuntimeMaxSec=1", "KillSignal=SIGKILL")
    sick.freeze(unit, False)
    wait_until("the node has died ten times", lambda: restarts() >= 10)
    sick.run("systemctl", "stop", unit)
    configure("ExecStartPre=sleep 20")
    sick.run("systemctl", "start", unit)
    assert first.is_on()
    wait_until("the member reboots", lambda: not first.is_on())
    sick.run("raftkvctl", "--timeout=60", "put", "served", "yes")
