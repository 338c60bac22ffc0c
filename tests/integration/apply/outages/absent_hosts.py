"""Silence is no consent: hosts that stall, are paused, lose the store or arrive during an apply."""

import signal
import time

from absent_hosts_lab import AbsenceCase
from agent_host import Proxy
from apply_bakes_lab import FOR_EVER
from site_lab import LIMIT_S, REFUSED, SiteLab


class Silence(AbsenceCase):
    def test_all_agents_are_frozen(self):
        self.begin("a", "b")
        for agent in self.lab.agents:
            self.freeze(agent.process)
        self.assertRegex(self.lab.apply("--wait-timeout=15s", code=REFUSED), r"no answer from a, b\. Nothing is written.\n.*decree pause")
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
