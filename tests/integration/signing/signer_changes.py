"""Signers come and go on purpose, with the keys that people have."""

import subprocess
import unittest

from cluster import end_process, program
from fido_agent import ECDSA, ED25519, FidoAgent
from signed_lab import SITE_KEYS, SignedLab, make_key
from site_folder import MISTAKE
from site_lab import LIMIT_S


class Changes(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab()).begin()

    def git(self, *words):
        subprocess.run(["git", "-C", self.lab.site, "-c", "user.name=ann", "-c", "user.email=ann@example.org", *words],
                       check=True, capture_output=True)

    def assert_signers(self, *names):
        self.assertEqual(self.lab.pinned_names(), [list(names)] * len(self.lab.agents))

    def test_an_old_checkout_changes_no_signer_even_after_a_rollback(self):
        lab = self.lab
        self.git("init")
        self.git("add", ".")
        self.git("commit", "-m", "Begin")
        lab.set_signers("ann", "bob", "ci")
        lab.set_value("two")
        self.git("commit", "-am", "Add CI")
        lab.apply()
        self.git("checkout", "HEAD~")
        self.assertIn("has other signers", lab.apply("--overwrite", code=1))
        lab.run("rollback", "1")
        self.assertIn("has other signers", lab.apply(code=1))
        self.assert_signers("ann", "bob", "ci")
        lab.set_signers("ann", "bob", "ci")
        lab.set_value("three")
        lab.apply(by="ci")
        lab.expect("three")

    def test_only_a_checkout_that_has_touched_its_signers_changes_them(self):
        lab = self.lab
        self.git("init")
        self.git("add", ".")
        self.git("commit", "-m", "Begin")
        lab.set_signers("ann", "bob", "ci")
        lab.apply()
        self.git("checkout", ".")
        self.assertIn("lacks that change", lab.apply(code=1))
        self.assertIn("Remove the signer ci", lab.answer("n", "apply", lab.site, code=1))
        lab.set_signers("ann", "bob", "ci", "dan")
        self.git("commit", "-am", "Add signers")
        self.git("tag", "current")
        lab.apply()
        self.git("checkout", "HEAD~")
        lab.set_value("two")
        self.git("commit", "-am", "Change a value")
        self.assertIn("lacks that change", lab.apply("--overwrite", code=1))
        self.assert_signers("ann", "bob", "ci", "dan")
        self.git("rebase", "current")
        lab.set_signers("ann", "bob")
        self.git("commit", "-am", "Remove signers")
        lab.apply()
        self.assert_signers("ann", "bob")

    def test_a_key_that_looks_removed_does_not_stay_in_silence(self):
        lab = self.lab
        for sign in "; ", "// ", "-- ", ";", ";bob ", "% bob ":
            lab.write({"signers": lab.public_key("ann") + sign + lab.public_key("bob")})
            self.assertRegex(lab.apply(code=MISTAKE), "signers:2.*only # begins a comment")
        lab.write({"signers": lab.public_key("ann") + "revoked " + lab.public_key("bob")})
        self.assertIn("bob is now named revoked, and can still sign", lab.apply())
        self.assertNotIn("now named", lab.apply())

    def test_no_rollback_signs_a_hidden_line_of_a_former_signer(self):
        lab, path = self.lab, "web/conf.d/app.conf"
        honest = (lab.site / path).read_text()
        lab.write({path: "# AGE-SECRET-KEY-1ABC\n" + honest})
        lab.apply(by="bob")
        lab.write({path: honest})
        lab.set_signers("ann")
        lab.apply()
        self.assertIn(f"{path} cannot be shown in full", lab.answer("", "rollback", "2", code=1))

    def test_a_removed_key_returns_only_on_request(self):
        lab = self.lab
        lab.set_signers("ann", "ci")
        self.assertRegex(lab.answer("yn", "apply", lab.site, code=1), r"Add the signer ci \(SHA256:.*Remove the signer bob")
        self.assert_signers("ann", "bob")
        lab.answer("yyy", "apply", lab.site)
        lab.set_signers("ann", "bob")
        for words in ["--overwrite"], ["--write-first", "--no-plan"], ["--restore-signer", "bo"]:
            self.assertIn("add --restore-signer bob", lab.apply(*words, code=1))
        self.assert_signers("ann", "ci")
        lab.apply("--restore-signer", "bob")
        lab.set_signers("ann", "bob", "ci")
        self.assertIn("REMOVED signer ci", lab.answer("yy", "apply", lab.site))
        self.assert_signers("ann", "bob", "ci")

    def test_a_removed_key_stays_out_after_signing_was_off(self):
        lab = self.lab
        lab.set_signers("ann")
        lab.apply()
        lab.run("site", "unsign", "--to", "production")
        lab.write({"signers": None})
        lab.apply()
        lab.set_signers("ann", "bob")
        self.assertIn("add --restore-signer bob", lab.apply(code=1))

    def test_a_person_rolls_back_to_the_version_of_a_former_signer(self):
        lab = self.lab
        lab.set_value("two")
        lab.apply(by="bob")
        lab.set_signers("ann")
        lab.set_value("three")
        lab.apply()
        plans = lab.agents[0].log().count("answered a plan")
        for told in lab.run("rollback", "2", code=1), lab.answer("", "rollback", code=1), lab.answer("", "rollback", "2", "--yes", code=1):
            self.assertIn("at a terminal, without --yes: decree rollback 2", told)
        self.assertRegex(lab.answer("n", "rollback", "2", code=1), 'difference from version 3.*\n.*"three" -> "two"\n\n')
        self.assertEqual(lab.agents[0].log().count("answered a plan"), plans)
        lab.answer("y", "rollback", "2")
        lab.expect("two")
        self.assert_signers("ann")
        lab.allow_undone_changes()
        lab.apply()
        lab.run("rollback", "--yes")
        lab.expect("two")

    def test_a_token_waits_for_a_change_of_signers(self):
        lab = self.lab
        lab.set_signers("ann", "ci")
        lab.set_value("two")
        change = lab.apply_up_to_gate()
        token = self.enterContext(subprocess.Popen(
            [program("decree"), "token", "create", "--agent", "--group", "web", "--site", lab.site],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=lab.environment(None)))
        self.addCleanup(end_process, token)
        self.assertIn("waiting for an apply", token.stderr.readline())
        lab.open_gate()
        self.assertEqual(change.wait(LIMIT_S), 0)
        lab.join_with("h3", token.stdout.read().split()[-1])
        lab.await_pins("ok", "ok", "ok")
        self.assert_signers("ann", "ci")

    def test_no_signer_changes_after_the_hold_on_tokens_has_ended(self):
        lab = self.lab
        lab.set_signers("ann", "ci")
        lab.set_value("two")
        change = lab.apply_up_to_gate()
        (key,) = lab.dump(SITE_KEYS + b"signers-changing/")
        lab.store.call("/v3/lease/revoke", {"ID": key.decode().split("/")[-1]})
        lab.open_gate()
        self.assertEqual(change.wait(LIMIT_S), 1)
        lab.apply()
        lab.expect("two")
        self.assert_signers("ann", "ci")
        self.assertEqual(len(lab.dump(SITE_KEYS + b"versions/log/")), 2)


class KeyTypes(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab())

    def test_ecdsa(self):
        lab, names = self.lab, ("p256", "p384", "p521")
        for name in names:
            make_key(lab.keys / name, "-t", "ecdsa", "-b", name[1:])
        lab.begin("ann", *names)
        for name in names:
            lab.set_value(name)
            lab.apply(by=name)
            lab.expect(name)

    def assert_openssh_verifies(self, name):
        lab, key = self.lab, SITE_KEYS + b"groups/web/signed"
        text, begin, rest = lab.dump(key)[key].partition(b"-----BEGIN")
        (lab.home / "signature").write_bytes(begin + rest)
        (lab.home / "allowed").write_text(f"{name} {lab.public_key(name)}")
        subprocess.run(["ssh-keygen", "-q", "-Y", "verify", "-n", "decree", "-I", name, "-f", "allowed", "-s", "signature"],
                       input=text, cwd=lab.home, check=True)

    def test_fido(self):
        lab = self.lab
        devices = {name: FidoAgent(lab, name, kind) for name, kind in (("edwards", ED25519), ("nist", ECDSA))}
        lab.begin("ann", *devices)
        for name, device in devices.items():
            lab.set_value(name)
            lab.apply(by=None, variables=device.variables)
            self.assert_openssh_verifies(name)
            device.reported_state = bytes(5)
            lab.set_value("never")
            self.assertIn("cannot sign", lab.apply(by=None, variables=device.variables, code=MISTAKE))
            lab.expect(name)

    def test_a_failure_has_its_cause_and_the_next_key_is_tried(self):
        lab, device = self.lab, FidoAgent(self.lab, "fido", ED25519)
        device.refuses = True
        lab.set_signers("fido")
        error = lab.report(by=None, variables=device.variables, code=MISTAKE)["error"]
        self.assertIn("agent refused operation", error)
        self.assertNotRegex(error, "openssh-client|passphrase")
        self.assertIn("openssh-client", lab.apply(variables={"PATH": "/nowhere"}, code=MISTAKE))
        (lab.home / ".ssh").mkdir()
        lab.write({"signers": lab.public_key("fido") + make_key(lab.home / ".ssh/spare")})
        self.assertEqual(lab.report(by=None, variables=device.variables)["signer"], "spare")
