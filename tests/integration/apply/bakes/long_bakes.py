"""A bake outlasts two minutes without the command or the store, and the certificates of all parties."""

import signal
import subprocess
import time
import unittest

from apply_bakes_lab import BakeCase
from cluster import environment, program
from site_lab import SiteLab

OUTAGE_S = 115


class Outages(BakeCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab(1, ("--cert-ttl", "10m")))

    def test_hosts_keep_the_version_without_the_command_and_the_store(self):
        lab = self.lab
        self.begin("a", "b")
        process = self.start_baking("--bake=3s")
        for victim in process, lab.store.process:
            victim.send_signal(signal.SIGSTOP)
        time.sleep(OUTAGE_S)
        for victim in lab.store.process, process:
            victim.send_signal(signal.SIGCONT)
        told, code = self.end_of(process)
        self.assertEqual((code, lab.files("app.seen")), (0, ["v1 one\nv1 two"] * 2), told)


class Certificates(BakeCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab(1, ("--cert-ttl", "10s")))

    def test_a_login_is_renewed_during_a_bake(self):
        lab = self.lab
        self.begin("a")
        lab.root("user", "add", "ann", "--no-password")
        lab.root("user", "grant-role", "ann", "root")
        home = environment(HOME=f"{lab.folder}/home")
        token = lab.root("token", "create", "--for", "ann").split("decree login ")[1].split()[0]
        subprocess.run([program("decree"), "login", token], env=home, check=True, capture_output=True)
        process = self.start_baking("--bake=30s", "--base=1", env=home)
        time.sleep(15)
        lab.store.kill9()  # each new connection needs a valid certificate
        lab.store.up()
        told, code = self.end_of(process)
        self.assertEqual((code, lab.files("app.seen")), (0, ["v1 one\nv1 two"]), told)


if __name__ == "__main__":
    unittest.main()
