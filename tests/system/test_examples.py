"""The programs of examples/ and the commands of the manual pages, from installed packages, on hosts that have
nothing else of this repository."""

import pytest
from documents import examples, form

from cluster import Cluster
from hosts import Host, wait_until
from packages import Packages

EXAMPLES = "/usr/share/doc/raftkv-client/examples"
NOT_FOUND = 12
SYSTEM_BUS = "unix:path=/run/dbus/system_bus_socket"
PAGES = ["man/raftkvctl.1.scd", "man/raftkv-bench.1.scd", "man/dbus_page.py", "docs/guide/locks.md"]


def test_programs_find_their_peers(cluster: Cluster, hosts: list[Host], packages: Packages) -> None:
    for host in hosts[:2]:
        packages.for_python().install(host)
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


def test_an_example_loads_settings(cluster: Cluster, hosts: list[Host], packages: Packages) -> None:
    packages.for_python().install(hosts[0])  # which brings Python
    host, client = hosts[0], ["env", f"RAFTKV_ENDPOINTS={cluster.nodes[0].client_address}"]
    host.write("/run/settings.json", '{"db": {"version": 1.10}}')
    host.run(*client, f"{EXAMPLES}/load-settings", "loaded/", "/run/settings.json")
    assert host.run(*client, "raftkvctl", "get", "loaded/db/version") == "1.10\n"
    host.run(*client, "raftkvctl", "delete", "--prefix=loaded/")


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
    # Each page starts from a cluster without roles.
    host.run("env", *variables, "raftkvctl", "role", "remove", "admin", ok=(0, NOT_FOUND))
