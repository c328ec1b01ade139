"""The guides for emergencies, followed on a cluster from init."""

import shutil

from advice import check_advice
from documents import blocks, section
from lib.guide_reader import GuideReader, first_steps, steps
from lib.machines import form_cluster, purge, refusal, set_up, stop
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

DIFFERENT, BUSY = 6, 19
BACKUPS = "docs/guide/backups.md#take-backups"


def await_health(machine):
    wait_until("the cluster is healthy", lambda: machine.ctl("health", "--strict").returncode == 0)


def recover(machine):
    """Runs the guide's command for a lost majority, and returns the invitation tokens. Without systemd, the
    command asks for the node to be stopped, and later started."""
    [(_, command, _)] = steps(first_steps("recovery.md#lost-majority"))
    words = [*command.split()[1:], "--yes"]
    wait_until("it has no leader", lambda: machine.ctl("health", "--timeout=1").returncode != 0)
    wait_until("it knows that", lambda: "[leader]" not in machine.ctl(*words).stderr)
    assert "Stop it" in refusal(machine.ctl(*words), BUSY)
    stop(machine)
    check_advice(command, refusal(machine.ctl(*words), 0))
    machine.launch(machine.name)
    return machine.ok(*words)["tokens"]


def undo_a_mistake(reader, machine):
    point = str(machine.ok("put", "app/colour", "blue")["revision"])
    machine.ok("delete", "--prefix=app/")
    text = first_steps("recovery.md#undo-a-mistake").replace('"10 min ago"', point).replace("1041", point)
    (_, diff, _), (_, revert, _) = steps(text)
    assert reader.shell(machine.name, diff).returncode == DIFFERENT
    assert "reverted 1 key" in reader.type(machine.name, f"{revert} --yes")
    assert reader.type(machine.name, diff) == ""


def test_the_data_outlasts_a_mistake_a_machine_a_majority_and_the_cluster(network, directory):
    def local(text):
        return text.replace("/srv/", f"{directory}/")

    first, second, third, fourth = machines = [*form_cluster(network, 3), network.add()]
    shutil.copy(first.etc / "db-1.conf.d/patient.conf", fourth.etc / "db-4.conf.d")
    reader = GuideReader(machines)
    first.ok("put", "greeting", "hello")
    undo_a_mistake(reader, second)
    reader.follow(local(section(BACKUPS, "## Save the CA")))
    reader.type("db-2", local(blocks(section(BACKUPS, "## Take and check a backup"))[0]).splitlines()[0])

    stop(first)
    second.ok("get", "greeting")
    assert reader.follow(first_steps("members.md#replace-a-machine")) == "hello"
    await_health(fourth)

    stop(second, fourth)
    for name, token in recover(third).items():
        set_up(reader.machines[name], "join", token)
    await_health(third)

    stop(second, third, fourth)
    purge(first)
    reader.follow(local(first_steps("recovery.md#restore-a-backup")))
    reader.follow(section("docs/guide/members.md#add-or-move-a-member", "## Add a node"))
    assert fourth.ok("get", "app/colour")["value"] == "blue"


def test_a_later_member_is_recovered_beside_an_image_with_other_members(network, directory):
    [restored], later = form_cluster(network, 1), network.add()
    stop(restored)
    image = shutil.copytree(restored.data / restored.name, directory / "image")
    restored.launch(restored.name)
    set_up(later, "join", restored.ok("invite", later.name)["token"])
    later.ok("put", "after", "the image")
    later.ok("get", "after")
    stop(restored)
    shutil.rmtree(restored.data / restored.name)
    image.rename(restored.data / restored.name)
    restored.launch(restored.name)
    wait_until("it has met the later member", lambda: "other-cluster" in restored.alarms().values())

    advice = section("docs/reference/copies.md", "## Images with other members")
    assert "Stop the restored members" in advice
    stop(restored)
    set_up(restored, "join", recover(later)[restored.name])
    assert restored.ok("get", "after")["value"] == "the image"
