"""An ordinary month of a small site, which starts with the latest release. It must raise no alarm."""

import json

import pytest

from hosts import Host, wait_until
from lib.releases import LATEST, build_release
from packages import in_directory
from servers import Observer
from singletons import UNITS, each, form_cluster, overview

NGINX = "raftkv-singleton@nginx.service"
PULL = "raftkv-pull@days.service"
UNIT_HAS_FAILED = "MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c"


def state(host, unit):
    return host.show(unit, "ActiveState")


def shell(host, script):
    return host.run("sh", "-ec", f"exec 2>&1; {script}")


def enabled(host):
    return sorted(host.run("find", UNITS, "-type", "l", "-name", "raftkv*", "-printf", "%f\n").split())


def reboot(host):
    host.shut_down()
    host.boot()


def upgrade_nginx(host):
    shell(host, "dpkg --install /var/cache/apt/archives/nginx_* /var/cache/apt/archives/nginx-common_*")


class Site:
    def __init__(self, hosts, packages):
        self.hosts, self.packages, self.observer = hosts, packages, Observer(hosts)
        *self.members, self.spare = hosts
        self.retired, self.days = None, []

    def active(self):
        return wait_until("nginx runs", lambda: self.observer.host_of("nginx"))

    def standby(self):
        return next(host for host in self.members if host != self.active())

    def take_part(self, host):
        """Enables the host's units. nginx itself stays enabled, as Debian has installed it."""
        backups = f"raftkv-backup@{host.name}.timer", f"raftkv-archive@{host.name}.service"
        host.write("/etc/raftkv/pull/days.conf", "PREFIX=days/\nDIRECTORY=/srv/days\n")
        host.run("systemctl", "enable", "--now", NGINX, PULL, *backups)

    def settle(self):
        def is_settled():
            queue = overview(self.members[0])["nginx.service"]
            return queue["state"] == "active" and len(queue["standby"]) == len(self.members) - 1

        for host in self.members:
            wait_until(f"{host.name} is healthy", lambda: host.run("raftkvctl", "health", "--strict"))
        wait_until("nginx has all its standbys", is_settled)

    def record(self, day):
        self.days.append(day)
        self.members[0].run("raftkvctl", "put", f"days/{day}", "done")

    def check(self, day):
        """Checks the site at the end of a day. The journal also shows errors and failures that did not
        last."""
        self.settle()
        self.observer.check()
        self.record(day)
        for host in self.members:
            wait_until("it is pulled", lambda: host.run("ls", "/srv/days/").split() == sorted(self.days))
            status = json.loads(host.run("raftkvctl", "--output=json", "status"))
            assert not any(member["alarm"] for member in status["members"]), day
            assert {state(host, unit) for unit in enabled(host)} == {"active"}, day
        for host in self.hosts:
            assert host.run("systemctl", "--failed", "--no-legend", "list-units", "raftkv*", "nginx*") == ""
            trouble = host.journal("--priority=err") + host.journal(UNIT_HAS_FAILED)
            assert [line for line in trouble.splitlines() if "typo" not in line] == [], day

    # The days

    def upgrade(self):
        active = self.active()
        process = active.show("nginx", "MainPID")
        for host in self.members:
            self.packages.install(host)
            self.take_part(host)
            self.settle()
        assert active.show("nginx", "MainPID") == process

    def upgrade_again(self):
        host = self.standby()
        pull = host.show(PULL, "MainPID")
        upgrade_nginx(host)
        host.run("dpkg", "--install", *(f"/tmp/{file.name}" for file in self.packages.files))
        assert host.show(PULL, "MainPID") != pull

    def apply_presets(self):
        host = self.members[0]
        before = enabled(host)
        host.write("/etc/systemd/system-preset/99-site.preset", "disable raftkv*\n")
        host.run("systemctl", "preset-all")
        assert enabled(host) == before

    def mistype_a_name(self):
        host = self.members[1]
        host.fails("systemctl", "restart", "raftkv@typo")
        assert f"has the node {host.name}" in host.show("raftkv@typo", "StatusText")
        assert state(host, "raftkv@typo") == "failed"
        assert host.run("ls", "/var/lib/raftkv").split() == [host.name]
        host.run("systemctl", "reset-failed", "raftkv@typo")

    def reboot_all(self):
        for host in self.members:
            reboot(host)
            self.settle()
            wait_until("it warns", lambda: "nginx.service is enabled" in host.show(NGINX, "StatusText"))

    def reinstall(self):
        host = self.standby()
        host.run("apt-get", "-y", "remove", "raftkv", "raftkv-client")
        host.fails("pgrep", "raftkv")
        self.packages.install(host)

    def replace_a_machine(self):
        old, new = self.active(), self.spare
        self.packages.install(new)
        new.run("raftkvctl", "join", "-", input=old.run("raftkvctl", "invite", new.name))
        self.take_part(new)
        old.run("systemctl", "start", f"raftkv-backup@{old.name}.service")
        assert f"Disabled and stopped {NGINX}." in old.run("raftkvctl", "leave", "--yes")
        self.members, self.retired = [host for host in self.hosts if host != old], old
        assert enabled(old) == [] and state(old, "nginx") == "inactive"
        reboot(old)
        upgrade_nginx(old)
        assert state(old, "nginx") == "inactive"

    def rehearse(self):
        """Rehearses on the retired machine, where configuration management has enabled the singleton
        again."""
        host = self.retired
        restore = f'raftkvctl init --restore="$(ls /var/backups/raftkv/{host.name}/* | tail -n 1)"'
        host.run("mount", "--types=tmpfs", "--options=mode=755", "data", "/var/lib/raftkv")
        host.run("systemctl", "enable", NGINX)
        refusal = host.fails("sh", "-c", f"{restore} --copy").output
        assert "[dependent-units]" in refusal and NGINX in refusal
        host.run("systemctl", "disable", NGINX)
        shell(host, f"{restore} --rehearse")
        read = "raftkvctl --config /etc/raftkv/*/rehearsal/client.conf get days/set_up"
        assert shell(host, read) == "done\n"

    def purge(self):
        host = self.retired
        host.run("apt-get", "-y", "purge", "raftkv")
        assert host.run("ls", "/etc/raftkv") == "pull\n"
        host.run("apt-get", "-y", "purge", "raftkv-client")
        assert host.run("ls", "-A", "/var/lib/raftkv") == "" and enabled(host) == []
        host.fails("test", "-e", "/etc/raftkv")
        host.fails("pgrep", "raftkv")


def prepare(host):
    host.write(f"{UNITS}/raftkv-singleton@.service.d/test.conf", "[Service]\nEnvironment=TTL=30s\n")
    host.run("apt-get", "-y", "--no-install-recommends", "install", "nginx")
    host.run("systemctl", "stop", "nginx")


@pytest.fixture
def machines(work, root, bare_hosts):
    hosts = [Host(work, root, number) for number in range(121, 125)]
    for host in hosts:
        host.boot()
    each(prepare, hosts)
    yield hosts
    for host in hosts:
        if host.is_on():
            print(host.journal("--lines=60", "--priority=notice", "--output=short-precise"))
        host.scrap()


@pytest.mark.long
def test_an_ordinary_month_raises_no_alarm_and_fails_no_unit(machines, packages):
    site = Site(machines, packages)
    each(in_directory(build_release(LATEST, "packages")).install, site.members)
    form_cluster(site.members)
    each(lambda host: host.run("systemctl", "enable", "--now", NGINX), site.members)
    site.record("set_up")
    site.settle()
    with site.observer:
        for day in (
            site.upgrade,
            site.upgrade_again,
            site.apply_presets,
            site.mistype_a_name,
            site.reboot_all,
            site.reinstall,
            site.replace_a_machine,
            site.rehearse,
            site.purge,
        ):
            day()
            site.check(day.__name__)
