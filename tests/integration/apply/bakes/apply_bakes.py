"""Waves by site.conf, their bakes, the gate that watches them, and the freeze of the site."""

import json
import pathlib
import unittest

from apply_bakes_lab import FOR_EVER, SAID_NO, USAGE, BakeCase
from cluster import until
from site_lab import LIMIT_S, REFUSED, SiteLab


class Bakes(BakeCase):
    def test_the_waves_go_as_shown_and_the_gate_knows_them(self):
        lab = self.lab
        self.begin("n", x="abc", y="de")
        lab.join("w", groups="other")
        lab.write({"site.conf": "\ufeffwaves = 34%, 70%\r\nspread = zone # by location\r\nbake = 5m\r\n"})
        shown = lab.apply("--dry-run")
        self.assertRegex(shown, r"canaries  a\n  wave 1    b \(zone x\)\n  wave 2    c \(zone x\)\n  wave 3    d \(zone y\)\n"
                                r"  wave 4    e \(zone y\)\n  wave 5    n \(without the label zone\)\n.*5 min.*at least 30 min")
        gate = f"echo $DECREE_WAVE $DECREE_CANARY: $(sort $DECREE_CHANGED_HOSTS) / $(sort $DECREE_UNCHANGED_HOSTS) >>{lab.folder}/gates"
        report = lab.report("--bake=0", "--waves=50%", "--gate", gate)
        self.assertEqual([(w["wave"], w["hosts"]) for w in report["waves"]],
                         [(0, ["a"]), (1, ["b", "c"]), (2, ["d", "e"]), (3, ["n"])])
        self.assertEqual({f["host"]: f["wave"] for f in report["followers"]}, {"b": 1, "c": 1, "d": 2, "e": 2, "n": 3})
        self.assertEqual(pathlib.Path(lab.folder, "gates").read_text().splitlines(), [
            "0 a: a / b c d e n", "1 a: a b c / d e n", "2 a: a b c d e / n", "3 a: a b c d e n /"])
        self.assertNotIn("bake", lab.run("rollback", "--yes"))

    def test_a_late_failure_or_a_repeated_gate_ends_a_bake(self):
        lab = self.lab
        self.begin("a", "b")
        process = self.start_baking(FOR_EVER, "--gate", f"test ! -e {lab.folder}/alarm", "--gate-interval=100ms")
        pathlib.Path(lab.folder, "alarm").touch()
        told, code = self.end_of(process)
        self.assertEqual((code, "The gate has said no" in told, lab.files()), (REFUSED, True, ["v1 one"] * 2))

        process = self.start_baking(FOR_EVER)
        pathlib.Path(lab.folder, "a/dead").touch()
        self.assertEqual((self.end_of(process)[1], lab.files()), (REFUSED, ["v1 one"] * 2))
        self.assertEqual((self.harmed("two"), lab.versions()), (["a"], [1]))

    def test_a_revert_ends_a_bake_and_names_its_author(self):
        self.begin("a", "b")
        process = self.start_baking(FOR_EVER)
        self.assertRegex(self.lab.run("rollback", "--yes"), r"rolling back the apply of \S+@\S+")
        self.assertEqual(self.end_of(process)[1], SAID_NO)
        self.wait_for_files(["v1 one"] * 2)

    def test_the_wait_timeout_does_not_count_bakes(self):
        self.begin("a", "b", "c")
        report = json.loads(self.lab.run("apply", str(self.lab.site), "-y", "--waves=2", "--wait-timeout=5s",
                                         "--gate", 'test $DECREE_WAVE != 1 || sleep 6', "-o", "json"))
        self.assertEqual((len(report["followers"]), report["untested"]), (2, []))

    def test_wrong_options_are_named_with_their_lines(self):
        lab = self.lab
        for line, cause in (("waves = 50%, 10%", "larger"), ("waves = 10% 50%", "commas"), ("bake = 5", "bake"),
                            ("bake = 2d", "bake"), ("spread = zone=a", "label"), ("wave = 10%", "did you mean 'waves'")):
            lab.write({"site.conf": f"# careful\n{line}\n"})
            self.assertRegex(lab.run("check", str(lab.site), code=USAGE), f"site.conf:2: .*{cause}")
        lab.write({"site.conf": ""})
        for words in ["--waves=0"], ["--bake=soon"], ["--gate-interval=1s"], ["--bake=1s", "--write-first"]:
            lab.apply(*words, code=USAGE)


class Members(BakeCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab(3))

    def test_a_bake_outlasts_a_leader_and_the_history(self):
        lab = self.lab
        self.begin("a", "b")
        hold = pathlib.Path(lab.folder, "hold")
        hold.touch()
        process = self.start_baking("--bake=100ms", "--gate", f"test -e {hold}.once || {{ touch {hold}.once; exit; }}; "
                                                              f"while test -e {hold}; do sleep 0.05; done")
        for value in "123":
            revision = json.loads(lab.root("put", "/other", value, "-o", "json"))["header"]["revision"]
        lab.root("compact", str(revision))
        for member in {lab.wait_leader(LIMIT_S), lab.store}:
            member.kill9()
            member.up()
            lab.wait_leader(LIMIT_S)
        hold.unlink()
        told, code = self.end_of(process)
        self.assertEqual((code, lab.files("app.seen")), (0, ["v1 one\nv1 two"] * 2), told)


class Freeze(BakeCase):
    def test_a_frozen_site_takes_only_reverts_puts_and_explicit_applies(self):
        lab = self.lab
        self.begin("a")
        lab.run("site", "freeze", code=USAGE)
        self.assertIn("_deploy", lab.run("site", "freeze", "-m", "x", user=lab.login("ann"), code=4))
        lab.run("site", "freeze", "-m", "the \x1b[2J sale")
        self.assertRegex(lab.apply(code=SAID_NO), r"frozen by root \(\S+\) since .* UTC: the \S+2J sale\n.*--ignore-freeze")
        self.assertIn("no version before version 1", lab.run("rollback", "--yes", code=SAID_NO))
        self.assertIn("warning: the site is frozen", lab.apply("--dry-run"))
        self.assertEqual((lab.versions(), self.harmed("two")), ([1], []))
        lab.apply("--ignore-freeze")
        lab.run("rollback", "--yes")
        lab.run("put", "/web/b", "1")
        lab.apply(code=SAID_NO)
        lab.run("site", "unfreeze")
        lab.allow_undone_changes()
        lab.apply()
        lab.run("site", "freeze", "-m", "brief", "--for", "1s")
        until(LIMIT_S, "the freeze is over", lambda: lab.store.attempt("apply", str(lab.site), "-y").returncode == 0, 0.2)

    def test_a_freeze_stops_a_running_apply_before_its_next_wave(self):
        lab = self.lab
        self.begin("a", "b")
        process = lab.apply_up_to_gate()
        lab.run("site", "freeze", "-m", "incident")
        lab.open_gate()
        self.assertEqual((process.wait(LIMIT_S), lab.files(), self.harmed("two")), (SAID_NO, ["v1 one"] * 2, ["a"]))


if __name__ == "__main__":
    unittest.main()
