"""The script for macOS tests a new login from the workstation. ssh_lockout_pauses.py has the logins that fail."""

from secure_lab import read
from site_folder import write_files
from sshd_lab import ScriptCase


class Script(ScriptCase):
    def test_only_a_change_of_such_files_logs_in_past_the_shared_connection(self):
        def logins_of_an_apply():
            before = self.count_logins()
            self.apply("--ssh", "shared", "--base=1")
            return self.count_logins() - before

        self.lab.write({"values.yaml": "web/a: two"})
        self.assertEqual(logins_of_an_apply(), 1)
        self.set_keys(self.keys + "# more\n")
        self.assertEqual(logins_of_an_apply(), 2)
        self.assertIn("# more", self.lab.files("authorized_keys")[0])

    def test_a_dead_server_and_a_talkative_login_hide_no_working_login(self):
        self.set_keys(self.keys + "# more\n")
        self.assertIn("ssh noisy still works", self.apply("--ssh", "dead,noisy"))

    def test_a_changed_host_key_is_untested_and_fails_no_version(self):
        self.lab.write({"web/conf.d/known.conf": self.lab.service("known"), "web/templates/known": read(self.top, "known_hosts")})
        self.lab.apply()
        write_files(self.top, {"more": f"UserKnownHostsFile {self.lab.folder}/a/known\n"})
        self.lab.write({"web/templates/known": "server " + read(self.top, "old.pub")})
        self.set_keys(self.keys + "# more\n")
        self.assertIn("untested the SSH login: the host key has changed", self.apply("--base=2"))

    def test_each_login_may_prompt_at_the_terminal(self):
        self.set_keys(self.keys + "# more\n")
        prompts = [(b"passphrase", b"sesame\r")] * 3  # the shared connection, and the logins before and after the change
        words = "apply", str(self.lab.site), "--yes", "--ssh", "locked"
        self.assertEqual(self.converse(words, *prompts, (b"still works", b"")), 0)
