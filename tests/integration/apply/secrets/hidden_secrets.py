"""A secret neither shows nor changes in silence, and hides no mistake."""

import base64
import json
import pathlib
import random
import shutil
import string
import unittest

from cluster import until
from site_folder import write_files
from site_lab import LIMIT_S, REFUSED, SiteLab

PASSWORD = '{{value "/web/private/pw"}}'
SEALED = "ENC[AES256_GCM,data:AAAA,iv:AAAA,tag:AAAA,type:str]"
ENCRYPTED = [("sops --decrypt", f"web:\n  private:\n    pw: {SEALED}\nsops:\n  kms: []\n  mac: {SEALED}\n"),
             ("sops --decrypt", json.dumps({"data": SEALED, "sops": {"kms": None, "mac": SEALED}})),
             ("age -d", "-----BEGIN AGE ENCRYPTED FILE-----\nAAAA\n-----END AGE ENCRYPTED FILE-----\n"),
             ("ansible-vault view", "$ANSIBLE_VAULT;1.1;AES256\n3030\n")]


def secrets_of(seed):
    chance = random.Random(seed)

    def word(letters=string.ascii_letters, n=24):
        return "".join(chance.choices(letters, k=n))

    return [word(), word(string.digits), word(string.ascii_letters + string.punctuation, 40), word("äöüжя日本"),
            f"{word(n=2)};{word()} {word()}", f'{word()}"<\\{word()}', f"{word()}//{word()}/../{word()}",
            "\n".join(word(n=64) for _ in range(4)), f"{word()}\r\n\t{word()}", word(n=1500),
            json.dumps({word(): [word()]}), base64.b64encode(word().encode()).decode()]


class Secrets(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.folder = pathlib.Path(lab.folder)
        lab.write({"site.conf": "secret = /web/private/\n", "web/templates/app": f"port 80\npw {PASSWORD}\n"})

    def supply(self, typed):
        write_files(self.folder, {"secrets.yaml": f"web:\n  private:\n    pw: {typed}\n"})
        return "--secrets", f"{self.folder}/secrets.yaml"

    def check(self, *words, code):
        return self.lab.run("check", str(self.lab.site), "--strict", *words, code=code)

    def assert_hidden(self, secret, said):
        data, text = secret.encode(), said.encode()
        self.assertEqual([data[i:i + 8] for i in range(len(data) - 7) if data[i:i + 8] in text], [], said)

    def test_no_run_of_a_secret_shows_when_a_program_quotes_it(self):
        lab, file = self.lab, f"{self.folder}/a/app"
        quote = f"! grep -q fails {file} || {{ cat {file}; cut -b7- {file}; fold -w13 {file}; false; }}"
        lab.join("a")
        for i, secret in enumerate(secrets_of(1)):
            lab.write({"web/conf.d/app.conf": f"[service]\nshell = yes\n{('check', 'reload')[i % 2]} = {quote}\n"
                                              f"report_output = {'no' if i % 3 else 'yes'}\n"
                                              f"[file main]\nsrc = app\ndest = {file}\nkeys = /web\n",
                       "web/templates/app": f'fails {PASSWORD}\n{{{{value "/web/private/pw" | toJson}}}}\n'})
            said = lab.apply(*self.supply(json.dumps(secret)), "--diff", "a", code=REFUSED)
            why = lab.store.attempt("why").stdout
            self.assertRegex(said + why, r"[^+]fails \(secret\)")
            for words in "status", "hosts show a", "site log -o json", "log", "get --prefix _decree/":
                said += lab.store.attempt(*words.split(), errors="replace").stdout
            self.assert_hidden(secret, said + why)

    def test_no_run_of_a_secret_shows_when_a_template_fails(self):
        lab = self.lab
        lab.join("a")
        shutil.copytree(lab.site, self.folder / "old")
        for secret in secrets_of(2):
            flags = self.supply(json.dumps(secret))
            for failure in 'value (print "/web/" %s)', 'getv (print "/web/" (slice %s 3))', "len (atoi %s)", "index (json %s) 1 2 3":
                lab.write({"web/templates/app": "{{" + failure % '(value "/web/private/pw")' + "}}"})
                said = self.check(*flags, code=2) + lab.apply(*flags, "--dry-run", code=REFUSED)
                said += lab.run("site", "diff", f"{self.folder}/old", str(lab.site), "--rendered", *flags, code=2)
                self.assert_hidden(secret, said)
        self.assert_hidden("Walnut9926", lab.apply(*self.supply("{Walnut9926}"), code=2) + lab.root("site", "log"))

    def test_a_diff_hides_only_the_removed_lines_that_no_render_explains(self):
        lab = self.lab
        lab.join("a")
        lab.apply(*self.supply("Walnut9926"))
        write_files(self.folder, {"a/app": "port 80\npw ByHand4711\n"})
        lab.write({"web/templates/app": f"port 81\npw {PASSWORD}\n"})
        preview = "--dry-run", "--repair", "--diff", "a"
        self.assertIn("\n-port 80\n-(secret)\n+port 81\n+pw (secret)\n", lab.apply(*preview))
        self.assertIn("-pw ByHand4711\n+port 81\n+pw (secret)\n", lab.apply(*preview, "--with-secrets"))

    def test_a_value_that_has_become_a_secret_stays_hidden_in_the_log(self):
        lab = self.lab
        lab.write({"site.conf": "", "web/templates/app": '{{value "/web/a"}}'})
        for value in "first-password", "second-password":
            lab.write({"values.yaml": f"web/a: {value}"})
            lab.apply()
        self.assertIn("second-password", lab.run("site", "log", "2"))
        lab.run("secret", "add", "/web/a")
        for words in ("site", "log"), ("site", "log", "2"), ("log", "2"), ("site", "log", "2", "-o", "json"):
            self.assertNotIn("-password", lab.run(*words))

    def test_an_encrypted_file_is_refused_with_the_recipe(self):
        places = {"site/values.d/x.yaml": (), "x.yaml": ("--secrets", f"{self.folder}/x.yaml"),
                  "dir/web/private/pw": ("--secrets", f"{self.folder}/dir")}
        files = [(recipe, text.replace("\n", end).encode(encoding)) for recipe, text in ENCRYPTED
                 for end, encoding in (("\n", "utf-8"), ("\r\n", "utf-8-sig"), ("\r\n", "utf-16"))]
        for path, flags in places.items():
            (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
            for recipe, data in [*files, ("age -d", b"age-encryption.org/v1\n\0\xff")]:
                (self.folder / path).write_bytes(data)
                self.assertIn(recipe, self.lab.apply(*flags, code=2))
            (self.folder / path).unlink()
        self.check(*self.supply(json.dumps(ENCRYPTED[0][1])), code=0)

    def test_quotes_around_a_boolean_are_named(self):
        self.lab.write({"web/templates/app": '{{if value "/web/private/pw"}}on{{end}}'})
        self.assertNotIn("warning", self.lab.apply(*self.supply("no")))
        said = self.lab.apply(*self.supply('"no"'))
        self.assertIn("a boolean becomes a text", said)
        self.assertRegex(said, "warning: .*/web/private/pw .* counts as true")

    def test_only_a_file_that_has_read_something_unknown_is_excused(self):
        lab = self.lab
        second = "[file second]\nsrc = second\ndest = /etc/second\nkeys = /web\n"
        lab.write({"web/conf.d/app.conf": lab.service("app", more="live = /web/up") + second})
        for unknown in ('atoi (value "/web/private/pw")', 'index (ls "/web/private") 0', 'index (ls "/web/up") 0',
                        'len (value "/web").private.pw', 'atoi (getenv "N")', 'atoi (hostLabel "rack")'):
            for text, code in ('value "/web/a"', 0), ('value "/web/missing"', 2):
                with self.subTest(unknown=unknown, text=text):
                    lab.write({"web/templates/app": "{{%s}}" % unknown, "web/templates/second": "{{%s}}" % text})
                    self.assertIn("/web/missing" if code else "fails there too", self.check(code=code))

    def test_a_host_takes_no_bundle_with_another_digest(self):
        lab = self.lab
        lab.apply(*self.supply("Walnut9926"))
        stored = json.loads(lab.root("get", "--prefix", "_decree/site/groups/web/bundles/", "-o", "json"))["kvs"][0]
        (self.folder / "bundle").write_bytes(base64.b64decode(stored["value"]).replace(b"port 80", b"port 66"))
        lab.root("put", base64.b64decode(stored["key"]).decode(), "--file", f"{self.folder}/bundle")
        agent, = lab.join("a")
        until(LIMIT_S, "the agent complains", lambda: "does not match its digest" in agent.log(), 0.1)
        self.assertFalse((self.folder / "a/app").exists())
