"""Tests and cases that take turns from one commit to the next.

scripts/test sets RAFTKV_ROTATION to a number that it derives from the commit, or to "all".
Unset means 0."""

import os
import zlib

SHARES = 8
TURNS = 4


def in_turn(choices, offset=0):
    """Returns a list of the one choice whose turn it is, or of all choices. The next rotation selects the
    next choice, and so does the next offset."""
    rotation = os.environ.get("RAFTKV_ROTATION", "0")
    if rotation == "all":
        return list(choices)
    return [choices[(int(rotation) + offset) % len(choices)]]


def share(items):
    """Returns the eighth of the items whose turn it is, or all of them."""
    turns = in_turn(range(SHARES))
    return [item for number, item in enumerate(items) if number % SHARES in turns]


def has_turn(name):
    """True for one commit in four, whichever share that selects."""
    rotation = os.environ.get("RAFTKV_ROTATION", "0")
    return rotation == "all" or (int(rotation) // SHARES + zlib.crc32(name.encode())) % TURNS == 0
