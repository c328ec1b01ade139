"""raftkvctl diff and revert, and the options of import that protect existing keys."""

import json
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from advice import check_advice
from documents import blocks, commands, document
from lib import figures
from lib.backup_file import make_backup
from lib.cluster import run
from lib.ctl import Ctl, over_tcp, printed_command
from lib.protocol import raftkv, snapshot
from lib.waiting import SANITIZED, wait_until

DIFFERS, INCOMPLETE = 6, 7


def over_bus(node):
    return Ctl(f"--bus={node.bus.address}", f"--node={node.name}")


@pytest.fixture(params=[over_tcp, over_bus])
def ctl(request, cluster):
    yield request.param(cluster.nodes[1])
    with cluster.leader().client() as connected:
        connected.call("delete", range=raftkv.KeyRange())


@pytest.fixture
def client(cluster):
    with cluster.leader().client() as connected:
        yield connected


def stored(client, prefix=b""):
    return {item.key: item.value for item in client.list_all(prefix)}


def put_all(client, values, **options):
    """Returns the last revision."""
    puts = [raftkv.PutRequest(key=key, value=value, **options) for key, value in values.items()]
    for first in range(0, len(puts), 128):
        operations = [raftkv.TransactionOperation(put=put) for put in puts[first:][:128]]
        revision = client.call("transaction", operations=operations).revision
    return revision


def delete_prefix(client, prefix):
    return client.call("delete", range=raftkv.KeyRange(prefix=prefix)).revision


def grant(client):
    return client.call("grant_lease", ttl_ms=600_000).lease


# diff


def test_diff_shows_text_and_is_safe_for_terminals(ctl, client):
    old = put_all(client, {b"d/bin": b"\0", b"d/gone": b"x", b"d/same": b"=", b"d/text": b"a\nb", b"e": b"1"})
    client.delete(b"d/gone")
    values = {b"d/bin": b"\xff\1", b"d/new\033": b"\033[2J", b"d/same": b"=", b"d/text": b"a\nc\n"}
    new = put_all(client, {**values, b"e": b"2"})
    words = "diff", "--prefix=d/", f"--from={old}"
    assert ctl(*words, status=DIFFERS).stdout.splitlines() == [
        f"--- d/bin\trevision {old}", f"+++ d/bin\trevision {new}", "Binary values differ (1 and 2 bytes)",
        f"--- d/gone\trevision {old}", "+++ d/gone\tabsent", "@@ -1 +0,0 @@", "-x",
        "--- d/new\\x1b\tabsent", f"+++ d/new\\x1b\trevision {new}", "@@ -0,0 +1 @@", "+\\x1b[2J",
        f"--- d/text\trevision {old}", f"+++ d/text\trevision {new}", "@@ -1,2 +1,2 @@",
        " a", "-b", "\\ No newline at end of value", "+c",
    ]  # fmt: skip
    listed = ctl(*words, "--keys-only", "--exclude=*/text", status=DIFFERS).stdout
    assert listed == "changed\td/bin\ndeleted\td/gone\nadded\td/new\\x1b\n"
    found = ctl.json(*words, f"--to={new}", status=DIFFERS)
    binary, gone, *_ = found["differences"]
    assert (found["from_revision"], found["to_revision"], binary["new"]["value_base64"]) == (old, new, "/wE=")
    assert (gone["change"], gone["old"]["value"], gone["new"]) == ("deleted", "x", None)
    assert ctl("diff", "d/same", f"--from={old}").stdout == ""
    assert ctl("diff", "d/text", f"--from={old}", f"--to={new - 1}").stdout == ""
    assert ctl.json("diff", "--match=*", "--from=now")["differences"] == []


def test_hunks_are_minimal_and_patch_applies_them(cluster, client, tmp_path):
    draw = random.Random(1)

    def text(count, kinds):
        return [b"%d\n" % draw.randrange(kinds) for _ in range(count)]

    def edited(lines):
        lines = list(lines)
        for _ in range(draw.randrange(1, 6)):
            at = draw.randrange(len(lines) + 1)
            lines[at : at + draw.randrange(3)] = text(draw.randrange(3), 5)  # noqa: E203
        return lines

    old = {b"hunks/%d" % i: text(draw.randrange(60), draw.choice([2, 5, 99])) for i in range(100)}
    new = {key: edited(lines) for key, lines in old.items()}
    old[b"hunks/unlike"], new[b"hunks/unlike"] = text(1100, 10**9), text(1100, 10**9)
    for side, values in (("old", old), ("new", new)):
        (tmp_path / side / "hunks").mkdir(parents=True)
        for key, lines in values.items():
            (tmp_path / side / key.decode()).write_bytes(b"".join(lines))
    revision = put_all(client, {key: b"".join(lines) for key, lines in old.items()})
    put_all(client, {key: b"".join(lines) for key, lines in new.items()})

    ours = over_tcp(cluster.leader())("diff", "--prefix=hunks/", f"--from={revision}", status=DIFFERS).stdout
    theirs = run("diff", "--minimal", "-ru", "old", "new", cwd=tmp_path).stdout
    assert len(re.findall(r"(?m)^[-+]\d", ours)) == len(re.findall(r"(?m)^[-+]\d", theirs))
    patched = run("patch", "-p0", "--fuzz=0", input=ours, cwd=tmp_path / "old", check=True)
    assert "offset" not in patched.stdout
    assert run("diff", "-r", "old", "new", cwd=tmp_path).stdout == ""
    delete_prefix(client, b"hunks/")


# revert


def test_a_revert_is_one_transaction_and_can_be_undone(ctl, client):
    old = {b"r/%03d" % i: b"old" for i in range(499)}
    point = put_all(client, old)
    delete_prefix(client, b"r/")
    new = {b"r/000": b"new", b"r/added": b"", b"other": b"new"}
    put_all(client, new)
    words = "revert", "--prefix=r/", f"--to={point}"

    assert "not a terminal" in ctl(*words, stdin=subprocess.DEVNULL, status=2).stderr
    lines = ctl(*words, "--dry-run").stdout.splitlines()
    assert lines[:2] == ["overwrite  r/000", "restore    r/001"] and len(lines) == 501
    assert lines[-2:] == ["delete     r/added", "dry run: 498 keys to restore, 1 to overwrite, 1 to delete"]
    assert ctl.json(*words, "--dry-run", "--only-deleted")["counts"]["overwrite"] == 0
    with ctl.asking(*words[1:]) as question:
        assert "480 more" in question.summary and "1 to delete, in one transaction." in question.summary
        question.answer("")
        assert question.result(1) == ("", "raftkvctl: No key was written.\n")
    assert stored(client) == new

    done, undo, caution = ctl(*words, "--yes").stdout.splitlines()
    assert "all other writes to the selected keys" in caution
    assert done == "reverted 500 keys" and stored(client) == {**old, b"other": b"new"}
    assert len({item.modify_revision for item in client.list_all(b"r/")}) == 1
    assert ctl(*words, "--yes").stdout == "reverted 0 keys\n"
    ctl(*printed_command(undo, "To undo this: "), "--yes")
    assert stored(client) == new
    assert ctl.json(*words, "--only-deleted", "--yes")["restored"] == 498
    assert stored(client) == {**old, **new}


def test_later_writes_and_ended_leases_are_skipped_and_named(ctl, client):
    leases = {name: grant(client) for name in (b"s/ended", b"s/ends", b"s/lives")}
    for key, lease in leases.items():
        client.put(key, b"old", lease=lease)
    point = put_all(client, dict.fromkeys([b"s/brief", b"s/changed", b"s/created", b"s/plain"], b"old"))
    delete_prefix(client, b"s/")
    put_all(client, {b"s/changed": b"wrong", b"s/extra": b"wrong"})
    client.call("revoke_lease", lease=leases[b"s/ended"])

    with ctl.asking("--prefix=s/", f"--to={point}") as question:
        assert "skip       s/ended  (its lease has ended or is another user's)" in question.summary
        later = dict.fromkeys([b"s/changed", b"s/created", b"s/extra"], b"later")
        put_all(client, {**later, b"s/brief": b""})
        client.delete(b"s/brief")
        client.call("revoke_lease", lease=leases[b"s/ends"])
        question.answer()
        output, errors = question.result(INCOMPLETE)
    assert "--ttl=" in errors and errors.count("\n") == 1 and "reverted 2 keys, skipped 6" in output
    assert re.findall(r"s/(\w+)  \(its lease", output) == ["ended", "ends"]
    assert re.findall(r"s/(\w+)  \(it was written", output) == ["brief", "changed", "created", "extra"]
    assert stored(client) == {**later, b"s/lives": b"old", b"s/plain": b"old"}
    assert client.call("get", key=b"s/lives").item.lease == leases[b"s/lives"]


def test_a_new_ttl_brings_back_all_keys_whose_lease_has_ended_except_locks(ctl, client):
    ended, lives = grant(client), grant(client)
    locks = [b"locks/job/holder", b"elections/chief/1", b"t/mutex/%x" % ended, b"t/mutex/%d" % ended]
    many = dict.fromkeys((b"t/many/%d" % number for number in range(600)), b"old")
    put_all(client, dict.fromkeys(locks, b"") | many, lease=ended)
    for key in b"t/deleted", b"t/overwritten", b"t/registered", b"t/moved":
        client.put(key, b"old", ttl_ms=3600_000)
    client.put(b"t/lives", b"old", lease=lives)
    point = client.put(b"t/plain", b"old").revision
    client.call("revoke_lease", lease=ended)
    delete_prefix(client, b"t/")
    client.put(b"t/overwritten", b"wrong", ttl_ms=600_000)
    client.put(b"t/moved", b"new", lease=lives)
    client.put(b"t/registered", b"old", lease=lives)
    wait_until("the keys' leases have ended", lambda: all(
        lease.ttl_ms != 3600_000 for lease in client.call("leases").leases))  # fmt: skip

    words = "revert", "--match=*", f"--to={point}"
    assert "--ttl=" in ctl(*words, "--dry-run").stderr
    result = ctl(*words, "--ttl=2h", "--yes", status=INCOMPLETE)
    assert "reverted 604 keys, skipped 1" in result.stdout and "--ttl=" not in result.stderr
    ttls = {lease.id: lease.ttl_ms for lease in client.call("leases").leases} | {0: 0}
    back = {item.key: (item.value, ttls[item.lease]) for item in client.list_all(b"")}
    assert back == {
        **dict.fromkeys([*many, b"t/deleted", b"t/overwritten"], (b"old", 7200_000)),
        **dict.fromkeys([b"t/lives", b"t/registered"], (b"old", 600_000)),
        b"t/moved": (b"new", 600_000),
        b"t/plain": (b"old", 0),
    }
    assert "reverted 0 keys, skipped 1" in ctl(*words, "--ttl=2h", "--yes", status=INCOMPLETE).stdout


def test_a_key_does_not_return_to_a_new_lease_with_the_same_id(ctl, client):
    lease = client.call("grant_lease", ttl_ms=600_000, lease=1 << 50).lease
    point = client.put(b"again", b"", lease=lease).revision
    client.delete(b"again")
    ctl("revert", "again", f"--to={point}", "--yes")
    client.call("revoke_lease", lease=lease)
    client.call("grant_lease", ttl_ms=600_000, lease=lease)
    assert "has ended" in ctl("revert", "again", f"--to={point}", "--yes", status=INCOMPLETE).stdout
    client.call("revoke_lease", lease=lease)


def test_the_guides_patterns_select_only_the_objects_of_one_namespace(cluster, client):
    """The patterns must also work for a namespace that is named like a resource."""
    listed = blocks(document("docs/guide/kubernetes.md#bring-back-a-namespace"), "console")
    reverts = [line for block in listed for _, line, _ in commands(block) if " revert " in line]
    own = "namespaces/N configmaps/N/ca.crt services/specs/N/web example.com/orders/N/a example.com/N/N/a"
    others = """namespaces/N2 configmaps/other/N services/specs/other/web events/N/a
                example.com/orders/other/N example.com/N/other/a example.com/N/cluster-wide"""
    for name in "shop", "specs":
        keys = [f"/registry/{key}".replace("N", name).encode() for key in f"{own} {others}".split()]
        point = [client.put(key, b"").revision for key in keys][-1]
        for key in keys:
            client.delete(key)
        for command in reverts:
            words = shlex.split(command.replace("shop", name).replace("5200", str(point)))
            check_advice(command, over_tcp(cluster.leader())(*words[1:], "--yes").stderr)
        restored = set(cluster.leader().contents(b"/registry/"))
        assert restored == set(keys[: len(own.split())])
        for key in restored:
            client.delete(key)


def test_a_selection_without_keys_is_pointed_out(cluster, client):
    ctl, point = over_tcp(cluster.leader()), client.put(b"m/a", b"").revision
    for words, advice in ("m/", "use --prefix="), ("--prefix=m/*", "use --match="), ("--match=[", "No key"):
        assert advice in ctl("revert", words, f"--to={point}", "--yes").stderr
        assert advice in ctl("diff", words, f"--from={point}").stderr
    assert not ctl("revert", "--prefix=m/", f"--to={point}", "--yes").stderr
    client.delete(b"m/a")


def test_the_largest_keys_and_values_come_back(cluster, client):
    ctl, key, value = over_tcp(cluster.leader()), "l" * 4096, b"\0" * (4 << 20)
    point = client.put(key.encode(), value).revision
    client.delete(key.encode())
    with ctl.asking(key, f"--to={point}") as question:
        ctl("revert", key, f"--to={point}", "--yes")
        question.answer()
        assert question.result(0)[0].startswith("reverted 1 key\n")  # the key was already reverted
    assert client.delete(key.encode(), previous=True).previous[0].value == value


def test_a_compacted_point_names_the_earliest_one_and_a_backup_serves_instead(ctl, client, tmp_path):
    old = {b"c/a": b"1", b"c/b": b"2", b"c/\0/x": b"3"}
    client.put(b"c/leased", b"", lease=grant(client))
    point = put_all(client, {**old, b"other": b""})
    ctl("backup", tmp_path / "backup")
    delete_prefix(client, b"")
    earliest = client.put(b"c/b", b"new").revision
    ctl("compact", earliest)
    for words in (["diff", f"--from={point}"], ["revert", f"--to={point}", "--yes"]):
        errors = ctl(*words, "--prefix=c/", status=21).stderr
        assert f"earliest revision is {earliest}." in errors and "archive" in errors

    source = f"--source={tmp_path}/backup"
    found = ctl.json("diff", source, "--match=c/*/x", "--match=c/[b]", status=DIFFERS)["differences"]
    assert [difference["change"] for difference in found] == ["deleted", "changed"]
    ctl("revert", source, "c/a", "--yes")
    assert stored(client) == {b"c/a": b"1", b"c/b": b"new"}
    ctl("revert", source, "--prefix=c/", "--yes")
    assert stored(client) == {**old, b"c/leased": b""} and not ctl("diff", source, "--prefix=c/").stdout

    # The backup comes from another cluster, in which the same ID meant another lease.
    record = snapshot.SnapshotRecord(key=b"f", create_revision=2, modify_revision=point, version=1)
    # A small ID, as earlier releases granted.
    record.lease = client.call("grant_lease", ttl_ms=600_000, lease=1).lease
    (tmp_path / "backup").write_bytes(make_backup([record], point, 1))
    assert ctl.json("revert", source, "f", "--yes", status=INCOMPLETE)["skipped"][0]["reason"] == "lease"
    client.call("revoke_lease", lease=1)
    assert "missing: No such file" in ctl("diff", "f", f"--source={tmp_path}/missing", status=1).stderr


@pytest.mark.parametrize(
    "words",
    ["diff k", "diff --from=1", "revert k --yes", "revert --prefix= --to=1 --yes",
     "diff k --match=k --from=1", "diff --match= --from=1", "diff k --from=soon"],
)  # fmt: skip
def test_an_incomplete_or_ambiguous_command_is_refused(cluster, words):
    over_tcp(cluster.leader())(*words.split(), status=2)


def lose_keys_around_much_output(client):
    """Puts and deletes keys, including some with long names that a revert will skip. Printing those names
    fills a pipe, which blocks the revert between two transactions."""
    old = {b"%s/%03d" % (folder, i): b"old" for folder in (b"a", b"z") for i in range(600)}
    put_all(client, {b"m/%04000d" % i: b"" for i in range(50)}, lease=(lease := grant(client)))
    point = put_all(client, old)
    client.call("revoke_lease", lease=lease)
    delete_prefix(client, b"")
    return old, point


def test_a_large_revert_outlasts_interruptions_compactions_and_leaders(make_cluster):
    cluster = make_cluster()
    leader, follower = cluster.leader(), cluster.followers()[0]
    ctl = over_tcp(leader, *cluster.followers())
    with follower.client() as client:
        old, point = lose_keys_around_much_output(client)
        with ctl.asking("--match=*", f"--to={point}") as question:
            assert "several transactions" in question.summary
            question.answer()
            question.process.stdout.read(1)
            question.process.send_signal(signal.SIGTERM)
            _, errors = question.result(-signal.SIGTERM)
        assert {"revert", f"--to={point}", "--match=*"} <= set(printed_command(errors, "To finish: "))
        assert len(stored(client)) == 500
        ctl(*printed_command(errors, "To undo this: "), "--yes")
        assert not stored(client)

        with ctl.asking("--match=*", f"--to={point}") as question:
            question.answer()
            question.process.stdout.read(1)
            client.call("compact", revision=client.put(b"z/599", b"later").revision)
            leader.kill()
            output, errors = question.result(INCOMPLETE)
        assert "reverted 1199 keys, skipped 51" in output and "history has been compacted" in errors
        assert stored(client) == {**old, b"z/599": b"later"}
    cluster.kill_all_at_once()


def test_a_user_reverts_what_their_role_allows(make_cluster, tmp_path):
    cluster = make_cluster(1)
    root, tcp = over_bus(cluster.leader()), over_tcp(cluster.leader())
    with cluster.leader().client() as client:
        visible = grant(client)  # the user can see this lease, through a key that stays
        client.put(b"app/leased", b"", lease=grant(client))
        client.put(b"app/shared", b"", lease=visible)
        point = put_all(client, {b"app/a": b"1", b"config/a": b"1"})
        delete_prefix(client, b"")
        client.put(b"config/holder", b"", lease=visible)
    root("user", "set", "shop", "app")
    root("user", "set", "admin", "admin", "--account=4711")
    (tmp_path / "token").write_text(root("user", "token", "shop").stdout)
    root("role", "set", "admin", "administer")
    root("role", "set", "app", "read-write:app/", "read:config/")
    shop = Ctl(*tcp.where, "--user=shop", f"--password-file={tmp_path}/token")

    shop("diff", "--match=*", f"--from={point}", status=24)
    assert "No key was written" in shop("revert", "config/a", f"--to={point}", "--yes", status=24).stderr
    result = shop.json("revert", "--match=app/*", f"--to={point}", "--yes", status=INCOMPLETE)
    assert result["restored"] == 1
    assert [key["key"] for key in result["skipped"]] == ["app/leased", "app/shared"]


class Model:
    """All changes that the test has made, by key: (revision, value or None)."""

    def __init__(self, keys):
        self.changes = {key: [] for key in keys}
        self.count = 0

    def write(self, client, draw, key):
        for _ in range(draw.choice([1, 1, 2])):
            if draw.random() < 0.5:
                value = b"%d" % draw.randrange(5)
                self.changes[key].append((client.put(key, value).revision, value))
            elif (deleted := client.delete(key)).existed:
                self.changes[key].append((deleted.revision, None))
        self.count += 1

    def at(self, key, revision):
        return max((change for change in self.changes[key] if change[0] <= revision), default=(0, None))[1]

    def check_revert(self, client, result, only_deleted):
        """Checks the revert's writes against the model, and then adds them to the model."""
        preview, skipped = result["preview_revision"], {item["key"].encode() for item in result["skipped"]}
        for key, known in self.changes.items():
            wanted, seen = self.at(key, result["to_revision"]), self.at(key, preview)
            events = client.call("history", key=key).events
            actual = {(e.item.modify_revision, None if e.kind else e.item.value) for e in events}
            reverted, later = actual - set(known), [change for change in known if change[0] > preview]
            if wanted == seen or (only_deleted and seen is not None):
                assert not reverted and key not in skipped, key
            elif reverted:
                [(revision, value)] = reverted
                assert value == wanted and revision > result["undo_revision"] and key not in skipped, key
                assert all(change[0] > revision for change in later), f"a write to {key} was overwritten"
            else:
                assert later and (key in skipped or wanted in [value for _, value in later]), key
            known += reverted


@pytest.mark.parametrize("seed", [1, 2, *(pytest.param(n, marks=pytest.mark.long) for n in range(3, 30))])
def test_a_revert_among_concurrent_writers_agrees_with_a_model(cluster, client, seed):
    draw, prefix, stop = random.Random(seed), b"model/%d/" % seed, threading.Event()
    keys = [prefix + b"%03d" % i for i in range(900)]
    model = Model(keys)

    def change_many(share):
        for first in range(0, len(keys), 128):
            values = {key: b"%d" % draw.randrange(5) for key in keys[first:][:128] if draw.random() < share}
            if not values:
                continue
            revision = put_all(client, values)
            for key, value in values.items():
                model.changes[key].append((revision, value))
        return revision

    def write_until_stopped(number):
        own = random.Random(seed * 10 + number)
        with cluster.nodes[number].client() as connected:
            while not stop.is_set():
                model.write(connected, own, own.choice(keys))

    point = change_many(0.8)
    deleted = delete_prefix(client, prefix)
    for changes in model.changes.values():
        changes += [(deleted, None)] * len(changes)
    change_many(0.3)
    ctl, options = [over_tcp, over_bus][seed % 2](cluster.nodes[0]), ["--only-deleted"] * (seed % 3 == 2)
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write_until_stopped, number) for number in range(3)]
        try:
            with ctl.asking(f"--prefix={prefix.decode()}", f"--to={point}", "-ojson", *options) as question:
                enough = model.count + 100
                wait_until("keys are written after the preview", lambda: model.count > enough)
                question.answer()
                output, _ = question.result(INCOMPLETE)
        finally:
            stop.set()
            for writer in writers:
                writer.result()
    model.check_revert(client, json.loads(output), options)
    delete_prefix(client, prefix)


@pytest.mark.long
def test_a_million_keys_take_bounded_memory(make_cluster):
    count, node = int(os.environ.get("RAFTKV_REVERT_KEYS", 1_000_000)), make_cluster(1).leader()
    with node.client() as client:
        for first in range(0, count, 10_000):
            point = put_all(client, {b"many/%07d" % i: b"x" * 100 for i in range(first, first + 10_000)})
        client.call("delete", timeout_ms=600_000, range=raftkv.KeyRange(prefix=b"many/"))
    ctl, start, peak = over_tcp(node), time.monotonic(), 0
    with ctl.asking("--prefix=many/", f"--to={point}") as question:
        planned = time.monotonic()
        question.answer()
        while question.process.poll() is None:
            with open(f"/proc/{question.process.pid}/status") as status, suppress(TypeError):
                peak = int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) >> 10
            with suppress(subprocess.TimeoutExpired):
                question.process.wait(0.1)
        assert question.result(0)[0].startswith(f"reverted {count} keys")
    seconds = {"plan_seconds": round(planned - start), "write_seconds": round(time.monotonic() - planned)}
    figures.record("revert", True, keys=count, peak_mib=peak, **seconds)
    assert SANITIZED or peak < 80
    ctl("diff", "--prefix=many/", f"--from={point}")


# import


@pytest.mark.parametrize("options", [[], ["--keep-existing"]])
def test_import_writes_as_many_keys_as_its_preview_counts(ctl, client, options):
    put_all(client, {b"i/other": b"mine", b"i/same": b"1"})
    before = client.list(b"i/").revision
    export = json.dumps({"items": [{"key": f"i/{name}", "value": "1"} for name in ("new", "other", "same")]})
    counts = ctl.json("import", "-", "--dry-run", *options, input=export)["counts"]
    ctl("import", "-", *options, input=export)
    written = sum(item.modify_revision > before for item in client.list(b"i/").items)
    assert counts.pop("keep") == 3 - written and sum(counts.values()) == written


def test_import_previews_its_writes_and_can_keep_existing_keys(ctl, client):
    before = {b"i/other": b"mine", b"i/same": b"1"}
    put_all(client, before)
    keys = ["i/same", *(f"i/new/{i}" for i in range(600)), "i/other"]
    items = [{"key": key, "value": "1"} for key in keys] + [{"key": "i/lock", "value": "", "lease": 5}]
    export = {"input": json.dumps({"items": items})}

    lines = ctl("import", "-", "--dry-run", **export).stdout.splitlines()
    assert lines[0] == "create     i/new/0" and lines[-2] == "overwrite  i/other"
    assert lines[-1] == "dry run: 600 keys to create, 1 to overwrite, 1 to rewrite, 1 to skip"
    counts = ctl.json("import", "-", "--dry-run", "--keep-existing", **export)["counts"]
    assert (counts["create"], counts["overwrite"], counts["keep"]) == (600, 0, 2) and stored(client) == before
    result = ctl("import", "-", "--keep-existing", status=7, **export)
    assert result.stdout == "imported 600 keys, kept 2 existing, left out 1 with a lease\n"
    assert stored(client) == {**{key.encode(): b"1" for key in keys}, **before}


@pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")
@pytest.mark.parametrize("route", [over_tcp, over_bus])
def test_keys_with_leases_of_their_own_take_few_round_trips(make_cluster, tmp_path, route):
    """Over TCP, the user may not list leases. One lease ends before the question, and one after it."""
    node = make_cluster(1).leader()
    root, trace = over_bus(node), tmp_path / "trace"
    root("user", "set", "shop", "app")
    root("user", "set", "admin", "admin", "--account=4711")
    (tmp_path / "token").write_text(token := root("user", "token", "shop").stdout)
    root("role", "set", "admin", "administer")
    root("role", "set", "app", "read-write:own/")
    login = ["--user=shop", f"--password-file={tmp_path}/token"] if route is over_tcp else []
    ctl = Ctl(*route(node).where, *login)
    with node.client() as client:
        client.call("authenticate", user="shop", password=token.strip())
        leases = {b"own/%03d" % number: grant(client) if number % 7 else 0 for number in range(700)}
        for key, lease in leases.items():
            point = client.put(key, key, lease=lease).revision
        delete_prefix(client, b"own/")
        client.call("revoke_lease", lease=leases.pop(b"own/699"))

        strace = ["strace", f"--output={trace}", "--trace=sendmsg,recvmsg,recvfrom", "--successful-only"]
        strace += ["--env=ASAN_OPTIONS=detect_leaks=0"]  # the leak check needs ptrace too
        with ctl.asking("--prefix=own/", f"--to={point}", wrapper=strace) as question:
            client.call("revoke_lease", lease=leases.pop(b"own/001"))
            question.answer()
            assert "reverted 698 keys, skipped 2" in question.result(INCOMPLETE)[0]
        restored = {item.key: (item.value, item.lease) for item in client.list(b"own/").items}
        assert restored == {key: (key, lease) for key, lease in leases.items()}
    round_trips = re.findall(r"^sendmsg.*\n^recv", trace.read_text(), re.MULTILINE)
    assert 0 < len(round_trips) < 60
