"""put and del beside a signed site."""

import json
import unittest

from cluster import environment, until
from secure_lab import flags
from signed_lab import SignedLab
from site_lab import LIMIT_S, REFUSED


class Writes(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SignedLab())

    def add_hook(self):
        self.lab.root("program", "add", "hook", f"{self.lab.folder}/hook", "--write", "/web/")
        return flags(f"{self.lab.folder}/hook/credentials")

    def test_an_ignored_write_is_refused(self):
        lab, hook = self.lab, self.add_hook()
        lab.write({"site.conf": "clusters = production\nsecret = /web/key\nunsigned = /web/free/\n", "../secrets/web/key": "sesame"})
        lab.set_signers("ann")
        lab.apply("--secrets", f"{lab.folder}/secrets")
        before = lab.dump(b"/")
        for user in None, hook:
            for words in (("put", "/web/a", "two"), ("put", "/web/new", "x"), ("put", "/web/key", "renewed"), ("put", "/web/up/x", "b0 weight=2"),
                          ("del", "/web/a"), ("del", "/web/key"), ("del", "--prefix", "/web/"), ("put", "/_host/h1/web/own", "x")):
                self.assertRegex(lab.run(*words, user=user, code=1), "(?s)would ignore.*unsigned = /web/.*--force")
        lab.run("put", "/web/a", "two", "--wait", code=REFUSED)
        self.assertEqual(lab.dump(b"/"), before)
        for user in None, hook:
            for words in ("put", "/web/up/y", "[::1]:80"), ("put", "/web/free/a", "any; text"), ("del", "--prefix", "/web/up/"):
                lab.run(*words, user=user)
        for words in (("put", "/other", "a b"), ("put", "/web/new", "x", "--force"), ("del", "/web/new"), ("del", "/web/a", "--force"),
                      ("put", "/web/a", "one"), ("put", "/web/key", "sesame")):
            lab.run(*words)

    def test_the_advice_fits_the_key(self):
        lab = self.lab
        lab.write({"web/conf.d/other.conf": lab.service("other", keys="/web/up/x"), "web/templates/other": '{{getv "/web/up/x" ""}}'})
        lab.set_signers("ann")
        lab.apply()
        self.assertIn("live only in some services", lab.run("put", "/web/up/x", "b1"))
        self.assertEqual(lab.run("put", "/web/up/y", "b1"), "OK\n")
        told = lab.run("put", "/_host/h1/.site/list", "x", code=1)
        self.assertIn("decree apply derives", told)
        self.assertNotIn("unsigned =", told)

    def test_an_unsigned_site_costs_no_request_and_no_denial(self):
        lab, hook = self.lab, self.add_hook()
        lab.apply()
        laptop = environment(HOME=str(lab.home))
        lab.run("login", lab.store.token("--for", "ann", "--role", "root"), env=laptop)
        for more in {}, {"env": laptop}, {"user": [*hook, "--endpoints", f"{lab.store.url},{lab.store.url}"]}:
            for words in ("del", "/web/a", "--debug"), ("put", "/web/a", "two", "--debug"):
                self.assertEqual(lab.run(*words, **more).count("> POST"), lab.run(*words, "--force", **more).count("> POST"))
        self.assertNotIn("denied", lab.run("log", "--audit"))
        guarded, plain = (json.loads(lab.run("put", "/web/a", "x", "--prev-kv", "-o", "json", *more)) for more in ([], ["--force"]))
        self.assertEqual((list(guarded), list(guarded["header"])), (list(plain), list(plain["header"])))

    def test_a_person_with_few_permissions_is_denied_the_comparison_only_once(self):
        lab, laptop = self.lab, environment(HOME=str(self.lab.home))
        lab.root("role", "add", "web")
        lab.root("role", "grant-permission", "web", "write", "--prefix", "/web/")
        lab.run("login", lab.store.token("--for", "bob", "--role", "web"), env=laptop)
        for value in "abc":
            self.assertEqual(lab.run("put", "/web/a", value, env=laptop), "OK\n")
        self.assertEqual((lab.value("/web/a"), lab.run("log", "--audit").count("denied")), ("c", 1))

    def test_a_live_key_keeps_its_last_plain_value(self):
        lab = self.lab.begin()

        def expect(value, backends):
            until(LIMIT_S, f"the hosts have {backends}", lambda: lab.files() == [f"{value} {own} {backends}" for own in ("mine", "-")])

        lab.expect("one")
        lab.run("put", "/web/up/x", "b1 weight=2", "--force", "--wait", code=REFUSED)
        lab.run("put", "/web/up/y", "c1")
        expect("one", "[b1][c1]")
        lab.agents[0].stop()
        lab.agents[0].start("--services-from-store")
        lab.run("put", "/web/up/y", "c2")
        expect("one", "[b1][c2]")
        lab.agents[0].stop()
        lab.set_value("two")
        lab.apply()
        lab.agents[0].start("--services-from-store")
        expect("two", "[b1][c2]")
        self.assertNotRegex("".join(lab.files("app.seen")), r" \[c|weight")
        lab.run("del", "/web/up/x")
        expect("two", "[c2]")
