"""Simulated hosts of the group web. In an apply, each sends the thirty requests of a real agent that is
not the canary. It renders nothing: its answer to the plan and its record are those of a real agent."""

import random
import re

from host_swarm import VARINT, SwarmHost, revision_of
from simulated_agents import PLAN, SERVICES, field, put

GROUP = "_decree/site/groups/web/"
LIMIT_1 = field(3, 1)
PLAN_NUMBER = re.compile(rb"plan/open\x10(%s)" % VARINT)


def below(prefix):
    return field(1, prefix) + field(2, prefix[:-1] + "0")


def txn(reads=(), puts=(), deletes=()):
    return b"".join(field(2, field(kind, op)) for kind, ops in ((2, puts), (3, deletes), (1, reads)) for op in ops)


def record_of(sample, name, revision):
    return re.sub(r'(?<=revision":)\d+', str(revision), sample).replace("@HOST", name)


class SiteHost(SwarmHost):
    """The swarm needs the texts `record` and `answer`, with @HOST for the name."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.layers = [below("/_group/web/"), below(f"/_host/{self.name}/")]
        self.scopes = [keys for s in SERVICES for keys in (field(1, f"/{s}"), below(f"/{s}/"))]
        self.version = 0

    def report(self, link, revision, lease):
        puts = [put(f"_decree/hosts/{self.name}", record_of(self.swarm.record, self.name, revision)),
                *[put(f"_decree/alive/{self.name}", "x" * 51, lease)] * bool(lease)]
        return link.post("KV/Txn", txn(puts=puts))

    def live(self, link, delay_s):
        yield delay_s
        link.open(self.port)
        revision = revision_of((yield link.post("KV/Txn", txn(self.layers + self.scopes))))
        watch = link.post("Watch/Watch", *(field(1, keys + field(3, revision + 1))
                                           for keys in [*self.layers, *self.scopes, PLAN]))
        if not self.lease:
            lease = random.getrandbits(62)
            yield link.post("Lease/LeaseGrant", field(1, 60) + field(2, lease))
            self.lease = lease
        yield self.report(link, revision, self.lease)
        self.swarm.ready.extend((link, task(link), None) for task in (self.idle, self.renew))
        self.swarm.connected[self] = 0
        while True:
            news = yield watch
            if b"plan/open" in news:
                self.swarm.ready.append((link, self.look_at_plan(link, news), None))
            elif b".notice" in news:
                self.swarm.ready.append((link, self.take_version(link), None))

    def read_site(self, link):
        own = field(1, f"_decree/site/hosts/{self.name}")
        yield link.post("KV/Txn", txn([own]))
        yield link.post("Auth/AuthStatus", b"")
        yield link.post("Auth/RoleGet", field(1, "_group:web"))
        return (yield link.post("KV/Txn", txn([own, *(field(1, GROUP + k) for k in ("current", "proof", "restored"))])))

    def look_at_plan(self, link, news):
        yield link.post("KV/Range", PLAN)
        if b'"control"' not in news:
            return
        number = sum((byte & 127) << 7 * i for i, byte in enumerate(PLAN_NUMBER.search(news)[1]))
        lease = random.getrandbits(62)
        yield from self.read_site(link)
        yield link.post("KV/Txn", txn([below(GROUP + f"proposed/{part}/") for part in ("bundle", "values", "reader")]))
        yield link.post("KV/Txn", txn(self.layers + self.scopes[:2]))
        for scope in "/_group/web/", f"/_host/{self.name}/", "/s0/", "/s0/":
            yield link.post("KV/Range", below("_decree/plan/secret/values" + scope))
        yield link.post("Lease/LeaseGrant", field(1, 10) + field(2, lease))
        answer = re.sub(r'(?<="plan":)\d+', str(number), self.swarm.answer).replace("@HOST", self.name)
        yield link.post("KV/Txn", txn(puts=[put(f"_decree/plan/answers/{self.name}", answer, lease)]))

    def take_turn(self, link, version, is_listed):
        """As agent/rollout/rollout_txn.c. Each new template makes a new cohort."""
        cohort = f"/_group/web/s0@{version:08x}"
        top = f"_decree/turns{cohort}/"
        own = [f"{top}{name}/~ {self.name}" for name in ("hosts", "queue", "slots")]
        reads = [field(1, f"_decree/rollouts{cohort}"), *(field(1, key) for key in own),
                 *(below(f"{top}{name}/") for name in ("hosts", "queue", "slots")),
                 field(1, top + "hosts/") + field(2, own[0]), field(1, top + "queue/") + field(2, own[1])]
        return link.post("KV/Txn", txn(
            [keys + LIMIT_1 for keys in reads], [put(own[0], self.name, self.lease)] if is_listed else [],
            [] if is_listed is None else [field(1, key) for key in own[is_listed:]]))

    def take_version(self, link):
        self.version += 1
        yield link.post("KV/Txn", txn([keys + LIMIT_1 + field(8, 1) for keys in self.layers + self.scopes]))
        site = yield from self.read_site(link)
        bundle = GROUP + "bundles/" + re.search(rb'"bundle":"(\w+)', site)[1].decode()
        yield link.post("KV/Txn", txn([field(1, bundle) + field(2, bundle + "/")]))
        yield self.take_turn(link, self.version - 1, False)
        yield link.post("KV/Txn", txn([field(1, "_decree/rollouts/_group/web/s0@old")]))
        yield self.take_turn(link, self.version, None)
        yield self.take_turn(link, self.version, True)
        yield self.report(link, 0, 0)  # the reload runs
        yield self.report(link, revision_of(site), 0)
