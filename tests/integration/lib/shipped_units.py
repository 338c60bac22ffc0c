"""Decree under its own units, on a host of booted.py."""

import glob

from cluster import TOP, program, until

CONF = "/etc/decree/decree.conf"
SOCKET = "/var/lib/decree/agent.sock"
WAIT_S = 60


def copy_programs(host, programs=None, source=TOP):
    for name in "decree", "decreed", "decreed-agent", "decreed-trial":
        host.copy(f"{programs}/{name}" if programs else program(name), "/usr/bin/" if name == "decree" else "/usr/sbin/")
    for unit in glob.glob(f"{source}/packaging/systemd/decree*"):
        if "backup" not in unit:
            host.copy(unit, "/lib/systemd/system/")


def install(host, options="secure = yes\n", **release):
    copy_programs(host, **release)
    for unit in "decreed", "decreed-agent":  # the search for leaks needs ptrace
        host.write(f"/etc/systemd/system/{unit}.service.d/test.conf",
                   "[Service]\nEnvironment=ASAN_OPTIONS=detect_leaks=0\nRestartSec=200ms\n"
                   "EnvironmentFile=-/etc/decree/environment\n")
    host.write(CONF, options)
    host.run("useradd --system decree; systemctl daemon-reload")


def wait(host, script):
    until(WAIT_S, script, lambda: host.run(script, check=False).returncode == 0, 0.1)


def wait_show(host, unit, name, text):
    until(WAIT_S, f"{name} of {unit} has '{text}'", lambda: text in host.show(unit, name), 0.1)
