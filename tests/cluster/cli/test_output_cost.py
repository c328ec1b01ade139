"""What raftkvctl spends on each byte of a value, in counts that a busy machine does not change."""

import base64
import json
import random
import re
import resource
import shutil

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp
from lib.waiting import SANITIZED

pytestmark = pytest.mark.skipif(SANITIZED or not shutil.which("valgrind"), reason="needs valgrind alone")

KEYS, VALUE_SIZE = 20, 50000
# By prefix and format. An optimized build needs half to two thirds of these.
INSTRUCTIONS_A_BYTE_MAX = {
    ("text", "table"): 10, ("text", "json"): 20, ("binary", "table"): 40, ("binary", "json"): 36,
}  # fmt: skip


def instructions(ctl, *words):
    counter = "valgrind", "--tool=callgrind", "--callgrind-out-file=/dev/null"
    result = run(*counter, RAFTKVCTL, *ctl.where, *words)
    assert result.returncode == 0, result.stderr
    return int(re.search(r"Collected : (\d+)", result.stderr)[1])


def page_faults(ctl, *words):
    before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt
    ctl(*words)
    return resource.getrusage(resource.RUSAGE_CHILDREN).ru_minflt - before


def test_a_backup_reuses_its_memory(make_cluster, tmp_path):
    ctl = over_tcp(make_cluster(1).leader())
    fixed = page_faults(ctl, "backup", tmp_path / "empty")
    items = [{"key": str(number), "value": "x" * 1000} for number in range(20000)]
    ctl("import", "-", input=json.dumps({"items": items}))
    pages = len(items) * 1000 // resource.getpagesize()
    assert page_faults(ctl, "backup", tmp_path / "full") - fixed < pages / 2


def test_a_list_takes_few_instructions_for_each_byte(make_cluster):
    ctl = over_tcp(make_cluster(1).leader())
    data = random.Random(1).randbytes(VALUE_SIZE)
    values = {"text": data.hex().encode()[:VALUE_SIZE], "binary": data}
    items = [
        {"key": f"{kind}/{number}", "value_base64": base64.b64encode(value).decode()}
        for kind, value in values.items()
        for number in range(KEYS)
    ]
    ctl("import", "-", input=json.dumps({"items": items}))
    fixed = instructions(ctl, "list", "none/")
    counted = {
        (kind, form): (instructions(ctl, "list", f"{kind}/", f"--output={form}") - fixed) / KEYS / VALUE_SIZE
        for kind, form in INSTRUCTIONS_A_BYTE_MAX
    }
    assert all(counted[case] <= limit for case, limit in INSTRUCTIONS_A_BYTE_MAX.items()), counted
