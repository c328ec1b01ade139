"""docs/reference/by-hand.md#recovery, followed on machines that init and join have set up."""

import re
import shutil

from documents import blocks, section
from lib.cluster import RAFTKVD, run
from lib.documented import block_by_hand
from lib.small_disks import needs_mounts

pytestmark = needs_mounts


def set_up(machine, *command):
    """Runs a set-up command, starts the node, and repeats the command, as is needed without systemd."""
    machine.ok(*command)
    machine.launch(machine.name)
    assert machine.ok(*command)["finished"]


def follow(block, **machines):
    """Runs the commands of a block of the page. A line without a prompt runs on nodeA."""
    for prompt, line in re.findall(r"^(?:(\w+)# )?(.+)$", block, re.MULTILINE):
        machine = machines[prompt or "nodeA"]
        line = re.sub(r"node[AC]", lambda name: machines[name[0]].name, line)
        program, *words = line.replace("/srv/", "/var/lib/").split()
        if program == "raftkvd" and len(words) == 1:
            machine.launch(*words)
        elif program == "raftkvd":
            confirmed = ["--yes"] if "--recover" in words else []
            run(*machine.enter, RAFTKVD, *confirmed, *words, check=True)
        elif words[0] == "invite":
            token = machine.ok(*words)["token"]
        elif words == ["join"]:
            if machine.nodes:
                machine.stop(machine.name)
            set_up(machine, "join", token)
        else:
            machine.ok(*words)


def add_and_check(member, empty):
    [block] = blocks(section("docs/guide/members.md#add-or-move-a-member", "## Add a node"), "console")
    follow(block.replace("db-1", "nodeA").replace("db-4", "nodeC"), nodeA=member, nodeC=empty)
    assert empty.ok("get", "greeting")["value"] == "hello"
    roles = {each["name"]: each["role"] for each in empty.ok("member", "list")["members"]}
    assert roles == {member.name: "voter", empty.name: "voter"}


def test_each_way_to_recover_fits_a_cluster_from_init(network):
    first, second, new = network.add(), network.add(), network.add()
    set_up(first, "init")
    set_up(second, "join", first.ok("invite", second.name)["token"])
    first.ok("put", "greeting", "hello")
    first.ok("backup", "/var/lib/raftkv.backup")

    follow(block_by_hand("## Replace a failed member"), nodeA=second, nodeC=first)
    add_and_check(second, first)

    for machine in first, second:
        machine.stop(machine.name)
    follow(block_by_hand("### Recover from the loss of a majority"), nodeA=second)
    add_and_check(second, first)

    for machine in first, second:
        machine.stop(machine.name)
    shutil.rmtree(first.data / first.name)
    follow(block_by_hand("### Restore a backup"), nodeA=first)
    add_and_check(first, second)

    # Restore on new machines, without the CA.
    for machine in first, second:
        machine.stop(machine.name)
    set_up(new, "init")
    new.stop(new.name)
    shutil.rmtree(new.data / new.name)
    shutil.copy(first.data.parent / "raftkv.backup", new.data.parent)
    follow(block_by_hand("### Restore a backup"), nodeA=new)
    add_and_check(new, network.add())
