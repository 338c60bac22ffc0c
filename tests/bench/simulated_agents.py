"""Agents without files: the connections, watches and requests of decreed-agent, many in a process."""

import asyncio
import json
import random
import selectors

from cluster import b64

SERVICES = [f"s{i}" for i in range(5)]
RANGES = [{"key": b64(f"/{name}"), "range_end": b64(f"/{name}0")} for name in SERVICES]
PLAN = {"key": b64("_decree/plan/open")}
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


class Connection:
    """JSON over HTTP/1.1."""

    def __init__(self, port, tls):
        self.port, self.tls, self.reader, self.writer = port, tls, None, None

    async def post(self, path, *messages):
        """Returns the head of the response."""
        if self.writer is None:
            self.reader, self.writer = await asyncio.open_connection("127.0.0.1", self.port, ssl=self.tls)
        body = "\n".join(json.dumps(m, separators=",:") for m in messages)
        self.writer.write(f"POST /v3{path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json"
                          f"\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        head = (await self.reader.readuntil(b"\r\n\r\n")).lower()
        assert head.split()[1] == b"200", head + await self.reader.read(1000)
        return head

    async def chunks(self):
        while size := int(await self.reader.readline(), 16):
            yield (await self.reader.readexactly(size + 2))[:-2]
        await self.reader.readline()

    async def call(self, path, body):
        length = (await self.post(path, body)).partition(b"content-length:")[2].split()
        return json.loads(await self.reader.readexactly(int(length[0])) if length
                          else b"".join([chunk async for chunk in self.chunks()]))

    def close(self):
        if self.writer is not None:
            self.writer.transport.abort()
        self.writer = None


class Agent:
    def __init__(self, name, port, tls):
        self.name, self.calls, self.watch = name, Connection(port, tls), Connection(port, tls)
        self.idling = None

    async def start(self):
        """Tries again as the agent does: a member ends a handshake that takes too long."""
        while True:
            try:
                return await self.begin()
            except (ConnectionError, asyncio.IncompleteReadError):
                self.calls.close()
                self.watch.close()
                await asyncio.sleep(random.uniform(0.1, 3))

    async def begin(self):
        await self.watch.call("/kv/txn", {"success": [{"request_range": r} for r in RANGES]})
        await self.watch.post("/watch", *({"create_request": {**w, "progress_notify": True}} for w in WATCHES))
        await self.hear(b'"created"', len(WATCHES))
        lease = (await self.calls.call("/lease/grant", {"TTL": 60}))["ID"]
        alive = {"key": b64(f"_decree/alive/{self.name}")}
        for key in PLAN, alive:
            await self.calls.call("/kv/range", key)
        record = {"key": b64(f"_decree/hosts/{self.name}"), "value": b64("x" * 1300)}  # of 5 services
        await self.calls.call("/kv/txn", {"success": [
            {"request_put": record}, {"request_put": {**alive, "value": b64("x" * 51), "lease": lease}}]})
        await self.calls.call("/kv/put", {  # a service with a canary
            "key": b64(f"_decree/turns/s1/s1@00000000/hosts/{self.name}"), "value": b64(self.name),
            "lease": lease})
        self.idling = asyncio.create_task(self.idle(lease))
        return self

    async def idle(self, lease):
        await asyncio.sleep(random.uniform(0, PULSE_S))
        while True:
            for pulse in range(4):
                await self.calls.call("/kv/range", {"key": RANGES[0]["key"], "keys_only": True})
                await asyncio.sleep(PULSE_S)
                if pulse % 2:
                    await self.calls.call("/cluster/member/list", {})
            await self.calls.call("/lease/keepalive", {"ID": lease})

    async def hear(self, text, times=1):
        """Reads the watch until the text has come. Returns all that it has read."""
        heard = b""
        async for chunk in self.watch.chunks():
            if (heard := heard + chunk).count(text) >= times:
                return heard
        raise AssertionError("the watch has ended")

    def kill(self):
        assert self.idling.cancel(), self.idling.exception()
        self.calls.close()
        self.watch.close()
