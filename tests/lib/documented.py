"""Carries out the commands that the manual gives for a disaster, on the nodes of a test."""

import shlex

from advice import check_advice
from documents import blocks, section
from lib.cluster import RAFTKVCTL, RAFTKVD, run

BY_HAND = "docs/reference/by-hand.md#recovery"


def block_by_hand(heading):
    return blocks(section(BY_HAND, heading))[0]

INCOMPLETE = 7  # the exit status of a command that has left something out


class Operator:
    """Who reads that page: its addresses, files and names become those of the test."""

    def __init__(self, cluster, backup=None, adapt=str):
        self.cluster = cluster
        self.backup = backup
        self.adapt = adapt

    def carry_out(self, heading, adding=()):
        """Then adds the nodes with these names again, empty. Returns what each command printed."""
        block, add = block_by_hand(heading), block_by_hand("## Add an empty node")
        return self._run_block(self.adapt(block) + "".join(add.replace("nodeC", name) for name in adding))

    def _run_block(self, block):
        return [self._command(shlex.split(line)) for line in block.splitlines()]

    def _command(self, words):
        if words[0] == "mv" and words[2].endswith(".old"):  # which a test may have deleted
            return self._node_of(words[1].removeprefix("/var/lib/raftkv/")).remove_data()
        if words[0] == "mv":
            data = self._node_of(words[1].removeprefix("/var/lib/raftkv/")).data
            return data.rename(data.with_name(words[2].removeprefix("/var/lib/raftkv/")))
        if words[0] == "raftkvctl":
            return self._raftkvctl(words[1:])
        assert words[0] == "raftkvd", words
        node = self._node_of(words[-1])
        if len(words) == 2:
            return node.start()
        options = [self._with_backup(word) for word in words[1:-1]]
        if "--recover" in options:
            options.append("--yes")  # a person is asked
        return raftkvd(node, *options, status=INCOMPLETE if options[0].startswith("--salvage") else 0)

    def _with_backup(self, word):
        return word.replace("/srv/raftkv.backup", str(self.backup))

    def _raftkvctl(self, words):
        if words[:2] == ["member", "add"]:
            words[3] = self._node_of(words[2]).peer_address
        running = [n.client_address for n in self.cluster.nodes if n.is_running()]
        where = [f"--endpoints={','.join(running)}"] if running else []
        result = run(RAFTKVCTL, *where, *[self._with_backup(word) for word in words])
        assert result.returncode == 0, result.stderr
        check_advice(f"raftkvctl {' '.join(words)}", result.stderr)
        return result.stdout

    def _node_of(self, name):
        return self.cluster.node(name)


def raftkvd(node, *options, status=0, **keywords):
    """Runs one of the tools on a node's directory; returns what it said on stdout and stderr."""
    result = run(RAFTKVD, f"--config={node.configuration}", *options, node.name, **keywords)
    assert result.returncode == status, result.stdout + result.stderr
    return result.stdout + result.stderr
