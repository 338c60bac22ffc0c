"""The lab of site_lab.py on real etcd, with default limits. Without TLS root has a password, and with TLS a certificate."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import unittest
from unittest import mock

from certificates import Authority
from cluster import TOP, Cluster, EtcdMember, decree, environment, etcdctl, until
from secure_lab import Agent, Lab, read
from site_lab import LIMIT_S, SiteLab

ROOT = "--user", "root:sesame"
DENIED = 4


def use_etcd_3_5():
    """Within this context, the etcd of Debian 13 is first on the PATH. The first call downloads it."""
    done = subprocess.run([f"{TOP}/tests/bench/unpack-etcd"], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise unittest.SkipTest(f"needs etcd 3.5 from tests/bench/unpack-etcd: {done.stderr[-200:]}")
    return mock.patch.dict(os.environ, PATH=f"{done.stdout.strip()}:{os.environ['PATH']}")


class TlsMember(EtcdMember):
    @property
    def url(self):
        return f"https://{self.host}:{self.client_port}"

    @property
    def peer_url(self):
        return f"https://{self.host}:{self.peer_port}"

    def arguments(self):
        files = {"cert-file": "member.crt", "key-file": "member.key", "trusted-ca-file": "ca.crt"}
        return [*super().arguments(), "--client-cert-auth", "--peer-client-cert-auth",
                *(f"--{side}{flag}={self.cluster.folder}/{name}" for side in ("", "peer-") for flag, name in files.items())]


class Operator:
    """In the place of the member on which root types. The command knows all endpoints."""

    def __init__(self, lab):
        self.lab, self.url = lab, ",".join(member.url for member in lab.members)
        self.login = ROOT

    def attempt(self, *words, **more):
        return decree(*self.login, *words, endpoints=self.url, **more)

    def root(self, *words):
        done = self.attempt(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout


class EtcdLab(SiteLab):
    """up_to: the last step of the guide that is done: "etcd", "auth" or "site"."""

    def __init__(self, n=1, options=(), has_tls=False, up_to="site"):
        Lab.__init__(self, n, ["--bcrypt-cost=4", *options], TlsMember if has_tls else EtcdMember)
        self.ca, self.up_to = Authority(self.folder, "ca") if has_tls else None, up_to

    def __enter__(self):
        self.cleanups = contextlib.ExitStack()
        self.store = Operator(self)
        self.root, self.site = self.store.root, pathlib.Path(self.folder, "site")
        self.write_first_site()
        try:
            self.prepare()
        except BaseException as failure:
            Cluster.__exit__(self, failure)
            raise
        return self

    def prepare(self):
        if self.ca:
            self.ca.issue("member", "IP:127.0.0.1")
            self.store.login = self.certificate("root")
        for member in self.members:
            member.start()
        self.await_service()
        if self.up_to != "etcd":
            self.run("auth", "enable", stdin=None, input="sesame\n")
        if self.up_to == "site":
            self.root("site", "enable", "--yes")

    def certificate(self, user):
        """The flags of a command or an agent."""
        path = self.ca.issue(user, "DNS:client")
        return "--cacert", f"{self.ca.path}.crt", "--cert", f"{path}.crt", "--key", f"{path}.key"

    def await_service(self):
        def serves(member):
            return decree(*self.store.login, "get", "/", "--timeout=2s", endpoints=member.url).returncode in (0, 1)
        until(LIMIT_S, "the members serve", lambda: all(serves(m) for m in self.members if m.process), 0.1)

    def leader(self):
        """With TLS, etcd's JSON gateway takes no certificate, so etcdctl asks."""
        rows = json.loads(etcdctl(self.endpoints(), *self.store.login, "endpoint", "status", "-w", "json").stdout or "[]")
        leading = {row["Endpoint"] for row in rows if row["Status"].get("leader") == row["Status"]["header"]["member_id"]}
        return next((member for member in self.members if member.url in leading), None)

    def compact(self):
        self.root("compact", str(json.loads(self.root("put", "/elsewhere", "", "-o", "json"))["header"]["revision"]))

    def command_environment(self):
        return environment(DECREE_ENDPOINTS=self.store.url)

    def start_apply(self, *words, **more):
        return super().start_apply(*self.store.login, *words, **more)

    def admit(self, agent, groups):
        """Returns the flags with which the agent logs in."""
        if self.ca:
            self.root("hosts", "add", agent.name, "--no-password")
            login = self.certificate(f"host:{agent.name}")
        else:
            password = pathlib.Path(agent.dir, "password")
            password.write_text(self.root("hosts", "add", agent.name))
            login = "--username", f"host:{agent.name}", "--password-file", password
        for group in groups:
            self.root("group", "add", group, agent.name)
        return "--endpoints", self.store.url, *login

    def join(self, *names, groups="web", allows=("--services-from-store",)):
        agents = [Agent(self, name) for name in names]
        for agent in agents:
            shutil.rmtree(f"{agent.dir}/conf.d")
            agent.start(*self.admit(agent, groups.split(",")), *allows)
        self.await_reports(names)
        return agents


@unittest.skipUnless(shutil.which("etcd"), "needs etcd-server")
class EtcdCase(unittest.TestCase):
    def begin(self, **options):
        if os.environ.get("DECREE_TEST_ETCD") == "3.5":
            self.enterContext(use_etcd_3_5())
        self.lab = self.enterContext(EtcdLab(**options))
        return self.lab

    def add_user(self, name, *permission):
        for words in (("user", "add", f"{name}:pw"), ("role", "add", name), ("role", "grant-permission", name, *permission),
                      ("user", "grant-role", name, name)):
            self.lab.root(*words)
        return "--user", f"{name}:pw"

    def login_of(self, agent):
        """Flags for etcdctl, since the name has a colon."""
        return "--user", f"host:{agent.name}", "--password", read(agent.dir, "password").strip()

    def state(self):
        """Changes with any write, and with any new role."""
        return json.loads(self.lab.store.attempt("get", "/", "-o", "json").stdout)["header"]["revision"], self.lab.root("role", "list")

    def keep_login(self):
        """Returns the environment of the commands that use it."""
        kept = self.lab.command_environment() | {"HOME": self.lab.folder}
        self.assertEqual(decree("login", "root:sesame", env=kept).returncode, 0)
        return kept

    def set_value(self, text):
        self.lab.write({"values.yaml": f"web:\n  a: {text}\n"})
