"""The commands of docs/guide/monitoring.md#three-questions-on-call answer its three questions after a
change of leader."""

import json
import re
import shlex
import subprocess

import pytest

from documents import blocks, section
from hosts import Host, wait_until
from singletons import each, form_cluster

PAGE = "docs/guide/monitoring.md#three-questions-on-call"
ENABLE, SEARCH, HISTORY = blocks(section(PAGE, "## Who changed this key?"), "sh")
[CLIENTS] = blocks(section(PAGE, "## Which machine is hammering us?"), "sh")
[QUEUE] = blocks(section(PAGE, "## Why is my job waiting?"), "sh")


@pytest.fixture(scope="module")
def members(work, root, bare_hosts, packages):
    hosts = [Host(work, root, number) for number in (161, 162, 163)]
    for host in hosts:
        host.boot()
    each(packages.install, hosts)
    form_cluster(hosts)
    for host in hosts:
        host.run("sh", "-ec", ENABLE)
        wait_until("it applies", lambda: "LogWrites=app/ nginx/ is now" in host.journal("--unit=raftkv@*"))
    yield hosts
    for host in hosts:
        print(host.journal("--lines=30"))
        host.scrap()


def make_leader(host):
    wait_until("it leads", lambda: host.complete("raftkvctl", "transfer-leadership", host.name))


def through(member):
    return ["raftkvctl", f"--endpoints={member.address}:4711"]


def search(members):
    """Runs the guide's loop with an ssh that enters the hosts directly."""
    cases = "".join(f'node{x}) shift; {shlex.join(host.enter())} "$@";; ' for x, host in zip("ABC", members))
    script = f"ssh() {{ case $1 in {cases} esac; }}\n{SEARCH}"
    return subprocess.check_output(["sh", "-ec", script], text=True).splitlines()


def test_the_page_answers_its_questions_after_a_change_of_leader(members):
    first, second, third = members
    make_leader(first)
    third.run("systemd-run", "--unit=job", "raftkvctl", "lock", "--ttl=60", "report", "--", "sleep", "1h")
    holder = f"{third.run('uname', '-n').strip()} {third.show('job', 'MainPID')} sleep"
    wait_until("it is locked", lambda: holder in first.run("sh", "-ec", QUEUE))
    third.run(*through(second), "put", "app/database", "hunter2")
    make_leader(second)
    first.run("raftkvctl", "--bus=system", f"--node={first.name}", "delete", "app/database")
    make_leader(third)

    put, delete = wait_until("both are logged", lambda: len(lines := search(members)) >= 2 and lines)
    assert re.search(rf"put at revision \d+ by admin from {third.address} via {second.name}\.$", put)
    assert re.search(rf"delete at revision \d+ by root \(D-Bus, uid 0\) via {first.name}\.$", delete)
    assert not any("hunter2" in host.journal("--unit=raftkv@*", "--output=json") for host in members)
    history = third.run("script", "-qec", HISTORY, "/dev/null")
    assert re.search(r"delete.*hunter2.*The history starts at revision", history, re.DOTALL)

    poll = shlex.join([*through(first), "list", "app/"])

    def names_the_poller():
        second.run("sh", "-ec", f"for i in $(seq 20); do {poll}; done")
        shown = third.complete("sh", "-ec", CLIENTS).stderr
        return re.search(rf"^admin .* {second.address} \(", shown, re.MULTILINE)

    wait_until("the poller is the busiest machine", names_the_poller)

    refused = first.complete("raftkvctl", "lock", "report", "--nonblock", "--", "true", ok=[5])
    assert refused.stderr == f'raftkvctl: lock report is already held. The holder is "{holder}".\n'
    assert holder in second.run("sh", "-ec", QUEUE)


def test_a_push_neither_waits_for_a_stopped_journal_nor_is_cut_short(members):
    host = members[0]
    make_leader(host)
    host.run("sh", "-ec", "mkdir /root/sites; cd /root/sites; touch $(seq 500)")
    long_key = "app/" + "x" * 4000
    host.freeze("systemd-journald.service")
    try:
        host.run("raftkvctl", "push", "/root/sites", "nginx/", "--yes")
        host.run("raftkvctl", "put", f"{long_key}\nRAFTKV_USER=forged", "")
    finally:
        host.freeze("systemd-journald.service", False)
    match = rf"RAFTKV_KEY={long_key}\nRAFTKV_USER=forged"
    last = wait_until("it is logged", lambda: host.journal(match, "--output=json"))
    assert json.loads(last)["RAFTKV_USER"] != "forged"
    pushed = re.findall(r'Key "nginx/(\d+)"', host.journal("RAFTKV_OPERATION=put"))
    assert sorted(map(int, pushed)) == list(range(1, 501))
