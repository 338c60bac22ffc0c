"""Several hosts with one store: their names, their records, and what decree hosts says of them."""

import json
import os
import signal
import unittest

import machine
from cluster import Cluster, b64, decree, unb64, until
from member_changes_lab import Growing, start_replace
from fleet_lab import Agent


class Fleet(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(1))
        self.cluster.start()
        self.store = self.enterContext(self.cluster.members[0].client())
        self.store.put("/app", "one")

    def agent(self, name, *wrap, **more):
        agent = Agent(self.cluster, name, **more)
        self.addCleanup(agent.stop)
        agent.start(*wrap)
        return agent

    def hosts(self):
        """The states of all hosts, as decree hosts says."""
        done = decree("hosts", "-o", "json", endpoints=self.cluster.endpoints())
        return {h["host"]: h["state"] for h in json.loads(done.stdout)["hosts"]}

    def wait_hosts(self, limit_s=15, **states):
        until(limit_s, f"hosts are {states}", lambda: self.hosts() == states, 0.1)

    def alive(self, name):
        """The key that says that the agent lives; None without it."""
        kvs = self.store.range(f"_decree/alive/{name}").get("kvs", [])
        return kvs[0] if kvs else None

    def expire(self, name):
        """Ends the lease of a dead agent now, and not after a minute."""
        self.store.call("/v3/lease/revoke", {"ID": self.alive(name)["lease"]})

    def test_a_host_is_known_until_it_is_forgotten(self):
        h1, h2 = self.agent("h1"), self.agent("h2")
        self.wait_hosts(h1="ok", h2="ok")
        h2.stop()
        self.wait_hosts(h1="ok", h2="silent")
        h1.kill9()
        self.expire("h1")
        self.wait_hosts(h1="silent", h2="silent")
        self.assertEqual(decree("hosts", "forget", "h2", endpoints=self.cluster.endpoints())
                         .returncode, 0)
        h1.start()
        self.wait_hosts(h1="ok")

    def test_a_refusal_a_late_host_and_an_edit_are_told_apart(self):
        h1, h2, h3 = self.agent("h1"), self.agent("h2"), self.agent("h3")
        self.wait_hosts(h1="ok", h2="ok", h3="ok")
        h2.process.send_signal(signal.SIGSTOP)
        self.addCleanup(h2.process.send_signal, signal.SIGCONT)
        self.store.put("/app", "two")
        self.wait_hosts(h1="ok", h2="behind", h3="ok")
        h3.write("app", "by hand\n")
        self.wait_hosts(h1="ok", h2="behind", h3="edited")
        self.store.put("/app", "bad")
        self.wait_hosts(h1="refused", h2="behind", h3="refused")
        self.assertEqual((h1.read("app"), h2.read("app")), ("two\n", "one\n"))
        h2.process.send_signal(signal.SIGCONT)
        self.wait_hosts(h1="refused", h2="refused", h3="refused")
        self.store.put("/app", "three")
        self.wait_hosts(h1="ok", h2="ok", h3="ok")

    def test_the_output_of_a_command_stays_on_the_host(self):
        h1 = Agent(self.cluster, "h1")
        self.addCleanup(h1.stop)
        h1.write("conf.d/app.conf", h1.read("conf.d/app.conf").replace("grep -qv", "cat"))
        self.store.put("/app", "top-secret")
        h1.start()
        self.wait_hosts(h1="refused")
        self.assertIn("top-secret", h1.read("state/output/app"))
        for kv in self.store.range("_decree/", "_decree0")["kvs"]:
            self.assertNotIn(b"top-secret", unb64(kv.get("value", "")))

    def test_quick_changes_cause_few_reports(self):
        self.agent("h1")
        self.wait_hosts(h1="ok")
        for i in range(200):
            self.store.put("/app", str(i))
        self.wait_hosts(h1="ok")
        record = self.store.range("_decree/hosts/h1")["kvs"][0]
        self.assertLess(int(record["version"]), 20)

    def test_an_agent_takes_its_name_back_after_a_crash_and_after_a_lost_lease(self):
        h1 = self.agent("h1")
        self.wait_hosts(h1="ok")
        before = self.alive("h1")
        h1.kill9()
        h1.start()
        until(10, "the new agent has the name",
              lambda: self.alive("h1")["mod_revision"] != before["mod_revision"])
        self.expire("h1")
        self.assertIsNone(self.alive("h1"))
        self.store.put("/app", "two")
        self.wait_hosts(h1="ok")
        self.assertNotIn("in use", h1.read("log"))

    @machine.needs("mounts")
    def test_a_name_belongs_to_a_single_machine(self):
        h1 = self.agent("h1")
        self.wait_hosts(h1="ok")
        owner = self.alive("h1")
        other_id = os.path.join(self.cluster.folder, "machine-id")
        with open(other_id, "w", encoding="utf-8") as f:
            f.write("0123456789abcdef" * 2 + "\n")
        path = "/etc/machine-id"
        if not os.path.exists(path):
            path = "/proc/sys/kernel/random/boot_id"
        clone = self.agent("h1", "unshare", "--mount", "sh", "-c",
                           f'mount --bind {other_id} {path} && exec "$@"', "sh", directory="clone")
        until(10, "the clone complains", lambda: "the name h1 is in use by a living agent of "
              "another machine" in clone.read("log"))
        until(10, "the clone writes its file", lambda: clone.read("app") == "one\n")
        self.store.put("/app", "two")
        self.wait_hosts(h1="ok")
        self.assertEqual(self.alive("h1")["lease"], owner["lease"])
        h1.stop()
        until(15, "the clone has the name", lambda: self.alive("h1") is not None)

    def test_one_alert_finds_a_refused_file(self):
        self.agent("h1")
        h2 = self.agent("h2")
        self.wait_hosts(h1="ok", h2="ok")
        self.assertEqual(self.fleet_metrics(), {"decree_hosts": 2, "decree_hosts_silent": 0,
                                                "decree_hosts_denied": 0, "decree_services_unhealthy": 0, "decree_hosts_drained": 0,
                                                "decree_hosts_paused": 0, "decree_hosts_paused_since_timestamp_seconds": 0,
                                                'decree_services{state="ok"}': 2})
        h2.stop()
        self.store.put("/app", "bad")
        self.wait_hosts(h1="refused", h2="silent")
        told = self.fleet_metrics()
        self.assertLess(told.pop('decree_service_last_success_seconds{host="h1",service="app",'
                                 'state="check-failed"}'), 60)
        self.assertEqual(told, {"decree_hosts": 2, "decree_hosts_silent": 1, "decree_hosts_paused": 0,
                                "decree_hosts_paused_since_timestamp_seconds": 0,
                                "decree_hosts_denied": 0, "decree_services_unhealthy": 0, "decree_hosts_drained": 0,
                                'decree_services{state="check-failed"}': 1,
                                'decree_services{state="ok"}': 1})

    def fleet_metrics(self):
        return {name: value for name, value in self.cluster.members[0].metrics().items()
                if name.startswith(("decree_hosts", "decree_service"))}

    def test_a_record_has_no_values(self):
        h1 = self.agent("h1")
        self.wait_hosts(h1="ok")
        h1.write("templates/app.tmpl", '{{atoi (getv "/app")}}\n')
        h1.process.send_signal(signal.SIGHUP)
        self.store.put("/app", "s3cret")
        self.wait_hosts(h1="refused")
        for kv in self.store.range("_decree/", "_decree0")["kvs"]:
            self.assertNotIn(b"s3cret", unb64(kv["value"]))


class Members(unittest.TestCase):
    def test_an_agent_stays_when_all_members_have_been_replaced(self):
        with Growing(3) as c:
            c.start()
            c.wait_published()
            c.members[0].call("/v3/kv/put", {"key": b64("/app"), "value": b64("one")})
            agent = Agent(c, "h1")
            self.addCleanup(agent.stop)
            agent.start()
            until(10, "the agent follows", lambda: agent.read("app") == "one\n")
            for old, name in zip(list(c.members), ("m4", "m5", "m6")):
                new = c.newcomer(name)
                replace, _ = start_replace(c, old.name, "--peer-urls", new.peer_url,
                                           "--name", name)
                new.start()
                self.assertEqual(replace.wait(60), 0, replace.stdout.read())
                replace.stdout.close()
                self.assertEqual(c.retire(old), 2)
            for value in ("two", "three"):
                new.call("/v3/kv/put", {"key": b64("/app"), "value": b64(value)})
                until(30, "the agent follows the new members",
                      lambda value=value: agent.read("app") == f"{value}\n")
                agent.stop()
                agent.start()  # with the endpoints of members that are gone


if __name__ == "__main__":
    unittest.main()
