"""The packaged Cockpit page, behind Cockpit's own login and sudo, with the host's D-Bus policy and polkit."""

import json
import subprocess
import sys

import pytest

from hosts import BRIDGE, NETWORK, Host
from packages import REPOSITORY, Packages

PASSWORD = "correct horse"
COCKPIT = ["cockpit-ws", "cockpit-system", "sudo"]
# A test of the certificate that Cockpit makes for itself would not test raftkv.
SETTINGS = "[WebService]\nAllowUnencrypted=true\n"


@pytest.fixture
def host(work, installed_root, packages):
    """A cluster of one node from "init", and the user ada, who may use sudo."""
    host, address = Host(work, installed_root, 171), [f"{NETWORK}.250/24", "dev", BRIDGE]
    host.boot()
    subprocess.run(["ip", "address", "add", *address], check=True)
    try:
        host.write("/etc/cockpit/cockpit.conf", SETTINGS)
        host.run("apt-get", "-y", "--no-install-recommends", "install", *COCKPIT)
        Packages(list(packages.files[0].parent.glob("cockpit-raftkv_*.deb"))).install(host)
        host.run("systemctl", "start", "cockpit.socket")
        host.run("useradd", "--create-home", "--shell=/bin/bash", "--groups=sudo", "ada")
        host.run("chpasswd", input=f"ada:{PASSWORD}\n")
        host.run("raftkvctl", "init", "--name=db-1", f"--address={host.address}")
        yield host
    finally:
        subprocess.run(["ip", "address", "delete", *address], check=True)
        host.scrap()


@pytest.mark.long
def test_keys_are_hidden_after_the_login_until_administrative_access_is_on(host, tmp_path):
    sys.path.append(str(REPOSITORY / "tests/clients"))
    from cockpit_page import Page, chromium  # here, because only this system test needs Selenium

    host.run("raftkvctl", "put", "app/password", "hunter2")
    with chromium(tmp_path) as driver:
        page = Page(driver, f"http://{host.address}:9090", tmp_path, login=("ada", PASSWORD))
        page.lists("Members", "Name", ["db-1"])
        page.wait("it cannot be removed", lambda: not page.find("button[data-key=Remove]").is_enabled())
        page.go("key", key="app/password")
        page.shows("Permission denied")
        assert "hunter2" not in page.text()

        with page.in_shell():
            page.click("Limited access")
            page.find("[role=dialog] input[type=password]").send_keys(PASSWORD)
            page.click("Authenticate")
            page.shows("Administrative access")
        page.shows("hunter2", "pre")
        page.click("Edit")
        page.fill(value="changed")
        page.confirm("Save")
        assert page.errors() == []
    assert json.loads(host.run("raftkvctl", "--output=json", "get", "app/password"))["value"] == "changed"
