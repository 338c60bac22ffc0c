"""Fixtures that unequal_hosts.py shares with other tests."""

import re
import shlex

import rollout_lab
from cluster import b64, until
from rollout_lab import LIMIT_S, VERIFY

MODE = '{{getv "/app/mode"}}\n'
BACKENDS = '{{range getvs "/app/backends/*"}}{{.}}\n{{end}}'
LIVE = VERIFY + "\nlive = /app/backends"


class Balancers(rollout_lab.Fleet):
    template = MODE + BACKENDS

    def setUp(self):
        super().setUp()
        self.put({"/app/mode": "one", **{f"/app/backends/{i}": f"b{i}" for i in range(3)}})

    def start(self, host):
        host.write("templates/app.tmpl", self.template)
        host.write("conf.d/app.conf", host.read("conf.d/app.conf") + f"keys = /hosts/{host.name}\n")
        return super().start(host)

    def put(self, values):
        return self.store.call("/v3/kv/txn", {"success": [
            {"request_put": {"key": b64(k), "value": b64(v)}} for k, v in values.items()]})["header"]

    def remove_backends(self, first):
        self.store.call("/v3/kv/deleterange",
                        {"key": b64(f"/app/backends/{first}"), "range_end": b64("/app/backends0")})

    def wait_files(self, text, hosts=None):
        for h in hosts or self.hosts:
            until(LIMIT_S, f"{h.name} has {text}", lambda: h.read("app").split() == text.split())

    def run_advice(self, word, *command):
        found = until(LIMIT_S, f"decree advises {word}", lambda: re.search(
            rf"decree (rollout {word} \S+)", self.decree(*command).stdout), 0.2)
        self.decree(*shlex.split(found[1])).check_returncode()

    def refuse(self, values):
        """Returns the host that has refused, and the other hosts."""
        self.put(values)
        self.wait_states("reload-failed", *["held"] * (len(self.hosts) - 1))
        canary, = self.reached(values["/app/mode"])
        return canary, [h for h in self.hosts if h is not canary]
