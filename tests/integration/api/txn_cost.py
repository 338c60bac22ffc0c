"""Txns whose cost cannot be seen from the present keys: they are counted as they run."""

import threading
import unittest

from agent_host import Host
from cluster import Cluster, Refused, b64, until

VALUE = "v" * 60_000  # the largest values that a reply copies have 64 KiB


def get(key, **more):
    return {"request_range": {"key": b64(key), **more}}


def below(prefix, **more):
    return get(prefix + "/", range_end=b64(prefix + "0"), **more)


def put(key, value=""):
    return {"request_put": {"key": b64(key), "value": b64(value)}}


def nested(op, n):
    """The operation 30 times in each of n nested txns."""
    return [{"request_txn": {"success": [op] * 30}}] * n


def txn(client, ops):
    return client.call("/v3/kv/txn", {"success": ops})


def leave_tombstones(client, n):
    for at in range(0, n, 100):
        txn(client, [put(f"/gone/{i}") for i in range(at, at + 100)])
    client.call("/v3/kv/deleterange", {"key": b64("/gone/"), "range_end": b64("/gone0")})


class TxnCost(unittest.TestCase):
    def setUp(self):
        self.member = self.enterContext(Cluster(1)).start()
        self.client = self.enterContext(self.member.client())
        self.client.timeout_s = 60

    def test_values_that_were_large_at_an_old_revision(self):
        then = txn(self.client, [put(f"/a/{i}", VALUE) for i in range(20)])["header"]["revision"]
        txn(self.client, [put(f"/a/{i}") for i in range(20)])
        for read in txn(self.client, [below("/a", revision=then)] * 3)["responses"]:
            self.assertEqual([kv["value"] for kv in read["response_range"]["kvs"]], [b64(VALUE)] * 20)
        with self.assertRaisesRegex(Refused, "too many operations"):
            txn(self.client, [below("/a", revision=then)] * 128)

    def test_large_values_in_nested_txns(self):
        self.client.put("k", VALUE)
        with self.assertRaisesRegex(Refused, "too many operations.*; split it"):
            txn(self.client, nested(get("k"), 50))
        self.assertEqual(len(txn(self.client, [get("k")] * 128)["responses"]), 128)

    def test_a_write_that_reads_too_much_is_done_without_a_reply(self):
        with self.assertRaisesRegex(Refused, "no room for the reply"):
            txn(self.client, [put("first", VALUE), *nested(get("first"), 50), put("last", "1")])
        self.assertEqual(self.client.range("last")["kvs"][0]["value"], b64("1"))

    def test_the_history_of_other_keys_costs_nothing(self):
        then = txn(self.client, [put(f"/{i}/k", "old") for i in range(100)])["header"]["revision"]
        leave_tombstones(self.client, 2000)
        reads = txn(self.client, [below(f"/{i}", revision=then) for i in range(100)])["responses"]
        self.assertEqual([r["response_range"]["kvs"][0]["value"] for r in reads], [b64("old")] * 100)
        with self.assertRaisesRegex(Refused, "too many operations"):
            txn(self.client, [below("/gone", revision=then)] * 100)


class Agent(unittest.TestCase):
    def test_an_agent_with_many_prefixes_starts_in_a_busy_store(self):
        """It reads its second page at the revision of the first."""
        with Host() as h, h.store.client() as writer:
            leave_tombstones(writer, 2000)
            h.service(template='{{getv "/p199/v"}}', keys=", ".join(f"/p{i:03}" for i in range(200)))
            start, done = h.put("/p199/v", "here"), threading.Event()

            def write():
                while not done.is_set():
                    writer.put("/busy", "")

            thread = threading.Thread(target=write)
            thread.start()
            try:
                until(10, "the store is busy", lambda: int(h.client.status()["header"]["revision"]) > start + 10)
                h.start()
                h.wait_file("here")
            finally:
                done.set()
                thread.join()
            self.assertNotIn("too many operations", h.log())


if __name__ == "__main__":
    unittest.main()
