"""The agent under the name consul-template, on Decree's store."""

import os
import signal
import unittest

from ct_host import PROGRAM, TemplateHost, end_of, wait_events


class CommandLine(unittest.TestCase):
    def setUp(self):
        self.host = self.enterContext(TemplateHost())
        self.host.put("/app/v", "one")

    def test_a_command_runs_once_after_all_files(self):
        h = self.host
        command = f"cd {h.out}; cat app new/b c >>seen; echo $A$HOME >>seen"
        env = 'exec { env { custom = ["A=1"], blacklist = ["HO*"] } }'
        h.write("out/app", "old")
        h.template('{{key "app/v"}}', command=command, perms="0600", backup=True, wait="1h", more=env)
        h.template('{{[[key "app/v"]]', "new/b", command=command, left_delimiter="[[", right_delimiter="]]", more=env)
        flag = "-template=" + h.write("c.tpl", '-{{key "app/v"}}-') + ":" + h.dest("c")
        self.assertIn(f"> {h.dest('c')}\n-one-", h.run("-once", "-dry", flag)[1])
        self.assertEqual(os.listdir(h.out), ["app"])
        for _ in range(2):
            code, _, said = h.run("-once", flag)
            self.assertEqual((code, h.read("out/seen")), (0, "one{{one-one-1\n"), said)
        self.assertEqual((h.read("out/app.bak"), os.stat(h.dest()).st_mode & 0o777), ("old", 0o600))
        self.assertEqual(h.run("-once", "-dry", flag)[:2], (0, ""))

    def test_exit_codes(self):
        h = self.host
        for code, text, contents, settings, flag in (
                (13, "did you mean -once", "x", {}, "-onse"),
                (15, "app.hcl:4: comand", "x", {"comand": "x"}, "-once"),
                (14, "Vault", '{{secret "a"}}', {}, "-parse-only"),
                (14, "parseInt", '{{key "app/v" | parseInt}}', {}, "-once"),
                (14, "status 1", "x", {"command": "false"}, "-once"),
                (5, "has ended", "x", {}, "-exec=exit 5")):
            h.template(contents, **settings)
            got, _, said = h.run(flag)
            self.assertEqual((got, text in said), (code, True), said)

    def test_a_missing_key_holds_back_once_and_the_program_but_no_other_file(self):
        h = self.host
        for key, flag in ("late", "-once"), ("later", "-once=false"):
            h.template('{{key "%s"}}' % key)
            h.template(key, "other")
            h.start(flag, "-exec", f"cp {h.dest()} {h.dest('seen')}")
            h.wait_log(f"/{key}")
            h.wait_file(key, "other")
            h.put(f"/{key}", key)
            self.assertEqual((end_of(h), h.read("out/seen")), (0, key))

    def test_the_null_signal_leaves_the_program_alone(self):
        h = self.host
        h.template('{{key "app/v"}}\n')
        h.start("-exec", h.script("program", PROGRAM), "-exec-reload-signal=SIGNULL", "-exec-kill-signal=SIGTERM")
        wait_events(h, "start:one")
        h.wait_applied(h.put("/app/v", "two"), 30)
        h.agent.send_signal(signal.SIGUSR1)
        wait_events(h, "start:one usr1")

    def test_a_misplaced_token_is_not_shown(self):
        for words in ["-consul-token=", "s3cret"], ["-consul-token s3cret"]:
            code, _, said = self.host.run(*words)
            self.assertEqual((code, "s3cret" in said), (13, False), said)

    def test_a_change_in_its_quiet_time_does_not_hold_back_the_program(self):
        h = self.host
        h.template('{{key "app/v"}}', command="true", wait="1h")
        h.template('{{key "app/late"}}', "other")
        h.start("-exec", "exit 5")
        h.wait_file("one")
        h.put("/app/v", "two")
        h.put("/app/late", "here")
        self.assertEqual(end_of(h), 5)

    def test_check_verify_and_rollout_guard_a_template(self):
        h = self.host
        h.template('{{key "app/v"}}', check="! grep wrong {{.src}}", command="true", rollout="canary",
                   verify=f"! grep bad {h.dest()}", verify_timeout="2s")
        h.start()
        h.wait_status("ok")
        for value, state in ("wrong", "check-failed"), ("bad", "verify-failed"):
            h.put("/app/v", value)
            self.assertIn("group", h.wait_status(state, limit_s=30))
            self.assertEqual(h.read("out/app"), "one")

    def test_a_reload_keeps_the_program_unless_exec_has_changed(self):
        h = self.host
        block = 'exec { command = "%s", reload_signal = "SIGHUP", kill_signal = "SIGTERM", settle = "0" }'
        program = h.script("program", PROGRAM)
        h.write("conf/exec", block % f"{program} 'a;'")
        h.template('{{key "app/v"}}', wait="1h")
        h.start("-pid-file", h.path("pid"))
        wait_events(h, "start:one")
        self.assertEqual(h.read("pid"), str(h.agent.pid))
        h.template("{{")
        h.hup()
        h.wait_log("the previous one stays in use")
        h.template('{{key "app/v"}}!')
        h.hup()
        wait_events(h, "start:one hup:one!")
        h.write("conf/exec", block % f"cd / && {program}")
        h.hup()
        wait_events(h, "start:one hup:one! start:one!")
        h.wait_applied(h.put("/app/v", "two"))
        wait_events(h, "start:one hup:one! start:one! hup:two!")
        h.agent.send_signal(signal.SIGINT)
        self.assertEqual((end_of(h), h.read("pid")), (12, None))
