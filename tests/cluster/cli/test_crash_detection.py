"""A test that expects a refusal fails if the program crashes instead."""

import re
import sys
from pathlib import Path

from lib.cluster import BUILD, run

TESTS = """
import subprocess
import pytest

@pytest.fixture(params=["exit 1", "kill -SEGV $$", "kill -ABRT $$"], ids=["refusal", "segv", "abort"])
def program(request):
    return ["sh", "-c", f"ulimit -c 0; {request.param}"]

def test_run(program):
    assert subprocess.run(program).returncode != 0

def test_background(program):
    assert subprocess.Popen(program).wait() != 0

@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_script(shell, program):
    subprocess.run([shell, "-c", '! "$@"', shell, *program], capture_output=True, check=True)
"""


def test_a_crash_is_no_refusal(tmp_path):
    (tmp_path / "test_inner.py").write_text(TESTS)
    variables = {"PYTHONPATH": str(Path(__file__).parents[2]), "RAFTKV_BUILD": str(BUILD)}
    result = run(sys.executable, "-m", "pytest", "-plib.fixtures", "-rpf", cwd=tmp_path, variables=variables)
    outcomes = re.findall(r"^(PASSED|FAILED) \S+\[(\w+)", result.stdout, re.MULTILINE)
    expected = [("PASSED", "refusal"), ("FAILED", "segv"), ("FAILED", "abort")]
    assert sorted(outcomes) == sorted(expected * 4), result.stdout
