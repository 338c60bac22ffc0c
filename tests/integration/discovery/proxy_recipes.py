"""The templates of the guides, under the checks of a real HAProxy and a real nginx."""

import json
import subprocess
import unittest

from agent_host import Host
from packages_lab import commands

INSTANCES = {"n1/app-80": "10.0.0.1", "n1/again": "10.0.0.1", "n2/a/b@c+d=e,f": "10.0.0.2", "n3/app-80": "2001:db8::1"}


class Recipes(unittest.TestCase):
    def test_any_id_and_ipv6_make_valid_servers(self):
        with Host() as h:
            for path, address in INSTANCES.items():
                h.put(f"_decree/catalog/services/app/{path}",
                      json.dumps({"service": "app", "address": address, "port": 80, "leased": True}))
            h.service("haproxy", commands("guides/proxies.md", "listen app"))
            h.service("nginx", f"pid {h.path('pid')}; events {{}} http {{ access_log off;\n" +
                      commands("guides/discovery.md", "upstream app") + "}\n")
            self.assertEqual(h.run("--once")[0], 0)
            for name, check in ("haproxy", "haproxy -c -f"), ("nginx", f"nginx -e {h.path('log')} -t -c"):
                done = subprocess.run([*check.split(), h.dest(name)], capture_output=True, text=True, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertEqual(h.read(f"out/{name}").replace(":8001", "").count(":80"), len(INSTANCES))
                self.assertIn(" [2001:db8::1]:80", h.read(f"out/{name}"))
