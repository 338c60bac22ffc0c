"""The role _read sees what is live, who has applied it and why, and how the hosts are. It sees nothing else, and changes nothing."""

import base64
import hashlib
import json
import pathlib
import re
import subprocess
import unittest

from cluster import decree, until
from etcd_lab import DENIED, EtcdCase
from site_lab import LIMIT_S, REFUSED, SiteLab

SECRETS = {"in a value": "sunshine-4711", "before": "moonlight-0815", "proposed": "bad-twilight-1234", "in a file": "rainbow-2468"}


def git(lab, *words):
    return subprocess.run(["git", "-c", "user.name=Ann", "-c", "user.email=ann@example.com", "-C", lab.folder, *words],
                          check=True, capture_output=True, text=True).stdout.strip()


def commit(lab, subject):
    if not pathlib.Path(lab.folder, ".git").exists():
        git(lab, "init", "-q")
    git(lab, "add", "site")
    git(lab, "commit", "-qm", subject)
    return git(lab, "rev-parse", "HEAD")


class OnBothStores:
    """A subclass gives start, and add_reader."""

    def apply_secret(self, value, *words, **more):
        return self.lab.apply("--secrets", "-", *words, stdin=None, input=f"db: {{password: {value}}}\n", **more)

    def plant_secrets(self):
        lab = self.lab
        service = lab.service("app", keys="/web, /db/password", more="report_output = yes") + "mode = 0600\n"
        lab.write({"site.conf": "secret = /db/password\nafter_rollback = warning\n", "web/conf.d/app.conf": service,
                   "web/templates/app": '{{getv "/web/a"}} {{getv "/db/password"}}\n',
                   "web/files/env": f"TOKEN={SECRETS['in a file']}\n",
                   "web/conf.d/env.conf": f"[file env]\ncopy = env\ndest = {lab.folder}/{{{{.host}}}}/env\n"})
        self.apply_secret(SECRETS["before"])
        self.apply_secret(SECRETS["in a value"], "-m", "a new password")
        self.assertEqual(lab.files(), [f"one {SECRETS['in a value']}"] * 2)
        self.assertIn("(secret)", self.apply_secret(SECRETS["proposed"], code=REFUSED))  # the check prints the line
        lab.run("once", "report", "--every", "24h", "--", "sh", "-c", f"echo {SECRETS['in a value']}; exit 3", code=3)

    def read_everything(self, reader):
        """Each value that the user gets for any key at any revision."""
        newest = int(json.loads(self.lab.root("put", "/elsewhere", "x", "-o", "json"))["header"]["revision"])
        seen, is_allowed = {}, {}
        for revision in range(1, newest + 1):
            reply = json.loads(self.lab.store.attempt("get", "--from-key", "!", "--rev", str(revision), "-o", "json").stdout)
            for kv in reply.get("kvs", []):
                key = base64.b64decode(kv["key"]).decode()
                if "\0" in key:
                    continue
                if key not in is_allowed:
                    is_allowed[key] = decree("get", key, "--keys-only", *reader, endpoints=self.lab.store.url).returncode != DENIED
                if is_allowed[key]:
                    seen[key, kv["mod_revision"]] = base64.b64decode(kv.get("value", "")).decode(errors="replace")
        return seen

    def test_it_finds_neither_a_secret_nor_a_digest_at_any_revision(self):
        lab = self.start()
        self.plant_secrets()
        lab.run("rollback", "1")
        reader = self.add_reader()
        records = lab.root("get", "--prefix", "_decree/site/versions/log/")
        digests = re.findall(r'"digest":"([^"]+)"', records)
        self.assertGreaterEqual(len(digests), 6)
        forms = [form for text in SECRETS.values() for form in (
            text, base64.b64encode(text.encode()).decode().rstrip("=")[:-1], hashlib.sha256(text.encode()).hexdigest()[:16])]
        seen = self.read_everything(reader)
        self.assertIn("a new password", "".join(seen.values()))
        self.assertEqual([(key, form) for key, value in seen.items() for form in forms + digests if form in value], [])

    def test_it_sees_versions_and_hosts_as_root_does(self):
        lab = self.start()
        reader = self.add_reader()
        lab.write({"web/conf.d/app.conf": lab.service("app", more="restart = true")})
        lab.apply()
        lab.write({"values.yaml": "web: {a: two}\n"})
        lab.apply("-m", "say two")
        lab.run("restart", "app")
        lab.run("pause", "b", "-m", "a repair")
        lab.run("rollback", "1")
        lab.write({"values.yaml": "web: {a: deadly}\n"})
        lab.apply("-m", "a mistake", code=REFUSED)
        for words in ["log"], ["hosts"], ["services"], ["jobs"], ["catalog"]:
            self.assertEqual(lab.run(*words, user=reader, code=(0, 1)), lab.run(*words, code=(0, 1)))
        self.assertRegex(lab.run("hosts", user=reader, code=(0, 1)), r"a +ok +3 .*\nb +paused +2 ")
        self.assertRegex(lab.run("status", user=reader), r"live +version 3 by root.*\nfailed +version 4 .*a mistake\n +cause +failed on a")
        self.assertRegex(lab.run("log", "2", user=reader), r"(?s)say two.*change /web/a\n.*canary +passed")
        site = json.loads(lab.run("status", "-o", "json", user=reader))[0]["site"]
        self.assertEqual((site["live"]["version"], site["failed"]["message"], site["running"]), (3, "a mistake", None))

    def test_it_changes_nothing_and_hears_which_role_it_lacks(self):
        lab = self.start()
        reader = self.add_reader()
        lab.apply()
        lab.write({"web/conf.d/app.conf": lab.service("app", more=f"verify = touch {lab.folder}/ran").replace("check = ", f"check = touch {lab.folder}/ran; ")})
        for words in (["plan", lab.site, "--yes"], ["apply", lab.site, "--yes"], ["rollback", "1"], ["restart", "app"], ["pause", "a", "-m", "x"],
                      ["site", "freeze", "-m", "x"], ["site", "export", f"{lab.folder}/out"], ["put", "/web/a", "x"], ["get", "/web/a"],
                      ["plan", "put", "/web/a", "x"], ["del", "_decree/plan/open"], ["user", "list"]):
            self.assertRegex(lab.run(*map(str, words), user=reader, code=DENIED),
                             "role (root or )?_deploy|role root|role grant-permission \\w+ read(write)? (--prefix )?/web/", words)
        self.assertFalse(pathlib.Path(lab.folder, "ran").exists())

    def test_versions_without_a_public_record_get_one_with_the_role(self):
        lab = self.start()
        for value, code in ("one", 0), ("two", 0), ("deadly", REFUSED):
            lab.write({"values.yaml": f"web: {{a: {value}}}\n"})
            lab.apply("-m", f"say {value}", code=code)
        lab.root("del", "--prefix", "_decree/site/history/")
        reader = self.add_reader()
        for words in ["log"], ["hosts"]:
            self.assertEqual(lab.run(*words, user=reader), lab.run(*words))


class OwnStore(OnBothStores, unittest.TestCase):
    def start(self, hosts=("a", "b")):
        self.lab = self.enterContext(SiteLab())
        self.lab.join(*hosts)
        return self.lab

    def add_reader(self):
        self.lab.root("token", "create", "--for", "dev", "--role", "_read")
        self.lab.root("user", "add", "look:pw")
        self.lab.root("user", "grant-role", "look", "_read")
        return "--user", "look:pw", "--cacert", self.lab.store.file("ca.crt")

    def test_the_audit_log_outlasts_the_kept_versions(self):
        lab = self.start()
        reader = self.add_reader()
        lab.write({"web/conf.d/app.conf": f"[file main]\nsrc = app\ndest = {lab.folder}/{{{{.host}}}}/app\n"})
        for number in range(1, 23):
            lab.write({"values.yaml": f"web: {{a: v{number}}}\n"})
            lab.apply("-m", f"reason {number}!")
        self.assertNotIn("reason 1!", lab.run("log", user=reader))
        self.assertEqual(len(lab.root("get", "--prefix", "_decree/site/history/versions/reports/", "--keys-only").split()), 20)
        self.assertIn("reason 1!", lab.run("log", "_decree/site/history/versions/log/0000000001", user=reader))

    def test_no_row_of_the_log_is_empty(self):
        lab = self.start()
        lab.write({"web/templates/app": '{{range groupHosts "web"}}{{.Name}} {{end}}\n'})
        commit(lab, "List the hosts")
        lab.apply()
        lab.join("c")
        lab.apply()
        pathlib.Path(lab.agents[0].dir, "app").write_text("edited\n", encoding="utf-8")
        until(LIMIT_S, "the edit is noticed", lambda: "edited" in lab.run("hosts", code=(0, 1)))
        lab.apply("--repair")
        self.assertRegex(lab.run("log"), r"\n3 .* app: repaired on a\n2 .* c has joined the group web\n1 .*List the hosts\n")

    def test_a_pause_lowers_no_version(self):
        lab = self.start()
        lab.write({"web/conf.d/other.conf": lab.service("other", keys="/other"), "web/templates/other": "one\n"})
        lab.apply()
        pathlib.Path(lab.agents[0].dir, "app").write_text("edited\n", encoding="utf-8")
        until(LIMIT_S, "the edit is noticed", lambda: "edited" in lab.run("hosts", code=(0, 1)))
        lab.write({"web/templates/other": "two\n"})
        lab.apply()
        lab.run("pause", "a", "-m", "a repair")
        self.assertRegex(lab.run("hosts", code=(0, 1)), r"\na +paused +2 ")

    def test_a_paused_host_with_a_dead_program_keeps_its_version(self):
        lab = self.start(("a", "b"))
        dead = pathlib.Path(lab.folder, "a/dead")
        verify = f"verify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_interval = 1s\nverify_timeout = 1s"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=verify)})
        lab.apply()
        lab.run("pause", "a", "-m", "a repair")
        dead.touch()
        until(LIMIT_S, "the failure is noticed", lambda: "down" in lab.run("hosts", "a", code=1))
        lab.write({"web/templates/app": "two\n"})
        lab.apply()
        self.assertRegex(lab.run("hosts", code=1), r"\na +down +1 .*\nb +ok +2 ")
        dead.unlink()
        until(LIMIT_S, "the program works again", lambda: "down" not in lab.run("hosts", "a", code=(0, 1)))
        self.assertRegex(lab.run("hosts", code=(0, 1)), r"\na +paused +1 ")

    def test_the_job_for_a_pull_request_compares_with_the_live_commit(self):
        lab = self.start(("web1", "web2"))  # a single letter may also stand in the random name of the folder
        reader = self.add_reader()

        def diff(code):
            return lab.run("site", "diff", "--rendered", str(lab.site), user=reader, code=code)

        self.assertIn("no version is live yet", diff(2))
        announce = f"announce = shop\nannounce_address = 127.0.0.1\nannounce_port = {lab.store.client_port}"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=announce)})
        lab.apply()
        self.assertIn("was not applied from a checkout of git", diff(2))
        lab.write({"web/conf.d/proxy.conf": f"[file main]\nsrc = proxy\ndest = {lab.folder}/{{{{.host}}}}/proxy\n",
                   "web/templates/proxy": '{{range service "shop"}}server {{.Node}} check\n{{end}}'})
        live = commit(lab, "Add a proxy")
        lab.apply()
        self.assertIn(f"No file and no command differs from the live version 2, commit {live[:8]}", diff(0))
        lab.write({"values.yaml": "web: {a: two}\n"})
        commit(lab, "Say two")
        lab.apply()
        lab.run("rollback", "2")
        lab.write({"web/conf.d/app.conf": lab.service("app", keys="/web, /db/password", more=announce).replace("reload = ", "reload = rm -rf /srv; "),
                   "web/templates/proxy": '{{range service "shop"}}server {{.Node}} chekc\n{{end}}', "site.conf": "secret = /db/password\n"})
        told = diff(1)
        for part in "+reload = rm -rf /srv", "begins to read the secret /db/password", "-v1 one\n+v1 two", "+server web2 chekc", "on 2 hosts: web1, web2":
            self.assertIn(part, told)
        self.assertEqual(git(lab, "diff", "--cached", "--name-only"), "")
        subprocess.run(["rm", "-rf", f"{lab.folder}/.git"], check=True)
        commit(lab, "A clone without history")
        self.assertIn(f"git fetch origin {live}", diff(2))


class Etcd(OnBothStores, EtcdCase):
    def start(self):
        self.begin().join("a", "b")
        return self.lab

    def add_reader(self):
        self.lab.root("user", "add", "look:pw")
        self.lab.root("user", "grant-role", "look", "_read")
        return "--user", "look:pw"

    def test_a_reader_of_all_own_keys_gets_no_proposed_secret(self):
        lab = self.start()
        self.plant_secrets()
        self.assertIn("would show a secret", lab.run("plan", "put", "/db/password", SECRETS["proposed"], code=1))
        seen = self.read_everything(self.add_user("wide", "read", "--prefix", "_decree/"))
        planted = [text for place, text in SECRETS.items() if place != "in a file"]
        self.assertEqual([(key, text) for key, value in seen.items() for text in planted if text in value], [])

    def test_a_yes_at_a_terminal_keeps_the_secret_apart_and_the_hosts_test_it(self):
        lab = self.start()
        self.plant_secrets()
        secrets = pathlib.Path(lab.folder, "secrets")
        secrets.write_text("db: {password: starlight-1357}\n", encoding="ascii")
        told, code = lab.asking("--secrets", str(secrets), "--gate", f"cat {lab.folder}/a/app")(b"y\n")
        self.assertEqual((code, "one starlight-1357" in told), (0, True), told)
        self.assertNotIn("starlight", "".join(self.read_everything(self.add_user("wide", "read", "--prefix", "_decree/")).values()))

    def test_a_group_gets_only_the_proposed_secrets_that_it_reads(self):
        lab = self.start()
        lab.join("c", groups="lb")
        lab.write({"lb/conf.d/lb.conf": lab.service("lb", keys="/lb"), "lb/templates/lb": "lb\n"})
        lab.write({"site.conf": "secret = /db/password\n", "web/templates/app": '{{getv "/db/password"}}\n',
                   "web/conf.d/app.conf": lab.service("app", keys="/db/password") + "mode = 0600\n"})
        self.apply_secret(SECRETS["before"])
        self.assertEqual(lab.files()[:2], [SECRETS["before"]] * 2)
        lab.root("user", "add", "as-c:pw")
        for role in "_group:lb", "host:c", "_site":
            lab.root("user", "grant-role", "as-c", role)
        self.assertNotIn(SECRETS["before"], "".join(self.read_everything(("--user", "as-c:pw")).values()))


if __name__ == "__main__":
    unittest.main()
