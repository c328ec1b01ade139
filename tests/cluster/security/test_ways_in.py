"""Once a user's access is taken away, no way in is left, also after a restart, a rotation or a restore."""

import json
import shutil
from pathlib import Path
from signal import SIGCONT, SIGSTOP
from threading import Timer

import pytest

from lib.cluster import environment, run
from lib.machines import add_user, form_cluster, refusal, set_up, stop, write
from lib.processes import start_child
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

SECRET, ENCODED_KEY, ENCODED_SECRET = "hunter2", "YXBwL3NlY3JldA==", "aHVudGVyMg=="
ACCOUNT = 4000
USAGE, NOT_FOUND, COMPARE_FAILED, DENIED, INCOMPLETE = 2, 12, 14, 24, 7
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


def test_root_of_a_removed_member_administers_nothing_until_it_joins_again(network):
    first, second, third = form_cluster(network, 3)
    assert "certificate rotate" in refusal(first.ctl("member", "remove", third.name), 0)
    third.wait_until_it_has_left()
    for words in ["user", "list"], ["put", "key", "1"], ["invite", "--user=mallory"]:
        result = third.ctl(*words)  # its node may have exited already
        assert result.returncode in (1, DENIED) and "was removed" in result.stderr
    stop(third)
    set_up(third, "join", second.ok("invite", third.name)["token"])
    third.ok("user", "list")


def test_root_of_a_member_that_has_missed_its_removal_administers_nothing(network):
    first, _, third = form_cluster(network, 3)
    first.ok("transfer-leadership", first.name)
    first.ok("certificate", "revoke", "node", third.name)
    first.ok("member", "remove", third.name)
    on_bus = "--bus=system", f"--node={third.name}"
    wait_until("it has no leader", lambda: third.ctl(*on_bus, "verify-leader", "--timeout=1").returncode)
    assert "was removed" in refusal(third.ctl("get", "key"), DENIED)  # it would fail over
    for words in ["user", "list"], ["get", "key"], ["invite", "--user=mallory"]:
        assert third.ctl(*words, "--timeout=2").returncode not in (0, NOT_FOUND)
        assert "was removed" in refusal(third.ctl("--endpoints=192.0.2.11:4711", *words), DENIED)


def test_late_answers_admit_root_of_a_member_that_is_down_only_until_its_removal(network, directory):
    first, second, third = form_cluster(network, 3)
    first.ok("transfer-leadership", first.name)
    stop(third)
    write(directory / "site/file", "1")

    def tell_others(number):
        for machine in first, second:
            machine.nodes[machine.name].send_signal(number)

    def answered_late(*words):
        tell_others(SIGSTOP)
        timer = Timer(1.5, tell_others, [SIGCONT])  # after raftkvctl's own brief question
        timer.start()
        try:
            return third.ctl(*words, "--timeout=60")
        finally:
            timer.join()

    commands = ["put", "key", "1"], ["get", "key"], ["push", directory / "site", "site/", "--yes"]
    for words in commands:
        refusal(answered_late(*words), 0)
    first.ok("member", "remove", third.name)
    first.ok("delete", "key")
    for words in *commands, ["rollout"], ["invite", "--user=mallory", "--endpoints=192.0.2.11:4711"]:
        assert "was removed" in refusal(answered_late(*words), DENIED)
    assert first.ctl("get", "key").returncode == NOT_FOUND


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
