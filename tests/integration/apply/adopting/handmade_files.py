"""Hosts with files that somebody has made or edited by hand."""

import pathlib
import signal
import subprocess
import unittest

import machine
from cluster import environment, program, until
from site_lab import LIMIT_S, REFUSED, SiteLab


class Adoption(unittest.TestCase):
    @machine.needs("trials")
    def test_a_host_is_tried_before_it_joins_a_group(self):
        with SiteLab() as lab:
            lab.join("a")
            lab.apply("--strict")
            file = pathlib.Path(lab.join("old", groups="spare")[0].dir, "app")
            file.write_text("by hand\n")
            before = lab.root("role", "list"), lab.root("user", "get", "host:old")
            told = lab.run("group", "add", "web", "old", "--dry-run", "--diff")
            self.assertRegex(told, r"-by hand\n\+v1 one")
            pathlib.Path(f"{file}.broken").touch()
            lab.run("group", "add", "web", "old", "--dry-run", code=REFUSED)
            lab.agents[1].process.send_signal(signal.SIGSTOP)
            with subprocess.Popen([program("decree"), "group", "add", "web", "old", "--dry-run"], stderr=subprocess.DEVNULL,
                                  env=environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock")) as waiting:
                until(LIMIT_S, "the plan is open", lambda: lab.store.attempt("get", "_decree/plan/open").returncode == 0)
                waiting.terminate()
            lab.agents[1].process.send_signal(signal.SIGCONT)
            self.assertEqual((lab.root("role", "list"), lab.root("user", "get", "host:old")), before)
            self.assertEqual(file.read_text(), "by hand\n")

    @machine.needs("trials")
    def test_a_host_without_any_group_is_tried_too(self):
        with SiteLab() as lab:
            lab.join("a")
            lab.apply("--strict")
            pathlib.Path(lab.join("old", groups=None)[0].dir, "app").write_text("by hand\n")
            self.assertRegex(lab.run("group", "add", "web", "old", "--dry-run", "--diff"), r"-by hand\n\+v1 one")

    def test_a_hand_made_file_is_shown_and_a_private_one_on_request(self):
        with SiteLab() as lab:
            file = pathlib.Path(lab.join("a")[0].dir, "app")
            lab.write({"web/conf.d/other.conf": lab.service("other"), "web/templates/other": "", "web/conf.d/app.conf": None})
            lab.apply()
            lab.write({"web/conf.d/app.conf": lab.service("app")})
            file.write_text("by hand\n")
            words = "--dry-run", "--diff", "a"
            self.assertIn("-by hand", lab.apply(*words))
            file.chmod(0o600)
            self.assertNotIn("-by hand", lab.apply(*words))
            self.assertIn("-by hand", lab.apply(*words, "--with-secrets"))
            lab.write({"web/conf.d/app.conf": lab.service("app") + "mode = 0666\n"})
            self.assertRegex(lab.apply(*words), r"mode 0600 and owner \S+ become 0666")

    @machine.needs("trials")
    def test_edits_are_named_and_repaired(self):
        with SiteLab() as lab:
            agents = lab.join("a", "b", "c")
            lab.apply("--strict")
            for agent in agents[1:]:
                pathlib.Path(agent.dir, "app").write_text("edited\n")
            told = lab.apply("--dry-run")
            self.assertEqual([f"{agent.dir}/app" in told for agent in agents], [False, True, True], told)
            self.assertEqual(lab.files(), ["v1 one", "edited", "edited"])
            lab.apply("--repair", "--strict")
            self.assertEqual(lab.files(), ["v1 one"] * 3)
            self.assertEqual([seen.count("v1") for seen in lab.files("app.seen")], [1, 2, 2])


class Secrets(unittest.TestCase):
    @machine.needs("trials")
    def test_a_readable_file_that_gains_a_secret_is_named_and_no_form_of_it_is_shown(self):
        with SiteLab() as lab:
            file = pathlib.Path(lab.join("a")[0].dir, "app")
            lab.apply("--strict")
            lab.write({"site.conf": "secret = web/pw/\n", "web/templates/app":
                       '{{$pw := value "/web/pw"}}{{urlquery $pw}} {{html $pw}} {{toUpper $pw}} {{print "u:" $pw | base64Encode}}'})
            words, given = ("--diff", "a", "--secrets", "-"), {"stdin": None, "input": 'web: {pw: "hun&ter 2<"}'}
            told = lab.apply(*words, **given, code=1)
            lab.make_private()
            told += lab.apply(*words, **given)
            for form in ("hun", "HUN", "dTpodW4"):
                self.assertIn(form, file.read_text())
                self.assertNotIn(form, told)
            self.assertIn("would have a secret, and each user can read it", told)
