"""decree lock, elect, observe, once and jobs, with real commands that are killed and cut off."""

import contextlib
import glob
import json
import os
import pty
import signal
import subprocess
import time

from cluster import decree, environment, program, until
from secure_lab import read
from cli_locks_lab import HOLD, Scene, WAIT_S, YEARLY

# Has a grandchild that is an orphan in another session, and ignores SIGTERM.
STUBBORN = ["--", "sh", "-c", """(setsid sh -c 'trap "" TERM; echo pid $$ $0; exec sleep 300' $PPID &)
                                 cat"""]


class Locks(Scene):
    def test_the_queue_is_fair_and_tokens_grow(self):
        line = [self.start("lock", "a", *HOLD, says="token")]
        line += [self.start("lock", "a", *HOLD, says=f"(pid {line[0].pid},") for _ in range(3)]
        self.assertIn("and 3 more", self.decree("lock", "a", "--wait=100ms", *HOLD, code=75))
        line[1].terminate()
        self.finish(line.pop(1), -signal.SIGTERM)
        for token in sorted(int(kv["create_revision"]) for kv in self.queue("a")):
            self.hear(line[0], f"token {token} ")
            self.assertFalse([p for p in line[1:] if "token" in p.said()])
            self.finish(line.pop(0))
        self.assertEqual((line, self.queue("a")), ([], []))

    def test_the_lowest_limit_counts(self):
        first = self.start("lock", "-n", "2", "a", *HOLD, says="token")
        self.decree("lock", "a", "--wait=0", *HOLD, code=75)
        self.start("lock", "-n", "3", "a", *HOLD, says="token")
        third = self.start("lock", "-n", "3", "a", *HOLD, says="allows only -n 2")
        self.finish(first)
        self.hear(third, "token")

    def test_etcdctl_shares_the_queue(self):
        first = self.start("lock", "a", *HOLD, says="token")
        theirs = self.start("lock", "a", command=["etcdctl", "--endpoints", self.endpoints])
        until(WAIT_S, "etcdctl waits", lambda: len(self.queue("a")) == 2)
        last = self.start("lock", "-n", "5", "a", *HOLD, says="waiting")
        self.assertNotIn("a/", theirs.said())
        self.finish(first)
        self.hear(theirs, "a/")
        self.assertNotIn("token", last.said())
        theirs.terminate()
        self.hear(last, "token")

    def test_exit_code_signals_and_terminal_are_passed_on(self):
        self.decree("lock", "a", "--", "sh", "-c", "sleep 300 & exit 7", code=7)
        self.assertNotIn('"ss"', self.decree("lock", "a", "--", "ss", "-tnp", "dport",
                                             f":{self.leader.client_port}"))
        for code in 2, 3, 4:  # these mean something to Decree too
            self.assertNotIn("decree", self.decree("lock", "a", "--", "sh", "-c", f"exit {code}", code=code))
        self.assertIn("cannot run", self.decree("lock", "a", "--", "/no/such", code=127))
        self.decree("lock", "a", "--", "sh", "-c", "kill -PIPE $$", code=128 + signal.SIGPIPE)
        p = self.start("lock", "a", "--", "sh", "-c",
                       "trap 'exit 9' USR1; sleep 300 & echo up; wait", says="up")
        p.send_signal(signal.SIGUSR1)
        self.finish(p, 9)
        keyboard, terminal = (self.enterContext(open(fd, "r+b", 0)) for fd in pty.openpty())
        p = self.start("lock", "a", "--", "cat", "/dev/tty", stdin=terminal,
                       command=["env", "--default-signal", "setsid", "--ctty", program("decree")])
        keyboard.write(b"typed\n")
        self.hear(p, "typed")
        keyboard.write(b"\x03")
        self.assertEqual((p.wait(WAIT_S), self.queue("a")), (-signal.SIGINT, []))

    def test_no_process_is_left_when_the_next_holder_begins(self):
        faults = {"killed": lambda p, _: p.kill(),
                  "group": lambda p, _: os.killpg(p.pid, signal.SIGKILL),
                  "guard": lambda _, guard: os.kill(int(guard), signal.SIGKILL)}
        successors = []
        for name, fault in faults.items():
            p = self.start("lock", name, "--ttl=6s", *STUBBORN, says="pid",
                           command=["setsid", program("decree")])
            _, pid, guard = p.said().split()[:3]
            until(WAIT_S, "the guard is apart", lambda: os.getsid(int(guard)) != p.pid)
            self.assertEqual(read(f"/proc/{guard}/cmdline").rstrip("\0"), "lock-guard")  # for pkill -f
            fault(p, guard)
            successors.append(self.start("lock", name, "--", "test", "!", "-e", f"/proc/{pid}"))
        for p in successors:
            self.finish(p)

    def test_the_command_ends_although_decree_and_the_store_hang(self):
        holders = [self.start("lock", name, "--ttl=5s", *STUBBORN, says="pid") for name in "ab"]
        with contextlib.ExitStack() as later:
            for p in holders[0], self.leader.process:
                p.send_signal(signal.SIGSTOP)
                later.callback(p.send_signal, signal.SIGCONT)
            until(WAIT_S, "the commands have ended", lambda: not any(
                os.path.exists(f"/proc/{p.said().split()[1]}") for p in holders))
        for p in holders:
            self.finish(p, 76)

    def test_a_deleted_key_stops_the_command(self):
        p = self.start("lock", "a", "--ttl=9s", *HOLD, says="token")
        self.decree("del", "--prefix", "a/")
        self.hear(p, "its key was deleted")
        self.finish(p, 76)

    def test_the_lock_of_a_group_stays_until_its_release_or_its_end(self):
        group, name = ["lock", "--group", "g"], "_decree/locks/groups/g"
        self.assertEqual(self.decree(*group, *HOLD).split()[1], self.decree(*group, *HOLD).split()[1])
        self.decree(*group, "--release", "--", "false", code=1)
        self.assertEqual(len(self.queue(name)), 1)
        self.decree(*group, "--release", "--", "true")
        self.assertIn("does not hold", self.decree(*group, "--release"))
        self.decree(*group, "--ttl=4s")
        until(WAIT_S, "the lock has ended", lambda: not self.queue(name), 0.1)

    def test_a_lock_without_a_ttl_stays_until_its_release_or_its_host_is_forgotten(self):
        group, name = ["lock", "--group", "g"], "_decree/locks/groups/g"
        self.assertIn("--group", self.decree("lock", "a", "--ttl=none", code=2))
        for free in [*group, "--release"], ["hosts", "forget", os.uname().nodename]:
            tokens = {self.decree(*group, *ttl, *HOLD).split()[1] for ttl in ([], ["--ttl=none"], ["--ttl=none"], [])}
            self.assertEqual(len(tokens), 1)
            self.decree(*group, "--release", "--", "false", code=1)
            self.decree("hosts", "forget", "another", code=1)
            self.assertEqual([kv.get("lease") for kv in self.queue(name)], [None])
            self.assertIn("has held the lock g", self.decree("status"))
            self.decree(*free)
            self.assertFalse(self.queue(name))


class ThreeMembers(Scene):
    members = 3

    def test_an_election_outlives_the_leader_of_the_store(self):
        self.endpoints = f"{self.leader.url},{self.cluster.endpoints(self.leader)}"
        observer = self.start("observe", "e", says="no leader")
        first = self.start("elect", "e", "one", "--ttl=9s", *HOLD, says="token")
        second = self.start("elect", "e", "two", says="waiting")
        self.hear(observer, "one\n")
        self.leader.kill9()
        with self.assertRaises(subprocess.TimeoutExpired):
            first.wait(6)  # beyond the deadline of the last renewal at the old leader
        self.assertNotIn("two", second.said())
        self.finish(first)
        for p in observer, second:
            self.hear(p, "two\n")
            p.terminate()
            self.finish(p)


class Jobs(Scene):
    def runs(self, code=0):
        return json.loads(self.decree("jobs", "j", "-o", "json", code=code))

    def test_a_single_host_runs_and_a_failure_is_kept(self):
        hosts = [self.start("once", "j", *YEARLY, "--", "sh", "-c", "exit 3") for _ in range(5)]
        self.assertEqual(sorted((p.wait(WAIT_S), p.said()) for p in hosts), [(0, "")] * 4 + [(3, "")])
        self.assertRegex(self.decree("jobs", code=1), r"j +365 d .* s +failed with 3")

    def test_the_next_host_takes_over_after_a_shutdown_and_a_death(self):
        first = self.start("once", "j", *YEARLY, "--retries=2", *HOLD, says="token")
        second = self.start("once", "j", *YEARLY, "--retries=2", *HOLD)
        first.terminate()
        self.hear(second, "token")
        lease, = (kv["lease"] for kv in self.queue("_decree/locks/jobs/j/queue"))
        third = self.start("once", "j", *YEARLY, "--retries=2", *HOLD)
        second.kill()
        self.leader.call("/v3/lease/revoke", {"ID": lease})  # saves the wait for its end
        self.hear(third, "token")
        self.assertEqual([run["state"] for run in self.runs()], ["running", "lost", "lost"])
        self.finish(third)
        self.assertEqual(self.runs()[0]["state"], "ok")

    def test_a_waiting_host_joins_the_queue_again(self):
        queue = "_decree/locks/jobs/j/queue"
        first = self.start("once", "j", *YEARLY, "--retries=2", *HOLD, says="token")
        second = self.start("once", "j", *YEARLY, "--retries=2", *HOLD)
        until(WAIT_S, "it waits", lambda: len(self.queue(queue)) == 2)
        first.kill()
        self.decree("del", "--prefix", queue)
        self.hear(second, "token")
        self.finish(second)

    def test_long_runs_do_not_overlap_and_the_history_is_bounded(self):
        self.decree("put", "_decree/locks/jobs/j/runs", json.dumps([{"slot_ms": 1}] * 20))
        once = ["once", "j", "--every=1s", *HOLD]
        first = self.start(*once, says="token")
        until(WAIT_S, "a slot is missed",
              lambda: "missed a slot" in decree(*once, endpoints=self.endpoints).stderr)
        self.finish(first)
        self.assertEqual([run["state"] for run in self.runs()], ["ok"] + ["lost"] * 19)
        until(WAIT_S, "a later slot has a run", lambda: "token" in self.decree(*once))

    def once_with_clock(self, shift, *every):
        libraries = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
        if not libraries:
            self.skipTest("needs libfaketime")
        self.cluster.wait_published()
        return self.decree("once", "j", *every, "--", "true", env=environment(
            DECREE_ENDPOINTS=self.endpoints, LD_PRELOAD=libraries[0], FAKETIME=shift,
            DONT_FAKE_MONOTONIC="1", ASAN_OPTIONS="verify_asan_link_order=0:detect_leaks=0"))

    def test_a_wrong_clock_causes_no_second_run(self):
        for shift, word in ("+3y", "ahead"), ("-3y", "behind"):
            self.assertIn(word, self.once_with_clock(shift, *YEARLY))
        self.decree("once", "j", *YEARLY, "--", "false")
        self.assertEqual(len(self.runs()), 1)

    def test_clocks_on_both_sides_of_a_border_cause_no_second_run(self):
        every_s = (int(time.time()) + 300) // 100  # slot 100 begins within five minutes
        for shift in "+5m", "-4m", "+0", "+9m":
            self.once_with_clock(shift, f"--every={every_s}s")
        self.assertEqual([run["slot_ms"] for run in self.runs()], [100 * every_s * 1000])
