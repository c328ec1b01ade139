"""The recipes for a service that hangs, for reboots and for encrypted copies.
The last test destroys the cluster. The second member runs the latest Debian release."""

import re

import pytest
from documents import blocks, document, section

from hosts import Host, wait_until
from roots import pristine_root, suites
from singletons import UNITS, Singleton, each, follow, follow_text, form_cluster, on_disk, type_command

REBOOTS, COPIES = "docs/guide/upgrades.md#reboots", "docs/guide/backups.md#encrypted-copies"
VAULT = "/home/copies/raftkv"
INVALID, NOT_FOUND = 11, 12


@pytest.fixture(scope="module")
def site(work, root, bare_hosts, packages):
    """Three members, a spare machine and the vault."""
    roots = [root, pristine_root(suites()[-1]), root, root, root]
    first, _, _, spare, vault = hosts = [Host(work, path, number) for number, path in enumerate(roots, 151)]
    extras = {first: ["age", "openssh-client"], spare: ["age", "openssh-client"], vault: ["openssh-server"]}

    def install(host):
        packages.install(host)
        host.write("/etc/raftkv/conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")
        if host in extras:
            host.run("apt-get", "-y", "--no-install-recommends", "install", *extras[host])

    for host in hosts:
        host.boot()
    each(install, hosts)
    form_cluster(hosts[:3])
    yield hosts
    for host in hosts:
        host.scrap()


def test_a_service_that_hangs_moves(site):
    members = site[:3]
    report = Singleton(members, "report")
    report.install(f"ExecStart={report.program}", "Restart=always")
    for host in members:
        # The check blocks while the service is stopped by a signal, as a request would.
        check = "#!/bin/sh\n! pgrep --runstates=T -x report || exec sleep 999\n"
        host.write("/usr/local/bin/check-report", check)
        host.run("chmod", "+x", "/usr/local/bin/check-report")

    def faster(text):
        text = text.replace("grace=60", "grace=6")
        return text.replace("sleep 5", "sleep 0.2").replace("KILL 5", "KILL 1").replace("Sec=10", "Sec=2")

    follow("## Move a service that hangs", members, faster)
    for _ in range(2):
        active = report.settled()
        active.run("systemctl", "restart", "report")
        process = active.show("report", "MainPID")
        active.run("kill", "-KILL", process)
        wait_until("it has restarted", lambda: active.show("report", "MainPID") not in ("0", process))
        run = report.running()
        assert run.host is active
        active.run("systemctl", "kill", "--signal=STOP", "report")
        assert report.running(after=run).host is not active
    each(lambda host: host.run("systemctl", "stop", report.supervisor), members)
    wait_until("no check runs", lambda: all(host.show("report-check", "MainPID") == "0" for host in members))
    report.check()


# Reboots


def waits_for(host, reason):
    wait_until(f"it waits: {reason}", lambda: re.search(reason, host.show("raftkv-reboot", "StatusText")))


def turn(host):
    return host.run("raftkvctl", "--timeout=60", "get", "reboot/turn", ok=(0, NOT_FOUND))


def test_a_reboot_that_is_cancelled_or_fails_gives_the_turn_back(site):
    host, spare = site[0], site[3]
    spare.run("systemctl", "start", "raftkv-reboot", ok=(1,))
    host.run("systemctl", "start", "raftkv-reboot")
    wait_until("it has the turn", lambda: turn(host))
    host.run("systemctl", "stop", "raftkv-reboot")
    assert turn(host) == ""
    script = '#!/bin/sh\n[ "$1" != reboot ] && exec /bin/systemctl "$@"\nenv > /run/variables\nexit 1\n'
    host.write("/usr/local/sbin/systemctl", script)
    try:
        host.run("chmod", "755", "/usr/local/sbin/systemctl")
        host.run("systemctl", "start", "raftkv-reboot")
        wait_until("it has failed", lambda: host.show("raftkv-reboot", "ActiveState") == "failed")
    finally:
        host.run("sh", "-ec", "rm /usr/local/sbin/systemctl; /bin/systemctl reset-failed raftkv-reboot")
    assert turn(host) == ""
    assert "SYSTEMCTL_SKIP_AUTO_SOFT_REBOOT=1" in host.run("cat", "/run/variables").split()


def test_a_reboot_waits_for_a_stopped_node_and_stays_cancelled_after_an_upgrade(site, packages):
    host = site[0]
    node = f"raftkv@{host.name}.service"
    host.run("systemctl", "stop", node)
    follow_text(section(REBOOTS, "## Set it up"), [], {"all": [host]})
    try:
        host.write("/run/reboot-required", "")
        waits_for(host, "it is stopped")
        host.run("systemctl", "stop", "raftkv-reboot")
        host.copy_in(packages.files[0], "/root/again.deb")
        host.run("dpkg", "--install", "/root/again.deb")
        assert host.show("raftkv-reboot", "ActiveState") == "inactive"
    finally:
        host.run("sh", "-ec", "rm /run/reboot-required; systemctl disable --quiet --now raftkv-reboot.path")
        host.run("systemctl", "start", node)
    wait_until("it is back", lambda: host.run("raftkvctl", "health", "--strict"))


def test_members_reboot_in_turn(site):
    """The second machine is called localhost early in its boot, as with DHCP."""
    waiting, prompts = site[:3], {"all": site[:3]}
    late = f"[Service]\nExecStartPre=sleep 3\nExecStartPre=hostname {site[1].name}\n"
    site[1].write("/etc/hostname", "localhost\n")
    site[1].write(f"{UNITS}/host0.service.d/lease.conf", late)
    site[0].run("raftkvctl", "put", "reboot/turn", "lost-machine 1 1")
    follow_text(section(REBOOTS, "## Set it up"), waiting, prompts)
    follow_text(section(REBOOTS, "## Reboot"), [], {"all": site[:2]})
    site[2].write("/run/reboot-required", "")
    each(lambda host: waits_for(host, "lost-machine has the turn"), waiting)
    site[0].run("sh", "-c", blocks(document(REBOOTS), "sh")[0])

    while waiting:
        [down] = wait_until("a member is down", lambda: [host for host in waiting if not host.is_on()])
        waiting.remove(down)
        for host in waiting:
            waits_for(host, f"{down.name} does not answer")
        for host in set(site[:3]) - {down}:
            assert turn(host).split()[0] == down.name
            host.run("raftkvctl", "--timeout=60", "put", "served", host.name)
        down.boot()
    wait_until("the turn is free", lambda: turn(down) == "")


# Encrypted copies


def allow_ssh(host, vault):
    host.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/.ssh/id_ed25519")
    host.write("/root/.ssh/config", f"Host vault\nHostName {vault.address}\n")
    key = vault.run("cat", "/etc/ssh/ssh_host_ed25519_key.pub")
    host.write("/root/.ssh/known_hosts", f"{vault.address} {key}")
    vault.write("/home/copies/.ssh/authorized_keys", host.run("cat", "/root/.ssh/id_ed25519.pub"))


def stored(vault):
    return vault.run("sh", "-c", f"cd {VAULT} && ls -A && readlink latest && sha256sum */*")


def mail_of(vault):
    *_, user, command = blocks(document(COPIES), "cron")[0].splitlines()[-1].split(maxsplit=6)
    return vault.run("sh", "-c", f"cd; exec 2>&1; {command}", user=user)


def last_backup(member):
    return re.search(r"^raftkv_last_backup_revision (\S+)", member.run("raftkvctl", "metrics"), re.M)[1]


def fail_in_each_way(member, vault):
    before = stored(vault), last_backup(member)
    member.run("raftkvctl", "put", "app/large", "-", input="x" * 200000)
    for host, cause, remedy in [
        (vault, "systemctl stop ssh", "systemctl start ssh"),
        (vault, "mount -o remount,size=128k /home/copies", "mount -o remount,size=9m /home/copies"),
        (member, "echo TYPO >> /etc/send-backup.recipients", "sed -i /TYPO/d /etc/send-backup.recipients"),
        (member, "ln -s missing /etc/raftkv/authority/unreadable", "rm /etc/raftkv/authority/unreadable"),
    ]:
        host.run("sh", "-c", cause)
        member.fails("systemctl", "restart", "send-backup")
        assert (stored(vault), last_backup(member)) == before, cause
        host.run("sh", "-c", remedy)
    send = "send-backup /etc/send-backup.recipients copies@vault raftkv"
    good = "/var/lib/send-backup/last.backup"
    for mistake in f"false | {send}", f"{send} < /etc/passwd", f"KEEP=0 {send} < {good}":
        member.fails("sh", "-c", mistake)
    assert stored(vault) == before[0]
    vault.run("touch", "--date=27 hours ago", f"{VAULT}/latest/backup.age")
    assert "No copy" in mail_of(vault)


def let_the_timer_send(member):
    before = last_backup(member)
    member.write(f"{UNITS}/send-backup.timer.d/now.conf", "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n")
    for words in "stop send-backup.timer", "daemon-reload", "start send-backup.timer":
        member.run("systemctl", *words.split())
    wait_until("the copy counts", lambda: last_backup(member) != before)


@pytest.mark.long
def test_a_cluster_is_rebuilt_from_nothing_but_its_encrypted_copy(site):
    member, _, _, new, vault = site
    vault.run("useradd", "--create-home", "copies")
    vault.run("sh", "-ec", "mount -t tmpfs -o mode=700 tmpfs /home/copies; chown copies /home/copies")
    vault.run("systemctl", "start", "ssh")
    allow_ssh(member, vault)
    member.run("raftkvctl", "role", "set", "app", "read-write:app/")
    assert "No copy" in mail_of(vault)

    follow_text(section(COPIES, "## Create a key"), [], {"laptop": [new]})
    member.write("/etc/send-backup.recipients", new.run("cat", "send-backup.recipients"))
    daily = section(COPIES, "## Send a copy every day").replace("KEEP=30", "KEEP=2")
    follow_text(daily, [member], {"db-1": [member]})
    fail_in_each_way(member, vault)
    # The unit is waiting for its next attempt, which the guide's command must not wait for.
    member.run("timeout", "120", *re.findall("^db-1# (.*)", daily, re.M)[-1].split())
    # Successes do not use up the start limit, which is lowered to save time.
    member.write(f"{UNITS}/send-backup.service.d/limit.conf", "[Unit]\nStartLimitBurst=2\n")
    for words in "daemon-reload", *3 * ["start send-backup"]:
        member.run("systemctl", *words.split())
    member.run("raftkvctl", "certificate", "rotate", "--yes")  # the next copy must have the new CA
    vault.run("raftkvctl", "join", "-", input=member.run("raftkvctl", "invite", "--user=shop", "--role=app"))
    vault.run("raftkvctl", "put", "app/colour", "secret-blue")
    let_the_timer_send(member)
    assert mail_of(vault) == "" and len(vault.run("ls", "-A", VAULT).split()) == 3
    vault.run("grep", "-r", "-e", "secret-blue", "-e", "PRIVATE KEY", VAULT, ok=(1,))

    each(Host.power_off, site[:3])
    allow_ssh(new, vault)
    [block] = blocks(section(COPIES, "## Rebuild the cluster"), "console")
    rebuild = "set -e\n" + block.replace("new# ", "")
    vault.run("sh", "-ec", f"cd {VAULT}; cp -aL latest cut; truncate --size=-1000 cut/backup.age")
    assert new.fails("bash", "-c", rebuild.replace("latest", "cut")).status == INVALID
    assert not list(on_disk(new, "/var/lib/raftkv").glob("*"))
    type_command(new, rebuild)
    assert vault.run("raftkvctl", f"--endpoints={new.address}:4711", "get", "app/colour") == "secret-blue\n"
    new.run("raftkvctl", "invite", "db-2")

    new.run("cp", "send-backup.recipients", "/etc")
    lost = set(vault.run("ls", VAULT).split())
    follow_text(daily, [new], {"db-1": [new]})
    assert set(vault.run("ls", VAULT).split()) > lost
