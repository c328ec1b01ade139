"""The programs of examples/ and the commands of the manual pages, from installed packages, on hosts that have
nothing else of this repository."""

import pytest
from documents import examples, form

from cluster import Cluster
from hosts import Host, wait_until

EXAMPLES = "/usr/share/doc/raftkv-client/examples"
SYSTEM_BUS = "unix:path=/run/dbus/system_bus_socket"
PAGES = ["man/raftkvctl.1.scd", "man/raftkv-bench.1.scd", "man/dbus_page.py", "docs/guide/locks.md"]


def test_the_unit_runs_on_one_host_at_a_time(cluster: Cluster, hosts: list[Host]) -> None:
    endpoints = f"[Service]\nEnvironment=RAFTKV_ENDPOINTS={cluster.endpoints()}\n"
    for host in hosts:
        host.write("/usr/local/bin/report", "#!/bin/sh\necho reports\nexec sleep infinity\n")
        host.run("chmod", "+x", "/usr/local/bin/report")
        host.run("cp", f"{EXAMPLES}/report.service", "/run/systemd/system")
        host.write("/run/systemd/system/report.service.d/endpoints.conf", endpoints)
        host.run("systemctl", "daemon-reload")
        host.run("systemctl", "start", "report")

    def reporting() -> list[Host]:
        return [host for host in hosts if host.run("sh", "-c", "pgrep -f '^sleep infinity' || true")]

    def waiting() -> int:
        return len(cluster.nodes[0].ctl("list", "--keys-only", "locks/report/").split())

    try:
        wait_until("all want to run it", lambda: waiting() == 3 and reporting())
        for left in (2, 1, 0):
            [one] = wait_until("one runs it", reporting)
            one.run("systemctl", "stop", "report")
            assert one.show("report", "ActiveState") == "inactive" and one not in reporting()
            wait_until("the others want to", lambda left=left: waiting() == left)
    finally:
        for host in hosts:
            host.run("systemctl", "stop", "report")
            host.run("rm", "-r", "/usr/local/bin/report", "/run/systemd/system/report.service.d")
            host.run("rm", "/run/systemd/system/report.service")
            host.run("systemctl", "daemon-reload")


def test_programs_find_their_peers(cluster: Cluster, hosts: list[Host]) -> None:
    """A Python program that needs nothing of raftkv but the schema. If it is so slow that it loses
    its lease, it starts again."""
    unit = ["--unit=peers", "--collect", "--property=Restart=always", "--property=KillSignal=SIGKILL"]

    def start(number: int) -> None:
        host, node = hosts[number], cluster.nodes[number]
        program = ["/usr/bin/python3", f"{EXAMPLES}/peers.py", node.client_address, host.name]
        host.run("systemd-run", *unit, *program)

    def sees(number: int, *names: str) -> None:
        last, said = " ".join(names), ["_SYSTEMD_UNIT=peers.service", "--lines=1"]
        wait_until(f"host{number + 1} sees {last}", lambda: hosts[number].journal(*said).strip() == last)

    try:
        start(0)
        sees(0, "host1")
        start(1)
        sees(0, "host1", "host2")
        sees(1, "host1", "host2")
        hosts[1].run("systemctl", "stop", "peers")
        sees(0, "host1")
    finally:
        for host in hosts[:2]:
            host.run("systemctl", "stop", "peers", ok=(0, 5))


@pytest.mark.parametrize("page", PAGES)
def test_the_examples_of_a_page_give_what_it_shows(cluster: Cluster, hosts: list[Host], page: str) -> None:
    host, node = hosts[0], cluster.nodes[0]
    directory = host.run("mktemp", "--directory").strip()
    variables = [f"RAFTKV_ENDPOINTS={node.client_address}", f"BUS={SYSTEM_BUS}", f"NODE={node.name}"]
    for command, shown in examples(page):
        command = f"PATH=$PATH:{EXAMPLES}; {command.replace('127.0.0.1:4711', node.client_address)}"
        said = host.run("env", f"--chdir={directory}", *variables, "bash", "-c", f"exec 2>&1; {command}")
        assert [form(line) for line in said.splitlines()] == [form(line) for line in shown], command
    host.run("rm", "-r", directory)
