"""raftkvctl push, and put --ttl=."""

import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.ctl import Ctl, printed_command
from lib.protocol import raftkv
from lib.pulling import Site, write_tree
from lib.waiting import wait_until

USAGE, INCOMPLETE = 2, 7
INVALID, TOO_LARGE, COMPARE_FAILED = (
    10 + raftkv.ErrorCode.Value(f"ERROR_CODE_{name}")
    for name in ("INVALID_ARGUMENT", "TOO_LARGE", "COMPARE_FAILED")
)


@pytest.fixture
def site(cluster, directory):
    return Site(cluster, directory)


def undo(site, output):
    site.ctl(*printed_command(output, "To undo this: "), "--yes")


def test_only_differences_are_written_in_one_revision_and_can_be_undone(site):
    first = {"same": "1", "a.b": "1", "a/b": "1", "gone": "1", "empty": ""}
    second = {"same": "1", "a.b": "2", "a": "2", "empty": ""}
    site.push({**first, ".git/config": "x", "a/.git": "x", ".a.raftkv/current": "x"})
    before = site.items()
    assert site.keys() == first
    assert site.push(second, "--dry-run").stdout.replace(site.prefix, "").splitlines() == [
        "create     a", "overwrite  a.b", "delete     a/b", "delete     gone",
        "dry run: 1 key to create, 1 to overwrite, 2 to delete",
    ]  # fmt: skip
    assert site.items() == before

    output = site.push(second).stdout
    revision, after = int(re.match(r"pushed 4 keys, revision (\d+)\n", output)[1]), site.items()
    assert site.keys() == second and after["same"] == before["same"]
    assert after["a"]["modify_revision"] == after["a.b"]["modify_revision"] == revision
    assert len(site.ctl.json("list", site.prefix, f"--revision={revision - 1}")["items"]) == len(first)
    assert site.push(second).stdout == "pushed 0 keys\n"
    undo(site, output)
    assert site.keys() == first

    result = json.loads(site.push(second, "--output=json").stdout)
    assert result.pop("preview_revision") <= result.pop("undo_revision") == result.pop("to_revision") - 1
    assert result == dict(skipped=[], created=1, restored=0, overwritten=1, deleted=2, finished=True)


def test_a_prefix_is_a_folder(site):
    name = site.prefix.rstrip("/")
    for key in (name, f"{name}le"):
        site.ctl("put", key, "other")
    site.ctl("push", write_tree(site.source, {"a": "1"}), name, "--yes")
    assert site.ctl("list", "--keys-only", name).stdout.split() == [name, f"{name}/a", f"{name}le"]
    site.ctl("pull", name, site.target)
    assert site.files() == {"a": "1"}


@pytest.mark.parametrize(
    "pattern", ["{}own/*", "{1}/own", "*/own/*", "own/*", "own", "own/", "./own", "{}own", "*own"]
)
def test_what_is_excluded_is_neither_written_nor_deleted(site, pattern):
    site.prefix += "town/"
    site.push({"a": "1", "own/old": "1"})
    exclude = f"--exclude={pattern.format(site.prefix, site.source)}"
    output = site.push({"a": "2", "own/secret": "2"}, exclude).stdout
    assert site.keys() == {"a": "2", "own/old": "1"}
    site.ctl("put", f"{site.prefix}own/old", "3")
    undo(site, output)
    assert site.keys() == {"a": "1", "own/old": "3"}


@pytest.mark.parametrize("pattern", ["{}/source/shop/.env", "{}/link/*/.env", "../source/shop", "*/.env"])
def test_a_file_is_excluded_by_any_path_that_leads_to_it(site, pattern):
    (site.directory / "link").symlink_to(write_tree(site.source, {"a": "1", "shop/.env": "secret"}))
    exclude = f"--exclude={pattern.format(site.directory)}"
    assert site.ctl("push", ".", site.prefix, exclude, "--yes", cwd=site.source).stderr == ""
    assert site.keys() == {"a": "1"}


@pytest.mark.parametrize(("pattern", "name"), [(".env", ".env"), (".env*", ".env.old"), ("keys/", "keys/a")])
def test_a_pattern_matches_at_any_depth_unless_it_is_anchored(site, pattern, name):
    files = {"a": "", name: "", f"shop/api/{name}": ""}
    site.push(files, f"--exclude={pattern}")
    assert site.keys() == {"a": ""}
    site.push(files, f"--exclude=./{pattern}")
    assert site.keys() == {"a": "", f"shop/api/{name}": ""}


def test_a_pattern_that_matches_neither_file_nor_key_is_named(site):
    site.ctl("put", f"{site.prefix}backends/a", "up", "--ttl=1h")
    patterns = [f"--exclude={pattern}" for pattern in ("backends/*", ".git", ".evn", "b", "/c")]
    said = site.push({"a": "", "b": "", ".git/HEAD": ""}, *patterns).stderr
    assert re.findall(r"--exclude=(\S+) matches no file", said) == [".evn", "/c"]


@pytest.mark.parametrize("pattern", [".evn", ".ENV", "secret", "secrest/*", "shop/local.yml", "*.kye"])
def test_a_misspelt_pattern_publishes_nothing(site, pattern):
    write_tree(site.source, dict.fromkeys([".env", "secrets/a", "shop/local.yaml", "shop/tls.key"], ""))
    result = site.ctl("push", site.source, site.prefix, "--yes", f"--exclude={pattern}", status=USAGE)
    assert "misspelling" in result.stderr and site.keys() == {}


def test_a_pattern_for_absent_files_stops_no_push(site):
    files = dict.fromkeys(["a.py", "a.c", "host1", "shop/.env", "key", "keys"], "")
    patterns = "*.pyc", "*.o", "*~", "b.c", "[h]ost2", "/.env", ".git"
    site.push(files, *(f"--exclude={pattern}" for pattern in patterns))
    assert site.keys() == files


def test_excluded_keys_that_stay_in_the_cluster_are_named(site):
    files = {"a": "", "shop/.env": "old", "gone\x1b/.env": "", **{f"own/{number}": "" for number in range(7)}}
    site.push(files)
    site.ctl("put", f"{site.prefix}backends/a", "up", "--ttl=1h")
    patterns = [f"--exclude={pattern}" for pattern in ("own", ".env", "backends", "new")]
    said = site.push({"a": "", "shop/.env": "new", "new": ""}, *patterns).stderr.replace(site.prefix, "")
    assert re.findall(r"--exclude=(\S+) .* deleted: (.*)\.", said) == [
        ("own", "own/0, own/1, own/2, own/3, own/4, and 2 more"),
        (".env", r"gone\x1b/.env, shop/.env"),
    ]


def test_symbolic_links_are_followed_on_request(site):
    outside = write_tree(site.directory / "archive", {"cert": "2"})
    write_tree(site.source, {"available/a": "1"})
    for name, target in {"enabled": "available", "cert": "../archive/cert", "all": outside}.items():
        (site.source / name).symlink_to(target)
    assert "use --dereference" in site.ctl("push", site.source, site.prefix, "--yes", status=INVALID).stderr
    site.ctl("push", site.source, site.prefix, "--yes", "--dereference")
    assert site.keys() == {"available/a": "1", "enabled/a": "1", "cert": "2", "all/cert": "2"}


@pytest.mark.parametrize("target", ["missing", "link", ".", "..", "/dev/null"])
def test_a_link_that_leads_to_no_file_is_refused_unless_it_is_excluded(site, target):
    (write_tree(site.source, {"d/a": "1"}) / "d/link").symlink_to(target)
    words = ["push", site.source, site.prefix, "--yes", "--dereference"]
    assert "source/d/link " in site.ctl(*words, status=INVALID).stderr
    site.ctl(*words, "--exclude=d/link")
    assert site.keys() == {"d/a": "1"}


def test_the_changed_lines_are_shown_before_the_question(site):
    site.push({"a": "same\nold\n", "gone": "deleted\n", "kept": "kept\n"})
    files = {"a": "same\nnew\n", "kept": "kept\n", "made": "created\n"}
    with site.ctl.asking(write_tree(site.source, files), site.prefix, "--diff", command="push") as question:
        question.process.kill()
        shown = question.process.stdout.read().decode()
    assert re.findall(r"^[-+ ]\w+$", shown, re.M) == [" same", "-old", "+new", "-deleted", "+created"]
    result = site.push(files, "--diff", "--output=json")
    assert json.loads(result.stdout)["finished"] and "\n-old\n+new\n" in result.stderr


def test_the_lines_of_private_files_are_not_shown(site):
    site.push({"changed.key": "secret 1", "renamed.key": "secret 2"})
    files = {"changed.key": "secret 3", "closed/new.key": "secret 2", "public": "visible"}
    source = write_tree(site.source, files)
    for name, mode in {".": 0o755, "public": 0o644, "changed.key": 0o600, "closed": 0o700}.items():
        (source / name).chmod(mode)
    for words in (["--dry-run"], ["--yes", "--output=json"]):
        result = site.ctl("push", source, site.prefix, "--diff", *words)
        said = result.stdout + result.stderr
        assert "secret" not in said and "+visible" in said and said.count("contents not shown") == 3


def test_keys_with_a_lease_are_left_alone(site):
    for name in ("backend", "clash"):
        site.ctl("put", site.prefix + name, "leased", "--ttl=1h")
    site.push({"a": "1"})
    assert "clash  (the key has a lease)" in site.push({"a": "2", "clash": "2"}, status=INCOMPLETE).stdout
    assert site.keys() == {"a": "2", "backend": "leased", "clash": "leased"}


def test_what_cannot_be_pushed_is_refused_by_name(site):
    site.push({"a": "1"})
    assert f"{site.source} has no file" in site.push({".git/config": ""}, status=INVALID).stderr
    assert "source/z is larger" in site.push({"a": "2", "z": "x" * (4 << 20) + "x"}, status=TOO_LARGE).stderr
    assert "too long" in site.push({"d/" * 65 + "f": ""}, status=TOO_LARGE).stderr
    for create in (os.mkfifo, lambda path: path.symlink_to("a"), lambda path: path.symlink_to(".")):
        create(write_tree(site.source, {"a": "2"}) / "z")
        assert "source/z is" in site.ctl("push", site.source, site.prefix, "--yes", status=INVALID).stderr
    (write_tree(site.source, {"a": "2", "z": ""}) / "z").chmod(0)
    powerless = ["setpriv", "--bounding-set=-all"] if os.geteuid() == 0 else []
    result = run(*powerless, RAFTKVCTL, *site.ctl.where, "push", site.source, site.prefix, "--yes")
    assert result.returncode == 1 and "source/z: Permission denied" in result.stderr
    assert "PREFIX" in site.ctl("push", site.source, "", "--yes", status=USAGE).stderr
    assert "--yes" in site.ctl("push", site.source, site.prefix, input="y\n", status=USAGE).stderr
    assert site.keys() == {"a": "1"}


def test_both_commands_refuse_the_bus(site):
    bus = Ctl(f"--bus={site.cluster.bus.address}", "--node=nodeA")
    assert "only over TCP" in bus("push", site.source, site.prefix, "--yes", status=USAGE).stderr
    assert "only over TCP" in bus("pull", site.prefix, site.target, status=USAGE).stderr


def test_the_limit_of_one_transaction_is_announced(site):
    files = {f"{n:04}": "1" for n in range(1000)}
    assert "several transactions" in site.push(files, "--dry-run").stderr
    assert "several transactions" in site.push(files).stderr
    files |= {name: "2" for name in list(files)[:500]}
    assert site.push(files).stderr == ""
    assert len({item["modify_revision"] for item in site.items().values() if item["value"] == "2"}) == 1
    files["largest"] = "x" * (4 << 20)
    assert site.push(files).stderr == ""
    assert site.keys() == files


@pytest.mark.parametrize("other", [{"a": "1"}, {"a": "1", "b": "2"}, {"a": "1", "b": "1", "c": "1"}])
def test_a_push_during_the_question_is_noticed(site, other):
    site.push({"a": "1", "b": "1"})
    mine = write_tree(site.directory / "mine", {"a": "2", "b": "1"})
    with site.ctl.asking(mine, site.prefix, command="push") as question:
        assert f"Push to {site.prefix}: 1 key to overwrite, in one transaction." in question.summary
        site.push(other)
        question.answer()
        assert "No key was written" in question.result(COMPARE_FAILED)[1]
    assert site.keys() == other
    with site.ctl.asking(mine, site.prefix, command="push") as question:
        site.ctl("put", f"{site.prefix}backend", "up", "--ttl=1h")
        question.answer()
        question.result(0)
    assert site.keys() == {"a": "2", "b": "1", "backend": "up"}


@pytest.mark.parametrize("others", [0, 1100])
def test_pushes_at_once_leave_no_mixture(site, others):
    base = {"a": "0", "b": "0", "c": "0", **{f"other/{n}": "" for n in range(others)}}
    versions = [{**base, "a": "1"}, {**base, "d": "1"}]
    versions += [{name: base[name] for name in base if name != gone} for gone in "bc"]
    sources = [write_tree(site.directory / str(n), files) for n, files in enumerate([base, *versions])]

    def push(source):
        return run(RAFTKVCTL, *site.ctl.where, "push", source, site.prefix, "--yes").returncode

    for _ in range(12):
        assert push(sources[0]) == 0
        with ThreadPoolExecutor() as pool:
            statuses = list(pool.map(push, sources[1:]))
        assert set(statuses) <= {0, COMPARE_FAILED}
        assert site.keys() in [files for files, status in zip(versions, statuses) if status == 0]


def test_a_key_with_a_ttl_lives_while_the_put_is_repeated(site):
    key = f"{site.prefix}web-1"

    def remaining():
        return site.ctl.json("lease", "show", lease)["remaining_ms"]

    site.ctl("put", key, "up", "--ttl=1h")
    lease = site.items()["web-1"]["lease"]
    wait_until("time has passed", lambda: remaining() < 3599000)
    before = remaining()
    site.ctl("put", key, "mine", "--ttl=1h", "--if-absent", status=COMPARE_FAILED)
    assert remaining() <= before
    wait_until("it is renewed", lambda: site.ctl("put", key, "up", "--ttl=1h") and remaining() > before)
    assert site.items()["web-1"]["lease"] == lease
    site.ctl("put", key, "up", "--ttl=1h", f"--lease={lease}", status=USAGE)
    wait_until("it is put", lambda: not run(RAFTKVCTL, *site.ctl.where, "put", key, "x", "--ttl=1").stderr)
    wait_until("the key has expired", lambda: not site.keys())
    site.ctl("put", key, "up", "--t=30")  # --t still abbreviates --timeout, not --ttl
    assert not site.items()["web-1"].get("lease")
