"""The documents of this repository as their readers use them: what they tell to do, and what they show of it."""

import re
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[1]


def anchor_of(heading):
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def document(path):
    """A file's text. For PAGE#ANCHOR, only that "##" part, with its headings one rank higher, as if it were a page."""
    file, _, anchor = str(path).partition("#")
    text = (REPOSITORY / file).read_text()
    if not anchor:
        return text
    lines, is_code, is_inside = [], False, False
    for line in text.splitlines(keepends=True):
        is_code ^= line.lstrip().startswith("```")
        is_heading = not is_code and re.match(r"##+ ", line)
        if is_heading and line.startswith("## "):
            is_inside = anchor_of(line[3:].strip()) == anchor
        if is_inside:
            lines.append(line[1:] if is_heading else line)
    assert lines, f"{file} has no part {anchor}"
    return "".join(lines)


def section(path, heading):
    """What stands below a heading of a document, such as "## Title", down to the next one of its rank."""
    _, found, rest = f"\n{document(path)}".partition(f"\n{heading}\n")
    assert found, f"{path} has no heading {heading!r}"
    return rest.partition(f"\n{heading.split()[0]} ")[0]


def blocks(text, kind=""):
    """The blocks of this kind in a text: console, ini, or none said."""
    fenced = re.findall(r"^```(\w*)\n(.*?)^```$", text, re.DOTALL | re.MULTILINE)
    found = [block for said, block in fenced if said == kind]
    assert found, f"there is no block {kind}"
    return found


def commands(block):
    """Each command of a block, with its prompt ("#": root's) and the lines that are shown as its output."""
    found = []
    for line in block.splitlines():
        if line.startswith(("$ ", "# ")):
            found.append((line[0], line[2:], []))
        else:
            found[-1][2].append(line)
    return found


def entering(text, token):
    """Returns the commands in `text`, with the token as the input of each "raftkvctl join" that asks for it."""
    return re.sub(r"(?m)(^|# )(raftkvctl join\b)", lambda found: f"{found[1]}echo {token} | {found[2]}", text)


def examples(page):
    """Each command in the examples of a manual page or of a page of docs, with the output that it shows."""
    if page.startswith("docs/"):
        listed = blocks(document(page), "console")
    else:
        listed = blocks(section(page, "# EXAMPLES"))
    return [(command, shown) for block in listed for _, command, shown in commands(block)]


# The manual shows the status as a terminal does.
STATUS_ON_TERMINAL = "NO_COLOR=1 script --quiet --return --command 'raftkvctl status' /dev/null < /dev/null"


def form(line):
    """A line without what differs from run to run: ids, numbers and the width of columns."""
    line = re.sub(r"^(History: from revision \d+),.*", r"\1", line)  # the units of its age and size vary
    line = re.sub(r"^(The last backup .* is \d+) \w+", r"\1", line)  # and that of this age
    line = re.sub(r": (RAFTKV_\w+=\S+ )+raftkvctl", ": raftkvctl", line)  # a test's own route
    line = re.sub(r"\b[0-9a-f]{16}\b", "ID", line)
    return " ".join(re.sub(r"\d+([.,]\d+)*", "N", line).split())


def assert_demo_is_complete(output):
    """The output of scripts/demo has each step that README promises, and its result."""
    steps = [
        r"busctl .* AddVoter .*\nt \d+",
        r'busctl .* TransferLeadership s nodeB\ns "nodeB"',
        r"demo.py put from-protobuf forwarded\n.* get from-protobuf\nforwarded",
        r"\$ (systemctl )?kill .*\n.* put after-the-crash written\nrevision \d+",
        r"echo equal\nequal",
    ]
    for step in steps:
        assert re.search(step, output), f"{step} is missing in:\n{output}"


def journal_fields():
    """Of each kind of message in the journal: its id, and the names of its fields, as raftkvd(8) says."""
    listed = re.findall(r"^_([0-9a-f]{32})_\n\t(.*)$", section("man/raftkvd.8.scd", "# JOURNAL"), re.MULTILINE)
    return {message_id: re.findall(r"RAFTKV_[A-Z_]+", text) for message_id, text in listed}


def documented_rights(title="## Requests over TCP and D-Bus"):
    """Maps each request in a table of docs/reference/protocol.md#permissions to a letter (y or n) for each column."""
    table = section("docs/reference/protocol.md#permissions", title)
    lines = [line for line in table.splitlines() if line.startswith("| ")]
    rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]
    return {name: "".join(cell[0] for cell in who) for names, *who in rows[1:] for name in names.split("; ")}
