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
