"""Many leases, and many keys of a lease."""

import json
import urllib.request

from meter import Grpc, field

FIRST_ID = 1 << 56  # all ids have the same length


def ask(meter, name, member, method, message, path, body, counts):
    """Asks by gRPC and by JSON. counts: a text in each gRPC item, the JSON list, their number."""
    in_grpc, in_json, n = counts
    c = Grpc(member)
    with meter.step(f"{name}, gRPC"):
        assert c.call(method, message).count(in_grpc) == n
    with meter.step(f"{name}, JSON"):
        with urllib.request.urlopen(f"http://127.0.0.1:{member.client_port}{path}", body) as reply:
            assert len(json.load(reply)[in_json]) == n


def asked_member(cluster):
    leader = cluster.wait_leader()
    return next((m for m in cluster.members if m is not leader), leader)


def many_leases(meter, members, n):
    with meter.cluster(members) as cluster:
        member = asked_member(cluster)
        c = Grpc(member)
        grants = [field(1, 1000 + i * 7919 % 5000) + field(2, FIRST_ID + i * 7919 % 1_000_003)
                  for i in range(n)]
        with meter.step(f"{n} grants"):
            c.calls("Lease/LeaseGrant", grants)
        ask(meter, f"the list of {n} leases", member, "Lease/LeaseLeases", b"", "/v3/lease/leases",
            b"{}", (b"\x80\x80\x80\x80\x80\x01", "leases", n))
        with meter.step("a backup"):
            assert len(c.call("Maintenance/Snapshot", b"")) > 17 * n
        with meter.step("a hash"):
            c.call("Maintenance/Hash", b"")
        if members > 1:
            target = member.call("/v3/maintenance/status", {})["header"]["member_id"]
            leader = Grpc(cluster.wait_leader())
            with meter.step("a new leader"):
                leader.call("Maintenance/MoveLeader", field(1, int(target)))
            assert member.leads()


def case_list(meter):
    many_leases(meter, 1, meter.size(140_000))


def case_list_at_follower(meter):
    many_leases(meter, 3, meter.size(40_000))


def many_keys(meter, members, n, key_bytes):
    with meter.cluster(members) as cluster:
        member = asked_member(cluster)
        c = Grpc(member)
        c.call("Lease/LeaseGrant", field(1, 1000) + field(2, 7))
        c.load([(b"d/key/%07d" % i).ljust(key_bytes, b"x") for i in range(n)], lease=7)
        ask(meter, f"{n} keys of {key_bytes} bytes", member, "Lease/LeaseTimeToLive",
            field(1, 7) + field(2, 1), "/v3/lease/timetolive", b'{"ID":7,"keys":true}',
            (b"d/key/", "keys", n))
        with meter.step("their revoke"):
            c.call("Lease/LeaseRevoke", field(1, 7))
        assert b"d/key/" not in c.call("KV/Range", field(1, b"d/") + field(2, b"d0"))


def case_keys(meter):
    many_keys(meter, 1, meter.size(200_000), 13)


def case_long_keys(meter):
    many_keys(meter, 1, meter.size(300), 100_000)


def case_keys_at_follower(meter):
    many_keys(meter, 3, meter.size(100_000), 30)
