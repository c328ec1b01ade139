"""Debian's programs and systemd's services as readers of directories that raftkv-pull@.service keeps."""

import pytest

from hosts import Host, wait_until
from singletons import UNITS, follow, on_disk

READERS = ["cron", "logrotate", "openssh-server", "sudo"]
NAMES = ["a", "b", "c"]
# After these pushes, "a" has never changed, "b" has changed once, and "c" each time.
VERSIONS = [["a1", "b1", "c1"], ["a1", "b2", "c2"], ["a1", "b2", "c3"]]
LAST = VERSIONS[-1]
# A service that reads its file, and finishes starting once /run/NAME.go exists.
SLOW = """[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=cp /srv/%N/a /run/%N.read
ExecStart=sh -c 'until test -e /run/%N.go; do sleep 0.1; done'
ExecReload=cp /srv/%N/a /run/%N.read
"""


@pytest.fixture(scope="module")
def host(work, root, bare_hosts, packages):
    host = Host(work, root, 57)
    host.boot()
    host.run("apt-get", "-y", "--no-install-recommends", "install", *READERS, limit=600)
    packages.install(host)
    host.run("raftkvctl", "init")
    yield host
    print(host.journal("--lines=60", "--unit=raftkv-pull@*", "--unit=cron"))
    host.scrap()


def start_pull(host, name, directory, *lines):
    assert not on_disk(host, f"/etc/raftkv/pull/{name}.conf").exists(), "another test uses this name"
    settings = [f"PREFIX={name}/", f"DIRECTORY={directory}", *lines, ""]
    host.write(f"/etc/raftkv/pull/{name}.conf", "\n".join(settings))
    host.run("systemctl", "enable", "--now", "--no-block", f"raftkv-pull@{name}")


def push(host, name, directory, files):
    for file, text in files.items():
        host.write(f"/root/{name}/{file}", text)
    host.run("raftkvctl", "push", f"/root/{name}", name, "--yes")
    paths = [f"{directory}/{file}" for file in files]
    wait_until("the files have arrived", lambda: host.run("cat", *paths) == "".join(files.values()))


def push_versions(host, name, directory, text, suffix=""):
    for marks in VERSIONS:
        files = {file + suffix: text.replace("MARK", mark) for file, mark in zip(NAMES, marks)}
        push(host, name, directory, files)


def take_over(host, name, directory, *lines):
    host.run("cp", "-a", directory, f"/root/{name}")
    host.run("find", directory, "-mindepth", "1", "-delete")
    start_pull(host, name, directory, *lines)


@pytest.mark.parametrize("time", ["@reboot", pytest.param("* * * * *", marks=pytest.mark.long)])
def test_cron_runs_all_jobs(host, time):
    """A running cron looks at its files only once a minute."""
    if not on_disk(host, "/root/cron").exists():
        follow("## Directories of other programs", [host])
    host.run("sh", "-c", "rm -f /run/ran-*")
    push_versions(host, "cron", "/etc/cron.d", f"{time} root touch /run/ran-MARK\n")
    if time == "@reboot":
        host.run("sh", "-c", "rm -f /run/crond.reboot && systemctl restart cron")
    wait_until("all jobs have run", lambda: host.run("ls", *(f"/run/ran-{mark}" for mark in LAST)), limit=200)


def test_only_its_readers_wait_for_a_pull_without_a_first_copy(host):
    def state(unit):
        return host.show(unit, "ActiveState")

    start_pull(host, "empty", "/srv/empty")
    reader = "[Unit]\nWants=raftkv-pull@empty.service\nAfter=raftkv-pull@empty.service\n"
    host.write(f"{UNITS}/reader.service", f"{reader}[Service]\nExecStart=sleep infinity\n")
    host.run("systemctl", "start", "--no-block", "reader")
    host.run("systemctl", "start", "multi-user.target")  # waits for what the target waits for at boot
    assert "raftkv-pull@empty" not in host.show("multi-user.target", "After")
    assert (state("raftkv-pull@empty"), state("reader")) == ("activating", "inactive")
    host.run("raftkvctl", "--timeout=60", "put", "empty/file", "text")
    wait_until("the reader starts", lambda: state("reader") == "active")


def test_sudo_obeys_all_rules(host):
    take_over(host, "sudo", "/etc/sudoers.d", "PREPARE='chmod 440 * && visudo -c'")
    push_versions(host, "sudo", "/etc/sudoers.d", "daemon ALL=NOPASSWD: /usr/bin/echo MARK\n")
    assert [host.run("sudo", "-n", "echo", mark, user="daemon").strip() for mark in LAST] == LAST
    host.fails("sudo", "-n", "echo", "c2", user="daemon")


def test_sshd_reads_all_settings_and_keys(host):
    host.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/key")
    take_over(host, "sshd", "/etc/ssh/sshd_config.d", "PREPARE='sshd -t'", "COMMAND='systemctl reload ssh'")
    start_pull(host, "keys", "/etc/ssh/keys")
    host.write("/root/keys/root", host.run("cat", "/root/key.pub"))
    host.write("/root/sshd/keys.conf", "AuthorizedKeysFile /etc/ssh/keys/%u\n")
    push_versions(host, "keys", "/etc/ssh/keys", "# MARK\n")
    push_versions(host, "sshd", "/etc/ssh/sshd_config.d", "AcceptEnv MARK\n", ".conf")
    login = ["ssh", "-i", "/root/key", "-oBatchMode=yes", "-oStrictHostKeyChecking=accept-new",
             "-oSetEnv=a1=a1 b2=b2 c2=c2 c3=c3", "127.0.0.1", "echo $a1 $b2 $c2 $c3"]  # fmt: skip
    wait_until("sshd has the last version", lambda: host.run(*login).split() == LAST)


def test_logrotate_rotates_all_logs(host):
    take_over(host, "logs", "/etc/logrotate.d", "PREPARE='logrotate --debug /etc/logrotate.conf'")
    push_versions(host, "logs", "/etc/logrotate.d", "/var/log/MARK {\nmissingok\n}\n")
    for mark in LAST:
        host.write(f"/var/log/{mark}", f"{mark}\n")
    host.run("logrotate", "--force", "/etc/logrotate.conf")
    assert host.run("cat", *(f"/var/log/{mark}.1" for mark in LAST)).split() == LAST


def test_run_parts_runs_all_scripts(host):
    take_over(host, "hourly", "/etc/cron.hourly", "PREPARE='chmod +x *'")
    push_versions(host, "hourly", "/etc/cron.hourly", "#!/bin/sh\necho MARK\n")
    assert host.run("run-parts", "/etc/cron.hourly").split() == LAST


@pytest.mark.parametrize(
    ("name", "settings", "logged"),
    [
        ("named", "COMMAND='systemctl try-reload-or-restart named'", "Waiting until"),
        ("ordered", "COMMAND='systemctl try-reload-or-restart \"order*\"'", "Waiting until"),
        ("late", "TIMEOUT=2\nCOMMAND='cat /srv/late/a; systemctl try-reload-or-restart late'", "version 2"),
        ("later", "TIMEOUT=2\nCOMMAND='systemctl --no-block try-reload-or-restart later'", "still starting"),
    ],
    ids=lambda value: value if value.isalpha() else "",
)
def test_a_version_that_arrives_while_a_service_starts_takes_effect(host, name, settings, logged):
    unit = f"raftkv-pull@{name}.service"
    host.write(f"{UNITS}/{name}.service", SLOW + f"[Unit]\nAfter={unit}\n" * (name == "ordered"))
    start_pull(host, name, f"/srv/{name}", settings)
    push(host, name, f"/srv/{name}", {"a": "version 1\n"})
    wait_until("the command has run", lambda: host.run("ls", f"/srv/.{name}.raftkv/current"))
    host.run("systemctl", "start", "--no-block", name)
    wait_until("it has read the file", lambda: host.run("cat", f"/run/{name}.read") == "version 1\n")
    push(host, name, f"/srv/{name}", {"a": "version 2\n"})
    wait_until("pull has met the start", lambda: logged in host.journal(f"--unit={unit}"))
    host.run("touch", f"/run/{name}.go")
    wait_until("it has the new version", lambda: host.run("cat", f"/run/{name}.read") == "version 2\n")


@pytest.mark.parametrize(("setting", "attempt"), [("InaccessiblePaths", "cat"), ("ReadOnlyPaths", "touch")])
def test_a_restriction_on_the_parent_outlasts_pushes(host, setting, attempt):
    parent = f"/srv/{setting}"
    host.run("mkdir", parent)
    start_pull(host, setting, f"{parent}/current")
    push(host, setting, f"{parent}/current", {"a": "first"})
    host.run("systemd-run", f"--unit={setting}", "-pType=exec", f"-p{setting}={parent}", "sleep", "infinity")
    push_versions(host, setting, f"{parent}/current", "MARK")
    inside = ["nsenter", "--mount", f"--target={host.show(setting, 'MainPID')}"]
    assert host.fails(*inside, attempt, f"{parent}/current/a").output.startswith(f"{attempt}: ")


def test_a_misspelled_setting_stops_the_unit_before_it_pulls(host):
    start_pull(host, "slip", "/srv/slip", "Prepare=false")
    wait_until("it has failed", lambda: host.show("raftkv-pull@slip", "ActiveState") == "failed")
    assert "slip.conf:3: unknown key Prepare=" in host.journal("--identifier=raftkvctl")
    host.fails("ls", "/srv/slip")


def test_a_private_directory_in_run_is_private_after_a_reboot(host):
    start_pull(host, "secrets", "/run/secrets")
    push(host, "secrets", "/run/secrets", {"key": "secret"})
    host.run("install", "-d", "-m", "750", "-g", "daemon", "/run/secrets")
    host.shut_down()
    host.boot()
    found = wait_until("it is back", lambda: host.run("stat", "-c%G %a", "/run/secrets", "/run/secrets/key"))
    assert found.splitlines() == ["daemon 750", "daemon 640"]
