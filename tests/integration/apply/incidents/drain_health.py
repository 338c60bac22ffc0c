"""The agent asks the health URL before a drain, at its end, and after it. One web server plays that URL for all hosts."""

import http.server
import json
import pathlib
import threading
import unittest

from cluster import until
from drain_lab import DrainLab
from site_lab import LIMIT_S, REFUSED

ANY_CODE = (0, 1, 6, 7)


class Page(http.server.BaseHTTPRequestHandler):
    """/HOST/health follows the drain's file, /HOST/deaf ignores it, and /HOST/cached remembers it. /health is missing."""

    def do_GET(self):
        host, _, kind = self.path[1:].partition("/")
        is_out = pathlib.Path(self.server.folder, f"{host}.out").exists()
        if is_out and kind == "cached":
            self.server.cache.add(host)
        fails = {"health": is_out, "cached": host in self.server.cache}.get(kind, False)
        self.send_response(404 if host == "health" else 503 if fails else 200)
        self.end_headers()

    def log_message(self, *_):
        pass


class HealthUrl(unittest.TestCase):
    def setUp(self):
        self.lab = self.enterContext(DrainLab())
        self.server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Page))
        self.server.folder, self.server.cache = self.lab.folder, set()
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(self.server.shutdown)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        self.lab.start("a", "b")
        self.define("health = /{{.host}}/health")
        self.lab.change("one")

    def define(self, health):
        self.lab.write({"web/templates/app": '{{getv "/web/a"}}\n',
                        "web/conf.d/app.conf": f"[service]\nreload = true\nverify = {self.url}/\nverify_timeout = 1500ms\nsettle = 100ms\n"
                                               f"drain = 200ms\n{health}\n[file main]\nsrc = app\ndest = {self.lab.folder}/{{{{.host}}}}/app\n"})

    def test_only_a_drain_without_a_proof_is_named(self):
        self.assertNotIn("untested", self.lab.change("two"))
        self.define("health = /{{.host}}/deaf")
        self.assertIn(f"untested app on a: {self.url}/a/deaf ignores the drain", self.lab.change("three"))
        self.assertIn(f"untested app on b: {self.url}/b/deaf ignores the drain", self.lab.run("put", "/web/a", "put", "--wait"))
        self.define("")
        said = self.lab.change("put", b="two") + self.lab.run("put", "/web/a", "four", "--wait")
        self.assertIn(f"untested app on a, b: the drain is unproven, since {self.url}/health answers 404 even before it", said)
        self.define("health = none")
        self.assertNotIn("untested", self.lab.change("four", b="three") + self.lab.run("put", "/web/a", "five", "--wait"))

    def test_a_url_that_stays_down_stops_the_version_at_its_canary_and_shows_until_it_passes(self):
        self.define("health = /{{.host}}/cached")
        self.lab.apply()
        said = self.lab.change("two", code=REFUSED)
        (canary,) = self.server.cache
        self.assertIn(f"waiting  {canary}: {self.url}/{canary}/cached must pass again", said)
        self.assertIn("answers 503, although the drain has ended. If nginx has open_file_cache", said)
        self.assertEqual(self.lab.files(), ["one", "one"])

        series = f'decree_host_drained_seconds{{host="{canary}",reason="health"}}'
        until(LIMIT_S, "the metrics have the host", lambda: series in self.lab.metrics())
        for command in "hosts", "status":
            self.assertRegex(self.lab.run(command, code=ANY_CODE), rf"(?m)^{canary} .*out of its balancers for .*open_file_cache")
        (host,) = json.loads(self.lab.run("hosts", canary, "-o", "json", code=ANY_CODE))["hosts"]
        self.assertEqual((host["drain"]["state"], host["drain"]["cause"]), ("out", "health"))
        self.server.cache.clear()
        until(LIMIT_S, "the host is in", lambda: "decree_hosts_drained 0\n" in self.lab.metrics())

    def test_it_stops_a_put_too(self):
        self.define("health = /{{.host}}/cached")
        self.lab.apply()
        self.assertIn("open_file_cache", self.lab.run("put", "/web/a", "two", "--wait", code=REFUSED))
        self.assertEqual((self.lab.files(), len(self.server.cache)), (["one", "one"], 1))


if __name__ == "__main__":
    unittest.main()
