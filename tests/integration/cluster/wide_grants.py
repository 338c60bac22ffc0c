"""Rights that cover the values of all hosts get a warning, and Decree never advises them."""

import pathlib
import re
import shlex
import unittest

from cluster import until
from secure_lab import LIMIT_S, Agent, Lab

WARNING = "all other hosts"


class WideGrants(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(Lab(1, ["--enable-consul"]))
        self.m1, = self.lab.found()

    def warning(self, line):
        done = self.m1.attempt(*shlex.split(line))
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr if WARNING in done.stderr else ""

    def test_each_way_in_warns_of_a_wide_right_and_of_no_other(self):
        self.m1.root("token", "create", "--agent", "--group", "web")
        for line in "role add guest", "role add app", "user add app --no-password", "user add guest --no-password":
            self.m1.root(*line.split())
        self.m1.root("user", "grant-role", "app", "app")
        for prefix, is_wide in ("/web/", False), ("/_host/web1/", False), ("/_host/", True), ("/_g", True), ("/", True):
            self.assertEqual(self.warning(f"role grant-permission app read --prefix {prefix}"), "")
            for line in (f"token create --agent --read {prefix}", f"role grant-permission guest read --prefix {prefix}",
                         f"role grant-permission _group:web read --prefix {prefix}", "consul-token add app",
                         "user grant-role guest app"):
                self.assertEqual(bool(self.warning(line)), is_wide, line)

    def test_a_service_with_all_keys_gets_no_advice_to_grant_them(self):
        web1 = Agent(self.lab, "web1")
        conf = pathlib.Path(web1.dir, "conf.d/a.conf")
        conf.write_text(conf.read_text().replace("keys = /web/", "keys = /"))
        web1.start("--join", self.m1.token("--agent", "--read", "/web/"))
        until(LIMIT_S, "the reason", lambda: WARNING in self.m1.attempt("agent", "status").stdout, 0.2)
        self.assertNotIn("hosts grant", self.m1.attempt("agent", "status").stdout + web1.log())
        remedy = re.search("run: decree (.*)", self.warning("hosts grant web1 /"))[1]
        self.assertIn("read: yes", self.m1.attempt("auth", "explain", "host:web1", "/_host/db1/a").stdout)
        self.m1.root(*shlex.split(remedy))
        self.assertIn("read: no", self.m1.attempt("auth", "explain", "host:web1", "/_host/db1/a").stdout)


if __name__ == "__main__":
    unittest.main()
