"""Simulated hosts of the group web. When the template s0 changes, each sends the requests of a real agent in a
wave; tests/integration/apply/simulated_host.py compares both. It renders nothing: its answer to the plan and its
record are those of a real agent."""

import json
import re
import time

from host_swarm import VARINT, SwarmHost, revision_of
from simulated_agents import PLAN, SERVICES, field, put

GROUP = "_decree/site/groups/web/"
LIMIT_1, LIMIT_PAGE, DESCEND, KEYS_ONLY = field(3, 1), field(3, 1000), field(5, 2), field(8, 1)
TURN_LEASE_S, TURN_RENEW_S = 20, 4
# Behind the key of an event: its mod_revision, and the length of its value.
PAIR = re.compile(rb"\x10%s\x18(%s)\x20%s\x2a(%s)" % (VARINT, VARINT, VARINT, VARINT))


def number_of(data):
    return sum((byte & 127) << 7 * i for i, byte in enumerate(re.match(VARINT, data)[0]))


def pair_in(news, key):
    """Returns the revision, the JSON and the lease of a key in an event."""
    found = PAIR.match(news, news.index(key.encode()) + len(key))
    end = found.end() + number_of(found[2])
    return number_of(found[1]), json.loads(news[found.end():end]), number_of(news[end + 1:])


def keys(start, end):
    return field(1, start) + field(2, end)


def below(prefix):
    return keys(prefix, prefix[:-1] + "0")


def reads(ranges, branch=2):
    """Operations of a txn. Branch 2 is its success, and branch 3 its failure."""
    return b"".join(field(branch, field(1, r)) for r in ranges)


def write(key, value, lease=0):
    return field(2, field(2, put(key, value, lease)))


def delete(key):
    return field(2, field(3, field(1, key)))


def if_revision(key, revision):
    return field(1, field(2, 2) + field(3, key) + field(6, revision))


def if_lease(key, lease):
    return field(1, field(2, 4) + field(3, key) + field(8, lease))


def record_of(sample, name, revision):
    return re.sub(r'(?<=revision":)\d+', str(revision), sample).replace("@HOST", name)


class Cohort:
    """The txns of agent/rollout/rollout_txn.c. Each new template of a service has a new cohort."""

    def __init__(self, host, number):
        name = f"/_group/web/s0@{number:08x}"
        self.host, self.record = host, field(1, f"_decree/rollouts{name}")
        hosts, queue, slots = (f"_decree/turns{name}/{part}/" for part in ("hosts", "queue", "slots"))
        self.own = f"{hosts}~ {host}", f"{queue}~ {host}", f"{slots}{host}"
        self.ranges = [r + LIMIT_1 for r in (
            self.record, *(field(1, key) for key in self.own), below(slots), below(queue),
            keys(queue, self.own[1]) + DESCEND, below(hosts), keys(hosts, self.own[0]))]

    def change(self, first):
        return first + delete(self.own[1]) + delete(self.own[2]) + reads(self.ranges) + reads(self.ranges, 3)

    def join(self, lease):
        return self.change(write(self.own[0], self.host, lease))

    def leave(self):
        return self.change(delete(self.own[0]))


class SiteHost(SwarmHost):
    """The swarm needs the texts `record` and `answer`, with @HOST for the name."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.regions = [below("/_group/web/"), below(f"/_host/{self.name}/"),
                        *(r for s in SERVICES for r in (keys(f"/{s}", f"/{s}\0"), below(f"/{s}/")))]
        self.call_key, self.alive_key = GROUP + f"proposed/host/{self.name}", f"_decree/alive/{self.name}"
        self.cohort, self.revision, self.alive_revision = Cohort(self.name, 0), 0, 0
        self.plan = self.plan_lease = self.answer_lease = self.renewed_at = 0
        self.holds = False

    def report(self, link, revision, lease):
        record = write(f"_decree/hosts/{self.name}", record_of(self.swarm.record, self.name, revision))
        if lease:
            return link.post("KV/Txn", record + write(self.alive_key, "x" * 51, lease))
        return link.post("KV/Txn", if_revision(self.alive_key, self.alive_revision) + record)

    def live(self, link, delay_s):
        yield delay_s
        link.open(self.port)
        self.revision = revision_of((yield link.post("KV/Txn", reads(self.regions))))
        watch = link.post("Watch/Watch", *(field(1, r + field(3, self.revision + 1))
                                           for r in [*self.regions, PLAN, field(1, self.call_key)]))
        self.lease = yield from self.grant(link, 60)
        self.alive_revision = revision_of((yield self.report(link, self.revision, self.lease)))
        yield link.post("KV/Txn", self.cohort.join(self.lease))
        self.swarm.ready.extend((link, task(link), None) for task in (self.idle, self.renew))
        self.swarm.connected[self] = 0
        while True:
            news = yield watch
            if b"plan/open" in news and b'"calls"' in news:
                self.swarm.starting.append((link, self.answer_plan(link, news), None))
            elif b"proposed/host/" in news and b'"turn"' in news:
                self.swarm.starting.append((link, self.take_turn(link, news), None))
            elif b".notice" in news:
                self.swarm.starting.append((link, self.take_version(link), None))
            elif b"plan/open" in news and b'{"' not in news:  # the apply has ended
                self.holds = False

    def grant(self, link, ttl_s):
        reply = yield link.post("Lease/LeaseGrant", field(1, ttl_s))
        return number_of(reply[2 + reply[1] + 1:])  # behind the header and the tag

    def read_site(self, link, *more):
        own = field(1, f"_decree/site/hosts/{self.name}")
        names = "current", "proof", "restored", f"pause/{self.name}"
        return link.post("KV/Txn", reads([own, *(field(1, GROUP + k) for k in names), *more]))

    def read_values(self, link):
        """The newer keys of both layers, and of s0."""
        return link.post("KV/Txn", reads(r + LIMIT_PAGE + field(10, self.revision + 1) for r in self.regions[:4]))

    def answer(self, link, text, guards=b""):
        if not self.holds and time.monotonic() - self.renewed_at >= TURN_RENEW_S:
            self.renewed_at = time.monotonic()
            self.answer_lease = yield from self.grant(link, TURN_LEASE_S)
        yield link.post("KV/Txn", guards + write(f"_decree/plan/answers/{self.name}", text, self.answer_lease))

    def answer_plan(self, link, news):
        self.plan, _, self.plan_lease = pair_in(news, "_decree/plan/open")
        proposed = [f"{GROUP}proposed/{part}/{self.plan_lease}" for part in ("bundle", "reader")]
        yield link.post("Auth/AuthStatus", b"")
        yield self.read_site(link, *(keys(key, key + "/") for key in proposed))
        yield self.read_values(link)
        yield from self.answer(link, re.sub(r'(?<="plan":)\d+', str(self.plan), self.swarm.answer).replace("@HOST", self.name))

    def take_turn(self, link, news):
        def result(name, **more):
            return json.dumps({"plan": call["plan"], "turn": call["turn"], "result": name, **more}, separators=(",", ":"))

        called_at, call, _ = pair_in(news, self.call_key)
        yield from self.answer(
            link, result("claimed"), if_lease("_decree/plan/open", self.plan_lease) + if_revision(self.call_key, called_at))
        self.holds = True
        self.swarm.ready.append((link, self.hold(link), None))
        values = yield self.read_values(link)
        yield from self.answer(link, result("passed", revision=revision_of(values)))
        yield self.report(link, self.revision, 0)

    def hold(self, link):
        """Waits for no reply, as `renew`."""
        yield self.renewed_at + TURN_RENEW_S - time.monotonic()
        while self.holds:
            link.post("Lease/LeaseKeepAlive", field(1, self.answer_lease))
            link.post("KV/Txn", reads([PLAN, field(1, self.call_key)]))
            yield TURN_RENEW_S

    def take_version(self, link):
        self.holds = False
        yield link.post("KV/Txn", reads(r + LIMIT_1 + KEYS_ONLY + field(10, self.revision + 1) for r in self.regions))
        self.revision = revision_of((yield self.read_site(link)))
        former, self.cohort = self.cohort, Cohort(self.name, self.plan)
        link.post("KV/Txn", former.leave())
        yield link.post("KV/Txn", reads([former.record]))
        yield link.post("KV/Txn", reads(self.cohort.ranges))
        link.post("KV/Txn", self.cohort.join(self.lease))
        yield self.report(link, self.revision, 0)
