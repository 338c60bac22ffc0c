"""Units as packages ship them: under a second name, made from an init script, or slow to set up their signals."""

import os
import unittest

from systemd_fleet import FleetCase

GENERATOR = "/lib/systemd/system-generators/systemd-sysv-generator"
INSTALL = "[Install]\nWantedBy=multi-user.target\n"
COUNTER = "[Service]\nExecStartPre=/bin/sh -c 'echo >>/run/starts'\nExecStart=/bin/sleep infinity\nExecReload=/bin/sh -c 'echo >>/run/reloads'\n"
INIT_SCRIPT = """#!/bin/sh
### BEGIN INIT INFO
# Provides: till
# Default-Start: 2 3 4 5
### END INIT INFO
case $1 in
start) grep -q fatal /etc/till.conf || start-stop-daemon --start --background --make-pidfile --pidfile /run/till.pid --startas /bin/sleep -- 4711;;
stop|reload) start-stop-daemon --stop --oknodo --retry 5 --remove-pidfile --pidfile /run/till.pid;;
*) echo "Usage: till {start|stop|reload}";;
esac
"""


def service(reload, text, more=""):
    return {"web/conf.d/till.conf": f"[service]\nreload = {reload}\n{more}[file main]\ncopy = till\ndest = /etc/till.conf\n", "web/files/till": text}


class PackagedUnits(FleetCase):
    def setUp(self):
        self.start_fleet()

    def counts(self):
        """The starts and the reloads since the last call."""
        return [int(n) for n in self.first.run("cd /run; for f in starts reloads; do touch $f; wc -l <$f; rm $f; done").stdout.split()]

    def test_a_turn_starts_or_restarts_a_unit_once_and_only_if_needed(self):
        self.first.write("/lib/systemd/system/till.service", COUNTER + INSTALL)
        unit, drop_in = "[unit till.service]\n", "[unit till.service.d/nice.conf]\ncopy = nice\n"
        self.apply(service("systemd:reload-or-restart till", "one", unit))
        self.assertEqual(self.counts(), [1, 0])
        self.apply(service("systemd:reload-or-restart till", "one"))
        self.assertEqual(self.counts()[0], 0)
        self.apply(service("systemd:reload-or-restart till", "two", unit))
        self.assertEqual(self.counts(), [0, 1])
        self.apply({**service("systemd:restart till", "three", unit + drop_in), "web/files/nice": "[Service]\nNice=1\n"})
        self.assertEqual(self.counts(), [1, 0])

    def test_an_alias_stands_for_its_unit(self):
        self.first.write("/lib/systemd/system/register.service", COUNTER + INSTALL + "Alias=till.service\n")
        self.first.run("systemctl enable --now register")
        self.apply(service("systemd:reload till", "one", "[unit till.service]\n"), "--gate false", 6)
        self.first.run("systemctl reload till")
        self.apply({})
        self.assertEqual((self.counts()[0], self.first.run("systemctl is-enabled register").stdout), (1, "enabled\n"))

    @unittest.skipUnless(os.path.exists(GENERATOR), "needs a systemd that takes init scripts")
    def test_the_daemon_of_an_init_script_is_started_and_must_survive(self):
        self.first.copy(GENERATOR, GENERATOR)
        self.first.write("/etc/init.d/till", INIT_SCRIPT)
        self.first.run("chmod +x /etc/init.d/till; systemctl daemon-reload")
        self.apply(service("systemd:restart till", "good", "[unit till.service]\n"))
        for reload, text in ("systemd:restart till", "fatal"), ("systemctl restart till", "fatal"), ("systemd:reload till", "other"):
            self.first.run("pgrep -f 'sleep [4]711'")
            self.assertIn("had processes before this change", self.apply(service(reload, text, "[unit till.service]\n"), code=6))
        self.first.run("pgrep -f 'sleep [4]711'")

    def test_a_missing_unit_gets_no_advice_to_store_it(self):
        for reload in "systemd:restart httpd", "systemctl restart httpd":
            self.assertNotIn("--write-first", self.apply(service(reload, "one"), code=6))

    def test_a_masked_unit_and_a_unit_without_a_reload_get_their_own_remedies(self):
        for unit in "masked", "plain":
            self.first.write(f"/lib/systemd/system/{unit}.service", "[Service]\nExecStart=/bin/sleep infinity\n")
        self.first.run("systemctl mask masked; systemctl start plain")
        for reload, remedy in (("systemd:reload-or-restart masked", "systemctl unmask"), ("systemctl restart masked", "systemctl unmask"),
                               ("systemd:reload plain", "no ExecReload="), ("systemctl reload plain", "no ExecReload=")):
            said = self.apply(service(reload, "one"), code=6)
            self.assertIn(remedy, said)
            self.assertNotIn("--write-first", said)


if __name__ == "__main__":
    unittest.main()
