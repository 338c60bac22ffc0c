"""Fixtures that cli_locks.py shares with other tests."""

import contextlib
import subprocess
import time
import unittest

from cluster import Cluster, b64, decree, environment, program, until
from secure_lab import read

WAIT_S = 60
# Runs until its input ends.
HOLD = ["--", "sh", "-c", "echo token $DECREE_LOCK_TOKEN guard $PPID; cat"]
YEARLY = ["--every", "8760h"]


class Scene(unittest.TestCase):
    members = 1

    def setUp(self):
        self.cluster = self.enterContext(Cluster(self.members))
        self.leader = self.cluster.start()
        self.endpoints = self.cluster.endpoints()

    def decree(self, *words, code=0, **more):
        done = decree(*words, endpoints=self.endpoints, **more)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def start(self, *words, says="", command=(program("decree"),), stdin=subprocess.PIPE):
        path = f"{self.cluster.folder}/out{time.monotonic_ns()}"
        with open(path, "wb") as out:
            p = self.enterContext(subprocess.Popen(
                [*command, *words], stdin=stdin, stdout=out, stderr=out,
                env=environment(DECREE_ENDPOINTS=self.endpoints)))
        self.addCleanup(p.kill)
        p.said = lambda: read(path)
        self.hear(p, says)
        return p

    def hear(self, p, text):
        with contextlib.suppress(AssertionError):
            until(WAIT_S, text, lambda: text in p.said())
        self.assertIn(text, p.said())

    def finish(self, p, code=0):
        p.stdin.close()
        self.assertEqual(p.wait(WAIT_S), code, p.said())

    def queue(self, name):
        return self.leader.call("/v3/kv/range", {
            "key": b64(name + "/"), "range_end": b64(name + "0")}).get("kvs", [])
