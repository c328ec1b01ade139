"""The recipe for restic in docs/guide/backups.md, on machines without systemd."""

import re
import shutil
from contextlib import contextmanager

import pytest

from documents import blocks, document
from lib.cluster import BUILD, environment, run
from lib.machines import add_user, form_cluster, stop, write
from lib.other_systems import place
from lib.processes import start_child
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = [needs_mounts, pytest.mark.skipif(not shutil.which("restic"), reason="needs restic")]

TEXT = document("docs/guide/backups.md#object-storage")
VARIABLES, UNIT = blocks(TEXT, "ini")
SET_UP, REBUILD = (re.findall(r"^\S+# (.*)", block, re.M) for block in blocks(TEXT, "console"))
RCLONE = place(BUILD) / "rclone/bin/rclone"


def shell(machine, *commands):
    variables = machine.variables | {"PATH": f"{machine.raftkvctl.parent}:{machine.variables['PATH']}"}
    return run(*machine.enter, "bash", "-ec", "\n".join(commands), variables=variables)


def run_the_unit(machine):
    [file] = re.findall("^EnvironmentFile=(.*)", UNIT, re.M)
    commands = re.findall("^ExecStart=(.*)", UNIT.replace("\\\n", ""), re.M)
    return shell(machine, f"set -a; . {file}; mkdir -p /var/lib/send-backup", *commands)


@contextmanager
def in_directory(machine, directory):
    yield directory


@contextmanager
def in_s3(machine, directory):
    keys = ",".join(re.findall("^AWS_.*=(.*)", VARIABLES, re.M))
    serve = RCLONE, "serve", "s3", "--addr=192.0.2.11:9000", f"--auth-key={keys}", directory
    with start_child([*machine.enter, *serve], env=environment(**machine.variables)) as server:
        try:
            wait_until("it listens", lambda: ":9000" in shell(machine, "ss -Hltn").stdout)
            yield "s3:http://192.0.2.11:9000/backups/raftkv"
        finally:
            server.kill()


WITH_RCLONE = [pytest.mark.long, pytest.mark.skipif(not RCLONE.exists(), reason="needs micromamba, for S3")]


@pytest.mark.parametrize("storage", [in_directory, pytest.param(in_s3, marks=WITH_RCLONE)])
def test_a_cluster_is_rebuilt_from_a_repository_of_restic(network, directory, storage):
    [member], new = form_cluster(network, 1), network.add()
    shop = add_user(network, member, "shop")
    shop.ok("put", "app/colour", "secret-blue")
    (stored := directory / "stored").mkdir()
    with storage(member, stored) as repository:
        for machine in member, new:
            text = re.sub("(?<=RESTIC_REPOSITORY=).*", str(repository), VARIABLES)
            write(machine.directory / "etc/send-backup.env", text, mode=0o600)
        assert run_the_unit(member).returncode != 0 and member.ok("status")["last_backup"] == 0
        for result in shell(member, SET_UP[0]), run_the_unit(member):
            assert result.returncode == 0, result.stderr
        assert member.ok("status")["last_backup"] > 0
        assert run("grep", "-r", "-e", "secret-blue", "-e", "PRIVATE KEY", stored).returncode == 1
        stop(member)
        begun = shell(new, *REBUILD[:-1])
        assert begun.returncode == 0, begun.stderr
    new.launch(new.name)  # without systemd, init is repeated once the node runs
    finished = shell(new, "cd /var/lib/saved", *REBUILD[-2:])
    assert "users keep their certificates" in finished.stdout, finished.stderr
    assert shop.ok("--endpoints=192.0.2.12:4711", "get", "app/colour")["value"] == "secret-blue"
