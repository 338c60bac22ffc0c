"""`decree reboot` and the unit decree-reboot under a real systemd, behind HAProxy."""

import concurrent.futures
import json
import time

from cluster import until
from rebooting_shop import RebootingShop
from shipped_units import WAIT_S, wait
from shop_fleet import DRAINS, values
from ssh_hosts import ADD_USER

REFUSED = 6
# It runs for most of the time, so each reboot meets a run.
JOB = "[job tick]\non = *:*:0/4\nrun = sleep 3\n"
UPGRADE = "touch /run/reboot-required; systemctl start --no-block decree-reboot"
BROKEN_UNIT = r"""printf '[Service]\nExecStart=false\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/broken.service
                  systemctl enable broken"""


class ByCommand(RebootingShop):
    def test_no_visitor_and_no_job_notices_the_reboots_of_a_fleet_and_an_apply_among_them(self):
        self.open_servers(n_members=3, n_agents=2)
        self.apply({"web/conf.d/tick.conf": JOB})
        with self.visitors() as answers, concurrent.futures.ThreadPoolExecutor() as pool:
            rebooting = pool.submit(self.decree, "reboot --group web --yes -m kernel")
            until(5 * WAIT_S, "two hosts have gone down", lambda: len(self.order_of_boots) >= 2 or rebooting.done())
            self.apply(values("second"))
            print(rebooting.result(), self.decree("log"), self.decree("hosts show web2"))
        print(answers)
        self.assertEqual(answers["lost"], 0)
        self.assertEqual(self.order_of_boots, ["web4", "web5", "web1", "web2", "web3"])
        for host in self.webs:
            self.assertEqual(host.run("curl -s localhost:8080").stdout, f"{host.name} second")
            self.assertEqual(host.run("tail -1 /srv/starts").stdout, "out\n")
        self.assertNotIn("lost", self.decree("jobs web.tick"))
        entries = json.loads(self.decree("log -o json"))["reboots"]
        self.assertEqual([(e["host"], e["state"], e["order"]["by"], e["order"]["reason"]) for e in reversed(entries)],
                         [(name, "rebooted", "ann", "kernel") for name in self.order_of_boots])
        self.assertNotIn("reboot", self.webs[0].run("decree locks").stdout)

    def test_a_bad_upgrade_stops_at_the_first_host_until_its_repair(self):
        self.open_servers(n_members=1, n_agents=2)
        web1, web2, web3 = self.webs
        harms = {"a program fails": ("touch /etc/bad-upgrade", "shop does not work", "rm /etc/bad-upgrade"),
                 "the health URL fails": ("touch /etc/bad-health", "/health answers 503", "rm /etc/bad-health"),
                 "a unit fails": (BROKEN_UNIT, "broken.service failed", "systemctl disable broken; systemctl reset-failed")}
        for harm, (web2.upgrade, words, repair) in harms.items():
            with self.subTest(harm), self.visitors(after=[web1, web3]) as answers:
                said = self.decree("reboot --group web --yes", REFUSED)
                views = {line: self.first.run(f"decree {line} 2>&1", check=False).stdout for line in ("status", "why", "log")}
                print(said, *views.values())
                self.assertIn(words, said)
                self.assertIn("To go on afterwards: decree reboot web3 web1", said)
                self.assertIn("web2 has failed", self.decree("reboot web3 --yes", REFUSED))
                self.assertIn("web2", self.first.run("decree hosts --state down", check=False).stdout)
                for line in "status", "why":
                    self.assertIn("web2 fails since its reboot", views[line])
                    self.assertNotIn("decree rollback", views[line])
            self.assertEqual(answers["lost"], 0)
            web2.run(repair)
            self.await_state(web2, "rebooted")
            self.await_servers()

        web2.upgrade, web2.boots = "true", False
        self.assertIn("web2 has not passed", self.decree("reboot --group web --yes --wait-timeout 15s", REFUSED))
        self.assertIn("web2 is offline, and has held", self.first.run("decree status", check=False).stdout)
        self.assertIn("web2 is silent", self.decree("reboot --group web --yes", REFUSED))
        self.apply(values("second"))
        with self.visitors(before=[web1, web3]) as answers:
            web2.start_again()
            self.decree("reboot web3 --yes")
        self.assertEqual((answers["lost"], answers.get("web2 first")), (0, None))
        self.assertEqual(self.order_of_boots, ["web2"] * 4 + ["web3"])

    def test_a_host_that_should_not_reboot_keeps_serving(self):
        self.open_servers(n_members=1, n_agents=1)
        web1, web2 = self.webs
        self.assertIn("add --yes", self.decree("reboot web2", 2))
        self.assertIn("No reboot required: web2, web1", self.decree("reboot --group web --if-required --yes"))

        web2.run("echo nonsense >/etc/nginx/conf.d/forgotten.conf")
        self.assertIn("the check of shop fails", self.decree("reboot web2 --yes", REFUSED))
        web2.run("rm /etc/nginx/conf.d/forgotten.conf; touch /etc/inhibited")
        self.assertIn("inhibit", self.decree("reboot web2 --yes", REFUSED))
        web2.run("rm /etc/inhibited")
        self.await_servers()

        for _ in range(5):
            self.first.run("timeout --preserve-status -s INT 1 decree reboot web2 --yes >/tmp/said || test $? = 1; grep Interrupted /tmp/said")
            self.await_state(web2, "canceled")

        web1.run("systemctl stop decreed-agent")
        self.assertIn("no other host with this service is well", self.decree("reboot web2 --yes --wait-timeout 8s", REFUSED))
        self.await_state(web2, "canceled")
        self.assertEqual(self.order_of_boots, [])
        self.assertNotIn("reboot", web1.run("decree locks").stdout)
        self.assertIn("untested: not drained", self.decree("reboot web2 --yes --even-if-last"))

    def test_the_tunnel_and_the_only_member_may_reboot(self):
        self.open_servers(n_members=1, n_agents=1)
        web1, web2 = self.webs
        key = self.first.run("rm -f ~/.ssh/id_*; ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat ~/.ssh/*.pub").stdout
        self.first.write("/root/.ssh/config", f"Host web1\nHostName {web1.address}\nUser ann\nStrictHostKeyChecking accept-new\n")
        web1.run(ADD_USER + "cat >/home/ann/.ssh/authorized_keys; usermod -p x ann; echo 'UsePAM no' >/etc/ssh/sshd_config.d/test.conf;"
                 "systemctl enable -q --now ssh", input=key)
        for host in self.webs:
            host.run("touch /run/reboot-required")
        self.assertIn("Rebooted: web2, web1", self.decree("reboot --group web --if-required --yes --ssh web1"))
        self.assertEqual((web1.n_boots, web2.n_boots), (1, 1))

    def test_an_instance_stays_out_of_the_catalog_until_its_host_has_passed(self):
        self.open_servers(n_members=1, n_agents=1, drain=DRAINS["short"])
        _, web2 = self.webs

        def passing():
            return [line.split()[1] for line in self.decree("catalog").splitlines() if "passing" in line]
        web2.upgrade = "touch /etc/bad-upgrade"
        self.decree("reboot web2 --yes", REFUSED)
        self.assertEqual(passing(), ["web1"])
        web2.run("decree reboot --release")
        until(WAIT_S, "both instances pass", lambda: passing() == ["web1", "web2"])
        self.assertIn("released", self.decree("log"))


class ByUnit(RebootingShop):
    def test_unattended_upgrades_reboot_in_turns_and_stop_at_a_bad_boot(self):
        self.open_servers(n_members=1, n_agents=2)
        web1, web2, web3 = self.webs
        web2.write("/etc/systemd/system/decree-reboot-done.service.d/own.conf", '[Service]\nEnvironment="CHECK=test ! -e /etc/veto"\n')
        web2.run("touch /etc/veto; systemctl daemon-reload")
        with self.visitors() as answers:
            web2.run(UPGRADE)
            self.await_state(web2, "failed")
            for host in web1, web3:
                host.run(UPGRADE)
                wait(host, "journalctl -u decree-reboot | grep 'taken by web2'")
            self.assertEqual(self.order_of_boots, ["web2"])
            web2.run("rm /etc/veto")
            for host in self.webs:
                self.await_state(host, "rebooted")
        self.assertEqual((answers["lost"], sorted(self.order_of_boots)), (0, ["web1", "web2", "web3"]))

    def test_the_last_well_host_lets_a_broken_host_reboot_first(self):
        self.open_servers(n_members=1, n_agents=1)
        web1, web2 = self.webs
        web2.run("systemctl stop app")
        wait(self.first, "decree hosts --state down | grep web2")
        web1.run(UPGRADE)
        wait(web1, "journalctl -u decree-reboot | grep 'no other host'")
        self.decree("reboot web2 --yes")
        self.await_state(web1, "rebooted")
        self.assertEqual(self.order_of_boots, ["web2", "web1"])

    def test_neither_a_power_cut_nor_a_kill_leaves_a_lock_or_a_drain(self):
        self.open_servers(n_members=1, n_agents=1)
        web1, web2 = self.webs

        def drain_and_wait():
            """A job that begins during the drain keeps the host from its shutdown."""
            web2.run(UPGRADE)
            wait(web2, "test -e /run/decree/drained")
            web2.run("systemd-run --unit=long-job --collect flock -s /run/decree/jobs.lock sleep 600")
            wait(web2, "test -e /var/lib/decree-agent/drained; grep -q 'running jobs' /var/lib/decree-agent/reboot")

        def await_return():
            self.await_state(web2, "canceled")
            self.await_servers()
            self.assertNotIn("reboot", web1.run("decree locks").stdout)
            web2.run("systemctl stop long-job", check=False)
        drain_and_wait()
        web2.cut_power()
        web2.start_again()
        await_return()
        self.assertEqual(web2.run("tail -1 /srv/starts").stdout, "out\n")

        web2.write("/etc/systemd/system/decree-reboot.service.d/window.conf", "[Service]\nRestart=no\n")
        web2.run("systemctl daemon-reload")
        for ending in "stop", "kill -s KILL":
            drain_and_wait()
            web2.run(f"systemctl {ending} decree-reboot")
            await_return()
        self.assertEqual(self.order_of_boots, [])

    def test_a_host_that_took_the_lock_with_decree_lock_frees_it_after_its_boot(self):
        self.open_servers(n_members=1, n_agents=1)
        web1, web2 = self.webs
        web1.run("decree role grant-permission _group:web readwrite --prefix _decree/locks/groups/reboot/")
        web2.boots = False
        web2.run("systemctl enable -q decree-reboot; decree lock --group reboot -n 1 --ttl none -- /usr/local/bin/systemctl reboot",
                 check=False)
        until(WAIT_S, "web2 is down", lambda: self.order_of_boots == ["web2"])
        web1.run(UPGRADE)
        wait(web1, "journalctl -u decree-reboot | grep 'taken by web2'")
        web2.start_again()
        self.await_state(web1, "rebooted")

    def test_a_drained_pause_outlasts_the_agent_and_a_reboot(self):
        self.open_servers(n_members=1, n_agents=1)
        web1, web2 = self.webs
        with self.visitors() as answers:
            self.decree("pause web2 --drain -m disk")
            web2.run("systemctl stop nginx; systemctl kill -s KILL decreed-agent; systemctl start nginx decreed-agent")
            self.assertIn("not drained and not paused", self.decree("pause web1 --drain -m disk", REFUSED))
            wait(self.first, "decree hosts show web2 | grep -q 'state.*paused'")
            self.decree("reboot web2 --yes")
            time.sleep(1)
            self.await_servers([web1])
            self.decree("unpause web2")
        self.assertEqual((answers["lost"], web2.run("tail -2 /srv/starts").stdout), (0, "out\nout\n"))
