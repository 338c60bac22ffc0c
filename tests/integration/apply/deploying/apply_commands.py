"""With --write-first: versions that change commands, and hosts that come while a template is held."""

import functools
import unittest

import machine
from cluster import until
from site_lab import LIMIT_S, REFUSED, SiteLab


class Definitions(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.join("a", "b", "c")
        self.lab.apply = functools.partial(self.lab.apply, "--write-first")

    def verifying(self, word):
        return self.lab.service("app", more=f"verify = grep {word} {self.lab.folder}/{{{{.host}}}}/app\n"
                                            "verify_timeout = 2s\nlive = /web/live")

    def harmed(self, word):
        return sum(word in seen for seen in self.lab.files("app.seen"))

    @machine.needs("trials")
    def test_a_new_verify_does_not_judge_the_previous_files(self):
        lab = self.lab
        lab.write({"web/conf.d/app.conf": self.verifying("v1"), "web/templates/app": 'v1 {{getv "/web/live/a"}}\n'})
        lab.root("put", "/web/live/a", "one")
        lab.apply()
        lab.write({"web/conf.d/app.conf": self.verifying("v2"), "web/templates/app": "typo\n"})
        lab.apply(code=REFUSED)
        self.assertEqual((lab.files(), self.harmed("typo")), (["v1 one"] * 3, 1))
        lab.root("put", "/web/live/a", "two", "--wait", "--strict", "--wait-timeout=40s")
        self.assertEqual(lab.files(), ["v1 two"] * 3)
        lab.write({"web/templates/app": "v2\n"})
        lab.apply("--strict")
        self.assertEqual(lab.files(), ["v2"] * 3)

    @machine.needs("trials")
    def test_a_first_verify_and_a_wrong_reload_are_refused(self):
        lab = self.lab
        lab.root("put", "/web/live/a", "one")
        lab.apply()
        for word, service in (("first", self.verifying("v2")),
                              ("second", lab.service("app").replace("! grep deadly", "false"))):
            lab.write({"web/conf.d/app.conf": service, "web/templates/app": word})
            lab.apply(code=REFUSED)
            self.assertEqual((lab.files(), self.harmed(word)), (["v1 one"] * 3, 1))
            lab.run("rollback", "--yes", "--strict", "--wait-timeout=40s")

    def test_a_canary_that_is_ahead_of_all_hosts_refuses_a_lasting_harm(self):
        lab = self.lab
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("/app\n\n", "/app.seen\n\n")})
        lab.apply()
        for agent in lab.agents[1:]:
            agent.stop()
        lab.write({"web/templates/app": "deadly\n"})
        self.assertIn("went down with this change", lab.apply(code=REFUSED))
        self.assertEqual(lab.files(), ["v1 one"] * 3)

    def test_a_change_that_no_host_can_take_is_no_success(self):
        lab = self.lab
        lab.apply()
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("check = ", "check = false && ")})
        lab.apply("--no-plan")
        lab.write({"values.yaml": "web/a: two"})
        lab.apply("--no-plan", code=REFUSED)

    @machine.needs("trials")
    def test_a_held_template_reaches_no_new_or_restarted_host(self):
        lab = self.lab
        lab.apply()
        lab.write({"web/templates/app": "deadly\n"})
        lab.apply(code=REFUSED)
        spared = lab.agents[lab.files("app.seen").index("v1 one")]
        spared.stop()
        spared.start("--services-from-store")
        new, = lab.join("d")
        until(LIMIT_S, "the new host is held", lambda: "is held" in new.log())
        lab.apply(code=REFUSED)
        self.assertEqual((lab.files(), self.harmed("deadly")), (["v1 one"] * 3 + [""], 1))
        lab.run("rollback", "1", "--strict", "--wait-timeout=40s")
        self.assertEqual(lab.files(), ["v1 one"] * 4)
