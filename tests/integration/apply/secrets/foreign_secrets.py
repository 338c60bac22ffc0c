"""A command of one service prints the secret of another, and `report_output` sends that output to the store."""

import unittest

from job_fleet import JobCase, job
from site_folder import write_files
from site_lab import REFUSED, SiteLab

SECRET = "Walnut-9926-Harbour"
VIEWS = ("why", "why -o json", "status", "hosts", "hosts -o json", "hosts show {}", "jobs", "site log", "log --audit",
         "get --prefix _decree/")


def database(dest):
    return {"site.conf": "secret = /db/\n", "web/conf.d/db.conf": f"[file db]\nsrc = db\ndest = {dest}\n",
            "web/templates/db": 'password {{value "/db/password"}}\n'}


class Commands(unittest.TestCase):
    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        self.quote = f"! grep -qs fails {lab.folder}/a/app {lab.folder}/trouble || {{ cat {lab.folder}/a/db; false; }}"
        lab.write(database(f"{lab.folder}/a/db"))
        write_files(lab.site.parent, {"secrets.yaml": f"db:\n  password: {SECRET}\n"})
        lab.join("a")
        lab.apply("--secrets", f"{lab.folder}/secrets.yaml")

    def configure(self, lines):
        self.lab.write({"web/conf.d/app.conf": f"[service]\nshell = yes\nreport_output = yes\n{lines}\n"
                                               f"[file main]\nsrc = app\ndest = {self.lab.folder}/a/app\n"})

    def assert_masked(self, said):
        said += "".join(self.lab.store.attempt(*view.format("a").split(), errors="replace").stdout for view in VIEWS)
        self.assertIn("password (secret)", said)
        self.assertNotIn(SECRET, said)

    def refuse_put(self, lines):
        self.configure(lines)
        self.lab.apply()
        write_files(self.lab.site.parent, {"trouble": "fails" * ("keys" in lines)})
        done = self.lab.store.attempt("put", "/web/a", "fails", "--wait")
        self.assertNotEqual(done.returncode, 0)
        self.assert_masked(done.stdout + done.stderr)

    def test_a_check(self):
        self.refuse_put(f"check = {self.quote}\nreload = true")

    def test_a_reload(self):
        self.refuse_put(f"reload = {self.quote}")

    def test_a_verify(self):
        self.refuse_put(f"reload = true\nverify = {self.quote}\nverify_timeout = 1s")

    def test_a_hook(self):
        self.refuse_put(f"keys = /web/\nreload = {self.quote}")

    def test_a_setup(self):
        self.configure(f"setup = cat {self.lab.folder}/a/db; false")
        self.assert_masked(self.lab.apply(code=REFUSED))

    def test_a_service_can_leave_beside_a_secret_at_the_top_level(self):
        lab = self.lab
        lab.write({"site.conf": "secret = /db/\nsecret = /api_token\n", "web/templates/api": '{{value "/api_token"}}',
                   **{f"web/conf.d/{name}.conf": f"[file f]\nsrc = {src}\ndest = {lab.folder}/a/{name}\n"
                      for name, src in (("api", "api"), ("one", "app"), ("two", "app"))}})
        write_files(lab.site.parent, {"token.yaml": "api_token: Fern3-anvil\n"})
        lab.apply("--secrets", f"{lab.folder}/token.yaml")
        (lab.site / "web/conf.d/two.conf").unlink()
        lab.write({"values.yaml": "web:\n  a: two\n"})
        lab.apply("--prune")
        self.assertEqual(lab.files("one"), ["v1 two"])


class Jobs(JobCase):
    def test_a_job(self):
        self.start_fleet(1)
        self.first.write("/srv/secrets.yaml", f"db:\n  password: {SECRET}\n")
        files = job("cat /srv/db; exit 1") | database("/srv/db")
        files["web/conf.d/tick.conf"] = "[service]\nreport_output = yes\n" + files["web/conf.d/tick.conf"]
        self.apply(files, "--secrets /srv/secrets.yaml")
        self.first.run("decree jobs run web.tick", check=False)  # shows the journal, on the host itself
        self.assertEqual(self.await_run(state="failed")["output"].strip(), "password (secret)")
        views = "; ".join(f"decree {view.format(self.first.name)}" for view in VIEWS)
        self.assertNotIn(SECRET, self.first.run(f"set +e; ({views}) | strings", check=False).stdout)
        self.assertEqual(self.first.run("stat -c %a /var/lib/decree-agent/mask").stdout, "600\n")


if __name__ == "__main__":
    unittest.main()
