"""Exit codes that follow from the verdicts of real agents. unit/arrivals has the whole table."""

import pathlib
import unittest

import machine
from disk_faults_lab import MIB, fill, small_disk
from site_lab import REFUSED, SiteLab


class Verdicts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    @machine.needs("trials")
    def test_names_that_a_set_has_left_out_hide_no_new_refusal(self):
        lab = self.lab
        lab.join("a")
        lab.write({"values.yaml": "v: {www.example.org: 1, x: 1}", "web/templates/app": "{{getv .key}}\n",
                   "web/conf.d/app.conf": f"[service]\nshell = yes\ncheck = ! grep -q bad {lab.folder}/v/*\n"
                   f"[files v]\neach = /v\nsrc = app\ndest = {lab.folder}/v/{{{{.name}}}}\n"
                   "mkdir = yes\non_error = skip\n"})
        lab.apply()
        for n, names in enumerate((["old (copy)"], [f"customer-{i:02}.shop.example.org" for i in range(20)])):
            for name in names[:-1]:
                lab.root("put", f"/v/{name}", "bad")
            lab.run("put", f"/v/{names[-1]}", "bad", "--wait", code=REFUSED)
            lab.write({"values.yaml": f"v: {{www.example.org: bad, x: {n}}}"})
            self.assertIn("Nothing is written", lab.apply(code=REFUSED))
            lab.run("put", f"/v/www{n}", "bad", "--wait", code=REFUSED)
            lab.write({"values.yaml": f"v: {{www.example.org: good{n}, x: {n}}}"})
            lab.apply()
            self.assertEqual(pathlib.Path(lab.folder, "v/www.example.org").read_text(), f"good{n}\n")

    def test_a_service_that_works_nowhere_is_no_success(self):
        lab = self.lab
        lab.join("a", "b")
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("! grep deadly", "false")})
        self.assertIn("add --write-first", lab.apply(code=REFUSED))
        self.assertIn("app", lab.apply("--write-first", code=REFUSED))
        lab.run("put", "/web/a", "one", "--wait", code=REFUSED)

    def test_only_the_changed_services_decide(self):
        lab = self.lab
        lab.join("a")
        lab.write({"web/conf.d/mail.conf": lab.service("mail", "/mail"), "web/templates/mail": '{{getv "/mail/a"}}'})
        lab.root("put", "/mail/a", "one")
        lab.apply()
        lab.run("put", "/mail/a", "bad", "--wait", code=REFUSED)
        lab.write({"values.yaml": "web/a: two"})
        self.assertIn("unaffected by this change, but still check-failed", lab.apply())
        self.assertEqual(lab.files(), ["v1 two"])
        lab.apply(code=REFUSED)

    def test_a_full_disk_is_no_reason_to_revert(self):
        lab = self.lab
        lab.join("a", "b")
        full = pathlib.Path(lab.folder, "a", "out")
        self.enterContext(small_disk(full, MIB))
        lab.write({"web/conf.d/app.conf": "[file f]\nsrc = app\nkeys = /web\nmkdir = yes\n"
                                          f"dest = {lab.folder}/{{{{.host}}}}/out/app\n"})
        lab.apply()
        fill(full / "filler")
        lab.write({"values.yaml": "web/a: two"})
        told = lab.apply("--no-plan")
        self.assertRegex(told, "broken +a: .*No space")
        self.assertNotIn("revert", told)
        self.assertEqual(lab.files("out/app"), ["v1 one", "v1 two"])
