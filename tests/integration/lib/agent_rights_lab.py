"""Fixtures that agent_rights.py shares with other tests."""

import os
import subprocess

from cluster import environment, program, until
from secure_lab import LIMIT_S, Agent, read


def remedy(prefix):
    return f"decree hosts grant web1 {prefix}"


def grant(member, prefix):
    member.root(*remedy(prefix).split()[1:])


class Host(Agent):
    """Further services list all values that they see."""

    def __init__(self, lab, **services):
        super().__init__(lab, "web1")
        self.member, = lab.found()
        for key in "/web", "/web-secrets/a", "/web/a", "/db/a":
            self.member.root("put", key, key)
        for name, keys in services.items():
            self.add(name, keys)

    def add(self, name, keys, more=""):
        for path, text in (
                (f"conf.d/{name}.conf",
                 f"{more}[file f]\nsrc = all\ndest = {self.dir}/{name}\nkeys = {keys}\n"),
                ("templates/all", '{{range gets "/*"}}{{.Value}} {{end}}'
                                  '{{range gets "/*/*"}}{{.Value}} {{end}}')):
            with open(os.path.join(self.dir, path), "w", encoding="ascii") as f:
                f.write(text)

    def join(self):
        return self.start("--join", self.member.token("--agent", "--read", "/web/"))

    def run(self, option):
        return subprocess.run(
            [program("decreed-agent"), "--name", self.name, "--conf-dir", self.dir, "--state-dir",
             f"{self.dir}/state", option],
            capture_output=True, text=True, env=environment(), timeout=LIMIT_S, check=False)

    def has(self, name, *values):
        until(LIMIT_S, f"{name} has {values}", lambda: tuple(read(self.dir, name).split()) == values)

    def logs(self, text):
        until(LIMIT_S, f"the log has {text}", lambda: text in self.log())

    def status(self):
        return self.member.attempt("agent", "status").stdout
