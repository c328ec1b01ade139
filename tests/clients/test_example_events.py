"""Takes the examples of all languages through each event that a program meets in production.

A holder stops before the next one starts, and a waiter keeps its place. While a majority serves, a program
goes on. An error that no retry can cure is reported."""

import re
import shutil
import time
from contextlib import contextmanager
from signal import SIGCONT, SIGSTOP

import pytest

from example_programs import DEMOS, TTL, Site, Workload, build_examples, is_working, wait_for
from lib.certificates import Authority
from lib.cluster import make_directory
from lib.machines import stop
from lib.proxy import Proxy
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts


@contextmanager
def frozen(site, member):
    member.nodes[member.name].send_signal(SIGSTOP)
    yield
    member.nodes[member.name].send_signal(SIGCONT)


@contextmanager
def killed(site, *members):
    stop(*members)
    yield
    for member in members:
        member.launch(member.name)


@contextmanager
def unplugged(site, machine):
    """Unplugs the machine from the switch, so that its packets are lost without an error."""
    port = f"port{site.network.machines.index(machine) + 1}"
    site.network.ip(f"link set {port} nomaster")
    yield
    site.network.ip(f"link set {port} master switch")


@contextmanager
def off(site, member):
    with unplugged(site, member), killed(site, member):
        yield


@contextmanager
def cut_off_from_its_peers(site, member):
    peers = [site.address(other) for other in site.members if other is not member]
    member.ip(*(f"route add blackhole {peer}" for peer in peers))
    yield
    member.ip(*(f"route delete blackhole {peer}" for peer in peers))


def a_node_is(fault, places=3):
    """An event that makes each of the first `places` endpoints the leader in turn, and applies the fault to
    it."""

    def event(site, workload):
        for place, member in enumerate(site.members[:places]):
            site.serving = site.members[place - 1]
            site.call("transfer_leadership", name=member.name)
            with fault(site, member):
                site.call("barrier")
                if fault is cut_off_from_its_peers:
                    wait_until("it steps down", lambda: not site.call("status", member).self.leader)
                workload.check_all_go_on()
            site.wait_until_healthy()
        workload.end_holders()
        workload.check_waiters_take_over()

    return event


def the_holders_are_cut_off(site, workload):
    with unplugged(site, site.active):
        site.call("put", key=b"app/key-missed", value=b"1")
        workload.check_waiters_take_over()
    workload.check_keys()


def the_waiters_lose_their_leases(site, workload):
    """The demos join the queue again. leader.c exits, for systemd to restart it."""
    with unplugged(site, site.standby):
        for contest in workload.contests:
            wait_until("the lease expires", lambda: len(contest.queue()) == 1, interval=1)
    for contest in workload.contests:
        if contest.language not in DEMOS:
            assert contest.waiter.wait() != 0
            contest.add_waiter()
        contest.note_places()
    workload.check_all_go_on()
    workload.end_holders()
    workload.check_waiters_take_over()


def an_outage_outlasts_the_ttl(site, workload):
    with killed(site, *site.members[1:]):
        began = time.monotonic()
        wait_until("the TTL has passed", lambda: time.monotonic() > began + TTL)
        for contest in workload.contests:
            assert not is_working(contest.holder) and not contest.has_changed_hands(), contest.language
    site.wait_until_healthy()
    workload.end_holders()
    workload.check_waiters_take_over()
    workload.check_keys()
    workload.wait_for_renewals(1)


def compact(site):
    """Compacts the history, and waits for every member, because one that lags still serves it to a watch."""
    site.call("put", key=b"other")
    revision = site.call("put", key=b"other").revision
    site.call("compact", revision=revision)
    for member in site.members:
        wait_until("it compacts", lambda: site.call("status", member).self.compacted_revision >= revision)


def break_connections(site):
    for member in site.members:
        with killed(site, member):
            pass
        site.wait_until_healthy()


def the_history_is_compacted(site, workload):
    """Only a watch that has missed changes ends."""
    compact(site)
    workload.wait_for_renewals(0, 1)
    workload.check_keys()
    behind = workload.watches + [each.waiter for each in workload.contests if each.language in DEMOS]
    for program in behind:
        program.process.send_signal(SIGSTOP)
    with killed(site, *site.members):
        pass
    site.call("put", key=b"app/key-missed")
    compact(site)
    site.wait_until_healthy()
    for program in behind:
        program.process.send_signal(SIGCONT)
    check_reports(workload.watches, "compacted|history|no longer")
    assert not any("key-missed" in watch.said() for watch in workload.watches)
    workload.end_holders()
    workload.check_waiters_take_over()


def check_reports(programs, reason):
    for program in programs:
        assert program.wait() != 0 and re.search(reason, program.said()), program.output.name


def check_all_report(site, workload, reason):
    """Checks that every program reports `reason`. The demos then exit, while leader.c keeps waiting for a new
    certificate."""
    check_reports([*workload.watches, *site.start_demos("get", "app/ready")], reason)
    for contest in workload.contests:
        for program in contest.holder, contest.waiter:
            wait_for(program, reason)
            assert program.wait() != 0 if contest.language in DEMOS else not is_working(program)


def the_certificate_is_renewed(site, workload):
    """The old certificate is revoked, so that a program cannot go on using it."""
    first, old = site.members[0], shutil.copy(site.files / "tls.crt", site.network.directory)
    replace_certificate(site, -60, 3600)
    break_connections(site)
    first.ok("certificate", "revoke", old)
    workload.check_all_go_on()


def replace_certificate(site, start, end):
    authority, files = Authority(site.network.directory), site.members[0].etc / "authority"
    authority.certificate, authority.key = files / "ca.crt", files / "ca.key"
    draft = authority.sign_renewable(
        site.network.directory / "draft", "shop", "clientAuth", start, end, key=site.files / "tls.key"
    )
    (draft / "tls.crt").rename(site.files / "tls.crt")


def the_certificate_expires(site, workload):
    replace_certificate(site, -7200, -3600)
    break_connections(site)
    check_all_report(site, workload, "expired")


def the_certificate_is_revoked(site, workload):
    site.members[0].ok("certificate", "revoke", "user", "shop")
    check_all_report(site, workload, "revoked|permission denied")


# For each event: its function, when it runs with TLS, and when it runs without. ALWAYS is every run, LONG
# only long runs, and None never.
ALWAYS, LONG = (), pytest.mark.long
EVENTS = {
    "first-node-frozen": (a_node_is(frozen, places=1), None, ALWAYS),
    "each-node-frozen": (a_node_is(frozen), LONG, LONG),
    "each-node-off": (a_node_is(off), LONG, LONG),
    "each-node-killed": (a_node_is(killed), LONG, LONG),
    "each-node-cut-off": (a_node_is(cut_off_from_its_peers), LONG, LONG),
    "holders-cut-off": (the_holders_are_cut_off, ALWAYS, LONG),
    "waiters-cut-off": (the_waiters_lose_their_leases, LONG, LONG),
    "outage": (an_outage_outlasts_the_ttl, LONG, ALWAYS),
    "compaction": (the_history_is_compacted, LONG, ALWAYS),
    "certificate-renewed": (the_certificate_is_renewed, LONG, None),
    "certificate-expired": (the_certificate_expires, ALWAYS, None),
    "certificate-revoked": (the_certificate_is_revoked, LONG, None),
}
CASES = [
    pytest.param(event, transport == "tls", id=f"{name}-{transport}", marks=marks)
    for name, (event, *runs) in EVENTS.items()
    for transport, marks in zip(["tls", "plain"], runs)
    if marks is not None
]


@pytest.fixture(scope="module")
def built():
    directory = make_directory()
    build_examples(directory)
    yield directory
    shutil.rmtree(directory)


@pytest.mark.parametrize("event, has_tls", CASES)
def test_the_examples_are_safe_and_go_on(network, built, event, has_tls):
    with Site(network, built, has_tls) as site:
        event(site, Workload(site))


TO_ALL_WATCHES = b"\x10" + b"\xff" * 9 + b"\x01"  # a WatchResponse's watch_id of -1


def test_the_go_watch_repeats_nothing_after_a_report_of_progress(programs, make_cluster, built):
    [node] = make_cluster(1).nodes
    with Proxy(int(node.etcd_address.split(":")[1])) as proxy, node.client() as client:
        programs.environment["ETCD_ENDPOINTS"] = f"http://{proxy.address}"
        watch = programs.start("watch", built / "demo", "watch", "app/")
        watch.wait_until("it watches", lambda: client.put(b"app/ready", b"") and "ready" in watch.output())
        client.put(b"app/first", b"")
        watch.wait_for_output("app/first")
        passed = bytearray()
        proxy.on_passed = passed.extend
        wait_until("it has received a report of progress", lambda: TO_ALL_WATCHES in passed)
        proxy.cut()
        client.put(b"app/second", b"")
        watch.wait_for_output("app/second")
    assert watch.output().count("app/first") == 1
