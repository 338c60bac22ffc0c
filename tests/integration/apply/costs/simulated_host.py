"""The simulated host of the benchmark (decree-bench hosts) sends the requests of a real agent.
Both follow the same change of a template, each behind a tap."""

import collections
import contextlib
import re
import ssl
import unittest

import machine
from cluster import until
from grpc_tap import Tap
from simulated_fleet import Swarm, site_on

LIMIT_S = 60
JOINS_COHORT = r"put\(key=_decree/turns/_group/web/s0@COHORT/hosts/"
LEAVES_COHORT = r"delete_range\(key=_decree/turns/_group/web/s0@COHORT/hosts/"
# The first host of a cohort writes its record when it joins. If two hosts try, the second joins again.
FOUNDS_COHORT = r"put\(key=_decree/rollouts/"
# A timer sends these requests, or only the last host of a cohort does. A lease may serve two applies.
IGNORED = re.compile(
    r"MemberList|LeaseGrant|LeaseKeepAlive|Range\(key=\S+ (keys_only|count_only)=1\)$|"
    r"Txn\(success\(request_range\(key=_decree/plan/open\)\)|"
    r"Txn\((success\(request_txn\()?compare.*request_delete_range\(key=_decree/rollouts/")
# A slow host sends more of these requests: an agent collects its news for a moment, and it repeats a fenced write
# that another of its writes has overtaken.
UNCOUNTED = re.compile(r".*(request_put\(key=_decree/hosts/|fence=)")


def text_of(name, value):
    if isinstance(value, list):
        return f"{name}({' '.join(text_of(*field) for field in value)})"
    if isinstance(value, bytes):
        return f"{name}={repr(value)[2:-1]}"
    return f"{name}={'N' if name == 'lease' or name.endswith('revision') else value}"


def form_of(request, host):
    """A line without the parts that differ between hosts."""
    text = text_of(*request)
    # The random name of the lab's folder may contain that of a host.
    for pattern, form in ((r"decree-it-\w+", "LAB"), (host, "HOST"), (r'value=\{"host".*\\n', "value=RECORD"),
                          (r'value=\{"machine"[^}]*}', "value=SIGN"), (r"@[0-9a-f]{8}", "@COHORT"), (r'(?<=":)\d+', "N")):
        text = re.sub(pattern, form, text)
    return text


def is_of_fence(field):
    return re.fullmatch(r"\w+\((request_range\(|(result=1 )?target=2 )key=_decree/alive/[^()]*\)+", text_of(*field))


def parts_of(request):
    """An agent joins the nested txns that are ready at the same moment. A fence becomes a last field without details."""
    method, fields = request
    if method != "Txn":
        return [request]
    own = [field for field in fields if not is_of_fence(field)]
    fence = [("fence", len(fields) - len(own))] * (own != fields)
    is_nested = all(value[0][0] == "request_txn" for _, value in own)
    return [(method, [field, *fence]) for field in own] if is_nested else [(method, own + fence)]


def forms_of(tap, host):
    return [form_of(part, host) for request in list(tap.requests) for part in parts_of(request)]


def count(forms):
    counts = collections.Counter(form for form in forms if not IGNORED.match(form))
    return collections.Counter({form: 1 if UNCOUNTED.match(form) else n for form, n in counts.items()})


def listing(title, counts):
    operations = re.compile(r" (?=(compare|success|failure)\()")
    return "".join(f"\n{title}, {n} x\n    " + operations.sub("\n        ", form) for form, n in counts.items())


class Follower(unittest.TestCase):
    def tap(self, lab, *files):
        tls = ssl.create_default_context(cafile=lab.store.file("ca.crt"))
        tls.check_hostname = False
        tls.load_cert_chain(*files)
        return self.enterContext(contextlib.closing(Tap(lab.store, tls)))

    def change_template(self, lab, taps, text):
        """Returns the report of the apply. At last a host leaves its old cohort and joins the new one, in any order."""
        for tap in taps.values():
            tap.requests.clear()
        lab.write({"web/templates/s0": text})
        report = lab.report("--strict")
        for host, tap in taps.items():
            for move in JOINS_COHORT, LEAVES_COHORT:
                until(LIMIT_S, f"{host} sends {move}", lambda host=host, tap=tap, move=move: re.search(move, "".join(forms_of(tap, host))))
        return report

    @machine.needs("trials")
    def test_the_simulated_host_sends_the_requests_of_a_real_agent(self):
        lab = self.enterContext(site_on(1))
        agent = lab.agents[-1]
        simulated, swarm = "h0", Swarm(lab, 1)
        taps = {simulated: self.tap(lab, swarm.folder / "h0.pem"),
                agent.name: self.tap(lab, f"{agent.credentials}/own.crt", f"{agent.credentials}/own.key")}
        agent.stop()
        agent.start("--endpoints", f"https://127.0.0.1:{taps[agent.name].port}", "--services-from-store")
        until(LIMIT_S, "the agent is back", lambda: re.search(JOINS_COHORT, "".join(forms_of(taps[agent.name], agent.name))))
        self.enterContext(swarm.running([taps[simulated].port]))
        self.change_template(lab, taps, "the requests of the start end here\n")
        earlier = forms_of(taps[agent.name], agent.name)  # their second join may come late

        report = self.change_template(lab, taps, "a new template\n")
        self.assertLessEqual(set(taps), {row["host"] for row in report["followers"]})
        sent = [forms_of(tap, host) for host, tap in taps.items()]
        if re.search(FOUNDS_COHORT, "".join(earlier + sent[1])):  # the agent has overtaken the canary
            sent = [[form for form in forms if not re.search(JOINS_COHORT, form)] for forms in sent]
        ours, real = map(count, sent)
        self.assertTrue(ours == real, "adapt tests/bench/load/host_requests.c:" + listing("only the agent sends", real - ours) +
                        listing("only the simulated host sends", ours - real))


if __name__ == "__main__":
    unittest.main()
