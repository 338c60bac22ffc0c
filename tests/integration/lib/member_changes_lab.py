"""Fixtures that member_changes.py shares with other tests."""

import json
import subprocess

import cluster
from cluster import Cluster, Member, environment, program, until


class Growing(Cluster):
    """A cluster which members join and leave."""

    def __init__(self, n=1, options=()):
        super().__init__(n, options)
        self.founders = list(self.members)

    def start(self, limit_s=20):
        leader = super().start(limit_s)
        self.wait_published()
        return leader

    def newcomer(self, name):
        self.members.append(Joiner(self, name))
        return self.members[-1]

    def retire(self, member):
        """Waits until a removed member has ended by itself. Returns its exit code."""
        self.members.remove(member)
        return member.wait_end()


class Joiner(Member):
    """A member which joins an existing cluster."""

    def arguments(self):
        return [*super().arguments(), "--initial-cluster-state", "existing"]


def decree(c, *words, endpoints=None):
    return cluster.decree(*words, endpoints=endpoints or c.endpoints())


def wait_voters(member, n):
    """Clients cannot see whether an added voter has its vote yet, but the log shows it."""
    until(60, f"{n} members vote", lambda: f"has changed n={n} learners=0" in member.log())


def start_replace(c, *words):
    """Starts decree member replace. Returns it and its output, as soon as it waits for the new
    member."""
    process = subprocess.Popen([program("decree"), "member", "replace", *words],
                               stdout=subprocess.PIPE,
                               text=True, env=environment(DECREE_ENDPOINTS=c.endpoints()))
    seen = ""
    for line in process.stdout:
        seen += line
        if "Waiting until the new member is started" in line:
            break
    return process, seen


class MemberCommands:
    def ok(self, c, *words, **more):
        done = decree(c, *words, **more)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stdout}{done.stderr}")
        return done.stdout

    def rows(self, c, **more):
        return json.loads(self.ok(c, "member", "list", "-o", "json", **more))["members"]
