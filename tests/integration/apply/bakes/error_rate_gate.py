"""The verdicts of packaging/monitoring/error-rate-gate, on a real Prometheus with a prepared history."""

import http.server
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import unittest
import urllib.request

from cluster import TOP, end_process, free_ports, until

GATE = os.path.join(TOP, "packaging/monitoring/error-rate-gate")
NOW, DAY = 1_700_000_000, 86400
PERIODS = range(-DAY - 120, -DAY + 1, 15), range(-1200, -300, 15), range(-300, 1, 15)
GOOD, FLAKY, BAD, IDLE = (100, 0), (97, 3), (50, 50), (0, 0)  # good and failed requests of a scrape
TRAFFIC = {  # yesterday, before the change, and after it
    "web1:80": (GOOD, GOOD, GOOD),
    "web10.example.org:9113": (GOOD, GOOD, BAD),
    "deserted:80": (GOOD, GOOD, IDLE),
    "dead": (GOOD, GOOD, None),
    "idle:80": (IDLE, IDLE, IDLE),
    "flaky:80": (FLAKY, FLAKY, FLAKY),
    "young:80": (None, FLAKY, BAD),
    "new:80": (None, None, FLAKY),
}


def history():
    for host, traffic in TRAFFIC.items():
        for column, code in enumerate((200, 500)):
            count = 0
            for period, requests in zip(PERIODS, traffic):
                for second in period if requests else ():
                    count += requests[column]
                    yield f'http_requests_total{{instance="{host}",code="{code}"}} {count} {NOW + second}\n'
    yield "# EOF\n"


class Proxy(http.server.BaseHTTPRequestHandler):
    """Asks Prometheus about the time NOW."""

    def do_POST(self):
        query = self.rfile.read(int(self.headers["Content-Length"]))
        if self.server.is_busy:
            self.send_error(503)
            return
        with urllib.request.urlopen(f"{self.server.prometheus}{self.path}?time={NOW}", query) as reply:
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + reply.read())

    def log_message(self, *_):
        pass


@unittest.skipUnless(shutil.which("prometheus") and shutil.which("promtool"), "prometheus is not installed")
class Verdicts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.folder / "history").write_text("".join(history()))
        subprocess.run(["promtool", "tsdb", "create-blocks-from", "openmetrics", "history", "tsdb"],
                       cwd=cls.folder, check=True, stdout=subprocess.DEVNULL)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        cls.prometheus = f"http://{address}"
        cls.addClassCleanup(end_process, subprocess.Popen(
            ["prometheus", "--config.file=/dev/null", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"],
            cwd=cls.folder, stderr=subprocess.DEVNULL))
        until(60, "Prometheus is ready", lambda: subprocess.call(["curl", "-fso/dev/null", f"{address}/-/ready"]) == 0, 0.2)

    def start_proxy(self, port=0, is_busy=False):
        proxy = self.enterContext(http.server.HTTPServer(("127.0.0.1", port), Proxy))
        proxy.prometheus, proxy.is_busy = self.prometheus, is_busy
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(proxy.shutdown)
        return proxy

    def start_gate(self, port, changed, unchanged, **settings):
        for variable, hosts in ("DECREE_CHANGED_HOSTS", changed), ("DECREE_UNCHANGED_HOSTS", unchanged):
            settings[variable] = self.folder / variable
            settings[variable].write_text("".join(f"{host}\n" for host in hosts.split()))
        return self.enterContext(subprocess.Popen(
            [GATE], env={"PATH": os.environ["PATH"], "PROMETHEUS": f"http://127.0.0.1:{port}", **settings},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))

    def expect(self, changed, unchanged, code, pattern, **settings):
        gate = self.start_gate(self.start_proxy().server_port, changed, unchanged, **settings)
        self.assertRegex(gate.stdout.read(), pattern)
        self.assertEqual(gate.wait(), code)

    def test_it_compares_with_the_unchanged_hosts(self):
        self.expect("web10", "flaky", 1, r" 50.0% .* 3.0% without it")
        self.expect("new", "flaky", 0, "^$")

    def test_a_name_does_not_match_a_longer_name(self):
        self.expect("web1", "flaky", 0, "^$")

    def test_without_busy_unchanged_hosts_it_compares_with_the_past(self):
        for unchanged in "", "idle":
            self.expect("web10", unchanged, 1, " 0.0% without it")
            self.expect("young", unchanged, 1, " 3.0% without it")
            self.expect("flaky", unchanged, 0, "^$")

    def test_it_invents_no_baseline(self):
        self.expect("new", "", 0, " 3.0% .* nothing to compare with")
        self.expect("new", "", 1, "nothing to compare with", CEILING="0.02")

    def test_one_power_cut_after_the_canaries_passes(self):
        for changed, wave, code in ("dead", "1", 0), ("dead", "0", 1), ("deserted", "1", 1), ("dead deserted", "1", 1):
            self.expect(f"web1 {changed}", "flaky", code, "none now", DECREE_WAVE=wave)

    def test_names_that_match_no_label_fail(self):
        self.expect("db1", "db2", 1, "Check METRIC")
        self.expect("db1", "db2", 0, "nothing to judge", UNMEASURED="pass")

    def test_it_names_each_host_that_has_lost_its_visitors(self):
        self.expect("web1 deserted dead idle", "flaky", 1, "none now: dead deserted:80$")

    def test_idle_hosts_and_hosts_without_the_metric_pass(self):
        for host in "idle", "db1":
            self.expect(host, "web1 dead", 0, "nothing to judge")

    def test_wrong_settings_fail(self):
        for setting in {"METRIC": "typo"}, {"HOST_LABEL": "typo"}, {"WINDOW": "5s"}:
            self.expect("idle", "web1", 1, "Check METRIC", **setting)

    def test_it_outlasts_a_restart_of_prometheus(self):
        port, = free_ports(1)
        gate = self.start_gate(port, "web1", "flaky")
        self.assertIn("curl: (7)", gate.stdout.readline())
        proxy = self.start_proxy(port, is_busy=True)
        self.assertTrue(any("error: 503" in line for line in gate.stdout))
        proxy.is_busy = False
        self.assertEqual(gate.wait(), 0)

    def test_it_fails_if_prometheus_stays_away(self):
        self.assertNotEqual(self.start_gate(free_ports(1)[0], "web1", "flaky", PATIENCE="1").wait(), 0)


if __name__ == "__main__":
    unittest.main()
