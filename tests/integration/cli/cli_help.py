"""The help of decree, and the command lines that the manual shows."""

import pathlib
import re
import subprocess
import unittest

from cluster import TOP, decree, program

MAIN_JOB = ["Deploy a site", "See what the hosts do", "Add and remove hosts"]
UNLISTED = ["site log", "site diff", "jobs run", "agent status", "connect", "defrag", "plan del", "plan import", "plan txn"]


def sections():
    """The names of the commands below each heading."""
    text = decree("help").stdout.partition("Flags of every command:")[0]
    return {heading: re.findall(r"^  (.+?)  ", rows, re.M)
            for heading, rows in re.findall(r"^(\S.*):\n((?:  .*\n)+)", text, re.M)}


def flag_help(command, flag):
    return re.search(rf"^ +{flag} .*", decree("help", *command.split()).stdout, re.M)[0]


class Help(unittest.TestCase):
    def test_the_main_job_comes_first_and_has_examples(self):
        found = sections()
        self.assertEqual(list(found)[:3], MAIN_JOB)
        self.assertEqual(found[MAIN_JOB[0]][0], "apply")
        for name in (name for heading in MAIN_JOB for name in found[heading]):
            self.assertIn(f"\nExamples:\n  decree {name}", decree("help", *name.split()).stdout)

    def test_a_terminal_gets_one_screen_whose_topics_lead_to_all_commands(self):
        def at_terminal(words):
            return subprocess.run(["script", "-qc", f"{program('decree')} {words}", "/dev/null"], stdin=subprocess.DEVNULL,
                                  capture_output=True, text=True, check=False).stdout

        screen, names = at_terminal("help"), {name for names in sections().values() for name in names}
        self.assertEqual((at_terminal(""), at_terminal("help all").split()), (screen, decree("help").stdout.split()))
        self.assertLess(len(screen.splitlines()), 24)
        self.assertLessEqual(max(map(len, screen.splitlines())), 80)
        daily, topics = (re.findall(r"^  ([a-z ]+?)(?: DIR)?  ", part, re.M) for part in screen.split("topics:"))
        self.assertLess(set(daily), names)
        reached = {name for topic in topics[:-1] for name in re.findall(r"^  (.+?)  ", decree("help", topic).stdout, re.M)}
        self.assertEqual(names - reached, {"help", "version", *UNLISTED})
        self.assertRegex(screen, r"\n  init, adopt ")
        self.assertNotIn("--from", screen + decree("help", "init").stdout)
        self.assertIn("lease grant", decree("help", "etcd").stdout)
        self.assertNotIn("lease grant", decree("help", "keys").stdout)
        self.assertLessEqual(set(topics[:-1]), set(re.findall(r"^\w+", decree("--complete", "help", "").stdout, re.M)))

    def test_a_dry_run_that_runs_checks_says_so(self):
        for command in "apply", "rollback", "group add":
            self.assertIn("run the checks, as root", flag_help(command, "--dry-run"))
            self.assertIn("run the checks, as root", decree("--complete", *command.split(), "--dry").stdout)
        self.assertNotIn("root", flag_help("import", "--dry-run"))

    def test_a_command_shows_only_the_flags_that_it_uses(self):
        text = decree("help", "plan").stdout
        self.assertNotRegex(text, "--(write-first|gate|no-plan|cacert)")
        self.assertRegex(text, r"(?s)--diff.*\nFlags of every command[^\n]*decree help all\n$")
        self.assertEqual(decree("plan", "--write-first", "--help").returncode, 0)

    def test_a_word_of_the_field_leads_to_its_command(self):
        self.assertIn('did you mean "rollback"?', decree("undo").stderr)
        self.assertIn("see man decree-service", decree("help", "templates").stderr)

    def test_a_former_name_leads_to_the_one_name_of_its_command(self):
        for typed, meant in {"ui": "page", "member-list": "member list", "site check": "check", "site render": "render",
                             "site init": "init", "site revert": "rollback"}.items():
            done = decree(*typed.split())
            self.assertEqual(done.returncode, 2, typed)
            self.assertIn(f'did you mean "{meant}"?', done.stderr)
        self.assertIn("decree adopt HOST:PATH", decree("init", "--from", "/etc/nginx").stderr)

    def test_the_manual_shows_only_commands_and_flags_that_exist(self):
        names = sorted((name for names in sections().values() for name in names), key=len, reverse=True)
        helps, n_lines = {}, 0
        common = decree("help").stdout.partition("Flags of every command:")[2]
        for page in [pathlib.Path(TOP, "README.md"), *pathlib.Path(TOP, "docs").rglob("*.md")]:
            for line in re.findall(r"(?:^    +|\$ |`|\| )decree ([a-z][^`|#&;$\n]*)", page.read_text("utf-8"), re.M):
                name = next((name for name in names if f"{line} ".startswith(f"{name} ")), line.strip())
                if name not in helps:
                    helps[name] = decree("help", *name.split()[:2])
                self.assertEqual(helps[name].returncode, 0, f"{page}: decree {line}")
                for flag in re.findall(r"(?<= )--?[a-z][\w-]*", re.sub(r"'[^']*'?| -- .*", "", line)):
                    self.assertRegex(helps[name].stdout + common, rf"[ \[]{flag}\b", f"{page}: decree {line}")
                n_lines += 1
        self.assertGreater(n_lines, 100)
