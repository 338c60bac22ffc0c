"""A store and hosts of the group web, under the shipped units. The operator types on the first host."""

import contextlib
import unittest

from booted import Host, connect
from shipped_units import install, wait


class FleetCase(unittest.TestCase):
    def make_host(self, name):
        return Host(name)

    def start_fleet(self, count=1, **release):
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.hosts = [stack.enter_context(self.make_host(f"web{i + 1}")) for i in range(count)]
        self.first = self.hosts[0]
        connect(*self.hosts)
        install(self.first, "secure = yes\nservices-from-store = yes\n", **release)
        self.first.run("systemctl start decreed decreed-agent")
        token = self.first.run("decree token create --agent --group web").stdout.split()[-1]
        wait(self.first, "decree group add web web1")
        for host in self.hosts[1:]:
            install(host, f"role = agent\nservices-from-store = yes\njoin = {token}\n", **release)
            host.run("systemctl start decreed-agent")
        wait(self.first, f"""test $(decree get --prefix _decree/hosts/ | grep -c '"groups":."web"') = {count}""")
        return self.hosts

    def plug(self, host):
        connect(self.first, host)

    def decree(self, line, code=0):
        done = self.first.run(f"decree {line} 2>&1", check=False, timeout=300)
        if done.returncode != code:
            journals = "".join(host.journal("-n 60 -o short-precise") for host in self.hosts)
            self.fail(f"{journals}\ndecree {line}: exit code {done.returncode}\n{done.stdout}")
        return done.stdout

    def apply(self, files, flags="", code=0):
        """Changes files of the site first; None removes a file."""
        for path, text in files.items():
            if text is None:
                self.first.run(f"rm '/srv/site/{path}'")
            else:
                self.first.write(f"/srv/site/{path}", text)
        return self.decree(f"apply /srv/site --yes {flags}", code)
