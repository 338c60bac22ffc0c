"""Options and pages that mean the same as in etcd: TLS, logins, ways to listen, probes."""

import contextlib
import json
import pathlib
import ssl
import unittest

from auth_lab import ask
from certificates import Authority
from cluster import Client, Cluster, b64, connect, decree, free_ports, until

KEY = json.dumps({"key": b64("/a")})


def start(cluster, *words):
    """Starts a single member with these ways to listen. Returns the URL of its socket."""
    member = cluster.members[0]
    peers = "--listen-peer-urls=http://127.0.0.1:0"
    member.start(*words, arguments=[*member.command(), "--data-dir", member.data_dir, peers])
    until(20, "it is ready", lambda: "ready name=" in member.log())
    return f"unix://{member.data_dir}/agent.sock"


def serve_tls(cluster, ca, *words):
    """Serves http and https on the port that it returns."""
    port, own = cluster.members[0].client_port, ca.issue("server", "IP:127.0.0.1")
    urls = f"--listen-client-urls=http://127.0.0.1:{port},https://127.0.0.1:{port}"
    start(cluster, urls, f"--cert-file={own}.crt", f"--key-file={own}.key", *words)
    return port


def holder(server_ca, ca, name):
    context = ssl.create_default_context(cafile=server_ca.path + ".crt")
    path = ca.issue(name, "DNS:client")
    context.load_cert_chain(path + ".crt", path + ".key")
    return context


def enable_auth(port):
    """By v2, which makes the role guest."""
    ask(port, "PUT /v2/auth/users/root", json.dumps({"user": "root", "password": "secret"}))
    assert ask(port, "PUT /v2/auth/enable")[0] == 200


class Logins(unittest.TestCase):
    def test_a_common_name_counts_only_with_client_cert_auth(self):
        for words, v3, v2 in (([], 400, 401), (["--client-cert-auth"], 200, 200)):
            with Cluster() as cluster:
                ca = Authority(cluster.folder, "ca")
                trust = f"--trusted-ca-file={ca.path}.crt"
                port = serve_tls(cluster, ca, trust, "--enable-v2", *words)
                enable_auth(port)
                root, guest = holder(ca, ca, "root"), holder(ca, ca, "nobody")
                self.assertEqual(ask(port, "POST /v3/kv/put", KEY, root)[0], v3)
                self.assertEqual(ask(port, "GET /v2/auth/users", None, root)[0], v2)
                self.assertEqual(ask(port, "PUT /v2/keys/g?value=1", None, guest)[0], 201)
                self.assertEqual(ask(port, "GET /v2/auth/users", None, guest)[0], 401)

    def test_a_crl_concerns_only_its_ca(self):
        for name in ("new", "old"):
            with Cluster() as cluster:
                second = pathlib.Path(cluster.folder, "second")
                second.mkdir()
                old, new = Authority(cluster.folder, "old"), Authority(str(second), name)
                clients = [holder(old, new, "a"), holder(old, old, "b"), holder(old, old, "c")]
                old.revoke("c")
                cas = (pathlib.Path(ca.path + ".crt").read_bytes() for ca in (old, new))
                (second / "both").write_bytes(b"".join(cas))
                trust = f"--trusted-ca-file={second}/both"
                port = serve_tls(cluster, old, trust, f"--client-crl-file={old.path}.crl")
                answers = [ask(port, "GET /version", None, tls)[0] for tls in clients * 10]
                self.assertEqual(answers, [200, 200, 0] * 10)  # a request may come with its handshake, or later

    def test_a_token_in_use_outlives_a_later_unused_token(self):
        with Cluster(1, ["--auth-token-ttl=4", "--enable-v2", "--bcrypt-cost=4"]) as cluster:
            member = cluster.start()
            enable_auth(member.client_port)

            def login():
                root = {"name": "root", "password": "secret"}
                return member.call("/v3/auth/authenticate", root)["token"]

            def use(token):
                headers = {"Authorization": token}
                return ask(member.client_port, "POST /v3/kv/range", KEY, None, headers)[0]

            used, later = login(), set()

            def has_later_tokens():  # each second has a token of its own
                self.assertEqual(use(used), 200)
                later.add(login())
                return len(later) > 6

            until(60, "the member's clock passes the ttl", has_later_tokens, 0.2)
            self.assertEqual(use(min(later - {used})), 401)


class Ports(unittest.TestCase):
    def test_port_0_is_advertised_and_http_urls_are_not(self):
        with Cluster() as cluster:
            port = free_ports(1)[0]
            more = f"--listen-client-http-urls=http://127.0.0.1:{port}"
            start(cluster, "--listen-client-urls=http://127.0.0.1:0", more)
            until(20, "health", lambda: ask(port, "HEAD /health") == (200, ""))
            with Client(port) as client:
                (url,) = client.call("/v3/cluster/member/list", {})["members"][0]["clientURLs"]
            self.assertFalse(url.endswith(f":{port}"))
            self.assertEqual(decree("put", "/a", "1", endpoints=url).returncode, 0)

    def test_a_starting_member_answers_probes_and_lets_calls_wait(self):
        with Cluster(3) as cluster, contextlib.ExitStack() as stack:
            cluster.start()
            cluster.check_equal()
            for member in cluster.members:
                member.kill9()
            cluster.members[0].start()
            port = cluster.members[0].client_port
            until(20, "it lives", lambda: ask(port, "GET /livez") == (200, "ok\n"))
            calls = []
            for path, body in (("watch", f'{{"create_request": {KEY}}}'), ("kv/range", KEY)):
                calls.append(connect("127.0.0.1", port, 30, None))
                stack.callback(calls[-1].close)
                calls[-1].request("POST", "/v3/" + path, body, {"Grpc-Metadata-hasleader": "true"})
            local = "[+]data_corruption ok\n[+]serializable_read ok\n"
            for path, status, text in (
                ("/readyz", 503, local + "[-]linearizable_read failed"),
                ("/readyz?exclude=x&exclude=linearizable_read&verbose", 200, local + "ok\n"),
                ("/readyz/data_corruption", 200, "ok\n"),
                ("/readyz/linearizable_read?exclude=linearizable_read", 503, "[-]linear"),
                ("/livez/serializable_read?verbose=0", 200, "[+]serializable_read ok\nok\n"),
                ("/livez/linearizable_read", 404, "404"),
            ):
                answer = ask(port, "GET " + path)
                self.assertEqual((answer[0], answer[1][: len(text)]), (status, text))
            self.assertEqual(ask(port, "HEAD /health"), (503, ""))
            cluster.start()
            for call in calls:
                self.assertIn(b'"header"', call.getresponse().readline())
