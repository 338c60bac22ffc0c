"""Ten thousand hosts with TLS in one thread: the requests of decreed-agent, without files.

A task is a generator. It yields a stream to get its next message, or seconds to sleep. Sockets go
before tasks, so that one host's report hardly delays the next host's event. To stay cheap, a host
does not verify the member's certificate.
"""

import collections
import functools
import heapq
import itertools
import random
import re
import select
import socket
import ssl
import struct
import threading
import time

from simulated_agents import (ACK, DATA, END_HEADERS, END_STREAM, HEADERS, PLAN, PULSE_S, RANGES, SETTINGS,
                              WATCHES, WINDOW_UPDATE, field, put)

RST_STREAM, CANCEL, TASKS_PER_POLL, STARTS_PER_POLL, MOVE_S, RENEWAL_S = 3, 8, 50, 4, 3, 20
VARINT = rb"[\x80-\xff]*[\0-\x7f]"
REVISION = re.compile(rb"\n.\x08%s\x10%s\x18(%s)" % (VARINT, VARINT, VARINT), re.DOTALL)
READ_ALL = b"".join(field(2, field(1, keys)) for keys in RANGES)
PULSE = field(1, "/s0") + field(8, 1)


def frame(kind, flags, stream, payload=b""):
    return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload


@functools.cache
def headers_of(method):
    headers = {":method": "POST", ":scheme": "https", ":authority": "store",
               ":path": "/etcdserverpb." + method, "content-type": "application/grpc"}
    return "".join(f"\0{len(k):c}{k}{len(v):c}{v}" for k, v in headers.items()).encode()


def revision_of(reply):
    return sum((byte & 127) << 7 * i for i, byte in enumerate(REVISION.match(reply)[1]))


class Stream:
    def __init__(self, number):
        self.number, self.data, self.task, self.heard_at = number, b"", None, 0

    def take(self):
        end = 5 + int.from_bytes(self.data[1:5], "big")
        if len(self.data) < end:
            return None
        message, self.data = self.data[5:end], self.data[end:]
        return message


class Link:
    """A connection. Its tasks end with it."""

    def __init__(self, host):
        self.host, self.swarm, self.streams, self.last = host, host.swarm, {}, -1
        self.socket, self.is_closed, self.is_shaking, self.input = None, False, True, b""
        self.output = (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0) +
                       frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))

    def open(self, port):
        plain = socket.socket(type=socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # frees the port
        plain.connect_ex(("127.0.0.1", port))
        self.watch_socket(plain, select.EPOLLOUT)

    def watch_socket(self, new, events):
        (self.swarm.poll.modify if self.socket else self.swarm.poll.register)(new, events)
        self.socket, self.swarm.links[new.fileno()] = new, self

    def close(self):
        self.is_closed = True
        if self.socket:
            self.socket.close()

    def send(self, data):
        if self.is_shaking:
            self.output += data
        else:
            self.socket.sendall(data)

    def post(self, method, *messages):
        self.last += 2
        self.send(frame(HEADERS, END_HEADERS, self.last, headers_of(method)) +
                  frame(DATA, END_STREAM, self.last, b"".join(struct.pack(">xI", len(m)) + m for m in messages)))
        return self.streams.setdefault(self.last, Stream(self.last))

    def cancel(self, stream):
        self.streams.pop(stream.number, None)
        self.send(frame(RST_STREAM, 0, stream.number, struct.pack(">I", CANCEL)))

    def on_ready(self):
        if self.is_shaking:
            if not isinstance(self.socket, ssl.SSLSocket):
                self.socket.getpeername()  # fails without a connection
                self.watch_socket(self.host.tls.wrap_socket(self.socket, do_handshake_on_connect=False),
                                  select.EPOLLIN)
            self.socket.do_handshake()
            self.is_shaking = False
            self.send(self.output)
        data = self.socket.read(16384)
        if not data:
            raise ConnectionError("closed")
        data = self.input + data
        while len(data) >= (end := 9 + int.from_bytes(data[:3], "big")):
            self.on_frame(*struct.unpack_from(">BBI", data, 3), data[9:end])
            data = data[end:]
        self.input = data

    def on_frame(self, kind, flags, number, payload):
        stream = self.streams.get(number)
        if kind == SETTINGS and not flags & ACK:
            self.send(frame(SETTINGS, ACK, 0))
        elif stream and kind == DATA:
            stream.data += payload
            stream.heard_at = time.monotonic()
            self.deliver(stream)
        elif stream and (kind == RST_STREAM or kind == HEADERS and flags & END_STREAM):
            del self.streams[number]
            if stream.task:
                raise ConnectionError("a call has failed")

    def deliver(self, stream):
        if stream.task and (message := stream.take()) is not None:
            self.swarm.ready.append((self, stream.task, message))
            stream.task = None


class SwarmHost:
    def __init__(self, swarm, name, tls, port):
        self.swarm, self.name, self.tls, self.port = swarm, name, tls, port
        self.link, self.lease, self.value = None, 0, None

    def connect(self, delay_s):
        if self.link:
            self.link.close()
        self.link = Link(self)
        self.swarm.ready.append((self.link, self.live(self.link, delay_s), None))

    def report(self, link, revision, lease):
        record = self.swarm.record.replace("@HOST", self.name).replace("@REVISION", str(revision))
        puts = put(f"_decree/hosts/{self.name}", record), put(f"_decree/alive/{self.name}", "x" * 51, lease)
        return link.post("KV/Txn", b"".join(field(2, field(2, p)) for p in puts[:2 if lease else 1]))

    def live(self, link, delay_s):
        yield delay_s
        link.open(self.swarm.moves.get(self.port, self.port))
        news = yield link.post("KV/Txn", READ_ALL)
        start = field(3, revision_of(news) + 1)
        watch = link.post("Watch/Watch", *(field(1, keys + start) for keys in WATCHES))
        yield watch
        if not self.lease:
            lease = random.getrandbits(62)
            yield link.post("Lease/LeaseGrant", field(1, 60) + field(2, lease))
            for key in PLAN, field(1, f"_decree/alive/{self.name}"):
                yield link.post("KV/Range", key)
            yield self.report(link, revision_of(news), lease)
            yield link.post("KV/Put", put(f"_decree/turns{self.swarm.group}/hosts/~ {self.name}", self.name, lease))
            self.lease = lease
        self.swarm.ready.extend((link, task(link), None) for task in (self.idle, self.renew))
        self.swarm.connected[self] = time.monotonic()
        while True:
            value = self.swarm.value
            if value != self.value and value in news:
                heard_at = (yield from self.await_canary(link)) if b"canary" in value else watch.heard_at
                self.swarm.heard.setdefault(self, heard_at)
                yield self.report(link, revision_of(news), 0)
                self.swarm.reported[self], self.value = time.monotonic(), value
            news = yield watch

    def await_canary(self, link):
        """Reads as agent/rollout/rollout_txn.c, and watches until a real agent accepts the change."""
        def is_accepted(text):
            return any(int(n) > self.swarm.before for n in re.findall(rb'"accepted":\[(\d+)', text))

        def turns(name, end):
            return field(1, f"{top}/{name}/") + field(2, f"{top}/{name}{end}")

        top, own = f"_decree/turns{self.swarm.group}", f"/~ {self.name}"
        record = field(1, f"_decree/rollouts{self.swarm.group}")
        reads = [record, *(field(1, f"{top}/{name}{own}") for name in ("hosts", "queue", "slots")),
                 turns("slots", "0"), *(turns(name, end) for name in ("queue", "hosts") for end in ("0", own))]
        stream = link.post("KV/Txn", b"".join(field(2, field(1, keys + field(3, 1))) for keys in reads))
        view = yield stream
        if not is_accepted(view):
            start = field(3, revision_of(view) + 1)
            stream = link.post("Watch/Watch", field(1, record + start), field(1, turns("slots", "0") + start))
            while not is_accepted((yield stream)):
                pass
            link.cancel(stream)
        return stream.heard_at

    def renew(self, link):
        """Waits for no reply: in a busy swarm each wait takes seconds, and the lease would end."""
        yield random.uniform(0, RENEWAL_S)
        while True:
            link.post("Lease/LeaseKeepAlive", field(1, self.lease))
            yield RENEWAL_S

    def idle(self, link):
        yield random.uniform(0, PULSE_S)
        for pulse in itertools.count(random.randrange(2)):
            while self.swarm.starting:  # the thread is behind, and pulses would delay the renewals of leases
                yield PULSE_S
            yield link.post("KV/Range", PULSE)
            if pulse % 2:
                yield link.post("Cluster/MemberList", b"")
            yield PULSE_S


class Swarm(threading.Thread):
    """connected, heard and reported map hosts to times. moves maps a dead port to its substitute."""

    def __init__(self, record, group):
        super().__init__(daemon=True)
        self.record, self.group, self.value, self.before = record, group, None, 0
        self.hosts, self.moves, self.connected, self.heard, self.reported = [], {}, {}, {}, {}
        self.poll, self.links, self.ready, self.sleepers = select.epoll(), {}, collections.deque(), []
        self.starting = collections.deque()  # as `ready`, with tasks that have not begun
        self.failures, self.must_restart, self.must_end = collections.Counter(), False, False

    def resume(self, link, task, message):
        try:
            wish = task.send(message)
        except StopIteration:
            return
        if isinstance(wish, Stream):
            wish.task = task
            link.deliver(wish)
        else:
            heapq.heappush(self.sleepers, (time.monotonic() + wish, id(task), link, task))

    def attempt(self, step, link, *more):
        try:
            if not link.is_closed:
                step(link, *more)
        except ssl.SSLWantReadError:
            pass
        except OSError as error:
            self.failures[str(error)] += 1
            link.host.connect(random.uniform(0, MOVE_S))

    def step(self):
        for fd, _ in self.poll.poll(0 if self.ready or self.starting else 0.005, len(self.hosts)):
            self.attempt(Link.on_ready, self.links[fd])
        # New work waits while replies wait. Else all hosts would go in step, and their leases would expire.
        room = max(STARTS_PER_POLL, TASKS_PER_POLL - len(self.ready))
        for _ in range(room):
            if self.sleepers and self.sleepers[0][0] <= time.monotonic():
                self.attempt(self.resume, *heapq.heappop(self.sleepers)[2:], None)
        for _ in range(min(len(self.starting), room // 2)):
            self.attempt(self.resume, *self.starting.popleft())
        for _ in range(min(len(self.ready), TASKS_PER_POLL)):
            self.attempt(self.resume, *self.ready.popleft())

    def run(self):
        while not self.must_end:
            if self.must_restart:
                self.connected, self.must_restart = {}, False
                for host in self.hosts:
                    host.lease = 0
                    host.connect(0)
            self.step()
        for link in self.links.values():
            link.close()
