"""Does what a hint says, and checks that this has the promised effect. Skips a hint that does not apply to
the situation, or whose commands refuse to run because of an unrelated hazard."""

import json
import re
import shutil

from lib.administrator.model import USAGE, Fault, require
from lib.administrator.site import TIMEOUT, Command, text_of
from lib.waiting import GaveUp, wait_until

# Hazards that a hint cannot foresee. These hazards have hints of their own.
INTERRUPTED = {"unfinished", "node-key", "ca-incomplete", "private-ca", "other-backup"}
OF_OTHER_CA = {"other-ca", "unrelated-data", "unrelated-files"}
OF_OTHER_NODES = {"leader", "majority", "called", "other-cluster", "second-cluster", "unverified-member"}
SET_UP = {"init", "join", "leave", "recover", "rotate"}


class Inapplicable(Exception):
    """The hint's condition does not hold, or something else is in the way."""


def given(condition):
    if not condition:
        raise Inapplicable
    return condition


class Follower:
    def __init__(self, administrator, command, hint):
        self.administrator, self.site, self.model = administrator, administrator.site, administrator.model
        self.command, self.server, self.hint, self.pick = command, command.server, hint, administrator.pick
        self.has_changed = False

    def follow(self):
        """Returns whether the hint was followed to its end."""
        self.site.log.append(f"hint: {self.hint.kind}")
        try:
            getattr(self, self.hint.kind)()
        except Inapplicable:
            self.site.log.append("it does not apply")
            return False
        return True

    # ---- running commands ----

    def check(self, condition):
        require(condition, "hint fails", f"{self.hint.kind}: {self.hint.line}")

    def eventually(self, condition):
        """Waits for the condition, because an election or a membership change may be in progress."""
        try:
            return wait_until("the hint works", condition, interval=2)
        except GaveUp:
            raise Fault("hint fails", f"{self.hint.kind}: {self.hint.line}") from None

    def run(self, command):
        given(not command.server.is_off)
        if command.words[0] != "help" and SET_UP & set(command.words[:2]):
            given(not self.has_changed or self.administrator.observe_without_loss())
            self.has_changed = True
            self.administrator.execute(command)
        else:
            self.site.execute([command])
        self.check(command.result.returncode != USAGE)
        return command

    def succeed(self, server, *words, backup=None, unless=frozenset(), forces=frozenset()):
        """Repeats a command until it succeeds, and returns its output. A hazard in `unless` makes the hint
        inapplicable. A hazard in `forces` is overridden with --force."""

        def attempt():
            command = self.run(Command(server, list(words), backup))
            given(not command.hazards & unless)
            if command.hazards & forces and "--force" not in words:
                command = self.run(command.again("--force"))
            return command.result.returncode == 0 and command

        return self.eventually(attempt).result.stdout

    def check_cause_is_gone(self, *options, server=None, without=()):
        words = [word for word in self.command.words if not word.startswith(without)]
        words += [option for option in options if option not in words]
        command = Command(server or self.server, words, self.command.backup)
        self.eventually(lambda: self.hint.hazard not in self.run(command.again()).hazards)

    # ---- the cluster ----

    @property
    def members(self):
        return self.administrator.members

    def named_server(self, text=None):
        name = given(re.search(r"db-\d", text or self.hint.line))[0]
        return next(server for server in self.site.servers if server.name == name)

    def working_members(self, but=None):
        """Returns the members other than `but`. The hint is inapplicable unless all of them work."""
        others = [each for each in self.members if each is not but and each.runs and not each.is_unfinished]
        names = {each.name for each in others}
        given(self.model.leader and names == self.model.current.members - {but and but.name})
        return given(others)

    def signer(self, but=None):
        others = self.working_members(but)
        given(not any(each.is_rotating for each in others))
        signers = given([each for each in others if each.signs])
        return self.server if self.server in signers else self.pick(signers)

    def lists(self, member, server):
        listed = self.eventually(lambda: member.ask("member", "list"))
        return server.name in {each["name"] for each in listed["members"]}

    def remove(self, member, server, words):
        given(self.lists(member, server))
        self.has_changed = True
        self.eventually(lambda: self.run(Command(member, words)) and not self.lists(member, server))

    def join(self, member, server, words):
        is_related = server.cluster_id == member.cluster_id or server.ca_key == member.ca_key
        forces = {"majority"} | (set() if is_related else OF_OTHER_CA)
        self.succeed(server, *words, "--timeout=10", unless=INTERRUPTED, forces=forces)
        self.check(server.cluster_id == member.cluster_id and self.lists(member, server))

    def invite_and_join(self, member, server, invite, join=("join", "TOKEN")):
        given(not self.lists(member, server))
        token = self.succeed(member, *invite).strip()
        self.join(member, server, [token if word == "TOKEN" else word for word in join])

    def rotate(self, server, words):
        members = self.working_members()
        given(server in members and all(each.signs for each in members))
        words = [*words, "--yes", TIMEOUT, *self.administrator.member_keys()]
        self.succeed(server, *words, unless={"different-crls", "other-rotation"}, forces={"users-behind"})

    # ---- hints that show something ----

    def read_help(self):
        [words] = self.hint.commands()
        self.check(words[-1] in self.succeed(self.server, *words))

    def show_status(self, server=None):
        server = server or self.server

        def shows_it():
            given(server.runs and server.cluster_id and not server.is_unfinished)
            result = self.run(Command(server, *self.hint.commands())).result
            return result.returncode == 0 and (server.name in result.stdout or server not in self.members)

        self.eventually(shows_it)

    def show_status_elsewhere(self):
        self.show_status(given(self.pick(s for s in self.members if s.runs and s is not self.server)))

    def list_names(self):
        [words] = self.hint.commands()
        given(self.server is self.signer())
        self.check(("admin" if words[0] == "user" else "db-") in self.succeed(self.server, *words))

    # ---- hints for the same command ----

    def force(self):
        errors = self.command.result.stderr
        given("not override" not in errors and "--force" not in self.command.words)
        forced = self.run(self.command.again("--force"))
        # If a later stage times out, the error also lists the hazards that were overridden.
        self.check(self.hint.hazard not in forced.hazards or f"[{self.hint.hazard}]" in forced.announced)

    def repeat(self):
        self.check(not self.run(self.command.again()).hazards & {"unfinished", "node-key", "file"})

    def repeat_there(self):
        self.check_cause_is_gone(server=self.named_server())

    def stop_others(self):
        """Stops the other nodes. They are started again if another hazard prevents the restore."""
        forces = "--force" in self.hint.text
        given(not forces or "not override" not in self.command.result.stderr)
        others = [s for s in self.site.servers if s.runs and s is not self.server]
        old = self.server.cluster_id
        for server in others:
            server.stop()
        self.check_cause_is_gone(*["--force"] * forces)
        for server in others if self.server.cluster_id == old else ():
            server.start()

    def finish_other_command(self):
        if self.run(given(self.server.begun).again()).result.returncode != 0:
            # Give up if the failed command has created a cluster, because the model would need its final
            # output.
            given(not self.server.cluster_id)
            self.server.marker.unlink(missing_ok=True)
        self.check_cause_is_gone()

    def start_again(self):
        given(not self.command.hazards & (OF_OTHER_NODES | OF_OTHER_CA))
        old = self.server.cluster_id
        self.server.marker.unlink()
        self.succeed(self.server, *self.command.forced, backup=self.command.backup, unless=OF_OTHER_NODES)
        self.check(self.server.cluster_id != old)

    def omit_ca(self):
        self.check_cause_is_gone(without="--authority=")

    def name_own_ca(self):
        self.check_cause_is_gone("--authority=/etc/raftkv/authority")

    def complete_ca(self):
        own = text_of(self.server.authority / "ca.crt")
        saved = given([path for path in self.administrator.authorities if text_of(path / "ca.crt") == own])[0]
        self.check("has no ca.key" not in self.run(self.command.again(f"--authority={saved}")).result.stderr)

    def name_current_ca(self):
        """Passes the current CA, or none if several clusters have come from the same data."""
        origin = self.command.backup.contents.origin
        if [c for c in self.model.clusters.values() if c.contents.origin == origin] != [self.model.current]:
            given(not self.server.ca_key)
            return self.omit_ca()
        saved = shutil.copytree(self.signer().authority, self.administrator.new_path("authority"))
        self.check_cause_is_gone(f"--authority={saved}", without="--authority=")

    # ---- hints about members ----

    def remove_this_member(self):
        self.remove(self.signer(but=self.server), self.server, *self.hint.commands(NAME=self.server.name))

    def remove_and_force(self):
        given(self.server.cluster_id in (None, self.model.current.id))
        self.remove_this_member()
        self.succeed(self.server, *self.command.forced)
        self.check(not self.server.cluster_id and not self.server.file.exists())

    def return_to_cluster(self, server=None):
        server = server or self.server
        member, (remove, invite) = self.signer(but=server), self.hint.commands(NAME=server.name)
        self.remove(member, server, remove)
        self.invite_and_join(member, server, invite)

    def replace_machine(self):
        others = [s for s in self.site.servers if s.name in self.model.current.members - {self.server.name}]
        given(len(others) >= 2)
        lost = self.pick(s for s in others if not s.runs or s not in self.members) or self.pick(others)
        given(self.server is self.signer(but=lost))
        lost.reinstall()
        self.has_changed = True
        self.return_to_cluster(lost)

    def recover_there(self):
        given(self.server.name in self.model.current.members and not self.model.may_serve(self.model.current))
        survivor = given(self.pick(s for s in self.members if s.runs and s.signs and s is not self.server))
        given(not survivor.is_rotating and not survivor.is_unfinished)
        [words] = self.hint.commands()
        output = self.succeed(survivor, *words, "--yes", unless=OF_OTHER_NODES | {"newer-data", "outsider"})
        printed = re.search(f"For {self.server.name}: raftkvctl (.*)", output)
        self.join(survivor, self.server, given(printed)[1].split())

    def join_there(self):
        self.invite_and_join(self.signer(but=self.server), self.server, *self.hint.commands())

    def get_new_token(self):
        [words] = self.hint.commands()
        self.invite_and_join(self.signer(but=self.server), self.server, [*words, self.server.name])

    def add_node(self):
        given(self.server is self.signer())
        new = given(self.pick(s for s in self.site.servers if not s.is_off and s not in self.members))
        self.invite_and_join(self.server, new, *self.hint.commands(NAME=new.name))

    def use_token(self):
        given(self.server is self.signer())
        returned = self.named_server()
        returned.is_off = False
        self.join(self.server, returned, *self.hint.commands())

    def add_by_hand(self):
        given(self.server in self.working_members())
        others = [s for s in self.site.servers if s not in self.members and not s.is_unfinished]
        lost = given(self.pick(s for s in others if s.cluster_id and s.trusted == self.server.trusted))
        lost.stop()
        shutil.rmtree(lost.machine.data / lost.name)
        lost.is_off, self.has_changed = False, True
        lost.start()
        [words] = self.hint.commands(NAME=lost.name, ADDRESS=f"{lost.address}:4712")
        self.succeed(self.server, *words)
        self.check(lost.cluster_id == self.server.cluster_id and self.lists(self.server, lost))

    def leave_there(self):
        removed = self.named_server(self.command.result.stderr)
        given("removed=" in text_of(removed.machine.data / removed.name / "identity"))
        self.succeed(removed, *self.hint.commands()[0], "--yes", unless={"last-ca-key"})
        self.check(not removed.cluster_id and not removed.ca_key)

    def leave_first(self):
        self.succeed(self.server, *self.hint.commands()[0], "--yes")
        self.succeed(self.server, *self.command.words, unless={"called"})

    def restore(self):
        given(self.server.ca_key or not (self.server.authority / "ca.crt").exists())
        backup = given(self.administrator.backups)[-1]
        [words] = self.hint.commands(PATH=backup.path)
        obstacles = INTERRUPTED | OF_OTHER_NODES | {"replaced-ca"}
        self.succeed(self.server, *words, backup=backup, unless=obstacles)
        self.eventually(lambda: self.server.state() == "leader")

    # ---- hints about certificates ----

    def renew_own(self):
        """Runs the hint's command without --follow, with which it would wait for days."""
        given(self.server is self.signer())
        words = [word for word in self.hint.commands()[0] if word != "--follow"]
        file = self.server.machine.home / ".config/raftkv/tls.crt"
        old = file.read_text()
        self.succeed(self.server, *words)
        self.check(file.read_text() != old)

    def replace_ca(self):
        given(self.command.result.returncode == 0)
        old = self.server.trusted
        self.rotate(self.server, *self.hint.commands())
        self.check(self.server.trusted not in old and old not in self.server.trusted)

    def finish_rotation(self):
        server = self.server if self.server in self.members else self.model.leader
        server = self.named_server() if "its machine" in self.hint.text else server
        self.rotate(server, *self.hint.commands())
        self.check(all(each.trusted.count("BEGIN") == 1 for each in self.members))
        self.succeed(server, "invite", "db-9")

    def confirm_keys(self):
        members = [each for each in self.site.servers if each.cluster_id == self.server.cluster_id]
        shown = [self.succeed(each, *self.hint.commands(NAME=each.name)[0]) for each in members if each.runs]
        given(self.server in self.working_members())
        self.check_cause_is_gone(*(json.loads(text)["certificates"][0]["key"] for text in shown))

    def renew_users(self):
        given(self.server in self.working_members())
        behind = [each for each in self.site.applications if each.user in self.hint.line]
        given(all(each.key in self.model.current.contents.admitted for each in behind))
        # The application's saved members may all be gone.
        endpoint = f"--endpoints={self.server.address}:4711"
        for each in behind:
            self.eventually(lambda: each.machine.ctl(endpoint, *self.hint.commands()[0]).returncode == 0)
        self.check_cause_is_gone("--timeout=20", without="--timeout=")

    def invite_users(self):
        member, admitted = self.signer(), self.model.current.contents.admitted
        given(member is self.server)
        for each in given([a for a in self.site.applications if a.user in self.hint.line]):
            if each.key in admitted:
                continue
            invite, join = self.hint.commands(NAME=each.user)
            token = self.succeed(member, *invite).strip()
            self.has_changed = True
            self.eventually(lambda: each.machine.ctl(*join, token).returncode == 0)
            self.eventually(lambda: member.admits(each.context()))
