"""A bad file ends a daemon at its reload, and a plain reload starts nothing. The rollback must start it."""

import unittest

from systemd_fleet import FleetCase

DAEMON = """#!/bin/sh
trap 'grep -q fatal /etc/till.conf && exit 1' HUP
while :; do sleep 0.1; done
"""
UNIT = "[Service]\nExecStart=/usr/local/bin/till\nExecReload=/bin/kill -HUP $MAINPID\n"
SERVICE = ("[service]\nreload = systemd:reload till\nverify = systemctl is-active till\nverify_timeout = 2s\n"
           "[file main]\nsrc = till\ndest = /etc/till.conf\n")


class EndedDaemons(FleetCase):
    def test_it_runs_again_after_an_apply_and_after_a_put_unless_it_was_stopped(self):
        self.start_fleet()
        host = self.first
        host.write("/usr/local/bin/till", DAEMON)
        host.write("/etc/systemd/system/till.service", UNIT)
        host.run("chmod +x /usr/local/bin/till; touch /etc/till.conf; systemctl daemon-reload; systemctl start till")
        self.apply({"values.yaml": "till: {mode: good}\n", "web/templates/till": '{{value "/till/mode"}}\n', "web/conf.d/till.conf": SERVICE})

        self.assertNotIn("still down", self.apply({"values.yaml": "till: {mode: fatal}\n"}, code=6))
        self.assertEqual(host.show("till", "ActiveState"), "active")
        self.decree("put /till/mode fatal --wait", code=6)
        self.assertEqual(host.show("till", "ActiveState"), "active")

        self.decree("put /till/mode good --wait")
        host.run("systemctl stop till")
        self.apply({"values.yaml": "till: {mode: other}\n"}, "--overwrite", code=6)
        self.assertEqual(host.show("till", "ActiveState"), "inactive")


if __name__ == "__main__":
    unittest.main()
