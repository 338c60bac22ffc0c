"""nginx and HAProxy with Debian's own units and configuration, and without verify. Visitors judge."""

import json
import os
import re
import unittest

from shipped_units import wait
from systemd_fleet import FleetCase

RELOADS = int(os.environ.get("DECREE_RELOADS", "4"))
PORT, WORD = '{{value "/web/port"}}', '{{value "/web/word"}}'
PROGRAMS = {
    "nginx": ("nginx -t -q", "/etc/nginx/conf.d/a.conf", f"server {{ listen {PORT}; return 200 {WORD}; }}\n",
              r"\[emerg\] bind\(\) to 0.0.0.0:8081 failed"),
    "haproxy": ("haproxy -c -f /etc/haproxy/haproxy.cfg", "/etc/haproxy/haproxy.cfg",
                f"\nfrontend a\n  bind :{PORT}\n  http-request return content-type text/plain string {WORD}\n",
                r"\[ALERT\] .*cannot bind socket.*8081"),
}
# Half a request keeps an old worker alive.
VISITORS = """import collections, socket, time, urllib.request
lasting = collections.deque(maxlen=50)
while True:
    lasting.append(socket.create_connection(("127.0.0.1", 8080)))
    lasting[-1].send(b"GET / HTTP/1.1\\r\\n")
    for _ in range(20):
        urllib.request.urlopen("http://127.0.0.1:8080/").read()
        time.sleep(0.005)
"""


def values(word, port=8080):
    return {"values.yaml": f"web:\n  port: {port}\n  word: {word}\n"}


def service(program, commands=None):
    check, dest, *_ = PROGRAMS[program]
    commands = commands or f"reload = systemd:reload-or-restart {program}"
    return {"web/conf.d/proxy.conf": f"[service]\ncheck = {check}\n{commands}\n[file f]\nsrc = f\ndest = {dest}\nkeys = /web\n"}


class Proof(FleetCase):
    def begin(self, program, count=1, commands=None):
        _, dest, template, _ = PROGRAMS[program]
        for host in self.start_fleet(count):
            host.run(f"systemctl start {program}")
        debian = self.first.run(f"cat {dest}", check=False).stdout
        return self.apply({**service(program, commands), "web/templates/f": debian + template, **values("one")})

    def expect_pages(self, word):
        self.assertEqual([host.run("curl -sS 127.0.0.1:8080").stdout for host in self.hosts], [word] * len(self.hosts))

    def occupy(self, host):
        host.run("systemd-run -q systemd-socket-activate -l 0.0.0.0:8081 true")
        wait(host, "ss -Hltn | grep :8081")

    def port_in_use(self, program):
        self.assertNotIn("untested", self.begin(program, 2))
        self.occupy(self.first)
        said = self.apply(values("two", 8081), code=6)
        self.assertRegex(said, r"(?s)failed +web1: proxy: reload-failed: \w+ rejected the reload\n.*" + PROGRAMS[program][3])
        self.assertNotIn("Reloaded", said)
        self.expect_pages("one")
        self.occupy(self.hosts[1])
        self.decree("put /web/port 8081 --wait", 6)
        whys = "".join(self.first.run(f"decree why {host.name}", check=False).stdout for host in self.hosts)
        self.assertRegex(whys, PROGRAMS[program][3])
        self.expect_pages("one")

    def test_a_port_in_use_stops_nginx(self):
        self.port_in_use("nginx")

    def test_a_port_in_use_stops_haproxy(self):
        self.port_in_use("haproxy")

    def good_reloads(self, program):
        self.begin(program, commands=f"reload = systemd:reload {program}\nsettle = 0")
        self.first.write("/srv/visitors.py", VISITORS)
        self.first.run("systemd-run -q -p Restart=always python3 /srv/visitors.py")
        for i in range(RELOADS):
            self.assertNotIn("untested", self.apply(values(f"w{i}")))
            self.expect_pages(f"w{i}")

    def test_good_reloads_of_nginx_raise_no_alarm(self):
        self.good_reloads("nginx")

    def test_good_reloads_of_haproxy_raise_no_alarm(self):
        self.good_reloads("haproxy")

    def test_another_reload_is_named_until_it_has_a_pidfile(self):
        self.assertRegex(self.begin("nginx", commands="reload = nginx -s reload"), "untested proxy on web1: .*pidfile")
        result = json.loads(self.apply(values("two"), "--strict -o json"))
        self.assertEqual((result["untested"], result["unproven"][0]["hosts"]), ([], ["web1"]))
        self.assertIn("names no master", self.apply(service("nginx", "reload = nginx -q -s reload\npidfile = /run/none")))
        self.assertIn("untested", self.apply(service("nginx", "shell = yes\nreload = true || systemctl reload nginx")))
        self.assertNotIn("untested", self.apply(service("nginx", "reload = nginx -s reload\npidfile = /run/nginx.pid")))
        self.occupy(self.first)
        self.assertRegex(self.apply(values("three", 8081), code=6), PROGRAMS["nginx"][3])
        self.expect_pages("two")

    def test_a_slow_master_is_no_failure(self):
        said = self.begin("nginx", commands="shell = yes\npidfile = /run/nginx.pid\nreload = p=$(cat /run/nginx.pid); "
                                                         "kill -STOP $p; kill -HUP $p; (sleep 4; kill -CONT $p) &")
        self.assertNotIn("untested", said)
        self.expect_pages("one")

    def test_the_first_version_starts_a_stopped_nginx_with_equal_files(self):
        self.start_fleet()
        self.first.write("/etc/nginx/conf.d/a.conf", "server { listen 8080; return 200 one; }\n")
        self.decree("adopt /etc/nginx /srv/site")
        self.apply({})
        self.expect_pages("one")

    def test_services_share_a_master(self):
        self.begin("nginx")
        others = {f"web/conf.d/{name}.conf": service("nginx")["web/conf.d/proxy.conf"].replace("a.conf", f"{name}.conf")
                  .replace("src = f", "src = g") for name in "bcd"}
        self.assertNotIn("untested", self.apply({**others, "web/templates/g": f"# {WORD}\n", **values("two")}))
        self.expect_pages("two")

    def test_live_keys_start_no_stopped_proxy(self):
        self.begin("haproxy", commands="reload = systemctl reload-or-restart haproxy\nlive = /web/word\nmin_keys = /web/word 0\n"
                                       "verify = curl -fs 127.0.0.1:8080")
        self.first.run("systemctl stop haproxy; decree put /web/word two")
        wait(self.first, "journalctl -u decreed-agent | grep 'left its stopped unit alone'")
        self.first.run("decree put /web/word three")
        wait(self.first, "grep three /etc/haproxy/haproxy.cfg")
        self.assertEqual(len(re.findall("Started", self.first.journal("-u haproxy"))), 1)
        self.first.run("systemctl start haproxy")
        self.expect_pages("three")

    def test_a_proxy_stays_stopped_although_its_stop_has_timed_out(self):
        self.begin("nginx", commands="reload = systemd:reload-or-restart nginx\nlive = /web/word\nmin_keys = /web/word 0")
        self.first.write("/srv/half", "exec 3<>/dev/tcp/127.0.0.1/8080; echo 'GET / HTTP/1.1' >&3; curl -s 127.0.0.1:8080; systemctl stop nginx")
        self.first.write("/etc/systemd/system/nginx.service.d/stop.conf", "[Service]\nTimeoutStopSec=1\n")
        self.first.run("systemctl daemon-reload; bash /srv/half; decree put /web/word two")
        self.assertIn("Failed with result 'timeout'", self.first.journal("-u nginx"))
        wait(self.first, "journalctl -u decreed-agent | grep 'left its stopped unit alone'")
        self.assertEqual(self.first.show("nginx", "MainPID"), "0")

    def test_a_script_that_starts_nothing_runs_beside_a_stopped_proxy(self):
        self.begin("nginx", commands="shell = yes\nreload = cp /etc/nginx/conf.d/a.conf /srv/copy && systemctl reload nginx\n"
                                     "live = /web/word\nmin_keys = /web/word 0")
        self.first.run("systemctl stop nginx; decree put /web/word two")
        wait(self.first, "journalctl -u decreed-agent | grep 'left its stopped unit alone'")
        self.first.run("! systemctl is-active nginx")
        self.assertIn("two", self.first.run("cat /srv/copy").stdout)


if __name__ == "__main__":
    unittest.main()
