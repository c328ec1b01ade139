"""The restarts by upgrades and needrestart, and the units at their first start, on each Debian release."""

import re

import pytest

from documents import blocks, section
from hosts import Host, wait_until
from packages import Packages
from roots import pristine_root, suites

UNIT = "raftkv@db.service"
UNITS = "/etc/systemd/system"
SETTINGS = "/etc/raftkv/db.conf.d/new.conf"
INVALID = "[Node]\nListenMetrics=192.0.2.1:4713\n"


@pytest.fixture(scope="module", params=suites())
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


def refusal(host):
    return host.complete("/usr/libexec/raftkv-try-restart", "--ask", UNIT, ok=(1,)).stderr


def restarts(host, *command):
    before = host.show(UNIT, "MainPID")
    host.run(*command or ("sh", "/var/lib/dpkg/info/raftkv.postinst", "configure", "0.10.0"))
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
    assert not restarts(host) and "Cannot listen" in refusal(host)


@pytest.mark.parametrize(
    "command",
    [
        "ExecStart=\nExecStart=/usr/local/sbin/raftkvd %i",
        "ExecStart=\nExecStart=raftkd %i",
        "ExecStart=\nExecStart=/usr/sbin/raftkvd --confg=/etc/raftkv/db.conf %i",
        "ExecStart=\nExecStart=/root/wrapper /usr/sbin/raftkvd %i",  # which the sandbox hides
        "ExecStart=/usr/sbin/raftkvd %i",  # a second one
        "ExecCondition=false",
        " ExecStartPre = false",
        "ExecStartPost=false",
        "Type=forking",
        "[Unit]\nConditionPathIsMountPoint=/srv/data",
        "[Unit]\nAssertPathExists=/srv/data",
        "[Unit]\nRequisite=rescue.target",
    ],
)
def test_an_upgrade_is_never_the_first_to_try_what_only_a_start_uses(host, command):
    host.run("install", "/usr/bin/env", "/root/wrapper")
    change_unit(host, command)
    assert not restarts(host)
    assert f"{UNITS}/{UNIT}.d/new.conf has changed" in refusal(host)


def test_a_copy_of_the_unit_is_untried_even_with_an_old_date(host):
    host.run("cp", "--preserve", host.show(UNIT, "FragmentPath"), f"{UNITS}/{UNIT}")
    assert not restarts(host)
    host.run("systemctl", "restart", UNIT)
    assert restarts(host)


@pytest.mark.parametrize("command", ["ExecStart=\nExecStart={} /usr/sbin/raftkvd %i", "ExecStartPre={} true"])
def test_the_program_of_a_start_command_must_still_be_executable(host, command):
    host.run("install", "/usr/bin/env", "/opt/wrapper")
    start_with(host, command.format("/opt/wrapper"), "ExecStartPre=-/opt/optional")
    assert restarts(host)
    for damage in ("chmod", "644"), ("rm",):
        host.run(*damage, "/opt/wrapper")
        assert not restarts(host)
        assert "/opt/wrapper is missing or not executable" in refusal(host)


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


@pytest.mark.parametrize(
    "change",
    [
        "ExecStart=\nExecStart=raftkvd --config /etc/raftkv/raftkvd db",  # ends like the checked command
        "ExecReload=\nExecReload=kill -HUP $MAINPID",
    ],
)
def test_a_node_without_a_check_keeps_running_until_the_advised_line_is_added(host, change):
    host.run("sh", "-ec", "cd /etc/raftkv; ln -sf db.conf raftkvd; ln -sfT db.conf.d raftkvd.d")
    start_with(host, change)
    assert not restarts(host)
    file, lines, command = re.search(r"(?s)into\n(\S+):\n(.*)Then .*? with: (.*)", refusal(host)).groups()
    host.write(file, lines)
    host.write(SETTINGS, INVALID)
    assert not restarts(host, "sh", "-c", command)
    host.run("rm", SETTINGS)
    assert restarts(host, "sh", "-c", command) and restarts(host)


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


def test_wrong_arguments_stop_no_node_that_was_started_before_systemd_read_them(host):
    host.write(f"{UNITS}/{UNIT}.d/new.conf", "[Service]\nExecStart=\nExecStart=raftkvd --confg=x %i\n")
    host.run("systemctl", "restart", UNIT)
    assert not restarts(host)


@pytest.mark.parametrize(
    "command",
    [
        "flock /var/lib/raftkv/%i /usr/sbin/raftkvd %i",
        "/opt/bin/raftkvd %i",
        "sh -c 'exec /usr/sbin/raftkvd \"$0\"' %i",
    ],
)
def test_a_node_whose_wrapper_prevents_the_check_is_restarted_with_a_warning(host, command):
    host.write("/opt/bin/raftkvd", '#!/bin/sh\n/usr/sbin/raftkvd "$@"\n')
    host.run("chmod", "755", "/opt/bin/raftkvd")
    start_with(host, "NotifyAccess=all", "WatchdogSec=0", "ExecStart=", f"ExecStart={command}")
    assert "is not checked" in host.complete("/usr/libexec/raftkv-try-restart", "--ask", UNIT).stderr
    assert restarts(host)


def test_a_node_with_credentials_is_checked_without_them(host):
    host.run("mv", "/etc/raftkv/db/tls.key", "/root/db.key")
    change_unit(host, "LoadCredential=tls.key:/root/db.key")
    try:
        host.run("systemctl", "restart", UNIT)
        assert restarts(host)
        host.write(SETTINGS, INVALID)
        assert not restarts(host)
    finally:
        host.run("mv", "/root/db.key", "/etc/raftkv/db/tls.key")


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
    finally:
        host.run("systemctl", "stop", unit)


def test_an_upgrade_does_not_wait_for_a_node_that_is_starting(host):
    change_unit(host, "ExecStartPost=sleep infinity")
    host.run("systemctl", "restart", "--no-block", UNIT)
    wait_until("it is starting", lambda: host.show(UNIT, "SubState") == "start-post")
    assert "is still starting" in host.complete("dpkg-reconfigure", "raftkv").stderr
    host.run("systemctl", "stop", UNIT)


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
    assert not restarts(host, *automatic) and reloads() == before + 1
    host.run("rm", SETTINGS)
    exclusion = "/etc/needrestart/conf.d/zz-local.conf"
    host.write(exclusion, "$nrconf{override_rc}{qr(raftkv)} = 0;\n")
    for seed in range(4):  # decides the order of the rules on Debian 12
        assert not restarts(host, "env", f"PERL_HASH_SEED={seed}", *automatic)
    host.run("rm", exclusion)
    assert restarts(host, *automatic)


@pytest.mark.parametrize("heading", ["# Upgrades", "## Downgrades"])
def test_the_recipe_fails_while_the_old_program_runs(host, heading):
    """A single node is never strictly healthy, and the package is installed already."""
    [recipe] = blocks(section("docs/guide/upgrades.md", heading), "sh")[:1]
    recipe = re.sub(r"_[\d.]+_", "_", recipe) if heading == "## Downgrades" else recipe
    recipe = "cd /root; " + recipe.replace(" --strict", "").replace("install", "-y --reinstall install")
    host.write(SETTINGS, INVALID)
    assert "(deleted)" in host.fails("sh", "-c", recipe).output
    host.run("rm", SETTINGS)
    assert restarts(host, "sh", "-c", recipe)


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
