"""A job of a real systemd fails. under_systemd has the long tests of units."""

import unittest

from booted import Host
from shipped_units import install, wait
from site_lab import REFUSED

UNIT = "[Service]\nExecStart=/bin/sleep infinity\nExecReload=/bin/sh -c 'tee -a /run/seen </etc/app | grep -v bad'\n"


class FailedUnit(unittest.TestCase):
    def test_a_failed_reload_brings_the_previous_file_back(self):
        with Host() as h:
            install(h)
            h.write("/etc/systemd/system/app.service", UNIT)
            h.write("/etc/decree/templates/app", '{{getv "/app/v"}}\n')
            h.write("/etc/decree/conf.d/app.conf",
                    "[service]\nreload = systemd:reload app\n[file app]\nsrc = app\ndest = /etc/app\nkeys = /app\n")
            h.run("systemctl start app decreed; decree put /app/v one; systemctl start decreed-agent")
            wait(h, "decree agent status | grep -w ok")
            done = h.run("decree put /app/v bad --wait", check=False)
            self.assertEqual(done.returncode, REFUSED, done.stdout + done.stderr)
            self.assertIn("reload-failed", done.stdout + done.stderr)
            self.assertEqual(h.run("cat /etc/app /run/seen").stdout.split(), ["one", "one", "bad", "one"])
            h.run("decree put /app/v two --wait; grep two /etc/app")

    def test_a_slow_setup_is_not_blamed_on_systemd_and_a_stopped_unit_is_started(self):
        with Host() as h:
            install(h)
            h.write("/root/site/web/files/app.service", UNIT + "[Install]\nWantedBy=multi-user.target\n")
            h.write("/root/site/web/conf.d/app.conf", "[service]\nsetup = sleep 13\nverify = systemctl is-active app\n"
                    "verify_interval = 1s\nverify_timeout = 2s\nrestart = systemd:try-restart app.service\n"
                    "[unit app.service]\ncopy = app.service\n")
            h.run("echo 'services-from-store = yes' >>/etc/decree/decree.conf; systemctl start decreed decreed-agent")
            wait(h, "decree hosts | grep -w ok")
            said = h.run("decree group add web $(hostname); decree apply /root/site --yes").stdout
            self.assertIn("has to run its setup", said)
            self.assertNotIn("list-jobs", said)
            h.run("systemctl stop app")
            wait(h, "decree hosts | grep unhealthy")
            h.run(h.run("decree status", check=False).stdout.partition("run there: ")[2].splitlines()[0])
            wait(h, "systemctl is-active app && decree hosts")

    def test_a_rollback_names_a_stopped_unit(self):
        with Host() as h:
            install(h)
            h.write("/etc/systemd/system/app.service", UNIT)
            h.write("/root/site/web/conf.d/app.conf", "[service]\nreload = systemd:reload app\n[file app]\ncopy = app\ndest = /etc/app\n")
            h.run("echo 'services-from-store = yes' >>/etc/decree/decree.conf; systemctl start app decreed decreed-agent")
            wait(h, "decree hosts | grep -w ok")
            h.run("decree group add web $(hostname); mkdir /root/site/web/files")
            h.run("for v in one two; do echo $v >/root/site/web/files/app; decree apply /root/site --yes; done; systemctl stop app")
            h.run(h.run("decree rollback --yes", check=False).stdout.rpartition("run there: ")[2])
            wait(h, "systemctl is-active app && grep one /etc/app && decree hosts")
            h.run("sed -i 's/:reload/:try-restart/' /root/site/web/conf.d/app.conf")
            h.run("for v in one two; do echo $v >/root/site/web/files/app; decree apply /root/site --yes; done; systemctl stop app")
            self.assertIn("app.service is still stopped on host. To start it, run there: systemctl start app.service", h.run("decree rollback --yes").stdout)
