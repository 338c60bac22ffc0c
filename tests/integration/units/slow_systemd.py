"""A daemon-reload takes longer than a call of sd-bus waits by default."""

import unittest

from systemd_fleet import FleetCase
from unit_sites import owned, sleeps


class SlowSystemd(FleetCase):
    def test_a_good_unit_goes_live(self):
        host, = self.start_fleet()
        host.write("/etc/systemd/system-generators/slow", "#!/bin/sh\nsleep 30\n")
        host.run("chmod +x /etc/systemd/system-generators/slow")
        self.apply(owned({"app.service": sleeps(900)}))
        self.assertEqual(host.show("app", "ActiveState"), "active")


if __name__ == "__main__":
    unittest.main()
