"""decreed-agent --exec: the agent as the parent of a program."""

import os
import signal
import unittest

from agent_host import Host
from ct_host import PROGRAM, end_of, wait_events


class Exec(unittest.TestCase):
    def setUp(self):
        self.host = self.enterContext(Host())
        self.host.service()

    def start(self, *more):
        self.host.start("--exec", *more, "--", self.host.script("program", PROGRAM))

    def begin(self, *more):
        self.host.put("/app/v", "one")
        self.start(*more)
        wait_events(self.host, "start:one")

    def test_the_program_waits_for_its_files_gets_signals_and_gives_its_code(self):
        h = self.host
        self.start("--exec-reload-signal", "HUP")
        h.wait_status("render-error")
        self.assertNotIn("started the program", h.log())
        h.put("/app/v", "one")
        wait_events(h, "start:one")
        h.wait_applied(h.put("/app/v", "two"), 30)
        h.hup()
        h.wait_log("configuration read again")
        h.agent.send_signal(signal.SIGUSR1)
        wait_events(h, "start:one hup:two usr1")
        h.agent.send_signal(signal.SIGUSR2)
        self.assertEqual(end_of(h), 7)

    def test_a_program_that_dies_of_a_change_gets_its_previous_files(self):
        h = self.host
        self.begin("--exec-settle=2s")
        h.put("/app/v", "bad")
        self.assertIn("code 3", h.wait_status("reload-failed", limit_s=30)["error"])
        wait_events(h, "start:one start:bad start:one")
        self.assertEqual(h.stop(), 0)
        self.start("--exec-settle=100ms")  # the refused value is still in the store
        wait_events(h, "start:one start:bad start:one start:one")
        h.put("/app/v", "two")
        wait_events(h, "start:one start:bad start:one start:one start:two")

    def test_a_death_during_an_own_reload_is_undone_too(self):
        h = self.host
        pid = h.path("pid")
        h.service(shell="yes", reload=f"[ ! -e {pid} ] || kill -HUP $(cat {pid})", verify=f"kill -0 $(cat {pid})")
        self.begin("--exec-settle=2s")
        h.wait_log("program pid=")
        h.write("pid", h.log().split("program pid=")[1].split()[0])
        os.replace(h.script("next", f"echo $$ >{pid}\n{PROGRAM}"), h.path("program"))
        h.put("/app/v", "bad")
        h.wait_status("reload-failed", limit_s=30)
        wait_events(h, "start:one hup:bad start:one")

    def test_a_second_death_ends_the_agent_with_the_previous_files(self):
        h = self.host
        self.begin("--exec-settle=2s")
        os.replace(h.script("broken", "exit 9"), h.path("program"))
        h.put("/app/v", "two")
        self.assertEqual((end_of(h), h.read("out/app")), (9, "one\n"))

    def test_a_deaf_program_is_killed(self):
        h = self.host
        h.put("/app/v", "one")
        h.start("--exec", "--exec-kill-timeout=100ms", "--", "sh", "-c", "trap '' TERM; echo deaf; sleep 600")
        h.wait_log("deaf\n")
        self.assertEqual(h.stop(), 128 + signal.SIGKILL)

    def test_nothing_outlives_the_agent(self):
        h = self.host
        h.put("/app/v", "one")
        # When an agent is killed, the kernel may repeat the signal for each of its threads.
        worker = h.script("worker", f"exec >{h.path('events')}; trap 'trap \"\" TERM; echo term; kill $!; exit' TERM\n"
                                    "sleep 60 & echo up; wait")
        for line, number in ((f"exec {worker}", signal.SIGKILL), (f"{worker} & wait", signal.SIGTERM),
                             (f"{worker} & wait", signal.SIGUSR1)):
            h.start("--exec", "--", "sh", "-c", line)
            wait_events(h, "up")
            h.agent.send_signal(number)
            end_of(h)
            wait_events(h, "up term")

    def test_a_single_run_and_mistakes(self):
        h = self.host
        self.assertEqual(h.run("--once", "--exec", "--", "echo", "ran")[:2], (1, ""))
        h.put("/app/v", "one")
        self.assertEqual(h.run("--once", "--exec", "--", "cat", h.dest())[:2], (0, "one\n"))
        self.assertEqual(h.run("--exec", "--", "no-such-program")[0], 127)
        for words in (["--exec"], ["--", "true"], ["--exec", "--exec-reload-signal=HOP", "--", "true"]):
            code, _, said = h.run(*words)
            self.assertEqual((code, "--exec" in said), (2, True), said)
        h.write("conf/conf.d/wrong.conf", "[nonsense]\n")
        self.assertEqual(h.run("--exec", "--", "true")[0], 2)
