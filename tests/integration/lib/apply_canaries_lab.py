"""Fixtures that apply_canaries.py shares with other tests."""

import unittest

from cluster import until
from site_lab import LIMIT_S, SiteLab


class CanaryCase(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def harmed(self, word, name="app"):
        return [agent.name for agent, seen in zip(self.lab.agents, self.lab.files(f"{name}.seen")) if word in seen]

    def canaries(self, *words, **more):
        return [(c["host"], c["result"]) for c in self.lab.report(*words, **more)["canaries"]]

    def wait_for_files(self, wanted, name="app"):
        until(LIMIT_S, f"{name} is {wanted}", lambda: self.lab.files(name) == wanted)
