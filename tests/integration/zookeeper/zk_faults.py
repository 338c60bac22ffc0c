"""decree-zk with silent clients, without a majority, and at its limits of memory."""

import contextlib
import signal
import threading
import time
import unittest

import zk_raw as z
from agent_host import Proxy
from backups_lab import run, save
from cluster import Cluster, b64, until
from zk_servers import Gateway


class Faults(unittest.TestCase):
    def start(self, members, *options):
        self.cluster = self.enterContext(Cluster(members, options))
        self.leader = self.cluster.start()
        self.gateway = self.enterContext(Gateway(self.cluster, "zk", endpoints=self.leader.url))

    def session(self, timeout_ms=40000):
        return self.enterContext(z.Raw(self.gateway, timeout_ms))

    def test_a_silent_client_loses_its_connection_and_then_its_ephemerals(self):
        self.start(1)
        silent, other = self.session(1), self.session()
        self.assertEqual(silent.timeout_ms, 4000)
        begun = time.monotonic()
        silent.create("/e", mode=1)
        other.call(z.EXISTS, "/e", True)
        self.assertRaises(ConnectionError, silent.packet)
        self.assertEqual(until(60, "the session expires", other.news, 0.2), [(z.DELETED, "/e")])
        self.assertGreater(time.monotonic() - begun, 4)

    def test_without_a_majority_answers_end_after_a_third_of_the_timeout(self):
        self.start(3)
        session = self.session(6000)
        for member in self.cluster.members:
            if member is not self.leader:
                member.kill9()
        lost = time.monotonic()
        with self.assertRaises(ConnectionError):
            while True:
                sent = time.monotonic()
                session.call(z.PING)
                self.assertLess(sent - lost, 2.01)
                time.sleep(0.05)
        until(60, "the words tell it", lambda: self.gateway.word("isro") == "null", 0.2)

    def test_a_short_session_outlives_a_follower_that_hangs(self):
        self.start(3)
        follower = next(m for m in self.cluster.members if m is not self.leader)
        gateway = self.enterContext(Gateway(self.cluster, "near", endpoints=f"{follower.url},{self.leader.url}"))
        session, clock = self.enterContext(z.Raw(gateway, 4000)), self.session(1)
        session.create("/lock", mode=1)
        clock.create("/clock", mode=1)  # ends after a whole timeout
        follower.process.send_signal(signal.SIGSTOP)
        self.addCleanup(follower.process.send_signal, signal.SIGCONT)
        while "kvs" in self.leader.call("/v3/kv/range", {"key": b64("/clock")}):
            session.call(z.PING)
            time.sleep(0.2)
        session.create("/later", mode=1)
        self.assertIn("kvs", self.leader.call("/v3/kv/range", {"key": b64("/lock")}))

    def test_a_restore_ends_all_sessions(self):
        self.start(1)
        session = self.session()
        session.create("/lock", mode=1)
        file = save(self.leader)
        self.leader.stop()
        run(self.leader, "backup", "restore", str(file), "--yes")
        self.cluster.start()
        self.assertNotIn("kvs", self.leader.call("/v3/kv/range", {"key": b64("/lock")}))
        self.assertEqual(self.leader.call("/v3/lease/leases", {}).get("leases", []), [])

    def test_a_paused_gateway_answers_nothing_for_an_expired_session(self):
        self.start(1)
        session = self.session(4000)
        session.create("/lock", mode=1)
        self.gateway.process.send_signal(signal.SIGSTOP)
        until(60, "expiry", lambda: "kvs" not in self.leader.call("/v3/kv/range", {"key": b64("/lock")}), 0.2)
        session.send((z.EXISTS, "/lock", False))
        self.gateway.process.send_signal(signal.SIGCONT)
        self.assertRaises(ConnectionError, session.reply)

    def test_a_busy_gateway_does_not_starve_a_distant_gateway(self):
        def keep_busy():
            busy.send(*[z.create("/", mode=2)] * 20)
            while not done.is_set():
                busy.create("/", mode=2)

        self.start(1)
        proxy = self.enterContext(contextlib.closing(Proxy(self.leader.client_port, grpc=True)))
        distant = self.enterContext(z.Raw(self.enterContext(Gateway(self.cluster, "far", endpoints=proxy.url))))
        busy, done = self.session(), threading.Event()
        proxy.bytes_per_s = 1000000
        thread = threading.Thread(target=keep_busy)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(done.set)
        for i in range(5):
            self.assertEqual(distant.create(f"/far{i}"), f"/far{i}")

    def test_too_many_watches_and_unread_events_end_their_connection(self):
        self.start(1)
        greedy, deaf, other = self.session(), self.session(), self.session()
        with self.assertRaises(ConnectionError):
            for i in range(80):
                greedy.call(z.SET_WATCHES, z.Long(0), [], [f"/{i}-{j:04000}" for j in range(250)], [])
        self.assertGreater(i, 60)
        for i in range(60):
            deaf.call(z.SET_WATCHES, z.Long(0), [], [f"/{i}-{j:04000}" for j in range(250)], [])
        deaf.call(z.ADD_WATCH, "/", 1)
        puts = {"success": [{"request_put": {"key": b64(f"/{j:04000}")}} for j in range(128)]}
        until(120, "the connection ends", lambda: self.leader.call("/v3/kv/txn", puts)
              and other.news() == [] and self.gateway.metric("watches") == 0)
        self.assertIn("no room for its unread events", self.gateway.log())

    def test_a_full_store_refuses_writes_and_still_ends_sessions(self):
        self.start(1, "--quota-backend-bytes=8M")
        session = self.session()
        results = [session.create(f"/{i}", bytes(1000000)) for i in range(12)]
        self.assertEqual([results[0], results[-1]], ["/0", -1])
        self.assertEqual([session.call(z.DELETE, "/0", -1), session.call(z.CLOSE)], [-1, ()])
