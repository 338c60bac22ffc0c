"""The groups app and front of packaging/examples under systemd. HAProxy retries no request, so its
visitors notice each backend that restarts under them."""

import concurrent.futures
import contextlib
import pathlib
import unittest

from booted import Host, connect
from cluster import TOP, until
from packages_lab import LIMIT_S, join_command
from shipped_units import install, wait

EXAMPLES = pathlib.Path(TOP, "packaging/examples")
APPLY = "decree apply /root/site --yes --strict"
# A real program needs a moment for its start.
SLOW_START = "[Service]\nExecStartPre=/bin/sleep 0.3\n"


class DrainedRestarts(unittest.TestCase):
    def bring_up(self, first, front, apps):
        connect(first, front, *apps)
        for host in first, front, *apps:
            install(host)
        first.run("systemctl start decreed")
        for host in front, *apps:
            host.write("/etc/systemd/system/nginx.service.d/slow.conf", SLOW_START)
            host.run("systemctl daemon-reload; mkdir -p /etc/decree/conf.d; " +
                     join_command(first, f"--agent --group {host.name.rstrip('1234')}"))
            wait(first, f"decree get _decree/hosts/{host.name} | grep takes_site")
        for path in EXAMPLES.rglob("*"):
            if path.is_file():
                first.copy(path, f"/root/site/{path.relative_to(EXAMPLES)}")
        first.run("sed -i '/retry/d; s/option redispatch.*/retries 0/' /root/site/front/templates/haproxy.cfg.tmpl; " + APPLY)

    def answers_during_restart(self, first, front, names):
        until(LIMIT_S, "HAProxy has all backends", lambda: names == set(
            front.run("curl -s '127.0.0.1:8001/[1-8]'", check=False).stdout.split()), 0.2)
        first.run("rm -f /tmp/end")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            load = pool.submit(first.run, f"until [ -e /tmp/end ]; do curl -sSf '{front.address}:8001/[1-8]' 2>&1 || :; done",
                               timeout=None)
            try:
                self.assertIn("restarted on 4 of 4 hosts", first.run("decree restart app").stdout)
            finally:
                first.run("touch /tmp/end")
            answers = load.result().stdout.splitlines()
        print(f"{len(answers)} requests, {len([a for a in answers if a not in names])} lost")
        return set(answers)

    def test_a_restart_loses_requests_only_without_drain(self):
        with contextlib.ExitStack() as stack:
            first, front, *apps = (
                stack.enter_context(Host(name)) for name in ("first", "front", "app1", "app2", "app3", "app4"))
            names = {app.name for app in apps}
            self.bring_up(first, front, apps)
            before = [app.show("nginx", "InvocationID") for app in apps]
            self.assertEqual(self.answers_during_restart(first, front, names), names)
            self.assertFalse(set(before) & {app.show("nginx", "InvocationID") for app in apps})
            first.run("sed -i '/^drain/d' /root/site/app/conf.d/app.conf; " + APPLY)
            self.assertGreater(self.answers_during_restart(first, front, names), names)


if __name__ == "__main__":
    unittest.main()
