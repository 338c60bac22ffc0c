"""An apply stops where it would lose work, undo somebody's change or reveal a secret. tests/unit/cli/scenarios/stops.txt
has the decisions that need no host and no git."""

import base64
import json
import os
import pathlib
import subprocess
import unittest
from unittest import mock

from cluster import until
from hazards import PASSWORD, PRIVATE_KEY, STOPPED, commit, git, install, secrets, service
from secure_lab import flags
from signed_lab import typed
from site_folder import MISTAKE
from site_lab import LIMIT_S, REFUSED, SiteLab

EDIT = "listen 443 ssl; # managed by Certbot\n"


class Fleet(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.a, self.b = self.lab.join("a", "b")

    def stops(self, *words):
        """Returns the kinds of its causes."""
        versions = self.lab.store.attempt("site", "log", "-o", "json").stdout.count('"digest"')
        kinds = [stop["kind"] for stop in self.lab.report(*words, code=STOPPED)["stops"]]
        self.assertEqual(self.lab.store.attempt("site", "log", "-o", "json").stdout.count('"digest"'), versions)
        return kinds

    def answer(self, answers, *words, **more):
        with typed(answers) as terminal:
            return self.lab.apply(*words, stdin=terminal, **more)

    def edit(self, host, name):
        path = pathlib.Path(host.dir, name)
        path.write_text(path.read_text(encoding="utf-8") + EDIT, encoding="utf-8")
        until(LIMIT_S, "the edit is noticed", lambda: f"{name} was changed" in self.lab.store.attempt("hosts", "show", host.name).stdout, 0.1)
        return path


class Secrets(Fleet):
    def test_a_public_file_gets_a_secret_only_with_a_mode(self):
        lab, path = self.lab, install(self.b, "db")
        lab.write({"site.conf": "secret = /db/password\n", **service(lab, "db", '{{value "/db/password"}}\n')})
        given = secrets(lab, f"db/password: {PASSWORD}\n")
        told = self.answer("y", *given, code=STOPPED)
        self.assertIn(f"{path} of the service db would have a secret, and each user can read it (on b)", told)
        self.assertNotIn("[y/N]", told)
        self.assertIn("Add mode = 0600", lab.run("plan", str(lab.site), "--yes", *given, code=STOPPED))
        self.assertEqual(path.read_text(encoding="utf-8"), "of the package\n")
        lab.write(service(lab, "db", '{{value "/db/password"}}\n', "mode = 0640\n"))
        lab.apply(*given)
        self.assertEqual((path.read_text(encoding="utf-8"), path.stat().st_mode & 0o777), (PASSWORD + "\n", 0o640))

    def test_a_private_key_needs_a_mode(self):
        lab = self.lab
        section = f"[file key]\ncopy = key\ndest = {lab.folder}/{{{{.host}}}}/key\n"
        lab.write({"web/conf.d/key.conf": section, "web/files/key": PRIVATE_KEY.format("abc\n")})
        self.assertEqual(self.stops(), ["public secret"] * 2)
        self.assertIn("key.conf:1", lab.run("check", str(lab.site), "--strict", code=1))
        lab.write({"web/conf.d/key.conf": section + "mode = 0600\n"})
        lab.apply()

    def test_check_refuses_a_unit_only_if_it_shows_the_secret(self):
        lab, unit = self.lab, '{{$app := value "/app"}}[Service]\nExecStart=/bin/app {{$app.%s}}\n'
        lab.write({"site.conf": "secret = /app/password\n", "values.yaml": "web/a: one\napp/port: 8080\n",
                   "web/conf.d/unit.conf": "[unit app.service]\nsrc = unit\n", "web/templates/unit": unit % "port"})
        lab.run("check", str(lab.site))
        lab.write({"web/templates/unit": unit % "password"})
        self.assertIn("EnvironmentFile=", lab.run("check", str(lab.site), code=MISTAKE))

    def test_a_put_gives_a_public_file_no_first_secret(self):
        lab, path = self.lab, install(self.a, "db")
        lab.write({"site.conf": "secret = /db/password\n", **service(lab, "db", 'password {{value "/db/password" "none"}}\n')})
        lab.apply()
        self.assertIn("Add mode = 0600", lab.run("plan", "put", "/db/password", PASSWORD, code=1))
        self.assertIn("each user can read it", lab.run("put", "/db/password", PASSWORD, "--wait", code=REFUSED))
        self.assertEqual(path.read_text(encoding="utf-8"), "password none\n")

    def test_a_put_writes_no_missing_value(self):
        lab = self.lab
        lab.write({"values.yaml": "web/a: one\npool: {x: {port: 1}}\n", **service(lab, "pool", '{{range value "/pool"}}{{.port}}\n{{end}}')})
        lab.apply()
        self.assertIn("<no value>", lab.run("plan", "put", "/pool/y/weight", "2", code=1))
        self.assertIn("<no value>", lab.run("put", "/pool/y/weight", "2", "--wait", code=REFUSED))
        self.assertEqual(lab.files("pool"), ["1", "1"])
        lab.run("put", "/pool/y/port", "2", "--wait")
        self.assertEqual(lab.files("pool"), ["1\n2"] * 2)

    def test_the_lines_of_a_secret_do_not_count_as_lost(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /tls/\n", "values.yaml": json.dumps({"web/a": "one", "pool": {f"b{n}": f"host{n}" for n in range(12)}}),
                   **service(lab, "lb", '{{value "/tls/cert"}}{{range value "/pool"}}{{.}}\n{{end}}', "mode = 0600\n")})
        lab.apply(*secrets(lab, json.dumps({"tls/cert": "".join(f"long{n}\n" for n in range(60))})))
        lab.run("put", "/tls/cert", "short1\nshort2\n", "--wait")
        lab.run("put", "/tls/cert", "".join(f"again{n}\n" for n in range(60)), "--wait")
        self.assertIn("would go from 12 to 2", lab.run("del", "/pool/b10", "/pool/c", "--wait", code=REFUSED))

    def test_no_host_reads_the_secret_of_a_failed_apply(self):
        lab = self.lab
        lab.join("c", groups="db")
        lab.write(service(lab, "app", '{{value "/web/a"}}\n'))
        lab.apply()
        self.assertIn("site.conf", lab.run("secret", "add", "/web/root", code=STOPPED))
        first = self.revision()
        lab.write({"site.conf": "secret = /web/root\n", "db/templates/db": '{{value "/web/root"}}',
                   "db/conf.d/db.conf": f"[service]\ncheck = false\n[file db]\nsrc = db\ndest = {lab.folder}/c/db\n"})
        lab.apply(*secrets(lab, f"web/root: {PASSWORD}\n"), code=REFUSED)
        key, as_host = "_decree/plan/secret/values/web/root", flags(self.a.credentials)
        found = [n for n in range(first, self.revision() + 1) if PASSWORD in lab.store.attempt("get", key, "--rev", str(n)).stdout]
        self.assertIn("one", lab.run("get", "/web/a", user=as_host))
        self.assertIn("permission denied", lab.run("get", key, "--rev", str(found[0]), user=as_host, code=4))
        self.assertIn("permission denied", lab.run("watch", key, "--rev", str(found[0]), user=as_host, code=4))
        read = {"request_range": {"key": base64.b64encode(key.encode()).decode(), "revision": found[0]}}
        self.assertEqual(self.post_as_host("/v3/kv/txn", {"success": [read]}).get("code"), 7)

    def revision(self):
        return int(json.loads(self.lab.root("get", "/web/a", "-o", "json"))["header"]["revision"])

    def post_as_host(self, path, body):
        credentials = self.a.credentials
        return json.loads(subprocess.run(
            ["curl", "-sS", "--cacert", f"{credentials}/ca.crt", "--cert", f"{credentials}/own.crt", "--key", f"{credentials}/own.key",
             "-d", json.dumps(body), self.lab.store.url + path], capture_output=True, check=True).stdout)


class Work(Fleet):
    def test_all_causes_come_in_one_run(self):
        lab = self.lab
        lab.write(service(lab, "old", "old\n") | service(lab, "shop", "root /one;\n"))
        lab.apply()
        self.edit(self.b, "shop")
        install(self.a, "db")
        lab.write({"site.conf": "secret = /db/\n", "web/conf.d/old.conf": None, "web/templates/old": None, "web/values.yaml": "db/pw: changeme\n",
                   "web/templates/shop": "root /two;\n", **service(lab, "db", '{{value "/db/pw"}}\n')})
        self.assertEqual(sorted(self.stops(*secrets(lab, f"db/pw: {PASSWORD}\n"))), ["left service", "lost edit", "placeholder", "public secret"])
        self.assertIn("hides the secret /db/pw", lab.run("check", str(lab.site), *secrets(lab, f"db/pw: {PASSWORD}\n"), code=MISTAKE))

    def test_a_yes_overwrites_only_the_shown_edit(self):
        lab = self.lab
        lab.write(service(lab, "shop", "root /one;\n") | service(lab, "blog", "root /one;\n"))
        lab.apply()
        shop, blog = self.edit(self.b, "shop"), self.edit(self.a, "blog")
        lab.write({"web/templates/shop": "root /two;\n"})
        self.assertIn("--repair also overwrites the edits of: blog on a\n", lab.apply(code=STOPPED))
        self.answer("n", code=STOPPED)
        self.assertIn(EDIT, shop.read_text(encoding="utf-8"))
        self.assertIn("Overwrite these edits? [y/N]", self.answer("y"))
        self.assertEqual([path.read_text(encoding="utf-8") for path in (shop, blog)], ["root /two;\n", "root /one;\n" + EDIT])

    def test_an_edit_that_the_site_has_taken_over_stops_nothing(self):
        lab = self.lab
        lab.write(service(lab, "shop", 'root /{{value "/web/a"}};\n'))
        lab.apply()
        self.edit(self.b, "shop")
        lab.write({"values.yaml": "web/a: two\n", "web/templates/shop": 'root /{{value "/web/a"}};\n' + EDIT})
        lab.apply()
        self.assertEqual(lab.files("shop"), [f"root /two;\n{EDIT}".strip()] * 2)

    def test_a_yes_removes_a_missing_service_and_no_secret(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /db/\n", **service(lab, "old", "old\n")})
        lab.apply(*secrets(lab, "db: {one: first-secret, two: second-secret}\n"))
        lab.write({"web/conf.d/old.conf": None, "web/templates/old": None})
        self.assertEqual(self.stops(), ["left service"])
        given = secrets(lab, "db: {one: first-secret}\n")
        self.assertIn("--prune also deletes the secrets that --secrets lacks: /db/two", lab.apply(*given, code=STOPPED))
        self.answer("y", *given)
        self.assertEqual((os.path.exists(f"{self.a.dir}/old"), lab.value("/db/two")), (False, "second-secret"))

    def test_a_new_job_avoids_the_skipped_hour(self):
        lab = self.lab
        for on, code in ("30 2 * * * Europe/Berlin", MISTAKE), ("Sun 02:15 America/New_York", MISTAKE), ("Mon 02:30 Europe/Berlin", 0), ("02:30", 0), \
                ("*:30 Europe/Berlin", 0), ("03:30 Europe/Berlin", 0):
            lab.write({"idle/conf.d/job.conf": f"[job night]\non = {on}\nrun = true\n"})
            self.assertEqual("daylight saving" in lab.run("check", str(lab.site), code=code), bool(code))
        lab.write({"idle/conf.d/job.conf": "[job night]\non = /night\nrun = true\n", "idle/values.yaml": "night: 02:30 Europe/Berlin\n"})
        self.assertEqual(self.stops(), ["skipped time"])

    def test_a_script_names_its_rollback(self):
        lab = self.lab
        for word in "one", "two":
            lab.write({"values.yaml": f"web/a: {word}\n"})
            lab.apply()
            self.assertIn("a rollback needs its version", lab.run("rollback", code=STOPPED))
        self.assertIn("decree rollback 1", lab.run("rollback", code=STOPPED))
        lab.write({"values.yaml": "web/a: bad\n"})
        lab.apply(code=REFUSED)
        self.assertIn("has failed and written nothing", lab.run("rollback", "--yes", code=STOPPED))
        with typed("y") as terminal:
            self.assertIn("Go back to version 1? [y/N]", lab.run("rollback", stdin=terminal))
        self.assertIn("is a rollback itself", lab.run("rollback", "--yes", code=STOPPED))
        self.assertEqual(lab.files(), ["v1 one"] * 2)

    def test_an_unknown_host_is_not_healthy(self):
        self.lab.apply()
        self.assertIn('there is no host "typo"', self.lab.run("hosts", "typo", code=1))
        self.lab.run("hosts", "a", "--state", "down")


class Checkouts(Fleet):
    def setUp(self):
        super().setUp()
        self.ann = str(self.lab.site)
        git(self.ann, "init")
        commit(self.ann, service(self.lab, "access", "allow all\n"))
        self.apply(self.ann)

    def apply(self, directory, *words, code=0):
        return self.lab.run("apply", directory, "--yes", *words, code=code)

    def clone(self, name, *words):
        git(self.lab.folder, "clone", *words, f"file://{self.ann}", name)
        return f"{self.lab.folder}/{name}"

    def fix(self, text="allow office\n"):
        commit(self.ann, {"web/templates/access": text})
        self.apply(self.ann)

    def test_a_colleague_must_pull_and_may_squash(self):
        bob = self.clone("bob")
        self.fix()
        commit(bob, {"values.yaml": "web/a: two\n"})
        self.assertIn("Run git pull first", self.apply(bob, code=STOPPED))
        commit(bob, {"web/templates/access": "allow office\n"})
        self.apply(bob)
        self.assertEqual(self.lab.files() + self.lab.files("access"), ["v1 two"] * 2 + ["allow office"] * 2)

    def test_the_lines_of_a_squashed_branch_may_change_again(self):
        bob = self.clone("bob")
        self.fix()
        commit(bob, {"web/templates/access": "allow office\n"})
        git(bob, "commit", "--amend", "-m", "the squash")
        commit(bob, {"web/templates/access": "allow vpn\n"})
        self.apply(bob)
        self.assertEqual(self.lab.files("access"), ["allow vpn"] * 2)

    def test_an_amended_commit_may_change_its_own_lines(self):
        self.fix("allow ofice\n")
        self.lab.write({"web/templates/access": "allow office\n"})
        git(self.ann, "commit", "-a", "--amend", "--no-edit")
        self.apply(self.ann)
        git(self.ann, "reset", "--hard", "HEAD~")
        self.apply(self.ann, code=STOPPED)
        self.apply(self.ann, "--overwrite")

    def test_a_shallow_clone_stops_only_if_it_is_older(self):
        jobs = [self.clone("job0", "--depth=1")]
        for number in 1, 2, 3:
            with mock.patch.dict(os.environ, GIT_COMMITTER_DATE=f"@{4_000_000_000 + number} +0000"):
                commit(self.ann, {"web/templates/access": f"allow {number}\n"})
            jobs.append(self.clone(f"job{number}", "--depth=1"))
        self.enterContext(mock.patch.dict(os.environ, CI="true"))
        self.apply(jobs[0])
        self.apply(jobs[3])
        for late in jobs[:3]:
            self.assertIn("would undo newer work", self.apply(late, code=STOPPED))
        with mock.patch.dict(os.environ, GIT_COMMITTER_DATE="@4000000009 +0000"):
            commit(self.ann, {"values.yaml": "web/a: two\n"})
            git(self.ann, "revert", "--no-edit", "HEAD~")
        self.apply(self.clone("job4", "--depth=1"))
        self.assertEqual(self.lab.files("access"), ["allow 2"] * 2)


if __name__ == "__main__":
    unittest.main()
