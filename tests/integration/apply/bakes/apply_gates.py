"""Staging, gates, and all that may happen while a passed canary waits for the write."""

import pathlib
import signal

import machine
from apply_canaries_lab import CanaryCase
from cluster import until
from site_lab import LIMIT_S, REFUSED


class Gates(CanaryCase):
    def test_nothing_is_written_while_a_passed_canary_goes_back(self):
        lab = self.lab
        lab.join("a", "b")
        dead = f"{lab.folder}/{{{{.host}}}}/dead"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=f"verify = test ! -e {dead}\nverify_timeout = 1s\nsettle = 0").replace(
            "reload = ", f"reload = if test -e {dead}; then touch {lab.folder}/back; sleep 2; rm {dead}; fi; ")})
        lab.apply()
        lab.write({"web/templates/app": "v2\n"})
        lab.apply("--gate", f"touch {lab.folder}/a/dead; until test -e {lab.folder}/back; do sleep 0.05; done", code=REFUSED)
        self.assertEqual((lab.files(), lab.versions()), (["v1 one"] * 2, [1]))

    def test_a_right_that_ends_during_the_canaries_is_granted_again(self):
        lab = self.lab
        lab.join("a")
        lab.apply()
        lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}\n'})
        process = lab.apply_up_to_gate()
        lab.root("role", "revoke-permission", "_group:web", "--prefix", "/web/")
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), lab.files()), (0, ["v2 one"]))
        self.assertIn("/web/", lab.root("role", "get", "_group:web"))

    @machine.needs("trials")
    def test_strict_needs_a_canary_of_the_first_group(self):
        lab = self.lab
        lab.join("a")
        lab.join("z", groups="web,staging")
        lab.write({"site.conf": "first = staging\n", "web/conf.d/app.conf": lab.service(
            "app", more=f"verify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_timeout = 1s\nsettle = 0")})
        lab.apply()
        pathlib.Path(lab.folder, "z/dead").touch()
        lab.write({"values.yaml": "web/a: two"})
        self.assertIn("no host of the group staging", lab.apply("--strict", code=REFUSED))
        self.assertEqual(self.harmed("two"), [])
        self.assertIn("no host of the group staging", lab.apply())

    def test_first_and_gate_let_staging_go_alone(self):
        lab = self.lab
        lab.join("a", "b")
        lab.join("z", groups="web,staging")
        lab.write({"site.conf": "first = staging\n"})
        lab.apply()
        lab.write({"values.yaml": "web/a: two"})
        gate = f"echo $DECREE_VERSION $DECREE_CANARY $(cat {lab.folder}/?/app) >>{lab.folder}/gates"
        lab.apply("--gate", gate + "; false", code=REFUSED)
        self.assertEqual((lab.files(), self.harmed("two")), (["v1 one"] * 3, ["z"]))
        lab.apply("--gate", gate)
        self.assertEqual(pathlib.Path(lab.folder, "gates").read_text().splitlines(),
                         ["2 z v1 one v1 one v1 two"] * 2 + ["2 a v1 two v1 one v1 two", "2 a v1 two v1 two v1 two"])

    def hold(self):
        """Runs an apply with a new service up to its gate."""
        lab = self.lab
        lab.write({"web/templates/app": "v2\n", "web/conf.d/new.conf": lab.service("new"), "web/templates/new": "x\n"})
        return lab.apply_up_to_gate()

    def test_the_end_of_the_command_or_of_the_agent_takes_a_canary_back(self):
        lab = self.lab
        a, _ = lab.join("a", "b")
        lab.apply()
        before = lab.snapshot()

        def restart(stop):
            stop()
            a.process.wait()
            a.start("--services-from-store")

        for end in (lambda p: p.send_signal(signal.SIGINT), lambda p: lab.run("rollback", "--yes"),
                    lambda p: (restart(a.stop), p.terminate()), lambda p: (restart(a.process.kill), p.terminate()),
                    lab.kill_apply):
            until(LIMIT_S, "all hosts are ok", lambda: lab.store.attempt("hosts").returncode == 0, 0.1)
            process = self.hold()
            self.assertEqual(lab.files() + lab.files("new"), ["v2", "v1 one", "x", ""])
            end(process)
            self.assertNotEqual(process.wait(LIMIT_S), 0)
            until(LIMIT_S, "the canary is back", lambda: lab.snapshot() == before
                  and lab.files("app.seen")[0].endswith("v1 one"))
        self.assertEqual((lab.versions(), self.harmed("v2")), ([1], ["a"]))
        self.assertIn("no version before version 1", lab.run("rollback", "--yes", code=1))

    def test_a_waiting_canary_takes_live_keys_and_is_still_verified(self):
        lab = self.lab
        lab.join("a", "b")
        lab.root("put", "/live/x", "1")
        lab.write({"web/templates/app": 'v1 {{getv "/live/x"}}\n', "web/conf.d/app.conf": lab.service(
            "app", "/web, /live", f"live = /live\nverify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_timeout = 1s")})
        lab.apply()
        lab.write({"web/templates/app": 'v2 {{getv "/live/x"}}\n'})
        process = lab.apply_up_to_gate()
        lab.root("put", "/live/x", "2")
        self.wait_for_files(["v2 2", "v1 2"])
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), lab.files()), (0, ["v2 2"] * 2))
        self.assertEqual(lab.files("app.seen")[0].split("\n"), ["v1 1", "v2 1", "v2 2"])

        lab.write({"web/templates/app": 'v3 {{getv "/live/x"}}\n'})
        process = lab.apply_up_to_gate()
        pathlib.Path(lab.folder, "a/dead").touch()
        self.assertEqual((process.wait(LIMIT_S), lab.files(), lab.versions()), (REFUSED, ["v2 2"] * 2, [2, 1]))
