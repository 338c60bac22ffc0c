"""decree log on real members: who changed what, after crashes and snapshots, and who was refused."""

import json
import pathlib
import time
import unittest

from api_tls_lab import Lab
from auth_lab import CHEAP, Watch, call, login, secure
from cluster import Cluster, b64, decree, unb64, until

ROOT = "--user=root:top"


def log(member, *words):
    done = decree("log", "-o", "json", "--limit=0", *words, endpoints=member.url)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def changes(member, *words):
    return log(member, *words)["changes"]


def short(record):
    values = (unb64(record[f].get("data", "")) if f in record else None
              for f in ("old_value", "value"))
    return (record["action"], unb64(record["key"]), *values)


class Journal(unittest.TestCase):
    def test_each_kind_of_write_outlives_compaction(self):
        with Cluster(1) as cluster, cluster.start().client() as c:
            m, begun_ms = cluster.members[0], time.time() * 1000
            c.put("a1", "\x1b[2J")
            c.put("a1", "")
            c.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64("a2"), "value": b64("x" * 5000)}}]})
            c.call("/v3/kv/deleterange", {"key": b64("a"), "range_end": b64("b")})
            c.put("_decree/x", "ok")
            lease = c.call("/v3/lease/grant", {"TTL": 3})["ID"]
            revision = c.put("b", "1", lease=lease)["header"]["revision"]
            c.call("/v3/kv/compaction", {"revision": revision, "physical": True})
            until(30, "the lease ends", lambda: "kvs" not in c.range("b"))
            found = changes(m, "--prefix", "")[::-1]
            self.assertEqual([short(r) for r in found], [
                ("put", b"a1", None, b"\x1b[2J"), ("put", b"a1", b"\x1b[2J", b""),
                ("put", b"a2", None, b"x" * 1024), ("delete", b"a1", b"", None),
                ("delete", b"a2", b"x" * 1024, None), ("put", b"b", None, b"1"),
                ("expire", b"b", b"1", None)])
            self.assertEqual([int(r["revision"]) for r in found], [2, 3, 4, 5, 5, 7, 8])
            for r in found:
                self.assertAlmostEqual(int(r["time_ms"]), begun_ms, delta=120000)
            self.assertEqual(changes(m, "a1", "--limit=2"), [found[3], found[1]])
            self.assertEqual(len(changes(m, "--prefix", "_decree/")), 1)
            text = decree("log", "--prefix", "a", endpoints=m.url).stdout
            self.assertIn(r'"\x1b[2J"', text)
            self.assertIn('(5000 bytes) "xxx', text)

    def test_members_agree_after_kill_9(self):
        with Cluster(3, ["--election-timeout=3000"]) as cluster:
            with cluster.start().client() as c:
                for i in range(250):
                    c.put("k", str(i))
            before = changes(cluster.wait_leader(), "k")
            self.assertEqual([int(r["revision"]) for r in before], list(range(251, 1, -1)))
            for m in cluster.members:
                m.kill9()
            cluster.start()
            for m in cluster.members:
                until(30, "it serves", m.serves)
                # The kill may tear a write.
                self.assertEqual([r for r in changes(m, "k") if "torn" not in r.get("detail", "")],
                                 before)

    def test_a_time_without_journal_is_a_gap(self):
        with Cluster(1, ["--snapshot-count=10"]) as cluster:
            m = cluster.members[0]
            m.start("--journal-bytes=0")
            cluster.wait_leader()
            with m.client() as c:
                until(30, "a snapshot", lambda: c.put("k", "x" * 100000) and
                      list(pathlib.Path(m.data_dir).glob("snap/*.snap")))
                c.put("k", "last")
            self.assertIn("--journal-bytes", decree("log", "k", endpoints=m.url).stderr)
            self.assertFalse(pathlib.Path(m.data_dir, "journal").exists())
            m.stop()
            found = changes(cluster.start(), "k")
            self.assertIn("snapshot", found[-1]["detail"])
            self.assertEqual([r for r in found if "time_ms" in r], [])

    def test_a_journal_that_cannot_be_opened_stops_nothing(self):
        with Cluster(1) as cluster:
            m = cluster.start()
            m.stop()
            keys = pathlib.Path(m.data_dir, "journal", "keys")
            keys.unlink()
            keys.mkdir()
            with cluster.start().client() as c:
                c.put("k", "1")
                self.assertEqual([r["action"] for r in changes(m, "k")], ["gap"])
                keys.rmdir()
                c.put("k", "2")
            self.assertEqual([r["action"] for r in changes(m, "k")], ["put", "gap"])

    def test_a_certificate_names_the_writer_without_authentication(self):
        with Lab() as lab:
            lab.cluster.start()
            self.assertEqual(lab.decree("put", "k", "1").returncode, 0)
            self.assertEqual(changes(lab.member, "k")[0]["user"], "client")

    def test_rights_refusals_and_no_secrets(self):
        with Cluster(1, [CHEAP]) as cluster:
            m = cluster.start()
            secure(m)
            token, root = login(m, "u", "pw"), login(m, "root", "top")
            call(m, "/kv/put", {"key": b64("u1")}, token)
            self.assertEqual(changes(m, "--user=u:pw", "--prefix", "u")[0]["user"], "u")
            for words in (["--user=u:pw", "u", "w"], ["--user=u:pw", "--audit"], ["u1"]):
                self.assertEqual(decree("log", *words, endpoints=m.url).returncode, 4)
            call(m, "/kv/put", {"key": b64("x"), "value": b64("SECRET")}, token)
            call(m, "/kv/txn", {"success": [{"request_put": {"key": b64(k)}} for k in "uy"]}, token)
            call(m, "/kv/range", {"key": b64("u")}, "SECRET")
            login(m, "eve\x1b", "SECRET")
            watch = Watch(m, "z", token)
            watch.connection.getresponse().readline()
            watch.connection.close()
            call(m, "/auth/user/changepw", {"name": "u", "password": "SECRET"}, root)
            added = call(m, "/cluster/member/add",
                         {"peerURLs": ["http://127.0.0.1:1"], "isLearner": True}, root)[1]["member"]
            audit, denied = log(m, ROOT, "--audit"), "permission denied"
            self.assertEqual(
                [(r.get("user"), r["action"], unb64(r.get("key", "")), r["detail"])
                 for r in audit["refusals"][::-1]],
                [("u", "Log", b"u", denied), ("u", "Audit", b"", denied),
                 (None, "Log", b"u1", "not logged in"), ("u", "Put", b"x", denied),
                 ("u", "Txn", b"y", denied), (None, "Range", b"u", "invalid token"),
                 (r"eve\x1b", "Authenticate", b"", "wrong user or password"),
                 ("u", "Watch", b"z", denied)])
            self.assertIn("127.0.0.1", audit["refusals"][0]["address"])
            seen = [(r.get("user"), r["action"], r.get("detail")) for r in audit["changes"]]
            self.assertIn(("root", "MemberAdd", f"member={int(added['ID']):016x}"), seen)
            self.assertIn(("root", "user passwd", "user=u"), seen)
            self.assertIn((None, "role grant-permission", "role=r rights=readwrite"), seen)
            self.assertIn(":1 learner", decree("log", ROOT, "--audit", endpoints=m.url).stdout)
            for file in pathlib.Path(m.data_dir, "journal").iterdir():
                for secret in (b"SECRET", b"$04$", token.encode()):
                    self.assertNotIn(secret, file.read_bytes())
