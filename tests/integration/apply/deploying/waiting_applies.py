"""Other commands during an apply: further applies, reverts, puts and the freeze."""

import itertools
import pathlib
import subprocess

import absent_hosts_lab
from apply_bakes_lab import FOR_EVER, SAID_NO
from cluster import until
from site_lab import LIMIT_S, REFUSED


class Waiting(absent_hosts_lab.AbsenceCase):
    def queue(self, value, awaited="waiting for the apply"):
        self.lab.write({"values.yaml": f"web/a: {value}"})
        process = self.lab.start_apply("--yes", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertTrue(any(awaited in line for line in process.stdout))
        return process

    def test_applies_keep_their_order_and_pass_a_killed_one(self):
        self.begin("a")
        processes = [self.start_held()] + [self.queue(f"job{n}") for n in range(5)]
        processes.pop(3).kill()
        self.lab.open_gate()
        self.assertEqual([process.wait(LIMIT_S) for process in processes], [0] * 5)
        self.assertEqual(self.lab.files("app.seen")[0].split()[1::2], ["one", "two", "job0", "job1", "job3", "job4"])

    def test_an_urgent_apply_names_the_bake_and_goes_when_a_revert_has_ended_it(self):
        self.begin("a")
        self.start_baking(FOR_EVER)
        urgent = self.queue("fix", "59 min left, and further waves may follow. To end that apply")
        self.lab.run("rollback", "--yes")
        self.expect_end(urgent, 0, "Version 2 is live")

    def test_no_waiting_apply_undoes_a_revert(self):
        self.begin("a")
        self.lab.apply()
        self.lab.write({"values.yaml": "web/a: three"})
        self.start_baking(FOR_EVER)
        waiting = [self.queue("four"), self.queue("five")]
        self.lab.run("rollback", "1")
        for process in waiting:
            self.expect_end(process, SAID_NO, "has reverted version 2")
        self.assertEqual((self.lab.versions(), self.lab.files()), ([3, 2, 1], ["v1 one"]))

    def test_a_pause_also_stops_the_waiting_apply(self):
        self.begin("a", "b")
        processes = self.start_baking(FOR_EVER), self.queue("two")
        self.lab.run("pause", "--group", "web", "-m", "errors")
        for process in processes:
            self.expect_end(process, REFUSED, "dropped out")
        self.assertEqual(self.lab.versions(), [1])

    def test_a_put_or_a_freeze_ends_a_bake_at_once(self):
        self.begin("a", "b")
        process = self.start_baking(FOR_EVER)
        self.lab.run("site", "freeze", "-m", "an incident")
        self.expect_end(process, SAID_NO, "an incident")
        process = self.start_baking(FOR_EVER, "--ignore-freeze")
        self.lab.root("put", "/web/a", "urgent")
        self.expect_end(process, SAID_NO, "has just changed /web/a")
        self.wait_for_files(["v1 urgent"] * 2)
        self.assertEqual(self.harmed("two"), ["a"])

    def test_a_revert_keeps_the_pace_of_the_rollback_before_it(self):
        lab = self.lab
        steps, slow = pathlib.Path(lab.folder, "steps"), pathlib.Path(lab.folder, "slow")
        lab.join(*"abcd")
        lab.write({"web/conf.d/app.conf": lab.service("app", more="rollout = 1").replace(
            "reload = ", f"reload = echo 1 >>{steps}; test ! -e {slow} || sleep 3; echo -1 >>{steps}; ")})
        for value in "two", "three":
            lab.apply()
            lab.write({"values.yaml": f"web/a: {value}"})
        slow.touch()
        lab.start_apply("--yes", "--gate", f"test $DECREE_WAVE = 0 || {{ rm {steps}; exec sleep 100; }}")
        until(LIMIT_S, "all hosts hold it", lambda: not steps.exists())
        lab.run("rollback", "1")
        self.assertEqual(max(itertools.accumulate(map(int, steps.read_text().split()))), 1)
        self.assertEqual(lab.files(), ["v1 one"] * 4)
