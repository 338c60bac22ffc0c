"""The status page in Chromium says what the commands say, hides what they hide, and ends a login.

With DECREE_PICTURES=DIRECTORY it saves a picture of each view, for root and for the role _read."""

import os
import pathlib
import unittest

from browser import CONTROL, ENTER, RELEASE, TAB, Browser, leave_host_network
from cluster import b64, environment
from local_page import LocalPage
from site_lab import REFUSED, SiteLab

PRIVATE_KEY = "-----BEGIN PRIVATE KEY-----\nhunter2-hunter2\n-----END PRIVATE KEY-----\n"
VIEWS = "overview", "site", "hosts", "host?name=web1", "groups", "catalog", "changes", "keys", "keys?key=/web/a"
lab = browser = None


def setUpModule():
    """The tests share a cluster, and run in the order of their names."""
    global lab, browser
    leave_host_network()
    lab = unittest.enterModuleContext(SiteLab())
    lab.join("web1", "web2")
    verify = f"report_output = yes\nverify = ! grep sickly {lab.folder}/{{{{.host}}}}/app\nverify_timeout = 1s"
    lab.write({"web/conf.d/app.conf": lab.service("app", more=verify), "hosts/web2.yaml": "web: {a: own}\n",
               "values.yaml": "web: {a: one, greeting: hello}\n", "site.conf": "secret = /web/password\nafter_rollback = warning\n"})
    lab.apply("-m", "The first version")
    lab.root("role", "add", "looks")
    lab.root("role", "grant-permission", "looks", "read", "--prefix", "_decree/")
    for user, role in ("ann", "root"), ("bob", "_read"), ("eve", "looks"):
        lab.root("user", "add", f"{user}:secret")
        lab.root("user", "grant-role", user, role)
    browser = unittest.enterModuleContext(Browser(lab.root("ca", "show")))


def log_in(user, view="overview"):
    browser.open(lab.store.url + "/version")
    browser.run("sessionStorage.clear()")
    browser.open(f"{lab.store.url}/#{view}")
    browser.sees("Log in", "#login")
    browser.type(user + TAB + "secret" + ENTER, "#login-user")
    browser.sees("live", "#link")


def show(view):
    browser.run("location.hash = arguments[0]", view)


class Page(unittest.TestCase):
    def tearDown(self):
        self.assertEqual([line for line in browser.call("/se/log", type="browser") if "Uncaught" in line["message"]], [])

    def test_a_hidden_key_hides_no_directory_and_does_not_count(self):
        log_in("ann", "keys?prefix=/_host/")
        browser.sees("1 key web2/")
        show("keys")
        browser.sees("/_host/ /web/")

    def test_a_search_finds_a_word(self):
        log_in("ann", "keys")
        browser.type("greeting" + ENTER, "#search")
        browser.sees("/web/greeting")
        show("hosts")
        browser.sees("web2")
        browser.type("b2" + ENTER, "#search")
        browser.sees("all 1")

    def test_b_a_failure_has_the_output_that_its_service_reports(self):
        log_in("bob")
        lab.write({"values.yaml": "web: {a: sickly, greeting: hello}\n"})
        lab.apply(code=REFUSED)
        browser.sees("v1 sickly")
        self.assertNotIn("see its output", browser.text())

    def test_c_no_advice_leads_back_to_a_mistake(self):
        lab.write({"values.yaml": "web: {a: mistake, greeting: hello}\n"})
        lab.apply()
        log_in("ann", "site")
        browser.click("Version 2")
        browser.sees("decree rollback 1")
        lab.run("rollback", "1", "--yes")
        show("site")
        browser.click("Version 3")
        browser.sees("back to version 1")
        self.assertNotIn("decree rollback", browser.text())

    def test_d_an_absence_is_history_and_no_warning(self):
        lab.run("pause", "web2", "-m", "a disk")
        lab.write({"web/templates/app": 'v2 {{getv "/web/a"}}\n', "values.yaml": "web: {a: one, greeting: hello}\n"})
        lab.apply()
        lab.run("unpause", "web2")
        log_in("bob")
        browser.sees("During the apply, paused: web2")
        browser.sees("web2 version 4 ok")
        self.assertEqual(browser.text("#view .note.warn"), "")

    def test_e_a_killed_apply_is_running_and_then_leaves_no_host_as_passed(self):
        log_in("ann")
        lab.write({"web/templates/app": 'v3 {{getv "/web/a"}}\n'})
        process = lab.apply_up_to_gate()
        browser.sees("running")
        browser.sees("web1 passed")
        lab.kill_apply(process)
        browser.sees("interrupted")
        browser.click("Version 5")
        browser.sees("web1 called off")

    def test_f_a_key_says_which_hosts_hide_it_or_refuse_it(self):
        log_in("ann", "keys?key=/web/a")
        browser.sees("Hidden on web2: /_host/web2/web/a comes first")
        browser.click("Edit")
        browser.type(CONTROL + "a" + RELEASE + "bad" + CONTROL + ENTER)
        browser.sees("web1 refused")
        lab.root("put", "/web/a", "one")
        browser.sees("1 of 1 host that reads it is up to date")

    def test_g_a_user_without_the_role_learns_its_name(self):
        log_in("eve", "site")
        browser.sees("The first version")  # _decree/ includes the public records
        lab.root("role", "revoke-permission", "looks", "--prefix", "_decree/")
        for view in "site", "overview":
            show(view)
            browser.sees("You may not read the versions of the site. That needs the role _read: decree user grant-role eve _read")

    def test_h_no_page_shows_a_private_key_or_offers_a_secret(self):
        lab.root("put", "--", "/unmarked", PRIVATE_KEY)
        lab.root("put", "/web/password", "hunter2-hunter2")
        log_in("ann")
        with LocalPage(env=environment(DECREE_ENDPOINTS=f"unix://{lab.store.data_dir}/agent.sock")) as page:
            for link in None, page.link:
                if link is not None:
                    browser.open(link)
                    browser.sees("read-only", "#link")
                for view in "keys?key=/unmarked", "changes", "keys?key=/web/password":
                    show(view)
                    browser.sees(view.partition("=/")[2].rpartition("/")[2] or "Changes", "h1")
                    browser.sees("(secret)")
                    self.assertNotRegex(browser.text(), "hunter2|Download|empty")
            first = browser.call("/window", verb="GET")
            browser.call("/window", handle=browser.call("/window/new", type="tab")["handle"])
            browser.open(f"http://127.0.0.1:{page.port}/#hosts")
            browser.sees("web1")  # a second tab gets the login of the first
            browser.call("/window", verb="DELETE")
            browser.call("/window", handle=first)

    def test_i_a_logout_ends_the_token(self):
        log_in("ann")
        token = browser.run("return sessionStorage.token")
        put = ("return fetch('v3/kv/put', {method: 'POST', headers: {Authorization: arguments[0]}, body: arguments[1]})"
               ".then(response => response.status)"), token, f'{{"key": "{b64("/other")}"}}'
        self.assertEqual(browser.run(*put), 200)
        browser.click("Log out")
        browser.sees("Log in", "#login")
        self.assertEqual(browser.run(*put), 401)

    def test_j_the_editor_says_why_it_does_not_write(self):
        log_in("ann", "keys")
        browser.click("New key")
        browser.type("/web/greeting" + TAB + "other" + CONTROL + ENTER, "#editor-key")
        browser.sees("this key exists already", "#editor-error")
        large = pathlib.Path(lab.folder, "large")
        large.write_bytes(b"x" * 1536 * 1024)
        browser.type(str(large), "#editor-file")
        browser.sees("The file was not taken", "#editor-error")
        self.assertTrue(browser.run("return $('editor-save').disabled"))

    def test_k_no_character_is_cut_apart(self):
        log_in("ann")
        family = "\U0001f468\u200d\U0001f469"
        for end in "あ", "い":
            lab.root("put", "/long", "x" + "語" * 700 + end + "語" * 700)
        lab.root("put", "/family", family)
        show("changes")
        browser.sees(family)
        browser.click("Compare all of it")
        browser.sees("い")
        self.assertNotIn("\\x", browser.text())

    def test_l_each_view_fits_a_small_phone_and_has_no_error(self):
        for user in "ann", "bob":
            log_in(user)
            for width in 320, 1100:
                browser.screen(width, 900, "light")
                for view in VIEWS:
                    show(view)
                    browser.wait(f"{view} is drawn", lambda: "Loading" not in browser.text())
                    self.assertEqual(browser.run("return document.documentElement.scrollWidth"), width, view)
                    self.assertNotRegex(browser.text(), "The store says|needs the role _read")
                    if "DECREE_PICTURES" in os.environ:
                        browser.picture(f"{os.environ['DECREE_PICTURES']}/{user}-{width}-{view.replace('/', '')}.png")


if __name__ == "__main__":
    unittest.main()
