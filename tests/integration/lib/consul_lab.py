"""A client of Consul's HTTP API, and a real Consul in a member's place."""

import collections
import contextlib
import json
import shutil
import unittest
import urllib.parse

from cluster import NO_ANSWER, Member, connect, decree, free_ports, unb64

LIMIT_S = 60
ENABLED = ["--enable-consul"]


class Reply(collections.namedtuple("Reply", "status body headers")):
    @property
    def json(self):
        assert self.status in (200, 409), (self.status, self.body)
        return json.loads(self.body)

    @property
    def index(self):
        return int(self.headers["X-Consul-Index"])

    @property
    def error(self):
        return self.status, self.body.decode()


class Api:
    """Each request has a connection of its own, and is not repeated."""

    def __init__(self, member, token=None, timeout_s=LIMIT_S, headers=None):
        self.member, self.timeout_s = member, timeout_s
        self.headers = {"X-Consul-Token": token} if token else headers or {}

    def send(self, verb, path, body=None):
        """Returns a function that waits for the reply."""
        m = self.member
        connection = connect(m.host, m.client_port, self.timeout_s, m.client_tls)
        connection.request(verb, "/v1/" + path, json.dumps(body) if isinstance(body, (dict, list)) else body,
                           self.headers)

        def receive():
            with contextlib.closing(connection):
                response = connection.getresponse()
                return Reply(response.status, response.read(), response.headers)
        return receive

    def get(self, path):
        return self.send("GET", path)()

    def put(self, path, body=None):
        return self.send("PUT", path, body)()

    def delete(self, path):
        return self.send("DELETE", path)()

    def entry(self, key):
        reply = self.get("kv/" + urllib.parse.quote(key))
        return None if reply.status == 404 else reply.json[0]

    def value(self, key):
        entry = self.entry(key)
        return entry and unb64(entry["Value"] or "").decode()

    def session(self, **fields):
        return self.put("session/create", {"LockDelay": "0s", **fields}).json["ID"]

    def txn(self, *ops):
        return self.put("txn", [{"KV": op} for op in ops])


class ConsulServer(Member):
    """A single server of Consul, which talks to nobody."""

    exit_codes = (0, 1)

    def arguments(self):
        return ["consul", "agent", "-server", "-bootstrap", "-node", self.name, "-data-dir", self.data_dir,
                "-bind", self.host, "-client", self.host, "-log-level=err", "-hcl", f"""
                disable_update_check = true
                performance {{ raft_multiplier = 1 }}
                ports {{ http = {self.client_port} server = {self.peer_port}
                         serf_lan = {free_ports(1)[0]} serf_wan = -1 dns = -1 }}"""]

    def leads(self):
        with contextlib.suppress(*NO_ANSWER):
            return b"serfHealth" in Api(self).get("health/state/passing").body
        return False


def needs(*programs):
    missing = [name for name in programs if not shutil.which(name)]
    return unittest.skipIf(missing, f"not on the PATH: {', '.join(missing)}")


def run(member, *words, **more):
    """The output of a decree command that must succeed."""
    done = decree(*words, endpoints=member.url, **more)
    assert done.returncode == 0, done.stderr
    return done.stdout


def add_user(member, name, **prefixes):
    """Before enable_auth. prefixes: lists by right. Returns a token of the user, whose password is pw."""
    member.call("/v3/auth/user/add", {"name": name, "password": "pw"})
    member.call("/v3/auth/role/add", {"name": name})
    member.call("/v3/auth/user/grant", {"user": name, "role": name})
    for right, all_of_right in prefixes.items():
        for prefix in all_of_right:
            run(member, "role", "grant-permission", name, right, prefix, "--prefix")
    return run(member, "consul-token", "add", name).strip()


def enable_auth(member):
    """Returns a token of root."""
    token = add_user(member, "root")
    member.call("/v3/auth/enable", {})
    return token
