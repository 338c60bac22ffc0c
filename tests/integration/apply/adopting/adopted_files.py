"""adopt: what it copies arrives unchanged, and what it rejects leaves no trace."""

import base64
import json
import os
import pathlib
import random
import shutil
import socket
import struct
import unittest
from unittest import mock

import machine
from cluster import program
from site_folder import MISTAKE, SiteFolder, write_files
from site_lab import SiteLab

PIECES = ["a", "B", ".", "-", " ", "\t", " #", " ;", ",", "=", "[", "]", "'", "\\", "$(x)", "%s", "*", "}}", "ü", "\u00a0", "\u201c", ".yaml", "conf.d"]
TEXTS = [b"", b"\n", b"no", b"007", b"null", b"1.50\n", b"{{value}}", b"\xef\xbb\xbfa\r\n", b"-----BEGIN PRIVATE KEY-----\nx"]


def state_of(top):
    def describe(path):
        st = path.lstat()
        if path.is_symlink():
            return os.readlink(path)
        return oct(st.st_mode), st.st_uid, st.st_gid, path.is_file() and path.read_bytes()

    return {str(p): describe(p) for p in (top, *top.rglob("*"))}


def grow(chance, directory, depth):
    """Each directory gets at least a file."""
    directory.mkdir()
    directory.chmod(chance.choice((0o755, 0o755, 0o755, 0o750, 0o711)))
    for i in range(chance.randint(1, 9)):
        odd = ["".join(chance.choices(PIECES, k=chance.randrange(3))) for _ in range(2)]
        path, kind = directory / str(i).join(odd), chance.random() if i else 1
        if kind < 0.3 and depth:
            grow(chance, path, depth - 1)
        elif kind < 0.5:
            path.symlink_to(chance.choice(("..", path.name, "/nowhere/" + odd[0])))
        else:
            path.write_bytes(chance.choice((chance.choice(TEXTS), chance.randbytes(chance.randrange(3000)))))
            path.chmod(chance.choice((0o644, 0o644, 0o644, 0o755, 0o444, 0o640, 0o600)))
            os.chown(path, *chance.choice(((0, 0), (0, 0), (1, 2), (54321, 54321))))


class RandomTrees(unittest.TestCase):
    @machine.needs("root")
    def test_they_stay_untouched_and_arrive_equal_on_a_new_host(self):
        chance = random.Random(int(os.environ.get("DECREE_SEED", 1)))
        with SiteLab() as lab:
            top = pathlib.Path(lab.folder, "etc")
            top.mkdir()
            shutil.rmtree(lab.site)
            for i in range(20):
                grow(chance, top / f"tree {i}", 3)
            (top / "single.ini").write_text("alone")
            before, inodes = state_of(top), {p: p.lstat().st_ino for p in top.rglob("*")}
            for source in top.iterdir():
                self.assertNotIn("left out", lab.run("adopt", str(source), str(lab.site)))
            secrets = "--secrets", f"{lab.site}-secrets"
            lab.run("check", str(lab.site), "--strict", *secrets)
            old, = lab.join("old")
            lab.apply("--strict", *secrets)
            self.assertEqual({p: p.lstat().st_ino for p in top.rglob("*")}, inodes)
            old.stop()
            shutil.rmtree(top)
            top.mkdir()
            lab.join("new")
            shutil.rmtree(lab.site)
            lab.run("site", "export", str(lab.site))
            self.assertIn("Version 1 is unchanged", lab.apply())
            self.assertEqual(state_of(top).items() ^ before.items(), set())


class Applies(unittest.TestCase):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.lab = self.enterContext(SiteLab())
        self.top = pathlib.Path(self.lab.folder, "etc")
        shutil.rmtree(self.lab.site)

    def adopt(self, path):
        return json.loads(self.lab.run("adopt", str(self.top / path), str(self.lab.site), "-o", "json"))["service"]

    def test_each_change_says_that_nothing_loads_it_until_the_user_decides(self):
        def is_named(files):
            write_files(self.lab.site, files)
            return "untested web/shop: nothing loads its files" in self.lab.apply(*flags)

        write_files(self.top, {"shop/a": "1", "shop/key": "hunter22", "blog/a": "1"})
        (self.top / "shop/key").chmod(0o600)
        self.adopt("shop")
        self.adopt("blog")
        self.lab.join("web1")
        flags = "--strict", "--secrets", f"{self.lab.site}-secrets"
        conf = (self.lab.site / "web/conf.d/shop.conf").read_text()
        self.assertIn("web/conf.d/shop.conf:3: note: nothing loads", self.lab.run("check", str(self.lab.site), *flags))
        self.assertTrue(is_named({}))
        self.assertTrue(is_named({"web/files/shop/a": "2"}))
        self.assertTrue(is_named({f"{flags[2]}/private/web/shop/key": "hunter23"}))
        self.assertFalse(is_named({"web/files/blog/a": "2"}))
        for decided in conf.replace("# reload = ?", "#"), conf.replace("[service]", "[service]\nreload = true"):
            self.assertFalse(is_named({"web/conf.d/shop.conf": decided, "web/files/shop/a": str(len(decided))}))
            self.assertNotIn("shop.conf", self.lab.run("check", str(self.lab.site), *flags))

    def test_equal_stems_do_not_collide_and_the_plan_is_short(self):
        files = "a/config.yml", "a/config.ini", "b/config.yml", "c/config.yml"
        write_files(self.top, {path: path for path in (*files, *(f"config/{i}/x" for i in range(30)))})
        self.assertEqual([self.adopt(path) for path in (*files, "config")], ["config", "config-ini", "config-yml", "c-config-yml", "etc-config"])
        write_files(self.top, {"config/7/x": "edited"})
        self.lab.join("web1")
        self.assertEqual(len(json.loads(self.lab.apply("--dry-run", "-o", "json"))["files"]), 40)
        told = self.lab.apply()
        self.assertEqual([line for line in told.splitlines() if "files/etc-config" in line], ["add      web/files/etc-config/  (30 files)"])
        self.assertIn("1 file changes on 1 of 1 host.", told)
        self.assertIn(f"differs  {self.top}/config/7/x", told)
        self.assertEqual([(self.top / path).read_text() for path in files], list(files))


class SourceCase(unittest.TestCase):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.site = SiteFolder(self)
        self.source = self.site.folder / "shop"
        write_files(self.source, {"public": "1", "private": "hunter22"})
        (self.source / "private").chmod(0o600)

    def rejects(self, cause, source, *flags):
        before = state_of(self.site.folder)
        self.assertIn(cause, self.site.run("adopt", source, *flags, code=MISTAKE))
        self.assertEqual(state_of(self.site.folder), before)


# Runs the script on this machine, or prints a prepared answer.
SSH = """#!/bin/sh
script=$(cat)
case $script in *decree-login*) echo decree-login=0 ;; *) cat "$0.answer" 2>/dev/null || sh -c "$script" ;; esac
"""


def entry(path, contents="x", **more):
    return {"path": base64.b64encode(path.encode()).decode(), "mode": 0o755, "contents": base64.b64encode(contents.encode()).decode(), **more}


class Answers(SourceCase):
    def setUp(self):
        super().setUp()
        self.bin = self.site.folder / "bin"
        write_files(self.bin, {"ssh": SSH})
        (self.bin / "ssh").chmod(0o755)
        (self.bin / "decree").symlink_to(program("decree"))
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{self.bin}:{os.environ['PATH']}"))

    def answer(self, files, dirs=("/etc/a",), **more):
        record = entry(dirs[0], host="web1", dirs=[entry(path) for path in dirs], files=files, **more)
        (self.bin / "ssh.answer").write_text(f"Welcome\ndecree-survey={json.dumps(record)}\n")

    @machine.needs("root")
    def test_a_server_gives_the_same_site_as_this_machine(self):
        def adopt(host):
            shutil.rmtree(self.site.site, ignore_errors=True)
            shutil.rmtree(f"{self.site.site}-secrets", ignore_errors=True)
            return [self.site.run("adopt", f"{host}{path}") for path in sorted(self.source.iterdir())], state_of(self.site.folder)

        chance = random.Random(int(os.environ.get("DECREE_SEED", 1)))
        for i in range(8):
            grow(chance, self.source / f"it's $(tree) {i}", 3)
        self.assertEqual(adopt("ann@[::1]:"), adopt(""))

    def test_no_entry_leaves_the_service(self):
        for path in "/etc/a/../../../../x", "/etc/a/..", "/etc/ab", "/etc/a", "x", "", "/etc/a//x", "/etc/a/.git", "/etc/a/x{{link}}", "/etc/a/l/x", "/etc/a/l":
            self.answer([entry("/etc/a/l", str(self.source), link=True), entry(path)])
            self.rejects("invalid entry", "localhost:/etc/a")
        for dirs in ["/etc/.."], ["/etc/a", "/etc/a/.."], ["/etc/a", "/root"], ["/etc/a", "/etc/a/l"]:
            self.answer([entry("/etc/a/l", str(self.source), link=True), entry(f"{dirs[-1]}/x")], dirs)
            self.rejects("invalid entry", "localhost:/etc/a")

    def test_no_text_adds_a_line_to_the_service(self):
        text = "a\n[file x]\x1b"
        self.answer([entry("/etc/a/x")], users={"0": text}, program={"notes": [text], "check": {"line": text, "failure": text}})
        self.rejects("leads to /etc/a; name that path", "localhost:/etc/b")
        told = self.site.run("adopt", "localhost:/etc/a")
        self.assertNotRegex(told + (self.site.site / "web/conf.d/a.conf").read_text(), r"\x1b|\n\[file x")

    def test_mistakes_leave_no_trace(self):
        self.rejects("with an absolute path", "localhost:etc")
        self.rejects("not a host for ssh", "a;b:/etc")
        (self.bin / "ssh.answer").write_text('decree-survey={"path": "')
        self.rejects("incomplete", "localhost:/etc/a")


class Guards(SourceCase):
    def test_it_names_what_it_leaves_out(self):
        odd = ["public~", "public.bak", ".git/config", "a\nb", "{{a}}", "x" * 250, os.fsdecode(b"\xff"), "setuid", "'\""]
        write_files(self.source, dict.fromkeys(odd, "1"))
        (self.source / "setuid").chmod(0o4755)
        (self.source / "'\"").chmod(0o755)
        (self.source / "empty").mkdir()
        os.mkfifo(self.source / "pipe")
        report = json.loads(self.site.run("adopt", self.source, "-o", "json"))
        self.assertEqual((report["files"], len(report["left_out"])), (2, len(odd) + 2))
        self.assertEqual(os.listdir(self.site.site / "web/files/shop"), ["public"])
        self.assertEqual(os.stat(report["secrets"]).st_mode & 0o777, 0o700)

    def test_it_names_permissions_that_a_site_cannot_hold(self):
        self.source.chmod(0o1777)
        self.site.folder.chmod(0o750)
        told = self.site.run("adopt", self.source)
        self.assertIn("shop: only its set-id or sticky bit", told)
        self.assertIn(f"cannot enter {self.site.folder},", told)
        self.assertNotIn("0777", (self.site.site / "web/conf.d/shop.conf").read_text())

    def test_it_names_an_acl(self):
        readers = b"".join(struct.pack("<HHI", tag, 4, os.getuid()) for tag in (1, 2, 4, 16, 32))
        try:
            os.setxattr(self.source / "public", "system.posix_acl_access", struct.pack("<I", 2) + readers)
        except OSError:
            self.skipTest("needs ACLs")
        self.assertIn("public: only its ACL", self.site.run("adopt", self.source))

    def test_it_adds_to_a_site_for_several_clusters(self):
        self.site.write({"site.conf": "clusters = a, b\n", "clusters/a.yaml": "x: 1", "clusters/b.yaml": "x: 2"})
        self.assertRegex(self.site.run("adopt", self.source), r"decree plan ")

    def test_an_encrypted_file_arrives_as_it_is(self):
        text, out = "$ANSIBLE_VAULT;1.1;AES256\n3031\n", self.site.folder / "out"
        (self.source / "private").write_text(text)
        self.site.run("adopt", self.source, "--group", "lb")
        self.site.run("render", "--host", "a", "--group", "lb", "--out", out, "--secrets", f"{self.site.site}-secrets")
        self.assertEqual(pathlib.Path(f"{out}{self.source}/private").read_text(), text)

    def test_it_only_appends_to_the_settings(self):
        self.site.write({"site.conf": "bake = 1s".encode("utf-16")})
        self.rejects("UTF-16", self.source)
        conf = b"\xef\xbb\xbf# ours\r\nmax_failures = 1"
        self.site.write({"site.conf": conf}).run("adopt", self.source, "--group", "lb")
        self.assertEqual((self.site.site / "site.conf").read_bytes(), conf + b"\r\nsecret = /private/lb/shop/\r\n")

    def test_it_knows_the_files_of_other_services(self):
        own_file = f"{socket.gethostname()}.id"
        write_files(self.source, {own_file: "1"})
        self.site.write({"values.yaml": "web: {a: 1}\n", "web/templates/t": '{{getv "/web/a"}}', "web/conf.d/shop.conf": "".join(
            f"[file f{i}]\nsrc = t\ndest = {self.source}/{name}\n" for i, name in enumerate(("public", "{{.host}}.id")))})
        report = json.loads(self.site.run("adopt", self.source, "-o", "json"))
        self.assertEqual(report["service"], "shop-files")
        self.assertCountEqual([row["path"] for row in report["left_out"]], [f"{self.source}/public", f"{self.source}/{own_file}"])

    def test_it_overwrites_nothing(self):
        self.rejects("No such file", self.source / "missing")
        self.rejects("overlaps", self.site.folder)
        self.rejects("not a valid name for a group", self.source, "--group", "../x")
        self.site.write({"web/templates/shop/private.tmpl": "ours"})
        self.rejects("private.tmpl exists", self.source)
        self.site.write({"web/templates/shop/private.tmpl": None}).run("adopt", self.source)
        before = state_of(self.site.folder)
        for source in self.source, self.source / "public":  # a second adoption needs the store, to compare with the live version
            self.assertIn("the service shop has this path", self.site.run("adopt", source, code=3))
        self.assertEqual(state_of(self.site.folder), before)

    def test_it_rejects_a_directory_past_the_limits(self):
        os.truncate(self.source / "private", 2 << 20)
        self.rejects("a secret has at most", self.source)
        os.truncate(self.source / "private", 33 << 20)
        self.rejects("32 MiB", self.source)
        write_files(self.source, {"private": None, **{f"{i}/file": "" for i in range(501)}})
        self.rejects("500 directories", self.source)
