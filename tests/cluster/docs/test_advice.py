"""An administrator follows the guides, and obeys each warning and hint of tests/advice.py."""

from contextlib import contextmanager

import pytest

from advice import LISTED, check_advice
from documents import document, section
from lib.guide_reader import GuideReader, first_steps, steps
from lib.machines import add_user, purge, stop

ADD_SECOND = section("docs/guide/members.md#add-or-move-a-member", "## Add a node").replace("db-4", "db-2")


class Administrator(GuideReader):
    """The administrator of a node on the first machine, an application's machine and a laptop."""

    def __init__(self, network):
        self.first, self.second = network.add(), network.add()
        super().__init__([self.first, self.second])
        self.directory, self.obeyed = network.directory, set()
        self.type("db-1", "raftkvctl init")
        self.follow(
            document("docs/guide/users.md#manage-users")
            + document("docs/guide/certificates.md#check-and-renew")
        )
        self.shop, self.laptop = (add_user(network, self.first, name) for name in ("shop", "alice"))
        self.shop.ok("put", "app/colour", "blue")

    def type(self, name, command):
        return super().type(name, command.replace("/srv/", f"{self.directory}/"))

    @contextmanager
    def obeying(self, *names):
        """A block that obeys these hints. Afterwards, the data and all access must be intact."""
        assert set(names) <= self.advice
        yield
        self.obeyed |= set(names)
        assert self.shop.ok("--timeout=60", "get", "app/colour")["value"] == "blue"
        self.shop.ok("put", "app/written", "yes")
        assert {user["name"] for user in self.first.ok("user", "list")["users"]} == {"admin", "alice", "shop"}

    def revoke_the_laptop(self):
        [stolen] = self.first.ok("certificate", "list", "alice")["certificates"]
        self.follow(first_steps("certificates.md#a-stolen-laptop").replace("42", str(stolen["invitation"])))
        assert "revoked" in self.laptop.ctl("get", "app/colour").stderr


def rehearse(admin):
    (_, begin, _), (_, read, _), (_, end, _) = steps(first_steps("backups.md#rehearse-a-restore"))
    admin.type("db-2", begin)
    admin.type("db-2", read.replace("get app/colour", "put app/colour red"))
    admin.second.stop("test")
    admin.type("db-2", f"{end} --yes")
    with admin.obeying("a rehearsal is separate", "a rehearsal is deleted"):
        assert not (admin.second.data / "test").exists()


def remove_a_member(admin):
    admin.follow(ADD_SECOND + section("docs/guide/disk-space.md#verify-the-data", "## Compare the members"))
    admin.type("db-1", "raftkvctl member remove db-2")
    admin.second.wait_until_it_has_left()
    with admin.obeying("a removed member has secrets", "leave"):
        stop(admin.second)
        admin.type("db-2", "raftkvctl leave --yes")
        assert not list(admin.second.directory.rglob("*.key"))


def restore(admin):
    admin.follow(ADD_SECOND)
    stop(admin.first, admin.second)
    purge(admin.first)
    admin.follow(first_steps("recovery.md#restore-a-backup"))
    with admin.obeying("repeat revocations"):
        admin.laptop.ok("get", "app/colour")
        admin.revoke_the_laptop()
    with admin.obeying("keep old members off"):
        admin.follow(ADD_SECOND)
    [shown] = admin.second.ok("certificate", "show", "/etc/raftkv/db-2/tls.crt")["certificates"]
    admin.type("db-1", f"raftkvctl certificate rotate --stolen --yes {shown['key']}")
    with admin.obeying("invite again"):
        admin.shop.ok("join", "--force", admin.type("db-1", "raftkvctl invite --user=shop"))


def test_each_listed_advice_is_safe_to_follow(network):
    admin = Administrator(network)
    with admin.obeying("save the CA"):
        admin.follow(section("docs/guide/backups.md#take-backups", "## Save the CA"))
    admin.type("db-1", "raftkvctl backup /srv/raftkv.backup")
    admin.revoke_the_laptop()
    rehearse(admin)
    remove_a_member(admin)
    restore(admin)
    assert admin.obeyed == set(LISTED)


@pytest.mark.parametrize("message", ["warning: Use --force.", "hint: Backups hold no CA."])
def test_other_advice_fails_a_test_of_a_guide(message):
    with pytest.raises(AssertionError, match="does not list"):
        check_advice("raftkvctl join TOKEN", f"raftkvctl: {message}\n")
