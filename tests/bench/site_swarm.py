"""Simulated hosts of the group web. In an apply, each sends the requests of a real agent in a
wave. It renders nothing: its answer to the plan and its record are those of a real agent."""

import json
import random
import re

from host_swarm import VARINT, SwarmHost, revision_of
from simulated_agents import PLAN, SERVICES, field, put

GROUP = "_decree/site/groups/web/"
LIMIT_1 = field(3, 1)
TURN_LEASE_S, TURN_RENEW_S = 20, 4
PLAN_NUMBER = re.compile(rb"plan/open\x10(%s)" % VARINT)


def below(prefix):
    return field(1, prefix) + field(2, prefix[:-1] + "0")


def txn(reads=(), puts=()):
    return b"".join(field(2, field(kind, op)) for kind, ops in ((2, puts), (1, reads)) for op in ops)


def record_of(sample, name, revision):
    return re.sub(r'(?<=revision":)\d+', str(revision), sample).replace("@HOST", name)


class SiteHost(SwarmHost):
    """The swarm needs the texts `record` and `answer`, with @HOST for the name."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.layers = [below("/_group/web/"), below(f"/_host/{self.name}/")]
        self.scopes = [keys for s in SERVICES for keys in (field(1, f"/{s}"), below(f"/{s}/"))]
        self.call_key = GROUP + f"proposed/host/{self.name}"
        self.holds = False

    def report(self, link, revision, lease):
        puts = [put(f"_decree/hosts/{self.name}", record_of(self.swarm.record, self.name, revision)),
                *[put(f"_decree/alive/{self.name}", "x" * 51, lease)] * bool(lease)]
        return link.post("KV/Txn", txn(puts=puts))

    def live(self, link, delay_s):
        yield delay_s
        link.open(self.port)
        revision = revision_of((yield link.post("KV/Txn", txn(self.layers + self.scopes))))
        watch = link.post("Watch/Watch", *(field(1, keys + field(3, revision + 1))
                                           for keys in [*self.layers, *self.scopes, PLAN, field(1, self.call_key)]))
        if not self.lease:
            lease = random.getrandbits(62)
            yield link.post("Lease/LeaseGrant", field(1, 60) + field(2, lease))
            self.lease = lease
        yield self.report(link, revision, self.lease)
        self.swarm.ready.extend((link, task(link), None) for task in (self.idle, self.renew))
        self.swarm.connected[self] = 0
        while True:
            news = yield watch
            if b"plan/open" in news and b'"calls"' in news:
                self.swarm.ready.append((link, self.answer_plan(link, news), None))
            elif b"proposed/host/" in news and b'"turn"' in news:
                self.swarm.ready.append((link, self.take_turn(link, news), None))
            elif b".notice" in news:
                self.swarm.ready.append((link, self.take_version(link), None))

    def read_site(self, link, *more):
        own = field(1, f"_decree/site/hosts/{self.name}")
        return link.post("KV/Txn", txn([own, *(field(1, GROUP + k) for k in ("current", "proof", "restored")), *more]))

    def read_values(self, link):
        return link.post("KV/Txn", txn(self.layers + self.scopes[:2]))

    def answer(self, link, text, lease):
        return link.post("KV/Txn", txn(puts=[put(f"_decree/plan/answers/{self.name}", text, lease)]))

    def grant(self, link):
        lease = random.getrandbits(62)
        yield link.post("Lease/LeaseGrant", field(1, TURN_LEASE_S) + field(2, lease))
        return lease

    def answer_plan(self, link, news):
        number = sum((byte & 127) << 7 * i for i, byte in enumerate(PLAN_NUMBER.search(news)[1]))
        yield self.read_site(link, below(GROUP + "proposed/bundle/"), below(GROUP + "proposed/reader/"))
        yield self.read_values(link)
        lease = yield from self.grant(link)
        yield self.answer(link, re.sub(r'(?<="plan":)\d+', str(number), self.swarm.answer).replace("@HOST", self.name), lease)

    def take_turn(self, link, news):
        call = {name: int(re.search(rb'"%s":(\d+)' % name.encode(), news)[1]) for name in ("plan", "turn")}
        self.holds = True
        lease = yield from self.grant(link)
        yield self.answer(link, json.dumps({**call, "result": "claimed"}), lease)
        yield self.read_values(link)
        yield self.answer(link, json.dumps({**call, "result": "passed"}), lease)
        yield TURN_RENEW_S
        while self.holds:
            link.post("Lease/LeaseKeepAlive", field(1, lease))
            link.post("KV/Txn", txn([PLAN, field(1, self.call_key)]))
            yield TURN_RENEW_S

    def take_version(self, link):
        self.holds = False
        yield link.post("KV/Txn", txn([keys + LIMIT_1 + field(8, 1) for keys in self.layers + self.scopes]))
        site = yield self.read_site(link)
        yield self.report(link, revision_of(site), 0)
