"""Types the commands of docs/tutorial.md into terminals of three hosts with systemd, and compares
what the terminals show with the page. In the page, … stands for any text in a line, and for any
lines if it stands alone."""

import json
import os
import pty
import re
import select
import subprocess
import tempfile
import unittest

from booted import ENVIRONMENT, Host, connect
from cluster import until
from packages_lab import LIMIT_S, build
from transcripts import matches, transcript

QUESTION = b"[y/N] "


def type_in(host, command, last_code):
    """Answers each question with y. Returns the text that stays on the screen, and the exit code."""
    terminal, inner = pty.openpty()
    script = f"stty cols 120 rows 50; cd; (exit {last_code}); {command}"
    with subprocess.Popen([*host.prefix, "sh", "-c", script], stdin=inner, stdout=inner, stderr=inner,
                          env={**ENVIRONMENT, "TERM": "xterm", "DEBIAN_FRONTEND": "noninteractive"}) as shell, \
            open(terminal, "r+b", buffering=0) as screen:
        os.close(inner)
        shown = b""
        try:
            while select.select([screen], [], [], 2 * LIMIT_S)[0]:
                shown += screen.read(65536)
                if shown.endswith(QUESTION):
                    screen.write(b"y\n")
            shell.kill()
        except OSError:  # the command has closed the terminal
            pass
        code = shell.wait()
    return re.sub(r".*\r|\x1b\[K", "", shown.decode().replace("\r\n", "\n")), code


class Tutorial(unittest.TestCase):
    def boot(self):
        """The hosts get what the page expects of a machine, and the two packages."""
        self.debs = build(self.enterContext(tempfile.TemporaryDirectory()))
        hosts = {name: self.enterContext(Host(name)) for name in ("web1", "web2", "web3")}
        connect(*hosts.values())
        for host in hosts.values():
            host.run("cat >>/etc/hosts", input="".join(f"{h.address} {h.name}\n" for h in hosts.values() if h != host))
            self.prepare(host)
        return hosts

    def prepare(self, host):
        # nginx and curl are installed already, and apt must not look for newer packages.
        host.run("rm -rf /etc/apt/sources.list* /var/lib/man-db/auto-update; systemctl start nginx")
        for deb in self.debs:
            if deb.name.startswith(("decree_", "decreed_")):
                host.copy(deb, "/root/")

    def await_fleet(self, web1):
        until(2 * LIMIT_S, "three healthy members and hosts", lambda: "3 hosts, 3 ok" in web1.run(
            "decree status && decree hosts", check=False).stdout, 0.2)
        members = json.loads(web1.run("decree member list -o json").stdout)["members"]
        self.assertEqual(sorted(m["name"] for m in members if not m.get("isLearner")), ["web1", "web2", "web3"])

    def grow_and_replace(self, web1, web2, web3):
        """The steps of docs/operations/cluster.md, to which the page leads."""
        web1.run("cd; mkdir site/hosts; echo 'web: {greeting: mine}' >site/hosts/web3.yaml; decree apply site --yes")
        command = web1.run("decree token create --group web").stdout
        for host in web2, web3:
            self.assertIn("This host is a member", host.run(command).stdout)
        self.await_fleet(web1)

        web3.run("systemctl stop decreed-agent decreed")
        new = self.enterContext(Host("web3"))
        connect(web1, new)
        self.prepare(new)
        new.run("cd; dpkg -i *.deb")
        web1.run(f"(decree member replace web3 --peer-urls https://{new.address}:2380; echo exit $?) >/replace 2>&1 &")
        new.run(until(LIMIT_S, "the command", lambda: re.search(
            r"decreed .*\\\n.*", web1.run("cat /replace").stdout), 0.1)[0])
        until(LIMIT_S, "the end", lambda: "exit 0" in web1.run("cat /replace").stdout, 0.1)
        until(LIMIT_S, "the new web3 serves its values", lambda: new.run(
            "curl -s 127.0.0.1:8080", check=False).stdout == "mine from web3\n", 0.1)
        self.await_fleet(web1)

    def test_each_command_prints_what_the_page_shows(self):
        hosts, screen, code = self.boot(), "", 0
        steps = list(transcript("docs/tutorial.md", r"(?:all|web\d)#"))
        self.assertGreater(len(steps), 25)
        for prompt, command, expected in steps:
            if "…" in command:  # the reader pastes a line that an earlier command has printed
                command = re.search(re.escape(command).replace("…", r"\S+"), screen)[0]
            # A person types slowly enough for the agents to report.
            if command.startswith("decree group add"):
                until(LIMIT_S, "all agents report", lambda: hosts["web1"].run(
                    "decree get --prefix _decree/hosts/").stdout.count('"takes_site"') == len(hosts), 0.1)
            if command == "decree hosts":
                until(LIMIT_S, "all hosts are ok", lambda: hosts["web1"].run("decree hosts", check=False).returncode == 0, 0.2)
            for host in hosts.values() if prompt == "all#" else [hosts[prompt[:-1]]]:
                shown, code = type_in(host, command, code)
                screen += shown
                self.assertTrue(matches(expected, shown), f"{host.name}# {command}\n{shown}--- the page has\n{expected}")
                self.assertEqual(code, 6 if "Nothing is written" in expected else 0, f"{command}\n{shown}")
        self.grow_and_replace(*hosts.values())

    def test_the_readme_shows_output_of_the_tutorial(self):
        applies = {output.strip() for _, command, output in transcript("docs/tutorial.md", r"web\d#")
                   if command.startswith("decree apply")}
        shown = [output.strip() for _, _, output in transcript("README.md", r"\$")]
        self.assertEqual(len(shown), 1)
        self.assertLessEqual(set(shown), applies)
