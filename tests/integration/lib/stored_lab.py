"""The directory of a fixture of stored data: a member, its hosts and a site, as a release has left them.

Records and sites contain absolute paths, and logins contain ports. So each fixture always lies in the
same directory, and has the same ports. A lock keeps two runs of the tests apart."""

import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import subprocess

from cluster import Cluster, EtcdMember, Member, decree, environment, until
from etcd_lab import Operator
from secure_lab import Agent, SecureMember, trust
from site_lab import LIMIT_S, SiteLab

FIXTURES = pathlib.Path(__file__).parents[1] / "stored/fixtures"
PORTS = 9700, 9701  # below the ports of all other tests
SET = "[files set]\neach = /web/set\nsrc = entry\ndest = TOP/{{.name}}\n"
KEPT = "[file kept]\nsrc = app\ndest = TOP/kept\nkeys = /web\n"
ORIGINALS = {"a": "package a", "b": "package b", "kept": "package kept"}
# It stands in for systemd, on a host whose units all work. Its shutdown ends only the command.
SYSTEMCTL = """#!/bin/sh
case $1 in
    show) echo decree reboot --booted ;;
    is-system-running) echo running ;;
    reboot) kill $PPID ;;
esac
"""


class StoredAgent(Agent):
    """Unlike its parent, it writes no service."""

    def __init__(self, lab, name):
        self.name, self.process, self.dir = name, None, os.path.join(lab.folder, name)
        os.makedirs(f"{self.dir}/etc", exist_ok=True)
        lab.agents.append(self)


class StoredLab(SiteLab):
    """name: a release such as "0.5.0", perhaps with the ending "-signed" or "-etcd"."""

    def __init__(self, name):
        self.name, (self.release, _, self.kind) = name, name.partition("-")
        self.folder, self.options, self.agents = f"/tmp/decree-stored-{name}", ["--snapshot-count=20"], []
        self.site, self.fixture = pathlib.Path(self.folder, "site"), FIXTURES / f"{name}.tar.xz"
        self.is_secure = self.has("0.1.0") and self.kind != "etcd"
        member = EtcdMember if self.kind == "etcd" else SecureMember if self.is_secure else Member
        self.members = [member(self, "m1", *PORTS)]

    @staticmethod
    def number(release):
        return tuple(map(int, release.split(".")))

    def has(self, release):
        """Whether the release of this fixture is at least as new."""
        return self.number(self.release) >= self.number(release)

    def __enter__(self):
        self.cleanups, self.lock = contextlib.ExitStack(), open("/tmp/decree-stored.lock", "wb")
        fcntl.flock(self.lock, fcntl.LOCK_EX)
        shutil.rmtree(self.folder, ignore_errors=True)
        os.mkdir(self.folder, 0o700)
        self.store = Operator(self) if self.kind == "etcd" else self.members[0]
        return self

    def __exit__(self, *failure):
        with self.lock:
            super().__exit__(*failure)

    def path(self, *parts):
        return pathlib.Path(self.folder, *parts)

    # ---- the archive ----

    def pack(self, facts):
        self.path("facts.json").write_text(json.dumps(facts))
        subprocess.run(["tar", "--create", "--xz", "--sparse", "--sort=name", "--exclude=log", "--exclude=m1.log", "--exclude=*.sock",
                        "--warning=no-file-ignored", "--file", self.fixture, "-C", self.folder, "."], check=True)

    def unpack(self):
        """Returns what the release has said about its data."""
        subprocess.run(["tar", "--extract", "--file", self.fixture, "-C", self.folder], check=True)
        return json.loads(self.path("facts.json").read_text())

    # ---- programs ----

    def start_store(self, *words):
        member = self.members[0]
        if self.is_secure:
            member.up(*words)
            trust(member)
        else:
            Cluster.start(self)

    def command_environment(self, **more):
        key = self.path("ann")
        endpoint = f"unix://{self.store.data_dir}/agent.sock" if self.is_secure else self.store.url
        signing = {"DECREE_SIGNING_KEY": key.read_text()} if key.exists() else {}
        return environment(**{"DECREE_ENDPOINTS": endpoint, "HOME": self.folder, "SSH_AUTH_SOCK": "", **signing, **more})

    def attempt(self, *words, **more):
        return decree(*getattr(self.store, "login", ()), *words, **{"env": self.command_environment(), **more})

    def start_apply(self, *words, **more):
        return super().start_apply(*getattr(self.store, "login", ()), *words, **more)

    def run(self, *words, code=0, **more):
        done = self.attempt(*words, **more)
        assert done.returncode == code, f"{self.name}: {words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def root(self, *words):
        return self.run(*words)

    def start_agent(self, agent, *words):
        if self.kind == "etcd":
            words += "--endpoints", self.store.url, "--username", f"host:{agent.name}", "--password-file", f"{agent.dir}/password"
        elif not self.is_secure:
            words += "--endpoints", self.store.url
        return agent.start(*words)

    def drain_flags(self, host):
        return "--drain-file", f"{self.folder}/{host}/out"

    def run_reboot(self, host, *words):
        """The command runs on that host, and cannot find the real systemctl."""
        systemctl = self.path("bin/systemctl")
        systemctl.parent.mkdir(exist_ok=True)
        systemctl.write_text(SYSTEMCTL)
        systemctl.chmod(0o755)
        options = self.path("bin/decree.conf")
        options.write_text(f"role = agent\nname = {host}\nstate-dir = {self.folder}/{host}/state\n")
        variables = self.command_environment(PATH=str(systemctl.parent), DECREE_CONFIG_FILE=str(options))
        return self.run("reboot", *words, env=variables)

    def await_text(self, path, text):
        until(LIMIT_S, f"{self.name}: {path} has {text}", lambda: self.path(path).exists() and self.path(path).read_text() == text)

    # ---- the site ----

    def write_site(self, sections, word, **entries):
        """The host h1 has the files of `sections` in its directory etc. Each reload adds a line to etc.reloads."""
        setup = "setup = echo >>TOP.setups\n" if self.has("0.7.0") else ""
        service = (f"[service]\nshell = yes\nreload = echo >>TOP.reloads\nrollout = 1\n{setup}"
                   f"[file base]\nsrc = base\ndest = TOP.base\nkeys = /web\n{sections}")
        self.write({"web/conf.d/app.conf": service.replace("TOP", self.folder + "/{{.host}}/etc"),
                    "values.yaml": f"web: {{a: {word}, flags: [true, 'no'], set: {entries}}}"})

    def apply_with(self, secret, *words):
        self.path("secrets.yaml").write_text(f"web/key: {secret}")
        return self.apply("--secrets", str(self.path("secrets.yaml")), *words)

    def own_files(self, host="h1"):
        return {path.name: path.read_text() for path in self.path(host, "etc").iterdir()}
