"""While a host holds a version: live keys, puts, the signs of health, and agents that restart."""

import json
import shutil
import socket
import subprocess

from apply_bakes_lab import FOR_EVER
from cluster import until
from held_versions_lab import PAGE, HeldCase
from site_lab import LIMIT_S, REFUSED


class LiveKeys(HeldCase):
    def test_they_pass_the_settling_and_survive_the_rollback_in_one_reload(self):
        self.serve("a")
        self.define("settle = 1h")
        process = self.lab.start_apply("--yes")
        until(LIMIT_S, "it settles", lambda: len(self.seen()[0]) == 2)
        self.lab.run("put", "/backend", "b2", "--wait")
        process.terminate()
        self.wait_for_files(["v1 one b2 c1"])
        self.wait_until_ok()
        self.assertEqual(self.seen(), [["v1 one b1 c1", "v2 one b1 c1", "v2 one b2 c1", "v1 one b2 c1"]])

    def test_the_checkpoint_alone_serves_if_the_check_fails_with_the_previous_template(self):
        lab = self.lab
        self.serve("a")
        lab.write({"web/templates/app": 'v2 {{len (getv "/backend")}}\n'})
        process = self.hold_everywhere()
        lab.root("put", "/backend", "bad")
        until(LIMIT_S, "it has the new backend", lambda: len(self.seen()[0]) == 3)
        process.terminate()
        until(LIMIT_S, "it is back", lambda: self.seen()[0][3:] == ["v1 one b1 c1"])

    def test_a_crash_after_them_brings_the_previous_version_back(self):
        agent, = self.serve("a")
        process = self.hold_everywhere()
        self.lab.run("put", "/backend", "b2", "--wait")
        agent.process.kill()
        agent.process.wait()
        self.lab.kill_apply(process)
        until(LIMIT_S, "the apply has ended", lambda: self.lab.value("_decree/plan/open") is None, 0.2)
        agent.start("--services-from-store")
        until(LIMIT_S, "it is back", lambda: self.seen()[0][3:] == ["v1 one b2 c1"])

    def test_a_put_in_the_apply_sends_no_host_back(self):
        lab = self.lab
        self.serve("a", "b", "c")
        lab.write({"web/templates/app": "v1 " + PAGE, "values.yaml": "web/a: two"})
        process = lab.apply_up_to_gate()
        lab.root("put", "/cert", "c2")
        self.wait_for_files(["v1 two b1 c1"] + ["v1 one b1 c2"] * 2)
        lab.open_gate()
        self.assertEqual(process.wait(LIMIT_S), 0)
        self.wait_for_files(["v1 two b1 c2"] * 3)
        self.assertEqual([seen for seen in self.seen() if seen != sorted(seen)], [])


class Signs(HeldCase):
    def test_a_verify_that_fails_every_second_run_fails_the_version(self):
        odd = self.path("odd")
        self.serve("a", more=f"verify = grep -q v1 {self.path('a/app')} || mkdir {odd} || ! rmdir {odd}")
        self.assertRegex(self.lab.apply(FOR_EVER, code=REFUSED), r"verify failed 4 of \d+ times")
        self.wait_until_ok()

    def test_live_keys_do_not_hide_such_a_verify(self):
        odd = self.path("odd")
        self.serve("a", more=f"verify = grep -q v1 {self.path('a/app')} || mkdir {odd} || ! rmdir {odd}")
        process = self.lab.start_apply("--yes")
        until(LIMIT_S, "the new files have passed", odd.exists)
        until(LIMIT_S, "the first sample has failed", lambda: not odd.exists())
        self.lab.root("put", "/backend", "b2")
        self.assertEqual((process.wait(LIMIT_S), self.lab.versions()), (REFUSED, [1]))

    def test_a_single_hanging_verify_is_repeated(self):
        hang = self.path("hang")
        self.serve("a", more=f"verify_timeout = 2s\nverify = ! rm {hang} || sleep 100")
        process = self.hold_everywhere()
        hang.touch()
        until(LIMIT_S, "verify hangs", lambda: not hang.exists())
        self.path("hold").unlink()
        self.assertEqual((process.wait(LIMIT_S), self.lab.files()), (0, ["v2 one b1 c1"]))

    def test_the_announced_check_fails_a_bake(self):
        with socket.create_server(("127.0.0.1", 0), backlog=1000) as server:
            self.serve("a", more=f"announce = app\nannounce_address = 127.0.0.1\nannounce_port = {server.getsockname()[1]}\n"
                                 "verify = true\nverify_timeout = 1s")
            process = self.start_baking(FOR_EVER)
        told, code = self.end_of(process)
        self.assertEqual((code, "the announced check passed earlier" in told), (REFUSED, True), told)

    def test_a_host_that_has_recovered_since_the_plan_has_no_excuse(self):
        here = self.path("{{.host}}")
        self.serve("a", "b", more=f"verify_timeout = 1s\nverify = test ! -e {here}/dead && ! grep -sf {here}/hates {here}/app")
        self.path("b/hates").write_text("v2")
        self.path("b/dead").touch()
        process = self.lab.apply_up_to_gate()
        self.path("b/dead").unlink()
        self.lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), self.lab.versions()), (REFUSED, [1]))

    def test_a_protected_file_breaks_only_its_host(self):
        self.serve("a", "b")
        if not shutil.which("chattr") or subprocess.run(["chattr", "+i", self.path("a/app")], check=False).returncode != 0:
            self.skipTest("needs chattr +i")
        self.addCleanup(subprocess.run, ["chattr", "-i", self.path("a/app")])
        self.assertIn("broken", self.lab.apply())
        self.assertEqual(self.lab.files(), ["v1 one b1 c1", "v2 one b1 c1"])


class Upgrades(HeldCase):
    def setUp(self):
        super().setUp()
        lab = self.lab
        self.path("systemctl").symlink_to(shutil.which("true"))
        self.agents = self.serve("a", "b", "c")
        lab.write({"web/conf.d/new.conf": lab.service("new").replace("reload = ", f"reload = {self.path('systemctl')} restart new; "),
                   "web/templates/new": "new\n"})
        self.process = self.hold_everywhere()

    def test_agents_that_restart_together_restart_only_the_first_wave(self):
        self.restart(*self.agents)
        self.path("hold").unlink()
        self.assertEqual(self.process.wait(LIMIT_S), 0)
        self.assertEqual([len(seen) for seen in self.seen()], [4, 2, 2])
        self.assertEqual(self.lab.files("new.seen")[1:], ["new"] * 2)

    def test_a_put_meanwhile_sends_no_later_wave_back(self):
        self.lab.root("put", "/cert", "c2")
        self.restart(*self.agents)
        self.path("hold").unlink()
        self.assertEqual(self.process.wait(LIMIT_S), 0)
        self.wait_until_ok()
        until(LIMIT_S, "the put has arrived", lambda: all(seen[-1] == "v2 one b1 c2" for seen in self.seen()))
        self.assertEqual(self.seen()[1:], [["v1 one b1 c1", "v2 one b1 c1", "v2 one b1 c2"]] * 2)

    def test_the_next_agent_rolls_back_if_the_apply_has_ended(self):
        self.agents[2].stop()
        self.process.terminate()
        self.wait_for_files(["v1 one b1 c1"] * 2 + ["v2 one b1 c1"])
        self.agents[2].start("--services-from-store")
        self.wait_for_files(["v1 one b1 c1"] * 3)
        self.wait_for_files([""] * 3, "new")
        self.wait_until_ok()

    def test_the_next_agent_keeps_a_written_version(self):
        self.agents[2].stop()
        self.path("hold").unlink()
        self.assertEqual(self.process.wait(LIMIT_S), 0)
        self.lab.run("put", "/cert", "deadly", "--wait", code=REFUSED)
        self.lab.root("compact", str(json.loads(self.lab.root("put", "/backend", "b2", "-o", "json"))["header"]["revision"]))
        self.agents[2].start("--services-from-store")
        until(LIMIT_S, "live keys flow", lambda: len(self.seen()[2]) == 3)
        self.assertEqual(self.seen()[2], ["v1 one b1 c1", "v2 one b1 c1", "v2 one b2 c1"])
        until(LIMIT_S, "the host reports both services",
              lambda: len(json.loads(self.lab.store.attempt("hosts", "c", "-o", "json").stdout)["hosts"][0]["services"]) == 2)
