"""The v2 API: large values, large lists, many waits for a change, and many changes for a wait."""

import concurrent.futures
import json

from meter import END_HEADERS, END_STREAM, HEADERS, Grpc, drain, field, h2

# pylint: disable=wrong-import-order
from api_hostile_lab import header
from api_server import Stream
from cluster import b64, until
from v2_client import V2

VALUE_BYTES = 1_500_000
DIRECTORY = field(1, b"/d/") + field(2, b"/d0")


def waiting(member, paths):
    """Connections of HTTP/2 with up to 1000 waits each."""
    connections = []
    for at in range(0, len(paths), 1000):
        connections.append(c := Grpc(member))
        for path in paths[at:at + 1000]:
            c.stream += 2
            c.bodies[c.stream] = bytearray()
            c.send(h2(HEADERS, END_HEADERS | END_STREAM, c.stream, b"".join(header(*h) for h in (
                (b":method", b"GET"), (b":scheme", b"http"), (b":authority", b"x"),
                (b":path", b"/v2/keys" + path.encode())))))
    drain(connections)
    assert V2(member).call("GET", "/v2/stats/store")[1]["watchers"] == len(paths)
    return connections


def events(meter, connections):
    """The number of events that have arrived."""
    meter.settle()
    drain(connections)
    return sum(body.count(b"\n") for c in connections for body in c.bodies.values())


def get_at_once(member, path, n):
    """Returns the bodies of the answers, each from a connection of its own."""
    clients = [V2(member) for _ in range(n)]
    for client in clients:
        client.connection.request("GET", path)
    with concurrent.futures.ThreadPoolExecutor(n) as pool:
        return list(pool.map(lambda client: client.connection.getresponse().read(), clients))


def case_values(meter):
    n = meter.size(VALUE_BYTES)
    with meter.cluster(1, "--enable-v2") as cluster:
        v2, writer = V2(cluster.members[0]), Grpc(cluster.members[0])
        for name, piece in ("letters", "x"), ("lines", "a short line\n"), ("é", "é"), ("controls", "\1"):
            value = piece * (n // len(piece.encode()))
            writer.call("KV/Put", field(1, b"/a") + field(2, value.encode()))
            with meter.step(f"a GET of {n} bytes of {name}"):
                assert v2.key("GET", "/a")["node"]["value"] == value
        for piece in "x", "+", "%01":  # an unknown field, so that the write costs nothing
            form = "value=1&a=" + piece * (meter.size(2_600_000) // len(piece))
            with meter.step(f"a form of {len(form)} bytes of {piece}"):
                answer = v2.send("PUT", "/v2/keys/b", form, "application/x-www-form-urlencoded")
                assert json.load(answer)["node"]["value"] == "1"


def case_lists(meter):
    wide, deep = meter.size(200_000), meter.size(100)
    with meter.cluster(1, "--enable-v2") as cluster:
        v2, writer = V2(cluster.members[0]), Grpc(cluster.members[0])
        writer.load([b"/d/key%07d" % i for i in range(wide)])
        with meter.step(f"a list of {wide} files"):
            assert v2.open("GET", "/d").read().count(b"/d/key") == wide
        writer.load([b"/e/key%07d" % i for i in range(100)], b"v" * meter.size(8000))
        with meter.step("20 lists of 100 large files at once"):
            assert all(b.count(b"/e/key") == 100
                       for b in get_at_once(cluster.members[0], "/v2/keys/e", 20))
        writer.load([b"/v/%04d" % i + b"x" * 3990 + b"/a" * 38 for i in range(deep)])
        with meter.step(f"a list of {deep} keys with 40 levels and 4 KB"):
            assert v2.open("GET", "/v", recursive=True).read().count(b'"value"') == deep


def fan_out(meter, query):
    n = meter.size(50_000)
    with meter.cluster(1, "--enable-v2") as cluster:
        connections = waiting(cluster.members[0], ["/d/a?" + query] * n)
        with meter.step(f"a change for {n} times {query}"):
            V2(cluster.members[0]).key("PUT", "/d/a", value="x")
            assert events(meter, connections) == n


def case_many_waits(meter):
    fan_out(meter, "wait=true")


def case_many_streams(meter):
    fan_out(meter, "wait=true&stream=true")


def case_directory(meter):
    keys, n = [b"/d/key%07d" % i for i in range(meter.size(200_000))], meter.size(50_000)
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        Grpc(member).load(keys)
        connections = waiting(member, [k.decode() + "?wait=true&stream=true" for k in keys[:n]])
        with meter.step(f"the end of a directory with {len(keys)} files and {n} waits"):
            V2(member).key("DELETE", "/d", recursive=True)
            assert events(meter, connections) == n


def case_large_revision(meter):
    n = meter.size(200_000)
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        writer = Grpc(member)
        writer.load([b"/d/key%07d" % i for i in range(n)])
        stream = V2(member).wait("/d", recursive=True, stream=True)
        with meter.step(f"a delete of {n} keys through v3 for a stream"):
            writer.call("KV/DeleteRange", DIRECTORY)
            assert all(next(stream)["node"]["key"] == f"/d/key{i:07}" for i in range(n))


def case_users(meter):
    """Each user repeats the permissions of its roles."""
    n = meter.size(200)
    with meter.cluster(1, "--enable-v2") as cluster:
        c = Grpc(cluster.members[0])
        c.call("Auth/RoleAdd", field(1, b"r"))
        c.calls("Auth/RoleGrantPermission", [
            field(1, b"r") + field(2, field(1, 2) + field(2, b"/%04da" % i) + field(3, b"/%04db" % i))
            for i in range(400)])
        names = [field(1, b"u%d" % i) for i in range(n)]
        c.calls("Auth/UserAdd", [name + field(3, field(1, 1)) for name in names])
        c.calls("Auth/UserGrantRole", [name + field(2, b"r") for name in names])
        ranges = ["/%04da*" % i for i in range(400)]
        role = {"role": "r", "permissions": {"kv": {"read": ranges, "write": ranges}}}
        with meter.step(f"a list of {n} users with 400 permissions each"):
            users = V2(cluster.members[0]).call("GET", "/v2/auth/users")[1]["users"]
        assert users == [{"user": u, "roles": [role]} for u in sorted(f"u{i}" for i in range(n))]
        with meter.step("16 such lists at once"):
            bodies = get_at_once(cluster.members[0], "/v2/auth/users", 16)
        assert all(json.loads(body)["users"] == users for body in bodies)
        with meter.step("such lists while a role keeps changing"), \
                concurrent.futures.ThreadPoolExecutor(1) as pool:
            listing = pool.submit(get_at_once, cluster.members[0], "/v2/auth/users", 4)
            while not listing.done():
                c.call("Auth/RoleAdd", field(1, b"x"))
                c.call("Auth/RoleDelete", field(1, b"x"))
        assert all(json.loads(body)["users"] == users for body in listing.result())
        names = sorted(f"{letter}{i}" for letter in "qs" for i in range(15 * n))
        c.calls("Auth/RoleAdd", [field(1, name.encode()) for name in names])
        with meter.step(f"a list of {len(names)} roles"):
            roles = V2(cluster.members[0]).call("GET", "/v2/auth/roles")[1]["roles"]
        assert role in roles and [r["role"] for r in roles] == sorted([*names, "r", "root"])


def case_list_out_of_order(meter):
    """In v2 /d/a comes before /d/a-b, and the markers of directories come in a pass of their own."""
    n = meter.size(200_000)
    with meter.cluster(1, "--enable-v2") as cluster:
        v2 = V2(cluster.members[0])
        Grpc(cluster.members[0]).load([b"/d/key%07d" % i for i in range(n)] + [b"/d/a/x", b"/d/a-b"])
        for name in "/d/b", "/d/z":
            v2.key("PUT", name, dir=True)
        with meter.step(f"a list of {n} files and some directories"):
            body = v2.open("GET", "/d").read()
        names = [node["key"] for node in json.loads(body)["node"]["nodes"]]
        assert len(names) == n + 4 and names == sorted(names)


def case_deep_paths(meter):
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        Grpc(member).load([b"/d/%04d" % i + b"/a" * 2000 for i in range(240)] +
                          [b"/d/%04d" % i + b"/".ljust(100, b"b") * 38 for i in range(240)])
        clients = [V2(member) for _ in range(40)]
        waits = [c.open("GET", "/x".ljust(7 + 100 * i, "x"), wait=True, recursive=True)
                 for i, c in enumerate(clients)]
        with meter.step(f"the end of a directory with 480 deep keys beside {len(waits)} waits"):
            V2(member).key("DELETE", "/d", recursive=True)


def case_medium_values(meter):
    """Just too small for buffers of their own."""
    keys, value = [b"/d/key%02d" % i for i in range(22)], b"a line of text\n" * 4333
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        writer = Grpc(member)
        writer.load(keys, value)
        watch = Stream(member.client_port, "/v3/watch",
                       {"create_request": {"key": b64("/d/"), "range_end": b64("/d0"), "prev_kv": True}})
        assert watch.line()["result"]["created"]
        txn = b"".join(field(2, field(2, field(1, key) + field(2, value))) for key in keys)
        with meter.step("22 values of 65 KB in a revision, for a watch in JSON"):
            writer.call("KV/Txn", txn)
            assert len(watch.line()["result"]["events"]) == len(keys)
        watch.answer.close()
        watch.close()
        wait = V2(member).wait("/d", recursive=True, stream=True)
        with meter.step("the same for a wait of v2"):
            writer.call("KV/Txn", txn)
            assert [next(wait)["node"]["key"].encode() for _ in keys] == keys


def case_escapes(meter):
    value = "\1" * 65_535
    with meter.cluster(1, "--enable-v2") as cluster:
        v2 = V2(cluster.members[0])
        v2.key("PUT", "/k", value=value)
        with meter.step("a PUT of 65,535 control characters over as many"):
            assert v2.key("PUT", "/k", value=value)["prevNode"]["value"] == value
        with meter.step("a compare with as many that fails"):
            assert v2.code("PUT", "/k", value="v", prevValue=value[1:]) == 101
        wait, writer = v2.wait("/d", recursive=True, stream=True), Grpc(cluster.members[0])
        for n, which, size in ((3, "new", 16_384), (15, "new", 16_384), (15, "changed", 16_384),
                               (60, "new", 4000), (60, "changed", 4000)):
            with meter.step(f"{n} {which} values of {size:,} control characters in a revision, for a wait"):
                writer.load([b"/d/%d/%d" % (n, i) for i in range(n)], b"\1" * size)
                assert all(next(wait)["node"]["value"] == "\1" * size for _ in range(n))


def case_many_levels(meter):
    n = meter.size(3000)
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        Grpc(member).load([b"/d/%04d" % i + b"/a" * 38 for i in range(n)])
        with meter.step(f"a list of {n} short keys with 40 levels"):
            assert len(V2(member).key("GET", "/d", recursive=True)["node"]["nodes"]) == n


def case_expiry(meter):
    with meter.cluster(1, "--enable-v2") as cluster:
        v2 = V2(cluster.members[0])
        for i in range(300):
            v2.key("PUT", f"/d/{i}".ljust(4000, "a"), dir=True, ttl=2)
        with meter.step("the expiry of 300 directories with names of 4 KB"):
            until(20, "they are gone", lambda: "nodes" not in v2.key("GET", "/d")["node"], 3)
