"""Membership changes with real members: adding, replacing, removing, and the messages of
refusals."""

import json
import os
import re
import shutil
import subprocess
import unittest

from cluster import Cluster, EtcdMember, Refused, b64, etcdctl, free_ports, until
from writers import Load
from member_changes_lab import Growing, Joiner, MemberCommands, decree, start_replace, wait_voters


class MemberChanges(MemberCommands, unittest.TestCase):
    def add(self, c, member, *flags):
        """Adds and starts a member. The command must print the options to start it with."""
        text = self.ok(c, "member", "add", member.name, "--peer-urls", member.peer_url, *flags)
        self.assertIn("--initial-cluster-state existing", text)
        listed = re.search(r'DECREE_INITIAL_CLUSTER="([^"]+)"', text).group(1)
        self.assertIn(f"{member.name}={member.peer_url}", listed)
        member.start()

    def promote(self, c, member):
        until(20, f"{member.name} is promoted",
              lambda: decree(c, "member", "promote", member.name).returncode == 0, 0.1)

    def has(self, member, key, value):
        def probe():
            reply = member.ask("/v3/kv/range", {"key": b64(key), "serializable": True})
            return reply and "kvs" in reply and reply["kvs"][0]["value"] == b64(value)
        until(20, f"{member.name} has {key}", probe)

    def test_a_single_member_grows_to_three_and_five(self):
        with Growing(1) as c:
            c.start()
            self.ok(c, "put", "/a", "1")
            second = c.newcomer("m2")
            self.add(c, second)  # a voter, as in the tutorials of etcd
            until(20, "both members serve", lambda: decree(c, "put", "/a", "2").returncode == 0)
            for name in ("m3", "m4", "m5"):
                m = c.newcomer(name)
                self.add(c, m, "--learner")
                self.promote(c, m)
            self.ok(c, "put", "/a", "3")
            for m in c.members:
                self.has(m, "/a", "3")
            rows = self.rows(c)
            self.assertEqual(sorted(r["name"] for r in rows), ["m1", "m2", "m3", "m4", "m5"])
            self.assertFalse(any(r.get("isLearner") for r in rows))
            for m in c.members[:2]:  # three of five members are enough
                m.kill9()
            until(20, "three members serve", lambda: decree(c, "put", "/a", "4").returncode == 0)
            gone = [m for m in c.members if m.process is None]
            for m in gone:
                m.start()
            for m in gone:
                self.has(m, "/a", "4")

    def test_a_shell_takes_printed_names_and_urls_as_text(self):
        name, url = "m2 $(echo x) `echo y` \"it's\";", f"http://[::1]:{free_ports(1)[0]}"
        with Growing(1) as c:
            c.start()
            text = self.ok(c, "member", "add", name, "--peer-urls", url, "--learner")
            pairs = f"{name}={url},m1={c.members[0].peer_url}"
        script = ['decreed() { printf "%s\\n" "$DECREE_NAME" "$DECREE_INITIAL_CLUSTER" "$@"; }',
                  *re.findall(r"^(?:DECREE_|    ).*", text, re.M)]
        words = subprocess.check_output(["bash", "-O", "failglob", "-ec", "\n".join(script)], text=True).splitlines()
        self.assertEqual(words[:4], [name, pairs, "--name", name])
        self.assertEqual(words[-2:], ["--initial-cluster", pairs])

    def test_a_dead_member_is_replaced_under_load(self):
        with Growing(3) as c:
            c.start()
            dead = next(m for m in c.members if not m.leads())
            dead.kill9()
            with Load([m for m in c.members if m is not dead], 2, timeout_s=10,
                      roams=False) as load:
                new = c.newcomer("m4")
                replace, seen = start_replace(c, dead.name, "--peer-urls", new.peer_url, "--name",
                                              "m4")
                replace.terminate()  # the operator interrupts the command
                replace.stdout.close()
                self.assertNotEqual(replace.wait(10), 0, seen)
                self.assertIn("does not answer, it will be removed", seen)
                new.start()
                text = self.ok(c, "member", "replace", dead.name, "--peer-urls", new.peer_url,
                               "--name", "m4")
                self.assertNotIn("as a learner", text)  # done before the interruption
                self.assertIn("promoted m4", text)
                self.assertIn(f"removed {dead.name}", text)
                until(30, "the load runs", lambda: load.count() > 100)
            self.assertEqual(load.failures(), [])
            again = self.ok(c, "member", "replace", dead.name, "--peer-urls", new.peer_url)
            self.assertIn("nothing is left to do", again)
            told = json.loads(self.ok(c, "member", "replace", dead.name, "--peer-urls",
                                      new.peer_url, "-o", "json"))
            self.assertEqual(len(told["members"]), 3)
            self.assertEqual(sorted(r["name"] for r in self.rows(c)),
                             sorted(m.name for m in c.members if m is not dead))
            load.check(new.contents())
            # The dead member comes back. It learns of its removal and stops, at every start.
            dead.start()
            self.assertEqual(dead.wait_end(), 2)
            self.assertIn("has been removed from the cluster", dead.log())
            self.assertIn("decree member add", dead.log())
            dead.start()
            self.assertEqual(c.retire(dead), 2)
            self.assertIn("cannot start", dead.log())

    def test_the_leader_removes_itself(self):
        with Growing(3) as c:
            leader = c.start()
            self.assertIn("removed from",
                          self.ok(c, "member", "remove", leader.name, endpoints=leader.url))
            self.assertEqual(c.retire(leader), 2)
            self.assertIn("stopping for good", leader.log())
            c.wait_leader()
            self.ok(c, "put", "/a", "1")
            self.assertEqual(len(self.rows(c)), 2)

    def test_a_member_without_its_data_is_refused(self):
        with Growing(3) as c:
            leader = c.start()
            wiped = next(m for m in c.members if m is not leader)
            wiped.kill9()
            shutil.rmtree(wiped.data_dir)
            wiped.start()  # with the options of its first start
            self.assertEqual(wiped.wait_end(), 2)
            self.assertIn("has lost its data", wiped.log())
            self.assertIn(f"decree member replace {wiped.name}", wiped.log())
            shutil.rmtree(wiped.data_dir)
            joins = Joiner(c, wiped.name, wiped.client_port, wiped.peer_port)
            joins.start()
            self.assertEqual(joins.wait_end(), 2)
            self.assertIn("has been started before", joins.log())
            shutil.rmtree(joins.data_dir, ignore_errors=True)
            # The command named in the message works, with the same URLs and an empty directory.
            replace, _ = start_replace(c, wiped.name, "--peer-urls", wiped.peer_url)
            c.members[c.members.index(wiped)] = joins
            joins.start()
            rest = replace.stdout.read()
            replace.stdout.close()
            self.assertEqual(replace.wait(30), 0, rest)
            self.ok(c, "put", "/a", "1")
            self.has(joins, "/a", "1")
            self.assertEqual(sorted(r["name"] for r in self.rows(c)), ["m1", "m2", "m3"])

    def test_a_member_never_added_is_refused_with_the_command_to_add_it(self):
        with Growing(1) as c:
            c.start()
            m = c.newcomer("m2")
            m.start()
            self.assertEqual(c.retire(m), 2)
            self.assertIn(f"decree member add m2 --peer-urls {m.peer_url}", m.log())
            self.assertFalse(os.path.exists(os.path.join(m.data_dir, "incarnation")))
            alone = c.newcomer("m3")
            c.members.remove(c.founders[0])  # --initial-cluster then lists m3 alone
            alone.start()
            self.assertEqual(alone.wait_end(), 2)
            self.assertIn("lists m3 alone", alone.log())
            c.members[:] = c.founders

    def test_move_leader_and_its_refusals(self):
        with Growing(3) as c:
            leader = c.start()
            to = next(m for m in c.members if m is not leader)
            text = self.ok(c, "move-leader", to.name,
                           endpoints=to.url)
            self.assertIn("Leadership transferred", text)
            until(5, "it leads", to.leads)
            back = json.loads(self.ok(c, "move-leader", leader.name, "-o", "json"))
            ids = {r["name"]: r["ID"] for r in self.rows(c)}
            self.assertEqual(back, {"from": ids[to.name], "to": ids[leader.name]})
            done = decree(c, "move-leader", "nobody")
            self.assertEqual(done.returncode, 2)
            self.assertIn("no member \"nobody\"", done.stderr)

    def test_a_member_follows_when_all_founders_were_replaced_meanwhile(self):
        with Growing(3) as c:
            leader = c.start()
            away = next(m for m in c.members if m is not leader)
            away.kill9()
            founders = [m for m in c.members if m is not away]
            for name in ("m4", "m5"):
                m = c.newcomer(name)
                self.add(c, m, "--learner")
                self.promote(c, m)
            for m in founders:  # the absent member knows none of the remaining members
                until(20, f"{m.name} is removed", lambda m=m: decree(
                    c, "member", "remove", m.name, endpoints=c.endpoints(m)).returncode == 0, 0.1)
                self.assertEqual(c.retire(m), 2)
            self.ok(c, "put", "/a", "1")
            away.start()
            self.has(away, "/a", "1")
            self.assertEqual(sorted(r["name"] for r in self.rows(c)),
                             sorted(["m4", "m5", away.name]))

    @unittest.skipUnless(shutil.which("etcd"), "etcd is not installed")
    def test_refusals_have_the_error_texts_of_etcd(self):
        url = {"peerURLs": ["http://127.0.0.1:1"]}
        calls = [("/v3/cluster/member/add", {"peerURLs": ["nonsense"]}),
                 ("/v3/cluster/member/add", {"peerURLs": ["http://noport"]}),
                 ("/v3/cluster/member/remove", {"ID": "42"}),
                 ("/v3/cluster/member/promote", {"ID": "42"}),
                 ("/v3/cluster/member/update", {"ID": "42", **url}),
                 ("/v3/cluster/member/promote", {"ID": "self"}),
                 ("/v3/cluster/member/remove", {"ID": "self"}),
                 ("/v3/cluster/member/add", {"peerURLs": ["self"]}),
                 ("/v3/cluster/member/add", {**url, "isLearner": True}),
                 ("/v3/cluster/member/add",
                  {"peerURLs": ["http://127.0.0.1:2"], "isLearner": True}),
                 ("/v3/cluster/member/promote", {"ID": "added"}),
                 ("/v3/cluster/member/update", {"ID": "added", "peerURLs": ["self"]}),
                 ("/v3/maintenance/transfer-leadership", {"targetID": "42"}),
                 ("/v3/maintenance/transfer-leadership", {"targetID": "self"}),
                 ("/v3/cluster/member/remove", {"ID": "added"}),
                 ("/v3/cluster/member/remove", {"ID": "added"})]

        def answers(c):
            # A minute, because etcd needs seconds for each write on a busy disk.
            client, said, added = c.members[0].client(timeout_s=60), [], None
            own = client.call("/v3/cluster/member/list", {})["members"][0]
            for path, body in calls:
                filled = {k: own["ID"] if v == "self" else added if v == "added" else v
                          for k, v in body.items()}
                if filled.get("peerURLs") == ["self"]:
                    filled["peerURLs"] = own["peerURLs"]
                # etcd 3.4 may drop a change that directly follows another, and never answers it.
                client.put("between", "")
                try:
                    reply = client.call(path, filled)
                    added = reply.get("member", {}).get("ID", added)
                    shape = sorted(reply), sorted(reply.get("header", {})), sorted(
                        sorted(m) for m in reply.get("members", []))
                    said.append((path, body, 200, shape))
                except Refused as e:
                    # Without the HTTP status, which differs between versions of etcd.
                    said.append((path, body, "refused", json.loads(e.body)["error"]))
            client.close()
            return said

        with Cluster(1, member=EtcdMember) as c:
            c.start()
            c.wait_published()
            expected = answers(c)
        with Growing(1) as c:
            c.start()
            for want, got in zip(expected, answers(c), strict=True):
                self.assertEqual(want, got)

    def test_a_mistaken_command_changes_nothing_and_is_explained(self):
        with Growing(3) as c:
            leader = c.start()
            old, other = (m for m in c.members if m is not leader)

            def slip(code, text, *words):
                done = decree(c, "member", *words)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(text, done.stderr)
                self.assertNotIn("may have been done", done.stderr)

            until(10, "the table has all names", lambda: all(r.get("name") for r in self.rows(c)))
            # The URL of a healthy member: it must not count as the new member.
            slip(2, "has these peer URLs already", "replace", old.name, "--peer-urls",
                 other.peer_url)
            slip(2, "already: give the new member another name",
                 "add", old.name, "--peer-urls", "http://127.0.0.1:1")
            slip(4, "decree member replace", "add", "m9", "--peer-urls", other.peer_url)
            slip(4, "this member is a voter already", "promote", old.name)
            other.kill9()
            risky = ("remove", old.name)
            slip(4, f"start the silent voters, or replace them: {other.name} (", *risky)
            slip(4, "nothing was done: a voter does not answer", *risky)
            self.assertEqual(len(self.rows(c)), 3)

    def test_a_lone_member_serves_while_two_voters_join(self):
        with Growing(1) as c:
            first = c.start()
            new = [c.newcomer("m2"), c.newcomer("m3")]
            for m in new:
                self.ok(c, "member", "add", m.name, "--peer-urls", m.peer_url, endpoints=first.url)
            self.ok(c, "put", "/a", "1", endpoints=first.url)
            self.assertFalse(any(r.get("isLearner") for r in self.rows(c, endpoints=first.url)))
            with Load([first], 2, timeout_s=10, roams=False):
                for m in new:
                    m.start()
                for m in new:
                    wait_voters(m, 3)
            first.kill9()
            until(60, "the new voters serve", lambda: decree(c, "put", "/a", "2").returncode == 0)

    @unittest.skipUnless(shutil.which("etcdctl"), "etcdctl is not installed")
    def test_etcdctl_does_the_same(self):
        with Growing(3) as c:
            leader = c.start()

            def ctl(*words, at=None):
                return etcdctl(at or c.endpoints(), *words)

            at = next(m for m in c.members if m is not leader).url
            m = c.newcomer("m4")
            added = ctl("member", "add", "m4", "--learner", "--peer-urls", m.peer_url, at=at)
            self.assertIn("added to cluster", added.stdout, added.stderr)
            self.assertIn('ETCD_INITIAL_CLUSTER_STATE="existing"', added.stdout)
            member_id = re.match(r"Member +([0-9a-f]+)", added.stdout).group(1)
            self.assertIn("in sync with leader", ctl("member", "promote", member_id).stderr)
            self.assertIn("Peer URLs already exists",
                          ctl("member", "add", "m5", "--peer-urls", leader.peer_url).stderr)
            m.start()
            until(20, "m4 is promoted",
                  lambda: ctl("member", "promote", member_id, at=at).returncode == 0, 0.1)
            self.assertRegex(ctl("member", "list").stdout, rf"{member_id}, started, m4, .*, false")
            moved = f"http://127.0.0.1:{free_ports(1)[0]}"
            self.assertIn("updated in",
                          ctl("member", "update", member_id, "--peer-urls", moved).stdout)
            self.assertIn(moved, ctl("member", "list").stdout)
            self.assertIn("updated in",
                          ctl("member", "update", member_id, "--peer-urls", m.peer_url).stdout)
            self.assertIn("transferred", ctl("move-leader", member_id).stdout)
            until(5, "m4 leads", m.leads)
            removed = ctl("member", "remove", member_id, at=at)
            self.assertIn("removed from", removed.stdout, removed.stderr)
            self.assertEqual(c.retire(m), 2)
            self.assertIn("member not found", ctl("member", "remove", member_id, at=at).stderr)
            c.wait_leader()


if __name__ == "__main__":
    unittest.main()
