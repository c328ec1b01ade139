"""list with --match, --exclude and --depth, compared with a model."""

import json
import random
from fnmatch import fnmatchcase

import pytest

from lib.cluster import RAFTKVCTL
from lib.ctl import Ctl, over_tcp
from lib.proxy import Proxy
from lib.terminal import Terminal

NAMES = ["a", "b", "a.", "a0", "ab", ""]  # "." and "0" sort next to "/"
PATTERNS = ["*b", "t/a*", "t/a/*", "t/big/*", "t/big/*9", "*/0[0-4]?", "t/?", "*/a/*", "t/many/1*", "none"]


def load(node, keys, value=None):
    items = [{"key": key, "value": key if value is None else value} for key in keys]
    over_tcp(node)("import", "-", input=json.dumps({"items": items}))


def rows_of(keys, prefix, depth, match, exclude, first, end):
    rows = {}
    for key in keys:
        selected = not match or any(fnmatchcase(key, pattern) for pattern in match)
        selected &= not any(fnmatchcase(key, pattern) for pattern in exclude)
        if selected and key.startswith(prefix) and first <= key and (not end or key < end):
            *levels, rest = key.removeprefix(prefix).split("/", depth)
            is_deeper = 0 < depth == len(levels)
            rows[key.removesuffix(rest) if is_deeper else key] = "folder" if is_deeper else "key"
    return [(kind, name) for name, kind in sorted(rows.items())]


def listed(result):
    return [("key", item["key"]) if "key" in item else ("folder", item["folder"]) for item in result["items"]]


def test_rows_and_their_continuation_are_those_of_a_model(make_cluster):
    (node,) = make_cluster(1).nodes
    choose = random.Random(1)
    keys = {"t/" + "/".join(choose.choices(NAMES, k=choose.randint(1, 4))) for _ in range(300)}
    keys |= {f"t/big/{n:03}" for n in range(400)} | {f"t/many/{n:03}/x" for n in range(400)} | {"s", "u/v"}
    load(node, keys)
    interfaces = over_tcp(node), Ctl(f"--bus={node.bus.address}", f"--node={node.name}")
    for _ in range(60):
        ctl, reverse = choose.choice(interfaces), choose.random() < 0.5
        prefix, depth = choose.choice(["", "t", "t/", "t/", "t/a", "t/many/"]), choose.randint(0, 3)
        match, exclude = (choose.sample(PATTERNS, choose.choice([0, 0, 1, 2])) for _ in range(2))
        first = choose.choice(["", "", "t/a/b", "t/big/100"])
        end = choose.choice(["", "", "t/big/300", "t/n"])
        if prefix in ("t/a", "t/many/"):  # the range must not be empty
            first, end = "", ""
        wanted = rows_of(keys, prefix, depth, match, exclude, first, end)[:: -1 if reverse else 1]
        words = ["list", prefix, *(f"--match={each}" for each in match)]
        words += [f"--exclude={each}" for each in exclude] + [f"--depth={depth}"] * (depth > 0)
        bounds = {"--from": first, "--to": end}

        def ask(*more):
            return ctl.json(*words, *(f"{name}={key}" for name, key in bounds.items() if key), *more)

        print(words, bounds, reverse)
        assert ask("--count")["count"] == len(wanted)
        words += ["--reverse"] * reverse + choose.choice([[], ["--keys-only"]])
        limit = choose.choice([1, 3, 128, max(1, len(wanted))])
        result = ask(f"--limit={limit}")
        assert listed(result) == wanted[:limit] and result["more"] == (len(wanted) > limit)
        assert all(item["value"] == item["key"] for item in result["items"] if "value" in item)
        if result["more"]:
            bounds["--to" if reverse else "--from"] = result["next"]
            assert listed(ask()) == wanted[limit:]


@pytest.mark.parametrize("value, count", [("", 3000), ("x" * 20000, 60)], ids=["many keys", "large values"])
def test_a_folder_is_skipped_and_not_read(make_cluster, value, count):
    (node,) = make_cluster(1).nodes
    load(node, [f"{folder}/{number:04}" for folder in "abc" for number in range(count)], value)
    with Proxy(int(node.client_address.rpartition(":")[2])) as proxy:

        def traffic(*words):
            passed = []
            proxy.on_passed = passed.append
            return Ctl(f"--endpoints={proxy.address}").json("list", *words), sum(map(len, passed))

        _, of_all = traffic()
        for words, names in ([], "abc"), (["--reverse"], "cba"), (["--exclude=b/*"], "ac"):
            result, size = traffic("--depth=1", *words)
            assert result["items"] == [{"folder": f"{name}/"} for name in names]
            assert size < of_all / 5


def test_folders_in_a_table_a_pipe_and_an_export(cluster):
    node, ctl = cluster.nodes[0], over_tcp(cluster.nodes[0])
    load(node, ["shown/colour", "shown/db/host", "shown/db/port"], "1")
    with node.client() as client:
        client.put(b"shown/\xff\0\n/key", b"")
    assert ctl("list", "shown/", "--depth=1", "--keys-only").stdout.splitlines() == [
        "shown/colour", "shown/db/", r"shown/\xff\x00\n/"
    ]  # fmt: skip
    table = ctl("list", "shown/", "--depth=1").stdout
    assert table.splitlines()[2].split() == ["shown/db/", "-", "-", "-"]
    assert ctl("get", "--prefix=shown/", "--depth=1").stdout == table
    ctl("get", "shown/colour", "--depth=1", status=2)
    export = ctl("list", "shown/db", "--depth=1", "--output=json").stdout
    ctl("import", "-", input=export, status=11)
    with Terminal(RAFTKVCTL, *ctl.where, "list", "shown/", "--match=db*") as terminal:
        assert "must match the whole key" in terminal.wait()


def test_a_pattern_needs_only_the_permission_for_its_start(make_cluster, directory):
    (node,) = make_cluster(1).nodes
    ctl = over_tcp(node)
    load(node, ["app/a/1", "other"])
    (directory / "password").write_text("correct horse\n")
    ctl("user", "set", "shop", "app")
    ctl("user", "password", "shop", f"--file={directory}/password")
    ctl("user", "set", "root", "admin")
    ctl("user", "password", "root", f"--file={directory}/password")
    ctl("role", "set", "admin", "administer")
    login = f"--password-file={directory}/password"
    ctl("--user=root", login, "role", "set", "app", "read:app/")
    assert ctl("--user=shop", login, "list", "--match=app/*", "--depth=1", "--keys-only").stdout == "app/\n"
    ctl("--user=shop", login, "list", "--match=*", status=24)


@pytest.mark.parametrize(
    "words, limit",
    [(["--depth=4097"], 4096), (["--exclude=" + "?" * 4097], 4096), (["--match=a"] * 257, 256)],
)
def test_options_beyond_their_limits_are_refused(cluster, words, limit):
    assert str(limit) in over_tcp(cluster.nodes[0])("list", *words, status=2).stderr
