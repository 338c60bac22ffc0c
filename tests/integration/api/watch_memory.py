"""Watchers that never read: the memory they cost a member is bounded, and other clients notice
nothing."""

import json
import os
import socket
import time
import unittest

from cluster import Cluster, b64, rss_mb

# Freed memory kept by the sanitizer must not count.
os.environ.setdefault("ASAN_OPTIONS", "quarantine_size_mb=1")

STALLED = 20
HISTORY_BYTES = 95_000_000
VALUE_BYTES = 100_000


def stalled_watcher(port, **fields):
    """Requests a watch on a new connection, and never reads from it."""
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    s.connect(("127.0.0.1", port))
    body = json.dumps({"create_request": fields})
    s.sendall(f"POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}"
              .encode())
    return s


class WatchMemory(unittest.TestCase):
    def grows(self, member, seconds):
        """Returns the member's largest memory, and the slowest read of another client."""
        most, slowest = 0, 0
        end = time.monotonic() + seconds
        client = member.client()
        while time.monotonic() < end:
            begin = time.monotonic()
            client.range("/none")
            slowest = max(slowest, time.monotonic() - begin)
            most = max(most, rss_mb(member.pid))
        client.close()
        return most, slowest

    def test_stalled_watchers_of_a_long_history(self):
        with Cluster(1) as cluster:
            member = cluster.start()
            client = member.client()
            for i in range(HISTORY_BYTES // VALUE_BYTES):
                client.put(f"/big/{i % 10}", "x" * VALUE_BYTES)
            before = rss_mb(member.pid)
            stalled = [stalled_watcher(member.client_port, key=b64("/"), range_end=b64("0"),
                                       start_revision=2, prev_kv=i % 2 == 1)
                       for i in range(STALLED)]
            most, slowest = self.grows(member, 3)
            print(f"{STALLED} stalled: {before:.0f} -> {most:.0f} MB, "
                  f"slowest range {slowest * 1000:.0f} ms")
            # A stalled stream may hold its high-water mark, a batch and a revision, all in base64.
            self.assertLess(most - before, STALLED * 2.5)
            self.assertLess(slowest, 2)
            client.put("/big/0", "after")  # writes still succeed
            for s in stalled:
                s.close()
            client.close()


if __name__ == "__main__":
    unittest.main()
