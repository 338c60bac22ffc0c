"""Members of a cluster as real processes, for all tests and measurements written in Python.

    with Cluster(3, ["--snapshot-count=100"]) as cluster:
        leader = cluster.start()
        with leader.client() as client:
            client.put("/a", "1")
        leader.kill9()
        until(10, "another member leads", cluster.leader)

Members run on free ports of the loopback address. They keep their ports and data over stop and
start. The end of the context stops them, checks their exit codes and removes the data; after a
failure it prints the end of their logs. DECREE_BIN names the directory of the programs (default:
build/test/bin).

A test waits for events with until(), never for time.
"""

import base64
import contextlib
import http.client
import itertools
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time


TOP = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", "..", ".."))

# With this variable, `decree apply` takes itself for a job. A test that plays a job sets it again.
os.environ.pop("CI", None)


def program(name):
    """The path of a program of the build under test."""
    build = os.environ.get("DECREE_BIN") or os.path.join(TOP, "build", "test", "bin")
    return os.path.join(build, name)


def environment(**more):
    """The environment without the variables by which decreed, decree and etcd take their
    options."""
    kept = {k: v for k, v in os.environ.items() if not k.startswith(("DECREE_", "ETCD", "XDG_CONFIG_HOME"))}
    return {**kept, **more}


# Below the ports that the kernel gives to outgoing connections: such a connection could take the
# port of a member that is not running yet.
PORTS, PORT_BLOCK = range(10000, 30000), 100


def own_ports():
    """Yields ports that no other test uses, not even while their member is down. An abstract socket
    reserves each block of ports until this process ends."""
    blocks = PORTS[::PORT_BLOCK]
    with contextlib.ExitStack() as claims:
        own = []
        for first in random.SystemRandom().sample(blocks, len(blocks)):
            claim = claims.enter_context(socket.socket(socket.AF_UNIX))
            with contextlib.suppress(OSError):
                claim.bind(f"\0decree-test-ports-{first}")
                own += range(first, first + PORT_BLOCK)
                yield from own[-PORT_BLOCK:]
        yield from itertools.cycle(own)


OWN_PORTS, OWN_PORTS_LOCK = own_ports(), threading.Lock()


def free_ports(n):
    ports = []
    for _ in PORTS:
        if len(ports) == n:
            return ports
        with OWN_PORTS_LOCK, socket.socket() as s, contextlib.suppress(OSError):
            s.bind(("", port := next(OWN_PORTS)))
            ports.append(port)
    raise OSError(f"fewer than {n} ports are free in {PORTS}")


def until(limit_s, what, probe, every_s=0.02):
    """Calls probe until its result is true, and returns it. Fails with the text `what` after
    limit_s."""
    deadline = time.monotonic() + limit_s
    while True:
        result = probe()
        if result:
            return result
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {limit_s} s: {what}")
        time.sleep(every_s)


def end_process(process, number=signal.SIGTERM, limit_s=30):
    """Sends the signal; kills the process after limit_s. Returns its exit code."""
    process.send_signal(number)
    try:
        return process.wait(limit_s)
    except subprocess.TimeoutExpired:
        process.kill()
        return process.wait()


def rss_mb(pid):
    """The resident memory of a process in MB."""
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return int(next(line for line in f if line.startswith("VmRSS")).split()[1]) * 1024 / 1e6


def decree(*words, endpoints="", **more):
    """Runs the command line. Returns its exit code and output (subprocess.CompletedProcess)."""
    env = environment(DECREE_ENDPOINTS=endpoints) if endpoints else environment()
    return subprocess.run([program("decree"), *words],
                          **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE,
                             "stderr": subprocess.PIPE, "text": True, "timeout": 60, "env": env,
                             **more},
                          check=False)


def etcdctl(endpoints, *words, **more):
    """The same for Debian's etcdctl."""
    return subprocess.run(["etcdctl", "--endpoints", endpoints, *words], capture_output=True,
                          **{"text": True, "timeout": 60, **more}, check=False,
                          env=environment(ETCDCTL_API="3"))


def b64(value):
    return base64.b64encode(value.encode() if isinstance(value, str) else value).decode()


def unb64(text):
    return base64.b64decode(text)


class Refused(Exception):
    """The server answered with an error."""

    def __init__(self, status, body):
        super().__init__(f"HTTP {status}: {body}")
        self.status, self.body = status, body


# What a call raises when it did not succeed. After all but Refused it may still take effect.
NO_ANSWER = (OSError, http.client.HTTPException, Refused)


def connect(host, port, timeout_s, tls):
    if tls:
        return http.client.HTTPSConnection(host, port, timeout=timeout_s, context=tls)
    return http.client.HTTPConnection(host, port, timeout=timeout_s)


class Client:
    """A JSON client with a single connection to a single member, and without retries."""

    def __init__(self, port, timeout_s=10, host="127.0.0.1", tls=None):
        self.host, self.port, self.timeout_s, self.connection = host, port, timeout_s, None
        self.tls, self.headers = tls, {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def call(self, path, body):
        """Returns the reply, or raises one of NO_ANSWER."""
        if self.connection is None:
            self.connection = connect(self.host, self.port, self.timeout_s, self.tls)
        try:
            self.connection.request("POST", path, json.dumps(body),
                                    {"Content-Type": "application/json", **self.headers})
            response = self.connection.getresponse()
            text = response.read()
        except (OSError, http.client.HTTPException):
            self.close()
            raise
        if response.status != 200:
            raise Refused(response.status, text.decode(errors="replace"))
        return json.loads(text)

    def put(self, key, value, **more):
        return self.call("/v3/kv/put", {"key": b64(key), "value": b64(value), **more})

    def range(self, key, end=None, **more):
        body = {"key": b64(key), **more}
        if end is not None:
            body["range_end"] = b64(end)
        return self.call("/v3/kv/range", body)

    def status(self):
        return self.call("/v3/maintenance/status", {})

    def close(self):
        if self.connection is not None:
            self.connection.close()
            self.connection = None


class Member:
    """A member of a cluster: decreed without its agent. Other servers override command()."""

    exit_codes = (0,)  # after SIGTERM
    client_tls = None  # an ssl.SSLContext for client() and metrics()

    def __init__(self, cluster, name, client_port=None, peer_port=None):
        ports = free_ports(2)
        self.cluster, self.name = cluster, name
        self.client_port, self.peer_port = client_port or ports[0], peer_port or ports[1]
        self.data_dir = os.path.join(cluster.folder, name)
        self.log_path = os.path.join(cluster.folder, name + ".log")
        self.process = None
        self.host, self.prefix = "127.0.0.1", []  # prefix: words that run a command on the host

    @property
    def url(self):
        return f"http://{self.host}:{self.client_port}"

    @property
    def peer_url(self):
        return f"http://{self.host}:{self.peer_port}"

    @property
    def pid(self):
        return self.process.pid

    def command(self):
        return [program("decreed"), "--role=store"]

    def arguments(self):
        return [*self.prefix, *self.command(), "--name", self.name, "--data-dir", self.data_dir,
                "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
                "--listen-peer-urls", self.peer_url, "--initial-advertise-peer-urls", self.peer_url,
                "--initial-cluster",
                ",".join(f"{m.name}={m.peer_url}" for m in self.cluster.members),
                *self.cluster.options]

    # ---- the process ----

    def start(self, *more, arguments=None, **env):
        """more: further arguments; env: variables of its environment."""
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([*(arguments or self.arguments()), *more],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            env=environment(**env))

    def kill9(self):
        if self.process is not None:
            self.process.kill()
            self.wait_end()

    def stop(self):
        """Ends it with SIGTERM. Returns its exit code, or None when it did not run."""
        if self.process is None:
            return None
        code, self.process = end_process(self.process), None
        return code

    def wait_end(self, limit_s=20):
        """Waits until it ends by itself. Returns its exit code."""
        code, self.process = self.process.wait(limit_s), None
        return code

    def has_ended(self):
        return self.process is None or self.process.poll() is not None

    def log(self):
        with open(self.log_path, encoding="utf-8", errors="replace") as f:
            return f.read()

    # ---- its clients ----

    def client(self, timeout_s=10):
        return Client(self.client_port, timeout_s, self.host, self.client_tls)

    def call(self, path, body, timeout_s=10):
        """One call on a connection of its own. Returns the reply, or raises one of NO_ANSWER."""
        with self.client(timeout_s) as client:
            return client.call(path, body)

    def ask(self, path, body, timeout_s=2):
        """The same, but returns None instead of raising."""
        with contextlib.suppress(*NO_ANSWER):
            return self.call(path, body, timeout_s)
        return None

    def serves(self):
        """Does it answer a linearizable read?"""
        return self.ask("/v3/kv/range", {"key": b64("ready")}) is not None

    def contents(self, limit_s=20, **more):
        """All keys, by a linearizable read: the member answers when it has caught up."""
        everything = {"key": b64("\0"), "range_end": b64("\0"), **more}
        return until(limit_s, f"{self.name} serves a linearizable read",
                     lambda: self.ask("/v3/kv/range", everything, 20), 0.002)

    def leads(self):
        status = self.process and self.ask("/v3/maintenance/status", {})
        return bool(status) and status.get("leader", "0") == status["header"]["member_id"]

    def metrics(self):
        """The numbers of /metrics by name, labels included."""
        connection = connect(self.host, self.client_port, 30, self.client_tls)
        with contextlib.closing(connection):
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        return {name: float(value) for name, value in
                (line.rsplit(" ", 1) for line in lines if line and not line.startswith("#"))}


class EtcdMember(Member):
    """Debian's etcd in the same place."""

    exit_codes = (0, -signal.SIGTERM)

    def command(self):
        return ["etcd", "--logger=zap", "--log-level=error"]


class Cluster:
    """n members with the same options. Use it as a context."""

    def __init__(self, n=1, options=(), parent=None, member=Member):
        self.options = list(options)
        self.folder = tempfile.mkdtemp(prefix="decree-it-", dir=parent)
        ports = free_ports(2 * n)
        self.members = [member(self, f"m{i + 1}", *ports[2 * i:2 * i + 2]) for i in range(n)]

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        wrong = {m.name: code for m in self.members if (code := m.stop()) not in (None, *m.exit_codes)}
        for m in self.members:
            if m.name in wrong:  # a sanitizer's report is long
                print(f"--- {m.name}\n" + m.log()[-20000:])
            elif failure is not None and os.path.exists(m.log_path):
                print(f"--- {m.name}\n" + m.log()[-4000:])
        shutil.rmtree(self.folder, ignore_errors=True)
        assert failure is not None or not wrong, f"members did not end cleanly: {wrong}"

    def start(self, limit_s=20):
        """Starts the members that do not run. Returns the leader."""
        for m in self.members:
            if m.process is None:
                m.start()
        return self.wait_leader(limit_s)

    def leader(self):
        return next((m for m in self.members if m.leads()), None)

    def wait_leader(self, limit_s=20):
        return until(limit_s, "a leader", self.leader)

    def wait_published(self, limit_s=20):
        """Waits until the member table has the client URLs of all members."""
        def published():
            table = self.members[0].ask("/v3/cluster/member/list", {})
            return table and all(m.get("clientURLs") for m in table["members"])
        until(limit_s, "all members have published their client URLs", published)

    def check_equal(self):
        """Fails unless all members hold the same keys. Returns the keys."""
        revision = self.members[0].contents()["header"]["revision"]
        kvs = [m.contents(revision=revision).get("kvs", []) for m in self.members]
        hashes = {m.call("/v3/maintenance/hashkv", {"revision": revision}, 20)["hash"]
                  for m in self.members}
        assert all(k == kvs[0] for k in kvs), f"the members' keys differ at revision {revision}"
        assert len(hashes) == 1, f"the members' hashes differ at revision {revision}: {hashes}"
        return kvs[0]

    def endpoints(self, *but):
        """The client URLs of the running members, except for some."""
        return ",".join(m.url for m in self.members if m.process is not None and m not in but)


@contextlib.contextmanager
def killed_at_end(cluster):
    """The cluster as a context which kills its members and leaves their files. For tests with
    faults, after which a member may be in a state with no other end, and for measurements."""
    try:
        yield cluster
    finally:
        for member in cluster.members:
            member.kill9()
