"""Lists, hosts of groups and warnings, from an apply to the files of hosts."""

import json
import subprocess
import unittest

import machine
from cluster import until
from site_lab import LIMIT_S, REFUSED, SiteLab


class Values(unittest.TestCase):
    @machine.needs("trials")
    def test_a_long_list_changes_as_a_whole(self):
        def rules(first):
            return [{"on": i % 2 == 0, **{name: f"{name}{i}" for name in "abcde"}} for i in range(first, 500)]

        def files():
            return [json.loads(text) for text in lab.files()]

        with SiteLab() as lab:
            lab.join("a", "b")
            lab.write({"values.yaml": json.dumps({"web": {"rules": rules(0)}}), "hosts/b.yaml": "web: {rules: []}\n",
                       "web/templates/app": '{{value "/web/rules" | toJson}}'})
            self.assertEqual(lab.report("--strict")["warnings"], [])
            self.assertEqual(files(), [rules(0), []])
            lab.write({"values.yaml": json.dumps({"web": {"rules": rules(1)}}), "hosts/b.yaml": None})
            self.assertLess(len(lab.apply("--strict").splitlines()), 40)
            self.assertEqual(files(), [rules(1)] * 2)
            lab.run("rollback", "--yes", "--strict")
            self.assertEqual(files(), [rules(0), []])
            lab.root("put", "/web/rules/0/on", "no")
            until(LIMIT_S, "a put reaches the list", lambda: files()[0][0]["on"] is False)

    def test_many_short_values_fit_into_an_apply(self):
        with SiteLab() as lab:
            for n in (1300, 2000):
                lab.write({"values.yaml": f"web: {[n % 7] * n}\n", "web/templates/app": ""})
                lab.apply()
                self.assertEqual(lab.value(f"/web/{n - 1}"), str(n % 7))

    @machine.needs("trials")
    def test_a_change_of_the_type_alone_arrives(self):
        with SiteLab() as lab:
            lab.join("a")
            for text, wanted in (("no", "false"), ('"no"', '"no"'), ("[]", "[]"), ("{}", "{}")):
                lab.write({"values.yaml": f"web: {{a: {text}}}\n", "web/templates/app": '{{value "/web/a" | toJson}}'})
                lab.apply("--strict")
                self.assertEqual(lab.files(), [wanted])

    @machine.needs("trials")
    def test_the_hosts_of_a_group_change_with_an_apply(self):
        with SiteLab() as lab:
            lab.join("a", allows=("--services-from-store", "--address", "10.0.0.1", "--labels", "zone=x"))
            lab.write({"web/templates/app": '{{range groupHosts "web"}}{{.Name}},{{.Address}},{{.Labels.zone}} {{end}}'
                                            '{{gt (hostFact "cpus") 0}}'})
            lab.apply("--strict")
            self.assertEqual(lab.files(), ["a,10.0.0.1,x true"])
            lab.join("b", allows=("--services-from-store", "--address", "10.0.0.2", "--labels", "zone=y"))
            lab.apply("--strict")
            self.assertEqual(lab.files(), ["a,10.0.0.1,x b,10.0.0.2,y true"] * 2)

    @machine.needs("trials")
    def test_the_time_alone_causes_no_reload(self):
        with SiteLab() as lab:
            lab.join("a", "b")
            lab.write({"web/templates/app": '{{datetime.Format "05.000000"}} {{getv "/web/a"}}\n'})
            lab.apply("--strict")
            seen = lab.files("app.seen")
            lab.write({"web/conf.d/other.conf": lab.service("other"), "web/templates/other": "x",
                       "values.yaml": "web: {a: one, unread: 1}\n"})
            lab.apply("--strict")
            self.assertEqual(lab.files("app.seen"), seen)
            lab.write({"values.yaml": "web: {a: two}\n"})
            lab.apply("--strict")
            self.assertEqual([text.split()[1] for text in lab.files()], ["two"] * 2)


class Warnings(unittest.TestCase):
    def test_a_host_reports_a_missing_field(self):
        with SiteLab() as lab:
            lab.join("a")
            lab.root("put", "/web/json", '{"port": 1}')
            lab.write({"web/templates/app": '\n{{(json (getv "/web/json")).prot}}'})
            self.assertRegex(lab.apply("--dry-run", code=REFUSED), "app:2: .*<no value>")

    def test_an_older_checkout_is_named_or_refused(self):
        def git(*words):
            subprocess.run(["git", "-C", lab.site, "-c", "user.name=t", "-c", "user.email=t@example.org", *words],
                           check=True, capture_output=True)

        def commit(value):
            lab.write({"values.yaml": f"web: {{a: {value}}}\n"})
            git("add", ".")
            git("commit", "-m", value)

        with SiteLab() as lab:
            git("init")
            commit("one")
            commit("two")
            self.assertEqual(lab.report()["warnings"], [])
            git("checkout", "HEAD~")
            lab.apply(code=1)
            lab.write({"site.conf": "stale_checkout = warning\n"})
            self.assertIn("would undo newer work", lab.report("--dry-run")["warnings"][0])
            self.assertEqual(lab.value("/web/a"), "two")
            commit("three")
            lab.apply()
