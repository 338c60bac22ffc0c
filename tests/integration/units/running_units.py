"""What ran before a change runs after it, and what was stopped stays stopped."""

import unittest

from shipped_units import wait
from systemd_fleet import FleetCase
from unit_sites import INSTALL, MOTD, REFUSED, UNITS, owned, sleeps

SCRIPT = "[Service]\nExecStart=/bin/sh /etc/db\n"
GATED_STOP = "ExecStop=/bin/sh -c 'until test -e /run/go; do sleep 0.1; done'\n"
QUICK = "[service]\nverify_timeout = 2s\n"


def needs(unit, relation="Requires"):
    return f"[Unit]\n{relation}={unit}\nAfter={unit}\n"


def socket(mode="0600"):
    return f"[Socket]\nListenStream=/run/app.sock\nSocketMode={mode}\n[Install]\nWantedBy=sockets.target\n"


def configured(text, commands="reload = systemctl restart db\n", name="db"):
    return {f"web/conf.d/{name}.conf": f"{QUICK}{commands}[file f]\nsrc = {name}\ndest = /etc/{name}\nkeys = /live\n",
            f"web/templates/{name}": text}


class UnitCase(FleetCase):
    def setUp(self):
        self.start_fleet()
        self.apply(MOTD)

    def install(self, units, verb="start"):
        for name, text in units.items():
            self.first.write(f"{UNITS}/{name}", text)
        self.first.run("systemctl daemon-reload" + f"; systemctl {verb} {' '.join(units)}" * bool(verb))

    def expect(self, state, *units):
        self.assertEqual({unit: self.first.show(unit, "ActiveState") for unit in units}, dict.fromkeys(units, state))

    def apply_in_background(self, files):
        self.apply(files, "--dry-run")
        self.first.run("systemd-run -q sh -c 'decree apply /srv/site --yes >/run/said 2>&1; echo ended $? >>/run/said'")


class Dependents(UnitCase):
    def test_they_come_back_after_a_failed_restart_by_a_command(self):
        self.first.write("/etc/db", "true\n")
        self.install({"db.service": sleeps(900, "ExecStartPre=/bin/sh /etc/db\n"), "shop.service": needs("db.service") + sleeps(901),
                      "cart.service": needs("shop.service", "BindsTo") + sleeps(902), "idle.service": needs("db.service") + sleeps(903),
                      "all.target": needs("db.service") + "Wants=idle.service\n"})
        self.first.run("systemctl stop idle; decree put /live/a true")
        self.apply(configured('{{value "/live/a"}}\n'))
        said = self.apply(configured("false\n"), code=6)
        for unit in "shop.service", "cart.service", "all.target":
            self.assertRegex(said, f"restart +{unit}")
        self.expect("active", "db", "shop", "cart")
        self.decree("put /live/a false --wait", 6)
        wait(self.first, "systemctl is-active cart")
        self.expect("inactive", "idle")

    def test_they_stop_with_a_removed_unit_and_return_with_it(self):
        self.apply(owned({"app.service": sleeps(900)}))
        self.install({"shop.service": needs("app.service", "PartOf") + sleeps(901)})
        self.assertRegex(self.apply({"web/conf.d/app.conf": None}, "--prune --gate false", 6), "stop +shop.service")
        self.expect("active", "app", "shop")
        self.apply({}, "--prune")
        self.expect("inactive", "app", "shop")
        self.decree("rollback 2 --yes")
        self.expect("active", "app", "shop")

    def test_they_outlive_a_changed_socket_and_their_crash_fails_the_version(self):
        self.apply(owned({"app.socket": socket(), "app.service": sleeps(900)}))
        self.install({"shop.service": needs("app.service") + "[Service]\nExecStart=/bin/sh -c 'sleep 3; test ! -x /run/app.sock && sleep 900'\n"})
        self.apply({"web/templates/app.socket": socket("0660")})
        self.expect("active", "app", "shop")
        self.assertIn("shop.service", self.apply({"web/templates/app.socket": socket("0700")}, "--bake 60s", 6).partition("failed")[2])
        self.expect("active", "app", "shop")

    def test_one_that_is_broken_by_itself_fails_only_the_version(self):
        self.apply(owned({"app.service": sleeps(900)}))
        self.install({"shop.service": needs("app.service") + sleeps(901, "ExecStartPre=/bin/mkdir /run/once\n")})
        said = self.apply({"web/templates/app.service": sleeps(902)}, code=6)
        self.assertIn("shop.service: depends on a changed unit", said)
        self.assertNotIn("still down", said)
        self.apply({})


class Retries(UnitCase):
    def database(self, word, delay_s=4):
        return owned({"db.service": f"[Service]\nRuntimeDirectory=db\nExecStart=/bin/sh -c 'sleep {delay_s}; echo {word} >/run/db/state; exec sleep 900'\n{INSTALL}"},
                     QUICK, "db")

    def application(self, start, more=""):
        return needs("db.service") + f"StartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=1\nExecStart=/bin/sh -c '{start} && exec sleep 900'\n{more}"

    def test_exits_on_the_way_do_not_count(self):
        ready = "grep good /run/db/state"
        self.apply(self.database("good", 0))
        self.apply(owned({"own.service": self.application(ready, INSTALL)}))
        self.install({"slow.service": self.application(f"({ready} || ! sleep 2)"), "early.service": self.application("true", f"ExecStartPre={ready}\n")})
        self.apply(self.database("good2"), "--bake 2s")
        self.expect("active", "own", "slow", "early")

    def test_a_dependent_that_dies_during_the_wait_for_another_fails_a_put(self):
        self.first.write("/etc/db", "exec sleep 900 # good\n")
        self.first.run("decree put /live/a good")
        dies = "grep good /etc/db && exec sleep 900; sleep 3; touch /run/db/died; exit 1"
        self.install({"db.service": SCRIPT + "RuntimeDirectory=db\n",
                      "a.service": needs("db.service") + f"[Service]\nExecStart=/bin/sh -c '{dies}'\n",
                      "b.service": self.application("(grep good /etc/db || test -e /run/db/died)")})
        self.apply(configured('exec sleep 900 # {{getv "/live/a"}}\n'))
        self.assertIn("a.service", self.first.run("! decree put /live/a wrong --wait 2>&1").stdout)
        wait(self.first, "grep good /etc/db && systemctl is-active a")

    def test_a_loop_of_crashes_fails_the_version_with_its_journal(self):
        self.apply(self.database("good", 0))
        self.install({"shop.service": self.application("sleep 3; cat /run/db/state; grep -q good /run/db/state")})
        said = self.apply(self.database("wrong-schema", 0), "--bake 6s", 6)
        self.assertRegex(said, r"(?s)failed.*shop.service.*\]: wrong-schema")
        wait(self.first, "systemctl is-active shop && grep good /run/db/state")


class Daemons(UnitCase):
    def test_a_daemon_that_ends_or_is_skipped_fails_the_version(self):
        self.apply(owned({"app.service": sleeps(900)}, QUICK + "verify = true\n"))
        self.install({"shop.service": needs("app.service", "BindsTo") + sleeps(901)})
        for text in sleeps(4), "[Unit]\nConditionPathExists=/typo\n" + sleeps(900):
            said = self.apply({"web/templates/app.service": text}, "--bake 60s", 6)
            self.assertIn("app.service: ran before this change", said)
            self.assertNotIn("still down", said)
            self.expect("active", "app", "shop")

    def test_so_does_the_daemon_of_a_command(self):
        self.first.write("/etc/db", "sleep 900\n")
        self.install({"db.service": SCRIPT})
        self.apply(configured("sleep 900\n", "reload = systemctl try-restart db\n"))
        self.assertIn("db.service: ran before this change", self.apply({"web/templates/db": "sleep 3\n"}, "--bake 60s", 6))
        self.expect("active", "db")

    def test_units_that_may_end_raise_no_alarm(self):
        def site(seconds):
            return owned({"app.socket": socket(), "app.service": sleeps(seconds, ""), "idle.service": sleeps(seconds, ""),
                          "job.timer": "[Timer]\nOnCalendar=*:*:*\nAccuracySec=1ms\n" + INSTALL, "job.service": sleeps(3, f"#{seconds}\n"),
                          "second.service": f"[Service]\nExecStart=decree lock l -- sleep {900 + seconds}\n{INSTALL}"}, QUICK)

        self.install({"holder.service": "[Service]\nExecStart=decree lock l -- sh -c 'touch /run/held; sleep 900'\n"})
        wait(self.first, "test -e /run/held")
        self.apply(site(900))
        self.first.run("systemctl start app")
        self.apply(site(2), "--bake 10s")
        self.expect("inactive", "app", "idle")

    def test_a_changed_file_reaches_the_daemon_of_a_timer_and_names_a_oneshot(self):
        units = {"app.timer": "[Timer]\nOnActiveSec=0\nAccuracySec=1ms\n" + INSTALL, "app.service": SCRIPT,
                 "rules.service": "[Service]\nType=oneshot\nExecStart=/bin/true\n" + INSTALL}
        self.apply({**owned(units, "[file f]\nsrc = db\ndest = /etc/db\n"), "web/templates/db": "sleep 901\n"})
        wait(self.first, "systemctl is-active app")
        self.assertRegex(self.apply({"web/templates/db": "sleep 902\n"}), "untested.*rules.service.*RemainAfterExit=yes")
        self.first.run("systemd-cgls -u app.service | grep 'sleep 902'")
        self.apply({"web/conf.d/app.conf": None}, "--prune")
        self.expect("inactive", "app")


class Stops(UnitCase):
    def test_nginx_is_rolled_back_and_follows_live_keys_during_a_stop(self):
        site = configured('server { listen 8080; return 200 {{value "/live/a"}}; }\n',
                          "reload = systemd:reload-or-restart nginx\nverify = curl -fs 127.0.0.1:8080\nlive = /live\n")
        self.first.run("decree put /live/a one; ln -s /etc/db /etc/nginx/conf.d/a.conf")
        self.apply(site)
        self.apply_in_background({"web/templates/db": "server { listen 8080; return 500; }\n",
                                  **owned({"app.service": sleeps(900, GATED_STOP + INSTALL)})})
        wait(self.first, "systemctl is-active app | grep deactivating && curl -s 127.0.0.1:8080 | grep -x one")
        self.decree("put /live/a two")
        wait(self.first, "curl -s 127.0.0.1:8080 | grep -x two")
        self.first.run(f"test -e {UNITS}/app.service; touch /run/go")
        wait(self.first, "grep 'ended 6' /run/said")

    def test_a_rollback_that_needs_the_files_of_a_stopping_service_is_repeated(self):
        self.apply({**owned({"db.service": sleeps(900)}, service="db"), **owned({"app.service": needs("db.service") + sleeps(901)})})
        said = self.apply({**owned({"new.service": sleeps(902, "ExecStop=/bin/sleep 4\n" + INSTALL)}, service="db"),
                           **owned({"app.service": sleeps(903)})}, **REFUSED)
        self.assertNotIn("still down", said)
        self.expect("active", "db", "app")

    def test_a_long_wait_names_its_unit_and_an_agent_that_stops_starts_it_again(self):
        self.apply(owned({"app.service": sleeps(900, GATED_STOP + INSTALL)}))
        self.apply_in_background(owned({"b.service": sleeps(901)}))
        wait(self.first, "grep 'waiting  web1 has to.*stop app.service' /run/said")
        self.first.run("systemctl stop --no-block decreed-agent")
        wait(self.first, "systemctl list-jobs | grep 'app.service *start'")
        self.first.run("touch /run/go")
        wait(self.first, "systemctl is-active app")
        self.expect("inactive", "b")

    def test_a_failed_write_interrupts_a_unit_only_once(self):
        self.first.run("mkdir /srv/data; mount -t tmpfs -o size=64k tmpfs /srv/data")
        self.apply({**owned({"app@.service": sleeps(900)}, "instances = /queues\n[file f]\nsrc = f\ndest = /srv/data/f\nkeys = /queues\n"),
                    "web/templates/f": '{{value "/queues/0"}}\n', "values.yaml": "queues: [a]\n"})
        self.first.run("cat /dev/zero >/srv/data/log || decree put /queues/0 b")
        wait(self.first, "test $(journalctl -u decreed-agent | grep -c 'cannot put the new files') -ge 2 && systemctl is-enabled app@a")
        self.expect("active", "app@a")
        self.expect("inactive", "app@b")
        self.assertEqual(self.first.journal("-u app@a").count("Stopped"), 1)
        self.first.run("rm /srv/data/log")
        wait(self.first, "systemctl is-active app@b")
        self.expect("inactive", "app@a")


class Commands(UnitCase):
    def test_live_keys_start_work_but_no_stopped_daemon(self):
        def unit(name, tail):
            return f"[Service]\nExecStart=/bin/sh -c 'cp /etc/{name} /run/{name}; {tail}'\n" + INSTALL * name.endswith("2")

        daemon = 'trap "exit 0" TERM; sleep 900 & wait'
        tails = {"work1": "true", "work2": "true", "daemon1": daemon, "daemon2": daemon}
        self.install({f"{name}.service": unit(name, tail) for name, tail in tails.items()}, "enable")
        self.install({"exporter.service": sleeps(900)})
        site = configured('{{value "/live/a"}}\n', "live = /live\nshell = yes\nreload = cp /etc/db /run/db && systemctl restart exporter\n")
        for name in tails:
            site |= configured('{{value "/live/a"}}\n', f"live = /live\nreload = systemctl restart {name}\n", name)
        self.decree("put /live/a one")
        self.apply(site)
        self.first.run("systemctl stop daemon1 daemon2 exporter; decree put /live/a two --wait")
        wait(self.first, "grep two /run/work1 && grep two /run/work2 && grep two /run/db")
        self.expect("inactive", "daemon1", "daemon2")

    def test_a_script_is_verified_beside_its_stopped_exporter(self):
        self.install({"exporter.service": sleeps(900, "ExecReload=/bin/true\n")})
        for verb in "try-restart", "reload":
            self.first.run("systemctl start exporter; decree put /live/a good")
            self.apply(configured('{{value "/live/a"}}\n', "live = /live\nshell = yes\nverify = grep good /run/db\n"
                                                           f"reload = cp /etc/db /run/db && systemctl {verb} exporter\n"))
            self.first.run("systemctl stop exporter")
            self.decree("put /live/a dead --wait", 6)
            self.first.run("grep good /run/db && grep good /etc/db")
            self.decree("put /live/a good2 --wait")
            self.expect("inactive", "exporter")

    def test_systemd_says_whether_a_reload_is_a_restart(self):
        for more, restarts in ("", True), ("ExecReload=/bin/true\n", False):
            self.install({"db.service": sleeps(900, more)})
            said = self.apply(configured(f"{restarts}\n", "reload = systemd:reload-or-restart db\n"))
            self.assertEqual("restart  db.service" in said, restarts, said)


class Adoption(UnitCase):
    def test_the_first_apply_changes_nothing_and_a_removal_stops(self):
        self.install({"app.service.d/a.conf": "[Service]\nNice=1\n", "idle.service": sleeps(901),
                      "job.service": "[Service]\nType=oneshot\nExecStart=/bin/touch /run/job\n" + INSTALL}, "")
        self.install({"app.service": sleeps(900), "job.timer": "[Unit]\nRequires=job.service\n[Timer]\nOnCalendar=2090-01-01\n" + INSTALL}, "enable --now")
        wait(self.first, "rm /run/job")
        describe = f"find {UNITS} -type l | sort; systemctl show -p InvocationID,ActiveState app idle job.timer; test ! -e /run/job"
        before = self.first.run(describe).stdout
        self.decree(f"adopt {UNITS} /srv/site")
        self.first.run(r"cd /srv/site/web/conf.d; grep -F '[unit app.service.d/a.conf]' system.conf; ! grep '^\[\(tree\|file\|unit decree\)' system.conf")
        self.apply({})
        self.assertEqual(self.first.run(describe).stdout, before)
        self.assertRegex(self.apply({"web/files/system/app.service": sleeps(902)}), "restart +app.service")
        self.first.run(r"sed -i '/^\[unit app.service/a when = /on' /srv/site/web/conf.d/system.conf")
        self.apply({"values.yaml": "'on': false\n"})
        self.expect("inactive", "app")
        self.decree("rollback 1 --yes")
        self.expect("active", "app")
        self.assertIn("sleep 900", self.first.show("app", "ExecStart"))

    def test_the_way_back_undoes_only_its_own_links(self):
        self.install({"app.socket": socket(), "app.service": sleeps(900, "")}, "")
        for verb in "disable", "enable":
            self.first.run(f"systemctl {verb} app.socket")
            self.apply(owned({"app.service": sleeps(901, INSTALL + "Also=app.socket\n")}), **REFUSED)
            self.assertEqual(self.first.run("systemctl is-enabled app.socket", check=False).stdout, f"{verb}d\n")


class Check(UnitCase):
    def test_only_a_unit_without_a_start_needs_all_its_parts(self):
        made = "[Service]\nExecStartPre=/bin/cp /bin/sleep /srv/sleep\nExecStart=/srv/sleep 900\n"
        self.assertIn("The plan has failed", self.apply(owned({"app.service": made}), code=6))
        self.apply({**owned({"app.service": needs("db.service") + made + INSTALL}, "[job night]\non = 2090-01-01\nrun = true\n"),
                    **owned({"db.service": sleeps(901)}, service="db")})
        self.expect("active", "app", "db", "night.timer")

    def test_doubtful_files_are_named_and_the_check_can_be_replaced(self):
        self.install({"app.service.d/override.conf": "[Service]\nNice=1\n"}, "")
        unit = {"app.service": sleeps(900, "Future=yes\n[Install]\nWantedBy=multiuser.target\n")}
        self.assertIn("The plan has failed", self.apply(owned(unit), code=6))
        said = self.apply(owned(unit, "[service]\ncheck = true\n"), "--strict")
        self.assertRegex(said, "untested.*app.service names multiuser.target")
        self.assertRegex(said, "untested.*app.service.d/override.conf")


if __name__ == "__main__":
    unittest.main()
