"""The move from etcd: the raised revision, raised limits, and members of the previous release."""

import contextlib
import http.client
import json
import unittest

from cluster import Cluster, EtcdMember, Refused, b64, decree, etcdctl, until

MARGIN = 10**9
RAISED = ["--max-txn-ops=10000", "--max-request-bytes=10485760"]


def puts(n):
    return {"success": [{"request_put": {"key": b64(f"/k{i}")}} for i in range(n)]}


def revision(member):
    return int(member.contents(count_only=True)["header"]["revision"])


@contextlib.contextmanager
def source():
    """An etcd at revision 21."""
    with Cluster(1, member=EtcdMember) as cluster:
        etcd = cluster.start()
        for i in range(20):
            etcd.call("/v3/kv/put", {"key": b64("/a"), "value": b64(str(i))})
        yield etcd


@contextlib.contextmanager
def watch(member, start):
    """The results after the creation."""
    with contextlib.closing(http.client.HTTPConnection(member.host, member.client_port, 30)) as c:
        request = {"key": b64("/a"), "start_revision": start}
        c.request("POST", "/v3/watch", json.dumps({"create_request": request}))
        results = (json.loads(line)["result"] for line in c.getresponse())
        next(results)
        yield results


def copy(member, origin, *words):
    done = decree("import", "--from-etcd", origin, *words, endpoints=member.url)
    assert done.returncode == 0, done.stderr
    return done.stderr


def restart(cluster):
    for member in cluster.members:
        member.kill9()
    cluster.start()


class Import(unittest.TestCase):
    def test_revisions_do_not_go_back(self):
        with source() as etcd, Cluster(3, ["--snapshot-count=3"]) as cluster:
            member = cluster.start()
            member.call("/v3/kv/txn", puts(3))
            self.assertIn("would raise", copy(member, etcd.url, "--dry-run"))
            self.assertEqual(revision(member), 2)
            with watch(member, 0) as present, watch(member, 22) as early:
                self.assertIn("compacts older", copy(member, etcd.url))
                self.assertEqual(int(next(present)["events"][0]["kv"]["mod_revision"]), MARGIN + 22)
                self.assertEqual(int(next(early)["compact_revision"]), MARGIN + 21)
            with watch(member, 22) as late:
                self.assertEqual(int(next(late)["compact_revision"]), MARGIN + 21)
            self.assertEqual(copy(member, etcd.url), "")
            for _ in range(5):
                member.call("/v3/kv/txn", puts(1))
            restart(cluster)
            cluster.check_equal()
            self.assertEqual(revision(member), MARGIN + 27)

    def test_a_snapshot_raises_too_unless_told_not_to(self):
        with source() as etcd, Cluster() as cluster:
            member, path = cluster.start(), cluster.folder + "/etcd.db"
            etcdctl(etcd.url, "snapshot", "save", path)
            copy(member, path, "--keep-revision")
            self.assertEqual(revision(member), 2)
            copy(member, path)
            self.assertEqual(revision(member), MARGIN + 21)


class Limits(unittest.TestCase):
    def test_a_large_value_is_imported_in_a_part_of_its_own(self):
        with Cluster(1, RAISED) as old, Cluster(1, RAISED) as new:
            values = {"/a": "1", "/b": "x" * 2000000, "/c": "3"}
            with old.start().client() as client:
                for key, value in values.items():
                    client.put(key, value)
            copy(new.start(), old.endpoints(), "--in-parts")
            self.assertTrue([kv["value"] for kv in new.check_equal()] == list(map(b64, values.values())))

    def test_the_ceilings_reach_each_member_and_survive_a_restart(self):
        with Cluster(3, [*RAISED, "--snapshot-count=3"]) as cluster:
            leader = cluster.start()
            follower, away = (m for m in cluster.members if m is not leader)
            until(20, "the first use", lambda: follower.ask("/v3/kv/txn", puts(129)))
            away.stop()
            follower.stop()
            follower.start()
            follower.contents()
            with watch(follower, 0) as results:
                value = b64(bytes((10 << 20) - 100))
                follower.call("/v3/kv/put", {"key": b64("/a"), "value": value})
                self.assertTrue(next(results)["events"][0]["kv"]["value"] == value)
            self.assertEqual(etcdctl(leader.url, "put", "/a2", input="x" * 2000000).returncode, 0)
            self.assertEqual(len(follower.call("/v3/kv/txn", puts(10000))["responses"]), 10000)
            with self.assertRaisesRegex(Refused, "too many operations"):
                leader.call("/v3/kv/txn", puts(10001))
            with self.assertRaisesRegex(Refused, "too large"):
                leader.call("/v3/kv/put", {"key": b64("/a"), "value": b64(bytes(10 << 20))})
            cluster.options = []  # members may differ
            restart(cluster)
            self.assertEqual(len(cluster.check_equal()), 10002)
            with self.assertRaisesRegex(Refused, "too many operations"):
                leader.call("/v3/kv/txn", puts(129))
            saved = decree("snapshot", "save", cluster.folder + "/backup", endpoints=leader.url)
            self.assertEqual(saved.returncode, 0, saved.stderr)

    def test_lower_limits_hold(self):
        with Cluster(1, ["--max-txn-ops=8", "--max-request-bytes=1000"]) as cluster:
            member = cluster.start()
            member.call("/v3/kv/txn", puts(8))
            with self.assertRaisesRegex(Refused, "too many operations"):
                member.call("/v3/kv/txn", puts(9))
            with self.assertRaisesRegex(Refused, "too large"):
                member.call("/v3/kv/put", {"key": b64("/a"), "value": b64(bytes(1000))})

    def test_stated_history_stays_until_the_quota_is_near(self):
        with Cluster(1, ["--auto-compaction-retention=0", "--quota-backend-bytes=8M"]) as cluster:
            member = cluster.start()
            for i in range(200):
                member.call("/v3/kv/put", {"key": b64("/a"), "value": b64(bytes(100000))})
                if i == 50:
                    member.call("/v3/kv/range", {"key": b64("/a"), "revision": 2})
            until(20, "a warning", lambda: "raise --quota-backend-bytes" in member.log())
