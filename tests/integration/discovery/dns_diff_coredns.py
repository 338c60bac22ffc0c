"""decree-dns beside CoreDNS's etcd plugin, with random records and questions on the same store.

DECREE_SECONDS and DECREE_SEED change the run. The records avoid the differences that
decree-dns(8) lists (keys with children, broken records, a text beside a host, leases, groups
that depend on the order), and facts() leaves out the rest. dns_records.py tests those cases."""

import json
import os
import random
import shutil
import subprocess
import time
import unittest

from cluster import Cluster, b64, free_ports, until
from gateway_process import DOMAIN, LIMIT_S, Gateway, dns, key_of, listens, query, running

LABELS = ["a", "ab", "a-b", "_tcp", "z9"]
KINDS = ["A", "A", "AAAA", "SRV", "SRV", "MX", "TXT", "CNAME", "PTR", "HINFO"]


def random_name(rng, labels=LABELS):
    return ".".join(rng.choices(labels, k=rng.randint(1, 3)))


def random_records(rng):
    records = {}
    for name in (random_name(rng) + ".svc" for _ in range(25)):
        if not any(f".{a}".endswith(f".{b}") for other in records for a, b in ((name, other), (other, name))):
            fields = {"port": [80, 81, -1, 65616], "priority": [0, 5, 20], "weight": [0, 1, 30, 300],
                      "ttl": [0, 5, 600], "targetstrip": [0, 1, 2], "mail": [True, False],
                      "group": ["blue"]}
            records[name] = {rng.choice([field, field.title()]): rng.choice(values)
                             for field, values in fields.items() if rng.random() < 0.4}
            records[name]["host"] = rng.choice(["10.0.0.", "10.0.0.", "fd00::"]) + str(rng.randint(1, 30))
    for i in range(4):
        target = rng.choice([*records, "svc", "a.svc", "none", f"alias{i - 1}", f"alias{i - 1}"])
        records[f"alias{i}"] = {"host": rng.choice([f"{target}.{DOMAIN}"] * 4 + ["edge.example.net"]),
                                "port": rng.choice([0, 80]), "mail": rng.random() < 0.5}
    records["note"] = {"text": "t" * rng.choice([1, 254, 256, 600])}
    return records


def random_question(rng, records):
    name = rng.choice([rng.choice(list(records)), rng.choice(list(records)).partition(".")[2] or "none",
                       random_name(rng, LABELS + ["*", "any"]) + ".svc"])
    return rng.choice([name, name, name.upper()]), rng.choice(KINDS)


def facts(reply, name, kind):
    """Returns what must be equal, and the weights, which CoreDNS may round down."""
    records, weights = set(), {}
    has_additional = kind == "SRV" and not name.startswith("alias")
    for r in reply.answer + (reply.additional if has_additional else []):
        words = r[0].to_text().lower().split()
        if r.rdtype == dns.rdatatype.SRV:
            weight = int(words.pop(1))
            weights[tuple(words)] = weight
        records.add((str(r.name).lower(), int(r.rdtype), *words))
    rcode = None if kind in ("TXT", "CNAME", "PTR") and not records else reply.rcode()
    return (rcode, records, [r.rdtype for r in reply.authority]), weights


class Comparison(unittest.TestCase):
    def compare(self, ports, records, name, kind):
        replies = [query(port, f"{name}.{DOMAIN}", kind, tcp=True) for port in ports]
        (ours, our_weights), (theirs, weights) = (facts(r, name.lower(), kind) for r in replies)
        story = f"{name} {kind}\n{records}"
        self.assertEqual(ours, theirs, story)
        for target, weight in weights.items():
            self.assertIn(our_weights[target] - weight, (0, 1), story)
        our_ttls, ttls = ([r.ttl for r in reply.answer] for reply in replies)
        if name in records and not name.startswith("alias"):
            self.assertEqual(our_ttls, ttls, story)
        self.assertLessEqual(min(our_ttls, default=0), min(ttls, default=0), story)
        return bool(ttls)

    @unittest.skipUnless(shutil.which("coredns"), "coredns is not on PATH")
    def test_random_questions_get_the_same_answers(self):
        seed, port = int(os.environ.get("DECREE_SEED", 1)), free_ports(1)[0]
        member = self.enterContext(Cluster()).start()
        gateway = self.enterContext(Gateway(member.url, "--domains", DOMAIN))
        conf = gateway.path / "Corefile"
        conf.write_text(f"{DOMAIN}:{port} {{\nbind 127.0.0.1\netcd {{\nendpoint {member.url}\n}}\n}}\n")
        self.enterContext(running("coredns", "-conf", conf, stdout=subprocess.DEVNULL))
        until(LIMIT_S, "CoreDNS listens", lambda: listens(port))
        end, answered = time.monotonic() + float(os.environ.get("DECREE_SECONDS", 10)), []
        while not answered or time.monotonic() < end:
            rng = random.Random(seed)
            records = {**random_records(rng), "seed": {"text": str(seed)}}
            member.call("/v3/kv/deleterange", {"key": b64("/skydns/"), "range_end": b64("/skydns0")})
            member.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(key_of(name)), "value": b64(json.dumps(record))}}
                for name, record in records.items()]})
            gateway.await_answer(f"seed.{DOMAIN}", [f'"{seed}"'], "TXT")
            for _ in range(40):
                answered.append(self.compare((gateway.dns_port, port), records,
                                             *random_question(rng, records)))
            seed += 1
            time.sleep(0.5)
        print(f"{len(answered)} questions, {sum(answered)} with records; the next seed is {seed}")
        self.assertTrue(any(answered))
