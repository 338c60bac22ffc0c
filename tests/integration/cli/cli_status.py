"""decree status, member list, hosts and agent status."""

import json
import time
import unittest
from collections import Counter

from cli_store import CliTest
from cluster import until


class Status(CliTest):
    members = 3

    def test_a_single_endpoint_shows_all_members(self):
        lines = self.ok("status", endpoints=self.store.members[0].url).split("\n\n")[0].splitlines()
        self.assertEqual(lines[0].split(), ["ENDPOINT", "NAME", "ID", "API", "SIZE", "LEADER",
                                            "TERM", "INDEX", "STATE"])
        self.assertEqual(sorted(line.split()[1] for line in lines[1:]), ["m1", "m2", "m3"])
        self.assertEqual([line.split()[-1] for line in lines[1:]], ["ok"] * 3)
        leader = self.store.leader().name
        by_name = {line.split()[1]: line for line in lines[1:]}
        self.assertIn("  self  ", by_name[leader])
        self.assertEqual(sum(f"  {leader}  " in line for line in lines[1:]), 3)

    def test_members(self):
        lines = self.ok("member", "list").splitlines()
        self.assertEqual(sorted(line.split(", ")[2] for line in lines), ["m1", "m2", "m3"])
        self.assertEqual(len(json.loads(self.ok("member", "list", "-o", "json"))["members"]), 3)
        self.assertIn("ROLE", self.ok("member", "list", "-o", "table"))

    def test_a_dead_member_is_shown_with_the_reason(self):
        down = next(m for m in self.store.members if not m.leads())
        down.kill9()
        self.addCleanup(self.start_store)
        others = self.store.endpoints()
        done = self.decree("status", endpoints=others)
        self.assertEqual(done.code, 1)
        line = next(l for l in done.text.splitlines() if down.name in l.split())
        self.assertIn("down: Connection refused", line)
        rows = json.loads(self.decree("status", "-o", "json", endpoints=others).text)
        self.assertEqual(sorted("error" in row for row in rows), [False, False, True])

    def test_all_down(self):
        done = self.decree("status", endpoints="http://127.0.0.1:1")
        self.assertEqual(done.code, 3)
        self.assertIn("down: Connection refused", done.text)


def service(name, state, error="", **more):
    now = int(time.time() * 1000)
    return {"service": name, "dest": f"/etc/{name}", "keys": [f"/{name}"], "state": state,
            "revision": 10**9, "rendered_revision": 10**9, "file_changed_ms": now - 300000,
            "reloaded_ms": now - 300000, "error": error, "stale": False, "since_ms": now - 7200000,
            "success_ms": 0, **more}


class Hosts(CliTest):
    """Records as the agents write them. tests/integration/agent/fleet.py has real agents."""
    members = 3

    def setUp(self):
        self.decree("del", "--prefix", "_decree/")

    def put(self, host, *services, alive=True):
        states = Counter(s["state"] for s in services)
        lines = [{"host": host, "version": "1", "states": states}, *services]
        self.ok("put", f"_decree/hosts/{host}", "".join(json.dumps(x) + "\n" for x in lines))
        if alive:
            self.ok("put", f"_decree/alive/{host}", "{}")

    def rows(self, *words, code=1):
        """The lines of decree hosts, by name: state and reason."""
        done = self.decree("hosts", *words)
        self.assertEqual(done.code, code, done.text + done.err)
        return {line.split()[0]: (line.split()[1], line) for line in done.text.splitlines()[1:-2]}

    def test_no_hosts(self):
        for words in (("hosts",), ("agent", "status")):
            done = self.decree(*words)
            self.assertEqual(done.code, 0)
            self.assertIn("no such host has reported", done.err)

    def test_the_worst_service_is_the_state_of_a_host(self):
        ok, edited = service("a", "ok"), service("b", "edited", "/etc/b was changed on this host")
        self.put("h1", ok)
        self.assertEqual(self.rows(code=0)["h1"][0], "ok")
        self.put("h2", edited, ok)
        self.put("h3", service("c", "down", "exited with status 1"), edited)
        self.put("h4", service("d", "check-failed", "exited with status 1"), edited, ok)
        self.put("h5", service("e", "reloading"))
        self.put("h6", edited, alive=False)
        rows = self.rows()
        self.assertEqual([rows[f"h{i}"][0] for i in range(1, 7)],
                         ["ok", "edited", "down", "refused", "behind", "silent"])
        self.assertIn("1 of 3 ok  d: check-failed: exited with status 1", rows["h4"][1])
        self.assertIn("6 hosts, 1 ok, 1 behind, 1 edited, 1 down, 1 refused, 1 silent",
                      self.decree("hosts").text)
        self.assertEqual(list(self.rows("--state", "refused,silent")), ["h4", "h6"])
        self.assertEqual(list(self.rows("h[15]")), ["h1", "h5"])
        self.assertEqual(list(self.rows("h*", "--state", "ok", code=0)), ["h1"])
        told = json.loads(self.decree("hosts", "-o", "json", "h4").text)
        self.assertTrue(told["majority"])
        self.assertEqual((told["hosts"][0]["state"], len(told["hosts"][0]["services"])),
                         ("refused", 3))

    def test_a_wrong_state_is_explained(self):
        done = self.decree("hosts", "--state", "broken")
        self.assertEqual(done.code, 2)
        self.assertIn("choose from ok, behind", done.err)

    def test_an_older_revision_counts_only_if_keys_of_the_service_changed(self):
        self.ok("put", "/nginx/x", "1")
        now = json.loads(self.ok("get", "/nginx/x", "-o", "json"))["header"]["revision"]
        self.put("h1", service("nginx", "ok", rendered_revision=int(now)))
        self.ok("put", "/other", "1")
        self.assertEqual(self.rows(code=0)["h1"][0], "ok")
        self.ok("put", "/nginx/x", "2")
        self.assertEqual(self.rows()["h1"][0], "behind")

    def test_only_a_silent_host_can_be_forgotten(self):
        self.put("h1", service("a", "ok"))
        self.assertIn("the agent of h1 lives", self.decree("hosts", "forget", "h1").err)
        self.ok("del", "_decree/alive/h1")
        self.assertEqual(self.decree("hosts", "forget", "h1").code, 0)
        self.assertIn("there is no host h1", self.decree("hosts", "forget", "h1").err)

    def test_hosts_are_shown_without_a_majority_and_marked(self):
        self.put("h1", service("a", "ok"))
        left, *lost = self.store.members
        self.addCleanup(self.start_store)
        for m in lost:
            m.kill9()
        until(20, "the last member has no leader", lambda: not int(left.call(
            "/v3/maintenance/status", {}).get("leader", 0)))
        done = self.decree("hosts")
        self.assertEqual(done.code, 0, done.err)
        self.assertIn("the store has no majority", done.err)
        self.assertFalse(json.loads(self.decree("hosts", "-o", "json").text)["majority"])

    def test_a_refusal_is_shown_with_its_whole_error_and_code_1(self):
        error = "exited with status 1: nginx: [emerg] host not found in upstream \"web9\"\n" \
                "nginx: configuration file /etc/nginx/nginx.conf test failed"
        self.put("h1", service("nginx", "ok", stale=True))
        self.assertRegex(self.ok("agent", "status").splitlines()[1], r"^h1 +nginx +stale, ok +2 h ")
        self.put("h2", service("nginx", "check-failed", error, revision=12, rendered_revision=8))
        done = self.decree("agent", "status")
        self.assertEqual(done.code, 1)
        self.assertRegex(done.text, r"h2 +nginx +check-failed +2 h +8 of 12 ")
        self.assertIn("\nh2, nginx (/etc/nginx): check-failed\n", done.text)
        for line in error.splitlines():
            self.assertIn(f"    {line}\n", done.text)
        reports = json.loads(self.decree("agent", "status", "-o", "json").text)
        self.assertEqual([r["state"] for r in reports], ["ok", "check-failed"])

    def test_an_invalid_record_is_named(self):
        self.ok("put", "_decree/hosts/h9", "not json")
        self.assertIn("_decree/hosts/h9 is not the record of a host", self.decree("hosts").err)


if __name__ == "__main__":
    unittest.main()
