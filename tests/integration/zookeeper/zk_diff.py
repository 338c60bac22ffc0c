"""The same random requests go to Debian's ZooKeeper and to two gateways. Replies and events must be
equal, except for what decree-zk(8) lists. ZK_DIFF_SECONDS and ZK_DIFF_SEED choose the run."""

import collections
import os
import random
import time
import unittest

import zk_raw as z
from cluster import Cluster, decree
from zk_servers import Gateway, ZooKeeper

LOGINS = ["ann:a", "bob:b"]
# ZooKeeper 3.8.0 keeps one mode of watch for a connection and a path. So the last two sessions have
# only persistent and only recursive watches.
SESSIONS, PERSISTENT, RECURSIVE = 5, 3, 4


class Side:
    def __init__(self, servers):
        self.servers = servers
        self.sessions = [z.Raw(servers[i % len(servers)]) for i in range(SESSIONS)]
        self.zxids = {}

    def plain(self, value):
        """Numbers zxids in the order in which they appear, and sessions by their place."""
        if isinstance(value, z.Stat):
            zxids = {name: self.zxids.setdefault(getattr(value, name), len(self.zxids))
                     for name in ("czxid", "mzxid", "pzxid")}
            return value._replace(ctime=value.ctime > 0, mtime=value.mtime >= value.ctime, **zxids,
                                  owner=[0, *(s.session for s in self.sessions)].index(value.owner))
        return [self.plain(v) for v in value] if isinstance(value, (list, tuple)) else value

    def step(self, who, op):
        session, server = self.sessions[who], self.servers[self.sessions[who].xid % len(self.servers)]
        if op[0] == z.SET_WATCHES:
            with session:
                session = self.sessions[who] = session.moved(server)
            seen = sorted(self.zxids)
            op = (op[0], z.Long(seen[max(len(seen) - op[1], 0)]), *op[2:])
        result = self.plain(session.call(*op))
        early = list(session.events)
        if op[0] == z.CLOSE:
            session.close()
            self.sessions[who] = z.Raw(server)
            return result, [sorted(s.news()) for s in self.sessions]  # ephemerals go in any order
        writes = op[0] in (z.CREATE, z.CREATE2, z.DELETE, z.SET, z.SET_ACL, z.MULTI) and not isinstance(result, int)
        return result, early, [s.news() for s in self.sessions if writes or s.events]


class Chooser(random.Random):
    root, made = "", ()

    def path(self):
        if self.made and self.random() < 0.5:
            return self.choice(self.made[-8:])
        return self.root + "".join("/" + self.choice("abé") for _ in range(self.choice([1, 1, 1, 2, 2, 3])))

    def acl(self):
        ids = [("world", "anyone")] * 6 + [("digest", z.digest(login)) for login in LOGINS] * 3
        ids += [("auth", ""), ("auth", ""), ("world", "x"), ("digest", "ann"), ("none", "x")]
        if self.random() < 0.75:
            return z.OPEN
        return [(self.choice([31, self.randrange(32)]), *self.choice(ids)) for _ in range(self.randrange(4))]

    def version(self):
        return self.choice([-1, -1, -1, 0, 1, 2])

    def write(self):
        data = self.choice([None, b"", self.randbytes(self.randrange(20))])
        path = self.path() + self.choice([""] * 60 + ["/", "/.", "\x01", "\uf000"])
        return self.choice([
            (self.choice([z.CREATE, z.CREATE2]), path, data, self.acl(), self.choice([0] * 9 + [1, 1, 2, 3, 9])),
            z.create(self.path(), data),
            (z.DELETE, self.path(), self.version()),
            (z.SET, path, data, self.version())])

    def op(self, who):
        watch = who < PERSISTENT and self.random() < 0.6
        path, some = self.path(), range(self.randrange(5))
        table = [
            (30, self.write()),
            (15, z.multi(*(self.write() if self.random() < 0.8 else (z.CHECK, self.path(), self.version())
                           for _ in some))),
            (30, (self.choice([z.EXISTS, z.GET, z.CHILDREN, z.CHILDREN2]), path, watch)),
            (8, (self.choice([z.GET_ACL, z.COUNT, z.EPHEMERALS, z.SYNC]), path)),
            (3, z.multi(*((self.choice([z.GET, z.CHILDREN]), self.path(), watch) for _ in some),
                        code=z.MULTI_READ)),
            (4, (z.SET_ACL, path, self.acl(), self.version())),
            (2, (z.AUTH, 0, "digest", self.choice(LOGINS))),
            (1, (z.WHO_AM_I,)),
            (1, (z.CLOSE,)),
        ]
        if who < PERSISTENT:
            table += [(4, (z.REMOVE_WATCHES, path, self.randint(1, 3))),
                      (2, (z.SET_WATCHES, self.randint(1, 6), *([self.path() for _ in some] for _ in "dec")))]
        else:
            table += [(8, (z.ADD_WATCH, self.choice([path, self.root]), int(who == RECURSIVE)))]
        return self.choices([op for _, op in table], [weight for weight, _ in table])[0]


def changes_a_node_twice(op, result):
    if op[0] != z.MULTI or any(isinstance(r, int) for r in result):
        return False
    paths = [r if isinstance(r, str) else o[3] for o, r in zip(op[1:], result) if o[0] != z.CHECK]
    return len(set(paths)) < len(paths)


class Diff(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.cluster.start()
        cls.original = cls.enterClassContext(ZooKeeper(cls.cluster))
        cls.gateways = [cls.enterClassContext(Gateway(cls.cluster, name, "--prefix=/zk/")) for name in "ab"]

    def one_round(self, seed, outcomes):
        chooser, history = Chooser(seed), []
        chooser.root, chooser.made = f"/round{seed}", []
        sides = [Side([self.original]), Side(self.gateways)]
        for side in sides:
            side.step(0, (z.CREATE2, chooser.root, b"", z.OPEN, 0))
        for _ in range(200):
            op = chooser.op(who := chooser.randrange(SESSIONS))
            theirs, ours = (side.step(who, op) for side in sides)
            history.append(f"{who} {op} -> {theirs[0]}")
            if changes_a_node_twice(op, theirs[0]):  # other events, so other watches are left
                theirs, ours = theirs[:1], ours[:1]
                for side in sides:
                    for each in range(PERSISTENT):
                        side.step(each, (z.SET_WATCHES, 1, [], [], []))
            if theirs != ours:
                self.fail("\n".join([f"seed {seed}", *history[-5:], f"ZooKeeper: {theirs}", f"Decree:    {ours}"]))
            if op[0] == z.CREATE and isinstance(ours[0], str):
                chooser.made.append(ours[0])
            outcomes[min(ours[0], 0) if isinstance(ours[0], int) else 0] += 1
            time.sleep(0.002)
        for side in sides:
            for session in side.sessions:
                session.close()

    def test_random_requests_have_equal_replies_and_events(self):
        end = time.monotonic() + float(os.environ.get("ZK_DIFF_SECONDS", 10))
        seed, outcomes = int(os.environ.get("ZK_DIFF_SEED", 1)), collections.Counter()
        while time.monotonic() < end:
            with self.subTest(seed=seed):
                self.one_round(seed, outcomes)
            seed += 1
        print(f"{outcomes.total()} requests, by error: {dict(outcomes)}")

    def test_an_import_keeps_all_but_zxids(self):
        def look(session, path):
            data, stat = session.call(z.GET, path, False)
            return data, stat._replace(czxid=0, mzxid=0, pzxid=0), session.call(z.GET_ACL, path)[0]

        with z.Raw(self.original) as theirs, z.Raw(self.gateways[0]) as ours:
            for session in (theirs, ours):
                session.call(z.AUTH, 0, "digest", "ann:a")
            paths = [theirs.create("/old", None), theirs.create("/old/large", b"x" * 1000000),
                     theirs.create("/old/own", b"\0\xff", acl=[(31, "auth", ""), (1, "world", "anyone")]),
                     theirs.create("/old/box", mode=4)[0], *(theirs.create("/old/n", mode=2) for _ in range(70))]
            theirs.call(z.SET, paths[-1], b"again", -1)
            ephemeral = theirs.create("/old/alive", mode=1)
            words = "import", "/zk/", "--from-zookeeper", self.original.address + "/old"
            self.assertIn("/old/own hides", decree(*words, endpoints=self.cluster.endpoints()).stderr)
            done = decree(*words, "--zookeeper-user=ann:a", endpoints=self.cluster.endpoints())
            self.assertIn("74 written, 0 equal already, 1 ephemeral", done.stdout, done.stderr)
            theirs.call(z.DELETE, ephemeral, -1)
            ours.news()
            for path in paths:
                self.assertEqual(look(theirs, path), look(ours, path))
            self.assertEqual(theirs.create("/old/n", mode=2), ours.create("/old/n", mode=2))
