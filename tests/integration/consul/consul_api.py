"""Consul's API on members, where the comparison with Consul (consul_diff.py) does not reach: the
keys of v3 beneath it, waits, the end of sessions, the catalog, rights and the import."""

import concurrent.futures
import json
import pathlib
import random
import unittest

from cluster import Cluster, b64, decree, until
from consul_lab import ENABLED, LIMIT_S, Api, add_user, enable_auth, run
from secure_lab import Agent, Lab, flags

CATALOG = "_decree/catalog/"


class OnMember(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, [*ENABLED, "--bcrypt-cost=4"]))
        cls.member = cls.cluster.start()
        cls.cluster.wait_published()
        cls.api, cls.v3 = Api(cls.member), cls.enterClassContext(cls.member.client())

    def remove(self, key):
        self.v3.call("/v3/kv/deleterange", {"key": b64(key)})

    def blocked(self, api, path, index):
        """Returns when the member watches for the request."""
        def watchers():
            return self.member.metrics()["etcd_debugging_mvcc_watcher_total"]
        before, receive = watchers(), api.send("GET", f"{path}&index={index}")
        until(LIMIT_S, "the request waits", lambda: watchers() > before)
        return receive

    @classmethod
    def announce(cls, service, node, status="passing", **fields):
        cls.v3.put(f"{CATALOG}nodes/{node}", '{"address":"10.0.0.1"}')
        cls.v3.put(f"{CATALOG}alive/{node}", "")
        cls.v3.put(f"{CATALOG}services/{service}/{node}/i", json.dumps(
            {"service": service, "checks": [{"id": "c", "status": status}], **fields}))


class ListOfServices(OnMember):
    def tags_by_single_queries(self):
        """These decode each record anew."""
        instances = {name: self.api.get(f"catalog/service/{name}").json for name in ("a", "b", "consul")}
        return {found[0]["ServiceName"]: list(dict.fromkeys(tag for x in found for tag in x["ServiceTags"]))
                for found in instances.values() if found}

    def test_the_list_of_services_follows_each_change(self):
        pick, lists = random.Random(1).choice, set()
        for _ in range(400):
            service, node = pick(["a", "b"]), pick(["n1", "n2"])
            instance = f"{CATALOG}services/{service}/{node}/i"
            for _ in range(pick([1, 1, 2])):
                pick([
                    lambda: self.v3.put(instance, json.dumps({
                        "service": pick([service, service, service.upper(), "invalid"]), "address": "10.0.0.2",
                        "tags": pick([[], ["x"], ["x"], ["x", "y"]]), "leased": pick([True, False]),
                        "left": pick([False] * 5 + [True]), "checks": [{"id": "c", "status": pick(["passing", "critical"])}]})),
                    lambda: self.announce(service, node, pick(["passing", "critical"])),
                    lambda: self.v3.put(f"{CATALOG}nodes/{node}", pick(['{"address":"10.0.0.3"}', "invalid"])),
                    lambda: self.remove(pick([instance, f"{CATALOG}nodes/{node}", f"{CATALOG}alive/{node}"]))])()
                service = pick(["a", "b"])
            listed = self.api.get("catalog/services")
            self.assertEqual(listed.json, self.tags_by_single_queries())
            lists.add(listed.body)
        self.assertGreater(len(lists), 10)


class Indexes(OnMember):
    def test_an_unchanged_result_keeps_its_index_across_compactions(self):
        self.api.put("kv/quiet/a", "1")
        self.announce("quiet", "n")
        for path in ("kv/quiet/?recurse", "kv/quiet/?keys", "kv/absent?", "health/service/quiet?", "catalog/services?",
                     "session/list?"):
            index = self.api.get(path).index
            for _ in range(3):
                revision = self.v3.put("/other", "")["header"]["revision"]
                self.assertEqual(self.api.get(f"{path}&index={index}&wait=100ms").index, index, path)
                self.v3.call("/v3/kv/compaction", {"revision": revision, "physical": True})

    def test_a_change_of_the_members_is_news(self):
        index = self.api.get("catalog/nodes").index
        self.v3.call("/v3/cluster/member/update", {
            "ID": self.v3.put("/other", "")["header"]["member_id"], "peerURLs": [f"http://localhost:{self.member.peer_port}"]})
        reply = self.api.get(f"catalog/nodes?index={index}&wait=10ms")
        self.assertIn("localhost", [node["Address"] for node in reply.json])
        self.assertGreater(reply.index, index)
        self.v3.put("/other", "")
        index = self.api.get("catalog/nodes").index
        self.v3.put("/other", "")
        self.assertEqual(self.api.get(f"catalog/nodes?index={index}&wait=10ms").index, index)

    def test_a_deletion_between_two_quiet_waits_is_news(self):
        for key in "ab":
            self.api.put(f"kv/news/{key}", "1")
        index = self.api.get("kv/news/?recurse").index
        self.assertEqual(self.api.get(f"kv/news/?recurse&index={index}&wait=10ms").index, index)
        self.remove("/news/b")
        reply = self.api.get(f"kv/news/?recurse&index={index}")
        self.assertEqual((len(reply.json), reply.index > index), (1, True))


class Keys(OnMember):
    def test_v3_writes_act_like_plain_writes_of_consul(self):
        session = self.api.session()
        self.assertTrue(self.api.put(f"kv/v3?acquire={session}&flags={2**64 - 1}", "1").json)
        self.assertEqual(self.api.entry("v3")["Flags"], 2**64 - 1)
        self.v3.put("/v3", "2")
        entry = self.api.entry("v3")
        self.assertEqual([entry[f] for f in ("Value", "Flags", "LockIndex", "Session")], [b64("2"), 0, 0, session])
        self.remove("/v3")
        self.v3.put("/v3", "3")
        self.assertNotIn("Session", self.api.get("kv/v3?recurse&pretty").json[0])

    def test_a_txn_replaces_a_tree(self):
        for key in "abc":
            self.api.put(f"kv/tree/{key}?acquire={self.api.session()}", "old")
        reply = self.api.txn({"Verb": "delete-tree", "Key": "tree/"},
                             *({"Verb": "set", "Key": "tree/b" + "x" * i, "Flags": 1} for i in range(127)))
        self.assertEqual(self.api.get("kv/tree/?recurse").json, [r["KV"] for r in reply.json["Results"]])
        self.assertNotIn("Session", self.api.entry("tree/b"))

    def test_racing_writers_lose_no_update(self):
        def count(_):
            while not self.api.put(f"kv/n?flags={(e := self.api.entry('n'))['Flags'] + 1}&cas={e['ModifyIndex']}").json:
                pass
        self.api.put("kv/n")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(count, range(40)))
        self.assertEqual(self.api.entry("n")["Flags"], 40)

    def test_a_wait_ends_with_a_change_or_with_its_time(self):
        self.api.put("kv/w/a", "1")
        index = self.api.get("kv/w/a").index
        self.assertEqual(self.api.get(f"kv/w/a?index={index}&wait=30ms").index, index)
        waits = [self.blocked(self.api, *query) for query in (
            ("kv/w/a?", index), ("kv/w/?recurse", index), ("kv/w/?keys&stale", 2**64 - 1))]
        self.api.put("kv/other", "1")
        self.api.put("kv/w/a", "1")
        self.api.delete("kv/w/a")
        for receive in waits:
            self.assertEqual(((reply := receive()).status, reply.index), (404, index + 2))
        for _ in "with history", "compacted":
            self.assertEqual(self.api.get(f"kv/w/?recurse&index={index}").status, 404)
            self.assertEqual(self.api.get(f"kv/w/a?index={index}").status, 404)
            self.member.ask("/v3/kv/compaction", {"revision": index + 2})

    def test_a_session_frees_all_its_keys_and_then_delays_them(self):
        first, second = self.api.session(LockDelay="60s"), self.api.session()
        self.api.txn(*({"Verb": "lock", "Key": f"many/{i}", "Session": first, "Value": b64("v")} for i in range(60)))
        self.assertTrue(self.api.put("session/destroy/" + first).json)
        self.assertEqual([(e.get("Session"), e["Value"], e["LockIndex"]) for e in self.api.get("kv/many/?recurse").json],
                         [(None, b64("v"), 1)] * 60)
        self.assertFalse(self.api.put("kv/many/9?acquire=" + second).json)
        self.assertNotIn(first, run(self.member, "get", "--prefix", "--keys-only", "_decree/consul/"))

    def test_a_session_ends_with_its_check_its_node_or_its_lease(self):
        self.announce("db", "h")
        api = Api(self.member, headers={"X-Decree-Node": "h"})
        sessions = [api.session(Behavior="delete", **fields)
                    for fields in ({"Checks": ["c"]}, {}, {"TTL": "1h", "checks": []})]
        for session in sessions:
            self.assertTrue(api.put(f"kv/{session}?acquire={session}").json)
        lease = {"ID": self.v3.range("_decree/consul/beats/" + sessions[2])["kvs"][0]["lease"]}
        self.assertEqual(self.v3.call("/v3/lease/timetolive", lease)["grantedTTL"], "7200")
        for end in (lambda: self.announce("db", "h", "critical"), lambda: self.remove(CATALOG + "alive/h"),
                    lambda: self.v3.call("/v3/lease/revoke", lease)):
            end()
            until(LIMIT_S, "the key goes", lambda: not api.entry(sessions[0]))
            self.assertEqual(api.put("session/renew/" + sessions.pop(0)).status, 404)
            self.assertCountEqual([s["ID"] for s in api.get("session/node/h").json], sessions)
        self.assertEqual(api.put("session/create").error, (500, "Check 'serfHealth' is in critical state"))

    def test_the_catalog_shows_health_and_leaves_out_bad_records(self):
        def nodes(query):
            return [x["Node"]["Node"] for x in self.api.get("health/service/WEB?" + query).json]
        self.announce("web", "a", tags=["x", "y"], port=80)
        self.announce("web", "b", "warning", tags=["x"])
        self.announce("web", "c", address="evil; include /etc")
        self.assertEqual([nodes(q) for q in ("", "passing", "tag=X&tag=y")], [["a", "b"], ["a"], ["a"]])
        services = self.api.get("catalog/services")
        self.assertEqual((services.json["web"], services.json["consul"]), (["x", "y"], []))
        self.assertEqual(self.api.get("catalog/node/a").json["Services"]["i"]["Port"], 80)
        self.assertEqual([c["Node"] for c in self.api.get("health/state/warning").json], ["b"])
        receive = self.blocked(self.api, "health/service/web?passing", services.index)
        self.remove(CATALOG + "alive/a")
        self.assertEqual(receive().json, [])
        self.assertEqual([x["ServicePort"] for x in self.api.get("catalog/service/web").json], [80, 0])

    def test_bad_and_unsupported_requests_name_their_cause(self):
        for status, text, *request in (
                (400, "NUL", "GET", "kv/a%00"), (400, "escape", "GET", "kv/a?x=%z"),
                (400, "parameters", "GET", "kv/a?" + "a&" * 70), (500, "flags", "PUT", f"kv/a?flags={2**64}"),
                (501, "filter", "GET", "health/service/a?filter=x"), (501, "queries", "GET", "query"),
                (501, "decree-consul", "PUT", "agent/service/register"), (404, "path", "GET", "none"),
                (501, "nodes", "PUT", "txn", [{"Node": {}}]), (400, "line 1", "PUT", "txn", "[{"),
                (413, "values", "PUT", "txn", "[" * 100000), (413, "129 > 128", "PUT", "txn", [{}] * 129),
                (400, "Flags", "PUT", "txn", [{"KV": {"Flags": -1}}]), (400, "TTL", "PUT", "session/create", {"TTL": 1}),
                (413, "too large", "PUT", "kv/a", "x" * (2 << 20)), (413, "4096", "PUT", f"kv/{'k' * 4097}?acquire=x")):
            reply = self.api.send(*request)()
            self.assertEqual(reply.status, status, reply.body)
            self.assertIn(text, reply.body.decode())
        self.assertEqual(self.api.get("kv//a%0D%0Ab/?keys").headers["Location"], "/v1/kv/a%0D%0Ab/?keys")

    def test_an_import_keeps_values_and_flags(self):
        path = pathlib.Path(self.cluster.folder, "export.json")
        path.write_text(json.dumps([{"key": "in/a", "flags": 2**64 - 1, "value": b64(b"\xff")},
                                    {"key": "in/", "flags": 0, "value": ""}]), encoding="utf-16")
        run(self.member, "import", "--from-consul", path)
        first = self.api.get("kv/in?recurse")
        self.assertEqual([(e["Key"], e["Flags"], e["Value"]) for e in first.json],
                         [("in/", 0, None), ("in/a", 2**64 - 1, b64(b"\xff"))])
        run(self.member, "import", "/in/", "--from-consul", self.member.url)
        self.assertEqual(self.api.get("kv/in?recurse").json, first.json)
        path.write_text('[{"key": "in/a", "value": "plain text"}]', encoding="ascii")
        self.assertIn('entry 1 has no "value" in base64',
                      decree("import", "--from-consul", path, endpoints=self.member.url).stderr)


class Rights(OnMember):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for key in "app/a", "secret/a":
            cls.api.put("kv/" + key, "1")
        for service in "web", "db":
            cls.announce(service, "h")
        cls.token = add_user(cls.member, "app", readwrite=["/app/", CATALOG + "services/web/", "_decree/consul/"])
        cls.reader = Api(cls.member, add_user(cls.member, "reader", read=["/"]))
        cls.app, cls.root = Api(cls.member, cls.token), Api(cls.member, enable_auth(cls.member))

    def test_each_form_of_a_login_counts(self):
        for headers, query, expected in (
                ({}, "token=" + self.token, "1"), ({"Authorization": "Bearer " + self.token}, "", "1"),
                ({"Authorization": "Basic " + b64("app:pw")}, "", "1"), ({}, "", "Permission denied"),
                ({"Authorization": "Basic " + b64("app:no")}, "", "Permission denied"), ({}, "token=x", "ACL not found")):
            self.assertRegex(Api(self.member, headers=headers).get("kv/app/a?raw&" + query).body.decode(), "^" + expected)
        self.assertEqual(self.api.get("status/leader").json, f"127.0.0.1:{self.member.peer_port}")
        self.assertEqual(self.api.put("session/create").status, 403)

    def test_a_session_needs_the_right_to_write_some_key(self):
        self.assertEqual([api.put("session/create").status for api in (self.reader, self.app)], [403, 200])

    def test_lists_are_filtered_and_foreign_keys_refused(self):
        self.assertEqual(self.app.get("kv/?keys&separator=/").json, ["app/"])
        self.assertEqual(len(self.app.txn({"Verb": "get-tree"}).json["Results"]), 1)
        for _ in range(2):  # neither gets the list that the member has kept for the other
            self.assertIn("consul", self.root.get("catalog/services").json)
            self.assertEqual(list(self.app.get("catalog/services").json), ["web"])
        self.assertTrue(self.app.get("decree/may-register/web").json)
        for request in (("GET", "kv/secret/?recurse"), ("GET", "kv/secret/a"), ("PUT", "kv/secret/a"),
                        ("DELETE", "kv/?recurse"), ("GET", "health/service/db"), ("GET", "decree/may-register/db"),
                        ("PUT", "session/destroy/" + self.root.session())):
            self.assertEqual(self.app.send(*request)().error, (403, "Permission denied"))
        self.assertEqual(self.app.txn({"Verb": "get", "Key": "secret/a"}).json["Errors"][0]["What"], "Permission denied")
        self.assertIn("permission denied", decree("put", "_decree/consul/lock/secret/a", "x", "--user=app:pw",
                                                  endpoints=self.member.url).stderr)

    def test_an_entered_token_works_until_it_is_revoked(self):
        old = "11111111-2222-3333-4444-555555555555"
        added = json.loads(run(self.member, "consul-token", "add", "app", "-", "-o", "json", "--user=root:pw",
                               stdin=None, input=old + "\r\n"))
        self.assertRegex(run(self.member, "consul-token", "list", "--user=root:pw"), added["id"] + " +app +valid")
        api = Api(self.member, old)
        receive = self.blocked(api, "kv/app/a?", api.get("kv/app/a").index)
        run(self.member, "consul-token", "revoke", added["id"], "--user=root:pw")
        self.root.put("kv/app/a?flags=1", "1")
        self.assertEqual(receive().error, (403, "ACL not found"))


class Hosts(unittest.TestCase):
    def test_a_host_writes_only_its_own_instances_of_allowed_services(self):
        with Lab() as lab:
            member, = lab.found()
            agent = Agent(lab, "h").start("--join", member.token("--agent", "--read=/web/", "--announce=Web"))
            agent.follows(member, "1")

            def may(*words):
                done = decree(*words, *flags(agent.credentials), endpoints=member.url)
                self.assertIn(done.returncode, (0, 4), done.stderr)
                return done.returncode == 0
            lease = member.root("lease", "grant", "600").split()[1]
            for key in "services/web/h/1", "alive/h":
                self.assertTrue(may("put", CATALOG + key, "", "--lease", lease), key)
            for key in "services/web/h2/1", "services/db/h/1", "nodes/h2":
                self.assertFalse(may("put", CATALOG + key, ""), key)
            for prefix in "services/web/h", "alive/h":
                self.assertFalse(may("del", "--prefix", CATALOG + prefix), prefix)
            self.assertTrue(may("get", "--prefix", CATALOG))
            member.root("catalog", "allow", "*", "h")
            self.assertTrue(may("put", CATALOG + "services/db/h/1", ""))
            member.root("put", CATALOG + "services/web/other/1", "", "--lease", lease)
            self.assertFalse(may("lease", "revoke", lease))
