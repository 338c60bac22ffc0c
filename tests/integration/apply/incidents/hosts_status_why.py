"""hosts, status, site log and why tell which version a host runs, who applied it, and what has failed."""

import contextlib
import fcntl
import json
import os
import pathlib
import pty
import re
import signal
import socket
import struct
import subprocess
import termios
import unittest

import machine
from apply_bakes_lab import FOR_EVER, BakeCase
from cluster import environment, program, until
from site_lab import LIMIT_S, REFUSED

SAID_NO, USAGE = 1, 2
ESCAPE = re.compile(r"\x1b\[[0-9;?]*[a-zA-Z]")


class Answers(BakeCase):
    def versions(self):
        hosts = json.loads(self.lab.store.attempt("hosts", "-o", "json").stdout)["hosts"]
        return {host["host"]: host.get("site_version") for host in hosts}

    def await_versions(self, **wanted):
        until(LIMIT_S, f"the hosts run {wanted}", lambda: self.versions() == wanted, 0.2)

    def test_each_host_has_the_newest_version_from_which_it_lacks_nothing(self):
        lab = self.lab
        lab.write({"db/conf.d/db.conf": lab.service("db", "/db"), "db/templates/db": "db"})
        lab.join("other", groups="db")
        lab.join("local", groups="", allows=())
        self.begin("a", "paused", "away", "failing")
        lab.run("pause", "paused", "-m", "debugging")
        away, = [agent for agent in lab.agents if agent.name == "away"]
        away.stop()
        lab.apply()
        self.await_versions(a=2, paused=1, away=1, failing=2, other=2, local=None)
        lab.write({"values.yaml": "web/a: three", "web/conf.d/app.conf": lab.service(
            "app", more="verify = test {{.host}} != failing\nverify_timeout = 1s")})
        lab.apply(code=REFUSED)
        lab.apply("--max-failures=1", code=REFUSED)
        self.await_versions(a=3, paused=1, away=1, failing=2, other=3, local=None)
        table = lab.run("hosts", code=SAID_NO)
        self.assertRegex(table, r"\na +ok +3 +web +\d+\.\d+\.\d+ +1 of 1 ok")
        self.assertRegex(table, r"\nlocal +ok +no site ")
        self.assertRegex(lab.run("site", "log"), r"\n3 .* partial .*\[failed on failing: app: verify-failed")
        self.assertRegex(lab.run("site", "log"), r"\n2 .* was live .*\[silent: away; paused: paused\]")
        self.assertIn("lacks services-from-store", lab.run("hosts", "show", "local"))
        self.assertRegex(lab.run("why", "away"), "away is silent: start its agent .and its store, if .*, or .* forget away")
        lab.run("unpause", "paused")
        away.start("--services-from-store")
        self.await_versions(a=3, paused=3, away=3, failing=2, other=3, local=None)

    @machine.needs("trials")
    def test_a_failed_apply_is_told_with_its_user_commit_host_and_output(self):
        lab = self.lab
        self.begin("a")
        ci = lab.login("ci", "_deploy")
        lab.write({"values.yaml": "web/a: deadly"})
        for words in ("init", "-q"), ("add", "."), ("-c", "user.name=x", "-c", "user.email=x@y", "commit", "-qm", "x"):
            subprocess.run(["git", "-C", lab.site, *words], check=True)
        commit = subprocess.check_output(["git", "-C", lab.site, "rev-parse", "HEAD"], text=True).strip()
        lab.apply("-m", "a risk", "--base=1", user=ci, code=REFUSED)
        lab.write({"values.yaml": "web/a: bad"})
        lab.apply("--dry-run", code=REFUSED)

        cause = "failed on a: app: reload-failed: "
        self.assertRegex(lab.run("status"), rf"^live +version 1 by root .*\nfailed +version 2 by ci \(.*@.*\), .* ago, "
                                            rf"from commit {commit[:8]}: a risk\n +cause +{cause}")
        self.assertRegex(lab.run("site", "log"), rf"\n\(2\) .* ci +failed +{commit[:8]} .*a risk \[{cause}")
        self.assertRegex(lab.run("site", "log", "2"),
                         rf'(?s)2, not written.*commit +{commit}.*/web/a  "one" -> "deadly".*canary +failed +a: app: reload')
        self.assertRegex(lab.run("why"), r"(?s)^No service is failing now.*version 2 by ci.*a, app: reload-failed.*\n    v1 deadly\n")
        self.assertEqual(json.loads(lab.run("why", "-o", "json")), [])
        self.assertRegex(lab.run("hosts", "show", "a"),
                         r"(?s)runs +version 1 by root.*files +\S+/a/app\n.*\(2\) +\S+ +ci +failed +app: reload.*\n1 +\S+ +root +(passed|arrived)")
        self.assertNotIn("v1 deadly", lab.run("get", "--prefix", "_decree/site/versions/reports/"))

        lab.apply(code=REFUSED)
        self.assertRegex(lab.run("why", "a"), r"a, app: the check .*\n    v1 bad\n")
        self.assertEqual(len(json.loads(lab.run("site", "log", "2", "-o", "json"))["unwritten"]), 2)
        lab.agents[0].process.send_signal(signal.SIGSTOP)
        self.assertIn("does not answer", lab.run("why"))
        lab.agents[0].process.send_signal(signal.SIGCONT)
        lab.write({"values.yaml": "web:\n  a: one\n"})
        self.assertIn("is unchanged", lab.apply())
        self.assertRegex(lab.run("why"), "^No service has failed\n\nA plan has failed")  # the dry run above
        self.assertIn("no version 9", lab.run("site", "log", "9", code=SAID_NO))
        self.assertIn("not a version number", lab.run("site", "log", "x", code=USAGE))
        self.assertIn("no host", lab.run("hosts", "show", "a*", code=SAID_NO))

    def test_status_shows_a_running_apply_and_its_hosts(self):
        lab = self.lab
        self.begin(x="ab", y="c")
        lab.write({"site.conf": "spread = zone\n"})
        process = self.start_baking(FOR_EVER)
        until(LIMIT_S, "the bake shows", lambda: re.search(
            r"running +version 2 by root.*\n +now +the bake after the canaries, 59 min left; 1 of 3 hosts", lab.run("status")))
        self.assertEqual(lab.run("hosts").count("testing 2"), 1)
        self.assertRegex(lab.run("site", "log", "2"), r"outcome +running(?s:.*)canary +passed.*\nwave 1 \([xy]\) +waiting")
        process.terminate()
        self.end_of(process)
        self.assertRegex(lab.run("status"), r"stopped +version 2 by root.*\n +cause +interrupted")
        self.assertNotIn("testing", lab.run("hosts"))
        lab.run("site", "freeze", "-m", "a sale")
        self.assertRegex(lab.run("status"), r"\nfrozen +by .*: a sale\n")

    def test_a_later_secret_is_masked_and_reports_go_with_their_records(self):
        lab = self.lab
        self.begin("a")
        lab.write({"values.yaml": "web/a: hunter2"})
        lab.apply()
        lab.run("secret", "add", "/web/a/")
        self.assertIn("change   /web/a  (secret)\n", lab.run("site", "log", "2"))
        self.assertNotIn("hunter2", lab.run("site", "log", "2", "-o", "json"))
        lab.agents[0].stop()
        for n in range(21):
            lab.write({"values.yaml": f"other: {n}"})
            lab.apply(code=(0, 7))  # 7 if the version concerns the stopped host
            lab.apply("--waves=x", code=USAGE)
        self.assertEqual(len(lab.run("get", "--prefix", "_decree/site/versions/reports/", "--keys-only").split()), 2 * 40)

    def test_a_failed_announced_check_hurries_verify(self):
        lab = self.lab
        lab.join("a")
        server = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=1000))
        runs = pathlib.Path(lab.folder, "control.runs")
        verify = f"test ! -e {lab.folder}/dead\nverify_timeout = 1s\nverify_interval = 1h\n"
        lab.write({"web/templates/control": "x", "web/conf.d/control.conf": lab.service("control", more=f"verify = echo >>{runs}; {verify}"),
                   "web/conf.d/app.conf": lab.service("app", more=(
                       f"verify = {verify}announce = app\nannounce_address = 127.0.0.1\n"
                       f"announce_port = {server.getsockname()[1]}\nannounce_interval = 1s"))})
        lab.apply()
        # Both services double their intervals. Only the announced one has a reason to hurry.
        n = len(runs.read_text()) + 3
        until(LIMIT_S, "three more runs", lambda: len(runs.read_text()) >= n)
        pathlib.Path(lab.folder, "dead").touch()
        server.close()
        until(LIMIT_S, "the host is down", lambda: "app: unhealthy" in lab.store.attempt("hosts").stdout, 0.2)
        self.assertEqual(len(runs.read_text()), n)


class Terminal(BakeCase):
    def on_terminal(self, *words, columns=80, **variables):
        ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, columns, 0, 0))
        env = environment(**{"DECREE_ENDPOINTS": f"unix://{self.lab.store.data_dir}/agent.sock", "TERM": "xterm", **variables})
        with subprocess.Popen([program("decree"), *words], stdout=theirs, env=env), \
                open(ours, "rb", 0) as screen:
            os.close(theirs)
            shown = b""
            with contextlib.suppress(OSError):
                while chunk := screen.read(65536):
                    shown += chunk
        return shown.decode().replace("\r\n", "\n")

    def test_tables_fit_and_only_a_terminal_gets_colour(self):
        lab, name = self.lab, "web-with-a-long-name-in-a-rack.eu-central.example.org"
        self.begin("a", name)
        message = "Grüße: " + " ".join(f"word{n}" for n in range(25))
        lab.write({"web/templates/app": "\x1b[2Jdeadly\n"})
        applied = self.on_terminal("apply", str(lab.site), "--yes", "-m", message)
        for text in "\x1b[31m-v1", "\x1b[32m+\\x1b[2Jdeadly", "\x1b[31mfailed\x1b[m":
            self.assertIn(text, applied)
        pathlib.Path(lab.folder, name, "dead").touch()
        until(LIMIT_S, "it is down", lambda: "unhealthy" in lab.store.attempt("hosts").stdout, 0.2)
        for words in "hosts", "status", "site log", "agent status", f"hosts show {name}", "member list", "log /web/a":
            with self.subTest(words):
                shown = self.on_terminal(*words.split())
                plain = self.on_terminal(*words.split(), NO_COLOR="1")
                lines = [line for line in ESCAPE.sub("", shown).splitlines() if "decree why" not in line]  # to be copied
                self.assertLessEqual(max(map(len, lines)), 80, shown)
                self.assertNotIn("\x1b", plain + lab.store.attempt(*words.split()).stdout)
        self.assertRegex(self.on_terminal("hosts"), "(?s)\x1b\\[32mok\x1b.*\x1b\\[31mdown\x1b")
        self.assertNotIn("\x1b", self.on_terminal("hosts", TERM="dumb"))
        self.assertIn(message, " ".join(self.on_terminal("site", "log").split()))
        self.assertRegex(self.on_terminal("hosts", columns=60), r"web-with-a\S*…\S*example\.org")
        self.assertIn(name, lab.run("hosts", code=SAID_NO))


if __name__ == "__main__":
    unittest.main()
