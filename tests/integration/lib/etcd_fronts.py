"""Web servers on the loopback that stand in the place of etcd, or before it."""

import contextlib
import http.client
import http.server
import json
import threading


@contextlib.contextmanager
def serve(handler, etcd=None):
    """Gives the URL."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.etcd = etcd
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


class NotFound(http.server.BaseHTTPRequestHandler):
    def body(self):
        return self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def do_POST(self):
        self.body()
        self.send_error(404)

    def log_message(self, *_):
        pass


class AnyUserStatus(NotFound):
    """Tells any user that authentication is on, as etcd 3.7 does. Passes the other calls in JSON on."""

    def do_POST(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            if self.path == "/v3/auth/status":
                self.body()
                self.answer(200, [json.dumps({"header": {}, "enabled": True}).encode()])
            else:
                self.pass_on()

    def pass_on(self):
        headers = {name: value for name, value in self.headers.items() if name.lower() == "authorization"}
        with contextlib.closing(http.client.HTTPConnection(self.server.etcd.removeprefix("http://"))) as etcd:
            etcd.request("POST", self.path, self.body(), headers)
            reply = etcd.getresponse()
            self.answer(reply.status, iter(reply.read1, b""))

    def answer(self, status, parts):
        self.send_response(status)
        self.end_headers()
        for part in parts:
            self.wfile.write(part)


class DeniedStatus(AnyUserStatus):
    """Denies the status of its member, as etcd 3.5.28 to 3.5.31 do for all users but root."""

    def do_POST(self):
        with contextlib.suppress(OSError, http.client.HTTPException):
            if self.path == "/v3/maintenance/status":
                self.body()
                denial = "etcdserver: permission denied"
                self.answer(403, [json.dumps({"error": denial, "code": 7, "message": denial}).encode()])
            else:
                self.pass_on()
