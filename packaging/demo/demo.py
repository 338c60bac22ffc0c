"""The main job, shown on this machine: three members, three agents, three nginx.

Each step is seen by real HTTP requests to the three nginx; a step that is not seen within its limit
ends the run with exit code 1 and the log that tells why. Everything written is under one folder;
every process started is stopped by its id.
"""

import argparse
import base64
import http.client
import http.server
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time

HOSTS = ("alpha", "beta", "gamma")
HERE = os.path.dirname(os.path.abspath(__file__))


class Failed(Exception):
    """A step was not seen to work."""


def reserve_port():
    """A socket that is bound to a free port, and does not listen. While it is open, the kernel picks
    this port for no other socket. A server with SO_REUSEADDR can still listen on it."""
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return reservation


def until(limit_s, what, probe, every_s=0.01):
    """Calls probe until it returns something true; names what did not happen otherwise."""
    deadline = time.monotonic() + limit_s
    while True:
        result = probe()
        if result:
            return result
        if time.monotonic() > deadline:
            raise Failed(f"not seen within {limit_s} s: {what}")
        time.sleep(every_s)


def b64(text):
    return base64.b64encode(text.encode()).decode()


def read_text(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def write_text(path: str, text: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


class Backend:
    """An application server that answers with its own name."""

    def __init__(self, name):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                body = name.encode()
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *args):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self.server.server_address[1]}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()


class Host:
    """One host: a member with its agent (decreed) and an nginx whose config the agent renders."""

    def __init__(self, demo, name, client_port, peer_port, nginx_port):
        self.demo, self.name = demo, name
        self.client_port, self.peer_port, self.nginx_port = client_port, peer_port, nginx_port
        self.folder = os.path.join(demo.folder, name)
        self.conf = os.path.join(self.folder, "nginx", "nginx.conf")
        self.log_path = os.path.join(self.folder, "decreed.log")
        self.decreed = self.nginx = self.tls = None

    @property
    def url(self):
        return f"https://127.0.0.1:{self.client_port}"

    @property
    def credentials(self):
        """The CA, and the member's certificate and key. Their owner is the user root."""
        return [os.path.join(self.folder, "data", "credentials", name)
                for name in ("ca.crt", "own.crt", "own.key")]

    def prepare(self):
        nginx = os.path.join(self.folder, "nginx")
        os.makedirs(os.path.join(nginx, "tmp"))
        write_text(self.conf, f"pid {nginx}/nginx.pid; error_log {nginx}/error.log; events {{}}\n")
        self.start_nginx()
        until(20, "nginx runs", lambda: os.path.exists(os.path.join(nginx, "nginx.pid")))

    def first_start(self, *words):
        self.prepare()
        self.start_decreed(*words)
        until(20, f"{self.name} is ready", lambda: "ready name=" in read_text(self.log_path))
        self.tls = ssl.create_default_context(cafile=self.credentials[0])
        self.tls.load_cert_chain(*self.credentials[1:])

    def start_decreed(self, *words):
        peer = f"https://127.0.0.1:{self.peer_port}"
        with open(self.log_path, "ab") as log:
            self.decreed = subprocess.Popen(
                [self.demo.program("decreed"), "--name", self.name,
                 "--data-dir", os.path.join(self.folder, "data"),
                 "--conf-dir", os.path.join(self.folder, "agent"), "--services-from-store",
                 "--listen-client-urls", self.url, "--listen-peer-urls", peer, *words],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def start_nginx(self):
        folder = os.path.dirname(self.conf)
        with open(os.path.join(self.folder, "nginx.log"), "ab") as log:
            self.nginx = subprocess.Popen(
                ["/usr/sbin/nginx", "-p", folder, "-c", self.conf, "-g", "daemon off;"],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def kill9(self):
        self.decreed.send_signal(signal.SIGKILL)
        self.decreed.wait()

    def stop(self):
        for process in (self.nginx, self.decreed):
            if process is not None and process.poll() is None:
                process.send_signal(signal.SIGTERM)
        for process in (self.nginx, self.decreed):
            if process is not None:
                try:
                    process.wait(15)
                except subprocess.TimeoutExpired:
                    process.kill()
                    process.wait()

    def api(self, path, body, timeout_s=8):
        """One call to this member's JSON gateway; None when it does not answer."""
        connection = http.client.HTTPSConnection("127.0.0.1", self.client_port, timeout=timeout_s,
                                                 context=self.tls)
        try:
            connection.request("POST", path, json.dumps(body))
            response = connection.getresponse()
            return json.loads(response.read()) if response.status == 200 else None
        except (OSError, http.client.HTTPException, ValueError):
            return None
        finally:
            connection.close()

    def get_page(self, vhost):
        """(body, motd) as this host's nginx answers, None when it does not."""
        connection = http.client.HTTPConnection("127.0.0.1", self.nginx_port, timeout=2)
        try:
            connection.request("GET", "/", headers={"Host": vhost})
            response = connection.getresponse()
            body = response.read().decode()
            return (body, response.getheader("X-Motd")) if response.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()


class Demo:
    def __init__(self, arguments):
        self.folder, self.bin = os.path.abspath(arguments.folder), os.path.abspath(arguments.bin)
        self.reservations = [reserve_port() for _ in range(3 * len(HOSTS))]
        ports = [r.getsockname()[1] for r in self.reservations]
        self.hosts = [Host(self, name, *ports[3 * i:3 * i + 3]) for i, name in enumerate(HOSTS)]
        self.backends = [Backend("app-1"), Backend("app-2")]
        self.acknowledged = {}
        self.rows = []

    def program(self, name):
        return os.path.join(self.bin, name)

    @property
    def endpoints(self):
        return ",".join(h.url for h in self.hosts)

    @property
    def variables(self):
        """For the command line."""
        return {"DECREE_ENDPOINTS": self.endpoints, **dict(zip(
            ("DECREE_CACERT", "DECREE_CERT", "DECREE_KEY"), self.hosts[0].credentials))}

    def say(self, text=""):
        print(text, flush=True)

    def put(self, key, value, hosts=None, limit_s=10):
        """Puts through whichever member takes it, as a client with failover does."""
        def attempt():
            for host in hosts or self.hosts:
                if host.api("/v3/kv/put", {"key": b64(key), "value": b64(value)}, 2) is not None:
                    return True
            return False
        until(limit_s, f"a member takes the put of {key}", attempt)
        replied = time.monotonic()
        self.acknowledged[key] = value
        return replied

    def leader(self):
        for host in self.hosts:
            if host.decreed.poll() is None:
                status = host.api("/v3/maintenance/status", {}, 1)
                if status and status.get("leader"):
                    if status["leader"] == status["header"]["member_id"]:
                        return host
        return None

    def agent_status(self):
        result = subprocess.run(
            [self.program("decree"), "agent", "status"], env={**os.environ, **self.variables},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=20, check=False)
        return result.returncode, result.stdout

    def show_status(self):
        code, text = self.agent_status()
        self.say("    $ decree agent status")
        for line in text.rstrip().splitlines():
            self.say("    " + line)
        return code

    def show(self, *words: str, code: int = 0) -> None:
        """Runs the command line in the demo's directory, and shows its output."""
        self.say(f"    $ decree {' '.join(words)}")
        done = subprocess.run(
            [self.program("decree"), *words], env={**os.environ, **self.variables}, cwd=self.folder,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        for line in done.stdout.rstrip().splitlines():
            self.say("    " + line)
        if done.returncode != code:
            raise Failed(f"decree {words[0]} has ended with {done.returncode}")

    def write_site(self, *edit: str) -> None:
        """edit: a text of the template, and its replacement."""
        files = {
            "web/conf.d/nginx.conf": read_text(os.path.join(HERE, "nginx.service.conf")),
            "web/templates/nginx.conf.tmpl":
                read_text(os.path.join(HERE, "nginx.conf.tmpl")).replace(*edit or ("", "")),
            "web/templates/url.tmpl": 'url = http://127.0.0.1:{{getv "/app/port"}}/\n',
            "values.yaml": "app:\n  motd: hello\n  vhosts:\n    shop.example: web\n    blog.example: web\n",
            **{f"hosts/{h.name}.yaml": f"app:\n  port: {h.nginx_port}\n" for h in self.hosts}}
        for path, text in files.items():
            write_text(os.path.join(self.folder, "site", path), text.replace("FOLDER", self.folder))

    def served(self, hosts, vhost, motd, limit_s):
        until(limit_s, f"nginx of {', '.join(h.name for h in hosts)} serves {vhost} with "
              f"X-Motd {motd}",
              lambda: all((h.get_page(vhost) or ("", ""))[1] == motd for h in hosts))

    # ---- the steps ----

    def step_start(self):
        if os.path.exists(self.folder):
            shutil.rmtree(self.folder)
        os.makedirs(self.folder)
        self.say(f"everything this run writes is under {self.folder}")
        founder, started = self.hosts[0], time.monotonic()
        self.say(f"  {founder.name:6} $ decreed --secure")
        founder.first_start("--secure")
        token = re.search(r"decreed --join (\S+)", read_text(founder.log_path)).group(1)
        for host in self.hosts[1:]:
            self.say(f"  {host.name:6} $ decreed --join {token[:24]}…")
            host.first_start("--join", token)
        self.say(f"three members with their own CA, TLS and authentication "
                 f"({time.monotonic() - started:.1f} s)")
        for host in self.hosts:
            self.say(f"  {host.name:6} member {host.url}  nginx http://127.0.0.1:{host.nginx_port}")
        until(20, "all agents report", lambda: (founder.api("/v3/kv/range", {
            "key": b64("_decree/alive/"), "range_end": b64("_decree/alive0")}) or {}).get("count") == "3")
        self.show("group", "add", "web", *HOSTS)

    def step_first_config(self):
        self.say("\n1. a directory has the service, its template and its values; backends register themselves")
        for i, backend in enumerate(self.backends, 1):
            self.put(f"/app/upstreams/web/{i}", backend.address)
        self.write_site()
        started = time.monotonic()
        self.show("apply", "site", "--yes")
        for vhost in ("shop.example", "blog.example"):
            self.served(self.hosts, vhost, "hello", 10)
        self.say(f"   all three nginx serve shop.example and blog.example "
                 f"({(time.monotonic() - started) * 1000:.0f} ms)")

    def watch_change(self, hosts, key, value, marker):
        """Puts, then per host the ms from the reply to the renamed file and to nginx's answer."""
        inode = {h: os.stat(h.conf).st_ino for h in hosts}
        replied = self.put(key, value, hosts)
        renamed, answered = {}, {}
        deadline = time.monotonic() + 10
        while len(answered) < len(hosts):
            for host in hosts:
                if host not in renamed:
                    if os.stat(host.conf).st_ino != inode[host]:
                        renamed[host] = (time.monotonic() - replied) * 1000
                elif host not in answered:
                    if (host.get_page("shop.example") or ("", ""))[1] == marker:
                        answered[host] = (time.monotonic() - replied) * 1000
            if time.monotonic() > deadline:
                raise Failed(f"not all hosts serve the change of {key} within 10 s")
        for host in hosts:
            self.rows.append((f"{key} = {value}", host.name, renamed[host], answered[host]))
        return renamed, answered

    def step_change(self):
        self.say("\n2. one value changes, on a canary first: ms after the put's reply")
        for round_number in range(3):
            motd = f"round {round_number}"
            renamed, answered = self.watch_change(self.hosts, "/app/motd", motd, motd)
            self.say("   " + "   ".join(
                f"{h.name}: file {renamed[h]:.1f}, nginx {answered[h]:.1f}" for h in self.hosts))

    def step_odd_host(self, before: list[str]) -> None:
        odd = self.hosts[-1]
        self.say(f"\n   the next version needs a file that only {odd.name} lacks: the canary passes, "
                 f"{odd.name} stops it, and all hosts roll back")
        for host in self.hosts[:-1]:
            write_text(os.path.join(os.path.dirname(host.conf), "ready"), "")
        self.write_site('return 200 "', 'if (!-f {{$dir}}/ready) { return 500; }\n        return 200 "')
        self.show("apply", "site", "--yes", code=6)
        if [read_text(h.conf) for h in self.hosts] != before:
            raise Failed("a host has kept a version that another host has failed")
        self.served(self.hosts, "shop.example", "round 2", 5)

    def step_bad_version(self) -> None:
        self.say("\n3. a broken template fails in the plan, and reaches no host")
        before = [read_text(h.conf) for h in self.hosts]
        inodes = [os.stat(h.conf).st_ino for h in self.hosts]
        self.write_site("events", "evnets")
        self.show("apply", "site", "--yes", code=6)
        self.show("why", "--plan", HOSTS[0], "nginx")
        self.say("\n   nginx -t accepts the next mistake: the canary finds it and goes back, and nothing is written")
        self.write_site('return 200 "', 'return 500 "')
        self.show("apply", "site", "--yes", code=6)
        if [read_text(h.conf) for h in self.hosts] != before or [os.stat(h.conf).st_ino for h in self.hosts[1:]] != inodes[1:]:
            raise Failed("a bad version has stayed, or has reached a second host")
        self.served(self.hosts, "shop.example", "round 2", 5)
        self.step_odd_host(before)
        self.say("\n   a version that works, but is not what we wanted: a revert undoes it")
        self.write_site('X-Motd "', 'X-Motd "oops ')
        self.show("apply", "site", "--yes", "-m", "a new greeting")
        self.served(self.hosts, "shop.example", "oops round 2", 5)
        self.show("site", "revert")
        self.served(self.hosts, "shop.example", "round 2", 5)
        if [read_text(h.conf) for h in self.hosts] != before:
            raise Failed("the revert has not brought the files back")
        self.show("site", "log")
        self.write_site()

    def step_broken(self):
        self.say("\n4. a broken value comes by a put: the canary refuses it, and the other hosts never try it")
        before = {h: (read_text(h.conf), os.stat(h.conf).st_ino) for h in self.hosts}
        self.put("/app/upstreams/web/1", "127.0.0.1:not-a-port")

        def held():
            code, text = self.agent_status()
            return code == 1 and (text.count("): check-failed"), text.count("): held")) == (1, 2)
        until(30, "one host has refused the change, and two are held", held, 0.1)
        self.show_status()
        for host in self.hosts:
            if (read_text(host.conf), os.stat(host.conf).st_ino) != before[host]:
                raise Failed(f"{host.conf} changed although its check failed")
        self.served(self.hosts, "shop.example", "round 2", 5)
        self.say("   the live files are untouched and nginx serves as before; now the correction")
        self.put("/app/upstreams/web/1", self.backends[0].address)
        self.put("/app/motd", "corrected")
        self.served(self.hosts, "shop.example", "corrected", 10)
        until(10, "decree agent status is ok again", lambda: self.agent_status()[0] == 0, 0.1)
        self.say("   corrected, rendered, reloaded; decree agent status is ok on every host")

    def step_leader(self):
        victim = until(10, "a leader", self.leader)
        others = [h for h in self.hosts if h is not victim]
        self.say(f"\n5. the leader, {victim.name}, is killed with -9")
        killed = time.monotonic()
        victim.kill9()
        self.put("/app/motd", "without the old leader", others)
        took_put = time.monotonic() - killed
        self.served(others, "shop.example", "without the old leader", 20)
        took = time.monotonic() - killed
        self.say(f"   next write taken after {took_put:.2f} s, served by "
                 f"{' and '.join(h.name for h in others)} after {took:.2f} s")
        restarted = time.monotonic()
        victim.start_decreed()
        self.served([victim], "shop.example", "without the old leader", 15)
        self.say(f"   {victim.name} is back, caught up and rendered what it missed "
                 f"({time.monotonic() - restarted:.2f} s)")

    def step_all_down(self):
        self.say("\n6. all three are killed with -9 in the middle of writes and started again")
        stop = threading.Event()

        def write_load():
            n = 0
            while not stop.is_set():
                n += 1
                key, value = f"/load/{n}", str(n)
                for host in self.hosts:
                    if host.api("/v3/kv/put", {"key": b64(key), "value": b64(value)}, 2):
                        self.acknowledged[key] = value
                        break
        writer = threading.Thread(target=write_load, daemon=True)  # a failure must not wait for it
        writer.start()
        before = len(self.acknowledged)
        until(60, "300 writes are acknowledged", lambda: len(self.acknowledged) - before > 300)
        for host in self.hosts:
            host.kill9()
        stop.set()
        writer.join()
        started = time.monotonic()
        for host in self.hosts:
            host.start_decreed()
        until(20, "a leader after the restart", self.leader)
        for host in self.hosts:
            until(20, f"{host.name} answers with what was acknowledged", lambda h=host: not
                  self.missing(h), 0.1)
        self.put("/app/motd", "after the blackout")
        self.served(self.hosts, "shop.example", "after the blackout", 10)
        self.say(f"   {len(self.acknowledged)} acknowledged values, all there on all three members "
                 f"({time.monotonic() - started:.2f} s)")

    def missing(self, host):
        answer = host.api("/v3/kv/range", {"key": b64("/"), "range_end": b64("0")}, 5)
        if answer is None:
            return ["no answer"]
        held = {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv.get("value", "")).decode()
                for kv in answer.get("kvs", [])}
        return [key for key, value in self.acknowledged.items() if held.get(key) != value]

    def show_times(self):
        self.say("\n   change                      host    file renamed   nginx answers   (ms after "
                 "the put's reply)")
        for change, host, renamed, answered in self.rows:
            self.say(f"   {change:27} {host:6} {renamed:12.1f} {answered:15.1f}")

    def show_next_steps(self):
        self.say("\nThe cluster goes on until Ctrl-C. Try it from another terminal:")
        for line in (f"export PATH={os.path.dirname(self.program('decree'))}:$PATH",
                     *(f"export {name}={value}" for name, value in self.variables.items()),
                     f"decree apply {self.folder}/site    # after an edit in this directory",
                     "decree put /app/motd 'my own' --wait",
                     "decree agent status",
                     "decree rollout",
                     "decree status",
                     "decree watch --prefix /app/",
                     f"curl -si -H 'Host: shop.example' http://127.0.0.1:{self.hosts[0].nginx_port}/",
                     "etcdctl --endpoints $DECREE_ENDPOINTS --cacert $DECREE_CACERT "
                     "--cert $DECREE_CERT --key $DECREE_KEY get --prefix /app/"):
            self.say("  " + line)

    def run(self, once):
        try:
            self.step_start()
            self.step_first_config()
            self.step_change()
            self.step_bad_version()
            self.step_broken()
            self.step_leader()
            self.step_all_down()
            self.show_times()
            if not once:
                self.show_next_steps()
                signal.pause()
            return 0
        except Failed as e:
            self.say(f"\nFAILED: {e}")
            for host in self.hosts:
                if os.path.exists(host.log_path):
                    lines = read_text(host.log_path).splitlines()[-12:]
                    self.say(f"--- the end of {host.log_path}\n" + "\n".join(lines))
            return 1
        except KeyboardInterrupt:
            self.say("\nstopping …")
            return 0 if not once else 130
        finally:
            for host in self.hosts:
                host.stop()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--bin", required=True, help="folder of the built programs")
    parser.add_argument("--folder", required=True, help="where to write; what is there is removed")
    parser.add_argument("--once", action="store_true", help="exit when all steps have been shown")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: (_ for _ in ()).throw(KeyboardInterrupt()))
    sys.exit(Demo(arguments).run(arguments.once))


if __name__ == "__main__":
    main()
