"""packaging/examples on five hosts under systemd. Each host runs its installation and its join."""

import contextlib
import tempfile
import unittest

from booted import Host, connect
from cluster import until
from packages import BOTH, LIMIT_S, await_greeting, bring, build, join_command
from site_lab import REFUSED

APPLY = "decree apply /root/site --yes --strict --secrets /root/secrets"


class FiveHosts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.debs = build(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def install(self, stack, *names):
        hosts = [stack.enter_context(Host(name)) for name in names]
        connect(*hosts)
        for host in hosts:
            bring(host, self.debs)
            host.run(f"dpkg -i {BOTH}")
        return hosts

    def nginx_mistakes_stay_on_one_host(self, first, webs, times):
        """nginx takes the first mistake, ten times, and ignores the second."""
        for listen in [str(port) for port in range(8090, 8100)] + ["127.0.0.1:8080"]:
            before = times("/etc/nginx/conf.d/decree.conf")
            done = first.run(f"sed -i 's/listen 8080/listen {listen}/' /root/site/web/templates/*; {APPLY}", check=False)
            self.assertEqual(done.returncode, REFUSED, done.stdout)
            first.run(f"sed -i 's/listen {listen}/listen 8080/' /root/site/web/templates/*; {APPLY}")
            self.assertEqual(len(set(times("/etc/nginx/conf.d/decree.conf")) - set(before)), 1)
            for web in webs:
                self.assertIn(f"from {web.name}", first.run(f"curl -s {web.address}:8080").stdout)

    def test_one_apply_brings_up_all_hosts(self):
        with contextlib.ExitStack() as stack:
            first, lb, *webs = self.install(stack, "first", "lb1", "web1", "web2", "web3")
            lb.run(join_command(first, "--group lb"))
            webs[0].run(join_command(first, "--group web"))
            for web in webs[1:]:
                web.run(join_command(first, "--agent --group web"))
            first.run("cd /root; cp -r /usr/share/decree/examples site; mkdir -p secrets/lb/certs;"
                      "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -keyout - >secrets/lb/certs/shop;"
                      f"decree put /lb/backends/web3 {webs[2].address}:8080")
            until(LIMIT_S, "all hosts report", lambda: first.run(
                "decree get --prefix _decree/hosts/").stdout.count('"takes_site"') == 4, 0.1)
            first.run(APPLY)
            await_greeting(webs[0], "hello from web1")
            until(LIMIT_S, "HAProxy has seen its backend", lambda: first.run(
                f"curl -sk https://{lb.address}:8443/").stdout == "good day from web3\n", 0.1)
            self.assertEqual(first.run(f"curl -s -H 'Host: shop.example' {lb.address}:8000").stdout, "the shop\n")
            self.assertEqual(lb.run("stat -c %a /etc/haproxy/certs/shop.pem").stdout, "600\n")
            for web in webs:
                web.run("systemctl is-active heartbeat; systemctl is-active report.timer; systemctl start report")
            self.assertEqual(sum("the report is done" in web.journal("-t decree") for web in webs), 1)

            def times(path):
                return [web.run(f"stat -c %z {path}").stdout for web in webs]

            self.nginx_mistakes_stay_on_one_host(first, webs, times)
            before = times("/etc/nginx/conf.d/decree.conf")
            done = first.run(f"sed -i s/listen/lisen/ /root/site/web/templates/nginx*; {APPLY}", check=False)
            self.assertEqual((done.returncode, times("/etc/nginx/conf.d/decree.conf")), (REFUSED, before))
            self.assertIn("decree why --plan web1 nginx", done.stdout)
            self.assertIn("lisen", first.run("decree why --plan web2 nginx", check=False).stdout)

            before = times("/etc/systemd/system/heartbeat.service")
            done = first.run(f"sed -i 's/lisen/listen/; s,/bin/sh,/bin/false,' /root/site/web/templates/*; {APPLY}",
                             check=False)
            self.assertEqual(done.returncode, REFUSED, done.stdout)
            first.run("decree site revert --strict")
            self.assertEqual(len(set(times("/etc/systemd/system/heartbeat.service")) - set(before)), 1)
            for web in webs:
                web.run("systemctl is-active heartbeat")
