"""Fixtures that auth.py shares with other tests."""

import contextlib
import json

import api_server
from cluster import b64, connect

CHEAP = "--bcrypt-cost=4"


def call(member, path, body, token=None, prefix=""):
    """Returns (status, object) of a JSON call with a token."""
    headers = {"Content-Type": "application/json"}
    if token is not None:
        headers["Authorization"] = prefix + token
    status, _, text = api_server.call(member.client_port, "POST", "/v3" + path, json.dumps(body),
                                      headers)
    return status, json.loads(text.splitlines()[0])


def login(member, name, password):
    return call(member, "/auth/authenticate", {"name": name, "password": password})[1].get("token")


def secure(member):
    """Root, and the user u who may read and write the keys from "u" up to "v"."""
    for path, body in (
            ("/auth/user/add", {"name": "root", "password": "top"}),
            ("/auth/role/add", {"name": "root"}),
            ("/auth/user/grant", {"user": "root", "role": "root"}),
            ("/auth/user/add", {"name": "u", "password": "pw"}),
            ("/auth/role/add", {"name": "r"}),
            ("/auth/role/grant", {"name": "r", "perm": {
                "permType": "READWRITE", "key": b64("u"), "range_end": b64("v")}}),
            ("/auth/user/grant", {"user": "u", "role": "r"}),
            ("/auth/enable", {})):
        status, answer = call(member, path, body)
        assert status == 200, (path, answer)


class Watch(api_server.Stream):
    """A JSON watch with a token."""

    def __init__(self, member, key, token, **more):
        super().__init__(member.client_port, "/v3/watch", "", timeout=10)
        self.connection.close()
        self.connection.request("POST", "/v3/watch", json.dumps(
            {"create_request": {"key": b64(key), **more}}), {"Authorization": token})


def ask(port, line, body=None, tls=None, headers=None):
    """Status and text, on a new connection. The status is 0 without an answer."""
    with contextlib.closing(connect("127.0.0.1", port, 30, tls)) as c, contextlib.suppress(OSError):
        c.request(*line.split(), body, headers or {})
        response = c.getresponse()
        return response.status, response.read().decode()
    return 0, ""
