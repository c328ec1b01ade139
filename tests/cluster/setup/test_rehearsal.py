"""A rehearsal changes nothing that it did not create, and replaces no cluster."""

import re
import shutil
from contextlib import closing

import pytest

from documents import examples
from lib.machines import add_user, files_of, refusal, set_up, stop
from lib.residents import Reader
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

USAGE, ALREADY_EXISTS = 2, 13


def without_issued(files):
    """Leaves out issued.crt, which changes because a CA must record each certificate that it signs."""
    return {path: contents for path, contents in files.items() if path.name != "issued.crt"}


class Guide:
    """The guide's commands, and a cluster that has changed since its backup."""

    def __init__(self, network, directory):
        self.member = network.add()
        set_up(self.member, "init", "--etcd-port=2379", "--metrics-port=2381")
        self.member.ok("role", "set", "app", "read-write:app/")
        self.member.ok("put", "app/colour", "blue")
        self.member.ok("backup", directory / "raftkv.backup")
        self.member.ok("put", "app/colour", "real")
        shutil.copytree(self.member.etc / "authority", directory / "authority")
        lines = [
            line.replace("/srv", str(directory))
            for line, _ in examples("docs/guide/backups.md#rehearse-a-restore")
        ]
        self.restore, self.read, self.leave = (line.split()[1:] for line in lines)

    def begin(self, machine, *options):
        warnings = refusal(machine.ctl(*self.restore, *options), 0)
        assert "removals of users" not in warnings and "--stolen" not in warnings
        assert ("still go to the original" in warnings) == ("--rehearse" not in self.restore)
        assert not re.search("(?m)^Listen(Etcd|Metrics)", (machine.etc / "test.conf").read_text())
        machine.launch("test")
        said = " ".join(machine.ok(*self.restore, *options)["steps"])
        assert self.read[0] in said and " ".join(self.leave) in said
        assert machine.ok(*self.read)["value"] == "blue"

    def end(self, machine):
        machine.stop("test")
        warnings = refusal(machine.ctl(*self.leave, "--yes"), 0)
        assert "[rehearsal]" in warnings and warnings.count("warning:") == 1


@pytest.fixture
def guide(network, directory):
    return Guide(network, directory)


@pytest.mark.parametrize("user, role", [("admin", "admin"), ("shop", "app")])
def test_a_rehearsal_leaves_the_backup_host_as_it_was(network, guide, user, role):
    """The user admin follows the guide while the cluster is down. Another user asks for a copy, which
    becomes a rehearsal on a client."""
    host = add_user(network, guide.member, user, role)
    before, home = files_of(host.home, host.etc, host.data), files_of(host.home)
    if user == "admin":
        stop(guide.member)
        guide.begin(host)
        guide.member.launch(guide.member.name)
        host.ok("certificate", "rotate", "--stolen", "--yes")
        shutil.rmtree(*host.etc.glob("authority.former-*"))
    else:
        guide.restore[guide.restore.index("--rehearse")] = "--copy"
        guide.begin(host, "--force", "--address=192.0.2.12", f"--directory={host.data}/keys")
        host.ok("--endpoints=192.0.2.12:4721", "user", "list", RAFTKV_TLS=f"{host.data}/keys")
        # The backup lacks this user, so the get is refused. Even the refusal would tell the client of any
        # replaced clusters.
        assert "Unauthenticated" in host.ctl("--endpoints=192.0.2.12:4721", "get", "app/colour").stderr
    with closing(Reader(host, "", "app/colour")) as program:  # the program tries the default endpoint first
        assert wait_until("it reads", lambda: {program.read()} & {"blue", "real"}) == {"real"}
    assert host.ok("get", "app/colour")["value"] == "real" and files_of(host.home) == home
    guide.end(host)
    assert host.ok("get", "app/colour")["value"] == "real"
    assert files_of(host.home, host.etc, host.data) == before and not (host.etc / "test").exists()


def test_a_rehearsal_keeps_the_machines_own_copy_of_the_ca(network, guide):
    host = network.add()
    authority = shutil.copytree(guide.member.etc / "authority", host.etc / "authority")
    before = files_of(authority)
    guide.begin(host)
    guide.end(host)
    assert without_issued(files_of(authority)) == without_issued(before)


def test_a_rehearsal_serves_locks_and_pulls_only_to_commands_that_name_it(network, guide):
    host = network.add()
    guide.begin(host)
    assert "127.0.0.1:4711" in host.ctl("lock", "--nonblock", "job", "--", "true").stderr
    assert "127.0.0.1:4711" in host.ctl("pull", "--timeout=1", "app/", host.data / "copy").stderr
    assert host.ctl(guide.read[0], "lock", "job", "--", "true").returncode == 0


def test_a_member_rehearses_only_with_a_second_node(guide):
    member, unnamed = guide.member, [word for word in guide.restore if word != "--name=test"]
    before = files_of(member.home, member.etc)
    assert "requires --restore" in refusal(member.ctl("init", "--rehearse"), USAGE)
    assert "[not-spare]" in refusal(member.ctl(*unnamed, "--force"), ALREADY_EXISTS)
    guide.begin(member)
    assert member.ok("get", "app/colour")["value"] == "real"
    guide.end(member)
    assert without_issued(files_of(member.home, member.etc)) == without_issued(before)


def test_a_real_restore_does_not_take_over_a_forgotten_rehearsal(network, guide):
    host, real = network.add(), [word for word in guide.restore if word not in ("--rehearse", "--name=test")]
    real.append("--replace")
    guide.begin(host)
    stop(guide.member)
    for options in [], ["--force"]:
        message = refusal(host.ctl(*real, *options), ALREADY_EXISTS)
        assert f'End the rehearsal first, with "raftkvctl {" ".join(guide.leave)}"' in message
        assert "use --force" not in message
    guide.end(host)
    assert host.ok(*real)["name"] == host.name


def test_a_member_that_leaves_before_its_rehearsal_leaves_no_key_behind(guide):
    member = guide.member
    guide.begin(member)
    stop(member)
    member.ok("leave", f"--name={member.name}", "--force", "--yes")
    assert member.ok(*guide.read)["value"] == "blue"
    guide.end(member)
    assert [path for path in files_of(member.home, member.etc) if path.suffix == ".key"] == []
