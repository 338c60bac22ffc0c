"""Clients with TLS: which certificates each listener accepts, what other clients are told, and what
happens when the files change."""

import contextlib
import ctypes
import hmac
import http.client
import json
import os
import select
import shutil
import signal
import socket
import ssl
import subprocess
import time
import unittest
from pathlib import Path

import api_server
from certificates import Authority, costly_handshake, moment
from cluster import Cluster, b64, decree, environment, etcdctl, program, until
from api_tls_lab import HERE, Lab, TlsMember

# Each certificate, and what decree says about it. None: the store accepts it.
CERTIFICATES = {
    None: "the server accepts only clients with a certificate: give --cert and --key",
    "stranger": "the server does not trust the CA that signed the certificate of --cert",
    "expired": "the certificate of --cert has expired",
    "revoked": "the certificate of --cert is revoked",
    "misnamed": "the server refuses the certificate of --cert, perhaps for the host names in it",
    "client": None,
}


def sealed(secret, sequence, inner):
    """A record of TLS_AES_256_GCM_SHA384. inner: the content and its type."""
    def expand(label, n):
        return hmac.digest(secret, bytes([0, n, len(label)]) + label + b"\0\1", "sha384")[:n]

    c, n = ctypes.CDLL("libcrypto.so.3"), ctypes.byref(ctypes.c_int())
    c.EVP_CIPHER_CTX_new.restype = c.EVP_aes_256_gcm.restype = ctypes.POINTER(ctypes.c_char)
    nonce = (int.from_bytes(expand(b"tls13 iv", 12), "big") ^ sequence).to_bytes(12, "big")
    head = b"\x17\3\3" + (len(inner) + 16).to_bytes(2, "big")
    body, tag = ctypes.create_string_buffer(len(inner)), ctypes.create_string_buffer(16)
    x = c.EVP_CIPHER_CTX_new()
    c.EVP_EncryptInit(x, c.EVP_aes_256_gcm(), expand(b"tls13 key", 32), nonce)
    c.EVP_EncryptUpdate(x, None, n, head, len(head))
    c.EVP_EncryptUpdate(x, body, n, inner, len(inner))
    c.EVP_EncryptFinal(x, tag, n)
    c.EVP_CIPHER_CTX_ctrl(x, 0x10, 16, tag)  # EVP_CTRL_AEAD_GET_TAG
    c.EVP_CIPHER_CTX_free(x)
    return head + body.raw + tag.raw


class Matrix(unittest.TestCase):
    """Each listener with each certificate, by real clients."""

    def grpc(self, lab, cert):
        return etcdctl(lab.member.tls_url, *lab.files(cert), "--command-timeout=2s", "put", "a",
                       "1").returncode == 0

    def curl(self, lab, cert, port, *words):
        done = subprocess.run(["curl", "-sSf", "--max-time", "5", *lab.files(cert), *words[1:],
                               f"https://127.0.0.1:{port}{words[0]}"],
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=environment(),
                              check=False)
        return done.returncode == 0

    def json(self, lab, cert):
        return self.curl(lab, cert, lab.member.tls_port, "/v3/kv/range", "-d", '{"key": "YQ=="}')

    def metrics(self, lab, cert):
        return self.curl(lab, cert, lab.member.metrics_port, "/metrics")

    def websocket(self, lab, cert):
        try:
            lab.watch(cert).close()
        except (OSError, IndexError):  # the connection ends without an answer
            return False
        return True

    def test_only_the_right_certificate_opens_a_listener(self):
        with Lab() as lab:
            Authority(lab.cluster.folder, "other").issue("stranger", "DNS:client.lab")
            lab.ca.issue("expired", "DNS:client.lab", -7200, -3600)
            lab.ca.issue("misnamed", "DNS:client.example")
            lab.ca.issue("revoked", "DNS:client.lab")
            lab.ca.revoke("revoked")
            lab.cluster.start()
            for cert, reason in CERTIFICATES.items():
                for client in self.grpc, self.json, self.websocket, self.metrics:
                    with self.subTest(certificate=cert, client=client.__name__):
                        self.assertEqual(client(lab, cert), reason is None)
                with self.subTest(certificate=cert, client="decree"):
                    done = lab.decree("put", "a", "2", cert=cert)
                    self.assertEqual(done.returncode, 3 if reason else 0, done.stderr)
                    self.assertIn(reason or "", done.stderr)
                    self.assertNotIn("may have been done", done.stderr)

    def test_a_certificate_for_servers_and_an_expired_crl_open_nothing(self):
        with Lab() as lab:
            for usage in "serverAuth", "clientAuth":
                lab.ca.issue(usage, "DNS:client.lab", usage=usage)
            lab.cluster.start()
            self.assertFalse(self.json(lab, "serverAuth"))
            self.assertTrue(self.json(lab, "clientAuth"))
            lab.ca.list_revoked("-crl_lastupdate", moment(-7200), "-crl_nextupdate", moment(-3600))
            lab.member.process.send_signal(signal.SIGHUP)
            until(20, "the client is refused", lambda: not self.json(lab, "clientAuth"))

    def test_the_ca_is_rotated_without_a_restart(self):
        with Lab() as lab:
            def trust(*names):
                for suffix in "crt", "crl":
                    Path(lab.path(f"all.{suffix}")).write_bytes(
                        b"".join(Path(lab.path(f"{name}.{suffix}")).read_bytes() for name in names))

            Authority(lab.cluster.folder, "next").issue("new", "DNS:client.lab")
            lab.cluster.options = [word.replace("/ca.", "/all.") for word in lab.cluster.options]
            trust("ca")
            lab.cluster.start()
            for names in ["ca"], ["ca", "next"], ["next"]:
                trust(*names)
                lab.member.process.send_signal(signal.SIGHUP)
                until(20, f"only {names} count", lambda: self.json(lab, "client") == ("ca" in names)
                      and self.json(lab, "new") == ("next" in names))

    def test_monitors_need_no_certificate_on_their_own_listener(self):
        with Lab() as lab:
            port = lab.member.metrics_port
            lab.member.start(arguments=[*lab.member.arguments()[:-1], f"http://127.0.0.1:{port}"])
            lab.cluster.wait_leader()
            for page in "/health", "/metrics":
                until(20, page, lambda: api_server.call(port, "GET", page)[0] == 200)
            self.assertGreater(api_server.call(port, "POST", "/v3/kv/range", '{"key": "YQ=="}')[0], 400)

    def test_no_session_is_resumed(self):
        """A resumed session would escape the list of revoked certificates."""
        with Lab() as lab:
            lab.cluster.start()
            for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
                context, before = lab.context(), None
                context.maximum_version = version
                for _ in range(2):
                    plain = socket.create_connection(("127.0.0.1", lab.member.tls_port), 20)
                    with context.wrap_socket(plain, server_hostname="127.0.0.1",
                                             session=before) as tls:
                        tls.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
                        self.assertIn(b"200 OK", tls.recv(100))
                        self.assertFalse(tls.session_reused)
                        before = tls.session

    def test_a_handshake_has_a_time_limit(self):
        with Lab() as lab:
            lab.cluster.start()
            with socket.create_connection(("127.0.0.1", lab.member.tls_port), 1) as slow:
                begin = time.monotonic()
                with contextlib.suppress(ConnectionError):  # single bytes do not extend the limit
                    for byte in b"\x16\x03\x01\x02\x00\x01" + bytes(30):
                        slow.sendall(bytes([byte]))
                        with contextlib.suppress(TimeoutError):
                            self.assertEqual(slow.recv(1), b"")
                            break
                self.assertLess(time.monotonic() - begin, 20)


class Clients(unittest.TestCase):
    def test_decree_says_what_is_wrong_with_the_server(self):
        with Lab() as lab:
            Authority(lab.cluster.folder, "other")
            lab.ca.issue("server", "DNS:elsewhere.lab")
            lab.cluster.start()
            done = lab.decree("get", "a", ca="other")
            self.assertIn("not signed by a known CA: name the CA with --cacert", done.stderr)
            done = lab.decree("get", "a")
            self.assertIn("is not valid for this host name or address", done.stderr)
            done = decree("get", "a", "--cert", lab.path("client.crt"))
            self.assertIn("give --cert and --key", done.stderr)
            done = decree("get", "a", "--cacert", "/nonexistent/ca.crt")
            self.assertIn("cannot read /nonexistent/ca.crt: No such file", done.stderr)

    def test_the_wrong_scheme_is_explained(self):
        with Lab() as lab:
            lab.cluster.start()
            plain = http.client.HTTPConnection("127.0.0.1", lab.member.tls_port, timeout=5)
            plain.request("GET", "/version")
            answer = plain.getresponse()
            self.assertEqual(answer.status, 400)
            self.assertIn(b"use https://", answer.read())
            plain.close()
            self.assertIn("it needs an https:// URL peer=127.0.0.1", lab.member.log())
            done = decree("get", "a", endpoints=f"https://127.0.0.1:{lab.member.client_port}")
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("it needs an http:// URL peer=127.0.0.1", lab.member.log())

    def test_large_replies_and_requests_pass_whole(self):
        with Lab() as lab:
            lab.cluster.start()
            value = os.urandom(500_000).hex()
            tls = http.client.HTTPSConnection("127.0.0.1", lab.member.tls_port, timeout=20,
                                              context=lab.context())
            for i in range(8):
                tls.request("POST", "/v3/kv/put",
                            json.dumps({"key": b64(f"k{i}"), "value": b64(value)}))
                self.assertEqual(tls.getresponse().read()[:10], b'{"header":')
            tls.request("POST", "/v3/kv/range", json.dumps({"key": b64("k"), "range_end": b64("l")}))
            kvs = json.loads(tls.getresponse().read())["kvs"]
            self.assertEqual([kv["value"] for kv in kvs], [b64(value)] * 8)
            tls.close()
            done = etcdctl(lab.member.tls_url, *lab.files("client"), "get", "--prefix", "k",
                           "--print-value-only")
            self.assertEqual(done.stdout.split(), [value] * 8)

    def test_tiny_records_do_not_hold_up_the_loop(self):
        """A hundred thousand records of one byte arrive at once, and take many iterations."""
        with Lab() as lab:
            lab.cluster.start()
            received, out = ssl.MemoryBIO(), ssl.MemoryBIO()
            tls = lab.context().wrap_bio(received, out, server_hostname="127.0.0.1")
            with socket.create_connection(("127.0.0.1", lab.member.tls_port), 30) as wire:
                while tls.version() is None or out.pending:
                    with contextlib.suppress(ssl.SSLWantReadError):
                        tls.do_handshake()
                    wire.sendall(out.read())
                    if tls.version() is None:
                        received.write(wire.recv(1 << 16))
                body = b'{"key": "YQ=="}'.rjust(100_000)
                tls.write(b"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                          b"Content-Length: %d\r\n\r\n" % len(body))
                for i in range(len(body)):
                    tls.write(body[i:i + 1])
                turns = "decree_loop_turn_seconds_count"
                before = lab.member.metrics()[turns]
                wire.sendall(out.read())
                received.write(wire.recv(1 << 16))
                self.assertIn(b" 200 OK", tls.read(1000))
                self.assertGreater(lab.member.metrics()[turns] - before, 8)  # 2.3 MB, at READ_TURN_BYTES each

    def test_half_a_key_update_while_a_reply_is_due(self):
        for cert in "client", None:
            with self.subTest(cert), Lab() as lab:
                if not cert:
                    del lab.cluster.options[4:]  # only the member's certificate and key stay
                lab.cluster.start()
                context = lab.context(cert)
                context.keylog_filename = lab.path("keys")
                plain = socket.create_connection(("127.0.0.1", lab.member.tls_port), 20)
                with context.wrap_socket(plain, server_hostname="127.0.0.1") as s:
                    self.assertEqual(s.cipher()[0], "TLS_AES_256_GCM_SHA384")
                    words = Path(lab.path("keys")).read_text("ascii").split()
                    secret = bytes.fromhex(words[words.index("CLIENT_TRAFFIC_SECRET_0") + 2])
                    os.write(s.fileno(), sealed(secret, 0, b"GET /version HTTP/1.1\r\nHost: x\r\n\r\n\x17") +
                             sealed(secret, 1, b"\x18\0\0\1\x16"))  # without its last byte
                    self.assertEqual(s.recv(12), b"")  # OpenSSL writes nothing within a message
                self.assertTrue(lab.member.serves())

    def test_many_clients_at_once_are_all_served(self):
        """Their first messages arrive together, so most handshakes have to wait for their turn."""
        with Lab() as lab, contextlib.ExitStack() as stack:
            lab.cluster.start()
            clients, context = [], lab.context()
            context.set_ecdh_curve("prime256v1")  # a host may prefer P-384, which takes seconds here
            for _ in range(50):  # even a busy machine ends so many handshakes within their 10 s
                plain = socket.create_connection(("127.0.0.1", lab.member.tls_port), 20)
                clients.append(stack.enter_context(context.wrap_socket(
                    plain, server_hostname="127.0.0.1", do_handshake_on_connect=False)))
            lab.member.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, lab.member.process.pid, os.WSTOPPED)
            for client in clients:
                client.setblocking(False)
                self.assertRaises(ssl.SSLWantReadError, client.do_handshake)
            lab.member.process.send_signal(signal.SIGCONT)
            for client in clients:
                client.settimeout(20)
                client.do_handshake()
                client.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            for client in clients:
                self.assertIn(b"200 OK", client.recv(100))

    def test_costly_handshakes_of_one_address_let_another_go_first(self):
        with Lab() as lab, contextlib.ExitStack() as stack:
            lab.cluster.start()
            address, context = ("127.0.0.1", lab.member.tls_port), lab.context()
            hello, chain = costly_handshake(lab.ca, 8000)  # one read
            strangers = [stack.enter_context(socket.create_connection(address, 20, ("127.0.0.66", 0)))
                         for _ in range(200)]
            for stranger in strangers:
                stranger.sendall(hello)
            for stranger in strangers:
                self.assertEqual(stranger.recv(1 << 16)[0], 0x16)
            for stranger in strangers:
                stranger.sendall(chain)
            with context.wrap_socket(socket.create_connection(address, 20), server_hostname="127.0.0.1") as client:
                client.sendall(b"GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
                self.assertIn(b"200 OK", client.recv(100))
            self.assertLess(len(select.select(strangers, [], [], 0)[0]), 150)  # those that were refused

    def test_clients_that_give_up_while_they_wait_cost_no_signature(self):
        with Lab() as lab, contextlib.ExitStack() as stack:
            lab.cluster.start()
            output, answered = ssl.MemoryBIO(), 0
            tls = lab.context().wrap_bio(ssl.MemoryBIO(), output, server_hostname="127.0.0.1")
            self.assertRaises(ssl.SSLWantReadError, tls.do_handshake)
            hello = output.read()
            clients = [stack.enter_context(socket.create_connection(("127.0.0.1", lab.member.tls_port), 20))
                       for _ in range(100)]
            until(20, "all are accepted", lambda: lab.member.metrics()["decree_api_connections"] > 100)
            lab.member.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, lab.member.process.pid, os.WSTOPPED)
            for client in clients:
                client.sendall(hello)
                client.shutdown(socket.SHUT_WR)
            lab.member.process.send_signal(signal.SIGCONT)
            for client in clients:
                with contextlib.suppress(ConnectionResetError):
                    answered += len(client.recv(1))
            self.assertLess(answered, 50)

    def test_commands_with_streams_and_the_agent(self):
        with Lab() as lab:
            lab.cluster.start()
            lab.cluster.wait_published()
            self.assertEqual(lab.decree("put", "/app/motd", "hello").returncode, 0)
            self.assertIn("hello", lab.decree("get", "/app/motd").stdout)
            self.assertIn("ok", lab.decree("status").stdout)
            done = lab.decree("snapshot", "save", lab.path("backup"))
            self.assertEqual(done.returncode, 0, done.stderr)
            os.makedirs(lab.path("conf/conf.d"))
            os.makedirs(lab.path("conf/templates"))
            with open(lab.path("conf/conf.d/motd.conf"), "w", encoding="ascii") as f:
                f.write(f"[file motd]\nsrc = motd.tmpl\ndest = {lab.path('motd')}\nkeys = /app\n")
            with open(lab.path("conf/templates/motd.tmpl"), "w", encoding="ascii") as f:
                f.write('{{getv "/app/motd"}}')
            done = subprocess.run(
                [program("decreed-agent"), "--once", "--endpoints", lab.member.tls_url,
                 "--conf-dir", lab.path("conf"), "--state-dir", lab.path("state"),
                 *lab.files("client")], env=environment(), stdin=subprocess.DEVNULL,
                capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            with open(lab.path("motd"), encoding="ascii") as f:
                self.assertEqual(f.read(), "hello")

    def test_a_certificate_without_a_ca(self):
        """--auto-tls; the certificate outlasts a restart, so clients may keep their copy."""
        with Cluster(1, ["--auto-tls"], member=TlsMember) as cluster:
            member = cluster.members[0]
            for _ in "founds", "starts again":
                cluster.start()
                copy = os.path.join(cluster.folder, "copy.crt")
                if not os.path.exists(copy):
                    shutil.copy(os.path.join(member.data_dir, "auto-tls.crt"), copy)
                for host in "127.0.0.1", "localhost":
                    url = f"https://{host}:{member.tls_port}"
                    done = decree("put", "a", "1", "--cacert", copy, endpoints=url)
                    self.assertEqual(done.returncode, 0, done.stderr)
                    done = etcdctl(url, "--cacert", copy, "get", "a")
                    self.assertEqual(done.stdout, "a\n1\n", done.stderr)
                self.assertEqual(member.stop(), 0)


class ChangedFiles(unittest.TestCase):
    def serial(self, lab):
        address = ("127.0.0.1", lab.member.tls_port)
        with lab.context().wrap_socket(socket.create_connection(address, 5),
                                       server_hostname="127.0.0.1") as s:
            return s.getpeercert()["serialNumber"]

    def event(self, lab, watch, value):
        lab.member.call("/v3/kv/put", {"key": b64("a"), "value": b64(value)})
        return watch.message()["result"]["events"][0]["kv"]["value"] == b64(value)

    def test_new_files_count_while_streams_go_on(self):
        with Lab() as lab:
            lab.cluster.start()
            watch, before = lab.watch(), self.serial(lab)
            lab.ca.issue("server", HERE)
            until(20, "the new certificate is used", lambda: self.serial(lab) != before)
            self.assertTrue(self.event(lab, watch, "1"))

            before = self.serial(lab)
            with open(lab.path("server.crt"), "w", encoding="ascii") as f:
                f.write("broken")
            lab.member.process.send_signal(signal.SIGHUP)
            complaint = "keeps the previous certificates"
            until(20, "it complains", lambda: complaint in lab.member.log())
            self.assertEqual(self.serial(lab), before)
            lab.ca.issue("server", HERE)
            until(20, "the corrected certificate is used", lambda: self.serial(lab) != before)
            self.assertEqual(lab.member.log().count(f"{complaint}: cannot use the certificate"), 1)
            self.assertTrue(self.event(lab, watch, "2"))
            watch.close()

    def test_the_chain_of_a_client_is_still_known_after_new_files(self):
        with Lab() as lab:
            between = Authority(lab.cluster.folder, "between", parent=lab.ca)
            between.issue("far", "DNS:other.lab")
            for name, more in ("far.crt", "between.crt"), ("ca.crl", "between.crl"):
                with open(lab.path(name), "ab") as f:
                    f.write(Path(lab.path(more)).read_bytes())
            lab.cluster.start()
            watch, before = lab.watch("far"), self.serial(lab)
            lab.ca.issue("server", HERE)
            lab.member.process.send_signal(signal.SIGHUP)
            until(20, "the new certificate is used", lambda: self.serial(lab) != before)
            self.assertTrue(self.event(lab, watch, "1"))
            watch.close()

    def test_a_revoked_certificate_ends_its_streams(self):
        with Lab() as lab:
            lab.ca.issue("second", "DNS:other.lab")
            lab.cluster.start()
            stays, ends = lab.watch(), lab.watch("second")
            lab.ca.revoke("second")
            lab.member.process.send_signal(signal.SIGHUP)
            self.assertFalse(ends.stream.read(1))
            self.assertIn("the client's certificate has expired or is revoked", lab.member.log())
            self.assertTrue(self.event(lab, stays, "1"))
            stays.close()
            ends.close()

    def test_a_member_warns_of_a_key_that_everybody_may_read(self):
        with Lab() as lab:
            for mode in 0o640, 0o644:
                os.chmod(lab.path("server.key"), mode)
                lab.cluster.start().stop()
                self.assertEqual("chmod o-r" in lab.member.log(), mode == 0o644)

    def test_a_member_warns_before_its_certificate_expires(self):
        with Lab() as lab:
            lab.ca.issue("server", HERE, end_s=5 * 3600 + 600)
            lab.cluster.start()
            until(20, "a warning", lambda: "expires soon" in lab.member.log())
            self.assertIn("by themselves hours=5\n", lab.member.log())

    def test_an_expired_certificate_ends_its_streams(self):
        with Lab() as lab:
            lab.cluster.start()
            lab.ca.issue("short", "DNS:other.lab", end_s=5)
            stays, ends = lab.watch(), lab.watch("short")
            self.assertFalse(ends.stream.read(1))
            self.assertTrue(self.event(lab, stays, "1"))
            stays.close()
            ends.close()


if __name__ == "__main__":
    unittest.main()
