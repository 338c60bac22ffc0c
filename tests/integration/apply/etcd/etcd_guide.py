"""The guide to a site on etcd, typed on a booted host with Debian's etcd and nginx. Then a job runs there."""

import json
import os
import pty
import re
import select
import shutil
import subprocess
import unittest

from booted import ENVIRONMENT, Host
from cluster import until
from job_fleet import job
from shipped_units import install, wait
from site_lab import LIMIT_S
from transcripts import matches, transcript

ANSWERS = {b"[y/N] ": b"y\n", b"assword of root: ": b"sesame\n", b"The same again: ": b"sesame\n"}


def type_in(host, command):
    """Returns the text that stays on the screen, and the exit code."""
    terminal, inner = pty.openpty()
    with subprocess.Popen([*host.prefix, "sh", "-c", f"stty cols 120 rows 50; cd; {command}"], stdin=inner, stdout=inner,
                          stderr=inner, env={**ENVIRONMENT, "TERM": "xterm"}) as shell, open(terminal, "r+b", buffering=0) as screen:
        os.close(inner)
        shown = b""
        try:
            while select.select([screen], [], [], 2 * LIMIT_S)[0]:
                shown += screen.read(65536)
                screen.write(b"".join(answer for prompt, answer in ANSWERS.items() if shown.endswith(prompt)))
            shell.kill()
        except OSError:  # the command has closed the terminal
            pass
        return re.sub(r".*\r|\x1b\[K", "", shown.decode().replace("\r\n", "\n")), shell.wait()


@unittest.skipUnless(shutil.which("etcd"), "needs etcd-server")
class Guide(unittest.TestCase):
    def follow_page(self, host):
        for _, command, rest in transcript("docs/guides/etcd.md", "#"):
            if "<<" in command:
                host.run(f"umask 022; {command}\n{rest}")
                continue
            shown, code = type_in(host, command)
            expected = re.sub(r"etcd 3\.\d+\.\d+", "etcd …", rest)
            self.assertTrue(matches(expected, shown), f"# {command}\n{shown}--- the page has\n{rest}")
            self.assertEqual(code, 0, f"{command}\n{shown}")
            if command.endswith("decreed-agent"):
                wait(host, "decree hosts web1 | grep -w ok")  # an empty list exits with 0 too

    def go_on_as_in_the_tutorial(self, host):
        host.run("cd; sed -i 's/hello/good morning/' site/values.yaml; decree apply --yes")
        host.run("cd; sed -i 's/8080;/80810;/' site/web/templates/hello.conf.tmpl")
        self.assertEqual(host.run("cd; decree apply --yes", check=False).returncode, 6)
        self.assertEqual(host.run("curl -s web1:8080").stdout, "good morning from web1\n")
        host.run("decree rollback 1")
        self.assertEqual(host.run("curl -s web1:8080").stdout, "hello from web1\n")

    def run_job(self, host):
        """The job has only the host's password."""
        for path, text in job("echo ran >/srv/log").items():
            host.write(f"/root/site/{path}", text)
        host.run("cd; sed -i 's/80810/8080/' site/web/templates/hello.conf.tmpl; decree rollback 2; decree apply --yes; mv .config/decree .config/away")
        host.run("decree jobs run web.tick")
        self.assertEqual(host.run("cat /srv/log").stdout, "ran\n")
        until(LIMIT_S, "the run is recorded", lambda: json.loads(host.run("decree jobs web.tick -o json").stdout)[0].get("state") == "ok")

    def break_password(self, host):
        host.run("echo wrong >/etc/decree/password; systemctl restart decreed-agent")
        wait(host, "systemctl status decreed-agent | grep 'Status: .*refuses this host: .*password'")
        wait(host, "journalctl -u decreed-agent | grep 'invalid user ID or password'")
        self.assertIn("good morning", host.run("curl -s web1:8080").stdout)

    def test_each_command_prints_what_the_page_shows(self):
        host = self.enterContext(Host("web1"))
        install(host, "")
        host.run("rm -rf /var/lib/etcd/default; systemctl start nginx")
        self.follow_page(host)
        self.go_on_as_in_the_tutorial(host)
        self.run_job(host)
        self.break_password(host)


if __name__ == "__main__":
    unittest.main()
