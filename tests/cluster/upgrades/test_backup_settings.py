"""The latest release and this one restore each other's backups, even with fields that they do not know."""

import re
import shutil

import pytest

from lib.cluster import RAFTKVCTL, environment
from lib.machines import add_user, set_up, stop, write
from lib.processes import start_process
from lib.releases import LATEST, TOO_OLD, build_release
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

INIT = ["init", "--address=127.0.0.1"]


def test_the_latest_release_restores_users_with_revocations_and_later_changes(network, directory):
    first = network.add()
    set_up(first, "init", "--lifetime=30d")
    first.ok("role", "set", "app", "read-write:app/")
    command = [RAFTKVCTL, "archive", directory / "archive"]
    archiver = start_process(command, directory / "archiver", environment(**first.variables), first.enter)
    wait_until("there is a base", lambda: list(directory.glob("archive/*.base")))
    add_user(network, first, "shop").ok("leave", "--yes")
    first.ok("certificate", "revoke", "user", "shop")
    first.ok("put", "key", "value", "--ttl=1h")
    first.ok("backup", directory / "backup")
    comparison = ["diff", f"--source={directory / 'archive'}", "key"]
    wait_until("the key is archived", lambda: first.ctl(*comparison).returncode == 0)
    archiver.terminate()
    archiver.wait(LIMIT)
    authority = f"--authority={shutil.copytree(first.etc / 'authority', directory / 'saved')}"
    stop(first)

    for source in "backup", "archive":
        old = network.add()
        old.use_programs(build_release(LATEST) / "src")
        restore = [*INIT, "--replace", f"--restore={directory / source}", authority]
        old.launch(old.ok(*restore)["name"])
        assert old.ok(*restore)["finished"]
        assert old.ok("get", "key")["value"] == "value"
        assert [user["name"] for user in old.ok("user", "list")["users"]] == ["admin", "shop"]


@pytest.mark.parametrize(
    "release, lifetime, copied",
    [(TOO_OLD, None, None), (TOO_OLD, "1h", "1h"), (LATEST, "0", "0s"), (None, "0", "0s")],
)
def test_a_restore_copies_the_lifetime_of_tokens_unless_it_is_the_former_default(
    network, directory, release, lifetime, copied
):
    first = network.add()
    if release:
        first.use_programs(build_release(release) / "src")
    if lifetime:
        write(first.etc / "conf.d/tokens.conf", "[Node]", f"EtcdTokenLifetimeSec={lifetime}")
    set_up(first, *INIT)
    first.ok("backup", directory / "backup")
    command = [RAFTKVCTL, "archive", directory / "archive"]
    archiver = start_process(command, directory / "archiver", environment(**first.variables), first.enter)
    wait_until("there is a base", lambda: list(directory.glob("archive/*.base")))
    archiver.terminate()
    archiver.wait(LIMIT)
    for source in "backup", "archive":
        second = network.add()
        second.ok(*INIT, f"--restore={directory / source}", "--copy")
        settings = (second.etc / f"{second.name}.conf").read_text()
        assert re.findall("EtcdTokenLifetimeSec=(.*)", settings) == ([copied] if copied else []), source
