"""gRPC on the wire: sends the same bytes with curl to Debian's etcd and to Decree, and runs
etcdctl."""

import base64
import hashlib
import json
import os
import re
import struct
import tempfile
import unittest

import api_server
from cluster import b64, etcdctl
from api_grpc_lab import GrpcCalls, etcdctl_watch, field, frame


class Grpc(GrpcCalls, api_server.SideBySide):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())

    def same(self, path, body, *options, body_too=False):
        theirs = self.call(self.theirs, path, body, *options)
        for _ in range(10):  # etcd may answer before curl has sent everything, and curl then fails
            if theirs.code == 0:
                break
            theirs = self.call(self.theirs, path, body, *options)
        ours = self.call(self.ours, path, body, *options)
        if not body_too:
            theirs.body, ours.body = len(theirs.body) > 0, len(ours.body) > 0
        self.assertEqual(theirs, ours, f"{path} {body[:50]} {options}")
        return ours

    def test_a_large_nested_txn_has_the_bytes_of_etcd(self):
        """The first test, so both servers have the same revision. The reply is made in parts."""
        def txn(ops):
            return b"".join(field(2, op) for op in ops)

        def without_header(server, message):
            body = self.call(server, "/etcdserverpb.KV/Txn", frame(message), seconds=20).body
            self.assertEqual(struct.unpack(">I", body[1:5])[0], len(body) - 5)
            return body[7 + body[6]:]

        def groups(op):
            return [field(4, txn(op(field(1, b"n/%02d/%02d" % (g, i)), i) for i in range(g % 41)))
                    for g in range(50)]

        puts = groups(lambda key, i: field(2, key + field(2, b"v" * (i ** 3 + 2000 * (i == 39))) + field(4, 1))
                      if i > 36 or i < 9 else field(2, key + field(4, 1)))
        everything = field(1, field(1, b"n/") + field(2, b"n0"))
        for ops in (puts, puts, [everything, field(4, txn(groups(lambda key, _: field(1, key)) + [everything]))],
                    groups(lambda key, _: field(3, key + field(3, 1))) + [everything]):
            self.assertEqual(*(without_header(s, txn(ops)) for s in (self.theirs, self.ours)))

    def test_calls_and_errors_are_like_etcd(self):
        key = field(1, b"a")
        put = frame(key + field(2, b"value"))
        self.same("/etcdserverpb.KV/Put", put)
        self.same("/etcdserverpb.KV/Range", frame(key))
        self.same("/etcdserverpb.KV/Range", frame(b""))
        self.same("/etcdserverpb.KV/Range", b"")
        self.same("/etcdserverpb.KV/Range", frame(b"\x0a\x05a"))
        self.same("/etcdserverpb.KV/Range", frame(key, flag=1))
        self.same("/etcdserverpb.KV/Range", frame(key), "-H", "grpc-encoding: gzip")
        self.same("/etcdserverpb.KV/Range", frame(key), "-H", "grpc-encoding: identity")
        self.same("/etcdserverpb.KV/Put", b"\0\x7f\0\0\x03\x0a\x01a")
        self.same("/etcdserverpb.KV/Range", frame(key) + frame(key))
        self.same("/etcdserverpb.KV/Nope", frame(key))
        self.same("/etcdserverpb.Nope/Nope", frame(key))
        self.same("/nope", frame(key))
        self.same("/grpc.health.v1.Health/Check", frame(b""), body_too=True)
        self.same("/grpc.health.v1.Health/Check", frame(field(1, b"x")))
        self.same("/etcdserverpb.KV/Compact", frame(field(1, 99999)))
        self.same("/etcdserverpb.KV/Compact", frame(field(1, 2)))
        self.same("/etcdserverpb.KV/Compact", frame(field(1, 1)))
        self.same("/etcdserverpb.KV/Txn", frame(field(2, b"") * 200))
        self.same("/etcdserverpb.KV/Txn", frame(field(2, b"")))
        self.same("/etcdserverpb.Lease/LeaseRevoke", frame(field(1, 5)))
        self.same("/etcdserverpb.Lease/LeaseGrant", frame(field(1, 9000000001)))
        self.same("/etcdserverpb.Lease/LeaseKeepAlive", frame(field(1, 5)))
        self.same("/etcdserverpb.Lease/LeaseKeepAlive", frame(field(1, 5)) * 3)
        self.same("/etcdserverpb.Cluster/MemberList", frame(b""))
        self.same("/etcdserverpb.Maintenance/Status", frame(b""))

    def test_large_messages(self):
        exact = 2 * 1024 * 1024
        answer = self.call(self.ours, "/etcdserverpb.KV/Put", frame(b"\0" * (exact + 1)))
        self.assertEqual((answer.status, answer.message), (
            "8", "grpc: received message larger than max (2097153 vs. 2097152)"))
        ok = field(1, b"large") + field(2, b"v" * 1024 * 1024)
        self.same("/etcdserverpb.KV/Put", frame(ok))
        theirs = self.call(self.theirs, "/etcdserverpb.KV/Range", frame(field(1, b"large")))
        ours = self.call(self.ours, "/etcdserverpb.KV/Range", frame(field(1, b"large")))
        self.assertEqual(len(theirs.body) > 1024 * 1024, len(ours.body) > 1024 * 1024)
        self.assertIn(b"v" * 1024 * 1024, ours.body)

    def test_an_answer_larger_than_any_window(self):
        for i in range(12):
            value = field(1, b"w/%02d" % i) + field(2, bytes([65 + i]) * 1024 * 1024)
            self.assertEqual(self.call(self.ours, "/etcdserverpb.KV/Put", frame(value)).status, "0")
        everything = frame(field(1, b"w/") + field(2, b"w0"))
        answer = self.call(self.ours, "/etcdserverpb.KV/Range", everything, seconds=20)
        self.assertEqual((answer.code, answer.status), (0, "0"))
        self.assertEqual(struct.unpack(">I", answer.body[1:5])[0], len(answer.body) - 5)
        for i in range(12):
            self.assertIn(bytes([65 + i]) * 1024 * 1024, answer.body)

    def test_missing_methods_are_unimplemented(self):
        for path, text in (
                ("/etcdserverpb.KV/RangeStream",
                 "unknown method RangeStream for service etcdserverpb.KV"),
                ("/etcdserverpb.Maintenance/Downgrade",
                 "unknown method Downgrade for service etcdserverpb.Maintenance"),
                ("/nopb.Nope/Nope", "unknown service nopb.Nope")):
            answer = self.call(self.ours, path, frame(b""))
            self.assertEqual((answer.status, answer.message), ("12", text))

    def test_missing_methods_are_unimplemented_in_json(self):
        text = "unknown method Downgrade for service etcdserverpb.Maintenance"
        self.assertEqual(api_server.post(self.ours.client_port, "/v3/maintenance/downgrade", {}),
                         (501, {"error": text, "message": text, "code": 12}))
        for path in ("/v3/nope", "/v3/maintenance/nope", "/v3/lock", "/lock/lock"):
            self.assertEqual(api_server.call(self.ours.client_port, "POST", path, "{}")[0], 404,
                             path)

    def test_timeout_is_honoured(self):
        answer = self.call(self.ours, "/etcdserverpb.Watch/Watch", frame(field(1, field(1, b"a"))),
                           "-H", "grpc-timeout: 200m")
        self.assertEqual((answer.code, answer.status, answer.message),
                         (0, "4", "context deadline exceeded"))
        answer = self.call(self.ours, "/etcdserverpb.KV/Range", frame(field(1, b"a")),
                           "-H", "grpc-timeout: soon")
        self.assertEqual(answer.status, "13")

    def test_nesting_is_bounded(self):
        def txn(depth):
            op = field(1, field(1, b"a"))
            for _ in range(depth):
                op = field(4, field(2, op))
            return frame(field(2, op))

        self.assertEqual(self.call(self.ours, "/etcdserverpb.KV/Txn", txn(5)).status, "0")
        for depth in (20, 400, 10000):
            answer = self.call(self.ours, "/etcdserverpb.KV/Txn", txn(depth))
            self.assertEqual(answer.status, "3", depth)

    def test_message_text_is_percent_encoded(self):
        answer = self.call(self.ours, "/100%25/%C3%BC", frame(b""))
        self.assertEqual(answer.status, "12")
        self.assertEqual(answer.message, "unknown service 100%2525")
        self.assertRegex(answer.message, r"^[ -~]*$")


class Etcdctl(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.ours = cls.enterClassContext(api_server.ours())

    def ctl(self, *arguments, code=0, **more):
        done = etcdctl(self.ours.url, *arguments, **more)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_keys(self):
        self.assertEqual(self.ctl("put", "e/1", "one"), "OK\n")
        self.assertEqual(self.ctl("put", "e/2", "two"), "OK\n")
        self.assertEqual(self.ctl("get", "--prefix", "e/"), "e/1\none\ne/2\ntwo\n")
        self.assertEqual(self.ctl("get", "--prefix", "e/", "--keys-only"), "e/1\n\ne/2\n\n")
        self.assertEqual(self.ctl("put", "--prev-kv", "e/1", "1"), "OK\ne/1\none\n")
        self.assertEqual(self.ctl("del", "--prev-kv", "e/1"), "1\ne/1\n1\n")
        self.assertIn("key not found", self.ctl("put", "e/none", "--ignore-value", code=1))

    def test_txn(self):
        text = 'create("t") = "0"\n\nput t 1\n\nget t\n\n'
        self.assertEqual(self.ctl("txn", input=text).split(), ["SUCCESS", "OK"])

    def test_txn_with_long_lists(self):
        for i in range(5):
            self.ctl("put", f"n/{i}", f"v{i}")
        everything = [word for i in range(5) for word in (f"n/{i}", f"v{i}")]
        text = '\nget n/ --prefix\nput n 1\ndel n/ --prefix --prev-kv\nget n/ --prefix\n\n\n'
        self.assertEqual(self.ctl("txn", input=text).split(),
                         ["SUCCESS", *everything, "OK", "5", *everything])
        for i in range(5):
            self.ctl("put", f"n/{i}", f"v{i}")
        self.assertEqual(self.ctl("del", "--prefix", "n/", "--prev-kv").split(), ["5", *everything])

    def test_leases(self):
        lease = re.match(r"lease ([0-9a-f]+) granted with TTL\(60s\)",
                         self.ctl("lease", "grant", "60"))
        self.ctl("put", "--lease", lease[1], "l/1", "x")
        self.assertIn(f"lease {lease[1]} granted with TTL(60s), remaining(",
                      self.ctl("lease", "timetolive", lease[1], "--keys"))
        self.assertIn(lease[1], self.ctl("lease", "list"))
        self.assertIn("keepalived with TTL(60)",
                      self.ctl("lease", "keep-alive", "--once", lease[1]))
        self.assertIn("revoked", self.ctl("lease", "revoke", lease[1]))
        self.assertEqual(self.ctl("get", "l/1"), "")
        self.assertIn("requested lease not found", self.ctl("lease", "revoke", lease[1], code=1))

    def test_watch(self):
        with etcdctl_watch(self.ours.url, "--prefix", "w/", "--rev", "1") as lines:
            self.ctl("put", "w/1", "a")
            self.ctl("del", "w/1")
            got = [lines.readline().strip() for _ in range(5)]
            self.assertEqual(got, ["PUT", "w/1", "a", "DELETE", "w/1"])

    def test_answers_of_many_megabytes(self):
        """More bytes than may wait on a connection: the server continues when the client has
        read."""
        n, value = 80, "x" * 100_000
        for i in range(n):
            api_server.post(self.ours.client_port, "/v3/kv/put",
                            {"key": b64(f"m/{i:02}"), "value": b64(value)})
        got = self.ctl("get", "--prefix", "m/").split("\n")
        self.assertEqual(got[:-1:2], [f"m/{i:02}" for i in range(n)])
        self.assertTrue(all(v == value for v in got[1::2]))
        with etcdctl_watch(self.ours.url, "--prefix", "m/", "--rev", "1") as lines:
            for i in range(n):
                got = [lines.readline().strip() for _ in range(3)]
                self.assertEqual((got[:2], len(got[2])), (["PUT", f"m/{i:02}"], len(value)))

    def test_z_compaction_and_cluster(self):
        for i in range(5):
            self.ctl("put", "c", str(i))
        self.assertIn("compacted revision 3", self.ctl("compaction", "3"))
        self.assertIn("required revision has been compacted", self.ctl("compaction", "3", code=1))
        self.assertIn("required revision is a future revision",
                      self.ctl("compaction", "99999", code=1))
        self.assertIn("required revision has been compacted",
                      self.ctl("get", "c", "--rev", "2", code=1))
        self.assertIn("started", self.ctl("member", "list"))
        self.assertRegex(self.ctl("endpoint", "status"), r", 3\.\d+\.\d+, ")
        self.assertIn("is healthy", self.ctl("endpoint", "health"))

    def test_snapshot(self):
        for i in range(4):
            self.ctl("put", f"s/{i}", "x" * 50000)
        path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "saved.db")
        self.assertIn("Snapshot saved at", self.ctl("snapshot", "save", path))
        with open(path, "rb") as f:
            saved = f.read()
        self.assertEqual(len(saved) % 512, 32)
        self.assertEqual(hashlib.sha256(saved[:-32]).digest(), saved[-32:])
        lines = [json.loads(line)["result"] for line in api_server.call(
            self.ours.client_port, "POST", "/v3/maintenance/snapshot", "{}")[2].splitlines()]
        blobs = [base64.b64decode(line["blob"]) for line in lines]
        self.assertTrue(all(len(b) == 32 * 1024 for b in blobs[:-2]))
        self.assertEqual(len(blobs[-1]), 32)
        self.assertEqual(hashlib.sha256(b"".join(blobs[:-1])).digest(), blobs[-1])
        left = [int(line.get("remaining_bytes", "0")) for line in lines]
        self.assertEqual(left, sorted(left, reverse=True))
        self.assertEqual(left[-2:], [0, 0])
        self.assertNotIn(0, left[:-2])

    def test_maintenance(self):
        self.assertIn("Finished defragmenting", self.ctl("defrag"))
        self.assertRegex(self.ctl("endpoint", "hashkv"), r", \d+\n$")
        self.assertEqual(self.ctl("alarm", "list"), "")
        api_server.post(self.ours.client_port, "/v3/maintenance/alarm",
                        {"action": "ACTIVATE", "memberID": 9, "alarm": "CORRUPT"})
        self.assertEqual(self.ctl("alarm", "list"), "memberID:9 alarm:CORRUPT \n")
        self.assertIn("corrupt cluster", self.ctl("put", "a", "b", code=1))
        self.assertEqual(api_server.call(self.ours.client_port, "GET", "/health")[2],
                         '{"health":"false","reason":"ALARM CORRUPT"}')
        self.assertEqual(api_server.call(self.ours.client_port, "GET", "/readyz")[0], 503)
        self.assertEqual(self.ctl("alarm", "disarm"), "memberID:9 alarm:CORRUPT \n")
        self.assertEqual(self.ctl("alarm", "list"), "")
        self.assertIn("is healthy", self.ctl("endpoint", "health"))


if __name__ == "__main__":
    unittest.main()
