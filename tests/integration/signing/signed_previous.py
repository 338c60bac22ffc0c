"""The agent and the command of 0.4.0, which know no signatures, and of 0.5.0, beside the current programs."""

import collections
import re
import unittest

from releases import SEVENTH, SIXTH, release
from signed_lab import SignedLab, make_key
from site_lab import LIMIT_S, REFUSED


class PreviousRelease(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab())

    def test_an_old_agent_works_and_pins_itself_after_its_upgrade(self):
        lab = self.lab
        with release(SIXTH):
            old, = lab.join("h1")
        lab.join("h2")
        lab.set_signers("ann")
        self.assertIn("Too old to check: h1", lab.apply("--strict"))
        lab.set_value("two")
        self.assertIn("live on 2 of 2 hosts", lab.apply("--strict"))
        lab.expect("two")
        lab.await_pins(None, "ok")
        lab.await_ok()
        reloads = lab.files("app.seen")
        old.stop()
        old.start("--services-from-store")
        lab.await_pins("ok", "ok")
        lab.await_ok()
        self.assertIn("Version 2 is unchanged", lab.apply("--strict"))
        self.assertEqual(lab.files("app.seen"), reloads)
        lab.root("put", "/web/a", "unsigned", "--force")
        lab.expect("two")

    def test_an_old_agent_cannot_join_by_ignoring_a_pin(self):
        lab = self.lab.begin()
        token = lab.store.token("--agent", "--group", "web", "--site", lab.site)
        with release(SIXTH):
            lab.join_with("h3", token)
        self.assertNotEqual(lab.agents[2].process.wait(LIMIT_S), 0)
        self.assertIn("the token is incomplete or mistyped", lab.agents[2].log())
        self.assertNotIn("h3", lab.hosts())
        lab.agents[2].start("--services-from-store", "--join", token)
        lab.await_pins("ok", "ok", "ok")

    def test_hosts_tell_the_old_command_to_upgrade(self):
        lab = self.lab.begin()
        lab.set_value("two")
        with release(SIXTH):
            told = lab.apply(code=REFUSED)
        self.assertRegex(told, r"(?i)older than 0\.5\.0.*upgrade|upgrade.*older than 0\.5\.0")
        self.assertEqual(lab.versions(), [1])
        lab.expect("one")

    def test_the_first_pins_and_versions_keep_working(self):
        lab = self.lab
        with release(SEVENTH):
            lab.begin()
        lab.set_value("two")
        lab.apply("--strict")
        make_key(lab.keys / "curve", "-t", "ecdsa")
        lab.set_signers("ann", "bob", "curve")
        self.assertIn("too old for a key of the type ecdsa-sha2-nistp256 (signers) on h1, h2", lab.apply(code=1))
        for agent in lab.agents:
            agent.stop()
            agent.start("--services-from-store")
        lab.expect("two")
        lab.await_ok()
        lab.apply("--strict")
        lab.run("rollback", "1", by="curve")
        lab.expect("one")

    def test_a_put_works_after_the_old_command_has_ended_signing(self):
        lab = self.lab.begin()
        lab.write({"signers": None})
        with release(SEVENTH):
            lab.run("site", "unsign", "--to", "production")
            lab.apply()
        lab.run("put", "/web/a", "put", "--wait")
        lab.expect("put")

    def count_requests(self, value):
        self.lab.set_value(value)
        paths = re.findall(r"> POST \S+/v3(\S+)", self.lab.apply("--debug"))
        return collections.Counter(path for path in paths if path != "/lease/keepalive")

    def test_an_unsigned_apply_needs_no_further_request(self):
        """Without hosts the command waits for nothing, so the count does not depend on timing."""
        self.lab.apply()
        with release(SIXTH):
            before = self.count_requests("two")
        now = self.count_requests("three")
        self.assertIn("/kv/txn", now)
        self.assertLessEqual(now.total(), before.total(), (now, before))
