"""The random administrator's machine outside the cluster. It runs long-lived clients and rehearsals."""

import shutil
from contextlib import suppress

from lib.administrator.model import CLUSTER_KEY, Fault, require
from lib.administrator.site import TIMEOUT, Command, Server
from lib.machines import files_of
from lib.residents import Archiver, Reader
from lib.waiting import GaveUp, wait_until


class BackupHost:
    def __init__(self, site):
        self.site, self.server = site, Server(site.add_machine())
        self.machine, self.reader, self.archiver = self.server.machine, None, None
        self.endpoints = ",".join(f"{server.address}:4711" for server in site.servers)
        self.met = None  # the cluster that all its clients have used last

    def stop_clients(self):
        for client in filter(None, [self.reader, self.archiver]):
            client.close()
        shutil.rmtree(self.machine.directory / "archive", ignore_errors=True)
        self.reader = self.archiver = self.met = None

    def reinstall(self):
        self.stop_clients()
        self.server.reinstall()

    def reaches(self, cluster, *options):
        return cluster.id in self.machine.ctl("--timeout=2", *options, "get", CLUSTER_KEY).stdout

    def use(self, cluster, invite):
        """Connects this host's clients to the only serving cluster. The host joins again if it has no
        access."""
        if self.met is cluster and self.reader.read() == cluster.id:
            return
        if not self.reaches(cluster, f"--endpoints={self.endpoints}"):
            self.stop_clients()
            token = invite("--user=admin")
            if not token or self.machine.ctl("join", "--force", token).returncode != 0:
                return
        self.reader = self.reader or Reader(self.machine, self.endpoints, CLUSTER_KEY)
        self.archiver = self.archiver or Archiver(self.machine, self.endpoints)
        try:
            wait_until("they use it", lambda: len(self.residents_in(cluster)) == 2, limit=10)
            self.met = cluster
        except GaveUp:
            self.stop_clients()

    def residents_in(self, cluster):
        is_archived = self.archiver.clusters[-1:] == [int(cluster.id)]
        return ["program"] * (self.reader.read() == cluster.id) + ["archiver"] * is_archived

    def check_it_avoids(self, old, leader, new_servers):
        """Checks that the clients do not return to `old`, even while the new cluster is stopped."""
        named = f"--endpoints={leader.address}:4711"
        strays = ["command"] * self.reaches(old, named)
        strays += ["lock"] * (self.machine.ctl(named, TIMEOUT, "lock", "job", "--", "true").returncode == 0)
        for server in new_servers:
            server.stop()
        with suppress(GaveUp):
            wait_until("they go back", lambda: len(self.residents_in(old)) == 2, limit=3)
        strays += self.residents_in(old)
        for server in new_servers:
            server.start()
        if strays:
            raise Fault("client went back", " ".join(strays))

    def rehearse(self, cluster, authority, options, killed_at):
        """Rehearses a restore. Returns False if no backup could be taken."""
        server, backup = self.server, self.machine.directory / "backup"
        if not self.reaches(cluster) or self.machine.ctl(TIMEOUT, "backup", backup).returncode != 0:
            return False
        places = self.machine.home, self.machine.etc, self.machine.data
        before = files_of(*places)
        restore = Command(server, ["init", f"--restore={backup}", f"--authority={authority}", *options])
        if killed_at:
            self.site.execute([Command(server, restore.words, killed_at=killed_at)])
        if server.is_unfinished or not server.runs:
            self.site.execute([restore])
            require(restore.result.returncode == 0, "rehearsal refused", restore.hazards)
        self.require_unchanged(before, files_of(*places), "rehearsal changed files")
        self.site.execute([Command(server, ["leave", "--yes", "--force"])])
        self.require_unchanged(before, files_of(*places), "end of rehearsal changed files")
        require(not server.ca_key and not server.cluster_id, "rehearsal not ended", server.name)
        records = list(self.machine.home.rglob(cluster.record))
        require(not records, "rehearsal replaced the cluster", records)
        return None

    @staticmethod
    def require_unchanged(before, after, kind):
        changed = [path.name for path in before if before[path] != after.get(path)]
        require(not changed, kind, changed)
