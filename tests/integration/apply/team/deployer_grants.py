"""A deployer grants and revokes what groups read, and changes nothing else about users and roles."""

import http.client
import json
import re
import shlex
import ssl
import unittest

from cluster import Client, Refused, b64, decree, etcdctl, until
from hazards import commit_rewritten
from secure_lab import flags
from site_lab import LIMIT_S, REFUSED, SiteLab

DENIED = 4
ALLOWED = ["/web/a", "--prefix /web/", "/web/a /web/c", "--prefix /web/{{.host}}/", "--prefix _decree/announce/shop/"]
FOREIGN = ["/web", "--prefix /web", "--prefix /", "/web/ /web1", "/wea /web/x", "--from-key /web/", "/db/password", "--prefix /{{.host}}/",
           "--prefix /own/{{.host}}/", "--prefix /written/", "--prefix _decree/", "--prefix _decree/hosts/", "--prefix _decree/announce/",
           "--prefix _decree/announce/shop", "_decree/announce/shop/ _decree/z", "--prefix _decree/announce/a/b/",
           "--prefix _decree/site/groups/web/", "--prefix ''", "--prefix other/"]
OTHER_CHANGES = ["role grant-permission _group:web write /web/a", "role grant-permission _group:web readwrite /web/a",
                 "role grant-permission _group:web readwrite --prefix _decree/announce/shop/",
                 "role grant-permission _group:web read /web/both", "role revoke-permission _group:web /web/both",
                 *(f"role grant-permission {role} read /web/a" for role in ("_group:", "_group:new", "_deploy", "root", "host:a", "own")),
                 "role revoke-permission _group: _decree/site/", "role add _group:new", "role add plain", "role delete _group:web",
                 "role revoke-permission _group:web --prefix /_group/web/", "role delete _group:", "user add eve --no-password", "user delete host:a", "user grant-role ci root",
                 "user grant-role ci _group:web", "user revoke-role host:a _group:web", "auth disable"]


class Team(unittest.TestCase):
    def begin(self, lab):
        self.lab = lab
        lab.join("a")
        commit_rewritten(lab.site)
        lab.apply()
        lab.root("program", "add", "ci", f"{lab.folder}/ci", "--write", "/spare")
        self.ci = flags(f"{lab.folder}/ci/credentials")
        self.root("user grant-role ci _deploy", "role add own", "user grant-role ci own", "role grant-permission own readwrite --prefix /web/")

    def root(self, *lines):
        for line in lines:
            self.lab.root(*shlex.split(line))

    def follow_advice(self, *words):
        """Root pastes the commands once."""
        self.root(*re.findall(r"(?m)^  decree (.*)", self.lab.apply(*words, user=self.ci, code=DENIED)))
        self.lab.apply(*words, user=self.ci)

    def reads(self, key, user=None):
        done = decree("get", key, *(user or flags(self.lab.agents[0].credentials)), endpoints=self.lab.store.url)
        return "permission denied" not in done.stderr

    def add_secret_beside_a_value(self):
        """Returns the flags of the apply that brings it."""
        lab = self.lab
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("keys = /web\n", "")})
        commit_rewritten(lab.site)
        lab.apply()
        lab.write({"site.conf": "secret = /web/password\n", "../secrets.yaml": "web/password: horse-battery\n"})
        return "--secrets", f"{lab.folder}/secrets.yaml"


class Grants(Team):
    def setUp(self):
        self.begin(self.enterContext(SiteLab()))

    def both_apis(self, line):
        words = [*self.ci, *shlex.split(line)]
        return decree(*words, endpoints=self.lab.store.url), etcdctl(self.lab.store.url, *words)

    def test_many_edits_in_a_call_have_the_same_limits(self):
        def edit(words, *edits):
            tls = ssl.create_default_context(cafile=words[words.index("--cacert") + 1])
            tls.load_cert_chain(words[words.index("--cert") + 1], words[words.index("--key") + 1])
            with Client(self.lab.store.client_port, host=self.lab.store.host, tls=tls) as client:
                grants = [{"grant": {"name": role, "perm": {"key": b64(key)}}} for role, key in edits]
                return int(client.call("/v3/site/edit-roles", {"edits": grants}).get("done", 0))

        self.assertEqual(edit(self.ci, ("_group:web", "/web/x"), ("_group:web", "/db/password"), ("_group:web", "/web/y")), 1)
        self.assertEqual(edit(self.ci, ("own", "/web/z")), 0)
        self.assertEqual(re.findall(r"/web/[xyz]|/db/password", self.lab.root("role", "get", "_group:web")), ["/web/x"])
        self.assertRaises(Refused, edit, flags(self.lab.agents[0].credentials), ("_group:web", "/web/y"))

    def test_the_advice_for_a_rollback_grants_no_unchanged_secret(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /db/password\n"})
        lab.apply("--secrets", "-", stdin=None, input="db/password: horse-battery\n")
        lab.write({"values.yaml": "web/a: one\ncdn/ttl: 5\n"})
        lab.apply()
        said = lab.run("rollback", "--yes", user=self.ci, code=DENIED)
        self.root(*re.findall(r"(?m)^  decree (.*)", said))
        lab.run("rollback", "--yes", user=self.ci)
        self.assertEqual(("--keep-secrets" in said, self.reads("/db/password", self.ci)), (False, False))

    def test_the_two_kinds_of_permissions_come_and_go(self):
        self.root("token create --agent --group db")
        before = self.lab.root("role", "get", "_group:db")
        for keys in ALLOWED:
            self.assertEqual([done.stderr for done in self.both_apis(f"role grant-permission _group:db read {keys}")], ["", ""])
            self.assertNotEqual(self.lab.root("role", "get", "_group:db"), before)
            self.lab.run(*shlex.split(f"role revoke-permission _group:db {keys}"), user=self.ci)
            self.assertEqual(self.lab.root("role", "get", "_group:db"), before)

    def test_each_other_change_is_denied(self):
        self.root("role grant-permission own read --prefix /own/{{.host}}/", "role grant-permission own write --prefix /written/",
                  "role grant-permission own read --prefix other/", "role grant-permission _group:web readwrite /web/both")
        before = self.lab.store.call("/v3/auth/status", {})["authRevision"]
        changes = [f"role {verb} {keys}" for keys in FOREIGN for verb in ("grant-permission _group:web read", "revoke-permission _group:web")]
        for line in changes + OTHER_CHANGES:
            for done in self.both_apis(line):
                self.assertRegex(done.stderr, "permission denied|invalid auth management", done.args)
        for line in "token create --agent --group web", "token create --for eve", "group remove web a":
            self.lab.run(*line.split(), user=self.ci, code=DENIED)
        self.assertEqual(self.call("POST", "/v3/auth/user/changepw", {"name": "root", "password": "x"}), 403)
        self.assertEqual(self.lab.store.call("/v3/auth/status", {})["authRevision"], before)

    def call(self, method, path, body):
        tls = ssl.create_default_context(cafile=self.ci[1])
        tls.load_cert_chain(self.ci[3], self.ci[5])
        connection = http.client.HTTPSConnection(self.lab.store.host, self.lab.store.client_port, context=tls)
        self.addCleanup(connection.close)
        connection.request(method, path, json.dumps(body))
        return connection.getresponse().status

    def test_the_v2_api_leaves_roles_to_root(self):
        self.lab.store.stop()
        self.lab.store.up("--enable-v2")
        self.assertEqual(self.call("PUT", "/v2/auth/roles/_group:web", {"role": "_group:web", "grant": {"kv": {"read": ["/db/*"]}}}), 401)
        self.assertFalse(self.reads("/db/password"))

    def test_it_needs_the_role(self):
        self.root("user revoke-role ci _deploy")
        self.lab.run("role", "grant-permission", "_group:web", "read", "/web/a", user=self.ci, code=DENIED)

    def test_access_narrows_before_a_plan_has_the_secret(self):
        lab, secrets = self.lab, self.add_secret_beside_a_value()
        self.assertIn("must lose a permission", lab.run("plan", str(lab.site), *secrets, user=self.ci, code=6))
        lab.run("plan", str(lab.site), "--yes", *secrets, user=self.ci)
        lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}\n'})
        look = shlex.join([lab.store.attempt("version").args[0], "get", "/web/password", *flags(lab.agents[0].credentials), "--endpoints", lab.store.url])
        self.assertIn("permission denied", lab.apply(*secrets, "--gate", look, user=self.ci, code=REFUSED))
        lab.run("put", "/web/a", "two")
        until(LIMIT_S, "the host has its keys again", lambda: lab.files() == ["v1 two"])
        lab.apply(*secrets, user=self.ci)
        lab.run("rollback", "--yes", "--keep-secrets", user=self.ci)
        self.assertEqual((lab.files(), self.reads("/web/password")), (["v1 two"], False))

    def test_the_advice_grants_no_secret_that_the_apply_does_not_need(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /db/password\nsecret = /keys/\n", "../secrets.yaml": "{db/password: horse-battery, keys/a: staple-staple}"})
        lab.apply("--secrets", f"{lab.folder}/secrets.yaml")
        lab.write({"values.yaml": "{web/a: one, db: {host: db1, ports: [1, 2]}}", "web/conf.d/app.conf": lab.service("app", "/web, /db/host")})
        lab.write({"../secrets.yaml": "keys/b: battery-horse"})
        self.follow_advice("--secrets", f"{lab.folder}/secrets.yaml")
        self.assertEqual([self.reads(key, self.ci) for key in ("/db/host", "/db/password", "/keys/a")], [True, False, False])

