"""A developer who has joined two clusters under names, with a role for app/ in each."""

import os
import re
import shlex
from contextlib import closing

import pytest

from lib.machines import Network, form_cluster, refusal

USAGE, DIFFERS = 2, 6


@pytest.fixture
def network(directory):
    with closing(Network(directory)) as network:
        yield network


def join(machine, member, name):
    return machine.ok("join", f"--cluster={name}", member.ok("invite", "--user=dev", "--role=app")["token"])


def values(member):
    return {item["key"]: item["value"] for item in member.ok("list", "app/")["items"]}


def test_a_developer_promotes_a_prefix_and_undoes_that(network):
    [staging], [production] = form_cluster(network, 1), form_cluster(network, 1)
    laptop = network.add(with_bus=False)
    steps = join(laptop, staging, "staging")["steps"] + join(laptop, production, "production")["steps"]
    clusters = laptop.home / ".config/raftkv/clusters"
    assert any(f"renew --follow --directory={clusters}/production" in step for step in steps)
    contents = {"staging": {"colour": "green", "new": "1"}, "production": {"colour": "blue", "old": "1"}}
    for name, keys in contents.items():
        for key, value in keys.items():
            laptop.ok("put", f"app/{key}", value, RAFTKV_CLUSTER=name)
    before = values(production)
    words = "--prefix=app/", "--cluster=production", "--source-cluster=staging"

    shown = laptop.ctl("diff", *words, "--output=table")
    assert shown.returncode == DIFFERS and "+++ app/new\tproduction, absent" in shown.stdout
    with laptop.terminal("revert", *words) as terminal:
        terminal.wait_for(r"To match cluster staging .*\s+Cluster: production\. Continue\? \[y/N\] ")
        os.write(terminal.ours, b"y\n")
        undo = re.search(r"To undo this: .*?raftkvctl (.*)", terminal.wait())
    assert values(production) == values(staging) != before
    laptop.ok(*shlex.split(undo[1]), "--yes")
    assert values(production) == before != values(staging)

    denied = laptop.ctl("diff", "--prefix=other/", *words[1:]).stderr
    assert "Source cluster staging: PermissionDenied" in denied
    assert '"raftkvctl --cluster=staging whoami"' in denied and '"raftkvctl help role"' in denied

    certificates = {name: (clusters / name / "tls.crt").read_text() for name in ("staging", "production")}
    laptop.ok("certificate", "renew", "--cluster=staging")
    assert (clusters / "production/tls.crt").read_text() == certificates["production"]
    # This is how raftkv-renew@.service names the files, whatever the variable says.
    laptop.ok("certificate", "renew", f"--directory={clusters}/production", RAFTKV_CLUSTER="staging")
    assert all((clusters / name / "tls.crt").read_text() != old for name, old in certificates.items())
    token = production.ok("invite", "--user=dev")["token"]
    assert "--force" in laptop.ctl("join", "--cluster=staging", token).stderr
    assert laptop.ok("get", "app/colour", "--cluster=staging")["value"] == "green"
    assert "one of your clusters (production, staging)" in laptop.ctl("status").stderr

    assert "selects another cluster" in laptop.ctl("recover", "--yes", RAFTKV_CLUSTER="staging").stderr
    laptop.ok("leave", "--cluster=staging", "--yes")
    assert [path.name for path in clusters.iterdir()] == ["production"]
    assert laptop.ok("whoami", "--cluster=production")["user"] == "dev"


def test_root_on_a_member_never_acts_on_its_own_node_in_place_of_a_named_cluster(network):
    [own], [other] = form_cluster(network, 1), form_cluster(network, 1)
    join(own, other, "other")
    assert (own.ok("whoami")["user"], own.ok("whoami", "--cluster=other")["user"]) == ("admin", "dev")
    for words in ["put", "app/a", ""], ["leave", "--yes", "--force"], ["recover", "--yes"]:
        assert "no cluster named othre" in refusal(own.ctl(*words, RAFTKV_CLUSTER="othre"), USAGE)
    for words in ["recover", "--yes"], ["certificate", "rotate"], ["certificate", "revoke", "user", "dev"]:
        assert "selects another cluster" in refusal(own.ctl(*words, RAFTKV_CLUSTER="other"), USAGE)
    refusal(own.ctl("init", "--cluster=other"), USAGE)
    for_node = other.ok("invite", "db-9")["token"]
    assert "--cluster cannot be used" in own.ctl("join", "--cluster=new", for_node).stderr
    assert "only for a user's token" in own.ctl("join", for_node, RAFTKV_CLUSTER="other").stderr
    own.ok("leave", "--yes", "--force", RAFTKV_CLUSTER="other")
    assert not (own.home / ".config/raftkv/clusters/other").exists()
    assert own.ok("whoami")["user"] == "admin" and values(own) == {}
