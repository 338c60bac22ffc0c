"""Checks of rights for users with very many permissions."""

from keys import keys, nested
from meter import Grpc, drain, field

# pylint: disable=wrong-import-order
from v2_client import V2

PASSWORD, READ_WRITE = "long enough", field(1, 2)


def grants(roles, all_keys):
    """The roles take turns, so the merge can skip nothing."""
    return [field(1, roles[i % len(roles)]) + field(2, READ_WRITE + field(2, key))
            for i, key in enumerate(all_keys)]


def secure(member, roles, all_keys, users=(b"u",)):
    """Gives the roles to the users. Returns connections of root and of each user."""
    c = Grpc(member)
    c.calls("Auth/RoleAdd", [field(1, name) for name in roles])
    c.calls("Auth/RoleGrantPermission", grants(roles, all_keys))
    for name in b"root", *users:
        c.call("Auth/UserAdd", field(1, name) + field(2, PASSWORD.encode()))
    c.call("Auth/UserGrantRole", field(1, b"root") + field(2, b"root"))
    c.calls("Auth/UserGrantRole", [field(1, user) + field(2, name) for user in users for name in roles])
    c.call("Auth/AuthEnable", b"")
    return [Grpc(member, token=member.call("/v3/auth/authenticate", {
        "name": name.decode(), "password": PASSWORD})["token"]) for name in (b"root", *users)]


def case_first_requests(meter):
    all_keys = [b"/" + key for key in keys(meter.size(20_000))]
    last, n = field(1, all_keys[-1]), len(all_keys)
    with meter.cluster(1, "--enable-v2", "--bcrypt-cost=4") as cluster:
        member = cluster.members[0]
        root, c = secure(member, (b"guest", b"b"), all_keys)
        for name, request in (
                ("put", lambda: c.call("KV/Put", last)),
                ("get", lambda: c.call("KV/Range", last)),
                ("search of the journal", lambda: c.call("/decreepb.Journal/Log", last)),
                ("get through v2", lambda: V2(member, "u:" + PASSWORD).key("GET", all_keys[-1])["node"]),
                ("put of a guest", lambda: V2(member).key("PUT", all_keys[0], value="v")["node"]),
                ("watch", lambda: c.start("Watch/Watch", field(1, last), end=False))):
            root.call("Auth/RoleGrantPermission", grants([b"guest"], all_keys[:1])[0])
            with meter.step(f"the first {name} with {n} permissions"):
                request()
        with meter.step(f"a change of a role of {n // 2} permissions under a watch"):
            root.call("Auth/RoleGrantPermission", grants([b"guest"], all_keys[:1])[0])
            root.call("KV/Put", last + field(2, b"later"))
            drain([c])
            assert b"later" in c.bodies[c.stream]
        with meter.step(f"the removal of a role of {n // 2} permissions"):
            root.call("Auth/RoleDelete", field(1, b"guest"))


def case_many_roles(meter):
    all_keys = keys(meter.size(3000))
    with meter.cluster(1, "--bcrypt-cost=4") as cluster:
        root, c = secure(cluster.members[0], all_keys, all_keys)
        with meter.step(f"the first get of a user with {len(all_keys)} roles"):
            c.call("KV/Range", field(1, all_keys[-1]))
        with meter.step(f"a user with {len(all_keys)} roles loses one"):
            root.call("Auth/UserRevokeRole", field(1, b"u") + field(2, all_keys[0]))


def case_shared_role(meter):
    all_keys = keys(meter.size(20_000))
    with meter.cluster(1, "--bcrypt-cost=4") as cluster:
        root, *users = secure(cluster.members[0], [b"r"], all_keys, [b"u%d" % i for i in range(100)])
        for c in users:
            c.start("Watch/Watch", field(1, field(1, all_keys[0])), end=False)
        with meter.step(f"a change of a role of {len(all_keys)} permissions under 100 users"):
            root.call("Auth/RoleGrantPermission", grants([b"r"], all_keys[:1])[0])
            root.call("KV/Put", field(1, all_keys[0]) + field(2, b"later"))
            meter.settle()
            drain(users)
            assert all(b"later" in c.bodies[1] for c in users)


def case_long_checks(meter):
    all_keys = keys(meter.size(20_000))
    n = len(all_keys)
    with meter.cluster(1, "--bcrypt-cost=4") as cluster:
        root, c = secure(cluster.members[0], (b"a", b"b"), all_keys)
        root.call("Auth/RoleGrantPermission", field(1, b"a") + field(2, field(2, b"_") + field(3, b"`")))
        root.call("Auth/RoleGrantPermission", field(1, b"a") + field(2, field(2, b"/") + field(3, b"0")))
        c.call("Lease/LeaseGrant", field(1, 600) + field(2, 7))
        c.load(all_keys, lease=7)
        with meter.step("a user's txn of 3364 gets"):
            c.call("KV/Txn", nested([field(1, field(1, key)) for key in all_keys]))
        with meter.step("a user's txn of 3364 puts"):
            c.call("KV/Txn", nested([field(2, field(1, key) + field(3, 7)) for key in all_keys]))
        with meter.step(f"a keepalive for a lease with keys in {n} permissions"):
            c.call("Lease/LeaseKeepAlive", field(1, 7))
        with meter.step(f"the keys of a lease in {n} permissions"):
            assert c.call("Lease/LeaseTimeToLive", field(1, 7) + field(2, 1)).count(b"d/key") == n
        with meter.step(f"the revoke of a lease with keys in {n} permissions"):
            c.call("Lease/LeaseRevoke", field(1, 7))
        with meter.step("a get of a plan's diff that names 30,000 sources"):
            c.call("KV/Range", field(1, b"_decree/plan/secret/diffs/h/s" + b"\0/" * 30_000))


def case_large_state(meter):
    all_keys, users = [b"/" + key for key in keys(meter.size(20_000))], meter.size(300)
    with meter.cluster(1, "--enable-v2") as cluster:
        member = cluster.members[0]
        c, roles = Grpc(member), [b"r%d" % i for i in range(100)]
        c.calls("Auth/RoleAdd", [field(1, name) for name in roles])
        c.calls("Auth/RoleGrantPermission", grants(roles[:1], all_keys))
        c.calls("Auth/UserAdd", [field(1, b"u%d" % i) + field(3, field(1, 1)) for i in range(users)])
        c.calls("Auth/UserGrantRole", [field(1, b"u%d" % i) + field(2, name) for i in range(users) for name in roles])
        with meter.step(f"the removal of a role of {users} users with 100 roles"):
            c.call("Auth/RoleDelete", field(1, roles[-1]))
        with meter.step(f"64 grants through v2 to a role of {len(all_keys)} permissions"):
            patterns = [f"/d/new{i:07}" for i in range(64)]
            assert V2(member).call("PUT", "/v2/auth/roles/r0", role="r0", grant={"kv": {"read": patterns}})[0] == 200
        with meter.step(f"a backup with {len(all_keys)} permissions"):
            c.call("Maintenance/Snapshot", b"")


def case_most_users(meter):
    names = [b"%05d" % i for i in range(meter.size(16_000))]
    with meter.cluster(1, "--bcrypt-cost=4") as cluster:
        member = cluster.members[0]
        c, no_password = Grpc(member), field(3, field(1, 1))
        c.calls("Auth/RoleAdd", [field(1, name) for name in names])
        c.calls("Auth/UserAdd", [field(1, name) + no_password for name in names])
        c.calls("Auth/UserGrantRole", [field(1, name) + field(2, names[0]) for name in names])
        c.calls("Auth/UserGrantRole", [field(1, names[0]) + field(2, name) for name in names[1:-1]])
        with meter.step(f"a first user and a first role before {len(names)} others"):
            c.call("Auth/UserAdd", field(1, b"0") + no_password)
            c.call("Auth/RoleAdd", field(1, b"0"))
        with meter.step(f"a grant to a user with {len(names)} roles"):
            c.call("Auth/UserGrantRole", field(1, names[0]) + field(2, names[-1]))
        with meter.step(f"the removal of a role of {len(names)} users"):
            c.call("Auth/RoleDelete", field(1, names[0]))
        with meter.step(f"the removal of a user with {len(names)} roles"):
            c.call("Auth/UserDelete", field(1, names[0]))


def case_refused_txn(meter):
    """The journal names the forbidden key."""
    all_keys = [b"k" * 3500 + b"%03d" % i for i in range(384)]
    with meter.cluster(1, "--bcrypt-cost=4") as cluster:
        _, c = secure(cluster.members[0], [b"r"], all_keys[:-1])
        c.call("KV/Range", field(1, all_keys[0]))
        txn = b"".join([field(1, field(3, key)) for key in all_keys[:128]] +
                       [field(2 + i // 128, field(2, field(1, key))) for i, key in enumerate(all_keys[128:])])
        with meter.step("a txn of 384 long keys, of which the last is forbidden"):
            stream = c.start("KV/Txn", txn)
            while stream not in c.ended:
                c.take()
            assert not c.bodies[stream]
