"""The part "Through the proxy" of the guide "From your program", with its programs and the real clients."""

import re
import shlex
import shutil
from contextlib import closing
from pathlib import Path

import pytest

import node_modules
from documents import REPOSITORY, blocks, section
from example_programs import wait_for
from lib.cluster import RAFTKVCTL, RAFTKVD, make_directory
from lib.guide_reader import steps
from lib.locks import Program
from lib.machines import Network
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until
from programs import Programs, build_go
from proxied_site import ProxiedSite

pytestmark = needs_mounts
needs_etcd3 = pytest.mark.skipif(not node_modules.find(), reason=node_modules.MISSING)

GUIDE, DIRECT = "docs/guide/programs.md#through-the-proxy", "docs/guide/programs.md#connect-directly"
NODE = shutil.which("node")  # the one of the user's PATH, where Debian may have an older one


def follow_guide(network):
    site = ProxiedSite(network, "web")
    token = site.ask("invite", "--user=shop", "--role=app")["token"]
    site.host.ok("join", "--directory=/etc/shop/raftkv", token)
    site.host.variables |= {"no_proxy": "*"}
    for name, command, shown in steps(section(GUIDE, "## Start the proxy")):
        if exported := re.fullmatch("export (.*?)=(.*)", command):
            site.host.variables[exported[1]] = exported[2]
        else:
            assert site.type(name, command).splitlines() == shown
    site.follow(section(GUIDE, "## A whole service"))
    return site


@pytest.fixture(scope="module")
def site():
    with closing(Network(make_directory())) as network, follow_guide(network) as made:
        for settings in Path("/etc").glob("java*"):  # Java does not start without them
            shutil.copytree(settings, made.host.etc.with_name(settings.name), symlinks=True)
        yield made


def prepare(language, directory, source):
    """Returns the command that runs a program."""
    file = directory / {"go": "colour.go", "js": "colour.mjs", "java": "Colour.java"}[language]
    file.write_text(source)
    if language == "go":
        return [build_go(Programs(directory), file)]
    if language == "js":
        (directory / "node_modules").symlink_to(node_modules.find())
        return [NODE, file]
    classes, quick_start = f"/usr/share/java/gson.jar:{directory}", "-XX:TieredStopAtLevel=1"
    Programs(directory).run("javac", f"-J{quick_start}", "-cp", classes, file, limit=5 * LIMIT)
    return [Path(shutil.which("java")).resolve(), quick_start, "-cp", classes, "Colour"]


def program_of_guide(language):
    [source] = blocks(section(GUIDE, {"go": "## Go", "js": "## Node", "java": "## Java"}[language]), language)
    return source


def assert_changes_the_key(site, command):
    for change, output in ("delete --prefix=app/colour", "true"), ("put app/colour red", "red\ntrue"):
        site.ask(*change.split())
        assert site.type("web", command) == output
        assert site.type("db-1", "raftkvctl get app/colour") == "green"


@pytest.mark.parametrize("language", ["go", pytest.param("js", marks=needs_etcd3), "java"])
def test_a_program_works_through_the_proxy_and_on_a_temporary_node(site, directory, language):
    command = prepare(language, directory, program_of_guide(language))
    assert_changes_the_key(site, f"raftkvctl proxy -- {shlex.join(map(str, command))}")
    with Program(directory, "node", RAFTKVD, "--temporary", TMPDIR=str(directory)) as node:
        url = wait_for(node, "ETCD_ENDPOINTS=(.*)\n")[1]
        assert Programs(directory).run(*command, ETCD_ENDPOINTS=url) == "true\n"


@pytest.mark.parametrize("language", ["go", pytest.param("js", marks=needs_etcd3)])
def test_a_program_connects_directly_with_the_settings_of_the_guide(site, directory, language):
    """It uses the client ports, because this cluster has no etcd port."""
    [settings] = blocks(section(DIRECT, "## etcd's clients"), language)
    source = re.sub(r".*client :?= .*\n", lambda _: settings, program_of_guide(language))
    source = source.replace('\t"time"\n', '\t"time"\n"strings"\n"go.etcd.io/etcd/client/pkg/v3/transport"\n')
    endpoints = ",".join(f"https://192.0.2.1{number}:4711" for number in (1, 2, 3))
    command = shlex.join(map(str, prepare(language, directory, source)))
    assert_changes_the_key(site, f"env RAFTKV_TLS={site.files} ETCD_ENDPOINTS={endpoints} {command}")


def test_a_client_that_reads_the_member_list_stays_with_the_proxy(site):
    status = site.type("web", "etcdctl --endpoints=http://127.0.0.1:23790 endpoint status --cluster")
    assert [line.partition(",")[0] for line in status.splitlines()] == ["http://127.0.0.1:23790"] * 3


class Services:
    """The guide's commands for both services, each behind the unit's proxy or behind one of its own."""

    def __init__(self, site, directory, uses_unit):
        self.site, self.round = site, 0
        build_go(Programs(directory), REPOSITORY / "examples/go/service/service.go")
        shutil.copy(REPOSITORY / "examples/node/service.mjs", directory)
        (directory / "node_modules").symlink_to(node_modules.find())
        [commands] = blocks(section(GUIDE, "## A whole service"), "sh")
        commands = commands.replace(" node ", f" {NODE} ")
        variables = {"PATH": f"{RAFTKVCTL.parent}:/usr/bin"}
        if uses_unit:
            commands = commands.replace("raftkvctl proxy -- ", "")
            variables |= re.findall("Environment=(ETCD.*?)=(.*)", section(GUIDE, "## Start the proxy"))

        def start(name, command):
            return site.start(name, "sh", "-c", f"cd '{directory}' && exec {command}", **variables)

        go, node, candidate = commands.splitlines()
        self.go = start("go", go)
        wait_for(self.go, "leads")
        self.node, self.candidate = start("node", node), start("candidate", candidate)
        wait_until("both have their keys", lambda: len(self.keys()) == 4)

    def items(self, prefix):
        return self.site.ask("list", prefix)["items"]

    def keys(self):
        items = self.items("app/instances/") + self.items("elections/shop/")
        return {item["key"]: (item["create_revision"], item["lease"]) for item in items}

    def check_flags(self, *programs):
        self.round += 1
        self.site.ok("put", "app/flags/round", str(self.round))
        for program in programs or (self.go, self.node):
            wait_for(program, rf'flags: (map\[round:{self.round}\]|{{"round":"{self.round}"}})')

    def check_leader(self, name):
        self.site.ok("delete", "--prefix=app/report")
        assert wait_until("the leader reports", lambda: self.items("app/report"))[0]["value"] == name

    def wait_for_renewals(self):
        def remaining():
            leases = self.site.ask("lease", "list")["leases"]
            return {lease["lease"]: lease["remaining_ms"] for lease in leases}

        pending = remaining()

        def all_are_renewed():
            now = remaining()
            assert set(pending) <= set(now), "a lease has expired"
            for lease, before in list(pending.items()):
                if now[lease] > before:
                    del pending[lease]
                else:
                    pending[lease] = now[lease]
            return not pending

        wait_until("the leases are renewed", all_are_renewed, interval=0.5)


@needs_etcd3
@pytest.mark.parametrize("uses_unit", [True, pytest.param(False, marks=pytest.mark.long)])
def test_both_services_keep_their_watches_leases_and_places(network, directory, uses_unit):
    with follow_guide(network) as site:
        services = Services(site, directory, uses_unit)
        keys = services.keys()
        for event in site.events():
            with event():
                services.check_flags()
                services.check_leader("web-1")
        services.wait_for_renewals()
        assert services.keys() == keys and "leads" not in services.candidate.said()

        site.ask("lease", "revoke", keys["app/instances/web-1"][1])
        site.ask("lease", "revoke", keys["app/instances/web-2"][1])
        services.check_leader("web-2")
        wait_until("both have registered again", lambda: len(services.keys()) == 4)
        assert services.go.end() == services.node.end() == 0
        assert len(services.keys()) == 1
        services.candidate.end()
