#!/usr/bin/env python3
"""The main job, by Decree and by Ansible: a new template reaches the nginx of each host.

Both render it, run `nginx -t`, reload, make sure that nginx has the new file, and ask it. Both try one host
first, and put that host back if it fails. After each run, a visitor asks each nginx.

Ansible gets its best usual settings: SSH with pipelining and kept connections, no facts, and a fork for
each host. Each host has its own sshd, or its own agent; Decree's store is a single member with TLS. All
share this machine, and the processor time is that of the whole machine, so nothing else may run.
Needs root, and: packaging/install-dependencies test long bench"""

import argparse
import contextlib
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from unittest import mock

import sides  # finds the modules below
from cluster import free_ports, program, until
from gateway_process import listens, running
from long_link import LongLink
from site_lab import LIMIT_S, REFUSED, SiteLab

AFTERMATH_S = 1.5  # old workers of nginx end, and agents report
GOOD, WITHOUT_PAUSE = "a good change", "a good change, with settle = 0"
NGINX = """pid nginx.pid; error_log error.log; events {}
http { access_log off; server { listen 127.0.0.1:%(port)s;
    location / { return %(status)s "%(text)s"; } } }
"""
SERVICE = """[service]
shell  = yes
check  = nginx -t -q -p %(top)s/{{.host}} -c nginx.conf
reload = nginx -s reload -p %(top)s/{{.host}} -c nginx.conf
verify = read url <%(top)s/{{.host}}/url && curl -fsS $url/
pidfile = %(top)s/{{.host}}/nginx.pid
verify_timeout = 2s
[file main]
src  = nginx.conf
dest = %(top)s/{{.host}}/nginx.conf
keys = /web
"""
PLAYBOOK = """
- hosts: all
  gather_facts: false
  serial: [1, 100%]
  any_errors_fatal: true
  tasks:
    - template: {src: nginx.conf.j2, dest: "{{ dir }}/nginx.conf", backup: true,
                 validate: "nginx -t -q -p {{ dir }} -c %s"}
      register: file
    - when: file is changed
      block:
        - command: nginx -s reload -p {{ dir }} -c nginx.conf
        - uri: {url: "http://127.0.0.1:{{ nginx_port }}/", return_content: true}
          register: page
          until: page.status == 200 and page.content == text
          retries: 2
          delay: 1
      rescue:
        - copy: {src: "{{ file.backup_file }}", dest: "{{ dir }}/nginx.conf", remote_src: true}
        - command: nginx -s reload -p {{ dir }} -c nginx.conf
        - fail: {msg: rolled back}
"""
ANSIBLE_CFG = """[defaults]
inventory = inventory.json
forks = %(forks)d
gathering = explicit
interpreter_python = /usr/bin/python3
remote_tmp = %(top)s/remote
local_tmp = %(top)s/local
private_key_file = key
[ssh_connection]
pipelining = true
control_path_dir = %(top)s/control
ssh_args = -F none -o ControlMaster=auto -o ControlPersist=10m -o UserKnownHostsFile=%(top)s/known_hosts
"""


def busy_s():
    user, nice, system, _, _, irq, softirq = map(int, pathlib.Path("/proc/stat").read_text("ascii").split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


def visit(port):
    with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=5) as page:
        return page.read().decode()
    return None


def start_nginx(stack, directory, port):
    directory.mkdir(parents=True)
    (directory / "url").write_text(f"http://127.0.0.1:{port}\n")
    (directory / "nginx.conf").write_text(NGINX % {"port": port, "status": 200, "text": "by hand"})
    subprocess.run(["nginx", "-p", directory, "-c", "nginx.conf"], check=True)
    pid_file = directory / "nginx.pid"
    stack.callback(os.kill, int(until(LIMIT_S, "nginx runs", lambda: pid_file.exists() and pid_file.read_text())),
                   signal.SIGTERM)


def start_sshd(stack, top, round_trip_s):
    """Returns its port."""
    port, = free_ports(1)
    if not (top / "key").exists():
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", top / "key"], check=True)
        (top / "known_hosts").write_text("* " + (top / "key.pub").read_text())
    os.makedirs("/run/sshd", exist_ok=True)
    stack.enter_context(running(
        shutil.which("sshd"), "-D", "-f", "/dev/null", "-h", top / "key", f"-oListenAddress=127.0.0.1:{port}",
        f"-oAuthorizedKeysFile={top}/key.pub", "-oStrictModes=no", "-oPidFile=none",
        "-oSubsystem=sftp internal-sftp",
        f"-oSetEnv=HOME={top} PATH={os.path.dirname(os.path.abspath(program('decree')))}:{os.environ['PATH']} DECREE_CONFIG_FILE={top}/decree.conf"))
    until(LIMIT_S, "sshd listens", lambda: listens(port))
    return stack.enter_context(contextlib.closing(LongLink(port, round_trip_s))).port if round_trip_s else port


class Decree:
    def __init__(self, stack, top, ports, round_trip_s):
        self.lab = stack.enter_context(SiteLab())
        shutil.rmtree(self.lab.site)
        self.service = SERVICE % {"top": top}
        self.lab.write({"web/conf.d/nginx.conf": self.service,
                        **{f"hosts/{name}.yaml": f"web/port: {port}\n" for name, port in ports.items()}})
        self.lab.join(*ports)
        self.user = None
        if round_trip_s:
            (top / "ssh").write_text(f"#!/bin/sh\nexec {shutil.which('ssh')} -F none -i {top}/key -oUserKnownHostsFile={top}/known_hosts "
                                     f'-p {start_sshd(stack, top, round_trip_s)} "$@"\n')
            (top / "decree.conf").write_text(f"endpoints = {self.lab.store.url}\n")
            (top / "ssh").chmod(0o755)
            stack.enter_context(mock.patch.dict(os.environ, PATH=f"{top}:{os.environ['PATH']}"))
            self.user = [*self.lab.login("operator", "root"), "--ssh", "127.0.0.1"]

    def change(self, text, status=200):
        self.lab.write({"web/templates/nginx.conf": NGINX % {
            "port": '{{getv "/web/port"}}', "status": status, "text": text}})
        self.lab.apply("--strict", code=0 if status == 200 else REFUSED, user=self.user)

    def drop_pause(self):
        """The pidfile proves the reload, so the second verify may go."""
        self.lab.write({"web/conf.d/nginx.conf": self.service.replace("[file", "settle = 0\n[file")})
        self.lab.apply("--strict")

    def roll_back(self, _text):
        self.lab.run("rollback", "--yes", "--strict", user=self.user)


class Ansible:
    def __init__(self, stack, top, ports, round_trip_s):
        self.top, hosts = top, {}
        self.is_far = round_trip_s > 0
        for name, port in ports.items():
            ssh_port = start_sshd(stack, top, round_trip_s)
            hosts[name] = {"ansible_host": "127.0.0.1", "ansible_port": ssh_port, "nginx_port": port,
                           "dir": str(top / name)}
        stack.callback(self.close_connections)
        (top / "inventory.json").write_text(json.dumps({"all": {"hosts": hosts}}))
        (top / "ansible.cfg").write_text(ANSIBLE_CFG % {"top": top, "forks": len(hosts)})
        (top / "playbook.yml").write_text(PLAYBOOK)

    def close_connections(self):
        for control in self.top.glob("control/*"):
            subprocess.run(["ssh", "-q", "-F", "none", "-S", control, "-O", "exit", "host"], check=False)

    def change(self, text, status=200):
        if self.is_far:
            self.close_connections()
        (self.top / "nginx.conf.j2").write_text(NGINX % {
            "port": "{{ nginx_port }}", "status": status, "text": text})
        done = subprocess.run(["ansible-playbook", "playbook.yml", "-e", json.dumps({"text": text})], cwd=self.top,
                              env={"PATH": "/usr/sbin:/usr/bin", "HOME": self.top, "LC_ALL": "C.UTF-8"},
                              input="", capture_output=True, text=True, check=False)
        assert done.returncode == 0 if status == 200 else "rolled back" in done.stdout, done.stdout + done.stderr

    roll_back = change


def measure(tool, n_hosts, rounds, round_trip_s):
    """Maps each job to its median seconds, and its median seconds of processor time."""
    with contextlib.ExitStack() as stack:
        top = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        ports, figures = {f"h{i}": port for i, port in enumerate(free_ports(n_hosts))}, {}

        def timed(job, served, run, *words):
            began, busy = time.monotonic(), busy_s()
            run(*words)
            took = time.monotonic() - began
            time.sleep(AFTERMATH_S)
            figures.setdefault(job, []).append((took, busy_s() - busy))
            assert {visit(port) for port in ports.values()} == {served}, f"{job}: a visitor gets another page"

        for name, port in ports.items():
            start_nginx(stack, top / name, port)
        side = tool(stack, top, ports, round_trip_s)
        side.change("version 0")  # opens the connections
        for n in range(1, rounds + 1):
            timed(GOOD, f"version {n}", side.change, f"version {n}")
            timed("no change", f"version {n}", side.change, f"version {n}")
            timed("a rollback to the version before", "version 0", side.roll_back, "version 0")
            timed("a bad change, rolled back on its first host", "version 0", side.change, "bad", 500)
            if tool is Decree:  # else the next revert would take the failed apply for the one to undo
                side.change("version 0")
        if tool is Decree:
            side.drop_pause()
            for n in range(1, rounds + 1):
                timed(WITHOUT_PAUSE, f"version {n}", side.change, f"version {n}")
        return {job: [statistics.median(column) for column in zip(*rows)] for job, rows in figures.items()}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--hosts", type=int, nargs="+", default=[5, 50], help="[5 50]")
    parser.add_argument("--rounds", type=int, default=3, help="[3]")
    parser.add_argument("--round-trip", type=int, default=0, metavar="MS", help="both tools open new SSH connections over such a link")
    parser.add_argument("--alone", action="store_true", help="leave out Ansible")
    given = parser.parse_args()
    tempfile.tempdir = "/var/tmp"  # /tmp may be in memory
    os.environ["PATH"] += ":/usr/sbin"
    if missing := [name for name in ["nginx", "curl", *["ansible-playbook", "sshd"] * (not given.alone)]
                   if not shutil.which(name)]:
        sys.exit(f"not on the PATH: {', '.join(missing)}; see --help")
    print("| hosts | job | Ansible | its CPU | Decree | its CPU | ratio | of CPU |\n" + 8 * "|---" + "|")
    for n in given.hosts:
        sides.say(f"measuring {n} hosts")
        ours = measure(Decree, n, given.rounds, given.round_trip / 1000)
        theirs = {} if given.alone else measure(Ansible, n, given.rounds, given.round_trip / 1000)
        for job, (took, cpu) in ours.items():
            their_took, their_cpu = theirs.get(GOOD if job == WITHOUT_PAUSE else job, 2 * [float("nan")])
            print(f"| {n} | {job} | {their_took:.1f} s | {their_cpu:.1f} s | {took:.2f} s | {cpu:.2f} s "
                  f"| {took / their_took:.3f} | {cpu / their_cpu:.3f} |", flush=True)


if __name__ == "__main__":
    main()
