"""A check that fails because of another service, or by chance, costs neither an edit nor a version."""

import pathlib
import subprocess
import unittest
from unittest import mock

import machine
from cluster import until
from site_lab import LIMIT_S, SiteLab

SERVICE = """[service]
shell = yes
check = cat TOP/NAME/*; cd TOP; . ./NAME.check
reload = true
settle = 0
[tree NAME]
src = NAME
dest = TOP/NAME
"""
AWAIT_APP = "until test -e go; do sleep 0.02; done"
LET_NEIGHBOUR_SWAP = "touch go; while test -e neighbour/old; do sleep 0.02; done"
FAIL_ONCE = "! mkdir failed"


@machine.needs("trials")
class DisturbedChecks(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def start(self):
        self.top = pathlib.Path(self.lab.join("h1")[0].dir)
        for name in "app", "neighbour":
            self.lab.write({f"web/conf.d/{name}.conf": SERVICE.replace("NAME", name).replace("TOP", str(self.top))})
        self.lab.write({f"web/files/{path}": "1" for path in ("app/a", "app/b", "neighbour/a", "neighbour/old")})
        self.set_checks(app="true", neighbour="true")
        self.lab.apply()

    def set_checks(self, **scripts):
        for name, script in scripts.items():
            (self.top / f"{name}.check").write_text(script)

    def edit(self):
        (self.top / "app/a").write_text("by hand")
        until(LIMIT_S, "the edit is reported", lambda: "edited" in self.lab.store.attempt("hosts").stdout)

    def change(self, files):
        """Returns the contents of the file that the version leaves alone."""
        self.lab.write({"web/files/app/b": "2", **files})
        self.lab.apply("--write-first", "--no-plan")
        self.assertEqual((self.top / "app/b").read_text(), "2")
        return (self.top / "app/a").read_text()

    def change_both(self, check):
        """The neighbour removes a file when this check lets it."""
        self.set_checks(app=check, neighbour=AWAIT_APP)
        return self.change({"web/files/neighbour/old": None})

    def change_between_listing_and_reading(self):
        return self.change_both(f"set -- neighbour/*; {LET_NEIGHBOUR_SWAP}; cat $@")

    def test_a_vanishing_file_fails_no_version(self):
        self.start()
        self.assertEqual(self.change_between_listing_and_reading(), "1")

    def test_a_vanishing_file_costs_no_edit(self):
        self.start()
        self.edit()
        self.assertEqual(self.change_between_listing_and_reading(), "by hand")

    def test_a_conflict_that_ends_during_the_check_without_the_edit_costs_no_edit(self):
        self.start()
        self.edit()
        check = f"grep hand app/a || {{ {LET_NEIGHBOUR_SWAP}; }}; test ! -e neighbour/old"
        self.assertEqual(self.change_both(check), "by hand")

    def expect_edit_to_outlast_one_failure(self):
        self.edit()
        self.set_checks(app=FAIL_ONCE)
        self.assertEqual(self.change({}), "by hand")
        self.assertTrue((self.top / "failed").exists())

    def test_a_single_failure_costs_no_edit(self):
        self.start()
        self.expect_edit_to_outlast_one_failure()

    @machine.needs("root")
    def test_a_single_failure_costs_no_edit_without_trials(self):
        popen = subprocess.Popen
        with mock.patch("subprocess.Popen", lambda words, **more: popen(["setpriv", "--bounding-set=-sys_admin", *words], **more)):
            self.start()
        self.expect_edit_to_outlast_one_failure()


if __name__ == "__main__":
    unittest.main()
