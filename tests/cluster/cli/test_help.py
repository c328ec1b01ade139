"""The help, and what raftkvctl suggests after a mistake."""

import re

import pytest

from lib.cluster import RAFTKVCTL, free_port, run


def test_the_commands_are_grouped():
    groups = dict(re.findall(r"^(\w.*):\n((?:  .*\n)+)", run(RAFTKVCTL, "--help").stdout, re.MULTILINE))
    assert "  put " in groups["Keys"] and "  member " in groups["Members"]
    assert "  put " not in groups["Members"]


def test_rare_commands_are_on_a_second_page():
    first, second = run(RAFTKVCTL, "help").stdout, run(RAFTKVCTL, "help", "more").stdout
    assert "raftkvctl help more" in first and "\n  put " not in second
    for name in ("accept", "reject", "barrier", "snapshot", "verify-leader", "backup-etcd", "add-voter"):
        assert f"\n  {name} " in second and f"\n  {name} " not in first


def test_an_action_has_its_own_help():
    text = run(RAFTKVCTL, "certificate", "rotate", "--help").stdout
    assert text == run(RAFTKVCTL, "help", "certificate", "rotate").stdout
    assert set(re.findall(r"^  --([a-z]+)", text, re.M)) == {"stolen", "force", "yes", "name", "directory"}
    assert set(re.findall(r"^  raftkvctl certificate (\w+)", text, re.M)) == {"rotate"}
    for words in (["auth"], ["auth", "on"], ["help", "auth", "on"]):
        result = run(RAFTKVCTL, *words)
        assert result.returncode == 2 and "auth takes disable, enable or status." in result.stderr


def test_the_examples_about_keys_run_in_order(cluster, tmp_path):
    """tests/unit/client/test_client.c parses the examples of all commands."""
    (tmp_path / "hostname").write_text("db1")
    script = f'raftkvctl() {{ "{RAFTKVCTL}" "$@"; }}\n'
    for command in ("put", "get", "list", "history", "txn", "delete"):
        script += re.search(r"^Examples:\n((?:  .*\n)+)", run(RAFTKVCTL, "help", command).stdout, re.M)[1]
    variables = {"RAFTKV_ENDPOINTS": cluster.nodes[0].client_address}
    result = run("bash", "-ec", script.replace("/etc/", "./"), variables=variables, cwd=tmp_path)
    assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.parametrize(
    ("line", "suggestion"),
    [
        ("stauts", '"status"'),
        ("stat", '"status" or "stats"'),
        ("lsit", '"list"'),
        ("exit", '"edit"'),
        ("add_voter a b", '"add-voter"'),
        ("transfer", '"transfer-leadership"'),
        ("help helth", '"health"'),
        ("certficat", '"certificate"'),
        *((word, None) for word in "frobnicate export unlock uninvite save report login".split()),
    ],
)
def test_a_mistyped_command_gets_a_suggestion(line, suggestion):
    result = run(RAFTKVCTL, f"--endpoints=127.0.0.1:{free_port()}", *line.split())
    assert result.returncode == 2
    assert f"Did you mean {suggestion}" in result.stderr if suggestion else "Did you" not in result.stderr
