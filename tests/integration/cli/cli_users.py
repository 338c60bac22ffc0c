"""`decree user` and `decree role`, judged by what the user may then do. api/auth.py tests the calls behind them."""

import unittest

from site_lab import SiteLab

DENIED = 4


class Users(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.lab.root("put", "/app/port", "80")
        self.lab.root("user", "add", "ann:first-password")
        self.lab.root("role", "add", "readers")
        self.lab.root("role", "grant-permission", "readers", "read", "--prefix", "/app/")

    def as_ann(self, *words, code=0):
        login = "--user", "ann:first-password", "--cacert", self.lab.store.file("ca.crt")
        return self.lab.run(*words, user=login, code=code)

    def test_a_user_has_the_permissions_of_her_roles(self):
        self.as_ann("get", "/app/port", code=DENIED)
        self.lab.root("user", "grant-role", "ann", "readers")
        self.assertIn("readers", self.lab.root("user", "get", "ann"))
        self.assertIn("80", self.as_ann("get", "/app/port"))
        self.as_ann("put", "/app/port", "81", code=DENIED)
        self.lab.root("user", "revoke-role", "ann", "readers")
        self.as_ann("get", "/app/port", code=DENIED)

    def test_a_deleted_user_cannot_log_in(self):
        self.lab.root("user", "grant-role", "ann", "readers")
        self.assertIn("already exists", self.lab.run("user", "add", "ann:second-password", code=DENIED))
        self.lab.root("user", "delete", "ann")
        self.assertNotIn("ann", self.lab.root("user", "list").split())
        self.as_ann("get", "/app/port", code=DENIED)


if __name__ == "__main__":
    unittest.main()
