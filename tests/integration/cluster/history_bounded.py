"""History is bounded, and whoever still needs old revisions is told: watchers, readers, the agent."""

import json
import os
import signal
import unittest

from agent_host import Host
from cluster import Cluster, Refused, b64, until

QUOTA = ["--quota-backend-bytes=4M"]
PAD = "x" * 40_000
REWRITES = 1000  # 40 MB: ten times the quota, and more than all buffers on the way to a client


def put_all(client, i):
    """Writes two equal values and much else, in one revision."""
    ops = [{"request_put": {"key": b64(key), "value": b64(value)}}
           for key, value in (("/app/a", str(i)), ("/app/b", str(i)), ("/app/pad", PAD))]
    return client.call("/v3/kv/txn", {"success": ops})


def history_fits(metrics):
    """No further compaction comes without further writes."""
    live = metrics["decree_live_bytes"]
    return metrics["etcd_mvcc_db_total_size_in_bytes"] - live <= ((4 << 20) - live) / 16


class HistoryBounded(unittest.TestCase):
    def test_readers_and_watchers_learn_the_oldest_revision_left(self):
        with Cluster(1, QUOTA) as cluster:
            member = cluster.start()
            with member.client() as client:
                for i in range(REWRITES):  # none of them is refused
                    put_all(client, i)
                until(10, "history is within its share", lambda: history_fits(member.metrics()))
                oldest = int(member.metrics()["etcd_debugging_mvcc_compact_revision"])
                self.assertGreater(oldest, REWRITES * 3 // 4)
                self.assertLess(oldest, REWRITES)
                with self.assertRaisesRegex(Refused, "has been compacted"):
                    client.range("/app/a", revision=oldest - 1)
                found = client.range("/app/a", revision=oldest)
                self.assertEqual(found["kvs"][0]["value"], b64(str(oldest - 2)))
                client.connection.request("POST", "/v3/watch", json.dumps(
                    {"create_request": {"key": b64("/app/a"), "start_revision": 2}}))
                with client.connection.getresponse() as stream:
                    answers = [json.loads(stream.readline())["result"] for _ in range(2)]
                client.close()
                self.assertTrue(answers[1]["canceled"])
                self.assertEqual(int(answers[1]["compact_revision"]), oldest)
                self.assertIn(f"the oldest revision left is {oldest}", answers[1]["cancel_reason"])

    def test_an_agent_that_stood_still_reads_again_and_renders_nothing_wrong(self):
        with Host(store=False) as h:
            h.cluster.options = QUOTA
            h.start_store()
            check = h.script("check", f'read a b <"$1"; [ "$a" = "$b" ] || touch {h.path("wrong")}\n')
            h.service(template='{{getv "/app/a"}} {{getv "/app/b"}}\n', check=check + " {{.src}}")
            put_all(h.client, 0)
            h.start()
            h.wait_file("0 0\n")
            for i in range(1, 200):
                put_all(h.client, i)
            os.kill(h.agent.pid, signal.SIGSTOP)
            for i in range(200, 200 + REWRITES):
                put_all(h.client, i)
            os.kill(h.agent.pid, signal.SIGCONT)
            last = 199 + REWRITES
            h.wait_file(f"{last} {last}\n")
            until(10, "the agent has read again", lambda: "reading again" in h.log())
            self.assertFalse(os.path.exists(h.path("wrong")))


if __name__ == "__main__":
    unittest.main()
