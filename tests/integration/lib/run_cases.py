"""Runs modules, classes or single cases for ctest. It prints the reason of each skipped case for the
end of tests/run, and exits with 77 if no case has run.

    run_cases.py NAME…
"""

import os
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


def main(*names):
    choice = ["-k", os.environ["DECREE_CASE"]] if os.environ.get("DECREE_CASE") else []
    result = unittest.main(None, argv=["unittest", "-v", *names, *choice], testRunner=Runner, exit=False).result
    for _, reason in result.skipped:
        print(f"skipped: {reason}")
    if not result.wasSuccessful():
        return 1
    return 0 if result.n_passed else SKIPPED


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
