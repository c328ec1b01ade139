"""Headless Chromium, and the page as a user operates it: by the names of its links, buttons and cards."""

import os
import shutil
from contextlib import contextmanager, suppress
from urllib.parse import quote, urlencode

from selenium import webdriver
from selenium.common.exceptions import (
    ElementClickInterceptedException,
    NoSuchElementException,
    StaleElementReferenceException,
)
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

from lib.cluster import make_directory
from lib.waiting import LIMIT, GaveUp, wait_until

FLAGS = """--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking
    --disable-component-update --disable-sync --disable-dev-shm-usage --window-size=1280,960""".split()
FRAME = "iframe[name$='/raftkv'][data-loaded]"


@contextmanager
def chromium(downloads):
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    options.set_capability("goog:loggingPrefs", {"browser": "SEVERE"})
    options.add_experimental_option("prefs", {"download.default_directory": str(downloads)})
    for flag in [*FLAGS, f"--user-data-dir={make_directory()}"]:
        options.add_argument(flag)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")
    with webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options) as driver:
        driver.set_script_timeout(LIMIT)
        yield driver


class Page:
    def __init__(self, driver, url, downloads, login=None):
        """`login` is a user and a password for Cockpit's login page."""
        self.driver, self.downloads = driver, downloads
        self.script = driver.execute_script
        driver.get(f"{url}/raftkv")
        if login:
            self.wait("it asks for a login", lambda: self.find("#login-user-input").is_displayed())
            self.find("#login-user-input").send_keys(login[0])
            self.find("#login-password-input").send_keys(login[1])
            self.find("#login-button").click()
        driver.switch_to.frame(self.find(FRAME))

    @contextmanager
    def in_shell(self):
        """Operates Cockpit's own part of the window, such as its top bar."""
        self.driver.switch_to.default_content()
        yield
        self.driver.switch_to.frame(self.find(FRAME))

    def wait(self, what, condition):
        def attempt():
            try:
                return condition()
            except (NoSuchElementException, StaleElementReferenceException):
                return False

        try:
            return wait_until(what, attempt, interval=0.1)
        except GaveUp as error:
            raise GaveUp(f"{error}. The page shows:\n{self.text()[:3000]}\n{self.errors()}") from None

    def errors(self):
        return [log["message"] for log in self.driver.get_log("browser") if "/raftkv/" in log["message"]]

    def find(self, selector):
        return self.wait(f"{selector} exists", lambda: self.driver.find_element(By.CSS_SELECTOR, selector))

    def count(self, selector):
        return self.script("return document.querySelectorAll(arguments[0]).length", selector)

    def text(self, selector="body"):
        return self.script("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def shows(self, text, selector="body"):
        self.wait(f"{selector} shows {text!r}", lambda: text in self.text(selector))

    def column(self, card, heading):
        cells = f"[aria-label='{card}'] td[data-label='{heading}']"
        return self.script("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText)", cells)

    def lists(self, card, heading, cells):
        self.wait(f"{heading} in {card} is {cells}", lambda: self.column(card, heading) == cells)

    def go(self, view, **options):
        script = """const [path, done] = arguments, before = location.hash;
            cockpit.location.go(path);
            if (location.hash === before)
                done();
            else
                addEventListener("hashchange", () => done(), {once: true});"""
        self.driver.execute_async_script(script, f"/{view}?{urlencode(options, quote_via=quote)}")

    def click(self, name, inside=""):
        path = f"{inside}//*[self::a or self::button][not(@disabled)][.='{name}' or @aria-label='{name}']"
        self.wait(f"{name} is clicked", lambda: self.try_click(self.driver.find_element(By.XPATH, path)))

    def try_click(self, element):
        """Clicks the element, and returns whether the click hit it. The driver clicks at a position, and an
        update of the page may move the element away. A script makes the page ignore a click that misses."""
        script = """removeEventListener("click", window.checkClick, true);
            window.wasHit = false;
            window.checkClick = event => {
                window.wasHit = arguments[0].contains(event.target);
                if (!window.wasHit) {
                    event.preventDefault();
                    event.stopPropagation();
                }
            };
            addEventListener("click", window.checkClick, {capture: true, once: true});"""
        self.script(script, element)
        with suppress(ElementClickInterceptedException):
            element.click()
        return self.script("return window.wasHit")

    def fill(self, **fields):
        for name, text in fields.items():
            control = self.find(f"[name={name}]")
            control.clear()
            control.send_keys(text)

    def submit(self, name):
        self.click(name, inside="//dialog")

    def dialog_closes(self):
        self.wait("the dialog closes", lambda: not self.count("dialog"))

    def confirm(self, name):
        self.submit(name)
        self.dialog_closes()

    def set_administrative_access(self, on):
        """Makes the calls of the switch in Cockpit's top bar."""
        script = """const [on, done] = arguments;
            const proxy = cockpit.dbus(null, {bus: "internal"}).proxy("cockpit.Superuser", "/superuser");
            proxy.wait(() => (on ? proxy.Start(proxy.Bridges[0]) : proxy.Stop())
                .then(() => done(""), error => done(String(error))));"""
        assert self.driver.execute_async_script(script, on) == ""

    def set_style(self, style):
        """Does what Cockpit's session menu does."""
        script = """parent.localStorage.setItem("shell:style", arguments[0]);
            parent.dispatchEvent(new parent.CustomEvent("cockpit-style", {detail: {style: arguments[0]}}));"""
        self.script(script, style)

    def screenshot(self, name):
        if directory := os.environ.get("RAFTKV_SCREENSHOTS"):
            self.driver.save_screenshot(f"{directory}/{name}.png")
