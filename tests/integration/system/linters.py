"""tests/lint/run on a small repository: each linter can fail, and only on new files."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from cluster import TOP

MISTAKES = {
    "clang-format": ("a.c", "int  a;\n"),
    "clang-tidy": ("a.c", "int f(int a)\n{\n    return a == a;\n}\n"),
    "shellcheck": ("script", "#!/bin/sh\nrm $1\n"),
    "tests/lint/javascript": ("a.js", "alert(misspelled);\n"),
    "pyflakes3": ("tests/a.py", "import os\n"),
    "mypy": ("script", "#!/usr/bin/env python3\ndef f(a):\n    return a\n"),
}


def lint(path, text, released=None, exempt="", **variables):
    """released: the path that the text had in the release."""
    with tempfile.TemporaryDirectory() as name:
        top = pathlib.Path(name)
        shutil.copytree(f"{TOP}/tests/lint", top / "tests/lint")
        for settings in ".clang-format", ".clang-tidy", ".eslintrc.json":
            shutil.copy(f"{TOP}/{settings}", top)
        (top / "tests/lint/exempt").write_text(exempt)
        (top / "compile_commands.json").write_text(
            json.dumps([{"directory": name, "file": "a.c", "command": "cc -c a.c"}]))
        if released:
            (top / released).write_text(text)
        subprocess.run("git init -q && git add . && git update-ref refs/tags/74807ed4 $(git write-tree)",
                       shell=True, cwd=top, check=True)
        if released:
            (top / released).unlink()
        (top / path).write_text(text)
        return subprocess.run([top / "tests/lint/run", top], capture_output=True, text=True, check=False,
                              env={**os.environ, **variables})


class Linters(unittest.TestCase):
    def test_each_linter_objects_to_a_new_file_alone(self):
        for linter, (path, text) in MISTAKES.items():
            with self.subTest(linter):
                done = lint(path, text)
                if f"skipped: needs {linter}" in done.stdout:
                    self.skipTest(f"needs {linter} 14")
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"{linter} objects", done.stdout)
                self.assertEqual(lint(path, text, path, exempt=path).returncode, 0)

    def test_the_list_follows_a_move_and_takes_no_new_file(self):
        text = "import subprocess\n"
        self.assertEqual(lint("b.py", text, "a.py", exempt="b.py a.py").returncode, 0)
        for line in "b.py", "b.py .clang-format":
            self.assertIn("b.py is new", lint("b.py", text, exempt=line).stdout)

    def test_another_version_is_named_and_skipped_but_fails_in_ci(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        newer = pathlib.Path(folder, "clang-format")
        newer.write_text('#!/bin/sh\necho clang-format version 19.1.7; test "$1" = --version\n')
        newer.chmod(0o755)
        for ci, code in ("", 0), ("true", 1):
            done = lint("a.c", "\n", CI=ci, PATH=f"{folder}:{os.environ['PATH']}")
            self.assertEqual(done.returncode, code, done.stdout)
            self.assertIn("needs clang-format 14, and this machine has version 19.1.7", done.stdout)
