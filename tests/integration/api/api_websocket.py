"""WebSocket on the JSON gateway: the same messages to Debian's etcd and to Decree, and clients that
misbehave."""

import contextlib
import json
import signal
import struct
import unittest

import api_server
from api_grpc_lab import normal
from cluster import b64, until
from api_websocket_lab import BINARY, CLOSE, CREATE, FINAL, PING, PONG, TEXT, WebSocket, frame, text


class SameAsEtcd(api_server.SideBySide):
    def same(self, path, sent, n):
        """n messages answer it. Returns those of Decree."""
        answers = []
        for server in (self.theirs, self.ours):
            with contextlib.closing(WebSocket(server.client_port, path)) as w:
                self.assertEqual(w.status, 101)
                w.send(sent)
                answers.append((w.headers, [w.frame() for _ in range(n)]))
        (theirs, a), (ours, b) = answers
        self.assertEqual(theirs, ours)
        self.assertEqual([first for first, _ in a], [first for first, _ in b])
        for (first, x), (_, y) in zip(a, b):
            if first == FINAL | TEXT:
                x, y = normal(json.loads(x)), normal(json.loads(y))
            self.assertEqual(x, y)
        return b

    def test_messages_of_all_kinds(self):
        put = json.dumps({"key": b64("a"), "value": b64("1")}).encode()
        cancel = b'{"cancel_request":{"watch_id":0}}'
        self.same("/v3/kv/put", text(put), 1)
        self.same("/v3/kv/range", text(b'{"key":"YQ=="}'), 1)
        self.same("/v3/watch", text(CREATE) + text(b'{"progress_request":{}}') + text(cancel), 3)
        self.same("/v3/watch", frame(FINAL | BINARY, CREATE), 1)
        self.same("/v3/watch", frame(TEXT, CREATE[:9]) + frame(PING | FINAL, b"hey") +
                  frame(FINAL, CREATE[9:]), 2)
        self.same("/v3/lease/keepalive", text(b'{"ID":"77"}') + text(b'{"ID":"78"}'), 2)
        self.same("/v3/watch", frame(FINAL | CLOSE, struct.pack(">H", 1000) + b"bye"), 1)
        self.same("/v3/watch", frame(FINAL | CLOSE, b""), 1)
        since = {"create_request": {"key": b64("a"), "start_revision": 1}}
        self.assertIn(b'"events"', self.same("/v3/watch", text(json.dumps(since).encode()), 2)[1][1])


class Misbehaving(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(api_server.ours())
        self.port = self.server.client_port

    def open(self, **more):
        return self.enterContext(contextlib.closing(WebSocket(self.port, **more)))

    def put(self, value):
        api_server.post(self.port, "/v3/kv/put", {"key": b64("a"), "value": b64(value)})

    def test_only_pages_of_this_site_may_connect(self):
        here, evil = f"127.0.0.1:{self.port}", f"evil.example:{self.port}"
        self.assertEqual(self.open(Origin=f"http://{here}").status, 101)
        self.assertEqual(self.open(Origin=f"http://{evil}").status, 403)
        self.assertEqual(self.open(Origin="null").status, 403)
        self.assertEqual(self.open(Origin=f"http://{evil}", Host=evil).status, 421)

    def test_wrong_offers_are_refused(self):
        self.assertEqual(self.open(**{"Sec-WebSocket-Version": "8"}).status, 400)
        self.assertEqual(self.open(**{"Sec-WebSocket-Key": "short"}).status, 400)
        self.assertEqual(self.open(Upgrade="h2c").status, 405)
        self.assertEqual(self.open(path="/v3/nothing").status, 404)
        self.assertEqual(self.open(path="/health").status, 200)

    def test_calls_that_do_not_exist_are_refused(self):
        for path in ("/v3/maintenance/downgrade", "/v3beta/maintenance/downgrade"):
            w = self.open(path=path)
            w.send(text(b"{}"))
            self.assertEqual(w.message()["code"], 12)
            self.assertEqual(w.frame(), (FINAL | CLOSE, struct.pack(">H", 1000)))

    def test_wrong_frames_end_it(self):
        for wrong in (b"\x81\x02{}", b"\xc1\x80", frame(FINAL, b"continues nothing")):
            w = self.open()
            w.send(text(CREATE))
            self.assertTrue(w.message()["result"]["created"])
            w.send(wrong)
            self.assertEqual(w.frame(), (FINAL | CLOSE, struct.pack(">H", 1002)))
            self.assertIsNone(w.frame())

    def test_half_a_value_is_refused_at_once(self):
        for wrong in (b"{x", b'{"a":"}', b"word"):
            w = self.open()
            w.send(text(CREATE + b"\n") + text(wrong))
            self.assertTrue(w.message()["result"]["created"])
            self.assertIn("error", w.message())
            self.assertEqual(w.frame(), (FINAL | CLOSE, struct.pack(">H", 1000)))

    def test_a_large_message_is_refused(self):
        w = self.open()
        w.send(text(b'{"create_request":{"key":"' + b"A" * 100000 + b'"}}'))
        self.assertEqual(w.message()["code"], 8)
        self.assertEqual(w.frame(), (FINAL | CLOSE, struct.pack(">H", 1000)))

    def test_pings_without_reading_are_bounded(self):
        w = self.open(timeout=20)
        for _ in range(100):
            w.send(frame(FINAL | PING, b"p" * 125) * 1000)
        w.send(frame(FINAL | PING, b"last"))
        while w.frame() != (FINAL | PONG, b"last"):
            pass
        self.assertLess(self.server.metrics()["decree_api_waiting_bytes"], 1024 * 1024)

    def test_a_slow_reader_is_bounded_and_loses_nothing(self):
        w, n = self.open(), 200
        w.send(text(CREATE))
        self.assertTrue(w.message()["result"]["created"])
        for i in range(n):
            self.put(f"{i} ".ljust(60000))
        metrics = self.server.metrics()
        self.assertLess(metrics["decree_api_waiting_bytes"], 1024 * 1024)
        self.assertEqual(metrics["etcd_debugging_mvcc_slow_watcher_total"], 1)
        w.send(frame(FINAL | PING, b"between two messages"))
        events, pongs = [], 0
        while len(events) < n:
            first, payload = w.frame()
            pongs += first == FINAL | PONG
            events += json.loads(payload)["result"]["events"] if first == FINAL | TEXT else []
        self.assertEqual([int(e["kv"]["version"]) for e in events], list(range(1, n + 1)))
        self.assertEqual(pongs, 1)

    def test_its_watches_end_with_it(self):
        for end in (frame(FINAL | CLOSE, b""), None):
            w = self.open()
            w.send(text(CREATE))
            self.assertTrue(w.message()["result"]["created"])
            if end is None:
                w.close()
            else:
                w.send(end)
            until(5, "its watch is gone",
                  lambda: self.server.metrics()["etcd_debugging_mvcc_watcher_total"] == 0)

    def test_a_stopping_server_says_so(self):
        w = self.open()
        w.send(text(CREATE))
        self.assertTrue(w.message()["result"]["created"])
        self.server.process.send_signal(signal.SIGTERM)
        self.assertEqual(w.message()["error"]["message"], "etcdserver: server stopped")
        self.assertEqual(w.frame(), (FINAL | CLOSE, struct.pack(">H", 1001)))
        self.assertIsNone(w.frame())
        self.assertEqual(self.server.wait_end(), 0)


if __name__ == "__main__":
    unittest.main()
