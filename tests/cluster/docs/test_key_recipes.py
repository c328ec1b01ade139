"""The recipes for keys in docs/guide/keys.md, and examples/load-settings."""

import os

import pytest

from documents import REPOSITORY, blocks, section
from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp
from lib.locks import Program
from lib.waiting import wait_until

LOAD = REPOSITORY / "examples/load-settings"
SETTINGS = {
    "settings.json": (
        '{"db": {"port": 5432, "hosts": ["a", "b c"]}, "debug": false, "version": 1.10,\n'
        '"id": 12345678901234567890123, "none": null, "empty": "", "list": [], "text": "gr\\u00fcn\\n"}',
        {"db/port": "5432", "db/hosts/0": "a", "db/hosts/1": "b c", "debug": "false", "version": "1.10",
         "id": "12345678901234567890123", "none": "null", "empty": "", "list": "[]", "text": "grün\n"},
    ),
    "settings.yaml": (
        "base: &base\n  mode: 0644  # a comment\n  country: NO\nown:\n  <<: *base\n  country: SE\t# a tab\n"
        "version: 1.10\npassword:\nday: 2024-01-02\ntime: 12:30\non: ~\n404: [=, $HOME]\n"
        "text: |\n  two\n  lines\nfar: 10\xa0km\nquoted: '\xa0'\n",
        {"base/mode": "0644", "base/country": "NO", "own/mode": "0644", "own/country": "SE",
         "version": "1.10", "password": "", "day": "2024-01-02", "time": "12:30", "on": "~", "404/0": "=",
         "404/1": "$HOME", "text": "two\nlines\n", "far": "10\xa0km", "quoted": "\xa0"},
    ),
    ".env": (
        "PLAIN=a=b # a comment\n# OFF=1\n\nexport  DOUBLE=\"two # words\" # a comment\nSINGLE='$HOME'\n"
        "BRACES=${HOME}\nEMPTY=\nUNSET= # a comment\nCOLOUR=#fff\n  SPACED =\t2 \nlog.level=grün\n"
        'LINES="two\nlines"\n' + r"""PATH="C:\new\\"
        SHARE='\\server\'
        QUOTE="a\"b"
        """,
        {"PLAIN": "a=b", "DOUBLE": "two # words", "SINGLE": "$HOME", "BRACES": "${HOME}", "EMPTY": "",
         "UNSET": "", "COLOUR": "#fff", "SPACED": "2", "log.level": "grün", "LINES": "two\nlines",
         "PATH": r"C:\new\\", "SHARE": "\\\\server\\", "QUOTE": 'a"b'},
    ),
}  # fmt: skip
MISTAKES = [
    ("missing.env", None, "No such file"),
    (".env", b"A=1\n\nsecret\n", "line 3"),
    (".env", b'A=1\nB="secret\n', "line 2"),
    (".env", b"A=1\nB=\xff\n", "utf-8"),
    (".env", b"A=1\n//B=2\n", "line 2"),
    (".env", b'{"a":"secret=="}\n', "line 1"),
    (".env", b"# A=1\n", "no settings"),
    ("a.json", b'{"a": 1,\n"b": secret}', "line 2"),
    ("a.json", b'{"a": 1, "": 2}', "no name"),
    ("a.yml", b"a: 1\nb: secret: 2\n", "line 2"),
    ("a.yml", b"a: 1\nb: !include c.yml\n", "!include"),
    ("a.yml", b"a: 1\n---\nb: 2\n", "single document"),
    ("a.yml", b"a: 1\nb: \0\n", "character"),
    ("a.yml", b"secret\n", "no settings"),
    (".env", b"A=1\nA=secret\n", "'A' appears twice"),
    ("a.json", b'{"db": {"a": 1}, "db": {"b": 2}}', "'db' appears twice"),
    ("a.yml", b"db:\n  a: 1\ndb:\n  b: 2\n", "'db' appears twice"),
    ("a.yml", b"db/host: a\ndb: {host: b}\n", "db/host' appears twice"),
    ("a.yml", b"routes: {/api: a}\n", "'/api'"),
    ("a.json", b'{"half": "\\ud800"}', "half' has half of a surrogate pair"),
    ("a.json", b'{"nul": "secret\\u0000"}', "nul' has a NUL"),
    ("a.yml", b"names: !!set {secret}\n", "names' is a set"),
    ("a.yml", b"a: &a [*a]\n", "more than 200000"),
    (
        "a.yml",
        b"a0: &a0 {x: 1}\n"
        + b"".join(b"a%d: &a%d {<<: [*a%d, *a%d]}\n" % (i + 1, i + 1, i, i) for i in range(40)),
        "more than 200000",
    ),
    ("a.yml", b"[" * 100000, "nested"),
    ("a.json", b'{"big": "%s"}' % (b"x" * 5 * 2**20), "big' is larger than 4 MiB"),
    (".env", b"#" * 9 * 2**20, "larger than 8 MiB"),
    ("a.yml", "db:\n\xa0\xa0host: secret\n".encode(), "line 2: U+00A0 (NO-BREAK SPACE)"),
    ("a.yml", "db:\n  \u2003host: secret\n".encode(), "line 2: U+2003"),
    ("a.yml", "db:\n  host:\xa0secret\n".encode(), "line 2: U+00A0"),
    ("a.yml", "hosts:\n  -\xa0secret\n".encode(), "line 2: U+00A0"),
    ("a.yml", "host: secret\u200b\n".encode(), "line 1: U+200B"),
    ("a.yml", "host: secret\xa0# a comment\n".encode(), "line 1: U+00A0"),
    ("a.yml", 'a: "1"\n\xa0\xa0secret\n'.encode(), "U+00A0"),
    ("a.json", '{\n\xa0\xa0"a": "secret"}'.encode(), "line 2 has U+00A0"),
    (".env", "A=1\n\u200bB=secret\n".encode(), "line 2 has U+200B"),
]


def reaching(node):
    return {"PATH": f"{RAFTKVCTL.parent}:{os.environ['PATH']}", "RAFTKV_ENDPOINTS": node.client_address}


def below(node, prefix):
    return {key.removeprefix(prefix).decode(): value for key, (value, _) in node.contents(prefix).items()}


@pytest.mark.parametrize("name", SETTINGS)
def test_settings_are_stored_as_they_were_typed(cluster, tmp_path, name):
    node, (text, expected) = cluster.nodes[0], SETTINGS[name]
    [recipe] = blocks(section("docs/guide/keys.md#basics", "## Load settings"), "sh")
    recipe = recipe.replace("/usr/share/doc/raftkv-client", f"'{REPOSITORY}'").replace("settings.yaml", name)
    forms = ("utf-8", "\n", "app/"), ("utf-8-sig", "\r\n", "app"), ("utf-16", "\r\n", "app/")
    for encoding, newline, prefix in forms:
        (tmp_path / name).write_bytes(text.replace("\n", newline).encode(encoding))
        command = recipe.replace(" app/ ", f" {prefix} ")
        result = run("sh", "-c", command, cwd=tmp_path, variables=reaching(node))
        assert (result.returncode, result.stderr) == (0, "")
        assert below(node, b"app/") == {key: value.encode() for key, value in expected.items()}
        over_tcp(node)("delete", "--prefix=app/")


def test_a_wrong_file_gives_one_line_and_writes_nothing(cluster, tmp_path):
    def refusal(*command):
        result = run(*command, cwd=tmp_path, variables=reaching(cluster.nodes[0]))
        assert result.returncode != 0 and below(cluster.nodes[0], b"wrong") == {}
        return result.stderr.splitlines()

    for name, data, cause in MISTAKES:
        if data:
            (tmp_path / name).write_bytes(data)
        [line] = refusal(LOAD, "wrong/", name)
        assert name in line and cause in line and "secret" not in line
    for name, package in (".env", "python3-dotenv"), ("a.yml", "python3-yaml"):
        (tmp_path / name).write_text("")
        [line] = refusal("/usr/bin/python3", "-IS", LOAD, "wrong/", name)
        assert f"install {package}." in line
    many = "".join(f"K{number}=1\n" for number in range(1100))  # more than one batch of import
    (tmp_path / ".env").write_text(many + "K" * 5000 + "=1\n")
    assert "longer than 4096 bytes" in refusal(LOAD, "wrong/", ".env")[0]


def test_a_script_waits_for_a_key(cluster, tmp_path):
    node = cluster.nodes[0]
    [recipe] = blocks(section("docs/guide/keys.md#watches", "## Wait for a key"), "sh")
    late = run("sh", "-ec", recipe.replace(" 60 ", " 0.1 "), variables=reaching(node))
    assert (late.returncode, late.stdout) == (12, "") and "NotFound" in late.stderr
    traced = recipe.replace("sleep 1", f"touch {tmp_path}/waits; sleep 1")
    with Program(tmp_path, "script", "sh", "-c", traced, **reaching(node)) as script:
        wait_until("the script has missed the key", (tmp_path / "waits").exists)
        over_tcp(node)("put", "app/ready", "yes")
        assert script.wait() == 0 and script.said() == "yes\n"
    over_tcp(node)("delete", "app/ready")


def test_a_prefix_is_copied(make_cluster):
    cluster = make_cluster(1)
    [node] = cluster.nodes
    [recipe] = blocks(section("docs/guide/keys.md#basics", "## Copy a prefix"), "sh")
    cluster.put(node, b"app/binary", b"\0\xff")
    cluster.put_each(node, [(b"app/many/%d" % number, b"") for number in range(1100)])
    permanent = below(node, b"app/")
    over_tcp(node)("put", "app/leased", "value", "--ttl=1h")
    cluster.put(node, b"app/\xff", b"value")
    refused = run("bash", "-ec", recipe, variables=reaching(node))
    assert refused.returncode != 0 and "not UTF-8" in refused.stderr and below(node, b"test/") == {}
    over_tcp(node)("delete", os.fsdecode(b"app/\xff"))
    result = run("bash", "-eo", "pipefail", "-c", recipe, variables=reaching(node))
    assert (result.returncode, result.stderr) == (0, "")
    assert below(node, b"test/") == permanent
