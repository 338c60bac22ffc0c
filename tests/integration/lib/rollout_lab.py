"""Fixtures that rollout.py shares with other tests."""

import json
import os
import signal
import unittest

import fleet_lab
from agent_host import STORE
from cluster import Cluster, EtcdMember, Member, decree, unb64, until

LIMIT_S = 60
RELOAD = """cd "$(dirname "$0")"
read -r value <app
echo "$value" >>reloads
while [ -e pause ]; do sleep 0.05; done
[ "$value" != cure ] || rm -f down
[ "$value" != hangs ] || exec sleep 300
[ "${value#deadly}" = "$value" ] || touch down
[ ! -e down ] && [ ! -e "refuses-$value" ] && [ "${value#bad}" = "$value" ]
"""
VERIFY = "shell = yes\nverify = cat DIR/app >>DIR/verified; test ! -e DIR/down\nverify_timeout = 3s"


class Host(fleet_lab.Agent):
    """Files in its directory steer its reload."""

    def __init__(self, cluster, name, more):
        super().__init__(cluster, name)
        self.write("reload", RELOAD)
        self.write("conf.d/app.conf",
                   f"[service]\nreload = sh {self.top}/reload\n{more.replace('DIR', self.top)}\n"
                   f"[file app]\nsrc = app.tmpl\ndest = {self.top}/app\nkeys = /app\n")

    def remove(self, name):
        os.unlink(os.path.join(self.top, name))

    def has(self, value):
        until(LIMIT_S, f"{self.name} has {value}", lambda: self.read("app") == value + "\n")

    def set_template(self, text):
        self.write("templates/app.tmpl", text + "\n")
        self.process.send_signal(signal.SIGHUP)


class Fleet(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1, member=EtcdMember if STORE == "etcd" else Member))
        self.cluster.start()
        self.store = self.enterContext(self.cluster.members[0].client())
        self.store.put("/app", "one")
        self.hosts = []

    def add(self, more=""):
        return self.start(Host(self.cluster, f"h{len(self.hosts) + 1}", more))

    def start(self, host):
        self.hosts.append(host)
        self.addCleanup(host.stop)
        host.start()
        return host

    def begin(self, *configurations):
        for more in configurations:
            self.add(more)
        self.wait_states(*["ok"] * len(self.hosts))
        self.wait_turns("hosts", len(self.hosts))
        self.wait_turns("slots", 0)
        return self.hosts

    def decree(self, *words):
        return decree(*words, endpoints=self.cluster.endpoints())

    def keys(self, prefix):
        return self.store.range(f"_decree/{prefix}/", f"_decree/{prefix}0").get("kvs", [])

    def turns(self, kind):
        return [kv for kv in self.keys("turns") if f"/{kind}/" in unb64(kv["key"]).decode()]

    def wait_turns(self, kind, n):
        until(LIMIT_S, f"{n} keys in {kind}", lambda: len(self.turns(kind)) == n)

    def services(self):
        return [json.loads(unb64(kv["value"]).splitlines()[1]) for kv in self.keys("hosts")]

    def wait_states(self, *states):
        until(LIMIT_S, f"the states are {states}",
              lambda: sorted(s["state"] for s in self.services()) == sorted(states))

    def wait_reason(self, text, n):
        until(LIMIT_S, f"{n} hosts say: {text}",
              lambda: sum(text in s["error"] for s in self.services()) == n)

    def wait_end(self):
        until(LIMIT_S, "the rollout ends", lambda: "No rollout" in self.decree("rollout").stdout, 0.2)

    def reached(self, value):
        return [h for h in self.hosts if value in h.read("reloads").splitlines()]

    def wait_reached(self, value, n):
        until(LIMIT_S, f"{value} has reached {n} hosts", lambda: len(self.reached(value)) == n)
        return self.reached(value)

    def change(self, value):
        self.store.put("/app", value)
        self.wait_reached(value, len(self.hosts))

    def change_slowly(self, value):
        """Returns the canary, in its reload."""
        for host in self.hosts:
            host.write("pause", "")
        self.store.put("/app", value)
        return self.wait_reached(value, 1)[0]

    def go_on(self):
        for host in self.hosts:
            host.remove("pause")
