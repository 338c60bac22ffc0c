"""Agents, members and commands of the previous release share cohorts and records with the present programs."""

import contextlib
import os
import unittest
from unittest import mock

from cluster import until
from releases import PREVIOUS, PREVIOUS_NUMBER, programs_of
from site_lab import LIMIT_S, REFUSED, SiteLab


def released():
    return mock.patch.dict(os.environ, DECREE_BIN=programs_of(PREVIOUS))


class MixedFleet(unittest.TestCase):
    def change_and_refuse(self, lab, word):
        lab.write({"web/templates/app": word + ' {{getv "/web/a"}}\n'})
        self.assertIn("live on 4 of 4 hosts", lab.apply("--strict"))
        self.assertIn("4 hosts, 4 ok", lab.run("hosts"))
        lab.run("put", "/web/a", f"deadly-{word}", "--wait", code=REFUSED)
        until(LIMIT_S, "the others are held", lambda: "3 held" in lab.store.attempt("hosts").stdout, 0.1)
        self.assertEqual(sum(f"deadly-{word}" in seen for seen in lab.files("app.seen")), 1)
        lab.run("put", "/web/a", "one", "--wait")

    def run_on(self, member_release):
        with member_release():
            lab = self.enterContext(SiteLab())
        with released():
            lab.join("b", "d")
        agent, _ = lab.join("a", "c")
        lab.apply()
        self.change_and_refuse(lab, "present")
        with released():
            self.change_and_refuse(lab, "previous")
            agent.process.kill()  # its sign of life stays, with the summary
            agent.stop()
            agent.start("--services-from-store")
        until(LIMIT_S, "it reports", lambda: lab.store.attempt("hosts").stdout.count(PREVIOUS_NUMBER) == 3, 0.1)
        self.assertNotIn("is in use", agent.log())
        self.change_and_refuse(lab, "downgraded")

    def test_a_put_has_a_single_canary_with_a_present_member(self):
        self.run_on(contextlib.nullcontext)

    def test_a_put_has_a_single_canary_with_a_released_member(self):
        self.run_on(released)


if __name__ == "__main__":
    unittest.main()
