"""A history on three members of etcd with TLS. Its store loses leaders and history, and never goes back."""

import json
import subprocess

from cluster import until
from history_host import Host
from history_oracle import Rules
from history_run import Run
from history_steps import Generator, complete
from site_lab import LIMIT_S


class EtcdGenerator(Generator):
    def store_step(self):
        return "kill_leader"

    def save(self):
        if self.pick([True, False]):
            return "compact"
        return f"kill_leader_in_apply {self.chance.randrange(1, 12)}: {self.edits()}"


def etcd_history_of(seed, length=21):
    generator = EtcdGenerator(seed)
    steps = [f"apply: {generator.edits()}"] + [generator.step() for _ in range(length - 3)]
    for step in "kill_leader", "compact":
        steps.insert(generator.chance.randrange(1, len(steps)), step)
    return ["etcd", *complete(seed, generator, steps)]


class EtcdHost(Host):
    def join(self, lab, groups, _token):
        self.login = lab.admit(self.agent, groups)
        self.start()

    def start(self, *words):
        super().start(*self.login, *words)


class EtcdRun(Run):
    make_host = EtcdHost

    def etcd(self):
        """Marks the history."""

    def compact(self):
        self.lab.compact()

    def revive(self, member):
        member.start()
        self.lab.await_service()

    def kill_leader(self):
        """The other two members serve a put."""
        leader = self.lab.wait_leader(LIMIT_S)
        leader.kill9()
        self.lab.await_service()
        if self.versions:
            self.put("/live/backend", self.keys["/live/backend"] + "k")
        self.revive(leader)

    def kill_leader_in_apply(self, edits, n_lines):
        """The leader dies after so many further lines in the log of h1. The operator applies again before it returns."""
        site, agent, leader = self.site.edited(edits), self.hosts["h1"].agent, self.lab.wait_leader(LIMIT_S)
        self.write(site)
        goal, before = agent.log().count("\n") + int(n_lines), self.lab.versions()
        process = self.lab.start_apply("--yes", "--prune", "-o", "json", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        until(LIMIT_S, "the agent works", lambda: agent.log().count("\n") >= goal or process.poll() is not None, 0.002)
        leader.kill9()
        told = json.loads(process.communicate(timeout=2 * LIMIT_S)[0])
        self.lab.await_service()
        is_written = self.lab.versions() != before
        assert process.returncode != 0 or told["written"] == is_written, f"the apply has misreported its write: {told}"
        if not is_written:
            self.check()
        report = self.report()
        self.take_version(site, Rules(site.removes_files, True), {**report, "written": self.lab.versions() != before})
        self.revive(leader)
