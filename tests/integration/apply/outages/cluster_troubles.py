"""An apply ends with the troubles of the cluster, and keeps its exit code."""

import os
import signal
import unittest

import backups_lab
from cluster import until
from site_lab import LIMIT_S, SiteLab


class Troubles(unittest.TestCase):
    def test_a_lost_member_is_named_and_not_asked(self):
        lab = self.enterContext(SiteLab(3))
        lab.join("a")
        until(LIMIT_S, "all members report", lambda: "troubles" not in lab.report(), 0.5)
        deployer = lab.login("ci", "_deploy")
        lost = next(m for m in lab.members[1:] if not m.leads())
        os.kill(lost.pid, signal.SIGSTOP)
        self.addCleanup(lost.kill9)
        until(LIMIT_S, "the link is lost", lambda: "troubles" in lab.report(), 0.5)
        for value, user in ("two", None), ("three", deployer):
            lab.write({"values.yaml": f"web/a: {value}"})
            told = lab.apply("--strict", "--debug", f"--base={lab.versions()[0]}", user=user)
            self.assertEqual(told.splitlines()[-1], f"note: the member {lost.name} of the store is unreachable; if another member fails, "
                                                    "you cannot deploy; see decree status")
            self.assertNotIn(f"> POST {lost.url}", told)
            self.assertEqual(lab.files(), [f"v1 {value}"])

    def test_a_failing_backup_and_a_token_that_expires_soon(self):
        lab = self.enterContext(SiteLab())
        lab.join("a")
        lab.root("token", "create", "--agent", "--group", "web", "--ttl", "8760h")
        self.assertNotIn("troubles", lab.report())
        lab.root("token", "create", "--agent", "--group", "web", "--ttl", "60h")  # 48 h would read "2 d" at first, and "47 h" a moment later
        backups_lab.run(lab.store, "backup", "save", backup_hook="false", backup_unencrypted="yes", code=5)
        backup, token = lab.report("--strict")["troubles"]
        self.assertIn(f"the backup on {lab.store.name} has failed", backup)
        self.assertIn(token, lab.run("status"))
        self.assertEqual(len(lab.report(user=lab.login("ci", "_deploy"))["troubles"]), 1)
        self.assertNotIn("Token", lab.root("log", "--audit").partition("Refused by")[2])
        lab.root("token", "revoke", token.split()[2])
        self.assertEqual(len(lab.report()["troubles"]), 1)


if __name__ == "__main__":
    unittest.main()
