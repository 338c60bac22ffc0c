"""Plans name what differs by hand, edits outlive other changes, and removed files are gone."""

import os
import pathlib
import re
import subprocess
import unittest
from unittest import mock

import machine
from cluster import until
from signed_lab import typed
from site_lab import LIMIT_S, REFUSED, SiteLab

SERVICE = """[service]
shell = yes
check = ! grep -rs bad TOP
reload = echo >>TOP.reloads
verify = ! grep -rs deadly TOP
verify_timeout = 1s
settle = 0
"""
TREE = "[tree t]\nsrc = t\ndest = TOP\n"


def setUpModule():
    machine.require("trials")


def drift(told):
    return sorted(" ".join(row) for row in re.findall(r"^(\w+) +/\S+/etc/(\S+) .* on (.*)$", told, re.M))


class Drift(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.top = self.join("h1")
        self.site(TREE, a="1", b="1", c="1")
        self.lab.allow_undone_changes()

    def join(self, name):
        top = pathlib.Path(self.lab.join(name)[0].dir, "etc")
        top.mkdir()
        return top

    def site(self, sections=None, **files):
        if sections:
            self.lab.write({"web/conf.d/app.conf": (SERVICE + sections).replace("TOP", self.lab.folder + "/{{.host}}/etc")})
        self.lab.write({f"web/files/t/{name}": text for name, text in files.items()})

    def apply(self, *flags, sections=None, **files):
        self.site(sections, **files)
        return drift(self.lab.apply("--strict", *flags))

    def overwrite(self, *flags, **files):
        """Says yes to the loss of the edits that the change meets."""
        self.site(**files)
        with typed("y") as terminal:
            return drift(self.lab.apply("--strict", *flags, stdin=terminal))

    def revert(self, *words):
        return drift(self.lab.run("rollback", "--yes", "--strict", *words))

    def by_hand(self, top=None, **files):
        for name, text in files.items():
            ((top or self.top) / name).write_text(text)

    def expect(self, top=None, **files):
        self.assertEqual({p.name: p.read_text() for p in (top or self.top).iterdir()}, files)

    def wait_edited(self):
        until(LIMIT_S, "the edit is reported", lambda: "1 edited" in self.lab.store.attempt("hosts").stdout, 0.1)

    def test_a_first_plan_names_only_the_differences(self):
        self.by_hand(a="1", b="1", c="1")
        self.by_hand(self.join("h2"), a="tuned", b="1", old="forgotten")
        inode = (self.top / "a").stat().st_ino
        told = self.lab.apply("--dry-run", "--diff", "h2")
        self.assertEqual(drift(told), ["differs a h2", "extra old h2", "missing c h2"], told)
        self.assertRegex(told, r"(?s)-tuned.*-forgotten.*2 files would change on 1 of 2 hosts")
        pathlib.Path(self.lab.folder, "h2/etc").chmod(0o700)
        self.assertNotIn("forgotten", self.lab.apply("--dry-run", "--diff", "h2"))
        self.assertIn("forgotten", self.lab.apply("--dry-run", "--diff", "h2", "--with-secrets"))
        self.apply()
        self.assertEqual([p.parent.name for p in pathlib.Path(self.lab.folder).glob("*/etc.reloads")], ["h2"])
        self.assertEqual((self.top / "a").stat().st_ino, inode)
        self.assertEqual(self.apply("--dry-run"), [])  # the tree is no longer new

    def test_an_equal_host_still_runs_check_and_verify(self):
        for word in "bad", "deadly":
            self.by_hand(a=word, b="1", c="1")
            self.site(a=word)
            self.lab.apply(code=REFUSED)
            self.assertEqual(self.lab.versions(), [])

    def test_an_edit_stays_until_its_file_changes_and_returns_with_the_revert(self):
        self.apply()
        self.by_hand(a="fix")
        (self.top / "a").chmod(0o640)
        self.wait_edited()
        self.assertNotEqual(self.lab.store.attempt("apply", str(self.lab.site), "--strict", "--wait-timeout=1s").returncode, 0)
        self.assertEqual(self.apply(b="2"), ["keep a h1"])
        self.expect(a="fix", b="2", c="1")
        self.wait_edited()
        self.apply()
        self.site(b="deadly")
        self.lab.apply(code=REFUSED)
        self.expect(a="fix", b="2", c="1")
        for text, row in ("3", "differs a h1"), (None, "remove a h1"):
            self.assertEqual(self.overwrite(a=text, b="2"), [row])
            self.assertEqual(self.revert(), ["restore a h1"])
            self.expect(a="fix", b="2", c="1")
            self.assertEqual((self.top / "a").stat().st_mode & 0o777, 0o640)
            self.wait_edited()

    def test_only_the_revert_of_a_repair_undoes_it(self):
        self.apply()
        self.by_hand(a="fix")
        self.apply("--repair")
        self.apply(b="2")
        self.assertEqual(self.revert("2"), [])
        self.expect(a="1", b="1", c="1")
        self.revert("1")
        self.expect(a="fix", b="1", c="1")

    def test_a_revert_with_repair_leaves_no_edit(self):
        self.apply()
        for flags in (), ("--write-first",):
            self.by_hand(a="overwritten", b="spared")
            self.overwrite(a="2")
            self.expect(a="2", b="spared", c="1")
            self.revert("--repair", *flags)
            self.expect(a="1", b="1", c="1")

    def test_a_put_brings_back_no_edit_that_the_revert_has_passed_over(self):
        self.apply(sections=TREE + "[file c]\nsrc = app\ndest = TOP/c\nkeys = /web\n")
        self.by_hand(a="older")
        self.apply("--repair", b="2")
        self.by_hand(a="newer")
        self.revert()
        self.assertEqual((self.top / "a").read_text(), "newer")
        self.by_hand(a="1")
        self.lab.run("put", "/web/a", "two", "--wait")
        self.expect(a="1", b="1", c="v1 two\n")

    def test_only_the_edit_that_fails_the_check_is_overwritten(self):
        self.apply()
        self.by_hand(a="fix", b="bad")
        self.assertEqual(self.overwrite(c="2"), ["differs b h1", "keep a h1"])
        self.expect(a="fix", b="1", c="2")
        self.revert()
        self.expect(a="fix", b="1", c="1")

    @machine.needs("root")
    def test_a_host_without_trials_overwrites_only_edits_that_fail(self):
        self.lab.agents[0].stop()
        start = subprocess.Popen
        with mock.patch("subprocess.Popen", lambda words, **more: start(["setpriv", "--bounding-set=-sys_admin", *words], **more)):
            self.top = self.join("h2")
        self.assertIn("not checked", self.lab.apply())
        for edit, left, version in ("fix", "fix", "2"), ("bad", "1", "3"):
            self.by_hand(a=edit)
            self.site(b=version)
            self.lab.apply()
            self.expect(a=left, b=version, c="1")

    def test_an_edit_outlives_a_put_a_missing_file_and_a_missed_version(self):
        self.join("h2")
        self.apply(sections=TREE + "[file c]\nsrc = app\ndest = TOP/c\nkeys = /web\n")
        self.by_hand(a="fix")
        (self.top / "b").unlink()
        self.wait_edited()
        self.lab.run("put", "/web/a", "two", "--wait")
        self.expect(a="fix", b="1", c="v1 two\n")
        self.lab.agents[0].stop()
        self.site(b="2")
        self.lab.apply()
        self.lab.agents[0].start("--services-from-store")
        until(LIMIT_S, "the host catches up", lambda: (self.top / "b").read_text() == "2")
        self.wait_edited()
        self.expect(a="fix", b="2", c="v1 two\n")

    def test_an_edit_returns_with_a_revert_that_writes_first(self):
        self.apply()
        self.by_hand(a="fix")
        self.overwrite("--write-first", a="2")
        self.revert("--write-first")
        self.expect(a="fix", b="1", c="1")

    def test_an_equal_original_returns_only_by_a_revert(self):
        a, b, c = (f"[file {name}]\ncopy = t/{name}\ndest = TOP/{name}\n" for name in "abc")
        self.by_hand(a="1", b="of the package")
        (self.top / "a").chmod(0o600)
        self.apply(sections=c)
        self.apply(sections=a + b + c)
        self.apply(a="2")
        self.assertEqual(self.apply("--remove-files", sections=c), ["restore b h1"])
        self.expect(b="of the package", c="1")
        self.revert()
        self.expect(a="2", b="1", c="1")
        self.assertEqual((self.top / "a").stat().st_mode & 0o777, 0o600)
        self.apply("--remove-files")
        self.apply(c="2")
        self.revert()
        self.expect(b="of the package", c="1")
        self.revert("1")
        self.expect(a="1", b="of the package", c="1")

    def test_a_section_wins_over_a_tree_where_it_is_on(self):
        other = self.join("h2")
        self.lab.write({"hosts/h2.yaml": "web: {own: true}", "web/files/own": "own"})
        self.apply(sections=TREE + "mode = 0640\n[file a]\ncopy = own\ndest = TOP/a\nwhen = /web/own\n")
        self.expect(a="1", b="1", c="1")
        self.expect(other, a="own", b="1", c="1")
        self.assertEqual((other / "a").stat().st_mode & 0o777, 0o640)
        self.apply(sections=TREE)
        self.expect(other, a="1", b="1", c="1")

    def test_a_link_in_a_tree_is_never_followed(self):
        outside, link = pathlib.Path(self.lab.folder, "outside"), self.lab.site / "web/files/t/0"
        outside.mkdir()
        link.symlink_to(outside)
        self.apply(sections=TREE + "mode = 0600\n")
        self.assertEqual(os.readlink(self.top / "0"), str(outside))
        link.unlink()
        self.lab.write({"web/files/t/0/inner": "1"})
        self.assertIn("would become a directory", self.lab.apply(code=REFUSED))
        self.assertEqual(list(outside.iterdir()), [])

    def test_sets_choose_their_entries(self):
        common = "each = /web/all\nname = id\ndest = TOP/{{.name}}\n"
        self.by_hand(y="by hand")
        self.lab.write({"values.yaml": "web: {all: [{id: x}, {id: y, state: absent}, {id: z, state: present, enabled: yes}]}"})
        self.apply(sections=f"[files on]\n{common}copy = t/a\nwhen = .state != absent\n"
                            f"[files off]\n{common}absent = yes\nwhen = .state == absent\n")
        self.expect(x="1", z="1")
        self.apply(sections=f"[files on]\n{common}copy = t/a\nwhen = .enabled\n")
        self.expect(z="1")
        for wrong in ".", ".state ==", ".state = absent", '.state == "absent"', ".a.b", ".a and .b":
            self.site(f"[files on]\n{common}copy = t/a\nwhen = {wrong}\n")
            self.assertIn(".FIELD == WORD", self.lab.apply(code=2))
