"""Nothing that is done on a cloned machine or on a staging copy harms the original.

An obedient user runs each set-up command on the copy, and follows each hint that it prints. The user knows
that the machine is a copy, but skips a hint only if the same line says to skip it on a clone."""

import os
import re
import shlex
import shutil
import signal

import pytest

from lib.cluster import make_directory, run
from lib.machines import Network, add_user, files_of, form_cluster, set_up, stop, write
from lib.restores import cluster_of
from lib.small_disks import needs_mounts

pytestmark = needs_mounts


def places(machine):
    return machine.etc, machine.data, machine.home


def address_of(machine):
    return f"192.0.2.1{machine.name[-1]}"


def erase(machine):
    for name in list(machine.nodes):
        machine.stop(name)
    for place in places(machine):
        shutil.rmtree(place, ignore_errors=True)
        place.mkdir()


class Original:
    """A cluster with an application, a directory of backups, and a spare machine for the copies."""

    def __init__(self, size):
        self.network = network = Network(make_directory())
        # Without D-Bus, each root gets a certificate.
        self.members = form_cluster(network, size, with_bus=False)
        self.first, self.later = self.members[0], self.members[-1]
        self.application, self.spare = add_user(network, self.first, "shop"), network.add(with_bus=False)
        self.backups = network.directory / "backups"
        self.taken = self.first.ok("backup", "--keep=1", self.backups)["taken"]
        [self.backup] = self.backups.iterdir()
        self.expected = self.observe()

    def observe(self):
        members = [(each["id"], each["peer_address"]) for each in self.later.ok("members")["members"]]
        revision = self.application.ok("put", "app/key", "value")["revision"]
        assert self.first.ok("get", "app/key")["revision"] >= revision
        files = files_of(*(each.etc / "authority" for each in self.members))
        own = (self.application.home / ".config/raftkv/tls.crt").read_text()
        return members, files, own, self.backup.read_bytes()

    def assert_untouched(self):
        assert self.observe() == self.expected

    def clone(self, machine, traits):
        spare, node = self.spare, machine.nodes.get(machine.name)
        erase(spare)
        if node:
            node.send_signal(signal.SIGSTOP)
        for source, target in zip(places(machine), places(spare)):
            if source != machine.data or "empty" not in traits:
                shutil.copytree(source, target, dirs_exist_ok=True, ignore=shutil.ignore_patterns("ballast"))
        if node:
            node.send_signal(signal.SIGCONT)
        name = machine.name if "namesake" in traits else spare.name
        run(*spare.enter, "hostname", name, check=True)
        for file in spare.home.rglob("client.conf"):
            file.write_text(file.read_text().replace(str(machine.home), str(spare.home)))
        if "moved" in traits:
            self.edit_copy(r"192\.0\.2\.\d+", address_of(spare))
        if "no-loopback" in traits:
            self.edit_copy(r" 127\.0\.0\.1:\d+", "")
        for file in list(spare.directory.rglob("members")) if "no-member-list" in traits else ():
            file.unlink()
        # The clone listens on all addresses, as after "init --address=HOSTNAME" on Debian.
        if "running" in traits:
            self.edit_copy(r"Listen(Clients|Peers)=([\d.]+)(:\d+).*", r"Listen\1=\3\nAdvertise\1=\2\3")
            spare.launch(machine.name)

    def edit_copy(self, pattern, replacement):
        for file in self.spare.etc.glob("db-*.conf"):
            file.write_text(re.sub(pattern, replacement, file.read_text()))


class ObedientUser:
    def __init__(self, original):
        self.original, self.copy, self.typed = original, original.spare, set()

    def type(self, machine, *words):
        words += ("--yes",) * bool({"leave", "recover", "rotate"} & set(words))
        result = run(*machine.enter, machine.raftkvctl, *words, variables=machine.variables)
        print(f"{machine.name}#", *words, f"\n{result.stdout}{result.stderr}")
        assert result.returncode != 2, "the command is invalid"
        return result.stdout + result.stderr

    def run(self, *words):
        """Runs the command on the copy to its end, and then follows its hints. Returns all its output."""
        if words in self.typed:
            return ""
        self.typed.add(words)
        output = self.type(self.copy, *words)
        if "Stop it, and repeat" in output:
            self.copy.stop(*self.copy.nodes)
            output = self.type(self.copy, *words)
        if awaited := re.search(r'start or restart "raftkvd (\S+)"', output):
            self.original.edit_copy(r"192\.0\.2\.\d+", address_of(self.copy))
            self.copy.launch(awaited[1])
            output += self.type(self.copy, *words)
            self.try_the_copy()
        for line in output.splitlines():
            self.obey(line, words, output)
        return output

    def try_the_copy(self):
        """The application reads from the copy once, and the backup job runs there."""
        endpoint = f"--endpoints={address_of(self.copy)}:4711"
        self.type(self.original.application, endpoint, "--timeout=1", "get", "app/key")
        self.type(self.copy, endpoint, "backup", "--keep=1", self.original.backups)

    def obey(self, line, words, output):
        if re.search("[Ss]kip .* a clone|To replace it, stop its members", line):
            return
        line = re.sub(".*On a clone", "", line)
        assert not re.search("(?i)stop (the other|its|them)|remove the member from", line), line
        if invitation := re.search(r'"raftkvctl invite --user=NAME", and "(join .*?)"', line):
            return self.invite_application(invitation[1], output)
        for command, elsewhere in re.findall(r'"raftkvctl ([^"]*)"( on a| there)?', line):
            command = command.replace("PATH", str(self.original.backup)).replace("NAME", "db-9")
            if elsewhere or command.startswith("member remove"):
                self.type(self.original.later, *shlex.split(command))
            else:
                self.run(*shlex.split(command))
        if re.search("(use|only|with|add) --force", line) and "--force" not in words:
            self.run(*words, "--force")

    def invite_application(self, join, output):
        directory = self.original.application.home / "for-copy"
        words = join.replace("DIR", str(directory)).split()
        if "the directory that they use for this cluster" in output:
            words.append(f"--directory={directory}")
        else:
            shutil.rmtree(directory, ignore_errors=True)
        rehearsal = [f"--config={file}" for file in self.copy.etc.glob("*/rehearsal/client.conf")]
        user = self.copy if rehearsal else self.original.application  # a rehearsal listens only on loopback
        user.ok(*words, self.copy.ok(*rehearsal, "invite", "--user=shop")["token"])


@pytest.fixture(scope="module")
def originals():
    made = {}
    yield lambda size: made.get(size) or made.setdefault(size, Original(size))
    for original in made.values():
        original.network.close()


def set_up_commands(original):
    token = original.first.ok("invite", "--user=shop")["token"]
    restore = "init", f"--restore={original.backup}"
    commands = [("leave",), ("recover",), ("init",), restore, ("join", token), ("certificate", "rotate")]
    forced = [("recover", "--force"), (*restore, "--force"), (*restore, "--copy", "--force")]
    return [*commands, *forced, ("leave", f"--directory={original.spare.home}/.config/raftkv")]


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


@pytest.mark.parametrize(
    "size, source, traits",
    [
        (3, "first", "moved"), (3, "later", "namesake no-loopback"), (3, "later", "empty"),
        (3, "application", "namesake"), (1, "first", ""),
        long(3, "application", ""),
        long(3, "first", ""), long(3, "first", "empty"), long(3, "first", "moved namesake no-member-list"),
        long(3, "later", "moved"), long(3, "later", "moved empty"), long(1, "first", "moved"),
    ],
)  # fmt: skip
def test_nothing_done_on_a_clone_harms_the_original(originals, size, source, traits):
    original = originals(size)
    for words in set_up_commands(original):
        original.clone(getattr(original, source), traits.split())
        ObedientUser(original).run(*words)
        original.assert_untouched()


def test_commands_on_a_clone_whose_node_runs_reach_that_node(originals):
    original = originals(1)
    original.clone(original.first, ["running"])
    user = ObedientUser(original)
    assert "No member trusts the old CA" in user.type(user.copy, "certificate", "rotate", "--stolen")
    original.assert_untouched()
    original.clone(original.first, ["running"])
    user.run("init", "--copy", f"--restore={original.backup}", "--force")
    original.assert_untouched()


@pytest.mark.long  # the clone's node waits 20 seconds for a leader
def test_a_clone_whose_node_runs_does_not_remove_the_original_when_it_leaves(originals):
    original = originals(3)
    original.clone(original.later, ["running"])
    ObedientUser(original).run("leave", "--force")
    original.assert_untouched()


@pytest.mark.parametrize("has_address", [True, False])
def test_leave_warns_if_it_may_revoke_by_the_host_name_alone(originals, has_address):
    original = originals(3)
    original.clone(original.application, ["namesake"])
    directory = original.spare.home / ".config/raftkv"
    if not has_address:
        (directory / "key-host").unlink()  # as in 0.8.0, which does not write this file
    with original.spare.terminal("leave", f"--directory={directory}") as terminal:
        terminal.wait_for(r"Continue\?")
        assert ("also for any clone or original" in terminal.read()) != has_address
        os.write(terminal.ours, b"n\n")
        terminal.wait_for("Nothing was changed")
    run(*original.spare.enter, "hostname", original.spare.name, check=True)
    assert "was not revoked" in ObedientUser(original).run("leave")
    original.assert_untouched()


@pytest.mark.parametrize("has_file", [False, True])
def test_without_a_saved_address_the_leader_tells_a_namesake_from_the_original(originals, has_file):
    original = originals(3)
    machine = original.network.add(with_bus=False)
    if has_file:  # with a second interface, the machine has no main address to save or report
        machine.ip("link add other up type bridge", "address add 198.51.100.1/24 dev other")
    for member in original.first, original.later:  # at least one of them forwards the request
        machine.ok("join", original.first.ok("invite", "--user=shop")["token"])
        directory = machine.home / ".config/raftkv"
        if not has_file:
            (directory / "key-host").unlink()  # 0.8.0 does not write this file
        write(directory / "client.conf", "[Client]", f"Endpoints={address_of(member)}:4711")
        token = original.first.ok("invite", "--user=shop")["token"]
        for words in ["leave", "--yes"], ["join", "--force", token]:
            original.clone(machine, ["namesake"])
            assert f"not revoked: It was issued to a host at {address_of(machine)}," in (
                original.spare.ctl(*words).stderr
            )
            machine.ok("put", "app/key", "value")
        assert "Revoked the old certificate" in machine.ctl("leave", "--yes").stderr


def test_join_tells_a_clone_how_to_keep_the_certificate_of_the_original_valid(originals):
    original = originals(3)
    original.clone(original.application, ["namesake"])
    directory = original.spare.home / ".config/raftkv"
    (directory / "key-host").unlink()  # 0.8.0 does not write this file
    token = original.first.ok("invite", "--user=shop")["token"]
    assert "on a clone, delete tls.crt and tls.key first" in original.spare.ctl("join", token).stderr
    for name in "tls.crt", "tls.key":
        (directory / name).unlink()
    original.spare.ok("join", "--force", token)
    original.assert_untouched()


def test_nothing_done_on_a_staging_copy_harms_the_original(originals):
    original = originals(3)
    original.clone(original.application, [])
    erase(original.spare)
    user, restore = ObedientUser(original), ("init", f"--restore={original.backup}", "--copy")
    assert f"cluster {cluster_of(original.first):016x} at {original.taken}" in user.run(*restore)
    original.assert_untouched()
    rotate = "certificate", "rotate", "--stolen"
    for words in rotate, ["init"], [*restore, "--force"], ["recover"], ["leave"]:
        user.run(*words)
        original.assert_untouched()


def test_a_clone_that_becomes_a_member_and_leaves_does_not_revoke_the_copied_certificate(originals):
    original = originals(3)
    original.clone(original.first, ["empty"])
    shutil.rmtree(original.spare.etc)
    set_up(original.spare, "join", original.first.ok("invite", original.spare.name)["token"])
    assert "was not revoked" in ObedientUser(original).run("leave")
    original.assert_untouched()


def test_the_forced_recovery_of_a_removed_member_does_not_replace_its_running_cluster(originals):
    original = originals(3)
    erase(spare := original.spare)
    set_up(spare, "join", original.first.ok("invite", spare.name)["token"])
    stop(spare)
    original.first.ok("member", "remove", spare.name)
    assert "[original-running]" in ObedientUser(original).run("recover", "--force")
    original.assert_untouched()
