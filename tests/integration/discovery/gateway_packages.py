"""The Debian packages of all gateways: installation, first start, upgrade and purge."""

import tempfile
import unittest

from booted import Host
from gateway_units_lab import SOURCES, follow_manual, try_gateways
from packages_lab import BOTH, bring, build
from shipped_units import wait_show

NAMES = sorted(path.stem for path in SOURCES.glob("*.service"))
DEBS = " ".join(f"/tmp/{name}_*.deb" for name in NAMES)


class Packages(unittest.TestCase):
    def test_the_life_of_the_packages(self):
        def pids():
            return {host.show(name, "MainPID") for name in NAMES}

        debs = build(self.enterContext(tempfile.TemporaryDirectory()))
        with Host() as host:
            bring(host, debs)
            host.run(f"dpkg -i {BOTH} {DEBS}\n"
                     "echo 'enable-consul = yes' >>/etc/decree/decree.conf; systemctl restart decreed")
            self.assertEqual(pids(), {"0"})
            for name in NAMES:
                self.assertEqual(host.run(f"stat -c %a:%G /etc/decree/{name}.conf").stdout, f"640:{name}\n")
                self.assertIn(f"man8/{name}.8.gz", host.run(f"dpkg -L {name}").stdout)
            try_gateways(self, host)
            for name in set(NAMES) - {"decree-dns", "decree-consul"}:
                follow_manual(host, name)

            before = pids()
            host.run(f"echo '# mine' >>/etc/decree/decree-dns.conf; dpkg -i {DEBS}\n"
                     "grep mine /etc/decree/decree-dns.conf")
            for name in NAMES:
                wait_show(host, name, "StatusText", "serving")
            self.assertFalse(pids() & {"0", *before})

            host.run(f"dpkg -P {' '.join(NAMES)}\n"
                     "test ! -e /etc/decree/decree-dns.conf; test -s /var/lib/decree-consul/registry")
            self.assertEqual(pids(), {"0"})
