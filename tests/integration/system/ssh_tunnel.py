"""Commands reach the store through a real ssh and sshd on loopback. ssh_networks.py adds firewalls."""

import contextlib
import os
import pathlib
import pty
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from cluster import decree, end_process, environment, free_ports, program, until
from local_page import LocalPage
from secure_lab import read
from site_folder import write_files
from site_lab import LIMIT_S, SiteLab

UNREACHABLE = 3
KEYS = {"plain": "", "locked": "", "closed": "no-port-forwarding ", "ci": 'restrict,port-forwarding,permitopen="*:{port}",command="false" '}
CLIENT = """Host dead
    Port {dead}
Host stranger
    HostKeyAlias unknown
Host behind
    ProxyJump locked
Host locked closed ci
    IdentityFile {top}/%n
Host * !locked !closed !ci
    IdentityFile {top}/plain
Host *
    HostName 127.0.0.1
    Port {port}
    HostKeyAlias server
    IdentitiesOnly yes
    UserKnownHostsFile {top}/known_hosts
    LogLevel ERROR
    ControlMaster auto
    ControlPath {top}/master-%n
"""
SERVER = "ListenAddress 127.0.0.1:{port}\nHostKey {top}/plain\nAuthorizedKeysFile {top}/keys\nStrictModes no\nPidFile none\n"


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Tunnel(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.top = top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/tmp")))
        port, dead = free_ports(2)
        for name in KEYS:
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "sesame" * (name == "locked"), "-f", top / name], check=True)
        write_files(top, {
            "config": CLIENT.format(top=top, port=port, dead=dead), "sshd_config": SERVER.format(top=top, port=port),
            "keys": "".join(limits.format(port=self.lab.store.client_port) + read(top, f"{name}.pub") for name, limits in KEYS.items()),
            "known_hosts": "server " + read(top, "plain.pub"),
            "bin/ssh": f'#!/bin/sh\necho "$@" >>{top}/calls\nexec {shutil.which("ssh")} -F {top}/config "$@"\n'})
        (top / "bin/ssh").chmod(0o755)
        if os.geteuid() == 0:
            os.makedirs("/run/sshd", exist_ok=True)
        self.addCleanup(end_process, subprocess.Popen(["/usr/sbin/sshd", "-D", "-f", top / "sshd_config", "-E", top / "log"]))
        until(LIMIT_S, "sshd listens", lambda: listens(port))
        self.env = environment(HOME=str(top), TMPDIR=str(top), PATH=f"{top}/bin:{os.environ['PATH']}", NO_PROXY="*", DISPLAY="")
        self.type("login", self.token(self.lab), "--ssh", "one,two")

    def tearDown(self):
        until(LIMIT_S, "no ssh and no socket is left", lambda: not self.clients() and not list(self.top.glob("decree-ssh-*")))

    def token(self, lab, user="ann"):
        return lab.root("token", "create", "--for", user, "--role", "root").split()[-1].strip("'")

    def type(self, *words, code=0, **variables):
        done = decree(*words, env={**self.env, **variables}, stderr=subprocess.STDOUT, start_new_session=True)
        self.assertEqual(done.returncode, code, f"{words}\n{done.stdout}")
        return done.stdout

    def start(self, *words):
        process = subprocess.Popen([program("decree"), *words], env=self.env, stdin=subprocess.DEVNULL, start_new_session=True)
        self.addCleanup(end_process, process)
        return process

    def clients(self):
        """The ids of this test's ssh processes."""
        found = []
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                found += [int(path.parent.name)] * (f"{self.top}/config".encode() in path.read_bytes())
        return found

    def hosts_used_by(self, *words):
        (self.top / "calls").unlink(missing_ok=True)
        self.type(*words)
        return [line.split()[-1] for line in read(self.top, "calls").splitlines()]

    def test_each_command_runs_one_ssh_and_offline_commands_none(self):
        self.lab.join("a")
        site = str(self.lab.site)
        for words in (["apply", site, "--yes"], ["status"], ["hosts"], ["why", "/web/a"], ["show", "a"], ["lock", "x", "--", "true"], ["snapshot", "save", f"{self.top}/snapshot"],
                      ["token", "create", "--for", "ci", "--role", "root", "--print"]):
            self.assertEqual(self.hosts_used_by(*words), ["one"], words)
        self.assertEqual(self.lab.files(), ["v1 one"])
        for words in ["check", site], ["version"], ["hosts", "--ssh", "none"]:
            self.assertEqual(self.hosts_used_by(*words), [], words)

    def test_the_page_reads_through_ssh(self):
        self.lab.root("put", "/a", "b")
        with LocalPage(env=self.env) as page:
            page.log_in()
            self.assertEqual(page.read("/a"), {"/a": b"b"})
            self.assertEqual(len(self.clients()), 1)

    def test_each_failure_has_its_remedy(self):
        for host, remedy in ("closed", "AllowTcpForwarding"), ("stranger", "host key is unknown"), ("dead", "this works: ssh dead"):
            self.assertIn(remedy, self.type("get", "/a", "--ssh", host, code=UNREACHABLE))
        self.assertIn("host key is unknown", self.type("login", self.token(self.lab, "bob"), "--ssh", "stranger", code=UNREACHABLE))
        self.assertIn("Install OpenSSH", self.type("get", "/a", PATH="/nonexistent", code=UNREACHABLE))
        self.assertIn("not a host for ssh", self.type("get", "/a", "--ssh=-oProxyCommand=x", code=2))
        self.lab.store.stop()
        self.assertIn("add --ssh HOST", self.type("get", "/a", DECREE_SSH="none", code=UNREACHABLE))

    def test_a_job_needs_only_a_restricted_key(self):
        login = self.type("login", self.token(self.lab, "ci"), "--print", "--ssh", "ci").split()[-1]
        self.type("put", "/a", "b", DECREE_LOGIN=login, DECREE_SSH="ci", HOME="/nonexistent")
        self.type("put", "/a", "c", DECREE_LOGIN=login, DECREE_SSH="closed", HOME="/nonexistent", code=UNREACHABLE)
        self.assertEqual(self.lab.value("/a"), "b")

    def test_a_login_begins_at_the_host_that_has_worked(self):
        self.assertEqual(self.hosts_used_by("login", "--ssh", "dead,two"), ["dead", "two"])
        self.assertEqual(self.hosts_used_by("status"), ["two"])

    def test_login_heeds_endpoints(self):
        token = self.token(self.lab).partition("@")[0] + f"@127.0.0.1:{free_ports(1)[0]}"
        self.type("login", token, "--endpoints", self.lab.store.url)
        self.assertEqual(self.hosts_used_by("status"), [])

    def start_bake(self, bake):
        self.lab.join("a")
        self.lab.apply()
        self.lab.write({"values.yaml": "web/a: two"})
        apply = self.start("apply", self.lab.site, "--yes", "--bake", bake)
        until(LIMIT_S, "the canary has the version", lambda: self.lab.files() == ["v1 two"])
        return apply

    def test_ctrl_c_rolls_back_through_the_tunnel(self):
        apply = self.start_bake("10m")
        os.killpg(apply.pid, signal.SIGINT)
        self.assertEqual(apply.wait(LIMIT_S), 1)
        until(LIMIT_S, "the canary is back long before its lease ends", lambda: self.lab.files() == ["v1 one"])

    def test_the_next_host_takes_over(self):
        apply = self.start_bake("3s")
        os.kill(*self.clients(), signal.SIGKILL)
        self.assertEqual((apply.wait(LIMIT_S), self.lab.versions(), read(self.top, "calls").split()[-1]), (0, [2, 1], "two"))

    def test_a_host_that_denies_the_login_is_not_asked_again(self):
        holder = self.start("lock", "x", "--ttl", "5m", "--ssh", "ci,dead", "--", "sh", "-c", f"touch {self.top}/held; exec sleep 999")
        until(LIMIT_S, "the program runs", (self.top / "held").exists)
        write_files(self.top, {"keys": "", "calls": ""})
        os.kill(*self.clients(), signal.SIGKILL)
        until(LIMIT_S, "three rounds have begun", lambda: read(self.top, "calls").split().count("dead") >= 3)
        self.assertEqual(read(self.top, "calls").split().count("ci"), 1)
        holder.kill()

    def test_a_killed_command_leaves_no_ssh(self):
        watch = self.start("watch", "/a")
        until(LIMIT_S, "ssh runs", lambda: list(self.top.glob("decree-ssh-*/s")))
        watch.kill()
        until(LIMIT_S, "ssh ends", lambda: not self.clients())

    def test_a_lock_whose_tunnel_hangs_stops_its_program_first(self):
        holder = self.start("lock", "x", "--ttl", "5s", "--", "sh", "-c", f"echo $$ >{self.top}/pid; exec sleep 999")
        pid = until(LIMIT_S, "the program runs", lambda: read(self.top, "pid").strip())
        os.kill(*self.clients(), signal.SIGSTOP)
        self.lab.run("lock", "x", "--", "test", "!", "-e", f"/proc/{pid}")
        self.assertNotEqual(holder.wait(LIMIT_S), 0)

    def converse(self, words, *dialogue):
        """Runs a command at a terminal, and answers each prompt. Returns the exit code."""
        pid, terminal = pty.fork()
        if pid == 0:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            os.execve(program("decree"), ["decree", *words], self.env)
        self.addCleanup(os.close, terminal)
        for prompt, answer in dialogue:
            shown = b""
            while prompt not in shown:
                self.assertTrue(select.select([terminal], [], [], LIMIT_S)[0], shown)
                shown += os.read(terminal, 4096)
            until(LIMIT_S, "the prompt reads, and so notices Ctrl-C", lambda: ") S " in read(pathlib.Path("/proc"), f"{os.tcgetpgrp(terminal)}/stat"))
            os.write(terminal, answer)
        with contextlib.suppress(OSError):  # the end of a terminal
            while select.select([terminal], [], [], LIMIT_S)[0]:
                shown += os.read(terminal, 4096)
            self.fail(shown)
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])

    def test_prompts_work_also_for_a_jump_host_and_the_terminal_returns(self):
        self.assertEqual(self.converse(["apply", str(self.lab.site), "--ssh", "behind"], (b"passphrase", b"sesame\n"), (b"[y/N]", b"y\n")), 0)
        self.assertEqual(self.converse(["status", "--ssh", "stranger"], (b"(yes/no", b"yes\n")), 0)
        self.assertEqual(self.converse(["status", "--ssh", "locked,one"], (b"passphrase", b"\x03")), -signal.SIGINT)

    def test_a_member_names_its_cluster(self):
        other, name = self.enterContext(SiteLab()), self.lab.store.name
        self.lab.newcomer("only.here").up("--join", self.lab.store.token())
        self.type("login", self.token(other))
        self.assertIn("several of your clusters", self.type("put", "/a", "b", "--to", name, code=2))
        self.assertEqual(self.hosts_used_by("put", "/a", "b", "--to", "only.here"), ["one"])
        self.type("get", "/a", code=1)
        self.lab.root("site", "cluster", "production")
        self.lab.write({"site.conf": "clusters = staging, production\n", "clusters/production.yaml": "web/a: chosen\n"})
        self.type("apply", str(self.lab.site), "--yes", "--to", "only.here")
        self.type("login", "--to", "only.here")
        self.assertIn("chosen", self.type("get", "/web/a"))
