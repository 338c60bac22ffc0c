"""What must not grow with the fleet or with the distance, and what the reports of hosts must not displace."""

import contextlib
import json
import re
import unittest
from types import SimpleNamespace

from agent_host import Proxy
from cluster import Cluster, b64, decree, until
from simulated_fleet import SERVICES, add_copies, samples_of, site_on
from site_lab import LIMIT_S, SiteLab

NAMES = [f"h{i:03}" for i in range(700)]


def changes(lab, *words):
    return [line.split() for line in lab.root("log", *words).splitlines() if re.search(r" (put|delete) ", line)]


class Summaries(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(site_on(1, 1))
        add_copies(self.lab, NAMES)

    def troubled(self):
        """The table comes from summaries, and JSON from whole records."""
        rows = [line.split()[:2] for line in self.lab.store.attempt("hosts").stdout.splitlines()[1:-2]]
        whole = json.loads(self.lab.store.attempt("hosts", "-o", "json").stdout)["hosts"]
        self.assertEqual(rows, [[h["host"], h["state"]] for h in whole])
        return {name: state for name, state in rows if state != "ok"}

    def test_healthy_hosts_cost_a_fraction_of_their_records(self):
        def sent():
            return self.lab.store.metrics()["etcd_network_client_grpc_sent_bytes_total"]

        for words, most in (["status"], 500 * len(NAMES)), (["agent", "status", "h600"], 10_000):
            before = sent()
            self.lab.run(*words)
            self.assertLess(sent() - before, most)

    def test_a_summary_hides_no_trouble(self):
        lab = self.lab
        lab.root("put", "/_host/h010/s0/v", "own")
        lab.root("del", "/_host/h650/.notice")
        lab.root("del", "_decree/alive/h499")
        lab.root("put", "_decree/hosts/h500", lab.value("_decree/hosts/h500").replace('"ok"', '"down"'))
        self.assertEqual(self.troubled(), {"h010": "behind", "h499": "silent", "h500": "down", "h650": "behind"})
        lab.agents[0].stop()
        lab.root("put", "/s3/v", "new")
        self.assertEqual(len(self.troubled()), len(NAMES) + 1)

    def test_a_record_that_differs_from_its_summary_is_no_model(self):
        samples = samples_of(self.lab)
        add_copies(self.lab, ["a", "b", "c"], {**samples, "record": samples["record"].replace('"/s0/":1', '"/s0/":2')})
        self.assertEqual(self.troubled(), dict.fromkeys("abc", "behind"))

    def test_records_come_from_the_revision_of_the_list_unless_it_is_compacted(self):
        cluster = self.enterContext(Cluster())  # without TLS, so the proxy can hold a request back
        cluster.start()
        store = cluster.wait_leader()
        proxy = self.enterContext(contextlib.closing(Proxy(store.client_port)))
        store.call("/v3/kv/put", {"key": b64("_decree/hosts/first"), "value": b64("{}")})  # it comes with the list

        def listed(compacts):
            def remove_host():
                proxy.delayed = None
                revision = store.call("/v3/kv/deleterange", {"key": b64("_decree/hosts/h1")})["header"]["revision"]
                if compacts:
                    store.call("/v3/kv/compaction", {"revision": revision})

            add_copies(SimpleNamespace(store=store), ["h1", "h2"], samples_of(self.lab))
            proxy.delayed, proxy.released.wait = b64("_decree/hosts/h1").encode(), remove_host
            done = decree("hosts", endpoints=proxy.url)
            self.assertIsNone(proxy.delayed)
            return re.findall(r"^h\d", done.stdout, re.M)

        self.assertEqual(listed(compacts=False), ["h1", "h2"])
        self.assertEqual(listed(compacts=True), ["h2"])


class Applies(unittest.TestCase):
    def test_a_host_reports_nothing_in_a_good_turn_and_moves_its_services_together(self):
        with site_on(1, 1) as lab:
            def cohorts():
                kvs = json.loads(lab.root("get", "--prefix", "_decree/turns/", "-o", "json")).get("kvs", [])
                return len(kvs) == len(SERVICES) and {kv["key"]: kv["mod_revision"] for kv in kvs}

            samples_of(lab)
            before, record = until(LIMIT_S, "it is listed", cohorts), lab.value("_decree/hosts/canary0")
            lab.write({f"web/templates/{s}": "new" for s in SERVICES})
            apply = lab.apply_up_to_gate()
            self.assertEqual((lab.files("s0"), lab.value("_decree/hosts/canary0")), (["new"], record))
            lab.open_gate()
            self.assertEqual(apply.wait(), 0)
            after = until(LIMIT_S, "it has moved", lambda: (now := cohorts()) and not now.keys() & before.keys() and now)
            self.assertLess(len(set(after.values())), len(SERVICES))


class Floods(unittest.TestCase):
    def flood(self, lab, n):
        with lab.store.client() as client:
            for _ in range(n):
                client.put("_decree/reports", "x" * 4000)

    def test_the_journal_keeps_versions_freezes_and_pauses(self):
        with site_on(1, 1, ["--journal-bytes=1M"]) as lab:
            for line in "site freeze -m night", "site unfreeze", "pause canary0 -m disk":
                lab.root(*line.split())
            keys = [f"_decree/site/{key}" for key in ("versions/head", "freeze", "groups/web/pause/canary0")]
            before = [changes(lab, key) for key in keys]
            self.flood(lab, 200)
            self.assertTrue(all(before), before)
            self.assertEqual([changes(lab, key) for key in keys], before)
            self.assertEqual(changes(lab, "_decree/plan/open"), [])
            self.assertNotIn("versions/head", lab.root("log", "--audit"))
            lab.root("site", "freeze", "-m", "again")
            self.assertEqual(len(changes(lab, keys[1])), 3)

    def test_a_revert_finds_its_secret_and_history_stays_bounded(self):
        with SiteLab(1, ["--quota-backend-bytes=4M"]) as lab:
            lab.join("a")
            lab.write({"site.conf": "secret = /web/pw\n", "web/templates/app": '{{getv "/web/pw"}}'})
            for secret in "first-secret", "second-secret":
                lab.apply("--secrets", "-", stdin=None, input=json.dumps({"web": {"pw": secret}}))
            self.flood(lab, 200)
            lab.run("rollback", "--yes")
            self.assertEqual(lab.files(), ["first-secret"])
            self.flood(lab, 1200)  # more than the quota


if __name__ == "__main__":
    unittest.main()
