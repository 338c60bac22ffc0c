"""What templates can read, and sets and directories, with a real store and a real agent."""

import json
import os
import subprocess
import unittest

import agent_rights_lab
import machine
from agent_host import Host
from cluster import environment, program
from secure_lab import Lab

CONSUL = "dialect = consul-template\n"


def configure(h, template, file="", service="", dest="app", section="file"):
    h.write("conf/templates/app", template)
    h.write("conf/conf.d/app.conf",
            f"[service]\n{service}\n[{section} app]\nsrc = app\ndest = {h.dest(dest)}\n{file}\n")


def decree(h, *args):
    done = subprocess.run([program("decree"), "--endpoints", h.endpoints, *args], text=True,
                          capture_output=True, env=environment(), timeout=60, check=False)
    return done.stdout + done.stderr


def says(h, state, text):
    h.wait_status(state, limit_s=30, also=lambda s: text in s["error"])


class Files(unittest.TestCase):
    def test_a_file_without_keys_has_the_facts_of_its_host(self):
        with Host() as h:
            h.write("conf/templates/part", '{{hostAddress}} {{hostLabel "rack"}}')
            configure(h, '{{hostname}} {{include "part"}}', "mkdir = yes", "reload = true", "a/{{.host}}/f")
            h.start("--address", "127.0.0.9", "--labels", "zone=a, rack=7")
            h.wait_file("h1 127.0.0.9 7", "a/h1/f")
            h.wait_status("ok")
            h.write("conf/templates/part", "new")
            h.hup()
            h.wait_file("h1 new", "a/h1/f")
            self.assertIn("such as zone=a,rack=7", h.run("--render", "--labels", "zone")[2])
            self.assertIn("without a port", h.run("--render", "--address", "127.0.0.9:80")[2])

    @machine.needs("trials")
    def test_a_local_service_gets_the_keys_that_its_template_names(self):
        with Host() as h:
            for name, template in (("app", '{{value "/app/v"}} {{range getvs "/more/*"}}{{.}}{{end}}'),
                                   ("computed", '{{getv (getenv "KEY")}}')):
                h.write(f"conf/conf.d/{name}.conf", f"[file main]\nsrc = {name}\ndest = {h.dest(name)}\n")
                h.write(f"conf/templates/{name}", template)
            h.put("/app/v", "one")
            h.start()
            self.assertEqual(h.wait_status("ok")["keys"], ["/app", "/more"])
            h.put("/more/x", "two")
            h.wait_file("one two")
            self.assertIn("keys = /app", h.wait_status("config-error", "computed")["error"])

    def test_a_condition_is_false_with_the_line_break_of_echo(self):
        with Host() as h:
            h.service(when="/app/on")
            h.put("/app/v", "one")
            h.start()
            h.wait_applied(h.put("/app/on", "False\n"))
            self.assertIsNone(h.read("out/app"))
            h.put("/app/on", "true\n")
            h.wait_file("one\n")

    def test_neither_a_refusal_nor_a_plan_leaves_a_directory(self):
        with Host() as h:
            configure(h, '{{getv "/app/v"}}', "keys = /app\nmkdir = yes",
                      f"check = grep -q good {h.dest('a/b/f')}", "a/b/f")
            h.put("/app/v", "bad")
            self.assertEqual(h.run("--once")[0], 1)
            self.assertEqual(os.listdir(h.out), [])
            decree(h, "del", "/app/v")
            h.start()
            h.wait_status("render-error")
            self.assertIn("passed", decree(h, "plan", "put", "/app/v", "good"))
            self.assertEqual(os.listdir(h.out), [])
            h.put("/app/v", "good")
            h.wait_file("good", "a/b/f")

    @machine.needs("trials")
    def test_a_failed_member_keeps_its_file_and_the_rest_goes_on(self):
        with Host() as h:
            check = h.script("check", f"! grep -qs 666 {h.out}/*\n")
            configure(h, "{{atoi (getv .key)}}", "each = /v\non_error = skip",
                      f"check = {check}\nreload = true", "{{.name}}", "files")
            for name in "abc":
                h.put(f"/v/{name}", "1")
            h.start()
            h.wait_status("ok")
            h.put("/v/a", "666")
            says(h, "partial", "left out a (a: the check")
            for name, value in ("b", "text"), ("-x", "1"), ("d", "666"), ("c", "2"):
                h.put(f"/v/{name}", value)
            h.wait_file("2", "c")
            says(h, "partial", "left out -x, b, a, d (")
            self.assertEqual([h.read(f"out/{name}") for name in "abd"], ["1", "1", None])
            self.assertRegex(decree(h, "plan", "put", "/v/c", "3"), "(?s)passed.*left out")
            for name in "a", "-x", "d":
                decree(h, "del", f"/v/{name}")
            h.wait_applied(h.put("/v/b", "4"))
            self.assertEqual(sorted(os.listdir(h.out)), ["b", "c"])


class Catalog(unittest.TestCase):
    def test_instances_pass_a_hold_and_go_with_their_node(self):
        def register(node):
            h.put(f"_decree/catalog/nodes/{node}", json.dumps({"address": f"{node}.test"}))
            h.put(f"_decree/catalog/alive/{node}", "")
            h.put(f"_decree/catalog/services/web/{node}/web", json.dumps({"service": "web", "port": 80}))

        with Host() as h:
            configure(h, '{{getv "/app/v"}}{{range service "web"}} {{.Address}}:{{.Port}}{{end}}',
                      "keys = /app", f"reload = grep -q good {h.dest()}")
            h.put("/app/v", "good")
            register("a")
            h.start()
            h.wait_status("ok")
            h.put("/app/v", "bad")
            h.wait_status("reload-failed")
            register("b")
            h.wait_file("good a.test:80 b.test:80")
            decree(h, "del", "_decree/catalog/alive/a")
            h.wait_file("good b.test:80")
            decree(h, "del", "_decree/catalog/alive/b")
            h.put("/app/v", "good")
            says(h, "partial", "last good list")
            self.assertEqual(h.read("out/app"), "good b.test:80")


class Dialect(unittest.TestCase):
    def test_computed_names_are_followed_and_a_missing_key_is_a_state(self):
        with Host() as h:
            configure(h, '{{[[key (key (print "app/" hostname))]]', CONSUL + "delimiters = [[ ]]",
                      "reload = true")
            h.start()
            says(h, "missing-key", "waits for the key /app/h1")
            h.put("/app/h1", "blue/port")
            says(h, "missing-key", "/blue/port")
            self.assertIn("/blue/port", decree(h, "hosts"))
            h.put("/blue/port", "1")
            h.wait_file("{{1")
            h.put("/green", "2")
            h.put("/app/h1", "green")
            h.wait_file("{{2")
            h.stop()
            h.put("/green", "3")
            self.assertEqual(h.run("--once")[0], 0)
            self.assertEqual(h.read("out/app"), "{{3")

    def test_many_directories_become_one_and_passes_are_bounded(self):
        with Host() as h:
            configure(h, '{{range loop 1000}}{{keyOrDefault (printf "s/%d/v" .) ""}}{{end}}', CONSUL)
            h.put("/s/777/v", "x")
            h.start()
            self.assertEqual(h.wait_status("ok")["keys"], ["/s/"])
            h.wait_file("x")
            for i in range(20):
                h.put(f"/{i}", str(i + 1))
            configure(h, '{{$k := "0"}}{{range loop 20}}{{$k = key $k}}{{end}}', CONSUL)
            h.hup()
            says(h, "render-error", "more than 16 passes")

    def test_lists_have_no_folders_and_a_read_file_is_followed(self):
        with Host() as h:
            path = h.write("text", "one")
            configure(h, '{{range ls "a"}}{{.Key}} {{end}}| {{range tree "a"}}{{.Key}} {{end}}'
                      f'{{{{file "{path}"}}}}', CONSUL)
            for key in "/a/", "/a/d/", "/a/d/y", "/a/x", "/ab/z":
                h.put(key, "")
            h.start()
            h.wait_file("x | d/y x b/z one")
            h.write("text", "second")
            h.wait_file("x | d/y x b/z second")

    def test_a_host_with_few_rights_follows_what_it_may_read(self):
        with Lab() as lab:
            h = agent_rights_lab.Host(lab)
            for path, text in (
                    ("conf.d/t.conf", f"[file f]\nsrc = t\ndest = {h.dir}/t\n{CONSUL}"),
                    ("templates/t", '{{range tree "web"}}{{key .Value}}{{end}} {{len services}}')):
                with open(os.path.join(h.dir, path), "w", encoding="ascii") as f:
                    f.write(text)
            h.join().has("t", "/web/a", "0")
            h.member.root("put", "/web/a", "db/a")
            h.logs(agent_rights_lab.remedy("/db/"))
            agent_rights_lab.grant(h.member, "/db/")
            h.has("t", "/db/a", "0")
