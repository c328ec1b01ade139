"""raftkv-etcd: a port that listens on 0.0.0.0 also accepts IPv6 only if IPv4 cannot reach its advertised
addresses."""

import re
import socket

import pytest

from lib.cluster import run
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.rights import needs_namespaces
from lib.waiting import LIMIT, wait_until

HOSTS = "2001:db8::1 six both\n192.0.2.1 four both\n"
ALL = {"Peers", "Etcd", "Metrics"}
SIX, FOUR = "2001:db8::1", "192.0.2.1"


def test_members_that_advertise_ipv6_form_a_cluster(make_cluster):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("needs IPv6")
    cluster = make_cluster(0)
    cluster.nodes += [Member(cluster.directory, name) for name in "ab"]
    for member in cluster.nodes:
        member.settings["initial-cluster"] = initial_cluster(cluster.nodes)
        for name, value in member.given().items():
            member.settings[name] = value.replace("127.0.0.1", "0.0.0.0" if "listen" in name else "[::1]")
        member.launch()
    for member in cluster.nodes:
        wait_until(f"{member.name} is ready", member.is_ready)
        for host in "::1", "127.0.0.1":
            socket.create_connection((host, member.client_address.split(":")[1]), LIMIT).close()


@needs_namespaces
@pytest.mark.parametrize(
    "peer, clients, own_addresses, extended",
    [
        (f"[{SIX}]", ["0.0.0.0"], [SIX, FOUR], ALL),
        ("six", ["six", "127.0.0.1"], [SIX, FOUR], ALL),
        ("unknown", ["unknown"], [SIX, "169.254.1.1"], ALL),
        ("six", ["four"], [SIX, FOUR], {"Peers"}),
        ("four", ["six"], [SIX, FOUR], {"Etcd", "Metrics"}),
        (FOUR, ["six", "four"], [SIX, FOUR], set()),
        ("both", ["both"], [SIX, FOUR], set()),
        ("unknown", ["unknown"], [SIX, FOUR], set()),
        ("unknown", ["unknown"], [], set()),
        ("localhost", ["0.0.0.0"], [SIX], set()),
    ],
)
def test_a_port_that_works_over_ipv4_stays_closed_to_ipv6(directory, peer, clients, own_addresses, extended):
    (directory / "hosts").write_text(HOSTS)
    (directory / "nsswitch.conf").write_text("hosts: files\n")
    script = [f"mount --bind {name} /etc/{name}" for name in ("hosts", "nsswitch.conf")]
    script += [f"ip address add {address} dev lo" for address in own_addresses]
    machine = ["unshare", "--net", "--mount", "sh", "-ec", "\n".join([*script, 'exec "$@"']), "sh"]
    ports = {"client": 2379, "peer": 2380, "metrics": 2381}
    flags = [f"--listen-{name}-urls=http://0.0.0.0:{port}" for name, port in ports.items()]
    flags += [f"--initial-advertise-peer-urls=http://{peer}:2380"]
    flags += ["--advertise-client-urls=" + ",".join(f"http://{host}:2379" for host in clients)]
    result = run(*machine, RAFTKV_ETCD, "--print-config", *flags, cwd=directory)
    assert result.returncode == 0, result.stderr
    listened = dict(re.findall(r"^Listen(\w+)=http://(.*):", result.stdout, re.MULTILINE))
    assert listened == {port: "" if port in extended else "0.0.0.0" for port in ALL}
