"""The Cockpit page in a browser, against three nodes. RAFTKV_SCREENSHOTS=DIRECTORY saves pictures of it."""

import itertools
import re
import time
from signal import SIGHUP

import pytest
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

import cockpit_server
from cockpit_page import Page, chromium
from lib import load
from lib.certificates import client_context
from lib.cluster import RAFTKVCTL, make_directory, run, with_wrong_clock
from lib.ctl import over_tcp
from lib.damage import lose_keys
from lib.faults import FAILING_DISK, damaged_member_behind_proxy
from lib.pulling import Site, write_tree
from lib.rollouts import INCOMPLETE, Fleet
from lib.values import MIB
from lib.waiting import SANITIZED, wait_until

pytestmark = pytest.mark.skipif(not cockpit_server.can_run(), reason="needs root and a network namespace")

MARKUP = "<img src=x onerror=alert(1)>&amp;"


@pytest.fixture(scope="module")
def cluster(_shared_cluster):
    """The shared cluster. Tests may stop its nodes, which are restarted afterwards."""
    return _shared_cluster


@pytest.fixture(scope="module")
def open_page(cluster):
    downloads = make_directory()
    with chromium(downloads) as driver, cockpit_server.serve(cluster.bus) as url:
        page = Page(driver, url, downloads)
        page.set_administrative_access(True)
        yield page


@pytest.fixture
def page(open_page, cluster):
    for node in cluster.nodes:
        if not node.is_running():
            node.start()
    cluster.wait_until_all_have_met()
    cluster.wait_until_all_are_equal()
    open_page.go("overview")
    open_page.shows("Healthy")
    yield open_page
    assert open_page.errors() == []


@pytest.fixture
def client(cluster, page):
    with cluster.leader().client() as client:
        yield client


def shows_states(page, cluster):
    leader = cluster.leader()
    states = {node: "Follower" if node.is_running() else "Unreachable" for node in cluster.nodes}
    page.lists("Members", "State", list({**states, leader: "Leader"}.values()))


def test_the_overview_shows_members_and_plots_traffic(page, cluster):
    shows_states(page, cluster)
    page.lists("Members", "Lag (entries)", ["0"] * 3)
    page.shows(f"ID {cluster.leader().status().cluster_id:016x}")
    with load.SteadyLoad(cluster.node("nodeA"), 100, 10, 10):
        page.wait("there is a rate", lambda: re.search(r"Requests to nodeA [1-9]", page.text()))
        page.wait("there is a latency", lambda: re.search(r"99th percentile [\d.,]+ ms", page.text()))
        page.wait("all lines are drawn", lambda: page.count(".plot path[d*=L]") == 4)


def test_the_page_follows_cockpits_style_and_fits_a_phone(page):
    def brightness():
        return int(re.search(r"\d+", page.find(".card").value_of_css_property("background-color"))[0])

    for style in ("dark", "light"):
        page.set_style(style)
        page.wait(f"the page is {style}", lambda: (brightness() < 128) == (style == "dark"))
        page.screenshot(style)
    assert page.script("return document.fonts.load('1em RedHatText').then(fonts => fonts.length)") == 1
    size = page.driver.get_window_size()
    page.driver.set_window_size(400, size["height"])
    page.wait("it fits", lambda: page.script("return innerWidth <= 500 && app.scrollWidth <= innerWidth"))
    page.screenshot("narrow")
    page.driver.set_window_size(**size)


def test_keys_are_browsed_by_prefix_and_update_live(page, client):
    for name in [f"many/{i:02}" for i in range(70)] + ["many0", "port", "tls/a/b"]:
        client.put(f"app/{name}".encode(), b"80")
    page.click("Keys")
    page.click("app/")
    page.lists("Keys", "Key", ["many/", "many0", "port", "tls/"])
    page.fill(prefix="app/ma")
    client.put(b"app/port", b"443")
    client.delete(b"app/many0")
    page.lists("Keys", "Value", ["", "443", ""])
    page.screenshot("keys")
    page.driver.switch_to.active_element.send_keys("ny/", Keys.ENTER)  # updates keep focus and text
    page.lists("Keys", "Key", [f"{i:02}" for i in range(50)])
    page.click("Next page")
    page.lists("Keys", "Key", [f"{i:02}" for i in range(50, 70)])
    page.click("Usage")
    page.shows("Keys\n70", "dialog")
    page.driver.switch_to.active_element.send_keys(Keys.ESCAPE)
    page.dialog_closes()
    assert page.driver.switch_to.active_element.text == "Usage"


@pytest.mark.parametrize(
    "keys", [5000, pytest.param(1000000, marks=pytest.mark.long)]
)
def test_the_cost_of_browsing_depends_on_neither_keys_nor_writes(page, cluster, client, keys):
    def sent():
        return cluster.bus.call("nodeA", "Node.Stats")[0]["bus.sent"]["data"]

    load.fill(cluster, keys, 100)
    before, start = sent(), time.monotonic()
    page.go("keys", prefix="key-")
    page.lists("Keys", "Key", [f"key-{i:010}" for i in range(50)])
    print(f"{keys} keys: the first page took {time.monotonic() - start:.2f} s")
    with load.SteadyLoad(cluster.leader(), 2000, 40, 200):
        for value in ("first", "second"):
            client.put(b"key-%010d" % 49, value.encode())
            page.shows(value)
    assert 0 < sent() - before < 100000 * (time.monotonic() - start + 1)
    assert page.count("tbody tr") == 50


def test_an_edit_detects_a_concurrent_change_and_history_restores_it(page, client):
    page.click("Keys")
    page.click("Create key")
    page.fill(key="edit/é?&=#%+", value="one")
    page.confirm("Save")
    key = "edit/é?&=#%+".encode()
    page.click("edit/")
    page.click("é?&=#%+")
    page.click("Edit")
    page.fill(value="mine")
    client.put(key, b"theirs")
    page.lists("History", "Value", ["theirs", "one"])
    page.submit("Save")
    page.shows("theirs", "dialog [role=alert]")
    page.screenshot("conflict")
    assert client.get(key) == b"theirs"
    page.confirm("Save anyway")
    page.lists("History", "Value", ["mine", "theirs", "one"])
    page.screenshot("key")

    page.click("Delete")
    client.put(key, b"again")
    page.submit("Delete")
    page.shows("The key was changed in the meantime", "dialog")
    page.confirm("Delete anyway")
    page.shows("This key does not exist")
    page.lists("History", "Change", ["Deleted", "Updated", "Updated", "Updated", "Created"])

    page.go("keys", prefix=key.decode())
    page.click("Look for a deleted key with this name")
    events = client.call("history", key=key).events
    page.lists("History", "Revision", [str(event.item.modify_revision) for event in events])
    shown = page.script("return arguments[0].map(Date.parse)", page.column("History", "Written"))
    assert shown == [event.time * 1000 for event in events]
    first, second = (f"Restore revision {events[i].item.modify_revision}" for i in (-1, -2))
    page.click(first)
    client.put(key, b"brief")
    client.delete(key)
    page.submit("Restore")
    page.shows("The key was deleted in the meantime", "dialog")
    assert not client.list(key).items
    page.confirm("Restore anyway")
    page.shows("one", "pre")
    page.click(second)
    client.put(key, b"newer")
    page.submit("Restore")
    page.shows("newer", "dialog [role=alert]")
    assert client.get(key) == b"newer"
    page.submit("Cancel")
    client.delete(key)
    page.shows("This key does not exist")
    page.click(second)
    page.confirm("Restore")
    assert client.get(key) == b"theirs"


def test_markup_is_shown_as_text(page, client):
    client.put(f"markup/{MARKUP}".encode(), MARKUP.encode())
    page.go("keys", prefix="markup/")
    page.lists("Keys", "Value", [MARKUP])
    page.click(MARKUP)
    page.click("Edit")
    for place in ("pre", ".breadcrumbs", "td code", "dialog p"):
        page.shows(MARKUP, place)
    assert page.find("textarea").get_property("value") == MARKUP and not page.count("img")


def test_binary_and_large_data_are_not_altered(page, client):
    key, shown, large = b"bin/\0\xff\\x41\xe2\x80\xae", r"\x00\xff\\x41\xe2\x80\xae", b"123 " * 2**20
    client.put(key, b"a\n\r")
    client.put(b"bin/large", large)
    page.go("keys", prefix="bin/")
    page.lists("Keys", "Size", ["3 B", "4 MiB"])
    page.click(shown)
    page.click("Edit")
    page.find("textarea").send_keys(Keys.END, " f")
    page.submit("Save")
    page.shows("Invalid hexadecimal value")
    page.find("textarea").send_keys(Keys.END, "e")
    page.confirm("Save")
    assert client.get(key) == b"a\n\r\xfe"

    page.go("key", key="bin/large")
    page.shows("This is the first 64 KiB")
    assert not page.find("button[data-key=Edit]").is_enabled()
    page.click("Download")
    page.wait("the value is saved", lambda: (page.downloads / "large").read_bytes() == large)


def test_text_keeps_its_line_ends_and_is_not_discarded_by_escape_or_back(page, client):
    client.put(b"dos", b"one\r\ntwo\r\n")
    page.go("key", key="dos")
    page.shows("shown as text")
    page.click("Edit")
    page.find("textarea").send_keys(Keys.CONTROL, Keys.END)
    page.find("textarea").send_keys("three", Keys.ENTER, Keys.ESCAPE)
    page.shows("Choose Cancel to discard", "dialog")
    page.find("textarea").send_keys(Keys.ESCAPE, Keys.ESCAPE)
    page.script("history.back()")
    page.shows("Healthy")
    page.confirm("Save")
    assert client.get(b"dos") == b"one\r\ntwo\r\nthree\r\n"


@pytest.mark.parametrize(
    "old, pasted, replaces, saved",
    [
        ("old", "a\r\nb", True, "a\r\nb"),
        ("one\r\ntwo\r\n", "a\nb", True, "a\nb"),
        ("one\ntwo\n", "a\r\n", False, "one\ntwo\na\n"),
        ("one\r\n", "a\n", False, "one\r\na\r\n"),
    ],
)
def test_pasted_text_never_changes_the_ends_of_other_lines(page, client, old, pasted, replaces, saved):
    client.put(b"pasted", old.encode())
    page.go("key", key="pasted")
    page.click("Edit")
    page.script("document.oncopy = e => (e.clipboardData.setData('text', arguments[0]), false)", pasted)
    page.find("textarea").send_keys(Keys.CONTROL, "ac", "" if replaces else Keys.END, "v")
    page.confirm("Save")
    assert client.get(b"pasted") == saved.encode()


def test_a_mode_goes_wherever_its_key_goes(page, cluster, directory):
    site = Site(cluster, directory)

    def push(**modes):
        write_tree(site.source, {"other": "", **{name: f"{mode:o}" for name, mode in modes.items()}})
        site.source.chmod(0o755)
        for name, mode in modes.items():
            (site.source / name).chmod(mode)
        return site.ctl.json("push", site.source, site.prefix, "--yes")["to_revision"]

    def pulled():
        site.pull()
        return site.files()["file"], f"{(site.target / 'file').stat().st_mode & 0o777:o}"

    site.target.mkdir()
    site.target.chmod(0o755)
    revisions = {f"{mode:o}": push(file=mode) for mode in (0o600, 0o644, 0o755)}
    push()
    page.go("key", key=f"{site.prefix}file")
    for mode in "600", "644", "755", "600":
        page.click(f"Restore revision {revisions[mode]}")
        page.confirm("Restore")
        assert pulled() == (mode, mode)
        page.shows(mode, "pre")
    page.shows("File mode\n600")

    page.click("Edit")
    page.fill(value="edited")
    push()
    page.submit("Save")
    page.confirm("Save anyway")
    assert pulled() == ("edited", "600")
    page.shows("edited", "pre")
    page.click("Delete")
    page.confirm("Delete")
    site.ctl("put", f"{site.prefix}file", "new")
    assert pulled() == ("new", "644")
    site.ctl("delete", f"--prefix=.rollouts/{site.prefix}")


def test_a_deleted_key_that_ends_with_a_slash_is_found(page, client):
    client.put(b"folder/", b"was here")
    client.delete(b"folder/")
    page.go("keys", prefix="folder/")
    page.click("Look for a deleted key with this name")
    page.lists("History", "Value", ["", "was here"])


def test_a_silent_member_has_no_round_trip(page, cluster):
    silent, other = cluster.followers()
    page.go("overview", node=cluster.leader().name)

    def round_trips():
        times = dict(zip(page.column("Members", "Name"), page.column("Members", "Round trip")))
        return [times.get(node.name, "").endswith("ms") for node in (silent, other)]

    page.wait("both have one", lambda: round_trips() == [True, True])
    silent.pause()
    try:
        page.wait("only the other has one", lambda: round_trips() == [False, True])
    finally:
        silent.resume()


def test_an_open_dialog_uses_the_node_that_the_page_has_moved_to(page, cluster):
    with cluster.node("nodeB").client() as client:
        revision = client.call("put", key=b"moved", value=b"old").revision
        client.put(b"moved", b"new")
        page.go("key", key="moved")
        page.click(f"Restore revision {revision}")
        cluster.node("nodeA").stop()
        page.shows("nodeA is unavailable")
        cluster.leader()
        page.confirm("Restore")
        assert client.get(b"moved") == b"old"


def test_saving_a_key_that_has_expired_warns_that_it_will_not_expire_again(page, client):
    lease = client.call("grant_lease", ttl_ms=600000).lease
    client.call("put", key=b"session", value=b"a", lease=lease)
    page.go("key", key="session")
    page.click("Edit")
    client.call("revoke_lease", lease=lease)
    page.submit("Save")
    page.shows("so it never expires", "dialog")
    page.confirm("Cancel")


def test_the_command_for_a_large_version_restores_it(page, cluster, client):
    key, large = b"big/it's \xff", b"x" * 70000
    client.put(key, large)
    revision = client.call("get", key=key).item.modify_revision
    client.delete(key)
    page.go("key", key=r"big/it's \xff")
    page.click(f"Restore revision {revision}")
    page.shows("raftkvctl revert", "dialog")
    command = page.text("dialog pre").replace("raftkvctl revert", f"{RAFTKVCTL} revert --yes")
    run("sh", "-c", command, variables={"DBUS_SYSTEM_BUS_ADDRESS": cluster.bus.address}, check=True)
    page.confirm("Close")
    assert client.get(key) == large


def test_a_long_key_is_shortened_in_lists_and_whole_on_its_page(page, client):
    name = "a" + "é" * 2000
    client.put(f"long/{name}".encode(), b"value")
    page.go("keys", prefix="long/")
    shown = f"a{'é' * 24}…{'é' * 13}"
    page.lists("Keys", "Key", [shown])
    page.click(shown)
    page.shows(name, "nav.breadcrumbs")


def test_locks_and_leases_show_their_holders_and_exact_ids(page, client):
    etcd, waiter, holder = 2**53 + 1, 2**64 - 3, 2**63 - 2
    for lease, key, value in [
        (holder, f"locks/report/{holder}", b"web1"),
        (waiter, f"locks/report/{waiter}", b"web2"),
        (etcd, f"mutex/{etcd:x}", b""),
    ]:
        client.call("grant_lease", ttl_ms=3600000, lease=lease)
        client.put(key.encode(), value, lease=lease)
    page.click("Locks and leases")
    page.lists("Locks and elections", "Holder", ["web1", f"mutex/{etcd:x}"])
    page.lists("Locks and elections", "Waiting", ["1", "0"])
    page.lists("Leases", "Lease", [str(etcd), str(holder), str(waiter)])
    page.screenshot("locks")
    page.click("web1")
    page.click("Edit")
    page.fill(value="keeps its lease")
    page.confirm("Save")
    page.shows("keeps its lease", "pre")
    page.click(holder)
    page.click("Revoke")
    page.confirm("Revoke")
    page.click("Show all leases")
    page.lists("Locks and elections", "Holder", ["web2", f"mutex/{etcd:x}"])


def test_singletons_show_where_they_run_and_who_stands_by(page, client):
    values = ["b 1 web.service", "c 1 web.service", "a 1 web.service", "a 2 job.timer restarting", "a 3 true"]
    values.append("c 4 new.service")
    leases = range(906, 900, -1)
    for lease, value in zip(leases, values):
        client.call("grant_lease", ttl_ms=3600000, lease=lease)
        client.put(f"locks/{value.split()[2]}/{lease}".encode(), value.encode(), lease=lease)
    client.put(b"locks/web.service/906", values[0].encode(), lease=906)  # its holder reports
    page.click("Locks and leases")
    page.lists("Singletons", "Unit", ["job.timer", "new.service", "web.service"])
    page.lists("Singletons", "State", ["restarting", "starting", "active"])
    page.lists("Singletons", "Host", ["a", "c", "b"])
    page.shows("c, a")
    for lease in leases:
        client.call("revoke_lease", lease=lease)


def test_rollouts_show_each_machine_and_why_it_is_stuck(page, cluster):
    page.click("Rollouts")
    page.shows("No rollouts")
    with Fleet(cluster, make_directory()) as fleet:
        running, absent = fleet.start("ab", "--one-at-a-time")
        page.lists(fleet.prefix, "State", ["current", "current"])
        absent.stop()
        fleet.deploy(f"typo {MARKUP}", "--wait", status=INCOMPLETE)
        page.lists(fleet.prefix, "State", ["rejected", "absent"])
        for text in ("The rollout has stopped at", "Last push: root on", f"typo {MARKUP}"):
            page.shows(text)
        page.screenshot("rollouts")
        running.stop()
    page.set_administrative_access(False)
    try:
        page.shows("Permission denied")
    finally:
        page.set_administrative_access(True)
    for prefix in (fleet.prefix, fleet.folder):
        fleet.ctl("delete", f"--prefix={prefix}")


def test_permissions_follow_administrative_access(page, cluster, client):
    client.put(b"secret", b"hidden")
    page.go("key", key="secret", node=cluster.leader().name)  # which has the client
    page.shows("hidden")
    page.set_administrative_access(False)
    try:
        page.shows("Permission denied")
        assert "hidden" not in page.text()
        page.screenshot("denied")
        page.click("Overview")
        page.click("Remove: nodeC")
        page.submit("Remove")
        page.shows("Permission denied", "dialog")
        page.confirm("Cancel")
        page.click("Clients")
        page.shows("Permission denied")
    finally:
        page.set_administrative_access(True)
    page.shows("%s:%d" % client.socket.getsockname())


def test_members_are_added_and_removed_and_leadership_is_transferred(page, cluster):
    node = cluster.make_node()
    node.start()
    page.shows(node.name, "select")
    Select(page.find("select")).select_by_visible_text(node.name)
    page.shows(f"{node.name} has not joined a cluster")
    page.go("overview", node=cluster.leader().name)
    page.click("Add member")
    page.shows("Invite node instead", "dialog")
    page.fill(member=node.name, address=node.peer_address)
    node.pause()
    page.submit("Add")
    page.find("dialog progress")
    node.resume()
    page.dialog_closes()
    page.lists("Members", "Role", ["Voter"] * 4)
    cluster.wait_until_all_are_equal()
    page.go("overview", node=node.name)
    page.click(f"Remove: {node.name}")
    page.shows("2 of 3 voters", "dialog")
    page.confirm("Remove")
    node.wait_until_it_has_left()
    page.shows(f"{node.name} was removed from the cluster")
    page.go("overview")

    follower = cluster.followers()[0]
    page.click(f"Make leader: {follower.name}")
    page.confirm("Transfer")
    assert cluster.leader() is follower
    shows_states(page, cluster)


def test_invitations_are_created_listed_and_revoked(page, cluster, authority):
    page.click("Invite node")  # the button on the overview
    page.fill(invited="db4")
    page.submit("Invite")
    page.shows("cannot sign certificates", "dialog [role=alert]")
    page.confirm("Cancel")

    node = cluster.make_node("signer", bootstrap=True, data=make_directory())
    files = authority.sign(node.configuration.parent / node.name, node.name)
    node.tls = client_context(authority.sign(files.parent / "first-admin", "admin"))
    node.settings = ["[TLS]", f"SigningDirectory={authority.copy_to(files / 'authority')}"]
    node.write_configuration()
    node.start()
    try:
        with node.client() as client:
            client.call("set_user", user={"name": "admin", "roles": ["admin"], "account": 4711})
            client.call("set_role", role={"name": "admin", "administer": True})
        page.go("overview", node=node.name)
        page.shows("Certificates of signer")
        page.shows("CA expires")
        page.screenshot("certificates")
        page.go("invitations", node=node.name)
        for kind, fields in (("node", {"invited": "db4"}), ("user", {"invited": "bob", "roles": "admin,"})):
            page.click(f"Invite {kind}")
            page.fill(**fields)
            page.submit("Invite")
            page.shows('Run "raftkvctl join" as', "dialog")
            assert page.text("dialog pre").startswith("raftkv_invite_")
            page.submit("Copy")
            assert page.script("return getSelection().toString()").strip() == page.text("dialog pre")
            page.screenshot("invitation")
            page.confirm("Close")
        page.lists("Invitations", "Name", ["bob", "db4"])
        page.lists("Invitations", "Roles", ["admin", "–"])
        page.click("Revoke: db4")
        page.confirm("Revoke")
        page.lists("Invitations", "State", ["Open", "Revoked"])
        page.screenshot("invitations")
    finally:
        page.go("overview", node=cluster.leader().name)
        page.shows("Healthy")
        node.stop()
        cluster.outsiders.remove(node)


def test_an_alarm_names_its_member(page, cluster):
    node = cluster.make_node()
    node.data.mkdir()
    small_disk = 'mount -t tmpfs -o size=512M,mode=700 tmpfs "$0" && exec "$@"'
    node.start(wrapper=["unshare", "--mount", "sh", "-c", small_disk, node.data])
    cluster.change("add_nonvoter", name=node.name, peer_address=node.peer_address)
    page.go("overview", node=cluster.leader().name)
    page.click(f"Promote: {node.name}")
    page.confirm("Promote")
    node.configuration.write_text(node.configuration.read_text() + "[Node]\nReserveBytes=1G\n")
    node.send_signal(SIGHUP)
    page.shows(f"Alarm on {node.name}: no-space")
    page.shows("Degraded")
    page.screenshot("alarm")
    node.kill()
    cluster.change("remove_server", name=node.name)


def test_a_repair_is_shown_with_its_cause_and_progress(page, cluster):
    def shows_alarm(kind, text):
        pattern = rf"Alarm on {node.name}: {kind}\s+.*{text}"
        page.wait(f"it shows {pattern}", lambda: re.search(pattern, page.text()))
        page.screenshot(kind)

    with damaged_member_behind_proxy(cluster, lose_keys) as (node, proxy):
        page.go("overview", node=node.name)
        shows_alarm("repair-blocked", r"\.keys.*Waiting for a leader")
        page.shows(f"{node.name} is in repair")
        proxy.allow(10 * MIB)
        shows_alarm("repairing", r"\.keys.*Received [1-9]\d?%")
        assert "No leader" not in page.text()
        proxy.allow()
        shows_alarm("repaired", r"\.keys")
        page.go("overview", node=cluster.leader().name)
        shows_alarm("repaired", "Check its disk")
        page.shows("Healthy")


@pytest.mark.skipif(SANITIZED, reason="no library can be preloaded")
def test_the_page_is_not_healthy_while_writes_hang(page, cluster):
    leader = cluster.leader()
    switch = leader.configuration.with_suffix(".hangs")
    for node in cluster.followers():
        node.stop()
        node.start(LD_PRELOAD=FAILING_DISK, HANGING_DISK=switch)
        cluster.wait_until_all_have_met()
    page.shows("Healthy")
    switch.touch()
    try:
        with cluster.leader().client() as client:
            client.send("put", key=b"hangs", value=b"")
            page.shows("Unavailable")
    finally:
        switch.unlink()
    page.shows("Healthy")


@pytest.mark.skipif(SANITIZED, reason="no library can be preloaded")
def test_a_turn_that_lasts_an_hour_is_shown_with_its_holder_and_the_remedy(page, cluster, directory):
    """The node is a cluster of its own, because its clocks jump."""
    node, later, hours = cluster.make_node(bootstrap=True), directory / "later", itertools.count(1)
    node.start(wrapper=with_wrong_clock(directory / "none"), LATER=later)

    def warns_after_another_hour():
        (directory / "next").write_text(str(3600 * next(hours)))
        (directory / "next").rename(later)
        return node.status().stuck_turn

    try:
        over_tcp(node)("put", "reboot/turn", "db-7 machine boot")
        wait_until("the node warns", warns_after_another_hour)
        page.go("overview", node=node.name)
        page.shows("db-7 has had it for over an hour")
        page.shows('run "raftkvctl delete reboot/turn"')
        page.shows("Healthy")
        page.screenshot("stuck-turn")
        over_tcp(node)("delete", "reboot/turn")
        page.wait("the warning ends", lambda: "db-7" not in page.text())
    finally:
        node.stop()


def test_the_page_survives_the_loss_of_the_leader_the_majority_and_all_nodes(page, cluster):
    leader = cluster.leader()
    page.go("overview", node=leader.name)
    page.shows(f"Requests to {leader.name}")
    leader.kill()
    page.shows(f"{leader.name} is unavailable")
    shows_states(page, cluster)
    page.go("key", node=leader.name, key="failover")
    page.click("Create key")
    page.fill(value="written")
    page.confirm("Save")
    cluster.wait_until_all_are_equal()

    cluster.leader().kill()
    page.click("Overview")
    page.shows("No leader")
    assert not page.find("button[data-key='Add member']").is_enabled()
    page.screenshot("no-leader")
    page.go("key", node=leader.name, key="failover")
    page.shows("written", "pre")

    cluster.kill_all_at_once()
    page.shows(f"{leader.name} is not running")
    page.go("overview")
    page.shows("No node is running on this machine")
    page.screenshot("no-node")
    stranger = cluster.make_node("other", bootstrap=True)
    stranger.start()
    page.shows("Requests to other")
    stranger.stop()
    cluster.start_all()
    page.shows("nodeC", "select")
    page.shows("other is not running")  # a node of another cluster is no substitute
    Select(page.find("select")).select_by_visible_text("nodeC")
    page.shows("Healthy")
