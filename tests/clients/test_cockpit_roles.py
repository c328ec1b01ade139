"""The Cockpit page for a user whose role covers only some keys."""

import pytest

import cockpit_server
from cockpit_page import Page, chromium
from documents import REPOSITORY
from lib.bus import Bus
from lib.client import Client
from lib.cluster import Node, environment, make_directory
from lib.processes import start_child
from lib.tokens import fast_password
from lib.waiting import wait_until

pytestmark = pytest.mark.skipif(not cockpit_server.can_run(), reason="needs root and a network namespace")

POLKIT = REPOSITORY / "tests/support/net/permissive_polkit.py"
TOKEN = fast_password()
ACCOUNT = cockpit_server.USER.pw_uid


class SystemNode(Node):
    """A node asks polkit only on the system bus."""

    def command(self):
        return [self.program, f"--config={self.configuration}", "--bus=system", self.name]


@pytest.fixture(scope="module")
def site():
    """Yields alice's page, and a client of the administrator."""
    bus, directory = Bus(), make_directory()
    on_bus = {"DBUS_SYSTEM_BUS_ADDRESS": bus.address}
    polkit = start_child(
        [POLKIT, "org.raftkv1.read-keys", "org.raftkv1.write-keys"], env=environment(**on_bus)
    )
    node = SystemNode(directory, "nodeA", bus, bootstrap=True)
    try:
        wait_until("polkit answers", lambda: bus.has_name("org.freedesktop.PolicyKit1"))
        node.start(**on_bus)
        with node.client() as admin, chromium(directory) as driver, cockpit_server.serve(bus) as url:
            permissions = [
                dict(range=dict(prefix=prefix), read=True, write=True)
                for prefix in (b"app/", b"locks/report/")
            ]
            admin.call("set_user", user=dict(name="admin", roles=["admin"]), password=TOKEN)
            admin.call("set_role", role=dict(name="admin", administer=True))
            admin.call("authenticate", user="admin", password=TOKEN)
            admin.call("set_role", role=dict(name="app", permissions=permissions))
            admin.call("set_user", user=dict(name="alice", roles=["app"], account=ACCOUNT))
            page = Page(driver, url, directory)
            yield page, admin
            assert page.errors() == []
    finally:
        node.stop()
        polkit.kill()
        polkit.wait()
        bus.close()


def test_locks_are_found_by_prefix_or_name_and_other_keys_are_no_locks(site):
    page, admin = site
    lease = admin.call("grant_lease", ttl_ms=600000).lease
    admin.call("put", key=b"locks/report/%d" % lease, value=b"web-1", lease=lease)
    admin.put(b"app/colour", b"blue")
    for prefix in "locks/report/", "locks/report", "report":
        page.go("locks", prefix=prefix)
        page.lists("Locks and elections", "Holder", ["web-1"])
        assert page.column("Locks and elections", "Waiting") == ["0"] and "may be more" not in page.text()
    page.shows("Listing the leases needs the permission inspect")
    page.go("locks", prefix="app/")
    page.shows("No locks were found")
    page.go("lease", id=str(admin.call("grant_lease", ttl_ms=600000).lease))
    page.shows("Permission denied")
    admin.call("revoke_lease", lease=lease)


def test_an_edit_keeps_the_lease_of_another_user(site):
    page, admin = site
    admin.call("put", key=b"app/session", value=b"old", ttl_ms=600000)
    lease = admin.call("get", key=b"app/session").item.lease
    page.go("key", key="app/session")
    page.click("Edit")
    page.fill(value="new")
    page.confirm("Save")
    item = admin.call("get", key=b"app/session").item
    assert (item.value, item.lease) == (b"new", lease)


def enabled_buttons(page):
    return set(page.script("return [...document.querySelectorAll('button:enabled')].map(e => e.innerText)"))


def test_the_lock_of_another_user_is_broken_by_deleting_its_key(site):
    page, admin = site
    lease = admin.call("grant_lease", ttl_ms=600000).lease
    key = f"locks/report/{lease}"
    admin.call("put", key=key.encode(), value=b"web-2", lease=lease)
    page.go("locks", prefix="report")
    page.click(lease)
    page.shows("To break a lock, delete its key")
    assert "Revoke" not in enabled_buttons(page)
    page.click(f"Delete: {key}")
    page.confirm("Delete")
    page.shows("The lease has no more keys")
    assert not admin.list(key.encode()).items


def test_revoking_ones_own_lease_says_that_it_has_ended(site):
    page, admin = site
    admin.call("set_user", user=dict(name="alice", roles=["app"], account=ACCOUNT), password=TOKEN)
    with Client(admin.socket.getpeername()[1]) as alice:
        alice.call("authenticate", user="alice", password=TOKEN)
        lease = alice.call("grant_lease", ttl_ms=600000).lease
    page.go("lease", id=str(lease))
    page.click("Revoke")
    page.confirm("Revoke")
    page.shows("The lease has ended")


@pytest.mark.parametrize("roles", [["auditor"], ["auditor", "app"]], ids="+".join)
def test_buttons_that_the_roles_forbid_are_disabled(site, roles):
    page, admin = site
    lease = admin.call("grant_lease", ttl_ms=600000).lease
    for key in b"a", b"app/key", b"app0", b"z":
        admin.put(key, b"old")
        admin.put(key, b"new")
    admin.call("set_role", role=dict(name="auditor", inspect=True))
    admin.call("set_user", user=dict(name="alice", roles=roles, account=ACCOUNT))

    def enables(buttons, view, **options):
        page.go(view, **options)
        page.wait(f"only {buttons} work", lambda: page.count(".card") and enabled_buttons(page) == buttons)

    try:
        enables({"Filter", "Usage", *(["Create key"] if "app" in roles else [])}, "keys")
        for key in "a", "app/key", "app0", "z":
            writes = {"Edit", "Delete", "Restore"} if "app" in roles and key == "app/key" else set()
            enables({"Download", "View", *writes}, "key", key=key)
        enables(set(), "overview")
        enables(set(), "lease", id=str(lease))
    finally:
        admin.call("set_user", user=dict(name="alice", roles=["app"], account=ACCOUNT))
