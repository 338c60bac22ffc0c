"""Plans, applies and rollbacks change the permissions of a group one after the other."""

import json
import os
import pty
import shutil
import subprocess
import unittest
from unittest import mock

from cluster import end_process, program, until
from site_folder import write_files
from site_lab import LIMIT_S, SiteLab


class SiteLock(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, CI="true"))  # each command comes from a new directory, as jobs do
        self.lab = self.enterContext(SiteLab())
        self.lab.join("web1", "web2", "web3")
        self.lab.apply()

    def files_reading(self, prefix, word):
        return {"values.yaml": f"web/a: one\n{prefix}/a: {word}\n", "web/conf.d/app.conf": self.lab.service("app", keys=f"/{prefix}"),
                "web/templates/app": 'v1 {{getv "/%s/a"}}\n' % prefix}

    def make_site(self, prefix, word):
        site = shutil.copytree(self.lab.site, self.lab.site.with_name(word))
        write_files(site, self.files_reading(prefix, word))
        return site

    def start(self, *words, stdin=subprocess.DEVNULL):
        process = self.enterContext(subprocess.Popen([program("decree"), *words], stdin=stdin, stdout=subprocess.PIPE,
                                                     stderr=subprocess.STDOUT, text=True, env=self.lab.command_environment()))
        self.addCleanup(end_process, process)
        return process

    def may_read(self, prefix):
        return f"/{prefix}/" in self.lab.root("role", "get", "_group:web")

    def test_plans_and_applies_that_need_the_same_permission_all_pass(self):
        for prefix in ("db", "cache", "mail"):
            sites = [self.make_site(prefix, f"{prefix}{n}") for n in range(3)]
            processes = [self.start(verb, site, "--yes") for verb, site in zip(("plan", "apply", "plan"), sites)]
            for process in processes:
                told = process.communicate()[0]
                self.assertEqual(process.returncode, 0, told)
                self.assertNotRegex(told, "untested|broken|silent")
            self.assertEqual(self.lab.files(), [f"v1 {prefix}1"] * 3)

    def test_two_rollbacks_leave_all_hosts_on_one_version(self):
        for prefix in ("db", "cache"):
            self.lab.run("apply", self.make_site(prefix, prefix), "--yes")
        processes = [self.start("rollback", "2", "--yes") for _ in range(2)]
        told = [process.communicate()[0] for process in processes]
        self.assertIn(0, [process.returncode for process in processes], told)
        self.assertNotRegex("".join(told), "untested|silent|live on [012] of")
        self.assertEqual(self.lab.files(), ["v1 db"] * 3)

    def test_each_of_several_queued_applies_is_recorded_as_arrived(self):
        for attempt in range(3):
            sites = [self.make_site("web/part", f"word{attempt}{n}") for n in range(3)]
            for process in [self.start("apply", site, "--yes") for site in sites]:
                told = process.communicate()[0]
                self.assertEqual(process.returncode, 0, told)
        versions = json.loads(self.lab.root("site", "log", "-o", "json"))["versions"]
        self.assertEqual([version["outcome"] for version in versions], ["arrived"] * 10)

    def test_a_question_holds_no_lock_and_no_permission_and_is_repeated_for_another_change(self):
        self.lab.write(self.files_reading("db", "mine") | {"site.conf": "secret = /pw\n"})
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        process = self.start("apply", str(self.lab.site), stdin=theirs)
        os.close(theirs)

        def await_question():
            told = b""
            while b"[y/N]" not in told:
                part = process.stdout.buffer.read1()
                self.assertTrue(part, told)
                told += part
            return told.decode()

        self.assertIn("Allow this", await_question())
        os.write(ours, b"y\n")
        self.assertIn("Apply this version", await_question())
        self.assertFalse(self.may_read("db"))
        self.lab.run("apply", self.make_site("db", "theirs"), "--yes")
        self.assertTrue(self.may_read("db"))
        os.write(ours, b"y\n")
        self.assertRegex(await_question(), r"(?s)begins again.*theirs.*Apply this version")
        os.write(ours, b"y\n")
        self.assertEqual(process.wait(), 0, process.stdout.read())
        self.assertEqual(self.lab.files(), ["v1 mine"] * 3)

    def test_concurrent_applies_keep_the_secrets_of_their_pipes(self):
        self.lab.write({"site.conf": "secret = /web/pw\n"})
        sites = [self.make_site("web/part", f"word{n}") for n in range(4)]
        processes = [self.start("apply", site, "--yes", "--secrets", "-", stdin=subprocess.PIPE) for site in sites]
        for process in processes:
            process.stdin.write("web/pw: hunter2-hunter2\n")
            process.stdin.close()
        for process in processes:
            told = process.stdout.read()
            self.assertEqual(process.wait(), 0, told)
        until(LIMIT_S, "the lock is free", lambda: self.lab.value("_decree/plan/lock") is None)
        self.assertEqual(len(self.lab.versions()), 5)
