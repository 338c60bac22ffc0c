"""kill -9 of some or all members at random moments, under a load of writes. No acknowledged write
may be missing, and all members must be equal. DECREE_KILL9_SECONDS sets the length, DECREE_SEED
repeats a run."""

import os
import random
import time
import unittest

from cluster import Cluster
from writers import Load

SECONDS = float(os.environ.get("DECREE_KILL9_SECONDS", "60"))
SEED = int(os.environ.get("DECREE_SEED", str(random.SystemRandom().randrange(1 << 32))))


class Kill9(unittest.TestCase):
    @staticmethod
    def kill_some(rng, cluster):
        victims = rng.sample(cluster.members, rng.choice([1, 1, 1, 2, 3]))
        for member in victims:
            member.kill9()
        time.sleep(rng.random() * 1.5)  # a random time without these members
        for member in victims:
            member.start()
        return len(victims)

    def test_no_acknowledged_write_is_lost(self):
        print(f"DECREE_SEED={SEED}", flush=True)
        rng = random.Random(SEED)
        # Frequent snapshots, so that kills interrupt them and followers need them.
        options = ["--snapshot-count=500", "--heartbeat-interval=20", "--election-timeout=200"]
        with Cluster(3, options) as cluster:
            cluster.start()
            kills, rounds, deadline = 0, 0, time.monotonic() + SECONDS
            with Load(cluster.members, 6, SEED) as load:
                while time.monotonic() < deadline:
                    time.sleep(rng.random() * 2)  # kills at a random moment
                    kills += self.kill_some(rng, cluster)
                    rounds += 1
                    for member in cluster.members:
                        self.assertFalse(member.has_ended(), f"{member.name} ended by itself")
                    if rounds % 5 == 0:
                        cluster.wait_leader()
            cluster.wait_leader()
            for member in cluster.members:
                load.check(member.contents())
            cluster.check_equal()
            print(f"{kills} kills in {rounds} rounds, {load.count()} writes, none missing")
            self.assertGreater(load.count(), 100, "the load hardly ran, so this proves nothing")


if __name__ == "__main__":
    unittest.main()
