"""Units under a real systemd: in [unit] sections, and as plain files."""

import pathlib
import re
import unittest

from cluster import TOP, until
from shipped_units import wait
from systemd_fleet import FleetCase
from unit_sites import INSTALL, MOTD, REFUSED, UNITS, owned, sleeps


def plain(units, reload):
    sections = "".join(f"[file {name}]\nsrc = {name}\ndest = {UNITS}/{name}\nmkdir = yes\n" for name in units)
    return {**owned(units), "web/conf.d/app.conf": f"[service]\nreload = {reload}\n{sections}"}


class Units(FleetCase):
    def setUp(self):
        self.start_fleet()
        self.apply(MOTD)

    def state(self, unit="app"):
        """Whether it is enabled, and the last word of its process."""
        return self.first.run(f"systemctl is-enabled {unit} | grep -x enabled || true; "
                              f"tr '\\0' '\\n' </proc/$(systemctl show --value -p MainPID {unit})/cmdline | tail -1").stdout.split()

    def test_mistakes_fail_the_plan_or_the_canary(self):
        self.assertRegex(self.apply(owned({"app.service": sleeps(901, "KillMode=none\n" + INSTALL)})), "start +app.service +on web1")
        for mistake in "Usr=nobody", "Restart=alwys", "ExecStart=/bin/true":
            self.assertIn("The plan has failed", self.apply(owned({"app.service": sleeps(902, f"{mistake}\n{INSTALL}")}), code=6))
            self.assertRegex(self.first.run("decree why web1", check=False).stdout, "Usr|alwys|more than one ExecStart")
        self.assertRegex(self.apply(owned({"app.service": sleeps(902, f"ExecStartPre=/bin/absent\n{INSTALL}")}), code=6), "(?s)canary.*absent")
        crashes = "[Unit]\nStartLimitIntervalSec=1h\n" + sleeps("never", "Restart=always\nRestartSec=1ms\n" + INSTALL)
        self.assertRegex(self.apply(owned({"app.service": crashes}), code=6), "(?s)restart +app.service.*invalid time interval")
        self.assertEqual(self.state(), ["enabled", "901"])
        self.assertRegex(self.apply(owned({"app.service": sleeps(901), "idle.service": sleeps(9, "")})), r"untested.*idle.service.*\[Install\]")

    def test_a_slow_journald_does_not_hide_why_a_start_has_failed(self):
        journald = self.first.show("systemd-journald", "MainPID")
        stalls = f"ExecStartPre=/bin/sh -c 'kill -STOP {journald}'\nExecStopPost=/bin/sh -c 'kill -CONT {journald}'\n"
        units = {"app.service": sleeps(901, f"{stalls}ExecStartPre=/bin/absent\n{INSTALL}"), "b.service": sleeps(902)}
        journal = self.apply(owned(units), code=6).partition("The journal of its units")[2]
        self.assertIn("/bin/absent", journal)
        self.assertIn("Started b.service", journal)
        self.assertNotIn("decreed-agent", journal)

    def test_an_instance_that_crashes_later_fails_the_bake(self):
        unit = "[Service]\nExecStart=/bin/sh -c 'sleep %i; false'\nRestart=always\n" + INSTALL
        said = self.apply({**owned({"app@.service": unit}, "instances = /app\n"), "values.yaml": "app: [3, 900]\n"}, "--bake 60s", 6)
        self.assertIn("app@3.service", said.partition("failed")[2])
        self.assertEqual(self.state("app@900"), [])

    def test_rollback_and_revert_restore_the_state_of_a_packaged_unit(self):
        self.first.write("/lib/systemd/system/app.service", sleeps(900))
        self.apply({"site.conf": "after_rollback = warning\n"})
        for command, before in ("disable", []), ("start", ["900"]), ("enable", ["enabled", "900"]), ("stop", ["enabled"]):
            self.first.run(f"systemctl {command} app")
            self.apply(owned({"app.service": sleeps(901)}), **REFUSED)
            self.assertEqual(self.state(), before)
            self.apply({})
            self.assertEqual(self.state(), ["enabled", "901"])
            self.decree("rollback 2 --yes")
            self.assertEqual(self.state(), before)

    def test_a_masked_unit_is_named_and_left_alone(self):
        self.first.run("systemctl mask app")
        self.assertIn("app.service is masked", self.apply(owned({"app.service": sleeps(901), "b.service": sleeps(902)})))
        self.assertIn("app.service is masked", self.apply(owned({"app.service": sleeps(903), "b.service": sleeps(902)})))
        self.assertEqual((self.state(), self.state("b")), ([], ["enabled", "902"]))
        self.first.run("systemctl unmask app")
        wait(self.first, "systemctl is-active app")

    def test_other_files_restart_the_unit_and_outlive_its_stop(self):
        unit = sleeps("$N", "EnvironmentFile=/etc/app\nExecStop=/bin/cp /etc/app /srv/at-stop\n" + INSTALL)
        site = owned({"app.service": unit}, "when = /on\n[file env]\nsrc = env\ndest = /etc/app\n")
        self.apply({**site, "web/templates/env": "N=901\n", "values.yaml": "'on': true\n"})
        self.assertRegex(self.apply({"web/templates/env": "N=902\n"}), "restart +app.service")
        self.apply({"web/templates/env": "N=0\n"}, code=6)
        self.assertEqual(self.state(), ["enabled", "902"])
        pid = self.first.show("app", "MainPID")
        self.decree("restart app --yes")
        self.assertNotEqual(self.first.show("app", "MainPID"), pid)
        self.assertRegex(self.apply({"web/templates/env": "N=903\n", "values.yaml": "'on': false\n"}), "stop +app.service")
        self.assertEqual((self.state(), self.first.run("cat /srv/at-stop").stdout), ([], "N=902\n"))
        self.first.run(f"test ! -e {UNITS}/app.service")

    def test_a_changed_timer_does_not_catch_up_and_a_running_job_finishes(self):
        def site(calendar):
            return owned({"job.service": "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'cat /run/gate >>/srv/runs'\n",
                          "job.timer": f"[Timer]\nOnCalendar={calendar}\nPersistent=true\n[Install]\nWantedBy=timers.target\n"})

        self.first.run("mkfifo /run/gate")
        self.apply(site("2090-01-01"))
        self.first.run("systemctl stop job.timer; touch -d 2019-01-01 /var/lib/systemd/timers/stamp-job.timer; systemctl start job.timer")
        self.apply(site("2020,2090-01-01"))
        self.assertEqual([self.first.show(unit, "SubState") for unit in ("job.timer", "job")], ["waiting", "dead"])
        self.first.run("systemctl start --no-block job")
        self.apply({"web/conf.d/app.conf": None}, "--prune")
        self.first.run(f"timeout 30 sh -c 'echo done >/run/gate'; ! find {UNITS} | grep job")
        wait(self.first, "grep done /srv/runs")

    def test_a_section_moves_while_its_condition_turns_false(self):
        self.apply(owned({"app.service": sleeps(901), "b.service": sleeps(902)}))
        moved = {**owned({"b.service": sleeps(902)}), **owned({"app.service": sleeps(901)}, "when = /on\n", "other")}
        self.assertRegex(self.apply({**moved, "values.yaml": "'on': false\n"}, **REFUSED), "stop +app.service")
        self.assertEqual(self.state(), ["enabled", "901"])
        self.assertNotIn("by hand", self.apply({}, "--strict"))
        self.assertEqual(self.state(), [])
        self.decree("rollback 2 --yes")
        self.assertEqual(self.state(), ["enabled", "901"])

    def test_a_local_service_removes_the_unit_of_a_removed_section(self):
        def configure(**services):
            for name, text in services.items():
                self.first.write(f"/etc/decree/conf.d/{name}.conf", text)
            self.first.run("systemctl reload decreed-agent")

        goes, moves = (f"[unit {name}.service]\nsrc = unit\n" for name in ("goes", "moves"))
        stays = "[file f]\nsrc = unit\ndest = /srv/f\n"
        others = f"[job night]\non = 2090-01-01\nrun = true\n[file p]\nsrc = unit\ndest = {UNITS}/plain.service\n"
        self.first.write("/etc/decree/templates/unit", sleeps(901))
        configure(a=goes + moves + stays + others)
        wait(self.first, "journalctl -u decreed-agent | grep 'reloaded service=a '")
        pid = self.first.show("moves", "MainPID")
        configure(a=stays, b=moves)
        wait(self.first, f"! find {UNITS} | grep -e goes -e night")
        self.assertEqual((self.state("goes"), self.first.show("night.timer", "ActiveState")), ([], "inactive"))
        self.assertEqual((self.state("moves"), self.first.show("moves", "MainPID")), (["enabled", "901"], pid))
        self.first.run(f"test -e {UNITS}/plain.service")

    def test_a_crash_of_the_agent_leaves_no_unit_with_an_untested_version(self):
        crash = "/bin/sh -c 'if rm /run/crash; then systemctl kill -s KILL decreed-agent; fi'"
        self.apply(owned({"app.service": sleeps(901), "b.service": sleeps(902, f"ExecStop={crash}\n{INSTALL}")}))
        for units in {"app.service": sleeps(903)}, {"app.service": sleeps(903), "b.service": sleeps(904)}:
            self.first.run("touch /run/crash")
            self.apply(owned(units), **REFUSED)
            until(60, "the previous units run", lambda: self.state() + self.state("b") == ["enabled", "901", "enabled", "902"])
            self.first.run("test ! -e /run/crash")

    def test_a_new_command_restarts_no_unit(self):
        self.apply(owned({"app.service": sleeps(901)}))
        pid = self.first.show("app", "MainPID")
        self.apply(owned({"app.service": sleeps(901)}, "[service]\nverify = true\n"))
        self.assertEqual([self.first.show("app", name) for name in ("MainPID", "NeedDaemonReload")], [pid, "no"])

    def test_fifty_units_cost_one_daemon_reload(self):
        def count():
            return len(re.findall(r"Reloading\.", self.first.journal("_PID=1")))

        before = count()
        self.apply(owned({f"u{i}.service": sleeps(900 + i) for i in range(50)}))
        self.assertEqual((count() - before, self.state("u49")), (1, ["enabled", "949"]))

    def test_plain_files_of_units(self):
        site = plain({"app.service": sleeps(901), "job.service": sleeps(1)}, "systemd:restart app")
        self.apply(site, **REFUSED)
        self.assertEqual(self.state(), [])
        self.assertNotIn("untested", self.apply(site))
        self.first.run("systemctl enable app job")
        self.apply({"web/templates/job.service": sleeps(2)})
        self.assertIn("sleep 2", self.first.show("job", "ExecStart"))
        said = self.apply(plain({"app.service": sleeps(901), "app.service.d/a.conf": "[Service]\nNice=1\n"}, "true"), "--strict")
        self.assertRegex(said, "untested app on web1: app.service .* restart")
        self.assertRegex(self.apply({"web/conf.d/app.conf": None}, "--prune --remove-files --gate false", 6), "stop +app.service")
        self.assertEqual(self.state(), ["enabled", "901"])
        self.apply({}, "--prune --remove-files")
        self.assertEqual(self.state(), [])


class Singleton(FleetCase):
    def test_the_example_runs_on_one_host_at_a_time(self):
        def running():
            return [host for host in self.hosts if host.run(
                "systemd-cgls -u scheduler.service | grep '[0-9] sleep infinity'", check=False).stdout]

        self.start_fleet(3)
        self.decree("group remove web web1")
        example = pathlib.Path(TOP, "packaging/examples/worker")
        said = self.apply({f"web/{path.relative_to(example)}": path.read_text().replace("worker.", "web.") for path in example.glob("*/*")})
        self.assertIn("scheduler.service only waits for its lock", said)
        holder, = running()
        holder.run("systemctl stop scheduler")
        self.assertEqual(len(until(60, "the other host takes over", running)), 1)


if __name__ == "__main__":
    unittest.main()
