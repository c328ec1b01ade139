"""Two instances of Patroni with PostgreSQL on three nodes, configured as docs/guide/patroni.md describes. The
tests run once for each way to set up the nodes."""

import base64
import contextlib
import fcntl
import json
import os
import pwd
import signal
from pathlib import Path

import psycopg2
import pytest
import yaml

from documents import blocks, section
from installers import INSTALLERS
from lib.cluster import free_port
from lib.guide_reader import GuideReader
from lib.machines import form_cluster, stop, write
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until
from proxied_site import ProxiedSite

GUIDE = "docs/guide/patroni.md#set-up-patroni"
[SETTINGS] = blocks(section(GUIDE, "## Configure Patroni"), "yaml")
LOCK = "/service/shop/leader"
# PostgreSQL refuses to run as root.
USER = pwd.getpwnam("nobody") if os.geteuid() == 0 else None


class Database:
    """One Patroni and its PostgreSQL. `enter` is the command that enters their network."""

    def __init__(self, programs, name, shared, enter):
        self.enter = enter
        self.programs, self.name, self.port = programs, name, free_port()
        home = programs.directory / name
        home.mkdir()
        if USER:
            os.chown(home, USER.pw_uid, USER.pw_gid)
        self.data, self.file = home / "data", home / "patroni.yml"
        self.api, address = f"127.0.0.1:{free_port()}", f"127.0.0.1:{self.port}"
        versions = Path("/usr/lib/postgresql").glob("*/bin/initdb")
        self.binaries = home / "bin"  # links, so that a test can replace a program
        self.binaries.mkdir()
        for program in max(versions, key=lambda path: float(path.parts[-3])).parent.iterdir():
            (self.binaries / program.name).symlink_to(program)
        postgresql = {
            "listen": address,
            "connect_address": address,
            "data_dir": str(self.data),
            "bin_dir": str(self.binaries),
            "pgpass": str(home / "pgpass"),
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "standby"}},
            "pg_hba": ["local all all trust", "host all,replication all 127.0.0.1/32 trust"],
            "parameters": {"unix_socket_directories": str(home), "fsync": "off", "shared_buffers": "8MB"},
            "basebackup": [{"checkpoint": "fast"}, "no-sync"],
        }
        restapi = {"listen": self.api, "connect_address": self.api}
        own = {"name": name, "restapi": restapi, "postgresql": postgresql, "watchdog": {"mode": "off"}}
        self.file.write_text(yaml.safe_dump(shared | own))

    def start(self):
        wrapper = [*self.enter]
        if USER:
            ids = [f"--reuid={USER.pw_uid}", f"--regid={USER.pw_gid}", "--clear-groups"]
            wrapper += ["setpriv", *ids, "--pdeathsig=KILL"]
        self.patroni = self.programs.start(self.name, *wrapper, "env", "--chdir=/", "patroni", self.file)

    def query(self, statement):
        """Returns the rows, or None if the server is not up or refuses the statement."""
        try:
            connection = psycopg2.connect(host=str(self.file.parent), port=self.port, user="postgres")
            with contextlib.closing(connection), connection, connection.cursor() as cursor:
                cursor.execute(statement)
                return cursor.fetchall()
        except psycopg2.Error:
            return None

    def wait_for(self, statement, *rows):
        self.patroni.wait_until(f"{self.name} runs {statement}", lambda: self.query(statement) == [*rows])

    def renewals(self):
        return self.patroni.output().count("the leader with the lock")

    def crash(self):
        self.patroni.kill()
        self.stop_server(signal.SIGQUIT)

    def stop_server(self, signal_number):
        """PostgreSQL detaches from Patroni, so it is stopped by the process ID in its data directory."""
        file = self.data / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(file.read_text().split()[0])), signal_number)
            wait_until("PostgreSQL has stopped", lambda: not file.exists())


@pytest.fixture
def start_database(programs, store):
    with contextlib.ExitStack() as stack:

        def start(name, shared):
            database = Database(programs, name, shared, store.enter)
            database.start()
            stack.callback(database.crash)
            return database

        yield start


def add_postgres(host):
    """Creates the account on a machine, and returns its /etc."""
    etc = host.etc.parent
    write(etc / "passwd", f"postgres:x:{USER.pw_uid}:{USER.pw_gid}::/:/bin/sh")
    write(etc / "group", f"postgres:x:{USER.pw_gid}:")
    return etc


class GuideStore:
    """A cluster from init, and a host for the databases, set up by the guide's commands."""

    ttl = yaml.safe_load(SETTINGS)["bootstrap"]["dcs"]["ttl"]

    def __init__(self, network):
        self.members, host = form_cluster(network, 3), network.add(with_bus=False)
        self.enter = ["nsenter", f"--target={host.holder.pid}", "--net"]
        etc = add_postgres(host)
        self.reader = GuideReader(self.members, pg1=host)
        self.reader.follow_on_each_member(
            section("docs/guide/programs.md#connect-directly", "## Open the etcd port")
        )
        self.reader.follow(section(GUIDE, "## Give Patroni a certificate"))
        self.settings = yaml.safe_load(SETTINGS.replace("/etc/", f"{etc}/"))["etcd3"]

    def lock(self):
        """Returns the holder of Patroni's lock, and the revision at which the lock was taken."""
        item = self.members[0].ok("get", LOCK, f"--timeout={LIMIT}")
        return self.reader.follow(section(GUIDE, "## Configure Patroni")), item["create_revision"]

    def replace_leader(self):
        """Stops the leader and waits for a new one. Returns a function that starts the old leader again."""
        killed = self.reader.machines[self.members[0].ok("health", f"--timeout={LIMIT}")["leader"]]
        stop(killed)
        next(member for member in self.members if member.nodes).ok("health", f"--timeout={LIMIT}")
        return lambda: killed.launch(killed.name)


class InstalledStore:
    """Like GuideStore, for members of raftkv-etcd as an installer sets them up."""

    ttl = 46  # with the installers' timeouts, an election with a split vote takes up to 20 s
    enter = ()

    def __init__(self, cluster):
        self.cluster, self.settings = cluster, cluster.patroni_settings()

    def lock(self):
        [item] = json.loads(self.cluster.etcdctl("get", LOCK, "--write-out=json"))["kvs"]
        return base64.b64decode(item["value"]).decode(), item["create_revision"]

    def replace_leader(self):
        killed = self.cluster.leader()
        killed.program.kill()
        self.cluster.leader()
        if self.settings.get("use_proxies"):  # with proxies, patronictl fails if the first host is down
            hosts = ",".join(member.address for member in self.cluster.members if member is not killed)
            self.settings = self.settings | {"hosts": hosts}
        return lambda: self.cluster.start(killed)


@pytest.fixture(
    params=[
        pytest.param(None, id="guide", marks=needs_mounts),
        *(pytest.param(installer, marks=pytest.mark.long) for installer in INSTALLERS),
    ]
)
def store(request, programs):
    if request.param:
        return InstalledStore(request.param(programs))
    return GuideStore(request.getfixturevalue("network"))


def test_patroni_survives_the_leader_and_then_fails_over(store, programs, start_database):
    shared = yaml.safe_load(SETTINGS) | {"etcd3": store.settings}
    shared["bootstrap"]["initdb"] = ["no-sync"]
    # Shorten Patroni's loop, and give it the longest retry_timeout that the ttl allows, for slow machines.
    shared["bootstrap"]["dcs"] |= {"ttl": store.ttl, "loop_wait": 1, "retry_timeout": store.ttl // 2 - 1}

    primary = start_database("db1", shared)
    primary.patroni.wait_until("it has the lock", primary.renewals)
    primary.wait_for("create table if not exists orders (id int primary key); select 1", (1,))
    standby = start_database("db2", shared)
    primary.wait_for("insert into orders values (1) returning id", (1,))
    standby.wait_for("select id from orders", (1,))
    lock = store.lock()
    assert lock[0] == "db1"

    restart = store.replace_leader()
    file = programs.directory / "patronictl.yml"
    file.write_text(yaml.safe_dump(shared | {"etcd3": store.settings}))
    patronictl = [*store.enter, "patronictl", f"--config-file={file}"]
    programs.run(*patronictl, "edit-config", "--force", "--quiet", "--pg=work_mem=5MB")
    for database in (primary, standby):
        database.wait_for("show work_mem", ("5MB",))
    renewals = primary.renewals()
    primary.patroni.wait_until("the lock is renewed", lambda: primary.renewals() >= renewals + 3)
    assert store.lock() == lock
    assert "demot" not in primary.patroni.output().lower()
    primary.wait_for("insert into orders values (2) returning id", (2,))
    standby.wait_for("select id from orders order by id", (1,), (2,))

    restart()
    primary.crash()
    assert standby.query("select pg_is_in_recovery()") == [(True,)]
    standby.wait_for("insert into orders values (3) returning id", (3,))
    assert standby.query("select id from orders order by id") == [(1,), (2,), (3,)]
    assert store.lock()[0] == "db2"
    members = json.loads(programs.run(*patronictl, "list", "--format=json"))
    assert [member["Member"] for member in members if member["Role"] == "Leader"] == ["db2"]


@needs_mounts
@pytest.mark.long
@pytest.mark.parametrize("store", [None], indirect=True)
@pytest.mark.parametrize("fault", ["dies", "slow", "hangs"])
def test_a_database_takes_writes_again_after_a_bad_start(store, programs, start_database, fault):
    shared = yaml.safe_load(SETTINGS) | {"etcd3": store.settings}
    shared["bootstrap"]["initdb"] = ["no-sync"]
    shared["bootstrap"]["dcs"] |= {"loop_wait": 2, "primary_start_timeout": 40}
    primary = start_database("db1", shared)
    primary.wait_for("create table if not exists orders (id int); select 1", (1,))
    standby = start_database("db2", shared)
    standby.wait_for("select count(*) from orders", (0,))

    action = {"dies": "sleep 1; exit 1", "slow": "sleep 20", "hangs": "flock $0 true; exit 1"}[fault]
    server = primary.binaries / "postgres"
    script = f'#!/bin/sh\ncase $* in *--port=*) {action} ;; esac\nexec {server.readlink()} "$@"\n'
    server.unlink()
    server.write_text(script)
    server.chmod(0o755)
    with server.open() as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        primary.stop_server(signal.SIGINT)
        writer, other = (primary, standby) if fault == "slow" else (standby, primary)
        insert = "insert into orders values (1) returning id"
        wait_until(f"{writer.name} takes writes", lambda: writer.query(insert), 2 * LIMIT)
        assert store.lock()[0] == writer.name and not other.query(insert)


@needs_mounts
@pytest.mark.long
def test_patroni_stays_primary_behind_the_proxy(network, programs):
    with ProxiedSite(network, "pg1") as site:
        add_postgres(site.host)
        site.follow(section(GUIDE, "## Give Patroni a certificate"))
        site.follow(text := section(GUIDE, "## Use the proxy instead"))
        shared = yaml.safe_load(SETTINGS) | yaml.safe_load(blocks(text, "yaml")[0])
        shared["bootstrap"]["initdb"] = ["no-sync"]
        shared["bootstrap"]["dcs"]["loop_wait"] = 1
        primary = Database(programs, "db1", shared, ["nsenter", f"--target={site.host.holder.pid}", "--net"])
        primary.start()
        site.callback(primary.crash)
        primary.patroni.wait_until("it has the lock", primary.renewals)
        taken_at = site.ask("get", LOCK)["create_revision"]
        for event in site.events():
            with event():
                renewals = primary.renewals()
                primary.patroni.wait_until("the lock is renewed", lambda: primary.renewals() >= renewals + 3)
        assert site.ask("get", LOCK)["create_revision"] == taken_at
        assert "demot" not in primary.patroni.output().lower()
