"""Writes the ledger of tests, from which scripts/test learns which tests exist and what became of them.

Each line of the file that RAFTKV_LEDGER names is a JSON array: the event, the test's ID, and a reason."""

import json
import os

LEDGER = os.environ.get("RAFTKV_LEDGER")  # some tests clear the environment


def record(event, test, reason=""):
    if LEDGER:
        with open(LEDGER, "a") as file:
            file.write(json.dumps([event, test, reason]) + "\n")
