"""Files that were private or executable when they were pushed are so after a pull."""

import itertools
import json
import os
import shlex

import pytest

from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp
from lib.pulling import Site, write_tree
from lib.tokens import fast_password
from lib.waiting import wait_until

MODES = {
    "plain": 0o644,
    "password": 0o600,
    "script": 0o755,
    "deep/private script": 0o700,
    "deep/group": 0o640,
}
TOKEN = fast_password()


@pytest.fixture(autouse=True)
def usual_umask():
    before = os.umask(0o022)
    yield
    os.umask(before)


def push(site, modes, *words, top=0o755, **options):
    write_tree(site.source, dict.fromkeys(modes, "text")).chmod(top)
    for name, mode in modes.items():
        (site.source / name).chmod(mode)
    return site.ctl.json("push", site.source, site.prefix, "--yes", *words, **options)


def pulled(site, *words, **options):
    site.pull(*words, **options)
    return {name: (site.target / name).stat().st_mode & 0o777 for name in site.files()}


def test_modes_follow_pushes_and_reverts_and_add_no_key_to_the_prefix(cluster, directory):
    site = Site(cluster, directory)
    push(site, MODES)
    assert pulled(site) == MODES | {"deep/group": 0o600}
    assert site.keys().keys() == MODES.keys()
    changed = {"plain": 0o700, "password": 0o644, "script": 0o644}
    undo = push(site, changed)["undo_revision"]
    assert pulled(site) == changed
    site.ctl("revert", f"--prefix={site.prefix}", f"--to={undo}", "--yes")
    site.ctl("put", f"{site.prefix}new", "text")
    assert pulled(site) == MODES | {"deep/group": 0o600, "new": 0o644}


@pytest.mark.parametrize("kind", ["backup", "archive"])
def test_an_import_of_one_prefix_brings_the_modes_of_its_files(make_cluster, directory, kind):
    old, new = make_cluster(1), make_cluster(1)
    site, other, gone = (Site(old, directory) for _ in range(3))
    with Archiver(directory, f"--endpoints={old.nodes[0].client_address}") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        for each in site, other, gone:
            push(each, MODES)
        archiver.wait_until_it_has(site.ctl.json("delete", f"--prefix={gone.prefix}")["revision"])
    site.ctl("backup", directory / "backup")
    source = archiver.place if kind == "archive" else directory / "backup"
    site.ctl = Site(new, directory).ctl
    site.ctl("import", f"--prefix={site.prefix}", source)
    assert pulled(site) == MODES | {"deep/group": 0o600}
    assert all(site.prefix.encode() in key for key in new.nodes[0].contents())
    assert "has no keys" in site.ctl("import", f"--prefix={gone.prefix}", source, status=7).stderr


@pytest.mark.parametrize("prefix", [".app/", "app/"])  # before and after the keys of the modes
@pytest.mark.parametrize("words", [[], ["--prefix={}"], ["--keep-existing"]], ids=str)
def test_an_import_writes_each_mode_together_with_its_file(make_cluster, directory, prefix, words):
    """Each file changes from one mode to another after the backup, and half of them are deleted."""
    site = Site(make_cluster(1), directory)
    site.prefix = prefix
    pairs = list(itertools.product([0o644, 0o600, 0o755, 0o700], repeat=2))
    files = {f"{folder}/{i}": pair for folder in ("kept", "deleted") for i, pair in enumerate(pairs * 5)}
    saved, later = ({name: pair[i] for name, pair in files.items()} for i in (0, 1))
    push(site, saved)
    site.ctl("backup", directory / "backup")
    push(site, later)
    before = site.ctl.json("delete", f"--prefix={prefix}deleted/")["revision"]

    kept = {name: later[name] for name in files if "--keep-existing" in words and name.startswith("kept/")}
    command = ["import", directory / "backup", *(word.format(prefix) for word in words)]
    changing = [name for name in files.keys() - kept if "deleted" in name or saved[name] != later[name]]
    assert site.ctl(*command, "--dry-run").stdout.count(f" {prefix}") == len(changing)
    site.ctl(*command)
    assert pulled(site) == saved | kept
    revisions = {item["key"]: item["modify_revision"] for item in site.ctl.json("list")["items"]}
    for name in files.keys() - kept:
        if saved[name] != 0o644:
            assert revisions[f".file-modes/{prefix}{name}"] == revisions[prefix + name] > before


@pytest.mark.parametrize("prefix", [".app/", "app/"])
@pytest.mark.parametrize("source", ["backup", "<(cat backup)"])
def test_a_revert_takes_the_modes_from_its_backup(make_cluster, directory, prefix, source):
    site = Site(make_cluster(1), directory)
    site.prefix = prefix
    push(site, MODES)
    site.ctl("backup", directory / "backup")
    push(site, {"plain": 0o700, "script": 0o644})
    command = shlex.join(map(str, [RAFTKVCTL, *site.ctl.where, "revert", f"--prefix={prefix}", "--yes"]))
    result = run("bash", "-c", f"cd {shlex.quote(str(directory))} && {command} --source={source}")
    assert result.returncode == 0, result.stderr
    assert pulled(site) == MODES | {"deep/group": 0o600}


def test_files_of_a_private_directory_are_private(cluster, directory):
    site = Site(cluster, directory)
    push(site, {"password": 0o644}, top=0o700)
    assert "count as private" in site.ctl("push", site.source, site.prefix, "--dry-run").stderr
    assert pulled(site) == {"password": 0o600}


def test_files_behind_links_into_a_private_directory_are_private(cluster, directory):
    site = Site(cluster, directory)
    files = dict.fromkeys(["vault/a", "vault/b/c", "open/a", "top/own/a"], "text")
    home = write_tree(directory / "home", files)
    links = {"file": "../vault/a", "below": "../vault/b", "public": "../open/a", "inner": "own/a"}
    for name, target in links.items():
        (home / "top" / name).symlink_to(target)
    for closed in home, home / "vault", home / "top/own":  # directories above the pushed one do not count
        closed.chmod(0o700)
    site.ctl("push", home / "top", site.prefix, "--yes", "--dereference")
    assert pulled(site) == dict.fromkeys(["file", "below/c", "inner", "own/a"], 0o600) | {"public": 0o644}


def test_a_following_pull_sees_a_change_of_the_mode_alone(cluster, directory):
    site = Site(cluster, directory)
    push(site, {"file": 0o644})
    with site.following():
        site.wait_for({"file": "text"})
        push(site, {"file": 0o600})
        wait_until("it is private", lambda: (site.target / "file").stat().st_mode & 0o777 == 0o600)


def test_a_role_for_the_prefix_covers_its_modes_and_no_others(make_cluster, directory):
    site = Site(make_cluster(1), directory)
    for user in "web", "admin":
        site.ctl("user", "set", user, user)
        site.ctl("user", "password", user, "--file=-", input=TOKEN)
    admin, web = ([f"--user={user}", "--password-file=-"] for user in ("admin", "web"))
    site.ctl("role", "set", "admin", "administer")
    site.ctl(*admin, "role", "set", "web", f"read-write:{site.prefix}", input=TOKEN)
    push(site, {"password": 0o600}, *web, input=TOKEN)
    assert pulled(site, *web, input=TOKEN) == {"password": 0o600}
    site.ctl(*web, "list", ".file-modes/", input=TOKEN, status=24)
    export = directory / "export"
    export.write_text(site.ctl(*web, "list", site.prefix, "--output=json", input=TOKEN).stdout)
    site.ctl(*web, "delete", f"--prefix={site.prefix}", input=TOKEN)
    assert site.ctl(*admin, "list", ".file-modes/", "--count", input=TOKEN).stdout == "0\n"
    site.ctl(*web, "import", export, input=TOKEN)
    assert pulled(site, *web, input=TOKEN) == {"password": 0o600}


def test_a_user_who_may_only_write_also_takes_modes_away(make_cluster, directory):
    site = Site(make_cluster(1), directory)
    push(site, {"a": 0o644})
    site.ctl("backup", directory / "backup")
    push(site, {"a": 0o700, "b": 0o700})
    for user in "writer", "admin":
        site.ctl("user", "set", user, user)
        site.ctl("user", "password", user, "--file=-", input=TOKEN)
    admin, writer = ([f"--user={user}", "--password-file=-"] for user in ("admin", "writer"))
    site.ctl("role", "set", "admin", "administer")
    site.ctl(*admin, "role", "set", "writer", f"write:{site.prefix}", input=TOKEN)
    site.ctl(*writer, "import", directory / "backup", f"--prefix={site.prefix}", input=TOKEN)
    site.ctl(*writer, "delete", f"{site.prefix}b", input=TOKEN)
    site.ctl(*writer, "put", f"{site.prefix}b", "new", input=TOKEN)
    assert pulled(site, *admin, input=TOKEN) == {"a": 0o644, "b": 0o644}


def test_modes_are_exported_on_each_page_and_for_the_longest_keys(make_cluster):
    ctl = over_tcp(*make_cluster(1).nodes)
    longest = "k" * (4096 - len(".file-modes/"))
    modes = {f"app/{i:04}": ("644", "600", "755")[i % 3] for i in range(1100)}
    modes |= {longest: "700", longest + "k" * 12: "644"}
    items = [{"key": key, "value": "", "mode": mode} for key, mode in modes.items()]
    ctl("import", "-", input=json.dumps({"items": items}))
    for order in [], ["--reverse"]:
        assert {item["key"]: item["mode"] for item in ctl.json("list", "--from=a", *order)["items"]} == modes
    ctl("delete", f"--from={longest}k", "--to=l")
    assert [item["mode"] for item in ctl.json("list", "k")["items"]] == ["700"]
    ctl("delete", longest)
    assert ctl("list", ".file-modes/k", "--count").stdout == "0\n"


@pytest.mark.parametrize(
    "key, mode, cause",
    [("k", "640", "mode must be"), ("k", None, "mode must be"), ("k" * 4085, "600", "at most 4084 bytes")],
    ids=["unknown", "null", "long key"],
)
def test_an_import_fails_if_it_cannot_store_a_mode(cluster, key, mode, cause):
    export = json.dumps({"items": [{"key": key, "value": "secret", "mode": mode}]})
    ctl = over_tcp(*cluster.nodes)
    assert cause in ctl("import", "-", input=export, status=11).stderr
    ctl("get", key, status=12)


@pytest.mark.parametrize(
    "pattern, kept",
    [
        (".env", set()),
        (".e*", set()),
        ("/.env", {"shop/.env", "a/.env/b"}),
        ("./.env", {"shop/.env", "a/.env/b"}),
    ],
)
def test_an_excluded_name_matches_at_any_depth(cluster, directory, pattern, kept):
    site = Site(cluster, directory)
    site.push(dict.fromkeys([".env", "shop/.env", "a/.env/b", "shop/x.env"], "text"), f"--exclude={pattern}")
    assert site.keys().keys() == kept | {"shop/x.env"}
