"""Members which cannot join, or which the cluster cannot repair. Their messages must be true, and
the commands in the messages must work."""

import re
import shutil
import threading
import unittest

import member_changes_lab
from cluster import until
from disk_faults_lab import HANG, PAGE, PWRITE, begun_segments, flip_bit, is_repairing, start_with_shims, used_bytes
from member_changes_lab import Growing, Joiner, decree, wait_voters


def add_uncommitted(leader, joiner):
    """Adds a member while the followers answer, but write nothing: the entry is in the leader's log
    only. Returns the waiting thread."""
    asking = threading.Thread(daemon=True, target=leader.ask, args=(
        "/v3/cluster/member/add", {"peerURLs": [joiner.peer_url]}, 10))
    asking.start()
    until(5, "the addition is in the log", lambda: "adding a member" in leader.log())
    return asking


class Orphans(unittest.TestCase):
    ok = member_changes_lab.MemberCommands.ok
    rows = member_changes_lab.MemberCommands.rows

    def test_a_member_cannot_join_before_its_addition_is_committed(self):
        with Growing(3) as c:
            leader, shims = start_with_shims(c)
            c.wait_published()
            others = [m for m in c.members if m is not leader]
            joiner = c.newcomer("m4")
            for m in others:
                shims[m.name].set(HANG, PWRITE)
            asking = add_uncommitted(leader, joiner)
            for m in others:
                m.kill9()
            joiner.start()
            self.assertEqual(joiner.wait_end(60), 2)
            self.assertIn("the members that answer know no member at", joiner.log())
            leader.kill9()
            asking.join()
            for m in others:
                m.start()
            c.wait_leader()
            self.ok(c, "member", "add", "m4", "--peer-urls", joiner.peer_url,
                    endpoints=c.endpoints(joiner, leader))
            joiner.start()
            wait_voters(joiner, 4)

    def test_a_cluster_of_two_survives_a_damaged_member(self):
        with Growing(2) as c:
            c.start()
            for i in range(20):
                self.ok(c, "put", f"/k/{i}", "v" * 500)
            damaged, intact = c.members
            for m in c.members:
                m.stop()
            segment = begun_segments(damaged)[0]
            flip_bit(segment, (PAGE + used_bytes(segment)) // 2, 3)
            for m in c.members:
                m.start()
            until(60, "its log says what to do",
                  lambda: "1 of 2 voters are damaged" in damaged.log())
            self.assertTrue(is_repairing(damaged))
            self.assertFalse(is_repairing(intact))
            until(60, "the other member misses a leader", lambda: re.search(
                r"no leader is known: .* unreachable=none own_url=http", intact.log()))
            said = next(line for line in damaged.log().splitlines() if "1 of 2 voters" in line)
            self.assertIn("This loses no acknowledged write", said)
            # Now do exactly what the log says.
            for m in c.members:
                m.stop()
            intact.start("--force-new-cluster")
            until(60, "it leads", intact.leads)
            intact.stop()
            intact.start()
            until(60, "it leads", intact.leads)
            self.assertEqual(self.ok(c, "get", "/k/19", endpoints=c.endpoints(damaged)).split(),
                             ["/k/19", "v" * 500])
            damaged.start()
            self.assertEqual(damaged.wait_end(60), 2)
            self.assertIn("has been removed from the cluster", damaged.log())
            self.assertIn(f"remove {damaged.data_dir} and add this member again "
                          f"(decree member add {damaged.name} --peer-urls URL)", said)
            shutil.rmtree(damaged.data_dir)
            self.ok(c, "member", "add", damaged.name, "--peer-urls",
                    damaged.peer_url, endpoints=c.endpoints(damaged))
            again = Joiner(c, damaged.name, damaged.client_port, damaged.peer_port)
            c.members[0] = again
            again.start()
            until(60, "it is promoted", lambda: "promoting a learner" in intact.log())
            self.ok(c, "put", "/k/0", "w")

    def test_an_interrupted_replacement_can_be_continued(self):
        with Growing(3) as c:
            c.start()
            lost = next(m for m in c.members if not m.leads())
            lost.kill9()
            shutil.rmtree(lost.data_dir)
            new = Joiner(c, lost.name, lost.client_port, lost.peer_port)
            words = ["member", "replace", lost.name, "--peer-urls", lost.peer_url]

            def replace(*more):
                return decree(c, *words, *more, endpoints=c.endpoints(lost, new))

            begun = replace("--wait", "1ms")
            self.assertIn(f"removed {lost.name}", begun.stdout)
            again = replace("--wait", "1ms")  # removed and added, but not started yet
            self.assertEqual(again.returncode, 3, again.stderr)
            self.assertIn(f"decreed --name {lost.name} ", again.stdout)
            self.assertNotIn("removed", again.stdout)
            c.members[c.members.index(lost)] = new
            new.start()
            until(20, "it is started", lambda: all(r.get("name") for r in self.rows(
                c, endpoints=c.endpoints(new))))
            done = replace()
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertIn("taken for the new member", done.stdout)
            self.assertNotIn("removed", done.stdout.replace("has removed", ""))
            late = replace()
            self.assertEqual(late.returncode, 2)
            self.assertIn("nothing is left to do", late.stderr)
            rows = self.rows(c)
            self.assertEqual(sorted(r["name"] for r in rows), ["m1", "m2", "m3"])
            self.assertFalse(any(r.get("isLearner") for r in rows))

    def test_a_member_without_its_data_loses_no_acknowledged_write(self):
        """Two members have the write. One of them loses its disk, and returns beside the third
        member."""
        with Growing(3) as c:
            wiped = c.start()
            witness, late = [m for m in c.members if m is not wiped]
            self.ok(c, "put", "/a", "1")
            late.kill9()
            self.ok(c, "put", "/a", "2", endpoints=c.endpoints(late))
            wiped.kill9()
            witness.kill9()
            shutil.rmtree(wiped.data_dir)
            late.start()
            wiped.start()
            self.assertEqual(wiped.wait_end(), 2)
            self.assertIn("this member has lost its data", wiped.log())
            witness.start()
            c.wait_leader()
            self.assertEqual(self.ok(c, "get", "/a").split(), ["/a", "2"])

    def test_decree_works_with_a_learner_among_its_endpoints(self):
        with Growing(1) as c:
            c.start()
            learner = c.newcomer("m2")
            self.ok(c, "member", "add", "m2", "--learner", "--peer-urls", learner.peer_url)
            self.assertIn("there is no member \"m2\": give a name or an id from decree member list; "
                          "a member has no name until it is started",
                          decree(c, "member", "promote", "m2").stderr)
            self.assertRegex(decree(c, "status").stdout, r"[0-9a-f]{8,16} .*not started yet")
            learner.start()
            until(20, "it is started", lambda: all(r.get("name") for r in self.rows(
                c, endpoints=c.endpoints(learner))))
            first = ",".join(m.url for m in reversed(c.members))
            for words in (["put", "/a", "1"], ["get", "/a"], ["member", "list"], ["alarm", "list"],
                          ["member", "update", "m2", "--peer-urls", learner.peer_url + "/"]):
                self.ok(c, *words, endpoints=first)
            mistaken = decree(c, "member", "replace", "m9", "--peer-urls", "http://127.0.0.1:9")
            self.assertEqual(mistaken.returncode, 2)
            self.assertIn("there is no member \"m9\"", mistaken.stderr)
            self.assertIn("if an earlier run was interrupted", mistaken.stderr)
            second = decree(c, "member", "replace", "m1", "--peer-urls", "http://127.0.0.1:9")
            self.assertEqual(second.returncode, 4)
            self.assertIn("promote or remove the learner", second.stderr)
            alone = decree(c, "get", "/a", endpoints=first.split(",", maxsplit=1)[0])
            self.assertEqual(alone.returncode, 4)
            self.assertIn("rpc not supported for learner", alone.stderr)


if __name__ == "__main__":
    unittest.main()
