"""Commands in a fleet that fills several pages (cli/calls/key_pages.h)."""

import json
import subprocess
import unittest

from cluster import Cluster, EtcdMember, Member, b64, decree, environment, program, until
from gateway_process import running

N, LIMIT_S = 1200, 60
NAMES = [f"h{i:04}" for i in range(N)]


def record(name, revision, cohort="/web@1", **fields):
    line = {"service": "web", "keys": ["/web", f"/own/{name}/"], "state": "ok", "revision": revision,
            "rendered_revision": revision, "settled": True, "group": cohort,
            "key_counts": {"/web/": 1, f"/own/{name}/": 0}, **fields}
    return json.dumps({"host": name, "states": {line["state"]: 1}}) + "\n" + json.dumps(line) + "\n"


class OnDecree(unittest.TestCase):
    member_type = Member

    def setUp(self):
        self.member = self.enterContext(Cluster(1, member=self.member_type)).start()
        self.revision = self.put({"/web/a": "1", "/own/h0777/a": "old"})
        self.put({f"_decree/hosts/{name}": record(name, self.revision) for name in NAMES})
        self.put({f"_decree/alive/{name}": "x" for name in NAMES})

    def put(self, values):
        puts = [{"request_put": {"key": b64(key), "value": b64(value)}} for key, value in values.items()]
        for first in range(0, len(puts), 100):
            reply = self.member.call("/v3/kv/txn", {"success": puts[first:first + 100]})
        return int(reply["header"]["revision"])

    def hosts(self, *words):
        return json.loads(decree("hosts", "-o", "json", *words, endpoints=self.member.url).stdout)["hosts"]

    def test_each_host_is_judged_at_any_place_in_its_page(self):
        for name in "h0499", "h0500", "h1199":
            decree("del", f"_decree/alive/{name}", endpoints=self.member.url)
        self.put({"/own/h0777/x": "new", "_decree/denied/a-stranger": "10.0.0.1", "_decree/alive/no-record": "x",
                  "_decree/hosts/h1000": record("h1000", self.revision, state="check-failed")})
        hosts = self.hosts()
        self.assertEqual([h["host"] for h in hosts], [*NAMES, "a-stranger"])
        self.assertEqual({h["host"]: h["state"] for h in hosts if h["state"] != "ok"}, {
            "h0499": "silent", "h0500": "silent", "h0777": "behind", "h1000": "refused", "h1199": "silent",
            "a-stranger": "refused"})
        self.assertEqual([h["host"] for h in self.hosts("h1*", "--state=silent")], ["h1199"])
        done = decree("hosts", endpoints=self.member.url)
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]),
                         (1, "1201 hosts, 1195 ok, 1 behind, 2 refused, 3 silent"))

    def test_a_limit_shows_the_worst_hosts_and_counts_all(self):
        decree("del", "_decree/alive/h0003", endpoints=self.member.url)
        self.put({"/own/h0001/x": "new", "_decree/hosts/h0900": record("h0900", self.revision, state="down"),
                  "_decree/hosts/h1100": record("h1100", self.revision, state="check-failed"),
                  "_decree/hosts/h0700": record("h0700", self.revision, overrides="web/app")})
        worst = ["h1100", "h0900", "h0003", "h0001", "h0700", "h0000"]
        done = decree("hosts", "--limit", "6", endpoints=self.member.url)
        *rows, _, sums = done.stdout.splitlines()[1:]
        self.assertEqual((done.returncode, [row.split()[0] for row in rows], sums),
                         (1, worst, "1200 hosts, 1196 ok, 1 behind, 1 down, 1 refused, 1 silent"))
        report = json.loads(decree("hosts", "--limit=2", "-o", "json", endpoints=self.member.url).stdout)
        self.assertEqual([h["host"] for h in report["hosts"]], worst[:2])
        self.assertEqual(report["counts"], {"ok": 1196, "behind": 1, "edited": 0, "held": 0, "paused": 0, "down": 1, "refused": 1, "silent": 1})
        self.assertEqual([h["host"] for h in self.hosts("h000[0-3]", "--limit=9")], ["h0003", "h0001", "h0000", "h0002"])
        self.assertEqual(decree("hosts", "h05*", "--limit=1", endpoints=self.member.url).returncode, 0)
        self.assertEqual(list(json.loads(decree("hosts", "-o", "json", endpoints=self.member.url).stdout)), ["majority", "hosts"])
        for bad in "0", "-1", "ten", "":
            done = decree("hosts", f"--limit={bad}", endpoints=self.member.url)
            self.assertEqual((done.returncode, done.stdout), (2, ""))
            self.assertIn(f"--limit {bad}: give a number of hosts", done.stderr)

    def test_a_host_is_alone_only_if_no_page_has_its_cohort(self):
        self.put({f"_decree/hosts/{name}": record(name, self.revision, cohort)
                  for name, cohort in (("h0001", "/web@2"), ("h1100", "/web@2"), ("h0002", "/web@3"))})
        for words in [], ["h000*"]:
            self.assertEqual({h["host"]: h["services"][0]["apart_from"] for h in self.hosts(*words) if h["reason"]},
                             {"h0002": "h0000"})

    def test_a_wait_ends_with_the_last_host_of_the_last_page(self):
        with running(program("decree"), "put", "/web/a", "2", "--wait", stdout=subprocess.PIPE, text=True,
                     env=environment(DECREE_ENDPOINTS=self.member.url)) as waiting, waiting.stdout:
            until(LIMIT_S, "it is written", lambda: decree("get", "--raw", "/web/a", endpoints=self.member.url).stdout == "2")
            revision = self.put({"/other": ""})
            self.put({f"_decree/hosts/{name}": record(name, revision) for name in NAMES[:-2]})
            self.assertIn(NAMES[-2], next(line for line in waiting.stdout if f"({N - 2} of {N} hosts" in line))
            self.put({f"_decree/hosts/{NAMES[-2]}": record(NAMES[-2], revision)})
            decree("del", f"_decree/alive/{NAMES[-1]}", endpoints=self.member.url)
            self.assertRegex(waiting.stdout.read(), f"(?s)silent +{NAMES[-1]}.* is live on {N - 1} of {N} hosts")
            self.assertEqual(waiting.wait(), 0)


class OnEtcd(OnDecree):
    member_type = EtcdMember


if __name__ == "__main__":
    unittest.main()
