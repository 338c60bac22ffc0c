"""`adopt` gives a proxy a service that stops a wrong version at the canary. Visitors judge."""

import json
import os
import unittest

from applications import APPS, ApplicationsCase
from shipped_units import wait

VERSIONS = int(os.environ.get("DECREE_VERSIONS", "2"))
NAMES = [f"{app}.example" for app in (*APPS, "www")]
CERTIFICATES = f"""cd /etc/nginx
make() {{ openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=$1 -keyout $1.key -out $1.crt \\
    -addext subjectAltName=$2; }}
make all {",".join(f"DNS:{name}" for name in NAMES)}; make default DNS:default.example
cat all.crt >>/etc/ssl/certs/ca-certificates.crt
mkdir /srv/www; printf home >/srv/www/index.html; chmod -R a+rX /srv/www; rm sites-enabled/default
ln -s /usr/share/nginx/none modules-enabled/geoip
"""
OTHERS = """server { listen 80; server_name .example; return 301 https://$host$request_uri; }
server { listen 443 ssl default_server; ssl_certificate default.crt; ssl_certificate_key default.key; return 200 default; }
server { listen 127.0.0.9:81; server_name inner.example; } # managed by Certbot
"""
FILES = "/srv/site/web/files/nginx/conf.d"


def server(name, body):
    return f"server {{ listen 443; server_name {name}.example; ssl_certificate all.crt; ssl_certificate_key all.key; {body} }}\n"


class Nginx(ApplicationsCase):
    def setUp(self):
        self.start_applications(2)
        files = {app: server(app, f"location / {{ proxy_pass http://{self.backend(port)}; }}") for app, port in APPS.items()}
        for name, text in {**files, "www": server("www", "root /srv/www; add_header Version v;"), "others": OTHERS}.items():
            self.first.write(f"/etc/nginx/conf.d/{name}.conf", text)
        self.first.run(CERTIFICATES)
        archive = self.first.run("tar c /etc/nginx /etc/ssl/certs/ca-certificates.crt /srv/www | base64").stdout
        for host in self.hosts:
            host.run("rm -r /etc/nginx; base64 -d | tar x -C /; systemctl start nginx", input=archive)
        self.said = self.decree("adopt /etc/nginx /srv/site")
        self.assertNotIn("untested", self.apply({}, "--strict --secrets /srv/site-secrets"))

    def visit(self, app, flags=""):
        return [host.run(f"curl -s {flags} --connect-to ::127.0.0.1: https://{app}.example/").stdout for host in self.hosts]

    def stops_at_the_canary(self, app, old, new, cause):
        def workers():
            return {host.run("pgrep -P $(cat /run/nginx.pid) -xf 'nginx: worker process'").stdout + host.name for host in self.hosts}

        before, pages = workers(), self.visit(app)
        self.first.run(f"sed -i 's|{old}|{new}|' {FILES}/{app}.conf")
        self.assertIn(f"https://{app}.example/ {cause}", self.apply({}, code=6))
        self.assertEqual((len(before & workers()), self.visit(app)), (1, pages))
        self.first.run(f"sed -i 's|{new}|{old}|' {FILES}/{app}.conf")

    def mistakes_stop(self):
        self.stops_at_the_canary("shop", ":9001", ":9099", "answers 502, and answered 200 before")
        self.stops_at_the_canary("www", "/srv/www", "/srv/wrong", "answers 404, and answered 200 before")

    def good_version(self, number):
        self.first.run(f"sed -i 's/Version v[0-9]*/Version v{number}/' {FILES}/www.conf")
        result = json.loads(self.apply({}, "--strict -o json"))
        self.assertEqual(self.visit("www", "-w ' %header{version}'"), [f"home v{number}"] * 2)
        return str(result["unproven"])

    def test_mistakes_stop_and_good_versions_pass(self):
        for line in (*(f"verify asks https://{name}/" for name in NAMES), "verify asks http://example/",
                     "inner.example listens at 127.0.0.9:81", "others.conf: certbot edits it", "all.crt: a program such as certbot",
                     "files as packages ship them"):
            self.assertIn(line, self.said)
        self.mistakes_stop()
        self.stops_at_the_canary("api", "api.example", "lost.example", "has an invalid certificate")
        for number in range(VERSIONS):
            self.assertEqual(self.good_version(number), "[]")

    def test_the_outage_of_one_application_blinds_no_canary(self):
        self.set_sick(APPS["blog"])
        wait(self.first, "test $(decree hosts -o json | grep -o 'blog.example/ answers 503' | wc -l) -ge 2")
        self.mistakes_stop()
        self.assertIn("https://blog.example/ answers 503 even before the change", self.good_version(1))


class Haproxy(ApplicationsCase):
    def test_its_check_and_its_pages_come_from_all_files_of_the_master(self):
        self.start_applications(1)
        self.first.run("cat >>/etc/haproxy/haproxy.cfg", input="frontend web\n bind :80\n use_backend shop if { hdr(host) -i shop.example }\n")
        self.first.write("/etc/haproxy/conf.d/shop.cfg", f"backend shop\n server a {self.backend(9001)}\n"
                                                         f"listen db\n mode tcp\n bind :3306\n server a {self.backend(9002)}\n")
        self.first.write("/etc/default/haproxy", 'EXTRAOPTS="-S /run/haproxy-master.sock -f /etc/haproxy/conf.d"\n')
        self.first.run("systemctl start haproxy")
        said = json.loads(self.decree("adopt /etc/haproxy /srv/site -o json"))
        self.assertEqual((said["verify"], said["not_verified"]), (["http://shop.example/"], ["http://localhost/ answers 503"]))
        self.apply({}, "--strict")
        self.first.run("sed -i s/9001/9003/ /srv/site/web/files/haproxy/conf.d/shop.cfg")
        self.apply({}, "--strict")
        self.assertEqual(self.first.run("curl -s -H 'Host: shop.example' localhost").stdout, "9003")
        self.apply({"web/files/haproxy/conf.d/typo.cfg": "bakend x\n"}, "--dry-run", code=6)


if __name__ == "__main__":
    unittest.main()
