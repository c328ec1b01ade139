"""Cases that take turns from one commit to the next.

scripts/test sets RAFTKV_ROTATION to a number that it derives from the commit, or to "all".
Unset means 0."""

import os

ROTATION = os.environ.get("RAFTKV_ROTATION", "0")


def in_turn(choices, offset=0):
    """Returns a list of the one choice whose turn it is, or of all choices. The next rotation selects the
    next choice, and so does the next offset."""
    if ROTATION == "all":
        return list(choices)
    return [choices[(int(ROTATION) + offset) % len(choices)]]
