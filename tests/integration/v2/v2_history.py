"""Random calls and watches through v2 and v3 at once, while the leader dies. tests/sim/history_check
judges them by the simulator's rules. V2_CALLS and V2_SEED choose another run.

The checker knows only v3. So a write with a TTL counts as a grant and a put, with the lease that the
truth names. Revisions that change only markers are left out of the numbering."""

import bisect
import concurrent.futures
import contextlib
import itertools
import json
import os
import subprocess
import sys
import unittest

from cluster import NO_ANSWER, TOP, Cluster, b64, program, until
from v2_client import V2

sys.path.append(os.path.join(TOP, "tests", "chaos"))
import load
from history import OK, UNKNOWN, change_of, now

CALLS = int(os.environ.get("V2_CALLS", 100))  # of each caller, in each of three rounds
KEYS = load.KEYS = [f"/k/{i}" for i in range(6)]
END = "end."  # a value of KEYS[0] that begins so ends all watches


class Lines(list):
    def write(self, *lines):
        self.extend(lines)


class Caller(load.Caller):
    """Adds calls of v2 to the calls of v3."""

    def __init__(self, number, members, lines):
        super().__init__(f"c{number}", members, number % 3, lines, os.environ.get("V2_SEED", "1"))
        self.clients, self.v2 = [m.client() for m in members], [V2(m) for m in members]

    def run(self):
        v2 = [self.v2_set, self.v2_set, self.v2_swap, self.v2_delete, self.v2_get, self.share_lease]
        for _ in range(CALLS):
            if self.rng.random() < 0.6:
                self.rng.choice(v2)(self.rng.choice(KEYS))
            else:
                getattr(self, "do_" + self.rng.choices(load.KINDS, load.WEIGHTS)[0])()
        for client in self.clients:
            client.close()

    def call(self, verb, fields, **asked):
        self.begun = {"op": "begin", "call": f"{self.name}:{self.sent}", "time": now(), **asked}
        self.sent += 1
        answer = {"errorCode": 300}
        with contextlib.suppress(*NO_ANSWER):
            response = self.v2[self.at].open(verb, asked["key"], **fields)
            answer = json.load(response)
        self.ended = now()
        if answer.get("errorCode") == 300:
            self.record({"outcome": UNKNOWN})
            self.v2[self.at].connection.close()
            self.at = (self.at + 1) % len(self.v2)
            return
        assert answer.get("errorCode") in (None, 100, 101, 105), answer
        node = answer.get("node", {})
        self.seen[asked["key"]] = revision = node["modifiedIndex"] if "value" in node else 0
        self.record({"outcome": OK, "revision": int(response.headers["X-Etcd-Index"]),
                     "succeeded" if verb == "PUT" else "found": bool(node),
                     "value": node.get("value", ""), "mod_revision": revision})

    def write(self, fields, **asked):
        value, ttl = self.value(), self.rng.choice([0, 2, 900])
        self.call("PUT", {"value": value, "ttl": ttl or "", **fields}, value=value,
                  ttl=ttl * load.SECOND, **asked)

    def lonely_key(self):
        """Nobody overwrites it, so it lives to the end of its lease."""
        return f"/k/{self.name}/{self.sent}"

    def v2_set(self, key):
        self.write({}, kind="put", key=self.rng.choice([key, key, self.lonely_key()]))

    def v2_swap(self, key):
        index = self.seen.get(key, 0)
        self.write({"prevIndex": index, "prevExist": index != 0}, kind="cas", key=key, expected=index)

    def v2_delete(self, key):
        self.call("DELETE", {}, kind="delete", key=key)

    def v2_get(self, key):
        quorum = self.rng.random() < 0.5
        self.call("GET", {"quorum": quorum}, kind="get" if quorum else "get_stale", key=key)

    def share_lease(self, key):
        read, _ = self.exchange(self.clients[self.at], "/kv/range", {"key": b64(key)})
        for kv in (read or {}).get("kvs", []):
            key, value, lease = self.lonely_key(), self.value(), int(kv.get("lease", 0))
            body = {"key": b64(key), "value": b64(value), "lease": str(lease)}
            if reply := self.send("put", "/kv/put", body, key=key, value=value, lease=lease):
                self.answered(reply)


def v3_watch(member):
    client = V2(member)
    for line in client.send("POST", "/v3/watch", json.dumps({"create_request": {
            "key": b64("/"), "range_end": b64("0"), "start_revision": 1}})):
        yield from map(change_of, json.loads(line)["result"].get("events", []))


def v2_change(node):
    return {"revision": node["modifiedIndex"], "key": node["key"],
            **({"value": node["value"]} if "value" in node else {"delete": True})}


def v2_stream(member, actions):
    for event in V2(member).wait("/k", recursive=True, stream=True, waitIndex=1):
        actions.add(event["action"])
        yield v2_change(event["node"])


def v2_polls(members):
    change = {"revision": 0}
    for v2 in itertools.cycle(map(V2, members)):
        change = v2_change(v2.key("GET", KEYS[0], wait=True, waitIndex=change["revision"] + 1)["node"])
        yield change


def record_watch(name, key, range_end, changes):
    lines = [{"op": "watch_begin", "time": now(), "key": key, "range_end": range_end,
              "start_revision": 1}]
    for change in changes:
        if change["revision"] != lines[-1].get("revision"):
            lines.append({"op": "watch_events", "time": now(), "revision": change["revision"],
                          "events": []})
        lines[-1]["events"].append(change)
        if change.get("value", "").startswith(END):
            return [{"watch": name, **line} for line in lines]
    raise AssertionError(f"the watch {name} has ended")


def in_terms_of_v3(truth, lines):
    revisions = sorted({change["revision"] for change in truth})
    leases = {change["value"]: change["lease"] for change in truth if "lease" in change}

    def convert(line):
        line = dict(line)
        for name in "revision", "mod_revision", "expected":
            if line.get(name):
                line[name] = 1 + bisect.bisect_right(revisions, line[name])
        if "events" in line:
            line["events"] = [{"lease": leases.get(e.get("value"), 0), **convert(e)}
                              for e in line["events"]]
        return line

    yield from ({"op": "truth", **convert(change)} for change in truth)
    for line in map(convert, lines):
        if line.get("kind") in ("put", "cas") and line.get("ttl") and line["value"] in leases:
            line["lease"] = leases[line["value"]]
            grant = {"call": line["call"] + ".grant", "time": line["time"], "ttl": line["ttl"]}
            yield {"op": "begin", "kind": "grant", **grant}
            yield {"op": "end", "outcome": OK, "lease": line["lease"], **grant}
        yield line


class History(unittest.TestCase):
    def test_both_apis_keep_the_promises_of_the_store(self):
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(16))
        cluster = self.enterContext(Cluster(3, ["--enable-v2"]))
        leader, lines, actions = cluster.start(60), Lines(), set()
        others = [m for m in cluster.members if m is not leader]
        for m in others:
            m.contents(60)
        watches = [pool.submit(record_watch, *watch) for watch in [
            *((f"v3 {m.name}", "/", "0", v3_watch(m)) for m in others),
            *((f"v2 {m.name}", "/k/", "/k0", v2_stream(m, actions)) for m in others),
            ("v2 polls", KEYS[0], "", v2_polls(others))]]
        callers = [Caller(i, cluster.members, lines) for i in range(6)]

        list(pool.map(Caller.run, callers))
        until(60, "files begin to expire", lambda: "expire" in actions)
        list(pool.map(Caller.run, callers))
        enough, running = len(lines) + CALLS, pool.map(Caller.run, callers)
        until(60, "calls are under way", lambda: len(lines) > enough)
        leader.kill9()
        list(running)

        def put_end():
            value = END + str(len(lines))
            lines.append({"op": "begin", "call": value, "time": now(), "kind": "put", "key": KEYS[0],
                          "value": value})
            return V2(others[0]).code("PUT", KEYS[0], value=value) == 0
        until(60, "the last write", put_end)
        for watch in watches:
            lines += watch.result(60)
        truth = [change for line in watches[0].result()[1:] for change in line["events"]]
        verdict = subprocess.run(
            [program("history_check"), "--all-known"], capture_output=True, text=True, check=False,
            input="".join(json.dumps(line) + "\n" for line in in_terms_of_v3(truth, lines)))
        print(verdict.stdout)
        self.assertEqual(verdict.returncode, 0, verdict.stderr)
