"""The actions of the random administrator. An action returns False if it makes no sense now."""

import random
import re
import shutil
from collections import Counter, namedtuple
from contextlib import suppress

from lib.administrator.follower import Follower
from lib.administrator.hints import FOLLOWED
from lib.administrator.model import Fault, Model, require
from lib.administrator.site import TIMEOUT, Command, text_of
from lib.waiting import GaveUp, wait_until

Backup = namedtuple("Backup", "path contents is_of_rotation cluster")

# Each action has two weights: the first applies while a cluster serves, and the second while none does.
WEIGHTS = {
    "init": (2, 2), "restore": (5, 6), "join": (14, 2), "leave": (5, 2), "recover": (4, 8), "rotate": (4, 1),
    "two_at_once": (3, 6), "repeat": (6, 6), "revoke": (3, 0), "add_application": (6, 0),
    "remove_member": (2, 0), "back_up": (3, 0), "save_ca": (2, 0), "power_off": (4, 1), "power_on": (6, 6),
    "lose_majority": (2, 0), "reinstall": (1, 1), "comment": (1, 1), "give_up_key": (2, 0),
    "rehearse": (3, 0), "replace_and_return": (4, 0),
}  # fmt: skip


class Administrator:
    def __init__(self, site, seed, host=None):
        """`host` is a BackupHost, which run() needs."""
        self.site, self.random, self.host = site, random.Random(seed), host
        self.counts, self.faults, self.model = Counter(), [], None
        self.met, self.followed = Counter(), Counter()  # by the kind of hint

    def run(self, steps):
        """Performs random steps. After a fault, or many steps without a cluster, it starts on new
        machines."""
        outage = 0
        for step in range(steps):
            try:
                if not self.model or outage > 6:
                    self.set_up()
                self.act(step)
                self.observe()
                outage = 0 if self.leader else outage + 1
                self.counts["steps with a leader"] += bool(self.leader)
            except Fault as fault:
                self.site.log.append(f"FAULT in step {step}: {fault}")
                self.faults.append(fault)
                self.model = None

    def act(self, step):
        weights = [pair[not self.leader] for pair in WEIGHTS.values()]
        while True:
            [name] = self.random.choices(list(WEIGHTS), weights)
            self.site.log.append(f"---- step {step}: {name}")
            outcome = getattr(self, name)()
            if outcome is not False:
                break
            self.site.log.pop()
        self.counts[name] += 1
        if outcome:
            self.perform(outcome)

    def observe(self):
        """Checks the model. If an announced split has left several clusters, it keeps one and wipes the
        rest."""
        leaders = self.model.check()
        if self.host and self.host.met:
            self.tempt_clients(leaders)
        kept = self.pick(each for each in leaders if not each.was_told("/rehearsal"))
        for cluster in leaders.keys() - {kept}:
            for server in self.model.holders(cluster):
                server.reinstall()
        self.model.current, self.model.leader = kept or self.model.current, leaders.get(kept)
        states = [f"{s.name}={(s.cluster_id or '')[:4]}" + "(down)" * (not s.runs) for s in self.site.servers]
        self.site.log.append(f"leader: {self.leader and self.leader.name}; {' '.join(states)}")
        if kept:
            self.go_back_to(kept)
        if kept and self.host:
            self.host.use(kept, self.invite)
        return self.leader

    def tempt_clients(self, leaders):
        """Checks that clients avoid replaced clusters. That check restarts the new cluster, so this method
        also updates `leaders`."""
        new = self.host.met
        for old in new.replaces & leaders.keys():
            self.counts["old clusters that returned"] += 1
            self.host.check_it_avoids(old, leaders[old], [s for s in self.model.holders(new) if s.runs])
            if new in leaders:
                leaders[new] = wait_until("it serves again", lambda: self.model.find_leaders().get(new))

    def go_back_to(self, cluster):
        """Deletes the clients' records that `cluster` was replaced, as their error message advises."""
        records = [path for each in self.site.network.machines for path in each.home.rglob(cluster.record)]
        for path in records:
            path.unlink()
        if records and self.host:
            self.host.stop_clients()

    def observe_without_loss(self):
        """Calls observe(). Returns False if it has wiped a server, because earlier hints are then out of
        date."""
        configured = [server for server in self.site.servers if server.file.exists()]
        self.observe()
        return all(server.file.exists() for server in configured)

    def set_up(self):
        self.site.log.append("---- new machines")
        self.model, self.backups, self.authorities, self.tokens = Model(self.site), [], [], []
        for server in self.site.servers:
            server.reinstall()
        if self.host:
            self.host.reinstall()
        first, *others = self.site.servers
        self.model.execute([Command(first, ["init"])])
        for server in others[: self.random.randint(2, len(others))]:
            self.model.execute([Command(server, ["join", first.machine.ok("invite", server.name)["token"]])])
        wait_until("the cluster serves", self.observe)
        for application in self.site.applications:
            self.add_application(application)
        wait_until("the cluster serves", self.observe)
        self.back_up()
        self.save_ca()

    # ---- choices ----

    @property
    def leader(self):
        return self.model.leader

    @property
    def members(self):
        return self.model.members(self.model.current)

    def chance(self, probability):
        return self.random.random() < probability

    def pick(self, candidates):
        candidates = list(candidates)
        return self.random.choice(candidates) if candidates else None

    def server(self, suits=lambda server: True):
        """Picks a server that is on, usually one for which suits() is true. At least one is always on."""
        on = [server for server in self.site.servers if not server.is_off]
        return self.chance(0.85) and self.pick(filter(suits, on)) or self.pick(on)

    def command(self, server, *words, backup=None):
        killed_at = self.random.randint(1, self.pick([4, 16])) if self.chance(0.2) else 0
        options = [TIMEOUT] * (words[0] != "leave") + ["--force"] * self.chance(0.35)
        return Command(server, [*words, *options], backup, killed_at)

    def invite(self, *words):
        signer = self.pick(server for server in self.members if server.runs and server.ca_key)
        invitation = signer and self.leader and signer.ask("invite", *words)
        return invitation and invitation["token"]

    def member_keys(self):
        files = [path for server in self.members for path in server.etc.glob(f"{server.name}/tls.crt")]
        shown = files and self.server().machine.ok("certificate", "show", *files)["certificates"]
        return [certificate["key"] for certificate in shown]

    # ---- running commands ----

    def perform(self, *commands):
        self.execute(*commands, has_stubborn_user=self.chance(0.4))
        self.follow_hints(max(commands, key=lambda command: command.result.returncode))

    def execute(self, *commands, has_stubborn_user=False):
        rotations = [command for command in commands if "rotate" in command.words]
        cluster, joined = self.model.current, [each for each in self.site.applications if each.key]
        is_new = rotations and not any(server.is_rotating for server in self.site.servers)
        old_clients = [each.copy() for each in joined if is_new and each.key in cluster.contents.admitted]
        stubborn = has_stubborn_user and self.pick(joined)

        def use_the_cluster():
            for each in joined:
                if each is stubborn:  # acts as a program without raftkv-renew@.service
                    self.leader.admits(each.context())
                else:
                    each.machine.ctl("put", "app/key", "x", "--timeout=1")

        self.model.execute(commands, use_the_cluster if rotations and self.leader else None)
        for command in commands:
            status = command.result.returncode
            self.counts["killed" if status < 0 else "failed" if status else "succeeded"] += 1
            if command in rotations and status == 0 and command.server.cluster_id == cluster.id:
                cluster.contents.replaced += old_clients[:1]

    def follow_hints(self, command):
        """Follows the command's hints until one has changed something. The kinds of hints that were followed
        least often come first."""
        status, kinds = command.result.returncode, ["force"] if self.site.is_other_build else FOLLOWED
        hints = [hint for hint in command.hints if hint.kind in kinds and status >= 0]
        self.met.update({hint.kind for hint in hints})
        if not hints or not self.chance(0.7 if status else 0.4) or not self.observe_without_loss():
            return
        for hint in sorted(hints, key=lambda hint: (self.followed[hint.kind], self.random.random())):
            follower = Follower(self, command, hint)
            self.followed[hint.kind] += follower.follow()
            if follower.has_changed:
                return

    # ---- the set-up commands ----

    def init(self):
        return self.command(self.server(lambda server: not server.file.exists()), "init")

    def restore(self):
        backup, saved = self.pick(self.backups + self.backups[-1:] * 2), self.pick([None, *self.authorities])
        if not backup:
            return False
        if self.chance(0.2):
            self.site.log.append("all machines are lost")
            for server in self.site.servers:
                server.reinstall()
            self.observe()
        options = [f"--authority={saved}"] if saved else []
        options.append("--replace")
        return self.command(self.server(), "init", f"--restore={backup.path}", *options, backup=backup)

    def rehearse(self):
        if not self.leader.signs or any(server.is_rotating for server in self.members):
            return False
        options = self.pick([[], ["--force"], [f"--directory={self.new_path('rehearsal')}"]])
        options.append(self.pick(["--rehearse", "--copy"]))
        killed_at = self.random.randint(1, 16) * self.chance(0.3)
        return self.host.rehearse(self.model.current, self.leader.authority, options, killed_at)

    def replace_and_return(self):
        """Loses all members but one, and brings them back after the clients have used the new cluster."""
        old, running = self.model.current, [server for server in self.members if server.runs]
        if len(running) - 1 <= len(old.members) // 2:
            return False
        self.back_up()
        survivor, *lost = self.random.sample(running, len(running))
        for server in lost:
            self.power_off(server)
        if self.backups and self.chance(0.5):
            backup = self.backups[-1]
            words = ["init", "--replace", f"--restore={backup.path}", "--force"]
            self.execute(Command(survivor, words, backup))
        else:
            self.execute(Command(survivor, ["recover", "--yes"]))
        self.observe()
        for server in lost:
            self.power_on(server)
        with suppress(GaveUp):
            wait_until("they have a leader", lambda: any(s.state() == "leader" for s in lost), limit=15)

    def join(self):
        server = self.server(lambda server: server not in self.members)
        if self.leader and server not in self.members and server.name in self.model.current.members:
            self.leader.ask("member", "remove", server.name)
        if self.chance(0.1):
            token = self.pick(token for name, token in self.tokens if name == server.name)
        else:
            token = server not in self.members and self.invite(server.name)
        if not token:
            return False
        self.tokens.append((server.name, token))
        return self.command(server, "join", token)

    def leave(self):
        return self.command(self.server(lambda server: server.ca_key), "leave", "--yes")

    def recover(self):
        server = self.server(lambda each: each.cluster_id and not (self.leader and each in self.members))
        return self.command(server, "recover", "--yes")

    def rotate(self):
        words = ["certificate", "rotate", "--yes"]
        if self.chance(0.5):
            words += ["--stolen", *self.member_keys()]
        return self.command(self.server(lambda server: server.runs), *words)

    def two_at_once(self):
        kinds = [self.restore] + ([self.join, self.leave, self.rotate] if self.leader else [self.recover])
        kind = self.pick(kinds)
        first, second = kind(), (kind if self.chance(0.7) else self.pick(kinds))()
        if not first or not second or first.server is second.server:
            return first or second
        return self.perform(first, second)

    def repeat(self):
        last = self.server(lambda server: server.is_unfinished or server.is_rotating).last
        return last.again() if last else False

    # ---- users ----

    def add_application(self, application=None):
        admitted = self.model.current.contents.admitted
        application = application or self.pick(a for a in self.site.applications if a.key not in admitted)
        if not application or not self.leader.ask("role", "set", "app", "read-write:app/"):
            return False
        token = self.invite(f"--user={application.user}", "--role=app")
        if not token:
            return False
        result = application.machine.ctl("join", "--force", token)
        self.site.log.append(f"{application.user} joins on {application.name}: {result.returncode}")

    def revoke(self):
        cluster = self.model.current
        server = self.pick(each for each in self.members if each.runs and each.ca_key)
        application = self.pick(a for a in self.site.applications if a.key in cluster.contents.admitted)
        if not server or not application:
            return False
        # Each misspelling is new, because the cluster knows a name once a hint has led to --force.
        name = f"{application.user[::-1]}{len(self.site.log)}" if self.chance(0.3) else application.user
        self.site.execute([command := Command(server, ["certificate", "revoke", "user", name])])
        is_confirmed = "Revoked all" in command.result.stderr
        require(name == application.user or not is_confirmed, "misspelling confirmed", name)
        self.model.warned |= {each.key for each in self.site.applications if each.user == name}
        crl, client = text_of(server.authority / "ca.crl"), application.copy()
        relatives = [s for s in self.site.servers if s in self.members or s.ca_key == server.ca_key]
        for each in relatives if crl else ():
            if is_confirmed and each is relatives[-1] and each in self.members[1:] and self.observe():
                is_hidden = each.runs and each.admits(client) and each.ask("health", "--strict")
                require(not is_hidden, "missing CRL unreported", each.name)
            directories = [each.authority]
            if "without SigningDirectory=" in command.result.stderr or not each.ca_key:
                directories += [each.etc / each.name] * ("SigningDirectory=" not in text_of(each.file))
            for directory in (directory for directory in directories if directory.exists()):
                (directory / "ca.crl").write_text(crl)
            if each.runs:
                each.start()
        cluster.revoked += [client] * is_confirmed
        self.follow_hints(command)

    # ---- machines and files ----

    def remove_member(self):
        name = self.pick(sorted(self.model.current.members))
        self.site.execute([command := Command(self.leader, ["member", "remove", name or "db-1", TIMEOUT])])
        self.follow_hints(command)

    def new_path(self, kind):
        return self.site.directory / f"{kind}-{len(self.site.log)}"

    def back_up(self):
        path, cluster = self.new_path("backup"), self.model.current
        if cluster.has_served and self.leader.ask("backup", path):
            self.backups.append(Backup(path, cluster.contents.copy(), self.leader.is_rotating, cluster))

    def save_ca(self):
        if not self.leader.ca_key or self.leader.is_rotating:
            return False
        self.authorities.append(shutil.copytree(self.leader.authority, self.new_path("authority")))

    def power_off(self, server=None):
        if sum(not each.is_off for each in self.site.servers) == 1:
            return False
        server = server or self.server()
        server.stop()
        server.is_off = True

    def lose_majority(self):
        for server in self.random.sample(self.members, (len(self.members) + 1) // 2):
            self.power_off(server)

    def power_on(self, server=None):
        server = server or self.pick(s for s in self.site.servers if s.is_off or s.cluster_id and not s.runs)
        if not server:
            return False
        server.is_off = False
        server.start()

    def reinstall(self):
        self.pick(self.site.servers).reinstall()

    def comment(self):
        server = self.server()
        if not server.file.exists():
            return False
        server.file.write_text("# Managed by Ansible\n" + server.file.read_text())

    def give_up_key(self):
        """Follows the guide's steps that remove the CA's key from machines. At least one member keeps the
        key."""
        signers = [each for each in self.members if each.runs and each.ca_key and not each.is_unfinished]
        if len(signers) < 2 or any(each.is_rotating for each in self.site.servers):
            return False
        for server in self.random.sample(signers, self.pick([1, len(signers) - 1])):
            secret = server.ca_key.splitlines()[2]
            if (server.authority / "ca.crl").exists():
                shutil.copy(server.authority / "ca.crl", server.etc / server.name)
            shutil.rmtree(server.authority)
            server.file.write_text(re.sub("SigningDirectory=.*\n", "", server.file.read_text()))
            server.start()
            copies = [path for path in (server.etc / server.name).iterdir() if secret in text_of(path)]
            require(not copies, "stray key", copies)
