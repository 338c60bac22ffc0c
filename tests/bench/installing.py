#!/usr/bin/env python3
"""Measures the packages of build/release on throw-away hosts, as root: the seconds to a rendered
nginx and to three members, and what clients notice when their member is upgraded. The hosts have
nginx and the libraries already, and keep their files in memory."""

import contextlib
import glob
import os
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
sys.path[0:0] = glob.glob(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "integration", "*"))

from booted import ENVIRONMENT, Host, connect
from cluster import TOP
from packages_lab import APT, BOTH, await_greeting, bring, build, join_command, nginx_commands

# Three clients write until standard input ends. Each knows a single member, and repeats no call.
CLIENTS = """
import http.client, ssl, subprocess, sys, threading, time, etcd3
ca, cert, key = (f"/var/lib/decree/credentials/{name}" for name in ("ca.crt", "own.crt", "own.key"))
tls = ssl.create_default_context(cafile=ca)
tls.load_cert_chain(cert, key)
connection = http.client.HTTPSConnection("127.0.0.1", 2379, context=tls, timeout=10)
channel = etcd3.client("127.0.0.1", ca_cert=ca, cert_cert=cert, cert_key=key, timeout=10)
ended = threading.Event()

def grpc():
    channel.put("/grpc", "1")

def json():
    try:
        connection.request("POST", "/v3/kv/put", '{"key": "L2E="}')
        assert b"revision" in (reply := connection.getresponse().read()), reply
    except Exception:
        connection.close()
        raise

def decree():
    subprocess.run(["decree", "put", "/decree", "1"], check=True, stdout=subprocess.DEVNULL)

def load(call):
    times, failures = [time.monotonic()], []
    while not ended.wait(0.001):
        try:
            call()
            times.append(time.monotonic())
        except Exception as e:
            failures.append(repr(e.__context__ or e))
    pause = max(b - a for a, b in zip(times, times[1:] + [time.monotonic()]))
    sys.stdout.write(f"  {call.__name__}: {len(times) - 1} calls, {len(failures)} failed, "
                     f"longest pause {pause:.2f} s {''.join(failures[:1])}\\n")

for call in (grpc, json, decree):
    call()
    threading.Thread(target=load, args=(call,)).start()
print(flush=True)
sys.stdin.read()
ended.set()
"""


@contextlib.contextmanager
def timed(what):
    begin = time.monotonic()
    yield
    print(f"{what}: {time.monotonic() - begin:.1f} s", flush=True)


def upgrade(host, debs):
    bring(host, debs)
    with subprocess.Popen([*host.prefix, "/usr/bin/python3", "-c", CLIENTS], env=ENVIRONMENT,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as clients:
        clients.stdout.readline()
        with timed(f"{host.name} ({host.show('decreed', 'StatusText')}) gets {debs[-1].name}"):
            host.run(f"{APT} --allow-downgrades install {BOTH}")
        print(clients.communicate()[0], end="", flush=True)


def main():
    os.environ.setdefault("DECREE_RELEASE_BIN", os.path.join(TOP, "build", "release", "bin"))
    with tempfile.TemporaryDirectory() as folder, Host("a") as a, Host("b") as b, Host("c") as c:
        old, new = build(f"{folder}/old"), build(f"{folder}/new", "--version", "999")
        connect(a, b, c)
        for host in (a, b, c):
            bring(host, old)
        a.run("systemctl start nginx")
        with timed("a secured member"):
            a.run(f"{APT} install {BOTH}")
        with timed("its nginx"):
            a.run(nginx_commands())
            await_greeting(a, "hello")
        upgrade(a, new)
        with timed("two more members, one after the other"):
            command = join_command(a)
            for host in (b, c):
                host.run(f"{APT} install {BOTH}; {command}")
        for host, debs in ((b, new), (c, new), (a, old), (b, old), (c, old)):
            upgrade(host, debs)
        a.run("decree status")


if __name__ == "__main__":
    main()
