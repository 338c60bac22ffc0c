"""`decreed --join` on hosts with systemd that have joined before, or have the name of another host."""

import re
import tempfile
import unittest

from booted import Host, connect
from cluster import until
from packages_lab import BOTH, LIMIT_S, await_app, bring, build, join_command
from tarball_lab import APPLY, SITE

FILES = "cd /; stat -c '%n %i %y' etc/decree/decree.conf var/lib/decree-agent/credentials/own.*; find var/lib/decree* -name 'replaced-*'"


def state_of(host):
    return host.run(FILES).stdout, host.show("decreed decreed-agent", "InvocationID")


class RepeatedJoins(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.debs = build(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def setUp(self):
        self.a = self.enterContext(Host("a"))
        self.install(self.a)
        self.agent = join_command(self.a, "--agent --group web")
        self.a.run(SITE + APPLY % "hello")

    def install(self, host):
        bring(host, self.debs)
        host.run(f"dpkg -i {BOTH}")

    def boot(self, name):
        host = self.enterContext(Host(name))
        connect(self.a, host)
        self.install(host)
        return host

    def join(self, name):
        host = self.boot(name)
        host.run(self.agent)
        await_app(host, "hello")
        return host

    def test_a_join_without_news_changes_nothing(self):
        a, b = self.a, self.join("b")
        b.run("echo '# mine' >>/etc/decree/decree.conf; hostname renamed")
        before, fresh = state_of(b), join_command(a, "--agent --group web")
        for command in self.agent, fresh:
            self.assertIn("has joined before, as b", b.run(command).stdout)
        self.assertIn("decree group add lb b", b.run(join_command(a, "--agent --group lb"), check=False).stderr)
        a.run("decree ca rotate")
        for command in self.agent, fresh:
            self.assertIn("has joined before, as b", b.run(command).stdout)
        self.assertIn("were not saved", b.run(fresh + " --labels zone=a").stderr)
        self.assertEqual(state_of(b), before)

        b.run(join_command(a, "--agent") + " --labels zone=a; grep 'labels = zone=a' /etc/decree/decree.conf")
        self.assertNotEqual(state_of(b)[1], before[1])
        b.run(join_command(a, "--agent --forget-after 1h") + "; test -e /var/lib/decree-agent/credentials/token-secret")
        a.run("decree token list -o json | grep -o '\"id\": *\"[^\"]*' | cut -d'\"' -f4 | xargs -n 1 decree token revoke;"
              "decree hosts forget b")
        self.assertEqual(b.run(fresh, check=False).returncode, 2)

    def test_the_printed_command_promotes_an_agent(self):
        a, b = self.a, self.join("b")
        a.run("mkdir /site/hosts; echo 'web: {greeting: mine}' >/site/hosts/b.yaml;"
              "sed -i 's/getv/value/' /site/web/templates/app\n" + APPLY % "hello")
        b.run("hostname renamed")
        expired = join_command(a)
        a.run(f"decree token revoke {expired.split()[-1]}")
        self.assertEqual(b.run(expired, check=False).returncode, 2)
        b.run("systemctl is-active decreed-agent; grep 'role = agent' /etc/decree/decree.conf")

        member = join_command(a)
        self.assertIn("is a member", b.run(member).stdout)
        b.run("systemctl restart decreed decreed-agent")
        until(LIMIT_S, "both are ok", lambda: a.run("decree hosts b && decree status", check=False).returncode == 0, 0.2)
        self.assertRegex(a.run("decree member list").stdout, r"\bb\b")
        self.assertNotIn("host:b", a.run("decree user list").stdout)
        a.run("sed -i s/mine/still-mine/ /site/hosts/b.yaml\n" + APPLY % "hello")
        await_app(b, "still-mine")

        for command in member, self.agent, expired:
            self.assertIn("has joined before", b.run(command).stdout)
        self.assertIn("has joined before", a.run(join_command(a, "--agent") + " --services-from-store=no").stdout)
        done = b.run(join_command(a, "--agent --group lb"), check=False)
        self.assertEqual((done.returncode, re.findall("decree group add.*", done.stderr)), (2, ["decree group add lb b"]))

    def test_a_rebuilt_host_needs_only_hosts_forget(self):
        self.join("b").run("systemctl stop decreed-agent")
        rebuilt = self.boot("b")
        done = rebuilt.run(self.agent, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertRegex(done.stderr, r"(?s)decree hosts forget b.*keeps trying")
        until(LIMIT_S, "a second try", lambda: int(rebuilt.show("decreed-agent", "NRestarts")) > 0, 0.1)
        self.a.run("decree hosts forget b")
        await_app(rebuilt, "hello")
        self.assertEqual(rebuilt.run("grep -rl decree-agent- /etc/decree /var/lib/decree-agent", check=False).stdout, "")

    def test_an_agent_runs_no_store_even_if_its_unit_is_started(self):
        b = self.join("b")
        b.run("systemctl start decreed")
        until(LIMIT_S, "the unit ends", lambda: b.show("decreed", "ActiveState") == "inactive", 0.1)
        b.run("test ! -e /var/lib/decree/wal")
