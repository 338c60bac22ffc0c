"""Fixtures that api_grpc.py shares with other tests."""

import contextlib
import os
import struct
import subprocess
import threading

from cluster import environment


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def varint(n):
    out = b""
    while n >= 0x80:
        out += bytes([n & 0x7f | 0x80])
        n >>= 7
    return out + bytes([n])


def frame(message, flag=0):
    return struct.pack(">BI", flag, len(message)) + message


class Answer:
    def __init__(self, code, headers, body):
        self.code, self.body = code, body
        self.status = headers.get("grpc-status")
        self.message = headers.get("grpc-message")
        self.http = headers.get(":status")
        self.type = headers.get("content-type")

    def __repr__(self):
        return (f"curl={self.code} http={self.http} status={self.status} {self.message!r} "
                f"{self.body!r}")

    def __eq__(self, other):
        return repr(self) == repr(other)


class GrpcCalls:
    def call(self, server, path, body, *options, seconds=5):
        names = [os.path.join(self.folder, n) for n in ("body", "headers", "answer")]
        with open(names[0], "wb") as f:
            f.write(body)
        for n in names[1:]:
            open(n, "wb").close()
        run = subprocess.run(
            ["curl", "-s", "-m", str(seconds), "--http2-prior-knowledge", "-D", names[1], "-o",
             names[2], "-H", "content-type: application/grpc", "-H", "te: trailers", *options,
             "--data-binary", "@" + names[0], server.url + path], check=False)
        headers = {}
        with open(names[1], encoding="utf-8") as f:
            for line in f:
                name, colon, value = line.strip().partition(": ")
                if line.startswith("HTTP/2"):
                    headers[":status"] = line.split()[1]
                elif colon:
                    headers[name.lower()] = value
        with open(names[2], "rb") as f:
            return Answer(run.returncode, headers, f.read())


@contextlib.contextmanager
def etcdctl_watch(endpoint, *words):
    """Runs etcdctl watch, for 20 s at most. The context is its output."""
    with subprocess.Popen(["etcdctl", "--endpoints", endpoint, "watch", *words], text=True,
                          env=environment(ETCDCTL_API="3"), stdout=subprocess.PIPE) as watch:
        killer = threading.Timer(20, watch.kill)
        killer.start()
        try:
            yield watch.stdout
        finally:
            killer.cancel()
            watch.kill()


def normal(value, key=None):
    """The reply without the values that differ between two clusters."""
    if isinstance(value, dict):  # etcd gives no reason beside a compact_revision
        return {k: normal(v, k) for k, v in value.items()
                if k != "cancel_reason" or "compact_revision" not in value}
    if isinstance(value, list):
        return [normal(v, key) for v in value]
    if key in ("cluster_id", "member_id", "raft_term", "leader", "raftIndex", "raftTerm",
               "raftAppliedIndex", "dbSize", "dbSizeInUse"):
        return "*"
    if key == "message":
        return value.partition(";")[0]  # Decree's advice follows etcd's text
    return value
