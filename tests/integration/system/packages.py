"""The Debian packages of the release build (DECREE_RELEASE_BIN), on hosts with a real systemd."""

import re
import subprocess
import tempfile
import unittest

from booted import Host, connect
from cluster import until
from packages_lab import APT, BOTH, LIMIT_S, UNITS, await_greeting, bring, build, commands, join_command, nginx_commands


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.debs = build(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def refused(self, host, command, text):
        done = host.run(command, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(text, done.stderr)
        return done.stderr

    def check_join_hides_root(self, host, command):
        """A script takes the place of the program that runs as the user decree."""
        host.write("/tmp/spy", '#!/bin/sh\n[ "$1" = --internal-join ] || exit 0\n'
                   'echo "spy:$SECRET:$(cat):$(readlink /proc/$$/fd/7):\033"; exit 1\n')
        self.refused(host, "chmod +x /tmp/spy; echo typed | SECRET=1 unshare -m sh -ec '"
                     f"mount --bind /tmp/spy /usr/sbin/decreed-agent; {command} 7</etc/passwd'", "spy::::?")

    def states(self, host):
        return host.run(f"systemctl is-active {UNITS}", check=False).stdout.split()

    def refuses_to_start_without_data(self, host):
        host.run("systemctl stop decreed; mv -T /var/lib/decree /var/lib/decree.old")
        self.refused(host, "systemctl start decreed", "failed")
        until(LIMIT_S, "the reason", lambda: "data of this member is missing" in host.journal(), 0.1)

    def test_lintian_has_nothing_to_say(self):
        done = subprocess.run(["lintian", "--allow-root", "--fail-on=error,warning", *self.debs],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_data_lives_until_a_person_agrees_to_its_removal(self):
        with Host() as host:
            bring(host, self.debs)
            host.run(f"{APT} install /tmp/decreed_*.deb; dpkg -i /tmp/decree_*.deb")
            host.run("decree status; decree put /a kept")
            self.assertEqual(host.run("dpkg-query -W decreed").stdout.split(),
                             host.run("decreed --version").stdout.split())
            self.assertIn("true", host.run("decree auth status").stdout)
            self.refused(host, "runuser -u nobody decree status", "with sudo")

            self.refuses_to_start_without_data(host)
            host.run("mv -T /var/lib/decree.old /var/lib/decree")
            self.refused(host, "decree status", "systemctl status decreed")
            host.run("systemctl start decreed\n" + commands("operations/backup.md", "decree snapshot save /root") +
                     "decree put /a later\n" + commands("operations/backup.md", "systemctl stop decreed &&.*\n +decree snapshot") +
                     "decree get /a | grep kept; rm -r /var/lib/decree.old")

            pids = host.show(UNITS, "MainPID").split()
            host.run(f"echo '# mine' >>/etc/decree/decree.conf; dpkg -i {BOTH}")
            self.assertFalse({"0", *pids} & set(host.show(UNITS, "MainPID").split()))
            host.run("dpkg -r decreed; grep mine /etc/decree/decree.conf")
            self.assertEqual(self.states(host), ["inactive", "inactive"])
            host.run("DEBIAN_FRONTEND=noninteractive dpkg -P decreed; test ! -e /etc/decree")
            host.run(f"dpkg -i {BOTH}; decree get /a | grep kept")
            host.run("echo decreed decreed/purge-data boolean true | debconf-set-selections;"
                     "DEBIAN_FRONTEND=noninteractive dpkg -P decreed")
            self.assertEqual(host.run("find /var/lib /etc /etc/systemd/system/*.wants -maxdepth 1 "
                                      "-name 'decree*'", check=False).stdout, "")

    def test_an_installation_needs_neither_systemd_nor_the_port(self):
        with Host() as host:
            bring(host, self.debs)
            host.write("/etc/confd/templates/a", """{{getv "/home"}}""")
            host.write("/etc/confd/conf.d/a.toml",
                       """[template]\nsrc = "a"\ndest = "/etc/a"\nkeys = ["/home"]\n""")
            host.run("dpkg -i /tmp/decree-confd_*.deb; confd -onetime -backend env; grep /root /etc/a")
            host.write("/etc/b.tpl", '{{env "HOME"}}')
            host.run("dpkg -i /tmp/decree-consul-template_*.deb; "
                     "consul-template -once -template /etc/b.tpl:/etc/b; grep /root /etc/b")
            said = host.run(f"unshare -m sh -ec 'mount -t tmpfs none /run; dpkg -i {BOTH}'")
            self.assertIn("was not started", said.stdout + said.stderr)
            host.run("systemd-run --socket-property=ListenStream=0.0.0.0:2379 true")
            self.assertIn("not ready", host.run(f"dpkg -i {BOTH}").stderr)
            host.run("echo listen-client-urls = https://0.0.0.0:3379 >>/etc/decree/decree.conf;"
                     "systemctl restart decreed; decree status")
            self.refuses_to_start_without_data(host)

    def test_a_join_starts_no_member_of_the_time_before_a_restore(self):
        with Host("a") as a, Host("b") as b:
            connect(a, b)
            for host in (a, b):
                bring(host, self.debs)
                host.run(f"dpkg -i {BOTH}")
            b.run(join_command(a))
            a.run("decree put /a saved; decree backup save /root/backup")
            b.run("systemctl stop decreed")
            # A backup that is still running must not take the place of the backup with the new CA.
            a.write("/etc/systemd/system/decree-backup.service.d/slow.conf",
                    "[Service]\nExecStartPre=/bin/sh -c 'if mkdir /run/slow; then sleep 600; fi'\n")
            a.run("systemctl daemon-reload; systemctl restart --no-block decree-backup")
            until(LIMIT_S, "a backup runs", lambda: a.run("test -d /run/slow", check=False).returncode == 0, 0.1)
            a.run("rm -rf /var/backups/decree; decree backup restore /root/backup --yes")
            until(LIMIT_S, "a new backup", lambda: a.run("ls /var/backups/decree", check=False).stdout, 0.1)
            member = join_command(a)
            a.run("systemctl stop decreed")
            self.refused(b, member, "stays stopped")
            a.run("systemctl start decreed")
            remedy, = re.findall(r"^    (.*)", self.refused(b, member, "former member"), re.M)
            self.assertEqual(self.states(b)[0], "inactive")
            b.run("systemctl start --no-block decreed")
            self.refused(b, member, "former member")
            b.run(f"{remedy}; {member}; decree get /a | grep saved")

    def test_one_command_makes_a_member_or_an_agent(self):
        with Host("a") as a, Host("b") as b, Host("c") as c:
            connect(a, b, c)
            for host in (a, b, c):
                bring(host, self.debs)
                host.run(f"dpkg -i {BOTH}")
                host.run("systemctl start nginx\n" + nginx_commands())
                await_greeting(host, "hello")
            a.run("decree put /web/greeting joined")
            ended = join_command(a)
            a.run("decree token list -o json | grep -o '\"[iI][dD]\": *\"[^\"]*' | cut -d'\"' -f4 |"
                  "xargs -n 1 decree token revoke")
            member, agent = join_command(a), join_command(a, "--agent --read /web/")

            pid = b.show("decreed", "MainPID")
            self.refused(b, member, "decree export")
            b.run("decree del /web/greeting")
            self.refused(b, ended, "has not joined")
            self.check_join_hides_root(b, member)
            self.assertEqual(b.show("decreed", "MainPID"), pid)
            b.run(f"{member} --name second")
            self.assertIn("has joined before", b.run(f"systemctl stop decreed; {member}").stdout)
            until(LIMIT_S, "both are ok", lambda: a.run("decree status", check=False).returncode == 0, 0.1)
            self.assertIn("second", a.run("decree status").stdout)
            self.refused(b, join_command(c), "members of another cluster")
            self.assertIn("has joined before", a.run(agent).stdout)

            c.run("decree del /web/greeting; decree put /own moved")
            *before, after = re.findall(r"^    (.*)", self.refused(c, agent, "has keys"), re.M)
            c.run("\n".join([*before, agent, agent, "decree status"]))
            self.refused(c, "decree put /web/a 1", "this host may not write /web/a")
            for host in (b, c):
                await_greeting(host, "joined")
                # An upgrade, and then the units that a boot starts.
                host.run(f"dpkg -i {BOTH}; systemctl stop {UNITS}; systemctl start multi-user.target")
            self.assertEqual(self.states(b) + self.states(c), ["active", "active", "inactive", "active"])
            until(LIMIT_S, "a write", lambda: b.run("decree put /web/greeting again", check=False).returncode == 0)
            await_greeting(c, "again")

            c.run(f"{member}; {after}; decree put /web/greeting three")
            a.run("decree get /own | grep moved")
            for host in (a, b, c):
                await_greeting(host, "three")

            old_ca = a.run("decree ca show").stdout
            until(LIMIT_S, "c has left", lambda: "no member" in a.run("decree member remove c", check=False).stderr, 0.1)
            until(LIMIT_S, "c has stopped", lambda: self.states(c)[0] == "failed", 0.1)
            until(LIMIT_S, "a new CA", lambda: a.run("decree ca show", check=False).stdout not in ("", old_ca), 0.1)
            c.run(f"{join_command(a, '--agent --read /web/')} --name former")
            c.run("decree get /web/greeting; test ! -e /var/lib/decree/removed")
            self.refuses_to_start_without_data(b)
