"""Three members that also run services, under the shipped units."""

import re
import unittest

from booted import Host, connect
from shipped_units import CONF, install, wait
from systemd_fleet import FleetCase

SERVICE = "[file page]\nsrc = page\ndest = /srv/page\n"


class MembersAsHosts(FleetCase):
    def add_host(self, name):
        host = self.enterContext(Host(name))
        connect(self.first, host)
        install(host, "secure = yes\nuser = decree\n")
        return host

    def setUp(self):
        self.start_fleet()
        self.first.run(f"echo 'backup-hook = /usr/local/sbin/copy' >>{CONF}")
        for name in "web2", "web3":
            self.hosts.append(self.add_host(name))
            self.hosts[-1].run(self.first.run("decree token create --group web").stdout)
        self.last = self.hosts[-1]
        wait(self.last, "grep , /var/lib/decree-agent/members")

    def deploy(self, host):
        wait(self.first, "decree hosts | grep '3 hosts, 3 ok'")
        self.assertNotIn("untested", self.apply({"web/conf.d/page.conf": SERVICE, "web/templates/page": "next"}, "--strict"))
        self.assertEqual(host.run("cat /srv/page").stdout, "next")

    def test_commands_pass_over_the_member_of_their_host(self):
        troubles = {"stopped": ("systemctl stop decreed", "systemctl start decreed"),
                    "cut-off": ("ip rule add dport 2380 blackhole; ip rule add sport 2380 blackhole",
                                "ip rule del dport 2380; ip rule del sport 2380"),
                    "frozen": ("systemctl kill -s STOP decreed", "systemctl kill -s CONT decreed")}
        for name, (begin, end) in troubles.items():
            with self.subTest(name):
                self.last.run(begin)
                wait(self.first, "decree put /probe x")
                self.last.run(f"decree put /{name} 1; decree lock /lock -- sleep 2; decree once {name} --every 24h -- touch /srv/{name};"
                              f"test -e /srv/{name}", timeout=120)
                self.assertIn('"version":"1"', self.decree(f"get /{name} -o json"))
                self.last.run(end)
                wait(self.first, "decree status")

    def test_a_removed_member_stays_a_host_by_the_printed_command(self):
        self.last.run(re.search(r"decreed --role=agent.*", self.decree("member remove web3"))[0])
        self.deploy(self.last)

    def test_a_member_removes_itself_and_stays_a_host(self):
        advice = re.search(r"decree token create --agent --group web", self.last.run("decree member remove web3").stderr)[0]
        self.last.run(self.first.run(advice).stdout)
        self.deploy(self.last)

    def test_a_successor_has_the_options_and_the_name(self):
        new = self.add_host("new")
        self.first.run(f"decree member replace web3 --peer-urls https://{new.address}:2380 >/tmp/said 2>&1 &")
        wait(self.first, "grep Waiting /tmp/said")
        said = self.first.run("cat /tmp/said").stdout
        self.assertRegex(said, r"(?s)replaces its CA.*as a learner")
        new.run(re.search(r"decreed .*\\\n.*", said)[0])
        new.run(f"grep -x 'backup-hook = /usr/local/sbin/copy' {CONF}")
        wait(self.first, "grep -x done /tmp/said")
        self.deploy(new)


if __name__ == "__main__":
    unittest.main()
