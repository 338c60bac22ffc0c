"""Jobs on three hosts with a single member: outages, kills, partitions, and hosts of the previous release."""

import itertools
import json
import os
import pathlib
import random
import time
import unittest

from cluster import until
from job_fleet import JobCase, clock, job
from releases import PREVIOUS, programs_of
from shipped_units import copy_programs, wait

SEED = int(os.environ.get("DECREE_SEED", "1"))
FAULTS = int(os.environ.get("DECREE_STEPS", "6"))
# Each attempt logs its life, a part of it from the background. Every third attempt of a host fails. The hosts share a clock.
BEATS = """beat() { for i in $(seq $1); do echo $(date +%s%N) $DECREE_LOCK_TOKEN $$ >>/srv/log; sleep 0.2; done; }
beat 10; while [ -e /srv/hold ]; do touch /srv/holding; beat 1; done
beat 5 &
echo >>/srv/count; test $(($(wc -l </srv/count) % 3)) != 1"""


class Outages(JobCase):
    def test_a_run_of_three_minutes_outlasts_two_minutes_without_the_store(self):
        self.start_fleet(3)
        self.apply(job("echo begin >>/srv/log; sleep 180; echo end >>/srv/log", on=clock(time.time() + 3600)))
        self.queue(*reversed(self.hosts))
        self.first.run("systemctl stop decreed")
        time.sleep(120)
        self.first.run("systemctl start decreed")
        self.await_run(state="ok")
        self.await_rest()
        self.assertEqual((self.log(), len(self.runs())), ([[], [], ["begin", "end"]], 1))

    def test_a_lone_host_queues_again_after_a_lost_lock(self):
        web, = self.start_fleet()
        self.apply(job("if mkdir /srv/began; then sleep 999; fi", "ttl = 10s\nretries = 1\n"))
        self.queue(web)
        wait(web, "test -e /srv/began && systemctl stop decreed")
        wait(web, "journalctl -u tick | grep 'queues again'")
        web.run("systemctl start decreed")
        self.await_run(state="ok")
        self.assertEqual([run["state"] for run in self.runs()], ["ok", "lost"])


class PreviousRelease(JobCase):
    def setUp(self):
        programs = pathlib.Path(programs_of(PREVIOUS))
        self.start_fleet(3, programs=programs, source=programs.parents[2])

    def upgrade(self, *hosts):
        for host in hosts:
            copy_programs(host)
            host.run("systemctl daemon-reload; systemctl try-restart decreed decreed-agent")
            wait(self.first, f"decree hosts | grep \"{host.name} .* ok .*$(decree version | grep -o '[0-9][0-9.]*' | head -1)\"")

    def test_an_upgrade_keeps_records_and_due_times_and_starts_no_run(self):
        def state():
            units = "stat -c %z /etc/systemd/system/tick.*; systemctl show -p InactiveExitTimestamp tick tick.timer zone"
            return (self.decree("get --prefix _decree/locks/jobs/"), json.loads(self.decree("jobs -o json", 1)), self.log(),
                    [host.run(units).stdout for host in self.hosts])

        # The time is hours away, and never in the hour that daylight saving skips, which an apply refuses.
        far = "18:00:00" if time.gmtime().tm_hour < 12 else "06:00:00"
        zone = f"[job zone]\non = {far} CET\nrun = /srv/tick; false\nshell = yes\n"
        site = job("echo ran >>/srv/log", f"timeout = 1h\nretries = 2\nshell = yes\n{zone}", clock(time.time() + 3600))
        self.apply(site)
        self.make_due()
        self.hosts[1].run("systemctl start tick; ! decree jobs zone --run")
        before = state()
        self.upgrade(*self.hosts)
        self.assertIn("is unchanged", self.apply(site, "--strict"))
        self.assertEqual(state(), before)
        self.assertEqual(self.log(), [[], ["ran", "ran"], []])

    def disturb(self, fault, host):
        """Waits until the host has the run, and then until another run has followed."""
        host.run("touch /srv/hold")
        until(300, f"{host.name} holds a run", lambda: host.run("rm /srv/holding", check=False).returncode == 0, 0.3)
        token = self.runs()[0]["token"]
        host.run({"kill": "systemctl kill -s KILL tick", "kill decree": "systemctl kill --kill-who=main -s KILL tick",
                  "partition": "ip link set eth0 down"}[fault])
        until(180, "another run has begun", lambda: self.runs()[0]["token"] != token, 0.5)
        time.sleep(2)  # a command that has survived would show now
        host.run("ip link set eth0 up; rm -f /srv/hold; sleep 0.5; rm -f /srv/holding")

    def test_no_two_runs_overlap(self):
        self.apply(job(BEATS, "retries = 1\n", on="*:*:0/4"))
        self.upgrade(*self.hosts[:2])
        for host in self.hosts:  # without a head start, the host with the fastest programs gets every run
            host.write("/etc/systemd/system/tick.service.d/b.conf", "[Service]\nExecStartPre=sh -c 'test -e /srv/hold || sleep 1'\n")
            host.run("systemctl daemon-reload")
        faults = list(itertools.product(["kill", "kill decree", "partition"], self.hosts[1:]))
        random.Random(SEED).shuffle(faults)
        for fault, host in itertools.islice(itertools.cycle(faults), FAULTS):
            self.disturb(fault, host)
        beats = sorted([int(word) for word in line.split()] for lines in self.log() for line in lines)
        attempts = [attempt for attempt, _ in itertools.groupby((token, pid) for _, token, pid in beats)]
        tokens = [token for token, _ in attempts]
        print(f"{len(set(tokens))} runs with {len(attempts)} attempts")
        self.assertEqual(len(attempts), len(set(attempts)), attempts)
        self.assertEqual(tokens, sorted(tokens))
        self.assertGreater(len(tokens), len(set(tokens)), "no run had a retry")


if __name__ == "__main__":
    unittest.main()
