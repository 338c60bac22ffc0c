"""`decree page`: what the user sees, and what the browser and strangers do not get."""

import contextlib
import http.server
import json
import pathlib
import re
import threading
import unittest

from browser import Browser, leave_host_network
from cluster import b64, environment, unb64, until
from local_page import LocalPage
from signed_lab import SignedLab
from site_lab import LIMIT_S, SiteLab

SECRET, LATE_SECRET = "hunter2-hunter2", "marked-afterwards"


def setUpModule():
    leave_host_network()


def decoded(reply):
    """The text with each of its strings decoded from base64."""
    parts = [reply.encode()]
    for text in re.findall(r'"([\w+/=]{8,})"', reply):
        with contextlib.suppress(ValueError):
            parts.append(unb64(text))
    return b"\n".join(parts)


class PageCase(unittest.TestCase):
    def begin(self, lab):
        self.lab = lab = self.enterContext(lab)
        lab.join("web1")
        flags = []
        if isinstance(lab, SignedLab):
            lab.set_signers("ann")
            flags = ["--secrets", "/dev/null"]
        lab.write({"values.yaml": f"web:\n  a: one\n  password: {SECRET}\n  late: {LATE_SECRET}\n"})
        with open(lab.site / "site.conf", "a", encoding="ascii") as conf:
            conf.write("secret = /web/password\n")
        lab.apply(*flags, "-m", "The <b>first</b> version")
        lab.root("secret", "add", "/web/late")
        lab.root("put", "--", "/unmarked", f"-----BEGIN PRIVATE KEY-----\n{SECRET}\n-----END PRIVATE KEY-----\n")

    def page(self, *words, **variables):
        endpoints = self.lab.store.url if words else f"unix://{self.lab.store.data_dir}/agent.sock"
        return self.enterContext(LocalPage(*words, env=environment(DECREE_ENDPOINTS=endpoints, **variables)))


class Guards(PageCase):
    def setUp(self):
        self.begin(SiteLab())

    def test_only_the_first_user_of_the_link_gets_data(self):
        page, read = self.page(), ("/v3/kv/range", {"key": b64("/web/a")})
        listeners = [line.split()[1] for line in pathlib.Path("/proc/net/tcp").read_text("ascii").splitlines() if " 0A " in line]
        self.assertEqual([address for address in listeners if address.endswith(f":{page.port:04X}")], [f"0100007F:{page.port:04X}"])
        for path, body in read, ("/overview", {}), ("/v3/auth/authenticate", {"password": "0" * 32}), ("/v3/auth/authenticate", {}):
            self.assertEqual(page.post(path, body)[0], 401, path)
        self.assertEqual(page.post(*read, Authorization=page.token)[0], 401)
        page.log_in()
        self.assertEqual(page.read("/web/a"), {"/web/a": b"one"})
        self.assertEqual(page.post("/v3/auth/authenticate", {"password": page.token})[0], 401)
        for headers in {"Host": f"evil.test:{page.port}"}, {"Origin": "http://evil.test"}, {"Origin": "http://127.0.0.1:1"}:
            self.assertEqual(page.post(*read, **headers)[0], 403, headers)

    def test_it_only_reads(self):
        page, key = self.page(), b64("/web/a")
        page.log_in()
        put, read = {"request_put": {"key": key}}, {"request_range": {"key": key}}
        for path, body in (("kv/put", {"key": key}), ("kv/deleterange", {"key": key}), ("auth/token/list", {}), ("kv/range", []),
                           ("maintenance/snapshot", {}), ("watch", {}), ("kv/txn", {"success": [read, put]}),
                           ("kv/txn", {"success": [{**read, **put}]}), ("kv/txn", {"success": [], "failure": [put]}),
                           ("kv/txn", {"success": [{"request_txn": {"success": [put]}}]}),
                           ("kv/txn", {"success": [read], "compare": [{"key": b64("/web/password"), "target": "VALUE"}]})):
            self.assertEqual(page.post(f"/v3/{path}", body)[0], 403, body)
        self.assertEqual(self.lab.value("/web/a"), "one")

    def test_no_reply_has_a_secret(self):
        for words in [], self.lab.login("ci", "_deploy"):
            page = self.page(*words)
            page.log_in()
            everything = {"key": b64("\0"), "range_end": b64("\0")}
            for path, body in (("kv/range", everything), ("kv/txn", {"success": [{"request_range": everything}]}),
                               ("journal/log", {"key": b64("/"), "range_end": b64("0"), "limit": 100})):
                status, reply = page.post(f"/v3/{path}", body)
                self.assertEqual(status, 200, reply)
                self.assertIn(b64("one"), reply)
                self.assertNotRegex(decoded(reply), f"{SECRET}|{LATE_SECRET}".encode())

    def test_the_arguments_of_the_browser_have_no_token(self):
        browser = pathlib.Path(self.lab.folder, "browser")
        browser.write_text(f'#!/bin/sh\necho "$@" >{browser}.new; mv {browser}.new {browser}.words\n')
        browser.chmod(0o755)
        with LocalPage(*self.lab.login("ann"), "--endpoints", self.lab.store.url, env=environment(BROWSER=str(browser))) as page:
            until(LIMIT_S, "the browser starts", browser.with_suffix(".words").exists)
            file = pathlib.Path(browser.with_suffix(".words").read_text().strip())
            self.assertNotIn(page.token, str(file))
            self.assertIn(page.link, file.read_text("ascii"))
            self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        self.assertFalse(file.exists())


class Empty(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()


class InChromium(PageCase):
    def test_the_link_opens_a_signed_site_and_another_website_gets_nothing(self):
        self.begin(SignedLab())
        page = self.page()
        browser = self.enterContext(Browser(self.lab.root("ca", "show")))
        browser.open(page.link)
        browser.sees("The <b>first</b> version")
        browser.sees("web1")
        browser.sees("read-only", "#link")
        self.assertNotIn(page.token, browser.run("return location.href"))
        self.lab.write({"web/templates/app": "v2\n"})
        self.lab.apply("-m", "A later version")
        browser.sees("A later version")
        browser.open(f"http://127.0.0.1:{page.port}/#keys?key=/web/password")
        browser.sees("(secret)")
        self.assertNotRegex(browser.text("button"), "Edit|Delete|Download")

        other = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Empty))
        threading.Thread(target=other.serve_forever, daemon=True).start()
        self.addCleanup(other.shutdown)
        session = browser.run("return sessionStorage.token")
        fetch = ("return fetch(arguments[0], {method: 'POST', headers: {Authorization: arguments[1]}, body: arguments[2]})"
                 ".then(response => response.status, () => 'blocked')")
        for site, target, outcome in ((f"other.test:{other.server_port}", "127.0.0.1", "blocked"),
                                      (f"127.0.0.1:{other.server_port}", "127.0.0.1", "blocked"),
                                      (f"rebound.test:{page.port}", "rebound.test", 403)):
            browser.open(f"http://{site}/")
            self.assertEqual(browser.run(fetch, f"http://{target}:{page.port}/v3/kv/range", session, json.dumps({"key": b64("/web/a")})), outcome)
        browser.call("/window", handle=browser.call("/window/new")["handle"])
        browser.open(page.link)
        browser.sees("a link works only once")
        self.assertNotIn("web1", browser.text())


if __name__ == "__main__":
    unittest.main()
