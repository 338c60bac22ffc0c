"""Rollouts in which the agent's own timers must run out."""

import os

import machine
import rollout_lab
import unequal_hosts_lab
from cluster import until
from rollout_lab import LIMIT_S


class Waits(unequal_hosts_lab.Balancers):
    def test_a_reload_that_failed_by_chance_is_tried_once_more(self):
        for host in self.begin("", ""):
            host.write("refuses-two", "")
        self.refuse({"/app/mode": "two"})
        for host in self.hosts:
            host.remove("refuses-two")
        until(3 * LIMIT_S, "both have the change", lambda: len(self.reached("two")) == 2, 0.2)

    def test_a_hanging_reload_shows_the_command_that_goes_on(self):
        for host in self.begin("", ""):
            host.write("pause", "")
        self.put({"/app/mode": "two"})
        self.run_advice("resume", "hosts")
        self.wait_reached("two", 2)
        self.go_on()

    def test_quiet_time_does_not_delay_an_accepted_change(self):
        for host in self.begin(*["quiet_min = 2s\nquiet_max = 1h"] * 2):
            host.write("pause", "")
        self.put({"/app/mode": "two"})
        self.wait_reason("waits for h", 1)
        self.put({"/app/backends/3": "first"})
        self.go_on()
        until(LIMIT_S, "the second host follows, though the keys are never quiet", lambda: self.put(
            {"/app/backends/3": os.urandom(4).hex()}) and len(self.reached("two")) == 2, 0.1)

    def test_a_file_follows_the_address_of_a_name(self):
        self.template = '{{range lookupIP "db.test"}}{{.}}\n{{end}}'
        host = rollout_lab.Host(self.cluster, "h1", "")
        host.write("templates/app.tmpl", self.template)
        host.write("hosts", "192.0.2.1 db.test\n")
        self.addCleanup(host.stop)
        machine.require("user_namespaces")
        host.start("unshare", "-Urm", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', host.top + "/hosts")
        host.has("192.0.2.1")
        host.write("hosts", "192.0.2.2 db.test\n")
        host.has("192.0.2.2")

