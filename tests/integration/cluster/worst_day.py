"""All members of a cluster are lost, under systemd and with the packages. Each command is the manual's."""

import contextlib
import json
import re
import subprocess
import tempfile
import time
import unittest

from booted import ENVIRONMENT, Host, connect
from cluster import until
from packages_lab import BOTH, LIMIT_S, await_greeting, bring, build, commands, join_command

NAME = "decree.example.org"
# Arguments: a file to append to, and the URLs.
VISITOR = 'log=$1; shift; while sleep 0.1; do for url; do curl -fsS -m 10 $url >>$log 2>&1; done; done'


class WorstDay(unittest.TestCase):
    def install(self, stack, name):
        host = stack.enter_context(Host(name))
        connect(self.office, host)
        bring(host, self.debs)
        host.run(f"dpkg -i {BOTH}")
        return host

    def point_name(self, webs, members):
        """In place of the DNS."""
        lines = "".join(f"{member.address} {NAME}\n" for member in members)
        for host in *webs, *members:
            host.run(f"grep -v {NAME} /etc/hosts >/tmp/hosts; cat /tmp/hosts - >/etc/hosts", input=lines)

    def apply(self, member, greeting, flags=""):
        member.run(f"cd /root; rm -rf site; decree init site; sed -i s/hello/{greeting}/ site/values.yaml;"
                   f"decree apply site --yes --strict {flags}")

    def states(self, member):
        listed = json.loads(member.run("decree hosts 'web*' -o json", check=False).stdout)["hosts"]
        return [host["state"] for host in listed]

    def backups(self, member):
        return member.run("ls /var/backups/decree", check=False).stdout.split()

    def found(self, stack):
        m1, m2, m3 = members = [self.install(stack, name) for name in ("m1", "m2", "m3")]
        recipient = re.search(r"age1\w+", self.office.run("age-keygen -o /root/backup.key").stderr)[0]
        m1.write("/usr/local/sbin/copy-backup", '#!/bin/sh\ncp "$1" /srv/decree.backup.age\n')
        m1.run("chmod +x /usr/local/sbin/copy-backup; cat >>/etc/decree/decree.conf",
               input=commands("operations/backup.md", "backup-recipient").replace("age1…", recipient))
        m1.run(commands("operations/cluster.md", "echo 'dns-name"))
        for member in m2, m3:
            member.run(join_command(m1))
        return members

    def let_the_timer_fire(self, member):
        before = self.backups(member)
        member.write("/etc/systemd/system/decree-backup.timer.d/now.conf",
                     "[Timer]\nRandomizedDelaySec=0\nAccuracySec=1s\nOnActiveSec=1s\n")
        member.run("systemctl is-enabled decree-backup.timer; systemctl is-active decree-backup.timer;"
                   "systemctl daemon-reload; systemctl restart decree-backup.timer")
        until(LIMIT_S, "a backup", lambda: self.backups(member) != before and
              member.show("decree-backup", "ActiveState") == "inactive", 0.2)
        self.assertIn("Last backup", member.run("decree status").stdout)

    def test_hosts_serve_on_and_return_by_themselves(self):
        self.debs = build(self.enterContext(tempfile.TemporaryDirectory()))
        self.office = office = self.enterContext(Host("office"))
        stack = self.enterContext(contextlib.ExitStack())
        webs = [self.install(stack, f"web{i}") for i in (1, 2, 3)]
        with contextlib.ExitStack() as doomed:
            m1, *others = members = self.found(doomed)
            self.point_name(webs, members)
            for web in webs:
                web.run(join_command(m1, "--agent --group web"))
            until(LIMIT_S, "all hosts report", lambda: len(self.states(m1)) == 3, 0.2)
            self.apply(m1, "saved")
            self.let_the_timer_fire(m1)
            file = m1.run("cat /srv/decree.backup.age", input=b"", text=False).stdout
            self.assertTrue(file.startswith(b"age-encryption.org/"))
            self.assertEqual({name[-4:] for member in others for name in self.backups(member)} - {".age"}, set())
            self.apply(m1, "newer")
            for web in webs:
                await_greeting(web, f"newer from {web.name}")
            agents = [web.show("decreed-agent", "MainPID") for web in webs]
            self.enterContext(subprocess.Popen(
                [*office.prefix, "systemd-run", "-q", "--unit=visitor", "sh", "-c", VISITOR.replace("$", "$$"), "sh",
                 "/root/visits", *(f"{web.address}:8080" for web in webs)], env=ENVIRONMENT))

        n1 = self.install(stack, "n1")
        n1.run("cat >/root/decree.backup.age", input=file, text=False)
        n1.write("/root/backup.key", office.run("cat /root/backup.key").stdout)
        began = time.monotonic()
        said = n1.run(commands("operations/backup.md", "decree backup restore")).stdout
        n1.run("decree get /web/greeting | grep saved")
        serves = time.monotonic()
        self.assertIn(f"https://{NAME}:2379", said)
        self.point_name(webs, [n1])
        until(3 * LIMIT_S, "all hosts are back", lambda: self.states(n1) == ["held"] * 3, 0.2)
        print(f"{said}serves after {serves - began:.1f} s, hosts are back {time.monotonic() - serves:.1f} s later")

        self.assertEqual(set(office.run("cat /root/visits").stdout.splitlines()), {f"newer from {w.name}" for w in webs})
        until(LIMIT_S, "a backup with the new CA", lambda: [n for n in self.backups(n1) if n.endswith(".age")], 0.2)
        for name in "n2", "n3":
            self.install(stack, name).run(join_command(n1))
        self.apply(n1, "next", "--base 1")  # the directory of the earlier applies is lost
        for web in webs:
            await_greeting(web, f"next from {web.name}")
        self.assertEqual(self.states(n1), ["ok"] * 3)
        visits = office.run("systemctl is-active -q visitor; systemctl stop visitor; cat /root/visits").stdout.splitlines()
        self.assertEqual([visit for visit in visits if not re.fullmatch(r"(newer|next) from web\d", visit)], [])
        self.assertEqual([web.show("decreed-agent", "MainPID") for web in webs], agents)
        print(len(visits), "requests")
        before = self.backups(n1)
        n1.run("decree status; decree ca rotate")
        until(LIMIT_S, "a backup after each new CA", lambda: self.backups(n1) != before, 0.2)


if __name__ == "__main__":
    unittest.main()
