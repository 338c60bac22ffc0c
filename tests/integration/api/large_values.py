"""Large requests are decoded beside the loop, and large values leave without a copy. Both may outlive
their request or their key."""

import http.client
import json
import os
import random
import socket
import struct
import unittest

from api_grpc_lab import field, frame
from api_hostile_lab import DATA, END_HEADERS, END_STREAM, H2, HEADERS, RST, SETTINGS, WINDOW_UPDATE
from api_hostile_lab import grpc_headers, h2, header, request
from cluster import Cluster, Refused, b64, until
from peer_tls_lab import lab
from snapshot_restore_lab import decree, restore
from v2_client import V2

PUT, TXN, RANGE = (b"/etcdserverpb.KV/" + name for name in (b"Put", b"Txn", b"Range"))
WATCH = b"/etcdserverpb.Watch/Watch"
TEXT = "é\n\x01€ <😀>\u2028 and some letters "


def put_in_many_fields(key, value):
    """A txn of 12 KB, which fits into a frame."""
    return frame(field(2, field(2, field(1, key) + field(2, value))) + field(15, 1) * 6000)


def body_of(c, stream, until_it_has=None):
    body = b""
    while until_it_has is None or until_it_has not in body:
        kind, flags, number, payload = c.frame()
        body += payload if (kind, number) == (DATA, stream) else b""
        if (kind, number) == (HEADERS, stream) and flags & END_STREAM:
            break
    return body


class LargeValues(unittest.TestCase):
    def setUp(self):
        # The end of the cluster checks for a clean exit, without leaks.
        self.member = self.enterContext(Cluster(1, ["--enable-v2"])).start()
        self.client = self.enterContext(self.member.client())

    def connect(self, window=None):
        c = H2(self.member.client_port, 20, window)
        self.addCleanup(c.close)
        return c

    def watch(self, **create):
        """Returns a function for the next response."""
        connection = http.client.HTTPConnection("127.0.0.1", self.member.client_port, timeout=20)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/watch", json.dumps({"create_request": create}))
        response = connection.getresponse()
        self.assertTrue(json.loads(response.readline())["result"]["created"])
        return lambda: json.loads(response.readline())["result"]

    def test_a_small_request_does_not_overtake_a_large_one(self):
        c = self.connect()
        for i in range(4):
            c.send(request(4 * i + 1, TXN, put_in_many_fields(b"k", b"first")) +
                   request(4 * i + 3, PUT, frame(field(1, b"k") + field(2, b"second"))))
            self.assertTrue(body_of(c, 4 * i + 3))
            kv, = self.client.range("k")["kvs"]
            self.assertEqual((kv["value"], kv["version"]), (b64("second"), str(2 * i + 2)))

    def test_requests_end_while_they_are_decoded(self):
        txn = put_in_many_fields(b"k", b"v")
        form = b"value=" + b"%41" * 100_000
        for i in range(60):
            c = self.connect()
            c.send(request(1, TXN, txn) + h2(RST, 0, 1, struct.pack(">I", 8)) + request(3, TXN, txn))
            if i % 2:
                self.assertTrue(body_of(c, 3))
            c.close()
            with socket.create_connection(("127.0.0.1", self.member.client_port)) as s:
                s.sendall(b"PUT /v2/keys/a?ttl= HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n"
                          b"Content-Type: application/x-www-form-urlencoded\r\n\r\n" % len(form) + form)
        for c in [self.connect() for _ in range(30)]:  # these meet the member's stop
            c.send(b"".join(request(2 * i + 1, TXN, txn) for i in range(4)))

    def test_errors_of_large_requests_reach_the_client(self):
        with self.assertRaisesRegex(Refused, "field lease: expected an integer"):
            self.client.put("k", "v" * 500_000, lease="none")
        self.assertEqual(V2(self.member).code("PUT", "/a", value="v" * 500_000, ttl="none"), 202)

    def test_only_methods_with_values_take_thousands_of_fields(self):
        self.client.put("k", "v", unknown=[0] * 2000)
        with self.assertRaisesRegex(Refused, "too many operations"):
            self.client.range("k", unknown=[0] * 2000)

    def test_unread_replies_and_events_outlive_their_values(self):
        value = bytes(range(256)) * 1000
        self.client.put("k", value)
        c = self.connect(window=0)
        c.send(request(1, RANGE, frame(field(1, b"k"))) +
               h2(HEADERS, END_HEADERS, 3, grpc_headers(WATCH)) +
               h2(DATA, 0, 3, frame(field(1, field(1, b"k") + field(3, 2)))))
        until(10, "the reply and the event wait",
              lambda: self.member.metrics()["etcd_network_client_grpc_sent_bytes_total"] > 500_000)
        revision = self.client.put("k", "small")["header"]["revision"]
        self.client.call("/v3/kv/compaction", {"revision": revision, "physical": True})
        self.client.put("other", bytes(len(value)))  # takes the memory, if that is free
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 20)) +
               h2(WINDOW_UPDATE, 0, 1, struct.pack(">I", 1 << 20)))
        self.assertIn(value, body_of(c, 1))
        c.send(h2(SETTINGS, 0, 0, struct.pack(">HI", 4, 1 << 20)))
        self.assertIn(value, body_of(c, 3, value))

    def test_large_and_small_events_of_a_revision(self):
        old = {f"d/{i}": chr(97 + i) * n for i, n in enumerate((900_000, 5, 70_000, 3000, 800_001, 9000))}
        for key, value in old.items():
            self.client.put(key, value)
        watch = {"key": b64("d/"), "range_end": b64("d0"), "prev_kv": True}
        whole, in_fragments = self.watch(**watch), self.watch(**watch, fragment=True)
        self.client.call("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(key), "ignore_value": True}} for key in old]})
        fragments = [in_fragments()]
        while fragments[-1].get("fragment"):
            fragments.append(in_fragments())
        self.assertGreater(len(fragments), 1)
        for events in whole()["events"], [e for f in fragments for e in f["events"]]:
            self.assertTrue([(e["kv"]["key"], e["kv"]["value"], e["prev_kv"]["value"]) for e in events] ==
                            [(b64(key), b64(value), b64(value)) for key, value in old.items()])

    def test_a_large_value_comes_back_from_a_snapshot(self):
        value = bytes(range(256)) * 1000
        self.member.stop()
        self.member.start("--snapshot-count=20")
        until(20, "the member serves", self.member.serves)
        with self.member.client() as client:
            client.put("k", value)
            client.put("k", "", ignore_value=True)
            before = self.member.log().count("snapshot written")
            until(20, "a snapshot is written", lambda: client.put("other", "v") and
                  self.member.log().count("snapshot written") > before)
        self.member.kill9()
        self.member.start()
        until(20, "the member serves", self.member.serves)
        kv, = self.member.ask("/v3/kv/range", {"key": b64("k")})["kvs"]
        self.assertTrue((kv["value"], kv["version"]) == (b64(value), "2"))

    def test_hundreds_of_watchers_share_the_json_of_a_value(self):
        """Each has a full socket, and the rest of 1.3 MB waits in the member."""
        value, watchers = "v" * 1_000_000, [self.watch(key=b64("k")) for _ in range(300)]
        self.client.put("k", value)
        for next_response in watchers:
            self.assertTrue(next_response()["events"][0]["kv"]["value"] == b64(value))

    def test_v2_escapes_large_values_everywhere(self):
        v2, first, second = V2(self.member), TEXT * 5000, "x" + TEXT * 6000
        index = v2.key("PUT", "/d/a", value=first)["node"]["modifiedIndex"]
        events = v2.wait("/d/a")
        reply = v2.key("PUT", "/d/a", value=second)
        for event in reply, next(events), next(v2.wait("/d/a", waitIndex=index + 1)):
            self.assertTrue((event["prevNode"]["value"], event["node"]["value"]) == (first, second))
        self.assertTrue(v2.key("GET", "/d/a")["node"]["value"] == second)
        v2.key("PUT", "/d/b", value="small")
        self.assertTrue([n["value"] for n in v2.key("GET", "/d")["node"]["nodes"]] == [second, "small"])

    def test_a_v2_value_of_escapes_arrives_whole_beside_another_stream(self):
        self.client.put("/a", "\1" * 1_500_000)
        c = self.connect(window=1 << 30)
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)) +
               h2(HEADERS, END_HEADERS | END_STREAM, 1, header(b":method", b"GET") +
                  header(b":scheme", b"http") + header(b":path", b"/v2/keys/a")))
        c.until(HEADERS, 1)
        c.send(request(3, RANGE, frame(field(1, b"none"))))
        bodies, ended = {1: [], 3: []}, []
        while len(ended) < 2:
            kind, flags, stream, payload = c.frame()
            if kind == DATA:
                bodies[stream].append(payload)
            if kind in (DATA, HEADERS) and flags & END_STREAM:
                ended.append(stream)
        self.assertCountEqual(ended, [1, 3])
        self.assertTrue(json.loads(b"".join(bodies[1]))["node"]["value"] == "\1" * 1_500_000)

    def test_a_key_has_a_limit(self):
        self.client.put("k" * 131072, "v")
        put = {"key": b64("k" * 131073)}
        for path, body in ("put", put), ("txn", {"failure": [{"request_put": put}]}):
            with self.assertRaisesRegex(Refused, "a key may have at most 131072 bytes"):
                self.client.call("/v3/kv/" + path, body)

    def test_long_lists_of_users_and_permissions(self):
        names = [f"{i:03}" + "n" * 1000 for i in range(150)]
        self.client.call("/v3/auth/role/add", {"name": "r"})
        for name in reversed(names):
            self.client.call("/v3/auth/user/add", {"name": name, "options": {"no_password": True}})
            self.client.call("/v3/auth/role/grant", {"name": "r", "perm": {"key": b64(name)}})
        self.assertEqual(self.client.call("/v3/auth/user/list", {})["users"], names)
        self.assertEqual(self.client.call("/v3/auth/role/get", {"role": "r"})["perm"],
                         [{"key": b64(name)} for name in names])
        c = self.connect(window=1 << 20)
        c.send(h2(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 20)) +
               request(1, b"/etcdserverpb.Auth/UserList", frame(b"")))
        body = body_of(c, 1)
        self.assertEqual(int.from_bytes(body[1:5], "big"), len(body) - 5)
        self.assertTrue(body.endswith(b"".join(field(2, name.encode()) for name in names)))


class BetweenMembers(unittest.TestCase):
    def test_large_values_reach_members_by_log_and_snapshot_and_come_back_from_a_backup(self):
        sizes = 1_500_000, 900_000, 600_000, 300_000, 131_000, 65_536, 5
        values = {f"{n:07}": random.Random(n).randbytes(n) for n in sizes}

        def check(member):
            kvs = until(20, "an answer", lambda: member.ask("/v3/kv/range", {"key": b64("0"), "range_end": b64("2")}))["kvs"]
            self.assertTrue({kv["key"]: kv["value"] for kv in kvs} == {b64(k): b64(v) for k, v in values.items()})

        def put(client, *keys):
            client.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(key), "value": b64(values[key])}} for key in keys]})

        with lab(3) as (cluster, _), Cluster(1) as restored:
            leader = cluster.start()
            follower, late = (m for m in cluster.members if m is not leader)
            late.stop()
            with follower.client() as client:
                client.put("1500000", values["1500000"])
                put(client, "0900000", "0600000")
                put(client, "0300000", "0131000", "0065536", "0000005")
                for _ in range(24):  # more than the leader keeps in memory
                    client.put("x", values["1500000"])
            late.start()
            for member in cluster.members:
                check(member)
            self.assertIn("snapshot installed", late.log())
            path = os.path.join(cluster.folder, "backup")
            decree("snapshot", "save", path, member=late)
            restore(path, restored)
            check(restored.start())


if __name__ == "__main__":
    unittest.main()
