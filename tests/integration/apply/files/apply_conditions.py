"""`when` for files and services, and {{.dest}} in the reload of a file."""

import json
import pathlib
import unittest

import machine
from cluster import until
from site_folder import MISTAKE, SiteFolder
from site_lab import LIMIT_S, REFUSED, SiteLab


class Offline(unittest.TestCase):
    def test_only_a_true_value_makes_the_files(self):
        site = SiteFolder(self, "a").write({"web/files/t/f": "", "web/conf.d/app.conf": (
            "[file a]\nwhen = /on\nsrc = t\ndest = /a\n[tree t]\nwhen = /on\nsrc = t\ndest = /t\n"
            "[file l]\nwhen = /on\nlink = /a\ndest = /l\n[files s]\nwhen = /on\neach = /l\ncopy = t/f\ndest = /s/{{.name}}\n"),
            "web/conf.d/whole.conf": "[service]\nwhen = /on\n[file a]\nsrc = t\ndest = /whole\n"})
        rows = {0: ["no", '"false"', "0", '""', "[]", "{}", "~", "!template '{{eq 1 2}}'"], 5: ["yes", "1", "word", "[a]", "{a: no}"]}
        for n_files, words in rows.items():
            for word in words:
                self.assertIn(f"{n_files} files written", site.write({"values.yaml": f"l: [x]\non: {word}\n"}).render(), word)
        self.assertIn("0 files written, with 0 mistakes and 0 warnings", site.write({"values.yaml": ""}).render())

    def test_a_condition_is_a_single_key(self):
        for condition in "not /a", "/a == 1", "a", "/a, /b":
            self.assertRegex(SiteFolder(self, section=f"when = {condition}").run("check", code=MISTAKE), "app.conf:4: error: when must be a single key")


class OnHosts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.a, self.b = (pathlib.Path(agent.dir) for agent in self.lab.join("a", "b"))
        self.top = f"{self.lab.folder}/{{{{.host}}}}"

    def test_a_file_has_a_canary_on_which_it_is_on(self):
        lab = self.lab
        lab.apply()
        lab.write({"values.yaml": """web: {a: two, on: !template '{{eq hostname "b"}}'}\n""", "web/conf.d/app.conf": (
            lab.service("app") + f"[file more]\nwhen = /web/on\nsrc = app\ndest = {self.top}/more\nkeys = /web\n")})
        self.assertEqual(sorted(row["host"] for row in lab.report()["canaries"]), ["a", "b"])
        self.assertEqual(lab.files("more"), ["", "v1 two"])

    @machine.needs("trials")
    def test_a_file_goes_with_its_condition_and_with_a_rollback(self):
        lab = self.lab
        lab.write({"values.yaml": "web: {a: one, l: [x, y]}\n", "web/conf.d/app.conf": lab.service("app") + (
            f"[file more]\nwhen = /web/on\nsrc = app\ndest = {self.top}/more\nkeys = /web\n"
            f"[files set]\nwhen = /web/on\neach = /web/l\nlink = /nowhere\ndest = {self.top}/{{{{.name}}}}\n")})
        lab.apply("--strict")
        lab.write({"hosts/a.yaml": "web: {on: yes}\n"})
        lab.apply("--strict")
        self.assertEqual((lab.files("more"), (self.a / "x").is_symlink()), (["v1 one", ""], True))
        lab.run("rollback", "--yes", "--strict")
        self.assertEqual(((self.a / "more").exists(), (self.a / "x").is_symlink()), (False, False))
        lab.run("rollback", "2", "--strict")
        lab.write({"hosts/a.yaml": "web: {on: no, a: two}\n"})
        lab.apply("--strict")
        self.assertEqual((lab.files(), lab.files("more"), (self.a / "x").is_symlink()), (["v1 two", "v1 one"], ["", ""], False))

    @machine.needs("trials")
    def test_a_service_that_is_off_runs_no_command_and_is_not_announced(self):
        def announced():
            return [name for name in "ab" if "passing" in lab.store.attempt("get", "--prefix", f"_decree/catalog/services/app/{name}/").stdout]

        lab = self.lab
        port = lab.store.url.rpartition(":")[2]
        more = (f"restart = touch {self.top}/restarted\nwhen = /on\nverify = echo >>{self.top}/verified; test -e {self.top}/app\nverify_timeout = 1s\n"
                f"announce = app\nannounce_port = {port}\nannounce_address = 127.0.0.1")
        lab.write({"web/conf.d/app.conf": lab.service("app", more=more), "hosts/a.yaml": "on: yes\n",
                   "web/conf.d/other.conf": lab.service("other"), "web/templates/other": "x"})
        lab.apply("--strict")
        until(LIMIT_S, "only a is announced", lambda: announced() == ["a"])
        lab.write({"web/templates/other": "y", "values.yaml": "web: {a: two}\n"})
        lab.apply("--strict")
        self.assertEqual((lab.files(), (self.b / "verified").exists(), (self.b / "app.seen").exists()), (["v1 two", ""], False, False))
        self.assertIn("restarted on 1 of 2 hosts", lab.run("restart", "app", "--strict"))
        self.assertEqual([(host / "restarted").exists() for host in (self.a, self.b)], [True, False])

        lab.write({"hosts/b.yaml": "on: yes\nweb: {a: deadly}\n"})
        lab.apply(code=REFUSED)
        self.assertFalse((self.b / "app").exists())
        lab.write({"hosts/b.yaml": "on: yes\n", "hosts/a.yaml": None})
        lab.apply("--strict")
        self.assertEqual(lab.files(), ["", "v1 two"])
        until(LIMIT_S, "only b is announced", lambda: announced() == ["b"])
        self.assertEqual((self.b / "log").read_text().count("announces app as passing"), 1)
        lab.run("pause", "--group", "web", "-m", "a start of the agent keeps the condition")
        for agent in lab.agents:
            agent.stop()
            agent.start("--services-from-store")
        until(LIMIT_S, "b announces again", lambda: (self.b / "log").read_text().count("announces app as passing") == 2)
        until(LIMIT_S, "both are paused", lambda: lab.store.attempt("agent", "status").stdout.count(" paused") >= 4)
        self.assertEqual(announced(), ["b"])
        lab.run("unpause", "--group", "web")
        lab.run("put", "/web/a", "three", "--wait")
        self.assertEqual(lab.files(), ["", "v1 three"])
        lab.run("put", "/_host/a/on", "yes", "--wait")
        self.assertEqual(lab.files(), ["v1 three"] * 2)
        lab.run("hosts")

    @machine.needs("trials")
    def test_a_condition_with_an_error_stays_as_it_was(self):
        def is_refused_everywhere():
            return lab.store.attempt("hosts").stdout.count("render-error") == 2

        def announcements():
            return [agent.log().count("announces app as passing") for agent in lab.agents]

        lab = self.lab
        more = f"when = /web/on\nannounce = app\nannounce_port = {lab.store.client_port}\nannounce_address = 127.0.0.1"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=more), "hosts/a.yaml": "web: {n: 1}\n",
                   "values.yaml": """web: {a: one, n: 0, min: 0, on: !template '{{gt (value "/web/n") (value "/web/min")}}'}\n"""})
        lab.apply("--strict")
        until(LIMIT_S, "only a is announced", lambda: announcements() == [1, 0])
        lab.root("del", "/web/min")
        until(LIMIT_S, "both report the error", is_refused_everywhere, 0.1)
        for agent in reversed(lab.agents):
            agent.stop()
            agent.start("--services-from-store")
        until(LIMIT_S, "a announces again", lambda: announcements()[0] == 2)
        until(LIMIT_S, "both report the error again", is_refused_everywhere, 0.1)
        self.assertEqual(announcements(), [2, 0])

    @machine.needs("trials")
    def test_a_reload_gets_each_changed_file_as_one_word(self):
        lab, names = self.lab, ["plain", "a b", "it's \"so\"", "$(touch hacked); *"]
        log = pathlib.Path(lab.folder, "log.sh")
        log.write_text('#!/bin/sh\nfor word; do test -e "${word#=}" && echo "$word" >>"${word#=}.seen" || exit; done\n! grep -s deadly "${1#=}"\n')
        log.chmod(0o755)
        commands = [("no", "{{.dest}}"), ("no", "={{ .dest }}"), ("yes", "{{.dest}}"), ("yes", '"={{.dest}}"'), ("yes", "'{{.dest}}'"),
                    ("yes", '"$(printf %s {{.dest}})"')]
        for i, (shell, words) in enumerate(commands):
            lab.write({f"web/conf.d/s{i}.conf": f"[service]\nshell = {shell}\n[files s]\neach = /l\nsrc = l\nmkdir = yes\n"
                                                f"dest = {self.top}/s{i}/{{{{.name}}}}\nreload = {log} {words}\n"})

        def apply(values, **more):
            lab.write({"web/templates/l": "{{.value}}", "values.d/l.yaml": json.dumps({"l": values})})
            lab.apply("--strict", **more)
            return [[len((self.a / f"s{i}/{name}.seen").read_text().splitlines()) for name in names] for i in range(len(commands))]

        self.assertEqual(apply(dict.fromkeys(names, 1)), [[1, 1, 1, 1]] * len(commands))
        self.assertEqual(apply(dict(zip(names[1:], (2, 1, 1)))), [[1, 2, 1, 1]] * len(commands))
        apply(dict(zip(names, ("deadly", 2, 1, 1))), code=REFUSED)
        lab.run("hosts")
