"""`decree page`, and a client without a browser."""

import contextlib
import http.client
import json
import signal
import subprocess
import urllib.parse

from cluster import b64, end_process, environment, program, unb64


class LocalPage:
    """Use it as a context."""

    def __init__(self, *words, env=None):
        self.process = subprocess.Popen([program("decree"), "page", *words], env=env or environment(), text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.link = self.process.stdout.readline().strip()
        self.port, self.token = urllib.parse.urlsplit(self.link).port, self.link.partition("#login=")[2]
        self.session = ""

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        with self.process:
            end_process(self.process, signal.SIGINT)
        assert failure or self.process.returncode == 0

    def post(self, path, body, **headers):
        """Returns the status and the text."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, 60)) as connection:
            connection.request("POST", path, json.dumps(body), {"Authorization": self.session, **headers})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def log_in(self):
        self.session = json.loads(self.post("/v3/auth/authenticate", {"password": self.token})[1])["token"]

    def read(self, key, end=""):
        reply = json.loads(self.post("/v3/kv/range", {"key": b64(key), "range_end": b64(end)})[1])
        return {unb64(kv["key"]).decode(): unb64(kv.get("value", "")) for kv in reply.get("kvs", [])}
