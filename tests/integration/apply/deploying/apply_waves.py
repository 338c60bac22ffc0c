"""Every running host takes a version before it is written. A failure anywhere rolls all hosts back."""

import concurrent.futures
import json
import pathlib
import signal
import subprocess

import machine
from apply_canaries_lab import CanaryCase
from cluster import until
from site_lab import LIMIT_S, REFUSED, TIME_IS_OVER


class WaveCase(CanaryCase):
    def write_service(self, more="", name="app", group="web"):
        """It fails with the text "v2" on each host that has the file `odd`."""
        folder = self.lab.folder + "/{{.host}}"
        verify = f"verify = ! (test -e {folder}/odd && grep v2 {folder}/{name})\nverify_timeout = 1s\n"
        self.lab.write({f"{group}/conf.d/{name}.conf": self.lab.service(name, more=verify + (more or "settle = 0"))})

    def start(self, *hosts, odd="", more=""):
        """Version 1 is live, and the directory has version 2."""
        agents = self.lab.join(*hosts)
        self.write_service(more)
        self.lab.apply()
        for host in odd:
            self.marker(host).touch()
        self.lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}\n'})
        return agents

    def marker(self, host, name="odd"):
        return pathlib.Path(self.lab.folder, host, name)

    def outcomes(self):
        return [v["outcome"] for v in json.loads(self.lab.root("site", "log", "-o", "json"))["versions"]]


class Failures(WaveCase):
    def test_a_later_host_stops_the_version_and_all_roll_back(self):
        lab = self.lab
        self.start("a", "b", "c", "d", odd="c", more="settle = 0\nrollout = 1")
        before = lab.snapshot()
        told = lab.apply(code=REFUSED)
        self.assertRegex(told, r"wave 1 +b: passed.*\nfailed +c: app: verify-failed.*\n +v2 one\nrolled back a\nrolled back b\n"
                               r".*failed on c\. Nothing is written.*\n.*--max-failures 1")
        self.assertEqual((lab.snapshot(), lab.versions(), self.harmed("v2")), (before, [1], ["a", "b", "c"]))
        lab.run("hosts")

        self.marker("c").unlink()
        followers = lab.report()["followers"]
        self.assertEqual([f["host"] for f in followers], ["c", "b", "d"])
        self.assertEqual(lab.files(), ["v2 one"] * 4)

    def test_max_failures_lets_a_version_pass_and_a_repaired_host_takes_it(self):
        lab = self.lab
        self.start("a", "b", "c", "d", odd="cd")
        lab.write({"site.conf": "max_failures = 25%\n"})
        self.assertFalse(lab.report(code=REFUSED)["written"])
        told = lab.apply("--max-failures=2", "--revert-on-refusal", code=REFUSED)
        self.assertRegex(told, r"failed +c, d: app: verify-failed")
        self.assertIn("Version 2 is live on 2 of 4 hosts", told)
        self.assertEqual((lab.files(), self.outcomes()), (["v2 one"] * 2 + ["v1 one"] * 2, ["partial", "arrived"]))
        until(LIMIT_S, "both hosts say so", lambda: lab.run("hosts", code=1).count("verify-failed") == 2, 0.1)

        lab.write({"values.yaml": "{web/a: one, unread: 1}"})
        self.assertRegex(lab.apply(), r"(?s)broken +c.*live on 2 of 4")
        for host in "cd":
            self.marker(host).unlink()
        lab.apply()
        self.assertEqual(lab.files(), ["v2 one"] * 4)
        self.assertFalse(lab.report()["changed"])
        self.assertIn("Rolling back to version 2.", lab.run("rollback", "--yes"))

    def test_wrong_limits_are_refused(self):
        for word in "-1", "101%", "some":
            self.assertIn("--max-failures", self.lab.apply(f"--max-failures={word}", code=2))
        self.lab.write({"site.conf": "max_failures = many\n"})
        self.assertIn("site.conf:1", self.lab.apply(code=2))

    def test_a_witness_stops_a_version_and_other_hosts_of_its_group_have_no_work(self):
        lab = self.lab
        lab.join("a")
        lab.join("x", "y", groups="lb")
        lab.write({"values.yaml": "{web/a: one, lb/a: one}", "lb/templates/proxy": "proxy\n", "lb/conf.d/proxy.conf": lab.service(
            "proxy", "/lb", f"verify = ! grep moved {lab.folder}/a/app\nverify_timeout = 1s\nverify_interval = none\nsettle = 0")})
        lab.apply()
        record = lab.value("_decree/hosts/y")
        lab.write({"web/templates/app": "moved\n"})
        self.assertRegex(lab.apply(code=REFUSED), r"witness +x: failed: proxy: verify-failed")
        self.assertEqual((lab.files()[0], lab.versions()), ("v1 one", [1]))
        lab.write({"web/templates/app": "v2\n"})
        self.assertEqual([(w["host"], w["result"]) for w in lab.report()["witnesses"]], [("x", "passed")])
        self.assertEqual(lab.value("_decree/hosts/y"), record)
        self.assertFalse(lab.report("--strict")["changed"])

    def test_an_apply_waits_for_no_frozen_agent_of_an_unchanged_group(self):
        lab = self.lab
        lab.join("a")
        x, _, z = lab.join("x", "y", "z", groups="lb")
        lab.write({"values.yaml": "{web/a: one, lb/a: one}", "lb/templates/proxy": "proxy\n",
                   "lb/conf.d/proxy.conf": lab.service("proxy", "/lb", "verify = true\nsettle = 0")})
        lab.apply()
        for agent in x, z:
            self.addCleanup(agent.process.send_signal, signal.SIGCONT)
            agent.process.send_signal(signal.SIGSTOP)
        lab.write({"web/templates/app": "v2\n"})
        report = lab.report()
        self.assertEqual([(w["host"], w["result"]) for w in report["witnesses"]], [("x", "skipped"), ("y", "passed")])
        self.assertEqual((report["arrival"]["outcome"], lab.files()[0]), ("arrived", "v2"))
        # The command has not waited until the store gave these hosts up.
        self.assertEqual([host["state"] for host in json.loads(lab.root("hosts", "-o", "json"))["hosts"]], ["ok"] * 4)

    def test_a_witness_in_a_change_of_its_own_still_verifies(self):
        lab = self.lab
        lab.join("a")
        lab.join("x", groups="lb")
        lab.root("put", "/live/x", "1")
        lab.write({"lb/templates/proxy": '{{getv "/live/x"}}\n', "lb/conf.d/proxy.conf": lab.service(
            "proxy", "/live", f"live = /live\nverify = ! grep moved {lab.folder}/a/app\nverify_timeout = 3s\nsettle = 0")})
        lab.apply()
        lab.write({"web/templates/app": "moved\n"})
        process = lab.apply_up_to_gate()
        lab.root("put", "/live/x", "2")
        self.wait_for_files(["", "2"], "proxy")
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), lab.versions()), (REFUSED, [1]))

    def test_the_command_and_the_hosts_give_up_without_the_store(self):
        lab = self.lab
        self.start("a")
        process = lab.apply_up_to_gate()
        self.assertIn("no version 99", lab.run("rollback", "99", code=1))
        self.assertEqual((process.poll(), lab.files()), (None, ["v2 one"]))
        lab.store.kill9()
        self.assertEqual(process.wait(LIMIT_S), 3)
        self.wait_for_files(["v1 one"])

    def test_a_host_that_stops_cleanly_is_no_failure(self):
        lab = self.lab
        a, _ = self.start("a", "b")
        process = lab.apply_up_to_gate()
        a.stop()
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), lab.files()), (0, ["v1 one", "v2 one"]))
        a.start("--services-from-store")
        self.wait_for_files(["v2 one"] * 2)

    @machine.needs("trials")
    def test_a_host_that_cannot_place_a_new_file_stops_the_version(self):
        lab = self.lab
        self.start("a", "b")
        self.marker("a", "new").touch()
        self.marker("b", "new").mkdir()
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("/app\nkeys", "/new/app\nkeys")})
        self.assertRegex(lab.apply(code=REFUSED), r"a +app +failed")
        self.assertFalse(self.marker("b", "new/app").exists())


class Patience(WaveCase):
    def test_slow_checks_keep_the_canary(self):
        lab = self.lab
        self.start("a", "b")
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("check = ", "check = test {{.host}} = a || sleep 7; "),
                   "values.yaml": "web/a: two"})
        report = lab.report()
        self.assertEqual((report["untested"], [f["result"] for f in report["followers"]]), ([], ["passed"]))

    def test_after_a_given_timeout_all_hosts_roll_back(self):
        lab = self.lab
        self.start("a", "b", "c", "d", more="settle = 2s\nrollout = 1")
        report = lab.report("--wait-timeout=1500ms", code=REFUSED)
        self.assertEqual((report["written"], self.harmed("v2")), (False, ["a", "b"]))
        self.wait_for_files(["v1 one"] * 4)

    def test_strict_without_a_plan_writes_nothing_beside_a_silent_host(self):
        lab = self.lab
        _, b = self.start("a", "b")
        b.stop()
        self.assertFalse(lab.report("--strict", "--no-plan", code=REFUSED)["written"])
        self.assertEqual((self.harmed("v2"), lab.versions()), ([], [1]))

    def test_a_second_apply_waits_and_why_does_not(self):
        lab = self.lab
        self.start("a", "b")
        lab.write({"web/conf.d/other.conf": lab.service("other", "/other"), "web/templates/other": '{{getv "/other/a" ""}}\n',
                   "web/templates/app": 'v1 {{getv "/web/a"}}\n'})
        lab.apply()
        lab.run("put", "/other/a", "deadly", "--wait", code=REFUSED)
        lab.write({"web/templates/app": "v2\n"})
        first = lab.apply_up_to_gate()
        self.assertIn("deadly", lab.run("why"))
        lab.run("put", "/other/a", "flows", "--wait")
        lab.write({"web/templates/app": "v3\n"})
        second = lab.start_apply("--yes", stderr=subprocess.PIPE)
        self.assertIn(b"waiting for the apply of", second.stderr.readline())
        lab.open_gate()
        self.assertEqual((first.wait(LIMIT_S), second.wait(LIMIT_S), lab.files()), (0, 0, ["v3"] * 2))

    def test_a_put_during_the_apply_is_tested_with_the_version_on_one_host(self):
        lab = self.lab
        self.start("a", "b", "c", "d")
        lab.write({"web/templates/app": 'v2 {{getv "/web/b" "none"}}\n'})
        process = lab.apply_up_to_gate()
        lab.root("put", "/web/b", "deadly")
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), self.harmed("deadly"), lab.files()), (REFUSED, ["b"], ["v1 one"] * 4))

    def test_a_put_is_no_success_if_a_host_dies_of_it_during_the_wait(self):
        lab = self.lab
        lab.join("a", "b")
        folder = lab.folder + "/{{.host}}"
        lab.write({"web/conf.d/app.conf": lab.service(
            "app", more=f"verify = test ! -e {folder}/dead\nverify_timeout = 1s\nverify_interval = 1s").replace(
            "reload = ", f"reload = while test -e {folder}/wait; do sleep 0.05; done; ")})
        lab.apply()
        self.marker("b", "wait").touch()
        self.addCleanup(self.marker("b", "wait").unlink)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            put = pool.submit(lab.run, "put", "/web/a", "two", "--wait", code=REFUSED)
            self.wait_for_files(["v1 two"] * 2)
            until(LIMIT_S, "the canary is ok", lambda: lab.store.attempt("hosts", "a").returncode == 0, 0.1)
            self.marker("a", "dead").touch()
        self.assertRegex(put.result(), r"refused +a: app: unhealthy")

    def test_a_killed_command_leaves_no_host_of_a_wave_with_the_version(self):
        lab = self.lab
        *_, d = self.start("a", "b", "c", "d")
        process = lab.apply_up_to_gate()
        self.addCleanup(d.process.send_signal, signal.SIGCONT)
        d.process.send_signal(signal.SIGSTOP)
        lab.open_gate()
        self.wait_for_files(["v2 one"] * 3 + ["v1 one"])
        lab.kill_apply(process)
        self.wait_for_files(["v1 one"] * 4)
        self.assertEqual(lab.versions(), [1])


class Reverts(WaveCase):
    def test_a_version_that_was_refused_after_its_timeout_is_no_target(self):
        lab = self.lab
        self.start("a", "b")
        wait = f"while test -e {lab.folder}/wait; do sleep 0.05; done; "
        lab.write({"web/conf.d/app.conf": lab.service("app").replace("reload = ", "reload = " + wait),
                   "web/templates/app": "deadly\n"})
        pathlib.Path(lab.folder, "wait").touch()
        lab.apply("--write-first", "--wait-timeout=1s", code=TIME_IS_OVER)
        pathlib.Path(lab.folder, "wait").unlink()
        until(LIMIT_S, "a host has refused it", lambda: "reload-failed" in lab.store.attempt("hosts").stdout, 0.1)
        lab.write({"web/templates/app": "v3\n"})
        lab.apply()
        self.assertIn("Rolling back to version 1", lab.run("rollback", "--yes"))
        self.assertEqual((lab.files(), self.outcomes()), (["v1 one"] * 2, ["arrived", "arrived", "refused", "arrived"]))

    def test_the_automatic_revert_keeps_the_options_of_its_apply(self):
        lab = self.lab
        self.start("a")
        lab.write({"web/templates/app": "deadly\n", "web/conf.d/new.conf": lab.service("new"), "web/templates/new": "x\n"})
        report = lab.report("--write-first", "--keep-files", "--revert-on-refusal", code=REFUSED)
        self.assertEqual([row["action"] for row in report["revert"]["given_up"]], ["keep"])
        self.assertEqual((report["revert"]["arrival"]["outcome"], lab.files()), ("arrived", ["v1 one"]))

    def test_only_a_rollback_brings_an_undone_version_back(self):
        lab = self.lab
        self.start("a")
        lab.apply()
        self.assertNotIn("warning", lab.run("rollback", "--yes"))
        lab.write({"values.yaml": "web: {a: one, b: new}"})
        self.assertIn("brings back version 2", lab.apply("--dry-run", code=1))
        self.assertIn("brings back version 2", lab.run("rollback", "--dry-run"))
        lab.write({"web/templates/app": "v3\n"})
        self.assertNotIn("brings back", lab.apply())
        lab.write({"web/templates/app": "v4\n"})
        lab.apply()
        lab.run("rollback", "--yes")
        lab.run("rollback", "1")
        self.assertIn("brings back version 5, which root has rolled back", lab.apply("--dry-run", code=1))

    def test_a_later_host_does_not_stop_a_revert(self):
        lab = self.lab
        self.start("a", "b", "c")
        lab.apply()
        lab.write({"web/templates/app": "v3\n"})
        lab.apply()
        self.marker("c").touch()
        lab.run("rollback", "--yes", code=REFUSED)
        self.assertEqual((lab.files(), lab.versions()), (["v2 one", "v2 one", "v3"], [4, 3, 2, 1]))
