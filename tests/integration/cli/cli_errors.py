"""Error messages of decree: wrong arguments, no server, wrong servers. And the change to another
endpoint."""

import http.server
import json
import os
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest

from certificates import Authority
from cli_store import CliTest
from cluster import b64, decree, environment, free_ports, program


class HostileTexts(unittest.TestCase):
    def answered(self, command, status=200, **reply):
        """The output of a command whose server gives this reply to each call."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(json.dumps({"header": {"revision": "1"}, **reply}).encode())

        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            done = decree(*command.split(), "--timeout=30s",
                          endpoints=f"http://127.0.0.1:{server.server_port}")
            server.shutdown()
        return done.stdout + done.stderr

    def test_no_server_or_host_controls_the_terminal(self):
        text = "\x1b[2J"
        record = '{"host":"h"}\n' + json.dumps({"dest": text, "state": "down", "error": "a\n" * 99})
        for said in (
                self.answered("get a", 400, error=text, code=3),
                self.answered("user list", users=[text]),
                self.answered("member list", members=[{"name": text}]),
                self.answered("agent status", kvs=[{"key": b64("_decree/hosts/h"), "value": b64(record)}])):
            self.assertIn(r"\x1b[2J", said)
            self.assertNotIn(text, said)

    def test_a_name_with_broken_utf8_is_a_mistake_and_no_crash(self):
        for command in ("user get", "role add", "token revoke", "get a --user"):
            self.assertIn("must be text in UTF-8", self.answered(command + " a:\udcff"))

    def test_no_server_adds_a_command_to_a_token(self):
        self.assertIn("no address", self.answered("token create", endpoints="https://a:1;reboot"))

    def test_a_small_file_makes_no_huge_tree(self):
        done = decree("import", "/a/", "-", endpoints="http://127.0.0.1:1", stdin=None,
                      input=json.dumps({"x" * 50000: [1] * 2000}))
        self.assertIn("repeat a long name", done.stderr)


class WrongArguments(unittest.TestCase):
    def refused(self, wanted, *words, **more):
        done = decree(*words, **more)
        self.assertEqual((done.returncode, done.stdout), (2, ""), done.stderr)
        self.assertIn(wanted, done.stderr)

    def test_unknown_commands_and_flags_come_with_a_suggestion(self):
        self.refused('"gte" is not a command; did you mean "get"?', "gte", "/a")
        self.refused('did you mean "watch"?', "wathc")
        self.refused('"lease" is not a command; there is: lease grant', "lease")
        self.refused('there is: agent status, agent render', "agent", "sttaus")
        self.refused('see decree help', "zzzzzzz")
        self.refused("get does not know --prefx; did you mean --prefix?", "get", "--prefx", "/a")
        self.refused("did you mean --output?", "get", "-w", "json", "/a")
        self.refused("put does not know --prefix", "put", "--prefix", "/a", "1")
        self.refused("put -- in front of words that begin with a dash", "put", "/a", "-x1")
        self.refused("decree does not know --verbose", "--verbose")
        self.refused('did you mean "del"?', "rm", "/a")
        self.refused('did you mean "help join"?', "join")
        self.refused("not enough arguments: decree del KEY", "del", "--prefix")

    def test_values_of_flags(self):
        self.refused("--limit many: not a whole number", "get", "/a", "--limit", "many")
        self.refused("--rev -3: not a whole number", "get", "/a", "--rev", "-3")
        self.refused("--limit needs a value", "get", "/a", "--limit")
        self.refused("--prefix is a switch", "get", "/a", "--prefix=maybe")
        self.refused('"size" is none of key, version, create, modify, value', "get", "/a",
                     "--sort-by", "size")
        self.refused("--output: choose simple, table or json", "get", "/a", "-o", "yaml")
        self.refused('--timeout: "soon" is not a duration; write for example 500ms', "get", "/a",
                     "--timeout", "soon")
        self.refused('--timeout: "0" is outside 1ms to 24h', "get", "/a", "--timeout", "0")
        self.refused('--timeout: "5" has no unit; write 5ms, 5s', "get", "/a", "--timeout", "5")

    def test_arguments(self):
        self.refused("not enough arguments: decree put KEY [VALUE]", "put")
        self.refused("too many arguments: decree get KEY [RANGE_END]", "get", "a", "b", "c")
        self.refused("choose one of RANGE_END, --prefix and --from-key", "get", "a", "b",
                     "--prefix")
        self.refused("the key is empty", "get", "")
        self.refused("the key is empty", "put", "", "1")
        self.refused("there is no command behind --", "watch", "/a", "--")

    def test_no_error_quotes_a_secret(self):
        lines = [(words, "") for words in (
            "put /a my s3cret", "put /a -s3cret", "put /a --s3cret", "put /a -os3cret",
            "user add bob s3cret", "login bob s3cret", "get /a --password=s3cret",
            "get /a -ubob:s3cret", "--usr=bob:s3cret get /a",
            "get /a --endpoints https://bob:s3cret@host:1",
            "import --from-etcd https://bob:s3cret@host:1", "import --from-etcd bob:s3cret@host:1")]
        lines += [("txn", text) for text in (
            'value("/a") = my s3cret', 'ver("/a") = s3cret', "\nput /a my s3cret")]
        lines += [("import /a/ -", text) for text in (
            '{"a": "s3cret', "a: *s3cret", "a: !s3cret", "s3cret", "a: !!binary s3cret")]
        for words, text in lines:
            with self.subTest(words + text):
                done = decree(*words.split(), stdin=None, input=text)
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertNotIn("3cret", done.stdout + done.stderr)

    def test_endpoints(self):
        self.refused("it must begin with http://", "get", "/a", "--endpoints", "ftp://127.0.0.1:1")
        self.refused("it must end with a port", "get", "/a", "--endpoints", "http://127.0.0.1")
        self.refused("the path of a socket must be absolute", "get", "/a", endpoints="unix://run/x")

    def test_help_names_every_command_and_the_exit_codes(self):
        text = decree("help").stdout
        for word in ("put", "lease keep-alive", "agent status", "Exit codes", "--endpoints"):
            self.assertIn(word, text)
        for words in (["help", "watch"], ["watch", "--help"], ["watch", "-h"]):
            done = decree(*words)
            self.assertEqual(done.returncode, 0)
            self.assertIn("DECREE_WATCH_KEY", done.stdout)
        self.assertIn("lease grant TTL", decree("help", "lease", "grant").stdout)
        self.assertEqual(decree("--help").stdout, text)
        self.assertEqual(decree("help", "nothing").returncode, 2)
        self.assertEqual(decree().returncode, 2)

    def test_version(self):
        self.assertRegex(decree("version").stdout, r"^decree \d+\.\d+\.\d+\n$")


class NoServer(unittest.TestCase):
    def test_connection_refused_says_what_to_do(self):
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        done = decree("get", "/a", endpoints=url)
        self.assertEqual(done.returncode, 3)
        self.assertIn(f"no decreed answers at {url}: Connection refused; is it running? "
                      "Start decreed, name it with --endpoints, or run decree login", done.stderr)

    def test_every_endpoint_is_named_with_its_reason(self):
        a, b = free_ports(2)
        done = decree("put", "/a", "1", endpoints=f"127.0.0.1:{a},unix:///nonexistent/s")
        self.assertEqual(done.returncode, 3)
        self.assertIn("none of the endpoints can serve this", done.stderr)
        self.assertIn(f"127.0.0.1:{a}: Connection refused", done.stderr)
        self.assertIn("unix:///nonexistent/s: No such file or directory", done.stderr)
        self.assertNotIn(str(b), done.stderr)

    def test_a_silent_server_is_given_up_after_the_timeout(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            url = f"http://127.0.0.1:{silent.getsockname()[1]}"
            done = decree("get", "/a", "--timeout", "300ms", endpoints=url)
            self.assertEqual(done.returncode, 3)
            self.assertIn("no answer in time", done.stderr)

    def test_another_program_on_the_port_is_named(self):
        with socket.create_server(("127.0.0.1", 0)) as other:
            def answer():
                connection, _ = other.accept()
                with connection:
                    connection.recv(65536)
                    connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello")
            thread = threading.Thread(target=answer)
            thread.start()
            done = decree("get", "/a", endpoints=f"http://127.0.0.1:{other.getsockname()[1]}")
            thread.join()
            self.assertEqual(done.returncode, 4)
            self.assertIn("is that a decreed or etcd client address?", done.stderr)

    def test_a_busy_member_is_asked_again_unless_it_may_have_written(self):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                status, reply = replies.pop(0)
                self.send_response_only(status)
                self.end_headers()
                self.wfile.write(json.dumps(reply).encode())

        busy, written = (429, {"error": "etcdserver: too many requests", "code": 8}), (200, {"header": {"revision": "2"}})
        unsure = 503, {"error": "etcdserver: request timed out", "code": 14}
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            for replies, left in ([busy, busy, written], []), ([busy, unsure, written], [written]):
                done = decree("put", "/a", "1", endpoints=f"http://127.0.0.1:{server.server_port}")
                self.assertEqual((replies, done.returncode == 0), (left, not left), done.stderr)
            server.shutdown()

    def test_a_write_is_never_sent_twice(self):
        seen = []
        with socket.create_server(("127.0.0.1", 0)) as first, \
                socket.create_server(("127.0.0.1", 0)) as second:
            second.settimeout(1)

            def drop():
                with first.accept()[0] as probe:  # the read that chooses the member
                    while not probe.recv(65536).endswith(b"}"):
                        pass
                    probe.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n{}")
                connection, _ = first.accept()
                seen.append(connection.recv(65536))
                connection.close()
            thread = threading.Thread(target=drop)
            thread.start()
            urls = ",".join(f"http://127.0.0.1:{s.getsockname()[1]}" for s in (first, second))
            done = decree("put", "/a", "1", endpoints=urls)
            thread.join()
            self.assertIn(b"/v3/kv/put", seen[0])
            self.assertEqual(done.returncode, 3)
            self.assertIn("the write may have been done all the same", done.stderr)
            with self.assertRaises(TimeoutError):
                second.accept()

    def test_a_write_on_a_kept_connection_stays_unsure_if_the_next_handshake_fails(self):
        ca = Authority(self.enterContext(tempfile.TemporaryDirectory()), "ca")
        valid, expired = ca.issue("valid", "IP:127.0.0.1"), ca.issue("expired", "IP:127.0.0.1", -7200, -3600)
        writes = []

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                if b64("the value").encode() in self.rfile.read(int(self.headers["Content-Length"])):
                    writes.append(self.path)
                    self.server.socket.context.load_cert_chain(f"{expired}.crt", f"{expired}.key")
                    self.close_connection = True
                else:
                    self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")

        def serve():
            server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.num_tickets = 0  # a resumed session shows no certificate
            context.load_cert_chain(f"{valid}.crt", f"{valid}.key")
            server.socket = context.wrap_socket(server.socket, server_side=True)
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            self.addCleanup(server.shutdown)
            return f"https://127.0.0.1:{server.server_port}"

        done = decree("put", "/a", "the value", "--wait", f"--cacert={ca.path}.crt", endpoints=f"{serve()},{serve()}")
        self.assertEqual((len(writes), done.returncode), (1, 3), done.stderr)
        self.assertIn("the write may have been done all the same", done.stderr)

    def test_agent_render_without_the_agent(self):
        with tempfile.TemporaryDirectory() as folder:
            alone = os.path.join(folder, "decree")
            with open(program("decree"), "rb") as source, open(alone, "wb") as copy:
                copy.write(source.read())
            os.chmod(alone, 0o755)
            done = subprocess.run([alone, "agent", "render", "--diff"], capture_output=True,
                                  text=True, env=environment(PATH=folder), check=False)
            self.assertEqual(done.returncode, 5)
            self.assertIn("cannot run decreed-agent", done.stderr)

            agent = os.path.join(folder, "decreed-agent")
            with open(agent, "w", encoding="ascii") as f:
                f.write('#!/bin/sh\necho "$@"\nexit 1\n')
            os.chmod(agent, 0o755)
            done = subprocess.run([alone, "--endpoints", "unix:///x", "agent", "render", "--diff",
                                   "a"],
                                  capture_output=True, text=True, env=environment(), check=False)
            self.assertEqual((done.returncode, done.stdout),
                             (1, "--render --endpoints=unix:///x --diff a\n"))


class Failover(CliTest):
    def test_reads_and_writes_go_to_the_next_endpoint(self):
        dead = f"http://127.0.0.1:{free_ports(1)[0]}"
        both = f"{dead},{self.store.endpoints()}"
        self.assertEqual(self.ok("put", "/f", "1", endpoints=both), "OK\n")
        self.assertEqual(self.ok("get", "/f", endpoints=both), "/f\n1\n")

    def test_debug_shows_requests_and_replies(self):
        done = self.decree("get", "/f", "--debug")
        self.assertIn("> POST", done.err)
        self.assertIn("/v3/kv/range", done.err)


if __name__ == "__main__":
    unittest.main()
