#!/usr/bin/env python3
"""Counts the requests that visitors lose during four changes: without a drain, with the drain's file, and with the catalog.

Three hosts run nginx and an application under systemd, behind an HAProxy that repeats no request (shop_fleet.py).
Then it plays the hard scenes of shop_scenes.py, such as a balancer of TCP and a host that is down.
Ansible makes the good restart too, with a drain by HAProxy's socket. Needs root, and nothing else may run."""

import argparse
import pathlib
import re
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "integration/lib"))
from shop_fleet import DRAINS, UNIT, ShopCase
from shop_scenes import HardShop

PLAY = """- hosts: all
  gather_facts: false
  serial: 1
  tasks:
    - ansible.builtin.command: python3 /srv/set_state.py {{ inventory_hostname }} drain
      delegate_to: localhost
    - ansible.builtin.template: {src: app.service.j2, dest: /etc/systemd/system/app.service}
    - ansible.builtin.systemd: {name: app, state: restarted, daemon_reload: true}
    - ansible.builtin.uri: {url: "http://localhost:8080/"}
      register: page
      until: page.status == 200
      retries: 10
      delay: 1
    - ansible.builtin.command: python3 /srv/set_state.py {{ inventory_hostname }} ready
      delegate_to: localhost
"""
# It ends when a drained server has no request left, or when a returned server is up.
SET_STATE = """import csv, socket, sys, time
def ask(line):
    with socket.socket(socket.AF_UNIX) as s:
        s.connect("/run/haproxy/admin.sock")
        s.sendall(line.encode() + b"\\n")
        return s.makefile().readlines()
def is_done(name, state):
    row = next(r for r in csv.DictReader(ask("show stat")) if r["svname"] == name)
    return row["scur"] == "0" if state == "drain" else row["status"] == "UP"
ask("set server shop/%s state %s" % tuple(sys.argv[1:]))
while not is_done(*sys.argv[1:]):
    time.sleep(0.05)
"""
ANSIBLE = "ANSIBLE_PIPELINING=1 ANSIBLE_HOST_KEY_CHECKING=0 ansible-playbook -i /srv/hosts /srv/play.yml -e ansible_python_interpreter=/usr/bin/python3"


class Shop(ShopCase):
    def __init__(self):
        super().__init__()
        self.results = {}

    def measure(self, name, change):
        with self.visitors() as answers:
            began = time.monotonic()
            change()
            took = time.monotonic() - began
        self.results.setdefault(name, []).append((answers["lost"], sum(answers.values()), took))

    def prepare_ansible(self):
        key = self.balancer.run("rm -rf /root/.ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; cat /root/.ssh/*.pub").stdout
        for host in self.webs:
            host.write("/root/.ssh/authorized_keys", key)
            host.run("echo 'UsePAM no' >/etc/ssh/sshd_config.d/test.conf; usermod -p '*' root; systemctl stop decreed-agent; systemctl start ssh")
        self.balancer.write("/srv/hosts", "".join(f"{host.name} ansible_host={host.address}\n" for host in self.webs))
        self.balancer.write("/srv/play.yml", PLAY)
        self.balancer.write("/srv/set_state.py", SET_STATE)
        self.balancer.write("/srv/app.service.j2", re.sub("{{.*}}", "{{ release }}", UNIT))

    def print_results(self, side):
        for name, runs in self.results.items():
            lost = ", ".join(f"{lost} of {sent}" for lost, sent, _ in runs)
            print(f"{side:8} {name:24} {statistics.median(took for _, _, took in runs):5.1f} s   lost: {lost}", flush=True)
        self.results = {}


def run_side(drain, runs):
    shop = Shop()
    try:
        shop.open_shop(drain)
        for run in range(runs):
            for name, change in shop.changes(f"release{run}").items():
                shop.measure(name, change)
        shop.print_results(drain)
        if drain == "none":
            shop.prepare_ansible()
            for run in range(runs):
                shop.measure("a good restart", lambda run=run: shop.balancer.run(f"{ANSIBLE} -e release=ansible{run}", timeout=600))
            shop.print_results("Ansible")
    finally:
        shop.doCleanups()


def run_scenes(runs, count):
    shop = HardShop()
    results = {}
    try:
        shop.open_hard_shop(count)
        for _ in range(runs):
            for name, scene in shop.scenes().items():
                answers, said = scene()
                named = sorted(set(re.findall(r"^untested \S+ on (.+?): not drained", said, re.MULTILINE)))
                results.setdefault(name, []).append(f"{answers['lost']} of {sum(answers.values())}" + "".join(f" (untested: {n})" for n in named))
    finally:
        shop.doCleanups()
    for name, losses in results.items():
        print(f"{count} hosts  {name:24} lost: {', '.join(losses)}", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--drain", choices=[*DRAINS, "scenes"], action="append", help="by default all")
    parser.add_argument("--hosts", type=int, default=3, help="in the scenes")
    given = parser.parse_args()
    for drain in given.drain or [*DRAINS, "scenes"]:
        if drain == "scenes":
            run_scenes(given.runs, given.hosts)
        else:
            run_side(drain, given.runs)


if __name__ == "__main__":
    main()
