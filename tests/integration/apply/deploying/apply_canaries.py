"""Canaries take a version before it is written, and go back by themselves if it is not."""

import json
import os
import pathlib
import pty
import re
import signal

import machine
from apply_canaries_lab import CanaryCase
from cluster import until
from site_lab import LIMIT_S, REFUSED


class Canaries(CanaryCase):
    def test_a_failed_canary_shows_its_masked_output_and_nothing_is_written(self):
        lab = self.lab
        lab.join("a", "b")
        lab.write({"site.conf": "secret = /web/key\n"})
        lab.make_private()
        lab.apply()
        before = lab.snapshot()
        lab.write({"values.yaml": "web: {a: one, key: hunter2-hunter2}", "web/templates/app": 'deadly {{getv "/web/key"}}\n'})
        told = lab.apply(code=REFUSED)
        self.assertRegex(told, r"canary +a: failed: app: reload-failed.*\n +deadly \(secret\)\n.*Nothing is written")
        self.assertNotIn("hunter2", told + lab.root("get", "--prefix", "_decree/plan/answers/"))
        self.assertEqual((lab.snapshot(), lab.versions(), lab.value("/web/key"), self.harmed("deadly")), (before, [1], None, ["a"]))
        lab.run("hosts")
        lab.join("c")
        self.wait_for_files(["v1 one"] * 3)

    def test_each_kind_has_a_canary_and_all_go_back_together(self):
        lab = self.lab
        lab.join("a", "b", "c")
        lab.join("d", groups="web,eu")
        lab.apply()
        before = lab.snapshot()
        lab.write({"web/templates/app": '{{if eq hostname "c"}}deadly{{end}}v2 {{getv "/web/a"}}\n'})
        turns = self.canaries(code=REFUSED)
        self.assertEqual((turns[:3], sorted(turns[3:])), ([("d", "passed"), ("a", "passed"), ("c", "refused")],
                                                         [("a", "back"), ("d", "back")]))
        self.assertEqual(lab.snapshot(), before)
        lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}\n', "hosts/b.yaml": "web/a: own"})
        self.assertEqual(sorted(self.canaries()), [(host, "passed") for host in "abd"])
        self.assertEqual(lab.files(), ["v2 one", "v2 own", "v2 one", "v2 one"])

    def test_a_change_of_a_command_or_of_a_mode_has_a_canary(self):
        lab = self.lab
        lab.join("a", "b")
        verify = f"verify = test $(stat -c %a {lab.folder}/{{{{.host}}}}/app) = 644\nverify_timeout = 1s\nsettle = 0"
        good = lab.service("app", more=verify)
        lab.write({"web/conf.d/app.conf": good})
        lab.apply()
        before = lab.snapshot()
        # A host that has failed the last apply leaves the next canary to another host.
        for host, bad in zip("aba", (good + "mode = 0600\n", good.replace("verify = test", "verify = tset"),
                                     good.replace("! grep deadly", "no-such-command"))):
            lab.write({"web/conf.d/app.conf": bad})
            self.assertEqual(self.canaries(code=REFUSED), [(host, "refused")])
            self.assertEqual((lab.snapshot(), lab.versions()), (before, [1]))
        lab.write({"web/conf.d/app.conf": "# a comment\n" + good})
        self.assertEqual(self.canaries(), [])

    def test_a_new_service_that_harms_another_is_refused(self):
        lab = self.lab
        lab.join("a", "b")
        lab.write({"web/conf.d/app.conf": lab.service(
            "app", more=f"verify = test ! -e {lab.folder}/{{{{.host}}}}/new\nverify_timeout = 1s\nsettle = 0")})
        lab.apply()
        before = lab.snapshot()
        lab.write({"web/conf.d/new.conf": lab.service("new"), "web/templates/new": "x\n"})
        self.assertIn("app: verify-failed: verify passed earlier", lab.apply(code=REFUSED))
        self.assertEqual((lab.snapshot(), self.harmed("x", "new")), (before, ["a"]))

    def test_two_services_of_a_program_have_their_controls_before_any_swap(self):
        lab = self.lab
        lab.join("a", "b")
        verify = f"verify = ! grep -s poison {lab.folder}/{{{{.host}}}}/app\nverify_timeout = 1s\nsettle = 0"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=verify), "web/templates/tls": "t1\n",
                   "web/conf.d/tls.conf": lab.service("tls", more=verify).replace("check = ", "check = sleep 0.5; ")})
        lab.apply()
        lab.write({"web/templates/app": "poison\n", "web/templates/tls": "t2\n"})
        self.assertEqual((self.canaries(code=REFUSED), self.harmed("poison")), ([("a", "refused")], ["a"]))

    def test_without_checks_a_file_must_still_render(self):
        lab = self.lab
        lab.join("a")
        lab.apply()
        lab.write({"web/conf.d/app.conf": lab.service("app") + "owner = nosuchuser\n"})
        self.assertIn("nosuchuser", lab.apply("--no-plan", code=REFUSED))
        self.assertEqual(lab.versions(), [1])

    @machine.needs("trials")
    def test_a_dead_or_failing_host_stops_nothing(self):
        lab = self.lab
        a, _, _ = lab.join("a", "b", "c")
        lab.write({"web/conf.d/app.conf": lab.service(
            "app", more=f"verify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_timeout = 1s\nverify_interval = none\nsettle = 0")})
        lab.apply()
        pathlib.Path(lab.folder, "b/dead").touch()
        self.addCleanup(a.process.send_signal, signal.SIGCONT)
        lab.write({"values.yaml": "web/a: deadly"})
        answer = lab.asking()
        a.process.send_signal(signal.SIGSTOP)
        told, code = answer(b"y\n")
        a.process.send_signal(signal.SIGCONT)
        self.assertEqual((re.findall(r"canary +(\w+): (\w+)", told), code),
                         ([("a", "silent"), ("c", "failed")], REFUSED))
        until(LIMIT_S, "the host has its name again", lambda: lab.store.attempt("get", "_decree/alive/a").returncode == 0, 0.1)
        lab.run("plan", "put", "/web/a", "x")
        self.assertEqual(self.harmed("deadly"), ["c"])

    def test_what_goes_untested_is_named(self):
        lab = self.lab
        self.assertIn("nobody has tested", lab.apply())
        lab.join("a", "b")
        lab.write({"web/conf.d/app.conf": lab.service("app", more="rollout = all"), "values.yaml": "web/a: two"})
        self.assertIn("untested app on a, b: rollout = all", lab.apply())
        lab.write({"values.yaml": "web/a: three"})
        self.assertIn("--write-first", lab.report("--write-first")["untested"][0]["reason"])

    def test_values_for_hosts_that_take_no_site_are_untested(self):
        lab = self.lab
        lab.join("a", allows=())
        lab.apply()
        lab.write({"values.yaml": "web/a: deadly"})
        self.assertFalse(lab.report("--strict", code=REFUSED)["written"])
        self.assertRegex(lab.apply(), "(?s)lacks services-from-store.*untested a: .*nobody has tested")

    @machine.needs("trials")
    def test_a_plan_reads_new_keys_only_with_consent(self):
        lab = self.lab
        lab.join("a")
        lab.apply()
        lab.root("put", "/db/password", "hunter2")
        lab.write({"web/conf.d/app.conf": lab.service("app", "/web, /db")})
        dry = ("apply", str(lab.site), "--dry-run")
        self.assertRegex(lab.run(*dry, code=REFUSED), "cannot test app, since the group web needs new permissions")
        lab.write({"web/templates/app": '{{getv "/db/password"}}'})
        self.assertRegex(lab.run(*dry, "--yes", "--strict"), "its check passes")
        lab.write({"web/templates/app": "deadly"})
        lab.apply(code=REFUSED)
        self.assertNotIn("/db", lab.root("role", "get", "_group:web"))
        newest = int(json.loads(lab.root("get", "/web/a", "-o", "json"))["header"]["revision"])
        for revision in range(1, newest, 3):
            self.assertNotIn("hunter2", lab.store.attempt("get", "--prefix", "_decree/", f"--rev={revision}", errors="replace").stdout)

    def test_a_terminal_sees_version_step_and_host(self):
        lab = self.lab
        lab.join("a", "b")
        lab.write({"web/conf.d/app.conf": lab.service("app", more="verify = true")})
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        process = lab.start_apply("--yes", stdout=theirs, stderr=theirs)
        os.close(theirs)
        screen = b""
        while b"is live on" not in screen:
            screen += os.read(ours, 4096)
        lines = re.findall(r"\033\[\?7l(.*?)\033", screen.decode())
        self.assertEqual((process.wait(LIMIT_S), [line for line in lines if len(line) > 79]), (0, []))
        self.assertIn("version 1: canary 1 of 1: a tests it", "\n".join(lines))
        self.assertNotRegex(screen, b"arrived|is written")
