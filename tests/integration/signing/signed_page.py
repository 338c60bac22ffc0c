"""The status page shows the signer, unpinned hosts, refusing pins and ignored keys."""

import unittest

from browser import ENTER, TAB, Browser, leave_host_network
from signed_lab import SignedLab, make_key

# The page shows these tags only if it treats them as text.
SIGNER, KEY = "<i>ann", "/web/up/<i>stray"


class SignedPage(unittest.TestCase):
    def test_the_overview_and_the_page_of_each_host_have_the_notes(self):
        leave_host_network()
        lab = self.enterContext(SignedLab())
        make_key(lab.keys / "ann", "-C", SIGNER)
        lab.write({"edge/values.yaml": "web:\n  own: edge\n"})
        for host, groups in ("h1", "web"), ("h2", "web,edge"), ("h3", "web"):
            lab.join(host, groups=groups)
        lab.apply()
        lab.agents[2].stop()
        lab.set_signers("ann")
        lab.apply()
        for line in "user add ann:secret", "user grant-role ann root", "group add edge h1", "group remove edge h2", f"put {KEY} x --force":
            lab.root(*line.split())
        lab.await_pins("ok", "other-host", None)
        notes = {"h1": f"Ignored, since the signed site has other values: {KEY}",
                 "h2": "Its pin refuses the site in the store (other-host)",
                 "h3": "Not pinned, so it takes unsigned sites too."}

        browser = self.enterContext(Browser(lab.root("ca", "show")))
        browser.open(lab.store.url)
        browser.sees("Log in", "#login")
        browser.type("ann" + TAB + "secret" + ENTER, "#login-user")
        for text in f"signed by {SIGNER}", "held 1":
            browser.sees(text)
        for host, note in notes.items():
            browser.click("Hosts")
            browser.sees(notes["h3"])
            browser.sees("Its new groups wait")
            browser.sees(note)
            browser.click(host)
            browser.sees(host, "#view h1")
            browser.sees(note)
            self.assertEqual("Not pinned" in browser.text("body"), host == "h3")
