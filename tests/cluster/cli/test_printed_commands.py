"""A printed command, when pasted, does what it says: in each shell, with any text, on the same cluster."""

import os
import re

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp
from lib.machines import write
from lib.pulling import write_tree
from lib.tokens import fast_password

NAMES = ["a b", "it's", "$(touch x)`touch x`", "back\\slash%s", "-dash", "!ü*", "new\nline", "\x1b[31m\udcff"]
UNAUTHENTICATED = 23


def paste(shell, line, directory, **variables):
    variables["PATH"] = f"{RAFTKVCTL.parent}:{os.environ['PATH']}"
    run(
        shell,
        "-c",
        line.replace(" revert ", " revert --yes ", 1),
        variables=variables,
        cwd=directory,
        check=True,
    )


@pytest.mark.parametrize("shell", ["bash", "dash"])
@pytest.mark.parametrize(
    "choice", ["--config", "--endpoints", "RAFTKV_CONFIG", "RAFTKV_ENDPOINTS", "HOME", "XDG_CONFIG_HOME"]
)
def test_the_undo_line_undoes_the_push_in_the_cluster_that_was_pushed_to(cluster, directory, shell, choice):
    address, ctl = cluster.leader().client_address, over_tcp(cluster.leader())
    config = write(directory / "it's staging/.config/raftkv/client.conf", "[Client]", f"Endpoints={address}")
    homes = {"HOME": config.parents[2], "XDG_CONFIG_HOME": config.parents[1]}
    value = str(homes.get(choice, config if "config" in choice.lower() else address))
    options, variables = ([f"{choice}={value}"], {}) if choice[0] == "-" else ([], {choice: value})
    unset = {"RAFTKV_CONFIG": "", "XDG_CONFIG_HOME": ""} if choice in homes else {}
    for name in NAMES:
        prefix = f"{name}/{shell}{choice}/"
        for text in "old", "new":
            words = ["push", "--yes", *options, "--", write_tree(directory / "site", {"file": text}), prefix]
            said = run(RAFTKVCTL, *words, variables=unset | variables, check=True).stdout
        [line] = re.findall("To undo this: (.*)", said)
        assert line.isprintable() and f"{choice}=" in line
        paste(shell, line, directory, **unset)
        assert ctl("get", "--", f"{prefix}file").stdout == "old\n"
    assert not (directory / "x").exists()


def administrator_of(node, directory):
    """Turns access control on, and returns the variables for a login."""
    token = fast_password()
    with node.client() as client:
        client.call("set_user", user=dict(name="admin", roles=["admin"]), password=token)
        client.call("set_role", role=dict(name="admin", administer=True))
    file = write(directory / "token", token, mode=0o600)
    return {"RAFTKV_USER": "admin", "RAFTKV_PASSWORD_FILE": str(file)}


def test_the_undo_line_runs_as_the_user_who_pushed(make_cluster, directory):
    node = make_cluster(1).leader()
    login = administrator_of(node, directory)
    ctl = over_tcp(node)
    said = ctl("push", "--yes", write_tree(directory / "site", {"file": ""}), "site/", variables=login).stdout
    [line] = re.findall("To undo this: (.*)", said)
    paste("dash", line, directory)
    assert ctl.json("list", "site/", variables=login)["items"] == []


def test_the_hint_to_enable_access_control_does_that_in_the_same_cluster(make_cluster, directory):
    node = make_cluster(1).leader()
    login = administrator_of(node, directory)
    ctl = over_tcp(node)
    ctl("auth", "disable", variables=login)
    [line] = re.findall('run "(.*)"', ctl("role", "set", "app", "read:app/").stderr)
    assert node.client_address in line
    paste("dash", line, directory)
    assert run(RAFTKVCTL, *ctl.where, "list").returncode == UNAUTHENTICATED
