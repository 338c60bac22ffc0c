"""Consul's API with many clients, large lists, dead nodes, and without a majority."""

import concurrent.futures
import json
import unittest

from cluster import Cluster, b64, until
from consul_lab import ENABLED, LIMIT_S, Api


def put_all(member, pairs):
    for i in range(0, len(pairs), 100):
        member.call("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(key), "value": b64(value)}} for key, value in pairs[i:i + 100]]}, LIMIT_S)


def wait_for_watchers(member, n):
    until(LIMIT_S, f"{n} requests wait", lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] >= n)


class Limits(unittest.TestCase):
    def test_the_api_is_off_by_default(self):
        with Cluster() as cluster:
            self.assertEqual(Api(cluster.start()).get("status/leader").status, 404)

    def test_one_put_answers_all_waits_although_their_lists_exceed_the_memory(self):
        with Cluster(1, ENABLED) as cluster, concurrent.futures.ThreadPoolExecutor(40) as pool:
            api = Api(member := cluster.start())
            put_all(member, [(f"/big/{i}", "v" * 2000) for i in range(1000)])
            index = api.get("kv/none").index
            lists = [pool.submit(api.get, f"kv/big/?recurse&index={index}") for _ in range(40)]
            singles = [api.send("GET", f"kv/big/0?raw&index={index}") for _ in range(300)]
            at_stop = api.send("GET", f"kv/none?index={index}")
            wait_for_watchers(member, 341)
            api.put("kv/big/0", "new")
            self.assertEqual({receive().body for receive in singles}, {b"new"})
            self.assertEqual({len(reply.result().json) for reply in lists}, {1000})
            self.assertEqual(api.txn(*[{"Verb": "get-tree"}] * 9).status, 413)
            self.assertEqual(member.stop(), 0)
            self.assertIn(at_stop().status, (404, 500))

    def test_a_node_leaves_the_catalog_after_three_dead_days(self):
        with Cluster(1, ENABLED) as cluster:
            api = Api(member := cluster.start())
            for node in "old", "recent":
                put_all(member, [("_decree/catalog/nodes/" + node, '{"address":"a"}')] + [
                    (f"_decree/catalog/services/s/{node}/{i}", json.dumps({"service": "s"})) for i in range(600)])
            self.assertEqual(len(api.get("health/service/s").json), 1200)
            put_all(member, [("_decree/consul/dead/old", "1")])
            member.stop()
            cluster.start()
            until(LIMIT_S, "the old node goes", lambda: api.get("catalog/node/old").json is None, 0.3)
            self.assertEqual(len(api.get("health/service/s").json), 600)

    def test_a_session_outlives_the_leader_and_a_minority_serves_only_stale_reads(self):
        with Cluster(3, ENABLED) as cluster:
            leader = cluster.start()
            cluster.wait_published()
            member, other = (m for m in cluster.members if m is not leader)
            api = Api(member)
            lapsed, kept = api.session(TTL="10s", LockDelay="1s"), api.session(TTL="10s")
            self.assertTrue(api.put("kv/lock?acquire=" + lapsed, "v").json)
            leader.kill9()
            until(LIMIT_S, "a new leader", member.serves)
            self.assertEqual(api.entry("lock")["Session"], lapsed)
            until(LIMIT_S, "the renewed session gets the lock", lambda: api.put("session/renew/" + kept).json
                  and api.put("kv/lock?acquire=" + kept, "w").json, 0.5)
            receive = api.send("GET", f"kv/lock?index={api.get('kv/lock').index}")
            wait_for_watchers(member, 1)
            other.kill9()
            self.assertEqual(receive().error, (500, "No cluster leader"))
            stale = api.get("kv/lock?raw&stale")
            self.assertEqual((stale.body, stale.headers["X-Consul-KnownLeader"]), (b"w", "false"))
