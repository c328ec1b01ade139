"""Inputs far past their limits are refused quickly, in little memory, and with the limit's name."""

import subprocess

import pytest

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.ctl import over_tcp
from lib.small_disks import needs_mounts, own_mounts
from lib.waiting import SANITIZED

pytestmark = pytest.mark.skipif(SANITIZED, reason="the sanitizers need more memory")
CAPPED = ["prlimit", f"--data={256 << 20}", "--cpu=10"]


def refusal(*command, **options):
    result = run(*CAPPED, *command, **options)
    assert 0 < result.returncode < 128, result.stderr
    return result.stderr


@pytest.fixture
def raftkvctl(cluster):
    return RAFTKVCTL, *over_tcp(cluster.leader()).where


@pytest.mark.parametrize("words", [["put", "key", "-"], ["txn"], ["import", "-"], ["check", "-"]])
@pytest.mark.parametrize("source", ["yes", "yes '['", "cat /dev/zero"])
def test_a_pipe_that_never_ends_is_refused(raftkvctl, words, source):
    with subprocess.Popen(f"exec {source}", shell=True, stdout=subprocess.PIPE) as endless:
        result = subprocess.run([*CAPPED, *raftkvctl, *words], stdin=endless.stdout, capture_output=True)
        endless.kill()
    assert 0 < result.returncode < 128 and result.stderr.startswith(b"raftkvctl: ")


@needs_mounts
def test_an_endless_tail_after_a_backup_does_not_fill_the_disk(raftkvctl, directory):
    run(*raftkvctl, "backup", directory / "backup", check=True)
    (small := directory / "small").mkdir()
    script = f'cat {directory}/backup /dev/zero | TMPDIR={small} "$@" import -'
    assert "half of the free space" in refusal(*own_mounts(small), "sh", "-c", script, "sh", *raftkvctl)


@pytest.mark.parametrize("target, said", [(".", "Too many levels"), ("../{}", "at most 10000 links")])
def test_cycles_and_doubled_links_end_a_push(raftkvctl, directory, target, said):
    for level in range(31):
        (directory / str(level)).mkdir()
        for name in "ab" if level < 30 else "":
            (directory / str(level) / name).symlink_to(target.format(level + 1))
    assert said in refusal(*raftkvctl, "push", directory / "0", "app/", "--yes", "--dereference")


@pytest.mark.parametrize("kind, limit", [("role", 65), ("user", 33)])
def test_too_many_arguments_name_the_limit(raftkvctl, kind, limit):
    assert f"at most {limit} arguments" in refusal(*raftkvctl, kind, "set", *["read:"] * 100)


def test_a_configuration_is_not_read_past_many_complaints(directory):
    (file := directory / "node.conf").write_text("[Node]\n" + "".join(f"K{n}=1\n" for n in range(50000)))
    assert "limit of 1000 errors and warnings" in refusal(RAFTKVD, f"--config={file}", "--check-config", "n")


def test_load_settings_refuses_a_long_run_of_blanks(directory):
    (file := directory / "app.env").write_text(f"A=a{' ' * 200000}b\n")
    assert "500 blanks in a row" in refusal(
        "/usr/bin/python3", REPOSITORY / "examples/load-settings", "a/", file
    )
