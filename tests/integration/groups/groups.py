"""Groups: how hosts get into them, and who may read and write the keys of the site."""

import json
import shlex
import unittest

from cluster import Cluster, decree, until
from secure_lab import LIMIT_S, Agent, Lab, flags

SITE = "_decree/site/"


def current(**services):
    return json.dumps({"bundle": "0", "services": services})


class Case(unittest.TestCase):
    def allowed(self, done):
        self.assertEqual(done.returncode, 0, done.stderr)
        return done

    def refused(self, done, text="permission denied"):
        self.assertNotEqual(done.returncode, 0, done.args)
        self.assertIn(text, done.stderr)

    def readable(self, who, *keys):
        return [key for key in keys if who("get", key).returncode in (0, 1)]


class MemberDown(Case):
    def test_the_first_group_needs_only_a_majority(self):
        lab = self.enterContext(Lab(3))
        first, _, last = lab.found()
        last.stop()
        Agent(lab, "web1").start("--join", first.token("--agent", "--read", "/web/")).follows(first, "one")
        first.root("group", "add", "web", "web1")
        self.assertIn("web1", first.root("group"))


class Secured(Case):
    def setUp(self):
        self.lab = self.enterContext(Lab(1, ["--bcrypt-cost=4"]))
        self.m, = self.lab.found()
        self.root = self.m.root

    def value(self, key):
        return self.m.attempt("get", key, "--raw").stdout

    def groups(self):
        return {g["group"]: g["hosts"] for g in json.loads(self.root("group", "-o", "json"))["groups"]}

    def start(self, name, *words):
        return Agent(self.lab, name, f"{name}-{len(self.lab.agents)}").start(*words)

    def join(self, name, token, *words):
        """Returns the command `decree` of the new host."""
        agent = self.start(name, *words, "--join", token)
        until(LIMIT_S, f"{name} reports", lambda: self.value(f"_decree/hosts/{name}"), 0.2)
        return lambda *w, **more: decree(*flags(agent.credentials), *w, endpoints=self.m.url, **more)

    def cannot_join(self, name, token, text):
        agent = self.start(name, "--join", token)
        until(LIMIT_S, f"{name} is refused", lambda: text in agent.log())
        agent.stop()

    def user(self, name, *permission, role=None):
        self.root("user", "add", f"{name}:secret")
        if role is None:
            self.root("role", "add", name)
            self.root("role", "grant-permission", name, *permission)
        self.root("user", "grant-role", name, role or name)
        return lambda *w, **more: decree("--cacert", self.m.file("ca.crt"), "--user", f"{name}:secret", *w,
                                         endpoints=self.m.url, **more)

    def test_no_range_of_keys_lets_a_user_or_a_host_write_the_site(self):
        wide = self.user("wide", "readwrite", "", "--prefix")
        self.allowed(wide("put", SITE + "hosts/m1", '{"groups":["web"]}'))
        self.refused(wide("role", "add", "_group:"))
        self.assertNotIn("go back to version", self.m.log())
        self.root("put", SITE + "secrets", "/db/")
        host = self.join("web1", self.m.token("--agent", "--group", "web"))
        self.assertEqual(self.groups(), {"web": ["web1"]})
        self.assertEqual(self.value(SITE + "secrets"), "/db/")
        lease = self.root("lease", "grant", "600").split()[1]
        for key in "_decree/q", SITE + "groups/web/proposed/a":
            self.root("put", key, "1", "--lease", lease)
        for who in wide, host:
            for key in "groups/web/current", "groups/web/proposed/b", "hosts/web1", "versions/1":
                self.refused(who("put", SITE + key, "x"))
            self.refused(who("del", "_decree/s", "_decree/t"))
            self.refused(who("txn", stdin=None, input=f"\nput {SITE}groups/web/bundles/1 x\n\n"))
            self.refused(who("lease", "revoke", lease))
            self.refused(who("lock", SITE + "groups/web/bundles", "--", "true"))
            self.refused(who("group", "add", "web", "m1"))
        self.allowed(wide("put", "_decree/site0", "x"))
        self.assertIn("proposed/a", self.allowed(wide("get", "", "--prefix")).stdout)
        self.refused(self.m.attempt("role", "delete", "_group:"), "invalid auth management")

        ci = self.user("ci", role="_deploy")
        self.allowed(ci("put", SITE + "versions/1", "x"))
        self.refused(ci("put", SITE + "hosts/web1", "{}"))
        self.refused(ci("del", SITE, "--prefix"))
        self.refused(ci("role", "get", "wide"))
        self.assertIn("/_group/web/*", self.allowed(ci("group", "show", "web")).stdout)

        keys = [SITE + key for key in ("secrets", "hosts/web1", "groups/web/proposed/a", "versions/1")]
        self.assertEqual(self.readable(ci, *keys), keys)
        self.assertEqual(self.readable(host, *keys), keys[:3])
        self.assertEqual(self.readable(self.user("viewer", "read", "_decree/", "--prefix"), *keys), keys[:2])

    def test_a_host_has_the_rights_of_its_groups_and_only_its_own_values(self):
        command = shlex.split(self.root("token", "create", "--agent", "--group", "web,lb", "--ttl", "8760h"))
        self.assertEqual(command[:-1], ["decreed", "--role=agent", "--services-from-store", "--join"])
        self.assertIn("web,lb", self.root("token", "list"))
        web1 = self.join("web1", command[-1], command[2])
        self.assertEqual(json.loads(self.value(SITE + "hosts/web1"))["groups"], ["web", "lb"])
        self.root("role", "grant-permission", "_group:web", "read", "/racks/{{.host}}")
        self.root("role", "grant-permission", "_group:web", "read", "/racks/{{.host}}/", "--prefix")
        own = ["/_host/web1/a", "/_group/lb/a", "/_group/web/a", SITE + "groups/web/current", "/racks/web1",
               "/racks/web1/a", "_decree/plan/secret/values/racks/web1/a"]
        foreign = ["/_host/web10/a", SITE + "hosts/web10", "/racks/web10", "/racks/web10/a", "/_group/db/a"]
        self.assertEqual(self.readable(web1, *own, *foreign), own)
        self.assertEqual(self.readable(self.join("web10", command[-1]), *foreign), foreign[:-1])
        self.refused(web1("put", "/_host/web1/a", "x"))
        self.allowed(web1("once", "web.report", "--every", "1h", "--", "true"))
        self.refused(web1("once", "db.report", "--every", "1h", "--", "true"))
        self.root("group", "remove", "web", "web1")
        self.assertEqual(self.readable(web1, *own), own[:2])

    def test_root_moves_hosts_and_members_between_groups(self):
        old = self.join("old", self.m.token("--agent", "--read", "/web/"))
        for words, text in (("hosts", "old"), "another name"), (("a/b", "old"), "not a valid name for a group"), \
                           (("web", "old", "typo"), "no user of the host typo"):
            self.refused(self.m.attempt("group", "add", *words), text)
        self.assertEqual(self.groups(), {})
        added = self.allowed(self.m.attempt("group", "add", "web", "old", "m1"))
        self.assertIn("services-from-store = yes", added.stderr)
        self.allowed(old("get", "/_host/old/.notice"))
        self.root("put", SITE + "groups/web/current", current(nginx=["/a"]))
        for services, text in ({"nginx": ["/b"]}, "service nginx"), ({"lb": ["/a"]}, "dest /a"):
            self.root("put", SITE + "groups/lb/current", current(**services))
            self.refused(self.m.attempt("group", "add", "lb", "old"), text)
        self.refused(self.m.attempt("token", "create", "--group", "web,lb"), "dest /a")
        self.assertEqual(self.groups(), {"lb": [], "web": ["m1", "old"]})

        token = self.m.token("--agent", "--group", "web")
        self.refused(self.m.attempt("group", "delete", "web"), "decree group remove web m1 old")
        self.root("group", "remove", "web", "m1", "old")
        self.refused(self.m.attempt("group", "remove", "web", "old"), "not in the group")
        self.refused(self.m.attempt("group", "delete", "web"), "has services")
        self.root("del", SITE + "groups/web/current")
        self.root("group", "delete", "web")
        self.assertEqual(self.groups(), {"lb": []})
        self.refused(self.m.attempt("token", "revoke", token), "token")
        self.assertIn("The group bl is new", self.allowed(self.m.attempt("group", "add", "bl", "old")).stderr)
        self.assertNotIn("is new", self.allowed(self.m.attempt("group", "add", "bl", "m1")).stderr)

    def test_a_name_with_values_or_further_groups_waits_for_root(self):
        token = self.m.token("--agent", "--group", "web", "--forget-after", "3s")
        self.root("put", "/_host/valued/a", "1")
        for name in "plain", "valued", "further":
            self.join(name, token)
        self.root("group", "add", "db", "further")
        for agent in self.lab.agents:
            agent.stop()
        self.root("del", "_decree/alive/", "--prefix")
        until(LIMIT_S, "all expire", lambda: "host:" not in self.root("role", "list"), 1)
        self.assertEqual(self.groups(), {"db": [], "web": []})
        self.join("plain", token)
        self.cannot_join("valued", token, "decree hosts forget valued")
        self.cannot_join("further", self.m.token("--agent"), "decree hosts forget further")
        self.root("hosts", "forget", "valued")
        self.allowed(self.join("valued", token)("get", "/_host/valued/a"))

    def test_a_member_joins_a_group_and_its_removal_names_the_tokens(self):
        self.lab.newcomer("m2").up("--services-from-store", "--join", self.m.token("--group", "db"))
        self.assertEqual(self.groups(), {"db": ["m2"]})
        token, = [t for t in json.loads(self.root("token", "list", "-o", "json"))["tokens"] if "groups" in t]
        self.assertRegex(self.allowed(self.m.attempt("member", "remove", "m2")).stderr, token["id"] + ".* db")
        self.lab.members[1].wait_end(LIMIT_S)
        self.cannot_join("m2", self.m.token("--agent"), "decree hosts forget m2")


class Passwords(Case):
    def test_hosts_that_share_a_user_keep_its_role_until_the_last_leaves(self):
        cluster = self.enterContext(Cluster(1, ["--bcrypt-cost=4"]))
        cluster.start()

        def login(*user):
            return lambda *words: decree(*user, *words, endpoints=cluster.members[0].url)
        anybody, root, agents = login(), login("--user", "root:a"), login("--user", "agents:b")
        self.refused(anybody("group", "add", "web", "h1"), "need a store with authentication")
        for line in "user add root:a", "user grant-role root root", "user add agents:b", "auth enable":
            self.allowed(anybody(*line.split()))
        self.allowed(root("group", "add", "web", "h1", "h2", "--for", "agents"))
        keys = ["/_host/h1/a", "/_host/h2/a", "/_group/web/a"]
        self.allowed(root("group", "remove", "web", "h1"))
        self.assertEqual(self.readable(agents, *keys), keys)
        self.allowed(root("hosts", "forget", "h2"))
        self.assertEqual(self.readable(agents, *keys), keys[:1])


if __name__ == "__main__":
    unittest.main()
