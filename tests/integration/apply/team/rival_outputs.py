"""A command asks for the output of a failed check after its plan has ended. A colleague's plan may come in between."""

import pathlib
import socket
import subprocess
import threading
import unittest

from agent_host import Proxy
from cluster import environment, until
from site_lab import LIMIT_S, REFUSED, SiteLab


class HeldQuestion(Proxy):
    """Leads to a member's socket. Once the file `checked` exists, a request for a lease waits for `released`."""

    def __init__(self, path, checked):
        self.path, self.checked, self.is_holding = path, checked, threading.Event()
        super().__init__(None)

    def connect(self):
        server = socket.socket(socket.AF_UNIX)
        server.connect(self.path)
        return server

    def hold(self, data):
        if b"/lease/grant" in data and self.checked.exists():
            self.is_holding.set()
            self.released.wait()


class RivalOutputs(unittest.TestCase):
    def start(self, live_reports="yes"):
        self.lab = lab = self.enterContext(SiteLab())
        lab.join("a")
        self.checked = pathlib.Path(lab.folder, "checked")
        self.write_service(live_reports)
        lab.apply()
        self.write_service("yes")
        lab.write({"web/templates/app": "bad line of ours\n"})

    def write_service(self, reports):
        """The check names each bad line, so the host quotes these lines below the output."""
        file = f"{self.lab.folder}/{{{{.host}}}}/app"
        check = f"! grep -sHno bad {file} || {{ touch {self.checked}; false; }}"
        self.lab.write({"web/conf.d/app.conf": f"[service]\nshell = yes\nreport_output = {reports}\ncheck = {check}\n"
                                               f"[file main]\nsrc = app\ndest = {file}\nkeys = /web\n"})

    def apply_beside_rival(self, *words):
        """Returns what our command prints."""
        lab = self.lab
        proxy = HeldQuestion(f"{lab.store.data_dir}/agent.sock", self.checked)
        self.addCleanup(proxy.close)
        ours = lab.start_apply("--yes", *words, env=environment(DECREE_ENDPOINTS=proxy.url),
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        until(LIMIT_S, "the command asks for the output", proxy.is_holding.is_set)
        rival = lab.run("plan", "put", "/web/a", "bad line of the rival\nbad again\nbad once more", code=1)
        self.assertIn("line of the rival", rival)
        proxy.released.set()
        printed = ours.communicate(timeout=LIMIT_S)[0]
        self.assertEqual(ours.returncode, REFUSED, printed)
        return printed

    def public_report(self):
        return self.lab.root("get", "--prefix", "_decree/site/history/")

    def test_an_apply_prints_and_reports_its_own_output(self):
        self.start()
        printed = self.apply_beside_rival()
        self.assertNotIn("line of", self.public_report())
        self.assertIn("/a/app:1:bad", self.public_report())
        self.assertIn("line of ours", printed)
        self.assertNotIn("line of the rival", printed)

    def test_the_private_output_of_a_rival_stays_private(self):
        self.start(live_reports="no")
        self.apply_beside_rival()
        self.assertNotIn("app:2:bad", self.public_report())
        self.assertNotIn("line of", self.public_report())

    def test_a_dry_run_says_that_its_output_is_gone(self):
        self.start()
        printed = self.apply_beside_rival("--dry-run")
        self.assertNotIn("line of the rival", printed)
        self.assertRegex(printed, "a: the output of the check of app is missing: .*later plan")
