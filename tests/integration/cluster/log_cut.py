"""An entry that cannot be read stops a member at each start. Its message names the command that
removes the entry, and the member then starts again with all acknowledged writes."""

import os
import subprocess
import unittest

import machine
from cluster import Cluster, program, unb64


def spoil(member):
    subprocess.run([program("unreadable_entry"), member.data_dir], check=True)


def cut(member, *more):
    done = subprocess.run([program("decreed"), "log", "cut", member.data_dir, *more],
                          capture_output=True, text=True, check=False)
    return done.returncode, done.stdout + done.stderr


class LogCut(unittest.TestCase):
    def test_the_member_names_the_command_and_starts_after_it(self):
        with Cluster(1) as cluster:
            member = cluster.start()
            with member.client() as client:
                client.put("/k", "kept")
            self.assertIn("in use", cut(member)[1])
            member.stop()
            self.assertEqual(cut(member), (0, "Every entry can be read. Nothing was changed.\n"))
            spoil(member)
            for _ in range(2):
                member.start()
                self.assertNotEqual(member.wait_end(), 0)
            self.assertIn(f'"decreed log cut {member.data_dir}"', member.log())
            code, text = cut(member)
            self.assertEqual(code, 0, text)
            self.assertIn("Removed the entries", text)
            self.assertIn("Start this member now.\n", text)
            copies = [n for n in os.listdir(os.path.join(member.data_dir, "wal"))
                      if n.endswith(".damaged")]
            self.assertEqual(len(copies), 1)
            cluster.start()
            self.assertEqual([unb64(kv["value"]) for kv in member.contents()["kvs"]], [b"kept"])

    @machine.needs("root")
    def test_root_learns_how_to_become_the_user_of_the_store(self):
        with Cluster(1) as cluster:
            member = cluster.start()
            member.stop()
            subprocess.run(["chown", "-R", "nobody", member.data_dir], check=True)
            code, text = cut(member)
            self.assertEqual(code, 2)
            self.assertIn(f"runuser -u nobody -- decreed log cut {member.data_dir}\n", text)

    def test_the_option_may_stand_before_or_behind_the_directory(self):
        with Cluster(2) as cluster:
            cluster.start()
            for member, order in zip(cluster.members, (1, -1)):
                member.stop()
                spoil(member)
                words = [member.data_dir, "--all-members"][::order]
                said = subprocess.check_output([program("decreed"), "log", "cut", *words], text=True)
                self.assertIn("Start this member now.\n", said)

    def test_one_of_three_is_repaired_by_the_others(self):
        with Cluster(3) as cluster:
            leader = cluster.start()
            with leader.client() as client:
                client.put("/k", "kept")
            other = next(m for m in cluster.members if m is not leader)
            other.stop()
            spoil(other)
            self.assertIn("fetches what it lacks", cut(other)[1])
            cluster.start()
            self.assertEqual(len(cluster.check_equal()), 1)


if __name__ == "__main__":
    unittest.main()
