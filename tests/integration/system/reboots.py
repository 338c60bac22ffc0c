"""The units for reboots under a real systemd, on a host that has only an agent's login."""

import glob
import unittest

from booted import Host, connect
from cluster import TOP, until
from shipped_units import WAIT_S, install, wait

TAKE = "decree lock --group reboot --wait 0"
DISK = "etc/machine-id var/lib/decree-agent"


def install_agent(host, token):
    install(host, f"role = agent\njoin = {token}\n")
    for unit in glob.glob(f"{TOP}/packaging/systemd/decree-reboot*"):
        host.copy(unit, "/lib/systemd/system/")
    host.write("/etc/systemd/system/apt-daily-upgrade.service",
               "[Service]\nType=oneshot\nExecStart=touch /run/reboot-required\n")
    # For both units. The search for leaks hangs if the SIGCONT of a shutdown hits it.
    host.write("/etc/systemd/system/decree-.service.d/test.conf",
               "[Service]\nRestartSec=500ms\nEnvironment=ASAN_OPTIONS=detect_leaks=0\n")
    host.run("systemctl enable decree-reboot")


class Reboots(unittest.TestCase):
    def test_the_lock_is_held_until_the_host_is_back_and_healthy(self):
        with Host("store") as store:
            install(store)
            store.run("systemctl start decreed")
            token = store.run("decree token create --agent --read /web/").stdout.split()[-1]
            with Host("web1") as web:
                connect(store, web)
                install_agent(web, token)
                web.run("systemctl start decreed-agent")
                wait(web, f"{TAKE} 2>&1 | grep grant-permission")
                store.run("decree role grant-permission host:web1 readwrite --prefix _decree/locks/")
                web.run("decree once j --every 1h -- true; decree jobs | grep web1")
                self.assertIn("at most 10m", web.run(f"{TAKE} --ttl 11m", check=False).stderr)
                web.run("systemctl stop decreed-agent")
                disk = web.run(f"tar -C / -c {DISK} | base64").stdout

                store.run(TAKE)
                web.run("systemctl start apt-daily-upgrade")
                wait(web, "journalctl -u decree-reboot | grep 'taken by store'")
                store.run("decree lock --group reboot --release")
                until(WAIT_S, "web1 is down", lambda: web.process.poll() is not None)
            self.assertIn("taken by web1", store.run(TAKE, check=False).stderr)
            self.assertRegex(store.run("decree locks").stdout, r"reboot +holds +web1 +\d+ +0 ")
            self.assertIn("web1 is offline, and has held the lock reboot", store.run("decree status").stdout)

            with Host("web1") as web:
                connect(store, web)
                install_agent(web, token)
                web.run("base64 -d | tar -C / -x", input=disk)
                web.run("! systemd-run --wait --unit=broken false; systemctl start multi-user.target")
                wait(web, "journalctl | grep 'this host keeps'")
                self.assertIn("taken by web1", store.run(TAKE, check=False).stderr)
                web.run("systemctl reset-failed")
                store.run(f"decree lock --group reboot --wait {WAIT_S}s")
