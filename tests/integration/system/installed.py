"""`cmake --install` of the release build, to a prefix of the user's choice."""

import os
import pathlib
import subprocess
import tempfile
import unittest
import unittest.mock

from agent_host import Host


class Installed(unittest.TestCase):
    def setUp(self):
        self.prefix = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "my prefix"
        subprocess.run(["cmake", "--install", os.environ["DECREE_RELEASE_BIN"] + "/..", "--prefix",
                        self.prefix], check=True, stdout=subprocess.DEVNULL)

    def test_the_units_name_the_installed_programs(self):
        units = list(self.prefix.glob("lib/systemd/system/*.service"))
        self.assertEqual(len(units), 6 + len(list(self.prefix.glob("sbin/decree-*"))))
        for unit in units:
            start = "/bin/sh" if unit.name == "decree-drained.service" else str(self.prefix.parent)
            self.assertIn(f"ExecStart={start}", unit.read_text())
            self.assertNotRegex(unit.read_text(), "(?m)^Exec[A-Za-z]*=[-+]*/usr/")
        subprocess.run(["systemd-analyze", "verify", "--man=no", *units], check=True)

    def test_the_installed_programs_do_the_main_job(self):
        with unittest.mock.patch.dict(os.environ, DECREE_BIN=str(self.prefix / "sbin")), Host() as h:
            h.begin(check=f"grep -qv bad {h.dest()}", reload="true")
            for value in "two", "bad":
                subprocess.run([self.prefix / "bin/decree", "--endpoints", h.endpoints, "put", "/app/v",
                                value], check=True, stdout=subprocess.DEVNULL)
                h.wait_file("two\n")
            h.wait_status("check-failed")
            self.assertEqual(h.read("out/app"), "two\n")
