"""Single runs of a section [job] under systemd: its shell, its background processes, its end, and its output."""

import json
import time
import unittest

from job_fleet import NEVER, JobCase, clock, job
from shipped_units import wait

HOLD = "while [ ! -e /srv/go ]; do sleep 0.1; done"


class Runs(JobCase):
    def test_a_line_of_a_crontab_runs_now_with_its_user_and_its_secrets(self):
        web, = self.start_fleet()
        web.run("useradd -m billing; touch /home/billing/a.cache")
        web.write("/srv/secrets.yaml", "billing: {token: hunter2-hunter2}\n")
        said = self.apply({
            "site.conf": "secret = /billing/token\n",
            "web/conf.d/a.conf": "[job tick]\non = 30 3 29 2 *\nuser = billing\nshell = yes\n"
                                 "run = rm ~/*.cache && echo 100% $(id -un) || { echo bad $TOKEN; exit 3; }\n"
                                 "[unit tick.service.d/env.conf]\nsrc = drop-in\n"
                                 "[file env]\nsrc = env\nkeys = /billing\ndest = /etc/tick.env\nmode = 0600\n",
            "web/templates/drop-in": "[Service]\nEnvironmentFile=/etc/tick.env\n",
            "web/templates/env": 'TOKEN={{value "/billing/token"}}\n'}, "--strict --secrets /srv/secrets.yaml")
        self.assertIn("03:30:00Z (*-02-29 03:30 UTC)", said)
        self.assertRegex(said, "untested .*tick.service has had no successful run")
        next_ms = self.await_run(state="scheduled")["next_ms"]
        self.assertEqual(self.decree("jobs tick --run"), "100% billing\n")
        self.assertRegex(self.decree("jobs web.tick --run", 3), r"bad hunter2-hunter2\n(.*\n)*.*has failed with 3\n\Z")
        web.run("systemctl start tick")
        self.assertEqual([(run["state"], run.get("next_ms")) for run in self.runs()], [("failed", next_ms), ("ok", None)])
        for words in "", "web1 tick":
            said = self.decree(f"why {words}")
            self.assertRegex(said, r"(?s)web1, job web.tick: failed: .*exited with 3.*cannot remove.*bad ")
            self.assertNotRegex(said, "hunter2|100%|No service")
        self.assertIn("cannot remove", json.loads(self.decree("why -o json"))[0]["output"])

        web.write("/srv/secrets.yaml", "billing: {token: another-secret}\n")
        self.apply({}, "--secrets /srv/secrets.yaml")
        self.assertIn("secrets cannot be masked", self.decree("why"))
        self.assertIn("failed with 3", self.decree("jobs tick", 1))
        self.decree("once db.tick --on @yearly -- true")
        self.assertIn("db.tick, web.tick", self.decree("jobs tick", 1))
        self.assertIn("no unit for the job", self.decree("jobs db.tick --run", 2))

    def test_a_job_has_its_shell_its_directory_and_its_variables(self):
        def site(**jobs):
            return {"web/conf.d/a.conf": "".join(f"[job {name}]\non = {NEVER}\n{lines}\n" for name, lines in jobs.items())}

        web, = self.start_fleet()
        web.run("useradd -m bob; mkdir '/home/bob/5% $x'; cp /bin/pwd '/home/bob/5% $x/where'; mkdir -m 700 /srv/private")
        for lines, words in (("dir = ~/no\nrun = true", "no directory '/root/no'"), ("shell = /bin/no\nrun = /bin/true", "no program '/bin/no'"),
                             ("dir = ~\nshell = yes\nrun = bin/no", "no program '/root/bin/no'"), ("env = PATH=/srv\nrun = ls", "no program 'ls'")):
            self.assertIn(words, self.apply(site(a=lines), code=6))
        self.apply(site(a="shell = yes\nrun = pwd; cd ~ && echo $PWD $USER $LOGNAME",
                        b="user = bob\ndir = ~/5% $x\nrun = ./where",
                        c="shell = /bin/bash\ndir = /usr\nrun = bin/ls <(true) /no &>/dev/null",
                        d="user = bob\ntimeout = 1m\nenv = HOME=/srv PATH=/no\nenv = A='$B  %h \\ \"#{{'\\''é' B=\nrun = /usr/bin/printenv HOME B PATH A",
                        e="user = bob\ndir = /srv/private\nrun = true"), "--strict")
        self.assertEqual(self.decree("jobs a --run"), "/\n/root root root\n")
        self.assertEqual(self.decree("jobs b --run"), "/home/bob/5% $x\n")
        self.assertEqual(self.decree("jobs c --run", 2), "decree: web.c has failed with 2\n")
        self.assertEqual(self.decree("jobs d --run"), "/srv\n/no\n$B  %h \\ \"#{{'é\n")
        self.assertIn("cannot enter the directory /srv/private", self.decree("jobs e --run", 126))

    def test_an_abbreviation_means_its_zone_all_year_on_any_host(self):
        zones = {"CET": ("Europe/Berlin", 11, 10), "MET": ("MET", 11, 10), "EET": ("Europe/Helsinki", 10, 9), "WET": ("Europe/Lisbon", 12, 11),
                 "GMT": ("Europe/London", 12, 12), "EST": ("America/New_York", 17, 17), "MST": ("America/Denver", 19, 19), "HST": ("America/Adak", 22, 22)}
        web, = self.start_fleet()
        self.apply({"web/conf.d/a.conf": "".join(f"[job {zone}]\non = 2035-01,07-01 12:00 {zone}\nrun = true\n" for zone in zones)}, "--strict")
        for zone, (own_zone, winter, summer) in zones.items():
            said = web.run(f"TZ={own_zone} systemd-analyze calendar --iterations 2 \"$(systemctl cat {zone}.timer | sed -n s/^OnCalendar=//p)\"").stdout
            self.assertRegex(said, f"(?s)2035-01-01 {winter:02}:00:00 (UTC|GMT|WET).*2035-07-01 {summer:02}:00:00 UTC")
            wait(web, f"decree jobs {zone} | grep '12:00 {zone} .*2035-01-01T{winter}:00'")

    def test_a_due_time_during_a_requested_run_has_its_own_run(self):
        self.start_fleet()
        due_s = int(time.time()) + 40
        self.apply(job(f"echo ran >>/srv/log; until [ $(date +%s) -gt {due_s + 2} ]; do sleep 0.2; done", on=clock(due_s)))
        self.decree("jobs tick --run")
        self.await_run(20, state="ok", next_ms=(due_s + 86400) * 1000)
        self.assertEqual(self.log(), [["ran", "ran"]])

    def test_a_replaced_secret_of_another_service_stays_hidden(self):
        def apply(site, token):
            web.write("/srv/secrets.yaml", f"shop: {{token: {token}}}\n")
            self.apply(site, "--secrets /srv/secrets.yaml")

        web, = self.start_fleet()
        site = {**job("cat /etc/shop.env; false"), "site.conf": "secret = /shop/token\n",
                "web/conf.d/shop.conf": "[file env]\nsrc = env\nkeys = /shop\ndest = /etc/shop.env\nmode = 0600\n",
                "web/templates/env": 'TOKEN={{value "/shop/token"}}\n'}
        apply(site, "hunter2-hunter2")
        self.decree("jobs tick --run", 1)
        apply({**site, "web/conf.d/plain.conf": "[file a]\ncopy = tick\ndest = /srv/plain\n"}, "hunter2-hunter2")
        self.assertIn("TOKEN=(secret)", self.decree("why"))
        apply({}, "another-secret")
        self.assertIn("secrets cannot be masked", self.decree("why"))

    def test_a_local_job_shows_its_cause(self):
        web, = self.start_fleet()
        web.write("/etc/decree/conf.d/a.conf", f"[job tick]\non = {NEVER}\nrun = ls /nonexistent\n")
        web.run("systemctl reload decreed-agent")
        wait(web, "systemctl is-active tick.timer")
        self.decree("jobs tick --run", 2)
        self.assertIn("cannot access", self.decree("why"))

    def test_background_processes_keep_the_lock_until_a_limit(self):
        web1, web2 = self.start_fleet(2)
        self.apply(job(f"({HOLD}; echo done >>/srv/log) &"))
        self.make_due()
        web2.run("systemctl start --no-block tick")
        self.await_run(state="ok")
        self.assertIn("web2", self.decree("locks"))
        web1.run("systemctl start tick")
        web2.run("touch /srv/go; decree jobs tick")
        self.await_rest()
        self.assertEqual(self.log(), [[], ["done"]])

        self.apply(job("setsid sleep 999 &", "timeout = 4s\n"))
        self.assertIn("background processes of web.tick: sleep", self.decree("jobs tick --run"))
        self.assertIn("ok; stopped sleep", self.decree("jobs"))
        self.apply(job("tail -f /dev/null &", on="*:*:0/3"))
        wait(web1, "test $(decree jobs tick | grep -c 'ok; stopped tail') -ge 2")
        self.apply(job("sleep 4", on="*:*:0/3"))
        wait(web1, "decree jobs | grep 'web.tick: the run of .* has outlasted the next due time'")
        self.assertRegex(self.first.run("decree jobs", check=False).stdout, "web.tick: the run of .* has left processes, which were stopped")
        self.assertIn("these jobs stop there, at the latest when you uninstall Decree: web.tick\n", self.decree("group remove web web2"))

    def test_only_the_last_failure_counts(self):
        web, = self.start_fleet()
        self.apply(job(f"echo $DECREE_LOCK_TOKEN >>/srv/log; mkdir /srv/failed && exit 3; {HOLD}; exit 4", "retries = 1\n"))
        self.queue(web)
        wait(web, "journalctl -u tick | grep 'failed with 3; retry 1 of 1 follows in 10'")
        self.assertIn("running", self.decree("jobs"))
        web.run("touch /srv/go")
        run = self.await_run(state="failed", exit_code=4, retries=1)
        self.assertEqual((self.log(), len(self.runs())), ([[str(run["token"])] * 2], 1))

    def test_a_stop_aborts_a_run_and_a_shutdown_passes_it_on(self):
        web1, web2 = self.start_fleet(2)
        for script, more in ((HOLD, "retries = 1\n"), ("exit 3", "retries = 9\n"), (f"trap '' TERM; {HOLD}", "ttl = 10s\n")):
            self.apply(job(script, more))
            self.queue(web2, web1)
            web2.run("systemctl stop --no-block tick")
            run = self.await_run(state="failed", aborted=True)
            web2.run("systemctl kill -s KILL tick" if "trap" in script else "true")
            self.await_rest()
            self.assertEqual(self.runs()[0]["token"], run["token"])
        self.apply(job(HOLD, "retries = 1\n"))
        self.queue(web2, web1)
        web1.run("touch /srv/go")
        web2.run("systemctl exit", check=False)
        self.await_run(state="ok", host="web1")

    def test_a_host_without_the_program_leaves_the_run_to_another_host(self):
        web1, web2 = self.start_fleet(2)
        for lines in "run = /srv/true\ntimeout = 1h\nretries = 3", "run = cd /srv && ./true | cat\nshell = yes":
            site = {"web/conf.d/a.conf": f"[job tick]\non = {NEVER}\n{lines}\n"}
            self.assertIn("no program '/srv/true'", self.apply(site, code=6))
            for host in self.hosts:
                host.run("cp /bin/true /srv")
            self.apply(site)
            self.make_due()
            web2.run("rm /srv/true; ! systemctl start tick")
            web1.run("systemctl start tick")
            self.assertEqual([(run["host"], run["exit_code"]) for run in self.runs()[:2]], [("web1", 0), ("web2", 127)])


if __name__ == "__main__":
    unittest.main()
