"""The services Lock and Election: the same answers as Debian's etcd, and the life of a waiter."""

import concurrent.futures
import itertools
import json
import subprocess
import tempfile
import unittest

import api_grpc_lab
import api_server
import auth_lab
from api_grpc_lab import field, frame
from cluster import Cluster, b64, environment, unb64, until

LOCK, ELECTION = "/v3lockpb.Lock/", "/v3electionpb.Election/"
LEASES = itertools.count(0xa00)


def grant(member, lease=None, token=None):
    lease = lease or next(LEASES)
    assert auth_lab.call(member, "/lease/grant", {"ID": lease, "TTL": 600}, token)[0] == 200
    return lease


def wait_for_queue(member, name, n, token=None):
    body = {"key": b64(name + "/"), "range_end": b64(name + "0")}
    until(60, f"{n} keys in the queue", lambda: int(
        auth_lab.call(member, "/kv/range", body, token)[1].get("count", 0)) == n)


def wait_for_watchers(member, n):
    until(60, f"{n} watchers", lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] == n)


def normal(value):
    if not isinstance(value, dict):
        return value
    return {k: normal(v) for k, v in value.items()
            if k not in ("cluster_id", "member_id", "raft_term")}


def without_header(grpc_body):
    return grpc_body and grpc_body[7 + grpc_body[6]:]


class Calls(unittest.TestCase):
    maxDiff = None

    def begin(self, member, path, name, **body):
        stream = api_server.Stream(member.client_port, "/v3" + path, {"name": b64(name), **body}, 60)
        self.addCleanup(stream.close)
        return stream

    def join(self, member, name, place, lease=None):
        stream = self.begin(member, "/lock/lock", name, lease=lease or grant(member))
        wait_for_queue(member, name, place)
        return stream

    def unlock(self, member, holder):
        member.call("/v3/lock/unlock", {"key": holder.line()["key"]}, 60)


class BesideEtcd(Calls):
    """Both servers get the same writes, so revisions are compared too."""

    call = api_grpc_lab.GrpcCalls.call

    @classmethod
    def setUpClass(cls):
        cls.servers = [cls.enterClassContext(api_server.etcd()),
                       cls.enterClassContext(Cluster(1, [auth_lab.CHEAP])).start()]
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory())

    def equal(self, answers):
        theirs, ours = map(normal, answers)
        self.assertEqual(theirs, ours)
        return ours

    def same(self, path, **body):
        answers = [auth_lab.call(s, path, body) for s in self.servers]
        return self.equal({"http": status, "path": path, **a} for status, a in answers)

    def same_grpc(self, path, message):
        def ask(server):  # etcd may answer before curl has sent everything, and curl then fails
            a = until(30, path, lambda: (a := self.call(server, path, frame(message))).code == 0 and a)
            return a.status, a.message or "", without_header(a.body)
        return self.equal(map(ask, self.servers))

    def test_errors(self):
        for path in "/lock/lock", "/election/campaign":
            self.same(path, name=b64("x"), lease=404)
        for path in "/lock/unlock", "/election/proclaim", "/election/resign", "/election/leader":
            self.assertIn("error", self.same(path))
        self.same("/lock/unlock", key=b64("absent"))
        for path in "/election/proclaim", "/election/resign":
            self.same(path, leader={"name": b64("x"), "key": b64("x/1"), "rev": 9, "lease": 404})
            self.same(path, leader={"lease": 404})

    def test_grpc(self):
        self.same("/lease/grant", ID=0x1f, TTL=600)
        name = field(1, b"g")
        self.same_grpc(LOCK + "Lock", name + field(2, 404))
        self.assertEqual(self.same_grpc(LOCK + "Lock", name + field(2, 0x1f))[2], field(2, b"g/1f"))
        self.same_grpc(LOCK + "Unlock", field(1, b"g/1f"))
        won = self.same_grpc(ELECTION + "Campaign", name + field(2, 0x1f) + field(3, b"a"))[2]
        leader = field(1, won[2:])
        news = [until(30, "news", lambda s=s: self.call(
            s, ELECTION + "Observe", frame(name), seconds=0.3).body) for s in self.servers]
        self.equal(map(without_header, news))
        for _ in "as the leader", "after it has resigned":
            self.same_grpc(ELECTION + "Proclaim", leader + field(2, b"b"))
            self.same_grpc(ELECTION + "Leader", name)
            self.same_grpc(ELECTION + "Resign", leader)
        for path in LOCK + "Unlock", ELECTION + "Proclaim", ELECTION + "Resign", LOCK + "Nope":
            self.same_grpc(path, b"")

    def test_keys(self):
        for name, lease in ("", 0xabc), ("a/", -0xabc), (b"\xff\0", 2**63 - 1):
            self.same("/lease/grant", ID=lease, TTL=600)
            key = self.same("/lock/lock", name=b64(name), lease=lease)["key"]
            self.same("/kv/range", key=key)
            self.same("/lock/unlock", key=key)

    def test_a_lock_without_a_lease_lasts_a_minute(self):
        for s in self.servers:
            key = s.call("/v3/lock/lock", {"name": b64("m")})["key"]
            lease = s.call("/v3/lease/timetolive", {"ID": int(unb64(key)[2:], 16)})
            self.assertEqual(lease["grantedTTL"], "60")
            s.call("/v3/lock/unlock", {"key": key})

    def test_an_election_with_an_observer(self):
        for lease in 1, 2:
            self.same("/lease/grant", ID=lease, TTL=600)
        observers = [self.begin(s, "/election/observe", "e") for s in self.servers]
        first = self.same("/election/campaign", name=b64("e"), lease=1, value=b64("a"))["leader"]
        self.equal(o.line() for o in observers)
        second = [self.begin(s, "/election/campaign", "e", lease=2) for s in self.servers]
        for s in self.servers:
            wait_for_queue(s, "e", 2)
        self.same("/election/proclaim", leader=first, value=b64("b" * 100_000))
        self.equal(o.line() for o in observers)
        self.same("/election/leader", name=b64("e"))
        self.same("/election/resign", leader=first)
        self.equal(c.line() for c in second)
        self.equal(o.line() for o in observers)

    def test_a_waiter_whose_lease_has_ended_gets_no_lock(self):
        def story(s):
            holder, ended, last = (self.join(s, "q", i, grant(s, 10 + i)) for i in (1, 2, 3))
            s.call("/v3/lease/revoke", {"ID": 12})
            self.unlock(s, holder)
            return ended.line(), last.line()
        ended, last = zip(*map(story, self.servers))
        self.equal(last)
        self.assertEqual(ended[1]["error"], "mutex: session is expired")  # etcd 3.4 grants the lock

    def test_z_rights(self):  # the last test: authentication stays on
        def story(s):
            grant(s, 77)
            auth_lab.secure(s)
            for token in auth_lab.login(s, "u", "pw"), None, "wrong":
                for path in "/lock/lock", "/election/campaign", "/election/leader":
                    yield auth_lab.call(s, path, {"name": b64("x"), "lease": 77}, token)
                yield auth_lab.call(s, "/lock/unlock", {"key": b64("x")}, token)
        self.equal(list(story(s)) for s in self.servers)


class Waiters(Calls):
    call = api_grpc_lab.GrpcCalls.call

    def start(self, n=1):
        self.cluster = self.enterClassContext(Cluster(n, [auth_lab.CHEAP]))
        self.folder = self.cluster.folder
        leader = self.cluster.start()
        return [leader] + [m for m in self.cluster.members if m is not leader]

    def test_waiters_that_give_up_leave_the_queue(self):
        m, = self.start()
        holder, gone, last = (self.join(m, "q", i) for i in (1, 2, 3))
        gone.close()
        wait_for_queue(m, "q", 2)
        answer = self.call(m, LOCK + "Lock", frame(field(1, b"q") + field(2, grant(m))),
                           "-H", "grpc-timeout: 100m", seconds=60)
        self.assertEqual((answer.status, answer.message), ("2", "context deadline exceeded"))
        wait_for_queue(m, "q", 2)
        wait_for_watchers(m, 1)
        self.unlock(m, holder)
        self.unlock(m, last)

    def test_a_second_call_with_the_lease_takes_over_the_place(self):
        m, = self.start()
        holder, lease = self.join(m, "q", 1), grant(m)
        first, second = self.join(m, "q", 2, lease), self.join(m, "q", 2, lease)
        wait_for_watchers(m, 2)
        first.close()
        wait_for_watchers(m, 1)
        self.unlock(m, holder)
        self.assertEqual(second.line()["key"], self.join(m, "q", 1, lease).line()["key"])

    def test_hundreds_of_waiters_end_at_once(self):
        m, = self.start()
        self.join(m, "q", 1)
        waiters = [self.begin(m, "/lock/lock", "q") for _ in range(300)]
        wait_for_watchers(m, 300)
        m.call("/v3/kv/deleterange", {"key": b64("q/"), "range_end": b64("q0")})
        self.assertEqual({w.line()["error"] for w in waiters}, {"mutex: session is expired"})

    def test_long_names_count_in_the_budget(self):
        m, = self.start()
        name = "n" * 125_000
        self.begin(m, "/election/campaign", name).line()
        for _ in range(64):
            self.begin(m, "/election/campaign", name)
        until(60, "a waiter loses", lambda: "holds most" in m.log())

    def test_observers_that_do_not_read_hold_few_copies_of_a_large_value(self):
        m, = self.start()
        observers = [self.begin(m, "/election/observe", "e") for _ in range(100)]
        wait_for_watchers(m, 100)
        m.call("/v3/kv/put", {"key": b64("e/1"), "value": b64("v" * 1_000_000)}, 60)
        until(60, "an observer loses", lambda: "holds most" in m.log())
        self.assertLess(m.metrics()["decree_api_waiting_bytes"], 30_000_000)
        for observer in observers:
            observer.close()
        wait_for_watchers(m, 0)
        self.assertIn("kv", m.call("/v3/election/leader", {"name": b64("e")}, 60))

    def test_a_slow_observer_gets_each_value(self):
        m, = self.start()
        leader = self.begin(m, "/election/campaign", "e", lease=grant(m)).line()["leader"]
        observer = self.begin(m, "/election/observe", "e")
        observer.line()
        values = [b64(bytes([i]) * 300_000) for i in range(20)]
        for value in values:
            m.call("/v3/election/proclaim", {"leader": leader, "value": value})
        self.assertTrue(all(observer.line()["result"]["kv"]["value"] == v for v in values))

    def test_etcdctl_stands_in_the_same_queue(self):
        m, = self.start()
        for words in ["lock", "l"], ["elect", "e", "value"]:
            holder = self.join(m, words[1], 1)
            ctl = self.enterContext(subprocess.Popen(["etcdctl", "--endpoints", m.url, *words],
                                                     stdout=subprocess.PIPE, env=environment()))
            self.addCleanup(ctl.kill)
            wait_for_queue(m, words[1], 2)
            last = self.join(m, words[1], 3)
            wait_for_watchers(m, 2)
            self.unlock(m, holder)
            key = ctl.stdout.readline().strip()
            released = m.call("/v3/lock/unlock", {"key": b64(key)})
            self.assertEqual(last.line()["header"], released["header"])
            ctl.kill()

    def test_a_waiter_outlasts_the_leader_but_not_its_own_member(self):
        leader, one, _ = self.start(3)
        holder = self.join(one, "q", 1)
        stopped, last = self.join(leader, "q", 2), self.join(one, "q", 3)
        self.assertEqual(leader.stop(), 0)
        self.assertEqual(stopped.line()["error"], "etcdserver: server stopped")
        wait_for_queue(one, "q", 2)
        one.call("/v3/kv/compaction", {"revision": one.contents()["header"]["revision"]})
        self.unlock(one, holder)
        self.unlock(one, last)

    def test_waiters_and_observers_end_with_their_rights(self):
        with concurrent.futures.ThreadPoolExecutor() as pool, Cluster(1, [auth_lab.CHEAP]) as cluster:
            m = cluster.start()
            auth_lab.secure(m)
            user, root = auth_lab.login(m, "u", "pw"), auth_lab.login(m, "root", "top")
            self.assertEqual(auth_lab.call(m, "/lock/lock", {"name": b64("u")}, user)[0], 200)
            calls = [pool.submit(api_server.call, m.client_port, "POST", path,
                                 json.dumps({"name": b64("u")}), {"Authorization": user}, 60)
                     for path in ("/v3/lock/lock", "/v3/election/observe")]
            until(60, "both wait", lambda: "mvcc_watcher_total 2" in api_server.call(
                m.client_port, "GET", "/metrics", None, {"Authorization": root})[2])
            auth_lab.call(m, "/auth/user/revoke", {"name": "u", "role": "r"}, root)
            for call in calls:
                self.assertIn("permission denied", call.result()[2])
