"""Under a real systemd, crashes count although each verify passes."""

import unittest

from booted import Host
from shipped_units import install, wait
from site_lab import REFUSED

UNIT = "[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=/bin/sh /etc/app\nRestart=always\n"
SERVICE = "[service]\nreload = systemctl restart app\nverify = true\n[file app]\ncopy = app\ndest = /etc/app\n"


class CrashingUnits(unittest.TestCase):
    def test_crashes_fail_a_version_and_show_at_rest_but_clean_exits_do_not(self):
        def apply(script, bake):
            h.write("/root/site/web/files/app", script)
            done = h.run(f"decree apply /root/site --yes --bake={bake}", check=False)
            return done.returncode, done.stdout + done.stderr

        with Host() as h:
            install(h)
            h.write("/etc/systemd/system/app.service", UNIT)
            h.write("/root/site/web/conf.d/app.conf", SERVICE)
            h.run("echo 'services-from-store = yes' >>/etc/decree/decree.conf; systemctl start decreed decreed-agent")
            wait(h, "decree hosts | grep -w ok")
            h.run("decree group add web $(hostname)")
            for script in "sleep 1", "exec sleep infinity":
                code, told = apply(script, "3s")
                self.assertEqual(code, 0, told)
            h.write("/etc/systemd/system/app.service", UNIT + "RuntimeMaxSec=3\n")
            h.run("systemctl daemon-reload")
            code, told = apply("exec sleep infinity # with a limit", "5s")
            self.assertEqual(code, 0, told)
            h.write("/etc/systemd/system/app.service", UNIT)
            h.run("systemctl daemon-reload")
            code, told = apply("sleep 3; exit 1", "1m")
            self.assertEqual((code, "app.service crashed 1 time;" in told), (REFUSED, True), told)
            h.run("grep infinity /etc/app; for n in 1 2 3; do systemctl restart app; done")
            wait(h, "decree hosts")
            for _ in range(2):
                wait(h, "systemctl is-active app")
                h.run("pid=$(systemctl show -P MainPID app); kill -SEGV $pid; tail --pid=$pid -f /dev/null")
            wait(h, "{ decree hosts || true; } | grep 'unhealthy.*app.service crashed 2 times'")
