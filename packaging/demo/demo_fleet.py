"""Three hosts on this machine, each with a member of the store, an agent and a real nginx.

All files are in one temporary directory, and all ports are on loopback. The store has TLS and
authentication, since whoever may apply a site can run commands as the user of the demo.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import time
from collections.abc import Callable, Iterator

SITE = pathlib.Path(__file__).resolve().with_name("site")
ADDRESSES = {"web1": "127.0.0.1", "web2": "127.0.0.2", "web3": "127.0.0.3"}
LIMIT_S = 60


class Failed(Exception):
    """A step was not seen to work."""


def until(what: str, probe: Callable[[], object]) -> None:
    deadline = time.monotonic() + LIMIT_S
    while not probe():
        if time.monotonic() > deadline:
            raise Failed(f"not seen within {LIMIT_S} s: {what}")
        time.sleep(0.05)


def stop(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    try:
        process.wait(15)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


def make_folder() -> pathlib.Path:
    """The path must be short and plain, since it is part of tables, commands and nginx.conf."""
    for number in range(1, 1000):
        folder = pathlib.Path(f"/tmp/demo{number}")
        with contextlib.suppress(FileExistsError):
            folder.mkdir(0o700)
            return folder
    raise Failed("/tmp/demo1 to /tmp/demo999 exist; remove one of them")


class Host:
    decreed: subprocess.Popen[bytes]

    def __init__(self, fleet: "Fleet", name: str) -> None:
        self.fleet, self.name, self.address = fleet, name, ADDRESSES[name]
        self.url, self.peer_url = (f"https://127.0.0.1:{fleet.reserve_port()}" for _ in range(2))
        self.folder = fleet.folder / name
        self.folder.mkdir(0o700)
        self.log = self.folder / "log"

    def login(self) -> dict[str, str]:
        """The member's own certificate, which the store takes for the user root."""
        files = {"DECREE_CACERT": "ca.crt", "DECREE_CERT": "own.crt", "DECREE_KEY": "own.key"}
        return {variable: f"{self.folder}/data/credentials/{name}" for variable, name in files.items()}

    def start(self, *command: str, **variables: str) -> subprocess.Popen[bytes]:
        with self.log.open("ab") as log:
            process = subprocess.Popen(command, env={**self.fleet.environment, **variables}, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, start_new_session=True)
        self.fleet.cleanups.callback(stop, process)
        return process

    def start_nginx(self) -> None:
        (self.folder / "nginx.conf").write_text(f"pid {self.folder}/pid;\nevents {{}}\n")
        self.start("nginx", "-p", str(self.folder), "-c", "nginx.conf", "-e", "error.log", "-g", "daemon off;")
        until(f"nginx runs on {self.name}", (self.folder / "pid").exists)

    def start_decreed(self, **variables: str) -> None:
        options = self.folder / "decree.conf"
        options.write_text(f"name = {self.name}\nsecure = yes\nservices-from-store = yes\n"
                           f"data-dir = {self.folder}/data\nconf-dir = {self.folder}\n"
                           f"listen-client-urls = {self.url}\nlisten-peer-urls = {self.peer_url}\n")
        self.decreed = self.start("decreed", "--config-file", str(options), **variables)

    def kill_decreed(self) -> None:
        self.decreed.kill()
        self.decreed.wait()

    def visit(self) -> str:
        """The page that a visitor of nginx gets, or nothing."""
        with contextlib.closing(http.client.HTTPConnection(self.address, self.fleet.port, timeout=5)) as connection:
            try:
                connection.request("GET", "/")
                return connection.getresponse().read().decode().strip()
            except (OSError, http.client.HTTPException):
                return ""


class Fleet:
    def __init__(self, programs: str, cleanups: contextlib.ExitStack) -> None:
        self.programs, self.cleanups = os.path.abspath(programs), cleanups
        self.folder = make_folder()
        cleanups.callback(shutil.rmtree, self.folder)
        self.environment = {"PATH": f"{self.programs}:{os.environ['PATH']}:/usr/sbin", "HOME": str(self.folder)}
        self.hosts = [Host(self, name) for name in ADDRESSES]
        self.port, self.taken_port = self.choose_ports()

    def reserve_port(self) -> int:
        """The kernel gives a bound port to no other socket, but a server with SO_REUSEADDR can listen on it."""
        reservation = self.cleanups.enter_context(socket.socket())
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind(("127.0.0.1", 0))
        return int(reservation.getsockname()[1])

    def choose_ports(self) -> tuple[int, int]:
        """Two ports for nginx. The second is in use on the last host, which also keeps a second demo away."""
        for port in range(8080, 9080, 2):
            with contextlib.suppress(OSError), contextlib.ExitStack() as claim:
                claim.enter_context(socket.create_server((self.hosts[-1].address, port + 1)))
                for host in self.hosts:
                    socket.create_server((host.address, port)).close()
                for host in self.hosts[:-1]:
                    socket.create_server((host.address, port + 1)).close()
                self.cleanups.enter_context(claim.pop_all())
                return port, port + 1
        raise Failed("no two ports from 8080 to 9079 are free on 127.0.0.1 to 127.0.0.3")

    def login(self) -> dict[str, str]:
        return {"DECREE_ENDPOINTS": ",".join(host.url for host in self.hosts), **self.hosts[0].login()}

    def run(self, *words: str, code: int | None = 0, text: str = "", host: Host | None = None) -> subprocess.CompletedProcess[str]:
        """Runs decree, which must exit with this code unless it is None."""
        login = {"DECREE_ENDPOINTS": host.url, **host.login()} if host else self.login()
        done = subprocess.run(["decree", *words], env={**self.environment, **login}, cwd=self.folder,
                              input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8",
                              timeout=3 * LIMIT_S, check=False)
        if code not in (None, done.returncode):
            raise Failed(f"decree {' '.join(words)} has exited with {done.returncode}:\n{done.stdout}")
        return done

    def start(self) -> None:
        join: dict[str, str] = {}
        for host in self.hosts:
            host.start_nginx()
            host.start_decreed(**join)
            until(f"{host.name} is ready", lambda: "ready name=" in host.log.read_text("utf-8"))
            join = join or {"DECREE_JOIN": re.findall(r"decreed --join (\S+)", host.log.read_text("utf-8"))[0]}
        self.await_health()
        self.run("group", "add", "web", *ADDRESSES)
        self.write_site()

    def write_site(self) -> None:
        def copy(source: str, dest: str) -> None:
            pathlib.Path(dest).write_text(pathlib.Path(source).read_text().replace("FOLDER", str(self.folder)))

        shutil.copytree(SITE, self.folder / "site", copy_function=copy)
        shutil.copy(SITE.with_name("visit.py"), self.folder)
        (self.folder / "site/hosts").mkdir()
        for host in self.hosts:
            (self.folder / f"site/hosts/{host.name}.yaml").write_text(f"web:\n  address: {host.address}\n")

    def write_values(self, greeting: str, port: int | str | None = None) -> None:
        (self.folder / "site/values.yaml").write_text(f"web:\n  greeting: {greeting}\n  port: {port or self.port}\n")

    def leader(self) -> Host:
        answers = json.loads(self.run("status", "-o", "json").stdout)
        statuses = {answer["endpoint"]: answer["status"] for answer in answers}
        for host in self.hosts:
            if statuses[host.url].get("leader") == statuses[host.url]["header"]["member_id"]:
                return host
        raise Failed("the store has no leader")

    def await_health(self) -> None:
        until("all hosts are ok", lambda: "3 hosts, 3 ok" in self.run("hosts", code=None).stdout)

    def await_pages(self, greeting: str, hosts: list[Host] | None = None) -> list[str]:
        pages = {host: f"{greeting} from {host.name}" for host in hosts or self.hosts}
        until(f'nginx says "{greeting}"', lambda: all(host.visit() == page for host, page in pages.items()))
        return list(pages.values())


@contextlib.contextmanager
def running_fleet(programs: str) -> Iterator[Fleet]:
    """At the end it stops all processes, and removes all files."""
    os.umask(0o022)  # the agent distrusts directories in which other users may write
    with contextlib.ExitStack() as cleanups:
        fleet = Fleet(programs, cleanups)
        try:
            fleet.start()
            yield fleet
        except (Failed, AssertionError, subprocess.TimeoutExpired):
            for host in fleet.hosts:
                if host.log.exists():
                    print(f"--- the log of {host.name}", *host.log.read_text("utf-8").splitlines()[-12:], sep="\n")
            raise
