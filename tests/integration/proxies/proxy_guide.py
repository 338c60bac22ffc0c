"""The recipes of docs/guides/proxies.md, with the real certbot, podman and keepalived."""

import json
import pathlib
import re
import shutil
import textwrap
import unittest

from booted import ENVIRONMENT
from cluster import TOP
from shipped_units import wait
from systemd_fleet import FleetCase

NGINX = "[service]\ncheck = nginx -t -q\nreload = systemd:reload-or-restart nginx\nverify = http://shop.example/\nverify_timeout = 3s\n"
# An ACME server for tests, which fetches the challenge from port 80.
PEBBLE = {"pebble": {"listenAddress": "127.0.0.1:14000", "certificate": "/srv/acme.crt", "privateKey": "/srv/acme.key", "httpPort": 80, "tlsPort": 443}}
START_PEBBLE = """echo 127.0.0.1 shop.example >>/etc/hosts
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost -keyout /srv/acme.key -out /srv/acme.crt
cat /srv/acme.crt >>/etc/ssl/certs/ca-certificates.crt
printf '%s\\n' 'server = https://localhost:14000/dir' agree-tos register-unsafely-without-email non-interactive >>/etc/letsencrypt/cli.ini
systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /srv/pebble.json
"""
# The image has this host's nginx.
MAKE_IMAGE = """printf '[storage]\\ndriver="vfs"\\nrunroot="/run/pod"\\ngraphroot="/srv/pod"\\n' >/etc/containers/storage.conf
printf '[containers]\\npids_limit=0\\ndefault_ulimits=["nofile=999:999","nproc=999:999"]\\n' >/etc/containers/containers.conf
tar ch /usr/sbin/nginx $(ldd /usr/sbin/nginx | grep -o '/[^ ]*') /etc/passwd /etc/group /var/lib/nginx /var/log/nginx |
    podman import -c 'CMD ["nginx", "-g", "daemon off;"]' - nginx
"""
VRRP = "vrrp_instance a {\n interface eth0\n virtual_router_id 1\n priority %d\n virtual_ipaddress {\n %s\n }\n}\n"


def examples(heading, guide="proxies"):
    page = pathlib.Path(TOP, f"docs/guides/{guide}.md").read_text("utf-8")
    return [textwrap.dedent(block) for block in re.findall(r"(?:^    .*\n)+", page.split(f"## {heading}\n")[1].split("\n## ")[0], re.M)]


def needs(*programs):
    return unittest.skipUnless(all(shutil.which(p, path=ENVIRONMENT["PATH"]) for p in programs), f"needs {programs}")


def version(text, commands=NGINX, dest="/etc/nginx/conf.d/shop.conf"):
    return {"web/conf.d/nginx.conf": f"{commands}[file f]\ncopy = f\ndest = {dest}\n", "web/files/f": text}


def shop(answer, more=""):
    return f"server {{ listen 80; server_name shop.example; {more} location / {{ return {answer}; }} }}\n"


class Recipes(FleetCase):
    @needs("certbot", "pebble")
    def test_a_renewed_certificate_outlives_applies(self):
        def served():
            return host.run("openssl s_client -connect localhost:443 </dev/null | openssl x509").stdout

        (host,), (location, command, tls) = self.start_fleet(), examples("certbot")
        host.write("/srv/pebble.json", json.dumps(PEBBLE))
        host.run(START_PEBBLE)
        self.apply(version(shop("200 one", location)))
        host.run(command)
        self.apply(version(shop("200 one", f"listen 443 ssl; {location} {tls}")))
        first = served()
        host.run("certbot renew --force-renewal --no-random-sleep-on-renew")
        self.apply(version(shop("200 two", f"listen 443 ssl; {location} {tls}")), "--strict --repair")
        self.assertNotEqual(served(), first)
        self.assertEqual(served(), host.run("cat /etc/letsencrypt/live/shop.example/cert.pem").stdout)

    @needs("podman")
    def test_a_container_takes_only_good_versions(self):
        def conf(*words):
            return f"pid /nginx.pid; events {{}} http {{ {shop(*words)} }}\n"

        (host,), (command, service), dest = self.start_fleet(), examples("A proxy in a container", "containers"), "/srv/nginx/nginx.conf"
        host.write(dest, conf("200 one"))
        host.run(MAKE_IMAGE)
        host.run("systemd-run --wait --pipe -p KillMode=process sh", input=command)
        self.assertIn('unknown directive "typo"', self.apply(version(conf("200 two", "typo;"), service, dest), code=6))
        self.assertNotIn("untested", self.apply(version(conf("200 two"), service, dest), "--strict"))
        self.assertEqual(host.run("curl -s localhost").stdout, "two")
        host.run("systemd-run --wait --pipe -p KillMode=process sh", input="podman rm -f web; " + command.replace("nginx:", "nginx/nginx.conf:"))
        self.assertIn("mount the directory", self.apply(version(conf("200 three"), service, dest), code=6))

    @needs("keepalived")
    def test_a_bad_version_reaches_only_the_standby(self):
        (_, active, standby), (command, first) = self.start_fleet(3), examples("A keepalived pair")
        address = active.address.rpartition(".")[0] + ".251"
        self.decree("group remove web web1")
        for host, priority in (active, 200), (standby, 100):
            host.write("/etc/keepalived/keepalived.conf", VRRP % (priority, address))
            host.run("systemctl start keepalived")
        wait(active, f"ip address | grep {address}")
        self.first.run(command.replace("web2", standby.name))
        self.apply({**version(shop("200 $hostname")), "site.conf": first}, "--strict")
        workers = active.run("pgrep -x nginx").stdout
        self.assertRegex(self.apply(version(shop("500")), code=6), f"canary +{standby.name}: failed")
        self.assertEqual(active.run("pgrep -x nginx").stdout, workers)
        self.apply(version(shop("200 new-$hostname")), "--strict")
        self.assertEqual(self.first.run(f"curl -s -H 'Host: shop.example' {address}").stdout, f"new-{active.name}")
        self.assertNotIn("MASTER STATE", standby.journal("-u keepalived"))


if __name__ == "__main__":
    unittest.main()
