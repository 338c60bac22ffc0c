"""Kept files stay, the plan names each deletion, and a put names and saves the edit that it overwrites."""

import pathlib
import unittest

from cluster import until
from site_lab import LIMIT_S, SiteLab


class NothingLost(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.host, = self.lab.join("a")

    def tree(self, name, *files):
        return {f"web/conf.d/{name}.conf": f"[tree main]\nsrc = {name}\ndest = {self.lab.folder}/{{{{.host}}}}/shop\n",
                **{f"web/files/{name}/{file}": "same\n" for file in files}}

    @staticmethod
    def names(host):
        return sorted(path.name for path in pathlib.Path(host.dir, "shop").iterdir())

    def test_a_kept_file_belongs_to_no_tree_until_one_has_it(self):
        lab = self.lab
        away, = lab.join("b")
        old = self.tree("old", "main", "tls", "again")
        lab.write(old)
        lab.apply()
        away.stop()
        lab.write(dict.fromkeys(old))
        lab.apply("--prune", "--keep-files")
        new = self.tree("new", "main", "again", "more")
        lab.write(new)
        lab.apply()
        away.start("--services-from-store")
        until(LIMIT_S, "the late host has the version", lambda: lab.store.attempt("hosts").returncode == 0 and "more" in self.names(away), 0.1)
        self.assertEqual([self.names(host) for host in lab.agents], [["again", "main", "more", "tls"]] * 2)
        lab.write({"web/files/new/again": None})
        lab.apply()
        self.assertEqual([self.names(host) for host in lab.agents], [["main", "more", "tls"]] * 2)
        lab.write({path: None for path in new if "again" not in path})
        lab.apply("--prune")
        self.assertEqual([self.names(host) for host in lab.agents], [["tls"]] * 2)

    def test_the_plan_says_remove_for_each_deletion(self):
        lab, names = self.lab, [f"key{i:02}" for i in range(30)]
        lab.write(self.tree("keys", "last", *names))
        lab.apply()
        pathlib.Path(self.host.dir, "shop/key25").write_text("edited\n", encoding="utf-8")
        lab.write({f"web/files/keys/{name}": None for name in names})
        told = lab.apply("--repair")
        for name in names:
            self.assertRegex(told, f"(?m)^remove +{self.host.dir}/shop/{name}")
        self.assertNotIn("more files; see decree plan", told)

    def test_a_put_names_an_edit_and_the_host_keeps_the_last_five(self):
        lab, file = self.lab, pathlib.Path(self.host.dir, "app")
        lab.apply()
        for i in range(6):
            file.write_text(f"edit {i}\n", encoding="utf-8")
            if i == 0:
                self.assertIn("would lose that edit", lab.run("plan", "put", "/web/a", "planned"))
            if i == 3:
                lab.write({"values.yaml": "web/a: applied\n"})
                lab.apply("--repair", "--overwrite")
            else:
                self.assertIn(f"has overwritten an edit by hand in {file}", lab.run("put", "/web/a", f"put {i}", "--wait"))
        self.assertNotIn("edit", lab.run("put", "/web/a", "last", "--wait"))
        copies = sorted(pathlib.Path(self.host.dir, "state/replaced").iterdir())
        self.assertEqual([path.read_text(encoding="utf-8") for path in copies], [f"edit {i}\n" for i in (5, 4, 3, 2, 1)])


if __name__ == "__main__":
    unittest.main()
