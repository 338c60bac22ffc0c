"""The sites that the previous release has shipped, on hosts under systemd. An upgrade disturbs nothing."""

import pathlib
import re
import unittest

from releases import PREVIOUS, programs_of
from shipped_units import copy_programs, wait
from systemd_fleet import FleetCase

# The times of the files, the starts of the units, and the number of reloads.
STATE = """find /etc/nginx /etc/haproxy /etc/systemd/system ! -type d -printf '%p %C@\\n' | sort
systemctl show -p InvocationID nginx haproxy heartbeat report.timer
journalctl -q -u nginx -u haproxy | grep -c Reloading || true"""


class ReleasedSites(FleetCase):
    def setUp(self):
        programs = pathlib.Path(programs_of(PREVIOUS))
        self.source = programs.parents[2]
        self.start_fleet(2, programs=programs, source=self.source)

    def release(self):
        return re.search(r"\d+\.\d+\.\d+", self.decree("version"))[0]

    def states(self):
        return [host.run(STATE).stdout.splitlines() for host in self.hosts]

    def visit(self, port):
        return self.first.run(f"curl -fsS 127.0.0.1:{port}").stdout

    def upgrade_and_change(self, flags):
        self.apply({}, flags)
        before, previous = self.states(), self.release()
        for host in self.hosts:
            copy_programs(host)
            host.run("systemctl daemon-reload; systemctl try-restart decreed decreed-agent")
        self.assertNotEqual(self.release(), previous)
        wait(self.first, f"test $(decree hosts | grep -c ' ok .* {self.release()}') = {len(self.hosts)}")
        self.decree(f"check /srv/site {flags}")
        self.assertIn("Version 1 is unchanged", self.apply({}, flags))
        self.assertEqual(self.states(), before)
        self.assertIn("hello", self.visit(8080))

        self.first.run("find /srv/site -name values.yaml | xargs sed -i s/hello/welcome/")
        self.apply({}, flags)
        self.assertIn("welcome", self.visit(8080))
        self.assertNotEqual(self.states()[0][-1], before[0][-1], "the count of reloads notices none")
        self.decree("rollback --yes --strict")
        self.assertIn("hello", self.visit(8080))

    def test_the_site_of_the_tutorial(self):
        self.decree("init /srv/site")
        self.upgrade_and_change("--strict")

    def test_the_example_site(self):
        examples = self.source / "packaging/examples"
        for path in filter(pathlib.Path.is_file, examples.rglob("*")):
            self.first.copy(path, f"/srv/site/{path.relative_to(examples)}")
        self.first.run("mkdir -p /root/secrets/lb/certs;"
                       "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -keyout - >/root/secrets/lb/certs/shop")
        self.decree(f"put /lb/backends/web1 {self.first.address}:8080")
        self.decree("group add lb web1")
        wait(self.first, """decree get _decree/hosts/web1 | grep '"groups":[^]]*"lb"'""")
        self.upgrade_and_change("--strict --secrets /root/secrets")
        wait(self.first, "curl -fsS 127.0.0.1:8000 | grep 'hello from web1'")


if __name__ == "__main__":
    unittest.main()
