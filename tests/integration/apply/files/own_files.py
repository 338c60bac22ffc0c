"""A host's own files in GROUP/hosts/HOST/, and sections with only_on."""

import json
import os
import pathlib
import re
import unittest

from cluster import until
from signed_lab import SignedLab
from site_folder import MISTAKE, SiteFolder
from site_lab import LIMIT_S, REFUSED, SiteLab

TREE = "[tree t]\nsrc = app\ndest = TOP\nmode = 0644\n"


def contents(top):
    return {str(p.relative_to(top)): f"-> {os.readlink(p)}" if p.is_symlink() else p.read_text()
            for p in top.rglob("*") if p.is_symlink() or p.is_file()}


class OnHosts(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.top = f"{self.lab.folder}/{{{{.host}}}}/etc"
        self.tops = [pathlib.Path(agent.dir, "etc") for agent in self.lab.join("a", "b", "c")]
        for top in self.tops:
            top.mkdir()
        self.lab.write({"site.conf": "remove_files = yes\n", "values.yaml": None, "web/templates/app": None})

    def service(self, sections, name="app", head=""):
        self.lab.write({f"web/conf.d/{name}.conf":
                        f"[service]\n{head}shell = yes\nreload = echo {name} >>{self.top}.seen; ! grep -rs deadly {self.top}\n"
                        + sections.replace("TOP", self.top)})

    def files(self):
        return [contents(top) for top in self.tops]

    def reloads(self):
        """Since the last call."""
        seen = [pathlib.Path(f"{top}.seen") for top in self.tops]
        counts = [len(path.read_text().split()) if path.exists() else 0 for path in seen]
        for path in seen:
            path.unlink(missing_ok=True)
        return counts

    def test_a_copy_hides_the_shared_file_until_it_is_deleted(self):
        lab = self.lab
        self.service(TREE + "[file solo]\ncopy = solo\ndest = TOP/solo\n")
        lab.write({"web/files/app/main": "1", "web/hosts/b/app/main": "of b", "web/hosts/c/app/more/x": "of c",
                   "web/hosts/a/solo": "of a"})
        (lab.site / "web/hosts/c/app/main").symlink_to("more/x")
        lab.apply("--strict")
        first = [{"main": "1", "solo": "of a"}, {"main": "of b"}, {"main": "-> more/x", "more/x": "of c"}]
        self.assertEqual(self.files(), first)
        self.assertIn("web/hosts/b/app/main", lab.run("why", f"b:{self.tops[1]}/main:1"))
        lab.run("site", "export", f"{lab.folder}/out")
        pathlib.Path(lab.folder, "out/.decree-base").unlink()
        self.assertEqual(contents(pathlib.Path(lab.folder, "out")), contents(lab.site))

        self.reloads()
        lab.write({"web/files/app/main": "2"})
        said = lab.apply("--strict")
        self.assertIn("hidden   web/files/app/main  on b, by web/hosts/b/app/main\n", said)
        self.assertEqual(self.reloads(), [1, 0, 0])

        lab.write({"web/hosts/b/app/main": None, "web/hosts/c/app/more/x": None, "web/hosts/a/solo": None, "web/hosts/b/solo": "of b"})
        lab.apply("--strict")
        self.assertEqual(self.files(), [{"main": "2"}, {"main": "2", "solo": "of b"}, {"main": "-> more/x"}])
        lab.run("rollback", "1", "--yes", "--strict")
        self.assertEqual(self.files(), first)

    def test_a_host_is_no_canary_for_a_change_that_it_hides(self):
        lab = self.lab
        self.service(TREE)
        lab.write({"web/files/app/main": "1", "web/files/app/other": "1", "web/hosts/a/app/main": "of a"})
        lab.apply("--strict")
        before = self.files()
        self.reloads()
        lab.write({"web/files/app/main": "deadly", "web/files/app/other": "2"})
        lab.apply(code=REFUSED)
        self.assertEqual(self.files(), before)
        self.assertIn(0, self.reloads()[1:])
        self.assertEqual(lab.versions(), [1])

    def test_a_rollback_brings_back_what_a_new_copy_has_replaced(self):
        lab = self.lab
        self.service(TREE)
        lab.write({"web/hosts/a/app/own": "of a"})
        (self.tops[1] / "own").write_text("original")
        lab.apply("--strict")
        lab.write({"web/hosts/b/app/own": "of b"})
        lab.apply("--strict")
        lab.run("rollback", "--yes", "--strict")
        self.assertEqual(self.files(), [{"own": "of a"}, {"own": "original"}, {}])

        lab.allow_undone_changes()
        lab.apply("--strict")
        lab.write({"web/hosts/b/app/own": None})
        lab.apply("--strict")
        self.assertEqual(self.files(), [{"own": "of a"}, {}, {}])

    def test_a_section_with_only_on_replaces_the_others(self):
        lab = self.lab
        sections = (TREE + "[file main]\ncopy = app/main\ndest = TOP/main\nmode = 0640\n"
                    "[file private]\nonly_on = b\ncopy = app/main\ndest = TOP/main\nmode = 0600\n"
                    "[file link]\nlink = elsewhere\ndest = TOP/main\nonly_on = c\n")
        self.service(sections)
        lab.write({"web/files/app/main": "1"})
        lab.apply("--strict")
        self.assertEqual([oct((top / "main").lstat().st_mode) for top in self.tops], ["0o100640", "0o100600", "0o120777"])

        lab.write({"web/files/app/main": "2"})
        self.assertRegex(lab.apply("--strict"), r"hidden   web/files/app/main  on c, by web/conf.d/app.conf:\d+\n")
        self.service(sections.replace("only_on = b", "only_on = a").replace("only_on = c", "only_on = d"))
        lab.apply("--strict")
        self.assertEqual([oct((top / "main").lstat().st_mode) for top in self.tops], ["0o100600", "0o100640", "0o100640"])
        self.assertEqual(self.files(), [{"main": "2"}] * 3)

    def test_services_for_different_hosts_may_share_a_dest(self):
        lab = self.lab
        lab.write({"web/files/one": "1", "web/files/two": "2"})
        self.service("[file f]\ncopy = one\ndest = TOP/f\n", head="only_on = a, c\n")
        self.service("[file f]\ncopy = two\ndest = TOP/f\n", "other", "only_on = b\n")
        lab.apply("--strict")
        self.assertEqual(self.files(), [{"f": "1"}, {"f": "2"}, {"f": "1"}])
        self.assertEqual(self.reloads(), [1, 1, 1])

        self.service("[file f]\ncopy = one\ndest = TOP/f\n", head="only_on = b\n")
        self.service("[file f]\ncopy = two\ndest = TOP/f\n", "other", "only_on = a\n")
        lab.apply("--strict")
        self.assertEqual(self.files(), [{"f": "2"}, {"f": "1"}, {}])
        until(LIMIT_S, "all are ok", lambda: "3 ok" in lab.store.attempt("hosts").stdout)

    def test_only_a_host_with_the_section_needs_its_owner(self):
        section = "[file {0}]\ncopy = f\ndest = TOP/{0}\nowner = nobody-at-all\n{1}\n"
        self.service(TREE + section.format("one", "only_on = d") + section.format("two", "when = /web/on"))
        self.lab.write({"web/files/app/main": "1", "web/files/f": "1"})
        self.lab.apply("--strict")
        self.lab.write({"hosts/b.yaml": "web: {on: true}"})
        self.assertRegex(self.lab.apply(code=REFUSED), "b: app: .*no user 'nobody-at-all'")

    def test_a_setup_runs_only_where_its_service_has_a_section(self):
        lab = self.lab
        lab.write({"web/files/f": "1"})
        self.service("[file f]\ncopy = f\ndest = TOP/f\nonly_on = a\n", head=f"setup = touch {self.top}/prepared\n")
        self.service("[file g]\ncopy = f\ndest = TOP/g\n", "other", f"only_on = b\nsetup = touch {self.top}/other\n")
        self.assertNotRegex(lab.apply("--strict"), r"(?m)^untested [a-c, ]*c\b")
        self.assertEqual([sorted(files) for files in self.files()], [["f", "prepared"], ["g", "other"], []])

    def test_the_plan_names_a_host_that_the_group_lacks(self):
        self.service(TREE + "[file f]\nonly_on = a, e\nlink = x\ndest = TOP/f\n")
        self.lab.write({"web/files/app/main": "1", "web/hosts/d/app/main": "2"})
        self.assertRegex(self.lab.apply("--strict"), "web has own files or sections for d, e, but no such host")


class Signed(unittest.TestCase):
    def test_a_pinned_host_takes_its_copy(self):
        lab = self.enterContext(SignedLab()).begin()
        lab.write({"web/conf.d/own.conf": f"[file own]\ncopy = own\ndest = {lab.folder}/{{{{.host}}}}/own\n",
                   "web/files/own": "shared", "web/hosts/h2/own": "of h2"})
        lab.apply("--strict")
        lab.write({"web/hosts/h2/own": "changed"})
        lab.apply(by=None, code=MISTAKE)
        self.assertEqual(lab.files("own"), ["shared", "of h2"])
        lab.apply("--strict")
        lab.root("compact", json.loads(lab.root("get", "/web/a", "-o", "json"))["header"]["revision"])
        self.assertEqual(lab.files("own"), ["shared", "changed"])
        lab.run("rollback", "--yes", "--strict")
        self.assertEqual(lab.files("own"), ["shared", "of h2"])


class Offline(unittest.TestCase):
    def setUp(self):
        self.folder = SiteFolder(self).write({"web/conf.d/app.conf": "[file main]\ncopy = c\ndest = /etc/app\n", "web/templates/t": None,
                                              "web/files/c": "shared", "web/hosts/h1/c": "own"})

    def test_render_takes_the_copy_of_its_host(self):
        self.assertEqual((self.folder.text(), self.folder.text(host="h2")), ("own", "shared"))

    def test_check_tries_each_named_host(self):
        section = "[file {}]\nonly_on = {}\ncopy = c\ndest = /etc/app\n"
        self.folder.write({"web/conf.d/app.conf": section.format("one", "h1, h2") + section.format("two", "h2")})
        mistakes = json.loads(self.folder.run("check", "-o", "json", code=MISTAKE))["mistakes"]
        self.assertEqual([bool(re.search("h2.*dest /etc/app belongs", line)) for line in mistakes], [True])
        self.folder.write({"web/conf.d/app.conf": section.format("one", "web*")})
        self.assertIn("app.conf:2: error: only_on lists the names of hosts", self.folder.run("check", code=MISTAKE))

    def test_a_copy_without_a_source_is_named(self):
        self.folder.write({"web/hosts/h1/etc/app": "misplaced", "web/hosts/h1/c~": "leftover"})
        said = self.folder.run("check", "--strict")
        self.assertEqual(re.findall(r"site/(\S+) is not part of the site", said), ["web/hosts/h1/etc"])


if __name__ == "__main__":
    unittest.main()
