"""What the status page says about applies and restarts that go wrong, in Chromium."""

import signal
import unittest

from browser import leave_host_network
from page_lab import PageCase
from site_lab import REFUSED

TIME = r"\w+ \d+, \d{4}, [\d:]+\s[AP]M"
MISTAKE, DENIED = 2, 4


def setUpModule():
    leave_host_network()


class Applies(PageCase):
    def test_a_failed_restart_shows_who_has_restarted(self):
        lab, browser = self.begin("a", "b", "c", "d")
        restart = (f"cd {lab.folder}; case {{{{.host}}}} in b) until test -e c/began; do sleep 0.1; done; false;; "
                   "c) touch c/began; sleep 3;; esac")
        lab.write({"web/conf.d/app.conf": lab.service("app", more=f"restart = {restart}\nrollout = 2\nsettle = 0")})
        lab.apply()
        lab.run("restart", "app", code=REFUSED)
        self.log_in("bob")
        browser.sees("Restarted without a failure: a, c")
        browser.click("Restart of app")
        browser.sees("Canaries a restarted")
        self.assertRegex(browser.text(), "b failed d untouched c restarted .*c: it has restarted, but was not verified")
        self.assertNotIn("rolled back", browser.text())
        self.fits("restart")

    def test_an_apply_without_a_failed_host_says_what_has_ended_it(self):
        lab, browser = self.begin("a", "b")
        lab.apply()
        self.log_in("bob")
        lab.write({"values.yaml": "web/a: two"})
        process = lab.apply_up_to_gate()
        lab.run("rollback", "--yes", user=self.flags_of("ann"))
        process.wait()
        browser.sees("Stopped by a rollback of ann (")
        self.assertRegex(browser.text(), r"rollback of ann \(\S+@\S+\) at " + TIME)
        self.assertIn("stopped by a rollback of ann (", lab.run("log", user=self.flags_of("bob")))
        self.fits("stopped")

        process = lab.apply_up_to_gate()
        process.send_signal(signal.SIGINT)
        process.wait()
        browser.sees("interrupted, as by Ctrl-C")

        lab.root("user", "add", "ci:secret")
        lab.root("user", "grant-role", "ci", "_deploy")
        lab.apply(user=self.flags_of("ci"), code=DENIED)
        browser.sees("the user lacks a permission")

        lab.write({"web/templates/app": "{{unspeakable"})
        lab.apply(code=MISTAKE)
        browser.sees("the site or the command line has a mistake")
        self.assertNotIn("unspeakable", browser.text())

    def test_a_killed_apply_is_silent_and_then_leaves_no_host_waiting(self):
        lab, browser = self.begin("a", "b")
        lab.apply()
        self.log_in("bob")
        lab.write({"values.yaml": "web/a: two"})
        process = lab.apply_up_to_gate("--bake=10m")
        browser.sees("b waiting")
        process.kill()
        browser.sees("Its command is silent")
        self.assertRegex(browser.text(), r"Version 2 not written silent .* the hosts roll back in 1\d\d s")
        self.fits("killed")
        lab.kill_apply(process)
        browser.sees("interrupted")
        browser.click("Version 2")
        browser.sees("b untouched")

    def test_a_failure_has_all_lines_that_its_service_reports_and_no_line_of_a_file(self):
        lab, browser = self.begin("a", "b")
        file = f"{lab.folder}/{{{{.host}}}}/app"
        service = (f"[service]\nshell = yes\nreport_output = yes\n"
                   f"check = ! grep -q bad {file} || {{ echo unknown directive in {file}:1; echo test failed; false; }}\n"
                   f"reload = ! grep -q deadly {file} || {{ echo first cause; echo second cause; false; }}\n"
                   f"[file main]\nsrc = app\ndest = {file}\nkeys = /web\n")
        lab.write({"web/conf.d/app.conf": service, "web/templates/app": 'confidential {{getv "/web/a"}}\n'})
        lab.apply()
        self.log_in("bob")
        lab.write({"values.yaml": "web/a: bad"})
        self.assertIn("confidential bad", lab.apply(code=REFUSED))
        browser.sees("/app:1 test failed")
        self.assertNotIn("confidential", lab.root("get", "--prefix", "_decree/site/history/"))
        self.fits("check")
        lab.write({"values.yaml": "web/a: two", "hosts/b.yaml": "web/a: deadly"})
        lab.apply(code=REFUSED)
        browser.sees("Failed on b: app: reload-failed: exited with status 1: first cause second cause")
        browser.click("Version 2")
        browser.sees("a user with the role _deploy runs: decree why")
        self.fits("wave")

    def test_a_partial_version_has_one_word_for_its_failure_and_keeps_it_after_a_rollback(self):
        lab, browser = self.begin("a", "b", "c")
        service = lab.service("app", more="verify = true\nsettle = 0")
        lab.write({"web/conf.d/app.conf": service.replace("; ! grep deadly", "; test {{.host}} != c || ! grep deadly")})
        lab.apply()
        lab.write({"values.yaml": "web/a: deadly"})
        lab.apply("--max-failures", "1", code=REFUSED)
        self.log_in("bob")
        browser.sees("Failed on c: app: reload-failed")
        browser.sees("c version 1 refused app: reload-failed")
        self.fits("partial")
        self.assertNotIn("verify-failed", browser.text())
        lab.run("rollback", "1", "--yes")
        self.show("site")
        browser.sees("Version 2 rolled back")
        self.assertIn("Failed on c: app: reload-failed", browser.text())
        self.fits("versions")

    def test_a_pause_and_a_freeze_name_their_user_and_a_freeze_ends_by_itself(self):
        lab, browser = self.begin("a")
        lab.apply()
        self.log_in("bob")
        lab.run("pause", "a", "-m", "a disk", user=self.flags_of("ann"))
        browser.sees("Paused by ann (")
        lab.run("site", "freeze", "-m", "a sale", "--for", "8s", user=self.flags_of("ann"))
        browser.sees("Frozen by ann (")
        browser.wait("the freeze has gone", lambda: "Frozen" not in browser.text())


if __name__ == "__main__":
    unittest.main()
