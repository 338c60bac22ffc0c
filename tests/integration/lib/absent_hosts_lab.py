"""Fixtures that absent_hosts.py shares with other tests."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess

from apply_bakes_lab import BakeCase
from cluster import until
from secure_lab import Agent, flags
from site_lab import LIMIT_S, SiteLab


class AbsenceCase(BakeCase):
    def freeze(self, process):
        process.send_signal(signal.SIGSTOP)
        self.addCleanup(process.send_signal, signal.SIGCONT)

    def connect(self, agent, url):
        agent.stop()
        until(LIMIT_S, "it is silent", lambda: "silent" in self.lab.store.attempt("hosts", agent.name).stdout, 0.1)
        agent.start("--services-from-store", "--endpoints", url)
        self.await_ok(agent.name)

    def await_ok(self, host):
        def is_ok():
            hosts = json.loads(self.lab.store.attempt("hosts", host, "-o", "json").stdout)["hosts"]
            return [(h["state"], len(h["services"])) for h in hosts] == [("ok", 1)]

        until(LIMIT_S, f"{host} is ok", is_ok, 0.1)

    def fail_on(self, host, word="deadly"):
        self.lab.write({"web/templates/app": f'v2 {{{{if eq hostname "{host}"}}}}{word}{{{{end}}}}\n'})

    def start_held(self, *words):
        """Returns the process when its canary has passed. It goes on after open_gate."""
        gate = pathlib.Path(self.lab.folder, "gate")
        script = f"mkdir {gate}.$PPID 2>&- || exit 0; touch {gate}; while test -e {gate} && kill -0 $PPID; do sleep 0.05; done"
        process = self.lab.start_apply("--yes", "--gate", script, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        until(LIMIT_S, "the gate runs", gate.exists)
        return process

    def expect_end(self, process, code, pattern):
        self.lab.open_gate()
        told, seen = self.end_of(process)
        self.assertEqual(seen, code, told)
        self.assertRegex(told, pattern)
        return told


@contextlib.contextmanager
def stopped(member):
    member.stop()
    yield
    member.up()


@contextlib.contextmanager
def frozen(member):
    os.kill(member.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(member.pid, signal.SIGCONT)


def start_agent(agent, member, *words):
    return agent.start("--data-dir", member.data_dir, *words)


def await_log(agent, text):
    until(LIMIT_S, f"{agent.name} logs '{text}'", lambda: text in agent.log(), 0.1)


def is_on_socket(agent):
    return agent.log().rpartition("following the store endpoint=")[2].startswith("unix:")


class WebMembers(SiteLab):
    """Three members, each with an agent of the group web."""

    def __init__(self, *options):
        super().__init__(3, options)

    def deploy(self):
        for member in self.members:
            agent = Agent(self, member.name, f"host-{member.name}")
            shutil.rmtree(f"{agent.dir}/conf.d")
            start_agent(agent, member, "--services-from-store")
        self.root("token", "create", "--agent", "--group", "web")
        for agent in self.agents:
            await_log(agent, "the store has members=")
            until(LIMIT_S, "the host is in its group",
                  lambda agent=agent: self.store.attempt("group", "add", "web", agent.name).returncode == 0, 0.1)
        self.apply()
        until(LIMIT_S, "all hosts have files", lambda: self.files() == ["v1 one"] * 3)
        self.write({"values.yaml": "web:\n  a: two\n"})

    def service(self, *words, **more):
        return super().service(*words, **more).replace("{{.host}}", "host-{{.host}}")

    def login_everywhere(self):
        return [*flags(self.store.file("")), "--endpoints", ",".join(member.url for member in self.members)]
