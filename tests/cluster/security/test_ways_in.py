"""Once a user's or a machine's access ends, no way in is left, even after a rotation or a restore."""

import json
import shutil
import sys
from pathlib import Path
from signal import SIGSTOP
from subprocess import PIPE

import pytest

from lib.certificates import client_context
from lib.cluster import RAFTKVD, environment, run
from lib.machines import add_user, form_cluster, refusal, set_up, stop, write
from lib.processes import start_child
from lib.python_package import VARIABLES
from lib.releases import LATEST, build_release
from lib.small_disks import needs_mounts
from lib.waiting import SANITIZED, wait_until

pytestmark = needs_mounts

SECRET, ENCODED_KEY, ENCODED_SECRET = "hunter2", "YXBwL3NlY3JldA==", "aHVudGVyMg=="
ACCOUNT = 4000
USAGE, NOT_FOUND, COMPARE_FAILED, INCOMPLETE = 2, 12, 14, 7
OF_CERTIFICATES = {"certificate", "certificate on the etcd port", "certificate made by hand", "invitation"}


def restart(*machines):
    for machine in machines:
        stop(machine)
        machine.launch(machine.name)
    wait_until("it serves", lambda: machines[0].ctl("health").returncode == 0)


class Alice:
    """A user who has every kind of credential."""

    def __init__(self, network, members):
        self.network, self.members = network, members
        first = members[0]
        for member in members:
            write(member.etc / f"{member.name}.conf.d/etcd.conf", "[Node]", "ListenEtcd=127.0.0.1:2379")
        restart(*members)
        first.ok("put", "app/secret", SECRET)
        self.files = self.copy(add_user(network, first, "alice"), "alice")
        self.by_hand = first.directory / "by-hand"
        first.ok("certificate", "user", "alice", f"--directory={self.by_hand}")
        first.ok("role", "set", "nothing", "read:nothing/")
        self.carrier = add_user(
            network, first, "carrier", "nothing"
        )  # has a certificate with which to log in
        first.ok("user", "set", "alice", "app", f"--account={ACCOUNT}")
        self.password = first.ok("user", "token", "alice")["token"]
        login = {"name": "alice", "password": self.password}
        self.tokens = {
            member: json.loads(self.post(member, self.carrier_files, "auth/authenticate", login))["token"]
            for member in members
        }
        self.invitations = [first.ok("invite", "--user=alice")["token"] for _ in range(3)]

    @staticmethod
    def copy(machine, name):
        return shutil.copytree(machine.home / ".config/raftkv", machine.directory / name)

    @property
    def carrier_files(self):
        return self.carrier.home / ".config/raftkv"

    @staticmethod
    def post(member, files, path, body, *options):
        tls = ["--insecure", "--cert", files / "tls.crt", "--key", files / "tls.key"]
        url = f"https://localhost:2379/v3/{path}"
        return run(
            *member.enter, "curl", "-s", "--noproxy", "*", *tls, url, "-d", json.dumps(body), *options
        ).stdout

    def reads(self, member, files, *options, **keywords):
        trust = [
            f"--cacert={member.etc}/{member.name}/ca.crt",
            f"--cert={files}/tls.crt",
            f"--key={files}/tls.key",
        ]
        words = [
            "--config=none",
            "--endpoints=localhost:4711",
            "--timeout=5",
            *trust,
            *options,
            "get",
            "app/secret",
        ]
        return SECRET in member.ctl(*words, **keywords).stdout

    def has_account(self, member):
        """On the bus, the account is the only credential."""
        return any(user.get("account") == ACCOUNT for user in member.ok("user", "list")["users"])

    def joins(self):
        machine = self.network.add(with_bus=False)
        machine.ctl("join", "--timeout=5", self.invitations.pop())
        return SECRET in machine.ctl("get", "app/secret", "--timeout=5").stdout

    def ways_in(self):
        found = {"invitation"} if self.joins() else set()
        for member in self.members:
            key, carrier = {"key": ENCODED_KEY}, self.carrier_files
            header = f"Authorization: {self.tokens[member]}"
            tried = {
                "certificate": self.reads(member, self.files),
                "certificate made by hand": self.reads(member, self.by_hand),
                "certificate on the etcd port": ENCODED_SECRET
                in self.post(member, self.files, "kv/range", key),
                "password": self.reads(
                    member, carrier, "--user=alice", "--password-file=-", input=self.password
                ),
                "login token": ENCODED_SECRET in self.post(member, carrier, "kv/range", key, "-H", header),
                "account on the bus": self.has_account(member),
            }
            found |= {way for way, works in tried.items() if works}
        return found


def revoke(member):
    member.ok("certificate", "revoke", "user", "alice")
    return {"password", "login token", "account on the bus"}


def remove(member):
    member.ok("user", "remove", "alice")
    return set()


def remove_and_reuse_the_name(member):
    member.ok("user", "remove", "alice")
    member.ok("user", "set", "alice", "app")
    return set()


@pytest.mark.parametrize("take_away", [revoke, remove, remove_and_reuse_the_name])
def test_access_stays_ended_after_a_restart_and_a_rotation(network, take_away):
    members = first, second = form_cluster(network, 2)
    alice = Alice(network, members)
    assert alice.ways_in() == OF_CERTIFICATES | {"password", "login token", "account on the bus"}
    left = take_away(second)
    second.ok("barrier")
    first.ok("barrier")
    restart(first, second)
    assert alice.ways_in() == left
    first.ok("certificate", "rotate", "--yes", "--force")
    alice.carrier.ok("join", "--force", first.ok("invite", "--user=carrier")["token"])
    assert alice.ways_in() == left


@pytest.mark.parametrize("take_away", [revoke, remove])
def test_certificates_stay_revoked_after_a_restore_on_another_member(network, directory, take_away):
    members = first, second = form_cluster(network, 2)
    alice = Alice(network, members)
    first.ok("backup", directory / "backup")
    take_away(second)
    assert not alice.ways_in() & OF_CERTIFICATES
    wait_until("the member has its own CRL", (first.data / first.name / "ca.crl").exists)
    stop(first, second)
    set_up(first, "init", f"--restore={directory}/backup", "--replace", "--force")
    alice.members = [first]
    assert not alice.ways_in() & OF_CERTIFICATES


def test_a_restore_keeps_the_revocations_of_each_related_cluster_in_the_archive(network, directory):
    """The archive has the cluster, its replacement from an earlier backup, and an empty cluster."""
    [first] = form_cluster(network, 1)
    laptops = {name: add_user(network, first, name) for name in ("alice", "bob", "carol")}
    archive, backup = directory / "archive", directory / "backup"

    def dry_import(*words):
        return first.ctl("import", archive, "--dry-run", *words)

    def has_archived(revision):
        result = first.ctl("check", archive)  # which fails while a new timeline waits for its base
        return result.returncode == 0 and json.loads(result.stdout)["spans"][-1]["last_revision"] >= revision

    def revoke_and_stop(name):
        first.ok("certificate", "revoke", "user", name)
        last = first.ok("put", "later", "")["revision"]
        wait_until("it has that", lambda: has_archived(last))
        stop(first)
        for crl in *first.etc.rglob("*.crl"), *first.data.rglob("*.crl"):
            crl.unlink()  # so that only the archive knows of the revocation

    command = [*first.enter, first.raftkvctl, "archive", archive]
    with start_child(command, env=environment(**first.variables)) as archiver:
        try:
            wait_until("it has a base", lambda: dry_import().returncode == 0)
            point = first.ok("put", "app/secret", SECRET)["revision"]
            first.ok("backup", backup)
            revoke_and_stop("alice")
            set_up(first, "init", f"--restore={backup}", "--replace", "--force")
            revoke_and_stop("bob")
            shutil.rmtree(first.data / first.name)
            write(first.etc / f"{first.name}.conf.d/mistake.conf", "[Node]", "Bootstrap=yes")
            first.launch(first.name)
            wait_until("it has the empty cluster", lambda: "ambiguous" in dry_import().stderr)
        finally:
            archiver.terminate()
    stop(first)
    shutil.rmtree(first.etc / f"{first.name}.conf.d")
    set_up(first, "init", f"--restore={archive}", f"--until={point}", "--replace", "--force")
    answers = {name: laptop.ctl("get", "app/secret") for name, laptop in laptops.items()}
    assert [name for name, answer in answers.items() if "revoked" in answer.stderr] == ["alice", "bob"]
    assert answers["carol"].returncode == 0


def test_a_revocation_for_another_cluster_is_not_made_in_that_of_the_machine(network):
    [production] = form_cluster(network, 1)
    laptop, revoke = add_user(network, production, "alice"), ("certificate", "revoke", "user", "alice")
    own, other = production.ok("member", "list")["members"][0]["client_address"], "127.0.0.1:5711"
    config = write(production.directory / "staging.conf", "[Client]", f"Endpoints={other}")
    for result in (
        production.ctl(*revoke, f"--config={config}"),
        production.ctl(*revoke, f"--endpoints={other}"),
        production.ctl(*revoke, RAFTKV_CONFIG=str(config)),
        production.ctl(*revoke, RAFTKV_ENDPOINTS=other),
    ):
        assert "another cluster" in refusal(result, USAGE)
    laptop.ok("put", "app/works", "yes")
    production.ok(*revoke, RAFTKV_ENDPOINTS=own)
    assert "revoked" in laptop.ctl("get", "app/works").stderr


def test_a_revoked_node_gets_no_more_writes_and_mistakes_fail(network):
    first, second, third = form_cluster(network, 3)
    assert "no member db-9" in refusal(first.ctl("certificate", "revoke", "node", "db-9"), NOT_FOUND)
    assert "no user alise" in refusal(first.ctl("certificate", "revoke", "user", "alise"), NOT_FOUND)
    first.ok("transfer-leadership", first.name)
    first.ok("certificate", "revoke", "node", third.name)
    second.ok("barrier")
    first.ok("put", "later", SECRET)
    on_bus = "--bus=system", f"--node={third.name}"
    wait_until("it has no leader", lambda: third.ctl(*on_bus, "verify-leader", "--timeout=1").returncode)
    assert third.ctl(*on_bus, "get", "--stale", "later").returncode == NOT_FOUND
    assert "no majority" in refusal(first.ctl("certificate", "revoke", "node", second.name), COMPARE_FAILED)


def test_a_revocation_without_a_leader_fails(network):
    first, second = form_cluster(network, 2)
    add_user(network, first, "alice")
    stop(second)
    assert "not in force yet" in refusal(
        first.ctl("certificate", "revoke", "user", "alice", "--timeout=3"), INCOMPLETE
    )


class Root:
    """Root on a member's machine, with a stored certificate or with those that raftkvctl signs."""

    def __init__(self, machine, *others):
        self.machine, self.others = machine, others
        self.files = machine.home / ".config/raftkv"

    def reads_with_python(self, endpoint):
        program = "import raftkv; print(raftkv.Client(timeout=5).get('app/secret'))"
        variables = self.machine.variables | VARIABLES | {"RAFTKV_ENDPOINTS": endpoint}
        return SECRET in run(*self.machine.enter, sys.executable, "-c", program, variables=variables).stdout

    def ways_in(self):
        found, empty = set(), str(self.machine.directory / "another-home")
        for other in self.others:
            endpoint = f"192.0.2.{10 + int(other.name.removeprefix('db-'))}:4711"
            get = "get", "app/secret", "--timeout=5", f"--endpoints={endpoint}"
            tried = {
                "raftkvctl": SECRET in self.machine.ctl(*get).stdout,
                "raftkvctl without files": SECRET in self.machine.ctl(*get, HOME=empty).stdout,
                "Python": not SANITIZED and self.files.exists() and self.reads_with_python(endpoint),
            }
            found |= {way for way, works in tried.items() if works}
        return found


OF_ROOT = {"raftkvctl", "raftkvctl without files"} | (set() if SANITIZED else {"Python"})


@pytest.mark.parametrize("learns_of_it", [True, False])
def test_root_of_a_removed_member_has_no_way_in_until_it_joins_again(network, directory, learns_of_it):
    first, second, third = form_cluster(network, 3)
    root, copy = Root(first, second, third), directory / "pulled"
    second.ok("put", "app/secret", SECRET)
    assert root.ways_in() == OF_ROOT
    pull = [*first.enter, first.raftkvctl, "pull", "app/", copy, "--follow", "--endpoints=192.0.2.12:4711"]
    with (
        second.client(client_context(root.files)) as connection,
        start_child(pull, env=environment(**first.variables), stderr=PIPE, text=True) as puller,
    ):
        try:
            connection.call("who_am_i")
            wait_until("it has pulled", (copy / "secret").exists)
            if not learns_of_it:
                second.ok("transfer-leadership", second.name)
                stop(first)
            assert "certificate rotate" in refusal(second.ctl("member", "remove", first.name), 0)
            second.ok("put", "app/later", SECRET)
            assert connection.is_closed_by_the_node()
            assert any("revoked" in line for line in puller.stderr)
            assert not (copy / "later").exists()
        finally:
            puller.kill()
    third.ok("barrier")
    if learns_of_it:
        first.wait_until_it_has_left()
        assert "was removed" in refusal(first.ctl("user", "list", "--timeout=2"), 1)
        stop(first)
    assert root.ways_in() == set()
    assert Root(third, second).ways_in() == OF_ROOT - {"Python"}

    set_up(first, "join", "--force", second.ok("invite", first.name)["token"])
    assert root.ways_in() == OF_ROOT


def test_a_replacement_with_the_same_name_gives_the_old_machine_nothing(network):
    first, old = form_cluster(network, 2, with_bus=False)
    first.ok("put", "app/secret", SECRET)
    first.ok("member", "remove", old.name)
    old.wait_until_it_has_left()
    new = network.add(with_bus=False)
    set_up(new, "join", first.ok("invite", old.name)["token"])
    assert Root(new, first).ways_in() == OF_ROOT
    shutil.rmtree(old.data / old.name)  # so that the machine no longer knows of its removal
    assert Root(old, first, new).ways_in() == set()

    first.ok("member", "remove", old.name)
    first.ok("barrier")
    assert Root(new, first).ways_in() == set()


@pytest.mark.parametrize("grant", ["auth disable", "user set db-2 app"])
def test_the_certificate_of_a_removed_node_is_refused_as_a_clients(network, grant):
    """A node's certificate is that of the user with its name, and needs none without access control."""
    first, old = form_cluster(network, 2, with_bus=False)
    write(first.etc / f"{first.name}.conf.d/etcd.conf", "[Node]", "ListenEtcd=127.0.0.1:2379")
    restart(first)
    first.ok("put", "app/secret", SECRET)
    first.ok(*grant.split())

    def ways_in(machine):
        files = machine.etc / old.name
        words = "--config=none", "--endpoints=localhost:4711", "--timeout=5"
        tried = {
            "keys": SECRET in first.ctl(*words, "get", "app/secret", RAFTKV_TLS=str(files)).stdout,
            "members": first.name in first.ctl(*words, "member", "list", RAFTKV_TLS=str(files)).stdout,
            "etcd port": ENCODED_SECRET in Alice.post(first, files, "kv/range", {"key": ENCODED_KEY}),
        }
        return {way for way, works in tried.items() if works}

    assert ways_in(old) == {"keys", "members", "etcd port"}
    with first.client(client_context(old.etc / old.name)) as connection:
        connection.call("who_am_i")
        first.ok("member", "remove", old.name)
        assert connection.is_closed_by_the_node()
    assert ways_in(old) == set()
    old.wait_until_it_has_left()
    new = network.add(with_bus=False)
    set_up(new, "join", first.ok("invite", old.name)["token"])
    assert ways_in(new) == {"keys", "members", "etcd port"}
    assert ways_in(old) == set()


def test_a_repair_is_no_removal(network):
    first, _, third = form_cluster(network, 3, with_bus=False)
    first.ok("put", "app/secret", SECRET)

    def find_third():
        return first.ok("member", "list", third.name)["members"][0]

    before = find_third()["id"]
    stop(third)
    shutil.rmtree(third.data / third.name)
    third.launch(third.name)
    wait_until("it is repaired", lambda: (now := find_third())["id"] != before and now["role"] == "voter")
    assert Root(third, first).ways_in() == OF_ROOT
    assert not (first.data / first.name / "ca.crl").exists()


def test_root_regains_its_access_if_the_node_is_added_again_without_an_invitation(network):
    first, second = form_cluster(network, 2, with_bus=False)
    first.ok("put", "app/secret", SECRET)
    first.ok("member", "remove", second.name)
    second.wait_until_it_has_left()
    stop(second)
    second.launch(second.name)
    first.ok("member", "add", second.name, "192.0.2.12:4712")
    wait_until("root is admitted", lambda: Root(second, first).ways_in() == OF_ROOT)


def test_the_latest_release_may_have_set_up_the_machines_and_may_lead(network):
    machines = upgraded, removed, leader = [network.add(with_bus=False) for _ in range(3)]
    for machine in machines:
        machine.use_programs(build_release(LATEST) / "src")
    set_up(upgraded, "init")
    for machine in removed, leader:
        set_up(machine, "join", upgraded.ok("invite", machine.name)["token"])
    leader.ok("put", "app/secret", SECRET)
    earlier = Alice.copy(removed, "earlier")
    for machine in upgraded, removed:
        machine.use_programs(RAFTKVD.parents[1])
        restart(machine)
    assert Root(removed, upgraded, leader).ways_in() == OF_ROOT
    leader.ok("transfer-leadership", leader.name)
    leader.ok("member", "remove", removed.name)
    wait_until("the upgraded member refuses it", lambda: Root(removed, upgraded).ways_in() == set())
    assert Root(upgraded, leader).ways_in() == Root(leader, upgraded).ways_in() == OF_ROOT

    # A copy from before the upgrade names no node. It ends with its key.
    removed.wait_until_it_has_left()
    assert "Revoked the old certificate" in refusal(removed.ctl("leave", "--yes"), 0)
    upgraded.ok("barrier")
    assert "revoked" in upgraded.ctl("whoami", RAFTKV_TLS=str(earlier)).stderr


def test_an_unused_invitation_gives_no_rights(network):
    [member] = form_cluster(network, 1)
    laptop = add_user(network, member, "alice")
    member.ok("invite", "--user=alice", "--role=admin")
    assert laptop.ok("whoami")["roles"] == ["app"]
    network.add(with_bus=False).ok("join", input=member.ok("invite", "--user=alice", "--role=admin")["token"])
    assert laptop.ok("whoami")["roles"] == ["admin"]


def test_a_token_on_the_command_line_is_erased_from_the_process_list(network):
    [member], machine = form_cluster(network, 1), network.add(with_bus=False)
    token = member.ok("invite", "--user=alice")["token"]
    member.nodes[member.name].send_signal(SIGSTOP)  # so that the command waits
    command = [*machine.enter, machine.raftkvctl, "join", token]
    with start_child(command, env=environment(**machine.variables)) as joining:
        shown = Path(f"/proc/{joining.pid}/cmdline").read_text
        wait_until(
            "it is erased", lambda: shown().startswith(str(machine.raftkvctl)) and token[20:40] not in shown()
        )
        joining.kill()
