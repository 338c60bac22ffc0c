"""The advice after the usual mistakes in a first unit."""

import unittest

from systemd_fleet import FleetCase

SECTION = "[unit app.service]\nsrc = app\n"
UNIT = '[Service]\nExecStart=/bin/sleep {{value "/app/time"}}\n[Install]\nWantedBy=multi-user.target\n'


class Advice(FleetCase):
    def test_it_fits_a_unit(self):
        self.start_fleet()
        site = {"values.yaml": "app: {time: never}\n", "web/templates/app": UNIT, "web/conf.d/app.conf": SECTION}
        said = self.apply(site, code=6)
        self.assertIn("the permission to read /app/", said)
        self.assertIn("A canary has failed", said)
        self.assertNotIn("--write-first", said)
        self.assertIn("GROUP.NAME", self.decree("jobs app", code=1))


if __name__ == "__main__":
    unittest.main()
