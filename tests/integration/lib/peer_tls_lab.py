"""Fixtures that peer_tls.py shares with other tests."""

import contextlib
import socket
import ssl

from certificates import Authority
from cluster import Cluster, Member

QUESTION = "GET /members HTTP/1.1\r\n\r\n"


def hello(to, claimed, channel="messages", incarnation="1"):
    """The upgrade of a link. to: a header of the dialled member's replies."""
    return ("GET /raft/decree HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: decree\r\n"
            "Decree-Protocol: 1\r\nDecree-Version: 0.1.0\r\n"
            f"Decree-Cluster: {int(to['cluster_id']):016x}\r\nDecree-From: {claimed:016x}\r\n"
            f"Decree-To: {int(to['member_id']):016x}\r\nDecree-Incarnation: {incarnation:0>16}\r\n"
            f"Decree-Channel: {channel}\r\n\r\n")


def context_of(certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate:
        context.load_cert_chain(f"{certificate}.crt", f"{certificate}.key")
    return context


def peer_status(member, certificate, request):
    """The HTTP status of the peer port, or None if TLS refuses. certificate: without .crt."""
    context = context_of(certificate)
    with socket.create_connection((member.host, member.peer_port), 20) as plain:
        with contextlib.suppress(ssl.SSLError, ConnectionError), context.wrap_socket(plain) as s:
            s.sendall(request.encode())
            return int(s.recv(100)[9:12] or 0) or None
    return None


class TlsMember(Member):
    """Each member has an address of its own: m2 is 127.0.0.12."""

    def __init__(self, *words):
        super().__init__(*words)
        self.host, self.scheme, self.more = f"127.0.0.1{self.name[1]}", "https", []

    @property
    def peer_url(self):
        return f"{self.scheme}://{self.host}:{self.peer_port}"

    def arguments(self):
        return [*super().arguments(), *self.more]

    def certify(self, ca):
        path = ca.issue(self.name, f"IP:{self.host}")
        self.more = ["--peer-cert-file", f"{path}.crt", "--peer-key-file", f"{path}.key",
                     "--peer-client-cert-auth", "--peer-trusted-ca-file", f"{ca.path}.crt",
                     "--peer-crl-file", f"{ca.path}.crl"]

    def header(self):
        return self.call("/v3/maintenance/status", {})["header"]


@contextlib.contextmanager
def lab(n=3, options=()):
    with Cluster(n, options, member=TlsMember) as cluster:
        ca = Authority(cluster.folder, "ca")
        for m in cluster.members:
            m.certify(ca)
        yield cluster, ca
