"""New logins that fail during an apply. Each case waits for the pause of a rate limit."""

import os
import signal
import subprocess

from cluster import until
from secure_lab import read
from site_folder import write_files
from site_lab import LIMIT_S, REFUSED
from sshd_lab import LockoutCase, ScriptCase


class Lockout(LockoutCase):
    def expect_refusal(self, host, cause):
        self.assertRegex(self.apply("--ssh", host, code=REFUSED), f"(?s){cause}.*would lock you out.*apply both ports")
        self.type("status", "--ssh", host)
        self.assertEqual((self.lab.versions(), self.lab.files("authorized_keys")), ([1], [self.keys.strip()]))

    def start_until_the_pause(self):
        apply = self.start("apply", self.lab.site, "--yes", "--ssh", "one", stdout=subprocess.PIPE, text=True)
        self.addCleanup(apply.stdout.close)
        self.assertTrue(any("trying again" in line for line in apply.stdout))
        return apply

    def test_a_lost_key_fails_the_version_before_the_next_host(self):
        b, = self.lab.join("b")
        self.lab.apply()
        self.set_keys("# nobody\n")
        self.assertRegex(self.apply("--ssh", "shared", code=REFUSED), "(?s)Permission denied.*would lock you out")
        self.type("status", "--ssh", "one")
        self.assertNotIn("nobody", read(b.dir, "authorized_keys.seen"))
        self.assertIn("a new SSH login has failed", self.type("site", "log", "-o", "json"))

    def test_an_account_that_only_forwards_any_more_is_locked_out(self):
        self.set_keys('command="false" ' + self.key_line("plain"))
        self.expect_refusal("one", "decree connect fails there")

    def test_a_key_that_can_only_forward_must_go_on_forwarding(self):
        write_files(self.top, {"more": f"Host a\nIdentityFile {self.top}/old\n"})
        self.set_keys('restrict,command="false" ' + read(self.top, "old.pub"))
        self.expect_refusal("a", "forwarding fails too")

    def test_a_login_that_works_after_the_pause_passes(self):
        self.set_keys("# nobody\n")
        apply = self.start_until_the_pause()
        write_files(self.top, {"keys": self.keys})
        self.assertEqual((apply.wait(2 * LIMIT_S), self.lab.versions()), (0, [2, 1]))

    def test_ctrl_c_ends_the_pause_and_write_first_skips_the_test(self):
        self.set_keys("# nobody\n")
        apply = self.start_until_the_pause()
        apply.send_signal(signal.SIGINT)
        self.assertEqual(apply.wait(LIMIT_S), 1)
        self.apply("--write-first")
        self.assertEqual(self.lab.files("authorized_keys"), ["# nobody"])

    def test_a_file_beyond_the_names_in_the_plan_counts(self):
        folder = f"{self.lab.folder}/{{{{.host}}}}/tree"
        self.lab.write({"web/conf.d/tree.conf": f"[service]\n[tree all]\nsrc = tree\ndest = {folder}\n",
                        "web/files/tree/z/authorized_keys": "# last\n", **{f"web/files/tree/{i}": "text" for i in range(25)}})
        self.assertIn("ssh one still works", self.apply())


class Script(ScriptCase):
    def expect_old_keys(self):
        self.assertEqual((self.lab.versions(), self.lab.files("authorized_keys")), ([1], [self.keys.strip()]))

    def test_a_lost_key_fails_the_version(self):
        self.set_keys("# nobody\n")
        self.assertRegex(self.apply("--ssh", "shared", code=REFUSED), "(?s)Permission denied.*would lock you out")
        self.expect_old_keys()
        self.type("status", "--ssh", "one")

    def test_an_account_without_a_shell_is_locked_out(self):
        self.set_keys('command="false" ' + self.key_line("plain"))
        self.assertIn("would lock you out", self.apply("--ssh", "one", code=REFUSED))
        self.expect_old_keys()

    def test_a_version_that_cuts_the_open_connections_too_is_rolled_back(self):
        """To the server, a stopped workstation looks like a firewall that drops all packets."""
        self.set_keys("# nobody\n")
        apply = self.start("apply", self.lab.site, "--yes", "--ssh", "one", stdout=subprocess.PIPE, text=True)
        self.addCleanup(apply.stdout.close)
        self.assertTrue(any("trying again" in line for line in apply.stdout))
        os.killpg(apply.pid, signal.SIGSTOP)
        try:
            until(180, "the keys are back", lambda: self.lab.files("authorized_keys") == [self.keys.strip()])
        finally:
            os.killpg(apply.pid, signal.SIGCONT)
        self.assertEqual(apply.wait(LIMIT_S), REFUSED)
        self.expect_old_keys()
