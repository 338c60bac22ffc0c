"""Adds, changes, renames, moves and removes units of each kind, with failures, reverts and power cuts. After
each step, the host must run the same units as a new host that joins with the live version, and each daemon
that the plan has not stopped must still run."""

import copy
import itertools
import json
import os
import random
import re
import tempfile
import time
import unittest

from booted import Host, connect
from cluster import until
from disk_host import DiskHost
from shipped_units import install, wait
from systemd_fleet import FleetCase

STEPS = int(os.environ.get("DECREE_STEPS", "7"))
SEED = int(os.environ.get("DECREE_SEED", "1"))
DISKS = os.environ.get("DECREE_DISKS", "xfs,xfs").split(",")  # of /, and perhaps of /var
KINDS = "service", "timer", "socket", "path", "target", "template", "drop-in", "oneshot", "loader", "job"
RELATIONS = "Requires", "BindsTo", "PartOf"
NEEDED = "service", "socket", "drop-in", "oneshot"  # the kinds with a service that stays active
DESCRIBE = r"""cd /etc/systemd/system; find . -path '*/t-*' ! -type d -printf '%f %h %l\n'
for unit in $(systemctl list-units --plain --no-legend 't-*' | cut -d' ' -f1); do
    pid=$(systemctl show --value -p MainPID $unit)
    echo $unit $(systemctl show -p SubState,Description,Listen,Paths,TimersCalendar $unit | sort) $(cat /proc/${pid:-0}/cmdline 2>/dev/null | tr '\0' ' ')
done
ss -Hltn | grep -o ':2[0-9][0-9][0-9][0-9] ' || true"""
RUNNING = "systemctl list-units --plain --no-legend 't-*' | cut -d' ' -f1"


def needing(relation, name):
    return f"[Unit]\n{relation}={name}.service\nAfter={name}.service\n"


def can_be_needed(units, name):
    return name in units and units[name]["kind"] in NEEDED and units[name]["is_on"]


def is_untouched(name, live, tried):
    new = tried.get(name)
    if not new or name not in live or not new["is_on"]:
        return False
    if "fault" in new or files_of(name, new) != files_of(name, live[name]):
        return False
    return not new["needs"] or is_untouched(new["needs"][1], live, tried)


def files_of(name, unit):
    head, number = f"[Unit]\nDescription={unit['number']}\n", unit["number"]
    daemon, wanted = f"[Service]\nExecStart=/bin/sleep {number}\n", f"[Install]\nWantedBy={unit['target']}.target\n"
    needs = needing(*unit["needs"]) if unit["needs"] else ""
    slow = "ExecStop=/bin/sleep 3\n" * unit["is_slow"]
    once = f"{head}[Service]\nType=oneshot\nExecStart=/bin/true\n"
    return {
        "service": {f"{name}.service": needs + daemon + slow + wanted},
        "oneshot": {f"{name}.service": f"{needs}{once}RemainAfterExit=yes\n{slow}{wanted}"},
        "job": {name: f"on = {number % 60} 0 29 2 */7\nshell = yes\nrun = echo {number} >>/srv/runs{'; false' * ('fault' in unit)}\n"
                      + "hosts = all\ndir = ~\n" * (number % 2)},
        "loader": {f"{name}.service": once + wanted},
        "timer": {f"{name}.timer": f"{head}[Timer]\nOnCalendar=2090-01-01\nPersistent=true\n{wanted}", f"{name}.service": daemon},
        "socket": {f"{name}.socket": f"[Socket]\nListenStream=127.0.0.1:{number}\n{wanted}",
                   f"{name}.service": f"[Unit]\n{unit['socket']}={name}.socket\n[Service]\nExecStart=/bin/sleep 9999\n{wanted}"},
        "path": {f"{name}.path": f"[Path]\nPathExists=/run/{number}\n{wanted}", f"{name}.service": daemon},
        "target": {f"{name}.target": head + wanted},
        "template": {f"{name}@.service": needs + daemon + slow + wanted},
        "drop-in": {f"{name}.service": f"[Service]\nExecStart=/bin/sleep 9999 $N\n{wanted}",
                    **({f"{name}.service.d/n.conf": f"[Service]\nEnvironment=N={number}\n"} if number % 3 else {})},
    }[unit["kind"]]


def site_of(units):
    site = {"values.yaml": "", **{f"web/conf.d/{s}.conf": "" for s in {unit["service"] for unit in units.values()}}}
    for name, unit in units.items():
        site["values.yaml"] += f"{name}:\n  enabled: {unit['is_on']}\n" + f"  instances: {unit['instances']}\n" * (unit["kind"] == "template")
        for file, text in files_of(name, unit).items():
            if unit["kind"] == "job":
                site[f"web/conf.d/{unit['service']}.conf"] += f"[job {name}]\n{text}when = /{name}/enabled\n"
                continue
            site[f"web/templates/{file}"] = text.replace("ExecStart=", unit.get("fault", "ExecStart="))
            site[f"web/conf.d/{unit['service']}.conf"] += (f"[unit {file}]\nsrc = {file}\nwhen = /{name}/enabled\n"
                                                           + f"instances = /{name}/instances\n" * ("@" in file))
    return site


class RandomUnits(FleetCase):
    maxDiff = None

    def make_host(self, name):
        return DiskHost(name, self.folder, DISKS)

    def new_unit(self, kind):
        return {"kind": kind, "number": next(self.numbers), "service": self.chance.choice("abc"), "is_on": True,
                "instances": ["x", "y"], "target": "multi-user", "needs": None, "is_slow": self.chance.random() < 0.2,
                "socket": self.chance.choice(["Requires", "Wants"])}

    def relate(self, units):
        """A unit needs only a unit with an earlier name, so there is no circle."""
        for name, unit in units.items():
            others = [other for other in units if other < name and can_be_needed(units, other)]
            if unit["needs"] and unit["needs"][1] not in others:
                unit["needs"] = None
            if others and not unit["needs"] and self.chance.random() < 0.3:
                unit["needs"] = self.chance.choice(RELATIONS), self.chance.choice(others)
        return units

    def install(self, unit, text):
        self.first.write(f"/etc/systemd/system/{unit}", text)
        self.first.run(f"systemctl daemon-reload; systemctl enable --now {unit}")
        self.first.sync()

    def add_stranger(self, live, step):
        """A daemon that the site does not know. It replaces that of four steps ago."""
        names, unit = [name for name in live if can_be_needed(live, name)], f"stranger-{step % 4}.service"
        if names:
            self.install(unit, needing(self.chance.choice(RELATIONS), self.chance.choice(names)) + "[Service]\nExecStart=/bin/sleep 9999\n")

    def running_strangers(self):
        return set(self.first.run(RUNNING.replace("'t-*'", "--state=active 'stranger-*'")).stdout.split())

    def adopt(self, live):
        name, unit = f"t-{next(self.numbers)}", self.new_unit("service")
        self.install(*files_of(name, unit).popitem())
        return {**live, name: unit}

    def edit(self, live):
        units, chance = copy.deepcopy(live), self.chance
        for _ in range(chance.randint(1, 4)):
            name, new_name = chance.choice(sorted(units)), f"t-{next(self.numbers)}"
            verb = chance.choice(["add", "rename", "remove", "change", "change", "change", "change"])
            if verb == "add" or len(units) < 5:
                units[new_name] = self.new_unit(chance.choice(KINDS))
            elif verb == "change":
                units[name].update(chance.sample([
                    ("number", next(self.numbers)), ("service", chance.choice("abc")), ("is_on", chance.random() < 0.6),
                    ("instances", chance.sample("xyz", chance.randrange(4))), ("target", chance.choice(["multi-user", "default"]))], 2))
            elif verb == "rename":
                units[new_name] = units.pop(name)
            else:
                del units[name]
        return self.relate(units)

    def deploy(self, units, flags="", code=0):
        self.first.run("rm -rf /srv/site")
        return self.apply(site_of(units), "--prune " + flags, code)

    def starts(self):
        lines = self.first.run(f"for unit in $({RUNNING}); do echo $unit $(systemctl show -p InvocationID $unit); done").stdout
        return dict(line.split() for line in lines.splitlines())

    def cut_power(self):
        self.first.cut_power()
        self.first.run("systemctl start default.target")  # a test host boots only multi-user.target
        wait(self.first, "decree status")
        self.await_services(self.first)

    def await_services(self, host):
        until(180, f"{host.name} has its files", lambda: re.search(r"([1-9]) of \1 services ok", host.show("decreed-agent", "StatusText")), 0.2)

    def cut_during_apply(self, units):
        self.deploy(units, "--dry-run")
        self.first.run("touch /run/began; systemd-run -q -u apply decree apply /srv/site --yes --prune" + self.chance.choice(["", " --gate false"]))
        wait(self.first, "! systemctl is-active apply || find /var/lib/decree-agent/units -maxdepth 0 -newer /run/began | grep .")
        time.sleep(3 * self.chance.random() ** 2)
        self.cut_power()

    def newest_version(self):
        return max(version["version"] for version in json.loads(self.decree("site log -o json"))["versions"])

    def break_job(self, live, name):
        tried = {**live, name: {**live[name], "fault": True}}
        self.decree(f"jobs {name} --run")
        said = self.deploy(tried, f"--bake 2s --gate 'decree jobs {name} --run; true'", 6)
        self.assertIn(f"{name}.service has failed with the new files", said)
        self.decree(f"jobs {name} --run")
        self.assertEqual(self.first.run("sort -u /srv/runs; rm /srv/runs").stdout, f"{live[name]['number']}\n")
        self.first.sync()
        return tried, said

    def expect_records_of_hosts(self, live, note):
        def recorded():
            rows = json.loads(self.first.run("decree jobs -o json", check=False).stdout or "[]")
            return {(row["job"], row["host"]) for row in rows if "hosts" in row}

        wanted = {(f"web.{name}", "web1") for name, unit in live.items() if unit["is_on"] and "hosts = all" in files_of(name, unit).get(name, "")}
        until(120, f"only {wanted} have records; {note}", lambda: recorded() == wanted, 0.3)

    def describe(self, host):
        return sorted(host.run(DESCRIBE).stdout.splitlines())

    def expect_state_of_new_host(self, name, note, has_booted):
        with Host(name) as host:
            connect(self.first, host)
            install(host, f"role = agent\nservices-from-store = yes\njoin = {self.token}\n")
            host.run("systemctl start decreed-agent")
            self.await_services(host)
            wanted, deadline = self.describe(host), time.monotonic() + 120 * has_booted
            while time.monotonic() < deadline and self.describe(self.first) != wanted:
                time.sleep(1)
            self.assertEqual(self.describe(self.first), wanted, note + self.first.journal("-n 60 -u decreed-agent"))
            host.run("systemctl stop decreed-agent")
        wait(self.first, f"decree hosts forget {name}")

    def test_a_host_runs_the_units_of_a_new_host(self):
        self.chance, self.numbers = random.Random(SEED), itertools.count(20000)
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="decree-disks-"))
        self.start_fleet()
        self.first.run("systemctl enable decreed decreed-agent")
        self.first.keep_programs()
        self.token = self.decree("token create --agent --group web").split()[-1]
        versions = [self.relate({f"t-{i}": self.new_unit(kind) for i, kind in enumerate(KINDS)})]
        self.deploy(versions[0])
        self.assertEqual(len(self.starts()), 11)
        verbs = ["job", "apply", "fail", "revert", "gate", "cut", "adopt"]
        oldest = 0  # a revert beyond an adoption would leave a unit that a new host lacks
        for step in range(STEPS):
            verb = verbs[step] if step < len(verbs) else self.chance.choice(verbs + ["apply", "apply", "fail"])
            live = self.adopt(versions[-1]) if verb == "adopt" else versions[-1]
            self.add_stranger(live, step)
            before, strangers, said = self.starts(), self.running_strangers(), ""
            tried = self.edit(live)
            jobs = [name for name, unit in live.items() if unit["kind"] == "job" and unit["is_on"]]
            if verb == "cut":
                self.cut_during_apply(tried)
            elif verb == "job" and jobs:
                tried, said = self.break_job(live, self.chance.choice(jobs))
            elif verb == "job":
                tried[f"t-{next(self.numbers)}"] = self.new_unit("job")
                said = self.deploy(tried)
            elif verb == "revert":
                number = self.chance.randrange(max(oldest, len(versions) - 4), len(versions))
                tried, said = versions[number], self.decree(f"rollback {number + 1} --yes")
            elif verb in ("apply", "adopt"):
                oldest = len(versions) if verb == "adopt" else oldest
                tried = live if verb == "adopt" else tried
                said = self.deploy(tried)
            else:
                tried["t-extra"] = self.new_unit("service")
                if verb == "fail":
                    victim = self.chance.choice([name for name in tried if can_be_needed(tried, name)])
                    tried[victim]["fault"] = self.chance.choice(["ExecStart=/bin/false ", "ExecStartPre=/bin/false\nExecStart="])
                said = self.deploy(tried, "--gate false" * (verb == "gate"), 6)
            has_booted = verb == "cut" or self.chance.random() < 0.25
            if has_booted and verb != "cut":
                self.cut_power()
            print(f"step {step}: {verb}" + ", with a power cut" * has_booted, flush=True)
            if self.newest_version() > len(versions):
                versions.append(tried)
                strangers -= set(re.findall(r"(?m)^stop +(\S+)", said))
            # The cut apply goes on without its command, until the next apply ends it.
            if verb == "cut" and f"Version {len(versions) + 1} is written" in self.deploy(versions[-1]):
                versions.append(versions[-1])
            note, after = f"seed {SEED}, step {step}: {verb}\n{said}", self.starts()
            self.assertNotRegex(said, "still down|fails too|files too", note)
            self.first.run("test ! -e /srv/runs")
            if not has_booted:
                self.assertLessEqual(strangers, self.running_strangers(), note)
            self.expect_state_of_new_host(f"new{step}", note, has_booted)
            self.expect_records_of_hosts(versions[-1], note)
            for unit in before if not has_booted else ():
                name, _, instance = unit.partition(".")[0].partition("@")
                if is_untouched(name, live, tried) and instance in ("", *tried[name]["instances"]):
                    self.assertEqual(after[unit], before[unit], f"{unit} was restarted; {note}")


if __name__ == "__main__":
    unittest.main()
