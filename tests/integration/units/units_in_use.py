"""A changed environment file reaches its program, and a changed timer starts no job."""

import time
import unittest

from shipped_units import wait
from systemd_fleet import FleetCase
from unit_sites import REFUSED, UNITS, owned

APP = ("[Service]\nEnvironmentFile=-/etc/default/app*\nExecStartPre=/bin/sh -c 'date +%%s.%%N >>/run/starts; sleep 0.3'\n"
       "ExecStart=/bin/sleep 999\nExecReload=/bin/true\n[Unit]\nStartLimitIntervalSec=0\n")
SERVICE = """[service]
reload = systemd:reload app
live = /app/peers
min_keys = /app/peers 0
[file env]
src = env
dest = /etc/default/app
[file main]
src = main
dest = /etc/app.conf
"""
JOB = "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo sent >>/run/invoices'\n"


def values(release, port=80):
    return {"values.yaml": f"app: {{release: {release}, port: {port}}}\n"}


def timer(schedule, comment=""):
    return f"# {comment}\n[Timer]\n{schedule}\nAccuracySec=1ms\n[Install]\nWantedBy=timers.target\n"


def daily(seconds):
    return time.strftime("OnCalendar=*-*-* %H:%M:%S UTC", time.gmtime(seconds))


class UnitsInUse(FleetCase):
    def programs(self):
        """The release in the environment of each host's program, and the number of its starts."""
        script = r"tr '\0' '\n' </proc/$(systemctl show -P MainPID app)/environ | sed -n s/RELEASE=//p; wc -l </run/starts"
        return {tuple(host.run(script).stdout.split()) for host in self.hosts}

    def test_an_environment_file_restarts_a_unit_that_is_only_reloaded(self):
        for host in self.start_fleet(3):
            host.write(f"{UNITS}/app.service", APP)
            host.run("systemctl start app")
        self.apply({"web/conf.d/app.conf": SERVICE, "web/templates/main": '{{value "/app/port"}}\n', **values("one"),
                    "web/templates/env": 'RELEASE={{value "/app/release"}}\nPEERS={{getv "/app/peers" ""}}\n'})
        self.assertEqual(self.programs(), {("one", "2")})
        self.assertNotIn("restart", self.apply(values("one", 81)))
        self.decree("put /app/peers db1 --wait")
        self.assertEqual(self.programs(), {("one", "2")})

        self.assertRegex(self.apply(values("two", 81)), "restart +app.service")
        self.assertEqual(self.programs(), {("two", "3")})
        self.decree("put /app/release three --wait")
        self.assertEqual(self.programs(), {("three", "4")})
        starts = sorted(float(host.run("tail -1 /run/starts").stdout) for host in self.hosts)
        self.assertGreater(starts[2] - starts[1], 0.3, "the second follower has not waited for the first")

        self.apply(values("bad", 81), REFUSED["flags"] + " --overwrite", REFUSED["code"])
        self.assertEqual({release for release, _ in self.programs()}, {"three"})

    def runs(self):
        """Fires a further timer first, so that systemd has started each job that is due."""
        self.first.run("rm -f /run/fired; systemd-run -q --on-active=200ms --timer-property=AccuracySec=1ms touch /run/fired")
        wait(self.first, "test -e /run/fired")
        return len(self.first.run("cat /run/invoices", check=False).stdout.split())

    def test_no_change_of_an_active_timer_starts_its_job(self):
        host, = self.start_fleet()
        self.apply(owned({"invoices.service": JOB, "invoices.timer": timer(daily(time.time() - 3600))}))
        began = time.time()
        host.run("sleep 2")
        past = daily(began + 1)  # a time between the start of the timer and now
        for text in timer(past), timer(past, "a comment"), timer(past + "\nOnBootSec=1ms"):
            self.assertNotIn("start its job", self.apply({"web/templates/invoices.timer": text}))
            self.assertEqual(self.runs(), 0, text)
        self.assertEqual([host.show("invoices.timer", name) for name in ("ActiveState", "Persistent", "DropInPaths")], ["active", "no", ""])

        host.run("systemctl start invoices")
        told = self.apply({"web/templates/invoices.timer": timer("OnUnitActiveSec=1ms")})
        self.assertIn("this change makes invoices.timer start its job, because of OnUnitActiveSec=1ms", told)

    def test_nor_does_a_command_that_restarts_the_timer(self):
        host, = self.start_fleet()
        host.write(f"{UNITS}/invoices.service", JOB)
        self.apply({"web/templates/timer": timer(daily(time.time() - 3600)),
                    "web/conf.d/billing.conf": f"[service]\nreload = systemctl restart invoices.timer\n[file t]\nsrc = timer\ndest = {UNITS}/invoices.timer\n"})
        began = time.time()
        host.run("sleep 2")
        for comment in "one", "two":
            self.apply({"web/templates/timer": timer(daily(began + 1), comment)})
            self.assertEqual(self.runs(), 0)
        self.assertEqual(host.show("invoices.timer", "ActiveState"), "active")


if __name__ == "__main__":
    unittest.main()
