"""One mistake gives one message, with its place, its source line and a remedy."""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import decree
from site_folder import KEY, SiteFolder, write_files
from terminal import at_80_columns

MAIN, VHOST, CONF = "web/templates/main.tmpl", "web/templates/vhost.tmpl", "web/conf.d/nginx.conf"
SITE = {
    "site.conf": "secret = /db/password\n",
    "values.yaml": "web:\n  workers: 1\n  keepalive: 65\napp:\n  limit: 100\n",
    "values.d/db.yaml": "db:\n  user: shop\n  password: hunter2222\n",
    "web/values.yaml": "web:\n  keepalive: 30\n  sites:\n    a:\n      domain: a.example\n    b:\n      domain: b.example\n"
                       "  redirects:\n    - {from: /a, code: 301}\n    - {from: /b, code: 302}\n",
    "hosts/web2.yaml": "web:\n  workers: 2\n",
    CONF: "[service]\ncheck = nginx -t\nreload = true\nverify = http://localhost/\n[file main]\nsrc = main.tmpl\ndest = /etc/main.conf\n"
          "[files sites]\nsrc = vhost.tmpl\neach = /web/sites\ndest = /etc/sites/{{.name}}.conf\n"
          "[job report]\non = 03:30\nrun = report\nenv = REGION=north\ndir = /srv\n",
    MAIN: 'workers {{value "/web/workers"}};\nkeepalive {{value "/web/keepalive"}};\n'
          '{{range value "/web/redirects"}}\nreturn {{.code}} {{.from}};\n{{end}}\n',
    VHOST: 'server_name {{.value.domain}};\n{{include "parts/headers.tmpl"}}\n',
    "web/templates/parts/headers.tmpl": "add_header X-Host {{hostname}};\n",
    "app/conf.d/app.conf": "[file app]\nsrc = app.tmpl\ndest = /etc/app.conf\nmode = 0600\n",
    "app/templates/app.tmpl": '{{value "/app/limit"}} {{value "/db/user"}} {{value "/db/password"}}\n',
}
WORKERS = '{{value "/web/workers"}}'

# The file, its old and its new text, the place of the message unless it is that line, and a word of the remedy.
MISTAKES = [
    (MAIN, "/web/keepalive", "/web/keepalve", None, "did you mean /web/keepalive"),
    (MAIN, "{{end}}\n", "", f"{MAIN}:3", "{{end}}"),
    (MAIN, WORKERS, "{{ workers }}", None, 'write {{value "/path/name"}}'),
    (MAIN, '"/web/workers"', "'/web/workers'", None, "double quotes"),
    (MAIN, WORKERS, WORKERS[:-1], None, "add the second"),
    (MAIN, 'value "/web/workers"', 'valeu "/web/workers"', None, "did you mean value?"),
    (MAIN, '"/web/workers"', '"/web/workers" | upper', None, "write toUpper"),
    (MAIN, WORKERS, '{{if (value "/web/workers") == 1}}1{{end}}', None, "eq A B"),
    (VHOST, "headers.tmpl", "header.tmpl", None, "did you mean headers.tmpl?"),
    (MAIN, WORKERS, "{{.Values.web.workers}}", None, 'write value "/path"'),
    (MAIN, WORKERS, "{% if x %}" + WORKERS, None, "{{if"),
    (VHOST, ".domain", ".domian", None, "did you mean domain?"),
    (MAIN, WORKERS, WORKERS + '{{value "/web/sites"}}', None, "use range"),
    ("hosts/web2.yaml", "workers", "wokers", None, "did you mean workers?"),
    ("web/values.yaml", ", code: 302", "", f"{MAIN}:4", "/web/redirects/1 has no field code; add it there"),
    ("values.yaml", "  keepalive", "\tkeepalive", None, "not tabs"),
    ("values.yaml", "keepalive: 65", "workers: 65", None, "only one"),
    ("values.yaml", "  keepalive", "   keepalive", None, "compare the indentation"),
    ("web/values.yaml", "a.example", "*.example", None, "put quotes"),
    (CONF, "reload", "relaod", None, "did you mean"),
    (CONF, "/etc/main.conf", "etc/main.conf", None, "absolute path"),
    (CONF, "nginx -t", "nginx -t && true", None, "shell = yes"),
    (CONF, "each = /web/sites", "settle = 1s", None, "belongs below [service]"),
    (CONF, "vhost.tmpl", "vhots.tmpl", None, "did you mean vhost.tmpl?"),
    (CONF, "03:30", "25:30", None, "such as 03:30"),
    (MAIN, "/web/workers", "/wbe/workers", None, "did you mean /web/workers"),
    (MAIN, "{{end}}", "{{endfor}}", None, "write end"),
    (MAIN, WORKERS, '{{first (value "/web/redirects")}}', None, "index LIST 0"),
    *((CONF, old, '{{value "/web/workers"}}' if name != "env" else "R='{{value \"/web/workers\"}}'", None, f"{name} is not a template")
      for name, old in (("env", "REGION=north"), ("dir", "/srv"), ("dest", "/etc/main.conf"), ("reload", "true"), ("on", "03:30"))),
    (CONF, "nginx -t", "nginx '{{value \"/web/workers\"}}'", None, "check is not a template"),
]


class Messages(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, path=MAIN, old="", new=""):
        self.assertIn(old, SITE[path])
        write_files(self.top / "site", {**SITE, path: SITE[path].replace(old, new, 1)})

    def check(self, *words, where="."):
        return decree("check", "--strict", *words, cwd=self.top / where)

    def test_each_mistake_gives_one_message(self):
        self.write()
        self.assertEqual(self.check().returncode, 0, self.check().stderr)
        for path, old, new, place, remedy in MISTAKES:
            with self.subTest(new=new):
                self.write(path, old, new)
                file, line = (place or f"{path}:{SITE[path].partition(old)[0].count(chr(10)) + 1}").split(":")
                done = self.check()
                first, *rest = done.stderr.splitlines()
                self.assertNotEqual(done.returncode, 0)
                self.assertRegex(first, rf"^(site/|warning: ){file}:{line}:.*{re.escape(remedy)}")
                self.assertEqual([text for text in rest if not re.match(r" +\d+ \| |The services were not|mistake: the site cannot", text)], [], first)
                source = (self.top / "site" / file).read_text().splitlines()[int(line) - 1]
                self.assertIn(f"{line} | {source}".replace("\t", "\\t"), done.stderr)
                message, = json.loads(self.check("-o", "json").stdout)["messages"]
                self.assertEqual((message["file"], message["line"]), (f"site/{file}", int(line)))
                if "; " in message["text"]:
                    self.assertTrue(message["text"].endswith(f"{message['cause']}; {message.get('remedy')}"), message)

    def test_a_warning_hides_no_other_warning_of_its_line(self):
        site = SiteFolder(self, '{{range getvs "/web/names/*"}}{{.}} {{default 5 (value "/web/weight")}}{{end}}'
                                '{{range value "/web/users"}}{{.shel}}{{.hom}}{{end}}{{.Values}}\n',
                          "web: {names: {a: x, b: y}, weight: 0, users: [{shell: sh, home: /a}, {shell: sh, home: /b}]}")
        messages = json.loads(site.run("check", "-o", "json"))["messages"]
        self.assertEqual({(m["path"], m["line"]) for m in messages}, {("web/templates/t", 1)})
        self.assertCountEqual([m["kind"] for m in messages], ["other", "no value", "replaced zero", "missing field", "missing field"])
        self.assertEqual([m["remedy"] for m in messages if m["kind"] == "missing field"], ["did you mean shell?", "did you mean home?"])

    def test_the_text_of_a_user_moves_neither_place_nor_remedy(self):
        site = SiteFolder(self, '{{include "a: b"}}', "web:\n  a; b: 1\n", "keys = /web")
        site.write({"web/templates/a: b": '\n{{value "/web/a; c"}}'})
        message, = json.loads(site.run("check", "-o", "json", code=2))["messages"]
        self.assertEqual((message["path"], message["line"], message["kind"]), ("web/templates/a: b", 2, "missing key"))
        self.assertTrue(message["cause"].endswith("key does not exist: /web/a; c"), message)
        self.assertEqual(message["remedy"], "did you mean /web/a; b, as in values.yaml:2?")

    def test_a_mistake_in_a_value_has_the_line_of_the_value(self):
        for text, code in (('a{{value "/web/list"}}', 0), ("{{valeu 1}}", 2), ("{{.x}}", 2), ('{{defined "/web/list"}}', 0)):
            with self.subTest(text):
                site = SiteFolder(self, '{{value "/web/text"}}', f"web:\n  list: [1]\n  text: !template '{text}'\n")
                message = json.loads(site.run("check", "-o", "json", code=code))["messages"][0]
                self.assertEqual((message["path"], message["line"]), ("values.yaml", 3), message)

    def test_a_member_that_is_left_out_has_the_line_of_its_mistake(self):
        site = SiteFolder(self, "{{add .value 1}}", "web: {a: 1, b: text}")
        site.write({"web/conf.d/app.conf": "[files s]\nsrc = t\neach = /web\ndest = /etc/s/{{.name}}\non_error = skip\n"})
        self.assertIn("web/templates/t:1:7: error: left out b: in {{add .value 1}}: ", site.run("check", code=2))

    def test_a_terminal_gets_the_remedy_below_the_source(self):
        self.write("values.yaml", "  keepalive", "   keepalive")
        code, screen = at_80_columns("check", cwd=self.top / "site/web/templates")
        self.assertEqual(code, 2)
        self.assertRegex(screen, r"^\.\./\.\./values.yaml:3: error: [^;]*\n +2 \|   workers: 1\n +3 \|    keepalive: 65\n  Compare the ")

    def test_no_message_has_a_secret(self):
        for path, old, new in (("values.d/db.yaml", "  password", "   password"), ("values.d/db.yaml", "hunter2222", "[hunter2222"),
                               ("values.d/db.yaml", "password: hunter2222", "password:\n    hunter2222\n   x: y"),
                               ("values.d/db.yaml", "hunter2222", "'{{ hunter2222 }}'"),
                               (MAIN, "workers ", KEY.replace("a2V5", "a2V5hunter2222 {{oops}}"))):
            self.write(path, old, new)
            for done in self.check(), self.check("-o", "json"):
                self.assertIn(path, done.stdout + done.stderr)
                self.assertNotIn("hunter2222", done.stdout + done.stderr)

    @unittest.skipUnless(shutil.which("vim"), "needs vim")
    def test_vim_goes_to_the_line(self):
        self.write(MAIN, "/web/keepalive", "/web/keepalve")
        (self.top / "errors").write_text(self.check().stderr)
        subprocess.run(["vim", "-es", "-u", "NONE", "-i", "NONE", "-c", "cfile errors", "-c", "call writefile([@% . ':' . line('.')], 'place')",
                        "-c", "qa!"], cwd=self.top, stdin=subprocess.DEVNULL, check=False)
        self.assertEqual((self.top / "place").read_text(), f"site/{MAIN}:2\n")

    def test_a_pipe_gets_the_place_and_then_the_kind(self):
        site = SiteFolder(self, "text", "web: {a: 1}", "mode = 0644")
        site.write({"web/conf.d/b.conf": "[service]\nkeys = /db\nreload = echo {{value \"/db\"}}\nverify = grep {{hostname}} x\n"})
        said = site.run("check")
        self.assertRegex(said, r"(?m)web/conf.d/b.conf:3: warning: reload is not a template")
        self.assertRegex(said, r"(?m)web/conf.d/b.conf:4: note: verify is not a template")
        self.assertRegex(site.write({"values.yaml": "a: ["}).run("check", code=2), r"values.yaml:\d+: error: ")

    def test_no_source_line_has_an_unmarked_password(self):
        for path, text in (("values.yaml", "db:\n  password: |\n    hunter2222\n port: 5\n"),
                           ("values.yaml", "db:\n  dsn: postgres://u:hunter2222@h/db\n port: 5\n"),
                           ("web/conf.d/b.conf", "[job j]\nenvv = DB_PASSWORD=hunter2222\n"),
                           ("web/templates/t", 'password = hunter2222 {{valeu "/db/a"}}')):
            self.assertNotIn("hunter2222", SiteFolder(self).write({path: text}).run("check", code=2))

    def test_init_writes_into_no_site_above(self):
        self.write()
        (self.top / "site/new").mkdir()
        self.assertEqual(decree("init", cwd=self.top / "site/new").returncode, 0)
        self.assertTrue((self.top / "site/new/site/site.conf").exists())

    def test_no_site_is_taken_from_a_directory_that_all_may_write(self):
        self.write()
        self.assertEqual(self.check(where="site/web").returncode, 0)
        (self.top / "site").chmod(0o777)
        self.assertIn("there is no site here", self.check(where="site/web").stderr)


if __name__ == "__main__":
    unittest.main()
