"""An apply that changes the files of a login logs in anew. ssh_lockout_pauses.py has the logins that fail."""

import json

from secure_lab import read
from site_folder import write_files
from sshd_lab import LockoutCase


class Lockout(LockoutCase):
    def test_only_a_change_of_such_files_logs_in_past_the_shared_connection(self):
        def logins_of(*words):
            before = self.count_logins()
            self.type(*words, "--ssh", "shared")
            return self.count_logins() - before

        apply = "apply", str(self.lab.site), "--yes", "--base=1"
        self.lab.write({"values.yaml": "web/a: two"})
        self.assertEqual(logins_of(*apply), 1)
        self.set_keys(self.keys + "# more\n")
        self.assertEqual([logins_of(*apply, "--dry-run"), logins_of(*apply), logins_of("rollback", "--yes")], [0, 2, 0])
        self.assertEqual(self.lab.files("authorized_keys"), [self.keys.strip()])

    def test_a_changed_host_key_is_untested_and_fails_no_version(self):
        self.lab.write({"web/conf.d/known.conf": self.lab.service("known"), "web/templates/known": read(self.top, "known_hosts")})
        self.lab.apply()
        write_files(self.top, {"more": f"UserKnownHostsFile {self.lab.folder}/a/known\n"})
        self.lab.write({"web/templates/known": "server " + read(self.top, "old.pub")})  # to ssh, the server has a new key
        self.set_keys(self.keys + "# more\n")
        self.assertIn("untested the SSH login: the host key has changed", self.apply("--base=2"))

    def apply_with_a_broken_first_host(self, ssh_hosts):
        """The SSH host b only forwards, so its name is believed."""
        self.lab.join("b")
        self.lab.apply()
        write_files(self.top, {"more": f"Host b\nIdentityFile {self.top}/old\n"})
        write_files(self.lab.site.parent, {"a/authorized_keys.broken": ""})
        self.set_keys(self.keys + "# more\n")
        return self.type("apply", str(self.lab.site), "--yes", "--ssh", ssh_hosts)

    def test_the_next_host_takes_the_place_of_a_skipped_host(self):
        said = self.apply_with_a_broken_first_host("one,b")
        self.assertIn("ssh b still works", said)
        self.assertNotIn("the SSH login", said)

    def test_a_skipped_host_is_untested_before_the_write(self):
        self.assertRegex(self.apply_with_a_broken_first_host("one"), "(?s)the SSH login: a has not passed.*Version 2 is written")

    def test_a_bastion_proves_nothing_and_the_next_host_is_asked(self):
        self.set_keys(self.keys + "# more\n")
        write_files(self.top, {"decree.conf": "name = bastion\n", "more": "Host a\nIdentityFile " + f"{self.top}/old\n"})
        report = json.loads(self.apply("--ssh", "one", "-o", "json"))
        self.assertEqual((report["untested"], [row["reason"][:13] for row in report["unproven"]]), ([], ["the SSH login"]))
        self.set_keys(self.keys)
        self.assertIn("ssh a still works", self.apply("--ssh", "one,a"))
