"""Eight agents share a real systemd, and each restarts a unit of its own."""

import itertools
import unittest

from booted import Host
from shipped_units import install, wait

UNIT = "[Service]\nExecStartPre=/bin/sh -c 'echo 1 >>/run/steps; sleep 0.5; echo -1 >>/run/steps'\nExecStart=/bin/sleep infinity\n"


class PacedRestarts(unittest.TestCase):
    def test_a_quarter_of_the_hosts_restarts_at_a_time(self):
        with Host() as h:
            install(h)
            h.write("/etc/systemd/system/app@.service", UNIT)
            h.write("/root/site/web/templates/app", '{{getv "/app/v"}}\n')
            h.write("/root/site/web/conf.d/app.conf", "[service]\nreload = systemd:restart app@{{.host}}\nsettle = 0\n"
                    "[file app]\nsrc = app\ndest = /etc/app-{{.host}}\nkeys = /app\n")
            h.run("touch /run/empty; systemctl start decreed; token=$(decree token create --agent --group web | grep -o 'decree-agent-[^ ]*@[^ ]*'); "
                  "for n in 1 2 3 4 5 6 7 8; do mkdir /run/c$n; systemd-run -E ASAN_OPTIONS=detect_leaks=0 decreed-agent --name h$n "
                  "--config-file /run/empty --conf-dir /run/c$n --state-dir /run/s$n --services-from-store --join $token; done")
            wait(h, "test $(decree get --prefix _decree/alive/ --keys-only | grep -c /h) = 8")
            for value in "one", "two":
                h.run(f"echo 'app/v: {value}' >/root/site/values.yaml; : >/run/steps; decree apply /root/site --yes --strict")
            steps = [int(step) for step in h.run("cat /run/steps").stdout.split()]
            self.assertEqual((steps.count(1), steps[:2], max(itertools.accumulate(steps))), (8, [1, -1], 2))
