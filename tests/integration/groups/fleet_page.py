"""Rollouts, groups, the catalog and secrets on the status page, in Chromium.

With DECREE_PICTURES=DIRECTORY it also makes pictures."""

import json
import os
import pathlib
import re
import unittest

from browser import CONTROL, ENTER, LIMIT_S, TAB, Browser, leave_host_network
from cluster import b64, until
from secure_lab import Agent, Lab, read, trust

MARKUP = "<img src=x onerror=alert(1)>"
lab = member = browser = None


def setUpModule():
    global lab, member, browser
    leave_host_network()
    lab = unittest.enterModuleContext(Lab(1, ["--bcrypt-cost=4"]))
    member, = lab.found()
    browser = unittest.enterModuleContext(Browser(member.root("ca", "show")))
    for line in ("user add ann:secret", "user grant-role ann root", "user add bob:secret", "role add viewer",
                 "role grant-permission viewer read --prefix _decree/", "user grant-role bob viewer"):
        member.root(*line.split())


def log_in(user, view=""):
    browser.open(member.url + "/version")
    browser.run("sessionStorage.clear()")
    browser.open(f"{member.url}/#{view}")
    browser.sees("Log in", "#login")
    browser.type(user + TAB + "secret" + ENTER, "#login-user")
    browser.sees("live", "#link")


def confirm(verb):
    browser.click(verb, "#question")
    browser.wait("the dialog closes", lambda: not browser.text("dialog"))


def value(key):
    return member.root("get", key, "--raw")


class Page(unittest.TestCase):
    def tearDown(self):
        log = browser.call("/se/log", type="browser")
        self.assertEqual([line for line in log if "Uncaught" in line["message"]], [])
        while lab.agents:
            agent = lab.agents.pop()
            agent.stop()
            member.root("hosts", "forget", agent.name)
        member.root("del", "--prefix", "_decree/rollouts/")

    def fits(self, name):
        for suffix, width, height, scheme in ("-phone", 390, 844, "dark"), ("", 1100, 757, "light"):
            browser.screen(width, height, scheme)
            self.assertEqual(browser.run("return document.documentElement.scrollWidth"), width)
            if "DECREE_PICTURES" in os.environ:
                browser.picture(f"{os.environ['DECREE_PICTURES']}/{name}{suffix}.png")

    def test_failed_and_missed_jobs_are_listed(self):
        self.addCleanup(member.root, "del", "--prefix", "_decree/locks/jobs/")
        member.attempt("once", MARKUP, "--every", "24h", "--report-output", "--", "sh", "-c", "echo no room; false")
        member.root("put", "_decree/locks/jobs/gone/runs", '[{"every_ms": 1000, "slot_ms": 1, "exit_code": 0}]')
        member.root("put", "_decree/locks/jobs/broken/runs", "[null]")
        member.root("put", "_decree/locks/jobs/new/next", '{"mode": "active", "next_ms": 4000000000000}')
        member.root("put", "_decree/locks/jobs/off/next", '{"mode": "suspended", "next_ms": 1}')
        for host, code in ("web1", 0), ("web2", 7), ("web3", 0):
            member.root("put", f"_decree/locks/jobs/tidy/hosts/{host}", f'{{"mode": "active", "runs": [{{"on": "daily", "exit_code": {code}}}]}}')
        member.root("put", "_decree/locks/jobs/tidy/hosts/web4", '{"mode": "active", "next_ms": 1, "runs": 5}')
        log_in("bob")
        for text in "on web2", "exit code 7", "on 2 hosts", "no run yet on web4":
            browser.sees(text)
        for text in MARKUP, "exit code 1", "no room", "missed", "no run in the last", "scheduled", "next run due", "suspended":
            browser.sees(text)
        self.fits("jobs")

    def test_the_buttons_abort_revert_and_resume_a_held_rollout(self):
        member.root("put", "/web/a", "good")
        token = member.token("--agent", "--read", "/web/")
        agents = [Agent(lab, f"web{i}") for i in (1, 2, 3)]
        for agent in agents:  # only the first host with a bad value refuses it
            check = pathlib.Path(agent.dir, "check")
            check.write_text(f'v=$(cat "$1"); [ $v = good ] && exit\n'
                             f'ln -sn {agent.name} {lab.folder}/$v; [ $(readlink {lab.folder}/$v) != {agent.name} ]\n')
            pathlib.Path(agent.dir, "conf.d/a.conf").write_text(
                f"[service]\nreload = /bin/sh {check} {agent.dir}/a\n"
                f"[file a]\nsrc = a\ndest = {agent.dir}/a\nkeys = /web/\n")
            agent.start("--join", token)
        log_in("bob")
        browser.sees("ok 3")
        member.root("put", "/web/a", "bad")
        browser.wait("two hosts wait", lambda: browser.text(".chip").count("held") == 2)
        self.assertEqual(browser.text(".rollout button"), "")

        log_in("ann")
        browser.sees("Revert Resume Abort", ".rollout")
        self.fits("rollout")
        key = member.root("get", "--prefix", "_decree/rollouts/", "--keys-only").strip()
        browser.click("Abort", ".rollout")
        browser.sees("No further host", "#question")
        before = value(key)
        member.root("put", key, before.replace("reload", "RELOAD"))
        browser.click("Abort", "#question")
        browser.sees("Not written", "#question")
        browser.click("Cancel", "#question")
        browser.sees("RELOAD", ".rollout")
        browser.click("Abort", ".rollout")
        confirm("Abort")
        after = json.loads(value(key))
        self.assertEqual((after["state"], after["hold"]), ("aborted", json.loads(before)["hold"]))

        browser.click("Revert", ".rollout")
        browser.sees("/web/a bad good", "#question")
        self.fits("revert")
        self.assertEqual(value("/web/a"), "bad")
        confirm("Revert")
        browser.sees("ok 3")

        member.root("put", "/web/a", "doubtful")
        browser.sees("a held", ".rollout")
        browser.click("Resume", ".rollout")
        confirm("Resume")
        until(LIMIT_S, "two hosts follow",
              lambda: sorted(read(a.dir, "a") for a in agents) == ["doubtful", "doubtful", "good"])

    def test_groups_are_shown_and_each_version_and_host_has_a_page(self):
        site = pathlib.Path(lab.folder, "site")
        for directory in "conf.d", "templates":
            (site / "lb" / directory).mkdir(parents=True)
        (site / "lb/conf.d/haproxy.conf").write_text(
            f"[service]\nshell = yes\nreload = ! grep -q broken {lab.folder}/*.cfg\n"
            f"[file a]\nsrc = a\ndest = {lab.folder}/{{{{.host}}}}.cfg\nkeys = /lb\n")

        def apply(template, port, *flags):
            (site / "lb/templates/a").write_text(template + ' {{getv "/lb/port"}}')
            (site / "lb/values.yaml").write_text(f"lb:\n  port: {port}\n")
            return member.attempt("apply", "--yes", str(site), *flags)
        for name, group, consent in ("lb1", "lb", "yes"), ("lb2", "lb", "yes"), ("db1", "db", "no"):
            agent = Agent(lab, name)
            pathlib.Path(agent.dir, "conf.d/a.conf").unlink()
            agent.start("--services-from-store", consent, "--join", member.token("--agent", "--group", group))
        log_in("bob", "groups")
        browser.sees("lb 2 hosts Services: none lb1 ok lb2 ok")
        done = apply("listen", 80)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        browser.sees("Services: haproxy lb1 ok lb2 ok")
        browser.sees("take no services from the store: db1.")
        self.fits("groups")

        member.root("user", "add", "ci:secret")
        member.root("user", "grant-role", "ci", "_deploy")
        log_in("ci")
        self.assertNotEqual(apply("broken", 81, "--write-first").returncode, 0)
        browser.sees("haproxy held", ".rollout")
        browser.click("Revert", ".rollout")
        browser.sees("To take it back, run: decree rollback", "#question")
        self.assertTrue(browser.run("return $('question-confirm').disabled"))
        browser.click("Cancel", "#question")
        member.root("rollback", "--yes")
        browser.sees("ok 3")

        self.assertEqual(apply("broken", 82, "-m", MARKUP).returncode, 6)
        browser.click("Site", "#nav")
        browser.sees(f"Version 4 not written failed {MARKUP}")
        browser.sees("change lb/templates/a change /_group/lb/lb/port Version 3 live")
        self.fits("site")
        browser.click("Version 4")
        browser.sees("haproxy: reload-failed: exited with status 1 Other hosts")
        canary = re.search(r"Canaries (lb\d) failed", browser.text())[1]
        browser.sees('change /_group/lb/lb/port "80" -> "82"')
        self.assertRegex(browser.text("del") + browser.text("ins"), "^listen .*broken")
        self.fits("failed")
        member.root("secret", "add", "/lb/port")
        browser.sees("change /_group/lb/lb/port (secret)")
        member.root("secret", "remove", "/lb/port")
        browser.click(canary)
        browser.sees("Runs Version 3 root")
        browser.sees(f"Files {lab.folder}/{canary}.cfg")
        browser.sees(f"Last applies Version 4 failed {MARKUP}")
        self.fits("host")
        browser.click("Version 1")
        browser.sees("To go back to this version: decree rollback 1")
        browser.click("Hosts", "#nav")
        browser.type("db1" + ENTER, "#search")
        browser.sees("no site: its decree.conf lacks services-from-store")
        self.assertEqual(apply("listen", 83).returncode, 0)
        browser.click("Changes", "#nav")
        browser.sees("/_group/lb/lb/port changed")
        self.assertNotRegex(browser.text("#view .card"), "_decree|notice")

    def test_the_catalog_shows_the_health_of_each_instance_as_text(self):
        for key, record in {
            "nodes/db1": {"address": "10.0.0.1"}, "nodes/db2": {"address": "fd00::2"}, "alive/db1": {},
            "services/db/db1/db": {"service": "db", "port": 5432, "tags": ["primary", MARKUP]},
            "services/db/db2/db": {"service": "db", "port": 5432},
            "services/db/db1/forged": None,
            "services/shop/web1/shop-1": {"service": "shop", "address": "10.0.1.1", "port": 80, "leased": True,
                                          "checks": [{"id": "http", "status": "warning", "output": "429"}]},
        }.items():
            member.root("put", "_decree/catalog/" + key, json.dumps(record))
        log_in("bob", "catalog")
        browser.sees("db 1 of 2 passing db2 critical [fd00::2]:5432 The host is silent. "
                     f"db1 passing 10.0.0.1:5432 primary {MARKUP}")
        browser.sees("web1 warning 10.0.1.1:80 shop-1 http: 429")
        self.fits("catalog")
        member.root("put", "_decree/catalog/alive/db2", "")
        browser.sees("2 of 2 passing")

    def test_each_view_names_the_cluster(self):
        member.root("site", "cluster", "production")
        self.addCleanup(member.root, "site", "cluster", "--remove")
        log_in("bob", "catalog")
        browser.wait("the name shows", lambda: browser.run("return $('name').textContent") == "Decree · production")
        self.fits("named")

    def test_secrets_are_masked_also_in_older_changes_and_dialogs(self):
        key = "/_group/web/db/password"
        member.root("put", key, "hunter1")
        member.root("put", "_decree/site/secrets", "/db/\n")
        member.root("put", key, "hunter2")
        log_in("ann", "keys?key=" + key)
        browser.wait("value and history are masked", lambda: browser.text().count("(secret)") == 3)
        for verb in "Delete", "Replace":
            browser.click(verb)
            self.assertNotIn("hunter", browser.run("return document.body.innerHTML + $('editor-value').value"))
            browser.click("Cancel")
        browser.click("Replace")
        browser.type("hunter3" + CONTROL + ENTER)
        until(LIMIT_S, "the secret is replaced", lambda: value(key) == "hunter3")

    def test_a_troubled_host_beyond_the_first_page_comes_first(self):
        n = int(os.environ.get("DECREE_HOSTS", 2100))
        for top in ("hosts", "alive"):
            self.addCleanup(member.root, "del", "--prefix", f"_decree/{top}/")
        line = json.dumps({"service": "a", "keys": ["/a"], "key_counts": {}, "state": "ok", "dest": "x" * 240})
        values = {"hosts": b64('{"host": "h"}' + f"\n{line}" * 5), "alive": b64("1")}
        with trust(member).client() as client:
            for first in range(0, n, 50):
                client.call("/v3/kv/txn", {"success": [
                    {"request_put": {"key": b64(f"_decree/{top}/h{i:05}"), "value": values[top]}}
                    for i in range(first, first + 50) for top in values]})
        member.root("del", f"_decree/alive/h{n - 1:05}")
        log_in("ann")
        browser.sees(f"h{n - 1:05}")
        self.assertRegex(browser.text("body"), f"(?s)h{n - 1:05}.*h00000.*More hosts")
        self.assertNotIn("h02000", browser.text("body"))


if __name__ == "__main__":
    unittest.main()
