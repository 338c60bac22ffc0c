"""A caller with short deadlines and all endpoints, which repeats its calls as etcd's Go client does."""

import time

from api_grpc_lab import field
from grpc_client import OK, RepeatingClient
from grpc_tap import decode
from history import FAILED, UNKNOWN, now


def revision_of(message, reply):
    return dict(dict(decode(message, reply))["header"])["revision"]


class HastyCalls:
    """Replaces the puts of load.Caller."""

    def run(self):
        client = RepeatingClient([(host, 2379) for host in self.hosts], self.tls("h2"))
        while not self.stopping:
            self.put_in_haste(client)
        client.close()

    def put_in_haste(self, client):
        key, value = self.rng.choice(self.keys), self.value()
        self.begun = {"op": "begin", "call": f"{self.name}:{self.sent}", "time": now(), "kind": "put", "key": key, "value": value}
        self.sent += 1
        # Most timers fire within milliseconds. A busy or paused client notices its deadline much later.
        lateness_s = self.rng.choice([0.002] * 9 + [1])
        status, reply = client.call("/etcdserverpb.KV/Put", field(1, key.encode()) + field(2, value.encode()),
                                    self.short_timeout_s(), lateness_s)
        self.ended = now()
        if status == OK:
            self.record({"outcome": "ok", "revision": revision_of("PutResponse", reply)})
            return
        self.record({"outcome": UNKNOWN if status in self.may_still_happen else FAILED})
        time.sleep(0.01)  # a dead member refuses at once
