"""packaging/monitoring under promtool, and in a real Prometheus that scrapes a secured cluster with
the configuration of docs/operations/monitoring.md."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import textwrap
import unittest
import urllib.error
import urllib.parse
import urllib.request

from cluster import TOP, Cluster, end_process, free_ports, until
from relays_lab import add_relay
from secure_lab import Agent, Lab, read
from site_lab import REFUSED, SiteLab

LIMIT_S = 60
FILES = f"{TOP}/packaging/monitoring"
FAILED_BOOT = {"status": {"order": {"since_ms": 1, "by": "ann"}, "phase": "booted", "since_ms": 1, "failed": True}, "step": 5}


class Prometheus(contextlib.AbstractContextManager):
    def __init__(self, lab):
        directory = pathlib.Path(lab.folder)
        config = re.search(r"(^    .*\n)+", read(TOP, "docs/operations/monitoring.md"), re.M).group()
        for i, member in enumerate(lab.members, 1):
            config = config.replace(f"10.0.0.{i}:2379", f"{member.host}:{member.client_port}")
        config = re.sub(r', "10\.0\.0\.\d:2379"', "", config)
        (directory / "prometheus.yml").write_text("global: {evaluation_interval: 1s}\n" + textwrap.dedent(config).replace("15s", "2s"))
        (directory / "decree-ca.crt").write_text(lab.members[0].root("ca", "show"))
        shutil.copy(f"{FILES}/rules.yml", directory)
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.process = subprocess.Popen(
            ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series",
             f"--web.listen-address={self.address}", "--log.level=error"], cwd=directory)

    def __exit__(self, *_):
        end_process(self.process)

    def ask(self, path, **parameters):
        """Returns {} while Prometheus starts."""
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with direct.open(url, timeout=LIMIT_S) as reply:
                return json.load(reply)["data"]
        except urllib.error.HTTPError as e:
            with e:
                assert e.code == 503, f"{parameters}: {e.read()}"
        except OSError:
            assert self.process.poll() is None, "Prometheus has ended"
        return {}

    def wait_for(self, query):
        until(LIMIT_S, f"{query} has a result",
              lambda: self.ask("query", query=query).get("result"), 0.2)


def dashboard_queries():
    return [target["expr"].replace("$job", "decree").replace("$__rate_interval", "1m")
            for panel in json.loads(read(FILES, "dashboard.json"))["panels"]
            for target in panel.get("targets", [])]


def selectors(query):
    """The metrics of a query, each with the labels that it asks for."""
    query = re.sub(r"\w+ (by|without|on) \(.*?\)|\[\w+\]|\w+\(|\b(and|or|unless)\b", " ", query)
    return re.findall(r"[a-z]\w*(?:\{.*?\})?", query)


class Monitoring(unittest.TestCase):
    def test_each_alert_fires_for_trouble_only(self):
        for words in (["check", "rules", "--lint-fatal", "rules.yml"],
                      ["test", "rules", "rules_test.yml"]):
            subprocess.run(["promtool", *words], cwd=FILES, check=True)
        self.assertCountEqual(re.findall(r"alert: (\w+)", read(FILES, "rules.yml")),
                              set(re.findall(r'alertname="(\w+)', read(FILES, "rules_test.yml"))))

    def test_a_secured_cluster_has_the_series_of_all_rules_and_panels(self):
        with Lab(3) as lab:
            member = lab.found()[0]
            add_relay(lab, "r1")
            with Prometheus(lab) as prometheus:
                token = member.token("--agent", "--read", "/web/")
                failing = Agent(lab, "web1").start("--join", token)
                failing.follows(member, "x")
                pathlib.Path(failing.dir, "state/reboot").write_text(json.dumps(FAILED_BOOT), encoding="utf-8")
                gone = Agent(lab, "web2").start("--join", token)
                gone.follows(member, "y")
                prometheus.wait_for("decree_hosts == 2")
                gone.stop()
                member.root("del", "/web/a")  # some series exist only for a service in trouble
                member.attempt("once", "a", "--every", "24h", "--", "false")
                prometheus.wait_for("sum(up) == 3")
                prometheus.wait_for('decree_service_last_success_seconds{host="web1",service="a"}')
                rules = [rule for group in prometheus.ask("rules")["groups"] for rule in group["rules"]]
                self.assertTrue(rules)
                for query in dashboard_queries():
                    prometheus.wait_for(query)
                for query in dashboard_queries() + [rule["query"] for rule in rules]:
                    for selector in selectors(query):
                        prometheus.wait_for(selector)

    def test_the_alert_for_a_failed_apply_ends_with_a_good_one(self):
        firing = 'ALERTS{alertname="DecreeApplyFailed",alertstate="firing"}'
        with SiteLab() as lab, Prometheus(lab) as prometheus:
            stopped = lab.join("a", "b", "c")[1]
            lab.apply("-m", "a private remark")
            lab.run("pause", "c", "-m", "a private remark")
            stopped.stop()
            prometheus.wait_for("decree_site_version == 1 and time() - decree_site_version_timestamp_seconds < 600")
            prometheus.wait_for('decree_host_absent{host="b",state="silent"}')
            prometheus.wait_for('decree_host_absent{host="c",state="paused"}')
            prometheus.wait_for('absent(decree_host_absent{host="a"})')
            self.assertEqual(prometheus.ask("query", query=firing)["result"], [])
            lab.write({"values.yaml": "web: {a: bad}\n"})
            lab.apply("-m", "a private remark", code=REFUSED)
            prometheus.wait_for(firing)
            self.assertNotRegex(lab.metrics(), "private remark|root")
            lab.write({"values.yaml": "web: {a: two}\n"})
            lab.apply()
            prometheus.wait_for(f"absent({firing}) and on () decree_site_version == 2")

    def test_a_start_and_a_password_do_not_look_like_trouble(self):
        with Cluster() as cluster:
            member = cluster.start()
            member.call("/v3/auth/user/add", {"name": "ann", "password": "secret"})
            metrics = member.metrics()
        self.assertEqual(metrics["etcd_server_leader_changes_seen_total"], 0)
        self.assertEqual([name for name in metrics if re.search("seconds.*UserAdd", name)], [])
