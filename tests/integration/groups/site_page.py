"""The overview of the status page during an apply with waves, in Chromium.

With DECREE_PICTURES=DIRECTORY it also makes the pictures of docs/images."""

import ctypes
import os
import pathlib
import socket
import unittest

from apply_bakes_lab import BakeCase
from browser import ENTER, TAB, Browser, leave_host_network

CLONE_NEWUTS = 0x04000000


def setUpModule():
    leave_host_network()
    if ctypes.CDLL(None).unshare(CLONE_NEWUTS) == 0:
        socket.sethostname("laptop")


class Overview(BakeCase):
    def fits(self, browser, name):
        for suffix, width, height, scheme in ("-phone", 390, 844, "dark"), ("", 1100, 800, "light"):
            browser.screen(width, height, scheme)
            self.assertEqual(browser.run("return document.documentElement.scrollWidth"), width)
            if "DECREE_PICTURES" in os.environ:
                browser.picture(f"{os.environ['DECREE_PICTURES']}/{name}{suffix}.png")

    def test_the_site_leads_with_its_waves_zones_and_bake(self):
        lab = self.lab
        self.begin(east=["web1", "web2", "web3"], west=["web4", "web5", "web6"])
        lab.write({"site.conf": "waves = 50%\nspread = zone\n"})
        lab.apply("-m", "Raise the upload limit")
        lab.run("pause", "web6", "-m", "a failing disk")
        lab.root("user", "add", "ann:secret")
        lab.root("user", "grant-role", "ann", "root")
        browser = self.enterContext(Browser(lab.root("ca", "show")))
        browser.open(lab.store.url)
        browser.sees("Log in", "#login")
        browser.type("ann" + TAB + "secret" + ENTER, "#login-user")
        browser.sees("Version 2 live Raise the upload limit")

        lab.write({"values.yaml": "web/a: three"})
        process = self.start_baking("--bake=15s", "-m", "Turn on HTTP/2", "--user", "ann:secret", "--base", "2")
        browser.sees("Now: the bake after wave 1, until")
        browser.sees("testing version 3")
        self.assertRegex(browser.text(), r"Version 3 not written running Turn on HTTP/2 ann .*Canaries web\d passed "
                                         r"Wave 1 east (web\d passed )+Wave 2 \w+ web\d waiting.*Hosts.*web6 version 2 paused.*Members")
        self.fits(browser, "page")
        holder = next(agent for agent, text in zip(lab.agents, lab.files(), strict=True) if "three" in text)
        pathlib.Path(holder.dir, "dead").touch()
        self.end_of(process)
        browser.sees(f"Failed on {holder.name}: app: verify-failed")
        self.fits(browser, "stopped")
        lab.run("site", "freeze", "-m", "an incident", "--for", "1h")
        browser.sees("Frozen by")
        browser.click("Version 3")
        browser.sees("untouched")
        self.fits(browser, "version")

        lab.run("site", "unfreeze")
        pathlib.Path(holder.dir, "dead").unlink()
        lab.run("rollback", "1", "--yes")
        browser.click("Site", "#nav")
        browser.sees("Version 2 rolled back Raise the upload limit")
        browser.sees("Failed apply not written failed Turn on HTTP/2")
        browser.sees(f"Failed on {holder.name}: app: verify-failed")
        self.fits(browser, "versions")


if __name__ == "__main__":
    unittest.main()
