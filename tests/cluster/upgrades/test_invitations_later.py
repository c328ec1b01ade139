"""A cluster that 0.2.0 has set up gets renewal and invitations, as the manual says."""

import os

from documents import blocks, section
from lib.cluster import RAFTKVCTL, environment, run
from lib.machines import write
from lib.processes import start_process
from lib.releases import build_release
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

WITHOUT_INVITATIONS = "25ad945d"


def shell(machine, script, programs):
    variables = machine.variables | {"PATH": f"{programs}:{os.environ['PATH']}"}
    script = f"set -o pipefail; systemctl() {{ :; }}; {script}"
    result = run(*machine.enter, "bash", "-ec", script, variables=variables)
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_a_cluster_with_certificates_by_hand_gets_renewal_and_invitations(network):
    old, first, second = build_release(WITHOUT_INVITATIONS), network.add(), network.add()
    write(first.directory / "etc/group", "raftkv:x:4711:")
    write(first.etc / "db1.conf", "[Node]", "ListenClients=192.0.2.11:4711",
          "ListenPeers=192.0.2.11:4712", "Bootstrap=yes")  # fmt: skip
    for words in ("authority", "node db1 --address=192.0.2.11", "user admin"):
        shell(first, f"raftkvctl certificate {words}", old / "src/client")
    journal = first.directory / "db1.journal"
    daemon = [old / "src/daemon/raftkvd", "db1"]
    first.nodes["db1"] = start_process(daemon, journal, environment(**first.variables), first.enter)
    wait_until("it serves", lambda: " is ready" in journal.read_text() or first.nodes["db1"].poll())
    assert first.nodes["db1"].poll() is None, journal.read_text()
    first.ok("put", "key", "value")
    first.stop("db1")

    guide = section("docs/reference/manual-certificates.md", "## Add renewal and invitations")
    _, on_each_node, for_users = blocks(guide, "sh")
    shell(first, on_each_node, RAFTKVCTL.parent)
    first.launch("db1")
    shell(first, for_users, RAFTKVCTL.parent)
    renewed = first.ctl("certificate", "renew", "--endpoints=192.0.2.11:4711")
    assert (renewed.returncode, renewed.stderr) == (0, ""), "the node renews it, and not the CA's directory"

    command = ["join", first.ok("invite", second.name)["token"]]
    second.ok(*command)
    second.launch(second.name)
    assert second.ok(*command)["finished"] and second.ok("get", "key")["value"] == "value"
