"""decree-dns on a real store: SkyDNS's records, the wire, and life without the store."""

import contextlib
import random
import socket
import struct
import subprocess
import unittest

from cluster import Cluster, b64, environment, program, until
from gateway_process import DOMAIN, LIMIT_S, Gateway, dns, key_of, put_all, query

STORE = {
    "a.shop": {"host": "10.1.0.1", "port": 80, "weight": 300},
    "b.shop": {"Host": "::ffff:10.1.0.2", "PORT": 81, "text": None, "unknown": []},
    "c.shop": {"host": "fd00::3", "port": 80, "priority": 20},
    "shop-old": {"host": "10.1.0.9"},
    "www": {"host": f"shop.{DOMAIN}"},
    "cdn": {"host": "edge.example.net"},
    "lost": {"host": f"none.{DOMAIN}"},
    "ping": {"host": f"pong.{DOMAIN}"},
    "pong": {"host": f"ping.{DOMAIN}"},
    "k1.app": {"host": "10.4.0.1", "targetstrip": 1, "text": "owner"},
    "k2.app": {"host": "10.4.0.2", "targetstrip": 1, "ttl": 7},
    "k3.blog": {"host": f"app.{DOMAIN}", "text": "owner"},
    "x.eu.db": {"host": "10.2.0.1", "group": "blue"},
    "y.old.eu.db": {"host": "10.2.0.2", "group": "green"},
    "z.us.db": {"host": "10.2.0.3"},
    "p.both": {"host": "10.3.0.1"},
    "q.both": {"host": f"a.shop.{DOMAIN}"},
    "m.post": {"host": f"www.{DOMAIN}", "mail": True, "priority": 5},
    "top": {"host": "10.5.0.1"},
    "sub.top": {"host": "10.5.0.2", "port": -1},
    "ok.bad": {"host": "10.6.0.1"},
    "no.bad": {"host": "10.6.0.2", "port": "80"},
    "long": {"text": "x" * 256},
    "one.ns.dns": {"host": "10.7.0.1"},
    "one.apex.dns": {"host": "10.7.0.2"},
    **{f"s{i}.many": {"host": f"10.8.0.{i}", "port": 80} for i in range(100)},
    **{f"to{i}.maze{k}": {"host": f"maze{i}.{DOMAIN}"} for i in range(10) for k in range(10)},
}
SHOP = "shop 10.1.0.1, shop 10.1.0.2"
# The question, the answer, and the additional section.
ANSWERS = [
    ("shop A", SHOP, ""),
    ("shop SRV", "shop 10 25 81 b.shop, shop 10 75 80 a.shop, shop 20 100 80 c.shop",
     "a.shop 10.1.0.1, b.shop 10.1.0.2, c.shop fd00::3"),
    ("db A", "db 10.2.0.1, db 10.2.0.3", ""),
    ("x.*.db A", "x.*.db 10.2.0.1", ""),
    ("www A", SHOP + ", www shop", ""),
    ("www SRV", "www 10 100 0 shop", SHOP + ", shop fd00::3"),
    ("www CNAME", "www shop", ""),
    ("cdn A", "cdn edge.example.net.", ""),
    ("both A", "both 10.1.0.1, both 10.3.0.1", ""),
    ("app SRV", "app 10 50 0 app", "app 10.4.0.1, app 10.4.0.2"),
    ("app TXT", 'app "owner"', ""),
    ("long TXT", f'long "{"x" * 255}" "x"', ""),
    ("blog A", "app 10.4.0.1, app 10.4.0.2, blog app", ""),
    ("post MX", "post 5 www", ""),
    ("top A", "top 10.5.0.1, top 10.5.0.2", ""),
    ("top SRV", "top 10 50 0 top", "top 10.5.0.1"),
    ("top ANY", 'top "RFC8482" ""', ""),
    ("bad A", "bad 10.6.0.1", ""),
    *((question, "NOERROR", "") for question in (
        "nix.any.db A", "lost A", "ping A", "shop CNAME", "top AAAA", "long A", "shop SOA")),
    *((question, "NXDOMAIN", "") for question in (
        "none SOA", "none ANY", "no.bad A", "shop/a A", "sho A", "*.none A")),
]


def shown(section):
    return ", ".join(sorted(f"{r.name} {r[0]}".replace(f".{DOMAIN}.", "") for r in section))


class Answers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.member = cls.enterClassContext(Cluster()).start()
        put_all(cls.member, STORE)
        cls.gateway = cls.enterClassContext(Gateway(cls.member.url, "--domains", DOMAIN))
        cls.address = ("127.0.0.1", cls.gateway.dns_port)

    def ask(self, name, kind="A", **more):
        return query(self.gateway.dns_port, f"{name}.{DOMAIN}", kind, **more)

    def test_each_kind_of_record(self):
        for question, answer, additional in ANSWERS:
            with self.subTest(question):
                reply = self.ask(*question.split())
                self.assertEqual(shown(reply.answer) or dns.rcode.to_text(reply.rcode()), answer)
                self.assertEqual(shown(reply.additional), additional)
                self.assertEqual(len(reply.authority), 0 if reply.answer else 1)
                self.assertEqual(dns.flags.to_text(reply.flags), "QR AA RD")
        self.assertEqual([r.ttl for r in self.ask("blog").answer], [300, 7, 7])
        self.assertEqual(self.gateway.lookup(DOMAIN), ["10.7.0.2"])
        self.assertEqual(self.gateway.lookup(DOMAIN, "NS"), [f"one.ns.dns.{DOMAIN}."])
        self.assertEqual(self.gateway.lookup("example.net"), "REFUSED")
        self.assertEqual(self.gateway.lookup(f"maze0.{DOMAIN}"), "SERVFAIL")
        self.assertEqual(self.gateway.lookup(DOMAIN, "AXFR"), "REFUSED")
        self.assertEqual(self.gateway.log().count("port must be a whole number"), 1)
        self.assertEqual(self.gateway.metrics()["decree_dns_broken_records"], 1)

    def test_a_kept_reply_gets_the_capitals_and_turns_its_addresses(self):
        for name in "shop", "sHoP":
            self.assertEqual(str(self.ask(name).answer[0].name), f"{name}.{DOMAIN}.")
        self.assertEqual(len({str(self.ask("www").answer[1]) for _ in range(40)}), 2)

    def test_sizes(self):
        for more, is_cut, has_addresses in (({}, True, False), ({"payload": 5000}, False, False),
                                            ({"payload": 8192}, False, True),
                                            ({"tcp": True}, False, True)):
            reply = self.ask("many", "SRV", **more)
            self.assertEqual(
                (bool(reply.flags & dns.flags.TC), len(reply.answer) < 100,
                 len(reply.additional) == 100), (is_cut, is_cut, has_addresses), more)

    def test_a_lease_lowers_the_ttl_and_ends_the_record(self):
        lease = self.member.call("/v3/lease/grant", {"TTL": 200})["ID"]
        with self.member.client() as client:
            for ttl, more in (300, {}), (200, {"lease": lease}):
                client.put(key_of("leased"), '{"host": "10.9.0.1"}', **more)
                until(LIMIT_S, f"TTL {ttl}", lambda: [r.ttl for r in self.ask("leased").answer] == [ttl])
        self.member.call("/v3/lease/revoke", {"ID": lease})
        self.gateway.await_answer(f"leased.{DOMAIN}", "NXDOMAIN")

    def test_random_records_come_back_as_they_were_written(self):
        rng = random.Random(1)
        records = {f"r{i}.random": {"host": socket.inet_ntoa(rng.randbytes(4)),
                                    "port": rng.randrange(65536), "ttl": rng.randrange(1, 2**31),
                                    "text": "".join(rng.choices('a"\\ü\n', k=rng.randrange(1, 600)))}
                   for i in range(50)}
        put_all(self.member, records)
        until(LIMIT_S, "the records", lambda: self.ask("r0.random").answer)
        for name, record in records.items():
            srv, text = self.ask(name, "SRV"), self.ask(name, "TXT", tcp=True).answer[0]
            self.assertEqual({"host": str(srv.additional[0][0]), "port": srv.answer[0][0].port,
                              "ttl": text.ttl, "text": b"".join(text[0].strings).decode()}, record)

    def test_bad_queries_get_an_error_or_silence(self):
        good = dns.message.make_query(f"shop.{DOMAIN}", "A", use_edns=0, id=1).to_wire()
        s = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        s.connect(self.address)
        s.settimeout(LIMIT_S)
        for silent in b"", good[:11], b"\0\2\x80" + good[3:]:
            s.send(silent)
        for message, rcode in (
                (good[:12], "FORMERR"), (good[:-1], "FORMERR"), (good + bytes(2000), "FORMERR"),
                (good[:5] + b"\2" + good[6:], "FORMERR"), (good[:12] + b"\xc0\x0c\0\1\0\1", "FORMERR"),
                (good[:11] + b"\2" + good[12:] + good[-11:], "FORMERR"),
                (good[:-2] + b"\0\4\0\x0a\0\x08", "FORMERR"), (b"\0\1\x20" + good[3:], "NOTIMP"),
                (good[:-5] + b"\1" + good[-4:], "BADVERS"), (good[:-12] + b"\3" + good[-11:], "REFUSED")):
            s.send(message)
            self.assertEqual(dns.rcode.to_text(dns.message.from_wire(s.recv(9000)).rcode()), rcode, message)
        rng = random.Random(1)
        for _ in range(500):
            message = bytearray(good)
            for _ in range(rng.randint(1, 3)):
                message[rng.randrange(3, len(good))] = rng.choice([0, 1, 63, 192, rng.randrange(256)])
            s.send(message)
            self.assertEqual(dns.message.from_wire(s.recv(9000)).id, 1)

    def test_tcp_serves_many_questions_beside_silent_connections(self):
        silent = [self.enterContext(socket.create_connection(self.address, LIMIT_S)) for _ in range(520)]
        wire = dns.message.make_query(f"shop.{DOMAIN}", "A").to_wire()
        stream = (struct.pack("!H", len(wire)) + wire) * 100
        with socket.create_connection(self.address, LIMIT_S) as s:
            for piece in stream[:1], stream[1:50], stream[50:]:
                s.sendall(piece)
            s.shutdown(socket.SHUT_WR)
            for _ in range(100):
                self.assertEqual(len(dns.query.receive_tcp(s)[0].answer[0]), 2)
            self.assertEqual(s.recv(1), b"")
        self.assertEqual(silent[0].recv(1), b"")

    def test_mistakes_in_options_name_their_place(self):
        conf = self.gateway.path / "dns.conf"
        for text, message in (("domians = a", ":1: unknown option \"domians\"; did you mean domains?"),
                              ("\ufeff# a\r\nDomains = a..b\r\n", ':2: "a..b" is not a domain'),
                              ("domains = a\nlisten = 53", ':2: "53" is not HOST:PORT'),
                              (f"domains = a\nlisten = 127.0.0.1:{self.address[1]}", "in use"),
                              ("domains = a\nprefix = /dns# ours", ":2: the value of 'prefix' seems to end in a comment"),
                              ("", "name a domain")):
            conf.write_text(text, "utf-8")
            done = subprocess.run(
                [program("decree-dns"), "--config-file", conf, "--endpoints", self.member.url],
                env=environment(DECREE_DNS_STATE_DIR=f"{conf}.state"), capture_output=True, text=True,
                check=False, timeout=LIMIT_S)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(message, done.stderr)


class WithoutTheStore(unittest.TestCase):
    def test_it_answers_after_a_restart_and_catches_up(self):
        name = f"a.{DOMAIN}"
        with Cluster() as cluster, contextlib.ExitStack() as stack:
            member = cluster.start()
            put_all(member, {"a": {"host": "10.0.0.1"}, "b": {"host": "10.0.0.2"}})
            gateway = stack.enter_context(Gateway(member.url, "--domains", DOMAIN))
            gateway.stop()
            member.call("/v3/kv/deleterange", {"key": b64(key_of("a"))})
            member.stop()
            gateway.start(healthy=False)
            self.assertEqual(gateway.lookup(name), ["10.0.0.1"])
            self.assertIn("the store", gateway.health())
            cluster.start()
            gateway.await_answer(name, "NXDOMAIN")
            member.stop()
            self.assertEqual(gateway.lookup(f"b.{DOMAIN}"), ["10.0.0.2"])
            gateway.stop()
            (gateway.path / "state/skydns").write_text("corrupt")
            gateway.start(healthy=False)
            self.assertEqual(gateway.lookup(name), "SERVFAIL")
