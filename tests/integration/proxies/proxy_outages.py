"""While one application is down, the backends of another keep moving, and its visitors lose no request."""

import os
import time
import unittest

from applications import SPARE_PORTS, ApplicationsCase
from shipped_units import wait

CHANGES, OUTAGE_S = int(os.environ.get("DECREE_CHANGES", "6")), int(os.environ.get("DECREE_OUTAGE_S", "0"))
PORTS = {"shop": 8001, "api": 8002}
SERVERS = '{{range gets "/be/APP/*"}}\n server NAME {{.Value}}END\n{{- end}}\n'
PROGRAMS = {
    "nginx": ("check = nginx -t -q", "/etc/nginx/conf.d/apps.conf",
              "upstream APP { " + SERVERS.replace("NAME", "").replace("END", ";") + "}\n"
              "server { listen PORT; location / { proxy_pass http://APP; } }\n"),
    "haproxy": ("check = haproxy -c -f /etc/haproxy/haproxy.cfg\nupdate = haproxy:/run/haproxy/admin.sock", "/etc/haproxy/haproxy.cfg",
                "listen APP\n bind :PORT" + SERVERS.replace("NAME", "{{base .Key}}").replace("END", "")),
}
VISITOR = """import time, urllib.request
while True:
    try:
        print(urllib.request.urlopen("http://127.0.0.1:8002/").read().decode(), flush=True)
    except OSError as error:
        print(error, flush=True)
    time.sleep(0.02)
"""
URLS, COMMAND = "http://localhost:8001/ http://localhost:8002/", "curl -fsS http://127.0.0.1:8001/"


class Outage(ApplicationsCase):
    def move_backends(self, program, verify):
        commands, dest, section = PROGRAMS[program]
        self.start_applications(1)
        host, port = self.first, SPARE_PORTS[-1]
        self.decree(f"put /be/shop/a {self.backend(9001)}")
        self.decree(f"put /be/api/a {self.backend(port)}")
        self.apply({"web/conf.d/proxy.conf": f"[service]\n{commands}\nreload = systemd:reload-or-restart {program}\nlive = /be\n"
                                             f"verify = {verify}\nverify_timeout = 3s\n[file f]\nsrc = f\ndest = {dest}\nkeys = /be\n",
                    "web/templates/f": host.run(f"cat {dest}", check=False).stdout
                    + "".join(section.replace("APP", app).replace("PORT", str(at)) for app, at in PORTS.items())})
        host.write("/srv/visitor.py", VISITOR)
        host.run("systemd-run -q -u visitor -p StandardOutput=file:/srv/visits python3 /srv/visitor.py")
        self.set_sick(9001)
        for number in range(CHANGES):
            previous, port = port, SPARE_PORTS[number % len(SPARE_PORTS)]
            self.set_sick(port, False)
            self.decree(f"put /be/api/a {self.backend(port)} --wait")
            wait(host, f"tail -1 /srv/visits | grep {port}")
            self.set_sick(previous)
            if number == 2:  # the later changes meet an unhealthy service
                wait(host, "decree hosts show web1 | grep unhealthy")
            time.sleep(OUTAGE_S / CHANGES)
        self.assertIn("unhealthy", host.run("decree hosts show web1", check=False).stdout)
        self.set_sick(9001, False)
        wait(host, "decree hosts")
        self.assertEqual(set(host.run("systemctl stop visitor; cat /srv/visits").stdout.splitlines()), set(map(str, SPARE_PORTS)))
        self.assertNotIn("previous files", host.journal("-u decreed-agent"))

    def test_nginx_with_urls(self):
        self.move_backends("nginx", URLS)

    def test_haproxy_with_urls(self):
        self.move_backends("haproxy", URLS)

    def test_nginx_with_a_command(self):
        self.move_backends("nginx", COMMAND)

    def test_haproxy_with_a_command(self):
        self.move_backends("haproxy", COMMAND)


if __name__ == "__main__":
    unittest.main()
