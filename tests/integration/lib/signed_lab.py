"""A signed site on two hosts, its signers, and a store that root abuses."""

import base64
import contextlib
import http.server
import json
import os
import pathlib
import pty
import re
import shutil
import ssl
import subprocess
import threading

from cluster import environment, program, until
from secure_lab import Agent, read
from site_lab import LIMIT_S, SiteLab

SITE_KEYS = b"_decree/site/"
TEMPLATE = '{{getv "/web/a"}} {{getv "/web/own" "-"}} {{range gets "/web/up/*"}}[{{.Value}}]{{end}}\n'


def make_key(path, *options):
    """Returns the public key, whose comment is the name of the file."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", os.path.basename(path), "-f", path, *options], check=True)
    return pathlib.Path(f"{path}.pub").read_text()


@contextlib.contextmanager
def typed(answers):
    """Gives a terminal with these answers typed ahead, such as "yyn"."""
    ours, theirs = pty.openpty()
    with open(ours, "wb", buffering=0) as keyboard, open(theirs, "rb") as terminal:
        keyboard.write("".join(f"{answer}\n" for answer in answers).encode())
        yield terminal


def at_terminal(words, variables, answers):
    with typed(answers) as terminal:
        return subprocess.run([program("decree"), *words], stdin=terminal, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=variables, text=True, timeout=LIMIT_S, check=False)


def encode(data):
    return base64.b64encode(data).decode()


class SignedLab(SiteLab):
    """Commands sign with the key of `signer`, or with no key."""

    def __init__(self, cluster="production", keys=None):
        super().__init__()
        self.cluster, self.keys, self.signer, self.n_backends = cluster, keys, "ann", 0

    def __enter__(self):
        super().__enter__()
        self.home = pathlib.Path(self.folder, "home")
        self.keys = self.keys or pathlib.Path(self.folder)
        self.home.mkdir()
        self.root("site", "cluster", self.cluster)
        self.root("put", "/web/up/x", "b0")
        self.write({"site.conf": f"clusters = {self.cluster}\n", "hosts/h1.yaml": "web:\n  own: mine\n",
                    "web/conf.d/app.conf": self.service("app", more="live = /web/up"), "web/templates/app": TEMPLATE})
        return self

    def begin(self, *signers):
        self.join("h1", "h2")
        self.set_signers(*signers or ("ann", "bob"))
        self.apply()
        return self

    def public_key(self, name):
        path = self.keys / f"{name}.pub"
        return path.read_text() if path.exists() else make_key(self.keys / name)

    def set_signers(self, *names):
        self.write({"signers": "".join(map(self.public_key, names))})

    def set_value(self, text):
        self.write({"values.yaml": f"web:\n  a: {text}\n"})

    def environment(self, signer, **more):
        if signer and self.public_key(signer):
            more = {"DECREE_SIGNING_KEY": (self.keys / signer).read_text(), **more}
        return environment(**{"DECREE_ENDPOINTS": f"unix://{self.store.data_dir}/agent.sock", "HOME": str(self.home),
                              "SSH_AUTH_SOCK": "", **more})

    def run(self, *words, by="", variables=None, **more):
        signer = self.signer if by == "" else by
        return super().run(*words, **{"env": self.environment(signer, **variables or {}), **more})

    def start_apply(self, *words, **more):
        return super().start_apply(*words, **{"env": self.environment(self.signer), **more})

    def force(self, **more):
        """Writes the directory without asking any host. The hosts hold it back."""
        return self.apply("--overwrite", "--write-first", "--no-plan", code=6, **more)

    def type_into(self, answers, *words, **variables):
        """Applies at a terminal, and answers each prompt. Returns the output."""
        ours, theirs = pty.openpty()
        name, told = os.ttyname(theirs), b""
        process = self.start_apply(*words, stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True,
                                   preexec_fn=lambda: os.close(os.open(name, os.O_RDWR)), env=self.environment(None, **variables))
        os.close(theirs)
        self.cleanups.callback(os.close, ours)
        for prompt, answer in answers:
            before = len(told)
            while prompt not in told[before:]:
                told += os.read(ours, 4096)
            os.write(ours, answer + b"\n")
        assert process.wait(LIMIT_S) == 0, told
        return told.decode()

    def answer(self, answers, *words, code=0):
        done = at_terminal(words, self.environment(self.signer), answers)
        assert (done.returncode, done.stdout.count("[y/N]")) == (code, len(answers)), done.stdout
        return done.stdout

    # ---- the hosts ----

    def pinned_names(self):
        return [sorted(re.findall(r"(?m)^signer \S+ (.*)", read(agent.dir, "state/pin"))) for agent in self.agents]

    def join_with(self, name, token):
        agent = Agent(self, name)
        shutil.rmtree(f"{agent.dir}/conf.d")
        agent.start("--services-from-store", "--join", token)

    def hosts(self):
        return {host["host"]: host for host in json.loads(self.store.attempt("hosts", "-o", "json").stdout)["hosts"]}

    def await_pins(self, *verdicts):
        until(LIMIT_S, f"the pins say {verdicts}", lambda: tuple(h.get("pin") for h in self.hosts().values()) == verdicts, 0.1)

    def await_ok(self):
        until(LIMIT_S, "all hosts are ok", lambda: all(h["state"] == "ok" for h in self.hosts().values()), 0.1)

    def pin(self, agent, *words, **more):
        """With the certificate of the host, as root there."""
        settings = pathlib.Path(agent.dir, "decree.conf")
        settings.write_text(f"role = agent\nstate-dir = {agent.dir}/state\n")
        return self.run("pin", *words, env=environment(DECREE_CONFIG_FILE=str(settings), HOME=str(self.home)), **more)

    def expect(self, value):
        """A new backend reaches all hosts, so they have seen all earlier writes. They have this value then."""
        self.n_backends += 1
        backend = f"b{self.n_backends}"
        self.root("put", "/web/up/x", backend)
        until(LIMIT_S, f"the backend {backend} flows", lambda: all(f"[{backend}]" in file for file in self.files()))
        wanted = [f"{value} {'mine' if agent.name == 'h1' else '-'} [{backend}]" for agent in self.agents]
        assert self.files() == wanted, self.files()

    # ---- the store ----

    def dump(self, prefix=b"", revision=0):
        reply = self.store.call("/v3/kv/range", {"key": encode(prefix or b"\0"), "range_end": encode(prefix + b"\xff"), "revision": revision})
        return {base64.b64decode(kv["key"]): base64.b64decode(kv.get("value", "")) for kv in reply.get("kvs", [])}

    def forge_keys(self, keys, **more):
        """Writes them with a notice, in a single transaction. None deletes a key. Returns the revision."""
        operations = [{"request_delete_range": {"key": encode(key)}} if value is None else
                      {"request_put": {"key": encode(key), "value": encode(value), **more}}
                      for key, value in {**keys, b"/_group/web/.notice": b"forged"}.items()]
        return int(self.store.call("/v3/kv/txn", {"success": operations})["header"]["revision"])

    def pose_as_member(self, reply):
        """With the member's key, gives this reply to each request. Returns the port."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                body = json.dumps(reply).encode()
                self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(f"{self.store.data_dir}/credentials/own.crt", f"{self.store.data_dir}/credentials/own.key")
        server = self.cleanups.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        self.cleanups.callback(server.shutdown)
        return server.server_port

    def version_keys(self):
        """All keys of the current version, but for the unsigned serial, which would give a replay away."""
        keys = self.dump(SITE_KEYS + b"groups/") | self.dump(b"/")
        return {key: value for key, value in keys.items() if not key.endswith((b"/serial", b"/up/x"))}

    def revision(self):
        return int(self.store.call("/v3/kv/range", {"key": encode(b"/")})["header"]["revision"])
