"""Agents, members and commands of 0.5.0 share cohorts and records with the present programs."""

import contextlib
import os
import unittest
from unittest import mock

from cluster import until
from releases import SEVENTH, programs_of
from site_lab import LIMIT_S, REFUSED, SiteLab


def released():
    return mock.patch.dict(os.environ, DECREE_BIN=programs_of(SEVENTH))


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
        until(LIMIT_S, "it reports", lambda: lab.store.attempt("hosts").stdout.count("0.5.0") == 3, 0.1)
        self.assertNotIn("is in use", agent.log())
        self.change_and_refuse(lab, "downgraded")

    def test_a_put_has_a_single_canary_with_a_present_member(self):
        self.run_on(contextlib.nullcontext)

    def test_a_put_has_a_single_canary_with_a_released_member(self):
        self.run_on(released)

    def test_a_status_or_a_value_in_verify_is_refused_for_a_released_host(self):
        lab = self.enterContext(SiteLab())
        lab.join("new")
        with released():
            lab.join("old")
        lab.apply()
        for kind, url in ("status", "http://127.0.0.1:1/ 401"), ("value", 'http://{{value "/web/a"}}:1/'):
            lab.write({"web/conf.d/app.conf": lab.service("app", more=f"verify = {url}"), "web/templates/app": "v2"})
            self.assertRegex(lab.apply(code=1), rf"too old for a {kind} in verify .* on old\.")
            self.assertEqual(lab.files(), ["v1 one"] * 2)

    def test_own_files_are_refused_for_a_released_host_even_while_it_is_away(self):
        lab = self.enterContext(SiteLab())
        lab.join("new")
        with released():
            old, = lab.join("old")
        lab.apply()
        lab.write({"web/conf.d/own.conf": f"[file own]\ncopy = own\ndest = {lab.folder}/{{{{.host}}}}/own\n",
                   "web/files/own": "shared", "web/hosts/old/own": "of old"})
        self.assertRegex(lab.apply(code=1), r"too old for a host's own file .* on old\.")
        old.stop()
        until(LIMIT_S, "it is silent", lambda: "silent" in lab.store.attempt("hosts").stdout, 0.1)
        lab.apply(code=1)
        self.assertEqual(lab.files("own"), ["", ""])


if __name__ == "__main__":
    unittest.main()
