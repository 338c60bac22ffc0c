"""TLS between members with etcd's flags: which certificates open the peer port, and for which
member."""

import contextlib
import os
import select
import signal
import socket
import unittest

from certificates import Authority, costly_handshake, moment, openssl
from cluster import Cluster, decree, free_ports, until
from peer_tls_lab import QUESTION, TlsMember, context_of, hello, lab, peer_status


class Certificates(unittest.TestCase):
    def test_only_the_certificate_of_a_member_speaks_as_this_member(self):
        with lab(3, ["--peer-cert-allowed-cn", "m1,m2,m3,expired,revoked,client"]) as (cluster, ca):
            m1, _, m3 = cluster.members
            there = f"IP:{m3.host}"
            Authority(cluster.folder, "other").issue("foreign", there)
            ca.issue("expired", there, -7200, -3600)
            ca.issue("revoked", there)
            ca.revoke("revoked")
            ca.issue("misnamed", there)
            ca.issue("client", "DNS:client.lab")
            cluster.start()
            cluster.wait_published()
            to, id3 = m1.header(), int(m3.header()["member_id"])
            m3.stop()
            with open(os.path.join(m3.data_dir, "incarnation"), encoding="ascii") as f:
                incarnation = f.read().strip()
            requests = [QUESTION, *(hello(to, id3, c, incarnation) for c in ("messages", "snapshot"))]
            expected = {None: [None] * 3, "foreign": [None] * 3, "expired": [None] * 3,
                        "revoked": [None] * 3, "misnamed": [401] * 3, "client": [401] * 3,
                        "m2": [200, 401, 401], "m3": [200, 101, 101]}

            def matrix():
                return {name: [peer_status(m1, name and os.path.join(cluster.folder, name), r)
                               for r in requests] for name in expected}
            self.assertEqual(matrix(), expected)
            ca.revoke("m3")
            m1.process.send_signal(signal.SIGHUP)
            until(20, "the reload", lambda: "has read the changed" in m1.log())
            self.assertEqual(matrix(), {**expected, "m3": [None] * 3})

    def test_an_intermediate_ca_needs_neither_its_root_nor_a_list_from_it(self):
        with Cluster(2, member=TlsMember) as cluster:
            root = Authority(cluster.folder, "root")
            ca = Authority(cluster.folder, "ca", parent=root)
            m1, m2 = cluster.members
            for m in m1, m2:
                m.certify(ca)
            revoked = ca.issue("revoked", f"IP:{m2.host}")
            ca.revoke("revoked")
            openssl("crl", "-in", f"{ca.path}.crl", "-outform", "der", "-out", f"{ca.path}.der")
            m1.more[-1] = f"{ca.path}.der"
            cluster.start()
            self.assertEqual(peer_status(m1, os.path.join(cluster.folder, "m2"), QUESTION), 200)
            self.assertIsNone(peer_status(m1, revoked, QUESTION))
            self.assertIsNone(peer_status(m1, root.issue("sibling", f"IP:{m2.host}"), QUESTION))

    def test_no_session_is_resumed(self):
        with lab(1) as (cluster, _):
            m1, session = cluster.start(), None
            context = context_of(os.path.join(cluster.folder, "m1"))
            for _ in range(2):
                with context.wrap_socket(socket.create_connection((m1.host, m1.peer_port), 20),
                                         session=session) as s:
                    s.sendall(QUESTION.encode())
                    self.assertTrue(s.recv(100).startswith(b"HTTP"))
                    self.assertFalse(s.session_reused)
                    session = s.session

    def test_a_revoked_member_loses_its_links_until_it_has_a_new_certificate(self):
        with lab() as (cluster, ca):
            leader = cluster.start()
            cluster.wait_published()
            victim = next(m for m in cluster.members if m is not leader)
            ca.revoke(victim.name)
            until(20, "its links end", lambda: "expired or is revoked" in leader.log())
            until(20, "it is alone", lambda: not victim.serves())
            victim.certify(ca)
            until(30, "it is back", victim.serves)

    def test_an_expired_list_refuses_new_links_and_ends_no_open_link(self):
        with lab(2) as (cluster, ca):
            m1, m2 = cluster.members
            cluster.start()
            cluster.wait_published()
            ca.list_revoked("-crl_lastupdate", moment(-7200), "-crl_nextupdate", moment(-3600))
            for m, other in (m1, m2), (m2, m1):
                certificate = os.path.join(cluster.folder, other.name)
                until(20, "it refuses new links",
                      lambda m=m, c=certificate: peer_status(m, c, QUESTION) is None, 0.2)
            for m in m1, m2:
                until(20, "it serves", m.serves)

    def test_a_member_joins_beside_strangers_who_begin_handshakes(self):
        with lab(1) as (cluster, ca), contextlib.ExitStack() as strangers:
            m1, m2 = cluster.start(), TlsMember(cluster, "m2")
            for _ in range(200):
                s = strangers.enter_context(socket.create_connection((m1.host, m1.peer_port), 20))
                s.sendall(b"\x16\x03\x01")
            m2.certify(ca)
            cluster.members.append(m2)
            done = decree("member", "add", "m2", "--peer-urls", m2.peer_url, endpoints=m1.url)
            self.assertEqual(done.returncode, 0, done.stderr)
            m2.start("--initial-cluster-state=existing")
            until(30, "it serves", m2.serves)

    def test_costly_handshakes_of_one_address_let_another_go_first(self):
        with lab(1) as (cluster, ca), contextlib.ExitStack() as stack:
            m1 = cluster.start()
            attack = b"".join(costly_handshake(ca, 16000))
            strangers = [stack.enter_context(socket.create_connection((m1.host, m1.peer_port), 20, ("127.0.0.66", 0)))
                         for _ in range(100)]
            for s in strangers:
                s.sendall(attack)
            self.assertIsNotNone(peer_status(m1, os.path.join(cluster.folder, m1.name), QUESTION))
            self.assertLess(len(select.select(strangers, [], [], 0)[0]), 50)

    def test_automatic_certificates_encrypt_and_warn(self):
        with Cluster(2, ["--peer-auto-tls"], member=TlsMember) as cluster:
            self.assertIn("can pose as a member", cluster.start().log())
            cluster.check_equal()

    def test_a_cluster_moves_from_http_to_https_one_member_at_a_time(self):
        with Cluster(3, member=TlsMember) as cluster:
            ca, ports = Authority(cluster.folder, "ca"), dict(zip(cluster.members, free_ports(3)))
            for m in cluster.members:
                m.scheme = "http"
            cluster.start()
            cluster.wait_published()
            for m, port in ports.items():
                m.stop()
                m.certify(ca)
                words = m.arguments()
                words[words.index("--listen-peer-urls") + 1] += f",https://{m.host}:{port}"
                m.start(arguments=words)
                until(30, "it serves with both URLs", m.serves)
            for m, port in ports.items():
                m.scheme, m.peer_port = "https", port
                done = decree("member", "update", m.name, "--peer-urls", m.peer_url, endpoints=m.url)
                self.assertEqual(done.returncode, 0, done.stderr)
            for m in cluster.members:
                m.stop()
                m.start()
                until(30, "it serves with TLS alone", m.serves)
