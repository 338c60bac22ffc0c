"""The short commands, inferred keys, the causes of failures, and logins, as a person types them."""

import json
import os
import pathlib
import pty
import re
import subprocess
import tempfile
import unittest

import machine
from cluster import environment, program
from site_folder import write_files
from site_lab import REFUSED, SiteLab


class Typing(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def sh(self, script, code=0, stdin=subprocess.DEVNULL, **variables):
        path = f"{os.path.dirname(program('decree'))}:{os.environ['PATH']}"
        done = subprocess.run(["sh", "-ec", script], cwd=self.home, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env={**environment(**variables), "PATH": path, "HOME": str(self.home), "XDG_CONFIG_HOME": ""}, check=False)
        self.assertEqual(done.returncode, code, f"{script}\n{done.stdout}")
        return done.stdout

    def answering(self, answer, script, code=0):
        ours, theirs = pty.openpty()
        with open(ours, "wb", buffering=0) as keyboard, open(theirs, "rb") as terminal:
            keyboard.write(answer)
            return self.sh(script, code, terminal)


class WithoutCluster(Typing):
    def test_the_site_is_here_or_in_site(self):
        self.assertIn("decree init", self.sh("touch values.yaml; decree apply", 2))
        self.assertIn("decree apply\n", self.sh("decree init"))
        for place in ".", "site":
            self.assertIn("==> /etc/nginx/conf.d/hello.conf <==\nserver {", self.sh(f"cd {place}; decree check --strict; decree render"))
        self.assertIn("1 file checked", self.sh("cp -r site/web old; decree check; rm -r old"))
        self.assertIn("(lb, web); choose with --group", self.sh("cd site; rm site.conf; cp -r web lb; decree render", 2))
        self.assertIn("hello from lb1", self.sh("decree render --group lb --host lb1"))

    def test_render_masks_secrets(self):
        write_files(self.home, {"site.conf": "secret = /db/\n", ".secrets": "db/password: hunter2222\n",
                                "a/conf.d/a.conf": "[file a]\nsrc = a\ndest = /a\n", "a/templates/a": 'is {{value "/db/password"}}\n'})
        self.assertEqual(json.loads(self.sh("decree render --secrets - -o json <.secrets"))["contents"], {"/a": "is (secret)\n"})

    def test_habits_get_the_right_hint(self):
        self.sh("decree init")
        for words, hint in (("logs web1", "decree why"), ("diff site", "decree plan"), ("revert", "decree rollback"),
                            ("logout", "~/.config/decree"), ("validate", '"check"')):
            self.assertIn(hint, self.sh(f"decree {words}", 2))
        for braces in "{{ env }}", "{{port}}", "{{ key | upper }}":
            self.assertIn("as in Jinja", self.sh(f"echo '{braces}' >site/web/templates/hello.conf.tmpl; decree check", 2))

    def test_keys_are_inferred_in_any_saved_file_but_never_guessed(self):
        conf = "[service]\nlive = /env\n[file a]\nsrc = a\n\ndest = /a\n[file b]\nsrc = a\ndest = /b\n  [file c]\nsrc = a\ndest = /c"
        write_files(self.home, {"site/values.yaml": "env: prod\n", "site/g/templates/a": '{{value "/env"}}\n'})
        for saved in conf.encode(), conf.replace("\n", "\r\n").encode("utf-8-sig"), conf.encode("utf-16"):
            write_files(self.home, {"site/g/conf.d/a.conf": saved})
            self.assertEqual(self.sh("decree render").count("prod"), 3)
        for call in 'value (printf "/env/%s" hostname)', 'ls "/"', 'gets "/*/a"', 'value "/_host/b/a"', 'value "/a,/b"', '"/a" | value':
            write_files(self.home, {"site/g/templates/a": '{{value "/env"}}{{' + call + "}}"})
            self.assertIn("no file has in its keys", self.sh("decree check", 2))


class WithCluster(Typing):
    def setUp(self):
        super().setUp()
        self.lab = self.enterContext(SiteLab())
        (self.home / "site").symlink_to(self.lab.site)

    def log_in(self, lab):
        self.sh(f"echo {lab.root('token', 'create', '--for', 'ann', '--role', 'root').split()[-1]} | decree login -")

    def without_keys(self):
        return {"web/conf.d/app.conf": self.lab.service("app").replace("keys = /web\n", "")}

    def test_inferred_keys_grant_no_secret_beside_them(self):
        lab = self.lab
        lab.join("a")
        self.log_in(lab)
        lab.root("secret", "add", "/mail/password")
        lab.write({**self.without_keys(), "site.conf": "secret = /db/private/\n", "values.yaml": "web/a: 1\ndb/host: 2\nmail/host: 3\n",
                   "web/templates/app": '{{value "/web/a"}}{{value "/db/host"}}{{value "/mail/host"}}{{range gets "/be/x/*"}}{{end}}'})
        said = self.answering(b"y\ny\n", "decree apply")
        self.assertRegex(said, r"(?s)grant .*/be/.*/db/host.*/mail/host.*/web/")
        self.assertNotRegex(said, r"(?m)^grant .*/db/(,|$)")
        self.assertIn("The hosts of the group web need to read the values in /web/.", said)
        self.assertEqual(lab.files(), ["123"])
        self.assertIn("Nothing would change", self.sh("decree plan"))
        self.assertIn("keys = /be,", self.sh("decree site export copy; cat copy/web/conf.d/app.conf"))

    @machine.needs("trials")
    def test_a_failed_plan_has_the_masked_words_of_its_check_once(self):
        lab = self.lab
        lab.join("a", "b", "c")
        self.log_in(lab)
        lab.write({"site.conf": "secret = /web/key\n"})
        self.sh("echo 'web/key: hunter2222' | decree apply --yes --secrets -")
        lab.write({"web/templates/app": 'bad {{value "/web/key"}} {{if eq hostname "c"}}here{{end}}\n'})
        for command, code in ("plan", REFUSED), ("why", 0), ("apply --yes", REFUSED):
            self.assertIn("a, b: the check of app says:\n    bad (secret) \nc: the check of app says:\n    bad (secret) here\n",
                          self.sh(f"decree {command}", code))
        self.assertIn("bad", json.loads(self.sh("decree plan -o json 2>/dev/null", REFUSED))["plan"]["outputs"][0]["output"])
        lab.write({"web/templates/app": "good\n"})
        self.assertNotIn("bad", self.sh("decree apply --yes >/dev/null; decree why"))

    def test_a_deployer_gets_all_missing_permissions_at_once(self):
        lab = self.lab
        lab.join("a")
        self.log_in(lab)
        login = lab.root("token", "create", "--for", "ci", "--role", "_deploy", "--print").strip()
        lab.write({**self.without_keys(), "site.conf": "secret = /tls/\n"})
        for values in "web/a: one\nenv: prod\n", "web/a: one\nenv: prod\nports: [1, 2]\ndebug: false\n":
            lab.write({"values.yaml": values, "web/templates/app": "".join(f'{{{{value "/{key}"}}}}\n' for key in re.findall(r"(.*): ", values))})
            apply = "echo 'tls/key: hunter2222' | decree apply --yes --secrets -"
            self.sh(self.sh(apply, 4, DECREE_LOGIN=login).split("Root can grant what is missing:")[1])
            self.sh(apply, DECREE_LOGIN=login)
        self.assertRegex(self.sh("decree rollback --yes", DECREE_LOGIN=login), "Fix the site too")
        self.assertRegex(self.sh("decree user delete ci"), r"(?s)tokens stay valid.* agent ")
        self.sh("decree token create --for bob --role rot", 4)
        self.assertNotIn("bob", self.sh("decree user list"))

    def test_no_command_guesses_the_cluster_in_silence(self):
        lab, staging = self.lab, self.enterContext(SiteLab())
        lab.join("a")
        self.log_in(staging)
        self.assertNotIn("cluster:", self.sh("decree site cluster staging"))
        self.log_in(lab)
        self.assertIn("cluster: https://", self.sh("decree site cluster production"))
        for text in "one", "two":
            lab.write({"site.conf": "clusters = production\n", "web/templates/app": text})
            self.assertIn("must name the one that it changes", self.sh("decree apply --yes", 2))
            self.assertIn("cluster: production", self.sh("decree apply --yes --to production"))
        self.assertIn("see decree --to staging hosts", self.sh("decree why a --to staging", 1))
        for command in "rollback", "apply", "restart app":
            self.assertIn("production? [y/N]", self.answering(b"\n", f"decree {command}", 1))
        self.assertEqual(lab.files(), ["two"])
        self.assertIn("Cluster: production", self.answering(b"y\ny\n", "decree rollback"))
        self.assertEqual(lab.files(), ["one"])
        self.sh("decree rollback 2", DECREE_TO="production")
        self.assertEqual(lab.files(), ["two"])


if __name__ == "__main__":
    unittest.main()
