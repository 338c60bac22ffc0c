"""The agent takes over the state directory of each release with sites, and hands it back to the previous release."""

import itertools
import os
import pathlib
import shutil
import subprocess
import unittest

from cluster import environment, program, until
from releases import FIFTH, FOURTH, SIXTH, THIRD, release
from site_lab import LIMIT_S, SiteLab

ORIGINALS = {"a": "package a", "b": "package b", "kept": "package kept"}
COMMANDS = "[service]\nshell = yes\nreload = echo >>TOP.reloads\nrollout = 1\n[file base]\nsrc = app\ndest = TOP.base\nkeys = /web\n"
SET = "[files set]\neach = /web/set\nsrc = entry\ndest = TOP/{{.name}}\n"
KEPT = "[file kept]\nsrc = app\ndest = TOP/kept\nkeys = /web\n"


class StateUpgrade(unittest.TestCase):
    def begin(self, name):
        """Version 2 takes the originals over, and version 3 keeps a file."""
        with release(name):
            self.lab = self.enterContext(SiteLab())
            self.agent, = self.lab.join("h1")
            self.top, self.state = pathlib.Path(self.agent.dir, "etc"), pathlib.Path(self.agent.dir, "state")
            self.top.mkdir()
            for file, text in ORIGINALS.items():
                (self.top / file).write_text(text)
            for sections in "", SET + KEPT, SET:
                self.write(sections, a=1, b=1, c=1)
                self.lab.apply()

    def write(self, sections, **entries):
        self.lab.write({"web/conf.d/app.conf": (COMMANDS + sections).replace("TOP", self.lab.folder + "/{{.host}}/etc"),
                        "web/templates/entry": "{{getv .key}}", "values.yaml": f"web: {{a: one, set: {entries}}}"})

    def files(self):
        return {path.name: path.read_text() for path in self.top.iterdir()}

    def traces(self):
        return {path: path.stat().st_ctime_ns for path in [*self.top.iterdir(), *self.top.parent.glob("etc.*")]}

    def start(self, state="ok"):
        n_starts = self.agent.log().count("following the store")
        self.agent.start("--services-from-store")
        until(LIMIT_S, "the agent runs", lambda: self.agent.log().count("following the store") > n_starts)
        until(LIMIT_S, f"the host is {state}", lambda: f"1 {state}" in self.lab.store.attempt("hosts").stdout, 0.1)

    def restart(self, state="ok"):
        before = self.traces()
        self.agent.stop()
        self.start(state)
        self.assertEqual(self.traces(), before)

    def restart_store(self):
        self.lab.store.stop()
        self.lab.store.up()

    def downgrade(self, *wrapper):
        return subprocess.run([*wrapper, program("decreed-agent"), "downgrade", self.state], capture_output=True, check=False,
                              env=environment(ASAN_OPTIONS="detect_leaks=0") if wrapper else environment()).returncode

    def overwrite_an_edit(self):
        (self.top / "a").write_text("hotfix")
        self.write(SET, a=2, b=1, c=1)
        self.lab.apply()

    def expect_originals(self):
        self.write(SET + KEPT, a=3, b=3, c=3)
        self.lab.apply()
        self.write("", a=3)
        self.lab.apply("--remove-files")
        self.assertEqual(self.files(), ORIGINALS)

    def test_the_originals_of_each_release_come_back(self):
        for name in FOURTH, FIFTH, SIXTH:
            with self.subTest(name):
                self.begin(name)
                self.restart_store()
                self.restart()
                self.expect_originals()
            self.doCleanups()

    def test_a_release_without_origins_keeps_its_copies_and_its_sets(self):
        self.begin(THIRD)
        self.restart_store()
        self.restart()
        self.write(SET, a=1, b=1)
        self.lab.apply()
        self.assertEqual(set(self.files()), set(ORIGINALS))
        self.assertLessEqual(set(ORIGINALS.values()), {path.read_text() for path in (self.state / "replaced").iterdir()})

    def test_a_kill_at_any_step_of_the_conversions_loses_nothing(self):
        """A downgrade first converts the directory as the start of an agent does."""
        def contents():
            return {str(path): path.read_bytes() for pattern in ("services/*", "groups/*", "replaced/*") for path in self.state.glob(pattern)}

        if not shutil.which("strace"):
            self.skipTest("needs strace")
        self.begin(SIXTH)
        self.overwrite_an_edit()
        self.agent.stop()
        saved = shutil.copytree(self.state, f"{self.state}.saved", symlinks=True)
        self.assertEqual(self.downgrade(), 0)
        wanted = contents()
        for call in "write", "linkat", "unlinkat", "/renameat":
            for n in itertools.count(1):
                shutil.rmtree(self.state)
                shutil.copytree(saved, self.state, symlinks=True)
                if self.downgrade("strace", "-e", f"inject={call}:signal=KILL:when={n}") >= 0:
                    break
                self.assertEqual((self.downgrade(), contents()), (0, wanted), f"after a kill at {call} {n}")
            self.assertGreater(n, 1)
        self.start()
        self.lab.run("site", "revert")
        self.assertEqual(self.files()["a"], "hotfix")
        self.expect_originals()

    def test_an_upgrade_in_an_apply_commits_the_checkpoint_of_the_old_agent(self):
        self.begin(SIXTH)
        pathlib.Path(self.lab.folder, "h0/etc").mkdir(parents=True)
        self.lab.join("h0", groups="early,web")
        (self.top / "d").write_text("package d")
        self.write(SET, a=2, b=1, d=2)
        self.lab.write({"site.conf": "first = early"})
        gate = pathlib.Path(self.lab.folder, "gate")
        process = self.lab.start_apply("--yes", "--gate", f"test -e {self.top}/c -o -e {gate}.open || "
                                       f"{{ touch {gate}; until test -e {gate}.open; do sleep 0.1; done; }}")
        until(LIMIT_S, "h1 holds the version", gate.exists)
        before, n_turns = self.traces(), self.agent.log().count("takes a proposed")
        self.agent.stop()
        self.agent.start("--services-from-store")
        until(LIMIT_S, "it has its turn again", lambda: self.agent.log().count("takes a proposed") > n_turns)
        gate.with_suffix(".open").touch()
        self.assertEqual((process.wait(LIMIT_S), self.traces()), (0, before))
        self.write("", a=3)
        self.lab.apply("--remove-files")
        self.assertEqual(self.files(), {**ORIGINALS, "kept": "v1 one\n", "d": "package d"})

    def test_the_steps_of_a_downgrade_keep_originals_and_edits(self):
        self.begin(os.environ["DECREE_BIN"])
        self.lab.write({"site.conf": "remove_files = yes"})
        self.overwrite_an_edit()
        (self.top / "b").write_text("present edit")
        self.lab.write({"site.conf": None})
        self.lab.apply()
        self.assertNotEqual(self.downgrade(), 0, "it must not run beside an agent")
        self.agent.stop()
        self.assertEqual(self.downgrade(), 0)
        with release(SIXTH):
            self.restart_store()
            self.restart("edited")
            self.lab.run("site", "revert", "3")
            self.assertEqual((self.files()["a"], self.files()["b"]), ("hotfix", "present edit"))
            self.expect_originals()

    def test_a_downgrade_without_its_steps_costs_no_original(self):
        self.begin(os.environ["DECREE_BIN"])
        with release(SIXTH):
            self.restart()
            self.overwrite_an_edit()
        self.restart()
        self.expect_originals()
