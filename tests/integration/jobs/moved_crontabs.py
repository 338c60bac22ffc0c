"""adopt CRONTAB --jobs beside Debian's real cron, under the shipped units. DECREE_SEED chooses other lines."""

import datetime
import json
import os
import random
import time
import unittest
import zoneinfo

from cluster import until
from systemd_fleet import FleetCase
from workstation import Workstation

SPOOL = "/var/spool/cron/crontabs"
ZONE = "Asia/Kathmandu"
PROBE = r"""#!/bin/sh
{ printf '[%s]\n' "$@"; pwd -P; id; umask; grep SigIgn /proc/self/status; cat
  env | grep -E '^(V[0-9]|HOME|PATH|SHELL|LOGNAME|MAILTO|TZ|LANG|FROM_PAM[0-9])=' | sort; } >/tmp/probe.$1
mv /tmp/probe.$1 /srv/seen/$1
"""
WORDS = ["plain", "'two  words'", '"$V1"', "$V2", "~", "~/x", "$0", r"\%F", r"'\%s'", r"a\\\\b", r"'\\'", r"\;", r"a\ ", "'a #b'", "a#b",
         "${V9:- #x}", "{a,b}", "/etc/host*", "$(id -un)", "`pwd`", "'{{.Names}}'", "grün", "x\u00a0", '"it\'s"', "''", "a=b", "' ; '",
         r"$(date +\%Z)", "${BASH_VERSION:+bash}", r'"\""', "'\t'", "$((1 + 2))", '"$(echo "a #b")"']
FORMS = ["{}", "{}", "{} >/dev/null 2>&1", "cd /etc && {}", "V3=inline {}", "nice {} # note", "true ; {} ;", "({}) | cat", "{} # it's",
         "test -d / && {} || false", "echo piped | {}", "'env' {}", "{}  ", "exec {}", "read -r V1; export V1; {}"]
INPUTS = ["a", " ", "%", r"\%", "\\", "\\\\", "'", '"', "$V1", " #", "-n", r"\c", r"\0101", "ü"]
VALUES = ["one", "two  words", "$HOME/bin", "~", "a # b", "50%", "a\\b", "\"it's\"", "' padded '", '""', "\"'twice'\"", 'a"b', "a;b, c", "ü", "{{x}}", "a\tb"]
SETTINGS = ["SHELL=/bin/bash", "SHELL=/bin/sh", "SHELL=/srv/shell", "PATH=/srv:/bin", "HOME=/srv", "HOME=/nowhere", "TZ=America/Lima",
            'MAILTO=""', "LOGNAME=other", "FROM_PAM1=own", "# a comment", ""]
# A line with * as its minute stays in cron, and the test cannot wait for a rarer one.
EACH_MINUTE = "0-29,30-59 * * * *"


def invent_line(chance, number, due, users):
    schedule = [chance.choice((f"{due.minute}", f"{due.minute:02}", f"{due.minute}-{due.minute}/2")), str(due.hour),
                chance.choice(("*", "1-31")), chance.choice(("*", "jan-DEC")), "*"]
    words = chance.choices(WORDS, k=chance.randrange(5)) + ["--password=abc"] * (number % 67 == 0)
    command = chance.choice(FORMS).format(" ".join([f"/srv/probe {number}", *words]))
    if chance.random() < 0.3:
        command += "%" + "".join(chance.choices(INPUTS, k=chance.randrange(7)))
    user = [chance.choice(users)] if users else []
    return chance.choice(("", " ")) + chance.choice((" ", "\t", "  ")).join([*schedule, *user, command])


def invent_crontab(chance, numbers, due, users):
    lines = []
    for number in numbers:
        if chance.random() < 0.25:
            lines.append(chance.choice(SETTINGS))
        if chance.random() < 0.3:
            lines.append(chance.choice(("V1=", "V2 = ", " 'V3'\t=")) + chance.choice(VALUES) + chance.choice(("", " ")))
        lines.append(invent_line(chance, number, due, users))
    return "\n".join(lines) + "\n"


@unittest.skipUnless(os.path.exists("/usr/sbin/cron"), "needs Debian's cron")
class Moved(FleetCase):
    maxDiff = None

    def start_hosts(self, count):
        for host in self.start_fleet(count):
            host.run(f"rm -f /etc/crontab /etc/cron.d/* {SPOOL}/*; useradd -m -G adm billing; mkdir -m 777 /srv/seen\n"
                     f"ln -sf /usr/share/zoneinfo/{ZONE} /etc/localtime; systemctl start cron")
        return self.hosts

    def take_seen(self):
        text = self.first.run(r"cd /srv/seen; for f in *; do echo $f; cat $f; printf '\0'; done; rm *").stdout
        return dict(entry.split("\n", 1) for entry in text.split("\0")[:-1])

    def test_200_lines_do_the_same_as_jobs(self):
        chance = random.Random(int(os.environ.get("DECREE_SEED", 1)))
        web, = self.start_hosts(1)
        web.write("/srv/probe", PROBE)
        web.write("/etc/environment", 'PATH="/sbin:/bin"\nexport FROM_PAM1="a b"\n FROM_PAM2=c#d\nHOME=/etc\n')
        web.write("/etc/default/locale", "# generated\nLANG=C.UTF-8\n")
        web.run("chmod 755 /srv/probe; ln -s /bin/bash /srv/shell")
        due = datetime.datetime.fromtimestamp((time.time() + 75) // 60 * 60, zoneinfo.ZoneInfo(ZONE))
        paths = [f"{SPOOL}/root", f"{SPOOL}/billing", "/etc/crontab", "/etc/cron.d/shop", "/etc/cron.d/root"]
        for i, path in enumerate(paths):
            numbers = range(i * 40, i * 40 + 40)
            if path.startswith(SPOOL):
                web.run(f"crontab -u {os.path.basename(path)} -", input=invent_crontab(chance, numbers, due, ()))
            else:
                web.write(path, invent_crontab(chance, numbers, due, ("root", "billing", "nobody")))
        until(240, "cron has run all lines", lambda: len(web.run("ls /srv/seen").stdout.split()) == 200, 1)
        by_cron = self.take_seen()

        reports = [json.loads(self.decree(f"adopt {path} /srv/site --jobs -o json"))["crontabs"][0] for path in paths]
        jobs = [job["name"] for report in reports for job in report["jobs"]]
        self.assertGreaterEqual(len(jobs), 190, [report["in_cron"] for report in reports])
        self.assertEqual([report["warnings"] for report in reports], [[]] * 5)
        self.apply({}, "--secrets /srv/site-secrets")
        self.assertEqual(web.run("ls /srv/seen").stdout, "")
        next_times = web.run("TZ=UTC systemctl show --value -p NextElapseUSecRealtime 'cron-*.timer' | grep .").stdout.splitlines()
        self.assertEqual(next_times, [time.strftime("%a %F %T UTC", time.gmtime(due.timestamp() + 86400))] * len(jobs))
        web.run("xargs -P3 -I{} decree jobs {} --run", input="\n".join(jobs), timeout=900)
        by_jobs = self.take_seen()
        in_cron = web.run(f"grep -hv '^#' {' '.join(paths)} | grep -oP 'probe \\K[0-9]+'").stdout.split()
        self.assertCountEqual([*by_jobs, *in_cron], by_cron)
        for number, seen in by_jobs.items():
            self.assertEqual(seen, by_cron[number])
        print(f"{len(jobs)} of 200 lines have moved")

    def runs(self, host, name):
        """The minute and the runner of each run."""
        return [line.split() for line in host.run(f"cat /srv/seen/{name}", check=False).stdout.splitlines()]

    def await_runner(self, host, runner):
        def is_newest(name):
            return [run[1] for run in self.runs(host, name)[-1:]] == [runner]

        until(150, f"the {runner} has run both lines", lambda: is_newest("user") and is_newest("system"), 0.1)

    def test_each_minute_has_one_run_across_the_move_and_its_rollback(self):
        def state(host):
            return host.run(f"stat -c '%U %G %a %h' {paths}").stdout, host.run(f"cat {paths}").stdout

        other, source = self.start_hosts(2)
        paths = f"{SPOOL}/billing /etc/cron.d/shop"
        for host in self.hosts:
            host.write("/srv/note", "echo $(date +%R) $(grep -q /cron.service /proc/self/cgroup && echo cron || echo job) >>/srv/seen/$1\n")
            host.run("crontab -u billing -", input=f"# of {host.name}\n{EACH_MINUTE} sh /srv/note user\n* * * * * sh /srv/note kept --password=hunter2\n")
            host.write("/etc/cron.d/shop", f"{EACH_MINUTE} root sh /srv/note system\n")
        before = {host: state(host) for host in self.hosts}
        type_in = Workstation(self, self.hosts).type
        type_in("decree init; echo after_rollback = warning >>site/site.conf; decree apply --yes")
        for path in paths.split():
            self.assertIn("only for the host web2", type_in(f"decree adopt web2:{path} --jobs"))
        type_in("grep -r hunter2 site", 1)
        self.await_runner(source, "cron")

        self.assertNotIn("hunter2", type_in("decree apply --yes --strict --secrets site-secrets"))
        self.assertEqual(state(source)[0], before[source][0])
        self.assertEqual(state(other), before[other])
        self.assertNotIn("cron-", other.run("ls /etc/systemd/system").stdout)
        self.await_runner(source, "job")
        self.assertNotIn("web1", type_in("decree jobs"))

        # The rollback aims at the moment after the timers have fired, and before cron wakes.
        time.sleep((59.8 - time.time()) % 60)
        self.decree("rollback --yes --write-first --no-plan")
        self.assertEqual(state(source), before[source])
        self.assertNotIn("cron-", source.run("ls /etc/systemd/system").stdout)
        self.await_runner(source, "cron")

        # The timers must not catch up on the minute that cron has just run.
        type_in("decree apply --yes --secrets site-secrets")
        self.await_runner(source, "job")
        type_in("rm site/web/conf.d/cron-*; decree apply --yes --prune")
        self.assertEqual({host: state(host) for host in self.hosts}, before)
        for name in "user", "system":
            minutes = [minute for minute, _ in self.runs(source, name)]
            self.assertCountEqual(minutes, set(minutes))
            for host, line in (source, "kept"), (other, name):
                self.assertLessEqual(set(minutes[:-1]), {minute for minute, runner in self.runs(host, line) if runner == "cron"})

    def test_the_only_service_of_a_signed_site_gives_its_lines_back(self):
        def holders():
            return web.run("crontab -u billing -l").stdout == text, web.show("cron-billing-web1-true.timer", "ActiveState") == "active"

        web, = self.start_hosts(1)
        text = "0 4 * * * true\n30 2 * * * date\n"
        web.run("ln -sf /usr/share/zoneinfo/Europe/Berlin /etc/localtime; crontab -u billing -", input=text)
        self.assertRegex(self.decree(f"adopt {SPOOL}/billing /srv/site --jobs"), "(?s)line 5 stays in cron: daylight.*Europe/Berlin")
        web.run("decree site cluster test; rm -rf ~/.ssh; ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cp ~/.ssh/*.pub /srv/site/signers")
        self.apply({"site.conf": "clusters = test\n", "web/conf.d/bad.conf": "[service]\nreload = test ! -L /srv/bad\n[file a]\nlink = /\ndest = /srv/bad\n"}, code=6)
        self.assertEqual(holders(), (True, False))
        self.assertIn("signed by", self.apply({"web/conf.d/bad.conf": None}))
        self.assertEqual(holders(), (False, True))
        service = web.run("cat /srv/site/web/conf.d/cron-billing-web1.conf").stdout
        self.apply({"web/conf.d/cron-billing-web1.conf": None}, "--prune --remove-files")
        self.assertEqual(holders(), (True, False))
        self.apply({"web/conf.d/cron-billing-web1.conf": service})
        self.decree("rollback --yes")
        self.assertEqual(holders(), (True, False))


if __name__ == "__main__":
    unittest.main()
