"""The recipes of docs/guide/keys.md that load settings and copy a prefix."""

import json
import os

from documents import blocks, section
from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp

FILES = {
    "settings.json": json.dumps({"db": {"port": 5432, "hosts": ["a", "b c"]}, "debug": False}),
    "settings.yaml": "mail:\n  from: shop@example.org\n  text: |\n    two\n    lines\n",
    ".env": "\ufeffPLAIN=a=b\n# A comment\n\nexport  DOUBLE=\"two words\"\nSINGLE='$HOME'\nEMPTY=\n"
    '  INDENTED=1\nSPACED =\t2 \nlog.level=info\nWINDOWS="line end"\r\n#OFF=1\n',
}
LOADED = {
    "db/port": "5432", "db/hosts/0": "a", "db/hosts/1": "b c", "debug": "false",
    "mail/from": "shop@example.org", "mail/text": "two\nlines\n",
    "PLAIN": "a=b", "DOUBLE": "two words", "SINGLE": "$HOME", "EMPTY": "",
    "INDENTED": "1", "SPACED": "2", "log.level": "info", "WINDOWS": "line end",
}  # fmt: skip


def test_settings_are_loaded_and_a_prefix_is_copied(make_cluster, directory):
    def attempt(recipe):
        variables = {"PATH": f"{RAFTKVCTL.parent}:{os.environ['PATH']}"}
        variables["RAFTKV_ENDPOINTS"] = node.client_address
        return run("bash", "-ec", recipe, cwd=directory, variables=variables)

    def follow(recipe):
        result = attempt(f"set -o pipefail\n{recipe}")
        assert (result.returncode, result.stderr) == (0, "")

    def below(prefix):
        return {key.removeprefix(prefix).decode(): value for key, (value, _) in node.contents(prefix).items()}

    cluster = make_cluster(1)
    [node] = cluster.nodes
    load, copy = blocks(section("docs/guide/keys.md", "## Load settings, or copy a prefix"), "sh")
    for name, text in FILES.items():
        (directory / name).write_bytes(text.encode())
    follow(load)
    assert below(b"app/") == {key: value.encode() for key, value in LOADED.items()}
    cluster.put(node, b"app/binary", b"\0\xff")
    cluster.put_each(node, [(b"app/many/%d" % number, b"") for number in range(1100)])
    permanent = below(b"app/")
    over_tcp(node)("put", "app/leased", "value", "--ttl=1h")
    cluster.put(node, b"app/\xff", b"value")
    refused = attempt(copy)
    assert refused.returncode != 0 and "not UTF-8" in refused.stderr and below(b"test/") == {}
    over_tcp(node)("delete", os.fsdecode(b"app/\xff"))
    follow(copy)
    assert below(b"test/") == permanent
