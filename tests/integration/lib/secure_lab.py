"""Fixtures that secure.py shares with other tests."""

import contextlib
import json
import os
import re
import shutil
import ssl
import subprocess

from certificates import openssl
from cluster import Cluster, Member, decree, end_process, environment, program, until

LIMIT_S = 30


def read(*path):
    with contextlib.suppress(FileNotFoundError), open(os.path.join(*path), "rb") as f:
        return f.read().decode("latin-1")
    return ""


class SecureMember(Member):
    @property
    def url(self):
        return f"https://{self.host}:{self.client_port}"

    @property
    def peer_url(self):
        return f"https://{self.host}:{self.peer_port}"

    def arguments(self):
        return [*self.command(), "--name", self.name, "--data-dir", self.data_dir,
                "--listen-client-urls", self.url, "--listen-peer-urls", self.peer_url,
                *self.cluster.options]

    def file(self, name):
        return os.path.join(self.data_dir, "credentials", name)

    def up(self, *words):
        before = read(self.log_path).count("ready name=")
        self.start(*words)
        until(LIMIT_S, f"{self.name} is ready", lambda: self.log().count("ready name=") > before)

    def refusal(self, *words):
        """Starts it in vain. Returns its log."""
        before = len(read(self.log_path))
        self.start(*words)
        assert self.wait_end(LIMIT_S) == 2, self.log()
        return self.log()[before:]

    def attempt(self, *words, **more):
        return decree(*words, endpoints=f"unix://{self.data_dir}/agent.sock", **more)

    def root(self, *words):
        done = self.attempt(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def token(self, *words):
        return self.root("token", "create", *words).split()[-1]

    def header(self):
        return json.loads(self.root("member", "list", "-o", "json"))["header"]


class Agent:
    """Renders /web/a into its file."""

    def __init__(self, lab, name, directory=None):
        self.name, self.process = name, None
        self.dir = os.path.join(lab.folder, directory or name)
        self.credentials = os.path.join(self.dir, "state", "credentials")
        for path, text in (("conf.d/a.conf", f"[file a]\nsrc = a\ndest = {self.dir}/a\nkeys = /web/\n"),
                           ("templates/a", '{{getv "/web/a"}}')):
            os.makedirs(os.path.dirname(os.path.join(self.dir, path)))
            with open(os.path.join(self.dir, path), "w", encoding="ascii") as f:
                f.write(text)
        lab.agents.append(self)

    def start(self, *words):
        with open(os.path.join(self.dir, "log"), "ab") as log:
            self.process = subprocess.Popen(
                [program("decreed"), "--role=agent", "--name", self.name, "--conf-dir", self.dir,
                 "--state-dir", os.path.join(self.dir, "state"), *words],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment())
        return self

    def stop(self):
        return end_process(self.process)

    def log(self):
        return read(self.dir, "log")

    def follows(self, member, value):
        member.root("put", "/web/a", value)
        until(LIMIT_S, f"{self.name} renders {value}", lambda: read(self.dir, "a") == value)


def flags(credentials):
    return ["--cacert", f"{credentials}/ca.crt", "--cert", f"{credentials}/own.crt",
            "--key", f"{credentials}/own.key"]


class Lab(Cluster):
    def __init__(self, n=1, options=(), member=SecureMember):
        super().__init__(n, options, member=member)
        self.member = member
        self.agents = []

    def __exit__(self, failure, *rest):
        for agent in self.agents:
            agent.stop()
            if failure is not None:
                print(f"--- {agent.name}\n" + agent.log()[-4000:])
        super().__exit__(failure, *rest)

    def found(self):
        """The first member founds, then all others join at once with the printed command."""
        first, *rest = self.members
        first.up("--secure")
        token = re.search(r"decreed --join (\S+)", first.log()).group(1)
        for m in rest:
            m.start("--join", token)
        for m in rest:
            until(LIMIT_S, f"{m.name} votes", lambda m=m: "ready name=" in m.log())
        return self.members

    def newcomer(self, name):
        self.members.append(self.member(self, name))
        return self.members[-1]

    def forge(self, member, name):
        """Signs a certificate for a new key with the CA on a member's disk. Returns a directory."""
        path = os.path.join(self.folder, f"forged-{name}")
        os.mkdir(path)
        shutil.copy(member.file("ca.crt"), path)
        with open(f"{path}/ca.key", "w", encoding="ascii") as f:
            f.write(re.search(r"-----BEGIN PRIVATE[^\0]*", read(member.file("authority"))).group())
        openssl("req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                f"/CN={name}", "-CA", f"{path}/ca.crt", "-CAkey", f"{path}/ca.key", "-keyout",
                f"{path}/own.key", "-out", f"{path}/own.crt")
        return path


LONG_PREFIXES = ",".join(f"/{i}{'x' * 1000}/" for i in range(30))  # 180 KB in a role


def trust(member):
    member.client_tls = ssl.create_default_context(cafile=member.file("ca.crt"))
    member.client_tls.load_cert_chain(member.file("own.crt"), member.file("own.key"))
    return member
