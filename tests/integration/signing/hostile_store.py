"""With the store's root login, and without a signer's key, nobody changes a file of a pinned host.
Backends keep flowing, and the next honest apply repairs the store."""

import hashlib
import json
import pathlib
import subprocess
import unittest

from cluster import environment, program, until
from signed_lab import SITE_KEYS, SignedLab
from site_lab import LIMIT_S, REFUSED

GROUP = SITE_KEYS + b"groups/web/"


class HostileStore(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab()).begin()
        self.trace = pathlib.Path(self.lab.folder, "trace")

    def write_evil_version(self):
        self.lab.set_value("evil")
        self.lab.write({"web/conf.d/evil.conf": self.lab.service("app").replace("/app", "/evil").replace(
            "check = ", f"check = touch {self.trace}; ")})

    def assert_held(self, verdict, value="one"):
        self.lab.await_pins(verdict, verdict)
        self.lab.expect(value)
        self.assertEqual({host["state"] for host in self.lab.hosts().values()}, {"held"})
        self.assert_no_harm()

    def assert_no_harm(self):
        self.assertFalse(self.trace.exists())
        self.assertNotIn("evil", "".join(self.lab.files("app.seen")))

    def assert_apply_heals(self, value="one", signers=("ann", "bob")):
        (self.lab.site / "web/conf.d/evil.conf").unlink(missing_ok=True)
        self.lab.set_signers(*signers)
        self.lab.set_value(value)
        self.assertIn("live on 2 of 2 hosts, signed by ann", self.lab.apply("--prune"))
        self.lab.expect(value)
        self.lab.await_ok()
        self.assert_no_harm()

    def test_an_unsigned_version(self):
        lab = self.lab
        self.write_evil_version()
        lab.write({"signers": None})
        self.assertIn("decree site unsign", lab.apply(code=1))
        self.assertIn("no signature covers", lab.force())
        self.assert_held("unsigned")
        lab.agents[0].stop()
        lab.agents[0].start("--services-from-store")
        self.assert_held("unsigned")
        lab.set_signers("ann", "bob")
        lab.write({"web/conf.d/evil.conf": None})
        self.assertIn("no present signer has signed: web/evil", lab.apply(code=1))
        self.assert_apply_heals()

    def test_a_rollback_undoes_an_unsigned_version_and_never_returns_to_it(self):
        self.write_evil_version()
        self.lab.write({"signers": None})
        self.lab.force()
        self.assertIn("Version 1 was signed by ann", self.lab.run("rollback", "--yes", by="bob"))
        self.lab.await_ok()
        self.assertIn("no present signer has signed version 2", self.lab.run("rollback", "2", code=1))
        self.lab.expect("one")
        self.assert_no_harm()

    def test_an_unsigned_plan_runs_no_command(self):
        self.write_evil_version()
        self.lab.write({"signers": None})
        for words in (("--dry-run",), (), ("--no-plan",)):
            self.assertIn("no signature covers the offered site", self.lab.apply("--overwrite", *words, code=REFUSED))
        self.lab.expect("one")
        self.assert_no_harm()

    def test_a_version_with_the_key_of_a_stranger(self):
        self.write_evil_version()
        self.lab.set_signers("ann", "eve")
        self.lab.apply("--overwrite", by="eve", code=REFUSED)
        self.lab.force(by="eve")
        self.assert_held("other-signer")
        self.lab.run("rollback", "2", code=REFUSED)  # ann's signature does not launder it
        self.assert_apply_heals()

    def test_a_version_of_a_removed_signer(self):
        lab = self.lab
        lab.agents[1].stop()
        lab.set_signers("ann")
        lab.apply()
        self.write_evil_version()
        lab.set_signers("ann", "bob")
        self.assertIn("the key of bob was removed", lab.apply(code=1))
        lab.force(by="bob")
        lab.agents[1].start("--services-from-store")
        self.assert_held("other-signer")
        self.assert_apply_heals(signers=["ann"])

    def test_changed_values(self):
        lab = self.lab
        self.assertIn("/web/a is ignored, since the site is signed", lab.run("plan", "put", "/web/a", "evil", code=1))
        for words in (("put", "/web/a", "evil"), ("put", "/web/own", "evil"), ("put", "/_group/web/web/a", "evil"),
                      ("put", "/web/up/y", "evil; root /"), ("del", "/_host/h1/web/own")):
            self.assertIn(f"{words[1]} is ignored, since the site is signed", lab.run(*words, "--force", "--wait", code=REFUSED))
        lab.forge_keys({b"/web/up/../a": b"evil", b"/_host/h2/web/up/../own": b"evil", b"/web//a": b"evil"})
        lab.expect("one")
        lab.await_ok()
        self.assertRegex(lab.run("status"), "Ignored by hosts.*/_group/web/web/a")
        self.assertIn("app: /_group/web/web/a is ignored", lab.run("hosts"))
        lab.join("h3")
        lab.expect("one")
        lab.set_value("two")
        lab.apply()
        lab.expect("two")
        self.assertEqual([lab.value("/web/a"), lab.value("/_host/h1/web/own")], ["two", "mine"])
        self.assert_no_harm()

    def test_a_changed_or_deleted_list_of_a_host(self):
        lab, key = self.lab, b"/_host/h1/.site/list"
        for value in (lab.dump(key)[key].replace(b"mine", b"evil"), None):
            lab.forge_keys({key: value, b"/_host/h1/web/own": value and b"evil"})
            lab.expect("one")
            until(LIMIT_S, "h1 names its list", lambda: key.decode() in lab.hosts()["h1"]["reason"])
        self.assert_apply_heals()

    def test_a_changed_or_deleted_secret(self):
        lab = self.lab
        secrets = pathlib.Path(lab.folder, "secrets.yaml")
        secrets.write_text("web:\n  a: hunter2\n")
        lab.write({"site.conf": "clusters = production\nsecret = /web/a\n", "values.yaml": "", "defaults.d/a.yaml": "web:\n  a: evil\n"})
        lab.make_private()
        lab.apply("--secrets", secrets)
        self.assertNotIn(b"hunter2", b"".join(lab.dump(SITE_KEYS).values()))
        for words in (("put", "/web/a", "evil"), ("del", "/web/a")):
            self.assertIn("the secret /web/a is missing or differs", lab.run(*words, "--force", "--wait", code=REFUSED))
            lab.expect("hunter2")
        key, record = max(lab.dump(SITE_KEYS + b"versions/log/").items())
        lab.forge_keys({key: json.dumps({**json.loads(record), "secrets": []}).encode(),
                        SITE_KEYS + b"versions/head": b"2", SITE_KEYS + b"secrets": None})
        self.assertIn("keep     /web/a", lab.apply())  # so the default is not signed
        lab.apply("--secrets", secrets)
        lab.expect("hunter2")
        self.assert_no_harm()

    def test_an_older_version(self):
        older = self.lab.version_keys()
        self.lab.set_value("two")
        self.lab.apply()
        self.lab.forge_keys(older)
        self.assert_held("older", "two")
        self.assert_apply_heals("two")

    def test_the_version_of_staging(self):
        with SignedLab("staging", self.lab.keys) as staging:
            staging.write({"web/conf.d/app.conf": self.lab.service("app")})
            staging.set_signers("ann", "bob")
            staging.set_value("evil")
            staging.apply()
            self.lab.forge_keys(staging.version_keys())
        self.assert_held("other-cluster")
        self.assert_apply_heals()

    def decline_plan(self):
        """Returns the bundle and the statement that the store has seen."""
        lab, first, seen = self.lab, self.lab.revision(), {}
        lab.set_value("evil")
        self.assertEqual(lab.asking()(b"n\n")[1], 1)
        for revision in range(first, lab.revision()):
            seen |= {key.split(b"/")[-2]: value for key, value in lab.dump(GROUP + b"proposed/", revision).items()}
        self.assertIn(b"\nfor plan\n", seen[b"signed"])
        return seen[b"bundle"], seen[b"signed"]

    def test_a_declined_plan_as_a_version(self):
        bundle, statement = self.decline_plan()
        name = hashlib.sha256(bundle).hexdigest()[:16].encode()
        self.lab.forge_keys({GROUP + b"bundles/" + name: bundle, GROUP + b"current": b'{"bundle": "%s"}' % name,
                             GROUP + b"signed": statement, b"/web/a": b"evil"})
        self.assert_held("unsigned")
        self.assert_apply_heals()

    def test_a_declined_plan_in_the_call_of_a_canary(self):
        lab = self.lab
        bundle, statement = self.decline_plan()
        lease = lab.store.call("/v3/lease/grant", {"TTL": LIMIT_S})["ID"]
        plan = lab.forge_keys({GROUP + b"proposed/bundle/" + lease.encode(): bundle, GROUP + b"proposed/signed/" + lease.encode(): statement,
                               b"_decree/plan/open": b'{"version": 2}'}, lease=lease)
        call = {"plan": plan, "turn": 1, "host": "h1", "site": True, "role": "canary", "services": ["app"]}
        lab.forge_keys({GROUP + b"proposed/host/h1": json.dumps(call).encode()}, lease=lease)
        until(LIMIT_S, "h1 refuses", lambda: "signed only for a plan" in (lab.value("_decree/plan/answers/h1") or ""))
        lab.expect("one")
        self.assert_no_harm()

    def test_a_token_pins_before_the_first_contact(self):
        lab = self.lab
        token = lab.run("token", "create", "--agent", "--group", "web", "--site", lab.site, "-o", "json")
        self.write_evil_version()
        lab.set_signers("eve")
        lab.force(by="eve")
        lab.join_with("h3", json.loads(token)["token"])
        lab.await_pins(*["other-signer"] * 3)
        self.assertEqual(lab.files()[2], "")
        lab.run("rollback", "1")
        lab.expect("one")
        self.assert_no_harm()

    def test_no_earlier_statement_undoes_a_token(self):
        lab = self.lab
        first = lab.dump(SITE_KEYS + b"groups/") | lab.dump(SITE_KEYS + b"versions/")
        lab.run("site", "unsign", "--to", "production")
        off = lab.dump(GROUP + b"signers/")
        lab.forge_keys({**dict.fromkeys(off), **first})
        token = lab.store.token("--agent", "--group", "web", "--site", lab.site)
        lab.forge_keys({**off, GROUP + b"signed": None})
        lab.join_with("h3", token)
        until(LIMIT_S, "h3 keeps its pin", lambda: lab.hosts().get("h3", {}).get("pin") == "unsigned")

    def test_a_rollback_signs_no_forged_signers(self):
        lab = self.lab
        lab.set_signers("ann", "eve")
        lab.force(by="eve")
        lab.run("rollback", "1")
        self.assertEqual(lab.run("site", "diff", "1", "3"), "Nothing differs.\n")

    def test_an_export_cannot_vouch_for_itself(self):
        lab, export = self.lab, pathlib.Path(self.lab.folder, "export")
        self.write_evil_version()
        lab.write({"web/templates/more": "a new template", "web/templates/shy": "PRIVATE KEY-----\n"})
        lab.set_signers("ann", "eve")
        lab.force(by="eve")
        self.assertIn("warning: nothing verifies", lab.run("site", "export", export))
        self.assertIn("has no file signers", lab.run("apply", export, "--yes", code=1))
        (export / "signers").write_text(lab.public_key("ann") + lab.public_key("bob"))
        told = lab.answer("n", "apply", export, code=1)
        self.assertRegex(told, '(?s)difference from version 1.*evil.conf.*check = touch.*a new template.*NOT SHOWN.*"one" -> "evil"')
        self.assertIn({"action": "change", "key": "/web/a"}, json.loads(lab.run("plan", export, "--no-plan", "-o", "json", by=None))["unverified"])
        self.assert_no_harm()

    def test_the_forger_of_an_export_does_not_choose_what_is_hidden(self):
        lab, export = self.lab, pathlib.Path(self.lab.folder, "export")
        self.write_evil_version()
        path = "web/conf.d/evil.conf"
        lab.write({path: "# AGE-SECRET-KEY-1ABC\n" + (lab.site / path).read_text()})
        lab.set_signers("ann", "eve")
        lab.force(by="eve")
        lab.run("site", "export", export)
        lab.forge_keys({SITE_KEYS + b"secrets": b"/web/a\n"})
        (export / "signers").write_text(lab.public_key("ann") + lab.public_key("bob"))
        told = lab.answer("n", "apply", export, code=1)
        self.assertRegex(told, '(?s)whole difference.*check = touch.*"one" -> "evil"')
        self.assertIn(f"you would sign {path} without seeing", told)
        self.assertNotIn("1ABC", told)
        logged = lab.run("plan", export, "--no-plan", by=None)
        self.assertIn("you would sign /web/a without seeing", logged)
        self.assertNotIn('"evil"', logged)
        self.assert_no_harm()

    def test_the_name_of_a_group_is_no_path(self):
        self.lab.root("role", "add", "_group:web/files/etc")
        self.lab.set_value("two")
        self.lab.apply()
        self.assertEqual(self.lab.dump(GROUP + b"files/"), {})

    def test_a_certificate_for_another_name(self):
        lab = self.lab
        stolen = pathlib.Path(lab.agents[0].dir, "state/credentials")
        port = lab.pose_as_member({"cas": (stolen / "ca.crt").read_text(), "certificate": (stolen / "own.crt").read_text()})
        token = lab.store.token("--agent").split("@")[0] + f"@127.0.0.1:{port}"
        done = subprocess.run([program("decreed-agent"), "--once", "--name", "h3", "--join", token, "--services-from-store",
                               "--conf-dir", lab.home, "--state-dir", lab.home], env=environment(), capture_output=True, check=False)
        self.assertIn(b"a certificate for another name", done.stderr)
        self.assertFalse((lab.home / "credentials/own.crt").exists())

    def test_a_service_from_before_the_pin_keeps_its_values(self):
        lab, agent = self.lab, self.lab.agents[1]
        pin = pathlib.Path(agent.dir, "state/pin")
        saved = pin.read_text()
        lab.run("site", "unsign", "--to", "production")
        lab.write({"signers": None})
        lab.apply()
        for each in lab.agents:
            each.stop()
        lab.agents.remove(lab.agents[0])
        pin.write_text(saved)  # as after a crash between the pin and the site
        lab.forge_keys({**dict.fromkeys(lab.dump(GROUP + b"signers/")), b"/web/a": b"evil", b"/web/up/y": b"evil;"})
        agent.start("--services-from-store")
        lab.expect("one")
        self.assert_no_harm()

    def test_a_single_run_exits_with_1(self):
        lab, agent = self.lab, self.lab.agents[1]
        once = [program("decreed-agent"), "--once", "--services-from-store", "--conf-dir", agent.dir, "--state-dir", f"{agent.dir}/state"]
        agent.stop()
        older = lab.version_keys()
        lab.set_value("two")
        lab.apply()
        for code in (0, 1):
            done = subprocess.run(once, env=environment(), capture_output=True, check=False)
            self.assertEqual((done.returncode, lab.files()[1]), (code, "two - [b0]"), done.stderr)
            lab.forge_keys(older)
