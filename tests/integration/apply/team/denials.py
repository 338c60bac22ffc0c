"""A denial has a single remedy, for the name that the user has typed, and that remedy works."""

import json
import pathlib
import shlex
import subprocess
import unittest

from cluster import decree, environment
from site_lab import SiteLab

DENIED = 4


class Denials(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def login_of(self, agent):
        conf = pathlib.Path(self.lab.folder, f"{agent.name}.conf")
        conf.write_text(f"[agent]\nname = {agent.name}\nendpoints = {self.lab.store.url}\nstate-dir = {agent.dir}/state\n",
                        encoding="ascii")
        return environment(DECREE_CONFIG_FILE=str(conf), HOME=self.lab.folder)

    def login_with_role(self, user, role):
        word = self.lab.root("token", "create", "--for", user, "--role", role, "--print").strip()
        return environment(DECREE_LOGIN=word, HOME=self.lab.folder)

    def denial(self, login, line):
        done = decree(*shlex.split(line), env=login)
        self.assertEqual(done.returncode, DENIED, f"{line}: {done.stderr}")
        self.assertNotIn("etcdserver", done.stderr)
        return done.stderr.splitlines()

    def follow_remedy(self, login, line):
        said = self.denial(login, line)
        self.assertEqual(len(said), 2, f"{line}: {said}")
        remedy = said[1]
        for step in remedy.split(" && "):
            self.lab.root(*shlex.split(step)[1:])
        done = decree(*shlex.split(line), env=login)
        self.assertIn(done.returncode, (0, 1), f"{line}, after {remedy}: {done.stderr}")

    def test_each_remedy_works_for_each_kind_of_login(self):
        lab = self.lab
        (grouped,), (single,) = lab.join("web1"), lab.join("db1", groups=None, allows=())
        logins = self.login_of(grouped), self.login_of(single), self.login_with_role("ann", "_read")
        for login in logins:
            for line in ("lock migrate -- true", "lock --group reboot -- true", "elect 'the primary' me -- true",
                         "once report --every 1h -- true", "locks old.", "get /db/password", "get --prefix /shop/",
                         "put /count 1", "del --prefix /tmp/", "export /lb/"):
                self.follow_remedy(login, line)
            self.denial(login, "get /db/password2")
        lab.apply()
        self.assertEqual(decree("get", "/db/password", env=logins[0]).returncode, 1)

    def test_no_host_is_advised_to_take_the_values_of_other_hosts(self):
        login = self.login_of(self.lab.join("web1")[0])
        for line in "get --prefix /", "get /_host/db1/password", "watch --prefix /_group/", "put _decree/hosts/db1 x", "hosts":
            advice = "\n".join(self.denial(login, line))
            self.assertIn("its agent's permissions", advice)
            self.assertNotIn("grant", advice)

    def test_the_grant_of_a_group_serves_future_hosts_and_outlasts_applies(self):
        lab = self.lab
        lab.join("web1")
        lab.apply()
        self.assertIn("no group wbe", lab.run("hosts", "grant", "--group", "wbe", "/app/", code=1))
        self.assertNotIn("wbe", lab.root("role", "list"))
        for words in "/app/", "web1 /app/ --group web", "--group web app", "--group web /app/ --for ann":
            lab.run("hosts", "grant", *words.split(), code=2)
        lab.root("put", "/app/workers", "8")
        self.assertEqual(json.loads(lab.root("hosts", "grant", "--group", "web", "/app/", "-o", "json"))["role"], "_group:web")
        lab.write({"web/conf.d/app.conf": lab.service("app", keys="/other"), "web/templates/app": "v2\n"})
        lab.apply()
        login = self.login_of(lab.join("web2")[0])
        self.assertEqual(decree("get", "--raw", "/app/workers", env=login).stdout, "8")
        self.denial(login, "get /web/a")
        for keys in "/app", "--prefix /app/", "--prefix _decree/rollouts/app/", "--prefix _decree/turns/app/":
            lab.root("role", "revoke-permission", "_group:web", *keys.split())
        self.assertNotIn("/app", lab.root("role", "get", "_group:web"))

    def test_a_deployer_gets_a_login_before_the_first_host_joins(self):
        lab = self.lab
        login = self.login_with_role("ci", "_deploy")
        lab.root("role", "add", "values")
        lab.root("role", "grant-permission", "values", "readwrite", "--prefix", "/")
        lab.root("user", "grant-role", "ci", "values")
        lab.join("web1")
        done = decree("apply", str(lab.site), "--yes", env=login)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(lab.files(), ["v1 one"])

    def test_an_empty_login_stops_each_command_that_needs_the_store(self):
        login = self.lab.command_environment() | {"DECREE_LOGIN": ""}
        done = decree("put", "/a", "1", env=login)
        self.assertEqual(done.returncode, 2)
        self.assertIn("DECREE_LOGIN is empty", done.stderr)
        self.assertIsNone(self.lab.value("/a"))
        self.assertEqual(decree("check", str(self.lab.site), env=login).returncode, 0)

    def test_git_takes_no_key_of_a_program(self):
        checkout = pathlib.Path(self.lab.folder, "checkout")
        subprocess.run(["git", "init", "-q", checkout], check=True)
        self.lab.root("program", "add", "shop", f"{checkout}/shop", "--read", "/shop/")
        self.assertTrue((checkout / "shop/credentials/own.key").exists())
        self.assertEqual(subprocess.check_output(["git", "-C", checkout, "add", "--dry-run", "."]), b"")


if __name__ == "__main__":
    unittest.main()
