"""Tests of real nodes on loopback, in one folder for each subject."""

pytest_plugins = ["lib.fixtures"]
