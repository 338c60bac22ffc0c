"""The v2 API where etcd is no model: together with v3, with its rights, and in a cluster."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import random
import re
import signal
import socket
import ssl
import subprocess
import threading
import unittest

from cluster import Cluster, b64, decree, unb64, until
from secure_lab import Agent, Lab, flags
from v2_client import V2

OPTIONS = ["--enable-v2", "--bcrypt-cost=4"]
PASSWORD = "long enough for all"


def at_once(n, work):
    with concurrent.futures.ThreadPoolExecutor(n) as pool:
        return list(itertools.chain(*pool.map(work, range(n))))


def brief(event):
    return event["action"], event["node"]["key"]


class OneMember(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1, OPTIONS))
        self.member = self.cluster.start()
        self.v2, self.v3 = V2(self.member), self.enterContext(self.member.client(60))


class BothWays(OneMember):
    def test_values_indexes_and_leases_are_the_same(self):
        node = self.v2.key("PUT", "/a/b", value="x", ttl=900)["node"]
        kv, = self.v3.range("/", "0")["kvs"]
        self.assertEqual((unb64(kv["value"]), int(kv["mod_revision"])),
                         (b"x", node["modifiedIndex"]))
        self.v3.put("/a/c", "y", lease=kv["lease"])
        for _ in range(3):
            self.v2.key("PUT", "/a/b", refresh=True, ttl=500)
        self.assertEqual(len(self.v3.call("/v3/lease/leases", {})["leases"]), 2)
        self.assertIn(self.v2.key("GET", "/a/c")["node"]["ttl"], range(800, 901))
        self.v3.put("/a/b", "z")
        self.assertEqual(["ttl" in n for n in self.v2.key("GET", "/a")["node"]["nodes"]],
                         [False, True])

    def test_expiries_are_counted_without_a_wait(self):
        self.v2.key("PUT", "/brief", value="x", ttl=1)
        until(60, "an expiry", lambda: self.v2.call("GET", "/v2/stats/store")[-1]["expireCount"] == 1)

    def test_keys_without_a_v2_form(self):
        for key in "/p", "/p/q", "plain", "/", "/t/", "/u//v", "/w/../x", b"/\xff":
            self.v3.put(key, b"\xff")
        self.assertEqual([(n["key"], n.get("value")) for n in self.v2.key("GET", "/")["node"]["nodes"]],
                         [("/p", "\ufffd"), ("/p", None)])
        self.assertEqual([self.v2.code("PUT", k) for k in ("/p", "/p/q", "/p/r")], [0, 0, 104])
        self.assertEqual([self.v2.code("PUT", "/d" * n) for n in (40, 41)], [0, 209])
        self.assertEqual(self.v2.key("PUT", "/../_decree/x")["node"]["key"], "/_decree/x")

    def test_history_lasts_until_compaction_and_lists_may_be_large(self):
        slow = self.v2.wait("/l", recursive=True, stream=True)
        keys = [f"/l/{i:04}" for i in range(3000)]
        for at in range(0, len(keys), 100):
            self.v3.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(k), "value": b64("v" * 5000)}} for k in keys[at:][:100]]})
        self.assertEqual([n["key"] for n in self.v2.key("GET", "/l")["node"]["nodes"]], keys)
        for wait in slow, self.v2.wait("/l", recursive=True, stream=True, waitIndex=1):
            self.assertEqual([next(wait)["node"]["key"] for _ in keys], keys)
        self.v3.call("/v3/kv/compaction", {"revision": 9})
        self.assertEqual(self.v2.code("GET", "/l", wait=True, waitIndex=8), 401)

    def test_a_directory_expires_after_a_crash_and_wakes_waits_inside(self):
        self.v3.put("/d/_e/f", "x")
        index = self.v2.key("PUT", "/d", prevExist=True, ttl=1)["node"]["modifiedIndex"]
        self.member.kill9()
        self.cluster.start()
        self.assertEqual(brief(next(self.v2.wait("/d/_e/f", waitIndex=index))), ("expire", "/d"))
        self.assertEqual([unb64(kv["key"]) for kv in self.member.contents()["kvs"]],
                         [b"_decree/v2/cause"])

    def test_clients_that_do_not_read_lose_and_others_are_served(self):
        for i in range(8):
            self.v2.key("PUT", f"/big/{i}", value="v" * 1000000)
        self.assertEqual(self.v2.code("PUT", "/big/x", value="v" * 2000000), 210)
        for i, path in enumerate(["big", "big/1", "big?wait=1&recursive=1&stream=1&waitIndex=1"] * 12):
            s = self.enterContext(socket.create_connection(
                (self.member.host, self.member.client_port), source_address=("127.0.0.2", 0)))
            s.sendall(f"GET /v2/keys/{path} HTTP/1.1\r\nHost: x\r\n\r\n".encode() * 4)
            if i % 5 == 0:
                s.close()
        until(60, "requests lose", lambda: any(
            n for name, n in self.member.metrics().items() if "refused" in name))
        until(60, "a large read", lambda: self.v2.code("GET", "/big/1") == 0)

    def test_large_uploads_over_http2_wait_for_each_other(self):
        form = pathlib.Path(self.cluster.folder, "form")
        form.write_text("unused=" + "v" * 1000000)
        self.assertIn("60 2xx", subprocess.check_output(
            ["h2load", "-n60", "-m60", "-d", form, "-H:method:PUT", self.member.url + "/v2/keys/a"],
            text=True, timeout=120))

    def test_a_stop_ends_waits_with_an_empty_answer(self):
        wait = self.v2.wait("/a")
        self.assertEqual((self.member.stop(), list(wait)), (0, []))

    def test_it_is_off_by_default_and_closed_to_other_sites(self):
        self.assertEqual(V2(self.member, Origin="http://evil").call("POST", "/v2/keys/a")[0], 403)
        with Cluster() as plain:
            member = plain.start()
            self.assertEqual(V2(member).call("GET", "/v2/keys")[0], 404)
            self.assertIn("error|warn|info|debug", decree("log-level", "x", endpoints=member.url).stderr)
            self.assertIn(f"the member at {member.url} logs at level warn",
                          decree("log-level", "warn", endpoints=f"http://127.0.0.1:1,{member.url}").stdout)

    def test_the_log_level_changes(self):
        self.assertEqual(self.v2.call("PUT", "/config/local/log", level="LOUD")[0], 400)
        self.assertEqual(self.v2.call("PUT", "/config/local/log", level="ERROR")[0], 204)
        self.assertNotIn("call is calling", self.member.log())
        self.assertEqual(decree("log-level", "debug", endpoints=self.member.url).returncode, 0)
        self.v2.key("GET", "/")
        until(20, "a debug line", lambda: "call is calling" in self.member.log())


class Extremes(OneMember):
    def put_all(self, keys):
        for at in range(0, len(keys), 128):
            self.v3.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(k)}} for k in keys[at:at + 128]]})

    def leases(self):
        return len(self.v3.call("/v3/lease/leases", {}).get("leases", []))

    def test_the_end_of_a_directory_wakes_only_waits_of_its_nodes(self):
        self.v2.key("PUT", "/p/q/x")
        self.v2.key("PUT", "/p/empty", dir=True)
        paths = "/p", "/p/q", "/p/q/x", "/p/empty", "/p/never", "/p/q/x/y"
        waits = [self.v2.wait(path, stream=True) for path in paths]
        self.v2.key("DELETE", "/p", recursive=True)
        for path in paths:
            self.v3.put(path, "")
        for path, wait in zip(paths, waits):
            if path in paths[:4]:
                self.assertEqual(brief(next(wait)), ("delete", "/p"))
            self.assertEqual(brief(next(wait)), ("set", path))

    def test_streams_get_a_large_revision_one_after_the_other_and_lose_nothing(self):
        keys = [f"/d/{i:04}" for i in range(3000)]
        self.put_all(keys)
        streams = [self.v2.wait("/d", recursive=True, stream=True) for _ in range(15)]
        once, later = self.v2.wait("/d", recursive=True), self.v2.wait("/d")
        self.v3.call("/v3/kv/deleterange", {"key": b64("/d/"), "range_end": b64("/d0")})
        self.v2.key("PUT", "/d")
        for stream in streams:
            self.assertEqual([e["node"]["key"] for e in itertools.islice(stream, 3001)], keys + ["/d"])
        self.assertEqual([brief(e) for e in (*once, *later)], [("delete", keys[0]), ("set", "/d")])

    def test_a_stream_that_reads_late_gets_a_revision_of_many_megabytes(self):
        keys = [f"/d/{i:03}" for i in range(100)]
        for key in keys:
            self.v3.put(key, "<" * 50000)
        streams = [self.v2.wait("/d", recursive=True, stream=True) for _ in range(2)]
        self.v3.call("/v3/kv/deleterange", {"key": b64("/d/"), "range_end": b64("/d0")})
        self.v2.key("PUT", "/d")
        for stream in streams:
            self.assertEqual([e["node"]["key"] for e in itertools.islice(stream, 101)], keys + ["/d"])

    def test_the_end_of_a_large_directory_is_one_event_for_each_wait(self):
        keys = [f"/d/e/{i:04}" for i in range(5000)]
        self.put_all(keys)
        self.v2.key("PUT", "/d/z", ttl=9000)
        paths = "/d", "/d/e", keys[0], keys[-1], "/d/z"
        waits = [self.v2.wait(path, stream=True) for path in paths]
        never = self.v2.wait("/d/never")
        index = self.v2.key("DELETE", "/d", recursive=True)["node"]["modifiedIndex"]
        waits += [self.v2.wait(path, stream=True, waitIndex=index) for path in paths]
        for path in *paths, "/d/never":
            self.v3.put(path, "")
        for path, wait in zip(paths * 2, waits):
            self.assertEqual([brief(next(wait)) for _ in range(2)], [("delete", "/d"), ("set", path)])
        self.assertEqual(brief(next(never)), ("set", "/d/never"))
        until(60, "the lease ends", lambda: self.leases() == 0)

    def test_history_keeps_a_large_value_and_its_markers_together(self):
        live, value = self.v2.wait("/a", stream=True), "v" * 400000
        answers = [self.v2.key(verb, "/a", **fields) for verb, fields in [
            ("PUT", {"value": value, "prevExist": False}), ("PUT", {"value": value, "prevExist": True}),
            ("DELETE", {"prevIndex": 3}), ("PUT", {"value": value}), ("PUT", {"dir": True}),
            ("DELETE", {"dir": True}), ("PUT", {"value": value})]]
        self.v2.key("PUT", "/a", value=value, prevExist=True, ttl=1)
        events = list(itertools.islice(live, 9))
        self.assertEqual((events[:7], events[8]["action"]), (answers, "expire"))
        self.assertEqual(events[8]["node"]["createdIndex"], answers[6]["node"]["createdIndex"])
        again = list(itertools.islice(self.v2.wait("/a", stream=True, waitIndex=1), 9))
        self.assertEqual((again[:7], again[8]["node"]), (answers, events[8]["node"]))

    def test_more_waits_than_a_turn_serves_get_each_event_once_and_in_order(self):
        streams = [self.v2.wait("/d", recursive=True, stream=True) for _ in range(400)]
        once = [self.v2.wait("/d", recursive=True) for _ in range(50)]
        keys = [f"/d/{i:03}" for i in range(300)]

        def write(n):
            if n == 0:
                for at in range(0, len(keys), 20):
                    self.put_all(keys[at:at + 20])
            else:
                del streams[::4]  # some leave while they have an event due
            return []
        at_once(2, write)
        self.v2.key("PUT", "/d/end")
        for stream in streams:
            self.assertEqual([e["node"]["key"] for e in itertools.islice(stream, 301)],
                             keys + ["/d/end"])
        self.assertEqual([[brief(e) for e in wait] for wait in once], [[("set", keys[0])]] * 50)

    def test_lists_are_sorted_by_name_if_names_begin_with_each_other(self):
        chance = random.Random(1)
        names = {"".join(chance.choices("!-0", k=chance.randint(1, 5))) for _ in range(150)}
        nodes = sorted((f"/o/{name}", is_dir) for name in names for is_dir in (False, True)
                       if chance.random() < 0.6)
        for path, is_dir in nodes[::3]:
            if is_dir:
                self.v2.key("PUT", path, dir=True)
        self.put_all([path + "/x" * is_dir for path, is_dir in nodes])
        self.assertEqual([(n["key"], "dir" in n) for n in self.v2.key("GET", "/o")["node"]["nodes"]],
                         nodes)

    def test_files_in_a_directory_leave_no_leases(self):
        for i in range(300):
            self.v2.key("PUT", f"/{i % 2}/{i}", ttl=9000)
        self.v3.put("kept", "", lease=self.v3.range("/0/0")["kvs"][0]["lease"])
        self.v2.key("DELETE", "/0", recursive=True)
        self.v2.key("PUT", "/1", prevExist=True, ttl=0)
        until(60, "only the lease with a key is left", lambda: self.leases() == 1)
        self.assertIn("kvs", self.v3.range("kept"))

    def test_a_forged_due_key_stops_no_expiry(self):
        self.v3.put("_decree/v2/due/" + "0" * 20 + "/" + "x" * 131_000, "")
        self.v2.key("PUT", "/d", dir=True, ttl=0)
        until(30, "the directory expires", lambda: self.v2.code("GET", "/d") == 100)

    def test_names_from_the_future_make_no_post_repeat_itself(self):
        def entries():
            return int(self.v3.status()["raftIndex"])
        for ahead in (131000, 140000), range(131060, 131100):
            self.v2.key("DELETE", "/q", recursive=True)
            revision = int(self.v3.status()["header"]["revision"])
            self.put_all([f"/q/{revision + n:020}" for n in ahead])
            before = entries()
            self.assertEqual(self.v2.code("POST", "/q"), 0 if len(ahead) == 2 else 105)
            self.assertLess(entries(), before + 3)

    def test_a_value_may_grow_six_times_in_json(self):
        self.v3.put("/a", "<" * 1500000)
        wait = self.v2.wait("/a")
        self.v3.put("/a", ">" * 1500000)
        self.assertEqual(len(next(wait)["prevNode"]["value"]), 1500000)
        answer = self.v2.send("PUT", "/v2/keys/a", "value=" + "<" * 1500000,
                              "Application/X-WWW-Form-Urlencoded; charset=UTF-8")
        self.assertEqual(len(json.load(answer)["node"]["value"]), 1500000)

    def test_each_byte_is_escaped_and_decoded_at_each_place_of_a_block(self):
        chance = random.Random(1)
        pieces = [*map(chr, range(128)), "é", "€", "\u2028", "\u2029", "😀", "plain text " * 3]
        for n in range(300):
            value = "".join(chance.choices(pieces, k=n))
            self.assertEqual(self.v2.key("PUT", "/a", value=value)["node"]["value"], value)
        for byte in range(128, 256):
            self.v3.put("/a", (b"\n" * (byte % 17) + bytes([byte])) * 2)
            self.assertEqual(self.v2.key("GET", "/a")["node"]["value"],
                             ("\n" * (byte % 17) + "\ufffd") * 2)
        for end in "%", "%4", "%4g", "%g4":
            answer = self.v2.send("PUT", "/v2/keys/a", "value=" + "x" * 15 + end,
                                  "application/x-www-form-urlencoded")
            self.assertEqual(json.load(answer)["errorCode"], 210)

    def test_a_list_of_gigabytes_fails_before_it_takes_memory(self):
        def peak_kib():
            status = pathlib.Path(f"/proc/{self.member.pid}/status").read_text("ascii")
            return int(re.search(r"VmHWM:\s*(\d+)", status)[1])
        self.put_all([f"/v/{i:04}" + "\1" * 3990 + "/a" * 38 for i in range(700)])
        before = peak_kib()
        self.assertEqual(self.v2.code("GET", "/v", recursive=True), 300)
        self.assertLess(peak_kib() - before, 64 * 1024)

    def test_a_large_list_without_room_gets_an_error(self):
        self.put_all([f"/v/{i:04}" + "\1" * 3990 for i in range(2000)])
        other = V2(self.member)
        unread = other.open("GET", "/v")  # takes the only place beyond the budget
        self.assertEqual(self.v2.code("GET", "/v"), 300)
        self.assertEqual(len(json.load(unread)["node"]["nodes"]), 2000)

    def test_a_full_store_says_what_to_do_and_deletes_directories(self):
        v2 = V2(self.enterContext(Cluster(1, [*OPTIONS, "--quota-backend-bytes=1M"])).start())
        answers = (v2.key("POST", "/q", value="v" * 50000) for _ in range(100))
        self.assertIn("decree compact", next(a for a in answers if "errorCode" in a)["cause"])
        self.assertEqual(v2.code("DELETE", "/q", recursive=True), 0)


class LongLists(OneMember):
    """Each user repeats the permissions of its roles, so these lists need many slices."""

    def setUp(self):
        super().setUp()
        self.v3.call("/v3/auth/role/add", {"name": "r"})
        for i in range(400):
            self.grant(f"/{i:04}")
        self.names = [f"u{i:03}" for i in range(100)]
        for name in self.names:
            self.v3.call("/v3/auth/user/add", {"name": name, "options": {"no_password": True}})
            self.v3.call("/v3/auth/user/grant", {"user": name, "role": "r"})

    def grant(self, key):
        self.v3.call("/v3/auth/role/grant",
                     {"name": "r", "perm": {"permType": "READWRITE", "key": b64(key)}})

    def test_a_list_shows_one_moment_while_roles_change(self):
        def change():
            for i in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                self.grant(f"/-{i}")
                if i > 0:
                    self.v3.call("/v3/auth/role/revoke", {"role": "r", "key": b64(f"/-{i - 1}")})

        done, moments = threading.Event(), set()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            changing = pool.submit(change)
            try:
                for _ in range(10):
                    status, answer = self.v2.call("GET", "/v2/auth/users")
                    self.assertEqual(status, 200, answer)
                    self.assertEqual([user["user"] for user in answer["users"]], self.names)
                    rights = {tuple(user["roles"][0]["permissions"]["kv"][right])
                              for user in answer["users"] for right in ("read", "write")}
                    self.assertEqual(len(rights), 1)
                    moments |= rights
            finally:
                done.set()
        changing.result()
        self.assertGreater(len(moments), 1)

    def test_a_list_that_is_too_large_says_what_to_do(self):
        for i in range(20):
            self.grant(f"/long/{i}" + "k" * 4000)
        status, answer = self.v2.call("GET", "/v2/auth/users")
        self.assertEqual(status, 500)
        self.assertIn("decree user list", answer["message"])
        self.assertEqual(self.v2.call("GET", "/v2/auth/users/u000")[0], 200)

    def test_a_name_that_is_too_long_is_the_fault_of_the_client(self):
        name = "r" * 9000
        status, answer = self.v2.call("PUT", f"/v2/auth/roles/{name}", role=name)
        self.assertEqual(status, 400, answer)
        self.assertIn("at most 8192 bytes", answer["message"])

    def test_a_change_of_a_large_role_succeeds(self):
        def grant(key):
            return self.v2.call("PUT", "/v2/auth/roles/r", role="r", grant={"kv": {"read": [key]}})

        for i in range(5):
            self.grant(f"/long/{i}" + "k" * 20_000)
        patterns = grant("/new")[1]["permissions"]["kv"]["read"]
        self.assertIn("/new", patterns)
        self.assertIn("/long/0".ljust(8196, "k") + "...", patterns)
        for i in range(5, 150):
            self.grant(f"/long/{i}" + "k" * 8000)
        self.assertEqual(grant("/newer"), (200, {"role": "r"}))


class Rights(OneMember):
    def setUp(self):
        super().setUp()
        self.v2.key("PUT", "/drop", value="secret")
        self.v2.call("PUT", "/v2/auth/roles/r", role="r", permissions={"kv": {
            "read": ["/app/a/*", "/one"], "write": ["/app/a/*", "/one", "/drop", "_decree/*"]}})
        self.v2.call("PUT", "/v2/auth/users/u", user="u", password=PASSWORD, roles=["r"])
        self.v2.call("PUT", "/v2/auth/users/root", user="root", password=PASSWORD)
        self.assertEqual(self.v2.call("PUT", "/v2/auth/enable")[0], 200)
        self.root, self.user = (V2(self.member, f"{name}:{PASSWORD}") for name in ("root", "u"))

    def test_guests_have_their_role_and_no_more(self):
        self.assertEqual(self.v2.code("PUT", "/g", ttl=100), 0)
        self.assertIsNone(self.member.ask("/v3/kv/range", {"key": b64("/g")}))
        for client, request in itertools.product((self.v2, self.user), (
                "GET /v2/auth/users", "PUT /v2/auth/roles/r", "DELETE /v2/auth/enable",
                "DELETE /v2/members/1", "PUT /config/local/log")):
            self.assertEqual(client.call(*request.split())[0], 401, request)
        for login in "u:wrong", "nobody:", "u", f"u:{PASSWORD}\0":
            self.assertEqual(V2(self.member, login).code("GET", "/one"), 110)
        self.root.call("DELETE", "/v2/auth/roles/guest")
        for path in "keys/g", "members", "machines", "stats/self", "stats/leader", "stats/store":
            self.assertEqual([c.call("GET", "/v2/" + path)[0] for c in (self.v2, self.root)],
                             [401, 200])

    def test_each_start_warns_of_guests(self):
        self.member.stop()
        before = self.member.log().count("role delete guest")
        self.member.start()
        until(60, "a warning", lambda: self.member.log().count("role delete guest") > before)

    def test_a_user_reaches_no_other_keys(self):
        self.assertEqual(self.user.code("PUT", "/app/a/x", ttl=100), 0)
        self.assertEqual(self.user.code("PUT", "/one", dir=True, ttl=1), 110)
        self.root.key("PUT", "/one/secret")
        for verb, key, fields in [
                ("GET", "/app", {}), ("GET", "/app/a/../../drop", {}), ("GET", "/one", {}),
                ("GET", "/one", {"wait": 1, "recursive": 1}), ("POST", "/one", {}),
                ("DELETE", "/one", {"recursive": 1}), ("PUT", "/one", {"prevExist": 1, "ttl": 1}),
                ("PUT", "/drop", {"prevValue": "x"}), ("PUT", "/drop", {"refresh": 1, "ttl": 9})]:
            self.assertEqual(self.user.code(verb, key, **fields), 110, (verb, key, fields))
        self.assertEqual(list(self.user.key("PUT", "/drop")), ["action", "node"])

    def test_v3_has_the_same_users_and_cannot_forge_markers(self):
        token = self.v3.call("/v3/auth/authenticate", {"name": "u", "password": PASSWORD})["token"]
        user = V2(self.member, Authorization=token)
        self.assertEqual([user.call("POST", "/v3/kv/put", key=b64(key))[0] for key in
                          ("/app/a/x", "/app/b", "_decree/x", "_decree/v2/dir/app/")],
                         [200, 403, 200, 403])
        self.assertEqual([user.code("PUT", key, ttl=100) for key in ("/one", "/two")], [0, 110])
        lease = user.call("POST", "/v3/kv/range", key=b64("/one"))[1]["kvs"][0]["lease"]
        self.assertEqual(user.call("POST", "/v3/lease/revoke", ID=lease)[0], 200)

    def test_a_forged_marker_shows_no_value_of_another_key(self):
        index = self.root.key("PUT", "/other")["node"]["modifiedIndex"]
        token = self.v3.call("/v3/auth/authenticate", {"name": "root", "password": PASSWORD})["token"]
        for directory, action, key in ("/one", 1, "/one-more"), ("/app", 5, "/app"):  # set, delete
            self.root.key("PUT", key, value="secret")
            self.assertEqual(V2(self.member, Authorization=token).call("POST", "/v3/kv/txn", success=[
                {"request_put": {"key": b64(f"_decree/v2/dir{directory}/"),
                                 "value": b64(bytes([action, 0, 0, 0, 0]))}},
                {"request_delete_range": {"key": b64(key)}}])[0], 200)
        waits = [self.user.wait(key, waitIndex=index) for key in ("/one", "/app/a/x")]
        self.assertEqual([next(wait).get("prevNode") for wait in waits], [None, None])

    def test_a_host_gets_no_long_lease(self):
        self.root.call("PUT", "/v2/auth/users/host:h", user="host:h", password=PASSWORD, roles=["r"])
        login = self.v3.call("/v3/auth/authenticate", {"name": "host:h", "password": PASSWORD})
        host = V2(self.member, Authorization=login["token"])
        self.assertEqual([host.code("PUT", "/one", ttl=ttl) for ttl in (600, 601)], [0, 110])

    def test_a_write_ends_no_lease_that_another_key_has_just_got(self):
        token = self.v3.call("/v3/auth/authenticate", {"name": "root", "password": PASSWORD})["token"]
        root = V2(self.member, Authorization=token)
        for writer in [self.user, self.root, self.v2] * 15:
            writer.key("PUT", "/one", ttl=900)
            lease = root.call("POST", "/v3/kv/range", key=b64("/one"))[1]["kvs"][0]["lease"]
            writer.connection.request("PUT", "/v2/keys/one", headers=writer.headers)
            root.call("GET", "/version")  # the put below shall come just behind the write
            status, _ = root.call("POST", "/v3/kv/put", key=b64("/other"), lease=lease)
            writer.connection.getresponse().read()
            self.assertIn((status, root.code("DELETE", "/other")), [(200, 0), (404, 100)])

    def test_refusals_are_in_the_journal_and_guesses_are_slowed_down(self):
        self.assertEqual([self.user.code("PUT", key) for key in ("/one", "/two")], [0, 110])
        for words, line in (["/one"], r"\bu\b"), (["--audit"], r"\bu\b.*/two"):
            until(20, line, lambda: re.search(line, decree(
                "--user", "root:" + PASSWORD, "log", *words, endpoints=self.member.url).stdout))
        guesser = V2(self.member, "u:wrong")
        until(60, "slow logins", lambda: guesser.code("GET", "/one") == 110 and
              "slows down logins" in self.member.log(), 0)

    def test_a_stream_loses_its_right_in_the_middle_of_a_revision(self):
        for i in range(100):
            self.root.key("PUT", f"/app/a/{i:03}", value="<" * 100000)
        stream = self.user.wait("/app/a", recursive=True, stream=True)
        token = self.v3.call("/v3/auth/authenticate", {"name": "root", "password": PASSWORD})["token"]
        V2(self.member, Authorization=token).call(
            "POST", "/v3/kv/deleterange", key=b64("/app/a/"), range_end=b64("/app/a0"))
        self.assertEqual(brief(next(stream)), ("delete", "/app/a/000"))
        self.root.call("PUT", "/v2/auth/roles/r", role="r", revoke={"kv": {"read": ["/app/a/*"]}})
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError, json.JSONDecodeError):
            self.assertNotIn("/app/a/099", (e["node"]["key"] for e in stream))

    def test_a_wait_ends_with_its_right_and_a_login_with_its_password(self):
        lost, kept = self.user.wait("/one"), self.user.wait("/app/a/x")
        self.root.call("PUT", "/v2/auth/roles/r", role="r", revoke={"kv": {"read": ["/one"]}})
        self.assertEqual([self.user.code("PUT", key) for key in ("/one", "/app/a/x")], [0, 0])
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            self.assertEqual(list(lost), [])
        self.assertEqual(brief(next(kept)), ("set", "/app/a/x"))
        self.root.call("PUT", "/v2/auth/users/u", user="u", password=PASSWORD + "!")
        self.assertEqual(self.user.code("PUT", "/one"), 110)


class OwnAuthority(unittest.TestCase):
    def test_not_even_root_opens_the_cluster(self):
        member, = self.enterContext(Lab(1, OPTIONS)).found()
        own, plain = int(member.header()["member_id"]), '{"peerURLs": ["http://127.0.0.1:1"]}'
        for verb, path, status in (("DELETE", "auth/enable", "403"), ("PUT", "auth/enable", "409"),
                                   ("PUT", f"members/{own:x}", "400"), ("POST", "members", "400")):
            self.assertEqual(subprocess.check_output(
                ["curl", "-so", "/dev/null", "-w", "%{http_code}", "--noproxy", "*", "-X", verb,
                 *flags(member.file("")), "-H", "Content-Type: application/json", "-d", plain,
                 f"{member.url}/v2/{path}"], text=True, timeout=60), status, (verb, path))

    def test_a_list_shows_one_moment_while_hosts_join(self):
        """A join adds a user, but keeps the revision of the rights."""
        lab = self.enterContext(Lab(1, OPTIONS))
        member, = lab.found()
        token = member.token("--agent", "--read", ",".join(f"/{i}{'k' * 200}/" for i in range(32)))
        names = [f"web{i:02}" for i in range(20)]
        context = ssl.create_default_context(cafile=member.file("ca.crt"))
        context.load_cert_chain(member.file("own.crt"), member.file("own.key"))
        v2 = V2(member)
        v2.connection = http.client.HTTPSConnection(member.host, member.client_port, context=context)
        for n in range(1, len(names) + 1):
            agent = Agent(lab, names[-n]).start("--join", token)
            hosts = []
            while len(hosts) < n:
                self.assertIsNone(agent.process.poll())
                hosts = [u for u in v2.call("GET", "/v2/auth/users")[1]["users"] if u["user"] != "root"]
                self.assertEqual([u["user"] for u in hosts],
                                 ["host:" + name for name in names[len(names) - len(hosts):]])
            agent.process.kill()


class ThreeMembers(unittest.TestCase):
    def test_clients_of_both_apis_at_once(self):
        cluster = self.enterContext(Cluster(3, [*OPTIONS, "--election-timeout=3000"]))
        leader = cluster.start(60)
        for m in cluster.members:
            m.contents()
        first = V2(leader).key("PUT", "/n", value=0)["node"]["modifiedIndex"] + 1
        waits = [V2(m).wait("/", recursive=1, stream=1, waitIndex=first) for m in cluster.members]

        def work(i):
            """Returns the acknowledged writes as (index, key, value)."""
            rng, member, done = random.Random(i), cluster.members[i % 3], []
            v2 = V2(member)
            for j in range(15):
                key, value = f"/k/{rng.randrange(3)}", f"{i}.{j}"
                n = v2.key("GET", "/n", quorum=True)["node"]["value"]
                for answer in (v2.key("PUT", "/n", value=int(n) + 1, prevValue=n),
                               v2.key("POST", "/q", value=value),
                               v2.key(rng.choice(["PUT", "DELETE"]), key, value=value, ttl=900)):
                    self.assertIn(answer.get("errorCode"), (None, 100, 101))
                    if node := answer.get("node"):
                        done.append((node["modifiedIndex"], node["key"], node.get("value")))
                put = member.call("/v3/kv/put", {"key": b64(key), "value": b64(value)})
                done.append((int(put["header"]["revision"]), key, value))
            return done

        writes = sorted(at_once(6, work))
        counts = [int(value) for _, key, value in writes if key == "/n"]
        self.assertEqual(counts, list(range(1, len(counts) + 1)))
        queue = [key for _, key, _ in writes if key.startswith("/q/")]
        self.assertEqual(queue, sorted(set(queue)))
        for wait in waits:
            nodes = [next(wait)["node"] for _ in writes]
            self.assertEqual([(n["modifiedIndex"], n["key"], n.get("value")) for n in nodes], writes)
        watcher, seen = V2(leader), []
        lines = watcher.send("POST", "/v3/watch", json.dumps({"create_request": {
            "key": b64("/"), "range_end": b64("0"), "start_revision": first}}))
        while len(seen) < len(writes):
            seen += [(int(e["kv"]["mod_revision"]), unb64(e["kv"]["key"]).decode())
                     for e in json.loads(next(lines))["result"].get("events", [])]
        self.assertEqual(seen, [write[:2] for write in writes])

    def test_waits_end_if_a_snapshot_skips_their_history(self):
        cluster = self.enterContext(Cluster(3, [*OPTIONS, "--snapshot-count=10"]))
        leader = cluster.start(60)
        late = next(m for m in cluster.members if m is not leader)
        late.contents()
        waits = [V2(late).wait(f"/w/{i % 300}", stream=i % 2) for i in range(400)]
        future = V2(late).wait("/w/0", waitIndex=102)
        late.process.send_signal(signal.SIGSTOP)
        for _ in range(100):
            V2(leader).key("PUT", "/a", value="v" * 500000, noValueOnSuccess=True)
        leader.call("/v3/kv/compaction", {"revision": 101})
        late.process.send_signal(signal.SIGCONT)
        self.assertEqual([list(wait) for wait in waits], [[]] * 400)
        V2(leader).key("PUT", "/w/0")
        self.assertEqual(brief(next(future)), ("set", "/w/0"))

    def test_figures_show_the_traffic_between_members(self):
        cluster = self.enterContext(Cluster(3, OPTIONS))
        v2 = V2(cluster.start(60))
        cluster.wait_published(60)

        def figure(page, name):
            v2.key("PUT", "/a", value="v" * 1000)
            pages = (V2(m).call("GET", "/v2/stats/" + page)[1] for m in cluster.members)
            return next((p[name] for p in pages if p.get(name)), 0)

        for way in "send", "recv":
            until(60, "a rate", lambda: figure("self", way + "BandwidthRate") > 1000)
            self.assertGreater(figure("self", way + "AppendRequestCnt"), 0)
        ms = until(60, "round trips", lambda: [
            f["latency"] for f in (figure("leader", "followers") or {}).values()
            if f["counts"]["success"] > 1])[0]
        self.assertTrue(0 < ms["minimum"] <= ms["current"] <= ms["maximum"], ms)
        self.assertLessEqual(ms["standardDeviation"], ms["maximum"] - ms["minimum"])

    def test_a_late_founder_shows_no_older_keys_and_rights(self):
        cluster = self.enterContext(Cluster(3, OPTIONS))
        *early, late = cluster.members
        for member in early:
            member.start()
        root = V2(cluster.wait_leader(60), "root:" + PASSWORD)
        root.key("PUT", "/a", value="old")
        root.call("PUT", "/v2/auth/users/root", user="root", password=PASSWORD)
        root.call("PUT", "/v2/auth/enable")
        root.call("DELETE", "/v2/auth/roles/guest")
        token = early[0].call("/v3/auth/authenticate", {"name": "root", "password": PASSWORD})
        for member in early:
            member.stop()
        late.start()
        until(30, "it listens", lambda: late.ask("/v3/maintenance/status", {}))
        self.assertEqual(V2(late).call("GET", "/livez")[0], 200)
        login, key = {"Grpc-Metadata-Token": token["token"]}, {"key": b64("/a")}
        asked = []
        for headers, verb, path, body in (
                ({}, "GET", "/v2/keys/a", None), (login, "GET", "/v2/keys/a", None),
                ({}, "POST", "/v3/kv/range", {**key, "serializable": True}),
                (login, "POST", "/v3/kv/range", {**key, "serializable": True}),
                (login, "GET", "/v2/keys/a?wait=true", None),
                (login, "POST", "/v3/watch", {"create_request": key}),
                ({}, "POST", "/v3/kv/compaction", {"revision": 2}),
                ({}, "POST", "/v3/maintenance/alarm", {"action": 1, "alarm": 2}),
                (login, "POST", "/v3/maintenance/hash", {})):
            asked.append(V2(late))
            asked[-1].connection.request(verb, path, body and json.dumps(body), headers)
        for member in early:
            member.start()
        answers = [client.connection.getresponse() for client in asked]
        self.assertEqual([a.status for a in answers], [401, 200, 400, 200, 200, 200, 400, 400, 200])
        self.assertEqual(json.load(answers[3])["kvs"][0]["value"], b64("old"))
        V2(late, **login).key("PUT", "/a", value="new")
        self.assertEqual(json.load(answers[4])["node"]["value"], "new")
        _, change = (json.loads(answers[5].readline())["result"] for _ in range(2))
        self.assertEqual(change["events"][0]["kv"]["value"], b64("new"))

    def test_members_change_and_lose_their_leader(self):
        cluster = self.enterContext(Cluster(3, OPTIONS))
        leader = cluster.start(60)
        cluster.wait_published()
        follower, other = (m for m in cluster.members if m is not leader)
        v2 = V2(follower)
        v2.call("PUT", "/v2/auth/users/root", user="root", password=PASSWORD)
        self.assertEqual(v2.call("PUT", "/v2/auth/enable")[0], 200)
        for ttl in 900, "":  # a guest's revoke of the old lease goes to the leader
            self.assertEqual(v2.code("PUT", "/a", ttl=ttl), 0)
        token = follower.call("/v3/auth/authenticate", {"name": "root", "password": PASSWORD})
        v2 = V2(follower, Authorization=token["token"])
        self.assertEqual(list(v2.call("POST", "/v3/lease/leases")[1]), ["header"])
        v2.key("PUT", "/d", dir=True, ttl=0)
        until(30, "the directory expires", lambda: v2.code("GET", "/d") == 100)
        self.assertEqual(v2.call("POST", "/v2/members", peerURLs=[other.peer_url])[0], 409)
        path = "/v2/members/" + v2.call("POST", "/v2/members", peerURLs=["http://[::1]:1"])[1]["id"]
        self.assertEqual(v2.call("PUT", path, peerURLs=["http://[::1]:2"])[0], 204)
        until(30, "the member is removed", lambda: v2.call("DELETE", path)[0] in (204, 410))
        until(30, "it is known as removed", lambda: v2.call("DELETE", path)[0] == 410)
        other.kill9()
        leader.kill9()
        until(30, "no leader", lambda: v2.call("GET", "/v2/members/leader")[0] == 503)
        self.assertEqual(v2.call("GET", "/v2/stats/leader")[0], 403)
        self.assertEqual([v2.code("GET", "/a"), v2.code("PUT", "/a")], [0, 300])
