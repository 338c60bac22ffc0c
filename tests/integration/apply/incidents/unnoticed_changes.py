"""With a drain, the visitors of the real nginx lose no request, whether a change is good or bad."""

import unittest

from cluster import until
from shipped_units import WAIT_S
from shop_fleet import ShopCase, values


class UnnoticedChanges(ShopCase):
    def expect_no_loss(self, name, change):
        with self.visitors() as answers:
            change()
        self.assertEqual(answers["lost"], 0, f"{name}: {answers}")
        return answers

    def expect_no_loss_in_any_change(self):
        for name, change in self.changes("second").items():
            self.expect_no_loss(name, change)
        self.expect_no_loss("a restart", lambda: self.decree("restart shop"))
        answers = self.expect_no_loss("a put", lambda: self.decree("put /app/release third --wait"))
        self.assertIn("web1 third", answers)

    def test_two_hosts_behind_a_static_balancer(self):
        self.open_shop("file", count=2)
        self.expect_no_loss_in_any_change()

    def test_two_hosts_in_the_catalog(self):
        self.open_shop("catalog", count=2)
        self.expect_no_loss_in_any_change()

    def test_systemd_brings_the_host_of_a_killed_agent_back(self):
        self.open_shop("file", count=2)
        self.first.write("/srv/site/values.yaml", values("second")["values.yaml"])
        for host in self.webs:
            host.write("/etc/systemd/system/decreed-agent.service.d/z.conf", "[Service]\nRestart=no\n")
            host.run("systemctl daemon-reload")
        self.first.run("systemd-run decree apply /srv/site --yes")
        drained = until(WAIT_S, "a host is drained", lambda: [
            host for host in self.webs if host.run("test -e /run/decree/drained", check=False).returncode == 0])[0]
        drained.run("systemctl kill -s KILL decreed-agent")
        until(WAIT_S, "the health URL passes", lambda: drained.run("curl -f localhost:8080/health", check=False).returncode == 0)


if __name__ == "__main__":
    unittest.main()
