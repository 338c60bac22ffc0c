"""The manual's steps for a downgrade, under the shipped units, with a signed site and a real nginx."""

import pathlib
import unittest

from job_fleet import JobCase, job
from releases import PREVIOUS, programs_of
from shipped_units import copy_programs, wait

NGINX = """[service]
reload = systemctl reload nginx
verify = http://localhost:8080/
{more}
[file shop]
copy = shop
dest = /etc/nginx/conf.d/shop.conf
"""
RULES = "[files rules]\neach = /rules\ncopy = rules/{{.name}}\ndest = /srv/rules/{{.name}}\nmkdir = yes\n"


def page(text):
    return {"web/files/shop": f"server {{ listen 8080; location / {{ return 200 {text}; }} location /api {{ return 401; }} }}\n"}


class Downgrade(JobCase):
    def make_key(self, kind):
        return self.first.run(f"mkdir -p /root/.ssh; cd /root/.ssh; ssh-keygen -q -t {kind} -N '' -C {kind} -f id_{kind}; cat id_{kind}.pub").stdout

    def expect_page(self, text):
        self.assertEqual([host.run("curl -s http://localhost:8080/").stdout for host in self.hosts], [text, text])

    def install(self, programs):
        for host in self.hosts:
            copy_programs(host, programs, programs.parents[2])
            host.run("systemctl daemon-reload; systemctl try-restart decreed decreed-agent")
            release = host.run("decreed --version").stdout.split()[1]
            wait(self.first, f"decree hosts | grep '{host.name} .* ok .*{release}'")

    def test_the_previous_release_takes_over_a_site_that_had_the_new_features(self):
        programs = pathlib.Path(programs_of(PREVIOUS))
        for host in self.start_fleet(2):
            host.run("systemctl start nginx")
        self.decree("site cluster production")
        secret = "clusters = production\nsecret = /shop/key\n"
        self.apply({**page("one"), **job("echo ran"), "web/hosts/web2/shop": page("own")["web/files/shop"],
                    "web/conf.d/shop.conf": NGINX.format(more="drain = 1s\nsetup = touch /prepared\n[unit nginx.service]"),
                    "web/conf.d/rules.conf": RULES, "web/files/rules/disk": "full",
                    "web/conf.d/hook.conf": "[service]\nkeys = /shop\nonly_on = web1\nreload = touch /hooked\n",
                    "values.yaml": "{shop: {mode: sale}, rules: {disk: 1}}", "../secrets.yaml": "shop: {key: first-secret}",
                    "signers": self.make_key("ed25519"), "site.conf": secret + "after_rollback = error\n"}, "--secrets /srv/secrets.yaml")
        self.decree("token create --for auditor --role _read")
        self.first.run("test -e /prepared; test -e /hooked; test -e /srv/rules/disk;"
                       "cd /srv/site/web; rm -r hosts files/rules conf.d/hook.conf conf.d/rules.conf")
        self.apply({**page("two"), "web/conf.d/shop.conf": NGINX.format(more=""), "site.conf": secret,
                    "../secrets.yaml": "shop: {key: second-secret}"}, "--prune --secrets /srv/secrets.yaml")
        self.install(programs)
        self.expect_page("two")

        self.assertIn("live on 2 of 2 hosts", self.apply(page("three"), "--strict"))
        self.expect_page("three")
        self.decree("rollback --yes")
        self.expect_page("two")
        self.assertEqual(self.decree("jobs tick --run"), "ran\n")
        self.assertEqual(self.states(), {"web1": "ok"})


if __name__ == "__main__":
    unittest.main()
