"""The set-up commands at the wrong time or on the wrong machine. tests/unit/client/test_plan.c checks the
decision for each combination of facts. These tests check that the commands detect those facts."""

import os
import re
import shutil
import signal

import pytest

from documents import REPOSITORY
from lib.archiver import Archiver
from lib.cluster import run, with_wrong_clock
from lib.machines import form_cluster, killed_at, purge, refusal, set_up, stop, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

USAGE, ALREADY_EXISTS, COMPARE_FAILED, BUSY, UNSUPPORTED = 2, 13, 14, 19, 27
RECOVER = ["recover", "--yes"]
SAME_CA = "The CA is unchanged, so users keep their certificates."


def files(machine):
    return {path: path.read_bytes() for path in machine.etc.rglob("*") if path.is_file()}


def refused(machine, *words, status=ALREADY_EXISTS):
    """Checks that the command is refused and changes no file. Returns the names of the hazards that it
    lists."""
    before = files(machine)
    message = refusal(machine.ctl(*words), status)
    assert files(machine) == before and "nothing was changed" in message
    return set(re.findall(r"\[([a-z-]+)\]", message))


def warned(machine, *words):
    result = machine.ctl(*words)
    assert result.returncode == 0, result.stderr
    return set(re.findall(r"warning: \[([a-z-]+)\]", result.stderr))


def test_the_reference_lists_every_hazard():
    source = (REPOSITORY / "src/raftkvctl/setup/hazards.c").read_text()
    names = re.findall(r'ROW\(\s*\w+,\s*"([a-z-]+)"', source)
    page = (REPOSITORY / "docs/reference/hazards.md").read_text()
    assert names and sorted(re.findall(r"^\| `([a-z-]+)` \|", page, re.MULTILINE)) == sorted(names)


def test_a_restore_is_refused_on_a_member_of_a_running_cluster_but_not_elsewhere(network, directory):
    [first] = form_cluster(network, 1)
    first.ok("backup", directory / "alone")
    second, third, spare = network.add(), network.add(), network.add()
    for machine in second, third:
        set_up(machine, "join", first.ok("invite", machine.name)["token"])
    first.ok("backup", directory / "backup")
    saved = shutil.copytree(first.etc / "authority", directory / "saved")
    source = ["init", f"--restore={directory}/backup", f"--authority={saved}"]
    restore = [*source[:2], "--replace", source[2]]

    rehearsal = [*source, "--copy", "--name=db-1", "--continue-revisions", "--min-revision=5000"]
    assert "1 to 2^52" in refusal(spare.ctl(*restore, f"--min-revision={2**52 + 1}"), USAGE)
    assert "require --restore" in refusal(spare.ctl("init", "--continue-revisions"), USAGE)
    assert warned(spare, *rehearsal) == {"original-running"}
    spare.launch("db-1")
    assert spare.ok(*rehearsal)["finished"] and 5000 < spare.ok("put", "key", "value")["revision"] < 6000
    spare.stop("db-1")
    assert warned(spare, *rehearsal, "--force") == {"data", "original-running"}

    running = {"leader", "majority"}  # the hazard is "majority" during an election
    assert refused(third, *restore) in [{"data", name} for name in running]
    stop(third)
    assert running & refused(third, *restore, "--force")
    third.launch(third.name)
    third.ok("list")
    stop(third)
    purge(third)
    assert running & refused(
        third, "init", "--replace", f"--restore={directory}/alone", restore[-1], "--force"
    )
    assert running & refused(third, *restore, "--force")

    stop(first, second)
    set_up(first, *restore[:3], "--force")
    assert "other-cluster" in refused(second, *restore, "--force")
    assert "second-cluster" in refused(third, *restore)


def test_a_member_that_hangs_is_not_taken_for_lost(network, directory):
    first, second = form_cluster(network, 2)
    second.ok("backup", directory / "backup")
    restore = ["init", f"--restore={directory}/backup", "--force"]
    stop(second)
    first.nodes[first.name].send_signal(signal.SIGSTOP)
    try:
        assert "[unverified-member]" in refusal(second.ctl(*restore), 11)
        second.launch(second.name)
        assert "unverified-member" in refused(second, *RECOVER)
    finally:
        first.nodes[first.name].send_signal(signal.SIGCONT)
    stop(first, second)
    set_up(second, *restore, "--replace")


def test_a_member_that_has_missed_a_rotation_creates_no_cluster(network, directory):
    first, second = form_cluster(network, 2)
    first.ok("demote-voter", second.name)
    second.ok("backup", directory / "backup")
    old = shutil.copytree(first.etc / "authority", directory / "old")
    stop(second)
    first.ok("member", "remove", second.name)
    first.ok("certificate", "rotate", "--yes", "--stolen")
    second.launch(second.name)
    restore = ["init", f"--restore={directory}/backup", "--replace"]
    assert "unverified-member" in refused(second, *RECOVER)
    assert "[unverified-member]" in refusal(second.ctl(*restore[:2], "--force"), 11)
    stop(second)
    set_up(second, "join", first.ok("invite", second.name)["token"])
    stop(first, second)

    (first.etc / "authority").rename(first.etc / "authority.moved")
    shutil.rmtree(first.data / first.name)
    assert refused(first, *restore, f"--authority={old}") == {"replaced-ca"}
    assert "replaced-ca" in warned(first, *restore, f"--authority={old}", "--force")
    first.launch(first.name)
    steps = " ".join(first.ok(*restore, f"--authority={old}", "--force")["steps"])
    assert "not the cluster's latest" in steps and SAME_CA not in steps


def test_a_backup_knows_its_ca_its_ports_and_the_lifetime(network, directory):
    first = network.add()
    set_up(first, "init", "--etcd-port=2379", "--metrics-port=4713", "--lifetime=30d")
    settings = (first.etc / "db-1.conf").read_text()
    for age in "old", "new":
        shutil.copytree(first.etc / "authority", directory / f"{age}.ca")
        first.ok("backup", directory / age)
        first.ok("certificate", "rotate", "--yes", "--stolen")
    stop(first)

    def restore(backup, ca):
        purge(first)
        return ["init", "--replace", f"--restore={directory / backup}", f"--authority={directory / ca}.ca"]

    assert refused(first, *restore("new", "old")) == {"replaced-ca"}
    assert warned(first, *restore("old", "new")) == set()
    words = restore("new", "new")
    assert warned(first, *words) == set()
    first.launch(first.name)
    result = first.ctl(*words)
    assert SAME_CA in result.stdout and "cannot show whether this CA was replaced later" in result.stderr
    copied = "[Raft]\nElectionTimeoutSec=5s\n"  # from the drop-in that was purged
    assert (first.etc / "db-1.conf").read_text() == settings.replace("[TLS]\nCert", f"{copied}[TLS]\nCert")


def test_a_restore_from_an_archive_warns_only_of_a_ca_that_the_cluster_lacked_at_its_end(network, directory):
    [first] = form_cluster(network, 1)
    with Archiver(directory) as archiver:
        archiver.start(wrapper=first.enter, **first.variables)
        archiver.wait_until_it_says("Saved a base")
        early = first.ok("put", "key", "early")["revision"]
        archiver.wait_until_it_has(early)
        shutil.copytree(first.etc / "authority", directory / "old")
        first.ok("certificate", "rotate", "--yes", "--stolen")
        shutil.copytree(first.etc / "authority", directory / "new")
        archiver.wait_until_it_has(first.ok("put", "key", "late")["revision"])
        archiver.stop()
        [_] = archiver.files("base")
        shutil.copytree(archiver.place, directory / "first")
        archiver.start("--base-interval=1s", wrapper=first.enter, **first.variables)
        archiver.wait_until_it_says("Saved a base")
    stop(first)

    def restore(ca, *words):
        purge(first)
        return repeat(ca, *words)

    def repeat(ca, *words):
        result = first.ctl(
            "init", "--replace", f"--restore={archiver.place}", f"--authority={directory / ca}", *words
        )
        assert result.stderr.count("The data is that of") <= 1
        return result.returncode, "-ca]" in result.stderr, "stolen" in result.stderr

    assert restore("old") == (ALREADY_EXISTS, True, False)
    archiver.place = directory / "first"  # its only base is older than the rotation
    assert restore("new") == repeat("new") == restore("new", f"--until={early}") == (0, False, False)
    assert restore("old") == repeat("old") == restore("old", f"--until={early}") == (0, True, True)
    # An earlier release has continued the archive, and has left the record as it was.
    record = archiver.place / "latest.ca"
    record.write_bytes((archiver.last_time() - 600).to_bytes(8, "little") + record.read_bytes()[8:])
    assert restore("new", "--force")[1]


def test_a_restore_warns_of_what_a_backup_does_not_record(network, directory):
    [first] = form_cluster(network, 1)
    stop(first)
    write(first.etc / "db-1.conf.d/own.conf", "[TLS]", "SigningDirectory=")
    first.launch(first.name)
    first.ok("backup", directory / "backup")
    saved = shutil.copytree(first.etc / "authority", directory / "saved")
    stop(first)
    purge(first)
    restore = ["init", "--replace", f"--restore={directory}/backup", f"--authority={saved}"]
    assert warned(first, *restore) == {"unverified-ca", "default-settings"}
    first.launch(first.name)
    result = first.ctl(*restore)
    assert SAME_CA in result.stdout and "warning: [unverified-ca]" in result.stderr


def test_a_restore_with_an_expired_ca_gives_advice_that_works(network, directory):
    [first] = form_cluster(network, 1)
    first.ok("put", "key", "value")
    first.ok("backup", directory / "backup")
    stop(first)
    clock = write(directory / "clock", 3660 * 86400)
    first.enter = [*first.enter, *with_wrong_clock(clock)]
    restore = ["init", "--replace", f"--restore={directory}/backup", "--force"]
    assert "move /etc/raftkv/authority aside" in first.ctl(*restore).stderr
    saved = shutil.move(first.etc / "authority", directory / "saved")
    assert "leave out --authority=" in first.ctl(*restore, f"--authority={saved}").stderr
    set_up(first, *restore)
    assert first.ok("get", "key")["value"] == "value"


@pytest.fixture
def survivors(network):
    """Returns the two survivors of four voters. Both have the same log."""
    first, second, *left = form_cluster(network, 4)
    first.ok("transfer-leadership", second.name)
    stop(first)
    second.ok("put", "key", "value")  # committing this needs both survivors
    stop(second)
    wait_until("no leader is left", lambda: not any(m["leader"] for m in left[0].ok("status")["members"]))
    return left


def test_two_survivors_do_not_both_recover(survivors):
    one, other = survivors
    for machine in survivors:
        assert "Stop it" in refusal(machine.ctl(*RECOVER), BUSY)
    stop(one, other)
    for machine in survivors:
        assert refused(machine, *RECOVER) == {"vanished-member"}
    for machine in survivors:
        assert warned(machine, *RECOVER, "--force") == {"vanished-member"}
    one.launch(one.name)
    token = one.ok(*RECOVER)["tokens"][other.name]
    assert refused(other, *RECOVER) == {"second-cluster"}
    set_up(other, "join", "--force", token)
    assert other.ok("get", "key")["value"] == "value"


def test_the_last_key_of_the_ca_is_deleted_only_by_force(network):
    first, second = form_cluster(network, 2)
    (second.etc / "authority/ca.key").unlink()  # the node still has the key in memory
    assert refused(first, "leave", "--yes", status=COMPARE_FAILED) == {"last-ca-key"}
    stop(second)
    file = second.etc / f"{second.name}.conf"
    file.write_text(re.sub("SigningDirectory=.*\n", "", file.read_text()))
    shutil.rmtree(second.etc / "authority")
    assert refused(first, "leave", "--yes", status=COMPARE_FAILED) == {"last-ca-key"}
    second.launch(second.name)
    wait_until("it is back", lambda: first.ctl("put", "key", "value").returncode == 0)
    assert refused(first, "leave", "--yes", status=COMPARE_FAILED) == {"last-ca-key"}

    second.ok("member", "remove", first.name)
    first.wait_until_it_has_left()
    write(first.data / first.name / "former/old/identity")
    assert refused(first, "leave", "--yes", status=COMPARE_FAILED) == {"last-ca-key", "former-data"}
    assert warned(first, "leave", "--yes", "--force") == {"last-ca-key", "former-data"}


def test_a_removed_node_that_reaches_nobody_keeps_a_copy_of_the_key(network):
    first, second = form_cluster(network, 2)
    first.ok("member", "remove", second.name)
    second.wait_until_it_has_left()
    stop(first)
    assert killed_at(second, "wait4", 3, "leave", "--yes")
    assert [path.name for path in second.etc.glob("authority.*")] == ["authority.former-incomplete"]
    with second.terminal("leave") as terminal:
        terminal.wait_for(r"(?s)\[unconfirmed-ca-key\].*Continue")
        os.write(terminal.ours, b"y\n")
        terminal.wait()
    [kept] = second.etc.glob("authority*/ca.key")
    assert kept.read_text() == (first.etc / "authority/ca.key").read_text()
    assert kept.parent.stat().st_mode & 0o077 == 0
    assert "on a machine that has" in second.ctl("certificate", "revoke", "user", "admin").stderr
    set_up(second, "init")
    assert "[unconfirmed-ca-key]" in refusal(first.ctl("leave", "--yes", "--force"), 7)
    assert not list(first.etc.rglob("ca.key"))


# For each kind of data: the commands that make it, for a cluster whose only administrator is alice.
RESTORED_ACCESS = {
    "disabled": ["user set admin root", "auth disable"],
    "no admin": ["user remove admin", "role remove admin"],
    "no admin, open": ["user remove admin", "auth disable", "role remove admin", "user set shop app admin"],
    "limited admin": ["role set admin read:app/", "user set shop app admin"],
    "no roles": ["auth disable", "role remove admin", "role remove root", "role remove app"],
}


@pytest.mark.parametrize("kind", RESTORED_ACCESS)
def test_a_restore_ends_with_access_control_and_an_administrator(network, directory, kind):
    [first], new = form_cluster(network, 1), network.add(with_bus=False)
    tokens = {}
    for command in "role set root administer", "user set alice root --account=1000", "user set shop app":
        first.ok(*command.split())
    for name in "admin", "shop":
        tokens[name] = first.ok("user", "token", name)["token"]
    for command in *RESTORED_ACCESS[kind], "put secret value", f"backup {directory}/backup":
        first.ok("--bus=system", "--node=db-1", *command.split())
    stop(first)
    set_up(new, "init", "--copy", f"--restore={directory}/backup")
    assert new.ok("auth", "status")["enabled"] and new.ok("whoami")["administers"]

    def reads_secret(name):
        login = f"--user={name}", "--password-file=-"
        return new.ctl(*login, "get", "secret", input=tokens[name]).returncode == 0

    assert not reads_secret("shop")
    assert reads_secret("admin") == (kind == "disabled")  # only there was it an administrator's password
    new.ok("role", "set", "later", "read:")


def test_a_restore_says_if_the_node_does_not_use_the_ca(network, directory):
    [machine] = form_cluster(network, 1)
    machine.ok("backup", directory / "backup")
    stop(machine)
    file = machine.etc / f"{machine.name}.conf"
    file.write_text(re.sub("SigningDirectory=.*\n", "", file.read_text()))
    result = machine.ctl("init", "--replace", f"--restore={directory}/backup", "--force")
    assert result.returncode == 0 and "ignores the CRL there. Set SigningDirectory=" in result.stderr
    assert "without SigningDirectory=" in machine.ctl("certificate", "revoke", "user", "admin").stderr


def test_the_comments_in_the_file_of_a_node_do_not_matter(network, directory):
    first, second = form_cluster(network, 2)
    for machine in first, second:
        file = machine.etc / f"{machine.name}.conf"
        file.write_text("# Managed by Ansible\n" + re.sub("#.*\n", "", file.read_text()))
    assert "already set up" in first.ok("init")["steps"][0]
    first.ok("backup", directory / "backup")
    stop(first, second)
    set_up(first, "init", "--replace", f"--restore={directory}/backup", "--force")
    set_up(second, "join", first.ok("invite", second.name)["token"])
    assert warned(second, "leave", "--yes") == set()
    assert [path.name for path in files(second)] == ["patient.conf"]


def test_init_needs_no_scrypt(network, directory):
    machine = network.add()
    source = write(directory / "fips.c", "int EVP_PBE_scrypt(void) { return 0; }")
    run("cc", "-shared", "-fPIC", "-o", directory / "fips.so", source, check=True)
    machine.variables["LD_PRELOAD"] = str(directory / "fips.so")
    machine.variables["ASAN_OPTIONS"] = "verify_asan_link_order=0"
    set_up(machine, "init", "--address=127.0.0.1")
    assert machine.ok("whoami") == {"user": "admin", "roles": ["admin"], "administers": True, "open": False}
    password = write(directory / "password", "guess", mode=0o600)
    login = machine.ctl("--user=admin", f"--password-file={password}", "whoami")
    assert "Invalid user name or password" in login.stderr
    change = machine.ctl("user", "password", "admin", f"--file={password}")
    assert "need scrypt" in refusal(change, UNSUPPORTED)


def test_an_init_that_does_not_finish_says_that_the_cluster_is_open(network):
    machine = network.add()
    machine.ok("init", "--address=127.0.0.1")
    machine.launch(machine.name)
    for number in range(1, 200):
        kill = f"--inject=sendto:signal=TERM:when={number}"
        strace = ["strace", "-qq", "--output=/dev/null", "--trace=sendto", kill]
        result = machine.ctl("init", "--output=table", wrapper=strace, ASAN_OPTIONS="detect_leaks=0")
        if "Access control may still be off" in result.stderr and machine.ctl("health").returncode == 0:
            break
        assert "Created cluster" not in result.stdout
    assert machine.ok("whoami")["open"]
    assert "may still be off" in refusal(machine.ctl("init", "--port=5000"), ALREADY_EXISTS)
    assert "may still be off" not in machine.ctl("init").stderr and not machine.ok("whoami")["open"]
