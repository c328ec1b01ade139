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


@pytest.mark.parametrize(
    "source, command, said",
    [
        ("yes ''", "import -", "32 MiB without a key"),
        ("yes '[]'", "import -", "32 MiB without a key"),
        (f"""echo '{{"other": ['; yes '"{"x" * 100}",' """, "import -", "32 MiB without a key"),
        ("""printf '["'; yes | tr -d '\\n'""", "import -", "more than 25194496 bytes"),
        ("yes '['", "import -", "more than 32 deep"),
        ("yes", "certificate show", "8 MiB"),
    ],
    ids=["blanks", "empty exports", "other data", "string", "nesting", "certificate"],
)
def test_the_refusal_of_an_endless_pipe_names_the_limit(raftkvctl, source, command, said):
    assert said in refusal("sh", "-c", f'({source}) | "$@" {command}', "sh", *raftkvctl)


@pytest.mark.parametrize("command, member", [("import -", "items"), ("txn", "operations")])
@pytest.mark.parametrize(
    "start, said",
    [(start, "more than 1000 characters") for start in ("", "-0.", "1e", '{"key": ', '{"a": [1, ')]
    + [("""{'"': """, "double quotes")],
)
def test_an_overlong_number_is_refused_at_once(raftkvctl, command, member, start, said):
    assert said in refusal(*raftkvctl, *command.split(), input=f'{{"{member}": [{start}{"1" * 8000000}')


def test_json_with_a_no_break_space_is_refused_with_the_cause(raftkvctl):
    words = '{ "items" : [ { "key" : "a" , "value" : "b" } ] }'.split()
    for place in range(1, len(words)):
        text = " ".join([*words[:place], "\xa0", *words[place:]])
        assert "no-break space" in refusal(*raftkvctl, "import", "-", input=text), text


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


@pytest.mark.parametrize("files, size", [(1, 4 << 20), (500, 0)])
def test_doubled_links_do_not_multiply_files_without_limit(raftkvctl, directory, files, size):
    for level in range(12):
        (directory / str(level)).mkdir()
        for name in "ab":
            (directory / str(level) / name).symlink_to(f"../{level + 1}")
    (directory / "12").mkdir()
    for number in range(files):
        (directory / "12" / str(number)).write_bytes(bytes(size))
    push = *raftkvctl, "push", directory / "0", "app/", "--dry-run", "--dereference"
    assert "at most 200000 files and 256 MiB" in refusal("prlimit", f"--fsize={512 << 20}", *push)


def test_a_push_does_not_descend_without_limit(raftkvctl, directory):
    (directory / ("d/" * 200)).mkdir(parents=True)
    assert "64 directories deep" in refusal(*raftkvctl, "push", directory / "d", "app/", "--yes")


def test_a_watch_of_very_many_keys_names_the_limit(raftkvctl):
    assert "the limit is 128" in refusal(*raftkvctl, "watch", *map(str, range(50000)))


@pytest.mark.parametrize("kind, limit", [("role", 65), ("user", 33)])
def test_too_many_arguments_name_the_limit(raftkvctl, kind, limit):
    assert f"at most {limit} arguments" in refusal(*raftkvctl, kind, "set", *["read:"] * 100)


def test_a_configuration_is_not_read_past_many_complaints(directory):
    (file := directory / "node.conf").write_text("[Node]\n" + "".join(f"K{n}=1\n" for n in range(50000)))
    assert "limit of 1000 errors and warnings" in refusal(RAFTKVD, f"--config={file}", "--check-config", "n")


SETTINGS = {
    "blanks.env": (f"A=a{' ' * 200000}b\n", "500 blanks in a row"),
    "other-blanks.env": ("A=a" + "\xa0\f" * 200000 + "b\n", "500 blanks in a row"),
    "comments.env": ("#\n" * 4000000, "200000 lines"),
    "many.json": (f"[{'[[]],' * 1600000}1]", "200000 names and values"),
    "deep.json": ("[" * 100000, "100 deep"),
}


@pytest.mark.parametrize("name", SETTINGS)
def test_load_settings_names_its_limits(directory, name):
    text, said = SETTINGS[name]
    (directory / name).write_text(text, encoding="utf-8")
    assert said in refusal("/usr/bin/python3", REPOSITORY / "examples/load-settings", "a/", directory / name)
