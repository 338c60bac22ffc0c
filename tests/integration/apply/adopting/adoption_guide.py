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
        self.assertIn("run decree site export site", web1.run("cd; decree adopt /etc/nginx").stdout)
        told = web1.run("cd; rm -r site site-secrets; decree site export site && decree adopt /etc/nginx").stdout
        self.assertIn("left out /etc/nginx/conf.d/hello.conf: another service", told)
        self.assertEqual(re.findall("warning: .*", told), ["warning: the group web also has web2, web3, which would get the shared files."])
        web1.run("cd; decree apply --yes --secrets site-secrets")
        self.assertNotIn("--secrets", web1.run("cd; decree apply --yes --strict").stdout)
        web1.run("cd; find site-secrets -type f ! -name '.*' | while read -r file; do echo '# edited' >>$file; done")
        self.assertIn("site-secrets are deployed only with --secrets", web1.run("cd; decree apply --yes --strict").stdout)
        for name, host in self.hosts.items():
            self.assertEqual(host.run("curl -sk localhost:8080 https://localhost:8443").stdout, f"hello from {name}\nshop")

    def test_three_commands_adopt_a_program(self):
        web1, web2, web3 = self.hosts.values()
        self.type = Workstation(self, [web1, web2, web3]).type
        programs = [(host, program) for host in (web1, web2, web3) for program in ("nginx", "haproxy")]
        before = [state(*pair) for pair in programs]
        steps = list(transcript(PAGE, r"web\d#|\$"))
        self.follow(steps[:3])
        self.type("grep -x '# setup  = apt-get install -y --no-upgrade nginx .*nginx-common' site/web/conf.d/nginx.conf")
        self.assertIn("own      /etc/haproxy/old.map  on web3", self.type("decree adopt web1,web2,web3:/etc/haproxy"))
        self.type(f"{steps[1][1]} --strict; decree check --strict site; ! grep -r -e hunter22 -e 'PRIVATE KEY' site")
        self.type("rm -r site/web/conf.d/haproxy.conf site/web/*/haproxy site/web/hosts/*/haproxy site-secrets/private/web/haproxy")
        self.assertEqual([state(*pair) for pair in programs], before)

        self.follow(steps[3:5])
        wait(web2, "curl -sk https://127.0.0.1:8443 | grep shop")
        self.follow(steps[5:8])
        web3.run("grep tuned /etc/nginx/sites-available/shop")
        wait(web1, "decree hosts | grep '3 hosts, 3 ok'")

        section = re.search(r"    \[file shop]\n(    .*\n)*", pathlib.Path(TOP, PAGE).read_text("utf-8"))[0]
        self.type("cat >>site/web/conf.d/nginx.conf", input=textwrap.dedent(section))
        self.follow(steps[8:])
        wait(web2, "curl -sk https://127.0.0.1:8443 | grep tuned")
        wait(web3, "test ! -e /var/lib/decree-agent/services/nginx && curl -s 127.0.0.1:8081")
        self.assertEqual(state(web1, "nginx"), before[0])

    def test_a_copy_of_one_server_shows_the_drift_and_takes_later_changes(self):
        web1, web2, web3 = self.hosts.values()
        self.type = Workstation(self, [web1, web2, web3]).type
        told = self.type("decree adopt web1:/etc/nginx; decree plan --yes --secrets site-secrets")
        self.assertEqual([row for row in drift(told) if row[2] != "web1, web2, web3"],
                         [("differs", "/etc/nginx/sites-available/shop", "web2"), ("extra", "/etc/nginx/sites-enabled/old", "web3")])
        self.type("decree apply --yes --secrets site-secrets")
        wait(web2, "curl -sk https://127.0.0.1:8443 | grep shop")

        for host in web1, web2, web3:
            host.run("echo '# the fix' >>/etc/nginx/sites-available/shop")
        wait(web1, "decree hosts | grep '3 edited'")
        advice = re.search(r"(decree adopt \S+) fetches the edit", self.type("decree why web2 || true"))[1]
        self.assertEqual(advice, "decree adopt web2:/etc/nginx/")
        self.assertIn("differs  /etc/nginx/sites-available/shop  on web2", self.type(advice))
        self.type("rm -r site/web/hosts; decree adopt web1,web2,web3:/etc/nginx; decree apply --yes --strict")
        self.type("grep 'the fix' site/web/files/nginx/sites-available/shop")
        self.assertEqual(self.type("find site/web/hosts ! -type d"), "site/web/hosts/web3/nginx/sites-enabled/old\n")
        wait(web1, "decree hosts | grep '3 hosts, 3 ok'")


if __name__ == "__main__":
    unittest.main()
