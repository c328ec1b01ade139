"""A push that needs several transactions, and its revert, reach the machines whole or not at all."""

import random
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from lib.cluster import RAFTKVCTL, environment, run
from lib.ctl import Ctl, printed_command
from lib.processes import start_child
from lib.protocol import raftkv
from lib.proxy import Proxy
from lib.pulling import Site, write_tree
from lib.releases import LATEST, build_release
from lib.waiting import LIMIT, wait_until

INVALID, COMPARE_FAILED = 10 + raftkv.ERROR_CODE_INVALID_ARGUMENT, 10 + raftkv.ERROR_CODE_COMPARE_FAILED
NO_SPACE = 10 + raftkv.ERROR_CODE_NO_SPACE
FILE_SIZE = 1500000  # a transaction holds two such files
SMALL = {name: "old" for name in ("a", "d/b", "d/c", "e")}
LARGE = {name: "x" * FILE_SIZE for name in SMALL}


@pytest.fixture
def site(make_cluster, directory):
    return Site(make_cluster(1), directory)


def revision_of(site):
    return site.ctl.json("list", site.prefix, "--keys-only")["revision"]


def undo_words(output):
    return [*printed_command(output, "To undo this: "), "--yes"]


@contextmanager
def halted(site, *words, files_read=0):
    """Starts a command that writes LARGE, and stops it halfway. Yields a function that sends the command a
    signal and resumes it."""

    def resume(number, status):
        process.send_signal(number)
        proxy.allow()
        process.send_signal(signal.SIGCONT)
        errors = process.communicate(timeout=LIMIT)[1]
        assert process.returncode == status, errors
        return errors

    with Proxy(int(site.cluster.nodes[0].client_address.rpartition(":")[2])) as proxy:
        proxy.allow((files_read + 2.1) * FILE_SIZE)
        command = [RAFTKVCTL, f"--endpoints={proxy.address}", f"--timeout={LIMIT}", *words]
        with start_child(command, env=environment(), stderr=subprocess.PIPE, text=True) as process:
            try:
                wait_until("the second batch has stalled", lambda: not proxy.passes.is_set())
                process.send_signal(signal.SIGSTOP)
                proxy.cut()
                assert [len(site.keys().get(name, "")) == FILE_SIZE for name in "ae"] == [True, False]
                yield resume
            finally:
                process.kill()


def halted_push(site, *words):
    site.push(SMALL)
    return halted(site, "push", write_tree(site.directory / "large", LARGE), site.prefix, "--yes", *words)


def assert_pulled(site, files):
    site.pull()
    is_equal = site.files() == files  # the files are too large for pytest to show a diff
    assert is_equal


def test_an_interrupted_push_is_rejected_until_it_is_finished(site):
    exclude = "--exclude=*-push"  # this pattern must not protect the push's marker
    with halted_push(site, exclude) as resume:
        resume(signal.SIGKILL, -signal.SIGKILL)
    for folder in ("", "d/"):
        assert "is not finished" in site.ctl("pull", site.prefix + folder, site.target, status=INVALID).stderr
    output = site.push(LARGE, exclude).stdout
    assert_pulled(site, LARGE)
    site.ctl(*undo_words(output))
    assert_pulled(site, SMALL)


def test_a_released_pull_rejects_half_a_push(site):
    old = [build_release(LATEST) / "src/raftkvctl/raftkvctl", *site.ctl.where]
    old += ["pull", site.prefix, site.target]
    with halted_push(site) as resume:
        assert run(*old).returncode == INVALID
        resume(signal.SIGCONT, 0)
    assert run(*old).returncode == 0


def test_an_interrupted_push_can_be_undone(site):
    with halted_push(site) as resume:
        errors = resume(signal.SIGTERM, -signal.SIGTERM)
    middle = revision_of(site)
    site.ctl(*undo_words(errors))
    assert_pulled(site, SMALL)
    said = site.ctl("revert", f"--to={middle}", f"--prefix={site.prefix}", "--yes").stderr
    assert "was not finished" in said
    site.pull(status=INVALID)


@pytest.mark.parametrize(("pushed", "options"), [("in parts", []), ("with its parent", ["--only-deleted"])])
def test_an_interrupted_revert_is_rejected_until_it_is_finished(site, pushed, options):
    if pushed == "in parts":  # two small pushes need no marker
        site.push(LARGE, "--exclude=d")
        site.push(LARGE)
    else:
        site.push({f"sub/{name}": value for name, value in LARGE.items()})
        site.prefix += "sub/"
    revert = ["revert", f"--to={revision_of(site)}", f"--prefix={site.prefix}", "--yes", *options]
    site.ctl("delete", f"--prefix={site.prefix}")
    with halted(site, *revert, files_read=len(LARGE)) as resume:
        resume(signal.SIGKILL, -signal.SIGKILL)
    site.pull(status=INVALID)
    site.ctl(*revert)
    assert_pulled(site, LARGE)


def test_a_large_push_is_undone_over_the_bus(site):
    """Root on a member uses D-Bus. With over 1,000 keys, the revert's conditions are on ranges."""
    bus = Ctl(f"--bus={site.cluster.bus.address}", "--node=nodeA")
    site.push(SMALL)
    output = site.push({f"d/{n}": "" for n in range(1100)}).stdout
    for count in (len(SMALL), 1100):
        output = bus(*undo_words(output)).stdout
        assert len(site.keys()) == count
        first = int(re.search(r"--to=(\d+)", output)[1]) + 1
        assert "unfinished-revert" in site.ctl("list", f"{site.prefix}/", f"--revision={first}").stdout


def test_a_revert_adds_no_key_to_a_prefix_that_was_never_pushed(site):
    for name, value in LARGE.items():
        site.ctl("put", site.prefix + name, "--file=/dev/stdin", input=value)
    revert = ["revert", f"--to={revision_of(site)}", f"--prefix={site.prefix}", "--yes"]
    site.ctl("delete", f"--prefix={site.prefix}")
    with halted(site, *revert, files_read=len(LARGE)):
        assert list(site.keys()) == ["a", "d/b"]


@pytest.mark.parametrize("size", [1, FILE_SIZE])
def test_a_second_push_stops_the_first(site, size):
    second = SMALL | {name: "y" * size for name in "xyz"}
    with halted_push(site) as resume:
        site.push(second)
        assert "has taken over" in resume(signal.SIGCONT, COMPARE_FAILED)
    assert_pulled(site, second)


def test_a_push_that_cannot_write_one_of_its_keys_stays_unfinished(site):
    with halted_push(site) as resume:
        site.ctl("put", f"{site.prefix}e", "other")
        assert printed_command(resume(signal.SIGCONT, COMPARE_FAILED), "To finish: ")[0] == "push"
    site.pull(status=INVALID)


def test_a_push_that_fills_the_cluster_can_be_undone(make_cluster, directory):
    site = Site(make_cluster(1, ["[Raft]", "QuotaBytes=4000000"]), directory)
    site.push(SMALL)
    errors = site.push(LARGE, status=NO_SPACE).stderr
    for bits in range(21, -1, -1):
        run(RAFTKVCTL, *site.ctl.where, "put", str(bits), "--file=/dev/stdin", input="x" * (1 << bits))
    site.pull(status=INVALID)
    assert "no space for the key" in site.ctl(*undo_words(errors)).stderr
    assert_pulled(site, SMALL)


@pytest.mark.parametrize("seed", [1, *(pytest.param(n, marks=pytest.mark.long) for n in range(2, 12))])
def test_no_revision_of_competing_pushes_and_reverts_lets_a_pull_take_a_mixture(site, seed):
    generator, folders = random.Random(seed), ["", "a/", "a/b/", "c/"]
    base = {f"{generator.choice(folders)}{n}": "0" for n in range(700)}
    names = list(base)
    versions = [base, dict.fromkeys(names[50:], "1"), dict.fromkeys(names[:100], "0"), base | {"new": "1"}]
    sources = [write_tree(site.directory / str(n), files) for n, files in enumerate(versions)]
    commands = [["push", source, site.prefix] for source in sources]
    site.ctl(*commands[0], "--yes")
    start = revision_of(site)
    commands.append(["revert", f"--to={start}", f"--prefix={site.prefix}"])

    def write(words):
        return run(RAFTKVCTL, *site.ctl.where, *words, "--yes").returncode

    def part(files, folder):
        return {name: value for name, value in files.items() if name.startswith(folder)}

    for _ in range(4):
        assert write(generator.choice(commands[1:3])) == 0
        with ThreadPoolExecutor() as pool:
            assert set(pool.map(write, generator.sample(commands, 3))) - {COMPARE_FAILED} == {0}
        assert site.keys() in versions
    with site.cluster.leader().client() as client:
        for revision in range(start, revision_of(site)):
            items = client.call("list", prefix=site.prefix.encode(), revision=revision, limit=10000).items
            keys = {item.key.decode(): item.value.decode() for item in items}
            files = {key.removeprefix(site.prefix): value for key, value in keys.items()}
            for folder in folders:
                is_marked = any("//" in key for key in part(keys, site.prefix + folder))
                is_whole = any(part(files, folder) == part(version, folder) for version in versions)
                assert is_marked or is_whole, (revision, folder)
