"""Jobs and hosts that come and go: no due time runs before its job has arrived, or after it has left."""

import time
import unittest

from job_fleet import ALL, JobCase, clock, job
from shipped_units import wait

LOG = "echo ran >>/srv/log"
NO_JOB = {**job(LOG), "web/conf.d/tick.conf": "[file script]\ncopy = tick\ndest = /srv/tick\nmode = 0755\n"}


class Changes(JobCase):
    def test_a_job_that_returns_makes_up_for_nothing(self):
        web, = self.start_fleet()
        self.apply({**NO_JOB, "site.conf": "after_rollback = warning\n"})
        due_s = int(time.time()) + 40
        self.apply(job(LOG, f"{ALL}[job shared]\non = {clock(due_s)}\nrun = /srv/tick\n", clock(due_s)))
        self.decree("jobs tick --run")
        self.decree("rollback 1 --yes")
        self.await_states()
        time.sleep(max(0, due_s + 1 - time.time()))
        before = self.log()
        self.decree("rollback 2 --yes")
        self.await_run(next_ms=(due_s + 86400) * 1000)
        web.run("systemctl start tick")
        self.apply(job(LOG, ALL, clock(due_s - 1)))
        web.run("systemctl start tick")
        self.assertEqual(self.log(), before)

    def test_a_waiting_host_starts_no_run_of_a_removed_job(self):
        web1, web2 = self.start_fleet(2)
        self.apply(job(f"{LOG}; sleep 999", "ttl = 10s\n"))
        self.queue(web2, web1)
        self.apply(NO_JOB)
        web2.run("systemctl kill -s KILL tick")
        self.await_rest()
        self.assertEqual(self.log(), [[], ["ran"]])

    def test_a_job_changes_between_one_host_some_hosts_and_all_hosts(self):
        self.start_fleet(2)
        self.apply(job("false"))
        self.decree("jobs tick --run", 1)
        self.apply(job(LOG, ALL))
        self.await_states(web1="scheduled", web2="scheduled")
        self.apply({**job(LOG, ALL + "when = /tick/enabled\n"), "values.yaml": "tick: {enabled: false}\n", "hosts/web2.yaml": "tick: {enabled: true}\n"})
        self.await_states(web2="scheduled")
        self.apply({"hosts/web2.yaml": None})
        self.await_run(state="suspended")
        self.apply(job(LOG))
        self.await_run(state="failed")
        self.make_due()
        for host in self.hosts:
            host.run("systemctl start tick")
        self.assertEqual((self.states(), self.log()), ({"web1": "ok"}, [["ran"], []]))

    def test_a_missed_run_and_a_lost_run_are_named_and_a_vanished_host_is_not(self):
        web1, web2, web3 = self.start_fleet(3)
        for host in self.hosts:
            host.write("/etc/systemd/system/tick.service.d/a.conf", "[Unit]\nConditionPathExists=/srv/go\n")
        self.apply(job("rm /srv/go; sleep 999", ALL, "*:*:0/5"))
        for host in web2, web3:
            host.run("touch /srv/go")
            wait(host, "test ! -e /srv/go")
        wait(web1, "decree jobs | grep '2 hosts .* running'")
        web2.run("systemctl kill -s KILL tick")
        web3.run("systemctl stop tick")
        wait(web1, "decree jobs | grep 'web3 .* aborted'")
        web3.run("ip link set eth0 down")
        web2.run("systemctl restart decreed-agent")
        self.await_states(web1="missed", web2="lost")
        self.assertIn("web1, job web.tick: missed", self.decree("why"))
        web3.run("ip link set eth0 up")
        self.await_states(web1="missed", web2="lost", web3="failed")


if __name__ == "__main__":
    unittest.main()
