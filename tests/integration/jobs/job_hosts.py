"""A job with hosts = all: its runs with and without the store, and the hosts in its reports."""

import json
import unittest

from job_fleet import ALL, JobCase, job
from shipped_units import wait

SCRIPT = "date +%s >>/srv/log; if [ -e /srv/bad ]; then echo no room; exit 3; fi"


class AllHosts(JobCase):
    def test_reports_name_the_failed_hosts_until_they_leave(self):
        web1, web2, web3 = self.start_fleet(3)
        self.apply(job(SCRIPT, ALL), "--strict")
        self.await_states(web1="scheduled", web2="scheduled", web3="scheduled")
        web1.run("systemctl start tick; test ! -e /srv/log")
        run = json.loads(self.decree("jobs tick --run -o json"))
        self.assertEqual((run["job"], run["host"], run["state"]), ("web.tick", "web1", "ok"))
        web2.run("touch /srv/bad; ! decree jobs tick --run")
        web3.run("decree jobs tick --run")
        self.await_states(web1="ok", web2="failed", web3="ok")
        self.assertRegex(self.decree("jobs", 1), r"^JOB.*\nweb.tick .* 2 hosts .* ok .*\nweb.tick .* web2 .* failed with 3 .*\n$")
        self.assertRegex(web3.run("! decree jobs tick").stdout, "(?s)web1.*web2.*web3")
        self.assertRegex(self.decree("why"), "(?s)^web2, job web.tick: failed: .*no room")
        self.assertRegex(web1.run("decree status", check=False).stdout, "web.tick .* web2 .* failed")
        self.assertIn("no job has the name tock", self.decree("jobs tock", 1))

        for host in web1, web3:
            host.run("touch /srv/bad; ! decree jobs tick --run")
        self.await_states(web1="failed", web2="failed", web3="failed")
        self.decree("group remove web web2")
        self.decree("hosts forget web3")
        self.assertEqual(self.states(), {"web1": "failed"})
        self.decree("group remove web web1")  # the agent of a member keeps its permissions
        web1.run("! decree jobs tick --run")
        wait(web1, "decree jobs")

    def test_a_new_job_without_files_is_untested(self):
        self.start_fleet(2)
        for name in "tick", "tock":
            said = self.apply({f"web/conf.d/{name}.conf": f"[job {name}]\non = @yearly\nrun = /bin/true\n{ALL}"}, "--strict")
            self.assertRegex(said, f"untested .*{name}.service has had no successful run")

    def test_each_host_runs_without_the_store_and_reports_later(self):
        web1, web2 = self.start_fleet(2)
        self.apply(job(SCRIPT, ALL, "*:*:0/3"))
        web1.run("systemctl stop decreed")
        web2.run("touch /srv/bad")
        for host in self.hosts:
            host.run(": >/srv/log")
        for host in self.hosts:
            wait(host, "test $(wc -l </srv/log) -ge 3 && systemctl stop tick.timer")
        self.await_rest()
        self.assertEqual(web2.run("decree jobs tick --run", check=False).returncode, 3)
        web1.run("systemctl start decreed")
        self.await_states(web1="ok", web2="failed")

    def test_a_deployer_applies_a_signed_job_and_a_failed_run_rolls_back(self):
        web1, web2 = self.start_fleet(2)
        self.decree("site cluster production")
        key = web1.run("mkdir -p /root/.ssh; cd /root/.ssh; ssh-keygen -q -t ed25519 -N '' -C ci -f id_ed25519; cat id_ed25519.pub").stdout
        self.apply({**job("true"), "signers": key, "site.conf": "clusters = production\n"})
        login = web1.run("decree token create --for ci --role _deploy --print").stdout.split()[-1]

        def deploy(script, flags=""):
            for path, text in job(script, ALL + "dir = ~\nshell = /bin/bash\nenv = A=b\n").items():
                web1.write(f"/srv/site/{path}", text)
            return web1.run(f"DECREE_LOGIN={login} decree apply /srv/site --yes {flags} 2>&1", check=False, timeout=300)

        self.assertIn("live on 2 of 2 hosts, signed by ci", deploy(f"echo $A $PWD; {SCRIPT}", "--base=1").stdout)
        self.assertEqual(self.decree("jobs tick --run"), "b /root\n")
        web2.run("touch /srv/bad; ! decree jobs tick --run")
        self.await_states(web1="ok", web2="failed")
        self.assertRegex(web1.run(f"DECREE_LOGIN={login} decree why").stdout, "(?s)web2, job web.tick: failed.*no room")
        done = deploy("false", "--bake 2s --gate 'decree jobs tick --run; true'")
        self.assertIn("tick.service has failed with the new files", done.stdout)
        self.assertEqual((done.returncode, self.decree("jobs tick --run")), (6, "b /root\n"))


if __name__ == "__main__":
    unittest.main()
