"""Follows docs/guides/adopting.md on three hosts with systemd, nginx and HAProxy."""

import pathlib
import re
import shutil
import textwrap
import unittest

from booted import ENVIRONMENT, Host, connect
from cluster import TOP
from shipped_units import install, wait
from transcripts import matches, transcript
from workstation import Workstation

PAGE = "docs/guides/adopting.md"
SHOP = """server {
    listen 8443 ssl;
    ssl_certificate shop.crt;
    ssl_certificate_key ssl/shop.key;
    auth_basic_user_file .htpasswd;
    return 200 "shop";
}
"""
SET_UP = r"""cd /etc/nginx
mkdir -m 700 ssl
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=shop -keyout ssl/shop.key -out shop.crt
printf 'ann:{PLAIN}hunter22' | install -m 640 -g www-data /dev/stdin .htpasswd
ln -s ../sites-available/shop sites-enabled/
cat shop.crt ssl/shop.key >/etc/haproxy/shop.pem
printf 'frontend f\n bind :9443 ssl crt /etc/haproxy/shop.pem\n http-request return status 200\n' >>/etc/haproxy/haproxy.cfg
"""


def state(host, program):
    """Any write changes a ctime, and any reload the workers."""
    return host.run(f"find /etc/{program} -printf '%p %i %C@\\n' | sort; pgrep -x {program}").stdout


def drift(told):
    return re.findall(r"^(\w+) +(/etc/\S+) .* on (.*)$", told, re.M)


@unittest.skipUnless(all(shutil.which(p, path=ENVIRONMENT["PATH"]) for p in ("nginx", "haproxy")), "needs nginx and HAProxy")
class AdoptionGuide(unittest.TestCase):
    def setUp(self):
        self.hosts = {name: self.enterContext(Host(name)) for name in ("web1", "web2", "web3")}
        web1, web2, web3 = self.hosts.values()
        connect(web1, web2, web3)
        web1.write("/etc/nginx/sites-available/shop", SHOP)
        web1.run(SET_UP)
        archive = web1.run("tar c /etc/nginx /etc/haproxy | base64").stdout
        for host in web2, web3:
            host.run(f"base64 -d | tar x -C /; echo {web1.address} web1 >>/etc/hosts", input=archive)
        web2.run("sed -i /return/s/shop/tuned/ /etc/nginx/sites-available/shop; sed -i s/9443/9444/ /etc/haproxy/haproxy.cfg")
        web3.run("echo 'server { listen 8081; }' >/etc/nginx/sites-enabled/old; touch /etc/haproxy/old.map")
        for host in web1, web2, web3:
            install(host, "secure = yes\nservices-from-store = yes\n")
            host.run("mkdir -p /run/haproxy; systemctl start nginx haproxy decreed decreed-agent")
        wait(web1, "decree hosts | grep -w ok")
        join = web1.run("decree token create --agent --group web").stdout
        for host in web2, web3:
            host.run(join)
        web1.run("decree group add web web1")
        wait(web1, "decree hosts | grep '3 hosts, 3 ok'")

    def follow(self, steps):
        told = ""
        for prompt, command, expected in steps:
            shown = self.type(command) if prompt == "$" else self.hosts[prompt[:-1]].run(f"cd; exec 2>&1; {command}").stdout
            self.assertTrue(matches(expected, shown), f"{command}\n{shown}--- the page has\n{expected}")
            told += shown
        return told

    def test_it_adds_to_the_site_of_the_tutorial(self):
        web1 = self.hosts["web1"]
        web1.run("cd; decree init && decree apply --yes && rm -r site")
        self.assertIn("run decree site export site", web1.run("cd; decree init --from /etc/nginx").stdout)
        told = web1.run("cd; rm -r site site-secrets; decree site export site && decree init --from /etc/nginx").stdout
        self.assertIn("left out /etc/nginx/conf.d/hello.conf: another service", told)
        self.assertNotIn("warning", told)
        web1.run("cd; decree apply --yes --secrets site-secrets")
        self.assertIn("site-secrets are deployed only with --secrets", web1.run("cd; decree apply --yes --strict").stdout)
        for name, host in self.hosts.items():
            self.assertEqual(host.run("curl -sk localhost:8080 https://localhost:8443").stdout, f"hello from {name}\nshop")

    def test_three_commands_adopt_a_program(self):
        web1, web2, web3 = self.hosts.values()
        self.type = Workstation(self, [web1, web2, web3]).type
        untouched = [(host, program) for host in (web1, web3) for program in ("nginx", "haproxy")]
        before = [state(*pair) for pair in untouched]
        steps = list(transcript(PAGE, r"web\d#|\$"))
        self.assertEqual(drift(self.follow(steps[:2])), [("differs", "/etc/nginx/sites-available/shop", "web2"),
                                                         ("extra", "/etc/nginx/sites-enabled/old", "web3")])
        self.assertIn('-    return 200 "tuned";', self.type(f"{steps[1][1]} --diff web2"))
        self.follow(steps[2:4])
        wait(web2, "curl -sk https://127.0.0.1:8443 | grep shop")
        web2.run(f"grep tuned $({steps[3][1]})")

        told = self.type(f"decree site init site --from web1:/etc/haproxy; {steps[1][1]}")
        self.assertEqual([row for row in drift(told) if "nginx" not in row[1]],
                         [("differs", "/etc/haproxy/haproxy.cfg", "web2"), ("extra", "/etc/haproxy/old.map", "web3")])
        self.type(f"{steps[2][1]} --strict; decree site check --strict site; ! grep -r -e hunter22 -e 'PRIVATE KEY' site")
        wait(web2, "curl -fsk https://127.0.0.1:9443")

        section = re.search(r"    \[file main]\n(    .*\n)*", pathlib.Path(TOP, PAGE).read_text("utf-8"))[0]
        self.type("cat >>site/web/conf.d/nginx.conf", input=textwrap.dedent(section))
        self.follow(steps[4:])
        web2.run("grep 'worker_connections 4096' /etc/nginx/nginx.conf")
        wait(web3, "test ! -e /var/lib/decree-agent/services/nginx")
        self.assertEqual([state(*pair) for pair in untouched], before)
