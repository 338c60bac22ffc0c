"""A version is stored only if each running host has confirmed it, or did not work with the live version either."""

import contextlib
import json
import pathlib
import signal
import subprocess
import unittest

from cluster import until
from site_lab import LIMIT_S, REFUSED, TIME_IS_OVER, SiteLab

PAUSE_ADVICE = "To go on without a host: decree pause web3 -m 'blocks the apply'\n"


@contextlib.contextmanager
def frozen(agent):
    agent.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        agent.process.send_signal(signal.SIGCONT)


def read_until(process, text):
    told = ""
    while text not in told:
        line = process.stdout.readline()
        assert line, f"it has not said {text!r}:\n{told}"
        told += line
    return told


class Fleet(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.hosts = self.lab.join("web1", "web2", "web3")

    def propose(self, value):
        self.lab.write({"values.yaml": f"web/a: {value}\n"})

    def start(self, *words):
        return self.lab.start_apply("--yes", *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def flag(self, name):
        return pathlib.Path(self.hosts[2].dir, name)

    def service(self, name, reload):
        """Its verify fails while the file NAME.down exists."""
        file = f"{self.lab.folder}/{{{{.host}}}}/{name}"
        return {f"web/templates/{name}": 'v1 {{getv "/web/a"}}\n',
                f"web/conf.d/{name}.conf": f"[service]\nshell = yes\nreload = cd {self.lab.folder}/{{{{.host}}}}; {reload}\n"
                                           f"verify = test ! -e {file}.down\nverify_timeout = 1s\n"
                                           f"[file main]\nsrc = {name}\ndest = {file}\nkeys = /web\n"}


class SilentHost(Fleet):
    def setUp(self):
        super().setUp()
        self.lab.apply()
        self.propose("two")

    def pass_by_pause(self, process):
        self.assertIn("waiting for an answer from web3", read_until(process, PAUSE_ADVICE))
        self.assertEqual(self.lab.value("/web/a"), "one")
        self.lab.run("pause", "web3", "-m", "blocks the apply", "--wait-timeout=1s", code=TIME_IS_OVER)
        told = process.communicate()[0]
        self.assertEqual(process.returncode, 0, told)
        self.assertEqual(self.lab.files(), ["v1 two", "v1 two", "v1 one"])

    def test_the_plan_waits_for_it_until_it_is_paused(self):
        with frozen(self.hosts[2]):
            self.pass_by_pause(self.start())

    def test_the_wave_waits_for_it_until_it_is_paused(self):
        gate = pathlib.Path(self.lab.folder, "gate")
        process = self.start("--gate", f"touch {gate}; until test -e {gate}.open; do sleep 0.05; done")
        until(LIMIT_S, "the canary has passed", gate.exists)
        with frozen(self.hosts[2]):
            gate.with_suffix(".open").touch()
            self.pass_by_pause(process)

    def test_it_is_tested_when_it_answers_late(self):
        with frozen(self.hosts[2]):
            process = self.start()
            read_until(process, PAUSE_ADVICE)
        told = process.communicate()[0]
        self.assertIn("live on 3 of 3 hosts", told)
        self.assertNotIn("untested", told)

    def test_a_version_that_no_known_host_has_taken_is_stored_with_exit_code_7(self):
        for host in self.hosts:
            host.stop()
        self.assertIn("no running host has taken it", self.lab.apply(code=TIME_IS_OVER))
        self.assertEqual(self.lab.value("/web/a"), "two")
        self.lab.apply(code=TIME_IS_OVER)

    def test_a_host_that_returns_during_the_question_is_tested(self):
        for host in self.hosts:
            host.stop()
        self.propose("bad")
        answer = self.lab.asking()
        self.hosts[0].start("--services-from-store")
        until(LIMIT_S, "web1 runs", lambda: self.lab.value("_decree/alive/web1") is not None)
        told, code = answer(b"y\n")
        self.assertEqual((code, self.lab.value("/web/a")), (REFUSED, "one"), told)


class Excuses(Fleet):
    def test_a_program_that_a_failed_apply_has_left_down_is_no_excuse(self):
        self.lab.write(self.service("app", "cat app >>app.seen; if grep -q repair app; then rm -f app.down; "
                                           "elif test -e frail && grep -q bad app; then touch app.down; fi"))
        self.lab.apply()
        self.flag("frail").touch()
        self.propose("bad")
        self.lab.apply(code=REFUSED)
        seen = self.lab.files("app.seen")[:2]

        self.hosts[2].stop()  # the agent's note outlasts it
        self.hosts[2].start("--services-from-store")
        until(LIMIT_S, "web3 is down", lambda: "is down on web3" in self.lab.store.attempt("status").stdout, 0.2)
        self.assertNotIn("rollback", self.lab.store.attempt("status").stdout)
        told = self.lab.apply(code=REFUSED)
        self.assertIn("An earlier apply has left a program down on web3", told)
        self.assertIn(PAUSE_ADVICE, told)
        self.assertEqual(self.lab.files("app.seen")[:2], seen)

        self.propose("repair")
        self.assertIn("live on 3 of 3 hosts", self.lab.apply())

    def test_a_failing_service_does_not_excuse_its_neighbour(self):
        self.lab.write(self.service("app", "true") | self.service("other", "rm -f other.down; ! test -e frail || ! grep -q bad other || touch other.down"))
        self.lab.apply()
        self.flag("app.down").touch()
        self.flag("frail").touch()
        self.propose("bad")
        self.assertRegex(self.lab.apply(code=REFUSED), r"failed +web3: other: ")
        self.assertEqual(self.lab.value("/web/a"), "one")

        self.propose("two")
        self.assertRegex(self.lab.apply(), r"untested app on web3: broken before this apply")
        self.assertEqual(self.lab.files("other"), ["v1 two"] * 3)

    def test_a_missing_directory_of_a_new_file_is_no_excuse(self):
        self.lab.apply()
        for host in self.hosts[:2]:
            pathlib.Path(host.dir, "pages").mkdir()
        page = f"[file page]\nsrc = app\ndest = {self.lab.folder}/{{{{.host}}}}/pages/index\nkeys = /web\n"
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app") + page})
        self.assertIn("web3/pages", self.lab.run("plan", str(self.lab.site), code=REFUSED))
        self.lab.apply(code=REFUSED)
        self.assertEqual(self.lab.versions(), [1])

    def test_a_stopping_agent_ends_a_short_test_first(self):
        self.lab.write(self.service("app", "! grep -q two app || touch reloaded"))
        self.lab.apply()
        self.propose("two")
        process = self.start()
        until(LIMIT_S, "web3 reloads", self.flag("reloaded").exists)
        self.hosts[2].stop()
        told = process.communicate()[0]
        self.assertEqual(process.returncode, 0, told)
        self.assertEqual(self.lab.files()[:2], ["v1 two"] * 2)

    def test_a_host_that_stops_before_it_has_passed_has_failed(self):
        files = self.service("app", "rm -f app.down; ! test -e frail || ! grep -q bad app || touch app.down")
        files["web/conf.d/app.conf"] = files["web/conf.d/app.conf"].replace("= 1s", "= 60s")
        self.lab.write(files)
        self.lab.apply()
        self.flag("frail").touch()
        self.propose("bad")
        process = self.start()
        until(LIMIT_S, "web3 fails", self.flag("app.down").exists)
        self.hosts[2].stop()
        told = process.communicate()[0]
        self.assertEqual(process.returncode, REFUSED, told)
        self.assertIn("its agent has stopped with the new files, before they had passed", told)
        self.assertIn(PAUSE_ADVICE, told)
        self.assertEqual(self.lab.files(), ["v1 one"] * 3)


class Plans(Fleet):
    def test_a_plan_without_the_permission_fails_and_awaits_no_other_group(self):
        self.lab.join("lb1", groups="lb")
        told = self.lab.run("plan", str(self.lab.site), code=REFUSED)
        self.assertIn("add --yes", told)
        self.assertNotIn("lb1", told)
        report = json.loads(self.lab.run("plan", str(self.lab.site), "-o", "json", code=REFUSED))
        self.assertFalse(report["plan"]["agreed"])
        self.assertIn("its check passes", self.lab.run("plan", str(self.lab.site), "--yes"))

    def test_at_a_terminal_it_asks_for_the_permission(self):
        told, code = self.lab.asking("--dry-run")(b"y\n")
        self.assertEqual(code, 0, told)
        self.assertIn("its check passes", told)
