"""Copies, trees, links and absent files."""

import os
import pathlib
import pwd
import random
import resource
import subprocess
import unittest

import machine
from cluster import end_process, until
from site_lab import LIMIT_S, REFUSED, SiteLab

BINARY = b"\x89PNG\r\n\0{{"


def contents(top):
    return {str(p.relative_to(top)): os.readlink(p) if p.is_symlink() else p.read_bytes()
            for p in top.rglob("*") if p.is_symlink() or p.is_file()}


class Plain(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.top = f"{self.lab.folder}/{{{{.host}}}}/etc"

    def join(self, *names):
        tops = [pathlib.Path(agent.dir, "etc") for agent in self.lab.join(*names)]
        for top in tops:
            top.mkdir()
        return tops

    def service(self, sections, files=None):
        """Its check and its reload read all files, through links too."""
        self.lab.write({"web/conf.d/app.conf":
                        f"[service]\nshell = yes\ncheck = ! grep -Rs bad {self.top}\n"
                        f"reload = echo main >>{self.top}.seen; ! grep -Rs deadly {self.top}\n" +
                        sections.replace("TOP", self.top), **{f"web/files/{k}": v for k, v in (files or {}).items()}})

    @machine.needs("trials")
    def test_all_kinds_have_check_canary_and_revert(self):
        lab, tops = self.lab, self.join("a", "b")
        for top in tops:
            (top / "default").write_text("of the package")
        self.service("[file c]\ncopy = c\ndest = TOP/c\n", {"c": "one"})
        lab.apply("--strict")
        first = contents(tops[0])
        sections = ("[file c]\ncopy = c\ndest = TOP/c\n[file l]\nlink = c\ndest = TOP/l\n"
                    "[file d]\nabsent = yes\ndest = TOP/default\n[tree t]\nsrc = www\ndest = TOP/www\n")
        self.service(sections, {"www/index": "page", "www/img/a.png": BINARY, "www/.well-known/x": ""})
        lab.apply("--strict")
        good = {"c": b"one", "l": "c", "www/index": b"page", "www/img/a.png": BINARY, "www/.well-known/x": b""}
        self.assertEqual([contents(top) for top in tops], [good] * 2)

        pathlib.Path(lab.folder, "outside").write_text("bad")
        for change in ((sections, {"www/new/page": "bad"}), (sections, {"www/new/page": "deadly"}),
                       (sections.replace("link = c", f"link = {lab.folder}/outside"), {"www/new/page": None})):
            self.service(*change)
            lab.apply(code=REFUSED)
            self.assertEqual([contents(top) for top in tops], [good] * 2)
            self.assertFalse(any((top / "www/new").exists() for top in tops))

        self.service(sections, {"www/index": None})
        lab.apply("--strict")
        self.assertFalse(any((top / "www/index").exists() for top in tops))
        lab.run("rollback", "1", "--strict")
        self.assertEqual([contents(top) for top in tops], [first] * 2)

    @machine.needs("trials")
    def test_a_set_copies_a_file_for_each_name(self):
        top, = self.join("a")
        self.service("[files rules]\neach = /rules\ncopy = rules/{{.name}}.yaml\ndest = TOP/{{.name}}.yml\n",
                     {"rules/disk.yaml": "{{ $labels }}", "rules/load.yaml": BINARY, "rules/spare.yaml": "spare"})
        self.lab.write({"values.yaml": "rules: {disk: 1, load: 1}\n"})
        self.lab.apply()
        self.lab.write({"web/files/rules/disk.yaml": "new"})
        self.lab.apply()
        self.assertEqual(contents(top), {"disk.yml": b"new", "load.yml": BINARY})
        self.lab.run("put", "/rules/spare", "1", "--wait")
        self.assertIn("no file web/files/rules/typo.yaml for 'typo'", self.lab.run("put", "/rules/typo", "1", "--wait", code=REFUSED))
        self.assertEqual(contents(top), {"disk.yml": b"new", "load.yml": BINARY, "spare.yml": b"spare"})
        self.lab.write({"web/hosts/a/rules/disk.yaml": "own"})
        self.assertIn("a host has its own copy", self.lab.run("check", str(self.lab.site), code=2))

    def test_a_file_may_have_its_own_reload(self):
        self.join("a")
        for files, seen in (({"a": "1", "b": "1"}, "own main"), ({"a": "2"}, "main"), ({"b": "2"}, "own")):
            pathlib.Path(self.lab.folder, "a/etc.seen").unlink(missing_ok=True)
            self.service("[file a]\ncopy = a\ndest = TOP/a\n"
                         "[file b]\ncopy = b\ndest = TOP/b\nreload = echo own >>TOP.seen\n", files)
            self.lab.apply("--strict")
            self.assertEqual(self.lab.files("etc.seen")[0].split(), seen.split())

    def test_a_file_without_a_reload_runs_no_other(self):
        top, = self.join("a")
        self.lab.write({"web/conf.d/app.conf": f"[file a]\ncopy = a\ndest = {self.top}/a\n"
                        f"[file b]\ncopy = b\ndest = {self.top}/b\nreload = mktemp {self.top}/reload.XXX\n", "web/files/b": ""})
        for text in "12":
            self.lab.write({"web/files/a": text})
            self.lab.apply("--strict")
        self.assertEqual(((top / "a").read_text(), len(list(top.glob("reload*")))), ("2", 1))

    @machine.needs("trials")
    def test_a_tree_moves_with_or_without_its_files(self):
        top, = self.join("a")
        for name, words, wanted in (("x", (), "x"), ("y", ("--keep-files",), "xy"), ("z", (), "xz")):
            self.service(f"[tree t]\nsrc = t\ndest = TOP/{name}\n", {"t/f": ""})
            self.lab.apply("--strict", *words)
            self.assertEqual(sorted(contents(top)), [f"{n}/f" for n in wanted])

    @machine.needs("trials")
    def test_a_directory_gets_its_mode_whichever_file_comes_first(self):
        top, = self.join("a")
        sections = "[file a]\ncopy = c\ndest = TOP/d/conf/a\nmkdir = yes\n[file k]\ncopy = c\ndest = TOP/d/key\ndir_mode = 0700\n"
        self.service(sections, {"c": "deadly"})
        self.lab.apply(code=REFUSED)
        self.assertEqual(list(top.iterdir()), [])
        self.service(sections, {"c": "good"})
        self.lab.apply("--strict")
        self.assertEqual([(top / path).stat().st_mode & 0o777 for path in ("d", "d/conf")], [0o700, 0o755])

    def test_no_user_keeps_a_removed_key_or_stops_the_others(self):
        def apply(users, *words):
            lab.write({"values.yaml": f"web: {{users: {{{users}}}}}\n"})
            lab.store.attempt("apply", str(lab.site), "--yes", "--no-plan", "--write-first", "--wait-timeout=40s", *words)

        lab, (top,) = self.lab, self.join("a")
        self.service("[files keys]\neach = /web/users\nsrc = key\ndest = TOP/{{.name}}/keys\nmkdir = yes\non_error = skip\n")
        lab.write({"web/templates/key": "{{.value}}"})
        apply("a: 1, b: 1, c: 1, d: 1")
        (top / "a/.keys.decree-stage").write_text("planted")
        (top / "b/.keys.decree-stage").mkdir()
        (top / "c/.keys.decree-stage").mkdir()
        apply("c: 2, d: 2")
        self.assertEqual(contents(top), {"b/keys": b"1", "c/keys": b"1", "d/keys": b"2"})
        self.assertIn("partial", lab.store.attempt("agent", "status").stdout)
        (top / "b/.keys.decree-stage").rmdir()
        apply("d: 3")
        self.assertEqual(contents(top), {"c/keys": b"1", "d/keys": b"3"})

    def test_a_set_has_more_directories_than_the_agent_had_descriptors(self):
        top, = self.join("a")
        resource.prlimit(self.lab.agents[0].process.pid, resource.RLIMIT_NOFILE, (128, 4096))
        self.lab.write({"web/conf.d/app.conf": f"[files s]\neach = /web/s\nsrc = app\ndest = {self.top}/{{{{.name}}}}/f\nmkdir = yes\n",
                        "web/templates/app": "", "values.yaml": f"web: {{s: {list(range(150))}}}\n"})
        self.lab.apply("--strict")
        self.assertEqual(len(contents(top)), 150)

    @machine.needs("trials")
    def test_copies_up_to_their_limit_are_checked_and_more_are_refused(self):
        top, = self.join("a")
        sections = [f"[file f{i}]\ncopy = big\ndest = TOP/f{i}\n" for i in range(16)]
        self.service("".join(sections), {"big": "x" * 4_190_000})
        self.assertRegex(self.lab.apply(code=2), r"web/conf.d/app.conf:50: .* 60 MiB")
        self.assertEqual((self.lab.versions(), contents(top)), ([], {}))
        self.service("".join(sections[:15]), {"big": "bad\n" + "x" * 4_190_000})
        self.lab.apply("--dry-run", code=REFUSED)

    def test_a_large_group_arrives_and_comes_back(self):
        top, = self.join("a")
        versions = [{f"big/{i}": random.Random(i + seed).randbytes(1 << 20) for i in range(7)} for seed in (0, 100)]
        for files in versions:
            self.lab.write({"web/conf.d/app.conf": f"[tree t]\nsrc = big\ndest = {self.top}/big\n",
                            **{f"web/files/{name}": data for name, data in files.items()}})
            self.lab.apply("--strict")
            self.assertTrue(contents(top) == files)
        self.lab.run("rollback", "--yes", "--strict")
        self.assertTrue(contents(top) == versions[0])
        self.lab.run("site", "export", f"{self.lab.folder}/copy")
        self.assertTrue(contents(pathlib.Path(self.lab.folder, "copy/web/files")) == versions[0])

    @machine.needs("root")
    @machine.needs("trials")
    def test_the_owner_of_a_directory_cannot_lead_the_agent_elsewhere(self):
        lab, (top,), nobody = self.lab, self.join("a"), pwd.getpwnam("nobody").pw_uid
        self.service("[files keys]\neach = /web/users\nsrc = key\ndest = TOP/{{.name}}/.ssh/keys\n"
                     "owner = {{.name}}\nmode = 0600\ndir_mode = 0700\n")
        lab.write({"web/templates/key": "{{.value}}", "values.yaml": "web: {users: {nobody: one}}\n"})
        lab.apply("--strict")
        ssh, victim = top / "nobody/.ssh", pathlib.Path(lab.folder, "victim")
        self.assertEqual([(p.stat().st_uid, p.stat().st_mode & 0o777) for p in (ssh, ssh / "keys")],
                         [(nobody, 0o700), (nobody, 0o600)])
        victim.mkdir()
        (victim / "keys").write_text("of root")
        lab.write({"values.yaml": "web: {users: {nobody: two}}\n"})
        for link, target in ((ssh / "keys", victim / "keys"), (ssh, victim)):
            link.rename(f"{link}.old")
            link.symlink_to(target)
            os.lchown(link, nobody, -1)
            lab.store.attempt("apply", str(lab.site), "--yes", "--repair", "--wait-timeout=5s")
            self.assertEqual((contents(victim), (victim / "keys").stat().st_uid), ({"keys": b"of root"}, 0))

    @machine.needs("trials")
    def test_a_dest_that_cannot_be_written_fails_the_plan(self):
        top, = self.join("a")
        (top / "directory").mkdir()
        for dest in ("TOP/missing/c", "TOP/directory", "/proc/c"):
            self.service(f"[file c]\ncopy = c\ndest = {dest}\n", {"c": "one"})
            self.assertIn(dest.replace("TOP", ""), self.lab.apply("--dry-run", code=REFUSED))

    def test_a_file_system_without_exchange_and_hard_links(self):
        lab, (top,) = self.lab, self.join("a")
        log = pathlib.Path(lab.folder, "strace")
        with subprocess.Popen(["strace", "-f", "-o", log, "-e", "trace=renameat2,linkat",
                               "-e", "inject=renameat2:error=EINVAL", "-e", "inject=linkat:error=EPERM",
                               "-p", str(lab.agents[0].process.pid)], stderr=subprocess.PIPE) as tracer:
            try:
                if b"attached" not in tracer.stderr.readline():
                    self.skipTest("may not trace the agent")
                for text, code, wanted in (("one", 0, b"one"), ("two", 0, b"two"), ("deadly", REFUSED, b"two")):
                    lab.write({"web/conf.d/app.conf": f"[service]\nreload = grep -v deadly {self.top}/c\n"
                               f"[file c]\ncopy = c\ndest = {self.top}/c\n", "web/files/c": text})
                    lab.apply(code=code)
                    until(LIMIT_S, "the file, and no other", lambda w=wanted: contents(top) == {"c": w})
            finally:
                end_process(tracer)
        self.assertRegex(log.read_text(), "linkat.*INJECTED")
