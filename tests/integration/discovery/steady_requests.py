"""The example's HAProxy and three backends, from the packages under systemd. No request may fail while
backends are replaced, while all of them lose the store, and while the gateways restart."""

import concurrent.futures
import contextlib
import re
import tempfile
import time
import unittest

from booted import Host, connect
from cluster import until
from gateway_units_lab import follow_manual
from packages_lab import BOTH, LIMIT_S, bring, build, join_command
from shipped_units import wait

GATEWAYS = "/tmp/decree-dns_*.deb /tmp/decree-consul_*.deb"
OUTAGE_S = 60


class Example(unittest.TestCase):
    def boot(self, stack):
        debs = build(stack.enter_context(tempfile.TemporaryDirectory()))
        hosts = [stack.enter_context(Host(name)) for name in ("front", "third", "member", "app2", "app3", "app4")]
        self.front, self.third, self.member, *self.others = hosts
        connect(*hosts)
        for host in hosts:
            bring(host, debs)
            host.run(f"dpkg -i {BOTH}")

    def bring_up(self):
        """The front has the first member and the gateways."""
        front = self.front
        front.run(f"dpkg -i {GATEWAYS}\n"
                  "echo 'services-from-store = yes' >>/etc/decree/decree.conf; systemctl restart decreed-agent\n"
                  "echo 'enable-consul = yes' >>/etc/decree/decree.conf; systemctl restart decreed\n"
                  "mkdir /root/site; cp -r /usr/share/decree/examples/app /usr/share/decree/examples/front /root/site\n"
                  "decree group add front front")
        for name in "decree-dns", "decree-consul":
            follow_manual(front, name)
        for host in self.third, self.member:
            host.run("echo 'enable-consul = yes' >>/etc/decree/decree.conf")
        self.third.run(join_command(front))
        self.join(self.member, "--group app")
        for host in self.others[:2]:
            self.join(host, "--agent --group app")
        front.run("decree apply /root/site --yes --strict")
        self.token = re.search(r"[-0-9a-f]{36}", front.run(
            "decree program add client /root/client --write /locks/,_decree/catalog/; decree consul-token add client").stdout)[0]
        self.consul("PUT", "agent/service/register", """-d '{"Name": "local"}'""")

    def join(self, host, words):
        host.run(join_command(self.front, words))
        wait(self.front, f"decree get _decree/hosts/{host.name} | grep takes_site")

    def consul(self, method, path, more=""):
        return self.front.run(f"curl -fsS -X {method} -H 'X-Consul-Token: {self.token}' 127.0.0.1:8500/v1/{path} {more}").stdout

    def has_backends(self, *wanted):
        def words(command):
            return set(self.front.run(command, check=False).stdout.split())

        return (words("curl -s '127.0.0.1:8001/[1-12]'") == {host.name for host in wanted} and
                words("dig +short @127.0.0.1 -p 8053 app.service.decree.internal") == {host.address for host in wanted})

    def await_backends(self, *wanted):
        until(LIMIT_S, f"HAProxy and DNS have {[host.name for host in wanted]}", lambda: self.has_backends(*wanted), 0.2)

    def replace_backends(self):
        """Each backend stops and returns; app4 takes the place of app3."""
        app2, app3, app4 = self.others
        backends = [self.member, app2, app3]
        for host in self.member, app2:
            host.run("systemctl stop nginx")
            self.await_backends(*(other for other in backends if other is not host))
            host.run("systemctl start nginx")
            self.await_backends(*backends)
        self.join(app4, "--agent --group app")
        self.await_backends(*backends, app4)
        app3.run("systemctl stop nginx")
        self.await_backends(self.member, app2, app4)
        app3.run("systemctl stop decreed-agent")
        return self.member, app2, app4

    def test_no_request_fails(self):
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            self.boot(stack)
            self.bring_up()
            self.await_backends(self.member, *self.others[:2])
            load = pool.submit(self.front.run, "until [ -e /tmp/end ]; do curl -sS 127.0.0.1:8001/[1-4] 2>&1 || :;"
                               "sleep 0.1; done", timeout=None)
            stack.callback(self.front.run, "touch /tmp/end")
            backends = self.replace_backends()
            self.lose_store(backends)
            self.restart_gateways(backends)
            self.front.run("touch /tmp/end")
            answers = load.result().stdout.splitlines()
            print(f"{len(answers)} requests")
            self.assertEqual(set(answers), {"member", "app2", "app3", "app4"})

    def lose_store(self, backends):
        """As after a wrong firewall rule. The member's host loses the two other members."""
        rules = "for end in dport sport; do ip rule {} $end 2379-2380 prohibit; done"
        for host in backends:
            host.run(rules.format("add"))
        end = time.monotonic() + OUTAGE_S
        wait(self.front, "decree catalog app 2>&1 | grep 'no instance'")
        # The instances expire one by one, and the agent may still be writing a list of two.
        wait(self.front, "journalctl -u decreed-agent | grep 'instances of app: 0.*last good list'")
        self.await_backends(*backends)
        self.front.run("systemctl restart decree-dns")
        while time.monotonic() < end:
            self.assertTrue(self.has_backends(*backends))
            time.sleep(1)
        for host in backends:
            host.run(rules.format("del"))
        wait(self.front, "test $(decree catalog app | grep -c passing) = 3")
        self.await_backends(*backends)

    def restart_gateways(self, backends):
        """By hand, and by an upgrade. An instance that had left would have a new CreateIndex."""
        before = self.consul("GET", "catalog/service/local")
        session = re.search(r"[-0-9a-f]{36}", self.consul("PUT", "session/create"))[0]
        for command in "systemctl restart decree-dns decree-consul", f"dpkg -i {GATEWAYS}":
            self.front.run(command)
            self.await_backends(*backends)
            self.assertEqual(self.consul("GET", "catalog/service/local"), before)
            self.assertIn(session, self.consul("GET", "session/list"))
