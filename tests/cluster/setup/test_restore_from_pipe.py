"""init --restore reads a backup from a pipe, and leaves no copy of it."""

import pytest

from lib.machines import form_cluster, refusal, set_up, stop
from lib.small_disks import needs_mounts

pytestmark = needs_mounts

ALREADY_EXISTS = 13


def after(producer):
    return "bash", "-o", "pipefail", "-c", f'{producer} | "$@"', "bash"


@pytest.mark.parametrize("path", ["-", "/dev/stdin"])
def test_only_a_whole_backup_in_a_pipe_changes_the_machine(network, directory, path):
    [member], spare = form_cluster(network, 1), network.add()
    backup, later, temporary = directory / "backup", directory / "later", spare.directory / "tmp"
    value = "x" * 100_000  # more than a pipe holds
    member.ok("put", "key", value)
    member.ok("backup", backup)
    member.ok("put", "key", "later")
    member.ok("backup", later)
    stop(member)
    temporary.mkdir()
    spare.variables["TMPDIR"] = str(temporary)
    restore = "init", "--replace", f"--restore={path}", "--force"

    for machine in member, spare:
        before = set(machine.directory.rglob("*"))
        for size in 0, 3, 70_000, backup.stat().st_size - 1:
            result = machine.ctl(*restore, wrapper=after(f"head -c {size} {backup}"))
            assert result.returncode > 0 and path.replace("-", "standard input") in result.stderr
            assert set(machine.directory.rglob("*")) == before

    set_up(spare, *restore, wrapper=after(f"cat {backup}"))
    assert spare.ok("get", "key")["value"] == value and not list(temporary.iterdir())

    member.ok(*restore, wrapper=after(f"cat {backup}"))
    assert "[other-backup]" in refusal(member.ctl(*restore, wrapper=after(f"cat {later}")), ALREADY_EXISTS)
