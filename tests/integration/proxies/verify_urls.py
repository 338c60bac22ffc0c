"""The rules of a `verify` with URLs, against a server whose pages depend on the managed files."""

import contextlib
import http.server
import pathlib
import re
import socket
import threading
import time
import unittest

from agent_host import Host
from cluster import until
from signed_lab import SignedLab
from site_lab import LIMIT_S, REFUSED, SiteLab


class Page(http.server.BaseHTTPRequestHandler):
    """/NAME fails while NAME or HOST/NAME is down, or while the file of the asked host has the word breaks-NAME.
    The word NAME=STATUS sets its status. /domain needs the asked name in the file."""

    def do_GET(self):  # noqa: N802
        name, host = self.path[1:], self.headers["Host"].split(":")[0]
        file = pathlib.Path(self.server.file_of(host))
        if name in self.server.hanging:
            self.rfile.read(1)
            return
        time.sleep(0.9 if name == "slow" else 0)
        is_down = name in self.server.down or f"{host}/{name}" in self.server.down
        fails = is_down or (file.exists() and f"breaks-{name}" in file.read_text())
        given = re.search(rf"{name}=(\d+)", file.read_text() if file.exists() else "")
        status = int(given[1]) if given else 302 if name == "moved" else 200
        if name == "domain" and not (file.exists() and host in file.read_text().split()):
            status = 404
        with contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.0 %d X\r\nLocation: /down\r\n\r\nx" % (502 if fails else status))
            while name == "endless":
                self.wfile.write(bytes(999))


class Ipv6Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6


class Case(unittest.TestCase):
    def serve(self, file_of, address="127.0.0.1", port=0):
        self.server = (Ipv6Server if ":" in address else http.server.ThreadingHTTPServer)((address, port), Page)
        self.server.file_of, self.server.down, self.server.hanging = file_of, {"down"}, set()
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)

    def need_ipv6(self):
        with socket.socket(socket.AF_INET6) as probe:
            try:
                probe.bind(("::1", 0))
            except OSError:
                self.skipTest("needs ::1")

    def urls(self, *names):
        return " ".join(f"http://{{{{.host}}}}:{self.server.server_port}/{name}" for name in names)


class LocalService(Case):
    def begin(self, *names, address="127.0.0.1", **options):
        self.host = self.enterContext(Host())
        self.serve(lambda _: self.host.dest(), address)
        self.host.service(verify=self.urls(*names), verify_timeout="2s", settle="0", **options)
        revision = self.host.put("/app/v", "one")
        self.host.start()
        self.host.wait_applied(revision, LIMIT_S)

    def takes(self, value):
        revision = self.host.put("/app/v", value)
        self.host.wait_log(f"leaves it out service=app rev={revision}", LIMIT_S)
        self.host.wait_file(value + "\n")

    def refuses(self, name, kept):
        self.host.put("/app/v", f"breaks-{name}")
        self.assertIn(f"/{name} answers 502, and answered 200 before", str(self.host.wait_status("verify-failed", limit_s=LIMIT_S)))
        self.host.wait_file(kept + "\n")

    def outage(self, **options):
        self.begin("shop", "blog", "wiki", "moved", "endless", **options)
        self.server.down.add("blog")
        self.server.hanging.add("wiki")
        self.takes("two")
        self.refuses("shop", "two")

    def test_a_put_is_judged_by_the_pages_that_work(self):
        self.outage(reload="true")

    def test_so_is_a_put_without_a_rollout(self):
        self.outage()

    def test_so_are_live_keys(self):
        self.outage(reload="true", live="/app")

    def test_a_slow_page_guards_live_keys_too(self):
        self.begin("shop", "slow", reload="true", live="/app")
        self.refuses("slow", "one")

    def test_a_new_host_comes_up_during_an_outage(self):
        self.begin("shop", "down", reload="true")
        self.host.wait_log("fails with files that it has accepted", LIMIT_S)
        self.host.wait_file("one\n")

    def test_a_name_also_reaches_a_server_with_only_ipv6(self):
        self.need_ipv6()
        self.begin("shop", address="::1")
        self.refuses("shop", "one")


class Site(Case):
    def setUp(self):
        self.lab = self.enterContext(SiteLab())

    def service(self, name, *pages):
        return self.lab.service(name, more=f"verify = {self.urls(*pages)}\nverify_timeout = 2s")

    def test_a_new_url_must_pass(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda host: f"{lab.folder}/{host}/app")
        lab.write({"web/conf.d/app.conf": self.service("app", "shop")})
        lab.apply()
        lab.write({"web/conf.d/app.conf": self.service("app", "shop", "down")})
        self.assertIn("/down answers 502", lab.apply(code=REFUSED))

    def test_a_status_is_the_only_one_that_passes(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda host: f"{lab.folder}/{host}/app")
        lab.write({"web/conf.d/app.conf": self.service("app", "shop", "api")})
        lab.apply()
        lab.write({"web/templates/app": "api=401 shop=301\n"})
        self.assertIn("if this is meant, write 401 after the URL in verify", lab.apply(code=REFUSED))
        lab.write({"web/conf.d/app.conf": self.service("app", "shop", "api 401")})
        self.assertIn("/shop answers 301, and answered 200 before", lab.apply("--strict"))
        lab.write({"web/templates/app": "open\n"})
        self.assertIn("/api answers 200 instead of 401", lab.apply(code=REFUSED))
        lab.run("rollback", "1", "--yes")
        self.assertEqual(lab.files(), ["v1 one"])

    def with_domain(self, key, more=""):
        url = f'http://{{{{ value "{key}" }}}}:{self.server.server_port}/domain'
        return {"web/conf.d/app.conf": self.lab.service("app", more=f"verify = {url}\nverify_timeout = 2s\n{more}")}

    def test_each_host_asks_for_its_own_domain(self):
        lab = self.lab
        lab.join("a", "b")
        self.serve(lambda name: f"{lab.folder}/{'a' if name[0] == 'a' else 'b'}/app")
        lab.write({**self.with_domain("/web/a"), "values.yaml": "web/a: a.example\n", "hosts/b.yaml": "web/a: b.example\n"})
        lab.apply("--strict")
        lab.write({"hosts/b.yaml": "web/a: 127.0.0.9\n"})  # nothing listens there
        lab.apply()
        lab.write({"hosts/b.yaml": "web/a: breaks-domain\n"})
        self.assertNotIn("still down", lab.apply(code=REFUSED))
        lab.run("put", "/web/a", "a2.example", "--wait")
        lab.run("put", "/web/a", "a.breaks-domain", "--wait", code=REFUSED)
        self.assertEqual(lab.files(), ["v1 a2.example", "v1 127.0.0.9"])

    def test_a_value_that_only_verify_reads_is_tested_too(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda _: f"{lab.folder}/a/app")
        lab.write({**self.with_domain("/page/name"), "values.yaml": "web/a: one\npage/name: one\n"})
        lab.apply("--strict")
        lab.write({"values.yaml": "web/a: one\npage/name: typo\n"})
        self.assertRegex(lab.apply(code=REFUSED), r"http://typo:\d+/domain answers 404")
        lab.write({"values.yaml": "web/a: one\npage/name: v1\n"})
        lab.apply()
        self.assertEqual(lab.files("app.seen"), ["v1 one"])

    def test_a_rollback_may_return_to_a_domain_that_fails(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda _: f"{lab.folder}/a/app")
        for name in "old", "new":
            lab.write({**self.with_domain("/web/a"), "values.yaml": f"web/a: {name}\n"})
            lab.apply()
        self.server.down.add("old/domain")
        self.assertIn("this does not stop a rollback", lab.run("rollback", "1", "--yes"))
        self.assertEqual(lab.files(), ["v1 old"])

    def test_a_rollback_may_return_to_ipv6_alone(self):
        def close_ipv4_in_reload():
            until(LIMIT_S, "the previous file is back", lambda: lab.files() == ["v1 one"])
            self.server.shutdown()
            self.server.server_close()
            is_open.unlink()

        self.need_ipv6()
        lab, is_open = self.lab, pathlib.Path(self.lab.folder, "ipv4")
        lab.join("a")
        self.serve(lambda _: f"{lab.folder}/a/app", "::1")
        lab.write({"web/conf.d/app.conf": self.service("app", "shop").replace("reload = ", f"reload = while test -e {is_open}; do sleep 0.1; done; ")})
        lab.apply()
        self.serve(self.server.file_of, port=self.server.server_port)
        lab.write({"web/templates/app": "both\n"})
        lab.apply()
        is_open.touch()
        threading.Thread(target=close_ipv4_in_reload, daemon=True).start()
        lab.run("rollback", "1", "--yes")
        self.assertEqual(lab.files(), ["v1 one"])

    def test_a_url_takes_only_an_ordinary_host_name(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda _: f"{lab.folder}/a/app")
        for more, files, cause in (("", {"values.yaml": "web/a: hidden/x\n"}, "not a host name"),
                                   ("live = /web", {"values.yaml": "web/a: hidden\n"}, "a live key"),
                                   ("", {"site.conf": "unsigned = /web/\n"}, "an unsigned key")):
            lab.write({**self.with_domain("/web/a", more), **files})
            self.assertIn(cause, lab.run("check", str(lab.site), code=2))
        self.assertIn("an unsigned key", lab.apply(code=2))
        lab.write({**self.with_domain("/web/a"), "values.yaml": """web/a: !template '{{value "/web/b"}}'\n""",
                   "site.conf": "secret = /web/b\n", "../secrets/web/b": "hidden"})
        said = lab.apply("--secrets", f"{lab.folder}/secrets", code=REFUSED)
        self.assertIn("comes from a secret", said)
        self.assertNotIn("hidden", said)

    def test_a_host_joins_during_an_outage(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda host: f"{lab.folder}/{host}/app")
        lab.write({"web/conf.d/app.conf": self.service("app", "shop", "blog")})
        lab.apply()
        self.server.down.add("blog")
        lab.join("b")
        until(LIMIT_S, "b is only unhealthy", lambda: "unhealthy" in lab.store.attempt("hosts", "show", "b").stdout, 0.2)
        self.assertEqual(lab.files(), ["v1 one"] * 2)

    def test_the_canary_is_a_host_where_the_url_works(self):
        lab = self.lab
        for host in "abc":
            lab.join(host)
        self.serve(lambda host: f"{lab.folder}/{host}/app")
        lab.write({"web/conf.d/app.conf": self.service("app", "shop", "blog")})
        lab.apply()
        self.server.down.update({"a/blog", "c/blog"})
        lab.write({"web/templates/app": "breaks-blog\n"})
        lab.apply(code=REFUSED)
        self.assertEqual(["breaks-blog" in seen for seen in lab.files("app.seen")], [False, True, False])

    def test_a_witness_notices_a_second_outage(self):
        lab = self.lab
        lab.join("a")
        lab.join("front", groups="lb")
        self.serve(lambda _: f"{lab.folder}/a/app")
        lab.write({"lb/conf.d/proxy.conf": self.service("proxy", "shop", "blog"), "lb/templates/proxy": "proxy\n"})
        lab.apply()
        self.server.down.add("blog")
        lab.write({"web/templates/app": "good\n"})
        lab.apply()
        lab.write({"web/templates/app": "breaks-shop\n"})
        self.assertRegex(lab.apply(code=REFUSED), r"http://front:\d+/shop answers 502, and answered 200 before")
        self.assertEqual(lab.files()[0], "good")

    def test_an_outage_that_fails_an_apply_brings_no_old_backend_back(self):
        lab = self.lab
        lab.join("a")
        self.serve(lambda _: f"{lab.folder}/a/app")
        lab.root("put", "/be/a", "old")
        lab.write({"web/conf.d/app.conf": lab.service("app", "/be", f"live = /be\nverify = {self.urls('shop', 'blog')}\nverify_timeout = 2s"),
                   "web/templates/app": 'v1 {{getv "/be/a"}}\n'})
        lab.apply()
        lab.write({"web/templates/app": 'v2 {{getv "/be/a"}}\n'})
        applying = lab.apply_up_to_gate()
        self.server.down.add("blog")
        lab.root("put", "/be/a", "new")
        until(LIMIT_S, "the backend has moved", lambda: "new" in lab.files("app.seen")[0])
        lab.open_gate()
        self.assertEqual(applying.wait(), REFUSED)
        lab.root("put", "/be/a", "newer")
        until(LIMIT_S, "it has moved again", lambda: lab.files() == ["v1 newer"])
        self.assertNotIn("old", lab.files("app.seen")[0].partition("new")[2])

    def test_site_check_names_a_wrong_url_and_a_proxy_without_any(self):
        lab = self.lab
        lab.write({"web/conf.d/app.conf": lab.service("app", more="verify = http://a/ htps://b/")})
        self.assertIn("app.conf:5: error: verify: 'htps://b/' is not a valid URL", lab.run("check", str(lab.site), code=2))
        lab.write({"web/conf.d/app.conf": "[service]\nreload = systemd:reload nginx\n[file a]\nsrc = app\ndest = /a\nkeys = /web\n"})
        self.assertRegex(lab.run("check", "--strict", str(lab.site)), "note: web/conf.d/app.conf: .*verify = ")


class SignedSite(Case):
    def test_a_signed_value_names_the_page(self):
        lab = self.enterContext(SignedLab())
        self.serve(lambda name: f"{lab.folder}/{'h1' if name == 'mine' else 'h2'}/app")
        url = f'http://{{{{value "/web/own"}}}}:{self.server.server_port}/domain'
        lab.write({"web/conf.d/app.conf": lab.service("app", more=f"live = /web/up\nverify = {url}\nverify_timeout = 2s"),
                   "hosts/h2.yaml": "web/own: yours\n"})
        lab.begin("ann")
        lab.write({"hosts/h2.yaml": "web/own: breaks-domain\n"})
        self.assertIn("http://breaks-domain:", lab.apply(code=REFUSED))
        lab.run("put", "/web/up/x", "breaks-domain", "--wait", code=REFUSED)


if __name__ == "__main__":
    unittest.main()
