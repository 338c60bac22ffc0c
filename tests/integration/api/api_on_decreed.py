"""Runs the API tests again, with a real member instead of a store in memory, and tests what only
real members can show."""

import os
import unittest
import unittest.mock

import api_server
from cluster import Cluster, b64, until


class OnDecreed(unittest.TestCase):
    def run_classes(self, module):
        """Runs each class of the module with a fresh member, because the tests need an empty
        store."""
        suites = list(unittest.defaultTestLoader.loadTestsFromName(module))
        self.assertGreater(sum(s.countTestCases() for s in suites), 0)
        for suite in suites:
            with Cluster(1) as cluster:
                address = cluster.start().url.removeprefix("http://")
                with unittest.mock.patch.dict(os.environ, DECREE_API_ENDPOINT=address):
                    self.assertTrue(unittest.TextTestRunner().run(suite).wasSuccessful())

    def test_answers_like_etcd(self):
        self.run_classes("api_diff_etcd")

    def test_grpc(self):
        self.run_classes("api_grpc")

    def test_healthy_members_know_all_client_urls(self):
        with Cluster(3) as cluster:
            cluster.start()
            until(20, "all are healthy", lambda: all(
                api_server.call(m.client_port, "GET", "/health")[0] == 200
                for m in cluster.members))
            for m in cluster.members:
                table = m.ask("/v3/cluster/member/list", {})["members"]
                self.assertTrue(all(entry.get("clientURLs") for entry in table), table)
            client = cluster.leader().client()
            client.call("/v3/cluster/member/add", {"peerURLs": ["http://127.0.0.1:9"]})
            for m in cluster.members:  # the new member has not started, and nobody waits for it
                self.assertEqual(api_server.call(m.client_port, "GET", "/health")[0], 200)

    def test_a_restart_counts_no_write_again(self):
        with Cluster(1) as cluster:
            m = cluster.start()
            m.call("/v3/kv/put", {"key": b64("a")})
            m.kill9()
            m.start()
            until(10, "it serves", m.serves)
            m.call("/v3/kv/put", {"key": b64("a")})
            self.assertEqual(m.metrics()["etcd_mvcc_put_total"], 1)

    def test_an_advertised_scheme_that_nothing_serves_is_named(self):
        with Cluster(1) as cluster:
            m = cluster.members[0]
            m.arguments = lambda given=m.arguments(): [
                "https" + word[4:] if before == "--advertise-client-urls" else word
                for before, word in zip(["", *given], given)]
            cluster.start()
            self.assertIn(f"advertises https{m.url[4:]}, but listens on {m.url}", m.log())

    def test_metrics_count_what_has_happened(self):
        with Cluster(1) as cluster:
            m = cluster.start()
            cluster.wait_published()  # the counters begin anew once the member has applied its log
            first, before = m.metrics(), m.metrics()
            m.ask("/v3/kv/put", {"key": b64("a")})
            m.ask("/v3/kv/deleterange", {"key": b64("a")})
            read = {"request_range": {"key": b64("a")}}
            m.ask("/v3/kv/range", {"key": b64("a")})
            m.ask("/v3/kv/range", {"key": b64("a"), "range_end": b64("b")})
            m.ask("/v3/kv/txn", {"success": [read]})
            m.ask("/v3/kv/txn", {"success": [read, read]})
            m.ask("/v3/kv/txn", {"compare": [{"key": b64("a"), "version": 0}], "success": [read]})
            after = m.metrics()
            # /metrics itself reads the records of the hosts and of the site.
            for name, n in (("etcd_mvcc_range_total", 7), ("etcd_mvcc_txn_total", 1)):
                self.assertEqual(after[name] - before[name], n + before[name] - first[name])
            api_server.call(m.client_port, "GET", "/health")
            after = m.metrics()
            for name in ("etcd_mvcc_put_total", "etcd_mvcc_delete_total"):
                self.assertEqual(after[name], before[name] + 1)
            self.assertEqual(after["etcd_server_health_success"] +
                             after["etcd_server_health_failures"], 1)
            labels = 'grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"'
            self.assertEqual(after[f"grpc_server_handling_seconds_count{{{labels}}}"], 1)

    def test_metrics_name_the_round_trip_to_each_member(self):
        name = "etcd_network_peer_round_trip_time_seconds"
        with Cluster(3) as cluster:
            m = cluster.start()
            until(10, "both links are measured", lambda: sum(
                n > 0 for k, n in m.metrics().items() if k.startswith(f"{name}_count{{To=")) == 2)
            for k, seconds in m.metrics().items():
                if k.startswith(f"{name}_sum"):
                    self.assertTrue(0 < seconds < 5, (k, seconds))


if __name__ == "__main__":
    unittest.main()
