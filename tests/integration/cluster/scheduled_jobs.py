"""Sections [job] on three joined hosts with a real systemd."""

import json
import pathlib
import re
import time
import unittest

from booted import Host, connect
from cluster import TOP, until
from job_fleet import clock
from shipped_units import WAIT_S, install, wait

MOTD = "[file motd]\nlink = /etc/hostname\ndest = /srv/motd\n"
PROGRAM = "/usr/local/bin/invoices"


class Fleet(unittest.TestCase):
    def setUp(self):
        self.store, *self.webs = (self.enterContext(Host(name)) for name in ("store", "web1", "web2", "web3"))
        connect(self.store, *self.webs)
        install(self.store, "secure = yes\nrole = store\n")
        token = self.store.run("systemctl start decreed; decree token create --agent --group web").stdout.split()[-1]
        for web in self.webs:
            install(web, f"role = agent\nservices-from-store = yes\njoin = {token}\n")
            web.write(PROGRAM, '#!/bin/sh\nprintf "%s|" $(id -un) $(id -Gn) "$HOME" "$@" >>/tmp/runs\n'
                               "while [ -e /tmp/hold ]; do sleep 0.1; done\n")
            web.run(f"chmod 755 {PROGRAM}; useradd -G adm billing; systemctl start decreed-agent")
        wait(self.store, "[ $(decree get --prefix _decree/hosts/ | grep -c takes_site) = 3 ]")
        self.far_s = int(time.time()) + 12 * 3600

    def apply(self, conf, values="{}", code=0):
        self.store.write("/srv/site/web/conf.d/billing.conf", conf)
        self.store.write("/srv/site/values.yaml", values)
        done = self.store.run("decree apply /srv/site --yes 2>&1", check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def jobs(self, name=""):
        return json.loads(self.webs[0].run(f"decree jobs {name} -o json", check=False).stdout)

    def await_job(self, **fields):
        until(WAIT_S, f"the job has {fields}", lambda: any(fields.items() <= job.items() for job in self.jobs()), 0.2)

    def runs(self):
        return [web.run("cat /tmp/runs", check=False).stdout for web in self.webs]

    def test_a_job_runs_once_as_its_user_and_outlives_its_runner(self):
        for web in self.webs:
            web.run("touch /tmp/hold")
        due_s = int(time.time()) + 25
        self.apply(f"[job invoices]\non = {clock(due_s)}\nuser = billing\nttl = 20s\nretries = 1\n"
                   f"""run = {PROGRAM} %n '$HOME' '${{HOME}} "a" \\n' ';' '' Größe\n""")
        self.await_job(job="web.invoices", state="scheduled", next_ms=due_s * 1000)
        wait(self.store, "[ $(decree locks | grep -c waits) = 2 ]")
        until(WAIT_S, "the job has begun", lambda: any(self.runs()), 0.1)
        run = 'billing|billing|adm|/home/billing|%n|$HOME|${HOME} "a" \\n|;||Größe|'
        self.assertEqual(sorted(self.runs()), ["", "", run])
        self.assertGreaterEqual(self.jobs()[0]["started_ms"], due_s * 1000)

        self.webs[self.runs().index(run)].run("systemctl kill --signal=KILL invoices")
        for web in self.webs:
            web.run("rm /tmp/hold")
        self.await_job(state="ok", next_ms=(due_s + 86400) * 1000)
        for web in self.webs:
            web.run("systemctl start invoices")
        self.assertEqual(sorted(self.runs()), ["", run, run])
        self.assertEqual([run["state"] for run in self.jobs("web.invoices")], ["ok", "lost"])

    def test_the_plan_finds_each_mistake(self):
        self.apply(MOTD)
        self.webs[1].write("/lib/systemd/system/packaged.service", "[Service]\nExecStart=/bin/true\n")
        self.webs[1].write("/etc/systemd/system/handmade.timer", "[Timer]\nOnCalendar=daily\n")
        for name, lines, text in (("a", "on = 25:00\nrun = true", "systemd rejects"),
                                  ("a", "on = daily\nrun = true &&\nshell = yes", "shell cannot read"),
                                  ("a", "on = *-02-30\nrun = true", "never comes"),
                                  ("a", "on = daily\nrun = true\nuser = biling", "no user 'biling'"),
                                  ("a", "on = daily\nrun = invoice", "no program 'invoice'"),
                                  ("a", "on = daily\nrun = /etc/passwd", "no program"),
                                  ("packaged", "on = daily\nrun = true", "another unit"),
                                  ("handmade", "on = daily\nrun = true", "another unit")):
            self.assertRegex(self.apply(f"{MOTD}[job {name}]\n{lines}\n", code=6), f"billing.conf:4: .*{text}")
        self.assertEqual(self.jobs(), [])

    def test_a_job_is_rescheduled_suspended_resumed_and_removed_without_a_run(self):
        def apply(time_s, is_on):
            return self.apply(f"{MOTD}[job invoices]\non = /billing/at\nwhen = /billing/enabled\nrun = invoices\n",
                              json.dumps({"billing": {"at": clock(time_s), "enabled": is_on}}))

        self.assertRegex(apply(self.far_s, True), f"web.invoices is next due at .*T{clock(self.far_s)}Z")
        self.await_job(state="scheduled", next_ms=self.far_s * 1000)
        past_s = int(time.time())
        apply(past_s, True)
        self.await_job(state="scheduled", next_ms=(past_s + 86400) * 1000)
        apply(past_s, False)
        self.await_job(state="suspended")
        self.webs[0].run("decree jobs; ! systemctl is-active invoices.timer")
        apply(self.far_s, True)
        self.await_job(state="scheduled", next_ms=self.far_s * 1000)
        self.webs[0].run("systemctl is-active invoices.timer; systemctl is-enabled invoices.timer; systemctl start invoices")
        self.apply(MOTD)
        until(WAIT_S, "the job is gone", lambda: not self.jobs(), 0.2)
        self.store.run("decree rollback --yes")
        self.await_job(state="scheduled", next_ms=self.far_s * 1000)
        self.assertEqual(self.runs(), [""] * 3)

    def test_a_job_stays_active_while_any_host_has_it(self):
        self.apply(f"[job invoices]\non = {clock(self.far_s)}\nwhen = /billing/enabled\nrun = invoices\n", "billing: {enabled: true}")
        self.store.run("decree put /_host/web1/billing/enabled false")
        wait(self.webs[0], "test ! -e /etc/systemd/system/invoices.timer")
        until(2 * WAIT_S, "web1 has suspended the job, and another host has undone that", lambda: re.search(
            r'"version": *"3"', self.store.run("decree get -o json _decree/locks/jobs/web.invoices/next").stdout), 1)
        self.await_job(state="scheduled", next_ms=self.far_s * 1000)

    def test_a_job_takes_the_place_of_units_by_hand_and_leaves_with_its_service(self):
        self.store.write("/srv/site/web/conf.d/motd.conf", MOTD)
        self.store.write("/srv/site/web/files/timer", f"[Timer]\nOnCalendar={clock(self.far_s)} UTC\n")
        self.store.write("/srv/site/web/files/service", "[Service]\nType=oneshot\nExecStart=decree once web.a --every 24h -- true\n")
        self.store.write("/srv/site/web/files/program", "#!/bin/sh\n")
        self.apply("[service]\nreload = systemd:restart a.timer\n" +
                   "".join(f"[file {kind}]\ncopy = {kind}\ndest = /etc/systemd/system/a.{kind}\n" for kind in ("timer", "service")))
        self.webs[1].run("systemctl start a")
        conf = (f"[service]\nwhen = /billing/enabled\n[job a]\non = {clock(self.far_s)}\nrun = /srv/program\n"
                "[file program]\ncopy = program\ndest = /srv/program\nmode = 0755\n")
        self.apply(conf, "billing: {enabled: true}")
        self.await_job(state="ok", host="web2", next_ms=self.far_s * 1000)
        self.apply(conf, "billing: {enabled: false}")
        self.await_job(state="suspended")
        self.apply(conf, "billing: {enabled: true}")
        self.await_job(state="ok")
        self.store.run("rm /srv/site/web/conf.d/billing.conf; decree apply /srv/site --yes --prune")
        until(WAIT_S, "the job is gone", lambda: not self.jobs(), 0.2)
        self.assertEqual(len(self.jobs("web.a")), 1)

    def test_a_run_that_times_out_is_named_but_fails_no_host(self):
        self.apply("[job slow]\non = *:*:0/5\ntimeout = 1s\nrun = sleep 100\n")
        wait(self.store, "decree status | grep 'web.slow .* failed with 124'")
        self.store.run("decree hosts")

    def test_the_lines_of_the_guides_work_on_a_joined_host(self):
        web = self.webs[0]
        jobs, locks = (pathlib.Path(TOP, "docs/guides", name).read_text("utf-8") for name in ("jobs.md", "locks.md"))
        files = {"values.yaml": "billing: {token: a $b}"}
        for name, block in re.findall(r"(billing.conf|web/[\w./]+\w)[^\n]*:\n\n((?:    .*\n|\n)+)", jobs):
            path = name if "/" in name else f"web/conf.d/{name}"
            files[path] = files.get(path, "") + re.sub("(?m)^ +", "", block)
        for path, text in files.items():
            self.store.write(f"/srv/site/{path}", text)
        for host in self.webs:
            host.write("/srv/billing/invoices", f'#!/bin/sh\n{PROGRAM} "$API_TOKEN"\n')
            host.write("/home/shop/bin/tidy", '#!/bin/sh\necho $(id -un) $PWD "$@"\n')
            host.run("useradd shop; chmod 755 /srv/billing/invoices /home/shop/bin/tidy")
        self.store.run("decree check /srv/site --strict; decree apply /srv/site --yes --strict")
        self.assertEqual(web.run("decree jobs tidy --run").stdout, "shop /home/shop --days 7\n")
        self.await_job(state="scheduled")
        web.run("for name in /usr/local/bin/report /tmp/migrate /tmp/backup /tmp/serve; do cp /bin/true $name; done")
        lines = re.findall(r"(?m)^    [$0* ]*(decree (?!apply|why|observe|role|lock --group).*)", jobs + locks)
        self.assertGreater(len(lines), 7)
        for line in lines:
            web.run(f"cd /tmp; {line}")
        self.assertIn("billing|a $b|", self.runs()[0])
        done = web.run("setpriv --reuid billing decree once web.a --on daily -- true", check=False)
        self.assertRegex(done.stderr, "no login.*--as USER")
        self.assertEqual(done.returncode, 3)


if __name__ == "__main__":
    unittest.main()
