"""decree-zk and Debian's ZooKeeper as processes. Both keep their files in the directory of a Cluster,
and run for the time of a `with`."""

import contextlib
import os
import socket
import sys
import unittest
import urllib.request

from cluster import Member, program, until

sys.path.append("/usr/lib/python3/dist-packages")  # kazoo, also for another Python than Debian's

JARS = "/usr/share/java"
# Starts quickly, at the price of speed.
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def need(*paths):
    for path in paths:
        if not os.path.exists(path):
            raise unittest.SkipTest(f"{path} is missing: packaging/install-dependencies long")


def class_path(*names):
    jars = [f"{JARS}/{name}.jar" for name in ("slf4j-nop", "zookeeper", *names)]
    need(*jars)
    return ["-cp", ":".join(jars)]


class Server(Member):
    @property
    def address(self):
        return f"{self.host}:{self.client_port}"

    def word(self, word):
        with contextlib.suppress(OSError), socket.create_connection((self.host, self.client_port), 5) as s:
            s.sendall(word.encode())
            return b"".join(iter(lambda: s.recv(65536), b"")).decode()
        return ""

    def serves(self):
        return "Mode: " in self.word("srvr")

    def wait_serving(self):
        until(240, f"{self.name} serves", lambda: self.has_ended() or self.serves(), 0.05)
        assert not self.has_ended(), self.log()

    def __enter__(self):
        self.start()
        try:
            self.wait_serving()
        except AssertionError:
            self.kill9()
            raise
        return self

    def __exit__(self, failure, *_):
        code = self.stop()
        if failure is not None:
            print(f"--- {self.name}\n{self.log()[-4000:]}")
        assert code in (None, *self.exit_codes), self.log()[-10000:]


class Gateway(Server):
    def __init__(self, cluster, name, *options, endpoints=None, serves_all=True):
        super().__init__(cluster, name)
        has_prefix = any(option.startswith("--prefix") for option in options)
        self.options = (*options, "--prefix=/") if serves_all and not has_prefix else options
        self.endpoints = endpoints or ",".join(m.url for m in cluster.members)

    def arguments(self):
        return [*self.prefix, program("decree-zk"), "--endpoints", self.endpoints, "--listen", self.address,
                "--state-dir", self.data_dir, "--listen-metrics", f"{self.host}:{self.peer_port}",
                *self.options]

    def metric(self, name):
        with urllib.request.urlopen(self.peer_url + "/metrics", timeout=30) as reply:
            return int(reply.read().decode().split(f"\ndecree_zk_{name} ")[1].split()[0])


class ZooKeeper(Server):
    exit_codes = (143,)

    def __init__(self, cluster, java=tuple(JAVA)):
        super().__init__(cluster, "zookeeper")
        self.java = java

    def arguments(self):
        with open(self.data_dir + ".cfg", "w", encoding="ascii") as f:
            f.write(f"dataDir={self.data_dir}\nclientPortAddress={self.host}\nclientPort={self.client_port}\n"
                    "tickTime=2000\nadmin.enableServer=false\n")
        return [*self.java, *class_path(), "org.apache.zookeeper.server.ZooKeeperServerMain", f.name]


@contextlib.contextmanager
def kazoo(*servers, timeout=40):
    from kazoo.client import KazooClient

    client = KazooClient(",".join(s.address for s in servers), timeout=timeout,
                         connection_retry={"max_tries": -1, "max_delay": 0.3})
    client.start(60)
    try:
        yield client
    finally:
        client.stop()
        client.close()
