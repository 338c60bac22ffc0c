"""An upgrade changes no file, mode or unit. The rules for secrets, environment files and kept files begin with the next version."""

import pathlib
import re
import unittest

from releases import PREVIOUS, programs_of
from shipped_units import copy_programs, wait
from systemd_fleet import FleetCase
from unit_sites import UNITS, owned

APP = "[Service]\nEnvironmentFile=-/etc/default/app\nExecStart=/bin/sleep 999\nExecReload=/bin/true\n"
TIMER = "[Timer]\nOnCalendar=yearly\n[Install]\nWantedBy=timers.target\n"
JOB = "[Service]\nType=oneshot\nExecStart=/bin/true\n"
STATE = ("stat -c '%n %a %U:%G %i %y' /etc/default/app /etc/proxy /etc/shop/* /etc/systemd/system/invoices.*; "
         "systemctl show -p InvocationID app invoices.timer invoices.service")


def tree(name, *files):
    return {f"web/conf.d/{name}.conf": f"[tree t]\nsrc = {name}\ndest = /etc/shop\n", **{f"web/files/{name}/{file}": "text\n" for file in files}}


class LiveFiles(FleetCase):
    def make_old_cluster(self):
        """It has a public secret, a program with an old environment, a timer and a kept file."""
        programs = pathlib.Path(programs_of(PREVIOUS))
        for host in self.start_fleet(2, programs=programs, source=programs.parents[2]):
            host.write(f"{UNITS}/app.service", APP)
            host.run("systemctl start app")
        self.first.write("/root/secrets.yaml", "db/password: correct-horse\n")
        self.apply({"site.conf": "secret = /db/\n", **tree("old", "main", "tls"),
                    **owned({"invoices.service": JOB, "invoices.timer": TIMER}, service="billing"),
                    "web/conf.d/app.conf": "[service]\nreload = systemd:reload app\n[file env]\nsrc = env\ndest = /etc/default/app\n",
                    "web/templates/env": "RELEASE=one\n", "web/templates/proxy": '{{value "/db/password"}}\n',
                    "web/conf.d/proxy.conf": "[service]\nsetup = install -m 644 /dev/null /etc/proxy\n[file f]\nsrc = proxy\ndest = /etc/proxy\n"},
                   "--secrets /root/secrets.yaml")
        self.apply(dict.fromkeys(tree("old", "main", "tls")), "--prune --keep-files")

    def upgrade(self):
        for host in self.hosts:
            copy_programs(host)
            host.run(f"systemctl daemon-reload; systemctl restart {'decreed' if host is self.first else ''} decreed-agent")
        number = re.search(r"\d+\.\d+\.\d+", self.decree("version"))[0]
        wait(self.first, f"decree hosts >/run/hosts && test $(grep -c ' {number} ' /run/hosts) = 2")

    def test_nothing_changes_until_a_version_does_so(self):
        self.make_old_cluster()
        before = [host.run(STATE).stdout for host in self.hosts]
        self.assertIn("/etc/proxy 644", before[0])
        self.upgrade()
        self.apply({})
        self.apply({"web/conf.d/motd.conf": "[file f]\nsrc = motd\ndest = /srv/motd\n", "web/templates/motd": "hello\n"})
        self.assertEqual([host.run(STATE).stdout for host in self.hosts], before)

        self.assertRegex(self.apply({**tree("new", "main"), "web/templates/env": "RELEASE=two\n"}), "restart +app.service")
        for host in self.hosts:
            host.run("test -f /etc/shop/tls && grep -q RELEASE=two /proc/$(systemctl show -P MainPID app)/environ")


if __name__ == "__main__":
    unittest.main()
