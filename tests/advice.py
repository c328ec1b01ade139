"""The warnings and hints that a command of the guides may print when all goes well. People follow such
advice, so tests/cluster/docs/test_advice.py follows each entry of this list, and fails if it has missed
one."""

import re

RESTORE = r"init (?!.*--rehearse).*--restore="
# For each name: a pattern for the command, and a pattern for the start of the message.
LISTED = {
    "save the CA": (r"init\b", r"Backups hold no CA\."),
    "a removed member has secrets": ("member remove", r"The machine of \S+ still has the data"),
    "leave": ("member remove", r'Run "raftkvctl leave" there\.'),
    "a rehearsal is separate": ("init --rehearse", r"\[original-running\]"),
    "a rehearsal is deleted": ("leave --name=test", r"\[rehearsal\]"),
    "keep old members off": (f"recover|{RESTORE}", "Old members that are off must stay off"),
    "repeat revocations": (
        RESTORE,
        "Later removals of users, changes of passwords and roles, and revocations",
    ),
    "invite again": ("certificate rotate --stolen", r"\[locked-out\]"),
}


def check_advice(command, output):
    """Returns the names of the warnings and hints in the output. Fails if one is not listed for the
    command."""
    found = set()
    for message in re.findall(r"\b(?:warning|hint): (.*)", output):
        names = {
            name for name, (of, start) in LISTED.items()
            if re.search(of, command) and re.match(start, message)
        }
        assert names, f"{command} has printed advice that tests/advice.py does not list: {message}"
        found |= names
    return found
