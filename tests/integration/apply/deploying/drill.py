"""A seed chooses good and bad versions for a fleet of real nginx, and events between them. Visitors
request pages all the time, and a live key changes every few seconds.

What the visitors get is the truth, and the exit code of `decree apply` and the
states in `decree hosts` must agree with it. DECREE_SEED chooses another seed."""

import os
import random
import signal
import unittest

import machine
from cluster import end_process, until
from nginx_fleet import HOSTS_MAX, HOSTS_MIN, MISTAKES, NGINX, PARTLY_GOOD, NginxFleet
from site_lab import LIMIT_S, REFUSED

EVENTS = ("revert", "kill_apply", "kill_in_wave", "restart_agent", "add_host", "kill_leader", "fail_in_wave", "pause")


@unittest.skipUnless(os.path.exists(NGINX), "nginx is not installed")
class Drill(unittest.TestCase):
    seed, rounds = 1, 0  # 0: each mistake once

    def setUp(self):
        self.lab = self.enterContext(NginxFleet(3))
        self.visitors = self.lab.visitors
        self.seed = int(os.environ.get("DECREE_SEED", self.seed))
        self.chance, self.page = random.Random(self.seed), "first"

    def expect_success(self, page, *words):
        self.lab.run(*words, "--wait-timeout=40s")
        self.assertEqual(set(self.visitors.pages().values()), {page})
        self.lab.await_health(page)
        self.assertEqual(self.visitors.harmed(self.page, page), {})
        self.page = page

    def apply_good(self, page, kind):
        self.lab.write_version(page, kind)
        self.expect_success(page, "apply", str(self.lab.site), "--yes", "--strict")

    def hosts_with(self, page):
        return [host for host, seen in self.visitors.pages().items() if seen == page]

    def fail_after_a_pass(self, page):
        """The canary fails while the other hosts follow, one after the other."""
        process = self.lab.apply_up_to_gate()
        self.lab.needed_file(self.hosts_with(page)[0]).unlink()
        self.lab.open_gate()
        self.assertEqual(process.wait(LIMIT_S), REFUSED)

    def apply_bad(self, page, kind, victims_max):
        lab = self.lab
        before = lab.snapshot(), lab.versions()
        lab.write_version(page, kind)
        if kind == "odd_host":
            lab.needed_file(self.chance.choice(list(lab.nginx))).unlink()
        if kind == "late":
            self.fail_after_a_pass(page)
        else:
            lab.apply(code=REFUSED)
        self.assertEqual((lab.snapshot(), lab.versions()), before)
        lab.await_health(self.page)
        for host in lab.nginx:
            lab.needed_file(host).touch()
        harmed = self.visitors.harmed(self.page, *[page] * (kind in PARTLY_GOOD))
        self.assertLessEqual(len(harmed), victims_max, harmed)

    def revert(self, page):
        before = self.page, self.lab.snapshot()
        self.apply_good(page, "new_file")
        self.expect_success(before[0], "rollback", "--yes")
        self.assertEqual(self.lab.snapshot(), before[1])

    def kill_apply(self, page):
        lab = self.lab
        before = lab.snapshot(), lab.versions()
        lab.write_version(page, "new_file")
        lab.kill_apply(lab.apply_up_to_gate())
        until(LIMIT_S, "the canary is back", lambda: (lab.snapshot(), lab.versions()) == before, 0.2)
        lab.await_health(self.page)
        self.assertEqual([pages for pages in self.visitors.harmed(self.page).values()], [{page}])

    def kill_in_wave(self, page):
        """A frozen host keeps the wave open."""
        lab = self.lab
        before = lab.snapshot(), lab.versions()
        lab.write_version(page, "new_file")
        process = lab.apply_up_to_gate()
        frozen = self.chance.choice([agent for agent in lab.agents if agent.name not in self.hosts_with(page)])
        frozen.process.send_signal(signal.SIGSTOP)
        try:
            lab.open_gate()
            until(LIMIT_S, "the wave serves it", lambda: len(self.hosts_with(page)) == len(lab.agents) - 1, 0.05)
            lab.kill_apply(process)
        finally:
            frozen.process.send_signal(signal.SIGCONT)
        until(LIMIT_S, "the apply has ended", lambda: lab.value("_decree/plan/open") is None, 0.2)
        until(LIMIT_S, "all hosts are back", lambda: (lab.snapshot(), lab.versions()) == before, 0.2)
        lab.await_health(self.page)
        self.assertEqual(self.visitors.harmed(self.page, page), {})

    def fail_in_wave(self, page):
        """The gate fails in the bake of the first wave, which has brought two hosts to the version."""
        lab = self.lab
        before = lab.snapshot(), lab.versions()
        lab.write_version(page, "new_file")
        second_run = f"test $DECREE_WAVE = 1 && ! mkdir {lab.folder}/{page} 2>/dev/null"
        lab.apply("--waves=2,75%", "--bake=500ms", "--gate", f"! {{ {second_run}; }}", code=REFUSED)
        self.assertEqual((lab.snapshot(), lab.versions()), before)
        lab.await_health(self.page)
        self.assertEqual(list(self.visitors.harmed(self.page).values()), [{page}] * 2)

    def pause(self, page):
        lab, host = self.lab, self.chance.choice(list(self.lab.nginx))
        lab.run("pause", host, "-m", "a drill")
        lab.write_version(page, "new_template")
        lab.apply("--waves=50%")
        self.assertEqual(self.visitors.pages(), {**dict.fromkeys(lab.nginx, page), host: self.page})
        lab.run("unpause", host)
        lab.await_health(page)
        self.assertEqual(self.visitors.harmed(self.page, page), {})
        self.page = page

    def restart_agent(self, _):
        agent = self.chance.choice(self.lab.agents)
        self.chance.choice([agent.stop, agent.process.kill])()
        agent.process.wait()
        starts = agent.log().count("agent starts")
        agent.start("--services-from-store", "--address", f"127.0.0.{agent.name}")
        until(LIMIT_S, "the agent runs", lambda: agent.log().count("agent starts") > starts)

    def add_host(self, _):
        if len(self.lab.agents) < HOSTS_MAX:
            host = self.lab.add_host()
            until(LIMIT_S, "the new host serves", lambda: self.visitors.visit(host) == self.page, 0.1)
            self.visitors.admit(host)

    def kill_leader(self, _):
        leader = self.lab.wait_leader(LIMIT_S)
        leader.kill9()
        leader.up()

    def drill(self, mistakes, events):
        lab = self.lab
        hosts = [lab.add_host() for _ in range(HOSTS_MIN)]
        lab.replace_backends()
        lab.write_version(self.page, "new_value")
        lab.apply()
        for host in hosts:
            self.visitors.admit(host)
        self.visitors.start()
        mistakes = {kind: n for kind, n in mistakes.items() if kind != "firewall" or lab.has_firewall}
        kinds, events = (self.chance.sample(list(some), len(some)) for some in (mistakes, events))
        for n in range(self.rounds or len(kinds)):
            kind = self.chance.choice(kinds) if n >= len(kinds) else kinds[n]
            event = self.chance.choice(events) if n >= len(events) else events[n]
            print(f"seed {self.seed}, round {n}: {kind}, {event}", flush=True)
            self.apply_bad(f"bad{n}", kind, mistakes[kind])
            if self.rounds or n < len(events):
                self.apply_good(f"good{n}", self.chance.choice(["new_value", "new_template", "new_file"]))
                getattr(self, event)(f"between{n}")
                lab.await_health(self.page)

    @machine.needs("trials")
    def test_a_plain_verify_lets_visitors_meet_each_mistake_on_one_host_at_most(self):
        self.drill(MISTAKES, EVENTS)

    @machine.needs("trials")
    def test_the_stamp_also_finds_an_ignored_reload_and_a_later_death(self):
        lab = self.lab
        lab.has_stamp = True
        self.drill({**(MISTAKES if self.rounds else {"port": 1}), "taken_port": 0}, EVENTS if self.rounds else ["revert"])
        end_process(lab.nginx["13"])
        until(LIMIT_S, "the dead host is not ok", lambda: set(lab.nginx) - set(lab.hosts_called_ok()) == {"13"}, 0.2)
        lab.start_nginx("13")
        lab.await_health(self.page)


class LongDrill(Drill):
    """The drill with 100 good and 100 bad versions in its two tests, and a new seed in each run."""

    seed, rounds = random.randrange(10**6), 50
