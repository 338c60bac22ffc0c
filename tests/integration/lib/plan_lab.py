"""Fixtures that plan.py shares with other tests."""

import unittest

import machine
from cluster import decree

OPEN, ANSWERS, SECRET = (f"_decree/plan/{name}" for name in ("open", "answers/", "secret/"))
needs_trials = machine.needs("trials")


def run(h, *words, text=""):
    return decree(*words, endpoints=h.endpoints, stdin=None, input=text)


def keys(h, prefix):
    return run(h, "get", "--prefix", "--keys-only", prefix).stdout.split()


class Case(unittest.TestCase):
    def says(self, done, code, pattern=""):
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertRegex(done.stdout + done.stderr, "(?s)" + pattern)
        return done.stdout + done.stderr
