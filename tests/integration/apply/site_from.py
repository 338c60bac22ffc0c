"""site init --from: what it copies arrives unchanged, and what it rejects leaves no trace."""

import json
import os
import pathlib
import random
import shutil
import struct
import unittest

import machine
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
                self.assertNotIn("left out", lab.run("site", "init", str(lab.site), "--from", str(source)))
            secrets = "--secrets", f"{lab.site}-secrets"
            lab.run("site", "check", str(lab.site), "--strict", *secrets)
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


class Guards(unittest.TestCase):
    def setUp(self):
        self.addCleanup(os.umask, os.umask(0o022))
        self.site = SiteFolder(self)
        self.source = self.site.folder / "shop"
        write_files(self.source, {"public": "1", "private": "hunter22"})
        (self.source / "private").chmod(0o600)

    def rejects(self, cause, source, *flags):
        before = state_of(self.site.folder)
        self.assertIn(cause, self.site.run("init", "--from", source, *flags, code=MISTAKE))
        self.assertEqual(state_of(self.site.folder), before)

    def test_it_names_what_it_leaves_out(self):
        odd = ["public~", "public.bak", ".git/config", "a\nb", "{{a}}", "x" * 250, os.fsdecode(b"\xff"), "setuid", "'\""]
        write_files(self.source, dict.fromkeys(odd, "1"))
        (self.source / "setuid").chmod(0o4755)
        (self.source / "'\"").chmod(0o755)
        (self.source / "empty").mkdir()
        os.mkfifo(self.source / "pipe")
        report = json.loads(self.site.run("init", "--from", self.source, "-o", "json"))
        self.assertEqual((report["files"], len(report["left_out"])), (2, len(odd) + 2))
        self.assertEqual(os.listdir(self.site.site / "web/files/shop"), ["public"])
        self.assertEqual(os.stat(report["secrets"]).st_mode & 0o777, 0o700)

    def test_it_names_permissions_that_a_site_cannot_hold(self):
        self.source.chmod(0o1777)
        self.site.folder.chmod(0o750)
        told = self.site.run("init", "--from", self.source)
        self.assertIn("shop: only its set-id or sticky bit", told)
        self.assertIn(f"cannot enter {self.site.folder},", told)
        self.assertNotIn("0777", (self.site.site / "web/conf.d/shop.conf").read_text())

    def test_it_names_an_acl(self):
        readers = b"".join(struct.pack("<HHI", tag, 4, os.getuid()) for tag in (1, 2, 4, 16, 32))
        try:
            os.setxattr(self.source / "public", "system.posix_acl_access", struct.pack("<I", 2) + readers)
        except OSError:
            self.skipTest("needs ACLs")
        self.assertIn("public: only its ACL", self.site.run("init", "--from", self.source))

    def test_it_adds_to_a_site_for_several_clusters(self):
        self.site.write({"site.conf": "clusters = a, b\n", "clusters/a.yaml": "x: 1", "clusters/b.yaml": "x: 2"})
        self.assertRegex(self.site.run("init", "--from", self.source, "--to", "b"), r"decree plan \S+ --to b")

    def test_an_encrypted_file_arrives_as_it_is(self):
        text, out = "$ANSIBLE_VAULT;1.1;AES256\n3031\n", self.site.folder / "out"
        (self.source / "private").write_text(text)
        self.site.run("init", "--from", self.source, "--group", "lb")
        self.site.run("render", "--host", "a", "--group", "lb", "--out", out, "--secrets", f"{self.site.site}-secrets")
        self.assertEqual(pathlib.Path(f"{out}{self.source}/private").read_text(), text)

    def test_it_only_appends_to_the_settings(self):
        self.site.write({"site.conf": "bake = 1s".encode("utf-16")})
        self.rejects("UTF-16", self.source)
        conf = b"\xef\xbb\xbf# ours\r\nmax_failures = 1"
        self.site.write({"site.conf": conf}).run("init", "--from", self.source, "--group", "lb")
        self.assertEqual((self.site.site / "site.conf").read_bytes(), conf + b"\r\nsecret = /private/lb/shop/\r\n")

    def test_it_knows_the_files_of_other_services(self):
        write_files(self.source, {"web1.id": "1"})
        self.site.write({"values.yaml": "web: {a: 1}\n", "web/templates/t": '{{getv "/web/a"}}', "web/conf.d/shop.conf": "".join(
            f"[file f{i}]\nsrc = t\ndest = {self.source}/{name}\n" for i, name in enumerate(("public", "{{.host}}.id")))})
        report = json.loads(self.site.run("init", "--from", self.source, "-o", "json"))
        self.assertEqual(report["service"], "shop-files")
        self.assertEqual([row["path"] for row in report["left_out"]], [f"{self.source}/public"])
        self.assertEqual([row["path"] for row in report["other_owners"]], [f"{self.source}/web1.id"])

    def test_it_overwrites_nothing(self):
        self.rejects("No such file", self.source / "missing")
        self.rejects("overlaps", self.site.folder)
        self.rejects("no name for a group", self.source, "--group", "../x")
        self.site.write({"web/templates/shop/private.tmpl": "ours"})
        self.rejects("private.tmpl exists", self.source)
        self.site.write({"web/templates/shop/private.tmpl": None}).run("init", "--from", self.source)
        self.rejects("shop.conf exists", self.source)
        self.rejects("belongs to the service", self.source / "public")

    def test_it_rejects_a_directory_past_the_limits(self):
        os.truncate(self.source / "private", 2 << 20)
        self.rejects("a secret has at most", self.source)
        os.truncate(self.source / "private", 33 << 20)
        self.rejects("32 MiB", self.source)
        write_files(self.source, {"private": None, **{f"{i}/file": "" for i in range(501)}})
        self.rejects("500 directories", self.source)
