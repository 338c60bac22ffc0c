"""The first try: the page for a laptop and the README's put and lock, typed by an ordinary user."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import textwrap
import unittest

import machine
from cluster import TOP, end_process, program, until
from transcripts import matches, transcript

LIMIT_S = 60
USER = 4242


@machine.needs("root", "networks")
class Laptop(unittest.TestCase):
    """Each case has a network of its own, in which the default ports are free."""

    def setUp(self):
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.home = top / "home"
        for directory in self.home, top / "bin":
            directory.mkdir(0o755)
        top.chmod(0o755)
        os.chown(self.home, USER, USER)
        for name in "decree", "decreed", "decreed-agent", "decreed-trial":
            shutil.copy(program(name), top / "bin")
        self.variables = {**{name: value for name, value in os.environ.items() if "SAN_" in name},
                          "PATH": f"{top}/bin:/usr/bin:/bin:/usr/sbin:/sbin", "HOME": str(self.home)}
        network = self.enterContext(subprocess.Popen(["unshare", "--net", "sh", "-c", "ip link set lo up; echo; exec cat"],
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.variables))
        network.stdout.readline()
        self.shell = ["nsenter", f"--net=/proc/{network.pid}/ns/net", "setpriv", f"--reuid={USER}", f"--regid={USER}",
                      "--clear-groups", "bash", "-c"]

    def type_in(self, line, code=0):
        done = subprocess.run([*self.shell, line], cwd=self.home, env=self.variables, umask=0o022, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=LIMIT_S, check=False)
        self.assertIn(code, (None, done.returncode), f"$ {line}\n{done.stdout}")
        return done.stdout

    def start(self, line="decreed --conf-dir . 2>log"):
        daemon = subprocess.Popen([*self.shell, "exec " + line], cwd=self.home, env=self.variables, umask=0o022)
        self.addCleanup(lambda: self.assertEqual(end_process(daemon), 0))

    def await_agent(self):
        until(LIMIT_S, "the agent reports", lambda: re.search(r"\sok\s", self.type_in("decree hosts", None)), 0.1)

    def write(self, files):
        for path, text in files.items():
            self.type_in(f"mkdir -p {os.path.dirname(path) or '.'}; cat >{path} <<'EOF'\n{text}\nEOF")

    def follow_page(self):
        steps = list(transcript("docs/laptop.md", r"\$"))
        self.assertLessEqual(len(steps), 6)
        for _, command, rest in steps:
            self.assertNotRegex(command, r"&&|;|\|")
            if command.endswith("&"):
                self.start(command.rstrip("&"))
                self.await_agent()
            elif "<<" in command:
                self.assertEqual(self.type_in(f"{command}\n{rest}"), "")
            else:
                shown = self.type_in(command)
                self.assertTrue(matches(rest, shown), f"$ {command}\n{shown}--- the page has\n{rest}")

    def test_the_page_works_and_auth_enable_spares_the_agent(self):
        self.follow_page()
        self.assertEqual((self.home / "hello.txt").stat().st_uid, USER)
        self.type_in("echo sesame | decree auth enable")
        self.type_in("decree put /app/name Eve", code=4)
        self.type_in("decree --user root:sesame put /app/name Bob --wait --wait-timeout 40s")
        self.assertEqual((self.home / "hello.txt").read_text(), "Hello, Bob!\n")

    def test_another_socket_still_needs_a_login(self):
        self.start(f"decreed --role store --listen-client-urls http://127.0.0.1:2379,unix://{self.home}/proxy.sock 2>log")
        until(LIMIT_S, "the store serves", lambda: "OK" in self.type_in("decree put a b", None), 0.1)
        self.type_in("echo sesame | decree auth enable")
        self.type_in(f"decree --endpoints unix://{self.home}/proxy.sock put a c", code=4)
        self.type_in(f"decree --endpoints unix://{self.home}/default.decree/agent.sock put a c")

    def test_the_put_and_the_lock_of_the_readme_work(self):
        readme = pathlib.Path(TOP, "README.md").read_text("utf-8")
        block = re.search(r"^    # /etc/decree/.*\n(?:\n*    .*\n)*", readme, re.M)[0]
        block += re.search(r"^    decree lock .*\n", readme, re.M)[0]
        self.assertLessEqual(len(block.splitlines()), 10)
        service, commands = textwrap.dedent(block).replace("/etc/app.conf", f"{self.home}/app.conf").split("\n\n")
        self.write({"conf.d/app.conf": service.replace("systemctl reload app", f"cp {self.home}/app.conf {self.home}/loaded"),
                    "templates/app.tmpl": re.search("has the line: (.*)", service)[1], "migrate": "#!/bin/sh\ndecree locks"})
        self.start()
        self.await_agent()
        self.assertRegex(self.type_in(f"set -e; chmod +x migrate\n{commands}"), r"migrate +holds")
        self.assertEqual((self.home / "loaded").read_text(), "workers = 8\n")

    def test_each_stumble_has_its_remedy(self):
        self.write({"conf.d/hook.conf": "[service]\nkeys = /app\nreload = ./hook", "conf.d/relative.conf": "[file a]\nsrc = a\ndest = a"})
        self.type_in("chmod g+w conf.d")
        self.type_in(re.search("run: (.*)", self.type_in("decreed-agent --conf-dir . --check-config", code=1))[1])
        self.start()
        until(LIMIT_S, "the hook has failed", lambda: "commands run in /, so write" in self.type_in("decree why", None), 0.1)
        self.assertIn("relative.conf:3: dest must be the absolute path of a file; this is 'a'. Write the whole path", self.type_in("decree why"))
        self.assertIn("put -- before the command", self.type_in("decree lock demo echo hello", code=2))
        self.assertIn("start decreed --conf-dir DIR", self.type_in("decree init site && decree apply site --yes", code=None))


if __name__ == "__main__":
    unittest.main()
