"""A site of five services with a few real agents, and many further hosts: as copies of a real agent's keys, or
simulated by `decree-bench hosts`. Both take their texts from a real agent, so they are of its release."""

import contextlib
import os
import pathlib
import re
import shutil

from cluster import b64, program, until
from gateway_process import running
from host_keys import join_hosts
from site_lab import SiteLab

LIMIT_S, CANARIES, TXN_HOSTS = 600, 5, 40
SERVICES = [f"s{i}" for i in range(5)]
BENCH = program("decree-bench")  # also beside the programs of another build


@contextlib.contextmanager
def site_on(n_members, n_agents=CANARIES, options=()):
    with SiteLab(n_members, options) as lab:
        shutil.rmtree(lab.site)
        lab.write({"values.yaml": "".join(f"{s}/v: x\n" for s in SERVICES)})
        for s in SERVICES:
            lab.write({f"web/conf.d/{s}.conf": lab.service(s, f"/{s}"), f"web/templates/{s}": f'{{{{getv "/{s}/v"}}}}\n'})
        lab.join(*(f"canary{i}" for i in range(n_agents)))
        lab.apply()
        yield lab


def sample_of(lab, prefix, has=bool):
    """With the placeholders of tests/bench/load/host_requests.h."""
    text = until(LIMIT_S, f"a real agent writes below {prefix}",
                 lambda: has(found := lab.value(prefix + "canary0") or "") and found, 0.1)
    for pattern, form in (("canary0", "$H"), (r'(?<=revision":)\d+', "$R"), (r'(?<="plan":)\d+', "$P"),
                          (r'(?<="revisions":")[\d,]+', "$R" + ",," * len(SERVICES))):
        text = re.sub(pattern, form, text)
    return text


def samples_of(lab):
    return {"record": sample_of(lab, "_decree/hosts/", lambda text: text.count('"key_counts"') == len(SERVICES)),
            "sign": sample_of(lab, "_decree/alive/")}


def add_copies(lab, names, samples=None):
    samples = samples or samples_of(lab)
    with lab.store.client(LIMIT_S) as client:
        for first in range(0, len(names), TXN_HOSTS):
            def put(texts, revision=0, some=tuple(names[first:first + TXN_HOSTS])):
                return client.call("/v3/kv/txn", {"success": [
                    {"request_put": {"key": b64(key.replace("$H", name)), "value": b64(text.replace("$H", name).replace("$R", str(revision)))}}
                    for name in some for key, text in texts.items()]})["header"]["revision"]
            put({"_decree/hosts/$H": samples["record"], "_decree/alive/$H": samples["sign"]}, put({"/_host/$H/.notice": "x"}))


class Swarm:
    """The hosts h0, h1 and so on. They have joined, and have their keys in `folder`."""

    def __init__(self, lab, n):
        self.n, self.folder = n, pathlib.Path(lab.folder, "swarm")
        self.folder.mkdir()
        lab.write({"web/templates/s0": "a sample\n"})
        lab.apply("--dry-run")
        files = {**samples_of(lab), "answer": sample_of(lab, "_decree/plan/answers/")}
        printed = lab.root("token", "create", "--agent", "--group", "web").split()
        joined = join_hosts(lab.members, printed[printed.index("--join") + 1], [f"h{i}" for i in range(n)])
        for name, text in {**files, **{f"{host}.pem": pem for host, pem in joined.items()}}.items():
            (self.folder / name).touch(0o600)
            (self.folder / name).write_text(text)
        self.set_round_trip(0)

    def set_round_trip(self, ms):
        (self.folder / "new").write_text(str(ms))
        (self.folder / "new").replace(self.folder / "round-trip-ms")

    def count(self, word):
        return (self.folder / "output").read_text().count(word)

    @contextlib.contextmanager
    def running(self, ports):
        """openssl.cnf may prefer the curve P-384, which costs several times as much."""
        with open(self.folder / "output", "wb") as output, running(
                BENCH, "hosts", f"--conns={self.n}", f"--dir={self.folder}",
                "--endpoints=" + ",".join(f"https://127.0.0.1:{port}" for port in ports),
                stdout=output, env={**os.environ, "OPENSSL_CONF": os.devnull}) as process:
            until(LIMIT_S, "all hosts report", lambda: self.count("ready") or process.poll() is not None, 0.1)
            assert process.poll() is None
            yield process
