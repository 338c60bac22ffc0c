"""Types the README's hook and lock on a member and on a host that runs only the agent."""

import json
import pathlib
import re
import textwrap
import unittest

from cluster import TOP
from shipped_units import wait
from systemd_fleet import FleetCase

README = pathlib.Path(TOP, "README.md").read_text("utf-8")
APP = "[Service]\nExecStart=/bin/sleep infinity\nExecReload=/bin/cp /etc/app.conf /run/loaded\n"
SITE = {"web/conf.d/motd.conf": "[file motd]\nsrc = motd\ndest = /srv/motd\n", "web/templates/motd": "hello\n"}


def command(start):
    return re.search(rf"^    ({start} .*)", README, re.M)[1]


def said(host, line, code):
    done = host.run(f"{line} 2>&1", check=False, timeout=120)
    assert done.returncode == code, f"{line}: exit code {done.returncode}\n{done.stdout}"
    return done.stdout


class Readme(FleetCase):
    def add_hook(self, host):
        path, service = re.search(r"^    # (/etc/decree/.*)\n((?:    .*\n)*)", README, re.M).groups()
        host.write(path, textwrap.dedent(service))
        host.write("/etc/decree/templates/app.tmpl", re.search("has the line: (.*)", service)[1] + "\n")
        host.write("/etc/systemd/system/app.service", APP)
        host.run("systemctl daemon-reload; systemctl start app; systemctl reload decreed-agent")

    def follow_the_hook(self, member, agent):
        for host in member, agent:
            self.add_hook(host)
        wait(agent, "decree status | head -1 | grep 'This host, web2, is refused'")
        self.assertIn(command("decree hosts grant"), said(agent, "decree status", 0))
        member.run(command("decree hosts grant"))
        wait(agent, "decree status | head -1 | grep 'This host, web2, is ok'")
        self.assertNotIn("revoke", self.apply(SITE))
        self.assertIn("2 of 2 hosts", said(member, command("decree put"), 0))
        for host in member, agent:
            self.assertEqual(host.run("cat /run/loaded").stdout, "workers = 8\n")
        self.assertEqual(json.loads(agent.run("decree status -o json").stdout)[0]["this_host"]["state"], "ok")

    def follow_the_lock(self, member, agent):
        lock = command("decree lock")
        member.write("/srv/migrate", "#!/bin/sh\ntouch /run/holds; until test -e /run/ends; do sleep 0.1; done\n")
        agent.write("/srv/migrate", "#!/bin/sh\necho migrated\n")
        for host in member, agent:
            host.run("chmod +x /srv/migrate")
        member.run(f"systemd-run --working-directory /srv {lock}")
        wait(member, "test -e /run/holds")
        self.assertIn("web1", said(agent, "cd /srv; " + lock.replace(" -- ", " --wait 0 -- "), 75))
        member.run("touch /run/ends")
        self.assertIn("migrated", said(agent, f"cd /srv; {lock}", 0))

    def test_the_hook_and_the_lock_work_on_both(self):
        member, agent = self.start_fleet(2)
        self.follow_the_hook(member, agent)
        self.follow_the_lock(member, agent)

        for host in member, agent:
            for line in "decree status", "decree get /app/workers", command("decree lock"):
                advice = said(host, f"cd /; runuser -u nobody -- {line}", 3)
                self.assertIn("sudo", advice)
                self.assertNotRegex(advice, "TLS|https?:|is it running")
            self.assertIn("--as USER", host.run("cd /; runuser -u nobody -- decree once a --every 1h -- true", check=False).stderr)

        agent.run("systemctl stop decreed-agent")
        wait(agent, "decree status | head -1 | grep 'This host, web2, is silent'")
        member.run("systemctl stop decreed")
        self.assertRegex(said(agent, "decree status", 3), "^The state of this host, web2, is unknown")


if __name__ == "__main__":
    unittest.main()
