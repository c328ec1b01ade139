"""A client that has met a recovered or restored cluster refuses the one that it replaces."""

import re
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from lib.backup_file import crc32c
from lib.cluster import RAFTKVCTL, run
from lib.ctl import ctl
from lib.machines import add_user, form_cluster, purge, refusal, set_up, stop, write
from lib.residents import REFUSAL, Archiver, Reader
from lib.restores import cluster_of, finish, replaced_by
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

USAGE = 2
ALL = "192.0.2.11:4711,192.0.2.12:4711,192.0.2.13:4711"
OLD, NEW = "--endpoints=192.0.2.11:4711", "--endpoints=192.0.2.13:4711"
NOWHERE = "/dev/null/state"


def records_in(result):
    """The files that a refusal says to delete."""
    assert result.returncode != 0 and REFUSAL in result.stderr, result.stderr
    return [Path(path) for path in re.findall(r"/\S+/replaced-clusters/\w+", result.stderr)]


def await_refusal(reader):
    def refuses():
        answer = reader.read()
        assert answer.startswith("error")
        return REFUSAL in answer

    wait_until("the program refuses the old cluster", refuses)


@needs_mounts
def test_no_client_goes_back_when_the_old_majority_returns(network):
    first, second, survivor = form_cluster(network, 3)
    shop, host = add_user(network, first, "shop"), add_user(network, first, "admin", "admin")
    first.ok("put", "app/key", "old")
    survivor.ok("get", "app/key")
    stop(first, second, survivor)
    finish(survivor, "recover", "--yes", "--force")
    survivor.ok("put", "app/key", "new")
    newcomer = add_user(network, survivor, "mail")
    run(*host.enter, "mount", "--bind", "--read-only", host.home, host.home).check_returncode()
    with closing(Archiver(host, ALL)) as archiver:
        wait_until("it archives", lambda: archiver.clusters == [cluster_of(survivor)])

    with closing(Reader(host, ALL, "app/key")) as without_files:
        wait_until("it reads", lambda: without_files.read() == "new")
        for machine in first, second:
            machine.launch(machine.name)
        wait_until("it has a leader", lambda: first.ctl(OLD, "get", "app/key").returncode == 0)
        with closing(Reader(shop, "192.0.2.11:4711", "app/key")) as unaware:
            wait_until("the old cluster serves", lambda: unaware.read() == "old")
            assert shop.ok(NEW, "get", "app/key")["value"] == "new"
            wait_until("it follows the user's other client", lambda: unaware.read() == "new")
        assert shop.ok(f"--endpoints={ALL}", "get", "app/key")["value"] == "new"
        assert records_in(newcomer.ctl(OLD, "get", "app/key"))
        assert records_in(survivor.ctl(OLD, "lock", "job", "--", "true"))
        assert not records_in(host.ctl(NEW, "lock", "job", "--", RAFTKVCTL, OLD, "get", "app/key"))
        second.ok(NEW, "get", "app/key")
        # Root now refuses the old cluster, even when it reaches the machine's own node over D-Bus.
        assert records_in(second.ctl("get", "app/key"))
        stop(survivor)
        await_refusal(without_files)

    with closing(Reader(shop, ALL, "app/key")) as restarted, closing(Archiver(host, ALL)) as archiver:
        await_refusal(restarted)
        wait_until("the archiver refuses it", lambda: REFUSAL in archiver.journal.read_text())
        assert cluster_of(first) not in archiver.clusters
    for record in records_in(shop.ctl(OLD, "put", "app/key", "stray")):
        record.unlink()
    assert shop.ok(OLD, "get", "app/key")["value"] == "old"


@needs_mounts
def test_new_members_and_later_restores_know_all_replaced_clusters(network, directory):
    first, lost = form_cluster(network, 2)
    saved = shutil.copytree(first.etc / "authority", directory / "saved")
    restore = "init", "--replace", f"--restore={directory}/backup", f"--authority={saved}", "--force"
    new, expected = add_user(network, first, "admin", "admin"), {cluster_of(first)}
    lost.ok("join", first.ok("invite", "--user=admin")["token"])
    first.ok("backup", directory / "backup")
    stop(lost)
    wait_until("it has no leader", lambda: first.ctl("--timeout=1", "list").returncode != 0)
    finish(new, *restore[:-1])
    assert replaced_by(new.data / new.name) == expected
    expected.add(cluster_of(new))
    stop(new)
    finish(new, *restore)
    assert replaced_by(new.data / new.name) == expected

    purge(lost)
    write(lost.home / ".config/raftkv/client.conf.d/old.conf", "[Client]", "Endpoints=192.0.2.11:4711")
    set_up(lost, "join", new.ok("invite", lost.name)["token"])
    assert records_in(lost.ctl("list", "--stale"))
    assert "192.0.2.11" not in (lost.home / ".config/raftkv/client.conf").read_text()
    assert replaced_by(lost.data / lost.name) == expected

    new.ok("backup", directory / "backup")
    expected.add(cluster_of(new))
    stop(first, lost, new)
    purge(new)
    new.ok(*restore)
    assert replaced_by(new.data / new.name) == expected


@needs_mounts
def test_restore_and_join_say_which_cluster_the_clients_will_use(network, directory):
    [original], spare = form_cluster(network, 1), network.add()
    original.ok("backup", directory / "backup")
    saved = shutil.copytree(original.etc / "authority", directory / "saved")
    restore = "init", f"--restore={directory}/backup", f"--authority={saved}"
    finish(spare, *restore, "--copy")
    stop(original, spare)
    finish(spare, *restore, "--replace", "--force")
    assert cluster_of(original) in replaced_by(spare.data / spare.name)

    stop(spare)
    spare.ok("leave", "--force", "--yes")
    original.launch(original.name)
    as_node = finish(spare, "join", original.ok("invite", spare.name)["token"])
    as_user = refusal(spare.ctl("join", "--force", original.ok("invite", "--user=admin")["token"]), 0)
    result = spare.ctl("list")
    assert "If it is only a copy or a mistake" in result.stderr
    for record in records_in(result):
        assert str(record) in as_node and str(record) in as_user
        record.unlink()
    spare.ok("list")


@needs_mounts
def test_a_member_whose_directory_lacks_the_list_learns_it(network):
    """Release 0.6.0 did not store it."""
    [first], second = form_cluster(network, 1), network.add()
    expected = {cluster_of(first)}
    stop(first)
    finish(first, "recover", "--yes", "--force")
    set_up(second, "join", first.ok("invite", second.name)["token"])
    stop(second)
    identity = second.data / second.name / "identity"
    text = re.sub(rb"(?m)^(replaces|checksum)=.*\n", b"", identity.read_bytes())
    identity.write_bytes(text + b"checksum=%08x\n" % crc32c(text))
    assert not replaced_by(identity.parent)
    second.launch(second.name)
    wait_until("it learns the list", lambda: replaced_by(identity.parent) == expected)


@pytest.mark.parametrize("tool", ["restore", "recover"])
@pytest.mark.parametrize(
    "is_running, options, replaces",
    [(False, [], True), (True, [], False), (False, ["--replaces=none"], False)],
)
def test_raftkvd_replaces_only_a_lost_original(make_node, directory, tool, is_running, options, replaces):
    old, new = make_node(bootstrap=True), make_node(place=directory / "new")
    old.start()
    ctl(old, "put", "key", "value").check_returncode()
    ctl(old, "backup", directory / "backup").check_returncode()
    old.stop()
    if tool == "recover":
        shutil.copytree(old.data, new.data)
    if is_running:
        old.start()
    words = ["--recover", "--yes"] if tool == "recover" else [f"--restore={directory}/backup"]
    result = run(*new.command(), *words, *options)
    assert result.returncode == 0 and ("will not refuse" in result.stderr) == is_running
    assert ("start again with --replaces=" in result.stdout + result.stderr) == (not options)
    for node in [new] if is_running else [new, old]:
        node.start()

    for variables in {}, {"XDG_STATE_HOME": NOWHERE, "STATE_DIRECTORY": f"{directory}:/other"}:
        ctl(old, "get", "key", variables=variables).check_returncode()
        ctl(new, "get", "key", variables=variables).check_returncode()
        result = ctl(old, "get", "key", variables=variables)
        assert records_in(result) if replaces else result.returncode == 0


def test_a_cluster_that_hides_its_id_is_checked_after_the_login(make_node, directory):
    node, password = make_node(bootstrap=True), write(directory / "password", "a long password", mode=0o600)
    settings = "ClientsOnEtcdPort=yes\nEtcdStatusRequiresUser=yes\nListenEtcd="
    node.configuration.write_text(node.configuration.read_text().replace("ListenClients=", settings))
    node.start()
    cluster_id = wait_until("it has a cluster", lambda: node.status().cluster_id)
    ctl(node, "user", "set", "admin", "admin").check_returncode()
    ctl(node, "user", "password", "admin", f"--file={password}").check_returncode()
    ctl(node, "role", "set", "admin", "administer").check_returncode()

    def ask(*words):
        return ctl(node, *words, variables={"XDG_STATE_HOME": str(directory)})

    login = "--user=admin", f"--password-file={password}"
    write(directory / f"raftkv/replaced-clusters/{cluster_id ^ 1:016x}")
    assert "Unauthenticated" in ask("member", "list", "--stale").stderr
    ask(*login, "list").check_returncode()
    record = write(directory / f"raftkv/replaced-clusters/{cluster_id:016x}")
    assert records_in(ask(*login, "put", "stray", "value")) == [record]
    assert "stray" not in ctl(node, *login, "list").stdout


def test_raftkvd_checks_the_list_of_replaced_clusters(make_node):
    command, valid = make_node().command(), "0123456789abcdef"
    too_many = ",".join(f"{number:016x}" for number in range(1, 18))
    for text in "", "12", "0" * 16, f"{valid},", f"{valid}0", f"{valid} ", f"none,{valid}", too_many:
        result = run(*command, "--recover", f"--replaces={text}")
        assert result.returncode == USAGE and "16 hexadecimal digits" in result.stderr
    assert "requires --restore" in run(*command, f"--replaces={valid}").stderr
