"""An apply outlasts a lost link of its command, or names the link as the cause."""

import itertools
import pathlib
import subprocess

import absent_hosts_lab
from cluster import until
from long_link import FlakyLink
from site_lab import LIMIT_S, REFUSED

UNREACHABLE = 3
LEASE_S = 50


class LinkCase(absent_hosts_lab.AbsenceCase):
    def setUp(self):
        super().setUp()
        self.begin("a", "b")
        self.link = FlakyLink(self.lab.store.client_port)
        self.addCleanup(self.link.close)
        self.user = self.lab.login("deployer", "_deploy")
        self.afar = [*self.link.flags, *self.user, "--base=1"]

    def start(self, *words):
        return self.lab.start_apply("--yes", *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def await_end_of_answer(self, host):
        until(2 * LIMIT_S, f"the answer of {host} has expired", lambda: self.lab.value(f"_decree/plan/answers/{host}") is None, 0.5)


class Replies(LinkCase):
    def test_any_reply_may_be_lost(self):
        for n in itertools.count():
            self.lab.write({"values.yaml": f"web/a: try{n}", "site.conf": f"secret = /db{n}/"})
            self.link.replies_left = n
            self.lab.apply(*self.afar, "--secrets", "-", "--prune", stdin=None, input=f"db{n}/password: horse-battery")
            self.assertEqual((self.lab.files(), self.lab.versions()[0]), ([f"v1 try{n}"] * 2, n + 2))
            self.assertIsNone(self.lab.value("_decree/plan/open"))
            if self.link.replies_left >= 0:
                break
        self.assertGreater(n, 12)


class Drops(LinkCase):
    def test_hosts_that_have_answered_meanwhile_are_not_silent(self):
        lab = self.lab
        hold = pathlib.Path(lab.folder, "hold")
        hold.touch()
        lab.write({"web/conf.d/app.conf": lab.service("app").replace(
            "check = ", f"check = touch {hold}.seen; while test -e {hold}; do sleep 0.05; done; ")})
        process = self.start("--strict", *self.afar)
        until(LIMIT_S, "a check runs", hold.with_suffix(".seen").exists)
        self.link.cut()
        hold.unlink()
        self.await_end_of_answer("a")
        self.link.mend()
        self.expect_end(process, 0, "this command gets no answer from the store")
        self.assertEqual(lab.files(), ["v1 two"] * 2)

    def test_a_refusal_counts_after_its_key_has_expired(self):
        process = self.start_held(*self.afar)
        self.link.cut()
        self.lab.open_gate()  # the call of the next wave is due
        dead = pathlib.Path(self.lab.folder, "a", "dead")
        dead.touch()
        self.wait_for_files(["v1 one"] * 2)
        dead.unlink()
        self.await_end_of_answer("a")
        self.link.mend()
        self.expect_end(process, REFUSED, "Nothing is written")
        self.assertEqual((self.lab.versions(), self.harmed("two")), ([1], ["a"]))


class Losses(LinkCase):
    def test_the_same_user_takes_over_and_another_user_waits(self):
        first = self.start_held(*self.afar)
        self.link.cut()
        self.lab.write({"values.yaml": "web/a: three"})
        other = self.start()
        self.assertIn("waiting for the apply", other.stdout.readline())
        self.assertIn("your earlier apply has been silent", self.lab.apply(user=self.user))
        self.assertNotIn("your earlier apply", self.expect_end(other, 0, "is live"))
        self.link.mend()
        self.expect_end(first, 1, r"this command had no contact with the store for \d+ s.*\nNothing is written.*\n$")
        self.assertEqual(self.lab.files(), ["v1 three"] * 2)

    def test_a_link_that_stays_down_is_named_in_the_last_line(self):
        process = self.start_held(*self.afar)
        self.link.cut()
        process.wait(LEASE_S + LIMIT_S)
        told = self.expect_end(process, UNREACHABLE, r"\nThis command cannot reach the store. Nothing is written.\n$")
        self.assertNotRegex(told, "silent|dropped out|still rolling back")
        self.wait_for_files(["v1 one"] * 2)
