"""Faulty disks under real members: flipped bits, lost files, old copies, errors, full, slow and
hanging disks. DECREE_FLIPS sets the number of flipped bits, DECREE_SEED repeats a run."""

import os
import random
import shutil
import threading
import time
import unittest

from cluster import NO_ANSWER, Cluster, Refused, b64, until
from writers import Load
from disk_faults_lab import (DELAY_MS, ERROR, FALLOCATE, FDATASYNC, HANG, NONE, PAGE, PREAD, PWRITE, SHORT, Shim,
                             begun_segments, disk_files, flip_bit, is_healthy, is_repairing, keys, start_with_shims,
                             used_bytes)

FLIPS = int(os.environ.get("DECREE_FLIPS", "10"))
SEED = int(os.environ.get("DECREE_SEED", str(random.SystemRandom().randrange(1 << 32))))
FAST = ["--heartbeat-interval=50", "--election-timeout=500"]


class Repair(unittest.TestCase):
    def await_repair(self, member):
        until(30, f"{member.name} is repaired", lambda: is_healthy(member))
        self.assertFalse(member.has_ended(), f"{member.name} ended by itself")

    def test_flipped_bits_are_repaired_under_load(self):
        print(f"DECREE_SEED={SEED}", flush=True)
        rng = random.Random(SEED)
        with Cluster(3, ["--snapshot-count=300", *FAST]) as cluster:
            cluster.start()
            with Load(cluster.members, 3, SEED) as load:
                until(20, "the load runs", lambda: load.count() > 300)
                for _ in range(FLIPS):
                    member = rng.choice(cluster.members)
                    rng.choice([member.kill9, member.stop])()
                    path = rng.choice(begun_segments(member) + disk_files(member, (".snap",)))
                    flip_bit(path, rng.randrange(used_bytes(path)), rng.randrange(8))
                    before = load.count()
                    until(20, "the other members go on", lambda b=before: load.count() > b + 20)
                    member.start()
                    self.await_repair(member)
            for member in cluster.members:
                load.check(member.contents())
            repaired = sum(m.log().count("repaired: this member has all") for m in cluster.members)
            print(f"{FLIPS} bits flipped, {repaired} repairs, {load.count()} acknowledged writes, "
                  "none missing")
            cluster.members[0].stop()  # two members are enough, also after a repair
            cluster.wait_leader()

    def test_a_member_with_only_its_identity_left_is_repaired(self):
        with Cluster(3, ["--snapshot-count=100", *FAST]) as cluster:
            leader = cluster.start()
            client = leader.client()
            for i in range(250):
                client.put(f"/k{i % 30}", f"v{i}")
            victim = next(m for m in cluster.members if m is not leader)
            victim.kill9()
            for path in disk_files(victim):
                with open(path, "r+b") as f:
                    size = os.path.getsize(path)
                    keep = PAGE if path.endswith(".seg") else 0
                    f.seek(keep)
                    f.write(os.urandom(min(size - keep, 1 << 20)))
            client.put("/while", "away")
            client.close()
            third = next(m for m in cluster.members if m not in (leader, victim))
            third.kill9()
            victim.start()  # it needs both other members, and one of them is dead
            until(20, "its status says so", lambda: is_repairing(victim))
            self.assertEqual(victim.metrics()["decree_repairing"], 1)
            self.assertIn("data is damaged", victim.log())
            third.start()
            self.await_repair(victim)
            self.assertEqual(victim.metrics()["decree_repairing"], 0)
            self.assertIn("repaired: this member has all the data again", victim.log())
            self.assertTrue(disk_files(victim, (".damaged",)))
            self.assertTrue(cluster.check_equal())
            until(10, "the leader says so", lambda: any("is repaired and counts again" in m.log()
                                                        for m in cluster.members))

    def test_an_old_copy_of_a_disk_is_noticed_and_repaired(self):
        with Cluster(3, FAST) as cluster:
            leader = cluster.start()
            client = leader.client()
            for i in range(20):
                client.put(f"/k{i}", "old")
            victim = next(m for m in cluster.members if m is not leader)
            cluster.check_equal()
            victim.kill9()
            image = victim.data_dir + ".image"
            shutil.copytree(victim.data_dir, image, ignore=shutil.ignore_patterns("*.sock"))
            victim.start()
            until(10, "it is back", lambda: is_healthy(victim))
            for i in range(20):
                client.put(f"/k{i}", "new")
            cluster.check_equal()
            self.assertTrue(leader.leads(), "the leader has changed")
            victim.kill9()
            shutil.rmtree(victim.data_dir)
            os.rename(image, victim.data_dir)
            client.close()
            victim.start()
            until(20, "it notices", lambda: "lost entries that it had acknowledged" in victim.log())
            self.await_repair(victim)
            self.assertTrue(cluster.check_equal())

    def test_a_damaged_member_alone_does_not_start_and_names_the_place(self):
        with Cluster(1) as cluster:
            member = cluster.members[0]
            cluster.start()
            client = member.client()
            for i in range(20):
                client.put(f"/k{i}", "v")
            client.close()
            member.stop()
            path = begun_segments(member)[0]
            flip_bit(path, used_bytes(path) - 400, 3)
            with open(path, "rb") as f:
                before = f.read()
            member.start()
            self.assertNotEqual(member.wait_end(), 0)
            self.assertRegex(member.log(), r"wal/\w+\.seg: damaged record at offset \d+")
            self.assertIn("Nothing was changed", member.log())
            self.assertIn("restore a backup", member.log())
            with open(path, "rb") as f:
                self.assertEqual(f.read(), before)

EIO, ENOSPC = 5, 28


def follower_of(cluster, leader):
    return next(m for m in cluster.members if m is not leader)


class Disks(unittest.TestCase):
    def test_an_fsync_error_ends_the_process_and_loses_nothing(self):
        for nth in (0, 1, 4):
            with self.subTest(nth=nth), Cluster(3, FAST) as cluster:
                leader, shims = start_with_shims(cluster)
                client = leader.client(3)
                client.put("/before", "1")
                shims[leader.name].set(ERROR, FDATASYNC, EIO, skip=nth, limit=1, name="/wal/")
                acknowledged = {"/before"}
                try:
                    for i in range(50):
                        client.put(f"/k{i}", "v")
                        acknowledged.add(f"/k{i}")
                except NO_ANSWER:
                    pass
                client.close()
                self.assertEqual(leader.wait_end(), -6, "it aborts at the first error")
                self.assertIn("fdatasync of", leader.log())
                self.assertIn("is not tried again", leader.log())
                other = cluster.wait_leader()
                self.assertIsNot(other, leader)
                shims[leader.name].set(NONE)
                leader.start()
                until(20, "it is back", lambda m=leader: is_healthy(m))
                for member in cluster.members:
                    self.assertLessEqual(acknowledged, keys(member))

    def test_the_supervisor_starts_the_store_again_after_an_fsync_error(self):
        with Cluster(1) as cluster:
            member, shim = cluster.members[0], Shim(cluster.members[0])
            shim.start(supervised=True)
            cluster.wait_leader()
            with member.client(3) as client:
                client.put("/acknowledged", "1")
                shim.set(ERROR, FDATASYNC, EIO, limit=1, name="/wal/")
                with self.assertRaises(NO_ANSWER):
                    client.put("/unknown", "1")
            until(20, "it leads again", member.leads)
            self.assertRegex(member.log(), r"the store was killed by signal 6 .*starting it again")
            self.assertIn("/acknowledged", keys(member))

    def test_a_leader_with_a_hanging_disk_hands_over_and_expires_no_lease(self):
        with Cluster(3, FAST) as cluster:
            leader, shims = start_with_shims(cluster)
            other = follower_of(cluster, leader)
            kept, unkept = (leader.call("/v3/lease/grant", {"TTL": 3})["ID"] for _ in range(2))
            for key, lease in (("/kept", kept), ("/unkept", unkept)):
                leader.call("/v3/kv/put", {"key": b64(key), "value": "", "lease": lease})
            over = threading.Event()

            def keep_alive():
                while not over.wait(0.3):
                    other.ask("/v3/lease/keepalive", {"ID": kept})

            keeper = threading.Thread(target=keep_alive)
            keeper.start()
            shims[leader.name].set(HANG, FDATASYNC | PWRITE, name="/wal/")
            hung = time.monotonic()
            stuck = threading.Thread(target=leader.ask, args=("/v3/kv/put", {"key": b64("/stuck")}))
            stuck.start()
            try:
                until(10, "another member leads",
                      lambda: any(m.leads() for m in cluster.members if m is not leader))
                took = time.monotonic() - hung
                print(f"another member led after {took:.2f} s")
                self.assertLess(took, 2 * 0.5 + 1.5, "two election timeouts, and a slow machine")
                until(10, "writes succeed again",
                      lambda: other.ask("/v3/kv/put", {"key": b64("/after")}))
                until(15, "the lease without keepalives has expired",
                      lambda: "/unkept" not in keys(other))
                self.assertIn("/kept", keys(other))
                self.assertIn(f"the disk does not answer: a write to {leader.data_dir}/wal",
                              leader.log())
                self.assertNotIn("the disk answers again", leader.log())
                shims[leader.name].set(NONE)
                until(20, "it is back", lambda: is_healthy(leader))
                until(10, "its log says so", lambda: "the disk answers again" in leader.log())
            finally:
                shims[leader.name].set(NONE)
                over.set()
                keeper.join()
                stuck.join()
            cluster.check_equal()

    def test_slow_writes_short_writes_and_failing_reads(self):
        with Cluster(3, FAST) as cluster:
            leader, shims = start_with_shims(cluster)
            victim = follower_of(cluster, leader)
            client = leader.client()

            shims[victim.name].set(DELAY_MS, FDATASYNC, 200, name="/wal/")
            begun = time.monotonic()
            for i in range(30):
                client.put(f"/slow{i}", "v")
            self.assertLess(time.monotonic() - begun, 30 * 0.1, "a slow follower delays the writes")
            self.assertTrue(leader.leads())
            until(10, "its disk was slow", lambda: shims[victim.name].hits() > 0)

            shims[victim.name].set(SHORT, PWRITE)
            for i in range(10):
                client.put(f"/short{i}", "v" * 5000)
            until(10, "its writes were short", lambda: shims[victim.name].hits() > 0)
            shims[victim.name].set(NONE)
            cluster.check_equal()

            # A read which fails once is repeated, and a short read is continued.
            for fault in (dict(action=ERROR, argument=EIO, limit=1, skip=3),
                          dict(action=SHORT, limit=200)):
                victim.kill9()
                shims[victim.name].set(ops=PREAD, name=".seg", **fault)
                shims[victim.name].start()
                until(20, "it is back", lambda: is_healthy(victim))
                self.assertGreater(shims[victim.name].hits(), 0)
                self.assertNotIn("data is damaged", victim.log())
                shims[victim.name].set(NONE)

            # If reads never succeed, the data counts as damaged.
            victim.kill9()
            shims[victim.name].set(ERROR, PREAD, EIO, name=".seg")
            shims[victim.name].start()
            until(20, "its log says so",
                  lambda: victim.has_ended() or "data is damaged" in victim.log())
            self.assertIn("cannot read at offset", victim.log())
            shims[victim.name].set(NONE)
            client.close()
            if victim.process.poll() is not None:
                victim.process = None

    def test_writes_are_refused_while_the_disks_are_full(self):
        with Cluster(3, FAST) as cluster:
            leader, shims = start_with_shims(cluster)
            client = leader.client()
            for shim in shims.values():
                shim.set(ERROR, FALLOCATE, ENOSPC)
            value, refused = "v" * 100000, None
            for i in range(100):
                try:
                    client.put(f"/full{i % 5}", value)
                except Refused as e:
                    refused = e
                    break
            self.assertIsNotNone(refused, "no write was refused")
            self.assertIn("space", str(refused))
            logs = "".join(m.log() for m in cluster.members)
            self.assertIn(f"no room for the log in {cluster.folder}", logs)
            for member in cluster.members:
                self.assertTrue(keys(member), "reads must still work")
            for shim in shims.values():
                shim.set(NONE)

            until(20, "writes succeed again", lambda: any(
                m.ask("/v3/kv/put", {"key": b64("/room")}, 3) for m in cluster.members))
            client.close()
            cluster.check_equal()


if __name__ == "__main__":
    unittest.main()
