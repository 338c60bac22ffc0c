"""The status page finds the digests of the agents, so it needs few records."""

import unittest

from browser import ENTER, TAB, Browser, leave_host_network
from simulated_fleet import add_copies, site_on

COUNT_RECORDS = """const send = window.fetch;
window.records = new Set();
window.fetch = (url, options) => {
  for (const [, key] of String(options?.body).matchAll(/"key":"([^"]*)"/g)) {
    if (/^_decree.hosts.\\w+$/.test(atob(key))) window.records.add(atob(key));
  }
  return send(url, options);
}"""


class Summaries(unittest.TestCase):
    def test_a_single_record_stands_for_all_healthy_hosts(self):
        leave_host_network()
        with site_on(1, 1) as lab, Browser(lab.root("ca", "show")) as browser:
            add_copies(lab, [f"h{i}" for i in range(60)])
            for line in "user add ann:secret", "user grant-role ann root", "put /_host/h10/s0/v x", "del _decree/alive/h20":
                lab.root(*line.split())
            browser.open(lab.store.url)
            browser.sees("Log in", "#login")
            browser.run(COUNT_RECORDS)
            browser.type("ann" + TAB + "secret" + ENTER, "#login-user")
            for count in "ok 59", "behind 1", "silent 1":
                browser.sees(count)
            self.assertEqual(browser.run("return window.records.size"), 2)


if __name__ == "__main__":
    unittest.main()
