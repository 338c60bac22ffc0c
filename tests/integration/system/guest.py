"""What Decree's scripts and units do to a machine, and what they see of it."""

import re
import unittest

from booted import Host
from cluster import TOP
from shipped_units import install, wait

# It enables and starts a daemon with the helpers that Debian's packages use.
APT_GET = """#!/bin/sh
case "$*" in *install*) ;; *) exit 0 ;; esac
deb-systemd-helper enable brought.service
deb-systemd-invoke start brought.service
ln -s ../init.d/brought /etc/rc2.d/S01brought
exit $APT_CODE
"""
DAEMON = "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n"
PATHS = ("/proc/net/dev", "/proc/cpuinfo", "/proc/sys/kernel/hostname", "/proc/1/status", "/sys/class/net/eth0",
         "/dev/card", "/usr/lib/modules/card", "/tmp/card", "/root/card")


class Dependencies(unittest.TestCase):
    def test_a_daemon_that_comes_with_a_package_neither_runs_nor_is_enabled(self):
        for code in 0, 100:
            with self.subTest(code), Host() as h:
                h.copy(f"{TOP}/packaging/install-dependencies", "/tmp/")
                h.write("/tmp/bin/apt-get", APT_GET)
                for name in "own", "brought":
                    h.write(f"/lib/systemd/system/{name}.service", DAEMON)
                h.run("chmod +x /tmp/bin/*; ln -s /bin/false /tmp/bin/dpkg-query; systemctl enable own")
                done = h.run(f"PATH=/tmp/bin:$PATH APT_CODE={code} DPKG_MAINTSCRIPT_PACKAGE=brought "
                             "/tmp/install-dependencies demo", check=False)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn("brought.service", done.stdout)
                self.assertEqual(h.run("systemctl is-enabled own brought").stdout.split(), ["enabled", "disabled"])
                self.assertEqual(h.show("brought", "ActiveState"), "inactive")
                h.run("test -L /etc/rc2.d/K01brought; test ! -e /usr/sbin/policy-rc.d")


class Units(unittest.TestCase):
    def setUp(self):
        self.h = self.enterContext(Host())
        install(self.h)

    def serve(self, template):
        self.h.write("/etc/decree/conf.d/facts.conf", "[service]\n[file facts]\nsrc = facts\ndest = /etc/facts\n")
        self.h.write("/etc/decree/templates/facts", template)

    def test_all_facts_are_the_same_inside_and_outside_the_agents_unit(self):
        h = self.h
        with open(f"{TOP}/templates/function_host.c", encoding="utf-8") as source:
            facts = re.findall(r'"(\w+)"', re.search(r'\{\s*"cpus".*?\}', source.read(), re.S)[0])
        h.run("mkdir -p /usr/lib/modules; touch " + " ".join(path for path in PATHS if path.endswith("card")))
        h.run("systemctl start decreed decreed-agent; hostname renamed.example.org")
        self.serve("".join(f'{fact} {{{{hostFact "{fact}"}}}}\n' for fact in facts)
                   + "".join(f'{path} {{{{fileExists "{path}"}}}}\n' for path in PATHS))
        h.run("systemctl reload decreed-agent")
        wait(h, "test -e /etc/facts")
        inside = h.run("systemctl stop decreed-agent; cat /etc/facts; rm /etc/facts").stdout
        h.run("decreed-agent --once --state-dir /srv/state --endpoints unix:///var/lib/decree/agent.sock")
        self.assertEqual(inside, h.run("cat /etc/facts").stdout)
        self.assertIn(f"fqdn renamed.example.org\naddresses [{h.address}]", inside)
        self.assertNotIn("false", inside)

    def test_a_unit_without_netlink_fails_the_render_instead_of_listing_no_address(self):
        self.serve('{{hostFact "addresses"}}\n')
        self.h.run("sed -i 's/ AF_NETLINK//' /lib/systemd/system/decreed-agent.service; systemctl daemon-reload;"
                   "systemctl start decreed decreed-agent")
        wait(self.h, "journalctl -u decreed-agent | grep 'add AF_NETLINK'")
        self.h.run("test ! -e /etc/facts")

    def test_a_unit_whose_sandbox_cannot_be_made_is_failed(self):
        for unit in "decreed", "decreed-agent":
            self.h.write(f"/etc/systemd/system/{unit}.service.d/path.conf", "[Service]\nReadWritePaths=/usr/share/missing\n")
            self.h.run(f"systemctl daemon-reload; ! systemctl start {unit}")
            self.assertEqual(self.h.show(unit, "ActiveState"), "failed")
