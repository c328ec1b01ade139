"""A rollout of firewall rules to a member's machine. The local node stays reachable whatever the rules
say."""

from contextlib import closing

from lib.cluster import assert_no_complaint, environment, run
from lib.machines import Network, form_cluster, write
from lib.processes import start_process
from lib.rollouts import INCOMPLETE
from lib.waiting import LIMIT, wait_until

RULES = """table ip rules {
chain out {
type filter hook output priority 0
ct state established accept
oif lo accept
RULE
}
}"""


def test_a_member_must_still_reach_another_member_if_it_did_before(directory):
    with closing(Network(directory)) as network:
        other, member = form_cluster(network, 2, with_bus=False)
        copy, journal = directory / "copy", write(member.directory / "pull.journal")

        def push(rule, *words):
            write(directory / "source/rules", "flush ruleset", RULES.replace("RULE", rule))
            return other.ctl("push", directory / "source", "firewall/", "--yes", *words)

        push("accept")
        load = ["nft", "-f", copy / "rules"]
        words = ["--timeout=8", "pull", "firewall/", copy, "--follow", "--one-at-a-time", "--", *load]
        pull = start_process(
            [member.raftkvctl, *words], journal, environment(**member.variables), member.enter
        )
        try:
            wait_until("it has the first copy", lambda: other.ctl("rollout").returncode == 0)
            assert push("tcp dport 25 drop", "--wait").returncode == 0
            result = push("drop", "--wait")
            assert result.returncode == INCOMPLETE and "over a new connection" in result.stdout
            member.ok("--endpoints=192.0.2.11:4711", "get", "firewall/rules")

            closed = write(directory / "closed", RULES.replace("RULE", "tcp dport 4711 drop"))
            assert run(*member.enter, "nft", "-f", closed).returncode == 0
            assert push("tcp dport { 25, 4711 } drop", "--wait").returncode == 0
        finally:
            pull.terminate()
            pull.wait(LIMIT)
        assert_no_complaint(journal.read_text())
