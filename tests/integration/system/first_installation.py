"""A first installation is secure and founds only one cluster, whoever has written decree.conf."""

import pathlib
import unittest

import packages_lab
from booted import Host
from shipped_units import CONF, wait
from tarball_lab import INSTALL, PATH, build

WAYS = {"tarball": INSTALL, "packages": f"dpkg -i {packages_lab.BOTH}"}
WITHOUT_SYSTEMD = "unshare -m sh -ec 'mount -t tmpfs none /run; {}'"
LOSE_DATA = "mv -T /var/lib/decree /var/lib/decree.old"
NOTE = "/etc/decree/store-started"


class FirstInstallation(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        build(cls)

    def each_way(self, check):
        for way, install in WAYS.items():
            with self.subTest(way), Host() as host:
                packages_lab.bring(host, pathlib.Path(self.debs).glob("*.deb"))
                host.copy(self.tarball, "/tmp/")
                check(host, install)

    def expect_logins(self, host):
        self.assertIn("true", host.run(PATH + "decree auth status").stdout)
        self.assertEqual(host.run("curl -sk -o /dev/null -w %{http_code} https://127.0.0.1:2379/version").stdout, "200")
        for url in "http://127.0.0.1:2379", "https://127.0.0.1:2379":
            host.run(f"""runuser -u nobody -- curl -sk {url}/v3/kv/put -d '{{"key": "L3g=", "value": "eA=="}}'""", check=False)
        self.assertEqual(host.run(PATH + "decree get /x", check=False).returncode, 1)

    def expect_no_second_founding(self, host):
        host.run(f"systemctl stop decreed; {LOSE_DATA}")
        self.assertNotEqual(host.run("systemctl start decreed", check=False).returncode, 0)
        host.run("test ! -e /var/lib/decree/wal")
        wait(host, f"journalctl -u decreed | grep 'data of this member is missing.*{NOTE}'")

    def test_a_file_with_only_a_dns_name_gives_tls_and_logins(self):
        def check(host, install):
            host.write(CONF, "dns-name = decree.example.org")
            host.run(install)
            self.expect_logins(host)
            host.write(CONF, "secure = yes\ninitial-cluster-state = new\n")  # a tool replaces the file
            self.expect_no_second_founding(host)
            host.run(f"rm {NOTE}; systemctl start decreed; test -s {NOTE}")
        self.each_way(check)

    def test_a_store_gets_logins_after_its_old_guards_are_removed(self):
        def check(host, install):
            host.write(CONF, "initial-cluster-state = existing\n")
            host.write(NOTE, "of an earlier installation\n")
            host.run(install, check=False)
            host.run(f"test ! -e /var/lib/decree/wal; rm {NOTE}; sed -i /existing/d {CONF}; systemctl restart decreed")
            self.expect_logins(host)
        self.each_way(check)

    def test_a_store_that_starts_after_its_installation_founds_only_once(self):
        def check(host, install):
            host.write(CONF, "dns-nmae = decree.example.org\n")
            host.run(install, check=False)
            host.run(f"sed -i s/nmae/name/ {CONF}; systemctl restart decreed")
            self.expect_logins(host)
            self.expect_no_second_founding(host)
        self.each_way(check)

    def test_a_store_without_systemd_founds_only_once(self):
        def check(host, install):
            host.write(CONF, "dns-name = decree.example.org\n")
            host.run(WITHOUT_SYSTEMD.format(install))
            host.run(PATH + "systemd-run --unit by-hand $(command -v decreed)")
            wait(host, PATH + "decree status")
            self.expect_logins(host)
            refusal = host.run(PATH + f"systemctl stop by-hand; {LOSE_DATA}; timeout 30 decreed", check=False)
            self.assertRegex(refusal.stderr, f"data of this member is missing.*{NOTE}")
        self.each_way(check)

    def test_a_manual_installation_moves_with_its_keys_and_without_logins(self):
        def check(host, install):
            host.run("cd /tmp; tar -xzf decree-*.tar.gz; mv decree-*/ /opt/own; useradd --system --user-group decree\n"
                     "systemd-run --unit own -p Type=notify /opt/own/sbin/decreed --role store --user decree --data-dir /var/lib/decree\n"
                     "/opt/own/bin/decree put /a kept; systemctl stop own; rm -r /opt/own")
            host.write(CONF, "")
            host.run(f"{install}; test ! -s {CONF}")
            self.assertIn("kept", host.run(PATH + "runuser -u nobody -- decree --endpoints http://127.0.0.1:2379 get /a").stdout)
            self.expect_no_second_founding(host)
        self.each_way(check)

    def test_an_agent_gets_no_note(self):
        def check(host, install):
            host.write(CONF, "role = agent\n")
            host.run(f"{install}; test ! -e {NOTE}; test ! -e /var/lib/decree/wal")
            self.assertEqual(host.show("decreed", "ActiveState"), "inactive")
        self.each_way(check)
