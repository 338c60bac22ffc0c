"""Runs the cases of a module for ctest. It notes each skipped case for the end of tests/run, and
exits with 77 if no case has run.

    run_cases.py MODULE DIRECTORY_FOR_NOTES
"""

import os
import pathlib
import sys
import unittest

SKIPPED = 77


class Result(unittest.TextTestResult):
    n_passed = 0

    def addSuccess(self, test):
        super().addSuccess(test)
        self.n_passed += 1


class Runner(unittest.TextTestRunner):
    resultclass = Result


def main(module, notes):
    choice = ["-k", os.environ["DECREE_CASE"]] if os.environ.get("DECREE_CASE") else []
    result = unittest.main(None, argv=["unittest", "-v", module, *choice], testRunner=Runner, exit=False).result
    os.makedirs(notes, exist_ok=True)
    pathlib.Path(notes, module).write_text("".join(f"{test.id()}: {why}\n" for test, why in result.skipped))
    if not result.wasSuccessful():
        return 1
    return 0 if result.n_passed else SKIPPED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
