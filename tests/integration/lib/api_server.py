"""The servers compared by the API tests, Debian's etcd and Decree, and raw HTTP calls to them.

Decree is fake_server here: its API server with a store in memory. To test a running server instead,
set DECREE_API_ENDPOINT=HOST:PORT; its store must be empty.
"""

import contextlib
import http.client
import json
import os
import unittest

from cluster import Cluster, EtcdMember, Member, program


class FakeMember(Member):
    """fake_server. The options of the cluster are further URLs to listen on."""

    def arguments(self):
        return [program("fake_server"), self.url, *self.cluster.options]


class Given:
    """A server which was running before."""

    def __init__(self, address):
        self.url, self.client_port = f"http://{address}", int(address.rpartition(":")[2])


@contextlib.contextmanager
def ours(*urls, **env):
    """Decree, as a context. urls: further addresses to listen on; env: variables of its
    environment."""
    if "DECREE_API_ENDPOINT" in os.environ and not urls:
        yield Given(os.environ["DECREE_API_ENDPOINT"])
        return
    with Cluster(1, urls, member=FakeMember) as cluster:
        server = cluster.members[0]
        # A reply with three keys or more comes in parts.
        server.start(**{"FAKE_PART_KVS": "2", **env})
        cluster.wait_leader()
        yield server


@contextlib.contextmanager
def etcd():
    with Cluster(1, member=EtcdMember) as cluster:
        yield cluster.start()


class SideBySide(unittest.TestCase):
    """Tests which send the same requests to both servers."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.theirs = cls.enterClassContext(etcd())
        cls.ours = cls.enterClassContext(ours())


def call(port, method, path, body=None, headers=None, timeout=10):
    """Returns (status, headers, text) of a request on a connection of its own."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)
    with contextlib.closing(connection):
        connection.request(method, path, body, headers or {})
        answer = connection.getresponse()
        return answer.status, dict(answer.getheaders()), answer.read().decode()


def post(port, path, body, **more):
    """Returns (status, object) of a JSON call."""
    text = body if isinstance(body, str) else json.dumps(body)
    status, _, answer = call(port, "POST", path, text, {"Content-Type": "application/json"}, **more)
    return status, json.loads(answer)


class Stream:
    """A streaming JSON call: each line of the reply is an object."""

    def __init__(self, port, path, body, timeout=5):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)
        self.connection.request("POST", path, body if isinstance(body, str) else json.dumps(body))
        self.answer = None

    def line(self):
        """The next object; None at the end."""
        if self.answer is None:
            self.answer = self.connection.getresponse()
        text = self.answer.readline()
        return json.loads(text) if text else None

    def close(self):
        self.connection.close()
