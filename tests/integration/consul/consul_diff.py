"""Sends the same random requests to Consul and to three members, and compares the replies.
CONSUL_DIFF_SECONDS and CONSUL_DIFF_SEED choose another run.

Indexes and the ids of sessions differ between the sides. Each gets a name when it first appears, so
both sides must change an index at the same moments. decree-consul(8) lists the known differences,
which the requests avoid."""

import json
import os
import random
import re
import time
import unittest
import urllib.parse

from cluster import Cluster, b64
from consul_lab import ENABLED, Api, ConsulServer, needs

SECONDS = float(os.environ.get("CONSUL_DIFF_SECONDS", 10))
SEED = int(os.environ.get("CONSUL_DIFF_SEED", 41))
PAUSE_S, ROUND_STEPS = 0.02, 200
KEYS = ["a", "a/", "a/b", "a/b/c", "ab", "a b+é", "b"]
PREFIXES = ["", "a", "a/", "a/b", "x"]
SETS = "set", "cas", "lock", "unlock"
VERBS = (*SETS, *SETS, "delete", "delete-cas", "delete-tree", "get", "get-tree", "get-tree", "check-index",
         "check-session", "check-not-exists")
BAD = [("GET", "kv/"), ("PUT", "kv/"), ("DELETE", "kv/"), ("POST", "kv/a"), ("GET", "kv/a?index=x"),
       ("GET", "kv/a?wait=x"), ("GET", "kv/a?stale&consistent"), ("GET", "kv/a?dc=other"),
       ("PUT", "kv/a?cas=0&acquire=x"), ("DELETE", "kv/a?cas=1&recurse"), ("GET", "txn"),
       ("PUT", "session/renew/"), ("GET", "health/service/"), ("GET", "health/service/a?passing=x"),
       ("GET", "health/service/none"), ("GET", "catalog/node/none"), ("GET", "catalog/datacenters"),
       ("PUT", "kv/a?acquire="), ("PUT", "txn", [{"KV": {"Verb": "x", "Key": "a"}}]),
       ("PUT", "txn", [{"KV": {"Verb": "set"}}]),
       *(("PUT", "session/create", body) for body in (
           {"TTL": "5s"}, {"TTL": "25h"}, {"Behavior": "x"}, {"Node": "none"}, {"Checks": ["c"]}))]


class Side:
    """Both sides draw the same random numbers, and so make the same requests."""

    def __init__(self, members):
        self.apis, self.chance, self.steps = [Api(m) for m in members], random.Random(SEED), 0
        self.sessions, self.names, self.indexes = ["00000000-0000-0000-0000-000000000000"], {}, {}
        self.top = ""

    def pick(self, *choices):
        return self.chance.choice(choices)

    def session(self):
        return self.pick(*self.sessions[-3:])

    def index(self, key):
        return self.pick(0, 1, *[self.indexes.get(key, 0)] * 3)

    def flags(self):
        return self.pick(0, 0, 7, 2**64 - 1)

    def on_key(self):
        key = self.top + self.pick(*KEYS)
        path, value = "kv/" + urllib.parse.quote(key), self.pick(b"", b"1", b"\0\xff")
        put = f"{path}?flags={self.flags()}"
        return self.pick(
            ("GET", path), ("GET", path + "?raw"), ("DELETE", path), ("PUT", path, value), ("PUT", put, value),
            ("DELETE", f"{path}?cas={self.index(key)}"), ("PUT", f"{put}&cas={self.index(key)}", value),
            *(("PUT", f"{put}&{verb}={self.session()}", value) for verb in ("acquire", "acquire", "release")))

    def on_tree(self):
        path = f"kv/{self.top}{self.pick(*PREFIXES)}?"
        return self.pick(("DELETE", path + "recurse"), *(("GET", path + query) for query in (
            "recurse=false&raw", "recurse&consistent", "keys", "keys&separator=/", "keys&separator=b/")))

    def on_session(self):
        body = {"name": "n", "Node": "m1", "Behavior": self.pick("", "release", "delete"),
                "TTL": self.pick("", "0s", "1h0.5s"), "LockDelay": self.pick("0s", 0, 0, 60, "90s"),
                **self.pick({}, {"NodeChecks": []})}
        return self.pick(*[("PUT", "session/create", body)] * 2, ("PUT", "session/destroy/" + self.session()),
                         ("PUT", "session/renew/" + self.session()), ("GET", "session/info/" + self.session()))

    def txn(self):
        ops = []
        for _ in range(self.pick(1, 2, 3, 5)):
            verb = self.pick(*VERBS)
            key = self.top + self.pick(*(PREFIXES if "tree" in verb else KEYS))
            if verb not in SETS or not any("delete" in op["Verb"] and key.startswith(op["Key"]) for op in ops):
                ops.append({"Verb": verb, "Key": key, "Value": b64(f"{self.steps}"), "Flags": self.flags(),
                            "Index": self.index(key), "Session": self.session()})
        if any(op["Verb"] in SETS for op in ops[:-1]):  # a txn that undoes itself would get no new index
            ops.append({"Verb": "set", "Key": "step", "Value": b64(f"{self.steps}")})
        return "PUT", "txn", [{"KV": op} for op in ops]

    def name_indexes(self, fields):
        if "Key" in fields:
            self.indexes[fields["Key"]] = fields["ModifyIndex"]
        for name in sorted({"CreateIndex", "ModifyIndex"} & set(fields)):
            fields[name] = self.names.setdefault(fields[name], f"index {len(self.names)}")
        if "Errors" in fields:
            return {name: fields[name] or None for name in ("Results", "Errors")}
        return {**fields, "NodeChecks": fields["NodeChecks"] or []} if "NodeChecks" in fields else fields

    def ask(self, verb, path, body=None):
        reply = self.pick(*(self.apis * 3)[:3]).send(verb, path, body)()
        if path == "session/create" and reply.status == 200:
            self.sessions.append(reply.json["ID"])
        text = re.sub(r"\w{8}(-\w{4}){3}-\w{12}", lambda m: f"session {self.sessions.index(m[0])}",
                      reply.body.decode("latin-1"))
        text = re.sub(r"\d+ != \d+|(?<=Conflicting flags).*", "", text)
        has_index = verb == "GET" and reply.status in (200, 404) and "X-Consul-Index" in reply.headers
        return (reply.status, has_index,
                json.loads(text, object_hook=self.name_indexes) if text[:1] in ("[", "{") else text)

    def step(self):
        """Each round has its own keys, so that no lock-delay ends within it."""
        if self.steps % ROUND_STEPS == 0:
            self.top = f"r{self.steps}/"
        self.steps += 1
        request = self.pick(*[self.on_key] * 6, *[self.txn] * 4, self.on_session, self.on_session, self.on_tree,
                            lambda: self.pick(*BAD))()
        return request, [self.ask(*request), self.ask("GET", f"kv/{self.top}?recurse")]


@needs("consul")
class Differences(unittest.TestCase):
    maxDiff = None

    def test_random_requests_get_the_replies_of_consul(self):
        with Cluster(1, member=ConsulServer) as real, Cluster(3, ENABLED) as cluster:
            real.start(60)
            cluster.start()
            cluster.wait_published()
            theirs, ours, end = Side(real.members), Side(cluster.members), time.monotonic() + SECONDS
            while time.monotonic() < end:
                (request, expected), (_, seen) = theirs.step(), ours.step()
                self.assertEqual(expected, seen, f"seed {SEED}, step {ours.steps}: {request}")
                time.sleep(PAUSE_S)
            cluster.check_equal()
            print(f"seed {SEED}: {ours.steps} steps")
