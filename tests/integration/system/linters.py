"""tests/lint/run on a small repository: each linter can fail, and only on new files."""

import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from cluster import TOP

MISTAKES = {
    "clang-format-22": ("a.c", "int  a;\n"),
    "clang-tidy-22": ("a.c", "int f(int a)\n{\n    return a == a;\n}\n"),
    "shellcheck": ("script", "#!/bin/sh\nrm $1\n"),
    "tests/lint/javascript": ("a.js", "alert(misspelled);\n"),
    "pyflakes3": ("tests/a.py", "import os\n"),
    "mypy": ("script", "#!/usr/bin/env python3\ndef f(a):\n    return a\n"),
}


def lint(path, text, released=None, exempt=""):
    """released: the path that the text had in the release."""
    with tempfile.TemporaryDirectory() as name:
        top = pathlib.Path(name)
        shutil.copytree(f"{TOP}/tests/lint", top / "tests/lint", ignore=shutil.ignore_patterns("node_modules"))
        (top / "tests/lint/node_modules").symlink_to(f"{TOP}/tests/lint/node_modules")
        for settings in ".clang-format", ".clang-tidy":
            shutil.copy(f"{TOP}/{settings}", top)
        (top / "tests/lint/exempt").write_text(exempt)
        (top / "compile_commands.json").write_text(
            json.dumps([{"directory": name, "file": "a.c", "command": "cc -fzero-init-padding-bits=all -c a.c"}]))
        if released:
            (top / released).write_text(text)
        subprocess.run("git init -q && git add . && git update-ref refs/tags/74807ed4 $(git write-tree)",
                       shell=True, cwd=top, check=True)
        if released:
            (top / released).unlink()
        (top / path).write_text(text)
        return subprocess.run([top / "tests/lint/run", top], capture_output=True, text=True, check=False)


class Linters(unittest.TestCase):
    def test_each_linter_objects_to_a_new_file_alone(self):
        for linter, (path, text) in MISTAKES.items():
            with self.subTest(linter):
                done = lint(path, text)
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"{linter} objects", done.stdout)
                self.assertEqual(lint(path, text, path, exempt=path).returncode, 0)

    def test_the_list_follows_a_move_and_takes_no_new_file(self):
        text = "import subprocess\n"
        self.assertEqual(lint("b.py", text, "a.py", exempt="b.py a.py").returncode, 0)
        for line in "b.py", "b.py .clang-format":
            self.assertIn("b.py is new", lint("b.py", text, exempt=line).stdout)
