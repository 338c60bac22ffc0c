#!/usr/bin/env python3
"""The time of commands through SSH from far away, as a ratio against the command of another build.

    tests/bench/through_ssh.py ../before/build/release/bin

Both commands use the same cluster of three members and three hosts, and take turns. The link delays each
byte, and loses none. The apply changes a value of a service whose commands take no time. With a shared
connection, the user's ControlMaster is open already. Prints the medians, and the lowest and highest ratio."""

import argparse
import contextlib
import itertools
import os
import pathlib
import shutil
import statistics
import subprocess
import tempfile
import time

from beside_ansible import start_sshd
from cluster import environment, program
from site_lab import SiteLab

CONFIG = """Host shared
    ControlMaster auto
    ControlPath {top}/master
    ControlPersist 10m
Host *
    HostName 127.0.0.1
    Port {port}
    IdentityFile {top}/key
    UserKnownHostsFile {top}/known_hosts
"""
WAYS = {"shared": "a shared connection", "alone": "a new connection", "bastion": "a host without decree connect"}


class Workstation:
    def __init__(self, stack, round_trip_s):
        self.top = top = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/tmp")))
        self.lab = stack.enter_context(SiteLab(3))
        self.values = itertools.count()
        port = start_sshd(stack, top, round_trip_s)
        (top / "decree.conf").write_text(f"endpoints = {','.join(m.url for m in self.lab.members)}\n")
        (top / "config").write_text(CONFIG.format(top=top, port=port))
        (top / "ssh").write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {top}/config "$@"\n')
        (top / "ssh").chmod(0o755)
        self.env = environment(HOME=str(top), PATH=f"{top}:{os.environ['PATH']}")
        self.lab.join("a", "b", "c")
        self.lab.apply()
        self.run(program("decree"), "login", self.lab.root("token", "create", "--for", "ann", "--role", "root").split()[-1].strip("'"))
        self.run("ssh", "shared", "true")
        stack.callback(self.run, "ssh", "-Oexit", "shared")

    def run(self, *words):
        """Returns the seconds."""
        began = time.monotonic()
        done = subprocess.run(words, env=self.env, input="", capture_output=True, text=True, check=False)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return time.monotonic() - began

    def status(self, decree, host):
        return self.run(decree, "status", "--ssh", host)

    def apply(self, decree, host):
        value = next(self.values)
        self.lab.write({"values.yaml": f"web/a: {value}"})
        took = self.run(decree, "apply", self.lab.site, "--yes", "--ssh", host)
        assert self.lab.files() == 3 * [f"v1 {value}"]
        return took

    def forbid_commands(self):
        key = self.top / "key.pub"
        key.write_text('command="false" ' + key.read_text())


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", help="directory with the other decree")
    parser.add_argument("--rounds", type=int, default=5, help="[5]")
    parser.add_argument("--round-trip", type=int, default=100, metavar="MS", help="[100]")
    given = parser.parse_args()
    os.environ["PATH"] += ":/usr/sbin"
    builds = [os.path.join(given.other, "decree"), program("decree")]
    print("| through | command | the other build | this build | ratio |\n" + 5 * "|---" + "|")
    with contextlib.ExitStack() as stack:
        w = Workstation(stack, given.round_trip / 1000)
        for host, way in WAYS.items():
            if host == "bastion":
                w.forbid_commands()
            for job in w.status, w.apply:
                pairs = [[job(decree, host) for decree in builds[::step]][::step] for step in ([1, -1] * given.rounds)[:given.rounds]]
                other, ours = (statistics.median(column) for column in zip(*pairs))
                ratios = [pair[1] / pair[0] for pair in pairs]
                print(f"| {way} | `{job.__name__}` | {other:.2f} s | {ours:.2f} s "
                      f"| {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f}) |", flush=True)


if __name__ == "__main__":
    main()
