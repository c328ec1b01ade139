"""The guide to configuration, on three members and a web server that has only the client."""

import re
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
from documents import blocks, document

from hosts import BRIDGE, LIMIT, NETWORK, Host, wait_until
from packages import Packages
from servers import fetch, root_with_servers
from singletons import UNITS, each, follow, form_cluster, on_disk

UNIT, PULL_REPORT, SINGLETON = "raftkv-pull@nginx", "raftkv-pull@report", "raftkv-singleton@report"
INCOMPLETE = 6
# A service that records when its start began and ended, and with which settings. It starts slowly, so that
# two starts could overlap.
REPORT = r"""[Service]
Type=oneshot
RemainAfterExit=yes
DynamicUser=yes
ExecStart=sh -c 'echo run $$(date +%%s%%N; sleep 0.5; date +%%s%%N) $$LEVEL $$(cat %d/password)'
StandardOutput=truncate:/run/report
"""
# At its start limit, the unit would fail and move to another machine, before or after the rollback.
DYING_REPORT = """[Unit]
StartLimitIntervalSec=0
[Service]
ExecStart=sh -c 'echo $$LEVEL > /run/level; [ $$LEVEL != bad ] && exec sleep infinity'
Restart=always
"""


@pytest.fixture(scope="module")
def machines(work, root, bare_hosts, packages):
    roots = [root, root, root, root_with_servers(work, root)]
    hosts = [Host(work, path, number) for number, path in enumerate(roots, 51)]
    client = Packages([file for file in packages.files if file.name.startswith("raftkv-client_")])
    for unit in ("postgresql.service", "redis-server.service"):
        on_disk(hosts[3], f"{UNITS}/{unit}").symlink_to("/dev/null")
    for host in hosts:
        host.boot()
    each(lambda host: (client if host is hosts[3] else packages).install(host), hosts)
    form_cluster(hosts[:3])
    hosts[0].write("/root/sites/.git/HEAD", "ref: refs/heads/main\n")
    follow("## Sites for nginx", hosts)
    address = [f"{NETWORK}.250/24", "dev", BRIDGE]  # the tests reach nginx from this address
    subprocess.run(["ip", "address", "add", *address], check=True)
    yield hosts
    subprocess.run(["ip", "address", "delete", *address], check=True)
    for host in hosts:
        if host.is_on():
            print(host.journal("--lines=40", "--unit=raftkv-pull@*"))
        host.scrap()


def push_site(member, answer, directive="return"):
    """Pushes two files that are valid only together, so nginx would refuse a mixture of versions."""
    files = {
        "shop.conf": f"server {{ listen 8080; {directive} 200 $v_{answer}; }}\n",
        "variable.conf": f"geo $v_{answer} {{ default {answer}; }}\n",
    }
    for name, text in files.items():
        on_disk(member, f"/root/sites/{name}").write_text(text)
    return member.run("raftkvctl", "push", "/root/sites", "nginx", "--yes")


def test_a_push_is_served_and_can_be_undone(machines):
    first, *_, web = machines
    wait_until("nginx has the site", lambda: fetch(web) == "open")
    assert web.run("ls", "-A", "/etc/nginx/shared") == "shop.conf\n"
    undo = re.search("To undo this: (.*)", push_site(first, "closed"))[1]
    wait_until("nginx has the change", lambda: fetch(web) == "closed")
    first.run("bash", "-c", f"{undo} --yes")
    wait_until("the change is undone", lambda: fetch(web) == "open")


def test_the_first_two_commands_of_the_guide(machines):
    first, *_, web = machines
    block = blocks(document("docs/guide/configuration.md#push-and-pull"), "sh")[0]
    push, pull = block.splitlines()
    web.run("systemctl", "stop", UNIT)
    web.run("systemd-run", "--unit=by-hand", "sh", "-c", f"exec {pull}")
    first.write("/root/sites/more.conf", "server { listen 8082; return 200 more; }\n")
    first.run("script", "--quiet", "--return", "--command", f"cd /root && {push}", "/dev/null", input="y\n")
    wait_until("nginx has the site", lambda: fetch(web, 8082) == "more")
    web.run("systemctl", "stop", "by-hand")
    web.run("systemctl", "start", UNIT)


@pytest.mark.long
def test_nginx_serves_through_100_pushes_of_which_a_third_are_broken(machines):
    first, *_, web = machines
    wait_until("nginx has the site", lambda: fetch(web))
    # After a reload, nginx's old workers still answer for a while, so also with an earlier test's site.
    ended, good = threading.Event(), {"open", "closed"}

    def load():
        answers = []
        while not ended.wait(0.005):
            answers.append(fetch(web))
        return answers

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(load) for _ in range(2)]
        try:
            for number in map(str, range(100)):
                if int(number) % 3 == 1:
                    push_site(first, number, f"typo{number}")
                    reason = f'At revision .* rejected.*unknown directive "typo{number}"'
                    wait_until("it is rejected", lambda: re.match(reason, web.show(UNIT, "StatusText")))
                else:
                    good.add(number)
                    push_site(first, number)
                    wait_until("it is served", lambda: fetch(web) == number)
        finally:
            ended.set()
    answers = [answer for client in clients for answer in client.result()]
    assert set(answers) <= good and len(answers) > 100
    assert "The command" not in web.journal(f"--unit={UNIT}") and web.show(UNIT, "NRestarts") == "0"


def test_backends_come_and_go(machines):
    first, *_, web = machines
    follow("## Backends that come and go", machines, lambda text: text.replace("--ttl=30s", "--ttl=1h"))
    wait_until("the backend is used", lambda: fetch(web, 8081) == fetch(web))
    first.run("raftkvctl", "put", "nginx/typo.conf", "typo;")
    wait_until("the sites are rejected", lambda: "rejected" in web.show(UNIT, "StatusText"))
    first.run("raftkvctl", "put", "backends/shop/:80", "up", "--ttl=1h")
    first.run("raftkvctl", "put", "backends/shop/127.0.0.1:8080", "up", "--ttl=5")
    wait_until("the backend is gone", lambda: fetch(web, 8081) == 502)
    first.run("raftkvctl", "delete", "nginx/typo.conf")


@pytest.fixture(scope="module")
def reporting(machines):
    def faster(text):
        return text.replace("seq 10", "seq 1")

    each(lambda host: host.write(f"{UNITS}/report.service", REPORT), machines[:3])
    follow("## Variables and secrets for an unchanged service", machines, faster)


def wait_until_current(hosts):
    command = ["raftkvctl", "rollout", "report/"]
    wait_until("all are current", lambda: hosts[0].run(*command).count(" current") == len(hosts))


@contextmanager
def shutting_down(host):
    """Starts to shut the host down. Until the with block ends, report.service holds up the shutdown, so pull
    keeps running."""
    stop = "[Service]\nExecStop=sh -c 'until [ -e /run/may-stop ]; do sleep 0.1; done'\n"
    host.write("/run/systemd/system/report.service.d/stop.conf", stop)
    host.run("systemctl", "daemon-reload")
    host.run("systemctl", "poweroff", "--no-block")
    wait_until("the service is stopping", lambda: host.show("report", "ActiveState") == "deactivating")
    yield
    Path(f"/proc/{host.pid}/root/run/may-stop").touch()
    host.process.wait(LIMIT)


def test_a_service_restarts_with_new_settings_on_one_machine_at_a_time(machines, reporting):
    members = machines[:3]

    def runs_with(level):
        runs = sorted(host.run("cat", "/run/report", ok=(0, 1)).split() for host in members)
        return all(run[3:] == [level, "hunter2"] for run in runs) and runs

    wait_until("all have started", lambda: runs_with("info"))
    members[0].run("raftkvctl", "push", "/root/report", "report/", "--yes", "--wait")
    with shutting_down(members[2]):
        members[0].run("raftkvctl", "put", "report/environment", "LEVEL=warning")
        wait_until("it takes no turn", lambda: "shutting down" in members[2].show(PULL_REPORT, "StatusText"))
    members[2].boot()  # pull starts before the machine's node
    wait_until_current(members)
    members[0].run("raftkvctl", "put", "report/environment", "LEVEL=debug")
    runs = wait_until("all have restarted", lambda: runs_with("debug"))
    times = [time for run in runs for time in run[1:3]]
    assert times == sorted(times)


def test_a_singleton_restarts_with_new_settings_only_where_it_is_active(machines, reporting):
    active, *standbys = members = machines[:3]

    def push(level, status):
        active.write("/root/report/environment", f"LEVEL={level}\n")
        active.run("raftkvctl", "push", "/root/report", "report/", "--yes", "--wait", ok=(status,))

    wait_until_current(members)  # restarting a pull during its turn would stop the rollout
    follow("## Roll out a singleton's files", machines)
    for host in members:
        host.run("systemctl", "stop", "report", PULL_REPORT)
        host.write(f"{UNITS}/report.service", DYING_REPORT)
        host.run("systemctl", "daemon-reload")
        host.run("systemctl", "start", SINGLETON, PULL_REPORT)
        wait_until("it is active", lambda: active.show(SINGLETON, "StatusText") == "active here")
    wait_until_current(members)
    for level, status in [("good", 0), ("bad", INCOMPLETE)]:
        push(level, status)
        wait_until("it runs with the good files", lambda: active.run("cat", "/run/level") == "good\n")
    assert [host.show("report", "ActiveState") for host in standbys] == ["inactive"] * 2
    each(lambda host: host.run("systemctl", "stop", SINGLETON), [*standbys, active])


def test_nginx_waits_only_for_the_first_copy(machines):
    *members, web = machines
    answer = wait_until("nginx has the site", lambda: fetch(web))
    each(Host.power_off, machines)
    web.boot()
    assert fetch(web) == answer and web.show(UNIT, "StatusText").startswith("At revision")

    web.run("systemctl", "stop", "nginx", UNIT)
    web.run("rm", "-r", "/etc/nginx/shared", "/etc/nginx/.shared.raftkv")
    web.run("systemctl", "start", "--no-block", "nginx")
    wait_until("it waits", lambda: web.show(UNIT, "StatusText").startswith("Waiting for the first copy."))
    assert web.show("nginx", "ActiveState") == "inactive"
    for host in members:
        host.boot()
    wait_until("nginx has started", lambda: fetch(web) == answer)
