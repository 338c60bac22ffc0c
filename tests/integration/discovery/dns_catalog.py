"""The catalog in DNS: instances that fall silent, and the names around services and nodes."""

import json
import subprocess
import unittest

from cluster import Cluster, b64, end_process, program, until
from gateway_process import DOMAIN, LIMIT_S, ConsulGateway, Gateway, dns, key_of, query, running

CATALOG = "_decree/catalog/"
THREE = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]


class Lab(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.member = cls.enterClassContext(Cluster(1, ["--enable-consul"])).start()
        cls.v3 = cls.enterClassContext(cls.member.client())
        cls.dns = cls.enterClassContext(Gateway(cls.member.url, "--catalog-domains=d", "--domains", DOMAIN))

    def put(self, service, node, address, **more):
        self.v3.put(f"{CATALOG}services/{service}/{node}/i", json.dumps(
            {"service": service, "address": address, "port": 80, "leased": True, **more}))


class Silence(Lab):
    def announce(self, service, addresses):
        processes = [self.enterContext(running(
            program("decree"), "announce", service, "--endpoints", self.member.url, "--node=n", "--port=1",
            "--address", address, stderr=subprocess.DEVNULL)) for address in addresses]
        self.dns.await_answer(f"{service}.service.d", addresses)
        return processes

    def end_leases(self, prefix):
        for kv in self.v3.range(CATALOG + prefix, CATALOG + prefix + "~")["kvs"]:
            self.v3.call("/v3/lease/revoke", {"ID": kv["lease"]})

    def catch_up(self, gateway):
        name = f"r{self.v3.put('/any', '')['header']['revision']}"
        self.put(name, "n", "10.0.0.1")
        gateway.await_answer(f"{name}.service.d", ["10.0.0.1"])

    def test_three_silent_instances_stay_until_one_returns(self):
        strict = self.enterContext(Gateway(self.member.url, "--catalog-domains=d", "--keep-silent=no"))
        for process in self.announce("app", THREE):
            process.kill()
        strict.await_answer("app.service.d", THREE)
        self.end_leases("services/app/")
        strict.await_answer("app.service.d", "NXDOMAIN")
        for _ in range(2):
            self.catch_up(self.dns)
            self.assertEqual(self.dns.lookup("app.service.d"), THREE)
            self.assertEqual(self.dns.metrics()["decree_dns_silent_services"], 1)
            self.dns.stop()
            self.dns.start()
        self.assertIn("all instances have fallen silent", self.dns.log())
        self.announce("app", ["127.0.0.4"])
        self.assertEqual(self.dns.metrics()["decree_dns_silent_services"], 0)

    def test_instances_that_leave_cleanly_are_gone(self):
        for process in self.announce("clean", THREE):
            self.assertEqual(end_process(process), 0)
        self.catch_up(self.dns)
        self.assertEqual(self.dns.lookup("clean.service.d"), "NXDOMAIN")

    def test_the_instances_of_a_dead_gateway_are_silent(self):
        g = self.enterContext(ConsulGateway(self.member.url, "--node=gate"))
        for address in THREE:
            g.put("agent/service/register", {"Name": "web", "ID": address, "Address": address})
        self.dns.await_answer("web.service.d", THREE)
        g.kill9()
        self.end_leases("alive/gate")
        self.catch_up(self.dns)
        self.assertEqual(self.dns.lookup("web.service.d"), THREE)
        g.start()
        until(LIMIT_S, "its return", lambda: g.get("health/service/web?passing"), 0.1)
        g.stop()
        self.dns.await_answer("web.service.d", "NXDOMAIN")
        g.start()


class Names(Lab):
    def test_the_names_above_a_dotted_node_or_tag_exist(self):
        self.put("dots", "web1.Example.org", "10.0.0.1", tags=["v1.2"])
        self.dns.await_answer("web1.example.org.node.d", ["10.0.0.1"])
        for name in "org.node", "example.org.node", "2.dots.service":
            self.assertEqual(self.dns.lookup(name + ".d"), [], name)
        for name in "rg.node", "web1.node", "v1.dots.service":
            self.assertEqual(self.dns.lookup(name + ".d"), "NXDOMAIN", name)

    def test_the_domain_names_its_server(self):
        reply = query(self.dns.dns_port, "d", "NS")
        self.assertEqual([str(r) for r in reply.answer + reply.additional], ["d. 0 IN NS ns.d.", "ns.d. 0 IN A 127.0.0.1"])
        self.assertEqual([self.dns.lookup("ns.d"), self.dns.lookup("d")], [["127.0.0.1"], []])

    def test_a_node_has_a_ptr_record_for_its_present_address(self):
        for address in "10.0.0.9", "fd00::9":
            self.v3.put(CATALOG + "nodes/ptr", json.dumps({"address": address}))
            self.dns.await_answer(dns.reversename.from_address(address), ["ptr.node.dc1.d."], "PTR")
        self.assertEqual(self.dns.lookup("9.0.0.10.in-addr.arpa", "PTR"), "REFUSED")

    def test_an_alias_into_an_own_domain_comes_with_its_address(self):
        self.put("real", "n", "10.0.0.7")
        self.put("alias", "n", "real.service.d")
        self.put("circle", "n", "circle.service.d")
        self.put("far", "n", f"sky.{DOMAIN}")
        self.v3.put(key_of("sky"), '{"host": "alias.service.d"}')
        self.dns.await_answer("far.service.d", ["10.0.0.7", "alias.service.d.", "real.service.d.", f"sky.{DOMAIN}."])
        self.assertEqual(self.dns.lookup("circle.service.d"), ["circle.service.d."])
        self.assertEqual([str(r) for r in query(self.dns.dns_port, "alias.service.d", "SRV").additional],
                         ["real.service.d. 0 IN A 10.0.0.7"])
        self.assertEqual(query(self.dns.dns_port, "far.service.d", "SRV").additional, [])

    def test_truncated_replies_name_all_instances_in_turn(self):
        addresses = {f"10.1.0.{i}" for i in range(100)}
        self.v3.call("/v3/kv/txn", {"success": [{"request_put": {
            "key": b64(f"{CATALOG}services/many/n/{address}"),
            "value": b64(json.dumps({"service": "many", "address": address, "leased": True}))}} for address in addresses]})
        until(LIMIT_S, "the instances", lambda: self.dns.lookup("many.service.d") != "NXDOMAIN")
        replies = [self.dns.lookup("many.service.d") for _ in range(100)]
        self.assertEqual({len(set(reply)) for reply in replies}, {30})
        self.assertEqual(set().union(*replies), addresses)
