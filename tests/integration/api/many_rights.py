"""A user with so many permissions that each check of its rights has to wait for several turns. Every
way to the keys must wait, and must then answer as for any other user."""

import concurrent.futures
import json
import pathlib
import tempfile
import threading
import unittest

import api_server
from auth_lab import CHEAP, Watch, call, login
from cluster import NO_ANSWER, Cluster, b64, decree
from v2_client import V2

PERMISSIONS = 6000
OWN, FOREIGN = "/own/key", "/other"
KEYS = [f"/a/rather/long/name/of/a/key/{i:05}" for i in range(PERMISSIONS)]


def grant(member, role, key, token=None, **more):
    answer = call(member, "/auth/role/grant",
                  {"name": role, "perm": {"permType": "READWRITE", "key": b64(key), **more}}, token)
    assert answer[0] == 200, answer


def puts(keys, **more):
    """A txn of nested txns."""
    ops = [{"request_put": {"key": b64(key), **more}} for key in keys]
    return {"success": [{"request_txn": {"success": ops[at:at + 50]}} for at in range(0, len(ops), 50)]}


class Observer(api_server.Stream):
    def __init__(self, member, name, token):
        super().__init__(member.client_port, "/v3/election/observe", "", timeout=10)
        self.connection.close()
        self.connection.request("POST", "/v3/election/observe", json.dumps({"name": b64(name)}),
                                {"Authorization": token})


class ManyRights(unittest.TestCase):
    """The user u and the guests of v2 share the role `guest`."""

    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(1, [CHEAP, "--enable-v2"]))
        cluster.start()
        cls.member = m = cluster.members[0]
        with m.client() as c:
            c.call("/v3/auth/role/add", {"name": "guest"})
            for key in KEYS:
                c.call("/v3/auth/role/grant",
                       {"name": "guest", "perm": {"permType": "READWRITE", "key": b64(key)}})
            for name, role in ("root", "root"), ("u", "guest"):
                c.call("/v3/auth/user/add", {"name": name, "password": "pw"})
                c.call("/v3/auth/user/grant", {"user": name, "role": role})
            c.call("/v3/auth/enable", {})
        cls.root, cls.token = login(m, "root", "pw"), login(m, "u", "pw")

    def setUp(self):
        self.change_role()

    def change_role(self):
        """Grants /own/, perhaps again. Afterwards the rights must be merged anew."""
        grant(self.member, "guest", "/own/", self.root, range_end=b64("/own0"))

    def revoke(self):
        self.as_root("/auth/role/revoke", role="guest", key=b64("/own/"), range_end=b64("/own0"))

    def as_root(self, path, **body):
        status, answer = call(self.member, path, body, self.root)
        self.assertEqual(status, 200, answer)
        return answer

    def put(self, value):
        return self.as_root("/kv/put", key=b64(OWN), value=b64(value))["header"]["revision"]

    def first_request(self, path, body):
        """The status of the user's first request after a change."""
        self.change_role()
        return call(self.member, path, body, self.token)[0]

    def test_first_requests(self):
        for path in "/kv/put", "/kv/range", "/journal/log", "/kv/deleterange":
            for key, status in (OWN, 200), (FOREIGN, 403):
                with self.subTest(path=path, key=key):
                    self.assertEqual(self.first_request(path, {"key": b64(key)}), status)

    def test_first_requests_of_v2(self):
        for client in V2(self.member), V2(self.member, "u:pw"):
            for key, code in (OWN, 0), (FOREIGN, 110):
                self.change_role()
                self.assertEqual(client.code("PUT", key, value="v"), code)

    def test_first_watch(self):
        for key in OWN, FOREIGN:
            self.change_role()
            watch = Watch(self.member, key, self.token)
            self.addCleanup(watch.close)
            reason = watch.line()["result"].get("cancel_reason", "")
            self.assertEqual(reason.endswith("permission denied"), key == FOREIGN, reason)
            self.assertEqual(reason == "", key == OWN, reason)

    def test_the_last_operation_of_a_long_txn_counts(self):
        for last, status in (OWN, 200), (FOREIGN, 403):
            keys = KEYS[:1199] + [last]
            reads = json.loads(json.dumps(puts(keys)).replace("request_put", "request_range"))
            self.assertEqual(self.first_request("/kv/txn", puts(keys)), status)
            self.assertEqual(self.first_request("/kv/txn", reads), status)

    def test_the_last_key_of_a_lease_counts(self):
        for lease, last, status in (1, OWN, 200), (2, FOREIGN, 403):
            self.as_root("/lease/grant", ID=lease, TTL=600)
            self.as_root("/kv/txn", **puts(KEYS[:1199] + [last], lease=lease))
            self.assertEqual(self.first_request("/lease/timetolive", {"ID": lease, "keys": True}), status)
            self.change_role()
            self.assertEqual("error" in call(self.member, "/lease/keepalive", {"ID": lease}, self.token)[1],
                             status != 200)
            self.assertEqual(self.first_request("/kv/put", {"key": b64(KEYS[0]), "lease": lease}), status)
            self.assertEqual(self.first_request("/lease/revoke", {"ID": lease}), status)

    def test_backups_have_all_permissions_while_the_role_changes(self):
        """Such a backup takes several turns for its users and roles."""
        def change():
            while not is_done.is_set():
                self.revoke()
                self.change_role()

        is_done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool, tempfile.TemporaryDirectory() as folder:
            changes = pool.submit(change)
            try:
                for i in range(10):  # `status` reads the users and roles, and refuses any disorder
                    for words in ("save", f"{folder}/{i}", "--user=root:pw"), ("status", f"{folder}/{i}"):
                        done = decree("snapshot", *words, endpoints=self.member.url)
                        self.assertEqual(done.returncode, 0, done.stderr)
                    self.assertIn(KEYS[-1].encode(), pathlib.Path(folder, str(i)).read_bytes())
            finally:
                is_done.set()
            changes.result()

    def check_events(self, next_value):
        """next_value() gives the value of the next event of OWN, or None at the end."""
        for value in "abc":
            self.change_role()
            self.put(value)
            self.assertIn(next_value(), (value, b64(value)))
        self.revoke()
        self.put("secret")
        self.assertIsNone(next_value())

    def test_a_watch_outlives_a_change_but_not_its_right(self):
        watch = Watch(self.member, OWN, self.token)
        self.addCleanup(watch.close)
        self.assertTrue(watch.line()["result"]["created"])
        self.check_events(lambda: next(
            (event["kv"]["value"] for event in watch.line()["result"].get("events", [])), None))

    def test_an_observer_outlives_a_change_but_not_its_right(self):
        self.put("first")
        observer = Observer(self.member, "/own", self.token)
        self.addCleanup(observer.close)
        self.assertEqual(observer.line()["result"]["kv"]["value"], b64("first"))
        self.check_events(lambda: observer.line().get("result", {}).get("kv", {}).get("value"))

    def test_a_wait_of_v2_outlives_a_change_but_not_its_right(self):
        def next_value():
            try:
                return next(events)["node"]["value"]
            except (StopIteration, *NO_ANSWER):
                return None

        for client in V2(self.member), V2(self.member, "u:pw"):
            self.change_role()
            events = client.wait(OWN, stream=True)
            self.check_events(next_value)


if __name__ == "__main__":
    unittest.main()
