"""A host for tests of the agent: a store, a directory of configuration, and a real decreed-agent.

DECREE_TEST_STORE chooses the store: decreed (default) or etcd.
"""

import json
import os
import signal
import socket
import subprocess
import threading
import time

from cluster import Cluster, EtcdMember, Member, end_process, environment, program, unb64, until

STORE = os.environ.get("DECREE_TEST_STORE", "decreed")


class Proxy:
    """A TCP relay. It can cut its connections, or keep them open and silent.

    Unless `grpc` is set, it refuses HTTP/2, as some proxies do. The agent then sends JSON, each
    request on a connection of its own, which `silenced` and `delayed` need."""

    def __init__(self, target_port, grpc=False):
        self.target_port, self.grpc = target_port, grpc
        self.bytes_per_s = None
        self.replaced = b"", b""  # old and new bytes
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.sockets, self.lock = set(), threading.Lock()
        self.refusing, self.silent = False, threading.Event()
        self.silenced = None  # bytes: drop what has these bytes
        self.delayed, self.released = None, threading.Event()  # bytes: what has them waits for the event
        threading.Thread(target=self.accept, daemon=True).start()

    @property
    def url(self):
        return f"http://127.0.0.1:{self.port}"

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.target_port))

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            if self.refusing:
                client.close()
                continue
            try:
                server = self.connect()
            except OSError:
                client.close()
                continue
            with self.lock:
                self.sockets |= {client, server}
            for a, b in ((client, server), (server, client)):
                threading.Thread(target=self.pump, args=(a, b), daemon=True).start()

    def hold(self, data):
        if self.delayed is not None and self.delayed in data:
            self.released.wait()

    def pump(self, source, sink):
        try:
            while data := source.recv(65536):
                if not self.grpc and data.startswith(b"PRI * HTTP/2"):
                    source.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")
                    break
                if self.bytes_per_s:
                    time.sleep(len(data) / self.bytes_per_s)
                self.hold(data)
                muted = self.silenced is not None and self.silenced in data
                if not muted and not self.silent.is_set():
                    sink.sendall(data.replace(*self.replaced))
        except OSError:
            pass
        for s in (source, sink):
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def cut(self):
        """Ends all connections, and refuses new connections until mend()."""
        self.refusing = True
        with self.lock:
            for s in self.sockets:
                try:
                    s.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass
                s.close()
            self.sockets.clear()

    def mend(self):
        self.refusing = False

    def close(self):
        self.released.set()
        self.listener.close()
        self.cut()


class Host:
    """Use it as a context, which ends all processes and removes all files."""

    def __init__(self, store=True, kind=STORE, options=()):
        self.cluster = Cluster(1, options, member=EtcdMember if kind == "etcd" else Member)
        self.folder, self.store = self.cluster.folder, self.cluster.members[0]
        self.conf, self.out, self.state, self.log_path = (
            self.path(name) for name in ("conf", "out", "state", "agent.log"))
        for path in (os.path.join(self.conf, "conf.d"), os.path.join(self.conf, "templates"),
                     self.out):
            os.makedirs(path)
        self.endpoints = self.store.url
        self.agent = self.client = None
        if store:
            self.start_store()

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        code = self.stop()
        if self.client is not None:
            self.client.close()
        if exc[0] is not None or code not in (0, None):
            print(f"--- agent\n{self.log()[-20000:]}")
        self.cluster.__exit__(*exc)
        assert exc[0] is not None or code in (0, None), f"the agent did not end cleanly: {code}"

    # configuration

    def path(self, *parts):
        return os.path.join(self.folder, *parts)

    def dest(self, name="app"):
        return os.path.join(self.out, name)

    def write(self, path, text, mode=0o644):
        path = self.path(path)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        os.chmod(path, mode)
        return path

    def service(self, name="app", template='{{getv "/app/v"}}\n', keys="/app", **more):
        """Configures a service with a single file. `more` holds names of both sections."""
        of_file = {key: more.pop(key) for key in ("prefix", "owner", "group", "mode") if key in more}
        file = dict(src=f"{name}.tmpl", dest=self.dest(name), keys=keys, **of_file)
        sections = {"service": more, f"file {name}": file}
        self.write(f"conf/conf.d/{name}.conf", "".join(
            f"[{section}]\n" + "".join(f"{key} = {value}\n" for key, value in pairs.items())
            for section, pairs in sections.items()))
        self.write(f"conf/templates/{name}.tmpl", template)

    def script(self, name, text):
        return self.write(name, "#!/bin/sh\n" + text, 0o755)

    # processes

    def start_store(self):
        self.cluster.start()
        if self.client is not None:
            self.client.close()
        self.client = self.store.client()

    def arguments(self, *more):
        return [program("decreed-agent"), "--name", "h1", "--endpoints", self.endpoints,
                "--conf-dir", self.conf, "--state-dir", self.state, *more]

    def start(self, *more, before=()):
        """Starts the agent, by the command `before`, and waits until it handles signals."""
        starts = self.log().count("agent starts")
        with open(self.log_path, "ab") as log:
            self.agent = subprocess.Popen([*before, *self.arguments(*more)], stdin=subprocess.DEVNULL,
                                          stdout=log, stderr=log, env=environment())
        until(10, "the agent starts", lambda: self.log().count("agent starts") > starts)

    def begin(self, *args, **more):
        """Adds a service, sets its value to "one", and waits until the agent has written the
        file."""
        self.service(*args, **more)
        self.put("/app/v", "one")
        self.start()
        self.wait_status("ok")

    def run(self, *more):
        """Runs the agent as a command. Returns its exit code, output and error output."""
        done = subprocess.run(self.arguments(*more), stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=60, check=False, env=environment())
        return done.returncode, done.stdout, done.stderr

    def kill9(self):
        self.agent.send_signal(signal.SIGKILL)
        self.agent.wait()
        self.agent = None

    def stop(self):
        """Ends the agent with SIGTERM. Returns its exit code, or None when it did not run."""
        if self.agent is None:
            return None
        code, self.agent = end_process(self.agent), None
        return code

    def hup(self):
        self.agent.send_signal(signal.SIGHUP)

    # results

    def put(self, key, value):
        """Returns the revision. It cannot be foreseen, since the agent writes keys too."""
        return int(self.client.put(key, value)["header"]["revision"])

    def log(self):
        try:
            with open(self.log_path, encoding="utf-8", errors="replace") as f:
                return f.read()
        except FileNotFoundError:
            return ""

    def read(self, path):
        try:
            with open(self.path(path), encoding="utf-8") as f:
                return f.read()
        except FileNotFoundError:
            return None

    def status(self, name="app"):
        """The service in the record of this host; empty while no agent lives."""
        alive = self.client.range("_decree/alive/h1").get("kvs")
        kvs = self.client.range("_decree/hosts/h1").get("kvs", [])
        lines = unb64(kvs[0]["value"]).splitlines()[1:] if alive and kvs else []
        return next((s for s in map(json.loads, lines) if s["service"] == name), {})

    def wait_file(self, text, name="app", limit_s=10):
        until(limit_s, f"{name} is {text!r}", lambda: self.read(f"out/{name}") == text)

    def wait_status(self, state, name="app", limit_s=10, also=lambda s: True):
        def there():
            s = self.status(name)
            return s if s.get("state") == state and also(s) else None
        return until(limit_s, f"status of {name} is {state}", there)

    def wait_applied(self, revision, limit_s=10):
        """Waits until the reload for this revision has ended. A file changes before its reload."""
        return self.wait_status("ok", limit_s=limit_s, also=lambda s: s["rendered_revision"] >= revision)

    def wait_log(self, text, limit_s=10):
        until(limit_s, f"the log says {text!r}", lambda: text in self.log())
