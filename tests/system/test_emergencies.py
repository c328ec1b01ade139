"""The Ansible play of the guide sets up three nodes and an application. While the application writes, the CA
is replaced, a majority is lost, and then the whole cluster is lost. Each command is interrupted once."""

import json
import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from advice import check_advice
from documents import blocks, document

from application import AS_SHOP, SHOP, Load
from hosts import LIMIT, Host, wait_until

NAMES = ["db-1", "db-2", "db-3", "web"]
ROTATE = ["raftkvctl", "certificate", "rotate", "--yes"]


@pytest.fixture(scope="module")
def site(work, installed_root):
    hosts = {name: Host(work, installed_root, number) for number, name in enumerate(NAMES, 81)}
    for name, host in hosts.items():
        host.boot()
        host.write(f"/etc/raftkv/{name}.conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")
    yield hosts
    for host in hosts.values():
        host.scrap()


def check_commands(directory):
    results = [json.loads(file.read_text()) for file in directory.iterdir()]
    succeeded = [result for result in results if result.get("rc") == 0]
    assert succeeded
    for result in succeeded:
        check_advice(result["invocation"]["module_args"]["_raw_params"], result["stderr"])


def play(site, directory, *options):
    """Runs the guide's play, and returns the number of changes. Ansible's modules enter the hosts directly,
    without SSH. Their results are saved to files, because no_log hides them."""
    lines, results = [], directory / "results"
    results.mkdir(exist_ok=True)
    save = f'tee "$(mktemp -p {shlex.quote(str(results))})"'
    for name, host in site.items():
        python = directory / name
        enter = shlex.join(host.enter("python3"))
        python.write_text(f'#!/bin/bash\nset -o pipefail\n{enter} "$@" | {save}\n')
        python.chmod(0o755)
        lines += ["[shop]" if name == "web" else "[raftkv]", f"{name} ansible_python_interpreter={python}"]
    (directory / "inventory").write_text("\n".join(lines))
    text = blocks(document("docs/guide/install.md#ansible"), "yaml")[0]
    (directory / "play.yml").write_text(text)
    variables = {**os.environ, "ANSIBLE_PIPELINING": "1", "HOME": str(directory), "LC_ALL": "C.UTF-8"}
    result = subprocess.run(
        ["ansible-playbook", "--connection=local", "--inventory=inventory", *options, "play.yml"],
        cwd=directory, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        timeout=3 * LIMIT,
    )  # fmt: skip
    assert result.returncode == 0, result.stdout + result.stderr
    check_commands(results)
    return sum(map(int, re.findall(r"changed=(\d+)", result.stdout)))


def interrupt(host, words, after):
    """Runs a command that dies of SIGPIPE at the first step that it reports after the line `after`."""
    script = f"set -o pipefail; {shlex.join(words)} | grep -q {shlex.quote(after)}"
    assert host.fails("bash", "-c", script).status == 141


def join(host, name, member):
    host.run("raftkvctl", "join", "-", input=member.run("raftkvctl", "invite", name))


def await_writes(load):
    written = load.written
    wait_until("the application writes", lambda: load.written > written + 1)


def await_health(host):
    wait_until("the cluster is healthy", lambda: host.run("raftkvctl", "health", "--strict"))


def replace_the_ca(first, second, third, web):
    old = first.run("cat", "/etc/raftkv/authority/ca.crt")
    third.run("systemctl", "stop", "raftkv@db-3")
    with Load(web, f"--endpoints={first.address}:4711,{second.address}:4711") as load:
        assert "waiting for member db-3" in second.fails(*ROTATE, "--timeout=3").output
        third.run("systemctl", "start", "raftkv@db-3")
        interrupt(second, ROTATE, after="Created a new CA")
        assert "old-ca-trusted" in third.fails("raftkvctl", "health", "--strict").output
        second.run(*ROTATE)
        await_writes(load)
    assert not load.failures
    new = third.run("cat", "/etc/raftkv/authority/ca.crt")
    assert new != old
    assert third.run("stat", "-c%U:%G:%a", "/etc/raftkv/authority/ca.key") == "root:raftkv:640\n"
    for host, directory in (web, SHOP), (first, "/root/.config/raftkv"), (first, "/etc/raftkv/db-1"):
        wait_until(f"{directory} has only the new CA", lambda: host.run("cat", f"{directory}/ca.crt") == new)
    await_health(first)


def lose_the_majority(first, second, third, load):
    first.power_off()
    second.power_off()
    interrupt(third, ["raftkvctl", "recover", "--yes"], after="Disabled and stopped")
    tokens = json.loads(third.run("raftkvctl", "recover", "--yes", "--output=json"))["tokens"]
    await_writes(load)
    for host, token in zip((first, second), (tokens["db-1"], tokens["db-2"])):
        host.boot()
        wait_until("the old member is reported", lambda: "other-cluster" in host.run("raftkvctl", "status"))
        assert "Moved the old data" in host.run("raftkvctl", "join", token)
    assert third.run("systemctl", "is-enabled", "raftkv@db-3") == "enabled\n"
    await_writes(load)


def lose_the_cluster(first, second, third, load, packages):
    first.run("raftkvctl", "backup", "/srv/raftkv.backup")
    first.run("cp", "-r", "/etc/raftkv/authority", "/srv")
    for host in second, third:
        host.run("systemctl", "stop", "raftkv.target", "raftkv@*")
    first.run("apt-get", "-y", "purge", "raftkv")
    packages.install(first)
    block = blocks(document("docs/guide/recovery.md#restore-a-backup"), "console")[0]
    words = [*block.removeprefix("db-1# ").split(), "--name=db-1"]
    interrupt(first, words, after="Wrote")
    assert "users keep their certificates" in first.run(*words)
    await_writes(load)
    join(second, "db-2", first)
    join(third, "db-3", first)


def recover_on_two_survivors_at_once(first, *survivors):
    def succeeds(host, command):
        return host.run("sh", "-c", f"raftkvctl {command} >&2; echo $?").split()[-1] == "0"

    first.run("raftkvctl", "demote-voter", "db-3")
    survivors[1].run("raftkvctl", "list")
    first.run("systemctl", "stop", "raftkv@db-1")
    with ThreadPoolExecutor() as pool:
        recovered = list(pool.map(lambda host: succeeds(host, "recover --yes"), survivors))
    assert not all(recovered)
    for host, name, has_recovered in zip(survivors, NAMES[1:], recovered):
        assert succeeds(host, f"--bus=system --node={name} put key value") == has_recovered


@pytest.mark.long
def test_each_emergency_takes_one_command(site, packages, tmp_path):
    *members, web = site.values()
    assert play(site, tmp_path, "--limit=db-1") > 0
    site["db-1"].run("raftkvctl", "role", "remove", "app")
    with pytest.raises(AssertionError, match="raftkvctl: NotFound"):
        play(site, tmp_path, "--limit=web")
    site["db-1"].run("raftkvctl", "role", "set", "app", "read-write:app/")
    assert play(site, tmp_path) > 0
    with_domain = {name if name == "web" else f"{name}.example.org": host for name, host in site.items()}
    assert play(with_domain, tmp_path) == 0
    web.run(*AS_SHOP, "put", "app/colour", "blue", user="www-data")
    replace_the_ca(*members, web)
    with Load(web, "--timeout=5") as load:
        lose_the_majority(*members, load)
        lose_the_cluster(*members, load, packages)
    await_health(members[0])
    assert web.run(*AS_SHOP, "get", "app/colour", user="www-data") == "blue\n"
    recover_on_two_survivors_at_once(*members)
