"""Berkeley DB's tools show what docs/reference/by-hand.md#berkeley-dbs-tools says."""

import re

from documents import blocks, document
from lib.cluster import run


def test_the_tools_read_a_copy_of_the_log_and_the_state(make_cluster, directory):
    page = document("docs/reference/by-hand.md#berkeley-dbs-tools")
    copy, log, state = blocks(page, "sh")
    [node] = make_cluster(1).nodes
    with node.client() as client:
        client.put(b"greeting", b"hello")
    node.stop()

    def follow(script):
        script = script.replace("/var/lib/raftkv/nodeA", str(node.data))
        result = run("sh", "-ec", f"cd '{directory}'; systemctl() {{ :; }}; {{ {script}\n}} | cat -v")
        assert (result.returncode, result.stderr) == (0, "")
        return result.stdout

    follow(copy)
    printed = follow(log)
    assert re.search(r"\[1\]\[28\]application specific record.*\n.*data: RKVL", printed)
    assert re.search(r"greeting.*hello", printed)
    printed = follow(state)
    assert "succeeded" in printed and "Number of records" in printed
    assert re.search(r"(?m)^greeting.*hello", printed)
