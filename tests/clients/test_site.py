"""The manual as scripts/site builds it, in Chromium."""

import re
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

PARTS = ["Start", "Use", "Operate", "Emergencies", "Instead of etcd", "Reference"]
FIRST_RESULTS = {
    "add node": "guide/members.html",
    "protobuf client": "guide/(programs|one-machine).html",
    "quick start": "guide/one-machine.html",
    "uninstall": "guide/(install|members).html",
    "forward to leader": "guide/one-machine.html|man/raftkv.7.html",
    "AddVoter": "man/org.raftkv1.5.html",
}
ENTER_QUERY = """const field = document.querySelector(".md-search__input");
    field.value = arguments[0];
    field.dispatchEvent(new KeyboardEvent("keyup"));"""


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

    def results():
        return of_each(".md-search-result__link", "href")

    def search(words):
        """Searches without reloading the page, because each load rebuilds the search index. The words are
        entered at once, so that no result belongs to an incomplete query."""
        browser.execute_script(ENTER_QUERY, "")
        wait_until("the previous results are gone", lambda: not results())
        browser.execute_script(ENTER_QUERY, words)
        return wait_until("there are results", results)

    with chromium(directory) as browser:
        browser.get(f"{url}?q=majority")
        assert of_each(".md-tabs__link", "textContent.trim()") == ["Contents", *PARTS, "Manual pages"]
        assert f"{url}guide/recovery.html" in of_each("article a", "href")
        loaded = of_each("script[src], img", "src") + of_each("link", "href")
        assert loaded and all(address.startswith(url) for address in loaded)
        wait_until("it finds the guide", lambda: "guide/recovery.html" in str(results()))
        search("ScrubSec")
        wait_until("it finds the setting", lambda: "#scrubsec" in str(results()))
        for words, page in FIRST_RESULTS.items():
            links = search(words)
            assert re.search(page, links[0]), (words, links)

        browser.get(f"{url}guide/recovery.html")
        assert f"{url}man/raftkvctl.1.html" in of_each("article a", "href")

        browser.get(f"{url}guide/certificates.html")
        wait_until("blocks have buttons", lambda: of_each(".md-clipboard", "title"))
        browser.execute_script("document.oncopy = event => { window.copied = event.target.value }")
        browser.find_element("css selector", ".md-clipboard").click()
        copied = browser.execute_script("return window.copied").splitlines()
        assert len(copied) > 1 and all(line.startswith("raftkvctl ") for line in copied)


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
