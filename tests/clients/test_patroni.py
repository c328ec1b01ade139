"""Two Patroni with PostgreSQL on three nodes, configured as docs/guide/patroni.md describes."""

import contextlib
import json
import os
import pwd
import signal
from pathlib import Path

import psycopg2
import pytest
import yaml

from documents import blocks, commands, section
from lib.cluster import RAFTKVCTL, free_port, run
from lib.waiting import LIMIT, wait_until
from programs import kill_leader, with_addresses

GUIDE = "docs/guide/patroni.md"
SCOPE = "/service/shop"
# PostgreSQL refuses to run as root.
USER = pwd.getpwnam("nobody") if os.geteuid() == 0 else None


class Database:
    """One Patroni and its PostgreSQL."""

    def __init__(self, programs, name, shared):
        self.programs, self.name, self.port = programs, name, free_port()
        home = programs.directory / name
        home.mkdir()
        if USER:
            os.chown(home, USER.pw_uid, USER.pw_gid)
        self.data, self.file = home / "data", home / "patroni.yml"
        self.api, address = f"127.0.0.1:{free_port()}", f"127.0.0.1:{self.port}"
        versions = Path("/usr/lib/postgresql").glob("*/bin/initdb")
        postgresql = {
            "listen": address,
            "connect_address": address,
            "data_dir": str(self.data),
            "bin_dir": str(max(versions, key=lambda path: float(path.parts[-3])).parent),
            "pgpass": str(home / "pgpass"),
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "standby"}},
            "pg_hba": ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
            "parameters": {"unix_socket_directories": str(home), "fsync": "off", "shared_buffers": "8MB"},
            "basebackup": [{"checkpoint": "fast"}, "no-sync"],
        }
        restapi = {"listen": self.api, "connect_address": self.api}
        own = {"name": name, "restapi": restapi, "postgresql": postgresql, "watchdog": {"mode": "off"}}
        self.file.write_text(yaml.safe_dump(shared | own))

    def start(self):
        wrapper = []
        if USER:
            ids = [f"--reuid={USER.pw_uid}", f"--regid={USER.pw_gid}", "--clear-groups"]
            wrapper = ["setpriv", *ids, "--pdeathsig=KILL"]
        self.patroni = self.programs.start(self.name, *wrapper, "env", "--chdir=/", "patroni", self.file)

    def query(self, statement):
        """Returns the rows, or None if the server is not up or refuses the statement."""
        try:
            connection = psycopg2.connect(f"postgresql://postgres@127.0.0.1:{self.port}/postgres")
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
        """PostgreSQL detaches from Patroni, so it is stopped by the process ID in its data directory."""
        self.patroni.kill()
        file = self.data / "postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(abs(int(file.read_text().split()[0])), signal.SIGQUIT)
            wait_until("PostgreSQL has stopped", lambda: not file.exists())


@pytest.fixture
def start_database(programs):
    with contextlib.ExitStack() as stack:

        def start(name, shared):
            database = Database(programs, name, shared)
            database.start()
            stack.callback(database.crash)
            return database

        yield start


def test_patroni_survives_the_leader_and_then_fails_over(make_cluster, programs, start_database):
    def raftkvctl(*words):
        endpoints = ",".join(node.client_address for node in cluster.running())
        result = run(RAFTKVCTL, f"--endpoints={endpoints}", f"--timeout={LIMIT}", *words, variables=login)
        assert result.returncode == 0, result.stderr
        return result.stdout.strip()

    def guide(heading):
        [block] = blocks(section(GUIDE, heading), "console")
        return [raftkvctl(*command.split()[1:]) for _, command, _ in commands(block)][-1]

    cluster, login = make_cluster(), {}
    raftkvctl("user", "set", "alice", "admin")
    password = programs.directory / "alice.password"
    password.write_text(raftkvctl("user", "token", "alice"))
    raftkvctl("role", "set", "admin", "administer")
    login = {"RAFTKV_USER": "alice", "RAFTKV_PASSWORD_FILE": str(password)}

    [block] = blocks(section(GUIDE, "## Configure Patroni"), "yaml")
    shared = yaml.safe_load(with_addresses(block, cluster.nodes))
    shared["etcd3"] |= {"username": "patroni", "password": guide("## Access control and TLS")}
    shared["bootstrap"]["initdb"] = ["no-sync"]
    # Quicker rounds, and as much patience with a slow machine as the guide's ttl allows.
    shared["bootstrap"]["dcs"] |= {"loop_wait": 1, "retry_timeout": 14}

    primary = start_database("db1", shared)
    primary.patroni.wait_until("it has the lock", primary.renewals)
    primary.wait_for("create table if not exists orders (id int primary key); select 1", (1,))
    standby = start_database("db2", shared)
    primary.wait_for("insert into orders values (1) returning id", (1,))
    standby.wait_for("select id from orders", (1,))
    assert guide("## Configure Patroni") == "db1"
    lock = raftkvctl("--output=json", "get", f"{SCOPE}/leader")

    killed = kill_leader(cluster)
    cluster.leader()
    patronictl = ["patronictl", f"--config-file={primary.file}"]
    programs.run(*patronictl, "edit-config", "--force", "--quiet", "--pg=work_mem=5MB")
    for database in (primary, standby):
        database.wait_for("show work_mem", ("5MB",))
    renewals = primary.renewals()
    primary.patroni.wait_until("the lock is renewed", lambda: primary.renewals() >= renewals + 3)
    after = raftkvctl("--output=json", "get", f"{SCOPE}/leader")
    assert json.loads(after)["create_revision"] == json.loads(lock)["create_revision"]
    assert "demot" not in primary.patroni.output().lower()
    primary.wait_for("insert into orders values (2) returning id", (2,))
    standby.wait_for("select id from orders order by id", (1,), (2,))

    killed.start()
    primary.crash()
    assert standby.query("select pg_is_in_recovery()") == [(True,)]
    standby.wait_for("insert into orders values (3) returning id", (3,))
    assert standby.query("select id from orders order by id") == [(1,), (2,), (3,)]
    assert guide("## Configure Patroni") == "db2"
    members = json.loads(programs.run(*patronictl, "list", "--format=json"))
    assert [member["Member"] for member in members if member["Role"] == "Leader"] == ["db2"]
