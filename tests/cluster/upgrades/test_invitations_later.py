"""A cluster that 0.2.0 has set up gets renewal and invitations, as the manual says."""

import os

from documents import blocks, section
from lib.cluster import RAFTKVCTL, run
from lib.small_disks import needs_mounts

pytestmark = needs_mounts

WITHOUT_INVITATIONS = "25ad945d"


def shell(machine, script, programs):
    variables = machine.variables | {"PATH": f"{programs}:{os.environ['PATH']}"}
    script = f"set -o pipefail; systemctl() {{ :; }}; {script}"
    result = run(*machine.enter, "bash", "-ec", script, variables=variables)
    assert result.returncode == 0, result.stderr
    return result.stdout


def test_a_cluster_with_certificates_by_hand_gets_renewal_and_invitations(unpack_recording, network):
    recording = unpack_recording("by-hand", WITHOUT_INVITATIONS)
    first, second = recording.add_machine(network), recording.add_machine(network)
    guide = section("docs/reference/by-hand.md#certificates", "## Add renewal and invitations")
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
