"""When a setup runs, what waits for it, and what the commands say. bare_servers.py has apt and systemd."""

import json
import os
import pathlib
import re
import signal
import subprocess
import unittest

from agent_host import Host
from cluster import decree, until
from secure_lab import read
from signed_lab import SignedLab
from site_lab import LIMIT_S, REFUSED, SiteLab


def blocked_by(gate):
    return f"while [ -e {gate} ]; do sleep 0.02; done"


class Local(unittest.TestCase):
    def setUp(self):
        self.h = self.enterContext(Host())
        self.h.put("/app/v", "one")

    def configure(self, name, *lines, more=""):
        self.h.write(f"conf/conf.d/{name}.conf", "[service]\n" + "".join(f"setup = {line}\n" for line in lines) + more)

    def note(self, word):
        return f"echo {word} >>{self.h.dest('log')}"

    def test_it_runs_as_one_script_unless_it_was_the_last_to_succeed(self):
        h = self.h
        first = ("word=first  # a comment", self.note("$word $DECREE_SERVICE {{.host}} $DEBIAN_FRONTEND $NEEDRESTART_SUSPEND"))
        for lines in first, (self.note("second"),), first:
            self.configure("app", *lines, more=f"reload = sh -c '{self.note('reload')}'\n")
            for _ in range(2):
                self.assertEqual(h.run("--once")[0], 0)
        self.assertEqual(h.read("out/log"), "first app h1 noninteractive 1\nreload\nsecond\nreload\nfirst app h1 noninteractive 1\nreload\n")

    def test_the_record_follows_a_rename_and_a_failure_ends_it(self):
        h = self.h
        for name, word, code in ("a", "one", 0), ("a", "two", 0), ("b", "two", 0), ("c", "one", 0), ("c", "bad; false", 1), ("c", "one", 0):
            for other in pathlib.Path(h.dest("../conf/conf.d")).glob("*.conf"):
                other.unlink()
            self.configure(name, f"exec >>{h.dest('log')}; echo {word}")
            self.assertEqual(min(h.run("--once")[0], 1), code)
        self.assertEqual(h.read("out/log").split(), ["one", "two", "one", "bad", "one"])

    def test_a_failure_shows_the_end_of_its_output_and_is_repeated(self):
        h = self.h
        self.configure("app", "seq 5000", f"test -e {h.dest('fixed')}", self.note("done"))
        h.service("other")
        h.start()
        self.assertIn("its setup exited with status 1", h.wait_status("check-failed")["error"])
        self.assertEqual(h.read("state/output/app").split(), [str(n) for n in range(4976, 5001)])
        h.wait_file("one\n", "other")
        self.assertIsNone(h.read("out/log"))
        h.write("out/fixed", "")
        h.wait_status("ok", limit_s=LIMIT_S)
        self.assertEqual(h.read("out/log"), "done\n")

    def test_setups_run_in_order_before_the_files_of_all_new_services(self):
        h = self.h
        h.service("a")
        for name in "cb":
            self.configure(name, self.note(name), "sleep 0.3", f"test ! -e {h.dest('a')}", self.note(name))
        self.assertIn("generated/b.setup", h.run("--diff")[1])
        self.assertIsNone(h.read("out/log"))
        self.assertEqual(h.run("--once")[0], 0)
        self.assertEqual((h.read("out/log").split(), h.read("out/a")), (list("bbcc"), "one\n"))

    def test_it_outlives_its_agent_and_any_timeout(self):
        h, gate = self.h, self.h.write("gate", "")
        self.configure("app", self.note("begin"), blocked_by(gate), self.note("end"), more="check_timeout = 1ms\nreload_timeout = 1ms\n")
        h.start()
        h.wait_file("begin\n", "log")
        for end in h.stop, h.kill9:
            end()
            h.start()
            h.wait_status("waiting", also=lambda s: "setup" in s.get("error", ""))
        os.unlink(gate)
        h.wait_status("ok")
        self.assertEqual(h.read("out/log"), "begin\nend\n")

    def test_why_shows_a_hanging_setup_and_its_correction_follows_the_kill(self):
        h = self.h
        h.service("other")
        h.start()
        h.wait_file("one\n", "other")
        self.configure("app", blocked_by(h.write("gate", "")))
        h.hup()
        command = until(LIMIT_S, "why shows it", lambda: re.search(
            r"h1, app: setup: it has run for .*\((kill -- -\d+)\); see /.*/app.log", decree("why", endpoints=h.endpoints).stdout))[1]
        h.put("/app/v", "two")
        h.wait_file("two\n", "other")
        self.configure("app", self.note("corrected"))
        h.hup()
        subprocess.run(["bash", "-c", command], check=True)
        h.wait_status("ok")
        self.assertEqual(h.read("out/log"), "corrected\n")
        until(LIMIT_S, "why forgets it", lambda: "setup" not in decree("why", endpoints=h.endpoints).stdout)

    def test_a_service_that_is_off_runs_no_setup(self):
        h = self.h
        self.configure("app", self.note("on"), more="when = /app/on\n")
        h.service("other")
        h.start()
        h.wait_status("ok")
        h.wait_file("one\n", "other")
        self.assertIsNone(h.read("out/log"))
        h.put("/app/on", "yes")
        h.wait_file("on\n", "log")

    def test_mistakes_and_missing_things_mention_it(self):
        h = self.h
        self.configure("value", 'apt-get install {{value "/app/v"}}')
        h.service("owner", owner="no-such-user")
        h.service("program", check="no-such-program")
        h.write("conf/conf.d/directory.conf", f"[file f]\nsrc = owner.tmpl\ndest = {h.dest('no/such')}\n")
        h.start()
        for name, state, words in (("value", "config-error", "value.conf:2: setup is not a template"),
                                   ("owner", "config-error", "owner.conf:6: .*no user 'no-such-user'.*setup"),
                                   ("program", "check-failed", "missing program.*setup"), ("directory", "write-failed", "create it with a setup")):
            self.assertRegex(h.wait_status(state, name)["error"], words)
        self.configure("value", "true")
        h.hup()
        self.assertIn("no setup has created it", h.wait_status("render-error", "owner")["error"])


class Sites:
    """The setup of `base` makes the directory and the check of `app`. Each run leaves its word in HOST/setups."""

    def prepare(self, lab, *hosts):
        self.lab = self.enterContext(lab)
        self.gate = pathlib.Path(lab.folder, "gate")
        self.addCleanup(self.await_setups)
        lab.join(*hosts)

    def await_setups(self):
        self.gate.unlink(missing_ok=True)
        for lock in pathlib.Path(self.lab.folder).glob("*/state/setups/lock"):
            subprocess.run(["flock", lock, "true"], check=True)

    def set_setup(self, word, *lines, service="base", more=""):
        lines = (f"cd {self.lab.folder}/{{{{.host}}}}", f"echo {word} >>setups", *lines)
        self.lab.write({f"web/conf.d/{service}.conf": "[service]\n" + "".join(f"setup = {line}\n" for line in lines) + more})

    def set_version(self, word):
        home = f"{self.lab.folder}/{{{{.host}}}}/{word}"
        self.set_setup(word, blocked_by(self.gate), f"mkdir {word}", f"cp /bin/true {word}/check")
        self.lab.write({"web/conf.d/a.conf": f"[service]\ncheck = {home}/check\nreload = true\n[file f]\ncopy = f\ndest = {home}/f\n",
                        "web/files/f": word})

    def runs(self):
        return [read(agent.dir, "setups").split() for agent in self.lab.agents]

    def await_run(self):
        until(LIMIT_S, "a setup runs", lambda: "kill --" in self.lab.store.attempt("why").stdout, 0.1)


class Applies(Sites, unittest.TestCase):
    def setUp(self):
        self.prepare(SiteLab(), "h1", "h2", "h3")
        self.lab.root("put", "/web/up", "b0")
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", more="live = /web/up"), "web/templates/app": '{{getv "/web/up"}}'})
        self.lab.apply()

    def test_the_plan_of_a_new_service_shows_its_commands(self):
        commands = "setup = echo one", "restart = echo two", "run = /bin/echo three"
        service = "[service]\n{}\n{}\n[job report]\non = daily\n{}\n".format(*commands)
        self.lab.write({"hostless/conf.d/new.conf": service})
        said = self.lab.apply("--dry-run")
        for command in commands:
            self.assertIn(f"    +{command}\n", said)

    def test_no_plan_runs_it_and_a_deployer_applies_it_one_host_at_a_time(self):
        lab = self.lab
        self.set_version("v1")
        said = lab.apply("--dry-run", "--strict")
        self.assertRegex(said, "untested h1, h2, h3: base: its setup runs.*\nuntested h1, h2, h3: a: its checks wait")
        self.assertEqual([row["services"] for row in lab.report("--dry-run")["unproven"]], [["base"], ["a"]])
        lab.run("check", str(lab.site), "--strict")
        self.assertNotEqual(lab.asking()(b"n\n")[1], 0)
        self.assertEqual(self.runs(), [[]] * 3)
        said = lab.apply("--strict", user=lab.login("ci", "_deploy"))
        self.assertEqual(sorted(re.findall(r"^setup +(.*): base: running", said, re.M)), ["h1", "h2", "h3"], said)
        self.assertEqual((self.runs(), lab.files("v1/f")), ([["v1"]] * 3, ["v1"] * 3))
        pathlib.Path(lab.agents[0].dir, "v1/f").write_text("edited")
        self.assertNotIn("setup", lab.apply("--repair"))
        self.assertEqual((self.runs(), lab.files("v1/f")), ([["v1"]] * 3, ["v1"] * 3))

    def test_a_failure_stops_at_the_canary_before_any_other_setup_or_file(self):
        lab = self.lab
        self.set_version("v1")
        self.set_setup("bad", "seq 100", "echo E: Unable to locate package ngnix >&2", "exit 100")
        self.set_setup("later", service="later")
        said = lab.apply(code=REFUSED)
        self.assertRegex(said, r"(?s)h\d: .*base: check-failed: its setup exited with status 100\n +77\n.*Unable to locate package ngnix\n")
        canary = re.search(r"^setup +(h\d): base: it has run there, and is not undone", said, re.M)[1]
        self.assertNotIn("later: it has run", said)
        self.assertEqual(self.runs(), [["bad"] if agent.name == canary else [] for agent in lab.agents])
        self.assertEqual([(len(row["hosts"]), row["services"]) for row in lab.report(code=REFUSED)["setups"]], [(1, ["base"])])

    def test_a_failed_check_after_the_setup_does_not_repeat_it(self):
        lab = self.lab
        self.set_setup("once", more=f"check = test -e {lab.folder}/fixed\n")
        self.assertIn("base: it has run there", lab.apply(code=REFUSED))
        self.assertEqual(sorted(self.runs()), [[], [], ["once"]])
        pathlib.Path(lab.folder, "fixed").touch()
        lab.apply()
        self.assertEqual(self.runs(), [["once"]] * 3)

    def test_it_goes_on_after_ctrl_c_and_blocks_neither_live_keys_nor_other_changes(self):
        lab = self.lab
        lab.write({"web/templates/app": 'second {{getv "/web/up"}}'})
        lab.apply()
        self.gate.touch()
        self.set_version("v1")
        process = lab.start_apply("--yes", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.await_run()
        lab.root("put", "/web/up", "b1")
        until(LIMIT_S, "the live key flows", lambda: lab.files() == ["second b1"] * 3)
        process.send_signal(signal.SIGINT)
        self.assertIn("base: it has run there, or still runs", process.communicate(timeout=LIMIT_S)[0])
        said = lab.run("rollback", "1", "--yes")
        self.assertEqual(lab.files(), ["b1"] * 3, said)
        self.await_run()
        lab.allow_undone_changes()
        process = lab.start_apply("--yes", stderr=subprocess.DEVNULL)
        self.gate.unlink()
        self.assertEqual(process.wait(LIMIT_S), 0)
        self.assertEqual((self.runs(), lab.files("v1/f")), ([["v1"]] * 3, ["v1"] * 3))

    def test_a_rollback_overtakes_an_apply_whose_setup_hangs(self):
        lab = self.lab
        self.set_setup("v1", more="reload = true\n")
        lab.write({"web/templates/app": "first"})
        lab.apply()
        lab.write({"web/templates/app": "second"})
        lab.apply()
        self.gate.touch()
        self.set_version("v2")
        process = lab.start_apply("--yes", stderr=subprocess.DEVNULL)
        self.await_run()
        lab.run("rollback", "2", "--yes")
        self.assertNotEqual(process.wait(LIMIT_S), 0)
        self.assertEqual((lab.files(), sorted(self.runs())), (["first"] * 3, [["v1"], ["v1"], ["v1", "v2"]]))

    def test_a_hanging_setup_of_a_new_host_blocks_no_pause_and_no_correction(self):
        lab = self.lab
        self.set_version("v1")
        lab.apply()
        self.gate.touch()
        lab.join("h4")
        self.await_run()
        lab.run("pause", "h4", "-m", "it hangs")
        lab.run("unpause", "h4")
        self.set_setup("v2", "mkdir -p v1", "cp /bin/true v1/check")
        process = lab.start_apply("--yes")
        until(LIMIT_S, "the host's turn begins", lambda: "takes a proposed version" in lab.agents[3].log())
        command = re.search(r"h4.*\((kill -- -\d+)\)", lab.run("why"))[1]
        self.assertEqual(lab.files(), ["b0", "b0", "b0", ""], "no file comes before the setup")
        subprocess.run(["bash", "-c", command], check=True)
        self.assertEqual(process.wait(LIMIT_S), 0)
        # The apply waits only for the service that it has changed.
        until(LIMIT_S, "the new host has its other services", lambda: (lab.files(), lab.files("v1/f")) == (["b0"] * 4, ["v1"] * 4))
        self.assertEqual(self.runs(), [["v1", "v2"]] * 4)

    def apply_setups(self, *words):
        for word in words:
            self.set_setup(word, more=f"reload = sh -c 'echo >>{self.lab.folder}/{{{{.host}}}}/reloads'\n")
            self.lab.apply()

    def await_left(self, hosts):
        until(LIMIT_S, f"why names {hosts}", lambda: f"{hosts}, base: setup: a rollback or a failed apply has left the live version" in self.lab.run("why"), 0.1)

    def test_a_reverted_commit_runs_the_earlier_text_again(self):
        self.apply_setups("v1", "v2", "v1")
        self.assertEqual(self.runs(), [["v1", "v2", "v1"]] * 3)

    def test_a_rollback_leaves_it_until_the_unchanged_site_is_applied(self):
        lab = self.lab
        self.apply_setups("v1", "v2")
        lab.root("compact", str(json.loads(lab.root("put", "/other", "x", "-o", "json"))["header"]["revision"]))
        self.assertRegex(lab.run("rollback", "--yes"), "setup +h1, h2, h3: base: it has run there, and the rollback does not undo it")
        self.await_left("h1, h2, h3")
        self.assertRegex(lab.run("hosts", "show", "h1"), "setup +a rollback")
        self.assertEqual(json.loads(lab.run("why", "-o", "json")), [])
        lab.agents[0].stop()
        lab.agents[0].start("--services-from-store")
        lab.run("put", "/web/up", "b1", "--wait", "--strict")
        self.set_setup("v1", more=f"reload = sh -c 'echo >>{lab.folder}/{{{{.host}}}}/reloads'\n")
        lab.write({"web/templates/app": "urgent"})
        self.assertRegex(lab.apply("--strict"), "setup +h1, h2, h3: base: a rollback .* equals the live version")
        self.assertEqual(self.runs(), [["v1", "v2"]] * 3)
        self.set_setup("v1", more="reload = true\n")
        lab.write({"web/values.yaml": "unrelated: 1\n"})
        lab.apply()
        self.assertEqual(self.runs(), [["v1", "v2"]] * 3)
        self.assertNotIn("left it", lab.apply())
        self.assertEqual(self.runs(), [["v1", "v2", "v1"]] * 3)

    def test_only_a_setup_that_runs_causes_a_reload(self):
        lab = self.lab
        home = f"{lab.folder}/{{{{.host}}}}"
        more = f"reload = sh -c 'echo >>{home}/reloads'\n[file f]\ncopy = f\ndest = {home}/f\n"
        lab.write({"web/files/f": "f"})
        for word in "v1", "v2":
            self.set_setup(word, more=more)
            lab.apply()
        (lab.site / "web/conf.d/base.conf").rename(lab.site / "web/conf.d/renamed.conf")
        lab.apply("--prune")
        lab.run("rollback", "3")
        lab.run("rollback", "2")
        self.assertEqual((self.runs(), [read(agent.dir, "reloads") for agent in lab.agents]), ([["v1", "v2"]] * 3, ["\n\n"] * 3))

    def test_a_deployer_runs_the_setup_that_a_failed_apply_has_left_by_the_unchanged_site(self):
        lab = self.lab
        self.apply_setups("v1")
        good = pathlib.Path(lab.site, "web/conf.d/base.conf").read_text()
        self.set_setup("v2", more="reload = false\n")
        lab.apply(code=REFUSED)
        (canary,) = (agent for agent, runs in zip(lab.agents, self.runs()) if "v2" in runs)
        self.await_left(canary.name)
        reloads = [len(read(agent.dir, "reloads")) + (agent is canary) for agent in lab.agents]
        lab.write({"web/conf.d/base.conf": good})
        self.assertIn(f"untested {canary.name}: base: its setup runs", lab.apply("--dry-run"))
        self.assertIn("run the setups that were left", lab.apply("--strict", user=lab.login("ci", "_deploy")))
        self.assertEqual(sorted(self.runs()), [["v1"], ["v1"], ["v1", "v2", "v1"]])
        self.assertEqual([len(read(agent.dir, "reloads")) for agent in lab.agents], reloads)
        self.assertFalse(lab.report()["written"])

    def test_a_service_without_turns_runs_its_left_setup_too(self):
        lab = self.lab
        for word in "v1", "v2", None, "v1":
            if word:
                self.set_setup(word, more="rollout = all\nreload = true\n")
                lab.apply()
            else:
                lab.run("rollback", "--yes")
                self.await_left("h1, h2, h3")
        self.assertEqual(self.runs(), [["v1", "v2", "v1"]] * 3)

    def test_a_host_that_was_away_catches_up_although_the_last_version_is_a_rollback(self):
        lab = self.lab
        self.apply_setups("v1")
        lab.agents[2].stop()
        self.apply_setups("v2")
        lab.write({"web/templates/app": "undone"})
        lab.apply()
        lab.run("rollback", "--yes")
        lab.agents[2].start("--services-from-store")
        until(LIMIT_S, "it has caught up", lambda: self.runs() == [["v1", "v2"]] * 3)

    def test_each_retry_begins_on_the_prepared_host(self):
        for attempt, word in enumerate(("same", "same", "other", "bad", "last")):
            self.set_setup(word, f"test {word} != bad", more=f"reload = false {attempt}\n")
            self.lab.apply(code=REFUSED)
        self.assertEqual(sorted(self.runs()), [[], [], ["same", "other", "bad", "last"]])

    def test_a_new_host_runs_all_setups_before_any_new_service(self):
        lab = self.lab
        self.set_setup("last", blocked_by(self.gate), "touch prepared", service="z")
        lab.write({"web/conf.d/a.conf": f"[service]\nkeys = /web\nshell = yes\nreload = cd {lab.folder}/{{{{.host}}}}; ls prepared >>seen || echo early >>seen\n"})
        lab.apply()
        self.gate.touch()
        (new,) = lab.join("h4")
        self.await_run()
        self.gate.unlink()
        self.assertEqual(until(LIMIT_S, "the hook has run", lambda: read(new.dir, "seen")), "prepared\n")

    def test_a_new_host_that_fails_holds_up_no_other(self):
        lab = self.lab
        top = f"{lab.folder}/{{{{.host}}}}"
        self.set_setup("v1", "echo of the package >f", more=f"shell = yes\nreload = test {{{{.host}}}} != h4 || grep package {top}/f\n"
                                                             f"[file f]\ncopy = f\ndest = {top}/f\n")
        lab.write({"web/files/f": "of the site"})
        lab.apply()
        (bad,) = lab.join("h4")
        until(LIMIT_S, "it fails", lambda: "h4, base: down" in lab.store.attempt("why").stdout, 0.1)
        self.assertEqual(read(bad.dir, "f"), "of the site")
        (good,) = lab.join("h5")
        until(LIMIT_S, "the next host has the file", lambda: read(good.dir, "f") == "of the site")

    def test_a_new_host_shows_its_failure_between_its_tries(self):
        lab = self.lab
        top = f"{lab.folder}/{{{{.host}}}}"
        self.set_setup("v1", "echo of the package >f", more=f"shell = yes\ncheck = test {{{{.host}}}} != h4 || grep package {top}/f\n"
                                                             f"reload = true\n[file f]\ncopy = f\ndest = {top}/f\n")
        lab.write({"web/files/f": "of the site"})
        lab.apply()
        (bad,) = lab.join("h4")
        until(LIMIT_S, "it fails", lambda: "h4, base: check-failed" in lab.store.attempt("why").stdout, 0.1)
        tries = bad.log().count("check")
        until(LIMIT_S, "it tries again",
              lambda: self.assertIn("check-failed", lab.store.attempt("hosts", "h4").stdout) or bad.log().count("check") > tries, 0.3)

    def test_a_file_of_apt_and_quotes_around_a_line_get_a_note(self):
        lab = self.lab
        lab.write({"web/conf.d/base.conf": '[service]\nsetup = "apt-get install nginx"\nsetup = "$SHELL" -c true\n'
                                           "[file pin]\nabsent = yes\ndest = /etc/apt/preferences.d/decree-test\n"})
        said = lab.apply("--dry-run", "--strict")
        self.assertIn("note: /etc/apt/preferences.d/decree-test comes too late for a setup", said)
        notes = re.findall(".*quotes make.*", lab.run("check", str(lab.site), "--strict"))
        self.assertRegex("|".join(notes), r'^\S*base.conf:2: note: setup = "apt-get install nginx": [^|]*remove the quotes$')

    def test_late_hosts_await_their_turn_and_a_new_host_does_not(self):
        lab = self.lab
        late = lab.agents[1:]
        for agent in late:
            agent.stop()
        self.set_version("v1")
        lab.apply()
        self.gate.touch()
        for agent in late:
            agent.start("--services-from-store")
        lab.join("h4")
        until(LIMIT_S, "one late host waits", lambda: re.search(r"h[23] .*queued", lab.store.attempt("hosts").stdout) and
              sorted(self.runs()) == [[], ["v1"], ["v1"], ["v1"]], 0.1)
        self.gate.unlink()
        until(LIMIT_S, "all hosts have the version", lambda: lab.files("v1/f") == ["v1"] * 4)
        self.assertEqual(self.runs(), [["v1"]] * 4)

    def test_it_runs_only_where_its_service_is_on(self):
        lab = self.lab
        self.set_setup("on", more="when = /web/on\n")
        lab.write({"hosts/h2.yaml": "web: {on: yes}\n"})
        self.assertRegex(lab.apply(), "untested h2: base")
        self.assertEqual(self.runs(), [[], ["on"], []])


class Signed(Sites, unittest.TestCase):
    def test_a_pinned_host_runs_no_unsigned_setup(self):
        self.prepare(SignedLab(), "h1", "h2")
        lab = self.lab
        lab.set_signers("ann")
        lab.apply()
        self.set_version("v1")
        lab.apply("--dry-run")
        self.assertEqual(self.runs(), [[], []])
        lab.apply()
        self.set_setup("forged")
        lab.set_signers("eve")
        lab.apply("--overwrite", by="eve", code=REFUSED)
        lab.force(by="eve")
        lab.expect("one")
        self.assertEqual(self.runs(), [["v1"], ["v1"]])

    def test_the_unchanged_site_runs_a_left_setup(self):
        self.prepare(SignedLab(), "h1", "h2")
        lab = self.lab
        lab.set_signers("ann")
        for word in "v1", "v2":
            self.set_setup(word)
            lab.apply()
        lab.run("rollback", "--yes")
        until(LIMIT_S, "why names it", lambda: "h1, h2, base: setup" in lab.run("why"), 0.1)
        self.set_setup("v1")
        lab.apply()
        self.assertEqual(self.runs(), [["v1", "v2", "v1"]] * 2)


if __name__ == "__main__":
    unittest.main()
