"""Fixtures that consul_gateway.py shares with other tests."""

import contextlib
import socket
import ssl
import threading
import time
import unittest
import unittest.mock

from cluster import Cluster, until
from gateway_process import LIMIT_S, ConsulGateway

REGISTER = "agent/service/register"


def statuses(gateway, service):
    return {c["CheckID"]: c["Status"] for c in gateway.get(f"health/checks/{service}")}


class Lab(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, ["--enable-consul"]))
        cls.member = cls.cluster.start()
        cls.g = cls.enterClassContext(ConsulGateway(cls.member.url, "--node=n1"))

    def await_statuses(self, service, *wanted):
        until(LIMIT_S, wanted, lambda: tuple(statuses(self.g, service).values()) == wanted, 0.1)


@contextlib.contextmanager
def serving(answer, certificate=None, pause_s=0):
    """Calls answer with each connection, after the pause and the handshake. Gives the port."""
    def serve(connection):
        with contextlib.suppress(OSError), connection:
            time.sleep(pause_s)
            with context.wrap_socket(connection, server_side=True) if certificate else connection as s:
                answer(s)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    if certificate:
        context.load_cert_chain(f"{certificate}.crt", f"{certificate}.key")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


def answer_http(s):
    s.recv(9000)
    s.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
