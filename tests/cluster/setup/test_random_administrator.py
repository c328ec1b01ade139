"""The set-up commands in random order; see docs/internals/testing.md."""

import pytest

from lib.administrator.actions import WEIGHTS, Administrator
from lib.administrator.backup_host import BackupHost
from lib.administrator.site import Site
from lib.releases import build_release
from lib.small_disks import needs_mounts

pytestmark = needs_mounts

RELEASE_0_5 = "8426d4df"
RELEASE_0_6 = "fbf9cda7"


def administer(directory, seed, steps, programs=None):
    site = Site(directory, 3 + seed % 3, programs)
    administrator = Administrator(site, seed, BackupHost(site))
    try:
        administrator.run(steps)
    finally:
        print(*site.log, dict(administrator.counts), sep="\n")
        for kind, count in sorted(administrator.met.items()):
            print(f"hint {kind}: followed {administrator.followed[kind]} of {count}")
        administrator.host.stop_clients()
        site.network.close()
    return administrator.faults


def test_a_few_random_commands_do_no_unannounced_harm(directory):
    assert administer(directory, seed=3, steps=15) == []


@pytest.mark.long
@pytest.mark.parametrize("seed", range(1, 41))
def test_many_random_commands_do_no_unannounced_harm(directory, seed):
    assert administer(directory, seed, steps=50) == []


@pytest.mark.long
def test_it_finds_the_faults_of_release_0_5(directory):
    programs, kinds = build_release(RELEASE_0_5) / "src", set()
    for seed in range(1, 21):
        kinds |= {fault.kind for fault in administer(directory / str(seed), seed, 50, programs)}
        if len(kinds) >= 4 and "two clusters" in kinds:
            return
    pytest.fail(f"It has found only {kinds}.")


@pytest.mark.long
def test_it_finds_the_faults_of_release_0_6(directory, monkeypatch):
    for action, weight in ("rehearse", 100), ("replace_and_return", 40):  # only to find the faults sooner
        monkeypatch.setitem(WEIGHTS, action, (weight, 0))
    programs = build_release(RELEASE_0_6) / "src"
    missing = {"rehearsal refused", "rehearsal changed files", "end of rehearsal changed files"}
    missing |= {"command", "lock", "program", "archiver"}  # the clients that go back
    for seed in range(1, 21):
        for fault in administer(directory / str(seed), seed, 10, programs):
            missing -= set(str(fault).split()) if fault.kind == "client went back" else {fault.kind}
        if not missing:
            return
    pytest.fail(f"It has not found {missing}.")
