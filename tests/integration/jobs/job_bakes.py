"""Jobs while an apply tests a version."""

import time
import unittest

from job_fleet import JobCase, clock, job
from shipped_units import wait
from unit_sites import owned

OFTEN = "*:*:0/2"
QUICK = "[service]\nverify_timeout = 4s\n"
BROKEN = "tick.service has failed with the new files"
UNPROVEN = "tick.service has had no successful run"


def after(condition):
    """Flags that hold the version until the condition is true on the first host."""
    return f"--bake 2s --gate \"sh -c 'until {condition}; do sleep 0.2; done'\""


def after_runs(word):
    return after(f"grep -s {word} /srv/log | sed 1,2d | grep -q .")


class Bakes(JobCase):
    def test_a_version_fails_only_if_it_breaks_a_job(self):
        web, = self.start_fleet()
        self.apply(job("true", QUICK, OFTEN))
        self.await_run(state="ok")
        for more in QUICK, QUICK + "reload = true\nverify = true\n":
            said = self.apply(job("echo no database; exit 3", more, OFTEN), "--bake 3m", 6)
            self.assertRegex(said, f"(?s){BROKEN}.*no database")
            self.assertNotRegex(said, "still down|fails too")
            self.await_run(state="ok")
        drop_in = {**job("true", "[unit tick.service.d/a.conf]\nsrc = a\n" + QUICK, OFTEN),
                   "web/templates/a": "[Service]\nEnvironmentFile=/nonexistent\n"}
        self.assertIn(BROKEN, self.apply(drop_in, "--bake 3m", 6))
        self.assertNotIn(UNPROVEN, self.apply(job("echo good >>/srv/log; test ! -e /srv/down", on=OFTEN), after_runs("good")))
        web.run("touch /srv/down")
        self.await_run(state="failed")
        self.assertIn(UNPROVEN, self.apply(job("echo bad >>/srv/log; false", on=OFTEN), after_runs("bad") + " --strict"))

    def test_only_the_latest_run_of_a_concerned_job_counts(self):
        script, other = "test ! -e /srv/down", "[job tock]\non = 2090-01-01\nrun = true\n"
        fail, succeed = "touch /srv/down; decree jobs tick --run", "rm /srv/down; decree jobs tick --run"
        web, = self.start_fleet()
        self.apply(job(script, QUICK))
        self.decree("jobs tick --run")
        for more, is_new in (other, "test -e"), ("", "test ! -e"):
            self.apply(job(script, more + QUICK), f"--bake 2s --gate 'if {is_new} /etc/systemd/system/tock.timer; then {fail}; fi; true'")
            web.run(succeed)
        self.apply(job(script + " # new", "[service]\nverify_timeout = 30s\n"),
                   f"--bake 2s --gate 'if grep -q new /srv/tick && mkdir /run/once; then {fail}; {succeed}; fi'")

    def test_a_release_gets_no_line_about_a_job_that_has_never_run(self):
        def release(number):
            return {**job("true", "[file release]\ncopy = release\ndest = /srv/release\n"), "web/files/release": f"{number}\n"}

        self.start_fleet()
        self.assertIn(UNPROVEN, self.apply(release(1)))
        self.assertNotIn(UNPROVEN, self.apply(release(2)))

    def test_runs_count_on_any_host(self):
        _, web2 = self.start_fleet(2)
        self.apply(job("true", QUICK))
        web2.run("decree jobs tick --run")
        flags = "--bake 2s --gate \"sh -c 'if grep -q new /srv/tick; then decree jobs tick --run; fi; true'\""
        self.assertIn(BROKEN, self.apply(job("false new", QUICK), flags, 6))
        self.assertNotIn(UNPROVEN, self.apply(job("true new", QUICK), flags))

    def test_a_failed_version_fails_again_unless_the_job_also_fails_without_it(self):
        web, = self.start_fleet()
        good = job("test ! -e /srv/down", QUICK)
        unstartable = {**job("true new", "[unit tick.service.d/a.conf]\nsrc = a\n" + QUICK),
                       "web/templates/a": "[Service]\nUser=nosuch\n"}
        flags = "--bake 2s --gate \"sh -c 'if grep -q new /srv/tick; then decree jobs tick --run; fi; true'\""
        self.apply(good)
        self.decree("jobs tick --run")
        for site in 2 * [job("false new", QUICK)] + 2 * [unstartable]:
            self.assertIn(BROKEN, self.apply(site, flags, 6))
        web.run("touch /srv/down; ! decree jobs tick --run")
        self.assertIn(UNPROVEN, self.apply(job("false new", QUICK), flags))

    def test_the_job_of_a_plain_timer_counts_too(self):
        def site(line):
            return owned({"tick.timer": f"[Timer]\nOnCalendar={OFTEN}\nAccuracySec=1ms\n[Install]\nWantedBy=timers.target\n",
                          "tick.service": "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\n"
                                          f"ExecStart=/bin/sh -c 'echo ran >>/srv/log'\n{line}\n"}, QUICK)

        self.start_fleet()
        self.assertNotIn(UNPROVEN, self.apply(site(""), after_runs("ran")))
        self.assertIn(BROKEN, self.apply(site("User=nosuch"), "--bake 3m", 6))

    def test_a_due_time_within_the_bake_has_its_run_after_the_write(self):
        def move(flags, code):
            due_s = int(time.time()) + 40
            waits = f"journalctl -q -u tick --since @{due_s} | grep -q waits.until"
            self.assertIn("instead of", self.apply(job(script, on=clock(due_s)), flags(waits), code))
            self.await_rest()
            return due_s

        script = "echo ran >>/srv/log"
        web, = self.start_fleet()
        self.apply(job(script, on=clock(time.time() + 3600)))
        self.await_run(state="scheduled")
        self.assertIn("skips its run at", self.apply(job(script, on=clock(time.time() - 60)), "--dry-run"))
        move(lambda waits: after(f"{waits} && exit 1"), 6)
        self.assertEqual(self.log(), [[]])
        self.await_run(state="ok", next_ms=(move(after, 0) + 86400) * 1000)
        web.run("systemctl start tick")
        self.assertEqual(self.log(), [["ran"]])

        web.run("sed -i 's/job tick/job tock/' /srv/site/web/conf.d/tick.conf")
        self.assertRegex(self.apply({}, "--strict"), "warning: the job web.tock replaces web.tick.*overlap")

    def test_a_paused_host_runs_only_what_no_other_host_has_run(self):
        web1, web2 = self.start_fleet(2)
        self.apply({**job("echo ran >>/srv/log", "when = /tick/on\n"), "values.yaml": "tick: {'on': true}\n"})
        web2.run("decree pause -m test")
        self.make_due()
        web2.run("systemctl start --no-block tick")
        wait(web2, "journalctl -u tick | grep 'is paused'")
        web1.run("systemctl start tick")
        self.await_rest()
        self.assertEqual(self.log(), [["ran"], []])
        self.make_due()
        web2.run("systemctl start tick")
        self.make_due()
        self.decree("put /tick/on false")
        self.await_run(state="suspended")
        web2.run("systemctl start tick")
        self.assertEqual(self.log(), [["ran"], ["ran"]])


if __name__ == "__main__":
    unittest.main()
