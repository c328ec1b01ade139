"""Other projects' programs against real nodes, with the fixtures and hooks of the cluster tests."""

import runpy
import sys
from pathlib import Path

sys.dont_write_bytecode = True
CLUSTER_TESTS = Path(__file__).resolve().parents[1] / "cluster"
sys.path.append(str(CLUSTER_TESTS))
_shared = runpy.run_path(CLUSTER_TESTS / "conftest.py")
globals().update({name: value for name, value in _shared.items() if not name.startswith("__")})
