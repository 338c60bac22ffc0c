"""A host ends with all of a version or with none of it, and an apply retries a refused version."""

import pathlib
import unittest

from cluster import until
from secure_lab import read
from site_lab import LIMIT_S, REFUSED, SiteLab


class WholeVersions(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.a, self.b = self.lab.join("a", "b")
        self.top = self.lab.folder + "/{{.host}}"

    def fragile(self, name, keys="/web", more=""):
        """A service that fails with the word "two" on each host with a file `allergy`."""
        return self.lab.service(name, keys, f"verify = test ! -e {self.top}/allergy || ! grep two {self.top}/{name}\n"
                                            f"verify_timeout = 1s\nsettle = 0\n{more}")

    def set_allergic(self, *agents):
        for agent in self.lab.agents:
            file = pathlib.Path(agent.dir, "allergy")
            file.touch() if agent in agents else file.unlink(missing_ok=True)

    def change_other_service(self, text):
        self.lab.write({"web/conf.d/other.conf": self.lab.service("other", "/other"), "web/templates/other": text})
        return self.lab.apply()

    def begin(self):
        self.lab.write({"web/conf.d/app.conf": self.fragile("app")})
        self.lab.apply()
        self.set_allergic(self.a, self.b)

    def test_each_apply_lets_one_host_retry_a_refused_version(self):
        self.begin()
        self.lab.write({"values.yaml": "web/a: two"})
        self.lab.apply("--write-first", code=REFUSED)
        for apply in lambda: self.lab.apply(code=REFUSED), lambda: self.change_other_service("1"):
            before = self.lab.files("app.seen")
            self.assertIn("app: refused again", apply())
            self.assertEqual(sum(old != new for old, new in zip(before, self.lab.files("app.seen"))), 1)
            self.assertEqual(self.lab.files(), ["v1 one"] * 2)
        self.set_allergic()
        self.assertIn("would try again", self.lab.apply("--dry-run"))
        self.assertFalse(self.lab.report("--strict")["written"])
        self.assertEqual(self.lab.files(), ["v1 two"] * 2)

    def test_no_retry_gives_a_new_host_the_refused_files(self):
        self.begin()
        self.lab.write({"web/templates/app": "deadly\n"})
        self.lab.apply("--write-first", code=REFUSED)
        self.lab.join("c")
        until(LIMIT_S, "the new host is held", lambda: self.lab.apply("--dry-run").count("would try again") == 0)
        self.assertNotIn("tries again", self.lab.apply(code=REFUSED))
        self.assertEqual(self.lab.files(), ["v1 one", "v1 one", ""])

    def test_no_apply_retries_a_refused_put(self):
        self.begin()
        self.lab.run("put", "/web/a", "two", "--wait", code=REFUSED)
        self.set_allergic()
        self.assertNotIn("retry ", self.change_other_service("1"))
        self.assertEqual(self.lab.files(), ["v1 one"] * 2)

    def test_a_late_host_that_fails_keeps_all_its_services(self):
        lab, backend = self.lab, '{{getv "/live/backend"}}'
        lab.root("put", "/live/backend", "first")
        lab.write({"site.conf": "remove_files = yes", "web/files/plain": "1", "web/templates/old": backend,
                   "web/conf.d/old.conf": self.fragile("old", "/live", "live = /live"),
                   "web/conf.d/plain.conf": f"[file p]\ncopy = plain\ndest = {self.top}/plain\n"})
        lab.apply()
        self.b.stop()
        lab.write({"web/files/plain": "2", "web/conf.d/old.conf": None, "web/templates/old": None,
                   "web/conf.d/new.conf": self.fragile("new", "/live", "live = /live"), "web/templates/new": f"two {backend}"})
        lab.apply("--prune")
        self.set_allergic(self.b)
        for word in "second", "third":
            self.b.stop()
            self.b.start("--services-from-store")
            until(LIMIT_S, "b has failed", lambda: "keeps its previous files" in lab.store.attempt("hosts").stdout, 0.1)
            lab.root("put", "/live/backend", word)
            until(LIMIT_S, "the removed service gets the backend", lambda: read(self.b.dir, "old") == word)
            self.assertEqual((read(self.b.dir, "plain"), read(self.b.dir, "new")), ("1", ""))
        self.set_allergic()
        lab.apply("--strict")
        self.assertEqual([lab.files(name) for name in ("old", "plain", "new")], [[""] * 2, ["2"] * 2, ["two third"] * 2])

    def test_live_keys_reach_a_renamed_service_before_the_write(self):
        lab, service = self.lab, self.fragile("app", "/live", "live = /live")
        lab.root("put", "/live/backend", "first")
        lab.write({"web/conf.d/app.conf": service, "web/templates/app": '{{getv "/live/backend"}}'})
        lab.apply()
        lab.write({"web/conf.d/app.conf": f"[file p]\nlink = x\ndest = {self.top}/link\n", "web/conf.d/shop.conf": service})
        process = lab.apply_up_to_gate()
        lab.root("put", "/live/backend", "second")
        until(LIMIT_S, "both hosts have the backend", lambda: lab.files() == ["second"] * 2)
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), lab.files("app.seen")), (0, ["firstsecond"] * 2))

    def test_a_service_that_cannot_load_still_wants_its_file(self):
        lab = self.lab
        lab.root("group", "add", "db", "a")
        lab.write({"db/conf.d/base.conf": lab.service("base"), "db/templates/base": "1"})
        lab.apply()
        lab.write({"web/conf.d/app.conf": None, "db/templates/app": "new", "db/conf.d/shop.conf": lab.service("app") + "owner = no-such-user\n"})
        lab.store.attempt("apply", str(lab.site), "--yes", "--prune", "--remove-files", "--write-first", "--no-plan")
        until(LIMIT_S, "the service has ended", lambda: all("has given its files up" in agent.log() for agent in lab.agents))
        self.assertEqual(lab.files(), ["v1 one", ""])

    def test_a_tree_spares_the_files_of_other_trees_with_its_dest(self):
        lab, tree = self.lab, f"[tree t]\ndest = {self.top}/etc\nsrc = "
        for name in "stays", "kept", "wrong":
            lab.write({f"web/conf.d/{name}.conf": tree + name, f"web/files/{name}/{name}": "1"})
        lab.apply()
        lab.write({"web/conf.d/kept.conf": None})
        lab.apply("--prune", "--keep-files")
        lab.write({"web/conf.d/wrong.conf": tree + "wrong\nowner = no-such-user", "web/files/stays/stays": "2"})
        lab.store.attempt("apply", str(lab.site), "--yes", "--write-first", "--no-plan")
        until(LIMIT_S, "the tree has changed", lambda: read(self.a.dir, "etc/stays") == "2")
        self.assertEqual([read(self.a.dir, f"etc/{name}") for name in ("kept", "wrong")], ["1"] * 2)
