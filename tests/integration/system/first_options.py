"""What a first installation adds to a decree.conf that its operator has written."""

import pathlib
import subprocess
import tempfile
import unittest

from cluster import program


class FirstOptions(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.conf = self.top / "decree.conf"

    def complete(self, text, encoding="utf-8", code=0):
        """Returns whether the file has changed."""
        saved = f"data-dir = {self.top}/data\n{text}".encode(encoding)
        self.conf.write_bytes(saved)
        done = subprocess.run([program("decreed"), "--internal-first-options", self.conf], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        self.said = done.stdout + done.stderr
        return self.conf.read_bytes() != saved

    def test_a_file_that_decides_nothing_becomes_secure(self):
        for text in ("", "dns-name = decree.example.org", "# secure = no\n", "secure =\n", "auto-tls = no\n", "role = store\n",
                     "listen-client-urls = https://0.0.0.0:3379,http://127.0.0.1:3378\n", "initial-cluster-state = new\n",
                     "listen-metrics-urls = http://127.0.0.1:2381\n", "initial-cluster-state = existing\n", "dns-nmae = typo\nno pair\n"):
            with self.subTest(text):
                self.assertTrue(self.complete(text))
                self.assertRegex(self.conf.read_text(), r"(?s)^data-dir.*\nsecure = yes\nuser = decree\n$")
                self.assertIn(text, self.conf.read_text())

    def test_a_file_that_decides_stays_as_it_is(self):
        for text in ("secure = no", "secure = yes", "  Secure: off # on purpose", "role = agent", "join = decree-member-x",
                     "cert-file = /etc/own.crt", "auto_tls = true", "initial-cluster = a=http://a:2380",
                     "listen-client-urls = http://127.0.0.1:2379", "no pair\nsecure = no"):
            with self.subTest(text):
                self.assertFalse(self.complete(text))

    def test_a_store_with_data_keeps_its_way(self):
        (self.top / "data/wal").mkdir(parents=True)
        self.assertFalse(self.complete("dns-name = decree.example.org\n"))

    def test_a_file_from_windows_is_read(self):
        for encoding in "utf-8-sig", "utf-16":
            with self.subTest(encoding):
                self.assertFalse(self.complete("secure = no\r\n", encoding))
                self.assertTrue(self.complete("user = own\r\n", encoding))
                self.assertRegex(self.conf.read_text(), r"(?s)^data-dir.*\nuser = own\n.*\nsecure = yes\n$")

    def test_a_file_that_is_no_text_stops_the_installation(self):
        self.assertFalse(self.complete("name = a\0b\n", code=1))
        self.assertIn("decree.conf:2", self.said)

    def test_a_private_file_behind_a_link_stays_so(self):
        (self.top / "real").touch(0o640)
        self.conf.symlink_to("real")
        self.assertTrue(self.complete(""))
        self.assertEqual((self.conf.is_symlink(), self.conf.stat().st_mode & 0o777), (True, 0o640))
