"""The checks of decree-consul, as today's clients of Consul register them."""

import pathlib
import shutil
import struct
import subprocess
import tempfile

import machine
from certificates import Authority
from cluster import until
from consul_gateway_lab import REGISTER, Lab, answer_http, serving
from gateway_process import LIMIT_S, Backend, ConsulGateway


class Redirects(Backend.Handler):
    """/302/URL redirects to URL."""

    def do_GET(self):
        status, _, location = self.path[1:].partition("/")
        if not status.isdigit():
            return super().do_GET()
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(int(status))
        self.send_header("Location", location or self.path)
        return self.end_headers()

    do_POST = do_GET


def answer_grpc(s):
    """The health service: "up" is SERVING, "mute" gets no answer, and any other name is NOT_SERVING."""
    def frame(kind, flags, body):
        return struct.pack("!I", len(body))[1:] + struct.pack("!BBI", kind, flags, kind != 4) + body

    def header(name, value):
        return bytes([0, len(name), *name, len(value), *value])

    s.sendall(frame(4, 0, b""))
    with s.makefile("rb") as f:
        f.read(24)
        while len(head := f.read(9)) == 9:
            body = f.read(int.from_bytes(head[:3]))
            if head[3] == 0 and not body.endswith(b"mute"):
                s.sendall(frame(1, 4, header(b":status", b"200") + header(b"content-type", b"application/grpc")) +
                          frame(0, 0, b"\0\0\0\0\2\x08" + (b"\1" if body.endswith(b"up") else b"\2")) +
                          frame(1, 5, header(b"grpc-status", b"0")))


class Checks(Lab):
    def results(self, *checks, gateway=None, **service):
        """The first status and output of each check."""
        g = gateway or self.g
        g.put("agent/service/deregister/s")
        g.put(REGISTER, {"Name": "s", **service, "Checks": [{"Interval": "1h", **check} for check in checks]})
        until(LIMIT_S, "all results", lambda: all(c["Output"] for c in g.get("agent/checks").values()), 0.05)
        return [(c["Status"], c["Output"]) for _, c in sorted(g.get("agent/checks").items())]

    def backend(self, address="127.0.0.1"):
        backend = self.enterContext(Backend(address))
        backend.RequestHandlerClass = Redirects
        return backend, f"http://{address}:{backend.port}"

    def authority(self, name="ca"):
        return Authority(self.enterContext(tempfile.TemporaryDirectory()), name)

    def test_redirects_are_followed_among_the_allowed_hosts(self):
        _, url = self.backend()
        for check, status, text in (
                ({"HTTP": f"{url}/301//302//health"}, "passing", "200 Output: 127.0.0.1"),
                ({"HTTP": f"{url}/302//health", "DisableRedirects": True}, "critical", ": 302"),
                ({"HTTP": f"{url}/302"}, "critical", "stopped after 10 redirects"),
                ({"HTTP": f"{url}/302/ftp://127.0.0.1/"}, "critical", "no HTTP URL"),
                # An alias of this host that the gateway does not know as its own.
                ({"HTTP": f"{url}/302/http://other.localhost:1/"}, "critical", "may not aim")):
            (found, output), = self.results(check)
            self.assertEqual((found, text in output), (status, True), output)

    def test_a_redirect_to_the_address_of_the_service_shows_no_answer(self):
        backend, url = self.backend()
        (status, output), = self.results({"HTTP": f"{url}/302/http://app.localhost:{backend.port}/"}, Address="app.localhost")
        self.assertEqual((status, output[-5:]), ("passing", ": 200"))

    def test_a_redirect_treats_body_and_credentials_as_go_does(self):
        (first, url), (second, other) = self.backend(), self.backend("127.0.0.2")
        post = {"Method": "POST", "Body": "ping", "Header": {"Authorization": ["secret"], "X-A": ["b"]}}
        for backend, target, wanted in ((first, "307//", ("POST", b"ping", "secret", "b")),
                                        (second, f"303/{other}/", ("GET", b"", None, "b"))):
            self.results({"HTTP": f"{url}/{target}", **post})
            method, headers, body = backend.last
            self.assertEqual((method, body, headers["Authorization"], headers["X-A"]), wanted)

    def test_an_empty_body_and_an_empty_header_are_sent(self):
        backend, url = self.backend()
        self.results({"HTTP": url, "Method": "POST", "Header": {"X-Empty": [""]}})
        self.assertEqual([backend.last[1][name] for name in ("Content-Length", "X-Empty")], ["0", ""])

    def test_the_timeout_is_the_only_limit_of_a_handshake(self):
        port = self.enterContext(serving(answer_http, self.authority().issue("s", "DNS:s.test"), pause_s=2.5))
        check = {"HTTP": f"https://127.0.0.1:{port}/", "TLSSkipVerify": True}
        self.assertEqual([status for status, _ in self.results({**check, "Timeout": "1m"}, {**check, "Timeout": "100ms"})],
                         ["passing", "critical"])

    def test_grpc(self):
        plain = self.enterContext(serving(answer_grpc))
        secure = self.enterContext(serving(answer_grpc, self.authority().issue("s", "DNS:s.test")))
        rows = (({"GRPC": self.member.url.removeprefix("http://")}, "passing", "SERVING"),
                ({"GRPC": f":{plain}/up"}, "passing", "SERVING"),
                ({"GRPC": f"127.0.0.1:{plain}/down"}, "critical", "NOT_SERVING"),
                ({"GRPC": f"127.0.0.1:{plain}/mute", "Timeout": "200ms"}, "critical", "in time"),
                ({"GRPC": f"127.0.0.1:{self.enterContext(serving(answer_http))}"}, "critical", "gRPC check"),
                ({"GRPC": f"127.0.0.1:{secure}/up", "GRPCUseTLS": True, "TLSSkipVerify": True}, "passing", "SERVING"),
                ({"GRPC": f"127.0.0.1:{secure}/up", "GRPCUseTLS": True}, "critical", "known CA"))
        for (check, status, text), (found, output) in zip(rows, self.results(*(row[0] for row in rows))):
            self.assertEqual((found, text in output), (status, True), (check, output))

    @machine.needs("mounts")
    def test_a_ca_of_the_host_counts_in_its_bundle_and_in_its_directory(self):
        certs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        cas = [self.authority(name) for name in ("bundle", "directory", "unknown")]
        shutil.copy(f"{cas[0].path}.crt", certs / "ca-certificates.crt")
        name = subprocess.check_output(["openssl", "x509", "-hash", "-noout", "-in", f"{cas[1].path}.crt"], text=True)
        shutil.copy(f"{cas[1].path}.crt", certs / f"{name.strip()}.0")
        g = ConsulGateway(self.member.url, "--node=cas")
        command = g.command()
        g.command = lambda: ["unshare", "-m", "sh", "-c", 'mount --bind "$0" /etc/ssl/certs && exec "$@"', certs, *command]
        checks = []
        for ca in cas:
            certificate = ca.issue("s", "DNS:s.test")
            web, grpc = (self.enterContext(serving(answer, certificate)) for answer in (answer_http, answer_grpc))
            checks += [{"HTTP": f"https://127.0.0.1:{web}/", "TLSServerName": "s.test"},
                       {"GRPC": f"127.0.0.1:{grpc}/up", "GRPCUseTLS": True, "TLSServerName": "s.test"}]
        self.assertEqual([status for status, _ in self.results(*checks, gateway=self.enterContext(g))],
                         4 * ["passing"] + 2 * ["critical"])

    def test_failures_are_a_warning_first(self):
        backend, url = self.backend()
        check = {"HTTP": url, "Interval": "1s", "FailuresBeforeWarning": 1, "FailuresBeforeCritical": 9999}
        backend.status = 500
        self.assertEqual(self.results(check)[0][0], "critical")
        for backend.status, wanted, code in (200, "passing", 200), (500, "warning", 429):
            self.await_statuses("s", wanted)
            self.assertEqual(self.g.call("GET", "agent/health/service/name/s?format=text"), (code, wanted))
        self.assertIn("can't be higher", self.g.call("PUT", REGISTER, {
            "Name": "s", "Check": {**check, "FailuresBeforeCritical": 0}})[1])

    def test_tagged_addresses_come_back(self):
        tagged = {"public": {"Address": "fd00::1", "Port": 8}}
        self.g.put(REGISTER, {"Name": "tagged", "TaggedAddresses": tagged})
        self.assertEqual([self.g.get("agent/health/service/id/tagged")["Service"]["TaggedAddresses"],
                          self.g.get("health/service/tagged")[0]["Service"]["TaggedAddresses"],
                          self.g.get("catalog/service/tagged")[0]["ServiceTaggedAddresses"]], 3 * [tagged])
        self.assertIn("invalid tagged address", self.g.call("PUT", REGISTER, {
            "Name": "tagged", "TaggedAddresses": {"a": {"Address": "a b"}}})[1])
        self.assertEqual(self.g.call("GET", "agent/health/service/id/none")[0], 404)
