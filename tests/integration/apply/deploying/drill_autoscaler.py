"""The drill with an autoscaler, which adds, stops and kills hosts in the middle of good and bad versions.

It stays within the limits of an apply: it ends one host at a time, and cuts the power of a host with the
version only after the canaries."""

import itertools
import os
import pathlib
import random
import subprocess
import unittest

import machine
import nginx_fleet
from cluster import end_process, until
from nginx_fleet import NGINX, NginxFleet
from site_lab import LIMIT_S, REFUSED

PROTECTED = ("14",)  # the site has values for this host
MISTAKES = ("odd_host", "value", "own_value", "port", "syntax", "dest", "new_service")
# Each with the wave after which it happens; None: before the plan.
EVENTS = (("add", 0), ("stop", 0), ("kill", 1), ("add", 1), ("stop", 1), ("kill", 0), ("add", None), ("stop", None), ("kill", None))


@unittest.skipUnless(os.path.exists(NGINX), "nginx is not installed")
class Autoscaler(unittest.TestCase):
    seed, rounds = 1, 2

    def setUp(self):
        self.lab = self.enterContext(NginxFleet())
        self.visitors = self.lab.visitors
        self.seed = int(os.environ.get("DECREE_SEED", self.seed))
        self.chance, self.page = random.Random(self.seed), "first"
        self.ended = []

    def add(self):
        host = self.lab.add_host()
        until(LIMIT_S, "the new host serves", lambda: self.visitors.visit(host) == self.page, 0.1)
        until(LIMIT_S, "the new host is ok", lambda: host in self.lab.hosts_called_ok(), 0.1)
        self.visitors.admit(host)

    def scale(self, event, wave):
        lab = self.lab
        if event == "add":
            self.add()
            return
        spares_canaries = (event, wave) == ("kill", 0)
        agent = self.chance.choice([
            agent for agent in lab.agents if agent.name not in PROTECTED and lab.needed_file(agent.name).exists()
            and not (spares_canaries and self.visitors.visit(agent.name) != self.page)])
        with self.visitors.lock:
            del self.visitors.seen[agent.name]
        if event == "kill":
            agent.process.kill()
        agent.stop()
        end_process(lab.nginx.pop(agent.name))
        lab.agents.remove(agent)
        self.ended.append(agent.name)

    def apply(self, code, event, wave):
        lab, gate = self.lab, pathlib.Path(self.lab.folder, "gate")
        print(f"seed {self.seed}, after {self.page}: {event} at wave {wave}, expects {code}", flush=True)
        if wave is None:
            self.scale(event, wave)
        script = (f"test $DECREE_WAVE = {wave} && mkdir {gate}.$DECREE_VERSION.$PPID 2>&- || exit 0; touch {gate}; "
                  f"while test -e {gate} && kill -0 $PPID; do sleep 0.05; done")
        process = lab.start_apply("--yes", "--waves=3", "--gate", script, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        until(3 * LIMIT_S, "the gate runs, or the apply ends", lambda: gate.exists() or process.poll() is not None, 0.1)
        if gate.exists():
            self.scale(event, wave)
            lab.open_gate()
        told = process.communicate()[0]
        self.assertEqual(process.returncode, code, told)

    def keep_size(self):
        if len(self.lab.agents) < nginx_fleet.HOSTS_MIN:
            self.add()
        elif len(self.lab.agents) >= nginx_fleet.HOSTS_MAX:
            self.scale("stop", None)
        while self.ended:
            self.lab.root("del", f"_decree/alive/{self.ended.pop()}")  # as its lease does after a minute

    def apply_bad(self, page, kind, event):
        lab, before = self.lab, self.lab.versions()
        lab.write_version(page, kind)
        odd = lab.needed_file(self.chance.choice(list(lab.nginx)))
        odd.unlink()
        self.apply(REFUSED, *event)
        odd.touch()
        self.assertEqual(lab.versions(), before)
        lab.await_health(self.page)
        harmed = self.visitors.harmed(self.page, *[page] * (kind in nginx_fleet.PARTLY_GOOD))
        self.assertLessEqual(len(harmed), nginx_fleet.MISTAKES[kind], harmed)

    def apply_good(self, page, event):
        self.lab.write_version(page, self.chance.choice(["new_value", "new_template", "new_file"]))
        self.apply(0, *event)
        self.assertEqual(set(self.visitors.pages().values()), {page})
        self.lab.await_health(page)
        self.assertEqual(self.visitors.harmed(self.page, page), {})
        self.page = page

    @machine.needs("trials")
    def test_no_good_version_fails_and_no_bad_version_is_written(self):
        lab = self.lab
        hosts = [lab.add_host() for _ in range(nginx_fleet.HOSTS_MIN)]
        lab.write_version(self.page, "new_value")
        lab.apply()
        for host in hosts:
            self.visitors.admit(host)
        self.visitors.start()
        events = itertools.cycle(EVENTS)
        for n, kind in zip(range(self.rounds), itertools.cycle(MISTAKES)):
            self.apply_good(f"good{n}", next(events))
            self.keep_size()
            self.apply_bad(f"bad{n}", kind, next(events))
            self.keep_size()


class LongAutoscaler(Autoscaler):
    """The drill of the autoscaler with 100 good and 100 bad versions, and a new seed in each run."""

    seed, rounds = random.randrange(10**6), 100
