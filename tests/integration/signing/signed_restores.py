"""A restore that loses a change of signers, or the first signature."""

import unittest

from history_store import Members
from signed_lab import SignedLab
from site_lab import REFUSED


class LostSigners(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab())
        self.members = Members(self.lab)

    def strand_h2(self):
        """It misses the version that adds bob, and the store loses that version."""
        lab = self.lab.begin("ann")
        lab.agents[1].stop()
        self.members.save("backup")
        lab.set_signers("ann", "bob")
        lab.apply()
        self.members.go_back()
        lab.await_pins("older", "ok")
        self.assertIn("has lost the version that added your key", lab.apply(by="bob"))
        lab.agents[1].start("--services-from-store")
        lab.await_pins("ok", "other-signer")
        return lab

    def test_an_absent_host_keeps_its_backends_until_a_known_signer_applies(self):
        lab = self.strand_h2()
        lab.expect("one")
        self.assertNotIn("has lost", lab.apply(by="ann"))
        lab.await_pins("ok", "ok")

    def test_a_rollback_teaches_an_absent_host_no_signer(self):
        lab = self.strand_h2()
        lab.run("rollback", "1", by="ann")
        lab.await_pins("ok", "ok")
        lab.set_value("two")
        lab.allow_undone_changes()
        self.assertIn("decree pin", lab.apply(by="bob", code=REFUSED))
        lab.pin(lab.agents[1], "--yes")
        lab.apply(by="bob")
        lab.expect("two")

    def test_backup_accept_names_the_remedy_if_the_backup_is_unsigned(self):
        lab = self.lab
        lab.join("h1", "h2")
        lab.apply()
        self.members.save("backup")
        lab.set_signers("ann")
        lab.apply()
        self.members.go_back()
        lab.await_pins("unsigned", "unsigned")
        self.assertIn("Let a signer apply", lab.run("backup", "accept", code=1))
        lab.expect("one")
        lab.apply()
        lab.await_pins("ok", "ok")
