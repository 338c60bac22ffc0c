"""A backup under its shipped unit, where the check runs as the store's user."""

import unittest

from booted import Host
from cluster import TOP
from shipped_units import install, wait

SPY = '#!/bin/sh\necho "checked by $(id -un)" >>/run/checks\nexec /usr/sbin/decreed.real "$@"\n'


class BackupUnit(unittest.TestCase):
    def test_the_user_of_the_store_checks_a_private_backup(self):
        with Host() as host:
            host.copy(f"{TOP}/packaging/systemd/decree-backup.service", "/lib/systemd/system/")
            install(host)
            host.run("systemctl start decreed")
            wait(host, "decree put /a 1")
            host.run("mv /usr/sbin/decreed /usr/sbin/decreed.real; install -m 666 /dev/null /run/checks")
            host.write("/usr/sbin/decreed", SPY)
            host.run("chmod +x /usr/sbin/decreed; systemctl start decree-backup")
            self.assertEqual(host.run("cat /run/checks").stdout, "checked by decree\n")
            self.assertEqual(host.run("stat -c '%U %a' /var/backups/decree/*").stdout, "root 600\n")
            host.run("decree backup status /var/backups/decree/*")
