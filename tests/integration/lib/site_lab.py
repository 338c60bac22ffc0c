"""A secured member, a site's directory, and agents that have no file of their own."""

import contextlib
import http.client
import json
import os
import pathlib
import pty
import re
import shutil
import ssl
import subprocess
import threading

from cluster import NO_ANSWER, b64, decree, end_process, environment, program, until
from secure_lab import Agent, Lab, flags, read
from site_folder import write_files

LIMIT_S = 60
REFUSED, TIME_IS_OVER = 6, 7
# A command prints these lines only if it waits for some seconds, so a test that saw them would judge a time.
PROGRESS_LINE = re.compile(r"^(.* \(\d+ of \d+ hosts have the change\)|waiting  .* still runs?)\n", re.MULTILINE)


class SiteLab(Lab):
    def __enter__(self):
        super().__enter__()
        self.cleanups = contextlib.ExitStack()
        self.store = self.found()[0]
        for member in self.members:
            self.connect_to(member)
        self.site = pathlib.Path(self.folder, "site")
        self.root = self.store.root
        self.write_first_site()
        return self

    def __exit__(self, *failure):
        self.cleanups.close()
        super().__exit__(*failure)

    @staticmethod
    def connect_to(member):
        """Lets the test call this member with the member's own certificate."""
        member.client_tls = ssl.create_default_context(cafile=member.file("ca.crt"))
        member.client_tls.load_cert_chain(member.file("own.crt"), member.file("own.key"))

    def service(self, name, keys="/web", more=""):
        """Its check refuses the word "bad", its reload the word "deadly". NAME.seen lists all reloads."""
        file = f"{self.folder}/{{{{.host}}}}/{name}"
        return (f"[service]\nshell = yes\ncheck = test ! -e {file}.broken && ! grep -s bad {file}\n"
                f"reload = cat {file} >>{file}.seen; ! grep deadly {file}\n{more}\n"
                f"[file main]\nsrc = {name}\ndest = {file}\nkeys = {keys}\n")

    def write(self, files):
        write_files(self.site, files)

    def allow_undone_changes(self):
        """An apply may then bring back what a rollback has undone."""
        conf = self.site / "site.conf"
        self.write({"site.conf": (conf.read_text(encoding="utf-8") if conf.exists() else "") + "\nafter_rollback = warning\n"})

    def make_private(self, name="app"):
        """The file of this service may then get a secret."""
        conf = self.site / f"web/conf.d/{name}.conf"
        conf.write_text(conf.read_text(encoding="utf-8") + "mode = 0600\n", encoding="utf-8")

    def write_first_site(self):
        self.write({"values.yaml": "web:\n  a: one\n", "web/conf.d/app.conf": self.service("app"),
                    "web/templates/app": 'v1 {{getv "/web/a"}}\n'})

    def await_reports(self, names):
        until(LIMIT_S, "the hosts report", lambda: all(
            f'"{name}"' in self.store.attempt("get", "--prefix", "_decree/hosts/").stdout for name in names), 0.1)

    def join(self, *names, groups="web", allows=("--services-from-store",)):
        printed = self.root("token", "create", "--agent", *(("--group", groups) if groups else ())).split()
        agents = [Agent(self, name) for name in names]
        for agent in agents:
            shutil.rmtree(f"{agent.dir}/conf.d")
            if not allows:
                pathlib.Path(agent.dir, "conf.d").mkdir()
            agent.start("--join", printed[printed.index("--join") + 1], *allows)
        self.await_reports(names)
        return agents

    def login(self, name, *roles):
        """Flags of a new user, who may write all keys."""
        self.root("program", "add", name, f"{self.folder}/{name}", "--write", "/")
        self.root("role", "add", f"{name}-all")
        self.root("role", "grant-permission", f"{name}-all", "readwrite", "--prefix", "")
        for role in (f"{name}-all", *roles):
            self.root("user", "grant-role", name, role)
        return flags(f"{self.folder}/{name}/credentials")

    def last_log_lines(self):
        """A lab that unittest has entered does not hear of a failure, so the failure itself shows the agents' logs."""
        return "".join(f"--- {agent.name}\n{agent.log()[-3000:]}" for agent in self.agents[:5] if os.path.exists(f"{agent.dir}/log"))

    def run(self, *words, code=0, user=None, **more):
        done = decree(*words, *user, endpoints=self.store.url) if user else self.store.attempt(*words, **more)
        codes = code if isinstance(code, tuple) else (code,)
        assert done.returncode in codes, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}{self.last_log_lines()}"
        return PROGRESS_LINE.sub("", done.stdout) + ("" if "json" in words else done.stderr)

    def apply(self, *words, **more):
        return self.run("apply", str(self.site), "--yes", "--wait-timeout=40s", *words, **more)

    def command_environment(self):
        return environment(DECREE_ENDPOINTS=f"unix://{self.store.data_dir}/agent.sock")

    def start_apply(self, *words, **more):
        process = self.cleanups.enter_context(subprocess.Popen(
            [program("decree"), "apply", self.site, *words], **{
                "stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL,
                "env": self.command_environment() | {"TERM": "xterm"}, **more}))
        self.cleanups.callback(end_process, process)
        return process

    def asking(self, *words):
        """Runs an apply up to its question. Returns a function that answers, and gives output and exit code."""
        ours, theirs = pty.openpty()
        process, told = self.start_apply(*words, stdin=theirs, stdout=subprocess.PIPE, stderr=subprocess.STDOUT), b""
        os.close(theirs)
        self.cleanups.callback(os.close, ours)
        while b"[y/N]" not in told:
            told = process.stdout.read1()
            assert told, "it has not asked"
        return lambda answer: os.write(ours, answer) and (process.stdout.read().decode(), process.wait())

    def apply_up_to_gate(self, *words):
        """The first canary has passed, and the command waits for open_gate. Later gates are open."""
        gate = pathlib.Path(self.folder, "gate")
        self.open_gate()
        process = self.start_apply(
            *words, "--yes", "--gate", f"grep -qsx $PPID {gate}.passed && exit; echo $PPID >{gate}.passed; echo $$ >{gate}; "
                                       f"while grep -qsx $$ {gate} && kill -0 $PPID; do sleep 0.05; done")
        until(LIMIT_S, "the gate runs", gate.exists)
        return process

    def open_gate(self):
        pathlib.Path(self.folder, "gate").unlink(missing_ok=True)

    def kill_apply(self, process):
        """Also ends the lease of its plan, as the store would after most of a minute."""
        process.kill()
        process.wait()
        for kv in json.loads(self.store.attempt("get", "_decree/plan/open", "-o", "json").stdout or "{}").get("kvs", []):
            self.store.attempt("lease", "revoke", f"{int(kv['lease']):x}")

    def snapshot(self):
        """Mode, owner and contents of the files that services have made."""
        ret = {}
        for agent in self.agents:
            for path in pathlib.Path(agent.dir).iterdir():
                with contextlib.suppress(FileNotFoundError):
                    if path.is_file() and path.name != "log" and path.suffix not in (".seen", ".log", ".pid"):
                        ret[f"{agent.name}/{path.name}"] = oct(path.stat().st_mode), path.stat().st_uid, path.read_bytes()
        return ret

    def report(self, *words, **more):
        return json.loads(self.apply("-o", "json", *words, **more))

    def versions(self):
        return [v["version"] for v in json.loads(self.root("site", "log", "-o", "json"))["versions"]]

    def compact(self):
        """Drops the whole history. That may have happened already."""
        with contextlib.suppress(*NO_ANSWER):
            revision = self.store.call("/v3/kv/range", {"key": b64("/")})["header"]["revision"]
            self.store.call("/v3/kv/compaction", {"revision": revision})

    @contextlib.contextmanager
    def compacting(self, pause_s=0.05):
        ended = threading.Event()

        def repeat():
            while not ended.wait(pause_s):
                self.compact()
        thread = threading.Thread(target=repeat)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()

    def metrics(self):
        member = self.store
        with contextlib.closing(http.client.HTTPSConnection(member.host, member.client_port, context=member.client_tls)) as connection:
            connection.request("GET", "/metrics")
            return connection.getresponse().read().decode()

    def value(self, key):
        done = self.store.attempt("get", "--raw", key)
        return done.stdout if done.returncode == 0 else None

    def files(self, name="app"):
        return [read(agent.dir, name).strip() for agent in self.agents]
