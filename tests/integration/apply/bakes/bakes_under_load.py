"""Twelve hosts in three zones run real nginx. A version passes each check and its first verify, and
fails once visitors have used up its limit of requests. Only a bake can notice that."""

import collections
import http.server
import os
import pathlib
import shutil
import subprocess
import threading
import unittest

from cluster import TOP, end_process, free_ports, until
from nginx_fleet import NGINX, NginxFleet
from site_lab import LIMIT_S, REFUSED

GATE = os.path.join(TOP, "packaging/monitoring/error-rate-gate")
LIMIT = "limit_req_zone $server_port zone=few:1m rate=1r/m;\n    server {\n        limit_req zone=few burst=100 nodelay;"
FAILED = "status 503"


@unittest.skipUnless(os.path.exists(NGINX), "nginx is not installed")
class UnderLoad(unittest.TestCase):
    def setUp(self):
        lab = self.lab = self.enterContext(NginxFleet(1))
        self.hosts = [lab.add_host(f"zone={zone}") for zone in "aaaabbbbcccc"]
        lab.write_version("good", "new_value")
        lab.apply()
        lab.write({"site.conf": "waves = 25%, 50%\nspread = zone\nbake = 15s\n"})
        self.before = lab.snapshot(), lab.versions()

    def write_bad_version(self):
        self.lab.write_version("bad", "new_value")
        template = self.lab.site / "web/templates/app"
        template.write_text(template.read_text().replace("server {", LIMIT))

    def visit(self, hosts):
        for host in hosts:
            self.lab.visitors.admit(host)
        self.lab.visitors.start()

    def expect_stop(self, report, changed, failed):
        lab = self.lab
        self.assertEqual(sorted({row["host"] for row in report["canaries"] + report["followers"]}), changed)
        self.assertEqual((report["written"], (lab.snapshot(), lab.versions())), (False, self.before))
        lab.await_health("good")
        self.assertEqual({lab.visitors.visit(host) for host in self.hosts}, {"good"})
        harmed = lab.visitors.harmed("good")
        self.assertEqual(sorted(harmed), failed)
        self.assertIn(FAILED, set.union(*harmed.values()))

    def test_verify_stops_it_in_the_bake_of_the_first_wave_with_visitors(self):
        self.visit(self.hosts[1:])
        self.write_bad_version()
        self.expect_stop(self.lab.report(code=REFUSED), ["11", "12", "13"], ["12", "13"])

    def start_prometheus(self):
        """It scrapes the counts of the visitors, as it would scrape those of a proxy."""
        lab, counts, visit = self.lab, collections.Counter(), self.lab.visitors.visit

        def count(host):
            page = visit(host)
            counts[host, 200 if page in ("good", "bad", "fine") else 503] += 1
            return page

        class Metrics(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.end_headers()
                self.wfile.write("".join(f'http_requests_total{{instance="{host}:80",code="{code}"}} {counts[host, code]}\n'
                                         for host in list(lab.nginx) for code in (200, 503)).encode())

            def log_message(self, *_):
                pass

        lab.visitors.visit = count
        exporter = http.server.HTTPServer(("127.0.0.1", 0), Metrics)
        threading.Thread(target=exporter.serve_forever, daemon=True).start()
        self.addCleanup(exporter.server_close)
        self.addCleanup(exporter.shutdown)
        config = pathlib.Path(lab.folder, "prometheus.yml")
        config.write_text("scrape_configs: [{job_name: proxy, scrape_interval: 500ms, honor_labels: true,\n"
                          f"  static_configs: [{{targets: ['127.0.0.1:{exporter.server_port}']}}]}}]\n")
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.addCleanup(end_process, subprocess.Popen(
            ["prometheus", f"--config.file={config}", f"--storage.tsdb.path={lab.folder}/tsdb",
             f"--web.listen-address={address}"], stderr=subprocess.DEVNULL))
        return f"PROMETHEUS=http://{address} WINDOW=4s {GATE}"

    @unittest.skipUnless(shutil.which("prometheus"), "prometheus is not installed")
    def test_the_gate_of_the_example_stops_it_where_verify_is_blind(self):
        lab = self.lab
        gate = self.start_prometheus()
        names = pathlib.Path(lab.folder, "names")
        names.write_text("11\n")
        trial = f"CEILING=0 DECREE_CHANGED_HOSTS={names} DECREE_UNCHANGED_HOSTS=/dev/null {gate}"

        def passes():
            return subprocess.run(trial, shell=True, capture_output=True, check=False).returncode == 0

        self.assertFalse(passes())
        self.visit(self.hosts)
        until(LIMIT_S, "Prometheus has figures", passes, 0.5)
        self.write_bad_version()
        service = lab.site / "web/conf.d/app.conf"
        service.write_text(service.read_text().replace("curl -fsSI", "curl -sSI").replace("announce_port", "announce_check = tcp\nannounce_port"))
        report = lab.report("--bake=10m", "--gate", gate, "--gate-interval=1s", code=REFUSED)
        self.assertEqual(report["gate"], 1)
        self.expect_stop(report, ["11"], ["11"])

        lab.write_version("fine", "new_value")
        until(LIMIT_S, "the errors are history", passes, 0.5)
        report = lab.report("--bake=1s", "--gate", gate)
        self.assertEqual([(w.get("zone"), len(w["hosts"])) for w in report["waves"]],
                         [(None, 1), ("a", 2), ("a", 1), ("b", 2), ("b", 2), ("c", 4)])
        self.assertEqual(set(lab.visitors.pages().values()), {"fine"})


if __name__ == "__main__":
    unittest.main()
