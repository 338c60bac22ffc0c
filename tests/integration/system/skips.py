"""tests/run on a small project: with CI=true, only a listed skip passes."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from cluster import TOP

PROJECT = """cmake_minimum_required(VERSION 4.4)
project(small NONE)
enable_testing()
add_test(NAME small COMMAND sh ${CMAKE_SOURCE_DIR}/script WORKING_DIRECTORY ${CMAKE_SOURCE_DIR})
set_tests_properties(small PROPERTIES LABELS quick SKIP_RETURN_CODE 77)
"""
CASES = """import unittest
class Cases(unittest.TestCase):
    def test_passes(self):
        pass
    def test_skips(self):
        self.skipTest("needs systemd")
"""
SKIPS_A_CASE = f"PYTHONPATH=. {sys.executable} {TOP}/tests/integration/lib/run_cases.py cases"


class Skips(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for path in "tests/run", "tests/count-skipped", "packaging/compile":
            (self.top / path).parent.mkdir(exist_ok=True)
            shutil.copy(f"{TOP}/{path}", self.top / path)
        (self.top / "packaging/install-dependencies").symlink_to(shutil.which("true"))
        (self.top / "CMakeLists.txt").write_text(PROJECT)
        (self.top / "cases.py").write_text(CASES)

    def expect(self, code, words, script, allowed="", ci="true"):
        (self.top / "script").write_text(script)
        (self.top / "tests/allowed-skips").write_text(allowed)
        done = subprocess.run([self.top / "tests/run"], env={"PATH": os.environ["PATH"], "CI": ci},
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done)
        self.assertIn(words, done.stdout)

    def test_a_skipped_case_fails_only_in_ci(self):
        self.expect(0, "1 skipped: needs systemd (small)", SKIPS_A_CASE, ci="")
        self.expect(1, "permits a skip: small needs systemd", SKIPS_A_CASE)

    def test_the_list_must_name_both_test_and_reason(self):
        self.expect(0, "1 skipped", SKIPS_A_CASE, "# why\n\nsmall  needs *d\n")
        self.expect(1, "FAILED", SKIPS_A_CASE, "small needs root\nlarge needs systemd\n")

    def test_a_silent_skip_fails_its_own_run(self):
        self.expect(1, "small gives no reason", "exit 77")
        self.expect(0, "Skipped on this machine: nothing", "true")

    def test_a_listed_skip_hides_no_failure(self):
        self.expect(8, "1 skipped", f"{SKIPS_A_CASE}; false", "small *")


if __name__ == "__main__":
    unittest.main()
