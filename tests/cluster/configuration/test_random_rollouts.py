"""Whatever happens during rollouts, no two machines take a version that has failed or was interrupted. A
stopped rollout continues only after --retry or another version. After all other faults, the fleet recovers
without a command."""

import itertools
import random
import time
from collections import Counter

import pytest

from defects import table
from lib.cluster import BUILD, RAFTKVCTL
from lib.protocol import raftkv
from lib.rollouts import INCOMPLETE, Fleet
from lib.waiting import wait_until

WITH_DEFECTS = BUILD / "tests/lib/programs/raftkvctl-defects"
STEPS = ["good", "bad", "typo", "backend", "retry", "vanish", "lose_turn", "turmoil", "turmoil"]
STEPS += ["interrupted_check", "reboots", "edited"]
RECOVERY_STEPS = ["slow_backend", "slow_start", "single_failure", "visitor", "stray_file", "restore"]
RECOVERY_SECONDS = 90  # the longest pause between two attempts is 60 s
SEEDS = [1, *(pytest.param(n, marks=pytest.mark.long) for n in range(2, 21))]


class Model:
    """Judges a fleet by the versions that its services were started with. Each version has a unique name."""

    def __init__(self, fleet, seed, program=RAFTKVCTL, recovery_seconds=RECOVERY_SECONDS):
        self.program, self.recovery_seconds = program, recovery_seconds
        self.fleet, self.random, self.numbers = fleet, random.Random(seed), itertools.count()
        self.failed = {}  # for each failed version, the message to fail with if another machine takes it
        self.retries = Counter()
        self.machines = fleet.start("abcd", "--one-at-a-time", program=program)
        self.settle("first")

    def check(self):
        for version, symptom in self.failed.items():
            assert len(set(self.fleet.takers(version))) <= 1 + self.retries[version], symptom
        assert not any("typo" in version for _, version in self.fleet.starts()), "a rejected version has run"
        assert not (self.fleet.directory / "overlaps").exists(), "two machines have restarted at once"
        assert all(each.process.poll() in (None, 0, -9) for each in self.machines), "a pull has ended"

    def wait(self, what, condition):
        result = wait_until(what, lambda: self.check() or condition())
        self.check()
        return result

    def running(self):
        return [machine for machine in self.machines if machine.is_running()]

    def push(self, kind):
        version = f"{kind}-{next(self.numbers)}"
        print("push", version)
        if kind == "bad":
            self.failed[version] = "a second machine has taken a failed version"
        self.fleet.deploy(version)
        return version

    def revert(self):
        selection = [f"--prefix={self.fleet.prefix}", "--exclude=*/backends/*"]
        self.fleet.ctl("revert", f"--to={self.good_revision}", *selection, "--yes")

    def settle(self, version):
        """Deploys `version`, and waits until all running machines have it and the backends."""

        def has_arrived():
            files = set(self.fleet.keys())
            return not self.fleet.records("queue/") and all(
                machine.starts()[-1] == version and all((machine.directory / f).exists() for f in files)
                for machine in self.running()
            )

        self.wait("all machines report", lambda: all(machine.lease() for machine in self.running()))
        self.fleet.deploy(version, "--wait")
        for machine in self.running():
            assert machine.version() == machine.starts()[-1] == version, "push --wait has returned early"
        self.wait("the backends have arrived", has_arrived)
        self.wait("the last turn is over", lambda: not self.fleet.records("queue/"))
        self.good_version, self.good_revision = version, self.fleet.call("list", limit=1).revision

    def wait_for_stop(self):
        (rollout,) = self.fleet.rollouts()
        text = f"version {rollout['version']} has stopped"
        self.wait("all have stopped", lambda: all(text in machine.said() for machine in self.running()))

    def expect_good_files(self, symptom):
        for machine in self.running():
            assert machine.version() == self.good_version, symptom
            self.wait("the service has them", lambda: machine.starts()[-1] == self.good_version)

    def recover(self):
        if self.random.random() < 0.5:
            self.revert()
            self.settle(self.good_version)
        else:
            self.settle(self.push("good"))

    def hold_turn(self):
        """Pushes a version whose command blocks. Returns the version, and the machine that is running the
        command while all others wait."""
        version = self.push("slow")
        self.wait("all want their turn", lambda: len(self.fleet.records("queue/")) == len(self.running()))
        return version, self.wait("one has it", lambda: self.fleet.takers(version))[0]

    def has_had_turn(self, machine, revision):
        key = f"{self.fleet.folder}queue/{machine.lease()}"
        last = self.fleet.call("history", key=key.encode()).events[0]
        return last.kind == raftkv.EVENT_KIND_DELETE and last.item.modify_revision > revision

    # ---- the steps ----

    def good(self):
        off = self.random.choice(self.machines)
        off.stop()
        version, _ = self.hold_turn()
        self.fleet.release(version)
        self.settle(version)
        off.start()

    def bad(self, kind="bad"):
        version = self.push(kind)
        self.wait_for_stop()
        self.expect_good_files("a machine keeps the files that have failed")
        return version

    def typo(self):
        self.bad("typo")

    def backend(self):
        self.failed[self.bad()] = "a backend has ended the stop"
        revision = self.fleet.register(next(self.numbers))
        self.wait("all have seen it", lambda: all(self.has_had_turn(m, revision) for m in self.machines))

    def retry(self):
        version = self.bad()
        self.retries[version] += 1
        self.fleet.ctl("rollout", self.fleet.prefix, "--retry")
        self.wait("it is tried again", lambda: len(self.fleet.takers(version)) == 2)

    def vanish(self):
        version, machine = self.hold_turn()
        self.failed[version] = "a version was taken although a machine has vanished with it"
        machine.kill()
        self.fleet.release(version)
        if self.random.random() < 0.5:
            machine.expire()
            self.wait_for_stop()
        count = len(machine.starts())
        machine.start()
        wait_until("its service is started", lambda: len(machine.starts()) > count)
        assert machine.starts()[count] == self.good_version, "an interrupted turn survives a restart"
        self.wait_for_stop()

    def lose_turn(self):
        version, machine = self.hold_turn()
        self.failed[version] = "a version was taken although it may have cut a machine off"
        machine.expire()
        self.fleet.release(version)

        def has_returned():
            reports = [item for item in self.fleet.records("running/") if b"updating" not in item.value]
            return len(reports) == len(self.machines)

        # Check this machine before the others. If it kept the new files, its next turn would let the others
        # take them too.
        wait_until("the machine reports again", has_returned)
        assert machine.version() != version, "a machine keeps files that the cluster has not confirmed"
        self.expect_good_files("a machine lacks its previous files")
        self.wait_for_stop()

    def interrupted_check(self):
        """Stops all machines while one is checking a version. The machine that has the turn is stopped last,
        so that no other machine can write a trial key after it."""
        version = self.push("unchecked")
        self.wait("one checks it", (self.fleet.directory / f"checking-{version}").exists)
        (trial,) = self.fleet.records("trial/")
        for machine in sorted(self.machines, key=lambda each: f'"{each.directory}"' in trial.value.decode()):
            machine.stop()
        assert self.fleet.records("trial/"), "an interruption has not stopped the rollout"
        self.fleet.release(version)
        for machine in self.machines:
            machine.start()
        self.wait_for_stop()
        assert not self.fleet.takers(version)

    def reboots(self):
        """A version works on one machine only, and the others reboot while the rollout is stopped."""
        completed = self.fleet.completed()
        version, lucky = self.hold_turn()
        others = [machine for machine in self.machines if machine is not lucky]
        for machine in others:
            machine.broken.with_suffix(".stumbles").touch()
        self.fleet.release(version)
        self.wait("a second machine has failed", lambda: "failed" in self.fleet.states().values())
        for machine in self.random.sample(others, len(others)):
            machine.restart()
        self.fleet.takers(version)[-1].broken.with_suffix(".stumbles").touch()
        self.fleet.ctl("rollout", self.fleet.prefix, "--retry")
        self.wait("it is tried again", lambda: len(self.fleet.takers(version)) >= 3)
        assert self.fleet.completed() == completed, "a version that has worked on one machine is completed"
        self.fleet.deploy(version, "--wait", status=INCOMPLETE)
        assert len(self.fleet.takers(version)) == 3
        for machine in others:
            machine.broken.with_suffix(".stumbles").unlink(missing_ok=True)

    def edited(self):
        """The next version is drafted in a pulled directory."""
        version, machine = f"good-{next(self.numbers)}", self.random.choice(self.machines)
        (machine.directory / "version").write_text(f"{version}\n")
        self.fleet.deploy(version, "--wait")
        assert version in machine.starts(), "an edited file is not loaded"
        self.settle(version)

    def turmoil(self):
        """Causes random events without waiting for their effects. They may also stop the rollout of a good
        version."""
        cluster = self.fleet.cluster
        events = ["good", "bad", "bad", "typo", "revert", "backend", "kill", "kill", "node", "outage"]
        for event in self.random.sample(events, 7):
            print(event)
            if event == "revert":
                self.revert()
            elif event == "backend":
                self.fleet.register(next(self.numbers))
            elif event == "kill":
                machine = self.random.choice(self.machines)
                lease = self.wait("it has a lease", machine.lease)
                machine.kill()
                machine.start()
                self.wait("it is back", lambda: machine.lease() not in (None, lease))
            elif event in ("node", "outage"):
                nodes = cluster.nodes if event == "outage" else [self.random.choice(cluster.nodes)]
                for node in nodes:
                    node.kill()
                for node in nodes:
                    node.start()
                cluster.wait_until_all_have_met()
            else:
                version = self.push(event)
                if self.random.random() < 0.7 and event != "typo":
                    self.wait("a turn has begun", lambda: self.fleet.takers(version))
        self.settle(self.push("good"))

    def wrong_fixes(self):
        for _ in range(3):
            self.bad("fatal")
            broken = [machine for machine in self.machines if machine.broken.exists()]
            assert len(broken) == 1, "a wrong fix has broken another machine"
        stop = self.fleet.records("trial/")
        broken[0].stop()
        assert self.fleet.records("trial/") == stop, "stopping a pull has ended the stop"
        broken[0].broken.unlink()
        broken[0].start()

    # ---- faults from which the fleet must recover by itself ----

    def expect_recovery(self, version, but=None):
        """Waits, without intervening, until the machines' files and services have `version` and exactly the
        live backends."""
        live = {key.removeprefix("backends/") for key in self.fleet.keys()} - {"version"}
        deadline = time.monotonic() + self.recovery_seconds
        machines = [machine for machine in self.running() if machine is not but]

        def has_recovered():
            assert time.monotonic() < deadline, "the fleet does not recover"
            return all(
                each.version() == each.starts()[-1] == version and each.backends() == live
                for each in machines
            ) and all(self.fleet.states()[each.name] == "current" for each in machines)

        wait_until("the fleet has recovered", has_recovered, 2 * self.recovery_seconds)
        if not but:
            self.wait("the last turn is over", lambda: not self.fleet.records("queue/"))
        self.check()

    def wait_for_failure(self):
        def reports():
            return self.fleet.records("running/") + self.fleet.records("trial/")

        self.wait("a machine fails", lambda: any(b'"failed"' in item.value for item in reports()))

    def replace_backends(self, name=None):
        self.fleet.ctl("delete", f"--prefix={self.fleet.prefix}backends/")
        self.fleet.register(name or next(self.numbers))

    def slow_backend(self):
        starting = self.fleet.directory / f"late-{next(self.numbers)}.starting"
        starting.touch()
        self.replace_backends(starting.stem)
        self.wait_for_failure()
        starting.unlink()
        self.expect_recovery(self.good_version)

    def slow_start(self):
        """Machines miss a push, and their pulls start before their services."""
        late = self.random.sample(self.machines, self.random.randint(1, 2))
        for machine in late:
            machine.stop()
        self.settle(self.push("good"))
        for machine in late:
            machine.broken.touch()
            machine.start()
        self.wait_for_failure()
        for machine in late:
            machine.broken.unlink()
        self.expect_recovery(self.good_version)

    def single_failure(self):
        stumbles = self.random.choice(self.machines).broken.with_suffix(".stumbles")
        stumbles.touch()
        self.fleet.register(next(self.numbers))
        self.wait("the command has failed", lambda: not stumbles.exists())
        self.expect_recovery(self.good_version)

    def visitor(self):
        """Adds a new machine that never works, and then leaves for good."""
        name = f"visitor-{next(self.numbers)}"
        (self.fleet.directory / f"{name}.broken").touch()
        visitor = self.fleet.add(name, "--one-at-a-time", program=self.program)
        self.wait_for_failure()
        version = self.push("good")
        self.expect_recovery(version, but=visitor)
        self.replace_backends()
        visitor.kill()
        visitor.expire()
        self.expect_recovery(version)

    def stray_file(self):
        machine = self.random.choice(self.machines)
        (machine.directory / "stray").touch()
        version = self.push("good")
        self.expect_recovery(version, but=machine)
        (machine.directory / "stray").unlink()
        self.expect_recovery(version)

    def restore(self):
        """Restores a backup that has a running trial, a full queue, and reports that are out of date."""
        off = self.random.choice(self.machines)
        off.stop()
        version, _ = self.hold_turn()
        backup = self.fleet.directory / f"{version}.backup"
        self.fleet.ctl("backup", backup)
        self.fleet.release(version)
        self.settle(version)
        if self.random.random() < 0.5:
            self.replace_backends()
            self.settle(self.push("good"))
        self.fleet.restore(backup)
        off.start()
        self.expect_recovery(version)
        self.settle(version)

    def run(self, steps):
        for step in self.random.sample(steps, len(steps)):
            print("----", step)
            getattr(self, step)()
            self.recover()


@pytest.mark.parametrize("seed", SEEDS)
def test_a_failed_version_never_reaches_a_second_machine(make_cluster, directory, seed):
    with Fleet(make_cluster(3), directory) as fleet:
        Model(fleet, seed).run(STEPS)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_fleet_recovers_unless_an_untried_version_has_failed(make_cluster, directory, seed):
    with Fleet(make_cluster(1), directory) as fleet:
        Model(fleet, seed).run([*RECOVERY_STEPS, "wrong_fixes"])


@pytest.mark.parametrize("defect", table.found_by("rollouts"), ids=lambda defect: defect.name)
def test_a_deliberate_defect_is_found(make_cluster, directory, defect):
    with Fleet(make_cluster(1), directory, DEFECT=defect.name) as fleet:
        with pytest.raises(AssertionError, match=defect.fields["Symptom"]):
            Model(fleet, 1, WITH_DEFECTS, recovery_seconds=10).run([defect.fields["Options"]] * 5)
