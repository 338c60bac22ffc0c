"""What the agent believes: the second verify, the stamp, the repeated verify, the announced check."""

import http.server
import os
import threading
import unittest

from agent_host import Host
from cluster import decree

STAMPED = '{{getv "/app/v"}} {{stamp}}\n'


def serve_health(test, is_healthy):
    """Returns the port."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if is_healthy() else 500)
            self.end_headers()

        def log_message(self, *_):
            pass

    server = test.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    test.addCleanup(server.shutdown)
    return server.server_address[1]


class Verifying(unittest.TestCase):
    def setUp(self):
        self.h = self.enterContext(Host())

    def begin_with_old_process(self, **more):
        """After each reload, the first verify passes."""
        h = self.h
        h.begin(shell="yes", reload=f"touch {h.path('old')}", verify_timeout="1s",
                verify=f"rm {h.path('old')} || ! grep bad {h.dest()}", **more)
        return h.put("/app/v", "bad")

    def test_the_first_success_does_not_count(self):
        self.begin_with_old_process()
        self.h.wait_status("verify-failed")
        self.assertEqual(self.h.read("out/app"), "one\n")

    def test_settle_0_takes_the_first_success(self):
        self.h.wait_applied(self.begin_with_old_process(settle="0", verify_interval="none"))
        self.assertEqual(self.h.read("out/app"), "bad\n")

    def test_a_verify_without_a_reload_refuses_too(self):
        h = self.h
        h.begin(verify=f"grep -v bad {h.dest()}", verify_timeout="1s")
        h.put("/app/v", "bad")
        h.wait_status("verify-failed")
        self.assertEqual(h.read("out/app"), "one\n")

    def begin_stamped(self):
        """The program ignores a reload with the word "ignored"."""
        h = self.h
        h.begin(template=STAMPED, shell="yes", verify_timeout="1s", verify_interval="200ms",
                reload=f"grep ignored {h.dest()} || cp {h.dest()} {h.path('loaded')}",
                verify=f"test $DECREE_STAMP = {{{{stamp}}}} && grep {{{{stamp}}}} {h.path('loaded')}")
        return h.read("out/app")

    def test_the_stamp_follows_the_files_through_a_refusal_and_a_restart(self):
        h, first = self.h, self.begin_stamped()
        self.assertRegex(first, "^one [0-9a-f]{16}\n$")
        h.put("/app/v", "ignored")
        self.assertNotIn("went down", h.wait_status("verify-failed")["error"])
        self.assertEqual(h.read("out/app"), first)
        h.wait_applied(h.put("/app/v", "two"))
        self.assertNotIn(first.split()[1], h.read("out/app"))
        h.stop()
        revision = h.put("/app/v", "one")
        h.start()
        h.wait_applied(revision)
        self.assertEqual(h.read("out/app"), first)

    def test_the_stamp_depends_on_a_key_of_the_host(self):
        h, first = self.h, self.begin_stamped()
        self.assertEqual(os.stat(h.path("state/stamp-key")).st_mode & 0o077, 0)
        h.stop()
        os.remove(h.path("state/stamp-key"))
        revision = h.put("/app/v", "one")
        h.start()
        h.wait_applied(revision)
        self.assertRegex(h.read("loaded"), f"^one (?!{first.split()[1]})")

    def test_a_stamp_that_no_template_has_is_a_mistake(self):
        self.h.service(verify="grep {{stamp}} /dev/null")
        self.h.start()
        self.assertIn("stamp", self.h.wait_status("config-error")["error"])

    def test_a_later_failure_is_reported_and_changes_no_file(self):
        h, first = self.h, self.begin_stamped()
        h.write("loaded", "")
        h.wait_status("unhealthy")
        done = decree("agent", "status", endpoints=h.store.url)
        self.assertEqual((done.returncode, "unhealthy" in done.stdout), (1, True), done.stdout)
        self.assertEqual(h.store.metrics()["decree_services_unhealthy"], 1)
        self.assertEqual((h.read("out/app"), h.read("loaded")), (first, ""))
        h.write("loaded", first)
        h.wait_status("ok")

    def test_an_announced_check_that_has_passed_must_pass_again(self):
        h = self.h
        port = serve_health(self, lambda: h.read("out/app") == "one\n")
        h.begin(reload="true", verify_timeout="1s", announce="app", announce_port=port,
                announce_address="127.0.0.1", announce_check="/health")
        h.put("/app/v", "bad")
        self.assertIn("500", h.wait_status("verify-failed")["error"])
        self.assertEqual(h.read("out/app"), "one\n")

    def test_an_announced_check_that_has_failed_before_refuses_nothing(self):
        h = self.h
        h.begin(reload="true", announce="app", announce_port=serve_health(self, lambda: False),
                announce_address="127.0.0.1", announce_check="/health")
        h.wait_applied(h.put("/app/v", "two"))
