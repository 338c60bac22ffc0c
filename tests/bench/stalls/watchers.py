"""Many watchers of a change, and many changes for a watcher."""

from meter import Grpc, drain, field

PREFIX = field(1, b"d/") + field(2, b"d0")
PREV_KV, FRAGMENT = field(6, 1), field(8, 1)


def watching(member, ranges, streams):
    """Connections with a stream each, which share the watches."""
    connections = [Grpc(member) for _ in range(streams)]
    for i, c in enumerate(connections):
        c.start("Watch/Watch", *(field(1, r) for r in ranges[i::streams]), end=False)
    drain(connections)
    return connections


def count(connections, text):
    """How often the replies since the last call contain the text."""
    drain(connections)
    n = sum(c.bodies[1].count(text) for c in connections)
    for c in connections:
        c.bodies[1].clear()
    return n


def fan_out(meter, name, ranges, streams, value=b"", read_late=True):
    with meter.cluster() as cluster:
        member = cluster.members[0]
        connections, writer = watching(member, ranges, streams), Grpc(member)
        with meter.step(f"a change for {len(ranges)} watchers {name}"):
            writer.call("KV/Put", field(1, b"d/key") + field(2, value))
            connections[-1].more(1, field(3, b""))
            if read_late:
                meter.settle()
            drain(connections)
            # Progress waits for the events, unless the watchers read them from history.
            assert len(set(ranges)) > 1 or connections[-1].bodies[1].endswith(field(2, 2**64 - 1))
            assert count(connections, b"d/key") == len(ranges)


def case_same_range(meter):
    fan_out(meter, "of the same range", [PREFIX] * meter.size(50_000), 50)


def case_own_ranges(meter):
    ranges = [field(1, b"d/%d" % i) + field(2, b"d0") for i in range(meter.size(50_000))]
    fan_out(meter, "of different ranges", ranges, 50, read_late=False)
    # With loopback's MTU of 64 KiB, a client that does not read acknowledges many packets at
    # once. The kernel frees them in an interrupt, and counts that as time of the member.
    fan_out(meter, "of different ranges, who read late", ranges, 50)


def case_own_connections(meter):
    n = meter.size(900)
    fan_out(meter, "with a connection each, 20 KB", [PREFIX] * n, n, bytes(20_000))
    fan_out(meter, "with a connection each, no value", [PREFIX] * n, n)
    ranges = [field(1, b"d/%d" % i) + field(2, b"d0") for i in range(n)]
    fan_out(meter, "with a connection and a range each", ranges, n)


def case_observers(meter):
    with meter.cluster() as cluster:
        member = cluster.members[0]
        connections = [Grpc(member) for _ in range(meter.size(40))]
        for c in connections:
            c.start("/v3electionpb.Election/Observe", field(1, b"d"))
        with meter.step(f"a value of 500 KB for {len(connections)} observers of an election"):
            Grpc(member).call("KV/Put", field(1, b"d/key") + field(2, bytes(500_000)))
            assert count(connections, b"d/key") == len(connections)
        connections += (more := [Grpc(member) for _ in range(meter.size(860))])
        Grpc(member).call("KV/Put", field(1, b"d/key"))
        for c in more:
            c.start("/v3electionpb.Election/Observe", field(1, b"d"))
        count(connections, b"d/key")
        with meter.step(f"no value for {len(connections)} observers with a connection each"):
            Grpc(member).call("KV/Put", field(1, b"d/key"))
            meter.settle()
            assert count(connections, b"d/key") == len(connections)


def large_delete(meter, keys, value, watch, watchers):
    with meter.cluster() as cluster:
        member = cluster.members[0]
        writer = Grpc(member)
        writer.load([b"d/key%07d" % i for i in range(keys)], value)
        connections = watching(member, [watch] * watchers, watchers)
        with meter.step(f"a delete of {keys} keys of {len(value)} bytes for {watchers} watchers"):
            writer.call("KV/DeleteRange", PREFIX)
            meter.settle()
            assert count(connections, b"d/key") == keys * watchers * (2 if PREV_KV in watch else 1)


def case_many_keys(meter):
    large_delete(meter, meter.size(200_000), b"", PREFIX, 2)


def case_large_values(meter):
    large_delete(meter, meter.size(100), bytes(100_000), PREFIX + PREV_KV + FRAGMENT, 1)
