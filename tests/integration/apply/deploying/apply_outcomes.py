"""`decree apply` says what has not arrived, and says it as early as it can."""

import pathlib
import unittest

import machine
from secure_lab import flags
from site_lab import REFUSED, SiteLab


class Outcomes(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def start_mortal_service(self, *hosts):
        """It stays down after the word "deadly"."""
        self.lab.join(*hosts)
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app").replace("/app\n\n", "/app.seen\n")})
        self.lab.apply()

    def test_a_hold_ends_with_its_service(self):
        lab = self.lab
        self.start_mortal_service("a", "b")
        lab.write({"web/templates/app": "deadly\n"})
        lab.apply("--write-first", code=REFUSED)
        self.assertEqual(lab.files(), ["v1 one"] * 2)
        self.assertIn("held", lab.run("rollout", code=1))
        self.assertIn("status 1)\n", lab.run("why"))
        lab.write({"web/conf.d/app.conf": None})
        lab.apply("--prune")
        self.assertIn("No rollout", lab.run("rollout"))

    def test_a_value_that_takes_its_host_down_is_a_refusal(self):
        self.start_mortal_service("a", "b")
        self.lab.write({"hosts/b.yaml": "web/a: deadly"})
        self.assertRegex(self.lab.apply("--write-first", code=REFUSED), "refused +b")

    @machine.needs("trials")
    def test_the_plan_stops_only_its_own_bad_members(self):
        lab = self.lab
        lab.join("a")
        lab.write({"values.yaml": "v: {x: 1, y: 2}", "web/templates/app": "{{getv .key}}\n",
                   "web/conf.d/app.conf": f"[service]\nshell = yes\ncheck = ! grep bad {lab.folder}/v/*\n"
                   f"[files v]\neach = /v\nsrc = app\ndest = {lab.folder}/v/{{{{.name}}}}\n"
                   "mkdir = yes\non_error = skip\n"})
        lab.apply()
        lab.write({"values.yaml": "v: {x: 1, y: bad}"})
        self.assertRegex(lab.apply(code=REFUSED), "(?s)left out y.*Nothing is written")
        self.assertIn("y:bad", lab.run("why", "--plan", "a", "app"))
        lab.run("put", "/v/z", "bad", "--wait", code=REFUSED)
        lab.write({"values.yaml": "v: {x: 1, y: 3}"})
        lab.apply()
        self.assertEqual(pathlib.Path(lab.folder, "v/y").read_text(), "3\n")

    def test_parts_without_effect_and_missing_rights_are_named(self):
        lab = self.lab
        local = pathlib.Path(lab.join("a", groups="web,eu")[0].dir)
        for path, text in ("conf.d/app.conf", lab.service("app")), ("templates/app", "local"):
            (local / path).parent.mkdir(exist_ok=True)
            (local / path).write_text(text)
        lab.write({"hosts/a.yaml": "x: 1", "hosts/typo.yaml": "{x: 1, y: 1}", "wbe/values.yaml": "x: 1"})
        self.assertRegex(lab.apply("--dry-run"), "group wbe has no host.*\nNo group has a host typo.*\n")
        self.assertIn("a: its local service app overrides web/app", lab.apply())

        lab.root("program", "add", "ci", f"{lab.folder}/ci", "--write", "/other/")
        lab.root("user", "grant-role", "ci", "_deploy")
        self.assertIn("/web/a", lab.apply(user=flags(f"{lab.folder}/ci/credentials"), code=4))
        (lab.site / "web").rename(lab.site / "eu")
        self.assertIn("--prune", lab.apply(code=1))


if __name__ == "__main__":
    unittest.main()
