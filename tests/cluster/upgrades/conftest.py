"""The fixtures of the upgrade tests."""

import pytest

from lib.releases import build_release
from lib.waiting import PATIENT


@pytest.fixture
def released_cluster(make_cluster):
    def make(release, size=3):
        cluster = make_cluster(0, PATIENT)
        cluster.program = build_release(release) / "src/daemon/raftkvd"
        return cluster.start(size)

    return make
