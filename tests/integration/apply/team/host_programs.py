"""What a program or a script on a host gets: its variables, a lock, and the reason why its put waits."""

import os
import unittest

from cluster import decree
from site_lab import REFUSED, SiteLab


class Programs(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.join("web1", "web2")
        self.lab.apply()

    def test_the_variables_of_a_program_serve_the_command_too(self):
        said = self.lab.root("program", "add", "shop", f"{self.lab.folder}/shop", "--write", "/shop/")
        variables = dict(line.split("=", 1) for line in said.splitlines() if line.startswith("DECREE_"))
        self.assertEqual(sorted(variables), ["DECREE_CACERT", "DECREE_CERT", "DECREE_ENDPOINTS", "DECREE_KEY"])
        done = decree("put", "/shop/a", "1", "--cacert", variables["DECREE_CACERT"], "--cert", variables["DECREE_CERT"],
                      "--key", variables["DECREE_KEY"], endpoints=variables["DECREE_ENDPOINTS"])
        self.assertEqual(done.returncode, 0, done.stderr)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_a_lock_runs_its_command_as_another_user(self):
        self.assertEqual(self.lab.root("lock", "migrate", "--as", "nobody", "--", "id", "-un").strip(), "nobody")

    def test_a_held_put_names_the_refused_keys(self):
        lab = self.lab
        lab.run("put", "/web/a", "deadly", "--wait", code=REFUSED)
        done = lab.store.attempt("put", "/web/b", "harmless", "--wait")
        self.assertRegex(done.stdout + done.stderr + lab.store.attempt("hosts").stdout, r"Correct or revert /web/a")


if __name__ == "__main__":
    unittest.main()
