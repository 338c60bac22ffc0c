"""A plan and `decree why` lead from a host's line to its template and its values. No apply adds <no value>."""

import json
import pathlib
import shutil
import subprocess
import unittest

from cluster import end_process, environment, program, until
from signed_lab import SignedLab
from site_lab import LIMIT_S, REFUSED, SiteLab
from terminal import at_80_columns

MAIN = """pid /dev/null;
error_log stderr;
events {}
http {
    access_log off;
    keepalive_timeout {{value "/web/keepalive"}};
    server {
{{- range value "/web/redirects"}}
        location = {{.from}} {
{{include "return.tmpl" . | indent 12}}
        }
{{- end}}
        set $token {{value "/web/token"}};
    }
}
"""
TOKEN = "hunter2222"


class Case(unittest.TestCase):
    def begin(self, lab, check="true"):
        self.lab = lab = self.enterContext(lab)
        self.hosts = lab.join("web1", "web2")
        self.dest, self.secrets = f"{lab.folder}/web2/nginx.conf", pathlib.Path(lab.folder, "secrets.yaml")
        self.secrets.write_text(f"web/token: {TOKEN}\n", "ascii")
        if isinstance(lab, SignedLab):
            lab.set_signers("ann")
        with open(lab.site / "site.conf", "a", encoding="ascii") as conf:
            conf.write("secret = /web/token\n")
        dest = f"{lab.folder}/{{{{.host}}}}/nginx.conf"
        lab.write({"web/conf.d/app.conf": f"[service]\nshell = yes\ncheck = {check.replace('DEST', dest)}\n[file main]\nsrc = main.tmpl\ndest = {dest}\n",
                   "web/templates/main.tmpl": MAIN, "web/templates/return.tmpl": "# a redirect\nreturn {{.code}} {{.to}};",
                   "values.yaml": "web:\n  keepalive: 65\n", "hosts/h1.yaml": None if isinstance(lab, SignedLab) else "",
                   "web/values.yaml": "web:\n  keepalive: 30\n  redirects:\n" + "".join(
                       f"    - {{from: /old/{i}, to: /new/{i}, code: 301}}\n" for i in range(20))})
        lab.apply("--secrets", self.secrets)

    def edit(self, path, old, new):
        text = (self.lab.site / path).read_text()
        self.assertIn(old, text)
        self.lab.write({path: text.replace(old, new, 1)})

    def real_line(self, text):
        return next(n for n, line in enumerate(pathlib.Path(self.dest).read_text("ascii").splitlines(), 1) if text in line)


class Plans(Case):
    @unittest.skipUnless(shutil.which("nginx"), "needs nginx")
    def test_a_line_that_nginx_rejects_leads_to_its_template_and_shows_no_secret(self):
        self.begin(SiteLab(), "nginx -t -q -e stderr -c DEST")
        lab, deployer = self.lab, self.lab.login("ci", "_deploy")
        self.edit("web/values.yaml", "/new/17,", "/new page,")
        told = lab.apply("--dry-run", code=REFUSED, user=deployer)
        self.assertRegex(told, rf"{self.real_line('/new/17')} \| +return 301 /new page;\n +from web/templates/return.tmpl:2\n"
                               r" +2 \| return {{.code}} {{.to}};\n +with /web/redirects/17/code, /web/redirects/17/to\n")
        self.assertIn('web/values.yaml:21  /web/redirects/17/to  "/new/17" -> "/new page"\n', told)
        self.assertIn("from web/templates/return.tmpl:2", lab.run("why"))
        self.edit("web/values.yaml", "/new page,", "/new/17,")
        self.edit("web/templates/main.tmpl", "set $token", "set $token too many")
        told = lab.apply(code=REFUSED)
        self.assertIn("set $token too many (secret);\n    from web/templates/main.tmpl:13", told)
        self.assertNotIn(TOKEN, told)

    def test_other_programs_name_a_line_in_other_ways(self):
        self.begin(SiteLab())
        dest, section = f"{self.lab.folder}/{{{{.host}}}}/nginx.conf", (self.lab.site / "web/conf.d/app.conf").read_text()
        for words, is_found in (("on line 6 of DEST:", True), ("DEST near line 6", True), ("[DEST:6]", True), ("nginx.conf(6)", True),
                                ("at line 6", True), ("DEST.old:6", False), ("/other/nginx.conf:6", False), ("DEST:600", False)):
            self.lab.write({"web/conf.d/app.conf": section.replace("true", f"echo '{words.replace('DEST', dest)}'; false")})
            self.assertEqual("6 |     keepalive_timeout 30;" in self.lab.apply("--dry-run", code=REFUSED), is_found, words)

    def test_a_plan_names_the_override_and_two_groups_that_disagree(self):
        self.begin(SiteLab())
        lab = self.lab
        self.edit("values.yaml", "65", "75")
        self.assertIn('    No host uses this: web/values.yaml:2 overrides it with "30" on web1, web2\n', lab.apply())
        self.edit("web/values.yaml", "30", "31")
        lab.write({"hosts/web2.yaml": "web/keepalive: 5\n"})
        _, screen = at_80_columns("plan", cwd=lab.site, DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock")
        self.assertIn('change   web/values.yaml:2  /web/keepalive  "30" -> "31"\n    hosts/web2.yaml:1 overrides it with "5" on web2\n', screen)
        report = lab.report()
        self.assertEqual((report["values"][0]["file"], report["values"][0]["line"], report["warnings"]), ("web/values.yaml", 2, []))
        lab.root("group", "add", "dev", "web1", "web2")
        lab.write({"dev/values.yaml": "web:\n  keepalive: 1\n  redirects: [{from: /a, to: /b, code: 301}]\n"})
        value, redirects = lab.report("--strict")["warnings"]
        self.assertRegex(value, "dev/values.yaml:2: web/values.yaml:2 has another value for /web/keepalive, .* on web1;")
        self.assertIn("for /web/redirects, ", redirects)

    def test_the_lines_of_a_dry_run_have_no_secret(self):
        self.begin(SiteLab())
        self.secrets.write_text("web/token: another-token\n", "ascii")
        self.edit("web/templates/main.tmpl", "set $token", "set $other")
        told = self.lab.apply("--dry-run", "--secrets", self.secrets)
        self.assertIn("\n    -        set $token (secret);\n    +        set $other (new secret);\n", told)
        self.lab.write({"values.yaml": "web/keepalive: 65\nweb/token: in-the-site\n"})
        self.edit("web/templates/main.tmpl", '"/web/token"', '"/web/token" | base64Encode')
        told += self.lab.apply("--dry-run", code=1)
        self.assertNotRegex(told, f"{TOKEN}|another-token|in-the-site|aW4tdGhlLXNpdGU")

    def test_no_apply_adds_a_missing_value_but_the_live_version_and_a_rollback_keep_theirs(self):
        self.begin(SiteLab())
        lab = self.lab
        for wrong in "{{.cdoe}}", '{{printf "%v" .cdoe}}':
            lab.write({"web/templates/return.tmpl": f"return {wrong};"})
            told = lab.apply(code=REFUSED)
            self.assertIn("this adds <no value> to", told)
            self.assertIn("has no field cdoe; did you mean code?", told)
        self.assertIn("return 301", pathlib.Path(self.dest).read_text("ascii"))
        lab.write({"web/templates/return.tmpl": "return {{.cdoe}};"})
        lab.apply("--no-plan")
        self.edit("web/values.yaml", "30", "31")
        lab.apply("--strict")
        lab.write({"web/templates/return.tmpl": "return {{.code}}; # a literal <no value>"})
        lab.apply()
        lab.write({"web/templates/return.tmpl": "return {{.code}};"})
        lab.apply()
        lab.run("rollback", "3")
        self.assertEqual(pathlib.Path(self.dest).read_text("ascii").count("return <no value>;"), 20)

    def test_a_source_line_has_no_secret_that_only_the_store_marks(self):
        self.begin(SiteLab())
        self.lab.root("secret", "add", "/web/keepalive")
        self.edit("values.yaml", "65", "[hidden-65")
        told = self.lab.apply(code=2)
        self.assertIn("values.yaml:", told)
        self.assertNotIn("hidden-65", told)


class Why(Case):
    def test_a_line_a_file_and_a_value_for_a_deployer_after_a_compaction(self):
        self.begin(SiteLab())
        lab, deployer = self.lab, self.lab.login("ci", "_deploy")
        self.edit("web/values.yaml", "30", "20")
        lab.apply()
        lab.root("put", "/_host/web2/web/keepalive", "7", "--wait")
        lab.root("compact", str(json.loads(lab.root("get", "/web/keepalive", "-o", "json"))["header"]["revision"]))

        told = lab.run("why", f"web2:{self.dest}:{self.real_line('/new/17')}", user=deployer)
        self.assertRegex(told, r"return 301 /new/17;\nfrom web/templates/return.tmpl:2\n(.*\n)+/web/redirects/17/to +/new/17 +web/values.yaml:21 +version 1 +web2\n")
        self.assertRegex(lab.run("why", "/web/keepalive", user=deployer),
                         r"20 +web/values.yaml:2 +version 2 +web1\n7 +decree put /_host/web2/web/keepalive +after version 2 +web2\n"
                         r"65 +values.yaml:2 +version 1 +no host\nRead by web/templates/main.tmpl:6, for /")
        self.assertIn("It comes from web/templates/main.tmpl.", lab.run("why", self.dest, user=deployer))
        self.assertEqual(lab.run("show", "web2", self.dest), pathlib.Path(self.dest).read_text("ascii").replace(TOKEN, "(secret)"))
        for words in [f"web2:{self.dest}:{self.real_line(TOKEN)}"], ["/web/token"], ["/web"]:
            self.assertNotIn(TOKEN, lab.run("why", *words) + lab.run("why", *words, "-o", "json"))
        for word, code, cause in ((f"web2:{self.dest}:900", 2, "has only"), (f"web9:{self.dest}", 1, "no host"), ("/none", 1, "neither"),
                                  ("web/a", 2, "begins with a slash"), (f"web1:{self.dest}", 1, "no file"), ("nothing", 1, "no such service or job")):
            self.assertIn(cause, lab.run("why", word, code=code))
        lab.root("user", "add", "bob:secret")
        self.assertIn("_deploy", lab.run("why", "/web/keepalive", code=4, user=[*deployer[:2], "--user", "bob:secret"]))

    def test_a_signed_site_shows_no_put_that_its_hosts_ignore(self):
        self.begin(SignedLab())
        self.lab.root("put", "/_group/web/web/keepalive", "7", "--force")
        answer = json.loads(self.lab.run("why", f"web2:{self.dest}:6", "-o", "json"))
        self.assertIn("keepalive_timeout 30;", answer["file"]["quote"])
        self.assertEqual([(row["value"], row["file"]) for row in answer["values"]], [("30", "web/values.yaml")])

    def test_the_catalog_counts(self):
        self.begin(SiteLab())
        self.lab.write({"web/templates/main.tmpl": '{{range service "api"}}server {{.AddressPort}};\n{{end}}last {{value "/web/keepalive"}}\n'})
        self.addCleanup(end_process, subprocess.Popen(
            [program("decree"), "announce", "api", "--port", "81", "--address", "127.0.0.1"], stdout=subprocess.DEVNULL,
            env=environment(DECREE_ENDPOINTS=f"unix://{self.lab.store.data_dir}/agent.sock")))
        until(LIMIT_S, "the instance is there", lambda: "81" in self.lab.store.attempt("catalog", "api").stdout)
        self.lab.apply()
        self.assertEqual(self.lab.run("show", "web2", self.dest), pathlib.Path(self.dest).read_text("ascii"))



if __name__ == "__main__":
    unittest.main()
