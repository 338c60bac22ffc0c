"""A client of the v2 API that shows the bytes of each answer."""

import http.client
import json
import urllib.parse

from cluster import b64


class V2:
    def __init__(self, member, login=None, **headers):
        self.member, self.headers = member, headers
        if login:
            headers["Authorization"] = "Basic " + b64(login)
        self.connection = http.client.HTTPConnection(member.host, member.client_port, timeout=60)

    def __del__(self):
        self.connection.close()

    def send(self, verb, path, body=None, kind="application/json"):
        self.connection.request(verb, path, body, {"Content-Type": kind, **self.headers})
        return self.connection.getresponse()

    def call(self, verb, path, **body):
        """Returns the status and the JSON of the answer."""
        response = self.send(verb, path, json.dumps(body) if body else None)
        text = response.read().decode()
        return response.status, json.loads(text) if text.startswith("{") else text

    def open(self, verb, key, **fields):
        path, form = "/v2/keys" + urllib.parse.quote(key), urllib.parse.urlencode(fields)
        if verb in ("PUT", "POST"):
            return self.send(verb, path, form, "application/x-www-form-urlencoded")
        return self.send(verb, f"{path}?{form}")

    def key(self, verb, key, **fields):
        return json.load(self.open(verb, key, **fields))

    def code(self, verb, key, **fields):
        """The error code, or 0."""
        return self.key(verb, key, **fields).get("errorCode", 0)

    def wait(self, key, **fields):
        """Begins a wait on another connection. Returns an iterator of its events."""
        def events(_client, response):
            yield from map(json.loads, response)
        client = V2(self.member, **self.headers)
        return events(client, client.open("GET", key, wait=True, **fields))
