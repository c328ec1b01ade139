"""Whatever happens, pull's directory holds one accepted version, and the command runs for it."""

import itertools
import random
import signal
import threading
from contextlib import ExitStack, suppress

import pytest

from lib.cluster import BUILD, RAFTKVCTL, run
from lib.pulling import Site
from lib.waiting import wait_until

FAULTS = {
    "LD_PRELOAD": BUILD / "tests/lib/programs/pull-faults.so",
    "ASAN_OPTIONS": "exitcode=99:verify_asan_link_order=0",
}
ODD_KEYS = ["../x", "version/x", "d//x", ""]


class Model:
    """Each version has its number in the file "version". The --prepare command copies that file, and pull's
    main command logs it."""

    def __init__(self, site, seed, defect=""):
        self.site, self.random, self.variables = site, random.Random(seed), {**FAULTS, "PULL_DEFECT": defect}
        self.accepted, self.numbers, self.seen = {}, itertools.count(1), 0
        self.trace, self.failing = site.directory / "trace", site.directory / "failing"
        self.words = [
            "--prepare=test ! -e bad && cp version generated",
            "--", "sh", "-c", f"test -e {self.failing} && exit 2; cat {site.target}/version >> {site.log}",
        ]  # fmt: skip
        self.push()
        self.settle()

    def push(self, bad=False, names=None, obstructed=False):
        number = next(self.numbers)
        names = names or self.random.sample(["a", "b", "d/c", "d/e/f", self.random.choice(["g", "g/h"])], 3)
        files = {name: f"{number}\n" for name in ["version", *names, *["bad"] * bad]} | {"d/same": "same"}
        if not bad and not obstructed:
            self.accepted[number] = {**files, "generated": files["version"]}
        self.site.push(files, *(f"--exclude={self.site.prefix}{key}" for key in ODD_KEYS[:3] if obstructed))

    def pull(self, **faults):
        site, variables = self.site, {name: str(value) for name, value in faults.items()}
        result = run(RAFTKVCTL, *site.ctl.where, "pull", site.prefix, site.target, *self.words,
                     variables=self.variables | variables)  # fmt: skip
        self.check()
        return result

    def check(self):
        assert self.site.target.exists(), "the directory is missing"
        self.check_files(self.site.files())

    def check_files(self, files):
        assert files in self.accepted.values(), f"mixed or rejected: {files}"
        assert int(files["version"]) >= self.seen, "an older version is back"
        self.seen = int(files["version"])

    def is_settled(self):
        return self.site.runs()[-1:] == [str(max(self.accepted))]

    def settle(self):
        """Pulls without faults, and checks that the last version arrives and is synced to disk."""
        target = self.site.target
        old = {path.stat().st_ino for path in target.rglob("*")}
        assert self.pull(PULL_TRACE=self.trace).returncode == 0
        assert self.seen == max(self.accepted)
        assert self.is_settled(), "the command has not run"
        before, switch, after = self.trace.read_text().partition("switch ")
        if not switch:
            return
        inodes = {path.stat().st_ino for path in [target, *target.rglob("*")]}
        unsynced = inodes - old
        for kind, inode in map(str.split, before.splitlines()):
            if kind == "change":
                unsynced |= inodes & {int(inode)}
            else:
                unsynced -= inodes if kind == "sync-all" else {int(inode)}
        assert not unsynced, "a power failure loses files"
        assert f"sync {target.parent.stat().st_ino}\n" in after, "a power failure undoes the switch"

    # ---- the steps of a random run ----

    def push_something(self):
        kind, site = self.random.choice(["good", "good", "good", "bad", "odd", "empty"]), self.site
        if kind == "odd":
            key = self.random.choice(ODD_KEYS)
            site.ctl("put", site.prefix + key, "odd")
            if key:
                self.push(obstructed=True)
        elif kind == "empty":
            site.ctl("delete", f"--prefix={site.prefix}")
        else:
            self.push(bad=kind == "bad")
        return kind == "good"

    def pull_with_fault(self):
        is_good = self.push_something()
        fault = self.random.choice(["PULL_KILL_AT", "PULL_KILL_AT", "PULL_FULL_AT", None])
        if fault:
            self.pull(**{fault: self.random.randint(1, 40)})
        else:
            self.failing.touch()
            self.pull()
            self.failing.unlink()
        if is_good and self.random.random() < 0.7:
            self.settle()

    def observe(self, ended, views):
        """Collects views of the directory. A view counts only if no switch happened while it was read,
        because a later update deletes the old version."""
        while not ended.wait(0.002):
            with suppress(FileNotFoundError):
                before, files, after = self.site.target.stat(), self.site.files(), self.site.target.stat()
                if (before.st_ino, before.st_ctime_ns) == (after.st_ino, after.st_ctime_ns):
                    views.append(files)

    def follow_through_trouble(self):
        cluster, ended, views = self.site.cluster, threading.Event(), []
        observer = threading.Thread(target=self.observe, args=(ended, views))
        observer.start()
        with ExitStack() as stack:
            stack.callback(observer.join)
            stack.callback(ended.set)
            follower = stack.enter_context(self.site.following(*self.words, NOTIFY_SOCKET=""))
            for trouble in self.random.sample(["kill", "node", "outage", "none"], 4):
                self.push_something()
                if trouble == "kill":
                    follower.kill()
                    follower = stack.enter_context(self.site.following(*self.words, NOTIFY_SOCKET=""))
                elif trouble == "node":
                    node = self.random.choice(cluster.nodes)
                    node.kill()
                    self.push_something()
                    node.start()
                elif trouble == "outage":
                    cluster.kill_all_at_once()
                    cluster.start_all()
                self.push()
                wait_until("the follower has the last version", self.is_settled)
        for files in views:
            self.check_files(files)


@pytest.mark.parametrize("seed", [1, *(pytest.param(n, marks=pytest.mark.long) for n in range(2, 31))])
def test_random_trouble_never_shows_a_mixed_or_rejected_version(make_cluster, directory, seed):
    model = Model(Site(make_cluster(3), directory), seed)
    for step in range(60):
        model.follow_through_trouble() if step == 30 else model.pull_with_fault()
    assert {int(number) for number in model.site.runs()} <= set(model.accepted)


@pytest.mark.parametrize(
    ("defect", "symptom"),
    [
        ("two-renames", "the directory is missing"),
        ("check-ignored", "mixed or rejected"),
        ("write-error-ignored", "mixed or rejected"),
        ("command-forgotten", "the command has not run"),
        ("not-synced", "a power failure loses files"),
    ],
)
def test_a_deliberate_defect_is_found(cluster, directory, defect, symptom):
    with pytest.raises(AssertionError, match=symptom):
        model = Model(Site(cluster, directory), 1, defect)
        for _ in range(1000):
            model.pull_with_fault()


@pytest.mark.parametrize(("fault", "status"), [("PULL_KILL_AT", -signal.SIGKILL), ("PULL_FULL_AT", 1)])
def test_a_fault_at_every_call(cluster, directory, fault, status):
    model = Model(Site(cluster, directory), 0)
    for call in itertools.count(1):
        model.pull()  # deletes the previous version, so that the calls are always the same
        model.push(names=[f"d/{call}"])
        result = model.pull(**{fault: call})
        model.settle()
        if result.returncode == 0:
            break
        assert result.returncode == status, result.stderr
    assert call > 15


def test_a_manifest_whose_sync_has_failed_is_removed(cluster, directory):
    """If the manifest stayed, the next pull could rely on a file that is only in the page cache."""
    site = Site(cluster, directory)
    site.push({"a": "old"})
    site.pull()
    [work] = directory.glob(".target*")
    site.push({"a": "new"})
    strace = ["strace", "-qq", "--output=/dev/null", f"--trace-path={work}/next", "--inject=fsync:error=EIO"]
    result = run(*strace, RAFTKVCTL, *site.ctl.where, "pull", site.prefix, site.target,
                 variables={"ASAN_OPTIONS": "detect_leaks=0"})  # fmt: skip
    assert result.returncode == 1 and "next: Input/output error" in result.stderr
    assert not (work / "next").exists() and site.files() == {"a": "old"}
    site.pull()
    assert site.files() == {"a": "new"}


def test_many_files_are_synced_together(cluster, directory):
    model = Model(Site(cluster, directory), 0)
    model.push(names=[f"many/{n}" for n in range(200)])
    model.settle()
    assert model.trace.read_text().count("sync") < 50
