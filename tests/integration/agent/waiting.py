"""--wait and decree why, with real agents."""

import json
import os
import pty
import signal
import subprocess

from agent_host import Host
from cluster import decree, end_process, environment, program, unb64, until
from plan_lab import ANSWERS, OPEN, SECRET, Case, keys, needs_trials, run
from secure_lab import LIMIT_S, Agent, Lab
from site_lab import SiteLab
from waiting_lab import REFUSED, TOO_LATE, two_hosts, wait


class Waiting(Case):
    def arrives(self, h, contents, *words, text=""):
        self.says(wait(h, *words, text=text), 0, "is live on 2 of 2 hosts")
        self.assertEqual(h.files(), {contents})

    def test_each_command_returns_when_the_files_are_live(self):
        with two_hosts() as h:
            first = h.put("/other/a", "1")
            self.arrives(h, "two - first", "put", "/app/v", "two")
            self.arrives(h, "two - first", "put", "/app/v", "two")
            self.arrives(h, "two - first", "put", "/app/unused", "x")
            self.arrives(h, "3 w first", "txn", text="\nput /app/v 3\nput /app/w w\ndel /none\n")
            self.arrives(h, "3 - first", "del", "--prefix", "/app/w")
            self.arrives(h, "4 - first", "import", "/app/", "-", text="v: 4\n")
            self.arrives(h, "one - first", "revert", "--prefix", "/app/", f"--rev={first}")
            parts = json.dumps({"app": {"v": "5"}, "z": {str(i): "" for i in range(1001)}})
            self.arrives(h, "5 - first", "import", "/", "-", "--in-parts", text=parts)
            for words in ("put", "/app-x", "1"), ("del", "/app/none"), ("del", "/app/x", "/p"):
                self.says(wait(h, *words), 0, "concerns no host")
            self.says(wait(h, "txn", text='value("/app/v") = "x"\n\nput /app/v 6\n'), 1, "FAILURE")
            result = json.loads(wait(h, "put", "/app/v", "7", "-o", "json").stdout)
            self.assertEqual(result["arrival"]["revision"], result["header"]["revision"])
            self.assertEqual([(row["host"], row["state"]) for row in result["arrival"]["hosts"]],
                             [("h1", "arrived"), ("h2", "arrived")])
            self.says(run(h, "put", "/app/v", "8", "--strict"), 2, "need --wait")
            self.says(run(h, "put", "/app/v", "8", "--wait", "--wait-timeout=soon"), 2, "soon")
            self.says(run(h, "txn", text="\nput /app/v 8 --wait\n"), 2, "txn --wait")
            self.assertEqual(run(h, "get", "--raw", "/app/v").stdout, "7")

    def test_a_refusal_a_hold_and_the_correction(self):
        with two_hosts(more="live = /app/up\n") as h:
            out = self.says(wait(h, "put", "/app/v", "bad\x1b[2J"), REFUSED, "refused +h.: app: reload-f")
            self.says(run(h, *out.split("run: decree ")[-1].split()), 0, r"    bad\\x1b\[2J - first\n")
            self.says(wait(h, "put", "/app/w", "w"), REFUSED, "It is held")
            self.says(wait(h, "import", "/app/", "-", text="w: w"), REFUSED, "Nothing to.*It is held")
            self.arrives(h, "one - first second", "put", "/app/up/2", "second")
            self.says(wait(h, "put", "/app/v", "bad again"), REFUSED, "A host has refused")
            row, = json.loads(run(h, "why", "-o", "json").stdout)
            self.assertEqual(row["output"], "bad again w first second\n")
            self.arrives(h, "good w first second", "put", "/app/v", "good")
            self.says(run(h, "why"), 0, "No service has failed")
            self.says(wait(h, "put", "/app/up/3", "bad"), REFUSED, "A host has refused")
            self.arrives(h, "good w first second", "del", "/app/up/3")
            self.says(run(h, "why", "h3"), 1, "no host")
            self.says(run(h, "why", "h1", "../LOCK"), 1, "no service")

    @needs_trials
    def test_an_old_refusal_is_no_answer_while_the_check_runs(self):
        with two_hosts(hook="check") as h:
            self.says(wait(h, "put", "/app/v", "bad"), REFUSED, "check-failed")
            gate = h.write("gate", "")
            self.says(run(h, "put", "/app/v", "good", "--wait", "--wait-timeout=1500ms"), TOO_LATE)
            os.remove(gate)
            self.arrives(h, "good - first", "put", "/app/v", "good")

    @needs_trials
    def test_a_member_that_is_left_out_refuses_only_its_own_changes(self):
        with Host() as h:
            h.write("conf/conf.d/set.conf", f"[files s]\nsrc = s\ndest = {h.out}/{{{{.name}}}}\n"
                    f"each = /set\non_error = skip\n[service]\nshell = yes\ncheck = ! grep -hs bad {h.out}/*\n")
            h.write("conf/templates/s", "{{getv .key}}")
            h.put("/set/a", "one")
            h.begin()
            for value in "bad", "bad too":
                self.says(wait(h, "put", "/set/b", value), REFUSED, "left out b")
            self.says(run(h, "why"), 0, "    bad too")
            self.says(wait(h, "put", "/set/a", "two"), 0, "left out b")
            self.assertEqual(h.read("out/a"), "two")

    def test_frozen_silent_and_broken_hosts(self):
        short = "--wait", "--wait-timeout=500ms"
        with two_hosts(more="rollout = all\n") as h:
            h.agents["h2"].send_signal(signal.SIGSTOP)
            self.says(run(h, "put", "/app/v", "2", *short), TOO_LATE, "waiting +h2.*decree hosts")
            h.agents["h2"].send_signal(signal.SIGCONT)
            h.script("h2/test", "false")
            self.says(wait(h, "put", "/app/v", "3"), 0, "broken +h2: app: down.*1 of 2")
            self.says(run(h, "put", "/app/v", "4", "--strict", *short), TOO_LATE)
            end_process(h.agents["h2"])
            self.says(wait(h, "put", "/app/v", "5"), 0, "silent +h2.*1 of 2")
            self.says(run(h, "put", "/app/v", "6", "--strict", *short), TOO_LATE, "silent +h2")

    def test_a_terminal_shows_progress_and_the_wait_outlives_the_store(self):
        with two_hosts(more="rollout = all\n") as h:
            gate, (ours, theirs), shown = h.write("gate", ""), pty.openpty(), b""
            with subprocess.Popen([program("decree"), "put", "/app/v", "2", "--wait", "--wait-timeout=60s",
                                   "--endpoints", h.endpoints], stdout=theirs, stderr=theirs,
                                  env=environment(TERM="xterm")) as p, open(ours, "rb", 0) as terminal:
                os.close(theirs)
                while b"....] 0 of 2 hosts" not in shown:
                    shown += terminal.read(4096)
                h.store.stop()
                while b"the store does not answer" not in shown:
                    shown += terminal.read(4096)
                os.remove(gate)
                h.start_store()
                while b"is live on 2 of 2" not in shown:
                    shown += terminal.read(4096)
                self.assertEqual(p.wait(), 0)


class Rights(Case):
    def test_the_output_needs_the_right_to_write_the_service(self):
        with Lab() as lab:
            m, = lab.found()
            m.root("put", "/web/a", "1")
            web1 = Agent(lab, "web1")
            with open(f"{web1.dir}/conf.d/a.conf", "a", encoding="ascii") as f:
                f.write(f"[service]\nreload = awk '/bad/ {{ print \"private\"; exit 1 }}' {web1.dir}/a\n")
            web1.start("--join", m.token("--agent", "--read", "/web/"))
            until(LIMIT_S, "it is ok", lambda: "1 host, 1 ok" in m.attempt("hosts").stdout)
            m.root("user", "add", "ann", "--no-password")
            m.root("role", "add", "ann")
            m.root("user", "grant-role", "ann", "ann")

            def ann(*words):
                return decree(*words, env=environment(HOME=lab.folder, XDG_CONFIG_HOME=lab.folder))

            def grant(*words):
                m.root("role", "grant-permission", "ann", *words)

            self.says(ann("login", m.token("--for", "ann")), 0)
            self.says(ann("put", "/web/a", "2", "--wait"), 4, "nothing is written.*_decree/hosts/")
            m.root("secret", "add", "/db/")
            self.says(ann("secret", "list"), 0, "^/db/\n$")
            self.says(ann("secret", "remove", "/db/"), 4, "_deploy")
            self.says(m.attempt("put", "/web/a", "bad", "--wait"), REFUSED)
            self.says(m.attempt("why"), 0, "    private")
            grant("read", "--prefix", "_decree/")
            grant("write", OPEN)
            for right in "read", "write":
                grant(right, "--prefix", "/web/")
                self.assertNotIn("private", self.says(ann("why", "web1"), 4, "read and write its keys"))
            grant("readwrite", "--prefix", "/web/")
            self.says(ann("why", "web1", "a"), 0, "    private")

            sealed = json.loads(m.root("get", "--prefix", SECRET + "diffs/", "-o", "json"))["kvs"]
            self.assertNotIn(b"private", unb64(sealed[0]["value"]))
            question = {"hosts": {"web1": True}, "service": "a", "seal_key": "B" * 42 + "A="}
            self.says(ann("put", OPEN, json.dumps({"scopes": {}, "why": question})), 0)
            until(LIMIT_S, "the host refuses", lambda: "not prove" in ann("get", ANSWERS + "web1").stdout)

    @needs_trials
    def test_a_service_from_the_store_needs_the_role_deploy(self):
        with SiteLab() as lab:
            lab.join("a", "b")
            lab.make_private()
            lab.apply()
            self.assertRegex(lab.run("hosts"), r"a +ok +1 +web .* 1 of 1 ok")
            self.assertIn("app (from web)", lab.run("agent", "status"))
            for key, text in (("/_host/b/web/a", "1 of 1"), ("/_group/web/web/a", "hidden   b"),
                              ("/_group/web/other", "no host"), ("/_group/db/web/a", "no host")):
                self.assertIn(text, lab.run("put", key, key, "--wait"))
            self.assertEqual(lab.files(), ["v1 /_group/web/web/a", "v1 /_host/b/web/a"])

            lab.root("secret", "add", "/web/a")
            lab.write({"values.yaml": None, "web/conf.d/new.conf": lab.service("new"),
                       "web/templates/new": 'bad {{getv "/web/a"}}'})
            lab.apply(code=REFUSED)
            lab.run("put", "/_host/b/web/a", "deadly", "--wait", code=REFUSED)
            writer, deployer = lab.login("writer"), lab.login("deployer", "_deploy")
            for words, text in (("b",), "v1 (secret)"), (("--plan", "a", "new"), "bad (secret)"):
                self.assertNotIn(text, lab.run("why", *words, user=writer, code=4))
                self.assertIn(text, lab.run("why", *words, user=deployer))
            lab.run("secret", "remove", "/web/a", user=writer, code=4)

    def test_long_output_is_cut(self):
        with Host() as h:
            h.begin(reload=h.script("reload", f"grep -q one {h.dest()} || ! seq 100000"))
            self.says(wait(h, "put", "/app/v", "two"), REFUSED)
            row, = json.loads(run(h, "why", "-o", "json").stdout)
            self.assertEqual((len(row["output"]) // 1024, row["note"]), (64, "the rest is left out"))
            self.assertEqual(keys(h, OPEN), [])
