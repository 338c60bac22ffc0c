"""Sends the same v2 requests to Decree and to Debian's etcd. Status, index and body must be equal,
byte for byte, except for times. V2_OPERATIONS and V2_SEED choose another run."""

import collections
import itertools
import json
import os
import random
import re
import subprocess
import unittest

from cluster import Cluster, EtcdMember, until
from v2_client import V2

OPERATIONS = int(os.environ.get("V2_OPERATIONS", 1000))
NAMES = ["a", "a", "a", "b", "a-b", "_h", "é x"]
VALUES = ["", "1", "1", "2", 'a&b=<c> "\\\n\x01\u2028é', b"\xff\xe2\x80",
          "a text that is longer than a block".join('"\\<>&\x1f\u2029é')]
FIELDS = ("prevIndex waitIndex recursive sorted wait dir quorum stream noValueOnSuccess ttl "
          "prevExist refresh").split()
CURL = """m -XPUT -d value=a+b; m; m -XPUT -d value=c; m -XDELETE; m?wait=true&waitIndex=1
    f -XPUT -d value=a -d ttl=10000; f -XPUT -d value=a -d ttl= -d prevExist=true
    q -XPOST -d value=1; q -XPOST -d value=2; q?recursive=true&sorted=true
    d -XPUT -d ttl=10000 -d dir=true; d -XPUT -d ttl=20000 -d dir=true -d prevExist=true
    f?prevExist=false -XPUT -d value=b; f?prevValue=x -XPUT -d value=b; f?prevValue=a -XPUT -d value=b
    f?prevValue=x -XDELETE; f?prevIndex=1 -XDELETE; f?prevValue=b -XDELETE
    _h -XPUT -d value=a; ?sorted=true; d?dir=true -XDELETE; q?recursive=true -XDELETE
    t -XPUT --data-urlencode value@-; t?quorum=true; t?consistent=true; /t"""


def without_times(text):
    text = re.sub(r'"expiration": ?"[^"]*"', '"expiration":0', text)
    return re.sub(r'"ttl": ?(\d+)', lambda m: f'"ttl":{round(int(m[1]), -4)}', text)


def random_request(rng, indexes):
    verb = rng.choice(["GET"] * 5 + ["PUT"] * 8 + ["DELETE"] * 4 + ["POST", "HEAD"])
    key = "/" + "/".join(rng.choices(NAMES, k=rng.choice([0, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 4])))
    if verb == "POST" and key == "/" and rng.random() < 0.95:
        key = "/b"  # nothing deletes in-order keys of the root
    chances = {"value": (0.7, VALUES), "dir": (0.25, [True, 1, "f"]), "recursive": (0.4, ["true"]),
               "ttl": (0.25, [10000, 20000, ""]), "prevExist": (0.3, ["true", "false"]),
               "prevValue": (0.12, VALUES), "prevIndex": (0.15, [0, 1, indexes[key], indexes[key]]),
               "quorum": (0.1, ["T"]), "noValueOnSuccess": (0.05, ["true"]), "sorted": (1, [1]),
               "refresh": (0.02, ["true"])}
    fields = {name: rng.choice(some) for name, (p, some) in chances.items() if rng.random() < p}
    if rng.random() < 0.08:
        fields.update(refresh="true", ttl=30000, value="")
    if rng.random() < 0.03:
        fields[rng.choice(FIELDS)] = rng.choice(["", "x", "-1", "9" * 20])
    return verb, key + "/" * (key != "/" and rng.random() < 0.1), fields


class SameAsEtcd(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        options = ["--enable-v2", "--heartbeat-interval=60", "--election-timeout=600"]
        self.ours = V2(self.enterContext(Cluster(1, [*options, "--bcrypt-cost=4"])).start())
        self.etcd = V2(self.enterContext(Cluster(1, options, member=EtcdMember)).start())
        until(30, "etcd has written its version",
              lambda: self.etcd.call("GET", "/v2/auth/enable")[0] == 200)
        while self.ours.key("GET", "/x")["index"] < self.etcd.key("GET", "/x")["index"]:
            self.ours.member.call("/v3/kv/put", {"key": "eA=="})  # etcd counts its own keys too

    def same(self, verb, key, **fields):
        def answer(client):
            r = client.open(verb, key, **fields)
            return (r.status, r.getheader("X-Etcd-Index"), "X-Raft-Index" in r.headers,
                    "X-Raft-Term" in r.headers, without_times(r.read().decode()))
        ours = answer(self.ours)
        self.assertEqual(ours, answer(self.etcd), (verb, key, fields))
        return json.loads(ours[-1] or "{}")

    def test_random_requests_and_their_events(self):
        rng = random.Random(os.environ.get("V2_SEED", "1"))
        indexes, seen = collections.Counter(), collections.Counter()
        for _ in range(OPERATIONS // 100):  # etcd ends a stream after 100 unread events
            waits = [[c.wait(key, stream=True, recursive=deep) for c in (self.ours, self.etcd)]
                     for key, deep in [("/", True), ("/a", True), ("/a", False)]]
            for _ in range(100):
                verb, key, fields = random_request(rng, indexes)
                answer = self.same(verb, key, **fields)
                seen[answer.get("action") or answer.get("errorCode")] += 1
                if verb != "GET" and "node" in answer and "refresh" not in fields:
                    indexes[key] = answer["node"]["modifiedIndex"]
                    self.same("GET", answer["node"]["key"], wait=True, waitIndex=indexes[key])
            self.same("PUT", "/a", dir=True)
            last = self.same("DELETE", "/a", recursive=True)["node"]
            for ours, etcd in waits:
                etcd = (e for e, _ in itertools.groupby(etcd))  # it repeats deletes of directories
                for event in ours:
                    self.assertEqual(*(without_times(json.dumps(e)) for e in (event, next(etcd))))
                    if event["node"] == last:
                        break
        print(dict(seen))
        self.assertGreaterEqual(len(seen), 18)

    def test_curl_as_in_the_documentation_of_etcd_2(self):
        for line in CURL.replace("\n", ";").split(";"):
            path, *words = line.split()
            self.assertEqual(*(without_times(subprocess.check_output(
                ["curl", "-sL", "--noproxy", "*", "-w", "%{http_code} %{content_type}", *words,
                 f"{c.member.url}/v2/keys/{path}"], input="two\nlines", text=True, timeout=60))
                for c in (self.ours, self.etcd)), line)

    def test_figures_have_the_same_fields(self):
        for page in "self", "leader", "store":
            self.assertEqual(*(re.findall(r'"(\w+)":', json.dumps(
                c.call("GET", "/v2/stats/" + page), sort_keys=True)) for c in (self.ours, self.etcd)))

    def test_expiry(self):
        for fields in {"value": "v"}, {"dir": True}:
            index = self.same("GET", "/d/e")["index"] + 1
            self.same("PUT", "/d/e", ttl=1, noValueOnSuccess=True, **fields)
            events = [next(c.wait("/d/e", waitIndex=index + 1)) for c in (self.ours, self.etcd)]
            for event in events:
                del event["prevNode"]["expiration"]
                event["prevNode"].pop("ttl", None)
            self.assertEqual(*events)
        self.same("GET", "/", recursive=True)

    def test_users_roles_and_members(self):
        def kv(read, write):
            return {"kv": {"read": read, "write": write}}
        role, user = "/v2/auth/roles/r", "/v2/auth/users/u"
        for verb, path, body in [
                ("PUT", "/v2/auth/enable", {}), ("DELETE", "/v2/auth/enable", {}),
                ("GET", role, {}), ("GET", user, {}), ("PUT", role, {"role": "x"}),
                ("PUT", role, {"role": "r", "permissions": kv(["/a*"], ["/b"])}),
                ("PUT", role, {"role": "r"}),
                ("PUT", role, {"role": "r", "grant": kv(["/a*"], [])}),
                ("PUT", role, {"role": "r", "grant": kv(["/b"], ["/c"]), "revoke": kv([], ["/b"])}),
                ("GET", "/v2/auth/roles", {}), ("DELETE", "/v2/auth/roles/root", {}),
                ("PUT", user, {"user": "u"}), ("PUT", user, {"user": "u", "grant": ["r"]}),
                ("PUT", user, {"user": "u", "password": "long enough", "roles": ["r"]}),
                ("PUT", user, {"user": "u", "password": "long enough", "roles": ["r"]}),
                ("PUT", user, {"user": "u", "grant": ["r"]}),
                ("PUT", user, {"user": "u", "revoke": ["root"]}),
                ("PUT", user, {"user": "u", "password": "another one"}),
                ("GET", user, {}), ("GET", "/v2/auth/users", {}), ("POST", user, {}),
                ("DELETE", user, {}), ("DELETE", user, {}), ("DELETE", role, {}),
                ("DELETE", "/v2/members/12", {}), ("DELETE", "/v2/members/xy", {}),
                ("DELETE", "/v2/members", {}), ("GET", "/v2/members/x", {}),
                ("PATCH", "/v2/keys/a", {})]:
            with self.subTest(verb=verb, path=path, body=body):
                self.assertEqual(*(c.call(verb, path, **body) for c in (self.ours, self.etcd)))
