"""Without systemd, the command that init, join and a restore print starts the node."""

import os
import shutil

import pytest

from lib.machines import set_up, stop, write
from lib.small_disks import needs_mounts

pytestmark = needs_mounts
ACCOUNT = 4711


@pytest.mark.parametrize("account", [0, ACCOUNT], ids=["root", "raftkv"])
def test_the_printed_command_has_a_data_directory(network, directory, account):
    first, second, restored = machines = [network.add(with_bus=False) for _ in range(3)]
    for machine in machines:
        if account == 0:
            machine.data.rmdir()  # only the packages create it
            continue
        write(machine.directory / "etc/passwd", f"raftkv:x:{account}:{account}::/:/bin/false")
        write(machine.directory / "etc/group", f"raftkv:x:{account}:")
        # The account may be unable to enter the build directory or the test's, but it can enter /var/lib.
        shutil.copy(machine.raftkvd, machine.data.parent)
        start = f'exec setpriv --reuid={account} --regid={account} --clear-groups /var/lib/raftkvd "$@"'
        machine.raftkvd = write(machine.directory / "raftkvd", "#!/bin/sh", start, mode=0o755)
    set_up(first, "init")
    set_up(second, "join", first.ok("invite", second.name)["token"])
    first.ok("put", "key", "value")
    first.ok("backup", directory / "backup")
    stop(first, second)
    set_up(restored, "init", f"--restore={directory}/backup", "--copy")
    assert restored.ctl("get", "key").returncode == 0
    for machine in machines:
        status = os.stat(machine.data / machine.name)
        assert (status.st_uid, status.st_gid, status.st_mode & 0o707) == (0, account, 0o700)


def test_a_node_that_root_starts_can_rotate_the_ca_although_the_account_exists(network):
    machine = network.add(with_bus=False)
    write(machine.directory / "etc/passwd", f"raftkv:x:{ACCOUNT}:{ACCOUNT}::/:/bin/false")
    write(machine.directory / "etc/group", f"raftkv:x:{ACCOUNT}:")
    set_up(machine, "init")
    machine.ok("certificate", "rotate", "--yes")
