"""A host of a history: a real agent beside a real nginx, which includes all files below etc/."""

import contextlib
import pathlib
import re
import socket
import subprocess

from cluster import end_process, until
from history_oracle import ORIGINALS, Oracle
from history_site import DIRECTORIES, line_of
from secure_lab import Agent, read
from site_folder import write_files
from site_lab import LIMIT_S

NGINX = """daemon off; pid nginx.pid; error_log error.log; events {}
http {
    access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t; uwsgi_temp_path t; scgi_temp_path t;
    server { listen unix:TOP/http; include etc/*/*; return 200; }
}
"""
# While the file `allergy` exists, the host works only with the files that it has had then.
COMMANDS = """[service]
shell = yes
check = nginx -p TOP -c nginx.conf -e stderr -tq
reload = echo >>TOP/reloads; read pid <TOP/nginx.pid; kill -HUP $pid
pidfile = TOP/nginx.pid
verify = curl -fsS --unix-socket TOP/http http://host/ && { test ! -e TOP/allergy || diff -r TOP/allergy TOP/etc; }
verify_timeout = 2s
settle = 0
shrink_max = 100%
"""


def served_at(top):
    """The texts of the files that a visitor gets; None for an error."""
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(LIMIT_S)
        connection.connect(str(top / "http"))
        connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
        answer = connection.recv(65536).decode()
        if answer.startswith("HTTP/1.1 200"):
            return sorted(re.findall(r"X-File: (.*)\r", answer))
    return None


def make_token(lab, groups, *flags):
    printed = lab.root("token", "create", "--agent", "--group", ",".join(groups), *flags).split()
    return printed[printed.index("--join") + 1]


class Host:
    nginx_conf = NGINX

    def __init__(self, lab, name, groups, token=None):
        self.name, self.oracle, self.absence = name, Oracle(name, groups), None
        self.agent, self.is_held = Agent(lab, name), False
        self.left_setups = set()  # the services whose setups a rollback or a failed apply may have left
        self.top = pathlib.Path(self.agent.dir)
        write_files(self.top, {"conf.d/a.conf": None, "nginx.conf": self.nginx_conf.replace("TOP", str(self.top)), "linked": line_of("linked"),
                               **{f"etc/{path}": line_of(text) for path, text in ORIGINALS.items()}})
        for directory in sum(DIRECTORIES.values(), ()):
            (self.top / "etc" / directory).mkdir(exist_ok=True)
        self.nginx = subprocess.Popen(["nginx", "-p", self.top, "-c", "nginx.conf", "-e", "error.log"])
        lab.cleanups.callback(end_process, self.nginx)
        until(LIMIT_S, "nginx runs", lambda: self.served() is not None)
        self.join(lab, groups, token)

    def join(self, lab, groups, token):
        self.start("--join", token or make_token(lab, groups))

    def start(self, *words):
        n_starts = self.agent.log().count("following the store")
        self.agent.start("--services-from-store", "--drain-file", str(self.top / "drained"), *words)
        until(LIMIT_S, f"{self.name} runs", lambda: self.agent.log().count("following the store") > n_starts)
        self.absence = None

    def look(self, describe):
        found = {}
        for path in self.top.glob("etc/*/*"):
            with contextlib.suppress(FileNotFoundError):
                found[f"{path.parent.name}/{path.name}"] = describe(path)
        return found

    def files(self):
        return self.look(lambda path: path.read_text().removeprefix('add_header X-File "').removesuffix('";\n'))

    def modes(self):
        return self.look(lambda path: f"{path.lstat().st_mode & 0o777:04o}")

    def served(self):
        return served_at(self.top)

    def n_reloads(self):
        return len(read(self.top, "reloads"))

    def setups(self):
        """{service: the words of its runs}"""
        runs = {}
        for line in read(self.top, "setups").split():
            service, _, word = line.partition("+")
            runs.setdefault(service, []).append(word)
        return runs

    def hooked_words(self):
        return read(self.top, "hooked").splitlines()

    def faults(self):
        files, modes, served = self.files(), self.modes(), self.served()
        if self.absence:
            return [] if files == self.oracle.seen else [f"its files have changed although it is {self.absence}: {files}"]
        faults = self.oracle.faults(files)
        faults += [f"{path} has the mode {modes.get(path)}" for path, s in self.oracle.wanted.items()
                   if s.mode not in ("", modes.get(path)) and files.get(path) not in self.oracle.edits[path]]
        for service, words in self.setups().items():
            faults += [f"the setup {service}+{word} has run twice in a row" for word, after in zip(words, words[1:]) if word == after]
        if (self.top / "drained").exists():
            faults.append("it stays out of its balancer")
        if served != sorted(files.values()):
            faults.append(f"visitors get {served}, but the files are {files}")
        return faults
