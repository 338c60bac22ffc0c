"""A member on a full disk: a small tmpfs, filled by the test. Skipped without the right to
mount."""

import os
import unittest

from cluster import NO_ANSWER, Cluster, Refused, decree, until
from disk_faults_lab import is_healthy, keys
from disk_faults_lab import MIB, fill, small_disk

FAST = ["--heartbeat-interval=50", "--election-timeout=500", "--snapshot-count=15"]


def put(member, key, value):
    """Returns the reply or the exception."""
    with member.client(3) as client:
        try:
            return client.put(key, value)
        except NO_ANSWER as e:
            return e


class FullDisk(unittest.TestCase):
    def test_a_single_member_refuses_writes_but_serves_reads_and_restarts(self):
        with Cluster(1, FAST) as cluster:
            member = cluster.members[0]
            with small_disk(member.data_dir, 12 * MIB):
                cluster.start()
                self.assertIsInstance(put(member, "/before", "1"), dict)
                filler = os.path.join(member.data_dir, "filler")
                fill(filler)
                answer = until(60, "a write is refused", lambda: self.refused(member))
                self.assertEqual(answer.status, 429)
                self.assertIn("space exceeded", answer.body)
                self.assertIn("no room for the log", str(member.call("/v3/maintenance/status", {})))
                self.assertEqual(member.metrics()["decree_disk_full"], 1)
                until(10, "its log names the directory",
                      lambda: f"no room for the log in {member.data_dir}" in member.log())
                self.assertIn("no snapshot was written, the older one and the log stay",
                              member.log())
                before = member.contents()["kvs"]
                member.kill9()
                member.start()
                until(20, "it starts", member.leads)
                self.assertEqual(member.contents()["kvs"], before)
                os.unlink(filler)
                until(20, "writes succeed again",
                      lambda: isinstance(put(member, "/after", "1"), dict))
                self.assertEqual(member.metrics()["decree_disk_full"], 0)
                member.stop()
                member.start()
                until(20, "a snapshot is written", lambda: "snapshot written" in member.log())
                member.stop()

    @staticmethod
    def refused(member):
        for i in range(20):
            answer = put(member, f"/k{i % 3}", "v" * 90000)
            if isinstance(answer, Refused):
                return answer
        return None

    def test_a_follower_with_a_full_disk_delays_no_write_and_catches_up(self):
        with Cluster(3, FAST) as cluster:
            small = cluster.members[0]
            with small_disk(small.data_dir, 12 * MIB):
                leader = cluster.start()
                if leader is small:
                    small.stop()
                    leader = cluster.wait_leader()
                    small.start()
                    until(20, "it is back", lambda: is_healthy(small))
                fill(os.path.join(small.data_dir, "filler"))
                for i in range(150):
                    answer = put(leader, f"/k{i % 3}", "v" * 90000)
                    self.assertIsInstance(answer, dict, f"write {i}: {answer}")
                    if "no room for the log" in small.log() and i > 60:
                        break
                self.assertIn(f"no room for the log in {small.data_dir}", small.log())
                self.assertTrue(leader.leads())
                # Without its log it could not learn the result of a write, so it forwards none.
                answer = put(small, "/refused", "1")
                self.assertIsInstance(answer, Refused, f"{answer}")
                self.assertEqual(answer.status, 503)
                self.assertNotIn("/refused", keys(leader))
                for words in ("put", "/passed", "on"), ("lock", "/job", "--", "true"):
                    done = decree(*words, endpoints=f"{small.url},{leader.url}")
                    self.assertEqual(done.returncode, 0, done.stderr)
                small.kill9()
                small.start()
                for i in range(30):
                    self.assertIsInstance(put(leader, f"/l{i % 3}", "v" * 90000), dict)
                os.unlink(os.path.join(small.data_dir, "filler"))
                cluster.check_equal()
                small.stop()


if __name__ == "__main__":
    unittest.main()
