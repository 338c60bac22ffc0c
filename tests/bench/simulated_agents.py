"""Agents without files: the connections, watches and requests of decreed-agent, many in a process."""

import asyncio
import random
import selectors
import struct


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    value = value.encode() if isinstance(value, str) else value
    return varint(number << 3 | 2) + varint(len(value)) + value


def put(key, value, lease=0):
    return field(1, key) + field(2, value) + field(3, lease)


DATA, HEADERS, SETTINGS, WINDOW_UPDATE, END_STREAM, ACK, END_HEADERS = 0, 1, 4, 8, 1, 1, 4
SERVICES = [f"s{i}" for i in range(5)]
RANGES = [field(1, f"/{name}") + field(2, f"/{name}0") for name in SERVICES]
PLAN = field(1, "_decree/plan/open")
WATCHES = [*RANGES, PLAN]
PULSE_S = 5
asyncio.sslproto.SSLProtocol.max_size = 16 * 1024  # else 4,000 connections clear a gigabyte


class FewAtATime(selectors.EpollSelector):
    """A real host sends its request right after its handshake. Here it would wait for the handshakes
    of thousands of other hosts, and pass the member's time limit."""

    def select(self, timeout=None):
        return super().select(timeout)[:100]


def run(coroutine):
    with asyncio.Runner(loop_factory=lambda: asyncio.SelectorEventLoop(FewAtATime())) as runner:
        runner.run(coroutine)


async def next_message(replies):
    return await replies.readexactly(*struct.unpack(">xI", await replies.readexactly(5)))


class Connection:
    """gRPC over HTTP/2. A run uses up no window."""

    def __init__(self, port, tls):
        self.port, self.tls, self.writer, self.reading = port, tls, None, None
        self.streams, self.last = {}, -1

    def send(self, kind, flags, stream, payload=b""):
        self.writer.write(struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload)

    async def read(self, reader):
        try:
            while True:
                size, kind, flags, stream = struct.unpack(">IBBI", b"\0" + await reader.readexactly(9))
                payload = await reader.readexactly(size)
                if kind == SETTINGS and not flags & ACK:
                    self.send(SETTINGS, ACK, 0)
                elif kind == DATA:
                    self.streams[stream].feed_data(payload)
                elif kind == HEADERS and flags & END_STREAM:
                    self.streams.pop(stream).feed_eof()
        except (ConnectionError, asyncio.IncompleteReadError):
            for replies in self.streams.values():
                replies.feed_eof()

    async def post(self, method, *messages):
        """Returns the stream of the replies."""
        if self.writer is None:
            reader, self.writer = await asyncio.open_connection("127.0.0.1", self.port, ssl=self.tls)
            self.writer.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            self.send(SETTINGS, 0, 0)
            self.send(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))
            self.reading = asyncio.create_task(self.read(reader))
        if self.reading.done():
            raise ConnectionError
        self.last += 2
        headers = {":method": "POST", ":scheme": "http", ":authority": "store",
                   ":path": "/etcdserverpb." + method, "content-type": "application/grpc"}
        self.send(HEADERS, END_HEADERS, self.last,
                  "".join(f"\0{len(k):c}{k}{len(v):c}{v}" for k, v in headers.items()).encode())
        self.send(DATA, END_STREAM, self.last, b"".join(struct.pack(">xI", len(m)) + m for m in messages))
        return self.streams.setdefault(self.last, asyncio.StreamReader())

    async def call(self, method, message):
        return await next_message(await self.post(method, message))

    def close(self):
        if self.writer is not None:
            self.reading.cancel()
            self.writer.transport.abort()
        self.writer = None


class Agent:
    def __init__(self, name, port, tls):
        self.name, self.calls, self.watch = name, Connection(port, tls), None
        self.idling = None

    async def start(self):
        """Tries again as the agent does: a member ends a handshake that takes too long."""
        while True:
            try:
                return await self.begin()
            except (ConnectionError, asyncio.IncompleteReadError):
                self.calls.close()
                await asyncio.sleep(random.uniform(0.1, 3))

    async def begin(self):
        await self.calls.call("KV/Txn", b"".join(field(2, field(1, r)) for r in RANGES))
        self.watch = await self.calls.post("Watch/Watch", *(field(1, w + field(4, 1)) for w in WATCHES))
        for _ in WATCHES:
            await next_message(self.watch)
        lease, alive = random.getrandbits(62), f"_decree/alive/{self.name}"
        await self.calls.call("Lease/LeaseGrant", field(1, 60) + field(2, lease))
        for key in PLAN, field(1, alive):
            await self.calls.call("KV/Range", key)
        puts = put(f"_decree/hosts/{self.name}", "x" * 1300), put(alive, "x" * 51, lease)  # of 5 services
        await self.calls.call("KV/Txn", b"".join(field(2, field(2, p)) for p in puts))
        await self.calls.call(  # a service with a canary
            "KV/Put", put(f"_decree/turns/s1/s1@00000000/hosts/{self.name}", self.name, lease))
        self.idling = asyncio.create_task(self.idle(lease))
        return self

    async def idle(self, lease):
        await asyncio.sleep(random.uniform(0, PULSE_S))
        while True:
            for pulse in range(4):
                await self.calls.call("KV/Range", field(1, "/s0") + field(8, 1))
                await asyncio.sleep(PULSE_S)
                if pulse % 2:
                    await self.calls.call("Cluster/MemberList", b"")
            await self.calls.call("Lease/LeaseKeepAlive", field(1, lease))

    async def hear(self, text):
        """Reads the watch until the text has come. Returns all that it has read."""
        heard = b""
        while text not in heard:
            heard += await next_message(self.watch)
        return heard

    def kill(self):
        assert self.idling.cancel(), self.idling.exception()
        self.calls.close()
