"""What one client holds or leaves half done never shuts out the others. Partial requests end in
time, and so do streams without a use."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import select
import socket
import struct
import subprocess
import tempfile
import threading
import unittest

import api_server
from api_grpc_lab import field, frame
from api_hostile_lab import (DATA, END_HEADERS, END_STREAM, GOAWAY, H2, HEADERS, PING, PREFACE, RST, SETTINGS,
                             WINDOW_UPDATE, grpc_headers, h2, header, request)
from api_websocket_lab import CREATE as CREATE_JSON, TEXT, WebSocket, text
from api_websocket_lab import frame as frame_of_websocket
from cluster import Cluster, Refused, b64, program, until

PRIORITY = 2
WATCH = b"/etcdserverpb.Watch/Watch"
CREATE, CANCEL = frame(field(1, field(1, b"a"))), frame(field(2, b""))


def ends(connection, stream):
    """Waits until the server ends the stream or the connection. Returns the frame, None for a
    closed connection."""
    while (f := connection.frame()) is not None:
        kind, flags, of, _ = f
        if kind == GOAWAY or of == stream and (kind == RST or flags & END_STREAM):
            return f
    return None


def read_to_end(s):
    """Waits until the server closes the connection."""
    with contextlib.suppress(ConnectionError):
        while s.recv(65536):
            pass


@contextlib.contextmanager
def dripping(drips, reader=None):
    """Sends drips[socket] to each socket, and reads 256 bytes from `reader`, twice in a second."""
    def drip():
        while not over.wait(0.5):
            for s, data in drips.items():
                with contextlib.suppress(OSError):
                    s.sendall(data)
                    if s is reader:
                        s.recv(256)

    over, thread = threading.Event(), threading.Thread(target=drip)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def window_update(stream, n):
    return h2(WINDOW_UPDATE, 0, stream, struct.pack(">I", n))


def open_streams(server, method):
    """As etcd's dashboard computes them."""
    metrics = server.metrics().items()
    started, handled = (sum(n for k, n in metrics if k.startswith(
        f'grpc_server_{what}_total{{grpc_method="{method}"')) for what in ("started", "handled"))
    return started - handled


def setUpModule():
    SlowReaders.begin()


class Budgets(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(api_server.ours())
        self.port = self.server.client_port
        self.addCleanup(lambda: self.assertTrue(self.server.serves()))

    # ---- what is over or half done ----

    def test_a_stream_without_a_watch_ends_with_its_client(self):
        c = H2(self.port)
        c.send(request(1, WATCH, CREATE + CANCEL))
        self.assertEqual(ends(c, 1)[0], HEADERS)  # trailers, no reset
        c.close()
        stream = api_server.Stream(self.port, "/v3/watch", json.dumps(
            {"create_request": {"key": b64("a")}}) + json.dumps({"cancel_request": {}}))
        self.assertTrue(stream.line()["result"]["created"])
        self.assertTrue(stream.line()["result"]["canceled"])
        self.assertIsNone(stream.line())
        stream.close()

    def test_a_half_closed_stream_keeps_its_watch(self):
        c = H2(self.port)
        c.send(request(1, WATCH, CREATE))
        self.assertIsNotNone(c.until(DATA, 1))
        api_server.post(self.port, "/v3/kv/put", {"key": b64("a"), "value": b64("seen")})
        self.assertIn(b"seen", c.until(DATA, 1)[3])
        c.close()

    def test_partial_requests_end_in_time(self):
        """All at once, since the longest limit is half a minute."""
        partial = {
            "headers": h2(HEADERS, 0, 1, header(b":method", b"POST")),
            "a message": request(1, WATCH, CREATE + b"\0\0\0", end=False),
            "a body": request(1, b"/etcdserverpb.KV/Put", b"\0\0\0", end=False)}
        clients = {name: H2(self.port, timeout=40) for name in partial}
        for name, c in clients.items():
            c.send(partial[name])
        messages = {"a frame": text(b"{}")[:3], "a frame without bytes": text(b"{}")[:6],
                    "a fragment": frame_of_websocket(TEXT, b""),
                    "an object": frame_of_websocket(TEXT, b"{")}
        sockets = {name: WebSocket(self.port, timeout=40) for name in messages}
        unfinished, finished = self.begin_frames_and_chunks()
        idle = WebSocket(self.port)
        idle.send(text(b"{} \n"))
        for name, w in sockets.items():
            w.send(messages[name])
        for name, c in clients.items():
            with self.subTest(name):
                ends(c, 1)
                c.close()
        for name, w in sockets.items():
            with self.subTest(name):
                self.assertIsNone(w.frame())
                w.close()
        for name, s in unfinished.items():
            with self.subTest(name), s:
                read_to_end(s)
        api_server.post(self.port, "/v3/kv/put", {"key": b64("a"), "value": b64("seen")})
        for name, s in finished.items():
            with self.subTest(name), s:
                got = b""
                while b"seen" not in got and b64("seen").encode() not in got:
                    got += (part := s.recv(65536))
                    self.assertTrue(part)
        idle.send(text(CREATE_JSON))
        self.assertTrue(idle.message()["result"]["created"])
        idle.close()
        until(5, "the end of each stream is counted", lambda: open_streams(self.server, "Watch") == 0)

    def begin_frames_and_chunks(self):
        """Returns sockets by name: connections which must end, and watches which must stay."""
        def connect(data, drip=None):
            s = socket.create_connection(("127.0.0.1", self.port), 10)
            s.sendall(data)
            if drip is not None:
                drips[s] = drip
            return s

        drips, ping = {}, h2(PING, 0, 0, bytes(8))
        watch = PREFACE + h2(SETTINGS, 0, 0) + request(1, WATCH, CREATE, end=False)
        get = b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n"
        post = b"POST /v3/watch HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
        create = json.dumps({"create_request": {"key": b64("a")}}).encode()
        chunk = b"%x\r\n%b" % (len(create), create)
        finished = {  # first, so that a wrong deadline would expire first
            "a watch": connect(watch),
            "each read ends within a frame": connect(watch + ping[:12], ping[12:] + ping[:12]),
            "a chunk": connect(post + chunk + b"\r\n"),
            "a chunk without its CR LF": connect(post + chunk),
            "the last chunk": connect(post + chunk + b"\r\n0\r\n\r\n"),
            "a pipelined watch": connect(get + post + chunk + b"\r\n")}
        unfinished = {
            "half a frame header": connect(watch + ping[:4]),
            "SETTINGS": connect(watch + h2(SETTINGS, 0, 0, bytes(180))[:14], b"\0"),
            "DATA without payload": connect(watch + h2(DATA, 0, 1, CREATE)[:9]),
            "HTTP/2 trailers": connect(watch + h2(HEADERS, END_STREAM, 1, header(b"a", b"b"))),
            "a chunk extension": connect(post + b"2;", b"a"),
            "HTTP/1.1 trailers": connect(post + chunk + b"\r\n0\r\n", b"A: b\r\n"),
            "half a chunk": connect(post + b"ff\r\n "),
            "empty lines": connect(get, b"\r\n")}
        self.enterContext(dripping(drips))
        return unfinished, finished

    def test_a_client_that_reads_no_pages_gets_only_a_few(self):
        for path in (b"/", b"/metrics", b"/livez"):
            c = H2(self.port, timeout=30, window=0)
            get = b"".join(header(n, v) for n, v in (
                (b":method", b"GET"), (b":scheme", b"http"), (b":path", path), (b":authority", b"x")))
            c.send(b"".join(h2(HEADERS, END_HEADERS | END_STREAM, 2 * i + 1, get) for i in range(50)))
            statuses = [c.until(HEADERS)[3][0] for _ in range(50)]
            self.assertEqual(statuses.count(0x88), 32)  # HPACK's byte for 200; PAGES_CONN_MAX
            c.close()

    def test_thousands_of_watches_leave_room_for_a_read(self):
        c, n = H2(self.port, timeout=20), 3000
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2 ** 30)))
        for i in range(n):
            c.send(request(2 * i + 1, WATCH, CREATE, end=False))
        c.send(request(2 * n + 1, b"/etcdserverpb.KV/Range", frame(field(1, b"a"))))
        self.assertIsNotNone(c.until(DATA, 2 * n + 1))
        c.close()
        until(10, "its watches are gone",
              lambda: self.server.metrics()["etcd_debugging_mvcc_watcher_total"] == 0)

    # ---- useless frames ----

    def test_useless_frames_end_the_connection(self):
        for name, useless in {"PRIORITY": h2(PRIORITY, 0, 3, struct.pack(">IB", 1, 1)),
                              "WINDOW_UPDATE": h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1)),
                              "PING": h2(PING, 0, 0, bytes(8))}.items():
            with self.subTest(name):
                c = H2(self.port)
                try:
                    c.send(useless * 5000)
                    code = c.goaway_code()
                except ConnectionError:
                    code = "reset"
                self.assertIn(code, (11, "reset"))
                c.close()

    def test_window_updates_of_a_reader_are_no_flood(self):
        api_server.post(self.port, "/v3/kv/put", {"key": b64("big"), "value": b64("v" * 1000000)})
        c = H2(self.port, window=20000)
        for stream in range(1, 121, 2):  # 60 replies of 60 frames and more
            c.send(request(stream, b"/etcdserverpb.KV/Range", frame(field(1, b"big"))))
            while True:
                f = c.frame()
                self.assertIsNotNone(f)
                kind, flags, _, payload = f
                if kind == DATA and payload:
                    update = struct.pack(">I", len(payload))
                    c.send(h2(WINDOW_UPDATE, 0, 0, update) + h2(WINDOW_UPDATE, 0, stream, update) +
                           h2(PING, 0, 0, bytes(8)))
                if kind == HEADERS and flags & END_STREAM:
                    break
        c.close()


class Shares(unittest.TestCase):
    """A client at another address takes all of a budget. Everybody else is still served."""

    GREEDY = "127.0.0.66"

    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.sock = os.path.join(self.folder, "agent")
        cluster = self.enterContext(Cluster(1, [f"--agent-socket={self.sock}"]))
        self.member = cluster.start()
        self.port = self.member.client_port
        until(20, "the member is healthy",
              lambda: api_server.call(self.port, "GET", "/health")[0] == 200)
        self.client = self.enterContext(self.member.client(10))

    def assert_served(self):
        self.client.put("modest", "1")
        self.assertEqual(api_server.call(self.port, "GET", "/health")[0], 200)
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(10)
            s.connect(self.sock)
            s.sendall(b"GET /health HTTP/1.1\r\nHost: x\r\n\r\n")
            self.assertTrue(s.recv(100).startswith(b"HTTP/1.1 200"))

    def lost(self):
        return self.member.metrics()["decree_api_refused_requests_total"]

    def waiting(self, at_least):
        found = self.member.metrics()["decree_api_waiting_bytes"]
        return found if found >= at_least else None

    def keeps_watches(self, end_of):
        """Does the greedy client get 70,000 watches of different ranges?"""
        with socket.create_connection(("127.0.0.1", self.port), 20, (self.GREEDY, 0)) as s:
            s.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n")
            with s.makefile("rb") as lines, contextlib.suppress(ConnectionError):
                for first in range(0, 70000, 500):
                    body = "".join(
                        json.dumps({"create_request": {"key": b64(f"{i}/"), "range_end": b64(end_of(i))}})
                        for i in range(first, first + 500)).encode()
                    s.sendall(b"%x\r\n%s\r\n" % (len(body), body))
                    created = (line for line in lines if b'"created"' in line)
                    if len(list(itertools.islice(created, 500))) < 500:
                        return False
                return True
        return False

    def test_ranges_that_can_overlap_are_scarcer_than_prefixes(self):
        self.assertTrue(self.keeps_watches(lambda i: f"{i}0"))
        self.assertFalse(self.keeps_watches(lambda i: "z"))
        self.assertGreater(self.lost(), 0)
        self.assert_served()

    def test_unfinished_bodies(self):
        held, head = [], (b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 2700000\r\n\r\n"
                          b'{"value":"')
        for _ in range(30):  # 78 MB
            s = socket.create_connection(("127.0.0.1", self.port), 10, (self.GREEDY, 0))
            held.append(s)
            try:
                s.sendall(head + b"a" * 2600000)
            except OSError:
                pass  # this connection has lost already
        until(10, "the greedy client loses some", lambda: self.lost() > 0)
        self.client.put("large", "v" * 1000000)
        self.assert_served()
        for s in held:
            s.close()

    def test_unread_history_is_not_encoded_again_and_again(self):
        def watch(source, key):
            create = json.dumps({"create_request": {"key": b64(f"large/{key}"), "start_revision": 1}})
            s = self.enterContext(socket.create_connection(("127.0.0.1", self.port), 30, (source, 0)))
            s.sendall(f"POST /v3/watch HTTP/1.0\r\nContent-Length: {len(create)}\r\n\r\n{create}".encode())
            lines = self.enterContext(s.makefile("rb"))
            self.assertTrue(any(b'"created"' in line for line in lines))
            return lines

        for i in range(42):  # watchers of the same value would share it
            self.client.put(f"large/{i}", "v" * 1000000)
        greedy = [watch(self.GREEDY, i) for i in range(40)]  # 53 MB
        self.assertGreater(len(watch("127.0.0.1", 40).readline()), 1000000)
        self.assertGreater(len(watch(self.GREEDY, 41).readline()), 1000000)  # the newest gets a turn
        for lines in greedy:  # no watch has ended
            self.assertGreater(len(lines.readline()), 1000000)
        self.assertEqual(self.lost(), 0)

    def check_stuck_watchers(self, source):
        """Each holds about a value, so a client that reads a larger one holds most."""
        for i in range(80):  # watchers of the same value would share it
            self.client.put(f"stuck/{i % 40}/{i}", "v" * 900_000)
        self.client.put("large", "v" * 1_400_000)
        for i in range(40):
            create = frame(field(1, field(1, b"stuck/%d/" % i) + field(2, b"stuck/%d0" % i) + field(3, 1)))
            c = H2(self.port, window=2**31 - 1, source=source(i))
            self.addCleanup(c.close)
            c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)) + request(1, WATCH, create))
        until(30, "stuck watchers lose", lambda: self.lost() > 0)
        until(20, "a reader gets the value", lambda: subprocess.run(
            ["etcdctl", "--endpoints", self.member.url, "get", "large"], capture_output=True,
            timeout=30, check=False).stdout.count(b"v") == 1_400_000 and self.gets_large_event())

    def gets_large_event(self):
        """Fails during the first second, when nobody counts as stuck."""
        with (contextlib.closing(H2(self.port, 30, 2**31 - 1)) as c, self.member.client(10) as writer,
              contextlib.suppress(Refused, ConnectionError)):
            c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)) + request(1, WATCH, CREATE))
            c.until(DATA, 1)
            writer.put("a", "v" * 1_400_000)
            n = 0
            while n < 1_400_000 and (f := c.frame()) is not None and f[0] not in (RST, HEADERS):
                n += len(f[3] or b"")
            return n >= 1_400_000
        return False

    def test_stuck_watchers_at_many_addresses_lose_before_a_reader(self):
        self.check_stuck_watchers(lambda i: f"127.0.1.{i + 1}")

    def test_stuck_watchers_lose_before_a_reader_at_their_address(self):
        self.check_stuck_watchers(lambda i: "127.0.0.1")

    def test_floods_at_both_ports_leave_descriptors(self):
        self.member.stop()
        self.member.prefix = ["prlimit", "--nofile=256"]
        self.member.start()
        until(20, "it serves", self.member.serves)
        for port in [self.port, self.member.peer_port] * 250:
            self.enterContext(socket.create_connection(("127.0.0.1", port), 10, (self.GREEDY, 0)))
        self.client = self.enterContext(self.member.client(10))
        self.assert_served()
        self.assertLess(self.member.metrics()["os_fd_used"], 240)

    def test_replies_behind_closed_windows(self):
        self.client.put("large", "v" * 1400000)
        read = frame(field(1, b"large"))
        held = [H2(self.port, window=0, source=self.GREEDY) for _ in range(60)]
        for c in held:  # 336 MB
            c.send(b"".join(request(i, b"/etcdserverpb.KV/Range", read) for i in (1, 3, 5, 7)))
        waiting = until(20, "the replies fill the budget", lambda: self.waiting(8 * 1400000))
        self.assertLess(waiting, 30 * 1000000)
        self.assertEqual(len(self.client.range("large")["kvs"]), 1)
        self.assert_served()
        for c in held:
            c.close()

    def test_unread_replies_do_not_pile_up_in_the_kernel(self):
        self.client.put("large", "v" * 1000000)
        body = json.dumps({"key": b64("large")})
        with socket.socket() as s:
            s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            s.connect(("127.0.0.1", self.port))
            s.sendall(f"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\n"
                      f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
            self.assertEqual(s.recv(4), b"HTTP")
            for _ in range(10):  # iterations in which the member could write the rest
                self.client.range("small")
            self.assertTrue(self.waiting(500000))

    def test_replies_larger_than_the_budget(self):
        """Clients that read get them one after the other, also with the largest windows."""
        size, n = 1400000, 20
        for i in range(n):
            self.client.put(f"large/{i:02}", "v" * size)
        read = request(1, b"/etcdserverpb.KV/Range", frame(field(1, b"large/") + field(2, b"large0")))
        readers = [H2(self.port, timeout=30, window=2 ** 31 - 1) for _ in range(3)]
        for c in readers:
            c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2 ** 31 - 1 - 65535)) + read)

        def read_reply(c):
            got = 0
            while not (f := c.frame())[1] & END_STREAM or f[0] != HEADERS:
                got += len(f[3]) if f[0] == DATA else 0
            c.close()
            return got

        # All read at once: the member chooses the order of the replies.
        with concurrent.futures.ThreadPoolExecutor(len(readers)) as pool:
            self.assertGreater(min(pool.map(read_reply, readers)), n * size)
        self.assertEqual(self.lost(), 0)

    def test_slow_readers_of_snapshots(self):
        for i in range(4):
            self.client.put(f"large/{i}", "v" * 1400000)
        held = [H2(self.port, window=1000, source=self.GREEDY) for _ in range(4)]
        for c in held:
            c.send(request(1, b"/etcdserverpb.Maintenance/Snapshot", frame(b"")))
            c.until(DATA)
        for i, endpoint in enumerate((f"unix://{self.sock}", self.member.url)):
            done = subprocess.run([program("decree"), "--endpoints", endpoint, "snapshot", "save",
                                   os.path.join(self.folder, f"backup{i}")],
                                  capture_output=True, text=True, timeout=30, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertGreater(self.lost(), 0)
        for c in held:
            c.close()


class SlowReaders(unittest.TestCase):
    """The limit is a minute, so the readers begin before the other tests of this file."""

    @classmethod
    def begin(cls):
        port = unittest.enterModuleContext(api_server.ours()).client_port
        api_server.post(port, "/v3/kv/put", {"key": b64("big"), "value": b64("v" * 1000000)})
        cls.slow, cls.stalled = (H2(port, timeout=10, window=0) for _ in range(2))
        for c in (cls.slow, cls.stalled):
            unittest.addModuleCleanup(c.close)
            c.send(request(1, b"/etcdserverpb.KV/Range", frame(field(1, b"big"))))
            c.until(HEADERS)
        cls.deaf, cls.far = (H2(port, timeout=10, window=2 ** 30, receive_bytes=2048) for _ in range(2))
        for c in (cls.deaf, cls.far):
            unittest.addModuleCleanup(c.close)
            c.send(window_update(0, 2 ** 30) + request(1, WATCH, CREATE, end=False))
            c.until(DATA, 1)
        api_server.post(port, "/v3/kv/put", {"key": b64("a"), "value": b64("v" * 1400000)})
        ping = h2(PING, 0, 0, bytes(8))
        cls.deaf.send(ping[:5])  # each drip ends a frame and begins the next
        unittest.enterModuleContext(dripping({cls.slow.socket: window_update(1, 100),
                                              cls.deaf.socket: ping[5:] + ping[:5],
                                              cls.far.socket: ping,
                                              cls.stalled.socket: window_update(1, 1)}, cls.far.socket))

    def test_slow_reading_keeps_a_connection_but_pings_do_not(self):
        poll = select.poll()
        poll.register(self.deaf.socket, select.POLLRDHUP)
        self.assertTrue(poll.poll(135_000))
        self.assertIsNotNone(self.far.exactly(1000000))

    def test_a_watch_behind_a_closed_window_ends(self):
        with api_server.ours(FAKE_STREAM_STALL_MS="3000") as server:
            idle, slow, stalled = (H2(server.client_port, 10, window=1000) for _ in range(3))
            for c, key in ((idle, b"b"), (slow, b"a"), (stalled, b"a")):
                self.addCleanup(c.close)
                c.send(request(1, WATCH, frame(field(1, field(1, key)))) + window_update(0, 2 ** 21))
                c.until(DATA, 1)
            with dripping({slow.socket: window_update(1, 4096), stalled.socket: window_update(1, 1)}):
                api_server.post(server.client_port, "/v3/kv/put", {"key": b64("a"), "value": b64("v" * 200_000)})
                until(15, "a watch ends", lambda: open_streams(server, "Watch") < 3)
                self.assertEqual(open_streams(server, "Watch"), 2)  # both got the event at one time
            stalled.send(window_update(1, 2 ** 20))
            self.assertEqual(ends(stalled, 1)[0], HEADERS)  # trailers, no reset
            self.assertEqual([n for k, n in server.metrics().items() if 'grpc_method="Watch"' in k and
                              'grpc_code="ResourceExhausted"' in k], [1])

    def test_single_bytes_do_not_keep_a_reply(self):
        for _ in range(150):  # a frame for each drip
            if (kind := self.stalled.frame()[0]) == RST:
                break
        self.assertEqual(kind, RST)
        self.slow.send(window_update(0, 2 ** 20) + window_update(1, 2 ** 20))
        self.assertEqual(ends(self.slow, 1)[0], HEADERS)  # trailers, no reset


if __name__ == "__main__":
    unittest.main()
