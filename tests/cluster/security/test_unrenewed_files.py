"""libraftkv and the proxy read their files for each connection. The warning of certificates that expire names
them only if those files are not renewed."""

import json
import re

import pytest

from lib.clocks import HOUR, Clock
from lib.console import Console
from lib.faults import needs_preload
from lib.local_proxy import LocalProxy
from lib.secured import ask
from lib.waiting import wait_until

pytestmark = needs_preload


class Site:
    """A node and its clients share a clock."""

    def __init__(self, secured, directory):
        secured.start(1)
        self.secured, self.directory, self.clock = secured, directory, Clock(directory / "clock")
        [self.node] = secured.cluster.nodes
        self.node.stop()
        self.node.start(**self.clock.variables)
        secured.cluster.leader()

    def files(self, user, start, end):
        """Writes a certificate, whose validity is given in hours from now."""
        files, key = self.directory / user, self.directory / user / "tls.key"
        staged = self.directory / f"{user}-staged"
        hours = (time * HOUR for time in (start, end))
        self.secured.authority.sign_renewable(staged, user, "clientAuth", *hours, key.exists() and key)
        files.mkdir(exist_ok=True)
        for name in "ca.crt", "tls.key", "tls.crt":
            (staged / name).rename(files / name)
        return str(files)

    def named(self):
        shown = ask(self.node, self.secured.user, "--output=json", "health").stdout
        return re.findall(r"user (\w+) at", " ".join(json.loads(shown).get("warnings", [])))


@pytest.fixture
def site(secured, directory):
    site = Site(secured, directory)
    for command in "user set alice all", "user token alice", "role set all administer":
        assert ask(site.node, secured.user, *command.split()).returncode == 0
    for user in "fresh", "overdue", "copied":
        assert ask(site.node, secured.user, "user", "set", user, "all").returncode == 0
    return site


def test_a_program_is_named_if_its_files_are_overdue_or_are_credentials_of_its_unit(site):
    def program(**variables):
        return Console(site.node.client_address, **variables)

    with (
        program(RAFTKV_TLS=site.files("fresh", -17, 3)) as fresh,
        program(RAFTKV_TLS=site.files("overdue", -37, 3)) as overdue,
        program(RAFTKV_TLS="", CREDENTIALS_DIRECTORY=site.files("copied", -17, 3)) as copied,
    ):
        for each in fresh, overdue, copied:
            each.put("key")
        assert site.named() == ["overdue"]
        site.clock.set(2 * HOUR)
        assert sorted(site.named()) == ["copied", "overdue"]


def test_a_proxy_is_named_for_as_long_as_its_files_are_overdue(site, directory):
    def proxy(user):
        (directory / f"{user}-log").mkdir()
        variables = site.clock.variables | {"RAFTKV_TLS": site.files(user, -17, 3)}
        return LocalProxy(directory / f"{user}-log", f"--endpoints={site.node.client_address}", **variables)

    with proxy("fresh") as fresh, proxy("overdue") as overdue, fresh.connect() as gateway:
        changes = gateway.watch("key")
        overdue.put("other")
        site.files("fresh", 0, 20)
        site.clock.set(2 * HOUR)
        wait_until("the proxy is named", lambda: site.named() == ["overdue"])
        site.files("overdue", 0, 20)
        wait_until("the warning ends", lambda: not site.named())
        overdue.put("key", "value")
        assert next(changes) == b"value"
