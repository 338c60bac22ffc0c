"""decree-zk on a real store: the shared keys, sessions, the order of events, limits, and the import."""

import concurrent.futures
import contextlib
import socket
import subprocess
import unittest

import zk_raw as z
from agent_host import Proxy
from cluster import Cluster, b64, decree, etcdctl, unb64, until
from zk_servers import Gateway, kazoo


class OnStore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())
        cls.member = cls.cluster.start()

    def setUp(self):
        self.v3 = self.enterContext(self.member.client(60))

    def gateway(self, *options, **more):
        return self.enterContext(Gateway(self.cluster, self.id(), *options, **more))

    def session(self, gateway, **more):
        return self.enterContext(z.Raw(gateway, **more))

    def decree(self, *words):
        return decree(*words, endpoints=self.member.url)


class TwoGateways(OnStore):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a, cls.b = (cls.enterClassContext(Gateway(cls.cluster, name, "--sweep-interval=1")) for name in "ab")

    def setUp(self):
        super().setUp()
        self.one, self.two = self.session(self.a), self.session(self.b)

    def keys(self, part):
        return [key for kv in self.member.contents(keys_only=True)["kvs"] if part in (key := unb64(kv["key"]))]

    def delete(self, key):
        self.v3.call("/v3/kv/deleterange", {"key": b64(key)})

    def test_keys_are_znodes_and_their_parents_come_and_go(self):
        self.one.call(z.ADD_WATCH, "/v3", 1)
        self.v3.put("/v3//no-path", "x")
        self.v3.put("/v3/a", "1")
        self.assertEqual(self.one.news(), [(z.CREATED, "/v3"), (z.CREATED, "/v3/a")])
        self.assertEqual(self.one.call(z.SET, "/v3/a", b"2", 0).version, 1)
        self.assertEqual(self.v3.call("/v3/kv/range", {"key": b64("/v3/a")})["kvs"][0]["value"], b64("2"))
        self.delete("/v3/a")
        self.assertEqual(self.one.news(), [(z.CHANGED, "/v3/a"), (z.DELETED, "/v3/a"), (z.DELETED, "/v3")])
        until(60, "the marker is swept", lambda: not self.keys(b"/v3/a"), 0.2)

    def test_a_put_keeps_acl_and_count_and_a_delete_ends_the_acl(self):
        self.one.call(z.ADD_WATCH, "/acl", 1)
        self.one.create("/acl", None, acl=[(31, "digest", z.digest("ann:a"))])
        self.v3.put("/acl", "secret")
        self.v3.put("/queue/n0000000000", "copied")
        self.assertEqual(self.one.create("/queue/n", mode=2), "/queue/n0000000001")
        self.v3.put("/queue", "now a key")
        self.assertEqual(self.one.create("/queue/m", mode=2), "/queue/m0000000002")
        self.assertEqual((self.one.call(z.GET, "/acl", False), self.one.events), (-102, []))
        self.one.call(z.AUTH, 0, "digest", "ann:a")
        self.assertEqual(self.one.call(z.GET, "/acl", False)[0], b"secret")
        self.delete("/acl")
        self.v3.put("/acl", "open")
        self.two.news()
        self.assertEqual(self.two.call(z.GET, "/acl", False)[0], b"open")

    def test_by_default_clients_and_imports_reach_no_values_of_hosts(self):
        self.v3.put("/_host/web1/password", "secret")
        session = self.session(self.gateway(serves_all=False))
        self.assertEqual(session.call(z.SET, "/_host/web1/password", b"x", -1), -101)
        self.assertEqual(session.call(z.CHILDREN, "/", False), ["zookeeper"])
        self.one.create("/default", b"1")
        self.assertIn("/zk/default", self.decree("import", "--from-zookeeper", self.a.address + "/default").stdout)
        session.news()
        self.assertEqual(session.call(z.GET, "/default", False)[0], b"1")
        self.assertIn("/_host/", self.a.log())

    def test_events_need_the_right_to_read(self):
        self.one.call(z.EXISTS, "/closed", True)
        self.two.create("/closed", acl=[(31, "digest", z.digest("ann:a"))])
        self.assertEqual(self.one.news(), [])
        self.one.call(z.EXISTS, "/closed", True)
        self.two.call(z.DELETE, "/closed", -1)
        self.assertEqual(self.one.news(), [])

    def test_a_large_buffer_with_a_small_rest_counts(self):
        self.one.sent.append((0, z.PING))
        self.one.socket.sendall(z.pack(z.pack((0, z.PING, bytes(1000000)))) + b"\0")
        self.one.reply()
        self.assertGreater(self.a.metric("client_bytes"), 500000)

    def test_a_pipeline_keeps_its_order_and_events_precede_replies(self):
        self.one.send((z.EXISTS, "/p", True), z.create("/p"), (z.SET, "/p", b"x", 0), (z.GET, "/p", False))
        self.assertEqual((self.one.reply(), self.one.events), (-101, []))
        self.assertEqual((self.one.reply(), self.one.events), ("/p", [(z.CREATED, "/p")]))
        self.assertEqual((b"x", self.one.reply()), self.one.reply())
        self.assertEqual(self.one.news(), [(z.CREATED, "/p")])

    def test_a_session_moves_with_its_password_alone(self):
        self.one.create("/moving", mode=1)
        self.assertEqual(self.session(self.b, session=self.one.session, password=b"x" * 16).timeout_ms, 0)
        self.assertEqual(self.one.stat("/moving").owner, self.one.session)
        self.two.call(z.SET, "/moving", b"missed", -1)
        moved = self.enterContext(self.one.moved(self.b))
        self.assertRaises(ConnectionError, self.one.create, "/fenced")
        moved.call(z.SET_WATCHES2, z.Long(self.one.zxid), ["/moving"], ["/fenced"], [], ["/kept"], [])
        self.two.create("/kept")
        self.assertEqual(moved.news(), [(z.CHANGED, "/moving"), (z.CREATED, "/kept")])
        self.assertEqual(moved.call(z.CLOSE), ())
        self.assertEqual(self.keys(b"/moving"), [])
        self.assertEqual(self.enterContext(moved.moved(self.a)).session, 0)
        self.assertRaises(ConnectionError, z.Raw, self.a, zxid=1 << 40)

    def test_a_revoke_ends_the_session_and_then_its_container(self):
        self.one.create("/box", mode=4)
        self.one.create("/box-unused", mode=4)
        self.one.create("/box/e", mode=3)
        self.v3.call("/v3/lease/revoke", {"ID": self.one.session})
        self.assertRaises(ConnectionError, self.one.packet)
        until(60, "the container goes",
              lambda: self.keys(b"/box") == [b"/box-unused", b"_decree/zk/node/box-unused"], 0.2)

    def test_a_multi_is_atomic_at_any_size(self):
        self.assertEqual(self.one.call(*z.multi(z.create("/m"), (z.CHECK, "/m", 1), z.create("/n"))), [0, -103, -2])
        paths = ["/m", *(f"/m/{i}" for i in range(999))]
        self.assertEqual(self.one.call(*z.multi(*map(z.create, paths))), paths)
        self.assertEqual(self.two.call(*z.multi(*((z.DELETE, p, 0) for p in paths[::-1]))), [()] * 1000)
        self.assertEqual(self.one.call(*z.multi(*[z.create("/too-many", mode=2)] * 2500)), -8)
        self.assertEqual(self.keys(b"/m/") + self.keys(b"/too-many"), [])

    def test_racing_gateways_give_each_number_once(self):
        self.one.create("/race")
        for session in (self.one, self.two):
            session.send(*[z.create("/race/", mode=2)] * 60)
        names = [session.reply() for session in (self.one, self.two) for _ in range(60)]
        self.assertEqual(sorted(names), [f"/race/{i:010}" for i in range(120)])

    def test_kazoos_lock_protects_a_counter(self):
        def count(gateway):
            with kazoo(gateway) as client:
                for _ in range(5):
                    with client.Lock("/lock"):
                        client.set("/counter", client.get("/counter")[0] + b"+")

        self.one.create("/counter")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(count, [self.a, self.b] * 2))
        self.one.news()
        self.assertEqual(self.one.stat("/counter").length, 20)

    def test_what_is_left_out_is_unimplemented(self):
        for op in [(z.RECONFIG,), (z.SASL, b""), (z.CREATE_TTL, "/t", b"", z.OPEN, 5, z.Long(9)), (77,)]:
            self.assertEqual(self.one.call(*op), -6)
        self.assertRaises(ConnectionError, self.one.packet)
        self.assertEqual(self.two.create("/t", acl=[(31, "ip", "127.0.0.1")]), -114)
        self.assertEqual(self.two.create("/" + "t" * 4096), -8)
        self.assertEqual(self.two.call(z.AUTH, 0, "none", b""), -115)

    def test_bad_bytes_end_their_connection_alone(self):
        before = self.a.metric("dropped_connections_total")
        for bad in [z.pack(1 << 20), z.pack(-5), z.pack(b""), z.pack(z.pack((1, z.CREATE, "/cut", 99)))]:
            session = self.session(self.a)
            session.socket.sendall(bad)
            self.assertRaises(ConnectionError, session.packet)
        self.assertEqual(self.a.word("GET / HTTP/1.0\r\n\r\n"), "")
        self.assertEqual(self.a.metric("dropped_connections_total"), before + 5)
        self.assertEqual(self.one.stat("/cut"), -101)

    def test_replies_wait_for_a_slow_reader(self):
        self.one.create("/large", b"x" * 1000000)
        self.assertEqual(self.one.call(*z.multi(*[(z.GET, "/large", False)] * 9, code=z.MULTI_READ)), -8)
        self.one.send(*[(z.GET, "/large", False)] * 80)
        until(60, "replies wait", lambda: self.a.metric("client_bytes") > 1000000)
        self.assertLess(self.a.metric("client_bytes"), 3000000)
        self.assertEqual({len(self.one.reply()[0]) for _ in range(80)}, {1000000})
        self.delete("/large")

    def test_words(self):
        self.assertEqual([self.a.word("ruok"), self.a.word("isro")], ["imok", "rw"])
        self.assertIn(f"Node count: {self.one.call(z.COUNT, '/') + 1}\n", self.a.word("srvr"))
        self.assertIn(f" /127.0.0.1:{self.one.socket.getsockname()[1]}\n", self.a.word("stat"))
        self.assertIn("zk_server_state\tstandalone\n", self.a.word("mntr"))
        self.assertIn("not executed", self.a.word("dump"))

    def test_silent_connections_give_way_and_sessions_do_not(self):
        gateway = self.gateway("--max-connections=2")
        first = self.session(gateway)
        silent = self.enterContext(socket.create_connection((gateway.host, gateway.client_port), 60))
        second = self.session(gateway)
        self.assertEqual(silent.recv(1), b"")
        self.assertRaises(ConnectionError, z.Raw, gateway)
        self.assertEqual([first.call(z.PING), second.call(z.PING)], [(), ()])

    def test_a_broken_watch_loses_no_event_and_a_compaction_closes_connections(self):
        proxy = self.enterContext(contextlib.closing(Proxy(self.member.client_port, grpc=True)))
        gateway = self.gateway("--prefix=/gap/", endpoints=proxy.url)
        session = self.session(gateway)
        session.call(z.ADD_WATCH, "/", 1)
        proxy.cut()
        self.v3.put("/gap/a", "1")
        self.delete("/gap/a")
        until(60, "the gateway notices", lambda: not gateway.serves())
        proxy.mend()
        gateway.wait_serving()
        self.assertEqual(session.news(), [(z.CREATED, "/a"), (z.DELETED, "/a")])
        proxy.cut()
        self.v3.put("/gap/b", "1")
        self.v3.put("/gap/b", "2")
        self.v3.call("/v3/kv/compaction", {"revision": self.v3.status()["header"]["revision"]})
        proxy.mend()
        self.assertRaises(ConnectionError, session.packet)
        gateway.wait_serving()
        moved = self.enterContext(session.moved(gateway))
        moved.call(z.SET_WATCHES, z.Long(session.zxid), [], [], ["/"])
        self.assertEqual((moved.events, moved.call(z.GET, "/b", False)[0]), ([(z.CHILD, "/")], b"2"))

    def test_an_unknown_outcome_closes_the_connection(self):
        proxy = self.enterContext(contextlib.closing(Proxy(self.member.client_port, grpc=True)))
        session = self.session(self.gateway(endpoints=proxy.url))
        proxy.silenced = b"/unknown"
        self.assertRaises(ConnectionError, session.create, "/unknown")

    def test_an_import_writes_only_differences(self):
        def copy(*more):
            done = self.decree("import", "/copy/", "--from-zookeeper", self.a.address + "/from", *more)
            return done.stdout + done.stderr

        self.assertIn("/from does not exist", copy())
        self.one.create("/from", None)
        self.one.create("/from/e", mode=1)
        self.one.create("/from/own", b"1", acl=[(31, "digest", z.digest("ann:a")), (2, "world", "anyone")])
        self.assertIn("add --zookeeper-user", copy())
        self.assertIn("add    /copy/from/own\n", copy("--zookeeper-user=ann:a", "--dry-run"))
        self.assertIn("2 written, 0 equal already, 1 ephemeral", copy("--zookeeper-user=ann:a"))
        for _ in range(3):
            self.one.call(z.SET, "/from/own", b"2", -1)
        self.assertIn("change /copy/from/own\nZnodes: 1 written", copy("--zookeeper-user=ann:a"))
        self.assertIn("0 written", copy("--zookeeper-user=ann:a"))
        session = self.session(self.gateway("--prefix=/copy/"))
        self.assertEqual([session.call(z.GET, "/from/own", False), session.stat("/from/own").version], [-102, 3])
        self.assertIsNone(session.call(z.GET, "/from", False)[0])
        self.assertEqual(session.create("/from/n", mode=2), "/from/n0000000002")


class Setup(OnStore):
    def test_wrong_options_are_named(self):
        for option in ("--prefix=/zk", "--max-session-timeout=3"):
            done = subprocess.run(Gateway(self.cluster, "wrong", option).arguments(), capture_output=True,
                                  text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertIn(option.split("=")[0], done.stderr)

    def test_rights_on_the_prefix_and_the_markers_are_enough(self):
        def grant(prefix):
            return f"role grant-permission zk readwrite {prefix} --prefix"

        for line in ["user add root:r", "role add root", "user grant-role root root", "user add zk:z", "role add zk",
                     "user grant-role zk zk", grant("/zk/"), "auth enable"]:
            self.assertEqual(etcdctl(self.member.url, *line.split()).returncode, 0, line)
        with open(self.cluster.folder + "/password", "w", encoding="ascii") as f:
            f.write("z\n")
        gateway = Gateway(self.cluster, "user", "--prefix=/zk/", "--username=zk", "--password-file", f.name)
        gateway.start()
        self.addCleanup(gateway.__exit__, None)
        until(60, "the missing right is named", lambda: "read and write /zk/ and _decree/zk/" in gateway.log())
        etcdctl(self.member.url, "--user=root:r", *grant("_decree/zk/").split())
        gateway.wait_serving()
        session = self.session(gateway)
        self.assertEqual([session.create("/e", mode=1), session.call(z.SET, "/", b"x", 0).version], ["/e", 1])
        self.assertEqual(session.call(z.CLOSE), ())
