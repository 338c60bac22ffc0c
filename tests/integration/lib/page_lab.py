"""A site, and its status page in Chromium. With DECREE_PICTURES=DIRECTORY, each test saves pictures."""

import os
import pathlib
import unittest

from browser import ENTER, TAB, Browser
from site_lab import SiteLab


class PageCase(unittest.TestCase):
    def begin(self, *hosts, lab=None):
        """Ann is root, and Bob has the role _read."""
        self.lab = lab = self.enterContext(lab or SiteLab())
        if hosts:
            lab.join(*hosts)
        self.browser = self.enterContext(Browser(lab.root("ca", "show")))
        self.addCleanup(self.expect_no_error)
        for user, role in ("ann", "root"), ("bob", "_read"):
            lab.root("user", "add", f"{user}:secret")
            lab.root("user", "grant-role", user, role)
        return lab, self.browser

    def flags_of(self, user):
        return "--user", f"{user}:secret", "--cacert", self.lab.store.file("ca.crt")

    def expect_no_error(self):
        """No script has failed, and the store has denied the page nothing."""
        messages = [line["message"] for line in self.browser.call("/se/log", type="browser")]
        self.assertEqual([message for message in messages if "Uncaught" in message or "status of 403" in message], [])

    def log_in(self, user, view="overview"):
        browser = self.browser
        browser.open(self.lab.store.url + "/version")
        browser.run("sessionStorage.clear()")
        browser.open(f"{self.lab.store.url}/#{view}")
        browser.sees("Log in", "#login")
        browser.type(user + TAB + "secret" + ENTER, "#login-user")
        browser.sees("live", "#link")

    def show(self, view):
        self.browser.run("location.hash = arguments[0]", view)

    def file(self, name):
        return pathlib.Path(self.lab.folder, name)

    def fits(self, name):
        for width in 320, 1100:
            self.browser.screen(width, 900, "light")
            self.assertEqual(self.browser.run("return document.documentElement.scrollWidth"), width)
            if "DECREE_PICTURES" in os.environ:
                self.browser.picture(f"{os.environ['DECREE_PICTURES']}/{name}-{width}.png")
