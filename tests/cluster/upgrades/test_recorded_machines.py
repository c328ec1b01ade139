"""Certificates, revocations, invitations and rollouts of releases still work."""

from contextlib import closing

import pytest

from lib.machines import refusal, set_up
from lib.recordings import releases_with
from lib.recordings.machines import Rollout
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

INIT = ["init", "--address=127.0.0.1", "--copy"]


def start(*machines):
    for machine in machines:
        machine.launch(machine.name)
    wait_until("it accepts writes", lambda: machine.ctl("put", "upgraded", "yes").returncode == 0)


@pytest.mark.parametrize("release", releases_with("setup"))
def test_a_cluster_from_init_keeps_its_certificates_and_invitations(unpack_recording, network, release):
    recording = unpack_recording("setup", release)
    first, second, third, alice, bob, shop = [recording.add_machine(network) for _ in range(6)]
    facts = recording.facts
    start(first, second)
    kept = first.ok("invitation", "list")["invitations"]
    assert all(old.items() <= new.items() for old, new in zip(facts["invitations"], kept, strict=True))
    assert second.ok("--endpoints=192.0.2.11:4711", "whoami")["user"] == "admin"
    assert first.ok("get", "app/key", RAFTKV_TLS="/var/lib/carol")["value"] == "value"
    assert alice.ok("get", "app/key")["value"] == "value"
    alice.ok("certificate", "renew")
    assert "revoked" in bob.ctl("--endpoints=192.0.2.11:4711", "get", "app/key").stderr

    assert third.ctl("join", facts["used"]).returncode != 0
    set_up(third, "join", facts["for_node"])
    assert [member["role"] for member in first.ok("members")["members"]] == ["voter"] * 3
    shop.ok("join", facts["for_user"])
    assert shop.ok("get", "app/key")["value"] == "value"


@pytest.mark.parametrize("release", releases_with("setup"))
def test_a_backup_is_restored_with_the_settings_that_it_has(unpack_recording, network, release):
    recording = unpack_recording("setup", release)
    source, machine = recording.directory / "db-1", network.add()
    machine.enter = [*machine.enter, *recording.clock().wrapper]
    authority = f"--authority={source}/etc/raftkv/authority"
    result = machine.ctl(*INIT, f"--restore={source}/lib/backup", authority)
    assert result.returncode == 0, result.stderr
    has_settings = release in releases_with("setup")[releases_with("setup").index("c808d954") :]
    assert ("[unverified-ca]" in result.stderr) == ("--etcd-port=" in result.stderr) != has_settings
    settings = (machine.etc / f"{machine.name}.conf").read_text()
    assert ("=30d" in settings) == has_settings
    assert "EtcdTokenLifetimeSec" not in settings, "a former default was copied"


@pytest.mark.parametrize("release", releases_with("rollout"))
def test_a_stopped_rollout_stays_stopped_until_it_is_fixed(unpack_recording, network, release):
    machine = unpack_recording("rollout", release).add_machine(network)
    start(machine)
    with closing(Rollout(machine)) as rollout:
        rollout.start("spared")
        rollout.wait_until_it_has_stopped("spared")
        refusal(machine.ctl("rollout", "site/"), 6)
        (rollout.place / "broken.broken").unlink()
        rollout.start("broken")
        assert rollout.push("fixed").returncode == 0
        rollout.wait_for_states(broken="current", spared="current")
        wait_until("both have it", lambda: sorted(rollout.takers("fixed")) == ["broken", "spared"])
        assert "spared" not in rollout.takers("fatal")
