"""A team with a signed site: switching on, keys, secrets, rollbacks, new groups, and switching off."""

import json
import pathlib
import random
import subprocess
import unittest

from cluster import end_process, program, until
from signed_lab import SITE_KEYS, SignedLab, make_key
from site_folder import MISTAKE, SiteFolder
from site_lab import LIMIT_S, REFUSED


class SignedCase(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab())


class SwitchingOn(SignedCase):
    def test_it_pins_the_hosts_and_reloads_nothing(self):
        lab = self.lab
        lab.join("h1", "h2")
        lab.apply(by=None)
        reloads = lab.files("app.seen")
        lab.agents[1].stop()
        lab.set_signers("ann")
        told = lab.apply()
        self.assertIn("signed by ann.\nPinned from now on: h1.\nNot pinned yet: h2.", told)
        self.assertNotIn("warning", told)
        self.assertRegex(lab.store.attempt("status").stdout, "(?s)signed by ann.*Not pinned, so they take unsigned sites too: h2")
        self.assertRegex(lab.run("site", "log"), r"(?s)SIGNER.* ann ")
        lab.agents[1].start("--services-from-store")
        lab.await_pins("ok", "ok")
        self.assertIn("Version 2 is unchanged", lab.apply("--strict"))
        self.assertEqual(lab.files("app.seen"), reloads)
        self.assertIn("decree site export DIR 1", lab.run("rollback", "--yes", code=1))
        lab.run("site", "export", f"{lab.folder}/export")
        pathlib.Path(lab.folder, "export/signers").write_text(lab.public_key("ann"))
        self.assertIn("Version 2 is unchanged", lab.run("apply", f"{lab.folder}/export", "--yes"))

    def test_a_failed_first_apply_pins_nobody(self):
        lab = self.lab
        lab.join("h1", "h2")
        lab.apply()
        lab.set_signers("ann")
        lab.set_value("deadly")
        self.assertIn("decree rollback cannot undo", lab.apply(code=REFUSED))
        lab.run("put", "/web/a", "put", "--wait")
        lab.expect("put")
        lab.await_pins(None, None)

    def test_no_value_of_the_store_vanishes_unasked(self):
        lab = self.lab
        lab.join("h1", "h2")
        lab.apply()
        lab.run("put", "/web/a", "renewed", "--wait")
        lab.run("put", "/web/up/y", "http://backend", "--wait")
        lab.set_signers("ann")
        self.assertIn("signing begins for the keys that are marked 'keep'", lab.apply(code=1))
        lab.write({"site.conf": "clusters = production\nunsigned = /web/a\n"})
        self.assertIn("/web/up/y is ignored", lab.apply(code=REFUSED))
        self.assertIn("can read /web/a, which no signature covers", lab.apply("--overwrite", "--strict"))
        lab.run("put", "/_group/web/web/a", "any; text", "--wait")
        lab.expect("any; text")

    def test_and_off_again(self):
        lab = self.lab.begin()
        lab.agents[1].stop()
        self.assertIn("--to production", lab.run("site", "unsign", code=MISTAKE))
        lab.run("site", "unsign", "--to", "production", by="eve", code=MISTAKE)
        lab.run("site", "unsign", "--to", "production", by="bob")
        lab.write({"signers": None})
        lab.set_value("two")
        lab.apply(by=None)
        lab.agents[1].start("--services-from-store")
        lab.await_pins(None, None)
        lab.run("rollback", "--yes", by=None)
        lab.run("put", "/web/a", "put", "--wait")
        lab.expect("put")
        self.assertIsNone(lab.value("/_host/h1/.site/list"))
        lab.set_signers("eve")
        lab.allow_undone_changes()
        lab.apply("--overwrite", by="eve")
        lab.await_pins("ok", "ok")


class Keys(SignedCase):
    def test_a_missing_or_unlisted_key_asks_no_host(self):
        lab = self.lab.begin()
        lab.set_value("bad")
        plans = lab.agents[0].log().count("answered a plan")
        self.assertIn("ssh-add", lab.apply(by=None, code=MISTAKE))
        self.assertIn("is not among the signers (ann, bob)", lab.apply(by="eve", code=MISTAKE))
        self.assertIn("$(cat FILE)", lab.apply(variables={"DECREE_SIGNING_KEY": "/a/path"}, code=MISTAKE))
        self.assertIn("a dry run only compares", lab.apply("--dry-run", by=None, code=REFUSED))
        lab.apply("--dry-run", "--no-plan", by=None)
        lab.set_signers("ann", "eve")
        self.assertIn("let a present signer add this key", lab.apply(by="eve", code=MISTAKE))
        self.assertEqual(lab.agents[0].log().count("answered a plan"), plans)
        pasted = (lab.keys / "ann").read_text().replace("\n", "\r\n").strip()
        self.assertIn("The plan has failed on 2 hosts", lab.apply("--dry-run", variables={"DECREE_SIGNING_KEY": pasted}, code=REFUSED))

    def test_an_rsa_key_in_ssh_agent(self):
        lab, socket = self.lab, pathlib.Path(self.lab.folder, "ssh")
        make_key(lab.keys / "rsa", "-t", "rsa", "-b", "2048")
        lab.public_key("eve")
        lab.begin("ann", "rsa").set_value("two")
        self.addCleanup(end_process, subprocess.Popen(["ssh-agent", "-D", "-a", socket], stdout=subprocess.DEVNULL))
        until(LIMIT_S, "ssh-agent has the keys", lambda: subprocess.call(
            ["ssh-add", "-q", lab.keys / "eve", lab.keys / "rsa"], env={"SSH_AUTH_SOCK": socket}, stderr=subprocess.DEVNULL) == 0)
        self.assertEqual(lab.report(by=None, variables={"SSH_AUTH_SOCK": str(socket)})["signer"], "rsa")
        lab.expect("two")

    def test_a_key_with_a_passphrase(self):
        lab = self.lab.begin()
        (lab.home / ".ssh").mkdir()
        (lab.home / ".ssh/a_colleague.pub").write_text(lab.public_key("ann"))
        lab.write({"signers": lab.public_key("ann") + make_key(lab.home / ".ssh/id", "-N", "open sesame", "-a", "1")})
        lab.apply()
        lab.set_value("two")
        self.assertIn("a terminal or ssh-add", lab.apply(by=None, start_new_session=True, code=MISTAKE))
        passphrase = (b"passphrase", b"open sesame")
        lab.type_into([passphrase, (b"[y/N]", b"y"), passphrase], DISPLAY=":9")
        lab.expect("two")

    def test_an_absent_host_and_an_old_token_follow_the_signers(self):
        lab = self.lab.begin("ann")
        token = lab.store.token("--agent", "--group", "web", "--site", lab.site)
        lab.agents[1].stop()
        for signer, signers in (("ann", ["ann", "bob"]), ("bob", ["bob", "ci"]), ("ci", ["ci"])):
            lab.set_signers(*signers)
            self.assertIn("git pull", lab.run("token", "create", "--agent", "--group", "web", "--site", lab.site, code=MISTAKE))
            lab.set_value(signer)
            lab.apply(by=signer)
        lab.agents[1].start("--services-from-store")
        lab.join_with("h3", token)
        lab.await_pins("ok", "ok", "ok")
        lab.await_ok()
        lab.expect("ci")
        self.assertIn("no present signer has signed version 3", lab.run("rollback", "--yes", by="ci", code=1))

    def test_a_token_before_the_first_version_pins_a_member(self):
        lab = self.lab
        lab.set_signers("ann")
        token = lab.store.token("--group", "web", "--site", lab.site)
        pathlib.Path(lab.folder, "m9-out").mkdir()
        lab.write({"web/conf.d/app.conf": lab.service("app", more="live = /web/up").replace("}}/", "}}-out/")})
        member = lab.newcomer("m9")
        member.command = lambda: [program("decreed")]
        member.up("--services-from-store", "--join", token)
        lab.await_pins("unsigned")
        self.assertIn("live on 1 of 1 host, signed by ann", lab.apply())

    def test_all_keys_are_lost(self):
        lab = self.lab.begin()
        lab.set_signers("new")
        lab.set_value("two")
        lab.signer = "new"
        self.assertIn("--write-first --no-plan", lab.apply(code=1))
        self.assertRegex(lab.apply("--write-first", "--no-plan", code=REFUSED), "(?s)decree pin.*No rollback is possible")
        self.assertRegex(lab.pin(lab.agents[0], code=MISTAKE), r"NEW KEY +SHA256:\S+ new\n +removed .* ann")
        lab.expect("one")
        for agent in lab.agents:
            lab.pin(agent, "--yes")
        lab.await_ok()
        lab.expect("two")


class Hosts(SignedCase):
    def test_unsign_names_a_host_that_keeps_its_pin(self):
        lab = self.lab.begin()
        lab.set_signers("new")
        self.assertNotRegex(lab.force(by="new"), "[^.]broken|decree rollout")
        lab.pin(lab.agents[0], "--yes")
        lab.await_pins("ok", "other-signer")
        self.assertIn("may keep their pins: h2.", lab.run("site", "unsign", "--to", "production", by="new"))
        lab.await_pins(None, "unsigned")
        pathlib.Path(lab.pin(lab.agents[1], code=1).split()[-1]).unlink()
        lab.await_pins(None, None)

    def test_new_groups_wait_for_decree_pin(self):
        lab = self.lab
        lab.write({"edge/values.yaml": "web:\n  own: edge\n"})
        lab.begin()
        self.assertIn("h2 is pinned", lab.run("group", "add", "edge", "h2", "--diff"))
        until(LIMIT_S, "the status names h2", lambda: "sudo decree pin on: h2" in lab.store.attempt("status").stdout)
        lab.set_value("two")
        self.assertRegex(lab.apply("--strict"), "(?s)live on 2 of 2 hosts.*sudo decree pin on: h2")
        lab.write({"edge/values.yaml": "web:\n  own: rim\n", "edge/conf.d/rim.conf": lab.service("rim", "/web/a"), "edge/templates/rim": "rim"})
        self.assertNotIn("silent", lab.apply("--strict"))
        lab.agents[1].stop()
        lab.agents[1].start("--services-from-store")
        lab.expect("two")
        self.assertEqual(lab.files("rim"), ["", ""])
        self.assertIn("web, edge   (until now: web)", lab.pin(lab.agents[1], "--yes"))
        until(LIMIT_S, "h2 has its new group", lambda: (lab.files()[1], lab.files("rim")[1]) == ("two rim [b1]", "rim"))
        for group in ("web", "edge"):
            self.assertIn("sudo decree pin", lab.run("group", "remove", group, "h2"))
        lab.await_pins("ok", "other-host")
        lab.pin(lab.agents[1], "--yes")
        until(LIMIT_S, "h2 has no services", lambda: lab.hosts()["h2"]["services"] == [])

    def test_a_waiting_group_comes_when_signing_ends(self):
        lab = self.lab
        lab.write({"edge/values.yaml": "web:\n  own: edge\n"})
        lab.begin().run("group", "add", "edge", "h2")
        lab.run("site", "unsign", "--to", "production")
        until(LIMIT_S, "h2 has its new group", lambda: lab.files()[1] == "one edge [b0]")

    def test_a_host_without_a_group_is_named(self):
        self.lab.begin().join("spare", groups="")
        self.lab.join("local", groups="", allows=())
        self.assertIn("take unsigned sites too: spare\n", self.lab.store.attempt("status").stdout)

    def test_all_that_an_apply_writes_is_signed(self):
        lab = self.lab
        lab.write({"site.conf": "clusters = production\nsecret = /time/key\n", "hosts/h1.yaml": "web: {own: 1}\n", "hosts/h2.yaml": "unread: 1\n",
                   "common/conf.d/time.conf": lab.service("time", "/time"), "common/templates/time": '{{value "/time/key" "none"}}',
                   "../secrets/_group/bare/time/key": "first"})
        lab.join("h1", "h2", groups="web,common,bare")
        lab.set_signers("ann")
        lab.apply("--secrets", f"{lab.folder}/secrets")
        self.assertIn("is unchanged", lab.apply())
        lab.write({"../secrets/_group/bare/time/key": "second"})
        lab.apply("--secrets", f"{lab.folder}/secrets")
        self.assertEqual(lab.files("time"), ["second"] * 2)
        lab.run("rollback", "--yes")
        self.assertEqual(lab.files("time") + lab.files(), ["first", "first", "one 1 [b0]", "one - [b0]"])
        self.assertNotIn("ignored", lab.run("hosts"))

    def test_a_corrupt_pin_refuses_everything(self):
        lab = self.lab.begin()
        pin = pathlib.Path(lab.agents[1].dir, "state/pin")
        pin.write_text(pin.read_text()[:-5])
        lab.set_value("two")
        self.assertIn("is corrupt", lab.apply(code=REFUSED))
        lab.pin(lab.agents[1], "--yes")
        lab.apply()
        lab.expect("two")

    def test_a_late_host_that_fails_its_own_value_keeps_its_backends(self):
        lab = self.lab.begin()
        lab.agents[0].stop()
        lab.write({"hosts/h1.yaml": "web:\n  own: deadly\n"})
        lab.apply(code=7)  # the only changed host is offline
        for _ in range(2):
            lab.agents[0].start("--services-from-store")
            until(LIMIT_S, "h1 fails", lambda: lab.hosts()["h1"]["state"] == "refused")
            lab.expect("one")
            lab.agents[0].stop()

    def test_all_kinds_of_values_give_the_files_of_an_unsigned_site(self):
        lab = self.lab
        lab.write({
            "site.conf": "clusters = production\nlarge_files = yes\nsecret = /nodes/\n",
            "values.yaml": 'web: {a: !template \'{{.host}}\', list: [1, no], nets: {"10.0.0.0/8": x, "/": y}}\n'
                           "on: yes\nnodes: {h1: {id: private1}, h2: {id: private2}}\n",
            "defaults.d/web.yaml": "web: {b: default}\n", "edge/values.yaml": "web: {c: edge}\n", "hosts/h2.yaml": "web: {list: []}\n",
            "web/conf.d/app.conf": lab.service("app", "/web, /nodes/{{.host}}", "live = /web/up\nwhen = /on"),
            "web/templates/app": '{{value "/web" | toJson}} {{getv (print "/nodes/" .host "/id")}} {{range groupHosts "web"}}{{.Name}}{{end}}'})
        lab.join("h1", "h2", groups="web,edge")
        lab.apply()
        before = lab.files("app.seen")
        lab.set_signers("ann")
        self.assertIn("--secrets /dev/null", lab.apply(code=1))
        lab.apply("--strict", "--secrets", "/dev/null")
        self.assertEqual(lab.files("app.seen"), before)
        self.assertIn("Version 2 is unchanged", lab.apply())
        self.assertNotIn("ignored", lab.run("hosts"))
        self.assertNotRegex(b"".join(lab.dump(SITE_KEYS + b"groups/").values()), b"private|mine")
        self.assertNotIn(b"private", b"".join(lab.dump(b"/_host/").values()))

    def test_a_host_with_the_most_groups(self):
        self.lab.join("h1", groups=",".join(["web", *(f"g{i}" for i in range(15))]))
        self.lab.set_signers("ann")
        self.lab.apply()
        self.lab.expect("one")


class Secrets(SignedCase):
    def setUp(self):
        super().setUp()
        self.lab.write({"site.conf": "clusters = production\nsecret = /web/a\n", "values.yaml": ""})
        self.lab.join("h1", "h2")
        self.lab.apply(*self.secrets("first"))
        self.lab.set_signers("ann", "bob")
        self.assertIn("Give them with --secrets", self.lab.apply(code=1))
        self.assertIn("Give it with --secrets", self.lab.apply("--secrets", "/dev/null", code=1))
        self.lab.apply(*self.secrets("first"))

    def secrets(self, text):
        path = pathlib.Path(self.lab.folder, "secrets.yaml")
        path.write_text(f"web:\n  a: {text}\n")
        return "--secrets", path

    def test_they_stay_and_come_back(self):
        lab = self.lab
        self.assertIn("is unchanged", lab.apply(by="bob"))
        self.assertIn("is unchanged", lab.apply(*self.secrets("first")))
        lab.apply(*self.secrets("second"), by="bob")
        self.assertIn("Version 3 was signed by bob", lab.run("rollback", "--yes", "--keep-secrets"))
        lab.expect("second")
        lab.run("rollback", "2", by="bob")
        lab.expect("first")
        self.assertIn("is unchanged", lab.apply())

    def test_the_secrets_of_a_removed_signer_must_be_given_again(self):
        lab = self.lab
        lab.apply(*self.secrets("second"), by="bob")
        lab.set_signers("ann")
        self.assertIn("Give them with --secrets", lab.apply("--write-first", "--no-plan", code=1))
        lab.apply(*self.secrets("third"))
        lab.expect("third")

    def test_prune_deletes_the_last_secret(self):
        self.lab.write({"defaults.d/a.yaml": "web:\n  a: default\n"})
        self.assertIn("add --prune to --secrets", self.lab.apply("--secrets", "/dev/null"))
        self.lab.expect("first")
        self.lab.apply("--secrets", "/dev/null", "--prune")
        self.lab.expect("default")

    def test_a_lost_secret_stops_the_rollback_or_stays(self):
        lab = self.lab
        lab.write({"values.yaml": "web:\n  b: more\n"})
        lab.apply(*self.secrets("second"))
        lab.root("compact", str(lab.revision()))
        lab.root("user", "delete", "_old_secrets")
        self.assertFalse(json.loads(lab.run("rollback", "--yes", "-o", "json", code=1))["written"])
        lab.run("rollback", "--yes", "--keep-secrets")
        lab.expect("second")


class SignersFile(unittest.TestCase):
    def setUp(self):
        self.site = SiteFolder(self, "text").write({"site.conf": "clusters = staging, production\n"})
        self.ann, self.bob = (make_key(self.site.folder / name) for name in ("ann", "bob"))

    def test_it_is_read_as_people_save_it(self):
        clean = self.ann + self.bob
        with SignedLab(keys=self.site.folder) as lab:
            for saved in (clean, clean.replace("\n", "\r\n"), clean.replace("\n", "\r"), clean.encode("utf-16"), clean.strip(),
                          f"\ufeff{self.ann}\ufeff{self.bob}", f"# team\n\n  {self.ann}\t\n{clean}",
                          f'ann {self.ann[:-4]}\n"bob" namespaces="git,decree" {self.bob[:-4]}laptop',
                          f'no-pty,No-X11-Forwarding {self.ann}restrict,environment="A=\\"b, c" {self.bob}',
                          clean.replace(" ", "\t").replace("\n", " \n")):
                lab.write({"signers": saved})
                self.assertIn("(ann, bob)", lab.apply(by=None, code=MISTAKE))

    def test_a_mistake_has_its_place_and_remedy(self):
        folder = self.site.folder
        for line, cause in ((self.bob[:50], "cut off"), (self.bob.strip() + self.ann, "two keys"), ("this is bob " + self.bob, "not a line of a .pub"),
                            ((folder / "bob").read_text(), "private key"), ("ssh-dss AAAAB3NzaC1kc3M=", "type ssh-dss.*-t ed25519"),
                            (make_key(folder / "r", "-t", "rsa", "-b", "1024"), "2048 bits")):
            self.assertRegex(self.site.write({"signers": self.ann + line}).run("check", code=MISTAKE), f"signers:2: .*{cause}")
        self.assertIn("has no key", self.site.write({"signers": "# nobody\n"}).run("check", code=MISTAKE))
        self.assertIn("clusters = production", self.site.write({"signers": self.ann, "site.conf": ""}).run("check", code=MISTAKE))
        self.assertIn("signers.txt is not part", self.site.write({"signers": None, "signers.txt": self.ann}).run("check"))

    def test_no_limit_is_dropped_among_other_options(self):
        chance = random.Random(1)
        for limit in ('from="10.0.0.0/8"', 'command="ssh-rsa AAAA x"', "cert-authority", "Verify-Required", 'valid-before="20300101"',
                      'expiry-time="20300101"', 'namespaces="git"', 'namespaces="*,!decree"', "@revoked", "future=1"):
            for principal in "", "bob@example.org ":
                options = [limit, *chance.sample(["no-pty", 'environment="A=b, c"', 'namespaces="decree"'], chance.randrange(3))]
                chance.shuffle(options)
                self.site.write({"signers": f"{self.ann}{principal}{','.join(options)} {self.bob}"})
                self.assertRegex(self.site.run("check", code=MISTAKE), f"signers:2: .*the option {limit.split('=')[0]}")

    def test_a_key_for_a_single_cluster(self):
        with SignedLab() as lab:
            lab.set_signers("ann")
            lab.write({"site.conf": "clusters = staging, production\n", "clusters/staging.signers": lab.public_key("intern"),
                       "clusters/production.signers": lab.public_key("ci")})
            self.assertIn("(ann, ci)", lab.apply("--to", "production", by="intern", code=MISTAKE))
            lab.apply("--to", "production", by="ci")
            self.assertIn("choose with --to", lab.run("rollback", "1", code=MISTAKE))
