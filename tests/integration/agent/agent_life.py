"""A real agent with a real store: how changes reach files, and what happens when a check, a reload,
the store or the configuration fails."""

import os
import re
import shutil
import signal
import socket
import stat
import subprocess
import unittest
import unittest.mock

import machine
from agent_host import STORE, Host, Proxy
from cluster import b64, decree, environment, program, until


def gone(pid):
    """Has the process ended? A zombie counts as ended: a container may have no init to reap it."""
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as f:
            return f.read().rsplit(")", 1)[1].split()[0] == "Z"
    except FileNotFoundError:
        return True


def forbid(h, limit):
    """Runs the agent in a user namespace where this limit of /proc/sys/user is 0."""
    machine.require("user_namespaces")
    start, script = h.arguments, f'echo 0 >/proc/sys/user/{limit} && exec "$@"'
    h.arguments = lambda *more: ["unshare", "-Ur", "sh", "-c", script, "sh", *start(*more)]


class Life(unittest.TestCase):
    def test_a_change_reaches_the_file_and_the_status(self):
        with Host() as h:
            h.begin(reload=f"touch {h.path('reloaded')}")
            s = h.wait_applied(h.put("/app/v", "two"))
            self.assertEqual(h.read("out/app"), "two\n")
            self.assertEqual((s["service"], s["dest"]), ("app", h.dest()))
            self.assertGreater(s["file_changed_ms"], 0)
            self.assertGreaterEqual(s["reloaded_ms"], s["file_changed_ms"])
            self.assertFalse(s["stale"])
            self.assertTrue(os.path.exists(h.path("reloaded")))
            self.assertEqual(h.stop(), 0)
            self.assertEqual(h.status(), {}, "a clean stop is known at once")

    def test_a_failed_check_leaves_the_live_file_untouched(self):
        with Host() as h:
            check = h.script("check", 'grep -q bad "$1" && echo "line 1: bad directive" && exit 3\n'
                                      "exit 0\n")
            h.service(check=check + " {{.src}}", reload=f"touch {h.path('reloaded')}")
            h.put("/app/v", "good")
            h.start()
            h.wait_status("ok")
            before = os.stat(h.dest())
            os.unlink(h.path("reloaded"))
            h.put("/app/v", "bad")
            s = h.wait_status("check-failed")
            output = os.path.join(h.state, "output", "app")
            self.assertEqual(s["error"], f"exited with status 3; see {output} on this host, or run decree why")
            self.assertEqual(h.read(output), "line 1: bad directive\n")
            self.assertEqual(stat.S_IMODE(os.stat(output).st_mode), 0o600)
            after = os.stat(h.dest())
            self.assertEqual((before.st_ino, before.st_mtime_ns), (after.st_ino, after.st_mtime_ns))
            self.assertFalse(os.path.exists(h.path("reloaded")))
            self.assertEqual(os.listdir(h.out), ["app"], "no stage is left behind")
            h.put("/app/v", "better")
            h.wait_file("better\n")
            h.wait_status("ok")
            self.assertFalse(os.path.exists(output), "output of a fault that is over")

    def test_refused_files_go_back_once_and_are_not_tried_again(self):
        with Host() as h:
            reload = h.script("reload", f'cat {h.dest()} >>{h.path("seen")}\n'
                                        f"! grep -q poison {h.dest()}\n")
            h.begin(reload=reload)
            h.put("/app/v", "poison")
            s = h.wait_status("reload-failed")
            self.assertIn("exited with status 1", s["error"])
            self.assertEqual(h.read("out/app"), "one\n")
            self.assertEqual(h.read("seen"), "one\npoison\none\n")
            self.assertEqual(h.stop(), 0)
            h.start()
            h.wait_status("reload-failed")
            self.assertEqual(h.read("seen"), "one\npoison\none\n", "a restart tries it again")
            h.hup()
            until(10, "SIGHUP tries it again", lambda: h.read("seen").count("poison") == 2)
            h.service("other", keys="/other", template="x\n")
            h.hup()
            until(10, "also with new keys to follow", lambda: h.read("seen").count("poison") == 3)
            h.put("/app/v", "healed")
            h.wait_file("healed\n")
            h.wait_status("ok")

    def test_a_service_that_starts_during_its_first_reload_is_asked_again(self):
        with Host() as h:
            began = h.path("began")
            h.write("out/app", "before\n")
            reload = h.script("reload", f"test -e {began} && exit 0\ntouch {began}\nexit 1\n")
            h.begin(reload=reload)
            self.assertEqual(h.read("out/app"), "one\n")

    def test_a_service_that_is_down_keeps_its_new_file(self):
        with Host() as h:
            up = h.write("up", "")
            h.begin(reload=f"test -e {up}")
            os.unlink(up)
            h.put("/app/v", "two")
            h.wait_status("down")
            self.assertEqual(h.read("out/app"), "two\n")
            h.write("up", "")
            h.wait_status("ok", limit_s=20)
            self.assertEqual(h.read("out/app"), "two\n")

    def test_a_reload_that_takes_too_long_says_nothing_about_the_files(self):
        with Host() as h:
            h.begin(reload=h.script("reload", f"sleep $(cat {h.write('takes', '0')})\n"),
                    reload_timeout="300ms")
            h.write("takes", "600")
            h.put("/app/v", "two")
            s = h.wait_status("down")
            self.assertIn("did not end within 300 ms", s["error"])
            self.assertEqual(h.read("out/app"), "two\n")
            h.write("takes", "0")
            h.wait_status("ok", limit_s=20)

    def test_a_failed_verification_restores_the_old_file(self):
        with Host() as h:
            h.begin(reload="true", verify=f"grep -q one {h.dest()}", verify_timeout="500ms")
            h.put("/app/v", "other")
            h.wait_status("verify-failed")
            h.wait_file("one\n")

    def test_a_verification_says_why_it_failed_and_not_how_its_time_ended(self):
        with Host() as h:
            tries = h.path("tries")
            verify = h.script("verify", f"grep -qs other {h.dest()} || exit 0\necho x >>{tries}\n"
                                        f"[ $(wc -l <{tries}) -gt 1 ] && exec sleep 60\nexit 3\n")
            h.begin(reload="true", verify=verify, verify_timeout="1s")
            h.put("/app/v", "other")
            self.assertEqual(h.wait_status("verify-failed")["error"], "exited with status 3")

    def test_a_verification_may_need_some_tries(self):
        with Host() as h:
            tries = h.path("tries")
            verify = h.script("verify", f"echo x >>{tries}\n[ $(wc -l <{tries}) -ge 3 ]\n")
            h.begin(reload="true", verify=verify)
            self.assertEqual(h.read("tries"), "x\n" * 4)  # the second success is the verdict

    def test_files_of_a_service_are_checked_in_their_places_and_go_live_together(self):
        with Host() as h:
            a, b = h.dest("a"), h.dest("b")
            h.write("conf/conf.d/pair.conf",
                    f"[service]\ncheck = cmp {a} {b}\nreload = sh -c 'cat {a} {b} >>{h.path('seen')}'\n"
                    f"[file a]\nsrc = a.tmpl\ndest = {a}\nkeys = /a\n"
                    f"[file b]\nsrc = b.tmpl\ndest = {b}\nkeys = /b\n")
            for name in "ab":
                h.write(f"conf/templates/{name}.tmpl", f'{{{{getv "/{name}"}}}}\n')

            def put_both(x, y):
                ops = [{"request_put": {"key": b64(k), "value": b64(v)}}
                       for k, v in (("/a", x), ("/b", y))]
                h.client.call("/v3/kv/txn", {"success": ops})
            put_both("1", "1")
            h.start()
            h.wait_status("ok", "pair")
            put_both("2", "3")
            h.wait_status("check-failed", "pair")
            self.assertEqual((h.read("out/a"), h.read("out/b")), ("1\n", "1\n"))
            put_both("4", "4")
            h.wait_file("4\n", "b")
            h.wait_status("ok", "pair")
            self.assertEqual(h.read("seen"), "1\n1\n4\n4\n")

    def test_a_set_has_a_file_for_each_key(self):
        with Host() as h:
            h.write("conf/conf.d/sites.conf",
                    f"[service]\nreload = sh -c 'ls {h.out} | xargs >>{h.path('seen')}'\n"
                    f"[files sites]\neach = /sites\nsrc = site.tmpl\n"
                    f"dest = {h.out}/{{{{.name}}}}.conf\n")
            h.write("conf/templates/site.tmpl", "{{getv .key}}\n")
            h.write("out/foreign.conf", "mine\n")
            h.put("/sites/a", "1")
            h.put("/sites/b", "1")
            h.start()
            h.wait_file("1\n", "b.conf")
            h.client.call("/v3/kv/deleterange", {"key": b64("/sites/a")})
            until(10, "the service is told of the removed file",
                  lambda: (h.read("seen") or "").endswith("\nb.conf foreign.conf\n"))
            conf = h.read("conf/conf.d/sites.conf")
            h.write("conf/conf.d/sites.conf", conf.replace("[files sites]", "[files vhosts]"))
            h.hup()
            until(10, "the record has the new name", lambda: b"vhosts" in self.records(h))
            h.client.call("/v3/kv/deleterange", {"key": b64("/sites/b")})
            until(10, "a renamed set removes its files", lambda: os.listdir(h.out) == ["foreign.conf"])
            h.put("/sites/c", "three")
            until(10, "the new file is there", lambda: "c.conf" in os.listdir(h.out))
            h.write("conf/conf.d/sites.conf", conf.replace("[files sites]", "[files vhosts]").replace("{{.name}}", "new-{{.name}}"))
            h.hup()
            until(10, "a new dest takes the files along", lambda: sorted(os.listdir(h.out)) == ["foreign.conf", "new-c.conf"])

    def records(self, h):
        with open(os.path.join(h.state, "records"), "rb") as f:
            return f.read()

    def test_an_edited_file_stays_and_is_reported(self):
        with Host() as h:
            h.begin()
            h.write("out/app", "by hand\n")
            s = h.wait_status("edited")
            self.assertIn(h.dest(), s["error"])
            self.assertEqual(h.read("out/app"), "by hand\n")
            h.service(drift="repair")
            h.hup()
            h.wait_file("one\n")
            h.wait_status("ok")
            copy = re.search(r"kept a copy file=\S+ copy=(\S+)", h.log()).group(1)
            self.assertEqual(h.read(copy), "by hand\n")

    def test_a_template_that_shows_the_time_causes_no_endless_reloads(self):
        with Host() as h:
            h.begin(template='{{datetime}} {{getv "/app/v"}}\n', mode="0640",
                    reload=f"sh -c 'echo x >>{h.path('seen')}'")
            for value in "two", "three":
                h.put("/app/v", value)
                until(10, "the value is there", lambda text=value: text in h.read("out/app"))
                os.chmod(h.dest(), 0o644)
                until(10, "the agent has looked at the file",
                      lambda: stat.S_IMODE(os.stat(h.dest()).st_mode) == 0o640)
            self.assertEqual(h.read("seen"), "x\n" * 3)
            h.write("out/app", "by hand\n")
            h.wait_status("edited")
            self.assertEqual(h.read("out/app"), "by hand\n")

    def test_edits_that_cannot_be_noticed_are_a_warning(self):
        with Host() as h:
            forbid(h, "max_inotify_instances")
            h.begin()
            h.wait_log(f"edits by hand are not noticed: cannot watch {h.out}: too many open files")

    def test_a_file_that_loses_most_of_its_lines_is_refused(self):
        with Host() as h:
            h.service(template='{{range gets "/app/*"}}{{.Value}}\n{{end}}')
            for i in range(20):
                h.put(f"/app/{i}", "x")
            h.write("out/app", "an example of the distribution\n" * 80)
            h.start()
            h.wait_status("ok")
            self.assertEqual(h.read("out/app"), "x\n" * 20)
            h.client.call("/v3/kv/deleterange", {"key": b64("/app/"), "range_end": b64("/app0")})
            s = h.wait_status("shrunk")
            self.assertIn("decree rollout resume", s["error"])
            self.assertEqual(h.read("out/app"), "x\n" * 20)
            h.service(template='{{range gets "/app/*"}}{{.Value}}\n{{end}}', shrink_max="100%")
            h.hup()
            h.wait_file("")

    def test_a_reload_interrupted_by_a_kill_is_repeated(self):
        with Host() as h:
            reload = h.script("reload", f'echo $$ >>{h.path("began")}\n'
                                        f'[ -e {h.path("hang")} ] && exec sleep 600\n'
                                        f'cat {h.dest()} >>{h.path("done")}\n')
            h.begin(reload=reload)
            h.write("hang", "")
            h.put("/app/v", "two")
            until(10, "the second reload began", lambda: h.read("began").count("\n") == 2)
            h.kill9()
            os.kill(int(h.read("began").split()[1]), signal.SIGKILL)
            self.assertEqual(h.read("out/app"), "two\n")
            self.assertEqual(h.read("done"), "one\n")
            os.unlink(h.path("hang"))
            h.start()
            until(10, "the service takes it", lambda: h.read("done") == "one\ntwo\n")
            h.wait_status("ok",
                          also=lambda s: s["reloaded_ms"] / 1000 > os.stat(h.path("done")).st_mtime)
            self.assertEqual(h.stop(), 0)
            self.assertEqual(h.status(), {})
            h.start()
            h.wait_status("ok")
            self.assertEqual(h.read("done"), "one\ntwo\n", "the finished reload is not repeated")

    def test_a_hanging_hook_is_killed_with_its_children(self):
        with Host() as h:
            hang = h.script("hang", "trap '' TERM\nsh -c 'trap \"\" TERM; echo $$ >"
                            + h.path("child") + "; exec sleep 600' &\nwait\n")
            h.service("slow", check=hang, check_timeout="500ms")
            h.service("app")
            h.put("/app/v", "one")
            h.start()
            until(10, "the hook runs", lambda: h.read("child"))
            h.wait_file("one\n")
            s = h.wait_status("check-failed", "slow", 15)
            self.assertIn("did not end within 500 ms and was killed", s["error"])
            self.assertIsNone(h.read("out/slow"))
            until(5, "the child is gone", lambda: gone(int(h.read("child"))))

    def test_owner_and_mode_are_corrected_without_a_reload(self):
        with Host() as h:
            h.service(mode="0640", owner="nobody", group="nogroup",
                       reload=f"touch {h.path('reloaded')}")
            h.put("/app/v", "one")
            h.start()
            h.wait_status("ok")
            os.unlink(h.path("reloaded"))
            before = os.stat(h.dest())
            self.assertEqual(stat.S_IMODE(before.st_mode), 0o640)
            self.assertEqual(before.st_uid, 65534)
            os.chmod(h.dest(), 0o666)
            os.chown(h.dest(), 0, 0)
            until(10, "the mode is right", lambda: os.stat(h.dest()).st_mode & 0o777 == 0o640)
            after = os.stat(h.dest())
            self.assertEqual((stat.S_IMODE(after.st_mode), after.st_uid), (0o640, 65534))
            self.assertFalse(os.path.exists(h.path("reloaded")))

    def test_a_missing_key_is_an_error_with_line_and_column(self):
        with Host() as h:
            h.service(template='a\nb {{getv "/app/missing"}}\n')
            h.put("/app/v", "one")
            h.start()
            s = h.wait_status("render-error")
            self.assertIn("app.tmpl:2:5: in {{getv", s["error"])
            self.assertTrue(s["error"].endswith("key does not exist: /app/missing"), s["error"])
            self.assertIsNone(h.read("out/app"))
            h.put("/app/missing", "here")
            h.wait_file("a\nb here\n")

    def test_a_key_outside_the_keys_of_the_file_is_named_as_such(self):
        with Host() as h:
            h.service(template='{{getv "/other/v"}}\n')
            h.put("/other/v", "one")
            h.start()
            self.assertIn("key does not exist: /other/v (the 'keys' of this file do not cover it)",
                          h.wait_status("render-error")["error"])

    def test_keys_outside_the_template_cause_no_reload(self):
        with Host() as h:
            h.begin(reload=f"sh -c 'echo x >>{h.path('reloads')}'")
            for i in range(20):
                h.put(f"/app/other{i}", "x")
            h.put("/apple/v", "x")
            h.wait_applied(h.put("/app/other", "x"))  # or a needless reload could merge with the next
            h.wait_applied(h.put("/app/v", "two"))
            self.assertEqual(h.read("out/app"), "two\n")
            self.assertEqual(h.read("reloads"), "x\nx\n")

    def test_changes_within_the_quiet_time_cause_a_single_reload(self):
        with Host() as h:
            h.service(quiet_min="300ms", reload=f"sh -c 'echo x >>{h.path('reloads')}'")
            h.put("/app/v", "first")
            h.start()
            h.wait_status("ok")
            for i in range(30):
                revision = h.put("/app/v", f"n{i}")
            h.wait_applied(revision)
            self.assertEqual(h.read("out/app"), "n29\n")
            self.assertEqual(h.read("reloads"), "x\nx\n")

    def test_a_transaction_over_two_prefixes_appears_at_once(self):
        with Host() as h:
            reload = h.script("reload", f"cat {h.dest()} >>{h.path('seen')}\n")
            h.service(keys="/left, /zright", reload=reload,
                       template='{{getv "/left/v"}} {{getv "/zright/v"}}\n')
            h.put("/left/v", "0")
            h.put("/zright/v", "0")
            h.start()
            h.wait_file("0 0\n")
            for i in range(1, 151):
                ops = [{"request_put": {"key": b64(k), "value": b64(str(i))}}
                       for k in ("/left/v", "/zright/v")]
                h.client.call("/v3/kv/txn", {"success": ops})
            h.wait_file("150 150\n")
            seen = [line.split() for line in h.read("seen").splitlines()]
            self.assertGreater(len(seen), 2)
            self.assertEqual([pair for pair in seen if pair[0] != pair[1]], [])

    @machine.needs("trials")
    def test_stop_waits_for_a_running_reload_and_kills_a_check(self):
        with Host() as h:
            reload = h.script("reload", f"echo b >>{h.path('began')}\nsleep 1\n"
                                        f"echo e >>{h.path('ended')}\n")
            h.service(reload=reload)
            h.put("/app/v", "one")
            h.start()
            until(10, "the reload began", lambda: h.read("began"))
            h.agent.send_signal(signal.SIGINT)  # a terminal and a script may both stop the agent
            self.assertEqual(h.stop(), 0)
            self.assertEqual(h.read("ended"), "e\n")
            h.service(check=h.script("check", f"echo c >{h.path('checks')}\nexec sleep 600\n"), check_timeout="10m")
            h.put("/app/v", "two")
            h.start()
            until(10, "the check runs", lambda: h.read("checks"))
            self.assertEqual(h.stop(), 0)
            self.assertEqual((h.read("out/app"), os.listdir(h.out)), ("one\n", ["app"]))

    def test_a_reload_that_restarts_the_agent_does_so_once(self):
        with Host() as h:
            # As `systemctl restart decree` for a new decree.conf: it waits for the end of the agent.
            reload = h.script("reload", f"echo x >>{h.path('seen')}\nkill $PPID\n"
                                        "while kill -0 $PPID; do sleep 0.1; done\n")
            h.service(reload=reload)
            h.put("/app/v", "one")
            h.start()
            self.assertEqual(h.agent.wait(20), 0)
            h.start()
            h.wait_status("ok")
            self.assertEqual(h.read("seen"), "x\n")


class Files(unittest.TestCase):
    def assert_refused(self, h, text):
        h.put("/app/v", "one")
        h.start()
        s = h.wait_status("write-failed")
        self.assertIn(text, s["error"])

    def test_a_symbolic_link_gives_way_to_the_file(self):
        with Host() as h:
            h.write("real", "old")
            os.symlink(h.path("real"), h.dest())
            h.begin()
            self.assertFalse(os.path.islink(h.dest()))
            self.assertEqual((h.read("out/app"), h.read("real")), ("one\n", "old"))

    def test_a_world_writable_directory_is_refused(self):
        with Host() as h:
            h.service()
            os.chmod(h.out, 0o777)
            self.assert_refused(h, "everybody may write in the directory")

    @machine.needs("root")
    def test_a_file_of_its_owner_in_a_shared_directory_is_left_alone(self):
        with Host() as h:
            os.chown(h.out, 0, 65534)
            os.chmod(h.out, 0o2775)  # the group of the program may write there
            h.begin(owner="nobody", drift="repair", reload=f"sh -c 'echo x >>{h.path('seen')}'")
            h.service("other", keys="/other", template="x\n")  # the agent looks at the directory again
            h.hup()
            h.wait_status("ok", "other")
            h.put("/app/v", "two")
            h.wait_file("two\n")
            until(10, "the service is told", lambda: h.read("seen") == "x\nx\n")
            self.assertEqual(h.log().count(f"wrote file={h.dest()} "), 2)

    def test_a_missing_directory_is_named(self):
        with Host() as h:
            h.service()
            os.rmdir(h.out)
            self.assert_refused(h, f"the directory {h.out}/ does not exist")


class Configuration(unittest.TestCase):
    def test_a_wrong_service_is_named_and_the_rest_work(self):
        with Host() as h:
            h.service("wrong", reloadd="true")
            h.service("broken", template="{{if}}")
            h.begin()
            s = h.wait_status("config-error", "wrong")
            self.assertIn("wrong.conf:2: unknown name 'reloadd', did you mean 'reload'?", s["error"])
            s = h.wait_status("config-error", "broken")
            self.assertIn("broken.tmpl:1: ", s["error"])
            h.service("wrong")
            h.hup()
            h.wait_file("one\n", "wrong")
            h.wait_status("ok", "wrong")

    def test_a_wrong_configuration_after_hup_is_not_used(self):
        with Host() as h:
            h.begin()
            h.service(mode="0999")
            h.hup()
            s = h.wait_status("config-error")
            self.assertIn("app.conf:6: mode must be octal", s["error"])
            h.put("/app/v", "two")
            h.wait_file("two\n")
            h.service(template='new {{getv "/app/v"}}\n')
            h.hup()
            h.wait_file("new two\n")
            h.wait_status("ok")

    def test_a_removed_service_leaves_its_file_but_no_status(self):
        with Host() as h:
            h.service("app")
            h.service("extra")
            h.put("/app/v", "one")
            h.start()
            h.wait_status("ok", "extra")
            os.unlink(h.path("conf/conf.d/extra.conf"))
            h.hup()
            until(5, "the report is gone", lambda: h.status("extra") == {})
            self.assertEqual(h.read("out/extra"), "one\n")

    def removed_service_returns(self, remove):
        """Removes a service, edits its file, and adds the service again with a template that
        it refuses. Afterwards the edited file must be in place."""
        with Host() as h:
            h.begin(reload=f"sh -c '! grep -q poison {h.dest()}'")
            conf = h.path("conf/conf.d/app.conf")
            os.rename(conf, conf + ".away")
            n_bytes = os.path.getsize(f"{h.state}/records")
            remove(h)
            until(5, "the service is forgotten", lambda: os.path.getsize(f"{h.state}/records") > n_bytes)
            h.write("out/app", "edited by hand\n")
            # Not by a put: its event could reach the agent after the signal.
            h.write("conf/templates/app.tmpl", "poison\n")
            os.rename(conf + ".away", conf)
            h.hup()
            h.wait_status("reload-failed")
            h.wait_file("edited by hand\n")

    def test_failed_reload_after_return_restores_the_edited_file(self):
        self.removed_service_returns(Host.hup)

    def test_service_removed_while_the_agent_is_stopped_is_forgotten(self):
        def restart(h):
            self.assertEqual(h.stop(), 0)
            h.start()
        self.removed_service_returns(restart)

    def test_a_new_configuration_is_tried_once(self):
        with Host() as h:
            h.begin()
            h.service(template='{{getv "/app/none"}}\n')
            h.hup()
            h.wait_log("configuration read again")
            before, _ = h.log().split("configuration read again")
            self.assertEqual(before.count("cannot render"), 1)

    def test_hup_with_new_keys_watches_them(self):
        with Host() as h:
            h.service()
            h.put("/app/v", "one")
            h.put("/new/v", "two")
            h.start()
            h.wait_file("one\n")
            h.service(keys="/new", template='{{getv "/new/v"}}\n')
            h.hup()
            h.wait_file("two\n")
            h.put("/new/v", "three")
            h.wait_file("three\n")

    def test_an_unreadable_configuration_ends_the_agent_with_a_message(self):
        with Host(store=False) as h:
            h.conf = h.path("nothing-here")
            code, _, err = h.run()
            self.assertEqual(code, 2)
            self.assertIn(f"cannot read {h.conf}/conf.d/: No such file", err)

    def test_a_wrong_endpoint_and_a_second_agent_are_refused(self):
        with Host() as h:
            h.service()
            h.put("/app/v", "one")
            h.endpoints = "https://x"
            code, _, err = h.run()
            self.assertEqual(code, 2)
            self.assertIn('"https://x" cannot be used: it must end with a port', err)
            h.endpoints = h.store.url
            h.start()
            h.wait_file("one\n")
            code, _, err = h.run()
            self.assertEqual(code, 2)
            self.assertIn("is in use by another agent", err)


@unittest.skipUnless(STORE == "decreed", "the agent's socket is decreed's own")
class Socket(unittest.TestCase):
    def test_the_agent_can_use_the_unix_socket_of_the_store(self):
        with Host() as h:
            h.endpoints = f"unix://{h.store.data_dir}/agent.sock"
            h.begin()
            h.put("/app/v", "two")
            h.wait_file("two\n")
            h.wait_status("ok")


class Commands(unittest.TestCase):
    def test_status_of_a_file_without_a_known_dest(self):
        with Host() as h:
            h.write("conf/conf.d/f.conf", "")
            h.start()
            s = h.wait_status("config-error", name="f")
            self.assertIn("/f.conf:1: the service has nothing to do", s["error"])
            done = decree("agent", "status", endpoints=h.store.url)
            self.assertEqual(done.returncode, 1)
            self.assertIn("\nh1, f: config-error\n", done.stdout)

    def test_help_of_a_group_lists_its_commands(self):
        for words in (("help", "agent"), ("agent", "--help"), ("agent", "-h"), ("--help", "agent")):
            done = decree(*words)
            self.assertEqual((done.returncode, done.stderr), (0, ""), words)
            names = re.findall(r"^  (\S+ \S+)", done.stdout, re.M)
            self.assertEqual(names, ["agent status", "agent render"])
        done = decree("agent")
        self.assertEqual((done.returncode, done.stdout), (2, ""))
        self.assertIn("there is: agent status, agent render", done.stderr)
        self.assertEqual(decree("help", "agen").returncode, 2)

    @machine.needs("trials")
    def test_once_reports_failures_by_its_exit_code(self):
        with Host() as h:
            h.service()
            h.put("/app/v", "one")
            self.assertEqual(h.run("--once")[0], 0)
            self.assertEqual(h.read("out/app"), "one\n")
            h.service(check=f"grep -q one {h.dest()}")
            h.put("/app/v", "two")
            code, _, err = h.run("--once")
            self.assertEqual(code, 1)
            self.assertIn("the check refused the new files, kept the previous ones", err)
            os.unlink(h.dest())
            code, _, err = h.run("--once")
            self.assertEqual(code, 1)
            self.assertIn("the check refused the new files", err)
            h.write("out/app", "one\n")
            self.assertEqual(h.read("out/app"), "one\n")

    def test_once_without_services_has_nothing_to_do(self):
        with Host() as h:
            os.mkdir(h.path("conf/conf.d/web"))
            h.write("conf/conf.d/web/app.conf", "[service]\n")
            h.write("conf/conf.d/web/HEAD", "[service]\n")
            h.write("conf/conf.d/app.ini", "[service]\n")
            h.write("conf/conf.d/app.conf~", "[service]\n")
            code, _, err = h.run("--once")
            self.assertEqual(code, 0, err)
            self.assertEqual(re.findall(r"not a service: \S+/conf.d/(\S+)", err),
                             ["app.ini", "web/app.conf"])

    def test_once_tries_refused_files_again_with_another_command(self):
        with Host() as h:
            h.service(reload=f"grep -q one {h.dest()}")
            h.put("/app/v", "one")
            self.assertEqual(h.run("--once")[0], 0)
            h.put("/app/v", "two")
            for text in ("not tried again before something changes",
                         "left the files as they are: exited with status 1"):
                code, _, err = h.run("--once")
                self.assertEqual(code, 1)
                self.assertIn(text, err)
            h.service(reload=f"grep -q two {h.dest()}")
            self.assertEqual(h.run("--once")[0], 0)
            self.assertEqual(h.read("out/app"), "two\n")

    def test_a_host_without_mounts_checks_files_that_are_live(self):
        with Host() as h:
            forbid(h, "max_mnt_namespaces")
            h.service(check=f"grep -q one {h.dest()}")
            h.put("/app/v", "one")
            code, _, err = h.run("--once")
            self.assertEqual(code, 0, err)
            self.assertIn("before they are live: a mount namespace is not allowed here: No space", err)
            h.put("/app/v", "two")
            self.assertEqual(h.run("--once")[0], 1)
            self.assertEqual(h.read("out/app"), "one\n")

    def test_confd_starts_in_a_container_with_a_read_only_root(self):
        with unittest.mock.patch("tempfile.tempdir", "/var/tmp"), Host(store=False) as h:
            confd = h.path("confd")
            shutil.copy(program("decreed-agent"), confd)  # the mounts may cover the build
            h.write("conf/conf.d/app.toml", f'[template]\nsrc = "app.tmpl"\ndest = "{h.dest()}"\n'
                                            'keys = ["/app"]\n')
            h.write("conf/templates/app.tmpl", '{{getv "/app/v"}}\n')
            machine.require("user_namespaces")
            cover = ("mount -t tmpfs x /dev/shm && mount -t tmpfs -o ro x /tmp && "
                     "mount -t tmpfs -o ro x /var/lib && exec \"$@\"")
            done = subprocess.run(
                ["unshare", "-Urm", "sh", "-c", cover, "sh", confd, "-onetime", "-backend", "env",
                 "-confdir", h.conf], env=environment(APP_V="one"), capture_output=True, text=True,
                timeout=30, check=False)
            self.assertEqual((done.returncode, h.read("out/app")), (0, "one\n"), done.stderr)

    def test_each_confdir_has_its_own_state(self):
        with Host(store=False) as h:
            shutil.copy(program("decreed-agent"), h.path("confd"))
            machine.require("user_namespaces")
            script = ("mount -t tmpfs x /var/lib && for d in a b ./a; do mkdir -p $d/conf.d && "
                      "./confd -onetime=True -backend env -confdir $d; done && ls /var/lib")
            done = subprocess.run(["unshare", "-Urm", "sh", "-c", script], cwd=h.folder, timeout=30,
                                  env=environment(), capture_output=True, text=True, check=False)
            self.assertEqual(len(done.stdout.split()), 2, done.stderr)

    def test_diff_shows_the_changes_and_makes_none(self):
        with Host() as h:
            h.service(reload=f"touch {h.path('reloaded')}", mode="0644")
            h.put("/app/v", "one")
            self.assertEqual(h.run("--once")[0], 0)
            os.unlink(h.path("reloaded"))
            before = os.stat(h.dest())
            self.assertEqual(h.run("--render", "--diff"), (0, "", ""))
            h.put("/app/v", "two")
            code, out, _ = h.run("--render", "--diff")
            self.assertEqual(code, 1)
            self.assertEqual(out, f"--- {h.dest()}\n+++ {h.dest()}\n@@ -1 +1 @@\n-one\n+two\n")
            with unittest.mock.patch.dict(os.environ, PATH="/nowhere"):
                self.assertEqual(h.run("--render", "--diff")[:2], (1, out))
            os.chmod(h.dest(), 0o600)
            self.assertIn("mode 0600, owner 0:0 would be mode 0644", h.run("--render", "--diff")[1])
            after = os.stat(h.dest())
            self.assertEqual((before.st_ino, before.st_mtime_ns), (after.st_ino, after.st_mtime_ns))
            self.assertFalse(os.path.exists(h.path("reloaded")))
            self.assertEqual(h.client.range("_decree/", "_decree0").get("kvs", []), [])
            h.service(template='{{getv "/app/none"}}')
            code, _, err = h.run("--render", "--diff")
            self.assertEqual(code, 2)
            self.assertIn("app.tmpl:1:3:", err)


class Trouble(unittest.TestCase):
    def test_the_agent_reads_again_after_a_compaction(self):
        with Host() as h:
            proxy = Proxy(h.store.client_port, grpc=True)
            h.endpoints = proxy.url
            h.service(template='{{range gets "/app/*"}}{{.Key}}={{.Value}} {{end}}')
            h.put("/app/a", "1")
            h.put("/app/b", "1")
            h.start()
            h.wait_file("/app/a=1 /app/b=1 ")
            proxy.cut()
            for i in range(2, 20):
                h.put("/app/a", str(i))
            h.client.call("/v3/kv/deleterange", {"key": b64("/app/b")})
            last = h.client.put("/app/c", "1")["header"]["revision"]
            h.client.call("/v3/kv/compaction", {"revision": last})
            h.put("/app/d", "1")
            proxy.mend()
            h.wait_file("/app/a=19 /app/c=1 /app/d=1 ")
            self.assertNotIn("replaced", h.log())
            proxy.close()

    def test_events_during_a_broken_connection_are_not_lost(self):
        with Host() as h:
            proxy = Proxy(h.store.client_port, grpc=True)
            h.endpoints = proxy.url
            h.begin()
            proxy.cut()
            h.put("/app/v", "two")
            h.wait_log("the store does not answer", 15)
            proxy.mend()
            h.wait_file("two\n")
            proxy.close()

    def test_a_cluster_that_is_down_fills_no_log(self):
        with Host(store=False) as h, socket.create_server(("127.0.0.1", 0)) as down:
            h.endpoints = f"http://127.0.0.1:{down.getsockname()[1]},http://127.0.0.1:1"
            h.service()
            h.start()
            for _ in range(20):
                down.accept()[0].close()
            self.assertIn("the store does not answer", h.log())
            self.assertLess(len(h.log().splitlines()), 5, h.log())

    def test_a_silent_connection_makes_the_agent_use_the_next_endpoint(self):
        with Host() as h:
            proxy = Proxy(h.store.client_port, grpc=True)
            h.endpoints = f"{proxy.url},{h.store.url}"
            h.begin()
            proxy.silent.set()
            h.put("/app/v", "two")
            # The agent needs SYNC_PROBE_MS until it asks, CLIENT_CALL_TIMEOUT_MS for the answer,
            # and a reconnect.
            h.wait_file("two\n", limit_s=5 + 5 + 4)
            proxy.close()

    def test_a_silent_watch_of_a_working_store_is_opened_again(self):
        with Host() as h:
            proxy = Proxy(h.store.client_port)
            h.endpoints = proxy.url
            h.service(keys="/left, /zright", template='{{getv "/left/v"}} {{getv "/zright/v"}}\n')
            h.put("/left/v", "0")
            h.put("/zright/v", "0")
            h.start()
            h.wait_file("0 0\n")
            h.put("/zright/v", "watched")  # the first file may come before the watches
            h.wait_file("0 watched\n")
            proxy.silenced = b'"watch_id":"1"'  # /zright is the second region
            h.put("/zright/v", "1")

            def notices():  # the proxy drops both events if it reads them together
                h.put("/left/v", "1")  # the agent now reads /zright too, and notices the missing event
                return "a watch has gone silent although its keys change" in h.log()

            until(20, "the agent notices the silent watch", notices, 4)
            proxy.silenced = None
            h.wait_file("1 1\n")
            proxy.close()

    def test_events_during_a_restart_of_the_store_are_not_lost(self):
        with Host() as h:
            h.begin()
            h.store.kill9()
            h.start_store()
            h.put("/app/v", "two")
            h.wait_file("two\n")
            h.wait_status("ok", limit_s=20, also=lambda s: not s["stale"])

    def test_the_agent_starts_without_the_store_from_its_saved_keys(self):
        with Host() as h:
            h.begin()
            self.assertEqual(h.stop(), 0)
            os.unlink(h.dest())
            h.store.kill9()
            code, _, err = h.run("--once")
            self.assertEqual((code, os.path.exists(h.dest())), (1, False), err)
            h.start()
            h.wait_file("one\n")
            self.assertIn("files are rendered from the keys of the last run", h.log())
            h.start_store()
            h.put("/app/v", "two")
            h.wait_file("two\n")
            h.wait_status("ok", also=lambda s: not s["stale"])

    def test_saved_keys_never_replace_a_newer_file(self):
        with Host() as h:
            h.begin()
            self.assertEqual(h.stop(), 0)
            with open(os.path.join(h.state, "mirror"), "rb") as f:
                old = f.read()
            h.put("/app/v", "two")
            h.start()
            h.wait_file("two\n")
            h.wait_status("ok")
            self.assertEqual(h.stop(), 0)
            with open(os.path.join(h.state, "mirror"), "wb") as f:
                f.write(old)
            h.store.kill9()
            h.start()
            h.wait_log("the files may be newer than the remembered values")
            self.assertEqual(h.read("out/app"), "two\n")

    def test_damaged_state_is_reported_and_read_from_the_store(self):
        with Host() as h:
            h.begin(reload="true")
            self.assertEqual(h.stop(), 0)
            for name in ("mirror", "records"):
                with open(os.path.join(h.state, name), "r+b") as f:
                    f.seek(20)
                    f.write(b"\xff\xff")
            h.put("/app/v", "two")
            h.start()
            h.wait_file("two\n")
            h.wait_status("ok")
            self.assertIn("what was saved of the store cannot be used", h.log())


if __name__ == "__main__":
    unittest.main()
