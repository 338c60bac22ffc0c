"""Broken and hostile clients: each gets a clear error or loses its connection, memory stays
bounded, and normal clients notice nothing."""

import http.client
import json
import os
import re
import signal
import socket
import struct
import subprocess
import tempfile
import threading
import time
import unittest

import api_server
from api_grpc_lab import field, frame
from cluster import Client, b64, environment, program, rss_mb, until
from api_hostile_lab import (CONTINUATION, DATA, END_HEADERS, END_STREAM, H2, HEADERS, PING, PREFACE, RST, SETTINGS,
                             WINDOW_UPDATE, grpc_headers, h2, header, request)


def exchange(port, data, timeout=5):
    """Sends raw bytes. Returns everything received until the server closes the connection."""
    with socket.create_connection(("127.0.0.1", port), timeout) as s:
        s.sendall(data)
        out = b""
        try:
            while part := s.recv(65536):
                out += part
        except ConnectionResetError:
            pass
        return out


class Hostile(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.sock = os.path.join(self.folder, "s")
        self.server = self.enterContext(api_server.ours(f"unix://{self.sock}"))
        self.port = self.server.client_port
        # After each test the server still serves. Its context checks for a clean end, without
        # leaks.
        self.addCleanup(lambda: self.assertTrue(self.server.serves()))

    def memory(self):
        return rss_mb(self.server.pid)

    # ---- HTTP/1.1 ----

    def refused(self, data, status=b"400"):
        answer = exchange(self.port, data)
        self.assertTrue(answer.startswith(b"HTTP/1.1 " + status), (data[:80], answer))
        self.assertIn(b"Connection: close", answer)
        self.assertEqual(answer.count(b"HTTP/1.1"), 1)

    def test_smuggling_is_refused(self):
        host = b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\n"
        body = b"\r\n{}"
        self.refused(host + b"Content-Length: 2\r\nTransfer-Encoding: chunked\r\n" + body)
        self.refused(host + b"Transfer-Encoding: chunked\r\nContent-Length: 2\r\n" + body)
        self.refused(host + b"Content-Length: 2\r\nContent-Length: 2\r\n" + body)
        self.refused(host + b"Content-Length: 2\r\nContent-Length: 3\r\n" + body)
        self.refused(host + b"Content-Length: 2, 2\r\n" + body)
        self.refused(host + b"Content-Length: -2\r\n" + body)
        self.refused(host + b"Content-Length: 0x2\r\n" + body)
        self.refused(host + b"Content-Length: 99999999999999999999999\r\n" + body)
        self.refused(host + b"Transfer-Encoding: identity, chunked, foo\r\n" + body)
        self.refused(host + b"Content-Length: 2\nX: y\r\n" + body)
        self.refused(host + b"X: a\r\n folded\r\nContent-Length: 2\r\n" + body)
        self.refused(host + b"X: a\r\n\tfolded\r\nContent-Length: 2\r\n" + body)
        self.refused(host + b"X: a\0b\r\nContent-Length: 2\r\n" + body)
        self.refused(host + b"X : a\r\nContent-Length: 2\r\n" + body)
        self.refused(host + b"Host: y\r\nContent-Length: 2\r\n" + body)
        self.refused(b"GET /version HTTP/1.1\n\n")
        self.refused(b"GET /version HTTP/1.1\r\n\r\n")  # no Host
        self.refused(b"CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n")
        self.refused(b"NONSENSE\r\n\r\n")
        self.refused(b"GET /version HTTP/2.0\r\nHost: x\r\n\r\n")
        self.refused(host + b"Transfer-Encoding: chunked\r\n" * 2 + b"\r\n0\r\n\r\n")
        self.refused(host + b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n")
        self.refused(b"POST /v3/kv/range HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
        chunked = host + b"Transfer-Encoding: chunked\r\n\r\n"
        self.refused(chunked + b"2;a\nb\r\n{}\r\n0\r\n\r\n")
        self.refused(chunked + b"zz\r\n{}\r\n0\r\n\r\n")
        self.refused(chunked + b"-2\r\n{}\r\n0\r\n\r\n")
        self.refused(chunked + b"fffffffffffffffff\r\n{}\r\n0\r\n\r\n")

    def test_large_headers_are_refused(self):
        head = b"GET /version HTTP/1.1\r\nHost: x\r\n"
        self.refused(head + b"X: " + b"y" * 17000 + b"\r\n\r\n", b"431")
        self.refused(head + b"X: y\r\n" * 101 + b"\r\n")
        self.refused(b"GET /" + b"a" * 20000, b"431")

    def test_chunks_pipelining_and_continue(self):
        body = json.dumps({"key": b64("a")}).encode()
        chunked = b"".join(b"%x\r\n%b\r\n" % (1, bytes([c])) for c in body) + b"0\r\n\r\n"
        head = b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\n"
        one = head + b"Transfer-Encoding: chunked\r\n\r\n" + chunked
        plain = head + b"Content-Length: %d\r\n\r\n" % len(body) + body
        last = plain.replace(b"Host: x", b"Host: x\r\nConnection: close")
        answer = exchange(self.port, (one + plain) * 200 + last)
        self.assertEqual(answer.count(b"HTTP/1.1 200 OK"), 401)
        with socket.create_connection(("127.0.0.1", self.port), 5) as s:
            s.sendall(head + b"Content-Length: %d\r\nExpect: 100-continue\r\n\r\n" % len(body))
            self.assertEqual(s.recv(100), b"HTTP/1.1 100 Continue\r\n\r\n")
            s.sendall(body)
            self.assertTrue(s.recv(1000).startswith(b"HTTP/1.1 200"))
        old = exchange(self.port, b"GET /version HTTP/1.0\r\n\r\n")
        self.assertTrue(old.startswith(b"HTTP/1.1 200"))

    def test_each_event_of_a_json_watch_is_one_chunk(self):
        """Older clients, such as lua-resty-etcd before 2022, take a chunk for an event."""
        body = json.dumps({"create_request": {"key": b64("chunk")}}).encode()
        with socket.create_connection(("127.0.0.1", self.port), 10) as s, s.makefile("rb") as f:
            s.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s"
                      % (len(body), body))
            while f.readline().strip():
                pass
            for value in (None, "small", "v" * 1_000_000, "small again"):
                if value is not None:
                    api_server.post(self.port, "/v3/kv/put",
                                    {"key": b64("chunk"), "value": b64(value)})
                event = json.loads(f.read(int(f.readline(), 16)))
                self.assertEqual(f.readline(), b"\r\n")
                if value is not None:
                    self.assertEqual(event["result"]["events"][0]["kv"]["value"], b64(value))

    def test_trailers_change_nothing(self):
        head = b"GET /version HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n"
        trailers = b"Host: y\r\nSec-Fetch-Site: cross-site\r\nDigest: " + b"d" * 3000
        with socket.create_connection(("127.0.0.1", self.port), 5) as s:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for part in (head, trailers[:50], trailers[50:], b"\r\n\r\n"):
                s.sendall(part)
                time.sleep(0.01)  # so that the parts arrive one by one
            self.assertTrue(s.recv(1000).startswith(b"HTTP/1.1 200"))

    def test_body_byte_by_byte_and_cut_off(self):
        body = json.dumps({"key": b64("a")}).encode()
        whole = (b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%b"
                 % (len(body), body))
        with socket.create_connection(("127.0.0.1", self.port), 5) as s:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for c in whole:
                s.send(bytes([c]))
            self.assertTrue(s.recv(1000).startswith(b"HTTP/1.1 200"))
        for cut in range(0, len(whole), 7):
            with socket.create_connection(("127.0.0.1", self.port), 5) as s:
                s.sendall(whole[:cut])

    def test_large_body_is_refused(self):
        text = '{"key":"' + "A" * 3 * 1024 * 1024 + '"}'
        data = (b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % len(text) +
                text.encode())
        with socket.create_connection(("127.0.0.1", self.port), 5) as s:
            sender = threading.Thread(target=lambda: self.send_all_quietly(s, data))
            sender.start()
            answer = s.recv(1000)
            self.assertTrue(answer.startswith(b"HTTP/1.1 429"), answer)
            sender.join()

    def test_an_early_answer_reaches_a_client_that_still_sends(self):
        rest = bytes(8 * 1024 * 1024)
        for head, status in ((b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n"
                              % len(rest), b"429"),
                             (b"GET /health HTTP/1.1\r\nHost : x\r\n\r\n", b"400")):
            answer = exchange(self.port, head + rest)
            self.assertTrue(answer.startswith(b"HTTP/1.1 " + status), answer)

    def test_json_bodies_end_at_a_limit(self):
        # Values have the size of the largest message in base64. Other requests are short.
        large = 2 * 1024 * 1024 // 3 * 4
        for path, limit in (("/v3/kv/put", large), ("/v3/kv/range", 64 * 1024)):
            text = '{"key":"YQ=="}'
            fits = text.ljust(limit if limit < large else 1000)
            self.assertEqual(api_server.post(self.port, path, fits)[0], 200)
            status, answer = api_server.post(self.port, path, text.ljust(limit + 1))
            self.assertEqual((status, answer["code"]), (429, 8))
            self.assertIn(f"({limit + 1} vs. {limit})", answer["message"])

    @staticmethod
    def send_all_quietly(s, data):
        try:
            s.sendall(data)
        except OSError:
            pass

    def test_browsers_of_other_sites_are_refused(self):
        def status(**headers):
            headers = {k.replace("_", "-"): v for k, v in headers.items()}
            return api_server.call(self.port, "POST", "/v3/kv/range", '{"key":"YQ=="}', headers)[0]

        here = f"127.0.0.1:{self.port}"
        self.assertEqual(status(), 200)
        self.assertEqual(status(Origin=f"http://{here}"), 200)
        self.assertEqual(status(Sec_Fetch_Site="same-origin"), 200)
        self.assertEqual(status(Origin="http://evil.example"), 403)
        self.assertEqual(status(Origin="null"), 403)
        self.assertEqual(status(Sec_Fetch_Site="cross-site"), 403)
        self.assertEqual(status(Sec_Fetch_Site="same-site"), 403)
        self.assertEqual(status(Host="evil.example", Origin="http://evil.example"), 421)
        self.assertEqual(status(Host="evil.example"), 200)
        for mark in ({"User-Agent": "Mozilla/5.0"}, {"Accept-Language": "en"}):
            for path, code in (("/version", 421), ("/metrics", 421)):
                answer = api_server.call(self.port, "GET", path, None,
                                         {"Host": "evil.example", **mark})
                self.assertEqual(answer[0], code)

    # ---- JSON and protobuf bombs ----

    def test_json_bombs_are_refused(self):
        for text in ("[" * 50000, '{"a":' * 5000 + "1" + "}" * 5000, '{"key":"YQ==","key":"Yg=="}',
                     '{"key":"YQ==\\u0000"}', '{"key":"\xff"}'.encode("latin-1").decode("latin-1")):
            status, answer = api_server.post(self.port, "/v3/kv/range", text)
            self.assertEqual((status, answer["code"]), (400, 3), text[:40])
        deep = '{"success":[{"request_txn":' * 30 + "{}" + "}]}" * 30
        self.assertEqual(api_server.post(self.port, "/v3/kv/txn", deep)[0], 400)
        wide = json.dumps({"success": [{}] * 100000})
        self.assertEqual(api_server.post(self.port, "/v3/kv/txn", wide)[1]["message"],
                         "etcdserver: too many operations in txn request")

    def test_errors_say_what_is_wrong(self):
        for body, want in (("junk", "near 'junk'"), ('{"create_request":', "near end of file"),
                           ("7", "an object is expected")):
            status, answer = api_server.post(self.port, "/v3/watch", body)
            self.assertEqual(status, 400)
            self.assertIn(want, answer["message"])
        for i in range(5):
            api_server.post(self.port, "/v3/kv/put", {"key": b64("a"), "value": b64(str(i))})
        _, answer = api_server.post(self.port, "/v3/kv/range", {"key": b64("a")})
        revision = answer["header"]["revision"]
        api_server.post(self.port, "/v3/kv/compaction", {"revision": revision})
        _, answer = api_server.post(self.port, "/v3/kv/range", {"key": b64("a"), "revision": "2"})
        text = "etcdserver: mvcc: required revision has been compacted"
        self.assertEqual(answer["error"], text)
        self.assertEqual(answer["message"], f"{text}; the oldest revision left is {revision}")

    # ---- HTTP/2 ----

    def test_half_a_preface_is_closed_in_time(self):
        with socket.create_connection(("127.0.0.1", self.port), 15) as s:
            s.sendall(PREFACE[:20])
            begin = time.monotonic()
            self.assertEqual(s.recv(100), b"")
            self.assertLess(time.monotonic() - begin, 12)

    @staticmethod
    def resets(streams):
        return b"".join(h2(RST, 0, i, struct.pack(">I", 8)) for i in streams)

    def test_cancelled_calls_leave_the_connection_open(self):
        c = H2(self.port)
        watches, calls = range(1, 40001, 2), range(40001, 47001, 2)
        create = frame(field(1, field(1, b"a")))
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
        c.send(b"".join(request(i, b"/etcdserverpb.Watch/Watch", create, end=False)
                        for i in watches))
        self.assertIsNotNone(c.until(DATA, watches[-1]))
        old = time.monotonic() + 1.1
        c.send(b"".join(request(i, b"/etcdserverpb.KV/Range", frame(field(1, b"a"))) +
                        self.resets([i]) for i in calls))
        until(5, "the watches are old", lambda: time.monotonic() > old)
        c.send(self.resets(watches))
        c.send(request(47001, b"/etcdserverpb.KV/Range", frame(field(1, b"a"))))
        self.assertIsNotNone(c.until(DATA, 47001))
        c.close()

    def test_endless_resets_end_the_connection(self):
        c = H2(self.port)
        flood = b"".join(request(i, b"/etcdserverpb.KV/Range", frame(field(1, b"a"))) +
                         self.resets([i]) for i in range(1, 60001, 2))
        self.send_all_quietly(c.socket, flood)
        self.assertEqual(c.goaway_code(), 11)
        c.close()

    def test_floods_of_frames_end_the_connection(self):
        for flood in (h2(SETTINGS, 0, 0), h2(PING, 0, 0, b"12345678"), h2(DATA, 0, 1)):
            c = H2(self.port)
            c.send(h2(HEADERS, END_HEADERS, 1, grpc_headers(b"/etcdserverpb.Watch/Watch")))
            before = self.memory()
            self.send_all_quietly(c.socket, flood * 20000)
            self.assertLess(self.memory() - before, 32)
            c.close()

    def test_continuation_flood_ends_the_connection(self):
        c = H2(self.port)
        c.send(h2(HEADERS, 0, 1, grpc_headers(b"/etcdserverpb.KV/Range")))
        self.send_all_quietly(c.socket, h2(CONTINUATION, 0, 1, header(b"x", b"y")) * 1000)
        c.goaway_code()  # returns when the connection has ended, with or without a GOAWAY
        c.close()

    def test_large_header_list_resets_the_stream(self):
        c = H2(self.port)
        block = grpc_headers(b"/etcdserverpb.KV/Range") + header(b"x", b"y" * 120) * 130
        for i in range(0, len(block), 16000):
            part, last = block[i:i + 16000], i + 16000 >= len(block)
            c.send(h2(CONTINUATION if i else HEADERS, END_HEADERS if last else 0, 1, part))
        self.assertEqual(c.until(RST)[2], 1)
        c.send(request(3, b"/etcdserverpb.KV/Range", frame(field(1, b"a"))))
        self.assertIsNotNone(c.until(HEADERS, 3))
        c.close()

    def test_claimed_length_allocates_nothing(self):
        before = self.memory()
        clients = [H2(self.port) for _ in range(20)]
        for c in clients:
            for i in range(1, 400, 2):
                c.send(request(i, b"/etcdserverpb.KV/Put", b"\0\0\x1f\xff\xff", end=False))
        self.assertLess(self.memory() - before, 100)
        for c in clients:
            c.close()

    def test_unread_answers_are_bounded(self):
        api_server.post(self.port, "/v3/kv/put", {"key": b64("big"), "value": b64("v" * 1000000)})
        before = self.memory()
        c = H2(self.port, window=2 ** 31 - 1)
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2 ** 31 - 1 - 65535)))
        c.socket.settimeout(1)
        try:
            for i in range(1, 2000, 2):
                c.send(request(i, b"/etcdserverpb.KV/Range", frame(field(1, b"big"))))
        except TimeoutError:
            pass
        until(5, "it answers other clients", self.server.serves)
        # The client has requested 1,000 replies of 1 MB, all in a few turns.
        self.assertLess(self.memory() - before, 64)
        c.close()

    def test_small_windows_take_large_answers_side_by_side(self):
        size, n = 1000000, 40
        api_server.post(self.port, "/v3/kv/put", {"key": b64("big"), "value": b64("v" * size)})
        c = H2(self.port, timeout=20, window=20000)
        for i in range(n):
            c.send(request(2 * i + 1, b"/etcdserverpb.KV/Range", frame(field(1, b"big"))))
        got, ended = {}, set()
        while len(ended) < n:
            kind, flags, stream, payload = c.frame()
            if kind == DATA and payload:
                got[stream] = got.get(stream, 0) + len(payload)
                update = struct.pack(">I", len(payload))
                c.send(h2(WINDOW_UPDATE, 0, 0, update) + h2(WINDOW_UPDATE, 0, stream, update))
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                ended.add(stream)
        self.assertEqual(len(got), n)
        self.assertTrue(all(size < bytes_ < size + 200 for bytes_ in got.values()))
        c.close()

    def test_long_lists_of_one_connection_do_not_mix(self):
        """A read waits for the reads before it, a write does not. All replies are complete."""
        n = 300
        for at in range(0, n, 100):
            api_server.post(self.port, "/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(f"l{i:03}"), "value": b64(f"v{i:03}")}}
                for i in range(at, at + 100)]})
        everything = field(1, b"l") + field(2, b"m")
        read = field(2, field(1, everything))  # RequestOp.request_range
        delete = field(2, field(3, everything + field(3, 1)))
        c = H2(self.port, timeout=20)
        c.send(request(1, b"/etcdserverpb.KV/Range", frame(everything)) +
               request(3, b"/etcdserverpb.KV/Txn", frame(read + read)) +
               request(5, b"/etcdserverpb.KV/Txn", frame(read + delete + read)) +
               request(7, b"/etcdserverpb.KV/DeleteRange", frame(everything + field(3, 1))))
        got, ended = {}, set()
        while len(ended) < 4:
            kind, flags, stream, payload = c.frame()
            if kind == DATA and payload:
                got[stream] = got.get(stream, b"") + payload
                update = struct.pack(">I", len(payload))
                c.send(h2(WINDOW_UPDATE, 0, 0, update) + h2(WINDOW_UPDATE, 0, stream, update))
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                ended.add(stream)
        c.close()
        for answer in got.values():
            self.assertEqual(struct.unpack(">BI", answer[:5]), (0, len(answer) - 5))
        seen = {stream: re.findall(rb"\x0a\x04(l\d{3})", answer) for stream, answer in got.items()}
        keys = [b"l%03d" % i for i in range(n)]
        self.assertEqual(seen[1], keys)
        self.assertEqual(seen[5], keys + keys)  # read and deleted; the second read finds nothing
        self.assertEqual(seen[7], [])
        self.assertIn(seen[3], ([], keys + keys))  # repeated after the first read

    def test_progress_requests_without_reading_are_bounded(self):
        c = H2(self.port, window=0)
        c.send(h2(HEADERS, END_HEADERS, 1, grpc_headers(b"/etcdserverpb.Watch/Watch")))
        before = self.memory()
        self.send_all_quietly(c.socket, h2(DATA, 0, 1, frame(field(3, b"")) * 2000) * 300)
        self.assertLess(self.memory() - before, 64)
        c.close()

    # ---- watches ----

    def watch(self, **fields):
        return api_server.Stream(self.port, "/v3/watch", {"create_request": fields})

    def test_progress_of_many_watches_keeps_its_place_among_events(self):
        c, answers = H2(self.port, window=2**30), bytearray()
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2**30)) +
               h2(HEADERS, END_HEADERS, 1, grpc_headers(b"/v3/watch").replace(b"/grpc", b"/json")))

        def lines_after(text, n):
            c.send(h2(DATA, 0, 1, text.encode()))
            while answers.count(b"\n") < n:
                answers.extend(c.until(DATA, 1)[3])

        for i in range(100):
            lines_after(json.dumps({"create_request": {"key": b64(f"k{i}")}}) * 200, 200 * (i + 1))
        lines_after(json.dumps({"create_request": {"key": b64("hot")}}), 20001)
        answers.clear()
        lines_after('{"progress_request":{}}', 1)
        for i in range(20):
            lines_after('{"progress_request":{}}', 0)
            last = api_server.post(self.port, "/v3/kv/put", {"key": b64("hot")})[1]["header"]
        while b'"mod_revision":"%b"' % last["revision"].encode() not in answers:
            lines_after(" ", answers.count(b"\n") + 1)
        seen = int(last["revision"]) - 20
        for result in (json.loads(line)["result"] for line in answers.split(b"\n")[:-1]):
            for event in result.get("events", []):
                seen += 1
                self.assertEqual(int(event["kv"]["mod_revision"]), seen)
            if "events" not in result:
                self.assertEqual(int(result["header"]["revision"]), seen)
        c.close()

    def test_many_watches_of_an_ended_stream_get_no_events_and_go(self):
        w = api_server.Stream(self.port, "/v3/watch", "".join(
            json.dumps({"create_request": {"key": b64(f"k{i}")}}) for i in range(5000)))
        self.assertTrue(all(w.line()["result"]["created"] for _ in range(5000)))
        w.answer.close()
        w.close()
        api_server.post(self.port, "/v3/kv/put", {"key": b64("k4999")})
        until(10, "the watchers are gone", lambda: self.has_watchers(0))

    def test_many_streams_of_a_closed_connection_go(self):
        c = H2(self.port, window=0)
        c.send(b"".join(request(2 * i + 1, b"/etcdserverpb.Watch/Watch",
                                frame(field(1, field(1, b"k"))), end=False) for i in range(3000)))
        until(10, "the watchers are there", lambda: self.has_watchers(3000))
        c.close()
        api_server.post(self.port, "/v3/kv/put", {"key": b64("k")})
        until(10, "the watchers are gone", lambda: self.has_watchers(0))

    def test_slow_watcher_is_bounded_and_loses_nothing(self):
        slow = socket.create_connection(("127.0.0.1", self.port), 5)
        body = json.dumps({"create_request": {"key": b64("s")}}).encode()
        slow.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%b"
                     % (len(body), body))
        slow.recv(1, socket.MSG_PEEK)
        n = 200
        for i in range(n):
            api_server.post(self.port, "/v3/kv/put", {"key": b64("s"), "value": b64("x" * 60000)})
        metrics = self.server.metrics()
        self.assertLess(metrics["decree_api_waiting_bytes"], 1024 * 1024)
        self.assertEqual(metrics["etcd_debugging_mvcc_slow_watcher_total"], 1)
        answer = http.client.HTTPResponse(slow)
        answer.begin()
        revisions = []
        while len(revisions) < n:
            events = json.loads(answer.readline())["result"].get("events", [])
            revisions += [int(e["kv"]["mod_revision"]) for e in events]
        self.assertEqual(revisions, list(range(revisions[0], revisions[0] + n)))
        answer.close()
        slow.close()

    def test_compaction_ends_a_watch(self):
        for i in range(5):
            api_server.post(self.port, "/v3/kv/put", {"key": b64("c"), "value": b64(str(i))})
        api_server.post(self.port, "/v3/kv/compaction", {"revision": 4})
        w = self.watch(key=b64("c"), start_revision=2)
        self.assertTrue(w.line()["result"]["created"])
        last = w.line()["result"]
        self.assertEqual((last["canceled"], last["compact_revision"]), (True, "4"))
        w.close()
        w = self.watch(key=b64("c"), start_revision=-1)
        self.assertEqual(w.line()["result"]["cancel_reason"],
                         "etcdserver: mvcc: required revision has been compacted")
        w.close()

    def test_future_watch_gets_nothing_older(self):
        w = self.watch(key=b64("f"), start_revision=6)
        self.assertTrue(w.line()["result"]["created"])
        for i in range(7):
            api_server.post(self.port, "/v3/kv/put", {"key": b64("f"), "value": b64(str(i))})
        first = w.line()["result"]["events"][0]["kv"]
        self.assertEqual(first["mod_revision"], "6")
        w.close()

    def test_fragments_split_what_is_large(self):
        for i in range(5):
            api_server.post(self.port, "/v3/kv/put",
                            {"key": b64(f"g/{i}"), "value": b64("x" * 700000)})
        w = self.watch(key=b64("g/"), range_end=b64("g0"), start_revision=2, fragment=True)
        self.assertTrue(w.line()["result"]["created"])
        seen, parts = 0, 0
        while seen < 5:
            result = w.line()["result"]
            seen += len(result["events"])
            parts += 1
        self.assertGreater(parts, 1)
        self.assertNotIn("fragment", result)
        w.close()

    def test_a_large_revision_is_a_single_message_or_adjacent_fragments(self):
        keys = [b64(f"h/{i:04}") for i in range(2560)]
        for at in range(0, len(keys), 128):
            api_server.post(self.port, "/v3/kv/txn", {"success": [
                {"request_put": {"key": key, "value": b64("x" * (20000 if i == 5 else 700))}}
                for i, key in enumerate(keys[at:at + 128])]})
        everything = {"key": b64("h/"), "range_end": b64("h0")}
        watches = {f: self.watch(**everything, prev_kv=True, fragment=f) for f in (False, True)}
        for w in watches.values():
            self.assertTrue(w.line()["result"]["created"])
        api_server.post(self.port, "/v3/kv/deleterange", everything)
        for fragment, w in watches.items():
            results = [w.line()["result"]]
            while results[-1].get("fragment"):
                results.append(w.line()["result"])
            self.assertEqual(len(results) > 1, fragment)
            self.assertEqual([e["prev_kv"]["key"] for r in results for e in r["events"]], keys)
            w.close()

    def test_large_values_in_a_txn_stay_in_their_places(self):
        values = {b64(f"t/{i}"): b64(str(i) * (400_000 if i % 3 else 1)) for i in range(6)}
        for key, value in values.items():
            api_server.post(self.port, "/v3/kv/put", {"key": key, "value": value})
        ops = [op for key in values for op in (
            {"request_range": {"key": key}}, {"request_put": {"key": key, "prev_kv": True}})]
        with Client(self.port) as client:
            found = client.call("/v3/kv/txn", {"success": ops})["responses"]
        self.assertEqual([r["response_range"]["kvs"][0]["value"] for r in found[::2]],
                         list(values.values()))
        self.assertEqual([r["response_put"]["prev_kv"]["value"] for r in found[1::2]],
                         list(values.values()))

    def test_a_connection_with_many_streams_ends_while_they_get_events(self):
        watch = frame(field(1, field(1, b"many")))
        for is_last in False, True:
            c = H2(self.port, 30)
            c.send(b"".join(request(2 * i + 1, b"/etcdserverpb.Watch/Watch", watch, end=False)
                            for i in range(3000)))
            until(30, "all watches", lambda: self.has_watchers(3000))
            c.send(h2(DATA, 0, 0, b"on no stream"))
            if not is_last:  # the last connection ends while the server stops
                until(30, "no watches", lambda: api_server.post(
                    self.port, "/v3/kv/put", {"key": b64("many")}) and self.has_watchers(0), 0)
            c.close()

    def test_settings_in_a_row_end_a_connection_with_many_streams(self):
        c = H2(self.port, 30)
        c.send(b"".join(h2(HEADERS, END_HEADERS, 2 * i + 1, grpc_headers(b"/etcdserverpb.Watch/Watch"))
                        for i in range(2000)))
        for window in range(70_000, 70_010):  # as a client that measures its link
            c.send(h2(SETTINGS, 0, 0, struct.pack(">HI", 4, window)) + h2(PING, 0, 0, bytes(8)))
            self.assertIsNotNone(c.until(PING))
        c.send(h2(SETTINGS, 0, 0, struct.pack(">HI", 4, 80_000)) * 10)
        self.assertIn(c.goaway_code(), (11, "reset"))
        c.close()

    def watch_streams(self, c, first, n):
        """Opens n streams with a watch each. Returns their numbers."""
        streams = range(first, first + 2 * n, 2)
        c.send(b"".join(request(s, b"/etcdserverpb.Watch/Watch", frame(field(1, field(1, b"k"))), False)
                        for s in streams))
        return streams

    def test_events_are_complete_while_settings_change(self):
        c = H2(self.port, 30)
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))
        bodies = dict.fromkeys(self.watch_streams(c, 1, 3100), b"")
        until(30, "all watches", lambda: self.has_watchers(len(bodies)))
        for i in range(8):
            c.send(request(7001 + 2 * i, b"/etcdserverpb.KV/Put", frame(field(1, b"k") + field(2, b"<v%d>" % i))))
            left, acks, sent_at = len(bodies), 0, None
            while left > 0:
                if acks == 0 and left % 300 == 100 and left != sent_at:  # more frames during a slow put would be a flood
                    sent_at = left
                    c.send(h2(SETTINGS, 0, 0, struct.pack(">HI", 4, 70_000 + left)))
                    acks = 1
                kind, _, stream, payload = c.frame()
                acks = 0 if kind == SETTINGS else acks
                if kind == DATA and stream in bodies:
                    bodies[stream] += payload
                    left -= b"<v%d>" % i in payload
        self.assertEqual({len(re.findall(rb"<v\d>", body)) for body in bodies.values()}, {8})
        c.send(h2(DATA, 0, 0, b"on no stream"))
        self.assertEqual(c.goaway_code(), 1)
        c.close()

    def test_trailers_end_a_stream_when_the_table_of_streams_is_full(self):
        c = H2(self.port, 30)
        self.watch_streams(c, 1, 3071)
        c.send(request(7001, b"/etcdserverpb.KV/Put", b"\0\x7f\0\0\0", end=False))
        c.until(HEADERS, 7001)
        c.send(h2(HEADERS, END_HEADERS | END_STREAM, 7001) + h2(PING, 0, 0, bytes(8)))
        self.assertIsNotNone(c.until(PING))
        c.close()

    def test_a_request_without_headers_is_reset_when_the_table_of_streams_is_full(self):
        c = H2(self.port, 5)
        self.watch_streams(c, 1, 768)
        c.send(h2(HEADERS, END_HEADERS | END_STREAM, 7001))
        self.assertIsNotNone(c.until(RST, 7001))
        c.close()

    def has_watchers(self, n):
        return self.server.metrics()["etcd_debugging_mvcc_watcher_total"] == n

    def test_leaderless_streams_are_cut(self):
        body, headers = (os.path.join(self.folder, n) for n in ("body", "headers"))
        with open(body, "wb") as f:
            f.write(frame(field(1, field(1, b"a"))))
        curl = subprocess.Popen(
            ["curl", "-s", "-m", "20", "--http2-prior-knowledge", "-D", headers, "-o", os.devnull,
             "-H", "content-type: application/grpc", "-H", "hasleader: true", "--data-binary",
             "@" + body, self.server.url + "/etcdserverpb.Watch/Watch"])
        until(5, "it watches", lambda: self.has_watchers(1))
        self.server.process.send_signal(signal.SIGUSR1)
        self.assertEqual(curl.wait(10), 0)
        with open(headers, encoding="utf-8") as f:
            text = f.read()
        self.assertIn("grpc-status: 14", text)
        self.assertIn("grpc-message: etcdserver: no leader", text)
        self.assertTrue(self.has_watchers(0))
        self.leaderless_answers()
        self.server.process.send_signal(signal.SIGUSR2)
        until(5, "it has a leader", lambda: api_server.call(self.port, "GET", "/health")[0] == 200)

    def leaderless_answers(self):
        status, _, health = api_server.call(self.port, "GET", "/health")
        self.assertEqual((status, json.loads(health)["reason"]), (503, "RAFT NO LEADER"))
        self.assertEqual(api_server.call(self.port, "GET", "/livez")[0], 200)
        self.assertEqual(api_server.call(self.port, "GET", "/readyz")[0], 503)
        self.assertEqual(api_server.post(self.port, "/v3/kv/range", {"key": b64("a")}),
                         (503, {"error": "etcdserver: no leader", "code": 14,
                                "message": "etcdserver: no leader"}))

    def test_an_idle_watch_gets_progress_notifications(self):
        with api_server.ours(f"unix://{self.sock}2", FAKE_PROGRESS_MS="200") as other:
            w = api_server.Stream(other.client_port, "/v3/watch", {"create_request": {
                "key": b64("p"), "progress_notify": True}})
            self.assertTrue(w.line()["result"]["created"])
            self.assertEqual(set(w.line()["result"]), {"header"})
            api_server.post(other.client_port, "/v3/kv/put", {"key": b64("p"), "value": b64("1")})
            revisions = []
            while not revisions:
                result = w.line()["result"]
                revisions = [e["kv"]["mod_revision"] for e in result.get("events", [])]
            self.assertGreaterEqual(int(w.line()["result"]["header"]["revision"]),
                                    int(revisions[0]))
            w.close()

    # ---- life ----

    def test_stop_ends_streams_and_lets_calls_finish(self):
        w = self.watch(key=b64("a"))
        self.assertTrue(w.line()["result"]["created"])
        idle = H2(self.port)
        idle.until(SETTINGS)
        begin = time.monotonic()
        self.server.process.send_signal(signal.SIGTERM)
        self.assertEqual(idle.goaway_code(), 0)
        self.assertEqual(w.line()["error"]["message"], "etcdserver: server stopped")
        self.assertIsNone(w.line())
        self.assertEqual(self.server.wait_end(), 0)
        self.assertLess(time.monotonic() - begin, 4)
        self.assertFalse(os.path.exists(self.sock))
        w.close()
        idle.close()
        self.server.start()
        until(10, "it serves again", self.server.serves)

    def test_listening_problems_are_named(self):
        plain = os.path.join(self.folder, "plain")
        open(plain, "w", encoding="utf-8").close()
        for url, text in ((f"http://127.0.0.1:{self.port}", "Address already in use"),
                          (f"unix://{self.sock}", "another process serves it"),
                          (f"unix://{plain}", "no socket"), ("unix://relative", "cannot be used"),
                          ("ftp://x:1", "cannot be used"), ("http://x", "cannot be used"),
                          ("http://127.0.0.1:99999", "cannot be used"),
                          ("http://no.such.host.invalid:1", "no.such")):
            run = subprocess.run([program("fake_server"), url], stderr=subprocess.PIPE, text=True,
                                 timeout=30, check=False,
                                 env=environment(ASAN_OPTIONS="detect_leaks=0"))
            self.assertEqual(run.returncode, 1, url)
            self.assertIn(text, run.stderr)

    def test_stale_socket_is_replaced(self):
        path = os.path.join(self.folder, "stale")
        s = socket.socket(socket.AF_UNIX)
        s.bind(path)
        s.close()
        with api_server.ours(f"unix://{path}"):
            self.assertEqual(os.stat(path).st_mode & 0o777, 0o660)


if __name__ == "__main__":
    unittest.main()
