"""What `check --strict` says about a job."""

import pathlib
import shutil
import tempfile
import unittest

from cluster import decree, environment


class Check(unittest.TestCase):
    def expect(self, code, pattern, run="true", on="@daily", **more):
        with tempfile.TemporaryDirectory() as site:
            for name, text in {"web/conf.d/a.conf": f"[job a]\non = {on}\nrun = {run}\n", "web/files/a": "#!/bin/sh\n",
                               "values.yaml": "at: {cron: 61 * * * *, time: '25:00', good: 0 3 * * *, enabled: false}\n"}.items():
                pathlib.Path(site, name).parent.mkdir(parents=True, exist_ok=True)
                pathlib.Path(site, name).write_text(text, "utf-8")
            done = decree("check", site, "--strict", **more)
        with self.subTest(run=run, on=on):
            self.assertRegex(done.stderr + done.stdout, pattern)
            self.assertEqual(done.returncode, code, done.stderr)

    @unittest.skipUnless(shutil.which("systemd-analyze"), "needs systemd")
    def test_a_wrong_time_is_a_mistake(self):
        for on, words in (("25:00", "systemd rejects"), ("dayly", "systemd rejects"), ("*-02-30", "never comes"),
                          ("0 3 1 * mon", "either day"), ("@reboot", r"\[unit]"), ("0 3 * * * Europe/Berln", "not a time zone"),
                          ("0 0 3 * * MON", "not a time zone"), ("/at/cron", "0 to 59"), ("/at/time", "systemd rejects")):
            self.expect(2, f"a.conf:[12]: .*{words}", on=on)
        for on in "2020-01-01", "/at/good", "03:30 Europe/Berlin":
            self.expect(0, "^2 files checked", on=on)

    def test_a_suspended_job_with_a_wrong_schedule_gets_a_note(self):
        self.expect(0, "web/conf.d/a.conf:2: note: .*0 to 23", on="0 25 * * *\nwhen = /at/enabled")

    def test_without_systemd_only_a_schedule_of_cron_is_checked(self):
        self.expect(0, "Only a cluster knows whether systemd", on="25:00", env=environment(PATH="/nonexistent"))
        self.expect(2, "0 to 23", on="0 25 * * *", env=environment(PATH="/nonexistent"))

    def test_a_command_that_cannot_run_is_a_mistake(self):
        for run, words in (("a >log", "shell = yes"), ("a >log\n[service]\nshell = yes", "to this section"), ("A=1 a", "shell = yes"),
                           ("cd /srv", "shell = yes"), ("'/bin/a -x'", "remove the quotes"), ("'a && b'\nshell = yes", "remove the quotes"),
                           ("a &&\nshell = yes", "shell cannot read"), ("a\nuser = a:b", "single user"),
                           ("a\nretries = -1", "0 to 100"), ("a\nttl = 1h", "ttl"), ("a\nshell = bash", "yes"),
                           ("/srv/a\n[file a]\ncopy = a\ndest = /srv/a\nmode = 0644", "mode = 0755")):
            self.expect(2, rf"a.conf:\d: .*{words}", run)

    def test_text_that_stays_text_is_named(self):
        for run in "rm /srv/*.log", "ls ~/a", "ls a[12]":
            self.expect(0, "web/conf.d/a.conf:3: note: .*shell = yes", run)
        self.expect(0, ": note: .*write %", 'date "+\\%F"\nshell = yes')
        self.expect(0, "note: .*ASCII", "a\nuser = \uff52oot")
        for run in 'a {{value "/at/good"}}', "a '{{ getv \"/a.b\" }}'\nshell = yes":
            self.expect(1, "web/conf.d/a.conf:3: warning: run is not a template", run)

    def test_words_of_bash_get_a_note_under_sh(self):
        for run in "a &>/dev/null", "a&>>/log", "source /env && a", "if a; then source ~/env; fi":
            self.expect(0, "web/conf.d/a.conf:3: note: .*shell = /bin/bash", f"{run}\nshell = yes")
            self.expect(0, "^2 files checked", f"{run}\nshell = /bin/bash")
        self.expect(0, "^2 files checked", "a source '&>' \"; source\" \\&>/log &&>/b\nshell = yes")

    def test_a_relative_path_gets_a_note_without_a_directory(self):
        for run, path in (("bin/a", "bin/a"), ("A=b/c nice ./a", "./a"), ("a 2>&1 | b >> a.log", "a.log"), ("a <in; cd /", "in"), ("2>/log b/a", "b/a")):
            self.expect(0, f"web/conf.d/a.conf:3: note: {path} is a relative path.*dir = ~", f"{run}\nshell = yes")
            self.expect(0, "^2 files checked", f"{run}\nshell = yes\ndir = ~")
            self.expect(0, "^2 files checked", f"cd /srv && {run}\nshell = yes")
        for run in '~/a b/c >"$HOME/log" 2>&-', "[[ a > b ]] && ((2 > 1)) && a $((2>1)) <<<b > >(c) d/e", "$(dirname /a/b)/c":
            self.expect(0, "^2 files checked", f"{run}\nshell = /bin/bash")

    def test_an_unknown_shell_is_not_asked_about_the_line(self):
        self.expect(0, "^2 files checked", "print(2 > 1)\nshell = /usr/bin/python3")

    def test_a_right_command_gets_no_advice(self):
        for run in "find -name '*.log' -o -name \\*~", "rm ~/*\nshell = yes", "docker ps --format '{{json .}} {{.ID}}'", "[ -e a ]":
            self.expect(0, "^2 files checked", run)
        self.expect(0, "^2 files checked", "'/opt/Shop - Tools/run'")


if __name__ == "__main__":
    unittest.main()
