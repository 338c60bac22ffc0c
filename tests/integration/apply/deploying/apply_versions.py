"""`decree apply` and `decree site` between a directory and the store."""

import json
import subprocess
import unittest

from secure_lab import Lab
from site_lab import SiteLab


class Versions(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def revision(self):
        return json.loads(self.lab.root("get", "/web/a", "-o", "json"))["header"]["revision"]

    def test_mistakes_are_named_before_anything_is_written(self):
        lab = self.lab
        for path, text, said in (
                ("web/conf.d/x.conf", "[service]\nrelaod = true", "web/conf.d/x.conf:2"),
                ("web/conf.d/x.conf", lab.service("x"), "templates/x"),
                ("web/conf.d/x.conf", lab.service("app"), "belongs to the service app"),
                ("web/values.yaml", "a: 1\na: 2", "web/values.yaml:2"),
                ("web/values.yaml", "_host/a/b: 1", "hosts/NAME.yaml"),
                ("web/values.yml", "a: 1", "rename it"), ("hosts/a.YAML", "a: 1", "rename it"),
                ("conf.d/x.conf", "", "belong to a group"), ("my web/values.yaml", "a: 1", "my web/"),
                ("site.conf", "secrets = /a/", "site.conf:1"), ("web/templates/x", "x" * (9 << 20), "8 MiB"),
                ("web/templates/app", "\n{{if}}", "app:2")):
            lab.write({path: text})
            self.assertIn(said, lab.apply(code=2))
            lab.write({path: None})
        (lab.site / "web/templates/app").symlink_to("/etc/hostname")
        self.assertIn("a link", lab.apply(code=2))
        self.assertEqual(lab.versions(), [])

    def test_an_unchanged_site_writes_nothing(self):
        lab = self.lab
        self.assertIn("--yes", lab.run("apply", str(lab.site), code=2))
        self.assertEqual(lab.asking()(b"\n")[1], 1)
        self.assertEqual(lab.asking()(b"y\n")[1], 0)
        before = self.revision()
        lab.write({path: "junk" for path in ("README.md", ".git/conf.d/a.conf", "values.yaml~", "values.yaml.bak",
                                             "web/conf.d/.app.conf.swp", "web/templates/.DS_Store")})
        self.assertFalse(lab.report()["written"])
        self.assertEqual(int(self.revision()), int(before) + 2)  # it has taken the lock, and given it back
        lab.write({"values.yaml": "web:\r\n  a: one\r\n".encode("utf-16"), "web/values.yaml": "# none yet\n"})
        self.assertEqual(lab.report()["values"], [])

    def test_two_applies_do_not_mix(self):
        lab = self.lab
        lab.apply()
        lab.write({"values.yaml": "web: {a: one, slow: 1}"})
        slow = lab.asking()
        lab.write({"values.yaml": "web: {a: quick}"})
        lab.apply()
        self.assertIn("Another change came first", slow(b"y\n")[0])
        lab.write({"values.yaml": "web: {a: late, slow: 1}"})
        late = lab.asking()
        lab.root("put", "/web/a", "by hand")
        self.assertRegex(late(b"y\n")[0], r"(?s)begins again.*conflict .*/web/a")
        self.assertEqual((lab.versions(), lab.value("/web/slow")), ([2, 1], None))

    def test_twenty_versions_outlast_compaction(self):
        lab = self.lab
        for n in range(1, 23):
            lab.write({"values.yaml": f"web/a: {n} # why\n", "web/templates/app": f"text {n}\n"})
            lab.apply("-m", f"commit {n}\033")
        lab.root("compact", str(self.revision()))
        self.assertEqual(lab.versions(), list(range(22, 2, -1)))
        self.assertIn("commit 22\\", lab.root("site", "log"))
        keys = lab.root("get", "--prefix", "--keys-only", "_decree/site/")
        self.assertEqual((keys.count("/parts/"), keys.count("/bundles/")), (20, 2))
        self.assertRegex(lab.run("site", "diff", "3", "4", code=1), r'-text 3\n +\+text 4\nchange +/web/a +"3" -> "4"')
        self.assertEqual(lab.run("site", "diff", str(lab.site)), "Nothing differs.\n")
        lab.run("site", "export", f"{lab.folder}/copy")
        subprocess.run(["diff", "-r", "--exclude=.decree-base", lab.site, f"{lab.folder}/copy"], check=True)
        self.assertIn("no version 2", lab.run("rollback", "2", code=1))
        lab.run("rollback", "3")
        self.assertEqual((lab.value("/web/a"), lab.run("site", "diff", "22", str(lab.site))), ("3", "Nothing differs.\n"))
        self.assertIn("+text 3", lab.run("site", "diff", code=1))


class NewCluster(unittest.TestCase):
    def test_the_first_group_may_follow_a_join_at_once(self):
        with Lab() as lab:
            first, = lab.found()
            lab.newcomer("m2").up("--join", first.token(), "--heartbeat-interval=1000", "--election-timeout=5000")
            self.assertIn("--services-from-store", first.root("token", "create", "--agent", "--group", "web"))
