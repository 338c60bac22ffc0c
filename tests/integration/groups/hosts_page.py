"""What the status page says about hosts, keys and its own login, in Chromium."""

import json
import unittest

from browser import CONTROL, ENTER, RELEASE, leave_host_network
from cluster import b64, environment
from drain_lab import DrainLab
from local_page import LocalPage
from page_lab import PageCase
from site_lab import REFUSED

TIME = r"\w+ \d+, \d{4}, [\d:]+\s[AP]M"


def setUpModule():
    leave_host_network()


class Hosts(PageCase):
    def test_a_bad_put_comes_before_an_older_failed_apply_with_its_key_and_user(self):
        lab, browser = self.begin("a", "b")
        lab.apply()
        lab.write({"values.yaml": "web/a: deadly"})
        lab.apply(code=REFUSED)
        self.log_in("ann")
        browser.sees("all 2")
        self.assertRegex(browser.text(), "Version 2 not written failed .* all 2")
        lab.run("put", "/web/a", "bad", user=self.flags_of("ann"))
        revision = lab.store.call("/v3/kv/range", {"key": b64("/web/a")})["kvs"][0]["mod_revision"]
        browser.sees("app held", ".rollout")
        self.assertRegex(browser.text(), f"Revision {revision}, refused by .* /web/a changed by ann · {TIME} · revision {revision} "
                                         ".* Hosts all 2 .* Version 2 not written failed")
        self.fits("put")
        self.log_in("bob")
        browser.sees("You may not read the rollouts of puts")
        self.fits("put-read")

        self.log_in("ann")
        lab.run("put", "/web/a", "one", "--wait")
        lab.run("put", "/_host/b/web/a", "bad", user=self.flags_of("ann"))
        browser.sees("/_host/b/web/a created by ann")

    def test_a_rollout_has_the_revision_of_its_put(self):
        lab, browser = self.begin()
        lab.root("put", "_decree/rollouts/web/app@0", '{"service": "app", "state": "held", "host": "a", "reason": "no", '
                                                      '"base": [1100, 1000, 1], "change": [1230, 1192, 1], "hold": {"names": "/web/a"}}')
        self.log_in("ann")
        browser.sees("Revision 1192, refused by a. Waiting: 0 hosts. /web/a")

    def test_a_host_in_its_turn_is_next_in_line(self):
        lab, browser = self.begin("a", "b")
        wait = f"while test -e {lab.folder}/%s; do sleep 0.1; done; "
        service = lab.service("app").replace("check = ", "check = " + wait % "{{.host}}.slow")
        lab.write({"web/conf.d/app.conf": service.replace("reload = ", "reload = " + wait % "slow")})
        lab.apply()
        self.log_in("bob")
        self.file("slow").touch()
        lab.run("put", "/web/a", "two")
        browser.sees("app: queued")
        for name in "a.slow", "b.slow":
            self.file(name).touch()
            self.addCleanup(self.file(name).unlink)
        self.file("slow").unlink()
        browser.sees("next in line, and preparing its reload")

    def test_a_silent_host_has_a_time_and_no_green_service(self):
        lab, browser = self.begin("a", "b")
        lab.apply()
        lab.agents[0].stop()
        self.log_in("bob")
        browser.sees("No agent has reported from this host since")
        self.assertRegex(browser.text(), f"since {TIME}. Its last report: app: up to date then")
        browser.click("a", ".host")
        browser.sees("app was ok")
        self.assertRegex(browser.text(), f"since {TIME}. This is its last report")
        self.assertNotIn("ok", browser.text("#view .state.good"))
        self.fits("silent")

    def test_a_host_says_that_it_is_out_of_its_balancers_or_waits_to_leave_them(self):
        lab, browser = self.begin(lab=DrainLab())
        lab.start("a", "b")
        files = lab.noting("app", more="drain = 2s")
        files["web/conf.d/app.conf"] = files["web/conf.d/app.conf"].replace(
            "reload = ", f"reload = while test -e {lab.folder}/slow; do sleep 0.1; done; ")
        lab.write(files)
        lab.change("one")
        self.log_in("bob")
        self.file("slow").touch()
        self.addCleanup(self.file("slow").unlink, missing_ok=True)
        lab.run("put", "/_host/b/web/a", "two")
        browser.sees("Out of its balancers since")
        self.assertEqual(lab.drained(), ["b"])
        lab.run("put", "/_host/a/web/a", "two")
        browser.sees("Waiting to leave its balancers since")
        self.fits("drained")
        self.show("host?name=b")
        browser.sees("Services")
        self.assertRegex(browser.text(), f"Out of its balancers since {TIME}: a change of app")
        self.show("hosts")
        self.file("slow").unlink()
        browser.wait("both hosts are in", lambda: "ok 2" in browser.text() and "balancers" not in browser.text())

    def test_a_host_shows_its_reboot_as_text(self):
        lab, browser = self.begin(lab=DrainLab())
        lab.start("a")
        lab.apply()
        self.log_in("bob")

        def write_state(**status):
            order = {"since_ms": 1_800_000_000_000, "by": "ann", "reason": "<b>kernel</b>"}
            self.file("staged").write_text(json.dumps({"status": {"order": order, **status}}), encoding="utf-8")
            self.file("staged").rename(f"{lab.agents[0].dir}/state/reboot")
        write_state(phase="rebooting")
        browser.sees("Reboot: rebooting; ordered by ann")
        write_state(phase="ended", result="rebooted")
        self.show("host?name=a")
        browser.sees("rebooted; ordered by ann")
        self.assertRegex(browser.text(), f"at {TIME}: <b>kernel</b>")


class Keys(PageCase):
    def test_a_key_counts_only_the_hosts_that_get_it(self):
        lab, browser = self.begin("a", "b")
        lab.join("c", groups="zone,web")
        lab.apply()
        for layer in "_host/b", "_group/web", "_group/zone":
            lab.run("put", f"/{layer}/web/a", layer, "--wait")
        self.assertEqual(lab.files(), ["v1 _group/web", "v1 _host/b", "v1 _group/zone"])
        self.log_in("ann", "keys?key=/_group/web/web/a")
        browser.sees("1 of 1 host that reads it is up to date")
        hidden = "Hidden on b: /_host/b/web/a comes first.*Hidden on c: /_group/zone/web/a comes first"
        self.assertRegex(browser.text(), hidden)
        self.fits("layers")
        self.show("keys?key=/web/a")
        browser.sees("No host gets this value")
        self.assertRegex(browser.text(), "Hidden on a: /_group/web/web/a comes first.*" + hidden)

    def test_a_search_is_lenient_and_says_where_it_ends(self):
        lab, browser = self.begin()
        keys = [f"/web/{n:02}/greeting" for n in range(60)]
        lab.store.call("/v3/kv/txn", {"success": [{"request_put": {"key": b64(key)}} for key in keys]})
        self.log_in("ann", "keys")
        for word in "Greeting", "/greeting", "greeting ":
            self.show("keys")
            browser.sees("60 keys")
            browser.type(CONTROL + "a" + RELEASE + word + ENTER, "#search")
            browser.sees("The search has not reached the last key")
            self.assertEqual(browser.run("return document.querySelector('#view .card').innerText").split("\n"), keys[:50])
        self.fits("search")
        browser.click("Search on")
        browser.sees(keys[-1])
        self.assertEqual(browser.text("#view .card").split(), keys[50:])
        self.assertNotIn("has not reached", browser.text())

    def test_a_reader_learns_how_to_get_keys(self):
        lab, browser = self.begin("a")
        lab.apply()
        self.log_in("bob")
        for name, view in ("changes", "changes"), ("keys", "keys"), ("key", "keys?key=/web/a"):
            self.show("hosts")
            browser.sees("all 1")
            self.show(view)
            browser.sees("decree user grant-role bob ROLE")
            self.fits(f"{name}-read")
        for command in browser.run("return document.querySelector('#view pre').innerText").splitlines():
            lab.root(*command.replace("ROLE", "web").replace("PREFIX", "/web/").split()[1:])
        browser.sees("Download")
        self.show("keys")
        browser.sees("1 key that you may read")
        self.assertNotIn("grant-role", browser.text())


class Logins(PageCase):
    def open_tab(self, url):
        self.browser.call("/window", handle=self.browser.call("/window/new", type="tab")["handle"])
        self.browser.open(url)

    def test_a_new_tab_gets_the_login_of_the_first(self):
        lab, browser = self.begin("a")
        self.log_in("ann")
        for _ in range(3):
            self.open_tab(lab.store.url + "/#hosts")
            browser.sees("all 1")

    def test_decree_page_says_once_why_it_has_no_data_and_whether_it_tries_again(self):
        lab, browser = self.begin("a")
        endpoints = ",".join([lab.store.url, lab.store.url.replace("127.0.0.1", "localhost")])
        with LocalPage(*self.flags_of("ann"), env=environment(DECREE_ENDPOINTS=endpoints)) as page:
            browser.open(page.link)
            browser.sees("all 1")
            lab.store.stop()
            browser.sees("No member serves decree page", "#banner")
            self.assertRegex(browser.text("#banner"), r"^[^()]*\([^;]*\); decree status has the details\. You see .* Trying again\.$")
            self.assertEqual(browser.text().count("No member serves"), 1)
            self.fits("down")
            browser.run("sessionStorage.clear()")
            browser.open("about:blank")
            browser.open(page.link)
            browser.sees("a link works only once", "#banner")
            self.assertNotRegex(browser.text("#banner"), "Trying again|The store says")


if __name__ == "__main__":
    unittest.main()
