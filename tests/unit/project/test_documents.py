#!/usr/bin/python3
"""Follows the links of the documents, and looks up the files, functions and tests that they name.

Usage: test_documents.py REPOSITORY
"""

import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from documents import anchor_of  # noqa: E402

SOURCES = ["src", "proto", "tests", "bench", "dbus", "debian", "systemd", "scripts", "man", "python"]
PRINTED_BY_RELEASES = """
    guide/certificates.md guide/disk-space.md guide/keys.md guide/members.md guide/recovery.md
    guide/upgrades.md reference/hazards.md
""".split()


def documents(repository):
    patterns = ["*.md", "docs/**/*.md", "bench/*.md", "tests/*/*.md"]
    return [page for pattern in patterns for page in sorted(repository.glob(pattern))]


def without_blocks(text):
    return re.sub(r"^```.*?^```$", "", text, flags=re.DOTALL | re.MULTILINE)


def anchors(page):
    """The headings of a page, as links name them."""
    headings = re.findall(r"^#+ (.*)$", without_blocks(page.read_text()), re.MULTILINE)
    return set(map(anchor_of, headings))


def check_links(page):
    for link in re.findall(r"\]\(([^)]+)\)", without_blocks(page.read_text())):
        if "://" in link:
            continue
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists():
            yield f"{page}: there is no {link}"
        elif anchor and anchor not in anchors(target):
            yield f"{page}: no heading belongs to {link}"


def check_names(page, words, files):
    """Recognizes a function by "()", a test by at least two underscores, and a file by its extension."""
    for name in re.findall(r"`([^`\n]+)`", without_blocks(page.read_text())):
        word = re.fullmatch(r"(\w+)\(\)|([a-zL]\w*_\w*_\w+)", name)
        if word and (word[1] or word[2]) not in words:
            yield f"{page}: nothing has the name {name}"
        if re.fullmatch(r"[\w.@-][\w/.@-]*\.(c|h|py|proto|xml)", name) and "NAME" not in name:
            if not any(file.endswith(f"/{name}") for file in files):
                yield f"{page}: there is no file {name}"


def check_printed_pages(repository, paths):
    """Checks that the pages named in messages, alerts and comments exist. That includes the pages that
    supported releases name, because their programs go on printing them."""
    named = set(PRINTED_BY_RELEASES)
    for path in paths:
        text = path.read_text(errors="replace")
        if path.name == "changelog":
            text = text.partition("\n -- ")[0]  # earlier entries name the pages of their releases
        named.update(re.findall(r"(?<![a-z])(?:guide|reference|internals)/[\w-]+\.md(?:#[a-z0-9-]+)?", text))
    for link in sorted(named):
        page, _, anchor = f"docs/{link}".partition("#")
        if not (repository / page).exists() or (anchor and anchor not in anchors(repository / page)):
            yield f"a program or a source file names docs/{link}, which does not exist"


def main():
    repository = Path(sys.argv[1]).resolve()
    paths = [path for folder in SOURCES for path in (repository / folder).rglob("*") if path.is_file()]
    paths = [path for path in paths if path.suffix not in (".md", ".pyc")]
    words = {word for path in paths for word in re.findall(r"\w+", path.read_text(errors="replace"))}
    files = {str(path) for path in paths}
    faults = [fault for page in documents(repository) for fault in check_links(page)]
    faults += [fault for page in documents(repository) for fault in check_names(page, words, files)]
    faults += check_printed_pages(repository, [*paths, repository / "prometheus/alerts.yml"])
    print("\n".join(faults) or "All links and names of the documents lead somewhere.")
    sys.exit(1 if faults else 0)


if __name__ == "__main__":
    main()
