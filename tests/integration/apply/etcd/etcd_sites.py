"""A site on real etcd: the opt-in, the commands, the refusals, and who can read a secret.
DECREE_TEST_ETCD=3.5 runs the cases on the etcd of Debian 13."""

import base64
import json
import pathlib
import unittest

from certificates import openssl
from cluster import decree, environment, etcdctl, free_ports, until
from etcd_fronts import AnyUserStatus, DeniedStatus, NotFound, serve
from etcd_lab import DENIED, ROOT, EtcdCase, EtcdLab
from secure_lab import Agent, read
from signed_lab import at_terminal, make_key
from site_lab import LIMIT_S, REFUSED

OLD, NEW = "correct-horse-battery", "purple-monkey-dishwasher"
PROPOSED, REPLACED = "_decree/plan/secret/values", "_decree/site/versions/replaced/"


class OptIn(EtcdCase):
    def test_a_site_needs_authentication_and_consent(self):
        lab = self.begin(up_to="etcd")
        self.assertIn("no authentication", lab.run("site", "enable", "--yes", code=DENIED))
        self.assertIn("decree site enable", lab.apply(code=DENIED))
        lab.run("auth", "enable", stdin=None, input="sesame\n")
        lab.root("put", "_decree/site/hosts/a", '{"groups":["forged"]}')
        before = self.state()
        for words in ("apply", str(lab.site), "--yes"), ("group", "add", "web", "a"), ("hosts", "add", "a"), ("site", "freeze", "-m", "x"):
            self.assertIn("decree site enable", lab.run(*words, code=DENIED))
        self.assertRegex(lab.run("site", "enable", code=2), "(?s)could read the secrets of all groups.*add --yes")
        self.assertEqual(at_terminal([*ROOT, "site", "enable"], lab.command_environment(), "n").returncode, 1)
        self.assertEqual(self.state(), before)
        self.assertEqual(at_terminal([*ROOT, "site", "enable"], lab.command_environment(), "y").returncode, 0)
        self.assertIsNone(lab.value("_decree/site/hosts/a"))
        self.assertIn("decree hosts add a", lab.run("group", "add", "web", "a", code=1))

    def test_it_lists_the_users_who_reach_the_site(self):
        lab = self.begin()
        lab.join("a")
        lab.apply()
        self.add_user("all", "readwrite", "--from-key", "")
        self.add_user("agents", "write", "--prefix", "_decree")
        self.add_user("monitor", "read", "--prefix", "_decree/")
        app = self.add_user("app", "readwrite", "--prefix", "/")
        listed = json.loads(lab.root("site", "enable", "-o", "json"))
        self.assertEqual((listed["writers"], listed["readers"]), (["agents", "all", "root"], ["monitor"]))
        self.assertIn("role root", lab.run("site", "enable", "--yes", user=app, code=DENIED))
        self.assertEqual(lab.versions(), [1])

    def test_the_grant_of_a_group_outlasts_an_apply(self):
        lab = self.begin()
        lab.join("a")
        lab.apply()
        lab.root("hosts", "grant", "--group", "web", "/app/")
        granted = lab.root("role", "get", "_group:web")
        self.assertIn(f"{PROPOSED}/app/", granted)
        lab.write({"values.yaml": "web: {a: two}\n"})
        lab.apply()
        self.assertEqual(lab.root("role", "get", "_group:web"), granted)

    def test_it_lists_a_host_that_reads_proposals_for_keys_which_it_has_lost(self):
        lab = self.begin()
        lab.root("hosts", "add", "a")
        before = lab.root("role", "get", "host:a")
        for revokes_by_hand in False, True:
            lab.root("hosts", "grant", "a", "/")
            if revokes_by_hand:
                etcdctl(lab.store.url, *ROOT, "role", "revoke-permission", "host:a", "--prefix", "/")
            self.assertEqual(json.loads(lab.root("site", "enable", "-o", "json"))["readers"], ["host:a"] * revokes_by_hand)
            lab.root("role", "revoke-permission", "host:a", "--prefix", "/")
            self.assertEqual(lab.root("role", "get", "host:a").count(PROPOSED), before.count(PROPOSED))
        self.assertIn("not granted", lab.run("role", "revoke-permission", "host:a", "--prefix", "/", code=DENIED))

    def test_it_is_needed_also_if_any_user_gets_the_status(self):
        lab = self.begin()
        deployer = self.add_user("deployer", "readwrite", "--from-key", "")
        lab.join("a")
        lab.apply()
        late = Agent(lab, "late")
        login = lab.admit(late, ["web"])[2:]
        front = self.enterContext(serve(AnyUserStatus, etcd=lab.store.url))
        self.assertIn("only users with the role root", lab.apply("--endpoints", front, user=deployer, code=DENIED))
        lab.root("user", "revoke-role", "host:late", "_site")
        late.start("--endpoints", front, *login, "--services-from-store")
        until(LIMIT_S, "the agent names the command", lambda: "decree site enable" in late.log())
        self.assertEqual(lab.files(), ["v1 one", ""])
        lab.root("user", "grant-role", "host:late", "_site")
        until(LIMIT_S, "the agent takes the site", lambda: lab.files() == ["v1 one"] * 2)

    def test_a_member_that_denies_its_status_is_up(self):
        lab = self.begin()
        monitor = self.add_user("monitor", "read", "--prefix", "_decree/")
        lab.join("a")
        lab.apply()
        front = "--endpoints", self.enterContext(serve(DeniedStatus, etcd=lab.store.url))
        self.assertIn("ok (only root sees more)", lab.run("status", *front, user=monitor))
        self.assertNotIn("majority", lab.run("hosts", *front, user=monitor))

    def test_an_agent_takes_no_service_without_it(self):
        lab = self.begin()
        lab.join("a")
        lab.apply()
        late = Agent(lab, "late")
        login = lab.admit(late, ["web"])
        lab.root("role", "delete", "_site")
        late.start(*login, "--services-from-store")
        until(LIMIT_S, "the agent names the command", lambda: "decree site enable" in late.log())
        self.assertEqual(lab.files(), ["v1 one", ""])
        lab.root("site", "enable", "--yes")
        lab.root("group", "add", "web", "a", "late")
        until(LIMIT_S, "the agent takes the site", lambda: lab.files() == ["v1 one"] * 2)


class Commands(EtcdCase):
    def test_a_day_of_an_operator(self):
        lab = self.begin()
        a, b = lab.join("a", "b")
        hook = f"[service]\nkeys = /flags\nshell = yes\nsetup = echo once >>{lab.folder}/{{{{.host}}}}/setups\nreload = echo >>{lab.folder}/{{{{.host}}}}/hooks\n"
        lab.write({"web/conf.d/hook.conf": hook, "hosts/b.yaml": "web:\n  a: own\n",
                   "web/conf.d/app.conf": lab.service("app", more=f"restart = touch {lab.folder}/{{{{.host}}}}/restarted")})
        lab.apply()
        self.assertEqual((lab.files(), lab.files("setups")), (["v1 one", "v1 own"], ["once"] * 2))
        lab.write({"values.yaml": "web:\n  a: two\n", "hosts/b.yaml": "web:\n  a: other\n"})
        self.assertRegex(lab.apply("--dry-run", "--diff", "b"), r"\+v1 other")
        lab.apply("--waves", "1")
        for word in "bad", "deadly":
            self.set_value(word)
            lab.apply(code=REFUSED)
        self.assertEqual(lab.files(), ["v1 two", "v1 other"])
        self.assertIn("failed", lab.run("plan", "put", "/web/a", "bad", code=1))
        n_hooks = len(read(a.dir, "hooks"))
        lab.run("put", "/flags/x", "on", "--wait")
        self.assertEqual(len(read(a.dir, "hooks")), n_hooks + 1)
        lab.run("restart", "app")
        self.assertTrue(all(pathlib.Path(agent.dir, "restarted").exists() for agent in (a, b)))
        lab.run("site", "freeze", "-m", "holiday")
        self.assertIn("holiday", lab.apply(code=1))
        lab.run("pause", "b", "-m", "by hand")
        lab.compact()
        lab.run("rollback", "1")
        self.assertEqual(lab.files(), ["v1 one", "v1 other"])
        lab.run("unpause", "b")
        until(LIMIT_S, "b follows", lambda: lab.files() == ["v1 one", "v1 own"])
        self.assertIn("hosts/b.yaml", lab.run("why", f"b:{b.dir}/app:1"))
        lab.run("hosts", "forget", "b")
        self.assertIn("authentication failed", etcdctl(lab.store.url, *self.login_of(b), "get", "/web/a").stderr)

    def test_a_signed_site_ignores_an_unsigned_version(self):
        lab = self.begin()
        lab.join("a")
        lab.root("site", "cluster", "production")
        lab.write({"site.conf": "clusters = production\n", "signers": make_key(f"{lab.folder}/ann")})
        signer = lab.command_environment() | {"DECREE_SIGNING_KEY": read(lab.folder, "ann")}
        lab.apply(env=signer)
        self.set_value("two")
        self.assertIn("signed by ann", lab.apply(env=signer))
        lab.root("put", "/_group/web/web/a", "forged", "--force")
        lab.run("rollback", "--yes", env=signer)
        self.assertEqual(read(lab.agents[0].dir, "app.seen").split("\n"), ["v1 one", "v1 two", "v1 one", ""])

    def test_an_apply_outlasts_tokens_that_end_with_each_grant(self):
        lab = EtcdLab()
        openssl("genrsa", "-out", f"{lab.folder}/jwt.key")
        openssl("rsa", "-in", f"{lab.folder}/jwt.key", "-pubout", "-out", f"{lab.folder}/jwt.pub")
        lab.options.append(f"--auth-token=jwt,pub-key={lab.folder}/jwt.pub,priv-key={lab.folder}/jwt.key,sign-method=RS256")
        self.lab = self.enterContext(lab)
        lab.join("a")
        before = lab.root("role", "get", "_group:web")
        done = decree("apply", str(lab.site), "--yes", env=self.keep_login())
        self.assertEqual((done.returncode, lab.root("role", "get", "_group:web")), (DENIED, before))
        self.assertIn("Add --user root, or use a certificate", done.stderr)
        lab.apply()
        self.assertEqual(lab.files(), ["v1 one"])

    def test_a_group_goes_with_its_role(self):
        lab = self.begin()
        lab.join("a", groups="web,spare")
        lab.root("group", "remove", "spare", "a")
        lab.root("group", "delete", "spare")
        self.assertEqual(lab.root("role", "list").split(), ["_group:web", "_read", "_site", "host:a", "root"])
        self.assertRegex(lab.run("hosts", "add", "a", code=1), "exists.*user delete host:a.*group add again")

    def test_a_bad_password_of_the_agent_stops_only_what_needs_a_login(self):
        lab = self.begin()
        password, conf = pathlib.Path(lab.folder, "password"), pathlib.Path(lab.folder, "decree.conf")
        conf.write_text(f"role = agent\nendpoints = {lab.store.url}\nusername = host:a\npassword-file = {password}\n")
        on_host = environment(HOME=lab.folder, DECREE_CONFIG_FILE=str(conf))
        good = lab.root("hosts", "add", "a")
        without_login = decree("member", "list", endpoints=lab.store.url)
        for text in "", "stale\n", good:
            password.write_text(text)
            if text != good:
                self.assertEqual(decree("member", "list", env=on_host).returncode, without_login.returncode)
            done = decree("get", "/x", env=on_host)
            self.assertEqual((done.returncode, str(password) in done.stderr), (DENIED, text != good), done.stderr)


class Refusals(EtcdCase):
    def test_each_comes_before_any_change(self):
        lab = self.begin()
        deployer = self.add_user("deployer", "readwrite", "--from-key", "")
        before = self.state()
        self.assertIn("only users with the role root", lab.apply(user=deployer, code=DENIED))
        self.assertIn("only users with the role root", lab.run("rollback", "--yes", user=deployer, code=DENIED))
        for words, remedy in ((("token", "create", "--agent", "--group", "web"), "decree hosts add"), (("token", "list"), "decree hosts add"),
                              (("log", "--audit"), "decree site log"), (("log", "/web/a"), "decree site log"), (("page",), "decree hosts")):
            self.assertIn(remedy, lab.run(*words, code=DENIED))
        self.assertEqual(self.state(), before)
        for files, code, cause in (({"web/conf.d/app.conf": lab.service("app", "/web, /own/{{.host}}")}, 1, "app.conf: etcd cannot put the name"),
                                   ({"web/conf.d/app.conf": lab.service("app", more="announce = app\nannounce_port = 80")}, 1, "catalog"),
                                   ({"values.yaml": json.dumps({"web": {"a": "x" * 700_000, "b": "x" * 700_000}})}, 2, "several steps"),
                                   ({"values.yaml": json.dumps({"web": dict.fromkeys(["a", *range(10_000)], "x")})}, 2, "10001 values")):
            lab.write_first_site()
            lab.write(files)
            self.assertIn(cause, lab.apply(code=code))
            self.assertEqual((lab.value("/web/a"), self.state()[1]), (None, before[1]))

    def test_another_web_server_is_not_taken_for_etcd(self):
        wrong = self.enterContext(serve(NotFound))
        for endpoints, code in (wrong, DENIED), (f"{wrong},http://127.0.0.1:{free_ports(1)[0]}", 3):
            for words in ("token", "list"), ("log", "--audit"), ("site", "enable", "--yes"):
                done = decree(*words, endpoints=endpoints)
                self.assertEqual((done.returncode, "HTTP 404" in done.stderr), (code, True), done.stderr)

    def test_a_dead_member_hides_no_cause(self):
        lab = self.begin()
        done = decree(*ROOT, "token", "list", endpoints=f"{lab.store.url},http://127.0.0.1:{free_ports(1)[0]}")
        self.assertEqual((done.returncode, "decree hosts add" in done.stderr), (DENIED, True), done.stderr)


class Limits(EtcdCase):
    def test_the_largest_version_fits(self):
        lab = self.begin()
        lab.join("a")
        lab.write({"values.yaml": json.dumps({"web": dict.fromkeys(["a", *range(9_990)], "x" * 72)}),
                   "web/files/large": "0123456789abcde\n" * 200_000,
                   "web/conf.d/large.conf": f"[file large]\ncopy = large\ndest = {lab.folder}/a/large\n"})
        lab.apply()
        self.assertEqual((lab.files(), len(read(lab.folder, "a/large"))), (["v1 " + "x" * 72], 3_200_000))


class Secrets(EtcdCase):
    def setUp(self):
        lab = self.begin()
        self.web, = lab.join("w")
        self.db, = lab.join("d", groups="db")
        lab.write({"site.conf": "secret = /db/password\n", "db/conf.d/app.conf": lab.service("pg", "/db").replace("app", "pg"),
                   "db/templates/pg": '{{value "/db/password"}}'})
        self.supply(OLD)

    def supply(self, password, *words):
        return self.lab.apply("--secrets", "-", *words, stdin=None, input=f"db/password: {password}\n")

    def ask(self, agent, *words):
        done = etcdctl(self.lab.store.url, *self.login_of(agent), *words)
        return done.stdout + done.stderr

    def permissions(self, group):
        role = json.loads(self.lab.root("role", "get", f"_group:{group}", "-o", "json"))
        return [base64.b64decode(permission["key"]).decode() for permission in role["perm"]]

    def test_a_host_reads_only_the_secrets_of_its_group_and_writes_no_service(self):
        lab = self.lab
        pathlib.Path(lab.folder, "secrets").write_text(f"db/password: {NEW}\n")
        process = lab.apply_up_to_gate("--secrets", f"{lab.folder}/secrets")
        self.assertIn(NEW, self.ask(self.db, "get", "_proposed/_group:db/db/password"))
        for words in (("/db/password",), ("_proposed/_group:db/db/password",), (f"{PROPOSED}/db/password",), ("--prefix", PROPOSED), ("--prefix", "_decree/site/groups/db/"),
                      ("--prefix", "_decree/plan/secret/diffs/"), ("--prefix", f"{PROPOSED}/_host/d/")):
            self.assertIn("permission denied", self.ask(self.web, "get", *words))
        lab.open_gate()
        self.assertEqual(process.wait(LIMIT_S), 0)
        for agent in self.web, self.db:
            for words in (("get", "--prefix", REPLACED), ("role", "get", "_old_secrets"), ("put", "_decree/site/groups/web/current", "{}"),
                          ("put", "_decree/site/groups/db/proposed/bundle/1", "x"), ("put", f"_decree/site/hosts/{agent.name}", "{}"),
                          ("put", "_decree/plan/open", "{}"), ("put", f"{PROPOSED}/web/a", "+x"), ("put", "/web/a", "x")):
                self.assertIn("permission denied", self.ask(agent, *words))

    def test_only_root_opens_a_replaced_secret_and_can_destroy_it(self):
        lab = self.lab
        self.supply(NEW)
        lab.compact()
        monitor = self.add_user("monitor", "read", "--prefix", "_decree/")
        seen = etcdctl(lab.store.url, *monitor, "get", "--prefix", "_decree/", encoding="latin-1").stdout
        self.assertIn(REPLACED, seen)
        self.assertNotIn(OLD, seen)
        self.assertIn("permission denied", etcdctl(lab.store.url, *monitor, "role", "get", "_old_secrets").stderr)
        lab.run("rollback", "--yes")
        self.assertEqual(read(self.db.dir, "pg"), OLD)
        lab.root("role", "delete", "_old_secrets")
        lab.compact()
        self.assertIn("--keep-secrets", lab.run("rollback", "2", code=1))
        self.assertEqual(read(self.db.dir, "pg"), OLD)

    def test_the_grant_that_etcd_may_log_opens_no_old_secret(self):
        lab = self.lab
        self.supply(NEW)
        lab.compact()
        etcdctl(lab.store.url, *ROOT, "put", "_decree/site/versions/seal-half", "x" * 32)
        self.assertIn("--keep-secrets", lab.run("rollback", "--yes", code=1))

    def test_a_permission_for_a_plan_comes_and_goes_with_that_for_the_keys(self):
        lab = self.lab
        lab.root("role", "revoke-permission", "_group:web", "--prefix", f"{PROPOSED}/web/")
        lab.root("role", "grant-permission", "_group:web", "read", "--prefix", f"{PROPOSED}/db/")
        self.set_value("two")
        pathlib.Path(lab.folder, "secrets").write_text(f"db/password: {NEW}\n")
        self.assertIn("could find a new secret in etcd's history", lab.apply("--secrets", f"{lab.folder}/secrets", code=1))
        lab.apply()
        self.set_value("three")
        process = lab.apply_up_to_gate("--secrets", f"{lab.folder}/secrets")
        self.assertIn("permission denied", self.ask(self.web, "get", f"{PROPOSED}/db/password"))
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), read(self.web.dir, "app")), (0, "v1 three\n"))
        before = self.permissions("web")
        lab.write({"web/conf.d/app.conf": lab.service("app", "/web, /db")})
        lab.apply("--dry-run")
        self.assertEqual(self.permissions("web"), before)



if __name__ == "__main__":
    unittest.main()
