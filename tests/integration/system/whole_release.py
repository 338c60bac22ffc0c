"""packaging/release in a new clone of the commit HEAD, from a git URL. It compiles everything."""

import pathlib
import tempfile
import unittest

import machine
from cluster import TOP
from outputs import must, run


class WholeRelease(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone = self.folder / "clone"
        must("git", "clone", "--depth=1", f"file://{TOP}", self.clone)

    def test_a_modified_tree_and_a_forgotten_version_stop_it(self):
        lists = self.clone / "CMakeLists.txt"
        lists.write_text(lists.read_text().replace("project(decree VERSION ", "project(decree VERSION 99"))
        self.assertIn("Commit or stash", run(self.clone / "packaging/release").stderr)
        must("git", "-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "-am", "next", cwd=self.clone)
        self.assertIn("changelog does not begin with 99", run(self.clone / "packaging/release").stderr)
        self.assertFalse((self.clone / "build").exists())

    def test_all_files_come_from_the_commit(self):
        machine.require("mounts")
        (self.clone / "docs/untracked").touch()
        out = self.folder / "out"
        must("unshare", "--mount", self.clone / "packaging/release", out)

        checked = must("sha256sum", "--check", "SHA256SUMS", cwd=out).replace(": OK", "").split()
        self.assertCountEqual([*checked, "SHA256SUMS"], [file.name for file in out.iterdir()])
        self.assertEqual([len(list(out.glob(pattern))) for pattern in ("*_*.deb", "*-linux-*", "*-source.tar.gz", "*-image-*.tar")],
                         [7, 3, 1, 1])
        must("dpkg-deb", "-x", *out.glob("decreed_*.deb"), self.folder / "package")
        must("tar", "-xf", *out.glob("*-linux-*.tar.gz"), "--strip-components=1",
             f"--one-top-level={self.folder}/tarball")
        manual = {name for name in must("git", "ls-files", "docs", "*.md", cwd=self.clone).split()
                  if name.startswith("docs/") or "/" not in name}
        commit = must("git", "rev-parse", "HEAD", cwd=self.clone)[:12]
        for top in self.folder / "package/usr", self.folder / "tarball":
            self.assertEqual(run(top / "sbin/decreed", "--version").stderr, f"commit {commit}\n")
            shipped = top / "share/doc/decreed"
            self.assertEqual([name for name in manual if not (shipped / name).exists()], [])
            self.assertFalse((shipped / "docs/untracked").exists())
