"""The unit of decree-zk under a real systemd."""

import re
import unittest

from booted import Host
from gateway_units_lab import follow_manual, install_gateway
from shipped_units import install, wait_show


class Unit(unittest.TestCase):
    def test_the_example_of_the_man_page_serves_on_loopback_without_root(self):
        with Host() as host:
            install(host, "secure = yes\n")
            install_gateway(host, "decree-zk")
            host.run("systemctl start decreed")
            follow_manual(host, "decree-zk")
            wait_show(host, "decree-zk", "StatusText", "serving")
            self.assertEqual(re.findall(r"\S+:2181", host.run("ss -ltn").stdout), ["127.0.0.1:2181"])
            self.assertRegex(host.run(f"cat /proc/{host.show('decree-zk', 'MainPID')}/status").stdout,
                             r"(?s)Uid:\t[1-9].*CapBnd:\t0+\n")
            host.run("decree put /zk/a hello; decree import /copy/ --from-zookeeper 127.0.0.1:2181/a")
            self.assertIn("hello", host.run("decree get /copy/a").stdout)
