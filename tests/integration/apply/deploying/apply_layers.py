"""Rollouts of a service whose hosts are in different further groups."""

import unittest

import machine
from cluster import until
from site_lab import LIMIT_S, SiteLab


class Layers(unittest.TestCase):
    @machine.needs("trials")
    def test_a_refused_value_of_a_further_group_outlives_its_host(self):
        def held():
            return "held" in lab.store.attempt("agent", "status").stdout

        def harmed():
            return [a for a, seen in zip(lab.agents, lab.files("app.seen")) if "deadly" in seen]

        with SiteLab() as lab:
            lab.join("a", "b", groups="web,eu")
            lab.join("c")
            lab.write({"web/templates/app": '{{getv "/web/a"}}{{getv "/web/b" ""}}\n'})
            lab.apply("--strict")
            lab.root("put", "/_group/eu/web/a", "deadly")
            until(LIMIT_S, "a host is held", held, 0.2)
            canary, = harmed()
            canary.stop()
            lab.root("put", "/web/b", "+")  # c looks at the hold now, and lacks the refused key
            until(LIMIT_S, "c is held too", lambda: "is held" in lab.agents[2].log())
            self.assertEqual(harmed(), [canary])
            lab.root("put", "/_group/eu/web/a", "two")
            until(LIMIT_S, "the correction arrives", lambda: sorted(lab.files()) == ["one", "one+", "two+"])
            lab.root("put", "/_host/c/web/a", "own")
            until(LIMIT_S, "c has its own value", lambda: lab.files()[2] == "own+")
            lab.root("del", "/_host/c/web/a")
            until(LIMIT_S, "c has the value for all", lambda: lab.files()[2] == "one+")
