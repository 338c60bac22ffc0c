"""Large values, many keys, and the other things that grow with a store."""

import json
import re
import resource

from meter import Grpc, field

# pylint: disable=wrong-import-order
from api_websocket_lab import TEXT, WebSocket, frame, text
from cluster import b64, rss_mb, until
from v2_client import V2

ALL = field(1, b"d/") + field(2, b"d0")
BY_VALUE, BY_MOD = field(5, 1) + field(6, 4), field(5, 2) + field(6, 3)


def keys(n):
    return [b"d/key%07d" % i for i in range(n)]


def case_large_value(meter):
    value = b"v" * 1_500_000
    with meter.cluster() as cluster, cluster.members[0].client() as client:
        c = Grpc(cluster.members[0])
        with meter.step("a put of 1.5 MB"):
            c.call("KV/Put", field(1, b"k") + field(2, value))
        with meter.step("a get of 1.5 MB"):
            assert value in c.call("KV/Range", field(1, b"k"))
        with meter.step("a put of 1.5 MB in JSON"):
            client.put("k", value)
        with meter.step("a get of 1.5 MB in JSON"):
            assert client.range("k")["kvs"][0]["value"] == b64(value)


def case_large_value_of_three(meter):
    value = b"v" * 1_500_000
    with meter.cluster(3) as cluster:
        follower = next(m for m in cluster.members if not m.leads())
        c = Grpc(follower)
        watch = c.start("Watch/Watch", field(1, field(1, b"k") + field(6, 1)), end=False)
        with meter.step("two puts of 1.5 MB at a follower, with events"):
            for _ in range(2):
                c.call("KV/Put", field(1, b"k") + field(2, value))
            while len(c.bodies[watch]) < 3 * len(value):
                c.take()
        with meter.step("a backup of values of 1.5 MB"):
            assert len(c.call("Maintenance/Snapshot", b"")) > 2 * len(value)
        with meter.step("a hash of values of 1.5 MB"):
            assert "hash" in follower.call("/v3/maintenance/hashkv", {})


def case_many_large_values(meter):
    """Small requests with large replies."""
    some, value = keys(meter.size(60)), b"v" * 500_000
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(some, value)
        name = f"{len(some)} values of 500 KB"
        with meter.step(f"gets of {name} at once"):
            for stream in [c.start("KV/Range", field(1, key)) for key in some]:
                assert len(c.reply(stream)) > len(value)
        with meter.step(f"a txn that gets {name}"):
            reply = c.call("KV/Txn", b"".join(field(2, field(1, field(1, key))) for key in some))
            assert reply.count(value) == len(some)
        with meter.step(f"a txn that keeps and returns {name}"):
            reply = c.call("KV/Txn", b"".join(
                field(2, field(2, field(1, key) + field(4, 1) + field(5, 1))) for key in some))
            assert reply.count(value) == len(some)
        with meter.step(f"a txn that keeps and returns {name} in JSON"):
            found = cluster.members[0].call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(key), "ignore_value": True, "prev_kv": True}}
                for key in some]})["responses"]
            assert [r["response_put"]["prev_kv"]["value"] for r in found] == [b64(value)] * len(some)
        with meter.step(f"a delete that returns {name}"):
            assert c.call("KV/DeleteRange", ALL + field(3, 1)).count(value) == len(some)


def case_small_puts(meter):
    """Small entries that keep or return large values."""
    some, value = keys(meter.size(100)), b"v" * 1_400_000
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(some, value)
        with meter.step(f"{len(some)} puts that keep a value of 1.4 MB"):
            c.calls("KV/Put", [field(1, key) + field(5, 1) for key in some])
        with meter.step(f"{len(some)} puts that return a value of 1.4 MB"):
            for key in some:
                c.start("KV/Put", field(1, key) + field(4, 1))
            meter.settle()
        first, = cluster.members[0].call("/v3/kv/range", {"key": b64(some[0])})["kvs"]
        assert first["version"] == "3"  # later puts may lose in the budget, since nobody reads


def case_equal_values(meter):
    n = meter.size(300)
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(keys(n), bytes(200_000))
        with meter.step(f"a sort of {n} equal values of 200 KB"):
            assert c.call("KV/Range", ALL + BY_VALUE + field(8, 1)).count(b"d/key") == n


def case_costly_requests(meter):
    with meter.cluster() as cluster:
        connections = [Grpc(cluster.members[0]) for _ in range(meter.size(300))]
        with meter.step(f"{len(connections)} connections with txns of 8000 empty compares"):
            for c in connections * 3:
                c.start("KV/Txn", field(1, b"") * 8000)
            for c in connections:
                while len(c.ended) < 3:
                    c.take()
                assert not any(c.bodies.values()), "such a txn must be refused"


def case_costly_reads(meter):
    """Their requests count as memory of the connection, and their replies come in parts."""
    value, compare = b"v" * 600_000, field(1, field(3, b"x"))
    txn = field(2, field(4, compare * 60)) * 60 + field(2, field(1, field(1, b"k")))
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.call("KV/Put", field(1, b"k") + field(2, value))
        with meter.step("20 txns at once with 3600 compares and a large value each"):
            for stream in [c.start("KV/Txn", txn) for _ in range(20)]:
                assert value in c.reply(stream)


def case_reads(meter):
    n = meter.size(500_000)
    with meter.cluster() as cluster, cluster.members[0].client(60) as client:
        c = Grpc(cluster.members[0])
        with meter.step(f"a load of {n} keys by txns"):
            c.load(keys(n), b"value")
        for name, more in ("", b""), (" by value", BY_VALUE), (" by revision", BY_MOD):
            with meter.step(f"a range of {n} keys{name}"):
                assert c.call("KV/Range", ALL + more).count(b"d/key") == n
        with meter.step(f"a count of {n} keys"):
            assert c.call("KV/Range", ALL + field(9, 1)).endswith(field(4, n))
        with meter.step(f"a range of {n // 5} keys in JSON"):
            assert len(client.range("d/", "d0", limit=n // 5)["kvs"]) == n // 5
        some = ALL + field(3, min(n, 900))
        with meter.step("a txn with 128 ranges of 900 keys"):
            reply = c.call("KV/Txn", field(2, field(1, some)) * 128)
            assert reply.count(b"d/key") == 128 * min(n, 900)
        with meter.step("200 ranges of 900 keys at once"):
            for stream in [c.start("KV/Range", some) for _ in range(200)]:
                assert c.reply(stream).count(b"d/key") == min(n, 900)


def case_upkeep(meter):
    n = meter.size(200_000)
    with meter.cluster() as cluster, cluster.members[0].client(60) as client:
        c = Grpc(cluster.members[0])
        c.load(keys(n), bytes(100))
        with meter.step(f"a hash of {n} keys"):
            assert "hash" in client.call("/v3/maintenance/hashkv", {})
        with meter.step(f"a backup of {n} keys"):
            assert len(c.call("Maintenance/Snapshot", b"")) > n * 100
        with meter.step(f"a search in the journal of {n} keys"):
            assert b64("d/key0000000") not in str(client.call("/v3/journal/log", {"key": b64("x")}))
            assert len(str(client.call("/v3/journal/log", {
                "key": b64("d/"), "range_end": b64("d0"), "limit": n}))) > 1000
        with meter.step(f"a delete of {n} keys with their values"):
            assert c.call("KV/DeleteRange", ALL + field(3, 1)).count(b"d/key") == n
        with meter.step(f"a compaction of {n} keys, and a defragmentation"):
            revision = client.put("k", "v")["header"]["revision"]
            client.call("/v3/kv/compaction", {"revision": revision, "physical": True})
            client.call("/v3/maintenance/defragment", {})


def case_memory(meter):
    """The last key keeps the heap from shrinking at its end."""
    with meter.cluster() as cluster, cluster.members[0].client(60) as client:
        Grpc(cluster.members[0]).load(keys(3000), bytes(100_000))
        client.call("/v3/kv/deleterange", {"key": b64("d/"), "range_end": b64(keys(3000)[-1].decode())})
        revision = client.put("k", "v")["header"]["revision"]
        with meter.step("300 MB go back to the system"):
            client.call("/v3/kv/compaction", {"revision": revision})
            until(30, "the memory has gone back", lambda: rss_mb(cluster.members[0].pid) < 100)


def delete_every_other(c, names):
    """Puts the keys and deletes half of them. The allocator sorts free blocks by size, and here all
    sizes differ."""
    sizes = (8000 + i * 7919 % 40_000 if i % 8 else 1950 + i // 8 % 100 for i in range(len(names)))
    c.calls("KV/Put", [field(1, k) + field(2, bytes(size)) for k, size in zip(names, sizes)])
    c.calls("KV/DeleteRange", [field(1, k) for k in names[::2]])


def case_holes(meter):
    names = keys(meter.size(30_000))
    with meter.cluster() as cluster, cluster.members[0].client(60) as client:
        delete_every_other(Grpc(cluster.members[0]), names)
        revision = client.put("k", "v")["header"]["revision"]
        pid = cluster.members[0].pid
        wanted_mb = rss_mb(pid) - len(names) // 2 * 0.015  # a deleted value has 22 KB on average
        with meter.step(f"a compaction of {len(names) // 2} values of 2 to 48 KB between others"):
            client.call("/v3/kv/compaction", {"revision": revision, "physical": True})
            client.put("k", "v" * 5000)
            until(30, "the pages of the holes have gone back", lambda: rss_mb(pid) < wanted_mb)


def case_fragmented_heap(meter):
    """Each malloc may walk a list with a free block of each size, and no cache holds that list."""
    n, names = meter.size(100_000), [b"z%06d" % i for i in range(meter.size(30_000))]
    with meter.cluster() as cluster, cluster.members[0].client(60) as client:
        c = Grpc(cluster.members[0])
        delete_every_other(c, names)
        revision = client.put("k", "v")["header"]["revision"]
        client.call("/v3/kv/compaction", {"revision": revision, "physical": True})
        c.load(keys(n), b"value")
        with meter.step(f"a range of {n} keys in JSON, on a heap with {len(names) // 2} holes"):
            assert len(client.range("d/", "d0")["kvs"]) == n


def case_large_holes(meter):
    """Values of 64 KiB and more are in glibc's heap."""
    n, names = meter.size(100_000), [b"z%06d" % i for i in range(meter.size(12_000))]
    with meter.cluster() as cluster, cluster.members[0].client(60) as client:
        c, pid = Grpc(cluster.members[0]), cluster.members[0].pid
        for at in range(0, len(names), 50):
            c.calls("KV/Put", [field(1, key) + field(2, bytes(66_000 + i * 7919 % 100_000))
                               for i, key in enumerate(names[at:at + 50], at)])
        wanted_mb = rss_mb(pid) - len(names) // 2 * 0.09  # a value has 116 KB on average
        with meter.step(f"a compaction of {len(names) // 2} values of 66 to 166 KB between others"):
            for key in names[::2]:  # the member already compacts meanwhile, to bound its history
                c.call("KV/DeleteRange", field(1, key))
            revision = client.put("k", "v")["header"]["revision"]
            client.call("/v3/kv/compaction", {"revision": revision, "physical": True})
            until(30, "the pages of the holes have gone back", lambda: rss_mb(pid) < wanted_mb)
        c.load(keys(n), b"value")
        with meter.step(f"a range of {n} keys in JSON, on a heap with these holes"):
            assert len(client.range("d/", "d0")["kvs"]) == n


def case_metrics(meter):
    n = meter.size(10_000)
    record = json.dumps({"host": "h", "version": "1.0.0", "states": {"ok": 5}}).encode()
    with meter.cluster() as cluster:
        Grpc(cluster.members[0]).load([b"_decree/hosts/%d" % i for i in range(n)], record)
        with meter.step(f"/metrics with {n} hosts"):
            assert cluster.members[0].metrics()["decree_hosts"] == n


def case_broken_records(meter):
    record = b'{"a":[' + b"{}," * 21000 + b"{}]}"
    with meter.cluster() as cluster:
        Grpc(cluster.members[0]).load([b"_decree/hosts/%d" % i for i in range(20)], record)
        with meter.step("/metrics with 20 records of 21000 values"):
            assert cluster.members[0].metrics()["decree_hosts"] == 20


def case_permissions(meter):
    n = meter.size(20_000)
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.call("Auth/RoleAdd", field(1, b"r"))
        with meter.step(f"{n} grants to a role"):
            c.calls("Auth/RoleGrantPermission",
                    [field(1, b"r") + field(2, field(2, key)) for key in reversed(keys(n))])
        with meter.step(f"a list of {n} permissions"):
            assert c.call("Auth/RoleGet", field(1, b"r")).count(b"d/key") == n
        with meter.step(f"30 lists of {n} permissions at once"):
            for stream in [c.start("Auth/RoleGet", field(1, b"r")) for _ in range(30)]:
                assert c.reply(stream).count(b"d/key") == n


def case_long_key(meter):
    key, nothing = b"d/".ljust(131072, b"k"), ALL + BY_MOD + field(10, 2**40)
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        with meter.step("a put of a key of 128 KiB with a value of 500 KB"):
            c.call("KV/Put", field(1, key) + field(2, bytes(500_000)))
        c.call("KV/Put", field(1, key))  # the value would count in the cost of the txn
        with meter.step("a txn with 380 sorted ranges over a key of 128 KiB"):  # 400 are too many
            c.call("KV/Txn", field(2, field(4, field(2, field(1, nothing)) * 20)) * 19)
        with meter.step("a txn that puts values of 1.1 MB and 400 KB"):
            c.call("KV/Txn", b"".join(field(2, field(2, field(1, b"%d" % n) + field(2, bytes(n))))
                                      for n in (1_100_000, 400_000)))


def case_other_large_fields(meter):
    """A megabyte in fields that are usually short."""
    long = b"x" * 1_400_000
    with meter.cluster(1, "--enable-v2") as cluster:
        c = Grpc(cluster.members[0])
        c.call("KV/Put", field(1, b"k") + field(2, long))
        c.call("Lease/LeaseGrant", field(1, 600) + field(2, 7))
        with meter.step("a compare with 1.4 MB"):
            c.call("KV/Txn", field(1, field(2, 3) + field(3, b"k") + field(7, long)))
        with meter.step("a campaign with a value of 1.4 MB"):
            c.call("/v3electionpb.Election/Campaign", field(1, b"e") + field(2, 7) + field(3, long))
        with meter.step("two PUTs of 1.4 MB through v2"):
            for _ in range(2):
                assert V2(cluster.members[0]).key("PUT", "/a", value=long.decode())["node"]["value"]


def nested(ops, depth=1):
    """A txn with as many of the operations as its limits allow, at this depth."""
    ops = [field(4, b"".join(field(2, op) for op in ops[at:at + 58])) for at in range(0, min(len(ops), 3364), 58)]
    for _ in range(depth - 1):
        ops = [field(4, b"".join(field(2, op) for op in ops)), field(1, field(1, b"k"))]
    return b"".join(field(2, op) for op in ops)


def case_nested_txns(meter):
    names = keys(meter.size(200_000))
    some = names[::len(names) // 4000][::-1]
    with meter.cluster(3) as cluster:
        c = Grpc(next(m for m in cluster.members if not m.leads()))
        c.load(names)
        for name, ops in (("puts", [field(2, field(1, key)) for key in some]),
                          ("gets", [field(1, field(1, key)) for key in some]),
                          ("puts of long keys", [field(2, field(1, key.rjust(750))) for key in some[:600]]),
                          ("puts that keep a value", [field(2, field(1, key) + field(5, 1)) for key in some[:384]]),
                          ("puts that keep a lease", [field(2, field(1, key) + field(6, 1)) for key in some]),
                          ("ranges", [field(1, field(1, key) + field(2, key + b"0")) for key in some[:384]]),
                          ("deletes", [field(3, field(1, key) + field(2, key + b"0") + field(3, 1)) for key in some[:3000]])):
            with meter.step(f"a txn with {min(len(ops), 3364)} {name} at depth 7"):
                c.call("KV/Txn", nested(ops, 6))
        with meter.step("a txn of 7240 nested txns"):
            c.call("KV/Txn", field(2, field(4, field(2, field(4, field(2, field(4, b"")) * 5)) * 30)) * 40)
        gets = [{"request_range": {"key": b64(key.decode())}} for key in some]
        txns = [{"request_txn": {"success": gets[at:at + 58]}} for at in range(0, 1700, 58)]
        with meter.step("a txn with 1740 gets in JSON"):
            cluster.members[0].call("/v3/kv/txn", {"success": txns})


def case_raised_txn_limit(meter):
    names = keys(meter.size(200_000))
    with meter.cluster(1, "--max-txn-ops=10000") as cluster:
        c = Grpc(cluster.members[0])
        c.load(names)
        gets = [field(2, field(1, field(1, key))) for key in names[::5]]
        with meter.step(f"a txn with {len(gets)} nested gets"):
            c.call("KV/Txn", b"".join(field(2, field(4, b"".join(gets[at:at + 200])))
                                      for at in range(0, len(gets), 200)))


def case_nested_ranges(meter):
    """The cost of each range is looked up, which takes longer among keys with a weight."""
    names = keys(meter.size(200_000))
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(names, bytes(600))
        ops = [field(1, field(1, key) + field(2, key + b"0")) for key in names[::len(names) // 384][:384]]
        with meter.step("a txn with 384 ranges among values of 600 bytes"):
            c.call("KV/Txn", nested(ops, 6))
        gets = [field(1, field(1, key)) for key in names[::len(names) // 256]]
        with meter.step("a txn with 128 gets in each branch"):
            c.call("KV/Txn", b"".join(field(2 + i % 2, op) for i, op in enumerate(gets[:256])))


def case_tombstones(meter):
    names = keys(meter.size(500_000))
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(names)
        c.call("KV/DeleteRange", field(1, names[0]) + field(2, names[-1]))
        with meter.step(f"a txn of 128 ranges over {len(names)} deleted keys"):
            assert c.call("KV/Txn", field(2, field(1, ALL)) * 128).count(names[-1]) == 128


def case_long_keys(meter):
    """Keys of 128 KiB that differ only at their end."""
    stem = b"d/".ljust(131_000, b"k")
    names, bounds = [stem + b"%04d" % i for i in range(meter.size(400))], field(1, stem) + field(2, stem + b"z")
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(names)
        c.start("Watch/Watch", field(1, field(1, b"other")), end=False)
        with meter.step(f"a delete of {len(names)} long keys beside a watch"):
            c.call("KV/DeleteRange", ALL)
        with meter.step(f"a count of {len(names)} long keys in history"):
            c.call("KV/Txn", field(2, field(1, bounds + field(4, len(names) // 8) + field(9, 1))))


def case_websocket(meter):
    n = meter.size(500_000)
    with meter.cluster() as cluster:
        Grpc(cluster.members[0]).load(keys(n))
        socket = WebSocket(cluster.members[0].client_port, "/v3/kv/range", 60)
        with meter.step(f"a range of {n} keys over WebSocket"):
            socket.send(text(json.dumps({"key": b64("d/"), "range_end": b64("d0")}).encode()))
            assert socket.frame()[1].count(b'"key"') == n
        socket.close()


def case_odd_requests(meter):
    lines = [b'{"host":"h","states":{"failed":100}}'] + [b'{"a":[' + b"{}," * 200 + b"{}]}"] * 100
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        c, v2 = Grpc(member), V2(member)
        names = [f"{i}".ljust(8192, "\1") for i in range(10)]
        c.calls("Auth/RoleAdd", [field(1, name.encode()) for name in names])
        c.call("KV/Put", field(1, b"_decree/hosts/h") + field(2, b"\n".join(lines)))
        with meter.step("names of 8192 control characters in JSON"):
            assert member.call("/v3/auth/role/list", {})["roles"] == names
        with meter.step("a body of v2 with 15,000 values"):
            assert v2.call("PUT", "/v2/auth/roles/r", a=[{}] * 15_000)[0] == 400
        with meter.step("/metrics with a record of 100 lines of 400 values"):
            assert member.metrics()["decree_hosts"] == 1
        with meter.step("a campaign with a name of 1.4 MB"):
            stream = c.start("/v3electionpb.Election/Campaign", field(1, b"n" * 1_400_000) + field(2, 7))
            while stream not in c.ended:
                c.take()


def case_sort_of_large_values(meter):
    names = keys(meter.size(200))
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(names, bytes(1_500_000))
        with meter.step(f"a sort of {len(names)} equal values of 1.5 MB"):
            body = c.call("KV/Range", ALL + field(5, 2) + field(6, 4) + field(8, 1))
        assert re.findall(rb"d/key\d{7}", body) == names  # equal values keep the order of their keys


def case_tiny_pieces(meter):
    with meter.cluster() as cluster:
        member = cluster.members[0]
        socket, c = WebSocket(member.client_port), V2(member).connection
        with meter.step("100,000 empty frames of a WebSocket"):
            socket.send(frame(TEXT, b""), frame(0, b"") * 100_000)
        socket.close()
        body = json.dumps({"key": b64("k"), "value": b64("v" * 75_000)}).encode()
        with meter.step("100,000 chunks of a byte"):
            c.request("POST", "/v3/kv/put", b"".join(b"1\r\n%c\r\n" % byte for byte in body) + b"0\r\n\r\n",
                      {"Transfer-Encoding": "chunked"})
            assert c.getresponse().status == 200


def case_members(meter):
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        c = Grpc(member)
        with meter.step("30 new members with long URLs"):
            for i in range(30):
                c.call("Cluster/MemberAdd", field(1, b"http://" + b"%d." % i + b"<" * 1000 + b":1"))
        with meter.step("their list, through v3 and v2"):
            assert len(member.call("/v3/cluster/member/list", {})["members"]) == 31
            assert V2(member).call("GET", "/v2/members")[0] == 200


def case_descriptors(meter):
    n = meter.size(9000)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with meter.cluster() as cluster:
        member = cluster.members[0]
        member.metrics()
        connections = [Grpc(member) for _ in range(n)]
        with meter.step(f"/metrics with {n} connections"):
            assert 0 < member.metrics()["os_fd_used"] - len(connections) < 100


def case_journal_of_deletes(meter):
    """Each record has a kilobyte of the old value."""
    names = keys(meter.size(30_000))
    with meter.cluster() as cluster:
        c = Grpc(cluster.members[0])
        c.load(names, bytes(1100))
        with meter.step(f"a delete of {len(names)} values of 1 KB"):
            c.call("KV/DeleteRange", ALL)
        c.call("Lease/LeaseGrant", field(1, 600) + field(2, 7))
        c.load(names, bytes(1100), 7)
        with meter.step("the revoke of a lease with as many"):
            c.call("Lease/LeaseRevoke", field(1, 7))
        c.call("Lease/LeaseGrant", field(1, 600) + field(2, 8))
        with meter.step("a campaign with a name of 128 KB and a value of 380 KB"):
            c.call("/v3electionpb.Election/Campaign", field(1, b"n" * 131_000) + field(2, 8) + field(3, bytes(380_000)))
