"""A printed command, when pasted, does what it says: in each shell, with any text, on the same cluster."""

import os
import re

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp
from lib.machines import write
from lib.pulling import write_tree

NAMES = ["a b", "it's", "$(touch x)`touch x`", "back\\slash%s", "-dash", "!ü*", "new\nline", "\x1b[31m\udcff"]


def paste(shell, line, directory):
    variables = {"PATH": f"{RAFTKVCTL.parent}:{os.environ['PATH']}"}
    run(
        shell,
        "-c",
        line.replace(" revert ", " revert --yes ", 1),
        variables=variables,
        cwd=directory,
        check=True,
    )


@pytest.mark.parametrize("shell", ["bash", "dash"])
@pytest.mark.parametrize("choice", ["--config", "--endpoints", "RAFTKV_CONFIG", "RAFTKV_ENDPOINTS"])
def test_the_undo_line_undoes_the_push_in_the_cluster_that_was_pushed_to(cluster, directory, shell, choice):
    address, ctl = cluster.leader().client_address, over_tcp(cluster.leader())
    config = write(directory / "it's staging.conf", "[Client]", f"Endpoints={address}")
    value = str(config) if "config" in choice.lower() else address
    options, variables = ([f"{choice}={value}"], {}) if choice[0] == "-" else ([], {choice: value})
    for name in NAMES:
        prefix = f"{name}/{shell}{choice}/"
        for text in "old", "new":
            words = ["push", "--yes", *options, "--", write_tree(directory / "site", {"file": text}), prefix]
            said = run(RAFTKVCTL, *words, variables=variables, check=True).stdout
        [line] = re.findall("To undo this: (.*)", said)
        assert line.isprintable()
        paste(shell, line, directory)
        assert ctl("get", "--", f"{prefix}file").stdout == "old\n"
    assert not (directory / "x").exists()
