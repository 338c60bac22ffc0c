"""`decree restart`, and `drain` before a reload or a restart."""

import itertools
import json
import pathlib
import unittest

from apply_canaries_lab import CanaryCase
from cluster import program, until
from site_lab import LIMIT_S, REFUSED

USAGE, DENIED = 2, 4


class Restarts(CanaryCase):
    def begin(self, names, more="", during="sleep 0.2"):
        lab = self.lab
        lab.join(*names)
        lab.write({"web/conf.d/app.conf": lab.service("app", more=(
            f"restart = echo +{{{{.host}}}} >>{lab.folder}/steps; {during}; echo - >>{lab.folder}/steps\n"
            f"verify = test ! -e {lab.folder}/{{{{.host}}}}/dead\nverify_timeout = 1s\nsettle = 0\n{more}"))})
        lab.apply()

    def steps(self):
        """The restarted hosts, and the most restarts at a time."""
        path = pathlib.Path(self.lab.folder, "steps")
        steps = path.read_text().split() if path.exists() else []
        path.unlink(missing_ok=True)
        return ("".join(sorted(step[1:] for step in steps)),
                max(itertools.accumulate(-1 if step == "-" else 1 for step in steps), default=0))

    def test_a_canary_goes_first_and_then_a_quarter_at_a_time(self):
        lab = self.lab
        lab.join("z", groups="web,eu")
        self.begin("abcdefg")
        before = lab.snapshot(), lab.files("app.seen")
        self.assertIn("restarted on 8 of 8 hosts", lab.run("restart", "app", "-m", "new kernel"))
        self.assertEqual((self.steps(), (lab.snapshot(), lab.files("app.seen"))), (("abcdefgz", 2), before))
        lab.run("restart", "app", "--group", "eu")
        lab.run("restart", "app", "--dry-run")
        self.assertEqual(self.steps(), ("z", 1))
        self.assertRegex(lab.run("site", "log"), r"restarted .* restart of app: new kernel\n *1 ")
        log = json.loads(lab.run("site", "log", "-o", "json"))
        self.assertEqual((len(log["restarts"]), log["unwritten"], lab.versions()), (2, [], [1]))
        lab.run("put", "/web/a", "two", "--wait", "--strict")

    def test_a_failed_check_stops_all_and_a_failed_host_stops_the_rest(self):
        lab = self.lab
        self.begin("abcd", during=f"test {{{{.host}}}} != b || touch {lab.folder}/b/dead")
        pathlib.Path(lab.folder, "d/app").write_text("a bad edit\n")
        self.assertIn("nothing is restarted", lab.run("restart", "app", code=REFUSED))
        self.assertEqual(self.steps(), ("", 0))
        pathlib.Path(lab.folder, "d/app").write_text("a good edit\n")
        self.assertRegex(lab.run("restart", "app", code=REFUSED), r"(?s)b: app: verify-failed.*restarted on 2 of 4 hosts.\n"
                         r" +restarted: a, b\n +restarted, but not verified: b\n +not restarted: c, d\n")
        self.assertEqual((self.steps(), lab.files()[3]), (("ab", 1), "a good edit"))
        self.assertRegex(lab.run("site", "log"), r"failed .* restart of app")

    def test_a_host_that_is_called_off_counts_if_it_has_restarted(self):
        lab = self.lab
        self.begin("abcd", more="rollout = 2", during=(
            f"cd {lab.folder}; case {{{{.host}}}} in b) until grep -q +c steps; do sleep 0.1; done; exit 1;; c) sleep 2;; esac"))
        hosts = json.loads(lab.run("restart", "app", "-o", "json", code=REFUSED))["restart"]
        self.assertEqual((hosts["restarted"], hosts["unknown"], hosts["not_restarted"]), (["a", "c"], [], ["b", "d"]))
        self.assertNotIn("rolled back", lab.run("hosts", "show", "a") + lab.run("hosts", "show", "c"))

    def test_a_file_that_is_switched_off_needs_no_check(self):
        lab = self.lab
        lab.join("a", "b")
        lab.write({"hosts/a.yaml": "web: {on: yes}\n", "web/conf.d/app.conf": (
            "[service]\ncheck = test -s {{.src}}\nrestart = true\n"
            f"[file main]\nsrc = app\ndest = {lab.folder}/{{{{.host}}}}/app\nkeys = /web\nwhen = /web/on\n")})
        lab.apply()
        self.assertIn("restarted on 2 of 2 hosts", lab.run("restart", "app", "--strict"))
        pathlib.Path(lab.folder, "a/app").write_text("")
        lab.run("restart", "app", code=REFUSED)

    def test_silent_and_paused_hosts_do_not_restart_later(self):
        lab = self.lab
        self.begin("abc")
        lab.agents[0].stop()
        lab.run("pause", "b", "-m", "leave it")
        self.assertRegex(lab.run("restart", "app"), "(?s)leave it.*restarted on 1 of 3")
        lab.run("restart", "app", "--strict", code=REFUSED)
        lab.agents[0].start("--services-from-store")
        lab.run("unpause", "b")
        lab.run("put", "/web/a", "two", "--wait", "--strict")
        self.assertEqual(self.steps(), ("c", 1))

    def test_it_needs_a_deployer_and_a_command_of_the_site(self):
        lab = self.lab
        lab.write({"web/conf.d/other.conf": lab.service("other"), "web/templates/other": "x"})
        self.begin("a")
        self.assertIn("add restart = COMMAND", lab.run("restart", "other", code=USAGE))
        lab.run("restart", "ap", code=USAGE)
        lab.run("restart", "app", user=lab.login("ann"), code=DENIED)
        self.assertEqual(self.steps(), ("", 0))
        lab.run("restart", "app", user=lab.login("ci", "_deploy"))
        self.assertEqual(self.steps(), ("a", 1))


class Drains(CanaryCase):
    def write(self, more=""):
        """Each reload and restart notes the hosts in the catalog."""
        lab = self.lab
        note = (f"echo {{{{.host}}}}: $({program('decree')} --endpoints unix://{lab.store.data_dir}/agent.sock get --prefix "
                f"_decree/catalog/services/app/ | grep -B1 passing | grep -o 'app/./' | cut -d/ -f2) >>{lab.folder}/notes")
        lab.write({"web/conf.d/app.conf": lab.service("app", more=(
            f"restart = {note}\nannounce = app\nannounce_address = 127.0.0.1\nannounce_port = {lab.store.client_port}\n"
            f"drain = 200ms\n{more}")).replace("reload = ", f"reload = {note}; ")})

    def notes(self, n_instances):
        lab = self.lab
        until(LIMIT_S, "all instances are back", lambda: lab.root("catalog", "app").count("passing") == n_instances, 0.1)
        notes = pathlib.Path(lab.folder, "notes")
        lines = notes.read_text().splitlines()
        notes.unlink()
        return lines

    def test_an_instance_is_out_during_each_reload_rollback_and_restart(self):
        lab = self.lab
        lab.join("a", "b", "c")
        self.write()
        lab.apply()
        self.notes(3)
        in_turn = ["a: b c", "b: a c", "c: a b"]
        lab.write({"values.yaml": "web/a: two"})
        lab.apply()
        self.assertEqual(self.notes(3), in_turn)
        lab.run("restart", "app")
        self.assertEqual(self.notes(3), in_turn)
        lab.run("put", "/web/a", "three", "--wait")
        self.assertEqual(sorted(self.notes(3)), in_turn)
        lab.write({"values.yaml": "web/a: deadly"})
        lab.apply("--overwrite", code=REFUSED)
        self.assertEqual(self.notes(3), ["a: b c"] * 2)
        lab.write({"values.yaml": "web/a: four"})
        lab.apply("--overwrite", "--gate", "false", code=REFUSED)
        self.assertEqual([line for line in self.notes(3) if line[0] in line[1:]], [])

    def test_the_last_healthy_instance_stays(self):
        lab = self.lab
        lab.join("a", "b", "c")
        self.write("rollout = all")
        lab.apply()
        self.notes(3)
        for value in "123":
            lab.run("put", "/web/a", value, "--wait")
            self.assertEqual([line for line in self.notes(3) if line.endswith(":")], [])


if __name__ == "__main__":
    unittest.main()
