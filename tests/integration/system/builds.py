"""The choices of a build: its commit, and the libraries that it can do without. Nothing is compiled."""

import os
import pathlib
import shutil
import tempfile
import unittest

from cluster import TOP
from outputs import must, run


class Builds(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_a_clone_and_its_archive_name_the_same_commit(self):
        def commit_of(top):
            return must("cmake", "-P", top / "base/commit.cmake")

        def git(*words):
            return must("git", "-C", self.folder, "-c", "user.name=test", "-c", "user.email=test@localhost", *words)

        for top in self.folder, self.folder / "copy":
            (top / "base").mkdir(parents=True)
            shutil.copy(f"{TOP}/base/commit.cmake", top / "base")
        shutil.copy(f"{TOP}/.gitattributes", self.folder)
        git("init")
        git("add", "base", ".gitattributes")
        git("commit", "-m", "first")
        head = git("rev-parse", "HEAD")[:12]
        git("archive", "--prefix=unpacked/", "-o", "source.tar", "HEAD")
        must("tar", "-xf", "source.tar", cwd=self.folder)
        self.assertEqual([commit_of(self.folder / top) for top in (".", "unpacked", "copy")],
                         [head, head, "unknown"])
        (self.folder / ".gitattributes").write_text("")
        self.assertEqual(commit_of(self.folder), head + "-modified")

    def test_the_programs_need_neither_cmocka_nor_ldns(self):
        known = self.folder / "pkgconfig"
        known.mkdir()
        for directory in reversed(must("pkg-config", "--variable", "pc_path", "pkg-config").split(":")):
            for file in pathlib.Path(directory).glob("*.pc"):
                if "cmocka" not in file.name and "ldns" not in file.name:
                    shutil.copy(file, known)
        env = {**os.environ, "PKG_CONFIG_LIBDIR": str(known)}
        configure = "cmake", "-S", TOP, "-B", self.folder / "build", "-G", "Ninja"

        self.assertIn("-DDECREE_GATEWAYS=OFF", run(*configure, env=env).stderr)
        must(*configure, "-DDECREE_GATEWAYS=OFF", env=env)
        commands = must("ninja", "-C", self.folder / "build", "-t", "commands", "all")
        self.assertIn("-o bin/decreed-agent", commands)
        self.assertNotRegex(commands, r"-c \S*\b(tests|gateways(?!/common))/\S*\.c\b")  # decree page needs the common part
        self.assertEqual(commands.count("-DDECREE_VERSION="), 1)
        self.assertNotEqual(run(*configure, "-DDECREE_TESTS=ON", env=env).returncode, 0)

    def install_toolchain(self, *options):
        """Installs into the test's folder, with a micromamba that downloads nothing."""
        specs = self.folder / "usr/local/lib/toolchain/gcc/lib/gcc/machine/16/specs"
        specs.parent.mkdir(parents=True, exist_ok=True)
        specs.touch()
        shutil.copy("/bin/true", self.folder / "micromamba")
        return run(f"{TOP}/packaging/install-toolchain", *options, self.folder, env={"PATH": f"{self.folder}:/usr/bin:/bin"})

    def test_the_toolchain_replaces_no_program_of_the_user(self):
        own = self.folder / "usr/local/bin/node"
        own.parent.mkdir(parents=True)
        own.write_text("mine")
        done = self.install_toolchain("--node")
        self.assertIn(f"{own} exists", done.stderr)
        self.assertEqual((done.returncode, own.read_text()), (2, "mine"))

    def test_the_toolchain_hides_the_node_of_the_system_only_on_request(self):
        programs = self.folder / "usr/local/bin"
        programs.mkdir(parents=True)
        for options, has_node in ([], False), (["--node"], True):
            self.install_toolchain(*options).check_returncode()
            self.assertTrue((programs / "cmake").is_symlink())
            self.assertEqual((programs / "node").is_symlink(), has_node)

    def test_each_program_names_its_version_and_its_commit(self):
        programs = pathlib.Path(os.environ["DECREE_BIN"])
        version = must("dpkg-parsechangelog", "-l", f"{TOP}/packaging/debian/changelog", "-S", "Version")
        lines = {name: f"{name} {version}\n" for name in (
            "decree", "decreed", "decreed-agent", "decreed-trial", "decree-dns", "decree-consul", "decree-zk")}
        lines["confd"] = f"confd 0.16.0 (Decree {version})\n"
        lines["consul-template"] = f"consul-template v0.42.1 (Decree {version})\n"
        for name, line in lines.items():
            with self.subTest(name):
                done = run(name, "--version", executable=programs / (name if "decree" in name else "decreed-agent"))
                self.assertEqual((done.returncode, done.stdout), (0, line))
                self.assertRegex(done.stderr, r"^commit [\w.+-]+\n" + (r"date (\d{4}-\d\d-\d\d|unknown)\n$" if name == "decree" else "$"))
