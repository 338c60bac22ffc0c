"""nginx breaks on a host under systemd. Two commands name the host, the version, its user and nginx's
own message. The page shows the same without the message."""

import contextlib
import ctypes
import unittest

from booted import Host, connect
from browser import CLONE_NEWNET, ENTER, TAB, Browser
from packages_lab import join_command
from shipped_units import install, wait
from site_lab import REFUSED

# Without a check, a wrong file reaches nginx.
SERVICE = """[service]
shell = yes
reload = systemd:reload-or-restart nginx.service
verify = curl -fsS http://127.0.0.1:8080/ | grep -q {{stamp}}
verify_timeout = 2s
verify_interval = 2s
[file main]
src = nginx
dest = /etc/nginx/conf.d/decree.conf
mode = 0600
keys = /web
"""
TEMPLATE = 'server { listen 8080; {{getv "/web/line"}} location / { return 200 "{{stamp}}"; } }\n'
APPLY = "decree apply /root/site --yes --user ann:secret"


@contextlib.contextmanager
def network_of(host):
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net") as ours, open(f"/proc/{host.pid}/ns/net") as theirs:
        assert libc.setns(theirs.fileno(), CLONE_NEWNET) == 0
        try:
            yield
        finally:
            libc.setns(ours.fileno(), CLONE_NEWNET)


class BrokenNginx(unittest.TestCase):
    def setUp(self):
        self.first, self.web = first, web = self.enterContext(Host("first")), self.enterContext(Host("web1"))
        connect(first, web)
        install(first)
        install(web)
        first.run("systemctl start decreed; decree user add ann:secret; decree user grant-role ann root")
        web.run("mkdir -p /etc/decree/conf.d; " + join_command(first, "--agent --group web"))
        wait(first, "decree get _decree/hosts/web1 | grep takes_site")
        first.write("/root/site/web/conf.d/nginx.conf", SERVICE)
        first.write("/root/site/web/templates/nginx", TEMPLATE)
        first.write("/root/site/values.yaml", "web/line: ''")
        first.run(APPLY + " --strict")
        self.enterContext(network_of(first))
        self.browser = self.enterContext(Browser(first.run("decree ca show").stdout))
        self.browser.open("https://127.0.0.1:2379/")
        self.browser.sees("Log in", "#login")
        self.browser.type("ann" + TAB + "secret" + ENTER, "#login-user")

    def expect(self, status, message, *on_page):
        told = self.first.run("decree status").stdout
        self.assertRegex(told, status)
        why = self.first.run("decree why").stdout
        self.assertRegex(why, r"web1, nginx: (?s:.*)nginx.service is now (?s:.*)" + message)
        self.assertNotIn("hunter2", why)
        for text in on_page:
            self.browser.sees(text)
        self.assertNotRegex(self.browser.text(), message)

    def expect_down(self, message):
        wait(self.first, "decree hosts | grep unhealthy")
        self.expect(r"live +version 1 by ann (?s:.*)\nweb1 +down +1 ", message,
                    "Version 1 live ann", "web1 version 1 down nginx: unhealthy")

    def test_a_bad_version_an_edit_and_a_killed_process(self):
        first, web = self.first, self.web
        first.write("/root/site/values.yaml", "web/line: 'no_such_word on;'")
        done = first.run(APPLY, check=False)
        self.assertEqual(done.returncode, REFUSED)
        self.assertIn('unknown directive "no_such_word"', done.stdout)
        web.run("curl -fsS http://127.0.0.1:8080/")
        self.expect(r"failed +version 2 by ann .*\n +cause +failed on web1: nginx", 'unknown directive "no_such_word"',
                    "Version 2 not written failed ann", "Failed on web1: nginx")

        first.write("/root/site/site.conf", "secret = /web/line\n")
        first.write("/root/secrets/web/line", "hunter2hunter2 on;")
        first.write("/root/site/values.yaml", "")
        told = first.run(APPLY + " --secrets /root/secrets", check=False).stdout + first.run("decree why").stdout
        self.assertIn("unknown directive", told)
        self.assertNotIn("hunter2", told)
        web.run("systemctl restart decreed-agent")  # its journal still has the secret

        web.run("cp /etc/nginx/conf.d/decree.conf /root; echo 'by_hand on;' >>/etc/nginx/conf.d/decree.conf; "
                "! systemctl restart nginx")
        self.expect_down('unknown directive "by_hand"')
        self.assertRegex(first.run("decree hosts show web1", check=False).stdout, "runs +version 1 by ann")

        web.run("cp /root/decree.conf /etc/nginx/conf.d/; systemctl start nginx")
        wait(first, "decree hosts")
        web.run("systemctl kill --signal=KILL nginx")
        self.expect_down("code=killed, status=9/KILL")


if __name__ == "__main__":
    unittest.main()
