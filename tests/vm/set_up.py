"""The scenario of the set-up commands: init, invite, join and certificate."""

from dataclasses import dataclass, field

from scenario import Scenario

# Each node has its own /etc/raftkv, /var/lib/raftkv and home directory, as on a machine of its own.
ENTER = """#!/bin/sh -e
root=/mnt/$1
shift
for directory in /etc/raftkv /var/lib/raftkv /root; do
    [ -d $root$directory ] || mkdir -p $root$directory
    mount --bind $root$directory $directory
done
exec "$@"
"""


def on_machine(name, command):
    return f"unshare -m /run/enter {name} {command}"


@dataclass(frozen=True)
class Known:
    tokens: dict = field(default_factory=dict)  # of the invited nodes, by name
    configured: tuple = ()  # the nodes whose init or join has written its files
    finished: tuple = ()  # and those for which it has finished
    has_written: bool = False


class SetUp(Scenario):
    """The nodes are db1, db2 ..., with TLS and access control."""

    ACTIVITIES = ["set_up"]

    def __init__(self, volume, size):
        super().__init__(volume, size, Known())
        self.names = [f"db{number}" for number in range(1, size + 1)]
        self.guest.run(f"cat > /run/enter << 'END'\n{ENTER}END\nchmod +x /run/enter")

    def ctl(self, name, words):
        return self.run_for_json(on_machine(name, f"raftkvctl --output=json --timeout=5 {words}"))

    def start_node(self, name):
        self.start(name, on_machine(name, f"raftkvd --bus=none {name}"))
        port = 5000 + 10 * int(name[2:])
        self.persist(f"{name} listens", lambda: self.guest.succeeds(f"netstat -ltn | grep -q :{port}"))

    def wait_until_healthy(self):
        health = on_machine("db1", "raftkvctl --timeout=5 health")
        self.persist("the cluster is healthy", lambda: self.guest.succeeds(health))

    def command_for(self, name):
        where = f"--address=127.0.0.1 --port=50{name[2:]}0"
        if name == "db1":
            return f"init --name=db1 {where}"
        if name not in self.known.tokens:
            self.remember(tokens={**self.known.tokens, name: self.ctl("db1", f"invite {name}")["token"]})
        return f"join {self.known.tokens[name]} {where}"

    def finish(self):
        """Takes the steps that have not succeeded yet. Without systemd, a command first writes its files, and
        finishes when it is repeated while the node runs."""
        for name in self.known.configured:
            self.start_node(name)
        for name in self.names:
            if name not in self.known.configured:
                self.ctl(name, self.command_for(name))
                self.remember(configured=(*self.known.configured, name))
                self.start_node(name)
            if name not in self.known.finished:
                assert self.ctl(name, self.command_for(name))["finished"]
                self.remember(finished=(*self.known.finished, name))

    # The activities

    def set_up(self):
        yield
        self.finish()
        self.ctl("db1", "certificate renew db1")

    # Checks

    def work(self):
        self.wait_until_healthy()
        self.ctl("db1", "put greeting hello")
        self.remember(has_written=True)

    def check(self):
        """An interrupted command can be repeated, and the nodes then form a cluster."""
        self.finish()
        self.wait_until_healthy()
        assert len(self.ctl("db1", "members")["members"]) == self.size
        if self.known.has_written:
            self.ctl("db1", "get greeting")
        assert self.guest.run("find /mnt/*/etc /mnt/*/root -type f -size 0") == ""

    def verify(self):
        self.kill()
        for name in self.names:
            self.run(on_machine(name, f"raftkvd --verify {name}"))
