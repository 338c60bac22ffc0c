"""Fixtures that api_tls.py shares with other tests."""

import os
import ssl

from api_websocket_lab import CREATE, WebSocket, text
from certificates import Authority
from cluster import Cluster, Member, decree, free_ports

HERE = "DNS:localhost,IP:127.0.0.1"


class TlsMember(Member):
    """It also listens for clients with TLS, and serves metrics with TLS on a port of their own."""

    def __init__(self, *words, **more):
        super().__init__(*words, **more)
        self.tls_port, self.metrics_port = free_ports(2)

    @property
    def tls_url(self):
        return f"https://127.0.0.1:{self.tls_port}"

    def arguments(self):
        words = super().arguments()
        words[words.index("--listen-client-urls") + 1] += f",{self.tls_url}"
        return [*words, "--listen-metrics-urls", f"https://127.0.0.1:{self.metrics_port}"]


class Lab:
    """A member that accepts clients with certificates of its CA only."""

    def __init__(self):
        self.cluster = Cluster(1, member=TlsMember)
        self.member = self.cluster.members[0]
        self.ca = Authority(self.cluster.folder, "ca")
        self.ca.issue("server", HERE)
        self.ca.issue("client", "DNS:client.lab")
        self.cluster.options = [
            "--cert-file", self.path("server.crt"), "--key-file", self.path("server.key"),
            "--client-cert-auth", "--trusted-ca-file", self.path("ca.crt"),
            "--client-crl-file", self.path("ca.crl"),
            "--client-cert-allowed-hostname", "client.lab,other.lab"]

    def __enter__(self):
        self.cluster.__enter__()
        return self

    def __exit__(self, *failure):
        self.cluster.__exit__(*failure)

    def path(self, name):
        return os.path.join(self.cluster.folder, name)

    def files(self, name, ca="ca"):
        """Flags for decree, etcdctl and curl."""
        own = ["--cert", self.path(f"{name}.crt"), "--key", self.path(f"{name}.key")] if name else []
        return ["--cacert", self.path(f"{ca}.crt"), *own]

    def context(self, name="client"):
        context = ssl.create_default_context(cafile=self.path("ca.crt"))
        if name:
            context.load_cert_chain(self.path(f"{name}.crt"), self.path(f"{name}.key"))
        return context

    def decree(self, *words, cert="client", ca="ca"):
        return decree(*words, *self.files(cert, ca), endpoints=self.member.tls_url)

    def watch(self, cert="client"):
        """Watches the key "a" over a WebSocket with TLS."""
        watch = WebSocket(self.member.tls_port, tls=self.context(cert), timeout=20)
        watch.send(text(CREATE))
        assert watch.message()["result"]["created"]
        return watch
