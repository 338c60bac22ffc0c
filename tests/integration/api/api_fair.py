"""Clients beside each other on a real member. Large ranges are complete, and show a single revision
while writes continue. Greedy or stalled clients do not slow down clients with few requests."""

import signal
import struct
import subprocess
import threading
import time
import unittest

from api_grpc_lab import etcdctl_watch, field, frame
from api_hostile_lab import DATA, H2, HEADERS, WINDOW_UPDATE, h2, request
from cluster import Cluster, b64, etcdctl, program, rss_mb, unb64, until

KEYS = 12000


def key(i):
    return f"/{i:06}"


class Fair(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.member = cls.enterClassContext(Cluster(1)).start()
        cls.client = cls.enterClassContext(cls.member.client(30))
        for at in range(0, KEYS, 100):
            cls.client.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(key(i)), "value": b64(f"{KEYS - i:06}")}}
                for i in range(at, at + 100)]})

    def setUp(self):
        self.assertIsNone(self.member.process.poll())

    def ranged(self, **more):
        got = self.client.range("/", "0", **more)
        return got, [unb64(kv["key"]).decode() for kv in got.get("kvs", [])]

    def test_large_ranges_are_complete_in_every_order(self):
        all_keys = [key(i) for i in range(KEYS)]
        got, keys = self.ranged()
        self.assertEqual((keys, got["count"], got.get("more")), (all_keys, str(KEYS), None))
        self.assertEqual(unb64(got["kvs"][7]["value"]).decode(), f"{KEYS - 7:06}")
        got, keys = self.ranged(limit=KEYS - 1)
        self.assertEqual((keys, got["count"], got["more"]), (all_keys[:-1], str(KEYS), True))
        got, keys = self.ranged(sort_order="DESCEND", limit=5000)
        self.assertEqual((keys, got["more"]), (all_keys[:-5001:-1], True))
        got, keys = self.ranged(sort_order="ASCEND", sort_target="VALUE", serializable=True)
        self.assertEqual(keys, all_keys[::-1])
        got, keys = self.ranged(keys_only=True,
                                min_mod_revision=got["kvs"][KEYS // 2]["mod_revision"])
        self.assertEqual((len(keys), got["count"]), (len(keys), str(KEYS)))
        self.assertTrue(0 < len(keys) < KEYS and all("value" not in kv for kv in got["kvs"]))

    def test_large_ranges_over_grpc(self):
        got = self.etcdctl("get", "--prefix", "/", "--keys-only")
        self.assertEqual(got, [key(i) for i in range(KEYS)])

    def etcdctl(self, *words, **more):
        done = etcdctl(self.member.url, *words, **more)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.split()

    def bench(self, *words):
        """Starts puts over a single connection, in a process of its own."""
        return subprocess.Popen([program("decree-bench"), "put", "--endpoints", self.member.url,
                                 "--conns",
                                 "1", "--warmup", "0", *words], stdout=subprocess.PIPE, text=True)

    def test_large_txns_read_the_same_as_ranges(self):
        everything = {"key": b64("/"), "range_end": b64("0")}
        last = {**everything, "sort_order": "DESCEND", "limit": KEYS - 1}
        put = {"request_put": {"key": b64("beside"), "value": b64("1"), "prev_kv": True}}
        want = [self.client.call("/v3/kv/range", range_) for range_ in (everything, last)]
        writes = self.client.call("/v3/kv/txn", {"success": [
            {"request_range": everything}, put,
            {"request_txn": {"success": [{"request_range": last}]}},
            {"request_range": {**everything, "count_only": True}}]})["responses"]
        reads = self.client.call("/v3/kv/txn", {"success": [
            {"request_range": everything}, {"request_range": last}]})["responses"]
        got = [writes[0], writes[2]["response_txn"]["responses"][0], *reads]
        for answer, range_ in zip(got, want * 2):
            answer = answer["response_range"]
            self.assertEqual(list(answer), ["header", *list(range_)[1:]])
            del answer["header"]
            self.assertEqual(answer, {k: v for k, v in range_.items() if k != "header"})
        self.assertEqual(writes[3]["response_range"]["count"], str(KEYS))
        self.assertEqual(self.etcdctl("txn", input='\nget / 0 --keys-only\nput beside 2\n\n\n'),
                         ["SUCCESS", *[key(i) for i in range(KEYS)], "OK"])

    def test_large_deletes_return_all_deleted_keys(self):
        n = 3000
        everything = [word for i in range(n) for word in (f"d/{i:06}", str(i))]

        def fill():
            for at in range(0, n, 100):
                self.client.call("/v3/kv/txn", {"success": [
                    {"request_put": {"key": b64(f"d/{i:06}"), "value": b64(str(i))}}
                    for i in range(at, at + 100)]})

        fill()
        self.assertEqual(self.etcdctl("del", "d/", "--prefix", "--prev-kv"), [str(n), *everything])
        fill()
        self.assertEqual(
            self.etcdctl("txn", input='\nget d/ --prefix\ndel d/ --prefix --prev-kv\n\n\n'),
            ["SUCCESS", *everything, str(n), *everything])
        fill()
        before = self.client.range("d/", "d0")
        got = self.client.call("/v3/kv/deleterange", {
            "key": b64("d/"), "range_end": b64("d0"), "prev_kv": True})
        self.assertEqual((list(got), got["deleted"]), (["header", "deleted", "prev_kvs"], str(n)))
        self.assertEqual(got["prev_kvs"], before["kvs"])
        self.assertNotIn("kvs", self.client.range("d/", "d0"))

    def test_large_ranges_show_a_single_revision_during_writes(self):
        """Each write gives two distant keys the same value. A range must see both or neither."""
        over = threading.Event()
        failed = []

        def write():
            client, n = self.member.client(30), 0
            while not over.is_set():
                n += 1
                try:
                    client.call("/v3/kv/txn", {"success": [
                        {"request_put": {"key": b64(k), "value": b64(str(n))}}
                        for k in ("/00000a", "/zzz")]})
                    if n % 20 == 0:
                        client.call("/v3/kv/compaction",
                                    {"revision": client.range("a")["header"]["revision"]})
                except Exception as e:  # pylint: disable=broad-except
                    failed.append(e)
                    return
            client.close()

        writer = threading.Thread(target=write)
        writer.start()
        seen = set()
        try:
            for _ in range(12):
                got, _ = self.ranged()
                pair = [kv for kv in got["kvs"] if unb64(kv["key"]) in (b"/00000a", b"/zzz")]
                if pair:
                    self.assertEqual(len(pair), 2)
                    self.assertEqual(pair[0]["mod_revision"], pair[1]["mod_revision"])
                    self.assertEqual(pair[0]["value"], pair[1]["value"])
                    self.assertLessEqual(int(pair[0]["mod_revision"]),
                                         int(got["header"]["revision"]))
                    seen.add(pair[0]["value"])
        finally:
            over.set()
            writer.join()
        self.assertEqual(failed, [])
        self.assertGreater(len(seen), 2)
        self.client.call("/v3/kv/deleterange", {"key": b64("/00000a")})
        self.client.call("/v3/kv/deleterange", {"key": b64("/zzz")})

    def test_a_greedy_connection_delays_the_next_one_little(self):
        load = self.bench("--streams", "1000", "--seconds", "6")
        client = self.member.client(30)
        waits, held = [], []
        until(20, "the greedy client is there", lambda: client.put("light", "1") and
              self.member.metrics()["decree_api_calls"] > 100)
        while load.poll() is None:
            begun = time.monotonic()
            client.put("light", "1")
            waits.append(time.monotonic() - begun)
            held.append(self.member.metrics()["decree_api_calls"])
        out = load.communicate()[0]
        self.assertEqual(load.returncode, 0, out)
        self.assertIn(" 0 errors", out)
        # Beside another client the greedy connection may have half of 1,024 calls in the store. Its
        # other requests wait in the API server. It had more calls there before.
        self.assertGreater(len(held), 5)
        self.assertLessEqual(max(held[2:]), 512)
        self.assertLess(sorted(waits)[len(waits) // 2], 0.5)
        client.close()

    def waiting_bytes(self):
        return self.member.metrics()["decree_api_waiting_bytes"]

    def wait_watchers(self, n):
        until(20, "the watchers are there",
              lambda: self.member.metrics()["etcd_debugging_mvcc_watcher_total"] == n)

    def test_stalled_watchers_leave_room_for_other_clients(self):
        streams, connections = 500, []
        create = frame(field(1, field(1, b"stalled")))
        for _ in range(3):
            c = H2(self.member.client_port, window=0)
            c.send(b"".join(request(2 * i + 1, b"/etcdserverpb.Watch/Watch", create, end=False)
                            for i in range(streams)))
            connections.append(c)
        self.wait_watchers(3 * streams)
        before = rss_mb(self.member.pid)
        for _ in range(40):
            self.client.put("stalled", "x" * 60000)
        # 1,500 streams with five events each would be 450 MB.
        self.assertLess(self.waiting_bytes(), 3 * 20 * 1024 * 1024)
        self.assertLess(rss_mb(self.member.pid) - before, 150)
        revision = self.client.put("served", "1")["header"]["revision"]
        with etcdctl_watch(self.member.url, "served", "--rev", revision) as seen:
            self.assertEqual(seen.readline().strip(), "PUT")
        self.assertEqual(len(self.ranged()[1]), KEYS)
        for c in connections:
            c.close()
        until(20, "they are gone", lambda: self.waiting_bytes() == 0)

    def test_stalled_watchers_get_all_events_when_they_read_again(self):
        """The events exceed the limit of a connection, but not that of any stream. Nothing may be
        lost."""
        streams, puts, size = 400, 8, 12000
        c = H2(self.member.client_port, timeout=30, window=2 ** 31 - 1)
        create = frame(field(1, field(1, b"all")))
        c.send(b"".join(request(2 * i + 1, b"/etcdserverpb.Watch/Watch", create, end=False)
                        for i in range(streams)))
        self.wait_watchers(streams)
        for _ in range(puts):
            self.client.put("all", "x" * size)
        self.assertLess(self.waiting_bytes(), 24 * 1024 * 1024)
        got = dict.fromkeys(range(1, 2 * streams, 2), 0)
        while min(got.values()) < puts * size:
            kind, _, stream, payload = c.frame()
            if kind == DATA:
                got[stream] += len(payload)
                c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", max(1, len(payload)))))
        self.assertLess(max(got.values()), puts * (size + 100) + 200)
        c.close()

    def test_one_connection_cannot_take_the_room_of_all_bodies(self):
        c = H2(self.member.client_port)
        c.socket.settimeout(1)
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2 ** 30)))
        try:
            for i in range(1000):  # endless bodies, each up to its first window
                head = struct.pack(">BI", 0, 1000000)
                c.send(request(2 * i + 1, b"/etcdserverpb.KV/Put", head + b"x" * 16000, end=False))
                for _ in range(2):
                    c.send(h2(DATA, 0, 2 * i + 1, b"x" * 16000))
        except OSError:
            pass
        self.assertLess(self.waiting_bytes(), 65 * 1024 * 1024)
        self.client.put("beside", "y" * 1000000)
        c.close()

    def test_large_bodies_of_one_connection_all_get_through(self):
        load = self.bench("--streams", "60", "--ops", "90", "--value-size", "1000000", "--keys",
                          "4", "--seconds", "60")
        out = load.communicate()[0]
        self.assertEqual(load.returncode, 0, out)
        self.assertIn("90 operations", out)


class Three(unittest.TestCase):
    def test_writes_waiting_for_a_leader_do_not_delay_a_read_behind_them(self):
        puts, behind = 600, 2 * 600 + 1
        with Cluster(3, ["--election-timeout=2000"]) as cluster:
            leader = cluster.start()
            for member in cluster.members:
                if member is not leader:
                    member.kill9()
            c = H2(leader.client_port, timeout=30)
            put = frame(field(1, b"k") + field(2, b"v"))
            c.send(b"".join(request(2 * i + 1, b"/etcdserverpb.KV/Put", put) for i in range(puts)) +
                   request(behind, b"/etcdserverpb.KV/Range", frame(field(1, b"k") + b"\x38\x01")))
            # The leader steps down and answers the serializable read. The puts wait for their time
            # limit.
            self.assertEqual(c.until(HEADERS)[2], behind)
            answered = set()
            while len(answered - {behind}) < puts:
                answered.add(c.until(HEADERS)[2])
            c.close()

    def test_metrics_show_late_heartbeats(self):
        gap, late = "decree_heartbeat_gap_seconds", "etcd_server_heartbeat_send_failures_total"
        with Cluster(3, ["--election-timeout=3000"]) as cluster:
            leader = cluster.start()
            other = next(m for m in cluster.members if m is not leader)
            heard = until(10, "a follower hears its leader",
                          lambda: other.metrics()[gap + "_count"] > 5 and other.metrics())
            before = leader.metrics()
            leader.process.send_signal(signal.SIGSTOP)
            try:
                time.sleep(0.5)  # the length of the silence is the quantity under test
            finally:
                leader.process.send_signal(signal.SIGCONT)

            def long_gaps(found):
                return found[gap + "_count"] - found[gap + '_bucket{le="0.4"}']

            until(10, "the follower has counted the gap",
                  lambda: long_gaps(other.metrics()) > long_gaps(heard))
            after = leader.metrics()
            self.assertGreaterEqual(after[late] - before[late], 2)  # one for each follower
            # A leader receives no heartbeats.
            self.assertEqual(after[gap + "_count"], before[gap + "_count"])
            self.assertGreater(after["decree_loop_turn_seconds_count"],
                               before["decree_loop_turn_seconds_count"])


if __name__ == "__main__":
    unittest.main()
