"""decree-dns and decree-consul as processes beside a cluster, and other servers of these tests."""

import contextlib
import http.client
import http.server
import json
import pathlib
import socket
import subprocess
import sys
import tempfile
import threading

from cluster import end_process, environment, free_ports, program, until

sys.path.append("/usr/lib/python3/dist-packages")  # dnspython, also for another Python than Debian's
import dns.query
import dns.reversename
from cluster import b64

LIMIT_S = 60
DOMAIN = "site.internal"


def key_of(name):
    """The key of a name below DOMAIN."""
    return "/skydns/" + "/".join(reversed(f"{name}.{DOMAIN}".split(".")))


def query(port, name, kind="A", tcp=False, **more):
    send = dns.query.tcp if tcp else dns.query.udp
    return send(dns.message.make_query(name, kind, **more), "127.0.0.1", LIMIT_S, port,
                one_rr_per_rrset=True)


def request(port, method, path, body=None, headers=None):
    """Returns the status, the body and the headers."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, LIMIT_S)) as connection:
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body,
                           headers or {})
        reply = connection.getresponse()
        return reply.status, reply.read(), reply.headers


def listens(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def running(*words, **more):
    process = subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL,
                               **{"env": environment(), **more})
    try:
        yield process
    finally:
        end_process(process)


class Backend(http.server.ThreadingHTTPServer):
    """Answers with its address, and with the status in its member. Use it as a context."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.server.last = (self.command, self.headers, body)
            self.send_response(self.server.status)
            self.end_headers()
            self.wfile.write(self.server.server_address[0].encode())

        do_POST = do_GET

        def log_message(self, *_):
            pass

    def __init__(self, address="127.0.0.1", port=None):
        self.port, self.status, self.last = port or free_ports(1)[0], 200, None
        super().__init__((address, self.port), self.Handler)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def server_bind(self):  # without the lookup of its own name
        super(http.server.HTTPServer, self).server_bind()

    def handle_error(self, *_):  # checks close their connections early
        pass

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Gateway:
    """decree-dns. As a context it starts, waits for the store, and checks the exit code."""

    def __init__(self, endpoints, *options):
        self.directory = tempfile.TemporaryDirectory(prefix="decree-gateway-")
        self.path = pathlib.Path(self.directory.name)
        self.dns_port, self.metrics_port, self.port = free_ports(3)
        self.options = [*(["--endpoints", endpoints] if endpoints else []), *options]
        self.process = None

    def command(self):
        return [program("decree-dns"), f"--listen=127.0.0.1:{self.dns_port}"]

    def start(self, healthy=True):
        with open(self.path / "log", "ab") as log:
            self.process = subprocess.Popen(
                [*self.command(), f"--state-dir={self.path}/state",
                 f"--listen-metrics=127.0.0.1:{self.metrics_port}", *self.options],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment())
        until(LIMIT_S, "the gateway serves", lambda: self.process.poll() is not None or (
            listens(self.metrics_port) and (self.health() == "ok\n" or not healthy)))
        assert self.process.poll() is None, self.log()

    def stop(self):
        assert end_process(self.process) == 0, self.log()[-20000:]

    def kill9(self):
        self.process.kill()
        self.process.wait()
        self.process = None

    def __enter__(self):
        try:
            self.start()
        except AssertionError as failure:
            self.__exit__(failure)
            raise
        return self

    def __exit__(self, failure=None, *_):
        with self.directory:
            if failure is not None:
                print(self.log()[-4000:])
            if self.process is not None:
                self.stop()

    def log(self):
        return (self.path / "log").read_text(errors="replace")

    def health(self):
        return request(self.metrics_port, "GET", "/health")[1].decode()

    def metrics(self):
        lines = request(self.metrics_port, "GET", "/metrics")[1].decode().splitlines()
        return {line.split()[0]: int(line.split()[1]) for line in lines if line[0] != "#"}

    def lookup(self, name, kind="A"):
        """The sorted data of the answer, or the name of an error."""
        reply = query(self.dns_port, name, kind)
        return dns.rcode.to_text(reply.rcode()) if reply.rcode() else sorted(
            r[0].to_text() for r in reply.answer)

    def await_answer(self, name, wanted, kind="A"):
        until(LIMIT_S, f"{name} is {wanted}", lambda: self.lookup(name, kind) == wanted, 0.05)


class ConsulGateway(Gateway):
    """decree-consul."""

    def command(self):
        return [program("decree-consul"), f"--listen=127.0.0.1:{self.port}",
                f"--listen-dns=127.0.0.1:{self.dns_port}", "--address=127.0.0.1"]

    def call(self, method, path, body=None, token=None):
        status, text, _ = request(self.port, method, "/v1/" + path, body,
                                  token and {"X-Consul-Token": token})
        return status, text.decode(errors="replace")

    def put(self, path, body=None, token=None, method="PUT"):
        status, text = self.call(method, path, body, token)
        assert status == 200, f"{path}: {status} {text}"
        return json.loads(text or "null")

    def get(self, path, token=None):
        return self.put(path, None, token, "GET")


def put_all(member, records):
    items = list(records.items())
    for i in range(0, len(items), 100):
        member.call("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(key_of(name)), "value": b64(json.dumps(record))}}
            for name, record in items[i:i + 100]]})
