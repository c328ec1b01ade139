"""scripts/deps on a booted host, with packages that Debian starts and enables when it installs them."""

import re

import pytest

from hosts import Host
from packages import REPOSITORY
from roots import SERVERS, SHORT_INDEX, pristine_root, suites

POLICY = "/usr/sbin/policy-rc.d"
OWN_POLICY = "#!/bin/sh\nexit 0\n"
# dpkg runs this when it has unpacked the packages, before it configures them.
INTERRUPT = 'post-invoke=[ "$DPKG_HOOK_ACTION" != unpack ] || kill -TERM 0\n'
LISTING_APT = """#!/bin/sh
[ "$2" = update ] || exec /usr/bin/apt-get --print-uris -o Dir::Cache::Archives=/tmp "$@" > /root/listed
"""


@pytest.fixture
def host(request, work, bare_hosts):
    host = Host(work, pristine_root(getattr(request, "param", None)), 9)
    host.boot()
    yield host
    host.scrap()


def deps(host, *jobs, servers=(), **options):
    """Runs the script with one more job, "servers", and without libraft, for which a host has no source.
    The host passes for one that has a compiler."""
    script = (REPOSITORY / "scripts/deps").read_text()
    if "bookworm" in host.run("cat", "/etc/os-release"):
        # Debian 12 has LLVM 22 in its security archive, which a host lacks too. Debian 13 checks those names.
        script = script.replace("-22", "-19")
    host.run("ln", "-sf", "/bin/true", "/root/compiler")
    script = script.replace("declare -A jobs=(\n", f"declare -A jobs=(\n[servers]='{' '.join(servers)}'\n")
    host.write("/root/deps", script.replace("\nhas_raft() {", "\nhas_raft() { return 0;"))
    host.run("setsid", "--wait", "bash", "/root/deps", *jobs, limit=600, **options)


def install(host, *packages, **options):
    deps(host, "servers", servers=packages, **options)
    states = host.run("dpkg-query", "-W", "-f", "${db:Status-Status} ", *packages)
    assert states.split() == ["installed"] * len(packages)


def services(host):
    """What runs or listens now, and what a boot would start."""
    found = host.run("ss", "--no-header", "--listening", "--tcp", "--udp").splitlines()
    for query in ("list-units --type=service,socket,timer --state=active", "list-unit-files --state=enabled"):
        units = host.run("systemctl", "--no-legend", *query.split()).splitlines()
        # A package's script that runs su leaves a user session, which ends by itself.
        found += [line.split()[0] for line in units if not line.split()[0].startswith("user")]
    return {*found, *host.run("find", "/etc", "-path", "/etc/rc?.d/S*").split()}


@pytest.mark.parametrize("host", suites(), indirect=True)
def test_all_jobs_can_be_installed_and_building_needs_no_server(host):
    def installed_by(*jobs):
        deps(host, *jobs)
        return set(re.findall(r"' (\S+?)_", host.run("cat", "/root/listed")))

    host.run("rm", SHORT_INDEX)
    host.write("/usr/local/bin/apt-get", LISTING_APT)
    host.run("chmod", "+x", "/usr/local/bin/apt-get")
    servers = {"cockpit-ws", "etcd-server", "patroni", "postgresql", "prometheus", "redis-server"}
    assert servers < installed_by("test", "bench")
    for_building = installed_by("demo", "package", "unit")
    assert "meson" in for_building and not servers & for_building


@pytest.mark.long
def test_servers_are_neither_started_nor_enabled(host):
    before = services(host)
    install(host, *SERVERS)
    assert services(host) - before == set()
    assert host.run("pg_lsclusters", "--no-header") == ""
    assert host.run("find", "/usr/sbin", "/etc", "-name", "policy-rc.d*", "-o", "-name", "*raftkv*") == ""

    host.power_off()
    host.boot()
    assert services(host) - before == set()
    host.run("systemctl", "enable", "--now", "cockpit.socket")
    assert "cockpit.socket" in services(host)


def test_an_interrupted_installation_starts_nothing_and_restores_the_policy(host):
    before = services(host)
    host.write(POLICY, OWN_POLICY)
    host.run("chmod", "+x", POLICY)
    host.write("/etc/dpkg/dpkg.cfg.d/interrupt", INTERRUPT)
    install(host, "redis-server", ok=(130,))
    assert services(host) - before == set()
    assert host.run("sh", "-c", f"cat {POLICY}*") == OWN_POLICY
