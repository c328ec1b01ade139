"""The restarts by upgrades and needrestart, and the units at their first start, on each Debian release."""


import pytest

from hosts import Host, after_upgrade, wait_until
from packages import Packages
from roots import pristine_root, suites

UNIT = "raftkv@db.service"
JOB = "raftkv-restart@db.service"
UNITS = "/etc/systemd/system"
SETTINGS = "/etc/raftkv/db.conf.d/new.conf"
INVALID = "[Node]\nListenMetrics=192.0.2.1:4713\n"
LATER_RELEASES = [pytest.param(suite, marks=pytest.mark.long) for suite in suites()[1:]]


@pytest.fixture(scope="module", params=[suites()[0], *LATER_RELEASES])
def installed(work, bare_hosts, packages, request):
    """dpkg only unpacks the packages, because their libraries are missing. So the bus reads raftkv's policy
    before the user exists."""
    host = Host(work, pristine_root(request.param), 186 + suites().index(request.param))
    host.boot()
    for file in packages.files:
        host.copy_in(file, f"/root/{file.name}")
    host.run("sh", "-c", "dpkg --install /root/*.deb", ok=(1,))
    host.run("apt-get", "-y", "--fix-broken", "install")
    host.run("raftkvctl", "init", "--name=db")
    yield host
    host.scrap()


@pytest.fixture
def host(installed):
    yield installed
    installed.run("rm", "-rf", SETTINGS, f"{UNITS}/{UNIT}", f"{UNITS}/{UNIT}.d")
    installed.run("systemctl", "daemon-reload")
    installed.run("systemctl", "restart", UNIT)


def change_unit(host, *settings):
    host.write(f"{UNITS}/{UNIT}.d/new.conf", "\n".join(["[Service]", *settings, ""]))
    host.run("systemctl", "daemon-reload")


def start_with(host, *settings):
    change_unit(host, *settings)
    host.run("systemctl", "restart", UNIT)


def messages(host):
    return host.complete("/usr/libexec/raftkv-try-restart", UNIT).stderr


def restarts(host, *command):
    before = host.show(UNIT, "MainPID")
    host.run(*command or after_upgrade("raftkv"))
    assert host.show(UNIT, "ActiveState") == "active"
    return host.show(UNIT, "MainPID") != before


def replace_the_program(host):
    host.run("sh", "-ec", "cd /usr/sbin; cp raftkvd raftkvd.new; mv raftkvd.new raftkvd")


def test_the_first_node_is_on_the_bus(host):
    wait_until("it has its name", lambda: host.run("busctl", "status", "org.raftkv1.db"))


def test_the_check_runs_in_the_sandbox_of_the_next_start(host):
    host.run("install", "-D", "-m", "644", "/etc/raftkv/db/ca.crt", "/home/pki/ca.crt")
    host.write(SETTINGS, "[TLS]\nAuthority=/home/pki/ca.crt\n")
    assert not restarts(host)
    change_unit(host, "ProtectHome=read-only")
    assert restarts(host)
    change_unit(host)
    assert not restarts(host)


def test_a_data_directory_that_has_become_read_only_fails_the_check(host):
    change_unit(host, "ReadOnlyPaths=/var/lib/raftkv/db")
    assert not restarts(host)
    assert "/var/lib/raftkv/db is read-only" in host.journal("--identifier=raftkv")


@pytest.mark.parametrize("program", ["raftkvd", "/sbin/raftkvd"])
def test_the_check_counts_for_another_path_of_the_program(host, program):
    start_with(host, "ExecStart=", f"ExecStart={program} %i")
    host.write(SETTINGS, INVALID)
    assert not restarts(host) and "Cannot listen" in messages(host)


def test_a_node_is_not_restarted_into_a_missing_program(host):
    change_unit(host, "ExecStart=", "ExecStart=/opt/gone/raftkvd %i")
    assert not restarts(host) and "/opt/gone/raftkvd is missing" in messages(host)


def test_the_restart_unit_fails_for_an_unknown_node_and_leaves_a_stopped_one_alone(host):
    host.run("systemctl", "start", "raftkv-restart@bd.service", ok=(1,))
    host.run("systemctl", "stop", UNIT)
    host.run("systemctl", "start", JOB)
    assert host.show(UNIT, "ActiveState") == "inactive"


def test_a_node_that_does_not_start_again_is_reported(host):
    change_unit(host, "ExecCondition=false")
    assert f"{UNIT} has failed to start again, and is down" in messages(host)
    assert "is down" in host.journal("--identifier=raftkv", "--priority=err")


def test_a_wrapper_from_the_units_search_path_is_accepted(host):
    host.run("install", "/usr/bin/env", "/opt/wrapper")
    start_with(host, "ExecSearchPath=/opt:/usr/bin", "ExecStart=", "ExecStart=wrapper /usr/sbin/raftkvd %i")
    assert restarts(host)


def test_a_check_counts_that_a_drop_in_adds_to_the_units_own(host):
    arguments = "--config=/etc/raftkv/db.conf %i"
    check = f"ExecReload=-/usr/sbin/raftkvd --check-restart {arguments}"
    start_with(host, "ExecStart=", f"ExecStart=/usr/sbin/raftkvd {arguments}", check)
    assert restarts(host)
    host.write(SETTINGS, INVALID)
    assert not restarts(host)


def test_a_node_with_other_arguments_is_still_checked(host):
    start_with(host, "ExecStart=", "ExecStart=/usr/sbin/raftkvd --bus=none %i")
    assert restarts(host)
    host.write(SETTINGS, INVALID)
    assert not restarts(host)


@pytest.mark.parametrize(
    "running, pending",
    [("", "User=daemon"), ("", "User="), ("User=", ""), ("User=root", ""), ("", "DynamicUser=yes\nUser=kv")],
)
def test_the_check_does_not_give_the_data_to_another_user(host, running, pending):
    owner = ("stat", "--format=%U %F", "/var/lib/raftkv/db")
    start_with(host, running, "CapabilityBoundingSet=CAP_DAC_OVERRIDE")
    assert restarts(host)
    before = host.run(*owner)
    change_unit(host, pending)
    assert not restarts(host) and host.run(*owner) == before


@pytest.mark.parametrize(
    "change",
    [
        "ExecStart=\nExecStart=flock /var/lib/raftkv/%i /usr/sbin/raftkvd %i",
        "ExecStart=\nExecStart=/opt/bin/raftkvd %i",
        "ExecStart=\nExecStart=raftkvd --config /etc/raftkv/db.conf db",
        "ExecReload=",
    ],
)
def test_a_node_whose_commands_prevent_the_check_is_restarted_with_a_warning(host, change):
    host.write("/opt/bin/raftkvd", '#!/bin/sh\n/usr/sbin/raftkvd "$@"\n')
    host.run("chmod", "755", "/opt/bin/raftkvd")
    start_with(host, "NotifyAccess=all", "WatchdogSec=0", change)
    before = host.show(UNIT, "MainPID")
    assert "is not checked" in messages(host)
    assert host.show(UNIT, "MainPID") not in (before, "0")


@pytest.mark.parametrize("key", ["", f"/run/credentials/{UNIT}/tls.key"], ids=["found", "named"])
def test_a_node_with_a_credential_has_its_other_files_checked(host, key):
    """The source of the credential is in the usual place, but the node cannot read it there."""
    host.run("cp", "-a", "/etc/raftkv/db", "/root/db")
    host.run("chown", "root:root", "/etc/raftkv/db/tls.key")
    host.write(SETTINGS, f"[TLS]\nKey={key}\n")
    try:
        start_with(host, "LoadCredential=tls.key:/etc/raftkv/db/tls.key")
        assert restarts(host)
        host.run("sh", "-ec", "cd /etc/raftkv/db; umask 077; cat tls.crt > new; mv new tls.crt")
        assert not restarts(host) and "tls.crt: Permission denied" in messages(host)
    finally:
        host.run("sh", "-ec", "rm -r /etc/raftkv/db; mv /root/db /etc/raftkv")


def test_a_node_whose_configuration_is_a_credential_is_restarted(host):
    """Debian 12 checks that file, and Debian 13 cannot."""
    files = (f"LoadCredential={name}:/etc/raftkv/db/{name}" for name in ("ca.crt", "tls.crt", "tls.key"))
    change_unit(
        host,
        *files,
        "LoadCredential=db.conf:/etc/raftkv/db.conf",
        "ExecStart=",
        "ExecStart=/usr/sbin/raftkvd --config=%d/db.conf %i",
        "ExecReload=/usr/sbin/raftkvd --check-config --config=%d/db.conf %i",
        "ExecReload=-/usr/sbin/raftkvd --check-restart --config=%d/db.conf %i",
    )
    host.run("systemctl", "restart", UNIT)
    assert restarts(host)


def test_raftkv_etcd_is_restarted_if_its_configuration_is_a_credential(host, packages):
    unit = "raftkv-etcd.service"
    Packages([packages.etcd]).install(host)
    host.write("/root/etcd.yml", "data-dir: /var/lib/raftkv-etcd\n")
    settings = "LoadCredential=etcd.yml:/root/etcd.yml\nEnvironment=ETCD_CONFIG_FILE=%d/etcd.yml\n"
    host.write(f"{UNITS}/{unit}.d/new.conf", f"[Service]\n{settings}")
    host.run("systemctl", "daemon-reload")
    host.run("systemctl", "start", unit)
    try:
        before = host.show(unit, "MainPID")
        host.run("dpkg-reconfigure", "raftkv-etcd")
        assert host.show(unit, "MainPID") not in (before, "0")
        host.run("systemctl", "reload-or-restart", unit)
        wait_until("it asks for a restart", lambda: "the node is restarted" in host.journal("-u", unit))
        assert "0 need a restart" not in host.journal("-u", unit)
    finally:
        host.run("systemctl", "stop", unit)


def test_a_node_that_is_starting_is_restarted_once_it_can_be_checked(host):
    change_unit(host, "ExecStartPost=sh -c 'until test -e /run/go; do sleep 0.2; done'")
    host.run("systemctl", "restart", "--no-block", UNIT)
    wait_until("it is starting", lambda: host.show(UNIT, "SubState") == "start-post")
    before = host.show(UNIT, "MainPID")
    host.run("systemctl", "start", "--no-block", JOB)
    wait_until("the restart waits", lambda: "still starting" in host.show(JOB, "StatusText"))
    assert f"{JOB} goes on waiting" in messages(host)
    host.write("/run/go", "")
    wait_until("the restart has ended", lambda: host.show(JOB, "ActiveState") == "inactive")
    assert host.show(UNIT, "MainPID") not in (before, "0")


def test_needrestart_checks_only_a_node_that_it_would_restart(host):
    def reloads():
        host.run("journalctl", "--sync")
        return host.journal(f"--unit={UNIT}", "--identifier=systemd").count("Reloading")

    host.run("sh", "-c", "NEEDRESTART_SUSPEND=1 apt-get -y --no-install-recommends install needrestart")
    host.run("rm", "/etc/apt/apt.conf.d/99needrestart")
    automatic, before = ("needrestart", "-l", "-r", "a"), reloads()
    assert not restarts(host, *automatic)
    replace_the_program(host)
    host.write(SETTINGS, INVALID)
    assert UNIT in host.run("needrestart", "-l", "-b")
    assert not restarts(host, "needrestart", "-l", "-r", "l")
    assert "raftkv" not in host.complete("needrestart", "-l", "-p", ok=(1, 2)).stderr
    assert reloads() == before
    assert not restarts(host, *automatic) and reloads() == before + 2  # a failed check is repeated
    host.run("rm", SETTINGS)
    exclusion = "/etc/needrestart/conf.d/zz-local.conf"
    host.write(exclusion, "$nrconf{override_rc}{qr(raftkv)} = 0;\n")
    for seed in range(4):  # decides the order of the rules on Debian 12
        assert not restarts(host, "env", f"PERL_HASH_SEED={seed}", *automatic)
    host.run("rm", exclusion)
    before = host.show(UNIT, "MainPID")
    said = host.run("sh", "-c", 'exec "$@" 2>&1', "sh", *automatic)
    assert f"raftkv-try-restart {UNIT}" in said and f"systemctl restart {UNIT}" not in said
    assert host.show(UNIT, "MainPID") not in (before, "0")


@pytest.mark.parametrize("step", ["reload", "try-restart"])
def test_a_restart_outlasts_a_reexecution_of_systemd_at_its_last_steps(host, step):
    """needrestart causes one after it has stopped waiting for the restart. A wrapper chooses the moment."""
    wrapper = "/usr/local/sbin/systemctl"
    reexecute = "rm /run/armed && /bin/systemctl daemon-reexec & sleep $delay"
    script = f'case "$*" in *" {step} "*) {reexecute} ;; esac\nexec /bin/systemctl "$@"\n'
    try:
        for delay in 0.02, 0.05, 0.1:
            host.write(wrapper, f"#!/bin/sh\ndelay={delay}\n{script}")
            host.run("sh", "-c", f"chmod 755 {wrapper}; touch /run/armed")
            before = host.show(UNIT, "MainPID")
            host.run("systemctl", "start", "--no-block", JOB)
            wait_until("it has ended", lambda: host.show(JOB, "ActiveState") == "inactive")
            assert host.show(UNIT, "MainPID") not in (before, "0"), host.journal(f"--unit={JOB}", "--lines=9")
    finally:
        host.run("rm", wrapper)


def test_a_unit_after_the_target_waits_for_the_node_after_rescue_mode(host):
    def isolate(target):
        host.run("systemctl", "isolate", target)
        wait_until("the jobs are done", lambda: not host.run("systemctl", "list-jobs", "--no-legend"))

    change_unit(host, "ExecStartPre=sleep 2")
    service = f"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=systemctl is-active {UNIT}\n"
    host.write(f"{UNITS}/shop.service", f"[Unit]\nAfter=raftkv.target\n{service}")
    host.run("systemctl", "add-wants", "multi-user.target", "shop.service")
    # The host has no console for a rescue shell, and must keep its address.
    host.write(f"{UNITS}/rescue.service", "[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=sleep inf\n")
    host.write(f"{UNITS}/host0.service.d/stay.conf", "[Unit]\nIgnoreOnIsolate=yes\n")
    host.run("systemctl", "daemon-reload")
    process = host.show(UNIT, "MainPID")
    isolate("multi-user.target")
    assert host.show(UNIT, "MainPID") == process
    isolate("rescue.target")
    isolate("multi-user.target")
    assert host.show("shop", "ActiveState") == "active"
