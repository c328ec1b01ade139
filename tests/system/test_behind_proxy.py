"""The guide's services for Go and Node, and Debian's Patroni, each behind raftkv-proxy@.service. They keep
their watches, leases and places through all that happens to the cluster and to the proxy."""

import json
import re

import pytest
from documents import blocks, entering, section

from hosts import Host, wait_until
from servers import root_with_servers
from service_host import PROGRAMS, ServiceHost, is_fetched
from singletons import UNITS, each, type_command

pytestmark = pytest.mark.long

GUIDE, PATRONI = "docs/guide/programs.md#through-the-proxy", "docs/guide/patroni.md#set-up-patroni"
SHOP = "/etc/shop/raftkv"
SERVICES = "shop-go", "shop-node", "shop-leader"
# What the guide leaves to Patroni's own manual.
DATABASE = """name: pg1
restapi: {listen: "127.0.0.1:8008", connect_address: "127.0.0.1:8008"}
watchdog: {mode: "off"}
postgresql:
  listen: 127.0.0.1:5433
  connect_address: 127.0.0.1:5433
  data_dir: /var/lib/postgresql/shop
  bin_dir: BINARIES
  authentication: {superuser: {username: postgres}, replication: {username: standby}}
  pg_hba: [local all all trust, host all all 127.0.0.1/32 trust]
  parameters: {shared_buffers: 8MB}
"""


class Application:
    """What a host with a proxy offers to the events."""

    def __init__(self, site, host, files):
        self.site, self.host, self.files = site, host, files
        self.proxy = f"raftkv-proxy@{files[1:].replace('/', '-')}.service"

    def member_in_use(self):
        address = re.findall("Using the member at (.*):4711", self.host.journal(f"--unit={self.proxy}"))[-1]
        return next(member for member in self.site.members if member.address == address)

    def expiry(self):
        """Keeps the current certificate, and returns a function that tells whether it has expired."""
        self.host.run("cp", f"{self.files}/tls.crt", "/root/first.crt")
        command = "openssl", "x509", "-in", "/root/first.crt", "-checkend", "0"
        return lambda: "will expire" in self.host.run(*command, ok=(0, 1))

    def processes(self):
        return [self.host.show(unit, "InvocationID") for unit in self.units]


class Shop(Application):
    units = SERVICES

    def __init__(self, site, host, directory):
        super().__init__(site, host, SHOP)
        host.install_services(directory)
        site.follow(section("docs/guide/install.md", "## Add an application or a person"), web=host)
        start = section(GUIDE, "## Start the proxy")
        site.follow(re.search("web# systemctl .*", start)[0], web=host)
        site.follow(text := section(GUIDE, "## A whole service"))
        [unit], [commands] = blocks(start, "ini"), blocks(text, "sh")
        unit += f"Environment=RAFTKV_CONFIG={SHOP}/client.conf\nWorkingDirectory={PROGRAMS}\n"
        for name, command in zip(SERVICES, commands.replace("raftkvctl proxy -- ", "").splitlines()):
            rest = f"ExecStart=env {command}\nRestart=always\n[Install]\nWantedBy=multi-user.target\n"
            host.write(f"{UNITS}/{name}.service", unit + rest)
            host.run("systemctl", "enable", "--now", name)
            self.wait_for("shop-go", "leads")
        wait_until("all have their keys", lambda: len(self.keys()) == 4)

    def wait_for(self, unit, pattern):
        wait_until(f"{unit} says {pattern}", lambda: re.search(pattern, self.host.journal(f"--unit={unit}")))

    def keys(self):
        return self.site.keys("app/instances/") | self.site.keys("elections/shop/")

    def check(self, event, leaders=("web-1",)):
        self.site.ask("put", "app/flags/event", event)
        self.wait_for("shop-go", rf"flags: map\[event:{event}\]")
        self.wait_for("shop-node", f'flags: {{"event":"{event}"}}')
        self.check_leader(leaders)

    def check_leader(self, leaders):
        self.site.ask("delete", "--prefix=app/report")
        [report] = wait_until("the leader reports", lambda: self.site.ask("list", "app/report")["items"])
        assert report["value"] in leaders


class Database(Application):
    units = ("patroni",)

    def __init__(self, site, host):
        super().__init__(site, host, "/etc/patroni/raftkv")
        host.write("/etc/hosts", "127.0.0.1 localhost\n")
        host.install_from_debian("*")
        site.follow(section(PATRONI, "## Give Patroni a certificate"), pg1=host)
        site.follow(text := section(PATRONI, "## Use the proxy instead"), pg1=host)
        [settings], [proxied] = blocks(section(PATRONI, "## Configure Patroni"), "yaml"), blocks(text, "yaml")
        binaries = host.run("sh", "-c", "echo /usr/lib/postgresql/*/bin").strip()
        settings = re.sub(r"etcd3:\n(  .*\n)+", proxied, settings) + DATABASE.replace("BINARIES", binaries)
        host.write("/etc/patroni/config.yml", settings)
        host.write(f"{UNITS}/patroni.service.d/proxy.conf", "[Unit]\n" + re.search("`(After=.*?)`", text)[1])
        host.run("sh", "-ec", "systemctl daemon-reload; systemctl enable --now patroni")
        wait_until("Patroni has the lock", self.renewals)
        wait_until("it takes writes", lambda: self.query("create table events (name text)"))

    def query(self, statement):
        return self.host.run("psql", "--host=127.0.0.1", "--port=5433", "-Upostgres", "-Atc", statement)

    def renewals(self):
        return self.host.journal("--unit=patroni").count("the leader with the lock")

    def keys(self):
        return self.site.keys("/service/shop/leader")

    def processes(self):
        """A demotion restarts PostgreSQL."""
        return [*super().processes(), self.query("select pg_postmaster_start_time()")]

    def check(self, event):
        before = self.renewals()
        wait_until("Patroni renews its lock", lambda: self.renewals() > before + 1)
        self.query(f"insert into events values ('{event}')")


class Site:
    def __init__(self, boot):
        self.boot, self.members, self.applications = boot, [boot()], []
        self.members[0].run("raftkvctl", "init", "--lifetime=2min")
        for _ in range(2):
            self.add_member()

    def ask(self, *words):
        """Repeats the command, because a write may end with an unknown outcome when the leader freezes."""
        command = "raftkvctl", "--output=json", *words
        return json.loads(wait_until(f"{words} succeeds", lambda: self.members[-1].run(*command)))

    def keys(self, prefix):
        items = self.ask("list", prefix)["items"]
        return {item["key"]: (item["create_revision"], item["lease"]) for item in items}

    def follow(self, text, **hosts):
        """Types the commands of a guide. A "join" gets the token of the "invite" before it."""
        hosts, token = {"db-1": self.members[0]} | hosts, None
        for name, command in re.findall(r"^([\w-]+)# (.*)", text, re.M):
            output = type_command(hosts[name], entering(command, token))
            token = output.split()[0] if " invite " in command else token

    def add_member(self):
        host = self.boot()
        host.run("raftkvctl", "join", self.ask("invite", host.name)["token"])
        self.members.append(host)

    def wait_until_healthy(self):
        self.ask("health", "--strict")

    def check(self, event):
        each(lambda application: application.check(event), self.applications)

    # The events

    def freeze_members(self):
        for number, application in enumerate(self.applications):
            frozen = application.member_in_use()
            self.members.sort(key=lambda member: member is not frozen)
            frozen.freeze(f"raftkv@{frozen.name}.service")
            self.check(f"frozen{number}")
            assert application.member_in_use() is not frozen
            frozen.freeze(f"raftkv@{frozen.name}.service", False)
            self.wait_until_healthy()

    def restart_members(self):
        for member in self.members:
            member.run("systemctl", "restart", f"raftkv@{member.name}")
            self.wait_until_healthy()

    def replace_members(self):
        for old in list(self.members):
            self.add_member()
            old.run("raftkvctl", "leave", "--yes")
            old.power_off()
            self.members.remove(old)
            self.wait_until_healthy()


@pytest.fixture
def boot(work, installed_root):
    hosts = []

    def boot(kind=Host, root=installed_root):
        hosts.append(host := kind(work, root, 171 + len(hosts)))
        host.boot()
        host.write("/etc/raftkv/conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")
        return host

    yield boot
    for host in hosts:
        if host.is_on():
            units = [f"--unit={unit}" for unit in ("raftkv*", "shop-*", "patroni")]
            print(host.name, host.journal("--lines=40", "--output=short-precise", *units), sep="\n")
        host.scrap()


def test_a_proxy_takes_no_port_from_a_node_or_another_proxy(boot):
    host, first, second = boot(), "raftkv-proxy@root-.config-raftkv", "raftkv-proxy@etc-shop"
    host.run("raftkvctl", "init", "--etcd-port=2379")
    host.run("systemctl", "enable", "--now", first)
    host.run("systemctl", "restart", f"raftkv@{host.name}")
    token = host.run("raftkvctl", "invite", "--user=shop", "--role=admin")
    host.run("raftkvctl", "join", "--directory=/etc/shop", "-", input=token)
    host.fails("systemctl", "enable", "--now", second)
    wait_until("the second proxy has given up", lambda: host.show(second, "ActiveState") == "failed")

    [setting] = re.findall("`(Environment=LISTEN=.*?)`", section(GUIDE, "## Start the proxy"))
    host.write(f"{UNITS}/{second}.service.d/override.conf", f"[Service]\n{setting}\n")
    host.run("sh", "-ec", f"systemctl daemon-reload; systemctl start {second}")
    for proxy in first, second:
        wait_until("it has a member", lambda: "Using the member" in host.journal(f"--unit={proxy}"))


@pytest.mark.skipif(not is_fetched(), reason="needs Node.js and npm; run scripts/test long-services")
def test_services_and_patroni_go_on_through_each_event(boot, work, root, packages, tmp_path):
    site, database_host = Site(boot), boot(ServiceHost, root_with_servers(work, root))
    database_host.run("systemctl", "disable", "--now", "nginx", "postgresql", "redis-server")
    packages.install(database_host)
    shop, database = Shop(site, boot(ServiceHost), tmp_path), Database(site, database_host)
    site.applications = shop, database
    have_expired = [application.expiry() for application in site.applications]

    def state():
        return [(application.keys(), application.processes()) for application in site.applications]

    def proxies():
        return [one.host.show(one.proxy, "InvocationID") for one in site.applications]

    site.check("connected")
    first_state, first_proxies = state(), proxies()
    site.freeze_members()

    wait_until("the first certificates have expired", lambda: all(ask() for ask in have_expired), limit=240)
    assert not [line for line in site.ask("health").get("warnings", []) if "certificate" in line]
    site.restart_members()
    site.check("renewed")

    site.replace_members()
    site.check("replaced")
    assert proxies() == first_proxies

    for application in site.applications:
        application.host.copy_in(packages.files[1], "/root/client.deb")
        application.host.run("dpkg", "--install", "/root/client.deb")
    assert not set(proxies()) & set(first_proxies)
    site.check("upgraded")
    assert state() == first_state
    assert "leads" not in shop.host.journal("--unit=shop-leader")

    shop.host.run("systemctl", "stop", "shop-go")
    shop.check_leader(["web-2"])

    # None of the members that the hosts were invited by is left.
    for application in site.applications:
        application.host.shut_down()
        application.host.boot()
    shop.check("rebooted", ["web-1", "web-2"])
    wait_until("the database takes writes", lambda: database.query("insert into events values ('rebooted')"))
