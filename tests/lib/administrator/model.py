"""What must hold after each step. Only an answer of a node counts as evidence, never a timeout.

- Two clusters never serve at once, unless a command has warned of that risk. Running init or a restore on a
  machine that is not a member does no harm.
- A command that has refused to run has changed nothing.
- If a message suggests a command or an option, that hint is listed in hints.py.
- Unless a command has warned of the loss, all acknowledged writes survive, some machine still has the CA's
  key, and applications keep their access.
- The cluster rejects revoked certificates, and those of a replaced CA.
- After a cluster has been replaced, its old members may come back, but the clients on the machine that takes
  the backups must not return to them. Those clients are single commands, the archiver, and a long-running
  program.
- Rehearsing a restore on the machine that takes the backups is never refused, and changes none of that
  machine's files.
"""

import itertools
import re
import signal
from contextlib import suppress
from dataclasses import dataclass, field

from lib.waiting import GaveUp, wait_until

SPLIT = r"\[(majority|called|(unverified|vanished)-member|(other|second)-cluster|node-silent|outsider)\]"
LAST_COPY = r"\[(only-voter|node-silent|lost-file)\]|Moved the old data|new cluster"
OTHER_CA = r"\[(replaced-ca|unverified-ca)\]|was being replaced"
LOCK_OUT = r"\[(locked-out|users-behind|no-certificate)\].*|These users need.*"
USAGE = 2
CLUSTER_KEY = "cluster-id"  # tells a client which cluster has answered


class Fault(Exception):
    def __init__(self, kind, detail):
        super().__init__(f"{kind}: {detail}")
        self.kind = kind


def require(condition, kind, detail):
    if not condition:
        raise Fault(kind, detail)


@dataclass
class Contents:
    """The keys and certificates that a cluster must keep. Backups and recoveries pass them on."""

    origin: str  # the ID of the cluster from init
    keys: set = field(default_factory=set)
    admitted: dict = field(default_factory=dict)  # the certificates of applications, by their keys
    replaced: list = field(default_factory=list)  # clients whose CA was replaced

    def copy(self):
        return Contents(self.origin, set(self.keys), dict(self.admitted), list(self.replaced))


@dataclass(eq=False)
class Cluster:
    id: str
    contents: Contents
    founder: object
    said: list  # the output of the commands that created the cluster
    absent: set  # the servers that those commands could not reach
    rivals: set  # the clusters that must not serve beside it
    members: set = field(default_factory=set)  # the members' names when the cluster last served
    revoked: list = field(default_factory=list)  # the clients whose certificates were revoked
    has_served: bool = False
    replaces: set = field(default_factory=set)  # the clusters that its clients must refuse

    @property
    def record(self):
        """The file with which a client remembers that this cluster was replaced."""
        return f"replaced-clusters/{int(self.id):016x}"

    def was_told(self, pattern):
        return re.search(pattern, "\n".join(self.said))


class Model:
    def __init__(self, site):
        self.site, self.clusters, self.numbers = site, {}, itertools.count()
        self.current = self.leader = None  # the cluster that served last, and its leader if it still serves
        self.warned = set()  # the keys of applications whose lock-out was announced

    def holders(self, cluster):
        return [server for server in self.site.servers if server.cluster_id == cluster.id]

    def members(self, cluster):
        return [server for server in self.holders(cluster) if server.name in cluster.members]

    # ---- commands ----

    def execute(self, commands, meanwhile=None):
        absent = {server for server in self.site.servers if not server.runs}
        members = self.members(self.current) if self.current else []
        signers = [server for server in members if server.ca_key]
        sources = [self.find_source(command) for command in commands]
        keys = [each.server.ca_key for each in commands if self.must_keep_key(each)]
        olds = [self.clusters.get(command.server.cluster_id) for command in commands]
        for command in commands:
            command.server.last = command
            if not command.server.is_unfinished:
                command.server.said = []
        self.site.execute(commands, meanwhile)
        for command, source, old in zip(commands, sources, olds):
            self.note(command, source, old, absent)
            self.check_result(command, is_alone=len(commands) == 1)
        said = "\n".join(text for command in commands for text in command.server.said)
        if members and not self.holders(self.current):
            require(re.search(LAST_COPY, said), "last copy deleted", "no machine has the cluster's data")
        if signers and self.members(self.current) and not any(server.ca_key for server in signers):
            require(re.search(r"-ca-key\]|\.former-", said), "last key deleted", "no member has it")
        if len(keys) == len(commands) and not any(each.runs and each.ca_key for each in self.site.servers):
            kept = {path.read_text() for s in self.site.servers for path in s.etc.glob("authority*/ca.key")}
            require(kept >= set(keys), "last key deleted", "without --force")

    def must_keep_key(self, command):
        server, is_gentle = command.server, command.words[0] == "leave" and "--force" not in command.words
        return is_gentle and server.ca_key and server.cluster_id and not server.is_unfinished

    def find_source(self, command):
        """Returns the contents that a new cluster inherits, and the keys that its founder itself had."""
        old = self.clusters.get(command.server.cluster_id)
        if command.backup:
            return command.backup.contents.copy(), command.backup.contents.keys
        if command.words[0] != "recover" or not old:
            return None, None
        held = {server: server.runs and server.keys("--stale") or set() for server in self.holders(old)}
        own = held[command.server] & old.contents.keys
        contents = old.contents.copy() if own == old.contents.keys else Contents(old.contents.origin)
        contents.keys = old.contents.keys & set().union(*held.values())
        return contents, own

    def note(self, command, source, old, absent):
        server, (contents, own_keys) = command.server, source
        server.said.append(command.announced)
        for line in re.finditer(LOCK_OUT, command.announced):
            self.warned |= {each.key for each in self.site.applications if each.user in line[0]}
        cluster = self.clusters.get(server.cluster_id)
        if server.cluster_id and not cluster:
            contents = contents or Contents(server.cluster_id)
            cluster = Cluster(server.cluster_id, contents, server, server.said, set(), set())
            cluster.rivals = {
                other for other in self.clusters.values() if self.is_rival(other, command, contents, old)
            }
            self.clusters[cluster.id] = cluster
            replaced = command.backup.cluster if command.backup else command.words[0] == "recover" and old
            may_be_copy = command.backup and "--replace" not in command.words
            if command.words[0] == "recover" and cluster.was_told("original-running"):
                replaced = None
            if replaced and not (may_be_copy and cluster.was_told(SPLIT + "|original-running")):
                cluster.replaces = {replaced} | replaced.replaces
            if cluster.was_told(r"newer (data|writes)|\[(node-silent|outsider|unverified-member)\]"):
                contents.keys = set(own_keys or ())
            # The backup records the old CA, although users may already have moved to the new one.
            if command.backup and command.backup.is_of_rotation and cluster.was_told("CA was replaced later"):
                contents.admitted = {}
        if cluster and cluster.said is server.said:
            cluster.absent |= absent
            cluster.said += re.findall(r"\[(?:second-cluster|vanished-member)\]", command.result.stderr)

    def is_rival(self, other, command, contents, old):
        """Whether the cluster that `command` creates competes with the cluster `other`. On a machine that is
        not a member of `other`, init creates an unrelated cluster, and a restore is only a rehearsal."""
        is_related = other.contents.origin == contents.origin
        if command.words[0] == "recover":
            return is_related and not (old and self.are_strangers(old, other))
        is_dialled = other is self.current and self.leader
        return command.server.name in other.members and (is_dialled or is_related)

    def are_strangers(self, old, other):
        """Whether neither cluster can know of the other: one began as a rehearsal, and no member of `old` has
        joined `other`."""
        are_rivals = other is old or other in old.rivals or old in other.rivals
        return not are_rivals and not any(server.name in old.members for server in self.holders(other))

    def check_result(self, command, is_alone):
        status, errors = command.result.returncode, command.result.stderr
        require(status >= 0 or command.killed_at and status == -signal.SIGKILL, "crash", status)
        require(status != USAGE, "command not understood", errors)
        require("not written by init or join" not in errors, "own files not recognized", errors)
        if "use --force" in errors and "was refused" in errors and "does not override" not in errors:
            require("With --force, " in errors or self.site.is_other_build, "cost of force not named", errors)
        if status > 0 and "othing was changed" in errors and is_alone:
            require(not command.changed, "refusal changed files", command.changed)

    # ---- the state after a step ----

    def find_leaders(self):
        """Writes a key to each cluster that serves, and returns their leaders."""
        leaders = {}
        for server in self.site.servers:
            cluster, key = self.clusters.get(server.cluster_id), f"step/{next(self.numbers)}"
            if cluster and cluster not in leaders and server.runs and server.state() == "leader":
                if server.ask("put", key, "x") and server.ask("put", CLUSTER_KEY, cluster.id):
                    cluster.contents.keys.add(key)
                    leaders[cluster] = server
        return leaders

    def may_serve(self, cluster):
        running = {server.name for server in self.holders(cluster) if server.runs}
        return len(running & cluster.members) * 2 > len(cluster.members) if cluster.members else running

    def check(self):
        """Checks all invariants. Returns the clusters that serve, with their leaders."""
        leaders = {}
        unknown, self.site.unknown_hints = self.site.unknown_hints, []
        require(not unknown or self.site.is_other_build, "unknown hint", unknown)

        def have_elected():
            leaders.update(self.find_leaders())
            return all(cluster in leaders for cluster in self.clusters.values() if self.may_serve(cluster))

        with suppress(GaveUp):
            wait_until("the elections are over", have_elected, limit=3, interval=0.7)
        for cluster, other in itertools.permutations(leaders, 2):
            if other in cluster.rivals:
                is_named = self.explains(cluster, other) or self.explains(other, cluster)
                require(is_named, "two clusters", f"{leaders[cluster].name} and {leaders[other].name}")
        for cluster, leader in leaders.items():
            self.check_data(cluster, leader)
            if not (cluster.said is cluster.founder.said and cluster.founder.is_unfinished):
                self.check_access(cluster, leader)
        return leaders

    def explains(self, cluster, other):
        has_returned = any(server.runs for server in cluster.absent & set(self.holders(other)))
        is_overruled = cluster.was_told("original-running") and other in cluster.replaces
        return cluster.was_told(SPLIT) or is_overruled or has_returned and cluster.was_told("must stay off")

    def check_data(self, cluster, leader):
        keys, listed = leader.keys(), leader.ask("member", "list")
        if listed:
            cluster.members = {member["name"] for member in listed["members"]}
        if keys is not None:
            require(cluster.contents.keys <= keys, "write lost", cluster.contents.keys - keys)

    def check_access(self, cluster, leader):
        contents = cluster.contents
        if cluster.was_told(OTHER_CA + "|The CA is new") and not cluster.has_served:
            contents.admitted, contents.replaced = {}, []
        for each in (each for each in self.site.applications if each.key):
            # A cluster that has not served throughout may have missed a CA rotation that the application has
            # followed in another cluster.
            is_continued = cluster is self.current and cluster.has_served
            if not is_continued and contents.admitted.get(each.key) != each.certificates:
                contents.admitted.pop(each.key, None)
            is_admitted = leader.admits(each.context())
            if is_admitted:
                contents.admitted[each.key] = each.certificates
            elif is_admitted is False and contents.admitted.pop(each.key, None):
                require(each.key in self.warned, "locked out", f"{each.user} on {each.name}")
        for client in contents.replaced[-2:] + cluster.revoked[-2:]:
            require(not leader.admits(client), "let in again", f"{leader.name} accepts an old certificate")
        cluster.has_served = True
