"""The guide to rollouts, on one member and three web servers that have only the client."""

import itertools
import json
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from documents import blocks, document

from hosts import BRIDGE, NETWORK, Host, wait_until
from packages import Packages
from servers import fetch, root_with_servers
from singletons import UNITS, each, follow, form_cluster, on_disk

INCOMPLETE, BUSY_PORT = 6, 8099
# Two bad configurations that pass nginx -t. With the first, nginx keeps its old files; with the second, it
# serves only errors.
FAULTS = [
    (f"listen {BUSY_PORT}; return 200 refused;", "nginx has refused the reload"),
    ("return 500;", "returned error: 500"),
]


def write_site(member, directives):
    member.write("/root/sites/shop.conf", f"server {{ listen 8080; {directives} }}\n")


def push(member, directives, *words, status=0):
    write_site(member, directives)
    return member.run("raftkvctl", "push", "/root/sites", "nginx/", "--yes", *words, ok=(status,))


def states(member):
    shown = member.run("raftkvctl", "--output=json", "rollout", "nginx/", ok=(0, INCOMPLETE, 12))
    return sorted(machine["state"] for machine in json.loads(shown)["rollouts"][0]["machines"])


@pytest.fixture(scope="module")
def machines(work, root, bare_hosts, packages):
    roots = [root, *[root_with_servers(work, root)] * 3]
    member, *webs = hosts = [Host(work, path, number) for number, path in enumerate(roots, 141)]
    client = Packages([file for file in packages.files if file.name.startswith("raftkv-client_")])

    def set_up(web):
        web.run("env", "NEEDRESTART_SUSPEND=1", "apt-get", "-y", "--no-install-recommends", "install", "curl")
        token = member.run("raftkvctl", "invite", f"--user={web.name}", "--role=web")
        web.run("raftkvctl", "join", token.strip())
        web.write("/etc/nginx/conf.d/shared.conf", "include /etc/nginx/shared/*.conf;\n")
        web.run("systemd-run", f"--socket-property=ListenStream=0.0.0.0:{BUSY_PORT}", "true")

    for web, unit in itertools.product(webs, ("postgresql.service", "redis-server.service")):
        on_disk(web, f"{UNITS}/{unit}").symlink_to("/dev/null")
    for host in hosts:
        host.boot()
    each(lambda host: (packages if host is member else client).install(host), hosts)
    form_cluster([member])
    member.run("raftkvctl", "role", "set", "web", "read:nginx/")
    each(set_up, webs)
    push(member, "return 200 first;")
    follow("## Reload one machine at a time", [member] * 3 + webs)
    wait_until("all have the site", lambda: states(member) == ["current"] * 3)
    address = [f"{NETWORK}.249/24", "dev", BRIDGE]  # the tests reach nginx from this address
    subprocess.run(["ip", "address", "add", *address], check=True)
    yield hosts
    subprocess.run(["ip", "address", "delete", *address], check=True)
    for host in hosts:
        print(host.journal("--lines=40", "--unit=raftkv-pull@*"))
        host.scrap()


@pytest.mark.parametrize("pushes", [6, pytest.param(30, marks=pytest.mark.long)])
def test_two_of_three_serve_while_a_third_of_the_pushes_fail_at_the_reload(machines, pushes):
    member, *webs = machines
    ended, faults, failing, samples = threading.Event(), itertools.cycle(FAULTS), set(), []

    def observe():
        while not ended.wait(0.02):
            down = {web.name for web in webs if not isinstance(fetch(web), str)}
            failing.update(down)
            samples.append(len(down))

    with ThreadPoolExecutor() as pool:
        observer = pool.submit(observe)
        try:
            for number in range(pushes):
                if number % 3 == 1:
                    directives, reason = next(faults)
                    assert reason in push(member, directives, "--wait", status=INCOMPLETE)
                    assert states(member) == ["failed", "stopped", "stopped"]
                else:
                    good = f"{number}-of-{pushes}"
                    push(member, f"return 200 {good};", "--wait")
                assert [fetch(web) for web in webs] == [good] * 3
                assert len(failing) <= 1
                failing.clear()
        finally:
            ended.set()
    observer.result()
    assert len(samples) > pushes and max(samples) <= 1


def test_the_first_two_commands_of_the_guide(machines):
    member, web, *_ = machines
    block = blocks(document("docs/guide/configuration.md#rollouts"), "sh")[0]
    pull, push_and_wait = block.splitlines()
    web.run("systemctl", "stop", "raftkv-pull@nginx")
    wait_until("it is absent", lambda: "absent" in states(member))
    web.run("systemd-run", "--unit=by-hand", "sh", "-c", f"exec {pull}")
    wait_until("it is back", lambda: states(member) == ["current"] * 3)
    write_site(member, "return 200 front-page;")
    member.run("script", "-qec", f"cd /root && {push_and_wait}", "/dev/null", input="y\n")
    assert fetch(web) == "front-page"


@pytest.mark.long
@pytest.mark.parametrize(
    ("reload", "status"),
    [
        ("kill -HUP $1; sleep 1.5; systemctl kill --signal=KILL nginx", 1),
        ("sleep 20; kill -HUP $1", 0),
        ("true", 1),
    ],
    ids=["dies", "slow", "hangs"],
)
def test_the_check_judges_an_nginx_that_misbehaves_after_the_reload(machines, reload, status):
    web, drop_in = machines[-1], f"{UNITS}/nginx.service.d/reload.conf"
    web.write("/root/reload", reload)
    web.write(drop_in, "[Service]\nExecReload=\nExecReload=systemd-run sh /root/reload $MAINPID\n")
    web.run("systemctl", "daemon-reload")
    try:
        web.run("sh", "-c", "reload-and-check || exit 1", ok=(status,))
    finally:
        web.run("rm", drop_in)
        web.run("systemctl", "daemon-reload")
        web.run("systemctl", "restart", "nginx")
        wait_until("nginx serves again", lambda: isinstance(fetch(web), str))
