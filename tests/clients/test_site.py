"""The manual as scripts/site builds it, in Chromium."""

import shutil
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from cockpit_page import chromium
from documents import REPOSITORY
from lib.cluster import run
from lib.machines import write
from lib.waiting import wait_until

PARTS = ["Start", "Use", "Operate", "Emergencies", "Instead of etcd", "Reference", "Internals"]


@pytest.fixture
def url(directory):
    built = run(REPOSITORY / "scripts/site", directory / "site")
    assert built.returncode == 0, built.stderr
    handler = partial(SimpleHTTPRequestHandler, directory=directory / "site")
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


def test_a_reader_finds_guides_and_manual_pages_without_another_server(url, directory):
    def of_each(selector, expression):
        script = f"return [...document.querySelectorAll('{selector}')].map(each => each.{expression})"
        return browser.execute_script(script)

    def search(word, result):
        browser.get(f"{url}?q={word}")
        wait_until(f"it finds {result}", lambda: result in str(of_each(".md-search-result__link", "href")))

    with chromium(directory) as browser:
        browser.get(url)
        assert of_each(".md-tabs__link", "textContent.trim()") == ["Contents", *PARTS, "Manual pages"]
        assert f"{url}guide/restore.html" in of_each("article a", "href")
        loaded = of_each("script[src], img", "src") + of_each("link", "href")
        assert loaded and all(address.startswith(url) for address in loaded)
        search("majority", "guide/lost-majority.html")
        search("ScrubSec", "#scrubsec")

        browser.get(f"{url}guide/undo.html")
        assert f"{url}man/raftkvctl.1.html" in of_each("article a", "href")


@pytest.mark.parametrize(
    "file, text, error",
    [
        ("docs/page.md", "[gone](gone.md)", "page.md has a broken link to"),
        ("docs/page.md", "[gone](README.md#gone)", "page.html has a broken link to index.html#gone"),
        ("docs/unlisted.md", "# Unlisted", "does not list"),
        ("build-site/notes", "mine", "would be overwritten"),
    ],
)
def test_a_mistake_fails_the_build(directory, file, text, error):
    for folder in "scripts", "man", "dbus", "proto":
        shutil.copytree(REPOSITORY / folder, directory / folder, ignore=shutil.ignore_patterns("*.scd"))
    write(directory / "docs/README.md", "# Index", "## Part", "[Page](page.md), [manual pages](../man)")
    write(directory / "docs/page.md", "# Page")
    write(directory / file, text)
    built = run(directory / "scripts/site")
    assert built.returncode == 1 and error in built.stderr
    assert (directory / file).exists()
