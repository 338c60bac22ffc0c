"""Jobs that fail, hang or no longer run; and the rights of a joined host for locks and jobs."""

import json
import pathlib
import re
import shlex
import shutil
import subprocess
import time
import unittest

from cli_locks_lab import HOLD, WAIT_S, YEARLY, Scene
from cluster import decree, environment, program, until
from site_lab import SiteLab

DAY_MS = 86400000


class JobScene(Scene):
    def job(self, code):
        return json.loads(self.decree("jobs", "-o", "json", code=code))[0]

    def figure(self, name, state=""):
        return self.leader.metrics().get(f'decree_job_{name}{{name="a"' + (state and f',state="{state}"') + "}")

    def let_days_pass(self, n):
        key = "_decree/locks/jobs/a/runs"
        runs = json.loads(self.decree("get", key, "--raw"))
        for field in "slot_ms", "started_ms":
            runs[0][field] -= n * DAY_MS
        self.decree("put", key, json.dumps(runs))


class Watched(JobScene):
    def test_a_failed_run_keeps_the_end_of_its_output_only_on_request(self):
        script = "seq 100000; printf 'no \\033[2Jroom\\0\\377\\n' >&2; exit 3"
        self.decree("once", "a", "--every", "24h", "--", "sh", "-c", "echo private; exit 3", code=3)
        self.assertNotIn("output", self.job(1))
        done = decree("once", "a", "--every", "24h", "--again", "--report-output", "--", "sh", "-c", script,
                      endpoints=self.leader.url, errors="replace")
        self.assertEqual((done.returncode, len(done.stdout.split()), done.stderr[:3]), (3, 100000, "no "))
        self.assertRegex(self.decree("jobs", code=1), r"(?s):\n    99\d\d\d\n.*no \\x1b\[2Jroom")
        self.assertLess(len(self.job(1)["output"]), 1100)
        self.decree("once", "a", "--every", "24h", "--again", "--report-output", "--", "echo", "fine")
        self.assertNotIn("output", self.job(0))

    def test_a_slow_reader_of_the_output_costs_no_lock(self):
        subprocess.run(f"{program('decree')} once a --every 24h --ttl 2s --report-output -- head -c 100000 /dev/zero | sleep 6",
                       shell=True, check=True, env=environment(DECREE_ENDPOINTS=self.leader.url))
        self.assertEqual(self.job(0)["state"], "ok")

    def test_a_weekend_is_shown_and_five_slots_fail(self):
        self.decree("once", "a", "--every", "24h", "--", "true")
        self.let_days_pass(3)
        self.assertIn("ok; no run in the last 2 slots", self.decree("jobs"))
        self.assertEqual((self.figure("state", "ok"), self.figure("missed_slots")), (1, 2))
        self.let_days_pass(3)
        self.assertEqual((self.job(1)["state"], self.figure("state", "missed")), ("missed", 1))
        self.decree("once", "a", "--every", "24h", "--max-missed", "1", "--", "true")
        self.assertEqual(self.job(0)["missed"], 0)
        self.let_days_pass(2)
        self.assertEqual(self.job(1)["state"], "missed")

    def test_a_run_that_hangs_is_overlong(self):
        self.start("once", "a", "--every", "1s", "--max-missed", "2", *HOLD, says="token")
        until(WAIT_S, "it fails", lambda: decree("jobs", endpoints=self.endpoints).returncode == 1, 0.2)
        self.assertEqual((self.job(1)["state"], self.figure("state", "overlong")), ("overlong", 1))

    def test_again_repeats_a_run_and_the_last_success_outlives_the_history(self):
        self.decree("once", "a", *YEARLY, "--", "true")
        success_ms = self.job(0)["success_ms"]
        self.decree("once", "a", *YEARLY, "--", "false")
        for _ in range(21):
            self.decree("once", "a", *YEARLY, "--again", "--", "false", code=1)
        self.assertEqual((self.job(1)["success_ms"], self.figure("state", "failed")), (success_ms, 1))
        self.assertEqual(self.figure("last_success_timestamp_seconds"), success_ms // 1000)

    def test_only_a_command_that_cannot_start_passes_the_turn(self):
        self.decree("once", "a", *YEARLY, "--", "/nonexistent", code=127)
        self.assertIn("failed with 127", self.decree("jobs", code=1))
        self.decree("once", "a", *YEARLY, "--", "sh", "-c", "exit 127", code=127)
        self.assertEqual(self.decree("once", "a", *YEARLY, "--", "echo", "ran"), "")

    def test_a_lost_store_is_awaited_for_half_a_slot(self):
        self.leader.stop()
        patient = self.start("once", "a", *YEARLY, "--", "echo", "ran")
        for _ in range(2):  # each takes as long as a single attempt
            self.decree("once", "b", "--every", "2s", "--", "true", code=3)
        self.assertIsNone(patient.poll())
        self.cluster.start()
        self.finish(patient)
        self.assertEqual(patient.said(), "ran\n")

    def test_no_wait_has_two_spellings(self):
        self.start("lock", "a", *HOLD, says="token")
        for zero in "0", "0s":
            self.decree("lock", "a", "--wait", zero, "--", "true", code=75)


@unittest.skipUnless(shutil.which("systemd-analyze"), "needs systemd")
class Calendars(JobScene):
    KEY = "_decree/locks/jobs/a/next"

    def setUp(self):
        super().setUp()
        self.due_s = int(time.time()) + 12 * 3600
        self.on = ["once", "a", "--on", time.strftime("%T", time.gmtime(self.due_s))]

    def call(self):
        return self.decree(*self.on, "--", "echo", "ran")

    def edit_schedule(self, **fields):
        self.decree("put", self.KEY, json.dumps(json.loads(self.decree("get", self.KEY, "--raw")) | fields))

    def test_the_first_missed_run_is_named_and_one_run_catches_up(self):
        self.assertEqual(self.call(), "ran\n")
        self.assertIn("is not due before", self.call())
        self.edit_schedule(next_ms=self.due_s * 1000 - 3 * DAY_MS)
        self.assertEqual((self.job(1)["state"], self.figure("state", "missed")), ("missed", 1))
        self.assertRegex(self.decree("status"), r"\na .* missed")
        self.assertEqual([self.call() == "ran\n" for _ in range(2)], [True, False])
        self.assertEqual((self.job(0)["next_ms"] / 1000, self.figure("next_run_timestamp_seconds")), (self.due_s,) * 2)
        self.assertNotIn("JOB", self.decree("status"))

    def test_a_run_by_hand_keeps_the_due_time(self):
        self.call()
        self.decree("once", "a", "--again", "--", "false", code=1)
        self.assertEqual(self.job(1)["next_ms"], self.due_s * 1000)
        self.assertIn("failed with 1", self.decree("status"))
        self.assertIn("not due", self.call())

    def test_a_suspended_job_neither_runs_nor_alarms(self):
        self.decree(*self.on, "--", "false", code=1)
        self.edit_schedule(mode="suspended", next_ms=2, written_ms=1)
        self.assertIn("is suspended", self.call())
        self.assertEqual((self.job(0)["state"], self.figure("missed_slots")), ("suspended", None))

    def test_the_runs_of_the_previous_release_go_on(self):
        now_ms = int(time.time() * 1000)
        self.decree("put", "_decree/locks/jobs/a/runs", json.dumps([{
            "host": "old", "token": 2, "every_ms": DAY_MS, "slot_ms": now_ms - now_ms % DAY_MS, "started_ms": now_ms,
            "max_missed": 5, "success_ms": 0, "took_ms": 9, "exit_code": 0}]))
        self.assertIn("not due", self.call())
        self.let_days_pass(1)
        self.assertEqual(self.call(), "ran\n")
        self.assertRegex(self.decree("jobs", "a"), r"UTC .* ok .*\n.* old .* ok")
        self.decree("once", "a", "--every", "24h", "--again", "--", "true")
        self.assertNotIn("next_ms", self.job(0))

    def test_wrong_flags_run_nothing(self):
        for flags, text in (("--on=25:00", "systemd rejects"), ("--on=*-02-30", "never comes"), ("--again", "no calendar"),
                            ("--on=daily --every=1h", "either"), ("--on=daily --as=no-such-user", "no user")):
            self.assertIn(text, self.decree("once", "a", *flags.split(), "--", "true", code=2))
        self.assertIn("never run", self.decree("jobs", "a", code=1))


class Rights(unittest.TestCase):
    def test_each_refusal_prints_the_command_that_ends_it(self):
        with SiteLab() as lab:
            web1, = lab.join("web1")
            conf = pathlib.Path(web1.dir, "decree.conf")
            conf.write_text(f"state-dir = {web1.dir}/state\ndata-dir = {web1.dir}/none\n")
            env = environment(DECREE_CONFIG_FILE=str(conf))
            lines = ["lock migrate -- true", "lock --group reboot -n 1 -- true", "once db --every 1h -- true", "jobs other"]
            lab.root("once", "other", "--every", "1h", "--", "true")
            for line in lines:
                said = decree(*line.split(), env=env).stderr
                lab.root(*shlex.split(re.search("decree (role grant-permission _group:web .*)", said)[1]))
                self.assertEqual(decree(*line.split(), env=env).returncode, 0, line)
            lab.apply()
            for line in *lines, "lock --group reboot --release":
                self.assertEqual(decree(*line.split(), env=env).returncode, 0, line)


if __name__ == "__main__":
    unittest.main()
