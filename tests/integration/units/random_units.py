"""Adds, changes, renames, moves and removes units of each kind, with failures, reverts and reboots. After
each step, the host must run the same units as a new host that joins with the live version."""

import copy
import itertools
import os
import random
import re
import unittest

from booted import Host, connect
from cluster import until
from shipped_units import install, wait
from systemd_fleet import FleetCase

STEPS = int(os.environ.get("DECREE_STEPS", "6"))
SEED = int(os.environ.get("DECREE_SEED", "1"))
KINDS = "service", "timer", "socket", "path", "target", "template", "drop-in"
DESCRIBE = r"""cd /etc/systemd/system; find . -path '*/t-*' ! -type d -printf '%f %h %l\n'
for unit in $(systemctl list-units --plain --no-legend 't-*' | cut -d' ' -f1); do
    pid=$(systemctl show --value -p MainPID $unit)
    echo $unit $(systemctl show -p SubState,Description,Listen,Paths $unit | sort) $(cat /proc/${pid:-0}/cmdline 2>/dev/null | tr '\0' ' ')
done
ss -Hltn | grep -o ':2[0-9][0-9][0-9][0-9] ' || true"""
RUNNING = "systemctl list-units --plain --no-legend 't-*' | cut -d' ' -f1"


def files_of(name, unit):
    head, number = f"[Unit]\nDescription={unit['number']}\n", unit["number"]
    daemon, wanted = f"[Service]\nExecStart=/bin/sleep {number}\n", f"[Install]\nWantedBy={unit['target']}.target\n"
    return {
        "service": {f"{name}.service": daemon + wanted},
        "timer": {f"{name}.timer": f"{head}[Timer]\nOnCalendar=2090-01-01\nPersistent=true\n{wanted}", f"{name}.service": daemon},
        "socket": {f"{name}.socket": f"[Socket]\nListenStream=127.0.0.1:{number}\n{wanted}",
                   f"{name}.service": f"[Unit]\nRequires={name}.socket\n[Service]\nExecStart=/bin/sleep 9999\n{wanted}"},
        "path": {f"{name}.path": f"[Path]\nPathExists=/run/{number}\n{wanted}", f"{name}.service": daemon},
        "target": {f"{name}.target": head + wanted},
        "template": {f"{name}@.service": daemon + wanted},
        "drop-in": {f"{name}.service": f"[Service]\nExecStart=/bin/sleep 9999 $N\n{wanted}",
                    **({f"{name}.service.d/n.conf": f"[Service]\nEnvironment=N={number}\n"} if number % 3 else {})},
    }[unit["kind"]]


def site_of(units):
    site = {"values.yaml": "", **{f"web/conf.d/{s}.conf": "" for s in {unit["service"] for unit in units.values()}}}
    for name, unit in units.items():
        site["values.yaml"] += f"{name}:\n  enabled: {unit['is_on']}\n" + f"  instances: {unit['instances']}\n" * (unit["kind"] == "template")
        for file, text in files_of(name, unit).items():
            site[f"web/templates/{file}"] = text.replace("sleep", "false") if unit.get("is_bad") else text
            site[f"web/conf.d/{unit['service']}.conf"] += (f"[unit {file}]\nsrc = {file}\nwhen = /{name}/enabled\n"
                                                           + f"instances = /{name}/instances\n" * ("@" in file))
    return site


class RandomUnits(FleetCase):
    maxDiff = None

    def new_unit(self, kind):
        return {"kind": kind, "number": next(self.numbers), "service": self.chance.choice("abc"), "is_on": True,
                "instances": ["x", "y"], "target": "multi-user"}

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
        return units

    def deploy(self, units, flags="", code=0):
        self.first.run("rm -rf /srv/site")
        return self.apply(site_of(units), "--prune " + flags, code)

    def starts(self):
        lines = self.first.run(f"for unit in $({RUNNING}); do echo $unit $(systemctl show -p InvocationID $unit); done").stdout
        return dict(line.split() for line in lines.splitlines())

    def reboot(self):
        """A power cut. The files of a test host end with it, so its next systemd gets a copy of them."""
        disk = self.first.run("systemctl enable decreed decreed-agent; systemctl kill -s STOP decreed decreed-agent; cd /;"
                              "tar -c etc/systemd/system etc/decree etc/machine-id etc/passwd etc/group var/lib/decree* var/lib/systemd "
                              "usr/*bin/decree* usr/lib/systemd/system/decree*", input=b"", text=False).stdout
        self.first.remove()
        self.first.__enter__()
        self.first.run("tar -x -C /; systemctl daemon-reload; systemctl start default.target multi-user.target", input=disk, text=False)
        wait(self.first, "decree status")

    def expect_state_of_new_host(self, name, note):
        with Host(name) as host:
            connect(self.first, host)
            install(host, f"role = agent\nservices-from-store = yes\njoin = {self.token}\n")
            host.run("systemctl start decreed-agent")
            until(120, "the new host has its files", lambda: re.search(r"([1-9]) of \1 services ok", host.show("decreed-agent", "StatusText")), 0.2)
            wanted = host.run(DESCRIBE).stdout
            host.run("systemctl stop decreed-agent")
        wait(self.first, f"decree hosts forget {name}")
        self.assertEqual(sorted(self.first.run(DESCRIBE).stdout.splitlines()), sorted(wanted.splitlines()), note)

    def test_a_host_runs_the_units_of_a_new_host(self):
        self.chance, self.numbers = random.Random(SEED), itertools.count(20000)
        self.start_fleet()
        self.token = self.decree("token create --agent --group web").split()[-1]
        versions = [{f"t-{i}": self.new_unit(kind) for i, kind in enumerate(KINDS)}]
        self.deploy(versions[0])
        self.assertEqual(len(self.starts()), 9)
        verbs = ["apply", "fail", "apply", "revert", "gate", "reboot"]
        for step in range(STEPS):
            verb = verbs[step] if step < len(verbs) else self.chance.choice(verbs + ["apply"])
            live, before, said = versions[-1], self.starts(), ""
            tried = self.edit(live)
            if verb == "reboot":
                self.reboot()
            elif verb == "revert":
                number = self.chance.randrange(max(0, len(versions) - 4), len(versions))
                tried, said = versions[number], self.decree(f"site revert {number + 1} --yes")
            elif verb == "apply":
                said = self.deploy(tried)
            else:
                tried["t-extra"] = {**self.new_unit("service"), "is_bad": verb == "fail"}
                said = self.deploy(tried, "--gate false" * (verb == "gate"), 6)
            if f"Version {len(versions) + 1} is written" in said:
                versions.append(tried)
            note, after = f"seed {SEED}, step {step}: {verb}\n{said}", self.starts()
            self.expect_state_of_new_host(f"new{step}", note)
            for unit in before if verb != "reboot" else ():
                name, _, instance = unit.partition(".")[0].partition("@")
                new = tried.get(name)
                if new and new["is_on"] and files_of(name, new) == files_of(name, live[name]) and instance in ("", *new["instances"]):
                    self.assertEqual(after[unit], before[unit], f"{unit} was restarted; {note}")


if __name__ == "__main__":
    unittest.main()
