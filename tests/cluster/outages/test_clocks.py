"""A wrong clock leaves no damage behind once it is corrected. test_outages.py tries the same with
everything that keeps running."""

import json
import re
import shutil
import signal
import time

import pytest

from lib.certificates import client_context
from lib.client import Refused
from lib.clocks import DAY, HOUR, YEAR, Clock, back_to_1970
from lib.cluster import environment
from lib.faults import needs_preload
from lib.machines import add_user, form_cluster, refusal, set_up, stop
from lib.processes import start_process
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

pytestmark = [needs_mounts, needs_preload]
LONG = pytest.mark.long


def give_clock(*machines, error=0):
    """Gives the machines one clock, which applies to the programs that start from now on."""
    clock = Clock(machines[0].directory / "clock", error)
    for machine in machines:
        machine.enter = [*machine.enter, *clock.wrapper]
    return clock


def restart(*members):
    for member in members:
        stop(member)
        member.launch(member.name)


def launch_alone(member):
    """Starts a node that can reach no other, and so does not become ready."""
    command, journal = [member.raftkvd, member.name], member.directory / f"{member.name}.journal"
    member.nodes[member.name] = start_process(command, journal, environment(**member.variables), member.enter)
    wait_until("it is on the bus", lambda: member.bus.has_name(f"org.raftkv1.{member.name}"))


def files_of(machine):
    return machine.home / ".config/raftkv"


def certificate_of(machine):
    return (files_of(machine) / "tls.crt").read_text()


def admits(member, user):
    """Whether a TLS client that is not raftkv's, with the right time, can connect with the user's files."""
    try:
        with member.client(client_context(files_of(user))) as client:
            return bool(client.status())
    except (OSError, EOFError, Refused):
        return False


def ask_with_files(user, *words):
    """Names the user's TLS files, so that the command uses no others, and renews nothing."""
    names = dict(cacert="ca.crt", cert="tls.crt", key="tls.key")
    options = [f"--{option}={files_of(user)}/{name}" for option, name in names.items()]
    return user.ok("--endpoints=192.0.2.11:4711", *options, *words)


def is_healthy(member):
    return json.loads(member.ctl("health").stdout)["state"] == "healthy"


def problems(member):
    result = member.ctl("--bus=system", f"--node={member.name}", "status")
    return " ".join(json.loads(result.stdout)["health"]["problems"])


@pytest.mark.parametrize(
    "error, then",
    [
        pytest.param(10 * HOUR, "", marks=LONG),
        (72 * YEAR, "without the CA's key"),
        pytest.param(72 * YEAR, "with a new CA", marks=LONG),
    ],
)
def test_a_cluster_from_a_clock_that_was_ahead_serves_and_revokes(network, error, then):
    first, second = network.add(), network.add()
    clock = give_clock(first, error=error)
    set_up(first, "init")
    clock.set(0)
    wait_until("root works", lambda: first.ctl("put", "key", "value").returncode == 0)
    assert refusal(first.ctl("whoami"), 0) == ""
    assert admits(first, first)
    wait_until("it is healthy", lambda: is_healthy(first))
    set_up(second, "join", first.ok("invite", second.name)["token"])
    if then == "with a new CA":
        first.ok("certificate", "rotate", "--yes", f"--timeout={LIMIT:.0f}")
    elif then:
        (second.etc / "authority/ca.key").unlink()
    assert admits(first, first)
    said = refusal(second.ctl("certificate", "revoke", "user", "admin"), 0)
    wait_until("the renewed certificate is revoked", lambda: not admits(first, first))
    # A later date would also revoke the certificates that are signed until then.
    assert re.search(r"at or before (\S+)Z", said)[1] <= time.strftime("%FT%T", time.gmtime())


@pytest.mark.parametrize("keeps_ca", [False, True])
@pytest.mark.parametrize("was_revoked", [pytest.param(False, marks=LONG), True])
def test_another_member_revokes_what_a_restore_signed_with_the_clock_ahead(
    network, directory, was_revoked, keeps_ca
):
    [old], first, second = form_cluster(network, 1), network.add(), network.add()
    saved = shutil.copytree(old.etc / "authority", directory / "saved")
    if was_revoked:
        old.ok("certificate", "revoke", "user", "admin")
    old.ok("backup", directory / "backup")
    stop(old)
    clock = give_clock(first, error=YEAR if keeps_ca else 72 * YEAR)
    restore = "init", f"--restore={directory}/backup", "--copy", *[f"--authority={saved}"] * keeps_ca
    first.ok(*restore)
    first.launch(first.name)
    assert first.ok(*restore)["finished"]
    clock.set(0)
    wait_until("root works", lambda: first.ctl("whoami").returncode == 0 and admits(first, first))
    set_up(second, "join", first.ok("invite", second.name)["token"])
    second.ok("certificate", "revoke", "user", "admin")
    wait_until("root's certificate is revoked", lambda: not admits(first, first))
    second.ctl("certificate", "revoke", "node", first.name, "--force")  # which ends the majority
    shutil.copy(second.etc / "authority/ca.crl", files_of(first))
    said = first.ctl("--endpoints=192.0.2.12:4711", "whoami", RAFTKV_TLS=str(files_of(first))).stderr
    assert "of the other side has been revoked" in said


@pytest.mark.parametrize("leader_too", [False, True])
def test_another_member_revokes_what_root_got_in_a_join_with_the_clock_ahead(network, leader_too):
    first, second = network.add(), network.add(with_bus=False)
    clock = give_clock(second, *[first] * leader_too)
    set_up(first, "init")
    first.ok("certificate", "revoke", "user", "admin")
    first.nodes[first.name].send_signal(signal.SIGHUP)
    journal = first.directory / f"{first.name}.journal"
    wait_until("it has the CRL for new members", lambda: "was read again" in journal.read_text())
    clock.set(10 * HOUR)
    set_up(second, "join", first.ok("invite", second.name)["token"])
    clock.set(0)
    wait_until("root works", lambda: second.ctl("whoami").returncode == 0 and admits(first, second))
    first.ok("certificate", "revoke", "user", "admin")
    wait_until("it is revoked", lambda: not admits(first, second))


def test_a_clock_that_is_behind_twice_leaves_root_a_valid_certificate(network):
    [member] = form_cluster(network, 1)
    for days in 400, 600:
        member.ctl("whoami", wrapper=Clock(member.directory / "clock", -days * DAY).wrapper)
    assert ask_with_files(member, "whoami")["user"] == "admin"


def test_init_in_1970_creates_no_ca_and_can_be_repeated(network):
    member = network.add()
    clock = give_clock(member, error=back_to_1970())
    result = member.ctl("init")
    assert result.returncode != 0 and "This machine's clock shows 1970" in result.stderr
    assert not (member.etc / "authority/ca.key").exists()
    clock.set(0)
    set_up(member, "init")
    assert admits(member, member)


def test_a_new_ca_is_dated_back_but_not_yet_near_its_end(network, directory):
    machine = network.add(with_bus=False)
    machine.ok("certificate", "authority", "--days=2", f"--directory={directory}/ca")
    [shown] = machine.ok("certificate", "show", directory / "ca/ca.crt")["certificates"]
    assert shown["from"] == "2025-01-01T00:00:00Z" and not shown["ends_soon"]


@pytest.mark.parametrize(
    "can_sign, error",
    [(True, None), (False, None), pytest.param(False, 30 * DAY, marks=LONG)],
    ids=["signer-1970", "keyless-1970", "keyless-behind"],
)
def test_a_node_that_started_with_its_clock_behind_keeps_its_renewed_certificate(network, can_sign, error):
    """The right time is 400 days after init here, when the node's first certificate has expired."""
    [member] = form_cluster(network, 1)
    lasting = f"{member.directory}/lasting"
    member.ok("certificate", "user", "admin", "--days=3000", f"--directory={lasting}")
    clock = give_clock(member, error=400 * DAY)
    restart(member)
    renewed = member.data / member.name / "tls.crt"
    before = wait_until("it has renewed", lambda: renewed.exists() and renewed.read_text())
    if not can_sign:
        (member.etc / "authority/ca.key").unlink()
    clock.set(error or back_to_1970())
    restart(member)
    if not error:
        wait_until("health names the clock", lambda: "the clock of db-1 shows 1970" in problems(member))
    clock.set(400 * DAY)
    words = "--endpoints=192.0.2.11:4711", "put", "key", "value"
    wait_until("it serves", lambda: member.ctl(*words, RAFTKV_TLS=lasting).returncode == 0)
    assert renewed.read_text() == before


def test_a_node_that_started_after_the_end_of_its_ca_ends_its_alarm_and_signs_again(network):
    [member] = form_cluster(network, 1)
    clock = give_clock(member, error=20 * YEAR)
    restart(member)
    assert "the CA has expired" in problems(member) and "clock" in problems(member)
    clock.set(0)
    wait_until("it is healthy", lambda: is_healthy(member))
    add_user(network, member, "shop").ok("whoami")


def test_an_application_that_renewed_with_the_clocks_ahead_works_and_renews_again(network):
    [member] = form_cluster(network, 1)
    shop = add_user(network, member, "shop")
    first = certificate_of(shop)
    clock = give_clock(member, shop, error=200 * DAY)
    restart(member)
    for _ in "due", "not due":
        shop.ok("certificate", "renew")
    assert certificate_of(shop) != first
    clock.set(0)
    wait_until("the node has a current certificate", lambda: member.ctl("whoami").returncode == 0)
    assert not admits(member, shop)
    ask_with_files(shop, "put", "app/key", "value")
    command, log = [shop.raftkvctl, "certificate", "renew", "--follow"], shop.directory / "renewal.log"
    renewal = start_process(command, log, environment(**shop.variables), shop.enter)
    try:
        wait_until("tls.crt is valid again", lambda: admits(member, shop))
    finally:
        renewal.kill()
        renewal.wait()
    shop.ok("leave", "--yes")
    assert not list(files_of(shop).glob("tls.*"))


def test_a_spare_certificate_outlives_neither_its_date_nor_a_revocation(network):
    [member] = form_cluster(network, 1)
    shop = add_user(network, member, "shop")
    clock = give_clock(member, shop, error=200 * DAY)
    restart(member)
    shop.ok("certificate", "renew")
    kept = shutil.copytree(files_of(shop), shop.directory / "kept")
    clock.set(600 * DAY)
    wait_until("both have expired", lambda: "our certificate has expired" in shop.ctl("whoami").stderr)
    clock.set(0)
    wait_until("the spare works", lambda: shop.ctl("whoami").returncode == 0)
    member.ok("certificate", "revoke", "user", "shop")
    shutil.copytree(kept, files_of(shop), dirs_exist_ok=True)
    assert "has been revoked" in shop.ctl("whoami").stderr


def test_an_application_that_joined_with_the_clocks_ahead_is_told_to_get_an_invitation(network):
    [member], shop = form_cluster(network, 1), network.add(with_bus=False)
    clock = give_clock(member, shop, error=2 * DAY)
    restart(member)
    shop.ok("join", member.ok("invite", "--user=shop", "--role=app")["token"])
    clock.set(0)
    assert "new invitation" in shop.ctl("whoami").stderr
    shop.ok("join", "--force", member.ok("invite", "--user=shop")["token"])
    shop.ok("put", "app/key", "value")


def test_health_names_the_member_whose_clock_is_wrong(network):
    first, second, third = members = form_cluster(network, 3)
    clock = give_clock(first)
    restart(first)
    wait_until("all are linked", lambda: is_healthy(second))
    warning = second.ctl("health", wrapper=Clock(second.directory / "clock", HOUR).wrapper).stderr
    assert "This machine's clock shows" in warning and "clock" not in second.ctl("health").stderr
    year = time.gmtime(time.time() + 3 * YEAR).tm_year
    clock.set(3 * YEAR)
    for member in members:
        wait_until("it names the clock", lambda: f"the clock of db-1 shows {year}" in problems(member))
        assert problems(member).count("the clock of db-2") == 0
    assert "the clock of db-1" in second.ctl("health").stderr
    assert second.ctl("health", "--strict").returncode != 0
    stop(first)
    launch_alone(first)
    for member in first, third:
        wait_until("it suspects the clocks", lambda: "TLS fails; check the clocks" in problems(member))
    clock.set(0)
    wait_until("all are linked again", lambda: is_healthy(second))
    stop(first)
    wait_until("TLS is not blamed", lambda: "(there is no link to it)" in problems(second))


@pytest.mark.parametrize("error", [YEAR, -YEAR, None], ids=["ahead", "behind", "1970"])
def test_the_last_backups_are_kept_whatever_their_dates(network, error):
    [member] = form_cluster(network, 1)
    clock, place, revisions = Clock(member.directory / "clock"), member.directory / "backups", []
    route = "--bus=system", f"--node={member.name}"
    for is_wrong in 0, 0, 1, 1, 0, 0, 1, 0:
        clock.set(is_wrong * (error or back_to_1970()))
        member.ok("put", "key", "value")
        revisions.append(member.ok(*route, "backup", "--keep=3", place, wrapper=clock.wrapper)["index"])
        kept = [json.loads(member.ctl("check", file).stdout)["index"] for file in place.iterdir()]
        assert sorted(kept) == revisions[-3:]


def test_a_damaged_backup_does_not_make_the_dates_decide(network):
    [member] = form_cluster(network, 1)
    clock, place, files = Clock(member.directory / "clock"), member.directory / "backups", []
    for hours in 0, 24, 48, 72, 60, 84:
        clock.set(hours * HOUR)
        member.ok("put", "key", "value")
        member.ok("--bus=system", f"--node={member.name}", "backup", "--keep=4", place, wrapper=clock.wrapper)
        files += set(place.iterdir()) - set(files)
        if len(files) == 2:
            files[1].write_bytes(b"damaged")
        assert set(place.iterdir()) == set(files[-4:])
