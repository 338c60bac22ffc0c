"""packaging/examples on five hosts under systemd. Each host runs its installation and its join."""

import contextlib
import subprocess
import tempfile
import time
import unittest

from booted import ENVIRONMENT, Host, connect
from cluster import until
from packages_lab import BOTH, LIMIT_S, await_greeting, bring, build, join_command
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
                      "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=shop -keyout - >secrets/lb/certs/shop")
            until(LIMIT_S, "all hosts report", lambda: first.run(
                "decree get --prefix _decree/hosts/").stdout.count('"takes_site"') == 4, 0.1)
            first.run(APPLY)
            await_greeting(webs[0], "hello from web1")
            first.run(f"decree put /lb/backends/web3 {webs[2].address}:8080")
            until(LIMIT_S, "HAProxy has seen its backend", lambda: first.run(
                f"curl -sk https://{lb.address}:8443/").stdout == "good day from web3\n", 0.1)
            self.assertEqual(first.run(f"curl -s -H 'Host: shop.example' {lb.address}:8000").stdout, "the shop\n")
            self.assertEqual(lb.run("stat -c %a /etc/haproxy/certs/shop.pem").stdout, "600\n")
            for web in webs:
                web.run("systemctl is-active heartbeat; systemctl is-active report.timer; systemctl start report")
            self.assertEqual(sum("the report is done" in web.journal("-t decree") for web in webs), 0)
            self.assertRegex(first.run("decree jobs").stdout, "web.report .* scheduled")

            def times(path):
                return [web.run(f"stat -c %z {path}").stdout for web in webs]

            self.nginx_mistakes_stay_on_one_host(first, webs, times)
            before = times("/etc/nginx/conf.d/decree.conf")
            done = first.run(f"sed -i s/listen/lisen/ /root/site/web/templates/nginx*; {APPLY}", check=False)
            self.assertEqual((done.returncode, times("/etc/nginx/conf.d/decree.conf")), (REFUSED, before))
            self.assertIn('unknown directive "lisen"', done.stdout)
            self.assertIn("lisen", first.run("decree why --plan web2 nginx", check=False).stdout)

            before = times("/etc/systemd/system/heartbeat.service")
            done = first.run(f"sed -i 's/lisen/listen/; s,/bin/sh,/bin/false,' /root/site/web/templates/*; {APPLY}",
                             check=False)
            self.assertEqual(done.returncode, REFUSED, done.stdout)
            self.assertIn("has failed and written nothing", first.run("decree rollback --yes 2>&1", check=False).stdout)
            self.assertEqual(len(set(times("/etc/systemd/system/heartbeat.service")) - set(before)), 1)
            for web in webs:
                web.run("systemctl is-active heartbeat")

    def serve_from_five_hosts(self, stack, reload):
        """Returns the hosts. The first one also has the store, and the site."""
        hosts = self.install(stack, *(f"web{n}" for n in range(1, 6)))
        first = hosts[0]
        for host in hosts[1:]:
            host.run(join_command(first, "--agent --group web"))
        first.run("echo 'services-from-store = yes' >>/etc/decree/decree.conf; systemctl restart decreed-agent")
        until(LIMIT_S, "all hosts report", lambda: first.run(
            "decree get --prefix _decree/hosts/", check=False).stdout.count('"takes_site"') == len(hosts), 0.1)
        first.run("cd /root; decree group add web web1; decree init site;"
                  f"sed -i 's/systemd:reload-or-restart/{reload}/' site/web/conf.d/*; decree apply site --yes --strict")
        return hosts

    def pages(self, first, hosts):
        return first.run("; ".join(f"curl -s -m 1 {h.address}:8080 || echo down" for h in hosts)).stdout.splitlines()

    def test_a_version_that_only_the_fourth_host_fails_changes_no_host(self):
        with contextlib.ExitStack() as stack:
            hosts = first, _, _, fourth, _ = self.serve_from_five_hosts(stack, "systemd:reload-or-restart")

            def state():
                return self.pages(first, hosts), [h.run("cat /etc/nginx/conf.d/hello.conf").stdout for h in hosts]

            before = state()
            fourth.run("systemd-run -q /usr/bin/python3 -m http.server -d /var/empty 8081")
            until(LIMIT_S, "the port is taken", lambda: fourth.run("curl -s localhost:8081", check=False).returncode == 0, 0.1)
            done = first.run("cd /root; sed -i 's/8080;/& listen 8081;/' site/web/templates/*; decree apply site --yes", check=False)
            self.assertEqual(done.returncode, REFUSED, done.stdout)
            self.assertRegex(done.stdout, r"(?s)failed +web4: nginx: reload-failed.*Address already in use.*Nothing is written")
            self.assertEqual(state(), before)
            self.assertEqual(first.run("decree get --raw _decree/site/versions/head").stdout, "1")

    def test_some_host_serves_while_a_killed_apply_restarts_all(self):
        with contextlib.ExitStack() as stack:
            hosts = self.serve_from_five_hosts(stack, "systemd:restart")
            first, before = hosts[0], self.pages(hosts[0], hosts)
            for host in hosts:
                host.write("/etc/systemd/system/nginx.service.d/slow.conf", "[Service]\nExecStartPre=/bin/sleep 2\n")
                host.run("systemctl daemon-reload")
            first.run("cd /root; sed -i s/hello/new/ site/values.yaml")
            stack.enter_context(subprocess.Popen(
                [*first.prefix, "sh", "-c", "echo $$ >/run/apply.pid; exec decree apply /root/site --yes"],
                env=ENVIRONMENT, stdout=subprocess.DEVNULL))
            deadline, is_killed, pages = time.monotonic() + 3 * LIMIT_S, False, []
            while not is_killed or pages != before:
                pages = self.pages(first, hosts)
                self.assertLess(pages.count("down"), len(hosts) - 1, pages)
                self.assertLess(time.monotonic(), deadline, pages)
                if not is_killed and sum(page.startswith("new") for page in pages) == 4:
                    is_killed = first.run("kill -9 $(cat /run/apply.pid)").returncode == 0
            self.assertEqual(first.run("decree get --raw _decree/site/versions/head").stdout, "1")
