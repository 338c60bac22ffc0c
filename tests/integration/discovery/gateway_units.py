"""The units of the gateways under a real systemd, with the programs of the test build."""

import unittest

from booted import Host
from gateway_units_lab import install_gateway, try_gateways
from shipped_units import install, wait


class Units(unittest.TestCase):
    def test_the_examples_of_the_man_pages(self):
        with Host() as host:
            install(host, "secure = yes\nenable-consul = yes\n")
            for name in "decree-dns", "decree-consul":
                install_gateway(host, name)
            host.run("systemctl start decreed")
            try_gateways(self, host)

            # dig takes a reply only from the address that it has asked.
            host.run("systemctl disable --now decree-dns.socket decree-dns\n"
                     "echo 'listen = 0.0.0.0:8053, [::]:8054' >>/etc/decree/decree-dns.conf; systemctl start decree-dns")
            for words in "@127.0.0.9 -p 8053", "@127.0.0.9 -p 8054", "@::1 -p 8054":
                wait(host, f"dig +short {words} web.service.decree.internal | grep -x {host.address}")
