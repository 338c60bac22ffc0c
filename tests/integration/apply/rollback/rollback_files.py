"""A revert gives the hosts the files that they had."""

import json
import os
import pathlib
import unittest

from cluster import until
from site_lab import LIMIT_S, REFUSED, SiteLab


class Reverts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.a, self.b = self.lab.join("a", "b")
        self.lab.apply()

    def section(self, name, dest=None):
        return f"[file {name}]\nsrc = app\ndest = {self.lab.folder}/{{{{.host}}}}/{dest or name}\nkeys = /web\n"

    def outcomes(self):
        return [v["outcome"] for v in json.loads(self.lab.root("site", "log", "-o", "json"))["versions"]]

    def test_added_files_go_and_adopted_files_and_modes_come_back(self):
        lab = self.lab
        for agent in lab.agents:
            pathlib.Path(agent.dir, "adopted").write_text(f"of {agent.name}")
            os.chmod(f"{agent.dir}/adopted", 0o640)
        before = lab.snapshot()
        lab.write({"web/conf.d/app.conf": lab.service("app") + "mode = 0600\n" + self.section("added")
                   + self.section("adopted") + "mode = 0666\n",
                   "web/conf.d/new.conf": lab.service("new"), "web/templates/new": "x\n"})
        lab.apply()
        self.b.stop()
        self.assertIn("remove   group web", lab.run("rollback", "--yes"))
        lab.write({"web/conf.d/app.conf": "# later\n" + lab.service("app"), "web/conf.d/new.conf": None, "web/templates/new": None})
        lab.apply()
        self.b.start("--services-from-store")
        until(LIMIT_S, "the absent host is back too", lambda: lab.snapshot() == before)
        self.assertFalse(lab.report()["changed"])
        lab.run("site", "export", f"{lab.folder}/copy")
        self.assertEqual(sorted(os.listdir(f"{lab.folder}/copy/web")), ["conf.d", "templates"])

    def test_a_file_keeps_its_origin_when_its_service_gets_a_new_name(self):
        lab = self.lab
        pathlib.Path(self.a.dir, "x").write_text("found here")
        os.chmod(f"{self.a.dir}/x", 0o640)
        before = lab.snapshot()
        lab.write({"web/conf.d/x.conf": lab.service("x") + "mode = 0600\n", "web/templates/x": "one\n"})
        lab.apply()
        lab.write({"web/conf.d/x.conf": None, "web/conf.d/y.conf": lab.service("x") + "mode = 0600\n", "web/templates/x": "two\n"})
        lab.apply("--prune")
        lab.run("rollback", "1")
        self.assertEqual(lab.snapshot(), before)

    def test_an_edited_file_of_a_tree_stays_too(self):
        lab = self.lab
        tree = f"[tree t]\nsrc = t\ndest = {lab.folder}/{{{{.host}}}}/t\n"
        lab.write({"web/conf.d/app.conf": lab.service("app") + tree, "web/files/t/first": "one"})
        lab.apply()
        lab.write({"web/files/t/added": "two"})
        lab.apply()
        pathlib.Path(self.b.dir, "t/added").write_text("by hand")
        self.assertIn(f"keeps {self.b.dir}/t/added", lab.run("rollback", "--yes"))
        self.assertEqual(lab.files("t/added"), ["", "by hand"])

    def test_an_edited_file_stays_and_is_named(self):
        lab = self.lab
        lab.write({"web/conf.d/app.conf": lab.service("app") + self.section("added")})
        lab.apply()
        pathlib.Path(self.b.dir, "added").write_text("by hand")
        self.assertIn(f"keeps {self.b.dir}/added", lab.run("rollback", "--yes"))
        self.assertEqual(lab.files("added"), ["", "by hand"])

    def test_only_a_flag_keeps_a_file_that_leaves_the_site(self):
        lab = self.lab
        sections = {name: self.section(name) for name in ("one", "two", "three", "four")}
        for change, flags, left in ({}, [], "one two three four"), \
                ({"one": self.section("one", "moved")}, [], "moved two three four"), \
                ({"two": self.section("two", "kept")}, ["--keep-files"], "moved two kept three four"), \
                ({"three": ""}, ["--keep-files"], "moved two kept three four"), ({"four": ""}, [], "moved two kept three"):
            sections.update(change)
            lab.write({"web/conf.d/app.conf": lab.service("app") + "".join(sections.values())})
            lab.apply(*flags)
            self.assertEqual({path for path in lab.snapshot() if path.startswith("b/")}, {f"b/{n}" for n in ["app", *left.split()]})

    def test_a_script_that_reverts_after_a_failure_undoes_no_good_version(self):
        lab = self.lab
        lab.write({"values.yaml": "web/a: two"})
        lab.apply()
        for value in "bad", "deadly":
            lab.write({"values.yaml": f"web/a: {value}"})
            lab.apply(code=REFUSED)
            self.assertIn("decree rollback 1", lab.run("rollback", "--yes", code=1))
            self.assertEqual((lab.files(), lab.versions()), (["v1 two"] * 2, [2, 1]))
        lab.write({"web/templates/app": "{{ if }"})
        for directory in lab.site, lab.site / "typo":
            lab.run("apply", str(directory), code=2)
            self.assertIn("decree rollback 1", lab.run("rollback", "--yes", code=1))
        self.assertEqual(lab.root("site", "log").count("\n("), 4)  # the numbers of unwritten versions
        lab.run("rollback", "1")
        self.assertEqual(lab.files(), ["v1 one"] * 2)

    def test_it_goes_to_the_last_version_that_worked(self):
        lab = self.lab
        for value in "deadly", "still-deadly":
            lab.write({"values.yaml": f"web/a: {value}"})
            self.assertIn("decree rollback 1", lab.apply("--write-first", code=REFUSED))
        lab.run("rollback", "--yes")
        self.assertEqual((lab.files(), self.outcomes()), (["v1 one"] * 2, ["arrived", "refused", "refused", "arrived"]))

    def test_a_later_refusal_can_revert_by_itself(self):
        lab = self.lab
        lab.write({"values.yaml": "web/a: b", "web/conf.d/app.conf": lab.service("app").replace("deadly", "-w {{.host}}")})
        report = lab.report("--write-first", "--revert-on-refusal", code=REFUSED)
        self.assertEqual((report["written"], report["revert"]["arrival"]["outcome"]), (True, "arrived"))
        lab.run("rollback", "--yes", code=1)
        self.assertEqual((lab.files(), self.outcomes()), (["v1 one"] * 2, ["arrived", "refused", "arrived"]))
        lab.run("hosts")

    def test_going_back_has_a_canary_unless_it_writes_first(self):
        lab = self.lab
        service = lab.service("app").replace("! grep deadly", f"! grep -sf {lab.folder}/outdated")
        pathlib.Path(lab.folder, "outdated").touch()
        for text in "old\n", "new\n":
            lab.write({"web/conf.d/app.conf": service, "web/templates/app": text})
            lab.apply()
        pathlib.Path(lab.folder, "outdated").write_text("old\n")
        for flags, n_tries in ([], 1), (["--write-first"], 2):
            tries = [seen.count("old") for seen in lab.files("app.seen")]
            lab.run("rollback", "2", *flags, code=REFUSED)
            self.assertEqual(sum(seen.count("old") > n for seen, n in zip(lab.files("app.seen"), tries)), n_tries)
            self.assertEqual(lab.files(), ["new"] * 2)

    def test_it_passes_the_guard_against_shrinking(self):
        lab = self.lab
        lab.write({"web/templates/app": "line\n" * 30})
        lab.apply()
        lab.run("rollback", "--yes")
        self.assertEqual(lab.files(), ["v1 one"] * 2)

    def test_secrets_come_back_also_after_a_compaction(self):
        lab = self.lab
        lab.make_private()
        lab.write({"site.conf": "secret = /web/key/", "web/templates/app": '{{range gets "/web/key/*"}}{{.Value}} {{end}}'})

        def rotate(**keys):
            lab.write({"../secrets.yaml": json.dumps({"web/key": keys})})
            lab.apply("--secrets", f"{lab.folder}/secrets.yaml")

        rotate(x="old")
        rotate(x="new", y="added")
        self.assertNotRegex(lab.run("rollback", "--yes"), r"\bold\b")
        self.assertEqual(lab.files(), ["old"] * 2)
        rotate(x="newer")
        lab.root("compact", str(json.loads(lab.root("get", "/web/a", "-o", "json"))["header"]["revision"]))
        lab.run("rollback", "--yes")
        self.assertEqual(lab.files(), ["old"] * 2)
