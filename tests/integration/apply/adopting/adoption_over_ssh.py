"""adopt HOST:PATH with real servers: an ordinary user adopts known and unknown programs from her workstation."""

import json
import unittest

from systemd_fleet import FleetCase
from workstation import Workstation

DAEMON = """[Service]
EnvironmentFile=/etc/default/till
ExecStart=/bin/sh -c 'cat "$0" >/run/loaded; exec sleep infinity' /etc/shop/config.yml
"""


class OverSsh(FleetCase):
    def setUp(self):
        self.type = Workstation(self, self.start_fleet(2)).type

    def test_hosts_keep_their_keys_and_a_failing_check_becomes_a_comment(self):
        web2 = self.hosts[1]
        web2.run(f"echo echo welcome >/home/ann/.bashrc; echo 'Host {web2.address}' >/etc/ssh/ssh_config.d/own.conf")
        said = self.type("decree adopt web2:/etc/ssh")
        self.assertIn("left out /etc/ssh/ssh_host_ed25519_key: each host has its own", said)
        self.assertIn("look at /etc/ssh/ssh_config.d/own.conf: it has this host's own address", said)
        self.type("echo VersionAddendum adopted >>site/web/files/ssh/sshd_config; decree apply --yes --strict")
        for name in "web1", "web2":
            self.type(f"ssh -oBatchMode=yes {name} true && ssh-keyscan -T 60 -t ed25519 {name} 2>&1 | grep adopted")

        web2.run("echo 'hunter22;' | install -m 600 /dev/stdin /etc/nginx/conf.d/bad.conf")
        self.assertRegex(self.type("decree adopt web2:/etc/nginx"), r'check is only a comment.*unknown directive "\(secret\)"')
        service = self.type("cat site/web/conf.d/nginx.conf")
        self.assertIn("\n# check  = nginx -t -q\nreload", service)
        self.assertNotIn("unknown directive", service)
        self.assertRegex(self.type("decree adopt web2:/etc/issue"), r"decree plan .*--secrets \S*site-secrets")

        self.assertIn("web2: cannot read /etc/none", self.type("decree adopt web2:/etc/none other", 2))
        web2.run("rm /usr/bin/decree")
        self.assertIn("install-hosts", self.type("decree adopt web2:/etc/ssh other", 2))
        web2.run("rm /etc/sudoers.d/ann")
        self.assertIn("sudo fails", self.type("decree adopt web2:/etc/ssh other", 2))
        self.type("test ! -e other && ! ls /tmp/decree-ssh-*")

    def test_an_unknown_program_gets_a_restart_of_its_unit(self):
        def reload_of(path, site="other"):
            return json.loads(self.type(f"decree adopt web1:{path} {site} -o json"))["commands"].get("reload")

        for host in self.hosts:
            host.write("/etc/systemd/system/till.service", DAEMON)
            host.write("/etc/shop/config.yml", "old")
            host.write("/etc/till/readme", "The name of this directory misleads.")
            host.run("useradd cashier; chown cashier /etc/shop/*; echo A=1 >/etc/default/till; systemctl start till")
        self.assertEqual(reload_of("/etc/default/till"), "systemd:restart till.service")
        self.assertEqual(reload_of("/etc/pam.d/sshd"), "systemd:restart ssh.service")
        self.assertEqual(reload_of("/etc/till"), None)
        self.assertEqual(reload_of("/etc/shop", "site"), "systemd:restart till.service")
        self.type("grep 'owner = cashier' site/web/conf.d/shop.conf")
        self.type("printf new >site/web/files/shop/config.yml; decree apply --yes --strict")
        self.assertEqual([host.run("cat /run/loaded").stdout for host in self.hosts], ["new", "new"])


if __name__ == "__main__":
    unittest.main()
