"""Jobs that fail, hang or no longer run; and the rights of a joined host for locks and jobs."""

import json
import pathlib
import re
import shlex
import subprocess
import unittest

from cli_locks import HOLD, WAIT_S, YEARLY, Scene
from cluster import decree, environment, program, until
from site_lab import SiteLab

DAY_MS = 86400000


class Watched(Scene):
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


class Rights(unittest.TestCase):
    def test_each_refusal_prints_the_command_that_ends_it(self):
        with SiteLab() as lab:
            web1, = lab.join("web1")
            conf = pathlib.Path(web1.dir, "decree.conf")
            conf.write_text(f"state-dir = {web1.dir}/state\ndata-dir = {web1.dir}/none\n")
            env = environment(DECREE_CONFIG_FILE=str(conf))
            lines = ["lock migrate -- true", "lock --group reboot -n 1 -- true", "once db --every 1h -- true", "jobs"]
            for line in lines:
                said = decree(*line.split(), env=env).stderr
                lab.root(*shlex.split(re.search("decree (role grant-permission _group:web .*)", said)[1]))
                self.assertEqual(decree(*line.split(), env=env).returncode, 0, line)
            lab.apply()
            for line in *lines, "lock --group reboot --release":
                self.assertEqual(decree(*line.split(), env=env).returncode, 0, line)


if __name__ == "__main__":
    unittest.main()
