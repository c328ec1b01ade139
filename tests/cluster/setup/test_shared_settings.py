"""A cluster keeps its settings and revocations when its machines change."""

import re
import shutil
import signal

from lib.cluster import RAFTKVD, run
from lib.machines import add_user, set_up, stop, write
from lib.releases import LATEST, build_release
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

UNUSUAL = """[Node]
AllowJoin=no
EtcdTokenLifetimeSec=1h 30min
EtcdTokenRenewal=no
EtcdStatusRequiresUser=yes
EtcdAccessRules=yes
EtcdMaxRequestBytes=1234567
EtcdMaxTxnOps=77
EtcdProgressSec=7s
LogWrites=app/ größe=1/
[Raft]
ElectionTimeoutSec=3s 300ms
HeartbeatSec=170ms
HistorySec=infinity
HistoryRevisions=4321
HistoryBytes=3G
QuotaBytes=77M
AutoPromote=3
AutoPromoteAfterSec=11h
VerifySec=0s
[TLS]
ClientCertificates=allow
CertificateLifetimeSec=77d
CertificateUsers=no"""


def add_bare(network):
    machine = network.add()
    shutil.rmtree(machine.etc / f"{machine.name}.conf.d")
    return machine


def join(machine, member):
    return set_up(machine, "join", member.ok("invite", machine.name)["token"])


def settings_of(machine, raftkvd=RAFTKVD):
    result = run(*machine.enter, raftkvd, "--check-config", machine.name, check=True)
    assert all("unknown key LogWrites=" in line for line in result.stderr.splitlines())
    return dict(re.findall(r"^(\w+)=(.*)  ; ", result.stdout, re.MULTILINE))


def change(machine, *lines):
    write(machine.etc / "conf.d/local.conf", *lines)
    journal = machine.directory / f"{machine.name}.journal"
    reloads = journal.read_text().count("was read again")
    machine.nodes[machine.name].send_signal(signal.SIGHUP)
    wait_until("it has reloaded", lambda: journal.read_text().count("was read again") > reloads)


def differences(machine):
    """The settings that differ between members. health --strict must pass despite them, so that they do not
    stop a rolling restart."""
    result = wait_until("it passes", lambda: (r := machine.ctl("health", "--strict")).returncode == 0 and r)
    return dict(re.findall(r"different values of (\w+)= \((.*)\)", result.stderr))


def assert_failed_sync_appends_nothing(machine, *command):
    """If the sync fails, nothing may be appended. Otherwise the repeated command would rely on settings that
    are only in memory."""
    file = machine.etc / f"{machine.name}.conf"
    before = file.read_text()
    only_there = f"--trace-path=/etc/raftkv/{file.name}"
    strace = ["strace", "-qq", "--output=/dev/null", only_there, "--inject=fsync:error=EIO"]
    result = machine.ctl(*command, wrapper=strace, ASAN_OPTIONS="detect_leaks=0")
    assert result.returncode == 1 and f"{file.name}: Input/output error" in result.stderr
    assert file.read_text() == before


def test_a_cluster_stays_the_same_when_all_machines_are_replaced_and_after_a_restore(network, directory):
    unusual = dict(re.findall(r"(\w+)=(.*)", UNUSUAL))
    shared = re.findall(r"^  (\w+)=.*\n.* \(shared\)", run(RAFTKVD, "--help-config").stdout, re.MULTILINE)
    assert set(shared) == {*unusual, "EtcdRules"}  # a cluster from init cannot have EtcdRules=
    members = [first := add_bare(network)]
    set_up(first, "init")
    assert not unusual.items() & settings_of(first).items()
    first.ok("role", "set", "app", "read-write:app/")
    stolen = add_user(network, first, "alice")
    [certificate] = first.ok("certificate", "list", "alice")["certificates"]
    kept, dismissed = add_user(network, first, "alice"), add_user(network, first, "bob")
    authority = shutil.copytree(first.etc / "authority", directory / "saved")
    first.ok("certificate", "revoke", "invitation", str(certificate["invitation"]))
    first.ok("certificate", "revoke", "user", "bob")
    (first.etc / "authority/ca.crl").unlink()  # otherwise join would pass the CRL on
    write(first.etc / "conf.d/local.conf", UNUSUAL)
    shutil.rmtree(first.home)  # a certificate now names no user, so root uses D-Bus
    stop(first)
    first.launch(first.name)

    def assert_is_the_same(machine):
        settings = settings_of(machine)
        assert unusual.items() <= settings.items()
        ask = [f"--endpoints={settings['AdvertiseClients']}", "whoami"]
        kept.ok(*ask)
        for user in stolen, dismissed:
            refused = user.ctl(*ask)
            assert refused.returncode != 0 and "revoked" in refused.stderr

    for _ in range(2 + 3):
        join(new := add_bare(network), members[-1])
        members.append(new)
        if len(members) > 3:
            members.pop(0).ok("leave", "--yes")
            assert not differences(new)
        assert_is_the_same(new)

    new.ok("backup", directory / "backup")
    stop(*members)
    restored = add_bare(network)
    restore = ["init", "--replace", f"--restore={directory / 'backup'}", f"--authority={authority}"]
    restored.launch(restored.ok(*restore)["name"])
    assert restored.ok(*restore)["finished"]
    assert_is_the_same(restored)
    for machine in new, restored:
        assert unusual.items() <= settings_of(machine, build_release(LATEST) / "src/daemon/raftkvd").items()


def test_written_values_win_and_the_health_names_each_difference(network):
    first, second, third = machines = [network.add() for _ in range(3)]
    set_up(first, "init")
    change(first, "[Raft]", "HistorySec=1d", "QuotaBytes=1G")
    join(second, first)
    own = write(third.etc / f"{third.name}.conf.d/own.conf", "[Raft]", "QuotaBytes=0")
    token = first.ok("invite", third.name)["token"]
    begun = third.ctl("join", token)
    assert "settings: HistorySec=1d." in begun.stderr and "The cluster has QuotaBytes=1G, but" in begun.stderr
    third.launch(third.name)
    third.ok("join", token)
    assert differences(second) == {"QuotaBytes": "db-1: 1G, db-2: 1G, db-3: 0"}

    # The common file overrides what join has copied, but not the node's own drop-in.
    for machine in machines[1:]:
        change(machine, "[Raft]", "HistorySec=", "QuotaBytes=1024M")
    assert differences(first) == {
        "HistorySec": "db-1: 1d, db-2: not set, db-3: not set",
        "QuotaBytes": "db-1: 1G, db-2: 1G, db-3: 0",
    }

    # A machine that joins again gets what was set while it was away.
    own.unlink()
    stop(third)
    first.ok("member", "remove", third.name)
    for machine in first, second:
        change(machine, "[Raft]", "HistorySec=", "QuotaBytes=1G", "VerifySec=2h")
    token = first.ok("invite", third.name)["token"]
    assert_failed_sync_appends_nothing(third, "join", token)
    set_up(third, "join", token)
    assert not differences(first)


def test_a_restore_opens_no_port_without_roles_and_keeps_a_newer_file(network, directory):
    first, spare = network.add(), network.add()
    set_up(first, "init")
    first.ok("auth", "disable")
    change(first, "[Raft]", "QuotaBytes=1G", "[TLS]", "ClientCertificates=allow")
    first.ok("backup", directory / "backup")
    change(first)
    stop(first)
    for machine, quota, omitted in (spare, "1G", ""), (first, "0", "QuotaBytes=1G, "):
        result = machine.ctl("init", "--replace", f"--restore={directory / 'backup'}", "--force")
        assert f"The backup has {omitted}ClientCertificates=allow, but" in result.stderr
        assert {"QuotaBytes": quota, "ClientCertificates": "require"}.items() <= settings_of(machine).items()
