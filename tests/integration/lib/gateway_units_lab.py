"""Fixtures that gateway_units.py shares with other tests."""

import pathlib
import re

from cluster import TOP, program
from shipped_units import wait, wait_show

SOURCES = pathlib.Path(TOP, "packaging/gateways")


def install_gateway(host, name):
    """As its package does."""
    host.copy(program(name), "/usr/sbin/")
    for path in SOURCES.glob(f"{name}.*"):
        host.copy(path, "/etc/decree/" if path.suffix == ".conf" else "/lib/systemd/system/")
    host.write(f"/etc/systemd/system/{name}.service.d/test.conf",
               "[Service]\nEnvironment=ASAN_OPTIONS=detect_leaks=0\n")
    host.run(f"useradd --system {name}; systemctl daemon-reload")


def follow_manual(host, name, number=0):
    """Runs an example of its man page."""
    text = pathlib.Path(TOP, f"packaging/man/{name}.8.in").read_text("utf-8").split("# EXAMPLES")[1]
    host.run(re.findall(r"(?:^    .*\n)+", text, re.M)[number])


def try_gateways(test, host):
    """The host has a member with --enable-consul."""
    for name in "decree-dns", "decree-consul":
        follow_manual(host, name)
        wait_show(host, name, "StatusText", "serving")
        test.assertRegex(host.run(f"cat /proc/{host.show(name, 'MainPID')}/status").stdout,
                         r"(?s)Uid:\t[1-9].*CapBnd:\t0+\n")
        said = host.run(f"systemd-analyze security {name}").stdout
        test.assertLessEqual(float(re.search(r"level for \S+ ([\d.]+)", said)[1]), 1.3)
    follow_manual(host, "decree-dns", 1)
    token = re.search(r"[-0-9a-f]{36}", host.run("decree consul-token add consul").stdout)[0]
    host.run("systemctl stop decree-consul; systemctl start decree-consul.socket\n"
             f"curl -fsS -X PUT -H 'X-Consul-Token: {token}' 127.0.0.1:8500/v1/agent/service/register "
             """-d '{"Name": "web", "Check": {"TCP": "localhost:2379", "Interval": "1s"}}'""")
    for words in ("@127.0.0.1 -p 8600 web.service.consul", "@127.0.0.2 web.service.decree.internal",
                  "@127.0.0.2 +tcp web.service.decree.internal"):
        wait(host, f"dig +short {words} | grep -x {host.address}")
