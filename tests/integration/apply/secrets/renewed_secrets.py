"""Secrets beside the site: their shapes, their defaults, renewals and reverts."""

import json
import pathlib
import subprocess
import unittest

from cluster import until
from secure_lab import flags
from site_folder import KEY
from site_lab import LIMIT_S, SiteLab

OWNER, GUEST = {"login": "owner", "admin": True}, {"login": "guest", "pin": "007"}


class Secrets(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.join("a")
        self.lab.write({"site.conf": "secret = /web/pw\n", "web/templates/app": '{{value "/web" | toJson}}'})

    def supply(self, secret, *words, **more):
        return self.lab.apply("--secrets", "-", *words, stdin=None, input=json.dumps({"web": {"pw": secret}}), **more)

    def greet(self, word):
        self.lab.write({"values.yaml": f"web: {{a: {word}}}\n"})

    def live(self, name="pw"):
        return json.loads(self.lab.files()[0]).get(name)

    def renew(self, secret, key="/web/pw"):
        self.lab.run("put", key, "--file", "-", "--wait", stdin=None, input=secret)

    def test_lists_and_booleans_outlast_applies_and_come_back_with_a_revert(self):
        lab = self.lab
        self.supply([OWNER, GUEST])
        self.greet("two")
        lab.apply()
        self.assertEqual(self.live(), [OWNER, GUEST])
        lab.run("site", "export", f"{lab.folder}/copy", "--with-secrets")
        self.assertIn("- admin: true", pathlib.Path(lab.folder, "copy/values.yaml").read_text())
        self.assertNotIn("warning", self.supply([GUEST]))
        self.assertEqual(self.live(), [GUEST])
        self.supply([])
        self.greet("three")
        lab.apply()
        self.assertEqual(self.live(), [])
        lab.run("rollback", "1")
        self.assertEqual(self.live(), [OWNER, GUEST])
        self.renew("false", "/web/pw/0/admin")
        self.assertEqual(self.live()[0]["admin"], False)
        self.assertIn("conflict /web/pw/0/admin", self.supply([GUEST], code=1))

    def test_a_shorter_marked_list_of_the_site_mixes_no_items(self):
        for accounts in [OWNER, GUEST], [GUEST], []:
            self.lab.write({"values.yaml": json.dumps({"web": {"pw": accounts}})})
            self.lab.apply()
            self.assertEqual(self.live(), accounts)

    def test_a_default_never_replaces_a_secret(self):
        lab = self.lab
        lab.write({"defaults.d/app.yaml": "web: {pw: changeme}\n"})
        lab.apply()
        self.assertEqual(self.live(), "changeme")
        self.assertNotIn("warning", self.supply("supplied"))
        lab.write({"defaults.d/app.yaml": "web: {pw: other}\n"})
        lab.apply("--overwrite")
        self.assertEqual(self.live(), "supplied")
        self.assertEqual(lab.run("site", "diff", str(lab.site)), "Nothing differs.\n")
        self.assertIn("older value of the secret /web/pw", lab.run("rollback", "1"))
        self.assertEqual(self.live(), "changeme")
        self.renew("put")
        lab.allow_undone_changes()
        for words in (), ("--overwrite",):
            lab.apply(*words)
            self.assertEqual(self.live(), "put")

    def test_a_revert_names_an_older_secret_or_keeps_the_current_secret(self):
        lab = self.lab
        self.supply("hunter-one")
        self.greet("two")
        self.supply("hunter-two")
        self.assertIn("change   /web/pw  (secret)", lab.run("site", "diff", "1", "2", code=1))
        self.assertNotIn("warning", lab.run("rollback", "1", "--keep-secrets"))
        self.assertEqual((self.live("a"), self.live()), ("one", "hunter-two"))
        self.assertNotIn("/web/pw", lab.run("site", "diff", "2", "3", code=1))
        told = lab.run("rollback", "1")
        self.assertRegex(told, "older value of the secret /web/pw.*--keep-secrets")
        self.assertEqual((self.live(), "hunter" in told, lab.run("site", "diff", "1", "4")), ("hunter-one", False, "Nothing differs.\n"))

    def test_a_deployer_needs_no_permission_for_secrets_that_stay(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /web/pw\nsecret = /db/\n", "defaults.d/db.yaml": "db: {pw: changeme, unset: changeme}\n"})
        lab.apply("--secrets", "-", stdin=None, input="db: {pw: real, other: real}\n")
        lab.root("program", "add", "ci", f"{lab.folder}/ci", "--write", "/web,/_group,/_host")
        lab.root("user", "grant-role", "ci", "_deploy")
        user = flags(f"{lab.folder}/ci/credentials")
        self.greet("two")
        lab.apply(f"--base={lab.versions()[0]}", user=user)
        self.assertEqual(self.live("a"), "two")
        lab.run("rollback", "--yes", user=user)
        self.assertEqual([lab.value(f"/db/{name}") for name in ("pw", "other", "unset")], ["real", "real", "changeme"])
        lab.write({"defaults.d/db.yaml": "db: {pw: changeme, unset: new}\n"})
        self.assertIn("/db/unset", lab.apply(user=user, code=4))

    def test_secrets_come_from_age_through_a_pipe(self):
        key = f"{self.lab.folder}/key"
        subprocess.run(["age-keygen", "-o", key], check=True, capture_output=True)
        sealed = subprocess.run(["age", "-e", "-a", "-i", key], input=b"web: {pw: hunter2}\n", check=True, capture_output=True).stdout
        for text, code in (sealed, 0), (b"corrupt", 2):
            plain = subprocess.run(["age", "-d", "-i", key], input=text, check=False, capture_output=True).stdout.decode()
            self.lab.apply("--secrets", "-", "--prune", stdin=None, input=plain, code=code)
            self.assertEqual(self.live(), "hunter2")

    def test_a_private_key_in_files_is_never_printed(self):
        lab = self.lab
        lab.write({"web/conf.d/key.conf": f"[file k]\ncopy = k\ndest = {lab.folder}/{{{{.host}}}}/k\nmode = 0600\n"})
        for key in KEY, KEY.replace("bm90", "b3Ro"):
            lab.write({"web/files/k": key})
            self.assertNotIn("IGEga2V5", lab.apply("--diff", "a"))
        self.assertNotIn("IGEga2V5", lab.run("site", "diff", code=1))

    def test_a_private_key_from_an_edit_on_the_host_is_never_printed(self):
        lab = self.lab
        lab.write({"web/templates/app": '{{value "/web/pw"}}port 80\n'})
        self.supply(KEY)
        pathlib.Path(lab.agents[0].dir, "app").write_text(KEY.replace("bm90", "aGFu") + "port 90\n")
        told = self.supply(KEY.replace("bm90", "b3Ro"), "--dry-run", "--diff", "a", code=1)
        self.assertIn("-(secret)\n+port 80\n", told)
        self.assertNotIn("IGEga2V5", told)

    def test_only_the_text_of_the_site_is_rendered_and_its_secret_is_masked(self):
        lab = self.lab
        lab.write({"defaults.d/app.yaml": "web:\n  url: !template 'db://{{value \"/web/pw\" | urlquery}}@{{value \"/web/a\"}}'\n"})
        self.assertNotIn("hunter", self.supply("a hunter", "--diff", "a"))
        self.renew("two", "/web/a")
        self.assertEqual(self.live("url"), "db://a+hunter@two")
        lab.root("put", "/web/url", '{{value "/web/pw"}}')
        until(LIMIT_S, "the put arrives as it is", lambda: self.live("url") == '{{value "/web/pw"}}')

    def test_a_service_that_has_left_keeps_its_defaults_and_references(self):
        lab = self.lab
        lab.write({"defaults.d/app.yaml": "web: {a: default, pw: changeme, b: !template '{{value \"/web/a\"}}!'}\n",
                   "defaults.d/other.yaml": "other: 1\n"})
        self.supply("real")
        lab.write({"web/conf.d/app.conf": None, "values.yaml": "", "defaults.d/app.yaml": "web: {a: default}\n"})
        self.assertIn("lacks the service web/app", self.supply("newer", code=1))
        self.assertEqual(json.loads(lab.files()[0]), {"a": "one", "b": "one!", "pw": "real"})
        lab.run("site", "export", f"{lab.folder}/copy")
        self.assertIn("!template", pathlib.Path(lab.folder, "copy/defaults.d/values.yaml").read_text())
