"""Silence is no consent: hosts that stall, are paused, lose the store or arrive during an apply."""

import json
import pathlib
import signal
import subprocess
import time

from agent_host import Proxy
from apply_bakes import FOR_EVER, BakeCase
from cluster import until
from site_lab import LIMIT_S, REFUSED, SiteLab


class AbsenceCase(BakeCase):
    def freeze(self, process):
        process.send_signal(signal.SIGSTOP)
        self.addCleanup(process.send_signal, signal.SIGCONT)

    def connect(self, agent, url):
        agent.stop()
        until(LIMIT_S, "it is silent", lambda: "silent" in self.lab.store.attempt("hosts", agent.name).stdout, 0.1)
        agent.start("--services-from-store", "--endpoints", url)
        self.await_ok(agent.name)

    def await_ok(self, host):
        def is_ok():
            hosts = json.loads(self.lab.store.attempt("hosts", host, "-o", "json").stdout)["hosts"]
            return [(h["state"], len(h["services"])) for h in hosts] == [("ok", 1)]

        until(LIMIT_S, f"{host} is ok", is_ok, 0.1)

    def fail_on(self, host, word="deadly"):
        self.lab.write({"web/templates/app": f'v2 {{{{if eq hostname "{host}"}}}}{word}{{{{end}}}}\n'})

    def start_held(self, *words):
        """Returns the process when its canary has passed. It goes on after open_gate."""
        gate = pathlib.Path(self.lab.folder, "gate")
        script = f"mkdir {gate}.$PPID 2>&- || exit 0; touch {gate}; while test -e {gate} && kill -0 $PPID; do sleep 0.05; done"
        process = self.lab.start_apply("--yes", "--gate", script, *words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        until(LIMIT_S, "the gate runs", gate.exists)
        return process

    def expect_end(self, process, code, pattern):
        self.lab.open_gate()
        told, seen = self.end_of(process)
        self.assertEqual(seen, code, told)
        self.assertRegex(told, pattern)
        return told


class Silence(AbsenceCase):
    def test_all_agents_are_frozen(self):
        self.begin("a", "b")
        for agent in self.lab.agents:
            self.freeze(agent.process)
        self.assertRegex(self.lab.apply(code=REFUSED), r"group web have dropped out.*\n.*: a, b\.\n.*--write-first")
        self.assertEqual(self.lab.versions(), [1])

    def test_the_group_is_paused_in_a_bake(self):
        self.begin(*"abcd")
        process = self.start_baking(FOR_EVER)
        self.lab.run("pause", "--group", "web", "-m", "errors")
        self.expect_end(process, REFUSED, "dropped out")
        self.assertEqual((self.lab.versions(), self.lab.files()), ([1], ["v1 one"] * 4))

    def test_four_of_five_hosts_lose_the_store_in_a_bake(self):
        self.begin(*"abcde")
        link = Proxy(self.lab.store.client_port, grpc=True)
        self.addCleanup(link.close)
        for agent in self.lab.agents[1:]:
            self.connect(agent, f"https://127.0.0.1:{link.port}")
        process = self.start_held("--bake=1s")
        link.cut()
        self.expect_end(process, REFUSED, "dropped out")
        link.mend()
        self.assertEqual((self.lab.versions(), self.lab.files()), ([1], ["v1 one"] * 5))

    def test_a_strict_apply_writes_nothing_after_its_timeout(self):
        self.begin(*"abc")
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", more="rollout = 1\nverify = true\nsettle = 2s")})
        self.assertIn("before the turn of c", self.lab.apply("--strict", "--wait-timeout=1s", code=REFUSED))
        self.assertEqual((self.lab.versions(), self.lab.files()), ([1], ["v1 one"] * 3))


class FrozenMember(AbsenceCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab(3))

    def test_its_hosts_still_stop_the_version(self):
        lab = self.lab
        self.begin(*"abc")
        follower = next(member for member in lab.members[1:] if not member.leads())
        for agent in lab.agents:
            self.connect(agent, follower.url if agent.name == "c" else lab.store.url)
        self.fail_on("c", "bad")
        self.freeze(follower.process)
        process = lab.start_apply("--yes")
        time.sleep(12)
        follower.process.send_signal(signal.SIGCONT)
        self.assertEqual((process.wait(LIMIT_S), lab.versions()), (REFUSED, [1]))


class Newcomers(AbsenceCase):
    def test_a_new_host_stops_a_version_that_fails_there(self):
        self.begin("a", "b")
        self.fail_on("n")
        process = self.start_held()
        self.lab.join("n")
        self.await_ok("n")
        self.expect_end(process, REFUSED, "has failed on n")
        self.assertEqual((self.lab.versions(), self.lab.files()), ([1], ["v1 one"] * 3))

    def test_new_and_returned_hosts_are_tested_and_each_other_host_is_named(self):
        lab = self.lab
        self.begin(*"abcd")
        lab.agents[3].stop()
        process = self.start_held()
        lab.run("pause", "c", "-m", "a test")
        lab.agents[3].start("--services-from-store")
        lab.join("n")
        self.await_ok("d")
        self.await_ok("n")
        told = self.expect_end(process, 0, "live on 4 of 5 hosts")
        self.assertRegex("".join(line for line in told.splitlines() if line.startswith("untested")), r"^untested +c: dropped out[^:]*$")
        self.assertEqual([agent.name for agent in lab.agents if "takes a missed version" in agent.log()], [])

    def test_a_new_host_without_working_files_is_only_named(self):
        lab = self.lab
        lab.write({"web/templates/app": '{{getv "/web/a"}} {{if eq hostname "n"}}bad{{end}}\n'})
        self.begin("a")
        process = self.start_held("--strict")
        lab.join("n")
        self.expect_end(process, 0, r"untested +n: joined")
