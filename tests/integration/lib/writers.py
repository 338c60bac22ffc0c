"""A load of writes for tests with faults. Afterwards it knows what the store must hold.

    with Load(cluster.members, 6) as load:
        ...                           # faults
    load.check(member.contents())

Each writer has keys of its own. A write that failed may still take effect later, so a key must hold
its last acknowledged value, or a failed value with a newer revision.
"""

import concurrent.futures
import random
import time

from cluster import NO_ANSWER, unb64

KEYS = 50  # of each writer


class Writer:
    def __init__(self, number, members, seed, timeout_s, roams):
        self.number, self.members, self.timeout_s, self.roams = number, members, timeout_s, roams
        self.rng = random.Random(f"{seed}/{number}")
        self.stopping = False
        self.written = 0
        self.accepted = []      # (begin, end) of each acknowledged write
        self.failures = []      # exceptions
        self.acknowledged = {}  # key -> (revision, value) of its last acknowledged write
        self.unknown = {}       # key -> values of failed writes
        self.revision = 0       # newest

    def run(self):
        clients = [m.client(self.timeout_s) for m in self.members]
        at = self.number
        while not self.stopping:
            if self.roams:
                at = self.rng.randrange(len(clients))
            if not self.write(clients[at % len(clients)]):
                at += 1
                time.sleep(0.005)  # a dead member refuses at once: do not ask it in a tight loop
        for client in clients:
            client.close()

    def write(self, client):
        self.written += 1
        key = f"/w{self.number}/{self.rng.randrange(KEYS)}"
        value = f"{self.written}-" + "x" * self.rng.choice((0, 60, 300, 900))
        begin = time.monotonic()
        try:
            revision = int(client.put(key, value)["header"]["revision"])
        except NO_ANSWER as e:
            self.failures.append(e)
            if not isinstance(e, ConnectionRefusedError):
                self.unknown.setdefault(key, []).append(value)
            return False
        assert revision > self.revision, f"revision {revision} follows {self.revision}"
        self.revision, self.acknowledged[key] = revision, (revision, value)
        self.accepted.append((begin, time.monotonic()))
        return True


class Load:
    """n writers, as a context. When it is entered again, they continue with their keys."""

    def __init__(self, members, n, seed=0, timeout_s=2, roams=True):
        """roams: each write goes to a random member. Otherwise a writer changes its member after a
        failure only."""
        self.writers = [Writer(i, members, seed, timeout_s, roams) for i in range(n)]

    def __enter__(self):
        self.pool = concurrent.futures.ThreadPoolExecutor(len(self.writers))
        for w in self.writers:
            w.stopping = False
        self.running = [self.pool.submit(w.run) for w in self.writers]
        return self

    def __exit__(self, *_):
        for w in self.writers:
            w.stopping = True
        self.pool.shutdown()
        for r in self.running:
            r.result()  # raises the exception of a writer

    def count(self):
        """The number of acknowledged writes."""
        return sum(len(w.accepted) for w in self.writers)

    def revision(self):
        return max(w.revision for w in self.writers)

    def failures(self):
        return [f for w in self.writers for f in w.failures]

    def check(self, contents):
        """Fails when an acknowledged write is missing in the contents of a member."""
        held = {unb64(kv["key"]).decode(): (int(kv["mod_revision"]), unb64(kv["value"]).decode())
                for kv in contents.get("kvs", []) if "value" in kv}
        for w in self.writers:
            for key, (revision, value) in w.acknowledged.items():
                now = held.get(key, (0, None))
                is_newer = now[0] > revision and now[1] in w.unknown.get(key, [])
                assert now == (revision, value) or is_newer, (
                    f"a write is missing: {key} = {value:.40} of revision {revision}; "
                    f"the store has {now[1]!r:.40} of revision {now[0]}")
