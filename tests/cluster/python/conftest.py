"""Tests of the Python package."""

import os

import pytest

from lib import python_package
from lib.waiting import LIMIT


@pytest.fixture(autouse=True)
def raftkv(monkeypatch):
    for name in [name for name in os.environ if name.startswith("RAFTKV_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("RAFTKV_TLS", "no")
    monkeypatch.setenv("RAFTKV_CONFIG", "none")
    return python_package.load()


@pytest.fixture
def address(cluster):
    return python_package.endpoints(cluster)


@pytest.fixture
def store(raftkv, address):
    with raftkv.Client(address, timeout=LIMIT) as client:
        yield client
