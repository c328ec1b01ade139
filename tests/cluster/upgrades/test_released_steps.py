"""The set-up commands report the same steps as in the latest release. All else goes to standard error."""

import re
from contextlib import closing

from lib.cluster import RAFTKVD
from lib.machines import Network, write
from lib.releases import LATEST, build_release
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

VARYING = r"(?<=raftkvctl join )\S+|\b[0-9a-f]{16}\b|\d+"


def steps_of_a_lifetime(network, programs, backup):
    first, second, third, guest, application, spare = machines = [network.add() for _ in range(6)]
    for machine in machines:
        machine.use_programs(programs)
        write(machine.etc / f"{machine.name}.conf.d/patient.conf", "[Raft]", "ElectionTimeoutSec=2s")
    steps = []

    def run(machine, *command):
        result = machine.ok(*command)
        steps.extend(f"{command[0]}: {step}" for step in result["steps"])
        if not result["finished"]:
            machine.launch(machine.name)
            run(machine, *command)

    run(first, "init")
    run(guest, "join", first.ok("invite", guest.name)["token"])
    run(guest, "leave", "--yes")
    for machine in second, third:
        run(machine, "join", first.ok("invite", machine.name)["token"])
    run(first, "certificate", "rotate", "--yes", f"--timeout={LIMIT:.0f}")
    first.ok("role", "set", "app", "read:app/")
    run(application, "join", first.ok("invite", "--user=shop", "--role=app")["token"])
    first.ok("backup", backup)
    run(spare, "init", "--copy", f"--restore={backup}")

    first.ok("member", "remove", third.name)
    third.wait_until_it_has_left()
    for machine in first, second:
        machine.stop(machine.name)
    run(third, "leave", "--yes")

    file = first.etc / f"{first.name}.conf"
    file.write_text(re.sub("SigningDirectory=.*\n", "", file.read_text()))
    run(first, "recover", "--yes", "--force")
    wait_until("it serves", lambda: first.ctl("put", "key", "value").returncode == 0)
    return [re.sub(VARYING, "N", step.replace(str(network.directory), "")) for step in steps]


def test_init_join_leave_rotate_restore_and_recover(directory):
    outputs = []
    for name, programs in ("released", build_release(LATEST) / "src"), ("current", RAFTKVD.parents[1]):
        with closing(Network(directory / name)) as network:
            outputs.append(steps_of_a_lifetime(network, programs, directory / name / "backup"))
    assert outputs[1] == outputs[0]
