"""An apply that changes the files of a login logs in anew. ssh_lockout_pauses.py has the logins that fail."""

import json

from site_folder import write_files
from sshd_lab import LockoutCase


class Lockout(LockoutCase):
    def test_only_a_change_of_such_files_logs_in_past_the_shared_connection(self):
        def logins_of(*words):
            before = self.count_logins()
            self.type(*words, "--ssh", "shared")
            return self.count_logins() - before

        apply = "apply", str(self.lab.site), "--yes"
        self.lab.write({"values.yaml": "web/a: two"})
        self.assertEqual(logins_of(*apply), 1)
        self.set_keys(self.keys + "# more\n")
        self.assertEqual([logins_of(*apply, "--dry-run"), logins_of(*apply), logins_of("rollback")], [0, 2, 0])
        self.assertEqual(self.lab.files("authorized_keys"), [self.keys.strip()])

    def test_a_bastion_proves_nothing_and_the_next_host_is_asked(self):
        self.set_keys(self.keys + "# more\n")
        write_files(self.top, {"decree.conf": "name = bastion\n", "more": "Host a\nIdentityFile " + f"{self.top}/old\n"})
        report = json.loads(self.apply("--ssh", "one", "-o", "json"))
        self.assertEqual((report["untested"], [row["reason"][:13] for row in report["unproven"]]), ([], ["the SSH login"]))
        self.set_keys(self.keys)
        self.assertIn("ssh a still works", self.apply("--ssh", "one,a"))
