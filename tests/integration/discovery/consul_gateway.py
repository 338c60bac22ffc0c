"""decree-consul on a real member: registration, checks, its disk, and bad requests."""

import concurrent.futures
import glob
import http.client
import os
import random
import signal
import socket
import threading
import unittest
import unittest.mock

from cluster import Cluster, b64, decree, end_process, until
from consul_gateway_lab import REGISTER, Lab, statuses
from gateway_process import LIMIT_S, Backend, ConsulGateway, listens, request


class ForgottenFlag(unittest.TestCase):
    def test_a_member_without_the_api_is_no_empty_store(self):
        with Cluster() as cluster, ConsulGateway(cluster.start().url) as g:
            for status, text in g.call("GET", "kv/a"), g.call("PUT", REGISTER, {"Name": "web"}):
                self.assertEqual(status, 500)
                self.assertIn("--enable-consul", text)


class Limits(unittest.TestCase):
    def test_an_outage_prolongs_only_permits_in_use_and_not_for_ever(self):
        libraries = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
        if not libraries:
            self.skipTest("needs libfaketime")
        member = self.enterContext(Cluster(1, ["--enable-consul"])).start()
        g = ConsulGateway(member.url)

        def set_clock(minutes):
            (g.path / "next").write_text(f"+{minutes}m")
            (g.path / "next").rename(g.path / "clock")

        def status_at(minutes, token):
            set_clock(minutes)
            return g.call("GET", "agent/services", token=token)[0]

        set_clock(0)
        with unittest.mock.patch.dict(
                os.environ, LD_PRELOAD=libraries[0], FAKETIME_TIMESTAMP_FILE=str(g.path / "clock"),
                FAKETIME_NO_CACHE="1", ASAN_OPTIONS="verify_asan_link_order=0:detect_leaks=0"), g:
            self.assertEqual([status_at(0, "busy"), status_at(0, "idle")], [200, 200])
            member.stop()
            self.assertEqual({status_at(minutes, "busy") for minutes in range(1, 58)}, {200})
            self.assertEqual(status_at(57, "idle"), 500)
            self.assertEqual([status_at(minutes, "busy") for minutes in range(58, 62)][-1], 500)

    def test_answers_under_way_share_a_limit(self):
        release = threading.Event()

        class Member(Backend.Handler):
            def do_GET(self):
                self.send_response(200)
                self.end_headers()
                self.wfile.write(bytes(33 << 20))
                release.wait(LIMIT_S)

        with Backend() as member, concurrent.futures.ThreadPoolExecutor() as pool:
            member.RequestHandlerClass = Member
            g = ConsulGateway(f"http://127.0.0.1:{member.port}")
            self.addCleanup(g.__exit__)
            g.start(healthy=False)
            until(LIMIT_S, "it listens", lambda: listens(g.port))
            replies = concurrent.futures.as_completed(
                [pool.submit(g.call, "GET", "kv/a") for _ in range(2)])
            first = next(replies).result()
            release.set()
            self.assertIn("answers under way", first[1][:200])
            self.assertEqual(next(replies).result()[0], 200)
            self.assertEqual(g.call("GET", "kv/a")[0], 200)

    def test_writes_share_a_connection_and_are_never_sent_twice(self):
        seen = []

        class Member(Backend.Handler):
            protocol_version = "HTTP/1.1"

            def do_PUT(self):
                seen.append((self.path, self.client_address))
                self.close_connection = self.path.endswith("lost")
                self.wfile.write(b"" if self.close_connection else b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

        with Backend() as member:
            member.RequestHandlerClass = Member
            g = ConsulGateway(f"http://127.0.0.1:{member.port},http://localhost:{member.port}")
            self.addCleanup(g.__exit__)
            g.start(healthy=False)
            until(LIMIT_S, "it listens", lambda: listens(g.port))
            self.assertEqual([g.call("PUT", "kv/" + key)[0] for key in (*"abcdefgh", "lost")], 8 * [200] + [500])
            self.assertEqual([path for path, _ in seen].count("/v1/kv/lost"), 1)
            self.assertLess(len({address for _, address in seen}), 6)

    def test_connections_outlast_the_pause_between_two_bursts(self):
        burst, addresses = threading.Barrier(20, timeout=LIMIT_S), set()

        class Member(Backend.Handler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                addresses.add(self.client_address)
                burst.wait()
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

        with Backend() as member, concurrent.futures.ThreadPoolExecutor(burst.parties) as pool:
            member.RequestHandlerClass = Member
            member.socket.listen(100)
            g = ConsulGateway(f"http://127.0.0.1:{member.port}")
            self.addCleanup(g.__exit__)
            g.start(healthy=False)
            until(LIMIT_S, "it listens", lambda: listens(g.port))
            for _ in range(3):
                self.assertEqual(set(pool.map(lambda _: g.call("GET", "kv/a")[0], range(burst.parties))), {200})
            self.assertEqual(len(addresses), burst.parties)


class Restarts(Lab):
    def test_a_restart_by_sigusr2_keeps_services_and_sessions(self):
        g = self.g
        g.put(REGISTER, {"Name": "kept"})
        session = g.put("session/create")["ID"]
        before = g.get("health/service/kept?passing")
        self.assertEqual(end_process(g.process, signal.SIGUSR2), 0)
        self.assertEqual(decree("catalog", "kept", endpoints=self.member.url).returncode, 0)
        g.start()
        g.put(REGISTER, {"Name": "later"})
        self.assertEqual((g.get("health/service/kept?passing"), len(g.get(f"session/info/{session}"))), (before, 1))

    def test_a_second_gateway_of_the_same_name_waits(self):
        def ids():
            return [x["Service"]["ID"] for x in self.g.get("health/service/twin?passing")]

        first = self.enterContext(ConsulGateway(self.member.url, "--node=twin"))
        first.put(REGISTER, {"Name": "twin", "ID": "first"})
        second = ConsulGateway(self.member.url, "--node=twin")
        self.addCleanup(second.__exit__)
        for _ in range(2):
            second.start(healthy=False)
            until(LIMIT_S, "it waits", lambda: "another decree-consul has the name twin" in second.health(), 0.1)
            second.put(REGISTER, {"Name": "twin", "ID": "second"})
            second.stop()
            self.assertEqual(ids(), ["first"])
        second.start(healthy=False)
        first.kill9()
        with self.member.client() as client:
            client.call("/v3/lease/revoke", {"ID": client.range("_decree/catalog/alive/twin")["kvs"][0]["lease"]})
        until(LIMIT_S, "the takeover", lambda: ids() == ["second"] and second.health() == "ok\n", 0.1)


class Registration(Lab):
    def test_a_ttl_check_and_maintenance(self):
        g, service = self.g, {"name": "db", "id": "pg/1", "port": 5432, "check": {"ttl": "1h"},
                              "weights": {"passing": 9, "warning": 2}, "Checks": None}
        g.put(REGISTER, service)
        self.assertEqual(statuses(g, "db"), {"service:pg/1": "critical"})
        g.put("agent/check/warn/service:pg%2F1?note=a+b%ff")
        g.await_answer("db.service.consul", ["1 2 5432 n1.node.dc1.consul."], "SRV")
        self.assertEqual(g.lookup("1.0.0.127.in-addr.arpa", "PTR"), ["n1.node.dc1.consul."])
        self.assertEqual(g.get("agent/checks")["service:pg/1"]["Output"], "a b?")
        g.put("agent/check/update/service:pg/1", {"Status": "passing"})
        before = g.get("health/service/db?passing")
        g.put(REGISTER, service)
        g.put("agent/check/pass/service:pg/1?note=new")
        self.assertEqual((len(before), g.get("health/service/db")), (1, before))
        for path in "agent/maintenance", "agent/service/maintenance/pg/1":
            for enable, n_passing in ("true", 0), ("false", 1):
                g.put(f"{path}?enable={enable}&reason=disk")
                self.assertEqual(len(g.get("health/service/db?passing")), n_passing)
        g.put(REGISTER, {**service, "check": {"ttl": "100ms"}})
        self.await_statuses("db", "critical")
        g.put(REGISTER + "?replace-existing-checks=true", {"Name": "db2", "ID": "pg/1"})
        self.assertEqual((g.get("catalog/service/db"), statuses(g, "db2")), ([], {}))
        g.put("agent/service/deregister/pg/1")
        self.assertEqual((g.get("catalog/service/db2"), g.call("GET", "agent/service/pg/1")[0]), ([], 404))

    def test_http_and_tcp_checks(self):
        with Backend() as backend:
            self.g.put(REGISTER, {"Name": "web", "Checks": [
                {"HTTP": f"http://127.0.0.1:{backend.port}/", "Interval": "1s", "Method": "POST",
                 "Header": {"X-A": ["b"]}, "Body": "ping"},
                {"TCP": f"127.0.0.1:{backend.port}", "Interval": 10**9}]})
            self.await_statuses("web", "passing", "passing")
            method, headers, body = backend.last
            self.assertEqual((method, headers["X-A"], body), ("POST", "b", b"ping"))
            backend.status = 429
            self.await_statuses("web", "warning", "passing")
        self.await_statuses("web", "critical", "critical")
        self.g.put("agent/check/deregister/service:web:1")
        self.assertEqual(list(statuses(self.g, "web")), ["service:web:2"])
        self.g.put("agent/service/deregister/web")

    def test_random_services_come_back_in_any_spelling(self):
        rng = random.Random(1)
        for _ in range(20):
            fields = {"Port": rng.randrange(65536), "EnableTagOverride": rng.random() < 0.5,
                      "Tags": ["".join(rng.choices('a "\\ü`<', k=5)) for _ in range(rng.randrange(3))],
                      "Meta": {"k": str(rng.random())}}
            self.g.put(REGISTER, {"Name": "any", **{
                rng.choice([name, name.lower(), name.replace("Tag", "_tag_")]): value
                for name, value in fields.items()}})
            for found in self.g.get("agent/service/any"), self.g.get("health/service/any")[0]["Service"]:
                self.assertEqual({name: found[name] for name in fields}, fields)

    def test_other_requests_go_to_a_member(self):
        g = self.g
        self.assertEqual(g.get("agent/self")["Config"]["NodeName"], "n1")
        self.assertEqual(g.get("session/info/" + g.put("session/create")["ID"])[0]["Node"], "n1")
        g.put("kv/a%20b", b"1")
        index = request(g.port, "GET", "/v1/kv/a%20b")[2]["X-Consul-Index"]
        waiting, leaving = (http.client.HTTPConnection("127.0.0.1", g.port, LIMIT_S) for _ in range(2))
        for connection in waiting, leaving:
            connection.request("GET", f"/v1/kv/a%20b?raw&index={index}")
        leaving.close()
        value = random.Random(1).randbytes(300000)
        g.put("kv/a%20b", iter([value[:7], value[7:]]))  # in chunks
        self.assertEqual(waiting.getresponse().read(), value)
        waiting.close()

    def test_a_refused_registration_changes_nothing(self):
        before = self.g.get("agent/services")
        own = f"http://127.0.0.1:{self.g.metrics_port}/"
        for fields, status, text in (
                ({"Name": ""}, 400, "Missing service name"), ({"Port": "80"}, 400, "Port must be"),
                ({"Name": "a b"}, 400, "invalid service name"), ({"Tags": ["a\nb"]}, 400, "invalid tag"),
                ({"Address": "0.0.0.0"}, 400, "Invalid service address"),
                ({"Check": {"HTTP": own}}, 400, "Invalid check: Interval"),
                ({"Check": {"HTTP": own, "Interval": "1s", "Header": {"A": ["b\r\nC: d"]}}}, 400, "Header"),
                ({"Check": {"TTL": "1s", "Status": "fine"}}, 400, "Status for checks"),
                ({"Check": {"Args": ["true"], "Interval": "1s"}}, 501, "Args"),
                ({"Connect": {"SidecarService": {}}}, 501, "Connect"), ({"x": "x" * 70000}, 413, "too large")):
            reply = self.g.call("PUT", REGISTER, {"Name": "bad", **fields})
            self.assertEqual((reply[0], text in reply[1]), (status, True), reply)
        self.assertEqual(self.g.get("agent/services"), before)

    def test_bad_requests(self):
        for text, status in (("GET /v1/agent/services?filter=a HTTP/1.1", 501), ("\x16\3\1", 400),
                             ("GET /v1/agent/service/register HTTP/1.1", 405),
                             ("PUT /v1/agent/check/pass/none HTTP/1.1", 500),
                             ("PUT /v1/agent/service/register HTTP/1.1", 400),
                             ("PUT /v1/agent/service/maintenance/?enable=true HTTP/1.1", 400),
                             ("POST /v3/kv/range HTTP/1.1", 404), ("GET /v1/kv/a%00 HTTP/1.1", 400),
                             ("GET /v1/kv/a HTTP/1.1\r\nUser-Agent: Mozilla/5.0", 403),
                             ("PUT /v1/kv/a HTTP/1.1\r\nContent-Length: 99999999", 413),
                             ("GET /" + "a" * 20000, 431)):
            with socket.create_connection(("127.0.0.1", self.g.port), LIMIT_S) as s:
                s.sendall(f"{text}\r\nHost: page.example\r\n\r\n".encode())
                self.assertEqual(s.recv(12).decode(), f"HTTP/1.1 {status}", text[:80])

    def test_a_waiting_request_keeps_later_ones_back_and_ends_with_its_client(self):
        def watchers():
            return self.member.metrics()["etcd_debugging_mvcc_watcher_total"]

        def wait_on(connection):
            index, before = request(self.g.port, "GET", "/v1/kv/held")[2]["X-Consul-Index"], watchers()
            connection.sendall(f"GET /v1/kv/held?raw&index={index} HTTP/1.1\r\nHost: a\r\n\r\n".encode())
            until(LIMIT_S, "the request waits", lambda: watchers() > before)

        with socket.create_connection(("127.0.0.1", self.g.port), LIMIT_S) as s, s.makefile("rb") as replies:
            wait_on(s)
            s.sendall(b"GET /v1/kv/absent HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
            self.g.put("kv/held", "new")
            self.assertRegex(replies.read(), rb"(?s)^HTTP/1.1 200.*newHTTP/1.1 404")
        with socket.create_connection(("127.0.0.1", self.g.port), LIMIT_S) as s:
            wait_on(s)
            s.shutdown(socket.SHUT_WR)
            self.assertEqual(s.recv(1), b"")

    def test_requests_in_random_pieces_are_answered_in_order(self):
        rng = random.Random(1)
        stream = b"".join(b"PUT /v1/kv/p HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n%d\r\n0\r\n\r\n"
                          b"GET /v1/kv/p?raw HTTP/1.1\r\nHost: a\r\n\r\n" % i for i in range(10))
        with socket.create_connection(("127.0.0.1", self.g.port), LIMIT_S) as s, s.makefile("rb") as f:
            s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while stream:
                stream = stream[s.send(stream[:rng.randint(1, 30)]):]
            for i in range(20):
                self.assertIn(b"200", f.readline())
                body = f.read(int(http.client.parse_headers(f)["Content-Length"]))
                self.assertEqual(body, b"%d" % (i // 2) if i % 2 else b"true")


class Life(Lab):
    def keys(self):
        with self.member.client() as client:
            return client.range("_decree/catalog/", "_decree/catalog0").get("kvs", [])

    def test_stop_outage_and_death(self):
        g = self.g
        g.put(REGISTER, {"Name": "db", "Check": {"TTL": "1h"}})
        g.put("agent/check/pass/service:db")
        g.stop()
        self.assertEqual(self.keys(), [])
        self.member.call("/v3/kv/put", {"key": b64("_decree/catalog/services/old/n1/old"),
                                        "value": b64('{"service": "old"}')})
        g.start()
        self.await_statuses("db", "passing")
        until(LIMIT_S, "the forgotten instance is gone", lambda: not g.get("catalog/service/old"))
        g.put("agent/check/pass/service:db")
        g.await_answer("db.service.consul", ["127.0.0.1"])

        self.member.stop()
        g.put("agent/check/warn/service:db")
        self.assertEqual(g.call("PUT", "agent/check/fail/service:db", token="unknown")[0], 500)
        self.assertEqual(g.lookup("db.service.consul"), ["127.0.0.1"])
        self.cluster.start()
        self.await_statuses("db", "warning")

        g.kill9()
        self.member.call("/v3/lease/revoke", {"ID": self.keys()[0]["lease"]})
        self.assertIn("the host is silent", decree("catalog", endpoints=self.member.url).stdout)
        self.assertEqual(decree("hosts", "forget", "n1", endpoints=self.member.url).returncode, 0)
        self.assertEqual(self.keys(), [])
