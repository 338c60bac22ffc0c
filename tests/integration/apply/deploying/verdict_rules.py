"""Which failures are excused, when a version reaches no host, and how long a rollback waits for a busy host."""

import json
import pathlib
import signal
import subprocess
import unittest

from cluster import end_process, program, until
from site_lab import LIMIT_S, REFUSED, TIME_IS_OVER, SiteLab


class Fleet(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def section(self, name):
        return f"[file {name}]\nsrc = {name}\ndest = {self.lab.folder}/{{{{.host}}}}/{name}\n"

    def service(self, reload):
        return f"[service]\nshell = yes\nreload = cd {self.lab.folder}/{{{{.host}}}}; {reload}\n"

    def states(self):
        listed = json.loads(self.lab.run("hosts", "-o", "json", code=(0, 1, REFUSED)))
        return {host["host"]: host["state"] for host in listed["hosts"]}


class EditedHost(Fleet):
    """Somebody has edited the file `site` on web2, and the versions change the file `app`."""

    def setUp(self):
        super().setUp()
        lab = self.lab
        self.edited = lab.join("web1", "web2")[1]
        lab.write({"web/conf.d/app.conf": self.service("! grep -qx 'fails on {{.host}}' app") + self.section("app") + self.section("site"),
                   "web/templates/app": "one\n", "web/templates/site": "listen 80\n", "values.yaml": None})
        lab.apply()
        pathlib.Path(self.edited.dir, "site").write_text("listen 80\nlisten 443\n", encoding="utf-8")
        until(LIMIT_S, "the edit is noticed", lambda: self.states()["web2"] == "edited", 0.1)

    def test_its_failed_reload_rolls_all_hosts_back(self):
        self.lab.write({"web/templates/app": "fails on web2\n"})
        self.lab.apply(code=REFUSED)
        self.assertEqual((self.lab.files(), self.lab.versions()), (["one", "one"], [1]))

    def test_it_takes_a_good_version_and_keeps_its_edit(self):
        self.lab.write({"web/templates/app": "two\n"})
        self.lab.apply()
        self.assertEqual((self.lab.files(), self.lab.files("site")), (["two", "two"], ["listen 80", "listen 80\nlisten 443"]))


class AbsentGroup(Fleet):
    def setUp(self):
        super().setUp()
        lab = self.lab
        lab.join("web1")
        self.db1, = lab.join("db1", groups="db")
        lab.write({"db/conf.d/db.conf": lab.service("db", keys="/db"), "db/templates/db": '{{value "/db/size"}}\n', "db/values.yaml": "db/size: 1\n"})
        lab.apply()

    def test_a_version_for_an_offline_group_exits_with_7(self):
        self.db1.stop()
        self.lab.write({"db/templates/db": "bad\n"})
        self.lab.apply(code=TIME_IS_OVER)
        self.assertEqual(self.lab.versions(), [2, 1])

    def test_a_value_for_a_paused_group_exits_with_7(self):
        self.lab.run("pause", "db1", "-m", "maintenance")
        self.lab.write({"db/values.yaml": "db/size: 2\n"})
        self.lab.apply(code=TIME_IS_OVER)

    def test_an_offline_group_does_not_fail_the_version_of_another(self):
        self.db1.stop()
        self.lab.write({"values.yaml": "web/a: two\n"})
        self.lab.apply()
        self.assertEqual(self.lab.files()[0], "v1 two")


class NewHost(Fleet):
    def begin(self):
        """A put is accepted, then a version changes the release, and a last version another service."""
        lab = self.lab
        lab.join("web1", "web2")
        lab.write({"web/templates/app": '{{value "/web/release"}} {{value "/web/workers"}}\n', "values.yaml": "web: {release: old, workers: 4}\n"})
        lab.apply()
        lab.run("put", "/web/workers", "20", "--wait")
        lab.write({"values.yaml": "web: {release: new, workers: 4}\n"})
        lab.apply()

    def change_another_service(self):
        self.lab.write({"web/conf.d/motd.conf": self.service("true") + self.section("motd"), "web/templates/motd": "hello\n"})
        self.lab.apply()

    def expect_first_files(self, wanted):
        self.lab.join("web3")
        until(LIMIT_S, "web3 has the release", lambda: wanted in self.lab.files("app.seen")[2])
        self.assertEqual(self.lab.files("app.seen")[2], wanted)

    def test_it_never_runs_the_release_of_an_earlier_put(self):
        self.begin()
        self.change_another_service()
        self.expect_first_files("new 20")

    def test_it_gets_the_accepted_values_while_a_later_put_is_held(self):
        self.begin()
        self.lab.run("put", "/web/workers", "deadly", "--wait", code=REFUSED)
        self.change_another_service()
        self.expect_first_files("new 20")


class HangingHost(Fleet):
    """The reload on web3 hangs with any files while the file `hangs` exists."""

    def setUp(self):
        super().setUp()
        lab = self.lab
        self.hangs = pathlib.Path(lab.join("web1", "web2", "web3")[2].dir, "hangs")
        self.addCleanup(self.hangs.unlink, missing_ok=True)
        lab.write({"web/conf.d/app.conf": self.service("while test -e hangs; do touch hanging; sleep 0.1; done") + self.section("app"),
                   "values.yaml": None})
        for word in "one", "two":
            lab.write({"web/templates/app": word + "\n"})
            lab.apply()
        self.hangs.touch()

    def await_hang(self):
        until(LIMIT_S, "web3 hangs", self.hangs.with_name("hanging").exists)

    def test_a_rollback_names_it_and_goes_on_without_it(self):
        lab = self.lab
        lab.write({"web/templates/app": "three\n"})
        fix = lab.start_apply("--yes")
        self.await_hang()
        until(LIMIT_S, "web3 is not ok", lambda: self.states()["web3"] == "behind", 0.3)
        fix.send_signal(signal.SIGKILL)
        self.assertIn("waiting for web3 to finish an earlier change", lab.run("rollback", "1", "--yes"))
        self.assertEqual(lab.files()[:2], ["one", "one"])
        self.hangs.unlink()
        until(LIMIT_S, "web3 follows by itself", lambda: lab.files()[2] == "one" and self.states()["web3"] == "ok", 0.3)

    def test_a_pause_ends_the_wait_for_its_turn_in_a_rollback(self):
        lab = self.lab
        rollback = self.enterContext(subprocess.Popen([program("decree"), "rollback", "1", "--yes"], env=lab.command_environment(), text=True,
                                                      stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(end_process, rollback)
        self.await_hang()
        self.assertTrue(any(line.startswith("waiting  web3") for line in rollback.stdout))
        lab.run("pause", "web3", "-m", "hangs", "--wait-timeout=1s", code=(0, TIME_IS_OVER))
        told = rollback.communicate(timeout=LIMIT_S)[0]
        self.assertEqual((rollback.returncode, lab.files()[:2]), (0, ["one", "one"]), told)


if __name__ == "__main__":
    unittest.main()
