"""What can stop `decree rollback`, and what it does after a failed apply. The histories of a team try the same with nginx."""

import os
import pathlib
import pty
import signal
import subprocess
import unittest

from cluster import program, until
from secure_lab import read
from site_lab import LIMIT_S, REFUSED, SiteLab


class Rollbacks(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.a, self.b = self.lab.join("a", "b")
        self.top = pathlib.Path(self.lab.folder)
        (self.top / "dead").touch()
        self.fails_if_dead = f"! grep -f {self.top}/dead {self.top}/{{{{.host}}}}/app"

    def version(self, text, verify=None, more=""):
        tests = f"verify = {verify}\nverify_timeout = 1s\n" if verify else ""
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", more=tests + more), "web/templates/app": text + "\n"})
        self.lab.apply()

    def kill_backends(self, *words):
        (self.top / "dead").write_text("\n".join(words))

    def rolls_back(self, *words, **more):
        said = self.lab.run("rollback", "--yes", *words, **more)
        self.assertEqual(self.lab.files(), ["old"] * len(self.lab.agents), said)
        return said


class Hosts(Rollbacks):
    def test_either_verify_may_pass(self):
        self.version("old", self.fails_if_dead)
        self.version("new", "true")
        self.kill_backends("old")
        self.assertIn("the verify of the version before passes", self.rolls_back())

    def test_two_failing_commands_stop_it_at_the_canary(self):
        self.version("old", self.fails_if_dead)
        self.version("new", self.fails_if_dead + " >/dev/null")
        self.kill_backends("old")
        self.assertIn("decree rollback 1 --keep-files --write-first", self.lab.run("rollback", "--yes", "--keep-files", code=REFUSED))
        self.assertEqual(sorted(seen.split()[2:3] for seen in self.lab.files("app.seen")), [[], ["old"]])
        self.rolls_back("1", "--write-first")

    def test_a_verify_that_only_the_target_has_is_printed(self):
        self.version("old", self.fails_if_dead)
        self.version("new")
        self.kill_backends("old")
        self.assertRegex(self.rolls_back(), "verify fails: .* does not stop a rollback")

    def test_a_service_without_a_canary_follows_the_same_rule(self):
        self.version("old", self.fails_if_dead, "rollout = all")
        self.version("new", "true", "rollout = all")
        self.kill_backends("old")
        self.rolls_back()

    def test_broken_hosts_keep_the_files_and_so_does_a_late_host(self):
        for text in "old", "new":
            self.version(text, self.fails_if_dead)
        self.kill_backends("old", "new")
        self.b.stop()
        self.assertIn("does not stop a rollback", self.lab.run("rollback", "--yes"))
        self.b.start("--services-from-store")
        until(LIMIT_S, "the late host ends its turn", lambda: "version is written" in self.b.log().partition("takes a missed")[2])
        self.assertEqual(self.lab.files(), ["old"] * 2)

    def test_it_fails_if_no_running_host_gets_the_files(self):
        self.lab.join("unchanged", groups="db")
        self.lab.write({"db/conf.d/app.conf": self.lab.service("app"), "db/templates/app": "constant\n"})
        for text in "old", "new":
            self.lab.write({"values.yaml": f"web/a: {text}"})
            self.lab.apply()
        for agent in self.a, self.b:
            agent.process.send_signal(signal.SIGSTOP)
            self.lab.cleanups.callback(agent.process.send_signal, signal.SIGCONT)
        self.assertIn("No running host has got its files", self.lab.run("rollback", "--yes", code=REFUSED))

    def test_a_file_that_a_set_has_skipped_before_does_not_fail_it(self):
        dest = f"{self.top}/{{{{.host}}}}/{{{{.name}}}}"
        self.lab.write({"web/conf.d/app.conf": f"[files all]\neach = /web/ports\nsrc = app\ndest = {dest}\non_error = skip\n",
                        "web/templates/app": "{{atoi .value}}\n"})
        for port in 1, 2:
            self.lab.write({"values.yaml": f"web/ports/app: {port}"})
            self.lab.apply()
        self.lab.run("put", "/web/ports/other", "text", "--wait", code=REFUSED)
        until(LIMIT_S, "both hosts skip the file", lambda: all("left out" in agent.log() for agent in self.lab.agents))
        self.lab.run("rollback", "--yes")
        self.assertEqual(self.lab.files(), ["1"] * 2)

    def test_the_advice_brings_a_later_host_that_has_refused(self):
        for text in "old", "new":
            self.version(text, "test {{.host}} = a || " + self.fails_if_dead)
        self.kill_backends("old")
        self.assertIn("decree rollback 1 --write-first", self.lab.run("rollback", "--yes", code=REFUSED))
        self.assertEqual(self.lab.files(), ["old", "new"])
        self.assertNotIn("keeps its previous files", self.rolls_back("1", "--write-first"))


class WriteFirst(Rollbacks):
    def test_no_host_holds_the_others(self):
        for text in "old", "new":
            self.version(text, more="rollout = 1")
        pathlib.Path(self.a.dir, "app.broken").touch()
        self.lab.run("rollback", "--yes", "--write-first", code=REFUSED)
        self.assertEqual(self.lab.files(), ["new", "old"])

    def test_order_and_pace_stay(self):
        lab = self.lab
        lab.join("c", "d", groups="db")
        for text in "old", "new":
            for group, order in ("web", "2"), ("db", "1"):
                slow = f"reload = echo {group} >>{self.top}/turns; sleep 1.5; echo end >>{self.top}/turns; "
                lab.write({f"{group}/templates/app": text + "\n",
                           f"{group}/conf.d/app.conf": lab.service("app", more=f"order = {order}\nrollout = 1").replace("reload = ", slow)})
            lab.apply()
        (self.top / "turns").unlink()
        self.rolls_back("--write-first")
        self.assertEqual(read(self.top, "turns").split(), "db end db end web end web end".split())

    def test_a_refused_put_does_not_come_along(self):
        self.lab.root("put", "/web/word", "good")
        self.test_a_refused_new_key_does_not_come_along()

    def test_a_refused_new_key_does_not_come_along(self):
        lab = self.lab
        for text in "old", "new":
            self.version(text + ' {{getv "/web/word" "good"}}', self.fails_if_dead)
        self.kill_backends("harm")
        lab.run("put", "/web/word", "harm", "--wait", code=REFUSED)
        lab.store.attempt("rollback", "--yes", "--write-first")
        until(LIMIT_S, "both hosts have the accepted value", lambda: lab.files() == ["old good"] * 2)
        self.assertLessEqual(sum("old harm" in seen for seen in lab.files("app.seen")), 1)


class FailedApplies(Rollbacks):
    def setUp(self):
        super().setUp()
        self.version("old")
        self.version("new")
        self.ci = self.lab.login("ci", "_deploy")

    def fail_apply(self, **more):
        self.lab.write({"web/templates/app": "bad\n"})
        self.lab.apply(code=REFUSED, **more)

    def terminal(self, answer):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        os.write(ours, answer)
        return theirs

    def test_a_terminal_is_asked_unless_it_says_yes_in_advance(self):
        self.fail_apply(user=self.ci)
        self.assertIn("decree rollback 1", self.lab.run("rollback", "--yes", code=1, stdin=self.terminal(b"y\n")))
        self.assertIn("to version 1? [y/N]", self.lab.run("rollback", code=1, stdin=self.terminal(b"n\n")))
        self.assertEqual(self.lab.files(), ["new"] * 2)
        self.lab.run("rollback", stdin=self.terminal(b"y\n"))
        self.assertEqual(self.lab.files(), ["old"] * 2)

    def test_no_script_rolls_back_after_a_failure(self):
        self.fail_apply(user=self.ci)
        self.fail_apply()
        for user in None, self.ci:
            self.assertIn("has failed and written nothing", self.lab.run("rollback", "--yes", user=user, code=1))
        self.assertEqual(self.lab.files(), ["new"] * 2)

    def test_the_script_of_an_ended_apply_does_not_undo_the_rollback(self):
        self.lab.write({"web/templates/app": "next\n"})
        apply = self.lab.apply_up_to_gate()
        self.rolls_back("1", user=self.ci)
        self.assertEqual(apply.wait(LIMIT_S), 1)
        self.assertIn("is a rollback itself", self.rolls_back(code=1))

    def test_a_script_does_not_end_a_running_rollback(self):
        self.fail_apply()
        gate = self.top / "gate"
        with subprocess.Popen([program("decree"), "rollback", "1", *self.ci, "--endpoints", self.lab.store.url, "--gate",
                               f"touch {gate}; while test -e {gate}; do sleep 0.05; done"], stdin=subprocess.DEVNULL) as rollback:
            until(LIMIT_S, "the gate runs", gate.exists)
            done = self.lab.store.attempt("rollback", "--yes")
            gate.unlink()
        self.assertEqual((done.returncode, rollback.returncode, self.lab.files()), (1, 0, ["old"] * 2))


class LateHost(Rollbacks):
    def test_it_takes_a_fix_together_with_the_version_that_it_has_failed(self):
        lab, own = self.lab, f"{self.top}/{{{{.host}}}}"
        verify = f"! grep typo-{{{{.host}}}} {own}/app && {{ ! grep needs {own}/app || test -e {own}/cert; }}"
        self.version("plain", verify)
        self.b.stop()
        lab.write({"web/conf.d/cert.conf": lab.service("cert"), "web/templates/cert": "key\n"})
        self.version("needs typo-b", verify)
        self.b.start("--services-from-store")
        until(LIMIT_S, "the late host fails", lambda: "has failed the current" in lab.store.attempt("hosts", "show", "b").stdout, 0.2)
        self.version("needs", verify)
        self.assertEqual(lab.files() + lab.files("cert"), ["needs", "needs", "key", "key"])
