"""Groups beside the previous release, and on its data."""

import unittest

from cluster import Cluster, decree, until
from etcd_move import OldMember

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


if __name__ == "__main__":
    unittest.main()
