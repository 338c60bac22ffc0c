"""Types the commands of docs/tutorial.md into the terminal of a workstation with three servers, and compares
what it shows with the page. In the page, … stands for any text in a line, and for any
lines if it stands alone."""

import json
import os
import pty
import re
import select
import subprocess

from booted import ENVIRONMENT, Host, connect
from cluster import until
from packages_lab import LIMIT_S
from ssh_hosts import SshCase, as_ann
from tarball_lab import INSTALL, PATH
from transcripts import matches, transcript

QUESTION = b"[y/N] "


def type_in(host, command, last_code):
    """Answers each question with y. Returns the text that stays on the screen, and the exit code."""
    terminal, inner = pty.openpty()
    script = "stty cols 80 rows 50; " + as_ann(f"(exit {last_code}); {command}")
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
    # A test host may not write to the audit log.
    return re.sub(r".*\r|\x1b\[K|sudo: unable to send audit.*\n", "", shown.decode().replace("\r\n", "\n")), code


class Tutorial(SshCase):
    def await_fleet(self, web1):
        until(2 * LIMIT_S, "three healthy members and hosts", lambda: "3 hosts, 3 ok" in web1.run(
            PATH + "decree status && decree hosts", check=False).stdout, 0.2)
        members = json.loads(self.type("decree member list -o json"))["members"]
        self.assertEqual(sorted(m["name"] for m in members if not m.get("isLearner")), ["web1", "web2", "web3"])

    def replace_a_member(self, web1, _, web3):
        """The steps of docs/operations/cluster.md, to which the page leads."""
        self.await_fleet(web1)
        self.type("mkdir site/hosts; echo 'web: {greeting: mine}' >site/hosts/web3.yaml; decree apply --yes")
        web3.run("systemctl stop decreed-agent decreed")
        new = self.enterContext(Host("web3"))
        connect(self.laptop, new)
        new.copy(self.tarball, "/tmp/")
        new.run(INSTALL)
        web1.run(PATH + f"(decree member replace web3 --peer-urls https://{new.address}:2380; echo exit $?) >/replace 2>&1 &")
        new.run(PATH + until(LIMIT_S, "the command", lambda: re.search(
            r"decreed .*\\\n.*", web1.run("cat /replace").stdout), 0.1)[0])
        until(LIMIT_S, "the end", lambda: "exit 0" in web1.run("cat /replace").stdout, 0.1)
        until(LIMIT_S, "the new web3 serves its values", lambda: new.run(
            "curl -s 127.0.0.1:8080", check=False).stdout == "mine from web3\n", 0.1)
        self.await_fleet(web1)

    def follow_the_page_for_laptops(self):
        """It leads to the tutorial, and leaves its files in the same home directory."""
        script = ["mkdir demo programs; tar -xf decree-*.tar.gz -C programs; cd demo",
                  'top=$(echo "$HOME"/programs/decree-*); PATH=$top/bin:$top/sbin:$PATH']
        for _, command, rest in transcript("docs/laptop.md", r"\$"):
            script.append(f"{command}\n{rest}" if "<<" in command else command)
            if command.endswith("&"):
                script.append(f"timeout {LIMIT_S} sh -c 'until decree hosts | grep -qw ok; do sleep 0.2; done'")
        self.assertIn("Hello, Ada!", self.type("\n".join(["set -e", *script, "kill $!; wait"])))

    def test_each_command_prints_what_the_page_shows(self):
        hosts, code = self.boot(3), 0
        self.follow_the_page_for_laptops()
        self.admit_only_ssh()
        steps = list(transcript("docs/tutorial.md", r"\$"))
        self.assertGreater(len(steps), 25)
        for _, command, expected in steps:
            shown, code = type_in(self.laptop, command, code)
            self.assertTrue(matches(expected, shown), f"$ {command}\n{shown}--- the page has\n{expected}")
            self.assertEqual(code, 6 if "Nothing is written" in expected else 0, f"{command}\n{shown}")
        self.replace_a_member(*hosts)
