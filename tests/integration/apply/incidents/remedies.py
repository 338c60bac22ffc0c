"""Decree advises only what helps: each printed remedy is followed, and must fix the fault. A person gets plain words,
and a script keeps the released words."""

import pathlib
import re
import subprocess
import tempfile
import unittest

from cluster import decree, until
from site_folder import write_files
from site_lab import LIMIT_S, REFUSED, SiteLab
from terminal import at_80_columns


class LabCase(unittest.TestCase):
    """Version 2 works on the hosts a and b. The file HOST/stopped stands for a stopped program."""

    def setUp(self):
        self.lab = lab = self.enterContext(SiteLab())
        lab.join("a", "b")
        stopped = f"{lab.folder}/{{{{.host}}}}/stopped"
        self.options = f"verify = test ! -e {stopped}\nverify_timeout = 1s\nverify_interval = 1s\nsettle = 0\nrestart = rm -f {stopped}\n"
        lab.write({"web/conf.d/app.conf": lab.service("app", more=self.options)})
        lab.apply()
        lab.write({"values.yaml": "web/a: two"})
        lab.apply()

    def at_terminal(self, *words):
        return at_80_columns(*words, cwd=self.lab.site, DECREE_ENDPOINTS=f"unix://{self.lab.store.data_dir}/agent.sock")[1]

    def await_hosts(self, text):
        until(LIMIT_S, f"the hosts show {text}", lambda: text in self.lab.store.attempt("hosts").stdout, 0.2)


class Remedies(LabCase):
    def remedy(self, pattern):
        """status and why agree, and advise no rollback."""
        found = set()
        for words in ["status"], ["why"]:
            said = self.lab.store.attempt(*words).stdout
            self.assertNotIn("decree rollback", said)
            self.assertRegex(said, pattern)
            found.add(re.search(pattern, said)[1])
        remedy, = found
        return remedy.split()

    def test_a_program_that_is_stopped_on_one_host_is_started(self):
        pathlib.Path(self.lab.folder, "b/stopped").touch()
        self.await_hosts("unhealthy")
        self.assertIn("app is down on b, but works on 1 other host", self.lab.run("why", "b"))
        self.lab.run(*self.remedy(r"decree (restart .*)"), "--yes")
        self.await_hosts("2 ok")

    def test_a_deleted_key_is_restored(self):
        self.lab.run("del", "/web/a", "--wait", code=REFUSED)
        self.lab.run(*self.remedy(r"decree (revert /web/a .*)"))
        self.await_hosts("2 ok")

    def test_a_new_host_gets_a_setup(self):
        lab, logs = self.lab, f"{self.lab.folder}/logs"
        needs_logs = lab.service("app", more=self.options).replace("check = ", f"check = (test {{{{.host}}}} != c || ls {logs}) && ")
        lab.write({"web/conf.d/app.conf": needs_logs})
        lab.apply()
        lab.join("c")
        self.await_hosts("check-failed")
        self.remedy(r"(?s)app has never worked on c, but works on 2 other hosts.*'(setup)'")
        said = lab.apply(code=REFUSED)
        self.assertNotIn("decree rollback", said)
        self.assertIn("app has never worked on c", said)
        lab.write({"web/conf.d/app.conf": needs_logs.replace("[service]", f"[service]\nsetup = mkdir -p {logs}")})
        lab.apply()
        self.await_hosts("3 ok")

    def test_a_user_who_cannot_see_a_put_gets_no_rollback(self):
        lab = self.lab
        user = lab.login("ci", "_deploy")
        lab.root("user", "revoke-role", "ci", "ci-all")
        lab.root("user", "revoke-role", "ci", "ci")
        lab.run("put", "/web/a", "bad", "--wait", code=REFUSED)
        said = decree("why", *user, endpoints=lab.store.url).stdout
        self.assertIn("check-failed", said)
        self.assertNotIn("decree rollback", said)
        lab.run(*self.remedy(r"decree (revert /web/a .*)"))
        self.await_hosts("2 ok")


class Words(LabCase):
    def test_numbers_are_versions(self):
        lab = self.lab
        lab.run("put", "2", "mine")
        for words in ["log", "2"], ["diff", "1", "2"]:
            self.assertIn('"one" -> "two"', self.at_terminal(*words))
            self.assertIn('"one" -> "two"', lab.store.attempt(*words).stdout)
        self.assertIn('"mine"', lab.run("log", "2", "--prefix"))

    def test_a_terminal_and_a_pipe_get_the_same_words(self):
        def words_of(text):
            """A terminal's width cuts the table, and wraps the lines."""
            lines = [line for line in text.splitlines() if not re.match(r"HOST |[ab, ]+ +app ", line)]
            return re.sub(r"[\d.]+", "N", " ".join(lines)).split()

        for good, bad in ("three", "bad"), ("five", "deadly"):
            said = []
            for run in self.at_terminal, lambda *words: self.lab.store.attempt(*words, cwd=self.lab.site, stderr=subprocess.STDOUT).stdout:
                for value in bad, good, "two":
                    self.lab.write({"values.yaml": f"web/a: {value}"})
                    said.append(sorted(set(words_of(run("apply", "--yes"))) - {"a", "b", "a:", "b:"}))
            self.assertEqual(said[:3], said[3:])

    def test_an_event_has_one_name_and_a_good_apply_one_last_line(self):
        lab = self.lab
        lab.write({"values.yaml": "web/a: deadly"})
        lab.apply(code=REFUSED)
        self.assertIn("\n(3) ", self.at_terminal("log"))
        lab.write({"values.yaml": "web/a: three"})
        self.assertRegex(self.at_terminal("apply", "--yes"), r"passed in .*\nVersion 3 is live on 2 of 2 hosts.\n$")
        self.assertNotIn("arrived", lab.run("rollback", "--yes"))
        self.assertRegex(self.at_terminal("log", "3"), r"(?s)version +3\noutcome +rolled back\n.*passed.*\n\nFor the failed apply before it: decree site log 3\n$")
        self.assertRegex(self.at_terminal("site", "log", "3"), r"(?s)version +3\n.*version +none.*\noutcome +failed\n")
        self.assertRegex(self.at_terminal("log"), r"(?s) live .* rolled back .* failed .* was live ")
        self.assertRegex(lab.run("log"), r"(?s) live .* rolled back .* failed .* was live ")
        self.assertEqual(self.at_terminal("diff", "2", "4"), "Nothing differs.\n")
        self.assertNotIn("(3)", self.at_terminal("log") + self.at_terminal("hosts", "show", "a"))
        self.assertNotIn("(3)", lab.run("log"))

    def test_strict_does_not_call_a_silent_host_a_failure(self):
        self.lab.agents[-1].stop()
        self.await_hosts("1 silent")
        self.lab.write({"values.yaml": "web/a: three"})
        self.assertIn("--strict needs all hosts, but 1 host cannot", self.at_terminal("apply", "--yes", "--strict"))
        self.assertIn("--strict needs all hosts, but 1 host cannot", self.lab.apply("--strict", code=REFUSED))

    def test_a_failed_verify_says_where_it_has_connected(self):
        self.lab.write({"web/conf.d/app.conf": self.lab.service("app", more="verify = http://shop.invalid:1/\nverify_timeout = 1s"),
                        "values.yaml": "web/a: three"})
        self.assertIn("http://shop.invalid:1/ does not answer at 127.0.0.1 or ::1", self.lab.apply(code=REFUSED))


class Places(unittest.TestCase):
    def test_services_of_another_project_make_no_site(self):
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        write_files(home, {"demo/conf.d/hello.conf": "[service]\nreload = true\n", "demo/file": "text\n"})
        code, said = at_80_columns("adopt", str(home / "demo/file"), cwd=home)
        self.assertEqual(code, 2, said)
        self.assertIn("Name the site", said)
        self.assertIn("  decree apply\n", decree("init", cwd=home).stdout)
        self.assertEqual(sorted(path.name for path in home.iterdir()), ["demo", "site"])


if __name__ == "__main__":
    unittest.main()
