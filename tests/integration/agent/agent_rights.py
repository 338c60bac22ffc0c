"""An agent that may read only some keys."""

import os
import signal
import unittest

from cluster import until
from secure_lab import LIMIT_S, Lab
from agent_rights_lab import Host, grant, remedy


def revoke(member, prefix):
    member.root("role", "revoke-permission", "host:web1", "--prefix", prefix)


class Rights(unittest.TestCase):
    def test_the_key_of_a_scope_is_absent_unless_it_may_be_read(self):
        with Lab() as lab:
            h = Host(lab, web="/web").join()
            h.has("web", "/web/a")
            self.assertEqual(h.stop(), 0)
            h.member.root("role", "grant-permission", "host:web1", "read", "/web")
            h.start().has("web", "/web", "/web/a")
            h.member.root("put", "/web", "top")
            h.has("web", "top", "/web/a")
            h.member.root("role", "revoke-permission", "host:web1", "/web")
            h.follows(h.member, "one")
            h.has("web", "one")
            self.assertNotRegex(h.log(), "permission denied|does not answer")

    def test_a_token_allows_only_the_rollouts_of_its_prefixes(self):
        with Lab() as lab:
            h = Host(lab)
            for name in "web", "db":
                h.add(name, f"/{name}", "[service]\nreload = true\n")
            h.join().has("web", "/web/a")
            h.member.root("role", "grant-permission", "host:web1", "read", "--prefix", "/db/")
            h.has("db", "/db/a")
            for name in "web", "db":
                h.member.root("put", f"/{name}/a", "new")
                h.has(name, "new")
            self.assertIn("rollouts; run: decree hosts grant web1 /db/", h.log())
            self.assertNotIn("decree hosts grant web1 /web/", h.log())
            until(LIMIT_S, "decree hosts tells of it",
                  lambda: "without a canary" in h.member.attempt("hosts").stdout, 0.2)
            h.member.root("hosts", "grant", "web1", "/db/")
            until(LIMIT_S, "the note goes without a change",
                  lambda: "without a canary" not in h.member.attempt("hosts").stdout, 0.2)

    def test_narrow_regions_are_remembered_for_a_start_without_the_store(self):
        with Lab() as lab:
            h = Host(lab).join()
            h.has("a", "/web/a")
            self.assertEqual((h.stop(), h.member.stop()), (0, 0))
            os.remove(f"{h.dir}/a")
            h.start().has("a", "/web/a")

    def test_a_missing_right_stops_only_the_services_that_need_it(self):
        with Lab() as lab:
            h = Host(lab, both="/web, /db", wide="/").join()
            h.follows(h.member, "one")
            h.logs("uses in its keys service=wide")
            until(LIMIT_S, "the remedy", lambda: remedy("/db/") in h.status())
            self.assertRegex(h.status(), "both +denied")
            self.assertFalse(os.path.exists(f"{h.dir}/both"))
            grant(h.member, "/db/")
            h.has("both", "/db/a", "one")
            until(LIMIT_S, "no remedy", lambda: remedy("/db/") not in h.status())

            revoke(h.member, "/db/")
            until(LIMIT_S, "the remedy again", lambda: remedy("/db/") in h.status())
            h.member.root("put", "/db/a", "new")
            h.add("late", "/web-secrets")
            h.process.send_signal(signal.SIGHUP)
            h.logs(remedy("/web-secrets/") + " service=late")
            h.follows(h.member, "two")
            h.has("both", "/db/a", "one")
            grant(h.member, "/")
            h.has("both", "/web", "new", "two")
            h.has("late", "/web-secrets/a")
            self.assertEqual(h.log().count(remedy("/db/") + " service=both"), 2)
            self.assertNotIn("does not answer", h.log())
            self.assertEqual(h.stop(), 0)

    def test_single_runs_fail_with_the_remedy(self):
        with Lab() as lab:
            h = Host(lab, db="/db").join()
            h.has("a", "/web/a")
            h.stop()
            h.member.root("put", "/web/a", "one")
            render, once = h.run("--render"), h.run("--once")
            self.assertEqual(render.stdout, f"# {h.dir}/a (would change)\none")
            h.has("a", "one")
            revoke(h.member, "/web/")
            for done, code in (render, 2), (once, 1), (h.run("--once"), 1):
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(remedy("/db/") + " service=db", done.stderr)
                self.assertNotRegex(done.stderr, "not answer|no values")

    def test_a_revoked_certificate_is_a_refusal(self):
        for is_denied in False, True:
            with self.subTest(is_denied=is_denied), Lab() as lab:
                h = Host(lab).join()
                h.has("a", "/web/a")
                if is_denied:
                    revoke(h.member, "/web/")
                    h.logs(remedy("/web/"))
                h.member.root("hosts", "forget", "web1")
                h.logs("refuses this host")
                self.assertRegex(h.log(), "refuses this host.*the certificate is revoked")
                self.assertNotIn("does not answer", h.log())

    def test_a_missing_login_is_a_refusal(self):
        with Lab() as lab:
            h = Host(lab)
            h.start("--endpoints", h.member.url, "--cacert", h.member.file("ca.crt"))
            h.logs("refuses this host")
            self.assertRegex(h.log(), "refuses this host.*user name is empty.*--join")
            self.assertNotIn("not answer", h.log())
