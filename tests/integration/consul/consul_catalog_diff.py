"""Registers the same services with Consul and with decree-consul, and compares catalog and health."""

import json
import unittest

from cluster import Cluster
from consul_lab import ENABLED, Api, ConsulServer, needs
from gateway_process import ConsulGateway

TTL = {"TTL": "1h"}
CHANGES = [
    ("service/register", {"Name": "web", "ID": "w1", "Port": 80, "Tags": ["a", "B"], "Meta": {"k": "v"},
                          "Check": {**TTL, "Notes": "n"}}),
    ("service/register", {"Name": "web", "ID": "w2", "Port": 81, "Tags": ["a"], "Address": "127.0.0.2",
                          "Weights": {"Passing": 9, "Warning": 0}, "Checks": [TTL, {**TTL, "Status": "passing"}]}),
    ("service/register", {"Name": "Db"}), ("check/pass/service:w1?note=fine",), ("check/warn/service:w2:1",),
    ("service/maintenance/w1?enable=true&reason=r",), ("service/maintenance/w1?enable=false",),
    ("check/register", {"Name": "disk", **TTL}), ("check/pass/disk",), ("maintenance?enable=true&reason=r",),
    ("service/deregister/w2",)]
READS = ["catalog/services", "catalog/nodes", "catalog/node/m1", "health/node/m1", "health/checks/web",
         "agent/services", "agent/checks", "health/service/web?passing",
         *(f"health/state/{state}" for state in ("any", "passing", "warning", "critical")),
         *(f"{kind}/service/{name}" for kind in ("catalog", "health")
           for name in ("web", "db", "web?tag=b", "web?tag=a&tag=B", "web?tag=none"))]
LEFT_OUT = {"CreateIndex", "ModifyIndex", "consul", "TaggedAddresses", "ServiceTaggedAddresses"}


def essence(value):
    """Without order, empty fields, the id of the node, and the servers' own service."""
    if isinstance(value, list):
        return sorted(map(essence, value), key=lambda x: json.dumps(x, sort_keys=True))
    if not isinstance(value, dict):
        return value
    names = set(value) - LEFT_OUT - ({"ID"} if "Datacenter" in value else set())
    return {name: kept for name in names if (kept := essence(value[name])) or name == "Db"}


@needs("consul")
class Differences(unittest.TestCase):
    maxDiff = None

    def test_a_filled_catalog_gets_the_replies_of_consul(self):
        with (Cluster(1, member=ConsulServer) as real, Cluster(1, ENABLED) as cluster,
              ConsulGateway(cluster.start().url, "--node=m1") as ours):
            theirs = Api(real.start(60))
            for path, *body in CHANGES:
                self.assertEqual(theirs.put("agent/" + path, *body).status, 200)
                ours.put("agent/" + path, *body)
                for read in READS:
                    with self.subTest(after=path, read=read):
                        self.assertEqual(essence(theirs.get(read).json), essence(ours.get(read)))
