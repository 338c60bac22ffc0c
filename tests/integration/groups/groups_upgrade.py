"""Groups beside the previous release, and on its data."""

import unittest

from cluster import Cluster, Refused, decree, until
from host_keys import join_hosts
from member_changes_lab import OldMember
from secure_lab import LONG_PREFIXES, Lab, trust

KEY = "_decree/site/hosts/h1"


class Upgrade(unittest.TestCase):
    def test_the_first_group_waits_for_all_members_and_old_entries_keep_their_effect(self):
        cluster = self.enterContext(Cluster(2, ["--bcrypt-cost=4"]))
        new, upgraded = cluster.members
        cluster.members[1] = OldMember(cluster, upgraded.name, upgraded.client_port, upgraded.peer_port)
        cluster.start(60)

        def run(line, member=new):
            return decree(*line.split(), endpoints=member.url)
        for line in ("user add root:a", "user grant-role root root", "user add h1:b", "role add wide",
                     "role grant-permission wide readwrite --prefix _decree/", "user grant-role h1 wide",
                     "auth enable", f"--user h1:b put {KEY} early"):
            self.assertEqual(run(line).returncode, 0, line)
        self.assertIn("cannot have groups", run("--user root:a group add web h1").stderr)

        cluster.members[1].kill9()
        cluster.members[1] = upgraded
        upgraded.start()
        until(60, "the group is made", lambda: run("--user root:a group add web h1").returncode == 0, 1)
        for member in cluster.members:
            self.assertEqual(run(f"--user root:a get {KEY} --rev 2 --raw", member).stdout, "early")
            self.assertIn("permission denied", run(f"--user h1:b put {KEY} late", member).stderr)

    def test_a_large_state_waits_for_all_members(self):
        lab = self.enterContext(Lab(2))
        new, old = lab.members
        old.command = OldMember(lab, old.name).command
        lab.found()
        token = trust(new).token("--agent", "--read", LONG_PREFIXES)
        join_hosts([new], token, [f"h{i}" for i in range(22)])

        def names_the_old_member():  # it counts as silent until its first report
            with self.assertRaises(Refused):
                join_hosts([new], token, ["later0"])
            return "upgrade the old member" in new.log()
        until(60, "the refusal names its cause", names_the_old_member, 0.5)
        self.assertEqual(old.root("user", "list").count("host:"), 22)
        old.kill9()
        del old.command
        old.up()
        until(60, "all members are new", lambda: new.attempt("token", "create", "--relay").returncode == 0, 1)
        join_hosts([new], token, [f"later{i}" for i in range(10)])
        self.assertEqual(old.root("user", "list").count("host:"), 32)


if __name__ == "__main__":
    unittest.main()
