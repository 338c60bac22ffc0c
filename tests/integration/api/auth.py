"""Users and rights: three members with authentication, Debian's etcdctl as their client, and random
rights and requests beside Debian's etcd."""

import contextlib
import http.client
import json
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import time
import unittest

import machine
import api_server
from api_tls_lab import Lab
from cluster import NO_ANSWER, TOP, Cluster, EtcdMember, b64, decree, environment, etcdctl, until
from auth_lab import CHEAP, Watch, call, login, secure


def error(answer):
    return answer[1].get("error", "").removeprefix("etcdserver: ")


class Secured(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, [CHEAP, "--log-level=debug"]))
        cls.cluster.start()
        cls.members = cls.cluster.members
        secure(cls.members[0])

    def put(self, member, key, token):
        return error(call(member, "/kv/put", {"key": b64(key)}, token))

    def is_healthy(self, member):
        with contextlib.suppress(*NO_ANSWER):
            return api_server.call(member.client_port, "GET", "/health")[0] == 200

    def test_a_token_is_valid_on_each_member_and_after_its_restart(self):
        token = login(self.members[0], "u", "pw")
        self.members[1].stop()
        self.members[1].start()
        until(20, "the member is back", lambda: self.is_healthy(self.members[1]))
        for m in self.members:
            self.assertEqual(self.put(m, "u1", token), "")
            self.assertEqual(self.put(m, "x", token), "permission denied")
            self.assertEqual(self.put(m, "u1", None), "user name is empty")
            for wrong in ("x", token[:-1] + ("0" if token[-1] != "0" else "1"), token + "0"):
                self.assertEqual(self.put(m, "u1", wrong), "invalid auth token")

    def test_a_token_is_valid_on_a_member_that_is_behind(self):
        with Cluster(3, [CHEAP]) as cluster:
            leader = cluster.start()
            late = next(m for m in cluster.members if m is not leader)
            secure(late)
            connection = http.client.HTTPConnection(late.host, late.client_port, 60)
            self.addCleanup(connection.close)
            late.process.send_signal(signal.SIGSTOP)
            try:
                for _ in range(3):  # the entry with the new password lies behind these
                    root = login(leader, "root", "top")
                    call(leader, "/kv/put", {"key": b64("x"), "value": b64("v" * 500_000)}, root)
                call(leader, "/auth/user/changepw", {"name": "u", "password": "new"}, root)
                connection.request("POST", "/v3/kv/put", json.dumps({"key": b64("u")}),
                                   {"Authorization": login(leader, "u", "new")})
            finally:
                late.process.send_signal(signal.SIGCONT)
            self.assertIsNone(json.load(connection.getresponse()).get("error"))

    def test_all_forms_of_a_token(self):
        token, m = login(self.members[0], "u", "pw"), self.members[0]
        body = json.dumps({"key": b64("u")})
        for headers, status in (
                ({"Authorization": token}, 200),
                ({"Authorization": "Bearer " + token}, 200),
                ({"Token": token}, 200),
                ({"Token": token, "Authorization": "Bearer " + token}, 200),
                ({"Token": token, "Authorization": "Bearer x"}, 401)):
            self.assertEqual(api_server.call(m.client_port, "POST", "/v3/kv/range", body,
                                             headers)[0], status, headers)

    def test_a_wrong_login_tells_nothing(self):
        answers = {json.dumps(call(self.members[0], "/auth/authenticate", body)[1]) for body in (
            {"name": "u", "password": "wrong"}, {"name": "nobody", "password": "pw"},
            {"name": "u"}, {})}
        self.assertEqual(len(answers), 1)

    def test_each_call_without_fields_and_login_is_refused(self):
        with open(os.path.join(TOP, "store/api/codec/method.c"), encoding="utf-8") as f:
            paths = set(re.findall(r'(?:json_(?:path|alias) =|ETCD\("\w+", "\w+",) "(.*?)"', f.read()))
        self.assertGreater(len(paths), 40)
        for m in self.members:
            for path in paths - {"/auth/status", "/watch"}:
                self.assertIn("error", call(m, path, {})[1], path)
            for token, reason in ("", "user name is empty"), ("x", "invalid auth token"):
                with contextlib.closing(Watch(m, "", token)) as watch:
                    self.assertIn(reason, watch.line()["result"]["cancel_reason"])

    def test_patroni_gets_its_own_url_until_it_logs_in(self):
        m = self.members[0]

        def members(**headers):
            return json.loads(api_server.call(m.client_port, "POST", "/v3/cluster/member/list", "{}",
                                              {"User-Agent": "Patroni/3.0.2", **headers})[2])["members"]

        self.assertEqual(members(), [{"clientURLs": [m.url]}])
        self.assertEqual(members(Token="old", Host='a"b'), [{"clientURLs": ['http://a"b']}])
        self.assertEqual(len(members(Token=login(m, "u", "pw"))), 3)

    def test_only_root_changes_alarms_and_makes_backups(self):
        m, token = self.members[0], login(self.members[0], "u", "pw")
        for action in "GET", "ACTIVATE", "DEACTIVATE":
            answer = call(m, "/maintenance/alarm", {"action": action, "alarm": "NOSPACE"}, token)
            self.assertEqual(error(answer), "" if action == "GET" else "permission denied")
        self.assertIn("permission denied", str(call(m, "/maintenance/snapshot", {}, token)))

    def test_a_watch_needs_its_whole_range(self):
        m, token = self.members[0], login(self.members[0], "u", "pw")
        for key, end, allowed in (("u", "v", True), ("u", "u\0", True), ("u", "\0", False),
                                  ("u", "v\0", False), ("", "v", False), ("x", "v", False)):
            with contextlib.closing(Watch(m, key, token, range_end=b64(end))) as watch:
                self.assertEqual("canceled" not in watch.line()["result"], allowed, (key, end))

    def test_a_user_without_a_password_cannot_log_in(self):
        m, root = self.members[0], login(self.members[0], "root", "top")
        for body in ({"name": "empty", "password": ""},
                     {"name": "none", "password": "pw", "options": {"no_password": True}}):
            self.assertEqual(error(call(m, "/auth/user/add", body, root)), "")
            for password in "", "pw":
                self.assertIsNone(login(m, body["name"], password))

    def test_a_new_password_ends_all_tokens(self):
        root = login(self.members[0], "root", "top")
        call(self.members[0], "/auth/user/add", {"name": "v", "password": "one"}, root)
        token = login(self.members[1], "v", "one")
        self.assertEqual(self.put(self.members[1], "x", token), "permission denied")
        call(self.members[2], "/auth/user/changepw", {"name": "v", "password": "two"}, root)
        until(5, "the token has ended", lambda: self.put(
            self.members[1], "x", token) == "invalid auth token")
        self.assertIsNone(login(self.members[0], "v", "one"))
        self.assertIsNotNone(login(self.members[0], "v", "two"))

    def test_a_watch_ends_with_the_right_to_read(self):
        root = login(self.members[0], "root", "top")
        for path, body in (("/auth/role/add", {"name": "w"}),
                           ("/auth/role/grant", {"name": "w", "perm": {"key": b64("w")}}),
                           ("/auth/user/add", {"name": "w", "password": "pw"}),
                           ("/auth/user/grant", {"user": "w", "role": "w"})):
            self.assertEqual(error(call(self.members[0], path, body, root)), "")
        token = login(self.members[1], "w", "pw")
        watch = Watch(self.members[1], "w", token)
        self.assertNotIn("canceled", watch.line()["result"])
        self.assertIn("PermissionDenied",
                      Watch(self.members[1], "x", token).line()["result"]["cancel_reason"])
        self.assertEqual(self.put(self.members[0], "w", root), "")
        self.assertEqual(len(watch.line()["result"]["events"]), 1)
        call(self.members[0], "/auth/user/revoke", {"name": "w", "role": "w"}, root)
        self.put(self.members[0], "w", root)
        result = watch.line()["result"]
        self.assertTrue(result["canceled"])
        self.assertEqual(result["cancel_reason"],
                         "rpc error: code = PermissionDenied desc = etcdserver: permission denied")
        watch.close()

    def test_events_in_queues_are_dropped_with_the_right(self):
        """A client reads nothing. What waits for it in the member is lost when the right ends."""
        m, root = self.members[0], login(self.members[0], "root", "top")
        for path, body in (("/auth/role/add", {"name": "q"}),
                           ("/auth/role/grant", {"name": "q", "perm": {"key": b64("q")}}),
                           ("/auth/user/add", {"name": "q", "password": "pw"}),
                           ("/auth/user/grant", {"user": "q", "role": "q"})):
            self.assertEqual(error(call(m, path, body, root)), "")
        watch = socket.socket()
        self.addCleanup(watch.close)
        watch.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        watch.connect(("127.0.0.1", m.client_port))
        body = json.dumps({"create_request": {"key": b64("q")}})
        watch.sendall((f"POST /v3/watch HTTP/1.1\r\nHost: x\r\nAuthorization: {login(m, 'q', 'pw')}"
                       f"\r\nContent-Length: {len(body)}\r\n\r\n{body}").encode())
        value = "v" * 300_000
        for _ in range(40):
            self.assertEqual(error(call(m, "/kv/put", {"key": b64("q"), "value": b64(value)}, root)),
                             "")
        call(m, "/auth/user/revoke", {"name": "q", "role": "q"}, root)
        watch.settimeout(20)
        received = b""
        with contextlib.suppress(ConnectionResetError):
            while part := watch.recv(1 << 20):
                received += part
        self.assertIn(b'"created":true', received)
        self.assertLess(received.count(b'"mod_revision"'), 40)

    def test_etcdctl_logs_in(self):
        endpoints = self.cluster.endpoints()
        self.assertEqual(etcdctl(endpoints, "--user=u:pw", "put", "u2", "1").returncode, 0)
        self.assertEqual(etcdctl(endpoints, "--user=u:pw", "get", "u2").stdout, "u2\n1\n")
        for words, text in ((["--user=u:pw", "put", "x", "1"], "permission denied"),
                            (["--user=u:no", "put", "u", "1"], "authentication failed"),
                            (["put", "u", "1"], "user name is empty"),
                            (["--user=u:pw", "user", "list"], "permission denied"),
                            (["--user=u:pw", "snapshot", "save", "/dev/null"], "denied")):
            answer = etcdctl(endpoints.partition(",")[0], *words)
            self.assertNotEqual(answer.returncode, 0, words)
            self.assertIn(text, answer.stderr, words)
        self.assertEqual(etcdctl(endpoints, "--user=u:pw", "endpoint", "health").returncode, 0)
        self.assertIn("KV Write:\n\t[u, v)",
                      etcdctl(endpoints, "--user=root:top", "role", "get", "r").stdout)

    def test_the_command_line_keeps_a_login(self):
        url, other = self.members[0].url, self.members[1].url
        with tempfile.TemporaryDirectory() as home:
            def run(*words, endpoints=url, **more):
                return decree(*words, env=environment(HOME=home, DECREE_ENDPOINTS=endpoints), **more)

            self.assertIn("log in with decree login", run("get", "u").stderr)
            self.assertIn("log in with decree login", run("watch", "u").stderr)
            wrong = run("login", "u", stdin=None, input="no\n")
            self.assertEqual((wrong.returncode, os.listdir(home)), (4, []))
            self.assertEqual(run("login", "u", stdin=None, input="pw\n").returncode, 0)
            self.assertEqual(run("put", "u3", "1").returncode, 0)
            self.assertEqual(run("put", "x", "1").returncode, 4)
            self.assertEqual(run("put", "u3", "1", endpoints=other).returncode, 0)
            self.assertEqual(run("--user=root:top", "put", "x", "1").returncode, 0)
            for key, code, words in (("u1", 0, "read: yes, by role r\nwrite: yes, by role r\n"),
                                     ("v", 1, "read: no role allows it\nwrite: no role allows it\n")):
                done = run("auth", "explain", "u", key)
                self.assertEqual((done.returncode, done.stdout), (code, words))
            self.assertNotIn("top", run("--debug", "--user=root:top", "user", "get", "u").stderr)
            for folder, _, names in os.walk(home):
                for name in names:
                    self.assertEqual(os.stat(os.path.join(folder, name)).st_mode & 0o777, 0o600)

    def test_without_a_majority_a_user_logs_in_and_reads(self):
        with Cluster(3, [CHEAP]) as cluster:
            cluster.start()
            secure(cluster.members[0])
            self.assertIsNotNone(login(cluster.members[0], "u", "pw"))  # makes the secret
            m = cluster.members[0]
            for other in cluster.members[1:]:
                other.stop()
            until(20, "the leader is gone", lambda: m.metrics()["etcd_server_has_leader"] == 0)
            token = until(5, "a token", lambda: login(m, "u", "pw"))
            for key, text in (("u", ""), ("x", "permission denied")):
                self.assertEqual(error(call(m, "/kv/range", {"key": b64(key), "serializable": True},
                                            token)), text)

    def test_etcdctl_enables_authentication(self):
        with Cluster(1, [CHEAP]) as cluster:
            url = cluster.start().url
            for words in (["user", "add", "root:top"], ["auth", "enable"],
                          ["--user=root:top", "role", "add", "r"],
                          ["--user=root:top", "role", "grant-permission", "r", "read", "", "--prefix"],
                          ["--user=root:top", "user", "add", "v:pw"],
                          ["--user=root:top", "user", "grant-role", "v", "r"],
                          ["--user=v:pw", "get", "", "--prefix"],
                          ["--user=root:top", "role", "revoke-permission", "r", "", "--prefix"],
                          ["--user=root:top", "user", "get", "v", "--detail"],
                          ["--user=root:top", "auth", "disable"]):
                done = etcdctl(url, *words)
                self.assertEqual(done.returncode, 0, (words, done.stderr))

    def test_a_script_enables_only_if_root_has_a_password(self):
        with Cluster(1, [CHEAP]) as cluster:
            m = cluster.start()
            decree("user", "add", "root", "--no-password", endpoints=m.url)
            self.assertIn("root has no password", decree("auth", "enable", endpoints=m.url).stderr)
            m.call("/v3/auth/user/changepw", {"name": "root", "password": "top"})
            self.assertIn("monitoring", decree("auth", "enable", endpoints=m.url).stderr)
            self.assertIsNotNone(login(m, "root", "top"))

    def test_enabling_makes_a_root_who_can_log_in(self):
        with Cluster(1, [CHEAP]) as cluster:
            m = cluster.start()
            self.assertEqual(decree("auth", "enable", endpoints=m.url).returncode, 2)  # no password
            self.assertEqual(decree("user", "add", "idle:pw", endpoints=m.url).returncode, 0)
            done = decree("auth", "enable", endpoints=m.url, stdin=None, input="top\n")
            self.assertEqual((done.returncode, done.stdout), (0, "Authentication Enabled\n"))
            self.assertIn("user idle, who has no role", done.stderr)
            self.assertIsNotNone(login(m, "root", "top"))
            for page in ("/health", "/metrics", "/readyz"):
                self.assertEqual(api_server.call(m.client_port, "GET", page)[0], 200)

    @machine.needs("root")
    def test_root_of_the_host_is_root_on_the_members_own_socket(self):
        socket_path = "unix://" + os.path.join(self.members[0].data_dir, "agent.sock")
        self.assertEqual(decree("put", "x", "1", endpoints=socket_path).returncode, 0)
        self.assertNotEqual(decree("put", "x", "1", endpoints=self.members[0].url).returncode, 0)

    @machine.needs("root")
    def test_the_overflow_uid_has_no_right_on_a_socket(self):
        """In a user namespace each foreign user appears as 65534."""
        with Cluster(1, [CHEAP]) as cluster:
            path = os.path.join(cluster.folder, "open.sock")
            cluster.options.append(f"--agent-socket={path}")
            secure(cluster.start())
            os.chmod(cluster.folder, 0o711)
            os.chmod(path, 0o666)
            answer = subprocess.check_output(
                ["curl", "-sS", "--unix-socket", "open.sock", "-d", "{}", "http://x/v3/auth/user/list"],
                cwd=cluster.folder, user=65534, timeout=60)
            self.assertIn(b"user name is empty", answer)

    def test_passwords_and_tokens_are_in_no_file(self):
        root = login(self.members[0], "root", "top")
        secret = "correct-horse-battery"
        call(self.members[0], "/auth/user/add", {"name": "s", "password": secret}, root)
        self.assertIsNotNone(login(self.members[1], "s", secret))
        self.assertIsNone(login(self.members[1], "u", secret))
        call(self.members[1], "/auth/authenticate", {"password": [secret]})
        self.assertEqual(self.put(self.members[1], "x", "?" + root), "invalid auth token")
        for folder, _, names in os.walk(self.cluster.folder):
            for name in names:
                path = os.path.join(folder, name)
                if os.path.isfile(path):
                    with open(path, "rb") as f:
                        self.assertIsNone(re.search(f"{secret}|{root[-64:]}".encode(), f.read()), path)

    def test_many_logins_do_not_stop_the_member(self):
        """Each connection logs in again and again with a dear hash; writes go on meanwhile."""
        with Cluster(1, ["--bcrypt-cost=12"]) as cluster:
            m = cluster.start()
            secure(m)
            token = login(m, "u", "pw")
            body = json.dumps({"name": "u", "password": "wrong"})
            request = (f"POST /v3/auth/authenticate HTTP/1.1\r\nHost: x\r\nContent-Length: "
                       f"{len(body)}\r\n\r\n{body}").encode()
            sockets = [socket.create_connection(("127.0.0.1", m.client_port)) for _ in range(50)]
            for s in sockets:
                s.sendall(request)
            begun = time.monotonic()
            for _ in range(20):
                self.assertEqual(self.put(m, "u", token), "")
            self.assertLess(time.monotonic() - begun, 5)
            refused = 0
            for s in sockets:
                s.settimeout(60)
                refused += b"too many requests" in s.recv(4096)
                s.close()
            self.assertGreater(refused, 0)  # the queue is bounded


class Passwords(unittest.TestCase):
    def send_login(self, m, name, password, source="127.0.0.1"):
        """Returns the connection, without waiting for the answer."""
        connection = http.client.HTTPConnection(m.host, m.client_port, 60, (source, 0))
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/auth/authenticate",
                           json.dumps({"name": name, "password": password}))
        return connection

    def test_guessing_is_slow_and_locks_nobody_out(self):
        with Cluster(1, [CHEAP]) as cluster:
            m = cluster.start()
            secure(m)
            for i in range(100):
                self.assertIsNone(login(m, "root", str(i)))
            self.assertNotIn("slows down logins", m.log())
            until(60, "logins are slow",
                  lambda: not login(m, "root", "no") and "slows down logins" in m.log())
            begun = time.monotonic()
            for guess in [self.send_login(m, "root", "no") for _ in range(6)]:
                self.assertEqual(guess.getresponse().status, 400)
            self.assertGreater(time.monotonic() - begun, 1)
            self.assertIsNotNone(login(m, "root", "top"))
            for _ in range(50):  # more than may wait; some still wait when the member stops
                self.send_login(m, "root", "no")
            self.assertEqual(self.send_login(m, "root", "top", "127.0.0.2").getresponse().status, 200)

    def test_a_new_password_has_a_minimum_length(self):
        with Cluster(1, [CHEAP, "--password-min-length=8"]) as cluster:
            m = cluster.start()
            for path in "/auth/user/add", "/auth/user/changepw":
                self.assertIn("at least 8", error(call(m, path, {"name": "u", "password": "1234567"})))
                self.assertEqual(error(call(m, path, {"name": "u", "password": "12345678"})), "")

    def test_a_login_does_not_outlive_a_password_that_changes_meanwhile(self):
        with Cluster(1, ["--bcrypt-cost=11"]) as cluster:
            m = cluster.start()
            secure(m)
            root = login(m, "root", "top")
            logins = [self.send_login(m, "u", "pw") for _ in range(4)]
            self.assertEqual(error(call(m, "/auth/user/changepw", {"name": "u"}, root)), "")
            for connection in logins:
                token = json.load(connection.getresponse()).get("token", "refused")
                self.assertEqual(error(call(m, "/kv/range", {"key": b64("u")}, token)),
                                 "invalid auth token")

    def test_an_unknown_user_costs_a_hash(self):
        with Cluster(1, ["--bcrypt-cost=11"]) as cluster:
            m = cluster.start()
            secure(m)
            begun = time.monotonic()
            self.assertIsNone(login(m, "nobody", "pw"))
            self.assertGreater(time.monotonic() - begun, 0.02)


PYTHON_ETCD3 = """
import os, sys, etcd3, grpc
port, ca, cert, key = sys.argv[1:]
def connect(password):
    return etcd3.client("localhost", port, ca, key, cert, 30, "u", password)
client = connect("pw")
events, cancel = client.watch_prefix("u")
lease = client.lease(600)
client.put("u1", "one", lease)
print(next(events).value, lease.refresh()[0].TTL, list(lease.keys), client.replace("u1", "one", "two"))
cancel()
for refused in lambda: client.get("x"), lambda: connect("wrong"):
    try:
        refused()
    except grpc.RpcError as e:
        print(e.code().name)
os._exit(0)  # the client cannot end its watch thread
"""


class Certificates(unittest.TestCase):
    def test_python_etcd3_logs_in(self):
        with Lab() as lab:
            secure(lab.cluster.start())
            out = subprocess.check_output(  # only Debian's interpreter sees Debian's packages
                ["/usr/bin/python3", "-uc", PYTHON_ETCD3, str(lab.member.tls_port),
                 *lab.files("client")[1::2]], text=True, timeout=90, env={})
            self.assertEqual(out, "b'one' 600 [b'u1'] True\nPERMISSION_DENIED\nINVALID_ARGUMENT\n")

    def test_neither_a_foreign_page_nor_a_header_borrows_a_certificate(self):
        with Lab() as lab:
            secure(lab.cluster.start())
            lab.ca.issue("u", "DNS:client.lab")
            host, browser = f"127.0.0.1:{lab.member.tls_port}", {"User-Agent": "Mozilla/5.0"}
            for cert, headers, status in (
                    ("u", {"Origin": f"https://{host}"}, 200),
                    ("u", {"Origin": f"http://{host}"}, 403),
                    ("u", {"Origin": "https://evil.example"}, 403),
                    ("u", {**browser, "Content-Type": "text/plain"}, 403),
                    ("u", {**browser, "Content-Type": "application/json"}, 200),
                    ("u", {"Authorization": "wrong"}, 401),
                    ("client", {"X-Forwarded-Client-Cert": "Subject=CN=u", "X-Remote-User": "u"}, 403)):
                with contextlib.closing(http.client.HTTPSConnection(
                        host, timeout=20, context=lab.context(cert))) as tls:
                    tls.request("POST", "/v3/kv/put", json.dumps({"key": b64("u")}), headers)
                    self.assertEqual(tls.getresponse().status, status, headers)

    def test_the_common_name_is_the_user_for_grpc_and_json(self):
        with Lab() as lab:
            lab.member.start()
            until(20, "it is ready", lambda: "ready name" in lab.member.log())
            lab.ca.issue("u", "DNS:client.lab")
            for words in (["user", "add", "u", "--no-password"], ["role", "add", "r"],
                          ["role", "grant-permission", "r", "readwrite", "u"],
                          ["user", "grant-role", "u", "r"]):
                self.assertEqual(lab.decree(*words).returncode, 0, words)
            done = decree("auth", "enable", endpoints=lab.member.url, stdin=None, input="top\n")
            self.assertEqual(done.returncode, 0, done.stderr)
            root = ["--user=root:top"]
            for key, login_words, expected in (("u", [], 0), ("x", [], 4), ("x", root, 0)):
                self.assertEqual(lab.decree(*login_words, "put", key, "1", cert="u").returncode,
                                 expected)
                self.assertEqual(etcdctl(lab.member.tls_url, *lab.files("u"), *login_words, "put",
                                         key, "1").returncode == 0, expected == 0)
            self.assertEqual(lab.decree("put", "u", "1", cert="client").returncode, 4)  # no user


class ShortLogins(unittest.TestCase):
    def test_a_watch_outlives_its_token_and_authentication(self):
        with Cluster(1, [CHEAP, "--auth-token=jwt,pub-key=a,priv-key=b,ttl=4s"]) as cluster:
            m = cluster.start()
            self.assertIn("they are no JWTs", m.log())
            secure(m)
            token, key = login(m, "u", "pw"), {"key": b64("u")}
            watch = self.enterContext(contextlib.closing(Watch(m, "u", token)))
            self.assertNotIn("canceled", watch.line()["result"])
            until(20, "the token has expired", lambda: error(call(m, "/kv/range", key, token)))
            for path, body in ("/auth/role/add", {"name": "new"}), ("/auth/disable", {}):
                until(20, path, lambda: not error(call(m, path, body, login(m, "root", "top"))))
            self.assertEqual(error(call(m, "/kv/put", key, token)), "")
            self.assertIn("events", watch.line()["result"])

    def test_a_token_expires_unless_its_connection_uses_it(self):
        with Cluster(1, [CHEAP, "--auth-token=jwt,ttl=2s"]) as cluster:
            m = cluster.start()
            secure(m)
            token = login(m, "u", "pw")
            body, headers = json.dumps({"key": b64("u")}), {"Authorization": token}
            client = m.client()
            client.call("/v3/auth/status", {})  # opens the connection

            def used():
                client.connection.request("POST", "/v3/kv/range", body, headers)
                answer = client.connection.getresponse()
                answer.read()
                return answer.status

            until(10, "the token has expired elsewhere", lambda: used() == 200 and error(
                call(m, "/kv/range", {"key": b64("u")}, token)) == "invalid auth token")
            self.assertEqual(used(), 200)
            client.close()


class Oracle(unittest.TestCase):
    """Random rights and requests get the same answers as from Debian's etcd.

    Its version 3.4 does not check nested txns (CVE-2026-33343), nor previous values and leases in a
    txn (CVE-2026-44283). So etcd judges a flat txn that needs the same rights. It also tells everybody
    the keys of a lease (CVE-2023-32082), which is left out here."""

    KEYS = "abcdef"
    count = int(os.environ.get("DECREE_ORACLE_REQUESTS", "1500"))

    def setUp(self):
        self.theirs = self.enterContext(Cluster(1, [CHEAP], member=EtcdMember)).start()
        self.ours = self.enterContext(Cluster(1, [CHEAP])).start()
        self.random = random.Random(int(os.environ.get("DECREE_ORACLE_SEED", "7")))
        self.granted = set()  # a second grant of the same keys may have no effect in etcd

    def range(self):
        key = self.random.choice(self.KEYS)
        end = self.random.choice(["", "", "\0", *[k for k in self.KEYS if k > key]])
        return {"key": b64(key), **({"range_end": b64(end)} if end else {})}

    def put(self):
        return {"key": self.range()["key"], "value": b64("v"), "prev_kv": self.random.random() < 0.3,
                "lease": str(self.random.choice((0, 0, 1, 2)))}

    def delete(self):
        return {**self.range(), "prev_kv": self.random.random() < 0.3}

    def op(self, depth):
        kind, make = self.random.choice((
            ("range", self.range), ("put", self.put), ("delete_range", self.delete),
            ("txn", lambda: self.txn(depth + 1)))[:4 if depth < 2 else 3])
        return {f"request_{kind}": make()}

    def txn(self, depth=0):
        compare = [{**self.range(), "target": "VERSION", "result": "GREATER", "version": "1"}
                   for _ in range(self.random.randrange(2))]
        return {"compare": compare, "success": [self.op(depth)], "failure": [self.op(depth)]}

    def flat(self, txn, root):
        """Plain reads and deletes that need the same rights as the txn."""
        for op in [{"request_range": c} for c in txn["compare"]] + txn["success"] + txn["failure"]:
            (kind, body), = op.items()
            if kind == "request_txn":
                yield from self.flat(body, root)
                continue
            keys = {k: v for k, v in body.items() if k in ("key", "range_end")}
            if kind == "request_range" or body["prev_kv"]:
                yield {"request_range": keys}
            if kind != "request_range":
                yield {"request_delete_range": keys}
            if body.get("lease", "0") != "0":
                lease = call(self.theirs, "/lease/timetolive", {"ID": body["lease"], "keys": True}, root)
                yield from ({"request_delete_range": {"key": k}} for k in lease[1].get("keys", []))

    def change(self):
        user, role = f"u{self.random.randrange(3)}", f"r{self.random.randrange(3)}"
        keys, right = self.range(), self.random.choice(("READ", "WRITE", "READWRITE"))
        granted = (role, *keys.values()) in self.granted
        if self.random.random() < 0.5 and granted:
            self.granted.remove((role, *keys.values()))
            return "/auth/role/revoke", {"role": role, **keys}
        if self.random.random() < 0.5 and not granted:
            self.granted.add((role, *keys.values()))
            return "/auth/role/grant", {"name": role, "perm": {"permType": right, **keys}}
        return self.random.choice((("/auth/user/grant", {"user": user, "role": role}),
                                   ("/auth/user/revoke", {"name": user, "role": role})))

    def request(self):
        return self.random.choice((
            lambda: ("/kv/range", self.range()), lambda: ("/kv/put", self.put()),
            lambda: ("/kv/deleterange", self.delete()), lambda: ("/kv/txn", self.txn())))()

    def test_random_rights(self):
        servers, tokens, denied = (self.theirs, self.ours), {}, 0
        for s in servers:
            secure(s)
            tokens[s, "root"] = login(s, "root", "top")
            for i in range(3):
                for path, body in (("/auth/user/add", {"name": f"u{i}", "password": "p"}),
                                   ("/auth/role/add", {"name": f"r{i}"})):
                    self.assertEqual(call(s, path, body, tokens[s, "root"])[0], 200)
                tokens[s, f"u{i}"] = login(s, f"u{i}", "p")
            for lease in ("1", "2"):
                call(s, "/lease/grant", {"ID": lease, "TTL": 3600}, tokens[s, "root"])
        for _ in range(self.count):
            if self.random.random() < 0.2:
                user, (path, body) = "root", self.change()
            else:
                user, (path, body) = f"u{self.random.randrange(3)}", self.request()
            a = ""
            if path == "/kv/txn":  # without compares, `failure` is checked but never runs
                flat = {"failure": list(self.flat(body, tokens[self.theirs, "root"]))}
                a = error(call(self.theirs, path, flat, tokens[self.theirs, user]))
            a = a or error(call(self.theirs, path, body, tokens[self.theirs, user]))
            self.assertEqual(a, error(call(self.ours, path, body, tokens[self.ours, user])),
                             (user, path, body))
            denied += a == "permission denied"
        self.assertTrue(self.count // 10 < denied < self.count * 7 // 10, denied)
        everything = {"key": b64("\0"), "range_end": b64("\0")}
        self.assertEqual(*[call(s, "/kv/range", everything, tokens[s, "root"])[1].get("kvs")
                           for s in servers])


if __name__ == "__main__":
    unittest.main()
