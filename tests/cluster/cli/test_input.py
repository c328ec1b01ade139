"""raftkvctl interprets command lines and input files as the user meant them, or reports the problem."""

import base64
import json
import re
import shlex
import signal
import subprocess
from contextlib import closing, contextmanager

import pytest

from lib.cluster import RAFTKV_BENCH, RAFTKVCTL, RAFTKVD, environment, free_port, run
from lib.fake_node import FakeNode
from lib.protocol import raftkv
from lib.waiting import LIMIT, wait_until


@pytest.fixture
def ctl(cluster):
    variables = {"RAFTKV_ENDPOINTS": cluster.nodes[0].client_address}

    def call(*words, program=RAFTKVCTL, **options):
        return run(program, *words, variables=variables, **options)

    cluster.put(cluster.nodes[0], b"k", b"v")
    return call


def without_a_node(*words):
    return run(RAFTKVCTL, *words, variables={"RAFTKV_ENDPOINTS": f"127.0.0.1:{free_port()}"})


# Options


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("watch app/ --prefix -- true", "--prefix requires a value"),
        ("watch app/ --prefix --output=json", "--prefix requires a value"),
        ("get --prefix -ojson", "--prefix requires a value"),
        ("put k v --if-value --previous", "--if-value requires a value"),
        ("delete --prefix=a --prefix=b", "--prefix can be given only once"),
        ("put k v --if-revision=1 --if-revision=2", "--if-revision can be given only once"),
        ("user set alice --file=secret", '--file cannot be used with "user set"'),
        ("user token alice --account=7", '--account cannot be used with "user token"'),
        ("member add b b:1 --force", '--force cannot be used with "member add"'),
        ("certificate show none --directory=", "--directory must not be empty"),
        ("list --count=secret", "--count does not take a value"),
        ("list --unknown=secret", "Unknown option --unknown."),
        ("delete --pre=secret", "Ambiguous option --pre."),
        ("--endpoints=alice:secret@localhost list", "without a user"),
    ],
)
def test_an_option_that_would_be_misread_is_refused(line, message):
    result = without_a_node(*shlex.split(line))
    assert result.returncode == 2 and message in result.stderr and "secret" not in result.stderr


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("--timeout=1ms get k --timeout=60", "the last value is used"),
        ("list --rev 5", "--rev is read as --reverse"),
        ("list --from -w", "looks like an option"),
        ("list --count --reverse", "--reverse has no effect with --count"),
        ("get k --raw -o json", "--raw has no effect with --output"),
        ("user list --account=7", '--account has no effect with "user list"'),
        ("get --prefix=k --prefix k", None),
        ("get --prefix=--", None),
        ("list --from -5", None),
        ("list --from -----BEGIN", None),
        ("get k --raw -o table", None),
    ],
)
def test_a_harmless_option_gets_at_most_a_warning(ctl, line, warning):
    result = ctl(*shlex.split(line))
    assert result.returncode == 0
    assert warning in result.stderr if warning else not result.stderr


@pytest.mark.parametrize(
    ("line", "ours"),
    [
        ("del k --prev-kv", "raftkvctl delete"),
        ("help del", "raftkvctl delete"),
        ("member add b --peer-urls=http://b:2380", "raftkvctl member add --help"),
        ("member promote 1f", "raftkvctl member add"),
        ("--timeout=1 endpoint --debug hashkv", "raftkvctl verify"),
        ("endpoint health", "raftkvctl health"),
        ("endpoint status", "raftkvctl status"),
        ("snapshot save file", "raftkvctl backup"),
        ("snapshot restore file --data-dir=new", "raftkvctl init --restore"),
        ("compaction 5", "raftkvctl compact"),
        ("defrag", "needs no defragmentation"),
        ("move-leader 1f", "raftkvctl transfer-leadership"),
        ("alarm list", "raftkvctl status"),
        ("lease timetolive 7", "raftkvctl lease show"),
        ("user add alice:secret", "raftkvctl user set"),
        ("unheard-of", "raftkvctl help"),
    ],
)
def test_a_command_of_etcdctl_gets_a_pointer_to_ours(line, ours):
    result = without_a_node(*line.split())
    assert result.returncode == 2 and ours in result.stderr and "secret" not in result.stderr


def test_commands_that_etcdctl_has_too_still_work(ctl):
    for line in ("snapshot", "snapshot save --help", "lease list", "user list"):
        result = ctl(*line.split())
        assert result.returncode == 0 and not result.stderr, line


def test_the_other_programs_check_their_options_too(ctl, tmp_path):
    result = run(RAFTKVD, "--config", "--verify", "nodeA", cwd=tmp_path)
    assert result.returncode == 2 and "--config requires a value" in result.stderr
    result = run(RAFTKVD, "--config=none", "--restore=a", "--restore=b", cwd=tmp_path)
    assert result.returncode == 2 and "--restore can be given only once" in result.stderr
    result = ctl(*"put --keys=2 --keys=1 --loaded --seconds=0.1 --warmup=0".split(), program=RAFTKV_BENCH)
    assert "--keys is given more than once" in result.stderr and "--loaded has no effect" in result.stderr


# Transactions


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("put q 'one'", "Line 1, column 7: Only double quotes"),
        ("list --from=\u201cone\u201d", "Line 1, column 13: Only double quotes"),
        ("if k exists\n\nget a\n\nget b\n\n", "Line 5, column 1: Unlike in etcdctl"),
        ("if k exists\r\n\r\n\r\nget b\r\n", "Line 4, column 1: Unlike in etcdctl"),
        ("\nget a\n\nget b\n", "Line 4, column 1: Unlike in etcdctl"),
        ("# note\rif k absent\nget a", "Line 1, column 7: A carriage return"),
        (r'{"operations": [{"put": {"key": "a:\":\\", "value": ":"}}]}', None),
        ("put it's \"'one'\"", None),
        ("if k exists\n\nget a\nget b\n\n", None),
        ("if k exists\n\nget a\n\nget b\n\notherwise\nget c", None),
        ("get a\n\nget b", None),
    ],
)
def test_a_likely_mistake_in_a_transaction_is_refused(ctl, text, cause):
    result = ctl("txn", input=text)
    assert result.returncode == (11 if cause else 0)
    assert cause in result.stderr if cause else not result.stderr


# Imports


def encoded(data):
    return base64.b64encode(data).decode()


def etcd_item(key, **members):
    return {"key": encoded(key), "create_revision": 2, "mod_revision": 2, "version": 1, **members}


def stored(cluster, prefix):
    with cluster.nodes[0].client() as client:
        return {item.key: item.value for item in client.list_all(prefix)}


def test_an_export_of_etcd_is_decoded(cluster, ctl, tmp_path):
    items = [
        etcd_item(b"etcd/empty"),
        etcd_item(b"etcd/\xff", value=encoded(b"\0\1")),
        etcd_item(b"etcd/lock", lease=7587869912345678901),
    ]
    (tmp_path / "export").write_text(json.dumps({"header": {}, "kvs": items, "more": True, "count": 9}))
    result = ctl("import", tmp_path / "export")
    assert result.stdout == "imported 2 keys, left out 1 with a lease\n"
    assert result.stderr.count("incomplete") == 1
    assert stored(cluster, b"etcd/") == {b"etcd/empty": b"", b"etcd/\xff": b"\0\1"}


def test_an_export_of_consul_is_decoded(cluster, ctl):
    items = [
        {"key": "consul/", "flags": 0, "value": ""},
        {"key": "consul/a", "flags": 42, "value": encoded(b"one")},
    ]
    result = ctl("import", "-", input=json.dumps(items))
    assert result.returncode == 0 and "flags are not imported" in result.stderr
    assert stored(cluster, b"consul/") == {b"consul/": b"", b"consul/a": b"one"}
    assert "base64 is not decoded" in ctl("import", "-", input=json.dumps({"items": items})).stderr
    assert "--skip exceeds" in ctl("import", "-", "--skip=3", input=json.dumps(items)).stderr


def test_the_locks_of_consul_are_named_with_a_command_that_frees_them(cluster, ctl, tmp_path):
    flags = {"locks/a job/.lock": 0x2DDCCBC058A50C18, "-pool/.lock": 0xE0F69A2BAA414DE0, "locks-not": 42}
    items = [{"key": key, "flags": number, "value": ""} for key, number in flags.items()]
    (tmp_path / "export").write_text(json.dumps(items))
    remedies = re.findall("lock of Consul.*run: .*raftkvctl (.*)", ctl("import", tmp_path / "export").stderr)
    assert len(remedies) == 2
    for remedy in remedies:
        assert ctl("-c", f'"$0" {remedy}', RAFTKVCTL, program="bash").stdout == "deleted\n"
    assert ctl("lock", "a job", "--", "true").returncode == 0


@pytest.mark.parametrize(
    ("export", "message"),
    [
        ({"kvs": [etcd_item(b"k")]}, "--keys-only"),
        ([{"key": "k", "value": "text"}], "Unknown format"),
        ([etcd_item(b"k", value="text")], "Unknown format"),
        ([None], "Unknown format"),
    ],
)
def test_an_ambiguous_export_is_refused(ctl, export, message):
    result = ctl("import", "-", input=json.dumps(export))
    assert result.returncode == 11 and message in result.stderr
    assert ctl("get", "k").stdout == "v\n"


@pytest.mark.parametrize("source", ["pipe", "file"])
@pytest.mark.parametrize("order", [1, -1], ids=["last", "first"])
@pytest.mark.parametrize("program", ["raftkv", "etcd"])
def test_a_keys_only_export_among_others_empties_no_value(ctl, tmp_path, program, order, source):
    keys_only = json.dumps({"kvs": [etcd_item(b"k")]})
    if program == "raftkv":
        keys_only = ctl("list", "k", "--keys-only", "--output=json").stdout
    complete = json.dumps({"kvs": [etcd_item(b"other", value=encoded(b"value"))]})
    text = "\n".join([complete, keys_only][::order])
    (tmp_path / "export").write_text(text)
    result = ctl("import", "-" if source == "pipe" else tmp_path / "export", input=text)
    assert result.returncode == 11 and "--keys-only" in result.stderr
    assert ctl("get", "k").stdout == "v\n"


def test_empty_values_of_etcd_may_fill_whole_batches(cluster, ctl):
    items = [etcd_item(b"empty/%d" % number) for number in range(2000)]
    items.append(etcd_item(b"empty/not", value=encoded(b"x")))
    exports = [{"kvs": items}, {"kvs": [etcd_item(b"lock", lease=7)]}]
    result = ctl("import", "-", input="".join(map(json.dumps, exports)))
    assert result.stdout == "imported 2001 keys, left out 1 with a lease\n"
    assert sorted(stored(cluster, b"empty/").values()) == [b""] * 2000 + [b"x"]


@contextmanager
def unfinished_import(endpoint, text, number):
    """An import whose input stays open, and which does not ignore the given signal."""
    with subprocess.Popen(
        ["env", f"--default-signal={number:d}",
         RAFTKVCTL, f"--endpoints={endpoint}", "--timeout=1h", "import", "-"],
        stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment(),
    ) as process:  # fmt: skip
        try:
            process.stdin.write(text)
            process.stdin.flush()
            yield process
        finally:
            process.kill()


def many_keys(prefix):
    return json.dumps({"items": [{"key": f"{prefix}{i:03}", "value": "x"} for i in range(300)]})


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_import_says_how_to_resume(cluster, ctl, number):
    text, prefix = many_keys(number.name), number.name.encode()
    with unfinished_import(cluster.nodes[0].client_address, text, number) as process:
        wait_until("two batches are written", lambda: len(stored(cluster, prefix)) == 256)
        process.send_signal(number)
        assert process.wait(LIMIT) == -number
        [skip] = re.findall(r"--skip=\d+", process.stderr.read())
    assert ctl("import", "-", skip, input=text).returncode == 0
    assert len(stored(cluster, prefix)) == 300


def test_an_interrupted_import_reports_the_batch_in_flight():
    node = FakeNode("silent")
    with closing(node), unfinished_import(node.address, many_keys("k"), signal.SIGINT) as process:
        wait_until("a batch is sent", lambda: any(sent.HasField("transaction") for sent in node.requests))
        process.send_signal(signal.SIGINT)
        assert process.wait(LIMIT) != 0 and "128 keys may have been written" in process.stderr.read()


# Control characters

CONTROLS = "\x1b[2J\x7f\x9b\u202e"


def is_safe(text):
    return "[2J" in text and text.replace("\n", "").isprintable()


def test_json_escapes_control_characters(ctl):
    ctl("put", CONTROLS, f"ü{CONTROLS}ü")
    text = ctl("get", CONTROLS, "-o", "json").stdout
    assert is_safe(text) and "ü" in text and json.loads(text)["value"] == f"ü{CONTROLS}ü"


def test_messages_escape_control_characters(ctl):
    name = "€" * 4000  # stdio writes this in several pieces
    for words in ([name + CONTROLS], ["import", name + CONTROLS]):
        text = ctl(*words).stderr
        assert is_safe(text) and name in text


class NodeWithControlCharacters(FakeNode):
    def _answer(self, request):
        response = raftkv.Response(id=request.id)
        if request.HasField("who_am_i"):
            response.who_am_i.roles.append(CONTROLS)
        else:
            member = response.status.self
            member.name = member.error = member.peer_address = CONTROLS
            member.unprotected = True
        return response


@pytest.mark.parametrize("command", ["status", "whoami"])
def test_tables_escape_control_characters(command):
    with closing(NodeWithControlCharacters("answer")) as node:
        result = run(RAFTKVCTL, f"--endpoints={node.address}", command)
    assert result.returncode == 0 and is_safe(result.stdout + result.stderr)


@pytest.mark.parametrize(
    ("start", "part"),
    [("", "x" * 900), ("", "get key\n"), ('{"operations":[', '{"get":{"key":"k"}},')],
    ids=["one line", "lines", "JSON"],
)
def test_the_input_of_a_transaction_is_limited(cluster, start, part):
    text = start + part * 40_000
    result = run(RAFTKVCTL, f"--endpoints={cluster.nodes[0].client_address}", "txn", input=text)
    assert result.returncode == 18 and "The input has" in result.stderr
