"""The status page in Chromium, with real members and agents."""

import json
import pathlib
import re
import unittest
import urllib.error
import urllib.request

from browser import CONTROL, ENTER, LIMIT_S, RELEASE, TAB, Browser, leave_host_network
from cluster import Cluster, b64, free_ports, unb64, until
from disk_faults_lab import FDATASYNC, HANG, Shim
from secure_lab import Agent, Lab

PASSWORD = "a long password"
MARKUP = "<img src=x onerror=alert(1)>"
REPLACE = CONTROL + "a" + RELEASE
lab = browser = None


def setUpModule():
    """A browser takes seconds to start, so all tests share it. It needs the CA at its start."""
    global lab, browser
    leave_host_network()
    lab = unittest.enterModuleContext(Lab(3, ["--bcrypt-cost=4", "--election-timeout=3000"]))
    browser = unittest.enterModuleContext(Browser(lab.found()[0].root("ca", "show")))


def edit(keys):
    browser.click("Edit")
    browser.type(keys + CONTROL + ENTER)


def wait_saved():
    browser.wait("the dialog closes", lambda: not browser.text("dialog"))


class PageTest(unittest.TestCase):
    def tearDown(self):
        log = browser.call("/se/log", type="browser")
        self.assertEqual([line for line in log if "Uncaught" in line["message"]], [])


class Secured(PageTest):
    def setUp(self):
        self.member = lab.members[0]
        browser.open(self.member.url + "/version")
        browser.run("sessionStorage.clear()")
        browser.open(self.member.url)
        browser.sees("Never import", "#login")

    def root(self, *commands):
        for command in commands:
            done = self.member.attempt(*command.split(), stdin=None, input=PASSWORD + "\n")
            self.assertEqual(done.returncode, 0, done.stderr)

    def log_in(self, user):
        browser.type(REPLACE + user + TAB + PASSWORD + ENTER, "#login-user")
        browser.sees("live", "#link")

    def start_host(self, name, key):
        """Its service is a file with upstreams, and the real nginx checks it."""
        agent = Agent(lab, name)
        top = pathlib.Path(agent.dir)
        (top / "conf.d/a.conf").unlink()
        (top / "conf.d/nginx.conf").write_text(
            f"[service]\nreport_output = yes\n"
            f"check = /usr/sbin/nginx -tq -e stderr -c {top}/nginx.conf\n"
            f"[file a]\nsrc = a\ndest = {top}/nginx.conf\nkeys = {key}\n")
        paths = "".join(f"{kind}_temp_path {top}/temp; "
                        for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (top / "templates/a").write_text(
            f"pid {top}/pid; events {{}} http {{ access_log off; {paths} upstream app {{\n"
            f'{{{{getv "{key}"}}}} }} }}')
        agent.start("--join", self.member.token("--agent", "--read", "/web/"))
        return agent

    def test_an_operator_logs_in_sees_a_refusal_and_reverts_its_cause(self):
        self.assertEqual(browser.run(
            "return performance.getEntriesByType('navigation')[0].nextHopProtocol"), "h2")
        self.assertEqual(browser.run("return call('overview')"), {"needs_login": True, "own_ca": True})
        self.root(*browser.text("#login-commands").split("decree ")[1:])
        servers = "server 10.0.1.11:8080;\nserver 10.0.1.12:8080;"
        for key in "/web/upstreams", "/web/canary":
            self.member.root("put", key, servers)
        agents = [self.start_host(f"web{i}", key) for i, key in
                  enumerate(("/web/upstreams", "/web/upstreams", "/web/canary"), 1)]
        browser.type("ann" + TAB + "wrong" + ENTER)
        browser.sees("authentication failed", "#login-error")
        self.log_in("ann")
        browser.sees("ok 3")
        browser.click("Changes")
        browser.click("/web/canary")
        edit(REPLACE + servers.replace("12:8080", "12:80800"))
        wait_saved()
        browser.click("Overview")
        browser.sees("web3 refused nginx: check-failed")
        browser.sees("invalid port in upstream", ".host")
        self.assertIn("/web/canary changed by ann", browser.text(".host"))
        browser.wait("all members report the same data", lambda: re.search(
            r"(Lag none Data \S+ \S+ of 2 GiB Disk) \S+ \S+ free(.*\1){2}", browser.text(".member")))

        for width, height, scheme in (390, 844, "dark"), (1100, 800, "light"):
            browser.screen(width, height, scheme)
            self.assertEqual(browser.run("return document.documentElement.scrollWidth"), width)

        browser.click("Changes")
        browser.sees("/web/canary changed by ann")
        self.assertEqual(browser.text("del"), "server 10.0.1.12:8080;")
        browser.click("Revert")
        browser.click("Revert", "dialog")
        browser.wait("the dialog has closed", lambda: not browser.run("return !!document.querySelector('dialog[open]')"))
        browser.click("Overview")
        browser.sees("ok 3")
        for agent in agents:
            agent.stop()
        browser.sees("silent 3")
        browser.click("Log out")
        browser.sees("No login yet?")

    def test_the_overview_shows_a_missed_deletion_a_note_and_a_broken_service(self):
        self.root("user add dan", "user grant-role dan root", "put /lb/a 1")
        self.addCleanup(self.root, "del --prefix _decree/hosts/lb", "del --prefix _decree/alive/lb", "del /lb/a")
        for host, state, n_keys in ("lb1", "ok", 1), ("lb2", "ok", 2), ("lb3", "broken", 1):
            self.member.root("put", f"_decree/alive/{host}", "{}")
            self.member.root("put", f"_decree/hosts/{host}", json.dumps({"host": host}) + "\n" + json.dumps(
                {"service": "lb", "state": state, "keys": ["/lb"], "key_counts": {"/lb/": n_keys},
                 "rendered_revision": 10**9, "error": f"note of {host}"}))
        self.log_in("dan")
        for text in "lb1 ok", "note of lb1", "lb2 behind", "lb3 down lb: broken":
            browser.sees(text)

    def test_the_overview_shows_a_held_rollout_beside_a_forged_record(self):
        self.root("user add eve", "user grant-role eve root", "put _decree/rollouts/a null")
        self.addCleanup(self.root, "del --prefix _decree/rollouts/")
        self.log_in("eve")
        self.member.root("put", "_decree/rollouts/web/nginx@0", json.dumps(
            {"service": "nginx", "state": "held", "change": [7], "host": "web1", "reason": MARKUP}))
        browser.sees("nginx held Revision 7, refused by web1.")
        browser.sees(MARKUP, ".host")

    def test_users_with_few_rights_see_their_keys_and_cause_no_refusal(self):
        self.root("user add bob", "role add team", "user grant-role bob team",
                  "role grant-permission team readwrite --prefix /team/",
                  "role grant-permission team read /team/a", "role grant-permission team read /motd",
                  "put /team/a 1", "put /motd hello", "put /secret 3", "ca rotate")
        self.log_in("bob")
        browser.sees("You may not read the reports of hosts")
        browser.click("Changes")
        browser.sees("/motd /team/a", "article code")
        self.assertEqual(browser.text("article button"), "Revert")
        browser.click("Keys")
        browser.sees("2 keys that you may read")
        self.root("put /team/b 2")
        browser.sees("3 keys that you may read")
        audit = json.loads(self.member.root("log", "--audit", "-o", "json"))
        self.assertEqual([r for r in audit["refusals"] if r.get("user") == "bob"], [])
        self.root("role grant-permission team read /secret")
        browser.sees("/secret")
        self.root("user delete bob")
        browser.sees("Your login has ended")
        self.assertNotIn("/secret", browser.run("return document.getElementById('view').textContent"))


class Open(PageTest):
    @classmethod
    def setUpClass(cls):
        cls.member, = cls.enterClassContext(Cluster()).members
        cls.url = f"http://store.test:{cls.member.client_port}"
        cls.metrics_url = f"http://127.0.0.1:{free_ports(1)[0]}"
        arguments = cls.member.arguments()
        arguments[arguments.index("--advertise-client-urls") + 1] = cls.url
        cls.member.start("--listen-metrics-urls", cls.metrics_url, arguments=arguments)
        until(LIMIT_S, "the member serves", cls.member.serves)

    def setUp(self):
        self.client = self.enterContext(self.member.client(LIMIT_S))

    def show(self, view, text):
        browser.open(f"{self.url}/#{view}")
        browser.sees(text, "#view")

    def value(self, key):
        return unb64(self.client.range(key)["kvs"][0]["value"])

    def test_an_edit_overwrites_no_unseen_change_and_keeps_the_lease(self):
        lease = self.client.call("/v3/lease/grant", {"TTL": 600})["ID"]
        self.client.put("/edit", "first")
        self.show("keys?key=/edit", "5 bytes")
        browser.click("Edit")
        self.client.put("/edit", "theirs", lease=lease)
        browser.sees("6 bytes")
        browser.type(REPLACE + "grün" + CONTROL + ENTER)
        browser.sees("Not written", "dialog")
        self.assertEqual((self.value("/edit"), browser.text("dialog del")), (b"theirs", "theirs"))
        browser.click("Save")
        wait_saved()
        self.assertEqual(self.value("/edit"), "grün".encode())
        self.assertEqual(self.client.range("/edit")["kvs"][0]["lease"], lease)

    def test_keys_are_created_and_deleted(self):
        self.show("keys?prefix=/new/", "Nothing here")
        browser.click("New key")
        browser.type(REPLACE + "/new/a" + TAB + "1" + CONTROL + ENTER)
        browser.sees("/new/a created")
        browser.click("Delete")
        browser.click("Delete", "dialog")
        browser.sees("This key does not exist")
        wait_saved()

    def test_binary_keys_and_values_keep_each_byte(self):
        key, value = b"/bin/\xff\n\\x41?&#%", bytes(range(1, 256)) + b"\\x41\r\n\xef\xbb\xbf\xed\xa0\x80"
        self.client.put(key, value)
        self.show("keys?prefix=/bin/", "1 key")
        browser.click(r"\xff\x0a\\x41?&#%")
        edit(r"\xfe\x00")
        wait_saved()
        self.assertEqual(self.value(key), value + b"\xfe\0")

    def test_a_large_value_is_reverted_completely_or_not_at_all(self):
        old = b"".join(b"line %d\n" % i for i in range(15000))
        file = pathlib.Path(browser.home, "value")
        file.write_bytes(old.replace(b"line 14000", b"other"))
        self.client.put("/large", old)
        self.show("keys?key=/large", "KiB more")
        browser.click("Edit")
        browser.type(str(file), "#editor-file")
        browser.sees("other", "dialog ins")
        browser.click("Save")
        wait_saved()
        browser.sees("/large changed")
        browser.click("Compare all of it")
        browser.sees("line 14000", "article del")
        browser.click("Revert")
        browser.click("Revert", "dialog")
        wait_saved()
        self.assertEqual(self.value("/large"), old)
        revision = self.client.status()["header"]["revision"]
        self.client.call("/v3/kv/compaction", {"revision": revision})
        browser.sees(f"revision {revision}", "article")
        browser.click("Revert")
        browser.sees("is compacted")

    def test_long_lists_have_pages_and_directories(self):
        for pattern in "/many/a/%03d", "/many/k%03d":
            self.client.call("/v3/kv/txn", {"success": [
                {"request_put": {"key": b64(pattern % i)}} for i in range(120)]})
        self.show("keys?prefix=/many/", "240 keys a/ k000")
        self.assertEqual(browser.text("#view code").split()[-1], "k048")
        browser.click("Next page")
        browser.sees("240 keys k049")
        browser.type("/" + "/many/k11" + ENTER)
        browser.sees("10 keys k110")

    def test_hostile_keys_values_and_reports_stay_text(self):
        def record(**service):
            return '{"host":"x"}\n' + json.dumps(service)
        for name, text in {
                MARKUP: record(service=MARKUP, state=MARKUP, error=MARKUP + "\u202e", since_ms=9e15),
                "null": "null", "types": record(service={"toString": 1}, state="__proto__", keys=[1]),
                "late": record(service="s", state="ok", keys=["/evil"], rendered_revision=1)}.items():
            self.client.put("_decree/hosts/" + name, text)
            self.client.put("_decree/alive/" + name, "")
        self.client.put("/evil/" + MARKUP, MARKUP)
        self.show("overview", "refused 3 behind 1")
        browser.sees(MARKUP + r"\xe2\x80\xae", ".host")
        self.assertEqual(browser.run("return document.images.length"), 0)
        browser.click("Changes")
        browser.sees(MARKUP, "ins")
        self.assertEqual(browser.run("return document.images.length"), 0)
        self.assertEqual(browser.run(
            "try { document.body.innerHTML = 'x' } catch (error) { return error.name }"), "TypeError")

    def test_other_sites_get_the_page_but_no_data(self):
        browser.open(self.url.replace("store", "rebound"))
        browser.sees("--host-whitelist", "#banner")

        def get(url, site="none"):
            request = urllib.request.Request(url, headers={"Sec-Fetch-Site": site})
            try:
                return self.enterContext(
                    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request))
            except urllib.error.HTTPError as error:
                return self.enterContext(error)
        self.assertIn("frame-ancestors 'none'",
                      get(self.member.url, "cross-site").headers["Content-Security-Policy"])
        self.assertEqual(get(self.member.url + "/overview", "cross-site").status, 403)
        self.assertEqual(get(self.metrics_url + "/overview").status, 404)


class Faults(PageTest):
    def test_the_page_of_a_relay_shows_its_lag(self):
        with Cluster(2) as cluster:
            relay = cluster.members.pop()
            voter, disk = cluster.start(), Shim(relay)
            voter.call("/v3/cluster/member/add", {"peerURLs": [relay.peer_url], "isRelay": True})
            cluster.members.append(relay)
            cluster.options.append("--initial-cluster-state=existing")
            disk.start()
            cluster.wait_published(LIMIT_S)
            browser.open(relay.url)
            browser.sees("m2 relay serves this page serving")
            browser.open(voter.url)
            disk.set(HANG, FDATASYNC)
            voter.call("/v3/kv/put", {"key": b64("/a")})
            browser.wait("m2 lags", lambda: re.search(r"m2 relay serving \S+ Lag \d", browser.text()))
            relay.kill9()
            browser.sees("m2 relay unreachable")

    def test_the_page_shows_lag_and_a_lost_leader_or_connection_and_recovers(self):
        with Cluster(3) as cluster:
            ours, other, slow = cluster.members
            disk = Shim(slow)

            def put(value):
                until(LIMIT_S, "a put succeeds",
                      lambda: ours.ask("/v3/kv/put", {"key": b64("/a"), "value": b64(value)}))
                browser.click("Changes")
                browser.sees(value, "ins")
                browser.sees("live", "#link")
            ours.start()
            other.start()
            cluster.wait_leader(LIMIT_S)
            disk.start()
            cluster.wait_published(LIMIT_S)
            browser.open(ours.url)
            disk.set(HANG, FDATASYNC)
            put("before")
            browser.click("Overview")
            browser.wait("m3 lags", lambda: re.search(r"m3 follower \S+ Lag \d", browser.text()))
            slow.kill9()
            other.kill9()
            browser.sees("no leader", "#banner")
            browser.sees("m2 unreachable")
            ours.kill9()
            browser.sees("does not answer. You see the state of", "#banner")
            browser.sees("m2 unreachable")
            ours.start()
            other.start()
            put("after")
