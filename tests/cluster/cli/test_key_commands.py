"""What raftkvctl does with keys: conditions, ranges and transactions, with a real cluster behind it."""

import json

import pytest

from documents import form
from lib.cluster import RAFTKVCTL, run
from lib.fake_node import FakeNode
from lib.shell import Shell
from lib.terminal import Terminal


@pytest.fixture(params=["tcp", "bus"])
def ctl(cluster, request):
    """Runs raftkvctl over TCP or D-Bus."""
    node = cluster.nodes[1]
    over_the_bus = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
    where = over_the_bus if request.param == "bus" else [f"--endpoints={node.client_address}"]
    ask = lambda *words, **options: run(RAFTKVCTL, *where, *words, **options)  # noqa: E731
    yield ask
    done(ask("delete", "--prefix=txn/"))


def done(result):
    assert result.returncode == 0 and not result.stderr, result.stderr
    return result.stdout


def parsed(result):
    return json.loads(done(result))


def listed(*items):
    """Returns the items as JSON, in the format that import reads."""
    return json.dumps({"items": items}, indent=1)


def test_a_put_or_delete_with_a_condition_happens_only_when_it_holds(ctl):
    def refused(*words):
        result = ctl(*words)
        assert result.returncode == 14 and "CompareFailed" in result.stderr, result.stderr

    first = parsed(ctl("-o", "json", "put", "condition", "1", "--if-absent"))
    refused("put", "condition", "2", "--if-absent")
    refused("put", "condition", "2", f"--if-revision={first['revision'] + 1}")
    refused("put", "condition", "2", "--if-value=")
    right = f"--if-revision={first['revision']}"
    second = parsed(ctl("-o", "json", "put", "condition", "2", right, "--previous"))
    assert second["previous"]["value"] == "1" and not second["created"]
    done(ctl("put", "condition", "", "--if-value=2"))
    third = parsed(ctl("-o", "json", "put", "condition", "3", "--if-value="))
    refused("delete", "condition", f"--if-revision={first['revision']}")
    said = done(ctl("delete", "condition", f"--if-revision={third['revision']}", "--previous"))
    assert said == f"deleted\nprevious revision {third['revision']}: 3\n"
    assert parsed(ctl("-o", "json", "delete", "condition", "--previous"))["previous"] is None


def test_a_range_is_deleted_at_once(ctl):
    for key in ("range/a", "range/b", "range/c", "ranges"):
        done(ctl("put", key, "x"))
    assert done(ctl("delete", "--from=range/b", "--to=range/c")) == "deleted 1 key\n"
    assert parsed(ctl("-o", "json", "delete", "--prefix=range/"))["deleted"] == 2
    assert done(ctl("delete", "--prefix=range/")) == "deleted 0 keys\n"
    assert done(ctl("get", "ranges")) == "x\n"


def test_a_list_has_an_end_a_direction_and_a_count(ctl):
    keys = [f"list/{number:04}" for number in range(1003)]  # more than a page
    done(ctl("import", "-", input=listed(*[{"key": key, "value": ""} for key in keys])))
    assert done(ctl("list", "list/", "--keys-only")).split() == keys
    assert done(ctl("list", "list/", "--keys-only", "--reverse", "--from=list/0001")).split() == keys[:0:-1]
    assert done(ctl("list", "--from=list/0001", "--to=list/0003", "--keys-only")).split() == keys[1:3]
    assert done(ctl("list", "list/", "--count")) == "1003\n"
    assert parsed(ctl("-o", "json", "list", "list/", "--count", "--to=list/0003"))["count"] == 3
    page = parsed(ctl("-o", "json", "list", "list/", "--reverse", "--limit=2"))
    assert [item["key"] for item in page["items"]] == keys[:-3:-1] and page["more"]
    rest = ctl("list", "list/", "--reverse", "--limit=2", f"--to={page['next']}", "--keys-only")
    assert done(rest).split() == keys[-3:-5:-1]


def test_get_with_a_prefix_lists(ctl):
    done(ctl("import", "-", input=listed(*[{"key": f"get/{key}", "value": key} for key in "abc"])))
    for options in ([], ["--keys-only"], ["--reverse", "--limit=2"], ["--count"]):
        assert done(ctl("get", "--prefix=get/", *options)) == done(ctl("list", "get/", *options))
    for wrong in [[], ["get/a", "--prefix=get/"], ["get/a", "--limit=1"], ["--prefix=get/", "--raw"]]:
        assert ctl("get", *wrong).returncode == 2


def test_a_person_is_shown_how_a_list_goes_on(cluster, directory):
    node = cluster.nodes[0]
    with node.client() as client:
        for key in (b"more/a", b"more/b", b"more/b '\xff"):
            client.put(key, b"")

    def shown(*options):
        words = [RAFTKVCTL, f"--endpoints={node.client_address}", "list", "more/", "--keys-only", *options]
        with Terminal(*words) as terminal:
            return terminal.wait().splitlines()[-1].strip()

    assert shown("--limit=1") == "There are more: --from=more/b"
    assert shown("--limit=1", "--reverse") == "There are more: --to=\"$(printf 'more/b \\047\\377')\""
    option = shown("--limit=2").removeprefix("There are more: ")
    with Shell(directory, RAFTKV_ENDPOINTS=node.client_address) as shell:
        assert shell.run(f"raftkvctl list more/ --keys-only {option}") == [r"more/b '\xff"]


@pytest.mark.parametrize("words", [["list", "long/"], ["history", "long/a"]], ids=["list", "history"])
def test_long_values_are_shortened_only_on_a_terminal(cluster, words):
    node, value = cluster.nodes[0], "x" * 500
    with node.client() as client:
        client.put(b"long/a", value.encode())
    command = [RAFTKVCTL, f"--endpoints={node.client_address}", *words]
    with Terminal(*command) as terminal:
        *_, row, remark = terminal.wait().partition("The history starts")[0].splitlines()
    assert len(row) == 80 and row.endswith("xx...") and "--full" in remark
    with Terminal(*command, "--full") as terminal:
        assert terminal.wait().partition("The history starts")[0].rstrip().endswith(f" {value}")
    assert run(*command).stdout.endswith(f" {value}\n")


def test_a_stale_get_waits_for_a_revision(ctl):
    for number in range(20):
        revision = parsed(ctl("-o", "json", "put", "awaited", str(number)))["revision"]
        assert done(ctl("get", "--stale", f"--min-revision={revision}", "awaited")) == f"{number}\n"


def test_get_list_and_txn_read_an_earlier_revision(ctl):
    at = "--revision=%d" % parsed(ctl("-o", "json", "put", "past/key", "old"))["revision"]
    done(ctl("delete", "--prefix=past/"))
    assert done(ctl("get", "past/key", at)) == "old\n"
    assert done(ctl("list", "past/", "--keys-only", "--stale", at)) == "past/key\n"
    assert done(ctl("txn", input=f"get past/key {at}\nlist past/ --count {at}\n")) == "old\n1\n"
    assert done(ctl("txn", input=f"put past/key new\nget past/key {at}\n")).endswith("\nold\n")
    future = ctl("get", "past/key", "--stale", f"--revision={2**60}")
    assert future.returncode == 11 and "is in the future" in future.stderr


# Transactions


def test_a_transaction_does_what_its_lines_say(ctl):
    done(ctl("put", "txn/old", "x"))
    lines = """
        # either all of this, or none
        if txn/lock absent
        if txn/old value != y
        if txn/old version = 1
        put txn/lock "the first one" --previous
        get txn/lock
        get txn/none
        delete --prefix=txn/o
        list txn/ --count
    """
    assert [form(line) for line in done(ctl("txn", input=lines)).splitlines()] == [
        "revision N", "the first one", "there is no such key", "deleted N key", "N",
    ]  # fmt: skip
    result = ctl("txn", input=lines)
    assert result.returncode == 14 and "Comparison 1 of 3 is false" in result.stderr
    result = ctl("txn", input=lines + "otherwise\nget txn/lock")
    assert result.returncode == 3 and result.stdout == "the first one\n" and not result.stderr


def test_a_transaction_comes_from_a_file_and_as_json(ctl, tmp_path):
    text, as_json = tmp_path / "text", tmp_path / "json"
    text.write_text('put "txn/json\\x00" "\\xff\\\\ \\""\nput txn/jsons 2')
    done(ctl("txn", f"--file={text}"))
    as_json.write_text("""{
        "compares": [{"key_base64": "dHhuL2pzb24A", "value_base64": "/1wgIg=="},
                     {"key": "txn/jsons", "version": 0, "relation": ">"}],
        "operations": [{"list": {"prefix": "txn/json", "keys_only": true, "limit": 1}},
                       {"get": {"key": "txn/none"}},
                       {"delete": {"key": "txn/jsons", "previous": true}}],
        "otherwise": [{"put": {"key": "txn/jsons", "value": "wrong"}}]
    }""")
    answer = parsed(ctl("-o", "json", "txn", f"--file={as_json}"))
    listed, missing, deleted = answer["results"]
    assert answer["succeeded"] and missing == {"get": None} and deleted["delete"]["previous"]["value"] == "2"
    assert [item["key_base64"] for item in listed["list"]["items"]] == ["dHhuL2pzb24A"]
    assert listed["list"]["next"] == "txn/jsons"
    result = ctl("-o", "json", "txn", f"--file={as_json}")
    assert result.returncode == 3
    answer = json.loads(result.stdout)
    assert answer["failed_compare"] == 1 and answer["results"][0]["put"]["revision"] == answer["revision"]


@pytest.mark.parametrize(
    ("text", "place", "said"),
    [("put k", (1, 6), "put KEY VALUE"), ("get k\n  put k v w", (2, 11), "put KEY VALUE"),
     ("frob k", (1, 1), "put, get, delete and list"),
     ("put k v\nif k exists", (2, 1), "before all operations"),
     ("if k value >= 3", (1, 12), "=|!=|<|>"), ("if k version = x", (1, 16), "integer"),
     ("get ü k", (1, 7), "get KEY"), ("get \"a b", (1, 5), "\\n"),
     ('get "a"b', (1, 8), "space"), ("get \\q", (1, 5), "hexadecimal"),
     ("delete", (1, 1), "prefix"),
     ("delete --prefix=", (1, 1), "empty prefix"), ("delete --from=a", (1, 1), "from with to"),
     ("put k v --raw", (1, 9), "value, previous and lease"), ("list --limit=x", (1, 6), "integer"),
     ("otherwise\notherwise", (2, 1), "Only one"), ("put k v --lease=1 --lease=2", (1, 19), "only once"),
     ('value("k") = "1"', (1, 1), "if KEY value"),
     ('{"operations": [\n{"put": {"key": "k", "name": 1}}]}', (2, 1), "value, previous and lease"),
     ('{"operations": [{"put": {"key": "k"}}]}', (1, 17), "value is missing"),
     ('{"operations": [{"get": {"key": "a"}, "get": {"key": "b"}}]}', (1, 17), "same name"),
     ('{"gets": []} x', (1, 14), "ended"),
     ('{"operations": [{"get": {"key": 1}}]}', (1, 17), "_base64"),
     ('{"operations": [{"get": {"key": "k"}}', (1, 38), '"]"'),
     ('{"operations": [{"get" {"key": "k"}}]}', (1, 24), "JSON"), ('{"operations": 1}', (1, 16), "array"),
     ('{"compares": [{"key": "k", "exists": true, "version": 1}]}', (1, 15), "one field")],
)  # fmt: skip
def test_a_wrong_transaction_is_refused_with_its_place_and_what_is_allowed(text, place, said):
    result = run(RAFTKVCTL, "txn", input=text)
    assert result.returncode == 11 and not result.stdout
    assert "Line {}, column {}: ".format(*place) in result.stderr and said in result.stderr, result.stderr


def test_input_is_utf_8_with_or_without_a_byte_order_mark(ctl, tmp_path):
    file = tmp_path / "input"
    for command, text in (("txn", "get none"), ("import", listed({"key": "mark", "value": "1"}))):
        arguments = [f"--file={file}"] if command == "txn" else [file]
        file.write_text(text, encoding="utf-8-sig")
        done(ctl(command, *arguments))
        file.write_text(text, encoding="utf-16")
        result = ctl(command, *arguments)
        assert result.returncode == 11 and "Line 1, column 1: The input is UTF-16" in result.stderr


# Imports


def test_bytes_of_any_kind_are_imported_as_they_were_listed(cluster, ctl, tmp_path):
    texts = {f"import/{number:03}": str(number) for number in range(300)}
    texts |= {"import/\n\\\"": "\t", "import/ü": "", "import/mixed": "😀'é\"ü\\\n" * 300}
    done(ctl("import", "-", input=listed(*[{"key": key, "value": value} for key, value in texts.items()])))
    expected = {key.encode(): value.encode() for key, value in texts.items()}
    expected |= {b"import/\xff\0": bytes(range(256)), b"import/large": b"\xfe" * (1 << 20)}
    with cluster.nodes[0].client() as client:
        for key in [b"import/\xff\0", b"import/large"]:
            client.put(key, expected[key])
        (tmp_path / "list").write_text(done(ctl("-o", "json", "list", "import/")))
        done(ctl("delete", "--prefix=import/"))
        assert done(ctl("import", str(tmp_path / "list"))) == f"imported {len(expected)} keys\n"
        assert {item.key: item.value for item in client.list_all(b"import/")} == expected
    pages = done(ctl("-o", "json", "list", "import/0", "--limit=2")) * 2
    result = ctl("-o", "json", "import", "-", input=pages)
    assert result.returncode == 7 and json.loads(result.stdout)["imported"] == 4


def test_a_file_with_a_mistake_is_refused_before_anything_is_written(ctl, tmp_path):
    mistakes = [
        ({"key": "k"}, "no value"), ({"value": "v"}, "no key"),
        ({"key": 1, "value": "v"}, "a string"), ({"key": "k", "value": "v", "lease": "7"}, "integer"),
        ({"key": "k", "value_base64": "%"}, "base64"), ([], "an object"),
    ]  # fmt: skip
    for wrong, said in mistakes:
        (tmp_path / "list").write_text(listed({"key": "import", "value": "x"}, wrong))
        result = ctl("import", str(tmp_path / "list"))
        assert result.returncode == 11 and "Line 7, " in result.stderr and said in result.stderr
        assert "No key was written" in result.stderr
    for no_list in ({"key": "import", "value": "x"}, {"count": 1}):
        result = ctl("import", "-", input=json.dumps(no_list))
        assert result.returncode == 11 and 'column 1: This object has no "items"' in result.stderr
        assert "load-settings" in result.stderr
    assert ctl("get", "import").returncode == 12
    assert ctl("import", str(tmp_path / "none")).returncode == 1


def test_an_import_leaves_out_what_belongs_to_a_lease(ctl):
    """If leased keys were imported, a lock that was held during the export would never be released."""
    lease = done(ctl("lease", "grant", "1h")).strip()
    for key, options in (("a", []), ("b", [f"--lease={lease}"]), ("c", [])):
        done(ctl("put", f"owned/{key}", key, *options))
    exported = done(ctl("-o", "json", "list", "owned/"))
    result = ctl("import", "-", input=exported)
    assert (result.returncode, result.stdout) == (7, "imported 2 keys, left out 1 with a lease\n")
    assert done(ctl("lease", "revoke", lease)) == "deleted 1 key\n"
    told = json.loads(ctl("-o", "json", "import", "--skip=1", "-", input=exported).stdout)
    assert (told["imported"], told["left_out"]) == (1, 1)
    assert done(ctl("list", "owned/", "--keys-only")) == "owned/a\nowned/c\n"
    done(ctl("delete", "--prefix=owned/"))


def test_an_import_goes_on_when_a_node_is_lost(cluster):
    lost = FakeNode("close")
    try:
        where = f"--endpoints={lost.address},{cluster.nodes[0].client_address}"
        result = run(RAFTKVCTL, where, "import", "-", input=listed({"key": "lost", "value": "x"}))
        assert done(result) == "imported 1 key\n"
        assert len(lost.requests) == 1
    finally:
        lost.close()


def test_an_import_that_ended_too_early_goes_on_where_it_was(ctl):
    items = [{"key": f"early/{number:03}", "value": "x"} for number in range(200)]
    result = ctl("import", "-", input=listed(*items)[:-5])
    written = int(done(ctl("list", "early/", "--count")))
    assert result.returncode == 11 and 0 < written < 200 and f"--skip={written} " in result.stderr
    rest = ctl("import", f"--skip={written}", "-", input=listed(*items))
    assert done(rest) == f"imported {200 - written} keys\n"
    assert done(ctl("delete", "--prefix=early/")) == "deleted 200 keys\n"


def test_a_lease_is_granted_shown_renewed_and_ended(ctl, cluster):
    where = {"RAFTKV_ENDPOINTS": cluster.nodes[0].client_address}
    shell = lambda script: run("bash", "-c", script, variables=where)  # noqa: E731
    lease = done(ctl("lease", "grant", "1h")).strip()  # longer than the test takes
    done(ctl("put", "leased/a", "1", f"--lease={lease}"))
    done(shell(f"echo put leased/b 2 --lease={lease} | '{RAFTKVCTL}' txn"))
    assert parsed(ctl("get", "leased/b", "--min-revision=1", "-o", "json"))["lease"] == int(lease)
    shown = parsed(ctl("lease", "show", lease, "-o", "json"))
    assert 0 < shown.pop("remaining_ms") <= 3600000
    keys = [{"key": "leased/a"}, {"key": "leased/b"}]
    assert shown == {"lease": int(lease), "ttl_ms": 3600000, "key_count": 2, "keys": keys}
    header, row, *listed_keys = done(ctl("lease", "show", lease)).splitlines()
    assert header.split() == ["LEASE", "SECONDS", "REMAINING", "KEYS"] and row.split()[::3] == [lease, "2"]
    assert listed_keys == ["leased/a", "leased/b"]
    assert parsed(ctl("get", "leased/a", "-o", "json"))["lease"] == int(lease)
    both = parsed(ctl("list", "leased/", "-o", "json"))["items"]
    assert [item["lease"] for item in both] == [int(lease), int(lease)]
    assert lease in [line.split()[0] for line in done(ctl("lease", "list")).splitlines()]
    assert int(lease) in [one["lease"] for one in parsed(ctl("lease", "list", "-o", "json"))["leases"]]
    assert done(ctl("lease", "renew", lease)) == "renewed\n"
    ended = parsed(ctl("lease", "revoke", lease, "-o", "json"))
    assert ended["deleted"] == 2
    for action in ("show", "renew", "revoke"):
        assert ctl("lease", action, lease).returncode == 12
    assert ctl("put", "leased/a", "1", f"--lease={lease}").returncode == 12
    watch = f"'{RAFTKVCTL}' watch leased/a --from-revision={ended['revision']} -o json | head -n 1"
    assert parsed(shell(watch))["ended_lease"] == int(lease)
