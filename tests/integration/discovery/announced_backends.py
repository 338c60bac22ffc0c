"""The groups app and front of packaging/examples under systemd: a backend dies under requests."""

import concurrent.futures
import contextlib
import pathlib
import unittest

from booted import Host, connect
from cluster import TOP, until
from gateway_units_lab import follow_manual, install_gateway
from packages_lab import LIMIT_S, join_command
from shipped_units import install, wait

EXAMPLES = pathlib.Path(TOP, "packaging/examples")


class Example(unittest.TestCase):
    def bring_up(self, first, fronts, apps):
        connect(first, *fronts, *apps)
        for host in first, *fronts, *apps:
            install(host)
        install_gateway(first, "decree-dns")
        first.run("systemctl start decreed")
        follow_manual(first, "decree-dns")
        for hosts, words in (fronts, "--group front"), (apps, "--group app"):
            for host in hosts:
                host.run("mkdir -p /etc/decree/conf.d; " + join_command(first, f"--agent {words}"))
                wait(first, f"decree get _decree/hosts/{host.name} | grep takes_site")
        for path in EXAMPLES.rglob("*"):
            if path.is_file():
                first.copy(path, f"/root/site/{path.relative_to(EXAMPLES)}")
        first.run("decree apply /root/site --yes --strict")

    def test_a_dead_backend_leaves_proxies_and_dns_and_returns(self):
        def await_backends(*wanted):
            addresses = sorted(host.address for host in wanted)
            until(LIMIT_S, f"DNS has {addresses}", lambda: addresses == sorted(first.run(
                "dig +short @127.0.0.1 -p 8053 app.service.decree.internal").stdout.split()), 0.2)
            for front in fronts:
                until(LIMIT_S, f"{front.name} has {addresses}", lambda: addresses == sorted(front.run(
                    r"sed -n 's/^ *server .* \(.*\):8081.*/\1/p' /etc/haproxy/haproxy.cfg").stdout.split()), 0.2)
                until(LIMIT_S, f"{front.name} uses them", lambda: {host.name for host in wanted} == set(
                    front.run("curl -s '127.0.0.1:8001/[1-6]'", check=False).stdout.split()), 0.2)

        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            first, *fronts, app1, app2 = (
                stack.enter_context(Host(name)) for name in ("first", "front1", "front2", "app1", "app2"))
            self.bring_up(first, fronts, [app1, app2])
            await_backends(app1, app2)
            urls = " ".join(f"{front.address}:8001" for front in fronts)
            load = pool.submit(first.run, f"until [ -e /tmp/end ]; do curl -sS {urls} 2>&1 || :; sleep 0.05; done",
                               timeout=None)
            app1.run("systemctl kill -s KILL nginx")
            await_backends(app2)
            app1.run("systemctl restart nginx")
            await_backends(app1, app2)
            app2.run("ip link set eth0 down")  # the whole host: its lease ends
            await_backends(app1)
            app2.run("ip link set eth0 up")
            await_backends(app1, app2)
            first.run("touch /tmp/end")
            answers = load.result().stdout.splitlines()
            print(f"{len(answers)} requests")
            self.assertEqual(set(answers), {"app1", "app2"})
