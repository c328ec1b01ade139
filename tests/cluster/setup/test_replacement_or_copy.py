"""A restored cluster either replaces the original or is a copy of it. The user specifies which."""

import re
import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager

from documents import examples
from lib.cluster import RAFTKVCTL, run
from lib.machines import add_user, files_of, form_cluster, purge, refusal, stop
from lib.processes import start_child
from lib.residents import REFUSAL
from lib.restores import cluster_of, finish, replaced_by
from lib.small_disks import needs_mounts

pytestmark = needs_mounts

USAGE, INVALID_ARGUMENT, ALREADY_EXISTS = 2, 11, 13
ORIGINAL = "192.0.2.11:4711"
# Proxies without a node behind them: two that hang, one that closes, and one that sends an error.
PROXIES = """
import select, socket
hanging = [socket.create_server(("", port)) for port in (4711, 5001)]
replies = {socket.create_server(("", 5002)): b"", socket.create_server(("", 5003)): b"HTTP/1.0 503 No\\r\\n"}
print(flush=True)
while True:
    for server in select.select(list(replies), [], [])[0]:
        with server.accept()[0] as connection:
            connection.recv(65536)
            connection.send(replies[server])
"""


@contextmanager
def proxies_on(machine):
    with start_child([*machine.enter, sys.executable, "-c", PROXIES], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline()
            yield "192.0.2.11:5001 192.0.2.11:5002 192.0.2.11:5003"
        finally:
            process.kill()


def back_up(member, directory):
    """Takes a backup. Returns the command that restores it, whose last word names the CA."""
    member.ok("backup", directory / "raftkv.backup")
    saved = shutil.copytree(member.etc / "authority", directory / "saved")
    return "init", f"--restore={directory}/raftkv.backup", f"--authority={saved}"


def replaced_on(machine):
    return replaced_by(machine.data / machine.name)


def test_replace_wins_over_a_running_original_and_can_be_abandoned(network, directory):
    [original] = form_cluster(network, 1)
    host, restore = add_user(network, original, "admin", "admin"), back_up(original, directory)
    assert "only one of" in refusal(host.ctl(*restore, "--replace", "--copy"), USAGE)
    message = finish(host, *restore, "--replace")
    assert "[original-running]" in message
    assert replaced_on(host) == {cluster_of(original)}

    stop(host)
    settings = host.home / ".config/raftkv/client.conf"
    settings.write_text(re.sub("(?m)^Endpoints=.*", f"Endpoints={ORIGINAL}", settings.read_text()))
    run("rm", *re.findall(r"/\S+/replaced-clusters/\w+", host.ctl("status").stderr)).check_returncode()
    assert host.ok("status")["node"] == original.name


def test_a_restore_never_guesses_its_purpose(network, directory):
    [original], spare = form_cluster(network, 1), network.add()
    host, restore = add_user(network, original, "admin", "admin"), back_up(original, directory)

    def assert_refused(*machines):
        for machine in machines:
            before = files_of(machine.home, machine.etc, machine.data)
            for options in [], ["--force"]:
                assert "[no-purpose]" in refusal(machine.ctl(*restore, *options), INVALID_ARGUMENT)
            assert files_of(machine.home, machine.etc, machine.data) == before

    assert_refused(spare)
    stop(original)
    assert_refused(host, original)


def test_a_wrong_choice_can_be_corrected(network, directory):
    [original], staging = form_cluster(network, 1), network.add()
    restore, options = back_up(original, directory), ["--copy", "--force"]
    stop(original)
    staging.ok(*restore, "--replace")
    assert "[other-backup]" in refusal(staging.ctl(*restore, *options), ALREADY_EXISTS)
    staging.launch(staging.name)
    assert staging.ok(*restore)["finished"] and replaced_on(staging)  # the unfinished run has the choice
    stop(staging)
    assert "can issue certificates for the original" in refusal(staging.ctl(*restore, *options), 0)
    assert not replaced_on(staging)


def test_only_a_node_that_answers_is_a_running_cluster(network, directory):
    [original], spare = form_cluster(network, 1), network.add()
    host, restore = add_user(network, original, "admin", "admin"), back_up(original, directory)

    def restore_by_hand():
        purge(spare)
        run(*spare.enter, spare.raftkvd, restore[1], spare.name, variables=spare.variables).check_returncode()
        return replaced_on(spare)

    assert not restore_by_hand()
    stop(original)
    with proxies_on(original) as addresses:
        settings = host.home / ".config/raftkv/client.conf"
        settings.write_text(settings.read_text().replace("\nEndpoints=", f"\nEndpoints={addresses} "))
        assert "[original-running]" not in refusal(host.ctl(*restore, "--replace"), 0)
        assert replaced_on(host) == restore_by_hand() == {cluster_of(original)}


def test_replace_overrules_a_member_that_hangs(network, directory):
    member, frozen = form_cluster(network, 2)
    restore = *back_up(member, directory), "--force"
    stop(member)
    frozen.nodes[frozen.name].send_signal(signal.SIGSTOP)
    assert "add --replace" in refusal(member.ctl(*restore), INVALID_ARGUMENT)
    member.ok(*restore, "--replace")
    assert replaced_on(member) == {cluster_of(frozen)}


def test_the_guides_staging_copy_replaces_nothing_and_can_be_refreshed(network, directory):
    [original], staging, shop = form_cluster(network, 1), network.add(), network.add(with_bus=False)
    lines = [
        line.replace("/srv", str(directory)) for line, _ in examples("docs/guide/backups.md#a-staging-copy")
    ]
    create, invite, refresh = (line.split()[1:] for line in lines)
    shutil.rmtree(staging.etc)  # staging's own settings would differ from the backup's
    add_user(network, original, "shop")
    back_up(original, directory)
    stop(original)
    assert "warning" not in finish(staging, *create) and not replaced_on(staging)
    shop.ok("join", staging.ok(*invite)["token"])
    shop.ok("put", "app/key", "staging")
    stop(staging)
    assert "warning" not in finish(staging, *refresh) and not replaced_on(staging)
    assert "NotFound" in shop.ctl("get", "app/key").stderr


def test_a_cluster_makes_clients_refuse_only_clusters_of_its_own_ca(network, directory):
    [original], staging, successor = form_cluster(network, 1), network.add(), network.add()
    host, restore = add_user(network, original, "admin", "admin"), back_up(original, directory)
    finish(staging, *restore[:-1], "--replace")
    host.ok("join", "--directory=/etc/staging", staging.ok("invite", "--user=admin")["token"])
    shutil.rmtree(host.directory / "etc/staging/replaced-clusters")
    for place in "/etc/staging", host.home / ".config":  # so that both share the account's records
        run(*host.enter, "mount", "--bind", "--read-only", place, place).check_returncode()

    in_original = "env", f"RAFTKV_TLS={host.home}/.config/raftkv", RAFTKVCTL, f"--endpoints={ORIGINAL}"
    refusal(host.ctl("--config=/etc/staging/client.conf", "lock", "job", "--", *in_original, "list"), 0)
    [record] = host.home.rglob("replaced-clusters/*")
    host.ok("list")

    finish(successor, *restore, "--replace")
    host.ok("--endpoints=192.0.2.13:4711", "list")
    message = host.ctl("list").stderr
    assert REFUSAL in message and str(record) in message
