"""diff, revert and import read an export and another cluster as they read a backup."""

import json
import re

import pytest

from lib.cluster import RAFTKVCTL, free_port, run
from lib.ctl import Ctl, over_tcp, printed_command
from lib.machines import write
from lib.pulling import write_tree
from lib.rights import needs_namespaces

USAGE, DIFFERS, INCOMPLETE, INVALID = 2, 6, 7, 11


def state(ctl):
    return {item["key"]: (item["value"], item["mode"]) for item in ctl.json("list", "app/")["items"]}


def export(*items, **members):
    return json.dumps({"items": [dict(zip(("key", "value", "mode"), item)) for item in items], **members})


def push(ctl, directory, **modes):
    tree = write_tree(directory, dict.fromkeys(modes, "text"))
    for name, mode in modes.items():
        (tree / name).chmod(mode)
    ctl("push", "--yes", tree, "app/")


@pytest.fixture
def target(make_cluster, directory):
    ctl = over_tcp(make_cluster(1).leader())
    push(ctl, directory / "target", same=0o644, secret=0o644, script=0o755, extra=0o600)
    return ctl


@pytest.fixture
def staging(make_cluster, directory, monkeypatch):
    node = make_cluster(1).leader()
    monkeypatch.setenv("HOME", str(directory))
    for name, address in ("staging", node.client_address), ("down", f"127.0.0.1:{free_port()}"):
        write(directory / f".config/raftkv/clusters/{name}/client.conf", "[Client]", f"Endpoints={address}")
    ctl = Ctl("--cluster=staging")
    push(ctl, directory / "staging", same=0o644, secret=0o600, script=0o644, new=0o700)
    ctl("put", "other", "")
    return ctl


def test_every_source_gives_the_same_differences_and_the_same_result(target, staging, directory):
    staging("backup", directory / "backup")
    write(directory / "prefix.json", staging("list", "app/", "--reverse", "-ojson").stdout)
    everything = staging.json("list")
    write(directory / "all.json", json.dumps(everything))
    items = [{"key": item["key"], "value": item["value"]} for item in everything["items"]]
    write(directory / "0.13.json", json.dumps({"items": items}))
    before, wanted = state(target), state(staging)
    changes = {"app/extra": "added", "app/new": "deleted", "app/script": "changed", "app/secret": "changed"}

    for source in [directory / name for name in ("backup", "prefix.json", "all.json")] + [None]:
        option = f"--source={source}" if source else "--source-cluster=staging"
        found = target.json("diff", "--prefix=app/", option, status=DIFFERS)["differences"]
        assert {each["key"]: each["change"] for each in found} == changes
        undo = printed_command(target("revert", "--prefix=app/", option, "--yes").stdout, "To undo this: ")
        assert state(target) == wanted
        target("diff", "--prefix=app/", option)
        target(*undo, "--yes")
        assert state(target) == before
        assert target.json("import", source or option, "--prefix=app/")["imported"] == len(wanted)
        assert state(target) == before | wanted
        target(*undo, "--yes")
    assert target("list", "other", "--count").stdout == "0\n"

    target("revert", "--prefix=app/", f"--source={directory}/0.13.json", "--yes")
    assert state(target) == wanted | {"app/script": before["app/script"]}


def test_a_key_keeps_its_mode_if_the_export_has_none_and_the_last_item_counts(target):
    text = export(("app/script", "first"), ("app/extra", "text")) + export(("app/script", "last"))
    target("revert", "--prefix=app/", "--source=-", "--yes", input=text)
    assert state(target) == {"app/extra": ("text", "600"), "app/script": ("last", "755")}


def test_an_export_that_was_cut_or_is_damaged_changes_nothing(target):
    before, whole = state(target), export(("app/same", "new"))
    for text in export(("app/same", "new"), more=True), whole[:-2], "", "other data":
        result = target("revert", "--prefix=app/", "--source=-", "--yes", input=text, status=INVALID)
        assert "No key was written" in result.stderr
    target("diff", "app/same", "--source=-", "--from=1", input=whole, status=INVALID)
    assert state(target) == before


@needs_namespaces
def test_an_endless_export_does_not_fill_the_disk(target, directory):
    script = """mount -t tmpfs -o size=80M tmpfs "$TMPDIR"; item=$1; shift; yes "$item" | "$@" """
    item = export(("app/same", "x" * 100_000))
    words = RAFTKVCTL, *target.where, "diff", "--prefix=app/", "--source=-"
    (small := directory / "small").mkdir()
    result = run("unshare", "--mount", "sh", "-ec", script, "sh", item, *words, variables={"TMPDIR": small})
    assert "half of the free space" in result.stderr and "40 MiB" in result.stderr


def test_skip_counts_the_selected_keys_of_an_export(target, directory):
    file = write(directory / "export", export(("a", ""), ("new/1", ""), ("b", ""), ("new/2", "")))
    assert target.json("import", file, "--prefix=new/", "--skip=1")["imported"] == 1
    assert target("list", "new/", "--keys-only").stdout == "new/2\n"


def test_a_promotion_leaves_the_keys_of_running_programs_alone(target, staging):
    for ctl, name in (target, "production"), (staging, "staging"):
        ctl("put", f"app/{name}", name, "--ttl=1h")
        ctl("put", "app/both", name, "--ttl=1h")
    promote = "revert", "--prefix=app/", "--source-cluster=staging", "--yes"
    assert "Keys with a lease are left alone: 3." in target(*promote).stderr
    staging("put", "app/production", "without a lease")
    skipped = target(*promote, status=INCOMPLETE).stdout
    assert re.search(r"skip +app/production +\(the key has a lease\)", skipped)
    leased = {item["key"]: item["value"] for item in target.json("list", "app/")["items"] if "lease" in item}
    assert leased == {"app/both": "production", "app/production": "production"}
    assert "app/staging" not in state(target)


def test_a_promotion_never_makes_a_permanent_key_expire(target, staging):
    target("put", "app/flag", "permanent")
    staging("put", "app/flag", "for a test", "--ttl=1h")
    for ttl in [], ["--ttl=1h"]:
        result = target("revert", "app/flag", "--source-cluster=staging", "--yes", *ttl, status=INCOMPLETE)
        assert "--ttl" not in result.stderr
        item = target.json("get", "app/flag")
        assert item["value"] == "permanent" and "lease" not in item


def test_the_other_cluster_can_be_read_at_the_revision_that_was_reviewed(target, staging):
    shown = target("diff", "app/new", "--source-cluster=staging", status=DIFFERS)
    assert "--- app/new\tstaging, revision" in shown.stdout
    revision, reviewed = re.search(r"cluster staging, at revision (\d+)", shown.stderr)[1], state(staging)
    staging("put", "app/same", "later")
    target("import", "--source-cluster=staging", "--prefix=app/same", f"--until={revision}")
    assert state(target)["app/same"] == reviewed["app/same"]
    target("revert", "--prefix=app/", "--source-cluster=staging", f"--to={revision}", "--yes")
    assert state(target) == reviewed


def test_a_source_that_cannot_be_read_is_named_and_nothing_is_deleted(target, staging, directory):
    before, revert = state(target), ("revert", "--prefix=app/", "--yes")
    errors = target(*revert, "--source-cluster=down", status=1).stderr
    assert "Source cluster down: no node could be reached" in errors and "No key was written" in errors
    assert "no cluster named stagign" in target(*revert, "--source-cluster=stagign", status=USAGE).stderr
    (directory / "empty").mkdir()
    errors = target(*revert, "--source=staging", status=1, cwd=directory / "empty").stderr
    assert "use --source-cluster=staging" in errors
    target(*revert, "--source=-", "--source-cluster=staging", status=USAGE)
    target("import", "-", "--source-cluster=staging", status=USAGE)
    target("import", status=USAGE)
    assert state(target) == before
