"""A real sshd on loopback before the store of a SiteLab, and a user with a login through it."""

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

from cluster import TOP, end_process, environment, free_ports, program, until
from secure_lab import read
from site_folder import write_files
from site_lab import LIMIT_S, SiteLab

UNREACHABLE = 3
FORWARDS = 'restrict,port-forwarding,permitopen="*:{port}",'
# The host of each name has a key with these options. "old" is the key for CI of release 0.6.0.
KEYS = {"plain": "", "locked": "", "ci": 'restrict,command="decree connect" ', "old": FORWARDS + 'command="false" ',
        "closed": 'restrict,command="false" ', "menu": FORWARDS + 'command="cat" ',
        "noisy": 'restrict,command="seq 9999; printf welcome; $SSH_ORIGINAL_COMMAND" '}
CLIENT = """Include {top}/more
Host dead
    Port {dead}
Host stranger
    HostKeyAlias unknown
Host behind shared-behind
    ProxyJump locked
Host shared*
    ControlPersist 10m
Host {named}
    IdentityFile {top}/%n
Host * {unnamed}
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
SERVER = """ListenAddress 127.0.0.1:{port}
HostKey {top}/plain
AuthorizedKeysFile {top}/keys {managed}
StrictModes no
PidFile none
MaxSessions 2
SetEnv PATH={bin}:/usr/bin:/bin DECREE_CONFIG_FILE={top}/decree.conf HOME={top}
"""


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class SshdCase(unittest.TestCase):
    """The server calls itself "a"."""

    command = [program("decree")]

    def setUp(self):
        self.lab = self.enterContext(SiteLab())
        self.top = top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/tmp")))
        self.port, dead = free_ports(2)
        for name in KEYS:
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "sesame" * (name == "locked"), "-a", "1", "-f", top / name], check=True)
        named = [name for name in KEYS if name != "plain"]
        write_files(top, {
            "config": CLIENT.format(top=top, port=self.port, dead=dead, named=" ".join(named), unnamed=" ".join(f"!{n}" for n in named)),
            "sshd_config": SERVER.format(top=top, port=self.port, managed=f"{self.lab.folder}/a/authorized_keys",
                                         bin=os.path.dirname(os.path.abspath(program("decree")))),
            "decree.conf": f"name = a\nlisten-client-urls = {self.lab.store.url}\n",
            "keys": "".join(self.key_line(name) for name in KEYS),
            "known_hosts": "server " + read(top, "plain.pub"),
            "bin/ssh": f'#!/bin/sh\necho "$@" >>{top}/calls\nexec {shutil.which("ssh")} -F {top}/config "$@"\n'})
        (top / "bin/ssh").chmod(0o755)
        if os.geteuid() == 0:
            os.makedirs("/run/sshd", exist_ok=True)
        self.addCleanup(end_process, subprocess.Popen(["/usr/sbin/sshd", "-D", "-f", top / "sshd_config", "-E", top / "log"]))
        until(LIMIT_S, "sshd listens", lambda: listens(self.port))
        self.env = environment(HOME=str(top), TMPDIR=str(top), PATH=f"{top}/bin:{os.environ['PATH']}", NO_PROXY="*", DISPLAY="")
        self.type("login", self.token(self.lab), "--ssh", "one,two")

    def tearDown(self):
        for path in self.top.glob("master-*"):
            subprocess.run(["ssh", "-F/dev/null", "-S", path, "-Oexit", "any"], capture_output=True, check=False)
        until(LIMIT_S, "no ssh and no socket is left", lambda: not self.clients("") and not list(self.top.glob("decree-ssh-*")))

    def key_line(self, name):
        return KEYS[name].format(port=self.lab.store.client_port) + read(self.top, f"{name}.pub")

    def token(self, lab, user="ann"):
        return lab.root("token", "create", "--for", user, "--role", "root").split()[-1].strip("'")

    def type(self, *words, code=0, **variables):
        done = subprocess.run([*self.command, *words], env={**self.env, **variables}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=120, start_new_session=True, check=False)
        self.assertEqual(done.returncode, code, f"{words}\n{done.stdout}")
        return done.stdout

    def start(self, *words, **more):
        process = subprocess.Popen([*self.command, *words], env=self.env, stdin=subprocess.DEVNULL, start_new_session=True, **more)
        self.addCleanup(end_process, process)
        return process

    def clients(self, word=" -N "):
        """The ids of this test's ssh processes; by default, of the processes with a connection."""
        found = []
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                line = path.read_bytes().decode(errors="replace").replace("\0", " ")
                found += [int(path.parent.name)] * (f"{self.top}/config" in line and word in line)
        return found

    def logins(self):
        """The hosts to which ssh has connected."""
        return [line.split()[-1] for line in read(self.top, "calls").splitlines() if "-N" in line.split()]

    def hosts_used_by(self, *words):
        (self.top / "calls").unlink(missing_ok=True)
        self.type(*words)
        return self.logins()

    def count_logins(self):
        """By the words of sshd."""
        return read(self.top, "log").count("Accepted publickey")

    def converse(self, words, *dialogue):
        """Runs a command at a terminal, and answers each prompt. Returns the exit code."""
        pid, terminal = pty.fork()
        if pid == 0:
            signal.signal(signal.SIGINT, signal.SIG_DFL)
            os.execve(self.command[0], [*self.command, *words], self.env)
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


class LockoutCase(SshdCase):
    """The site has the user's keys, and the agent "a" writes them for sshd."""

    def setUp(self):
        super().setUp()
        self.lab.join("a")
        self.lab.write({"web/conf.d/keys.conf": self.lab.service("authorized_keys")})
        self.keys = read(self.top, "keys")
        self.set_keys(self.keys)
        self.assertRegex(self.lab.apply("--strict"), "untested the SSH login: .*--ssh HOST")
        self.type("apply", str(self.lab.site), "--yes")  # from now on, this user has seen the site
        write_files(self.top, {"keys": "", "calls": ""})

    def set_keys(self, text):
        self.lab.write({"web/templates/authorized_keys": text})

    def apply(self, *words, code=0):
        return self.type("apply", str(self.lab.site), "--yes", "--strict", *words, code=code)


class ScriptCase(LockoutCase):
    """The user has only the script for macOS, whose sh is bash."""

    command = [shutil.which("bash"), "--posix", f"{TOP}/packaging/macos/decree"]
